// SPDX-License-Identifier: Apache-2.0
//
// Matrix multiplication.

#ifndef TESSERA_LINALG_H
#define TESSERA_LINALG_H

#include "tessera/array.h"

TESS_BEGIN

// Returns the matrix product of `x` and `y`, like NumPy's matmul. The sum runs over the last axis
// of `x` and the second-to-last axis of `y`, and leading axes are broadcast. A vector is treated as
// a row (`x`) or a column (`y`), and the added axis is dropped from the result. OpenBLAS multiplies
// float32 and float64, except for thin blocks, and large ones on processors with AVX2. Built-in
// loops multiply those, integers, which wrap around, and bool, which uses AND and OR.
//
// If the inner axis has several chunks, their products are added in chunk order. One task handles
// up to four chunks and holds them in memory together, up to 256 MiB unless two chunks already
// exceed that. If `x` and `y` are chunked differently along the inner axis, the chunks of `x` are
// used, or those of `y` if a task would otherwise need more than 256 MiB.
//
// OpenBLAS is loaded by the first floating-point product. It is limited to one thread while Tessera
// uses it, and the program's own setting is restored afterwards. If OPENBLAS_NUM_THREADS is set, it
// determines the number of threads instead. The self-contained Python wheel has a private copy of
// OpenBLAS, which always uses one thread.
//
// OpenBLAS needs 176 MiB of address space, plus 128 MiB for each additional thread. If a limit on
// address space (`ulimit -v`) leaves too little for all threads, they take turns. If it leaves too
// little for one, the computation fails with TESS_ENOMEM.
//
// Integer and bool results are identical on every processor. Floating-point results also depend on
// the version of OpenBLAS and on the kernels that it selects for the processor. With the same
// kernels, they are bitwise reproducible for any number of threads and workers and any timing. On a
// cluster with mixed processors, set OPENBLAS_CORETYPE to a type that all of them support, such as
// Haswell (AVX2), for every worker and every program that computes locally. If OpenBLAS is not
// installed or the address space is limited to less than 256 MiB, Tessera uses slower built-in
// loops, which round differently.
//
// Fails with TESS_ESHAPE if the inner sizes differ, the leading axes cannot be broadcast or an
// operand has no axes, and with TESS_EOVERFLOW if the result is too large.
TESS_API tess_array *tess_matmul(tess_array *x, tess_array *y);

TESS_END

#define tess_matmul(...) TESS_SITED_ARRAY((tess_matmul)(__VA_ARGS__))

#endif
