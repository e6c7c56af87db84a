// SPDX-License-Identifier: Apache-2.0
//
// Comparisons for qsort() and bsearch().

#ifndef TSI_BASE_COMPARE_H
#define TSI_BASE_COMPARE_H

#include <stdint.h>

static inline int
tsi_compare_i64(const void *first, const void *second)
{
    const int64_t a = *(const int64_t *)first;
    const int64_t b = *(const int64_t *)second;
    return (a > b) - (a < b);
}

static inline int
tsi_compare_u64(const void *first, const void *second)
{
    const uint64_t a = *(const uint64_t *)first;
    const uint64_t b = *(const uint64_t *)second;
    return (a > b) - (a < b);
}

#endif
