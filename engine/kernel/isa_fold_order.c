// SPDX-License-Identifier: Apache-2.0
//
// min, max, argmin and argmax. The accumulator is two planes: a value, and a byte that is 1 once
// there is one, or its index, which is −1 before.
//
// Nothing is the worst value of the type, so that no loop asks whether there is a value. NaN beats
// every value and stays. −0 and +0 are equal. Of equals the element with the lower index is kept;
// so across a row, which is folded in lanes, the value is found first and then the place where it
// is first met.

#include <math.h>

#include "engine/kernel/isa_extreme.h"

#define IS_NAN(x) ((x) != (x))
#define IS_SAME(x, y) (((x) == (y)) | (IS_NAN(x) & IS_NAN(y)))

// Whether x takes the place of y.
#define BEATS(x, y, BELOW) (((x)BELOW(y)) | IS_NAN(x))

// The best element of a span that is not empty. Integers may be compared in any order.
#define BEST_INTEGER(name, suffix, T, BELOW, worst)                                                \
    static T name##_span_##suffix(int64_t count, const T *x)                                       \
    {                                                                                              \
        T best = (T)(worst);                                                                       \
        for (int64_t t = 0; t < count; t++) {                                                      \
            best = x[t] BELOW best ? x[t] : best;                                                  \
        }                                                                                          \
        return best;                                                                               \
    }

#define BEST_FLOAT(name, suffix, T, BELOW, worst)                                                  \
    static inline T name##_span_##suffix(int64_t count, const T *x)                                \
    {                                                                                              \
        return tsi_extreme_##name##_##suffix(count, x, true);                                      \
    }

// The place of the last element of a span that is the same as `best`, which is among them.
#define FIND(NAME, suffix, T, U)                                                                   \
    static int64_t last_##suffix(int64_t count, const T *x, T best)                                \
    {                                                                                              \
        int64_t t = count - 1;                                                                     \
        while (t > 0 && !IS_SAME(x[t], best)) {                                                    \
            t--;                                                                                   \
        }                                                                                          \
        return t;                                                                                  \
    }

TSI_FOR_ALL(FIND)

// Whether `best` stays whatever a span has, as it nearly always does when much is folded already.
// That takes one comparison an element, none of which waits for another. Integers gain nothing.
// Memory brings the second half of the next span meanwhile: in a sweep, a variance asks for the
// first.
#define STAYS(name, suffix, T, BELOW)                                                              \
    static bool name##_stays_##suffix(int64_t count, const T *x, T best)                           \
    {                                                                                              \
        typedef T vector __attribute__((vector_size(TSI_VECTOR_BYTES)));                           \
        enum { WIDTH = TSI_VECTOR_BYTES / sizeof(T), STEP = 4 * WIDTH };                           \
        tsi_vector_i64 all = ~(tsi_vector_i64){0};                                                 \
        if ((T)0.5 == 0 || count < STEP) {                                                         \
            return false;                                                                          \
        }                                                                                          \
        for (int64_t t = 0; t < count; t += STEP) {                                                \
            const T *from = x + (t + STEP <= count ? t : count - STEP);                            \
            __builtin_prefetch(                                                                    \
                (const void *)((uintptr_t)x + (size_t)(3 * count + t) * sizeof(T) / 2), 0, 2);     \
            for (int k = 0; k < STEP; k += WIDTH) {                                                \
                vector now;                                                                        \
                __builtin_memcpy(&now, from + k, sizeof(now));                                     \
                all &= (tsi_vector_i64)(best BELOW now);                                           \
            }                                                                                      \
        }                                                                                          \
        for (int l = 1; l < TSI_VECTOR_F64; l++) {                                                 \
            all[0] &= all[l];                                                                      \
        }                                                                                          \
        return all[0] == -1;                                                                       \
    }

