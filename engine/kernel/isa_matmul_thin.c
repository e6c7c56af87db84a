// SPDX-License-Identifier: Apache-2.0
//
// Products that are bound by memory or by the cost of a call, which OpenBLAS would pack first.
//
// A matrix times a vector reads the matrix once, in place, as several streams that are far apart:
// the processor prefetches each of them. Sums are kept in 64 bytes of lanes on every instruction
// set and are cut into blocks, so their bits depend on neither the set nor the addresses.
//
// Small products keep the right matrix in registers, with a loop for each size.

#include <string.h>

#include "engine/base/number.h"
#include "engine/kernel/isa.h"
#include "engine/kernel/matmul.h"

enum {
    STREAMS = 8,
    LINE_BYTES = 64,
    PARTS = LINE_BYTES / TSI_VECTOR_BYTES,
    // Rows whose sums fit in the registers.
    ROWS = STREAMS / PARTS,
    AHEAD_BYTES = 2048,
    // Intel's processors prefetch a run of this length faster than they execute requests to do so.
    LONG_RUN_BYTES = 4096,
    // Elements of the vector or of the result that are held at a time.
    SPAN = 2048,
    // Columns of each stream whose sum is formed before it is added to the result.
    DEPTH = 64,
};

#define INLINE static inline __attribute__((always_inline))

// Distances in elements.
struct steps {
    int64_t row;
    int64_t column;
};

static struct steps
steps_of(const struct tsi_kernel_matrix *matrix, bool is_turned)
{
    return matrix->transposed != is_turned ? (struct steps){1, matrix->step}
                                           : (struct steps){matrix->step, 1};
}

// The address may lie beyond the matrix, so it is formed as a number.
INLINE void
prefetch(const void *at, int64_t ahead_bytes)
{
    if (ahead_bytes != 0) {
        __builtin_prefetch((const void *)((uintptr_t)at + (uintptr_t)ahead_bytes), 0, 2); // NOLINT
    }
}

// The distance to prefetch at, in a matrix of which runs of `length` bytes are read, `step` apart;
// 0 if that is left to the processor.
static int64_t
choose_ahead(int64_t length, int64_t step)
{
    const bool is_long = length >= LONG_RUN_BYTES && !tsi_kernel_prefers_one_stream();
    return step <= length || is_long ? 0 : (AHEAD_BYTES / length + 1) * step;
}

