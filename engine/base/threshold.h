// SPDX-License-Identifier: Apache-2.0
//
// Sizes at which the engine changes its method. Tests divide them all with the environment variable
// TESSERA_THRESHOLD_DIVISOR, so that small arrays take the paths of large ones. Limits of formats,
// buffers and the protocol are not thresholds. python/tessera/_util/thresholds.py is the
// counterpart.

#ifndef TSI_BASE_THRESHOLD_H
#define TSI_BASE_THRESHOLD_H

#include <stdint.h>

// No threshold is divided to less than this, so that one in bytes holds an element of any dtype.
enum { TSI_THRESHOLD_MIN = 16 };

// It is set when the library is loaded, and is 1 unless the variable is a positive integer.
extern int64_t tsi_threshold_divisor;

// The threshold whose usual value is `size`, which must be at least TSI_THRESHOLD_MIN.
static inline int64_t
tsi_threshold(int64_t size)
{
    if (tsi_threshold_divisor == 1) {
        return size;
    }
    const int64_t divided = size / tsi_threshold_divisor;
    return divided > TSI_THRESHOLD_MIN ? divided : TSI_THRESHOLD_MIN;
}

#endif
