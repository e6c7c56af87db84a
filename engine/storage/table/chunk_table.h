// SPDX-License-Identifier: Apache-2.0
//
// A table of chunks says where each stored chunk of an array is: in a range of some file, or in the
// table itself. A layout says how the chunks are decoded. Formats only fill a table, and
// tsi_store_read_table() makes the array.

#ifndef TSI_STORAGE_TABLE_CHUNK_TABLE_H
#define TSI_STORAGE_TABLE_CHUNK_TABLE_H

#include "engine/base/map.h"
#include "engine/storage/layout.h"

#define TSI_CHUNK_TABLE_ROWS_MAX 100000000
#define TSI_CHUNK_TABLE_INLINE UINT32_MAX     // as a file: the range is in the bytes of the table
#define TSI_CHUNK_TABLE_WHOLE_FILE UINT32_MAX // as the length of a range

struct tsi_chunk_table_row {
    int64_t chunk; // the number of the chunk or shard, in C order
    int64_t offset;
    uint32_t bytes;
    uint32_t file;
};

struct tsi_chunk_table_file {
    uint64_t name;               // the place of an absolute path or a URL in the bytes of the table
    struct tsi_file_state state; // all zero until somebody has looked at the file
    int64_t bytes;               // of a file on a server; 0 if its size and version are not known
};

// All zero is an empty table. A chunk without a row has the fill value.
struct tsi_chunk_table {
    TSI_VEC(struct tsi_chunk_table_row) rows;
    TSI_VEC(struct tsi_chunk_table_file) files;
    TSI_VEC(char) bytes;
    struct tsi_map numbers; // of the files, by the checksums of their names
};

void tsi_chunk_table_fini(struct tsi_chunk_table *table);

// The functions that add fail with TESS_ENOMEM and TESS_ELIMIT.

// Finds or adds the file that has this name. It is not looked at.
tess_status tsi_chunk_table_add_name(struct tsi_chunk_table *table, const char *name,
                                     uint32_t *file, struct tsi_error *error);

// The same for a file that was opened. Tasks fail unless it still has the state of `location`.
tess_status tsi_chunk_table_add_file(struct tsi_chunk_table *table,
                                     const struct tsi_location *location, uint32_t *file,
                                     struct tsi_error *error);

// Adds a row, in any order. If `bytes` is −1, the chunk is the whole file. Fails with TESS_EFORMAT
// if the numbers cannot be those of a range.
tess_status tsi_chunk_table_add_range(struct tsi_chunk_table *table, int64_t chunk, uint32_t file,
                                      int64_t offset, int64_t bytes, struct tsi_error *error);

// Adds a row whose stored bytes are copied into the table.
tess_status tsi_chunk_table_add_inline(struct tsi_chunk_table *table, int64_t chunk,
                                       struct tsi_span content, struct tsi_error *error);

// Adds a row of `source`, with its file or its bytes.
tess_status tsi_chunk_table_add_copy(struct tsi_chunk_table *table,
                                     const struct tsi_chunk_table *source,
                                     struct tsi_chunk_table_row row, struct tsi_error *error);

const char *tsi_chunk_table_name(const struct tsi_chunk_table *table, size_t file);

// The number of stored chunks or shards. It saturates.
int64_t tsi_chunk_table_count(const struct tsi_layout *layout);

// The inverse of tsi_layout_key(), as a number. Returns −1 if the array has no such chunk.
int64_t tsi_chunk_table_number_of(const struct tsi_layout *layout, const char *key);

#endif
