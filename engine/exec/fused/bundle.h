// SPDX-License-Identifier: Apache-2.0
//
// The output of a task with several results, each in a buffer of its own. A bundle has no `data`.
// Only fused operations and the tasks that pick a result read it. The latter share the buffer of
// that result.

#ifndef TSI_EXEC_BUNDLE_H
#define TSI_EXEC_BUNDLE_H

#include "engine/base/buf.h"
#include "engine/exec/run.h"

// A bundle for a chunk of `op`, whose parts are still NULL. Returns NULL when memory is out.
struct tsi_buf *tsi_bundle_new(const struct tsi_chunk_op *op, int64_t chunk);

// The buffers of the results, or NULL if `buf` is NULL or is not a bundle.
struct tsi_buf **tsi_bundle_parts(const struct tsi_buf *buf);

// A copy in the usual layout of several results, or NULL when memory is out.
struct tsi_buf *tsi_bundle_join(const struct tsi_buf *buf);

// Where a result is in a chunk of `op`, which may or may not be a bundle.
const void *tsi_bundle_find(const struct tsi_exec_chunk *input, const struct tsi_chunk_op *op,
                            int64_t chunk, int result);

// Sets `*out` to the memory for a result of the run, which `alone` would make by itself. That is a
// part of a bundle if the task allocates its output.
tess_status tsi_bundle_place(const struct tsi_run *run, int result,
                             const struct tsi_chunk_op *alone, void **out);

#endif
