// SPDX-License-Identifier: Apache-2.0
//
// Reads the bytes that rows of a table stand for, through the backends of their files.

#ifndef TSI_STORAGE_TABLE_FETCH_H
#define TSI_STORAGE_TABLE_FETCH_H

#include "engine/storage/table/chunk_table.h"

struct tsi_fetch {
    // What is allowed, and the options for servers. Options of buckets are those of Google if the
    // path of the location is there, and otherwise those of S3.
    const struct tsi_objects *objects;
    const struct tsi_chunk_table *table;
    int64_t opened_s; // since 1970; a file on a server must not be newer
    struct tsi_error *error;
};

// The `open` of a backend that has `contents`. Files are checked when they are read.
tess_status tsi_fetch_open(struct tsi_objects *objects, struct tsi_error *error);

// Answers each request as if its row were an object, which is missing if the row is NULL. Ranges
// that are merged take as much memory again. Fails as tsi_objects_get(), and names file and key.
tess_status tsi_fetch_rows(const struct tsi_fetch *fetch,
                           const struct tsi_chunk_table_row *const *rows, struct tsi_get *gets,
                           int count);

#endif
