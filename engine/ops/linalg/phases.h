// SPDX-License-Identifier: Apache-2.0
//
// Singular values and eigenvalues of square matrices that a task can hold, in several tasks.

#ifndef TSI_OPS_LINALG_PHASES_H
#define TSI_OPS_LINALG_PHASES_H

#include "engine/ops/linalg/matrix.h"

// Whether the matrices of `x` are square, and of a size that suits these functions.
bool tsi_phases_suit(const tess_array *x);

// U, the singular values and Vᴴ; the vectors are set only if they are wanted.
void tsi_phases_svd(tess_array *x, bool wants_vectors, tess_array *made[3]);

// The eigenvalues and, if they are wanted, the eigenvectors, by the lower triangle.
void tsi_phases_eigh(tess_array *x, bool wants_vectors, tess_array *made[2]);

#endif
