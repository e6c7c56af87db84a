// SPDX-License-Identifier: Apache-2.0
//
// The loop for large products against a naive one with the documented order of additions, bit by
// bit: for each instruction set, dtype and layout, in parts with ragged edges.

#include <criterion/criterion.h>
#include <math.h>
#include <string.h>

#include "engine/kernel/levels.h"
#include "engine/kernel/matmul_large.h"
#include "tests/support/kernel_case.h"

// The inner axis has two blocks.
enum { M = 29, N = 107, K = 401, FIRST_DEPTH = 201, STEP = 410, ELEMENTS = STEP * STEP };

static double a[ELEMENTS], b[ELEMENTS], c[ELEMENTS], before[ELEMENTS];

static double
element(tess_dtype dtype, struct tsi_kernel_matrix matrix, int64_t row, int64_t column)
{
    const int64_t at = matrix.transposed ? column * matrix.step + row : row * matrix.step + column;
    return dtype == TESS_F32 ? ((const float *)matrix.data)[at] : ((const double *)matrix.data)[at];
}

static double
expected(const struct tsi_kernel_stack *one, int64_t i, int64_t j)
{
    const tess_dtype dtype = one->dtype;
    double sum = one->add ? element(dtype, (struct tsi_kernel_matrix){before, N, false}, i, j) : 0;
    double chain = 0;
    for (int64_t l = 0; l < K; l++) {
        const double x = element(dtype, one->a, i, l);
        const double y = element(dtype, one->b, l, j);
        chain = dtype == TESS_F32 ? fmaf((float)x, (float)y, (float)chain) : fma(x, y, chain);
        if (l + 1 == FIRST_DEPTH || l + 1 == K) {
            sum = dtype == TESS_F32 ? (float)sum + (float)chain : sum + chain;
            chain = 0;
        }
    }
    return sum;
}

static void
check(tsi_matmul_part_loop *loop, const struct tsi_kernel_stack *one)
{
    enum { ROWS = TSI_MATMUL_PART_ROWS, COLUMNS = TSI_MATMUL_PART_COLUMNS };
    static alignas(64) double left[ROWS * TSI_MATMUL_DEPTH], right[COLUMNS * TSI_MATMUL_DEPTH];
    const size_t bytes = tess_dtype_bytes(one->dtype) * M * N;
    memcpy(c, before, sizeof c);

    loop(one, &(struct tsi_matmul_part){0, ROWS, COLUMNS, N - COLUMNS, COLUMNS, left, right});
    loop(one, &(struct tsi_matmul_part){ROWS, M - ROWS, 0, N, COLUMNS, left, right});
    loop(one, &(struct tsi_matmul_part){0, ROWS, 0, COLUMNS, COLUMNS, left, right});

    for (int i = 0; i < M * N; i++) {
        const struct tsi_kernel_matrix result = {c, N, false};
        cr_assert(element(one->dtype, result, i / N, i % N) == expected(one, i / N, i % N), "%d",
                  i);
    }
    cr_assert(memcmp((char *)c + bytes, (char *)before + bytes, sizeof c - bytes) == 0);
}

Test(matmul_large, every_instruction_set_has_the_bits_of_the_naive_loop)
{
    for (int way = 0; way < 16; way++) {
        const struct tsi_kernel_stack one = {.dtype = (way & 1) != 0 ? TESS_F32 : TESS_F64,
                                             .m = M,
                                             .n = N,
                                             .k = K,
                                             .a = {a, STEP, (way & 2) != 0},
                                             .b = {b, STEP, (way & 4) != 0},
                                             .add = (way & 8) != 0,
                                             .c = c};
        kernel_case_fill(KERNEL_VALUES_FINITE, one.dtype, ELEMENTS, a, 1);
        kernel_case_fill(KERNEL_VALUES_FINITE, one.dtype, ELEMENTS, b, 2);
        kernel_case_fill(KERNEL_VALUES_FINITE, one.dtype, ELEMENTS, before, 3);
        for (int isa = 0; tsi_kernel_of(isa) != NULL; isa++) {
            check(TSI_AT_LEVEL(tsi_isa_matmul_large, tsi_kernel_of(isa)->level), &one);
        }
    }
}
