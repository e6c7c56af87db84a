// SPDX-License-Identifier: Apache-2.0
//
// min, max, argmin and argmax of the floats that are no NaN, with the accumulators of their
// namesakes (isa_fold_order.c). No comparison with NaN is true, so it never takes the place of
// anything. Where there is nothing else the value is NaN and the index −1.
//
// −0 and +0 are equal, the one with the lower index is kept. A row is folded in lanes, so a zero
// that comes out of it is looked for in the row. Integers have no NaN: theirs are the same kernels.

#include <math.h>

#include "engine/kernel/isa_extreme.h"

#define VALUE(name, suffix, T, BELOW, worst)                                                       \
    static void name##_down_##suffix(int64_t rows, int64_t columns, const void *x,                 \
                                     void *const *planes, const struct tsi_fold_index *index)      \
    {                                                                                              \
        T *restrict best = planes[0];                                                              \
        uint8_t *restrict has = planes[1];                                                         \
        const T *restrict row = x;                                                                 \
        (void)index;                                                                               \
        for (int64_t i = 0; i < rows; i++, row += columns) {                                       \
            for (int64_t j = 0; j < columns; j++) {                                                \
                best[j] = row[j] BELOW best[j] ? row[j] : best[j];                                 \
            }                                                                                      \
            for (int64_t j = 0; j < columns; j++) {                                                \
                has[j] |= row[j] == row[j];                                                        \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void name##_across_##suffix(int64_t rows, int64_t columns, const void *x,               \
                                       void *const *planes, const struct tsi_fold_index *index)    \
    {                                                                                              \
        T *best = planes[0];                                                                       \
        uint8_t *has = planes[1];                                                                  \
        const T *row = x;                                                                          \
        (void)index;                                                                               \
        for (int64_t i = 0; i < rows; i++, row += columns) {                                       \
            T now = tsi_extreme_##name##_##suffix(columns, row, false);                            \
            if (now == 0) {                                                                        \
                now = row[tsi_extreme_find_##suffix(columns, row, now)];                           \
            }                                                                                      \
            has[i] |= now != (T)(worst) || tsi_extreme_find_##suffix(columns, row, now) < columns; \
            best[i] = now BELOW best[i] ? now : best[i];                                           \
        }                                                                                          \
    }                                                                                              \
    static void name##_merge_##suffix(int64_t count, void *const *planes,                          \
                                      const void *const *other)                                    \
    {                                                                                              \
        T *best = planes[0];                                                                       \
        uint8_t *has = planes[1];                                                                  \
        const T *value = other[0];                                                                 \
        const uint8_t *other_has = other[1];                                                       \
        for (int64_t i = 0; i < count; i++) {                                                      \
            best[i] = value[i] BELOW best[i] ? value[i] : best[i];                                 \
            has[i] |= other_has[i];                                                                \
        }                                                                                          \
    }

// Whether (x, at) takes the place of (y, best_at). No index, −1, is the largest as an unsigned
// number.
#define COMES_FIRST(x, at, y, best_at, BELOW)                                                      \
    (((x)BELOW(y)) | (((x) == (y)) & ((uint64_t)(at) < (uint64_t)(best_at))))

#define PLACE(name, suffix, T, BELOW)                                                              \
    static void arg##name##_down_##suffix(int64_t rows, int64_t columns, const void *x,            \
                                          void *const *planes, const struct tsi_fold_index *index) \
    {                                                                                              \
        T *restrict best = planes[0];                                                              \
        int64_t *restrict best_at = planes[1];                                                     \
        const T *restrict row = x;                                                                 \
        for (int64_t i = 0; i < rows; i++, row += columns) {                                       \
            const int64_t first = index->first + i * index->row_step;                              \
            const int64_t step = index->column_step;                                               \
            for (int64_t j = 0; j < columns; j++) {                                                \
                const int64_t at = first + j * step;                                               \
                const bool take = COMES_FIRST(row[j], at, best[j], best_at[j], BELOW);             \
                best[j] = take ? row[j] : best[j];                                                 \
                best_at[j] = take ? at : best_at[j];                                               \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void arg##name##_across_##suffix(int64_t rows, int64_t columns, const void *x,          \
                                            void *const *planes,                                   \
                                            const struct tsi_fold_index *index)                    \
    {                                                                                              \
        T *best = planes[0];                                                                       \
        int64_t *best_at = planes[1];                                                              \
        const T *row = x;                                                                          \
        for (int64_t i = 0; i < rows; i++, row += columns) {                                       \
            const T now = tsi_extreme_##name##_##suffix(columns, row, false);                      \
            if (best[i] BELOW now) {                                                               \
                continue;                                                                          \
            }                                                                                      \
            int64_t place = tsi_extreme_find_##suffix(columns, row, now);                          \
            if (place == columns) {                                                                \
                continue;                                                                          \
            }                                                                                      \
            for (int64_t t = place + 1; index->column_step < 0 && t < columns; t++) {              \
                place = row[t] == now ? t : place;                                                 \
            }                                                                                      \
            const int64_t at = index->first + i * index->row_step + place * index->column_step;    \
            if (COMES_FIRST(now, at, best[i], best_at[i], BELOW)) {                                \
                best[i] = row[place];                                                              \
                best_at[i] = at;                                                                   \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void arg##name##_merge_##suffix(int64_t count, void *const *planes,                     \
                                           const void *const *other)                               \
    {                                                                                              \
        T *best = planes[0];                                                                       \
        int64_t *best_at = planes[1];                                                              \
        const T *value = other[0];                                                                 \
        const int64_t *at = other[1];                                                              \
        for (int64_t i = 0; i < count; i++) {                                                      \
            if (COMES_FIRST(value[i], at[i], best[i], best_at[i], BELOW)) {                        \
                best[i] = value[i];                                                                \
                best_at[i] = at[i];                                                                \
            }                                                                                      \
        }                                                                                          \
    }

#define FLOAT(NAME, suffix, T, U)                                                                  \
    VALUE(min, suffix, T, <, INFINITY)                                                             \
    VALUE(max, suffix, T, >, -INFINITY)                                                            \
    PLACE(min, suffix, T, <)                                                                       \
    PLACE(max, suffix, T, >)                                                                       \
    static void finish_##suffix(int64_t count, void *out, const void *const *planes,               \
                                double folded, double ddof)                                        \
    {                                                                                              \
        const T *best = planes[0];                                                                 \
        const uint8_t *has = planes[1];                                                            \
        (void)folded;                                                                              \
        (void)ddof;                                                                                \
        for (int64_t i = 0; i < count; i++) {                                                      \
            ((T *)out)[i] = has[i] != 0 ? best[i] : (T)NAN;                                        \
        }                                                                                          \
    }

TSI_FOR_FLOAT(FLOAT)

// `start`, and the `finish` of an index, are those of the namesake.
#define SET(NAME, suffix, REDUCTION, name)                                                         \
    table->reduction[TSI_REDUCE_NAN##REDUCTION][TESS_##NAME] =                                     \
        table->reduction[TSI_REDUCE_##REDUCTION][TESS_##NAME];                                     \
    table->reduction[TSI_REDUCE_NAN##REDUCTION][TESS_##NAME].down = name##_down_##suffix;          \
    table->reduction[TSI_REDUCE_NAN##REDUCTION][TESS_##NAME].across = name##_across_##suffix;      \
    table->reduction[TSI_REDUCE_NAN##REDUCTION][TESS_##NAME].merge = name##_merge_##suffix;
#define SET_FLOAT(NAME, suffix, T, U)                                                              \
    SET(NAME, suffix, MIN, min)                                                                    \
    SET(NAME, suffix, MAX, max)                                                                    \
    SET(NAME, suffix, ARGMIN, argmin)                                                              \
    SET(NAME, suffix, ARGMAX, argmax)                                                              \
    table->reduction[TSI_REDUCE_NANMIN][TESS_##NAME].finish = finish_##suffix;                     \
    table->reduction[TSI_REDUCE_NANMAX][TESS_##NAME].finish = finish_##suffix;

void
TSI_ISA_NAME(tsi_isa_fill_fold_nan)(struct tsi_kernel_table *table)
{
    for (int dtype = TESS_BOOL; dtype < TESS_F32; dtype++) {
        for (int i = 0; i < 2; i++) {
            table->reduction[TSI_REDUCE_NANMIN + i][dtype] =
                table->reduction[TSI_REDUCE_MIN + i][dtype];
            table->reduction[TSI_REDUCE_NANARGMIN + i][dtype] =
                table->reduction[TSI_REDUCE_ARGMIN + i][dtype];
        }
    }
    TSI_FOR_FLOAT(SET_FLOAT)
}