#define VALUE(name, suffix, T, BELOW, worst)                                                       \
    STAYS(name, suffix, T, BELOW## =)                                                              \
    static void name##_down_##suffix(int64_t rows, int64_t columns, const void *x,                 \
                                     void *const *planes, const struct tsi_fold_index *index)      \
    {                                                                                              \
        T *restrict best = planes[0];                                                              \
        uint8_t *has = planes[1];                                                                  \
        const T *restrict row = x;                                                                 \
        (void)index;                                                                               \
        for (int64_t i = 0; i < rows; i++, row += columns) {                                       \
            for (int64_t j = 0; j < columns; j++) {                                                \
                best[j] = BEATS(row[j], best[j], BELOW) ? row[j] : best[j];                        \
            }                                                                                      \
        }                                                                                          \
        for (int64_t j = 0; j < columns && rows > 0; j++) {                                        \
            has[j] = 1;                                                                            \
        }                                                                                          \
    }                                                                                              \
    static void name##_across_##suffix(int64_t rows, int64_t columns, const void *x,               \
                                       void *const *planes, const struct tsi_fold_index *index)    \
    {                                                                                              \
        T *best = planes[0];                                                                       \
        uint8_t *has = planes[1];                                                                  \
        const T *row = x;                                                                          \
        (void)index;                                                                               \
        for (int64_t i = 0; i < rows && columns > 0; i++, row += columns) {                        \
            if (has[i] != 0 && name##_stays_##suffix(columns, row, best[i])) {                     \
                continue;                                                                          \
            }                                                                                      \
            T now = name##_span_##suffix(columns, row);                                            \
            if ((T)0.5 != 0 && now == 0) {                                                         \
                now = row[tsi_extreme_find_##suffix(columns, row, now)];                           \
            }                                                                                      \
            best[i] = BEATS(now, best[i], BELOW) ? now : best[i];                                  \
            has[i] = 1;                                                                            \
        }                                                                                          \
    }                                                                                              \
    static void name##_start_##suffix(int64_t count, void *const *planes)                          \
    {                                                                                              \
        T *best = planes[0];                                                                       \
        for (int64_t i = 0; i < count; i++) {                                                      \
            best[i] = (T)(worst);                                                                  \
        }                                                                                          \
        __builtin_memset(planes[1], 0, (size_t)count);                                             \
    }                                                                                              \
    static void name##_merge_##suffix(int64_t count, void *const *planes,                          \
                                      const void *const *other)                                    \
    {                                                                                              \
        T *best = planes[0];                                                                       \
        uint8_t *has = planes[1];                                                                  \
        const T *value = other[0];                                                                 \
        const uint8_t *other_has = other[1];                                                       \
        for (int64_t i = 0; i < count; i++) {                                                      \
            best[i] = BEATS(value[i], best[i], BELOW) ? value[i] : best[i];                        \
            has[i] |= other_has[i];                                                                \
        }                                                                                          \
    }

// Whether (x, at) takes the place of (y, best_at). No index, −1, is the largest as an unsigned
// number.
#define COMES_FIRST(x, at, y, best_at, BELOW)                                                      \
    (((x)BELOW(y)) | (IS_NAN(x) & !IS_NAN(y)) |                                                    \
     (IS_SAME(x, y) & ((uint64_t)(at) < (uint64_t)(best_at))))

// Whether it may, wherever the two are. Most rows have nothing that does, and no place to be found.
#define MAY_COME_FIRST(x, y, BELOW) (((x)BELOW(y)) | (IS_NAN(x) & !IS_NAN(y)) | IS_SAME(x, y))

