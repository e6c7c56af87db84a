// SPDX-License-Identifier: Apache-2.0
//
// Products with a tiny right matrix, for which a call of OpenBLAS would cost more than the
// arithmetic. That matrix is kept in registers, with a loop for each size.

#include "engine/base/number.h"
#include "engine/kernel/isa.h"
#include "engine/kernel/matmul.h"

enum { AHEAD_BYTES = 2048 };

#define INLINE static inline __attribute__((always_inline))

// Distances in elements.
struct steps {
    int64_t row;
    int64_t column;
};

static struct steps
steps_of(const struct tsi_kernel_matrix *matrix)
{
    return matrix->transposed ? (struct steps){1, matrix->step} : (struct steps){matrix->step, 1};
}

// The address may lie beyond the matrix, so it is formed as a number.
INLINE void
prefetch(const void *at)
{
    __builtin_prefetch((const void *)((uintptr_t)at + AHEAD_BYTES), 0, 2); // NOLINT
}

#define WRAPPING(x, y, z) ((x) * (y) + (z))

// The loops over `n` and `k` are unrolled where these are constants.
#define SMALL(T, MULTIPLY_ADD)                                                                     \
    INLINE void small_##T(const struct tsi_kernel_stack stack, int n, int k)                       \
    {                                                                                              \
        const struct steps in_a = steps_of(&stack.a);                                              \
        const struct steps in_b = steps_of(&stack.b);                                              \
        T *restrict c = stack.c;                                                                   \
        for (int64_t s = 0; s < stack.count; s++) {                                                \
            const T *a = (const T *)((const char *)stack.a.data + s * stack.a_stride_bytes);       \
            const T *b = (const T *)((const char *)stack.b.data + s * stack.b_stride_bytes);       \
            T right[TSI_MATMUL_SMALL_MAX][TSI_MATMUL_SMALL_MAX] = {0};                             \
            for (int l = 0; l < k; l++) {                                                          \
                for (int j = 0; j < n; j++) {                                                      \
                    right[l][j] = b[l * in_b.row + j * in_b.column];                               \
                }                                                                                  \
            }                                                                                      \
            for (int64_t i = 0; i < stack.m; i++, c += n) {                                        \
                prefetch(a + i * in_a.row);                                                        \
                for (int j = 0; j < n; j++) {                                                      \
                    T sum = stack.add ? c[j] : 0;                                                  \
                    for (int l = 0; l < k; l++) {                                                  \
                        sum = MULTIPLY_ADD(a[i * in_a.row + l * in_a.column], right[l][j], sum);   \
                    }                                                                              \
                    c[j] = sum;                                                                    \
                }                                                                                  \
            }                                                                                      \
        }                                                                                          \
    }

// Square matrices and vectors on the right have loops of their own.
#define SMALL_BY_SIZE(T, MULTIPLY_ADD)                                                             \
    SMALL(T, MULTIPLY_ADD)                                                                         \
    INLINE void small_of_##T(const struct tsi_kernel_stack *stack, int k)                          \
    {                                                                                              \
        if (stack->n == k) {                                                                       \
            small_##T(*stack, k, k);                                                               \
        } else if (stack->n == 1) {                                                                \
            small_##T(*stack, 1, k);                                                               \
        } else {                                                                                   \
            small_##T(*stack, (int)tsi_number_smaller(stack->n, TSI_MATMUL_SMALL_MAX), k);         \
        }                                                                                          \
    }                                                                                              \
    static void multiply_##T(const struct tsi_kernel_stack *stack)                                 \
    {                                                                                              \
        switch (stack->k) {                                                                        \
        case 1:                                                                                    \
            small_of_##T(stack, 1);                                                                \
            break;                                                                                 \
        case 2:                                                                                    \
            small_of_##T(stack, 2);                                                                \
            break;                                                                                 \
        case 3:                                                                                    \
            small_of_##T(stack, 3);                                                                \
            break;                                                                                 \
        default:                                                                                   \
            small_of_##T(stack, TSI_MATMUL_SMALL_MAX);                                             \
        }                                                                                          \
    }

SMALL_BY_SIZE(float, __builtin_fmaf)
SMALL_BY_SIZE(double, __builtin_fma)
SMALL_BY_SIZE(uint32_t, WRAPPING)
SMALL_BY_SIZE(uint64_t, WRAPPING)

void
TSI_ISA_NAME(tsi_isa_matmul_small)(const struct tsi_kernel_stack *stack)
{
    if (stack->dtype == TESS_F32) {
        multiply_float(stack);
    } else if (stack->dtype == TESS_F64) {
        multiply_double(stack);
    } else if (tess_dtype_bytes(stack->dtype) == sizeof(uint32_t)) {
        multiply_uint32_t(stack);
    } else {
        multiply_uint64_t(stack);
    }
}
