// SPDX-License-Identifier: Apache-2.0
//
// Keeps OpenBLAS to the calling thread while Tessera uses it. Each of our threads multiplies its
// own chunks, and the bits of LAPACK's results depend on the number of threads. The program may
// share the library, as NumPy does under conda, so its setting is restored afterwards.

#ifndef TSI_KERNEL_BLAS_THREADS_H
#define TSI_KERNEL_BLAS_THREADS_H

#include "engine/base/fork.h"

// `library` is the handle of OpenBLAS. Until this is called, the limit has no effect.
void tsi_blas_threads_open(void *library);

// Since version 0.3.27, OpenBLAS maps a buffer for its thread pool when it is loaded, even if the
// pool is empty. This frees that buffer for products, and returns whether there was one. Nobody
// else may be using `library`.
bool tsi_blas_threads_free_buffer(void *library);

// Gives a library that we have loaded with one thread its usual number, for code that uses it
// later. No threads are started. No other code may be using `library` yet.
void tsi_blas_threads_reset(void *library);

// How many threads may be inside a library at once, by the result of its openblas_get_config(),
// which may be NULL. At least 1.
int tsi_blas_threads_calls_max(const char *config);

// Called in pairs by one thread. Pairs may be nested.
void tsi_blas_threads_limit(void);
void tsi_blas_threads_restore(void);

void tsi_blas_threads_fork(enum tsi_fork side);

#endif
