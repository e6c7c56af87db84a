// SPDX-License-Identifier: Apache-2.0
//
// Arrays whose stored chunks are ranges of other files, as in kerchunk, VirtualiZarr and Icechunk.
//
// tess_open() reads kerchunk's JSON references by itself. Use this header if your program has the
// locations of the chunks from another source.

#ifndef TESSERA_TABLE_H
#define TESSERA_TABLE_H

#include "tessera/store.h"

TESS_BEGIN

// The place of one stored chunk, or of one shard if the array is sharded.
typedef struct tess_table_row {
    int64_t chunk;    // its number in the grid of chunks, in C order
    int64_t location; // an index into `locations`, or −1 for a range of `data`
    int64_t offset;
    int64_t bytes; // −1: the whole file
} tess_table_row;

// A table of chunks. Set `struct_bytes` to the size of the struct.
typedef struct tess_table {
    size_t struct_bytes;
    const char *name; // of the array in messages, or NULL
    // The shape, dtype, chunks, codecs and fill value, as the text of a ".zarray" or "zarr.json".
    const char *metadata;
    const char *const *locations; // paths or URLs
    int64_t location_count;
    const tess_table_row *rows; // in any order; a chunk without a row has the fill value
    int64_t row_count;
    const void *data; // chunks that are stored in the table itself
    size_t data_bytes;
} tess_table;

// Opens the array that `table` describes. The table is copied. Its files are read by the tasks, and
// must be allowed on the workers like any other location. The S3 options apply to its s3 URLs.
//
// Fails as tess_open() does, with TESS_EFORMAT if a row is not valid, and with TESS_ELIMIT for more
// than 100 million rows. A computation that needs a missing, truncated or changed file fails with a
// message that names the file and the chunk.
TESS_API tess_array *tess_open_table(tess_session *session, const tess_table *table,
                                     const tess_open_options *options);

TESS_END

#define tess_open_table(...) TESS_SITED_ARRAY((tess_open_table)(__VA_ARGS__))

#endif
