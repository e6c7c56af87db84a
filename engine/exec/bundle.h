// SPDX-License-Identifier: Apache-2.0
//
// The output of a task with several results, each in a buffer of its own. A bundle has no `data`.
// Only the tasks that pick a result read it, and they share the buffer of that result.

#ifndef TSI_EXEC_BUNDLE_H
#define TSI_EXEC_BUNDLE_H

#include "engine/base/buf.h"
#include "engine/program/program.h"

// A bundle for a chunk of `op`, whose parts are still NULL. Returns NULL when memory is out.
struct tsi_buf *tsi_bundle_new(const struct tsi_chunk_op *op, int64_t chunk);

// The buffers of the results, or NULL if `buf` is NULL or is not a bundle.
struct tsi_buf **tsi_bundle_parts(const struct tsi_buf *buf);

// A copy in the usual layout of several results, or NULL when memory is out.
struct tsi_buf *tsi_bundle_join(const struct tsi_buf *buf);

#endif
