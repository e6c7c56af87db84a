// SPDX-License-Identifier: Apache-2.0
//
// The JSON references of kerchunk, versions 0 and 1: a Zarr store whose objects are ranges of other
// files. They are the `contents` of the backend REFERENCES, which serves metadata but no task.

#ifndef TSI_STORAGE_TABLE_REFERENCES_H
#define TSI_STORAGE_TABLE_REFERENCES_H

#include "engine/storage/entry.h"
#include "engine/storage/ranges.h"

#define TSI_REFERENCES_BYTES_MAX ((int64_t)4 << 30)

struct tsi_references {
    // The `chunk` of each row is the place of its key in `keys`. Rows are sorted by their keys.
    struct tsi_chunk_table table;
    struct tsi_text keys; // each followed by a zero
};

// Whether a file begins like a JSON object.
bool tsi_references_may_be(struct tsi_ranges *ranges);

// Reads the file. References on a server must not name local files. `*references` is freed after a
// failure too.
tess_status tsi_references_new(struct tsi_ranges *ranges, struct tsi_references **references,
                               struct tsi_error *error);
void tsi_references_free(struct tsi_references *references);

// Adds the references in `text`, unsorted. It may be any bytes, and a zero must follow them. Fails
// with TESS_EFORMAT, TESS_ELIMIT and TESS_ENOMEM. Of references_parse.c.
tess_status tsi_references_parse(struct tsi_span text, struct tsi_references *references,
                                 struct tsi_error *error);

// Fills the table of an array that was described in these references.
tess_status tsi_references_fill(const struct tsi_references *references, struct tsi_entry *entry,
                                struct tsi_error *error);

#endif
