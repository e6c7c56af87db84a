// SPDX-License-Identifier: Apache-2.0
//
// The stores that the suite `stores` reads: maps of float32 in time, one map a chunk.
//
// They are in /tmp/tessera-bench-store-PID, of the process that started this one, where the rivals
// of a row find the very same bytes: the array "maps" of Zarr 3, and perhaps "maps.h5".

#ifndef BENCH_STORE_H
#define BENCH_STORE_H

#include "tessera.h"

// `name` in that directory; valid until the next call.
const char *bench_store_path(const char *name);

// All return false after bench_fail(). Of `count` maps so many differ; the others are copies of
// their files, which saves compressing them.
bool bench_store_make(tess_session *session, int64_t count, int64_t distinct, int64_t side,
                      const char *codecs);

// The codecs with which "maps" has the chunks of "maps.h5", and the making of that.
#define BENCH_STORE_HDF5_CODECS "[\"bytes\", \"numcodecs.shuffle\", \"numcodecs.zlib\"]"
bool bench_store_make_hdf5(int64_t count, int64_t side);

// Copies the file `from` of the directory to `to`.
bool bench_store_copy(const char *from, const char *to);

// Writes the file `name` of the directory, for a peer to compare with its own result.
bool bench_store_leave(const char *name, const void *data, size_t bytes);

// Takes all files out of the page cache.
void bench_store_evict(void);

#endif