// y += a·x, where `a` has dense rows or is a single row.
#define ROW_SUMS(T)                                                                                \
    typedef T lanes_##T                                                                            \
        __attribute__((vector_size(TSI_VECTOR_BYTES), aligned(sizeof(T)), may_alias));             \
    static const T *dense_##T(const T *x, int64_t step, int64_t count, T *buffer)                  \
    {                                                                                              \
        for (int64_t i = 0; step != 1 && i < count; i++) {                                         \
            buffer[i] = x[i * step];                                                               \
        }                                                                                          \
        return step == 1 ? x : buffer;                                                             \
    }                                                                                              \
    INLINE T total_##T(const lanes_##T *sums)                                                      \
    {                                                                                              \
        T lane[LINE_BYTES / sizeof(T)];                                                            \
        memcpy(lane, sums, sizeof(lane));                                                          \
        TSI_UNROLL                                                                                 \
        for (size_t half = LINE_BYTES / sizeof(T) / 2; half > 0; half /= 2) {                      \
            TSI_UNROLL                                                                             \
            for (size_t i = 0; i < half; i++) {                                                    \
                lane[i] += lane[i + half];                                                         \
            }                                                                                      \
        }                                                                                          \
        return lane[0];                                                                            \
    }                                                                                              \
    INLINE void dots_##T(int rows, int64_t k, const T *a, int64_t a_step, const T *x, T *y,        \
                         int64_t y_step, int64_t ahead)                                            \
    {                                                                                              \
        const int64_t line = LINE_BYTES / sizeof(T);                                               \
        const int64_t whole = k - k % line;                                                        \
        lanes_##T sums[ROWS][PARTS] = {0};                                                         \
        for (int64_t l = 0; l < whole; l += line) {                                                \
            TSI_UNROLL                                                                             \
            for (int r = 0; r < rows; r++) {                                                       \
                const lanes_##T *from = (const lanes_##T *)(a + r * a_step + l);                   \
                prefetch(from, ahead);                                                             \
                TSI_UNROLL                                                                         \
                for (int p = 0; p < PARTS; p++) {                                                  \
                    sums[r][p] += from[p] * ((const lanes_##T *)(x + l))[p];                       \
                }                                                                                  \
            }                                                                                      \
        }                                                                                          \
        TSI_UNROLL                                                                                 \
        for (int r = 0; r < rows; r++) {                                                           \
            T rest = 0;                                                                            \
            for (int64_t l = whole; l < k; l++) {                                                  \
                rest += a[r * a_step + l] * x[l];                                                  \
            }                                                                                      \
            y[r * y_step] += total_##T(sums[r]) + rest;                                            \
        }                                                                                          \
    }                                                                                              \
    static void add_rows_##T(int64_t m, int64_t k, const T *a, struct steps steps, const T *x,     \
                             int64_t x_step, T *y)                                                 \
    {                                                                                              \
        T buffers[2][SPAN];                                                                        \
        const int64_t apart = m / ROWS;                                                            \
        for (int64_t l = 0; l < k; l += SPAN) {                                                    \
            const int64_t count = tsi_number_smaller(k - l, SPAN);                                 \
            const T *vector = dense_##T(x + l * x_step, x_step, count, buffers[0]);                \
            const T *rows = dense_##T(a + l * steps.column, steps.column, count, buffers[1]);      \
            const int64_t ahead =                                                                  \
                choose_ahead(count * (int64_t)sizeof(T), steps.row * (int64_t)sizeof(T));          \
            for (int64_t i = 0; i < apart; i++) {                                                  \
                dots_##T(ROWS, count, rows + i * steps.row, apart * steps.row, vector, y + i,      \
                         apart, ahead);                                                            \
            }                                                                                      \
            for (int64_t i = ROWS * apart; i < m; i++) {                                           \
                dots_##T(1, count, rows + i * steps.row, 0, vector, y + i, 0, AHEAD_BYTES);        \
            }                                                                                      \
        }                                                                                          \
    }

#define SUM_OF_STREAMS(t)                                                                          \
    ((((t)[0] + (t)[1]) + ((t)[2] + (t)[3])) + (((t)[4] + (t)[5]) + ((t)[6] + (t)[7])))

