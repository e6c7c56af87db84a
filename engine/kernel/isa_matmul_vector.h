// SPDX-License-Identifier: Apache-2.0
//
// A matrix times a vector. Dense rows and dense columns are added in different orders
// (isa_matmul_streams.h). The bits must not depend on the layout of the caller's memory, so each
// order also has a loop for the other layout, which saves transposing the matrix.

#ifndef TSI_KERNEL_ISA_MATMUL_VECTOR_H
#define TSI_KERNEL_ISA_MATMUL_VECTOR_H

#include "engine/base/product_block.h"
#include "engine/kernel/isa_matmul_streams.h"

enum {
    LEVELS = 5, // of the tree over the lanes of a line, at most
    STRIP = 16384 / sizeof(real),
    QUAD = 4,
};

typedef real quad
    __attribute__((vector_size(QUAD * sizeof(real)), aligned(sizeof(real)), may_alias));

// Adds `count` dense columns, one line apart, in sequence.
INLINE void
chain_columns(struct product p, int64_t first, int count, real *restrict sums)
{
    real weights[STREAMS];
    for (int s = 0; s < count; s++) {
        weights[s] = p.x[(first + s * LINE) * p.x_step];
    }
    for (int64_t i = 0; i < p.m; i++) {
        real sum = sums[i];
        for (int s = 0; s < count; s++) {
            sum += p.a[(first + s * LINE) * p.step + i] * weights[s];
        }
        sums[i] = sum;
    }
}

// What total() makes of every `apart`-th lane from `lane` on. Later rows of `sums` are workspace.
static inline void
sum_lanes(const struct product *p, int64_t lane, int64_t apart, real (*sums)[STRIP])
{
    if (apart == LINE) {
        memset(sums[0], 0, (size_t)p->m * sizeof(real));
        for (; lane + (STREAMS - 1) * LINE < p->k; lane += STREAMS * LINE) {
            chain_columns(*p, lane, STREAMS, sums[0]);
        }
        for (; lane < p->k; lane += LINE) {
            chain_columns(*p, lane, 1, sums[0]);
        }
        return;
    }
    sum_lanes(p, lane, 2 * apart, sums);
    if (lane + apart < p->k) {
        sum_lanes(p, lane + apart, 2 * apart, sums + 1);
        for (int64_t i = 0; i < p->m; i++) {
            sums[0][i] += sums[1][i];
        }
    }
}

// The columns from `first` on, at most `count`, of a matrix whose columns are `step` apart.
INLINE struct product
some_columns(struct product p, int64_t first, int64_t count, int64_t step)
{
    p.k = tsi_number_smaller(p.k - first, count);
    p.a += first * step;
    p.x += first * p.x_step;
    return p;
}

// add_rows() for a matrix with dense columns.
static inline void
add_columns_as_rows(struct product p)
{
    alignas(LINE_BYTES) real sums[LEVELS][STRIP];
    for (int64_t first = 0; first < p.m; first += STRIP) {
        for (int64_t l = 0; l < p.k; l += SPAN) {
            struct product part = some_columns(p, l, SPAN, p.step);
            part.m = tsi_number_smaller(p.m - first, STRIP);
            part.a += first;
            sum_lanes(&part, 0, 1, sums);
            for (int64_t i = 0; i < part.m; i++) {
                p.y[first + i] += sums[0][i];
            }
        }
    }
}

// What add_columns() makes of `y` and one dense row of a block.
INLINE real
add_row_of_block(real y, const real *a, const real *x, int64_t k)
{
    if (k == STREAMS) {
        const quad t = *(const quad *)a * *(const quad *)x +
                       *(const quad *)(a + QUAD) * *(const quad *)(x + QUAD);
        const quad pair = t + __builtin_shufflevector(t, t, 2, 3, 2, 3);
        return y + (pair[0] + pair[1]);
    }
    const int64_t apart = k / STREAMS;
    for (int64_t l = 0; l < apart;) {
        const int64_t end = tsi_number_smaller(l + DEPTH, apart);
        real sum = -(real)0;
        for (; l + QUAD <= end; l += QUAD) {
            quad t[STREAMS];
            for (int s = 0; s < STREAMS; s++) {
                t[s] = *(const quad *)(a + s * apart + l) * *(const quad *)(x + s * apart + l);
            }
            const quad terms = SUM_OF_STREAMS(t);
            sum = sum + terms[0] + terms[1] + terms[2] + terms[3];
        }
        for (; l < end; l++) {
            real t[STREAMS];
            for (int s = 0; s < STREAMS; s++) {
                t[s] = a[s * apart + l] * x[s * apart + l];
            }
            sum += SUM_OF_STREAMS(t);
        }
        y += sum;
    }
    for (int64_t l = STREAMS * apart; l < k; l++) {
        y += a[l] * x[l];
    }
    return y;
}

