// SPDX-License-Identifier: Apache-2.0
//
// Calls that can make any excerpt of a stored array. Their function's name begins with
// TSI_EXCERPT_PREFIX, and their integers with the number of axes and one tsi_excerpt_axis for each.
// The optimizer changes these to make a call that reads only a slice (engine/optimize/reads.c).
// The only input that such a call may have is a table of chunks, of which every task gets all.

#ifndef TSI_BASE_EXCERPT_H
#define TSI_BASE_EXCERPT_H

#include <stdint.h>

#include "engine/base/saturate.h"

#define TSI_EXCERPT_PREFIX "tessera.read_"

// Index i of the result is index start + step·i of the stored array.
struct tsi_excerpt_axis {
    int64_t start;
    int64_t step;  // at least 1
    int64_t grain; // elements that are stored together, and cost as much as one of them
};

#define TSI_EXCERPT_INTEGERS(ndim) (1 + 3 * (size_t)(ndim))

// The grains that are read for `count` indices from `first` to `last`.
static inline double
tsi_excerpt_count_grains(const struct tsi_excerpt_axis *axis, int64_t first, int64_t last,
                         int64_t count)
{
    const int64_t spanned = (axis->start + last * axis->step) / axis->grain -
                            (axis->start + first * axis->step) / axis->grain + 1;
    return (double)(spanned < count ? spanned : count);
}

// Whether the indices of an axis of `size` can be computed. A user may name such a call too.
static inline bool
tsi_excerpt_is_valid(const struct tsi_excerpt_axis *axis, int64_t size)
{
    return axis->grain > 0 && axis->start >= 0 &&
           tsi_saturate_multiply_i64(axis->step, size) < INT64_MAX - axis->start;
}

#endif
