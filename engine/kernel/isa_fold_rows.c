// SPDX-License-Identifier: Apache-2.0
//
// Sums of floats that are read where they are, in rows that may lie apart, and in the order of
// isa_fold_sum.c. The rows that come next are prefetched meanwhile, so memory is never idle.
// Squares and multiples are computed on the way, which for short rows is faster than generated
// code.

#include "engine/kernel/isa.h"

#define LANES 16
#define LANE_VECTORS (LANES / TSI_VECTOR_F64)
#define BLOCK 2048
#define LINE 64
// Rows of so many bytes that lie apart are summed two at a time: two streams that the processor
// prefetches by itself come faster than one that is prefetched for it.
#define TWIN_BYTES 6000
// For the same reason, a span of at least two pages is prefetched as four streams, unless
// the processor prefers one.
#define QUARTERED_BYTES 8192
// Rows of up to so many elements share the folding of their lanes. If they are adjacent, the end of
// a row is read together with the start of the next, which is masked.
#define BRIEF 128

static const int64_t end_masks[2 * LANES] = {-1, -1, -1, -1, -1, -1, -1, -1,
                                             -1, -1, -1, -1, -1, -1, -1, -1};

#define ALWAYS static inline __attribute__((always_inline))

// The lanes in halves, down to one vector.
ALWAYS tsi_vector_f64
fold_vectors(tsi_vector_f64 *acc)
{
    TSI_UNROLL
    for (int k = LANE_VECTORS - 1; k > 0; k--) {
        const int half = k >= 4 ? 4 : k >= 2 ? 2 : 1;
        acc[k - half] += acc[k];
    }
    return acc[0];
}

// Folds one vector of each of TSI_VECTOR_F64 rows in halves. Lane k of the result is the sum of
// x[k].
ALWAYS tsi_vector_f64
fold_together(tsi_vector_f64 *x)
{
#define PICK(k, half, ...) __builtin_shufflevector(x[k], x[(k) + (half)], __VA_ARGS__)
#if TSI_VECTOR_F64 == 8
    for (int k = 0; k < 4; k++) {
        x[k] = PICK(k, 4, 0, 1, 2, 3, 8, 9, 10, 11) + PICK(k, 4, 4, 5, 6, 7, 12, 13, 14, 15);
    }
    for (int k = 0; k < 2; k++) {
        x[k] = PICK(k, 2, 0, 1, 8, 9, 4, 5, 12, 13) + PICK(k, 2, 2, 3, 10, 11, 6, 7, 14, 15);
    }
    return PICK(0, 1, 0, 8, 2, 10, 4, 12, 6, 14) + PICK(0, 1, 1, 9, 3, 11, 5, 13, 7, 15);
#elif TSI_VECTOR_F64 == 4
    for (int k = 0; k < 2; k++) {
        x[k] = PICK(k, 2, 0, 1, 4, 5) + PICK(k, 2, 2, 3, 6, 7);
    }
    return PICK(0, 1, 0, 4, 2, 6) + PICK(0, 1, 1, 5, 3, 7);
#else
    return PICK(0, 1, 0, 2) + PICK(0, 1, 1, 3);
#endif
}

// The lanes in halves, down to one.
ALWAYS double
fold_lanes(tsi_vector_f64 *acc)
{
    double lane[TSI_VECTOR_F64];
    tsi_isa_store_f64(lane, fold_vectors(acc));
    for (int half = TSI_VECTOR_F64 / 2; half > 0; half /= 2) {
        for (int l = 0; l < half; l++) {
            lane[l] += lane[l + half];
        }
    }
    return lane[0];
}

// The element that takes the place of `t` if the four quarters of a span are visited in turn.
ALWAYS int64_t
in_quarters(int64_t t, int64_t count)
{
    const uint64_t turn = (uint64_t)t / LANES;
    return (int64_t)(turn % 4 * ((uint64_t)count / 4) + turn / 4 * LANES);
}

// What becomes of each element. It is constant where it can be, so each form has its own loops.
struct form {
    bool is_square;
    double factor;
};

