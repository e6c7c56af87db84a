// SPDX-License-Identifier: Apache-2.0
//
// The smaller and the larger of two numbers, and what a number of a caller's is as a double.

#ifndef TSI_BASE_NUMBER_H
#define TSI_BASE_NUMBER_H

#include <stdint.h>

#include "tessera/number.h"

static inline int64_t
tsi_number_smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t
tsi_number_larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static inline uint64_t
tsi_number_smaller_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t
tsi_number_larger_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

// The same as a / b. Many processors divide numbers of 32 bits three times as fast as wider ones.
static inline int64_t
tsi_number_divide(int64_t a, int64_t b)
{
    return (uint64_t)(a | b) >> 32 == 0 ? (int64_t)((uint32_t)a / (uint32_t)b) : a / b;
}

static inline double
tsi_number_real(tess_number number)
{
    return number.kind == TESS_NUMBER_REAL     ? number.real
           : number.kind == TESS_NUMBER_SIGNED ? (double)(int64_t)number.whole
                                               : (double)number.whole;
}

#endif