#define PLACE(name, suffix, T, BELOW, worst)                                                       \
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
        for (int64_t i = 0; i < rows && columns > 0; i++, row += columns) {                        \
            const T now = name##_span_##suffix(columns, row);                                      \
            if (!MAY_COME_FIRST(now, best[i], BELOW)) {                                            \
                continue;                                                                          \
            }                                                                                      \
            const int64_t place = index->column_step < 0                                           \
                                      ? last_##suffix(columns, row, now)                           \
                                      : tsi_extreme_find_##suffix(columns, row, now);              \
            const int64_t at = index->first + i * index->row_step + place * index->column_step;    \
            if (COMES_FIRST(now, at, best[i], best_at[i], BELOW)) {                                \
                best[i] = row[place];                                                              \
                best_at[i] = at;                                                                   \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void arg##name##_start_##suffix(int64_t count, void *const *planes)                     \
    {                                                                                              \
        T *restrict best = planes[0];                                                              \
        int64_t *restrict best_at = planes[1];                                                     \
        for (int64_t i = 0; i < count; i++) {                                                      \
            best[i] = (T)(worst);                                                                  \
            best_at[i] = -1;                                                                       \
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
            const bool take = COMES_FIRST(value[i], at[i], best[i], best_at[i], BELOW);            \
            best[i] = take ? value[i] : best[i];                                                   \
            best_at[i] = take ? at[i] : best_at[i];                                                \
        }                                                                                          \
    }

#define ORDER(BEST, suffix, T, smallest, largest)                                                  \
    BEST(min, suffix, T, <, largest)                                                               \
    BEST(max, suffix, T, >, smallest)                                                              \
    VALUE(min, suffix, T, <, largest)                                                              \
    VALUE(max, suffix, T, >, smallest)                                                             \
    PLACE(min, suffix, T, <, largest)                                                              \
    PLACE(max, suffix, T, >, smallest)

ORDER(BEST_INTEGER, truth, uint8_t, 0, UINT8_MAX)
ORDER(BEST_INTEGER, i8, int8_t, INT8_MIN, INT8_MAX)
ORDER(BEST_INTEGER, i16, int16_t, INT16_MIN, INT16_MAX)
ORDER(BEST_INTEGER, i32, int32_t, INT32_MIN, INT32_MAX)
ORDER(BEST_INTEGER, i64, int64_t, INT64_MIN, INT64_MAX)
ORDER(BEST_INTEGER, u8, uint8_t, 0, UINT8_MAX)
ORDER(BEST_INTEGER, u16, uint16_t, 0, UINT16_MAX)
ORDER(BEST_INTEGER, u32, uint32_t, 0, UINT32_MAX)
ORDER(BEST_INTEGER, u64, uint64_t, 0, UINT64_MAX)
ORDER(BEST_FLOAT, f32, float, -INFINITY, INFINITY)
ORDER(BEST_FLOAT, f64, double, -INFINITY, INFINITY)

#define FINISH(suffix, T, expression)                                                              \
    static void finish_##suffix(int64_t count, void *out, const void *const *planes,               \
                                double folded, double ddof)                                        \
    {                                                                                              \
        const T *best = planes[0];                                                                 \
        (void)folded;                                                                              \
        (void)ddof;                                                                                \
        for (int64_t i = 0; i < count; i++) {                                                      \
            const T x = best[i];                                                                   \
            ((T *)out)[i] = (expression);                                                          \
        }                                                                                          \
    }
#define FINISH_VALUE(NAME, suffix, T, U) FINISH(suffix, T, x)

FINISH(truth, uint8_t, x != 0)
TSI_FOR_NUMBER(FINISH_VALUE)

static void
finish_index(int64_t count, void *out, const void *const *planes, double, double)
{
    for (int64_t i = 0; i < count; i++) {
        ((int64_t *)out)[i] = ((const int64_t *)planes[1])[i];
    }
}

#define SET(REDUCTION, NAME, name, suffix, last)                                                   \
    table->reduction[TSI_REDUCE_##REDUCTION][TESS_##NAME] =                                        \
        (struct tsi_kernel_reduction){name##_down_##suffix, name##_across_##suffix,                \
                                      name##_start_##suffix, name##_merge_##suffix, last};
#define SET_ALL(NAME, suffix, T, U)                                                                \
    SET(MIN, NAME, min, suffix, finish_##suffix)                                                   \
    SET(MAX, NAME, max, suffix, finish_##suffix)                                                   \
    SET(ARGMIN, NAME, argmin, suffix, finish_index)                                                \
    SET(ARGMAX, NAME, argmax, suffix, finish_index)

void
TSI_ISA_NAME(tsi_isa_fill_fold_order)(struct tsi_kernel_table *table)
{
    TSI_FOR_ALL(SET_ALL)
}