#define ROWS(NAME, suffix, T, U)                                                                   \
    typedef T vector_##suffix __attribute__((vector_size(TSI_VECTOR_F64 * sizeof(T))));            \
    ALWAYS const T *row_##suffix(const struct tsi_kernel_rows *x, int64_t row)                     \
    {                                                                                              \
        return (const void *)((const uint8_t *)x->data + row * x->step);                           \
    }                                                                                              \
    ALWAYS void prefetch_##suffix(const T *now, int64_t ahead)                                     \
    {                                                                                              \
        for (int k = 0; k < LANES; k += LINE / (int)sizeof(T)) {                                   \
            __builtin_prefetch((const void *)((uintptr_t)(now + k) + (uintptr_t)ahead), 0, 3);     \
        }                                                                                          \
    }                                                                                              \
    ALWAYS double value_##suffix(T x, struct form form)                                            \
    {                                                                                              \
        return (double)(x * (form.is_square ? x : (T)form.factor));                                \
    }                                                                                              \
    ALWAYS tsi_vector_f64 load_##suffix(const T *x, struct form form)                              \
    {                                                                                              \
        vector_##suffix value;                                                                     \
        __builtin_memcpy(&value, x, sizeof(value));                                                \
        value = form.is_square ? value * value : value * (T)form.factor;                           \
        return __builtin_convertvector(value, tsi_vector_f64);                                     \
    }                                                                                              \
    ALWAYS void add_lanes_##suffix(tsi_vector_f64 *acc, const T *x, struct form form)              \
    {                                                                                              \
        for (int k = 0; k < LANE_VECTORS; k++) {                                                   \
            acc[k] = acc[k] + load_##suffix(x + k * TSI_VECTOR_F64, form);                         \
        }                                                                                          \
    }                                                                                              \
    ALWAYS double finish_##suffix(tsi_vector_f64 *acc, const T *x, int64_t t, int64_t count,       \
                                  struct form form)                                                \
    {                                                                                              \
        double last[LANES];                                                                        \
        if (t < count) {                                                                           \
            for (int l = 0; l < LANES; l++) {                                                      \
                last[l] = t + l < count ? value_##suffix(x[t + l], form) : 0.0;                    \
            }                                                                                      \
            for (int k = 0; k < LANE_VECTORS; k++) {                                               \
                acc[k] = acc[k] + tsi_isa_load_f64(last + k * TSI_VECTOR_F64);                     \
            }                                                                                      \
        }                                                                                          \
        return fold_lanes(acc);                                                                    \
    }                                                                                              \
    ALWAYS double span_##suffix(int64_t count, const T *x, int64_t ahead, struct form form)        \
    {                                                                                              \
        tsi_vector_f64 acc[LANE_VECTORS] = {{0}};                                                  \
        if (count < LANES) {                                                                       \
            double folded = 0.0;                                                                   \
            for (int64_t t = 0; t < count; t++) {                                                  \
                folded = folded + value_##suffix(x[t], form);                                      \
            }                                                                                      \
            return folded;                                                                         \
        }                                                                                          \
        const bool is_quartered = ahead != 0 && count * (int64_t)sizeof(T) >= QUARTERED_BYTES &&   \
                                  !tsi_kernel_prefers_one_stream();                                \
        int64_t t = 0;                                                                             \
        for (; t + LANES <= count; t += LANES) {                                                   \
            if (ahead != 0) {                                                                      \
                prefetch_##suffix(x + (is_quartered ? in_quarters(t, count) : t), ahead);          \
            }                                                                                      \
            add_lanes_##suffix(acc, x + t, form);                                                  \
        }                                                                                          \
        return finish_##suffix(acc, x, t, count, form);                                            \
    }                                                                                              \
    ALWAYS void twins_##suffix(int64_t count, const T *x, const T *y, double *sums,                \
                               struct form form)                                                   \
    {                                                                                              \
        tsi_vector_f64 first[LANE_VECTORS] = {{0}};                                                \
        tsi_vector_f64 second[LANE_VECTORS] = {{0}};                                               \
        int64_t t = 0;                                                                             \
        for (; t + LANES <= count; t += LANES) {                                                   \
            add_lanes_##suffix(first, x + t, form);                                                \
            add_lanes_##suffix(second, y + t, form);                                               \
        }                                                                                          \
        sums[0] = sums[0] + finish_##suffix(first, x, t, count, form);                             \
        sums[1] = sums[1] + finish_##suffix(second, y, t, count, form);                            \
    }                                                                                              \
    ALWAYS tsi_vector_f64 brief_row_##suffix(int64_t count, const T *x, int64_t ahead,             \
                                             struct form form)                                     \
    {                                                                                              \
        tsi_vector_f64 acc[LANE_VECTORS];                                                          \
        int64_t t = LANES;                                                                         \
        for (int64_t at = 0; at < count && ahead != 0; at += LANES) {                              \
            prefetch_##suffix(x + at, ahead);                                                      \
        }                                                                                          \
        for (int k = 0; k < LANE_VECTORS; k++) {                                                   \
            acc[k] = load_##suffix(x + k * TSI_VECTOR_F64, form);                                  \
        }                                                                                          \
        for (; t + LANES <= count; t += LANES) {                                                   \
            add_lanes_##suffix(acc, x + t, form);                                                  \
        }                                                                                          \
        if (t == count) {                                                                          \
            return fold_vectors(acc);                                                              \
        }                                                                                          \
        TSI_UNROLL                                                                                 \
        for (int k = 0; k < LANE_VECTORS; k++) {                                                   \
            tsi_vector_i64 mask;                                                                   \
            __builtin_memcpy(&mask, end_masks + LANES - (count - t) + k * TSI_VECTOR_F64,          \
                             sizeof mask);                                                         \
            acc[k] += (tsi_vector_f64)(mask & (tsi_vector_i64)load_##suffix(                       \
                                                  x + t + k * TSI_VECTOR_F64, form));              \
        }                                                                                          \
        return fold_vectors(acc);                                                                  \
    }                                                                                              \
    ALWAYS int64_t brief_rows_##suffix(int64_t rows, int64_t columns, struct tsi_kernel_rows x,    \
                                       int64_t ahead, double *acc, struct form form)               \
    {                                                                                              \
        const bool are_adjacent = x.step == columns * (int64_t)sizeof(T);                          \
        const int64_t end = columns % LANES == 0 ? rows : are_adjacent ? rows - 1 : 0;             \
        int64_t i = 0;                                                                             \
        for (; i + TSI_VECTOR_F64 <= end; i += TSI_VECTOR_F64) {                                   \
            tsi_vector_f64 sums[TSI_VECTOR_F64];                                                   \
            TSI_UNROLL                                                                             \
            for (int k = 0; k < TSI_VECTOR_F64; k++) {                                             \
                sums[k] = brief_row_##suffix(columns, row_##suffix(&x, i + k), ahead, form);       \
            }                                                                                      \
            tsi_isa_store_f64(acc + i, tsi_isa_load_f64(acc + i) + fold_together(sums));           \
        }                                                                                          \
        return i;                                                                                  \
    }                                                                                              \
    ALWAYS void across_of_##suffix(int64_t rows, int64_t columns, const struct tsi_kernel_rows *x, \
                                   int64_t ahead, double *acc, struct form form)                   \
    {                                                                                              \
        const bool has_twins =                                                                     \
            ahead != 0 && columns <= BLOCK && columns >= TWIN_BYTES / (int64_t)sizeof(T);          \
        int64_t i = 0;                                                                             \
        if (columns == LANES) {                                                                    \
            i = brief_rows_##suffix(rows, LANES, *x, ahead, acc, form);                            \
        } else if (columns > LANES && columns <= BRIEF) {                                          \
            i = brief_rows_##suffix(rows, columns, *x, ahead, acc, form);                          \
        }                                                                                          \
        for (; has_twins && i + 2 <= rows; i += 2) {                                               \
            twins_##suffix(columns, row_##suffix(x, i), row_##suffix(x, i + 1), acc + i, form);    \
        }                                                                                          \
        for (; i < rows; i++) {                                                                    \
            for (int64_t j = 0; j < columns; j += BLOCK) {                                         \
                const int64_t now = columns - j < BLOCK ? columns - j : BLOCK;                     \
                acc[i] = acc[i] + span_##suffix(now, row_##suffix(x, i) + j, ahead, form);         \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    ALWAYS void across_as_##suffix(int64_t rows, int64_t columns, const struct tsi_kernel_rows *x, \
                                   double *acc, struct form form)                                  \
    {                                                                                              \
        if (x->ahead != 0) {                                                                       \
            across_of_##suffix(rows, columns, x, x->ahead, acc, form);                             \
        } else {                                                                                   \
            across_of_##suffix(rows, columns, x, 0, acc, form);                                    \
        }                                                                                          \
    }                                                                                              \
    static void across_##suffix(int64_t rows, int64_t columns, const struct tsi_kernel_rows *x,    \
                                double *acc)                                                       \
    {                                                                                              \
        if (x->is_square) {                                                                        \
            across_as_##suffix(rows, columns, x, acc, (struct form){true, 1});                     \
        } else if (x->factor != 1) {                                                               \
            across_as_##suffix(rows, columns, x, acc, (struct form){false, x->factor});            \
        } else {                                                                                   \
            across_as_##suffix(rows, columns, x, acc, (struct form){false, 1});                    \
        }                                                                                          \
    }                                                                                              \
    ALWAYS T scale_##suffix(const struct tsi_kernel_rows *x, int64_t row, bool is_scaled)          \
    {                                                                                              \
        T scale = 1;                                                                               \
        if (is_scaled) {                                                                           \
            __builtin_memcpy(&scale, (const uint8_t *)x->scales + row * x->scale_step, sizeof(T)); \
        }                                                                                          \
        return scale;                                                                              \
    }                                                                                              \
    ALWAYS void down_of_##suffix(int64_t rows, int64_t columns, const struct tsi_kernel_rows *x,   \
                                 double *restrict acc, bool is_scaled)                             \
    {                                                                                              \
        int64_t i = 0;                                                                             \
        for (; i + 4 <= rows; i += 4) {                                                            \
            const T *row[4];                                                                       \
            T scale[4];                                                                            \
            for (int k = 0; k < 4; k++) {                                                          \
                row[k] = row_##suffix(x, i + k);                                                   \
                scale[k] = scale_##suffix(x, i + k, is_scaled);                                    \
            }                                                                                      \
            TSI_INDEPENDENT                                                                        \
            for (int64_t j = 0; j < columns; j++) {                                                \
                acc[j] = acc[j] + (double)(row[0][j] * scale[0]) +                                 \
                         (double)(row[1][j] * scale[1]) + (double)(row[2][j] * scale[2]) +         \
                         (double)(row[3][j] * scale[3]);                                           \
            }                                                                                      \
        }                                                                                          \
        for (; i < rows; i++) {                                                                    \
            const T *const row = row_##suffix(x, i);                                               \
            const T scale = scale_##suffix(x, i, is_scaled);                                       \
            TSI_INDEPENDENT                                                                        \
            for (int64_t j = 0; j < columns; j++) {                                                \
                acc[j] = acc[j] + (double)(row[j] * scale);                                        \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void down_##suffix(int64_t rows, int64_t columns, const struct tsi_kernel_rows *x,      \
                              double *acc)                                                         \
    {                                                                                              \
        if (x->scales != NULL) {                                                                   \
            down_of_##suffix(rows, columns, x, acc, true);                                         \
        } else {                                                                                   \
            down_of_##suffix(rows, columns, x, acc, false);                                        \
        }                                                                                          \
    }

TSI_FOR_FLOAT(ROWS)

#define SET(NAME, suffix, T, U)                                                                    \
    table->sum[TESS_##NAME] = (struct tsi_kernel_sum){down_##suffix, across_##suffix};

void
TSI_ISA_NAME(tsi_isa_fill_fold_rows)(struct tsi_kernel_table *table)
{
    TSI_FOR_FLOAT(SET)
}
