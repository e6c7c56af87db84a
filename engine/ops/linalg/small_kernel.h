// SPDX-License-Identifier: Apache-2.0
//
// Elimination on stacks of small real matrices, one matrix in each lane of a vector. All is
// computed in float64, with the same bits on every instruction set.

#ifndef TSI_OPS_LINALG_SMALL_KERNEL_H
#define TSI_OPS_LINALG_SMALL_KERNEL_H

#include <stdint.h>

#include "tessera/dtype.h"

// The most rows of a matrix, and the most columns of a right side.
enum { TSI_SMALL_MAX = 16 };

enum tsi_small_task {
    TSI_SMALL_SOLVE,
    TSI_SMALL_INVERT,
    TSI_SMALL_PIVOTS, // negated where rows were exchanged, so their product is the determinant
    TSI_SMALL_DETERMINANT,
    TSI_SMALL_CHOLESKY, // the lower factor, from the lower triangle
};

// `count` dense matrices of TESS_F32 or TESS_F64 in each of `a`, `b` and `result`.
struct tsi_small {
    enum tsi_small_task task;
    tess_dtype dtype;
    int64_t count;
    int rows;
    int columns; // of the result, and of `b`
    const void *a;
    const void *b; // only for TSI_SMALL_SOLVE
    void *result;
};

// Returns −1, or the first row at which the first unfit matrix is singular or not positive
// definite. Pivots and determinants never fail.
typedef int tsi_small_loop(const struct tsi_small *stack);
tsi_small_loop tsi_isa_small_baseline, tsi_isa_small_avx2, tsi_isa_small_avx512;

#endif
