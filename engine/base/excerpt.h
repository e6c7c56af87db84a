// SPDX-License-Identifier: Apache-2.0
//
// Calls that can make any excerpt of a stored array. Their function's name begins with
// TSI_EXCERPT_PREFIX, and their integers with the number of axes and one tsi_excerpt_axis for each.
// The optimizer changes these to make a call that reads only a slice (engine/optimize/reads.c).
// The only input that such a call may have is a table of chunks, of which every task gets all.

#ifndef TSI_BASE_EXCERPT_H
#define TSI_BASE_EXCERPT_H

#include <stdint.h>

#define TSI_EXCERPT_PREFIX "tessera.read_"

// Index i of the result is index start + step·i of the stored array.
struct tsi_excerpt_axis {
    int64_t start;
    int64_t step;  // at least 1
    int64_t grain; // elements that are stored together, and cost as much as one of them
};

#define TSI_EXCERPT_INTEGERS(ndim) (1 + 3 * (size_t)(ndim))

#endif
