// SPDX-License-Identifier: Apache-2.0
//
// Products of stacks of complex matrices: by BLAS, or by plain loops if the matrices are tiny or
// OpenBLAS is missing. BLAS sees the transposes, so the operands change places in its calls.

#include <limits.h>

#include "engine/base/dtype.h"
#include "engine/base/saturate.h"
#include "engine/function/function.h"
#include "engine/kernel/blas.h"
#include "engine/ops/linalg/lapack_kernel.h"

// Multiplications up to which a call of BLAS costs more than it saves.
enum { TINY_MAX = 64 };

struct sizes {
    int64_t m;
    int64_t n;
    int64_t k;
};

// NOLINTBEGIN(bugprone-macro-parentheses): the argument is a type.
#define BY_LOOPS(T)                                                                                \
    static void multiply_##T(struct sizes size, const T *a, const T *b, T *c)                      \
    {                                                                                              \
        for (int64_t i = 0; i < size.m; i++, a += 2 * size.k) {                                    \
            for (int64_t j = 0; j < size.n; j++) {                                                 \
                double real = 0;                                                                   \
                double imaginary = 0;                                                              \
                for (int64_t l = 0; l < size.k; l++) {                                             \
                    const double x[] = {a[2 * l], a[2 * l + 1]};                                   \
                    const T *y = b + 2 * (l * size.n + j);                                         \
                    real += x[0] * y[0] - x[1] * y[1];                                             \
                    imaginary += x[0] * y[1] + x[1] * y[0];                                        \
                }                                                                                  \
                *c++ = (T)real;                                                                    \
                *c++ = (T)imaginary;                                                               \
            }                                                                                      \
        }                                                                                          \
    }
// NOLINTEND(bugprone-macro-parentheses)

BY_LOOPS(float)
BY_LOOPS(double)

static void
multiply(tess_dtype dtype, struct sizes size, bool has_blas, const void *a, const void *b, void *c)
{
    const int m = (int)size.m;
    const int n = (int)size.n;
    const int k = (int)size.k;
    if (!has_blas && dtype == TESS_C64) {
        multiply_float(size, a, b, c);
    } else if (!has_blas) {
        multiply_double(size, a, b, c);
    } else if (n == 1) {
        tsi_lapack_gemv(dtype, 'T', k, m, 1, a, k, b, 1, 0, c);
    } else if (m == 1) {
        tsi_lapack_gemv(dtype, 'N', n, k, 1, b, n, a, 1, 0, c);
    } else {
        tsi_lapack_gemm(dtype, "NN", n, m, k, 1, b, n, a, k, 0, c, n);
    }
}

struct tsi_resources
tsi_resources_complex_product(const tess_task *task)
{
    enum { PRODUCTS_A_NS = 4 };
    const int64_t k = task->inputs->size[task->inputs->ndim - 1];
    return (struct tsi_resources){.cost_ns = tsi_saturate_multiply((uint64_t)task->results->count,
                                                                   (uint64_t)k / PRODUCTS_A_NS + 1),
                                  .uses_blas = true};
}

// The number of matrices in a box, or 0 unless they have this dtype and shape.
static int64_t
count_matrices(const tess_box *box, tess_dtype dtype, int64_t rows, int64_t columns)
{
    return box->dtype == dtype && box->count > 0 && box->size[box->ndim - 2] == rows &&
                   box->size[box->ndim - 1] == columns && rows <= INT_MAX && columns <= INT_MAX
               ? box->count / rows / columns
               : 0;
}

tess_status
tsi_function_complex_product(tess_task *task)
{
    const tess_box *a = &task->inputs[0];
    const tess_box *b = &task->inputs[1];
    const tess_box *c = task->results;
    const tess_dtype dtype = c->dtype;
    if (a->ndim < 2 || b->ndim < 2 || c->ndim < 2 || tsi_dtype_part(dtype) == dtype) {
        return tsi_function_refuse(task);
    }
    const struct sizes size = {c->size[c->ndim - 2], c->size[c->ndim - 1], a->size[a->ndim - 1]};
    const int64_t count = count_matrices(c, dtype, size.m, size.n);
    if (count == 0 || count_matrices(a, dtype, size.m, size.k) != count ||
        count_matrices(b, dtype, size.k, size.n) != count) {
        return tsi_function_refuse(task);
    }
    tess_status status = tsi_blas_begin(((struct tsi_function_task *)task)->error);
    if (status != TESS_OK) {
        return status;
    }
    const bool has_blas = size.m * size.n > TINY_MAX / size.k && tsi_lapack_is_there();
    const int64_t bytes = (int64_t)tess_dtype_bytes(dtype);
    for (int64_t i = 0; i < count && status == TESS_OK; i++) {
        multiply(dtype, size, has_blas, (const char *)a->data + i * size.m * size.k * bytes,
                 (const char *)b->data + i * size.k * size.n * bytes,
                 (char *)c->data + i * size.m * size.n * bytes);
        status = has_blas && task->is_cancelled(task) ? TESS_ECANCELLED : TESS_OK;
    }
    tsi_blas_end();
    return status;
}
