// SPDX-License-Identifier: Apache-2.0
//
// Householder's reductions of a square matrix to tridiagonal and to bidiagonal form. Their results
// are laid out as those of LAPACK's sytrd (of the lower triangle) and gebrd.

#ifndef TSI_OPS_LINALG_CONDENSE_KERNEL_H
#define TSI_OPS_LINALG_CONDENSE_KERNEL_H

#include <stdint.h>

#include "tessera/dtype.h"

// Elements of `work` for each row of the matrix.
enum { TSI_CONDENSE_WORK = 72 };

// The matrix lies column by column, and its largest magnitude is near 1, or 0. All vectors have
// room for `n` elements.
struct tsi_condense {
    tess_dtype dtype;
    int n;
    char *a;
    char *diagonal;   // real
    char *beside;     // real
    char *scalars[2]; // of the reflections from the left and, if bidiagonal, from the right
    char *work;
};

void tsi_condense_tridiagonal(const struct tsi_condense *job);
void tsi_condense_bidiagonal(const struct tsi_condense *job);

// One pass over a real matrix `a` that lies column by column, `step` elements apart.
struct tsi_sweep {
    tess_dtype dtype;
    int64_t rows;
    int64_t columns;
    int64_t step;
    bool is_backward; // from the last columns to the first
    const void *a;
    const void *v;
    void *w;
    double scalar;
    void *y;
    void *u;
};

// Without `y`: w += a·v, where `a` is the lower triangle of a symmetric matrix.
// With it: y = scalar·(y + aᵀ·v), then u += (the first row of a) − y, then w += a·u.
typedef void tsi_sweep_loop(const struct tsi_sweep *sweep);
tsi_sweep_loop tsi_isa_sweep_baseline, tsi_isa_sweep_avx2, tsi_isa_sweep_avx512;

#endif