// y += a·x, where `a` has dense columns that are `step` apart.
#define COLUMN_SUMS(T)                                                                             \
    INLINE void add_streams_##T(int64_t m, const T *a, int64_t step, const T *x, int64_t x_step,   \
                                T *y, int64_t ahead)                                               \
    {                                                                                              \
        T w[STREAMS];                                                                              \
        for (int s = 0; s < STREAMS; s++) {                                                        \
            w[s] = x[s * x_step];                                                                  \
        }                                                                                          \
        const int64_t width = sizeof(lanes_##T) / sizeof(T);                                       \
        int64_t i = 0;                                                                             \
        for (; i + width <= m; i += width) {                                                       \
            lanes_##T terms[STREAMS];                                                              \
            TSI_UNROLL                                                                             \
            for (int s = 0; s < STREAMS; s++) {                                                    \
                prefetch(a + s * step + i, ahead);                                                 \
                terms[s] = *(const lanes_##T *)(a + s * step + i) * w[s];                          \
            }                                                                                      \
            *(lanes_##T *)(y + i) += SUM_OF_STREAMS(terms);                                        \
        }                                                                                          \
        for (; i < m; i++) {                                                                       \
            T terms[STREAMS];                                                                      \
            for (int s = 0; s < STREAMS; s++) {                                                    \
                terms[s] = a[s * step + i] * w[s];                                                 \
            }                                                                                      \
            y[i] += SUM_OF_STREAMS(terms);                                                         \
        }                                                                                          \
    }                                                                                              \
    static void add_columns_##T(int64_t m, int64_t k, const T *a, int64_t step, const T *x,        \
                                int64_t x_step, T *y)                                              \
    {                                                                                              \
        _Alignas(LINE_BYTES) T sums[SPAN];                                                         \
        const int64_t ahead = choose_ahead(m * (int64_t)sizeof(T), step * (int64_t)sizeof(T));     \
        const int64_t apart = k / STREAMS;                                                         \
        for (int64_t first = 0; first < apart; first += DEPTH) {                                   \
            memset(sums, 0, (size_t)m * sizeof(T));                                                \
            for (int64_t l = first; l < first + DEPTH && l < apart; l++) {                         \
                add_streams_##T(m, a + l * step, apart * step, x + l * x_step, apart * x_step,     \
                                sums, ahead);                                                      \
            }                                                                                      \
            for (int64_t i = 0; i < m; i++) {                                                      \
                y[i] += sums[i];                                                                   \
            }                                                                                      \
        }                                                                                          \
        for (int64_t l = STREAMS * apart; l < k; l++) {                                            \
            for (int64_t i = 0; i < m; i++) {                                                      \
                y[i] += a[l * step + i] * x[l * x_step];                                           \
            }                                                                                      \
        }                                                                                          \
    }

// A row vector times a matrix is the transposed matrix times that vector.
#define BY_VECTOR(T)                                                                               \
    ROW_SUMS(T)                                                                                    \
    COLUMN_SUMS(T)                                                                                 \
    static void by_vector_##T(const struct tsi_kernel_stack *stack, const T *a, const T *b, T *y)  \
    {                                                                                              \
        const bool is_turned = stack->n > 1;                                                       \
        const int64_t m = stack->m * stack->n;                                                     \
        const T *matrix = is_turned ? b : a;                                                       \
        const T *x = is_turned ? a : b;                                                            \
        const struct tsi_kernel_matrix *layout = is_turned ? &stack->b : &stack->a;                \
        const struct steps steps = steps_of(layout, is_turned);                                    \
        const int64_t x_step = steps_of(is_turned ? &stack->a : &stack->b, is_turned).row;         \
        if (!stack->add) {                                                                         \
            memset(y, 0, (size_t)m * sizeof(T));                                                   \
        }                                                                                          \
        if (m == 1 || layout->transposed == is_turned) {                                           \
            add_rows_##T(m, stack->k, matrix, steps, x, x_step, y);                                \
            return;                                                                                \
        }                                                                                          \
        for (int64_t i = 0; i < m; i += SPAN) {                                                    \
            add_columns_##T(tsi_number_smaller(m - i, SPAN), stack->k, matrix + i, steps.column,   \
                            x, x_step, y + i);                                                     \
        }                                                                                          \
    }

BY_VECTOR(float)
BY_VECTOR(double)

void
TSI_ISA_NAME(tsi_isa_matmul_vector)(const struct tsi_kernel_stack *stack)
{
    const int64_t c_bytes = stack->m * stack->n * (int64_t)tess_dtype_bytes(stack->dtype);
    for (int64_t s = 0; s < stack->count; s++) {
        const void *a = (const char *)stack->a.data + s * stack->a_stride_bytes;
        const void *b = (const char *)stack->b.data + s * stack->b_stride_bytes;
        void *c = (char *)stack->c + s * c_bytes;
        if (stack->dtype == TESS_F32) {
            by_vector_float(stack, a, b, c);
        } else {
            by_vector_double(stack, a, b, c);
        }
    }
}

#define WRAPPING(x, y, z) ((x) * (y) + (z))

// The loops over `n` and `k` are unrolled where these are constants.
#define SMALL(T, MULTIPLY_ADD)                                                                     \
    INLINE void small_##T(const struct tsi_kernel_stack stack, int n, int k)                       \
    {                                                                                              \
        const struct steps in_a = steps_of(&stack.a, false);                                       \
        const struct steps in_b = steps_of(&stack.b, false);                                       \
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
                prefetch(a + i * in_a.row, AHEAD_BYTES);                                           \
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
