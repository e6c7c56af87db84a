// SPDX-License-Identifier: Apache-2.0
//
// A few vectors times a large matrix of floats whose dense rows lie along the result. OpenBLAS
// would spend most of its time on packing that matrix. Here it is read once and in place, a few
// rows at a time, while the next rows are prefetched.
//
// Each element is a chain of fused multiply-adds for each block of the inner axis, so the bits do
// not depend on the width of the registers.

#include <string.h>

#include "engine/base/number.h"
#include "engine/kernel/isa_matmul_fused.h"
#include "engine/kernel/matmul.h"

enum { ROWS = 8, BLOCK = 128, SUMS_BYTES = 65536 };

// y += x·a, where x is `count` by `k` and a is `k` by `length`. Steps are in elements.
struct wide {
    int64_t count;
    int64_t k;
    int64_t length;
    const void *x;
    int64_t x_steps[2];
    const void *a;
    int64_t a_step;
    void *y;
    int64_t y_steps[2];
};

// Adds `rows` rows from row `l` on to the sums of the columns from `first` to `end`. The last
// register of a row overlaps the one before it if the length is not a multiple of its width.
#define ADD_ROWS(T)                                                                                \
    static inline __attribute__((always_inline)) void add_rows_##T(                                \
        struct wide p, int rows, int64_t l, int64_t first, int64_t end, lanes_##T *restrict sums)  \
    {                                                                                              \
        const int64_t width = sizeof(lanes_##T) / sizeof(T);                                       \
        const uintptr_t ahead_bytes = (uintptr_t)p.a_step * ROWS * sizeof(T);                      \
        T weights[TSI_MATMUL_FEW_MAX][ROWS];                                                       \
        for (int64_t i = 0; i < p.count; i++) {                                                    \
            for (int r = 0; r < rows; r++) {                                                       \
                weights[i][r] = ((const T *)p.x)[i * p.x_steps[0] + (l + r) * p.x_steps[1]];       \
            }                                                                                      \
        }                                                                                          \
        for (int64_t j = first; j < end; j += width) {                                             \
            const T *a = (const T *)p.a + l * p.a_step + tsi_number_smaller(j, p.length - width);  \
            lanes_##T held[ROWS];                                                                  \
            TSI_UNROLL                                                                             \
            for (int r = 0; r < rows; r++) {                                                       \
                const uintptr_t next = (uintptr_t)(a + r * p.a_step) + ahead_bytes;                \
                __builtin_prefetch((const void *)next, 0, 2); /* NOLINT */                         \
                held[r] = *(const loose_##T *)(a + r * p.a_step);                                  \
            }                                                                                      \
            for (int64_t i = 0; i < p.count; i++, sums++) {                                        \
                lanes_##T sum = *sums;                                                             \
                TSI_UNROLL                                                                         \
                for (int r = 0; r < rows; r++) {                                                   \
                    sum = fuse_##T(weights[i][r] - (lanes_##T){0}, held[r], sum);                  \
                }                                                                                  \
                *sums = sum;                                                                       \
            }                                                                                      \
        }                                                                                          \
    }

#define MULTIPLY(T)                                                                                \
    ADD_ROWS(T)                                                                                    \
    static void write_##T(struct wide p, int64_t first, int64_t end, const lanes_##T *sums)        \
    {                                                                                              \
        const int64_t width = sizeof(lanes_##T) / sizeof(T);                                       \
        for (int64_t j = first; j < end; j += width) {                                             \
            const int64_t overlap = tsi_number_larger(j + width - p.length, 0);                    \
            for (int64_t i = 0; i < p.count; i++, sums++) {                                        \
                T *y = (T *)p.y + i * p.y_steps[0] + (j - overlap) * p.y_steps[1];                 \
                if (overlap == 0 && p.y_steps[1] == 1) {                                           \
                    *(loose_##T *)y += *sums;                                                      \
                    continue;                                                                      \
                }                                                                                  \
                for (int64_t e = overlap; e < width; e++) {                                        \
                    y[e * p.y_steps[1]] += (*sums)[e];                                             \
                }                                                                                  \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void multiply_##T(struct wide p)                                                        \
    {                                                                                              \
        lanes_##T sums[SUMS_BYTES / TSI_VECTOR_BYTES];                                             \
        const int64_t width = sizeof(lanes_##T) / sizeof(T);                                       \
        const int64_t span = SUMS_BYTES / TSI_VECTOR_BYTES / p.count * width;                      \
        for (int64_t first = 0; first < p.length; first += span) {                                 \
            const int64_t end = tsi_number_smaller(first + span, p.length);                        \
            for (int64_t l = 0; l < p.k;) {                                                        \
                const int64_t stop = tsi_number_smaller(l + BLOCK, p.k);                           \
                memset(sums, 0,                                                                    \
                       (size_t)(((end - first - 1) / width + 1) * p.count) * sizeof *sums);        \
                for (; l + ROWS <= stop; l += ROWS) {                                              \
                    add_rows_##T(p, ROWS, l, first, end, sums);                                    \
                }                                                                                  \
                for (; l < stop; l++) {                                                            \
                    add_rows_##T(p, 1, l, first, end, sums);                                       \
                }                                                                                  \
                write_##T(p, first, end, sums);                                                    \
            }                                                                                      \
        }                                                                                          \
    }

MULTIPLY(float)
MULTIPLY(double)

// If the large matrix is the left one, this is the product of the transposes.
void
TSI_ISA_NAME(tsi_isa_matmul_wide)(const struct tsi_kernel_stack *one)
{
    const bool is_turned = one->m > one->n;
    const struct tsi_kernel_matrix *few = is_turned ? &one->b : &one->a;
    const struct tsi_kernel_matrix *large = is_turned ? &one->a : &one->b;
    const bool is_dense = few->transposed == is_turned;
    const struct wide p = {
        .count = is_turned ? one->n : one->m,
        .k = one->k,
        .length = is_turned ? one->m : one->n,
        .x = few->data,
        .x_steps = {is_dense ? few->step : 1, is_dense ? 1 : few->step},
        .a = large->data,
        .a_step = large->step,
        .y = one->c,
        .y_steps = {is_turned ? 1 : one->n, is_turned ? one->n : 1},
    };
    if (!one->add) {
        memset(one->c, 0, (size_t)(one->m * one->n) * tess_dtype_bytes(one->dtype));
    }
    (one->dtype == TESS_F32 ? multiply_float : multiply_double)(p);
}
