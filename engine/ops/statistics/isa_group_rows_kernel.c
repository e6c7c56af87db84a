// SPDX-License-Identifier: Apache-2.0
//
// Several rows are read at once, because memory delivers several streams faster than one.

#include <string.h>

#include "engine/kernel/isa.h"
#include "engine/ops/statistics/group_rows_kernel.h"

enum { STREAMS = 4 };

enum pass { SUMS, SUMS_AND_COUNTS, SQUARES };

#define INLINE static inline __attribute__((always_inline))

typedef float singles __attribute__((vector_size(TSI_VECTOR_BYTES / 2)));

// The first `lanes` elements from `at` on, as float64.
INLINE tsi_vector_f64
load(const void *data, int64_t at, size_t lanes, bool is_single)
{
    singles narrow = {0};
    tsi_vector_f64 wide = {0};
    if (is_single) {
        memcpy(&narrow, (const float *)data + at, lanes * sizeof(float));
        return __builtin_convertvector(narrow, tsi_vector_f64);
    }
    memcpy(&wide, (const double *)data + at, lanes * sizeof(double));
    return wide;
}

// Adds `rows` rows from `first` on, in the `lanes` columns from `i` on.
INLINE void
add_lanes(const struct tsi_group_rows x, int64_t first, int rows, int64_t i, size_t lanes,
          bool is_single, enum pass pass, const double *means, double *sums, double *counts)
{
    const tsi_vector_f64 zero = {0};
    const tsi_vector_i64 keeps_nan = (tsi_vector_i64){0} - !x.skips_nan;
    const tsi_vector_f64 mean = pass == SQUARES ? load(means, i, lanes, false) : zero;
    tsi_vector_f64 count = pass == SUMS_AND_COUNTS ? load(counts, i, lanes, false) : zero;
    tsi_vector_f64 sum = load(sums, i, lanes, false);
    TSI_UNROLL
    for (int r = 0; r < rows; r++) {
        const tsi_vector_f64 value = load(x.data, (first + r) * x.step + i, lanes, is_single);
        const tsi_vector_i64 is_kept = (value == value) | keeps_nan;
        const tsi_vector_f64 term = pass == SQUARES ? (value - mean) * (value - mean) : value;
        sum += (tsi_vector_f64)(is_kept & (tsi_vector_i64)term);
        count += (tsi_vector_f64)(is_kept & (tsi_vector_i64)(zero + 1));
    }
    memcpy(sums + i, &sum, lanes * sizeof(double));
    if (pass == SUMS_AND_COUNTS) {
        memcpy(counts + i, &count, lanes * sizeof(double));
    }
}

INLINE void
add_some(const struct tsi_group_rows x, int64_t first, int rows, bool is_single, enum pass pass,
         const double *means, double *sums, double *counts)
{
    int64_t i = 0;
    for (; i + TSI_VECTOR_F64 <= x.columns; i += TSI_VECTOR_F64) {
        add_lanes(x, first, rows, i, TSI_VECTOR_F64, is_single, pass, means, sums, counts);
    }
    for (; i < x.columns; i++) {
        add_lanes(x, first, rows, i, 1, is_single, pass, means, sums, counts);
    }
}

INLINE void
add_typed(const struct tsi_group_rows *x, bool is_single, enum pass pass, const double *means,
          double *sums, double *counts)
{
    int64_t row = 0;
    for (; row + STREAMS <= x->rows; row += STREAMS) {
        add_some(*x, row, STREAMS, is_single, pass, means, sums, counts);
    }
    for (; row < x->rows; row++) {
        add_some(*x, row, 1, is_single, pass, means, sums, counts);
    }
}

INLINE void
add_all(const struct tsi_group_rows *x, enum pass pass, const double *means, double *sums,
        double *counts)
{
    if (x->dtype == TESS_F32) {
        add_typed(x, true, pass, means, sums, counts);
    } else {
        add_typed(x, false, pass, means, sums, counts);
    }
}

static void
add(const struct tsi_group_rows *x, double *sums, double *counts)
{
    if (counts == NULL) {
        add_all(x, SUMS, NULL, sums, NULL);
    } else {
        add_all(x, SUMS_AND_COUNTS, NULL, sums, counts);
    }
}

static void
add_squares(const struct tsi_group_rows *x, const double *means, double *squares)
{
    add_all(x, SQUARES, means, squares, NULL);
}

const struct tsi_group_sums TSI_ISA_NAME(tsi_group_sums) = {add, add_squares};
