// SPDX-License-Identifier: Apache-2.0
//
// A section is a table of chunks, or a part of one, in a single block of memory. It is not in the
// program: it is the input of the tasks that read, so a worker fetches only those that it needs.

#ifndef TSI_STORAGE_TABLE_SECTION_H
#define TSI_STORAGE_TABLE_SECTION_H

#include "engine/storage/table/chunk_table.h"

// What the backends TABLE and REMOTE_TABLE have as their `contents`.
struct tsi_section {
    struct tsi_chunk_table table; // which borrows the block, and must not be changed or finished
    int64_t opened_s;             // since 1970
    const struct tsi_layout *layout;
};

// Sorts the rows of `table`, and returns a block of `*word_count` words that the caller frees.
// Fails with TESS_ENOMEM, and with TESS_EFORMAT if a chunk has two rows.
tess_status tsi_section_pack(struct tsi_chunk_table *table, uint64_t **words, size_t *word_count,
                             struct tsi_error *error);

// Sets all but the layout. The block may be any aligned bytes; returns false if it is no section.
// Rows and files are checked when they are used.
bool tsi_section_view(struct tsi_span block, struct tsi_section *section);

// The name of a file, or "" if the section has no such file.
const char *tsi_section_name(const struct tsi_section *section, size_t file);

// The recipe that follows the excerpt. `source` is one of the locations, and is a URL if any is.
void tsi_section_pass(struct tsi_recipe *recipe, const char *source, struct tsi_layout *layout);

#endif
