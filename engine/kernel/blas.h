// SPDX-License-Identifier: Apache-2.0
//
// OpenBLAS, loaded when the first product of floats is asked for.

#ifndef TSI_KERNEL_BLAS_H
#define TSI_KERNEL_BLAS_H

#include <stdint.h>

#include "engine/base/error.h"
#include "engine/kernel/matmul.h"

// To be called around products of floats, on the thread that makes them. Fails with TESS_ENOMEM
// where the process has no addresses left for what OpenBLAS needs; then nothing is to be ended.
tess_status tsi_blas_begin(struct tsi_error *error);
void tsi_blas_end(void);

// The first product of a stack of TESS_F32 or TESS_F64, k at least 1, on the calling thread alone.
// False, and nothing done, if OpenBLAS cannot be loaded or does not take the steps of the matrices.
// Thread-safe.
//
// It would hang without room for its buffers, so it is called between tsi_blas_begin() and
// tsi_blas_end() where that can be.
bool tsi_blas_multiply(const struct tsi_kernel_stack *one);

// The function of OpenBLAS or its LAPACK that is called `name`, to be cast to its type and called
// between tsi_blas_begin() and tsi_blas_end(); NULL if it is not there.
typedef void tsi_blas_function(void);
tsi_blas_function *tsi_blas_find(const char *name);

#endif
