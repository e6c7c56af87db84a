// SPDX-License-Identifier: Apache-2.0
//
// Keeps OpenBLAS to the calling thread while Tessera uses it. Each of our threads multiplies its
// own chunks, and the bits of LAPACK's results depend on the number of threads. The program may
// share the library, as NumPy does under conda, so its setting is restored afterwards.

#ifndef TSI_KERNEL_BLAS_THREADS_H
#define TSI_KERNEL_BLAS_THREADS_H

#include "engine/base/fork.h"

// `library` is the handle of OpenBLAS. Until this is called, the other functions do nothing.
void tsi_blas_threads_open(void *library);

// Called in pairs by one thread. Pairs may be nested.
void tsi_blas_threads_limit(void);
void tsi_blas_threads_restore(void);

void tsi_blas_threads_fork(enum tsi_fork side);

#endif