// Adds whole blocks to a few rows at a time, which are far apart.
INLINE void
add_blocks_of_rows(struct product p, int64_t block)
{
    const int64_t apart = (p.m - 1) / QUAD + 1;
    const int64_t ahead_bytes = p.k > SPAN ? AHEAD_BYTES : p.step * (int64_t)sizeof(real);
    for (int64_t i = 0; i < apart; i++) {
        int64_t rows[QUAD];
        real y[QUAD];
        for (int r = 0; r < QUAD; r++) {
            rows[r] = i + r * apart < p.m ? i + r * apart : i;
            y[r] = p.y[rows[r]];
        }
        for (int64_t l = 0; l + block <= p.k; l += block) {
            TSI_UNROLL
            for (int r = 0; r < QUAD; r++) {
                const real *a = p.a + rows[r] * p.step + l;
                for (int64_t e = 0; e < block; e += LINE) {
                    prefetch(a + e, ahead_bytes);
                }
                y[r] = add_row_of_block(y[r], a, p.x + l, block);
            }
        }
        const int64_t end = p.k - p.k % block;
        for (int r = 0; r < QUAD; r++) {
            p.y[rows[r]] =
                add_row_of_block(y[r], p.a + rows[r] * p.step + end, p.x + end, p.k - end);
        }
    }
}

// add_columns() on each block, for a matrix with dense rows.
static inline void
add_rows_as_columns(struct product p, int64_t block)
{
    enum { LENGTH = 4096 }; // a multiple of every block
    real buffer[LENGTH];
    for (int64_t l = 0; l < p.k; l += LENGTH) {
        struct product part = some_columns(p, l, LENGTH, 1);
        part.x = make_dense(part.x, p.x_step, part.k, buffer);
        if (block == STREAMS) {
            add_blocks_of_rows(part, STREAMS);
        } else if (block == QUAD * STREAMS) {
            add_blocks_of_rows(part, QUAD * STREAMS);
        } else {
            add_blocks_of_rows(part, block);
        }
    }
}

// A row vector times a matrix is the transposed matrix times that vector.
static inline void
multiply_one(const struct tsi_kernel_stack *stack, const void *a, const void *b, real *y)
{
    const bool is_turned = stack->n > 1;
    const struct tsi_kernel_matrix *matrix = is_turned ? &stack->b : &stack->a;
    const struct tsi_kernel_matrix *vector = is_turned ? &stack->a : &stack->b;
    const struct product p = {.m = stack->m * stack->n,
                              .k = stack->k,
                              .a = is_turned ? b : a,
                              .step = matrix->step,
                              .x = is_turned ? a : b,
                              .x_step = vector->transposed == is_turned ? vector->step : 1,
                              .y = y};
    if (!stack->add) {
        memset(y, 0, (size_t)p.m * sizeof(real));
    }
    const bool has_dense_rows = matrix->transposed == is_turned;
    const int64_t block =
        tsi_product_block_rows(tsi_number_larger(p.m, stack->whole_length), sizeof(real));
    if (p.m == 1 || (has_dense_rows && !stack->is_mirrored)) {
        add_rows(p, has_dense_rows ? 1 : p.step);
    } else if (has_dense_rows) {
        add_rows_as_columns(p, block);
    } else if (stack->is_mirrored) {
        add_columns_as_rows(p);
    } else {
        for (int64_t l = 0; l < p.k; l += block) {
            add_columns(some_columns(p, l, block, p.step));
        }
    }
}

static inline void
multiply_by_vectors(const struct tsi_kernel_stack *stack)
{
    for (int64_t s = 0; s < stack->count; s++) {
        multiply_one(stack, (const char *)stack->a.data + s * stack->a_stride_bytes,
                     (const char *)stack->b.data + s * stack->b_stride_bytes,
                     (real *)stack->c + s * stack->m * stack->n);
    }
}

#endif
