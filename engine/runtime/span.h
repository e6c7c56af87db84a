// SPDX-License-Identifier: Apache-2.0
//
// The addresses that an array with strides occupies in the caller's memory.

#ifndef TSI_RUNTIME_SPAN_H
#define TSI_RUNTIME_SPAN_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/geometry.h"

// The elements lie from `low` to below `high`, in contiguous runs. Each run starts a multiple of
// `period` bytes after `low`. The period is 0 if there is a single run.
struct tsi_span {
    uintptr_t low;
    uintptr_t high;
    uint64_t run_bytes;
    uint64_t period;
};

// The span of an array whose first element is at `data`. It is all zero for an empty array.
struct tsi_span tsi_span_of(const void *data, const tess_shape *shape, const int64_t *strides,
                            size_t item_bytes);

// Whether two arrays may share a byte. They do not if their runs alternate, as the components of
// an array of structures do.
bool tsi_span_may_overlap(const struct tsi_span *a, const struct tsi_span *b);

// Whether each axis steps over all axes with smaller strides, so that no two elements overlap, and
// whether all offsets fit in 63 bits.
bool tsi_span_is_writable(const tess_shape *shape, const int64_t *strides, size_t item_bytes);

#endif
