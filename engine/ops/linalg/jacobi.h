// SPDX-License-Identifier: Apache-2.0
//
// Singular values and eigenvalues of square matrices that no task can hold. They have at least four
// rows, and a floating type.

#ifndef TSI_OPS_LINALG_JACOBI_H
#define TSI_OPS_LINALG_JACOBI_H

#include "engine/ops/linalg/matrix.h"

// Whether a square of the shorter side of `x` is too large for one task, as its chunks have it.
// `sides` is 1 for eigenvalues and 2 for singular values.
bool tsi_jacobi_is_needed(const tess_array *x, int sides, bool wants_vectors);

// U, the singular values and Vᴴ.
void tsi_jacobi_svd(tess_array *x, tess_array *made[3]);

// The eigenvalues and the eigenvectors, by the lower triangle.
void tsi_jacobi_eigh(tess_array *x, tess_array *made[2]);

#endif
