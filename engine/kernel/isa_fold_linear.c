// SPDX-License-Identifier: Apache-2.0
//
// Sums of multiples or squares of floats that are never stored: each element is computed in
// registers, rounded after each operation as if it were stored, and added to the accumulators in
// the order of isa_fold_sum.c. The bits are those of the two kernels one after the other.
//
// Memory gives its elements once here, at its own pace, where a tile that is stored first leaves
// memory idle while it is read again.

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

// What a call is like; each form that is worth it has loops of its own.
enum {
    TWO = 1,           // there is a second term
    PLAIN = 2,         // of terms that are not scaled
    PREFETCH = 4,      // the first has rows ahead
    PREFETCH_BOTH = 8, // both have
    SQUARES = 16,      // instead of multiples
};

static int
form_of(const struct tsi_kernel_term *terms)
{
    const int prefetch = terms[0].ahead != 0 ? PREFETCH : 0;
    const int squares = terms[0].is_square ? SQUARES : 0;
    if (terms[1].data == NULL) {
        return prefetch | squares;
    }
    const bool is_plain = squares == 0 && terms[0].scale == 1.0 && terms[1].scale == 1.0;
    const int prefetch_both = terms[1].ahead != 0 ? PREFETCH | PREFETCH_BOTH : 0;
    return TWO | prefetch | prefetch_both | squares | (is_plain ? PLAIN : 0);
}

#define FORM(function, form)                                                                       \
    case (form):                                                                                   \
        function(rows, columns, terms, acc, (form));                                               \
        break;

#define LINEAR(NAME, suffix, T, U)                                                                 \
    typedef T vector_##suffix __attribute__((vector_size(TSI_VECTOR_F64 * sizeof(T))));            \
    struct pair_##suffix {                                                                         \
        const T *a;                                                                                \
        const T *b;                                                                                \
        T p;                                                                                       \
        T q;                                                                                       \
    };                                                                                             \
    ALWAYS struct pair_##suffix pair_of_##suffix(const struct tsi_kernel_term *terms, int64_t row, \
                                                 int form)                                         \
    {                                                                                              \
        struct pair_##suffix pair = {.p = (T)terms[0].scale, .q = (T)terms[1].scale};              \
        pair.a = (const void *)((const uint8_t *)terms[0].data + row * terms[0].step);             \
        pair.b = pair.a;                                                                           \
        if ((form & TWO) != 0) {                                                                   \
            pair.b = (const void *)((const uint8_t *)terms[1].data + row * terms[1].step);         \
        }                                                                                          \
        return pair;                                                                               \
    }                                                                                              \
    ALWAYS void prefetch_##suffix(const T *now, int64_t ahead)                                     \
    {                                                                                              \
        for (int k = 0; k < LANES; k += LINE / (int)sizeof(T)) {                                   \
            __builtin_prefetch((const void *)((uintptr_t)(now + k) + (uintptr_t)ahead), 0, 3);     \
        }                                                                                          \
    }                                                                                              \
    ALWAYS double value_##suffix(struct pair_##suffix x, int64_t at, int form)                     \
    {                                                                                              \
        const bool squares = (form & SQUARES) != 0;                                                \
        const T value = x.a[at] * (squares ? x.a[at] : x.p);                                       \
        const T other = x.b[at] * (squares ? x.b[at] : x.q);                                       \
        return (double)((form & TWO) != 0 ? value + other : value);                                \
    }                                                                                              \
    ALWAYS tsi_vector_f64 values_##suffix(struct pair_##suffix x, int64_t at, int form)            \
    {                                                                                              \
        vector_##suffix value;                                                                     \
        vector_##suffix other;                                                                     \
        __builtin_memcpy(&value, x.a + at, sizeof(value));                                         \
        if ((form & SQUARES) != 0) {                                                               \
            value = value * value;                                                                 \
        } else if ((form & PLAIN) == 0) {                                                          \
            value = value * x.p;                                                                   \
        }                                                                                          \
        if ((form & TWO) != 0) {                                                                   \
            __builtin_memcpy(&other, x.b + at, sizeof(other));                                     \
            if ((form & SQUARES) != 0) {                                                           \
                other = other * other;                                                             \
            } else if ((form & PLAIN) == 0) {                                                      \
                other = other * x.q;                                                               \
            }                                                                                      \
            value = value + other;                                                                 \
        }                                                                                          \
        return __builtin_convertvector(value, tsi_vector_f64);                                     \
    }                                                                                              \
    ALWAYS double short_##suffix(int64_t count, struct pair_##suffix x, int form)                  \
    {                                                                                              \
        double folded = 0.0;                                                                       \
        for (int64_t t = 0; t < count; t++) {                                                      \
            folded = folded + value_##suffix(x, t, form);                                          \
        }                                                                                          \
        return folded;                                                                             \
    }                                                                                              \
    ALWAYS void add_lanes_##suffix(tsi_vector_f64 *acc, struct pair_##suffix x, int64_t t,         \
                                   int form)                                                       \
    {                                                                                              \
        for (int k = 0; k < LANE_VECTORS; k++) {                                                   \
            acc[k] = acc[k] + values_##suffix(x, t + k * TSI_VECTOR_F64, form);                    \
        }                                                                                          \
    }                                                                                              \
    ALWAYS double finish_##suffix(tsi_vector_f64 *acc, struct pair_##suffix x, int64_t t,          \
                                  int64_t count, int form)                                         \
    {                                                                                              \
        double last[LANES];                                                                        \
        if (t < count) {                                                                           \
            for (int l = 0; l < LANES; l++) {                                                      \
                last[l] = t + l < count ? value_##suffix(x, t + l, form) : 0.0;                    \
            }                                                                                      \
            for (int k = 0; k < LANE_VECTORS; k++) {                                               \
                acc[k] = acc[k] + tsi_isa_load_f64(last + k * TSI_VECTOR_F64);                     \
            }                                                                                      \
        }                                                                                          \
        return fold_lanes(acc);                                                                    \
    }                                                                                              \
    ALWAYS double span_##suffix(int64_t count, struct pair_##suffix x,                             \
                                const struct tsi_kernel_term *terms, int form)                     \
    {                                                                                              \
        tsi_vector_f64 acc[LANE_VECTORS] = {{0}};                                                  \
        if (count < LANES) {                                                                       \
            return short_##suffix(count, x, form);                                                 \
        }                                                                                          \
        const bool is_quartered = (form & TWO) == 0 &&                                             \
                                  count * (int64_t)sizeof(T) >= QUARTERED_BYTES &&                 \
                                  !tsi_kernel_prefers_one_stream();                                \
        int64_t t = 0;                                                                             \
        for (; t + LANES <= count; t += LANES) {                                                   \
            if ((form & PREFETCH) != 0) {                                                          \
                prefetch_##suffix(x.a + (is_quartered ? in_quarters(t, count) : t),                \
                                  terms[0].ahead);                                                 \
            }                                                                                      \
            if ((form & PREFETCH_BOTH) != 0) {                                                     \
                prefetch_##suffix(x.b + t, terms[1].ahead);                                        \
            }                                                                                      \
            add_lanes_##suffix(acc, x, t, form);                                                   \
        }                                                                                          \
        return finish_##suffix(acc, x, t, count, form);                                            \
    }                                                                                              \
    ALWAYS void twins_##suffix(int64_t count, struct pair_##suffix x, struct pair_##suffix y,      \
                               double *sums, int form)                                             \
    {                                                                                              \
        tsi_vector_f64 first[LANE_VECTORS] = {{0}};                                                \
        tsi_vector_f64 second[LANE_VECTORS] = {{0}};                                               \
        int64_t t = 0;                                                                             \
        for (; t + LANES <= count; t += LANES) {                                                   \
            add_lanes_##suffix(first, x, t, form);                                                 \
            add_lanes_##suffix(second, y, t, form);                                                \
        }                                                                                          \
        sums[0] = sums[0] + finish_##suffix(first, x, t, count, form);                             \
        sums[1] = sums[1] + finish_##suffix(second, y, t, count, form);                            \
    }                                                                                              \
    ALWAYS tsi_vector_f64 brief_row_##suffix(int64_t count, struct pair_##suffix x, int64_t ahead, \
                                             int form)                                             \
    {                                                                                              \
        tsi_vector_f64 acc[LANE_VECTORS];                                                          \
        int64_t t = LANES;                                                                         \
        for (int64_t at = 0; at < count && (form & PREFETCH) != 0; at += LANES) {                  \
            prefetch_##suffix(x.a + at, ahead);                                                    \
        }                                                                                          \
        for (int k = 0; k < LANE_VECTORS; k++) {                                                   \
            acc[k] = values_##suffix(x, k * TSI_VECTOR_F64, form);                                 \
        }                                                                                          \
        for (; t + LANES <= count; t += LANES) {                                                   \
            add_lanes_##suffix(acc, x, t, form);                                                   \
        }                                                                                          \
        if (t == count) {                                                                          \
            return fold_vectors(acc);                                                              \
        }                                                                                          \
        TSI_UNROLL                                                                                 \
        for (int k = 0; k < LANE_VECTORS; k++) {                                                   \
            tsi_vector_i64 mask;                                                                   \
            __builtin_memcpy(&mask, end_masks + LANES - (count - t) + k * TSI_VECTOR_F64,          \
                             sizeof mask);                                                         \
            acc[k] += (tsi_vector_f64)(mask & (tsi_vector_i64)values_##suffix(                     \
                                                  x, t + k * TSI_VECTOR_F64, form));               \
        }                                                                                          \
        return fold_vectors(acc);                                                                  \
    }                                                                                              \
    ALWAYS int64_t brief_rows_##suffix(int64_t rows, int64_t columns,                              \
                                       const struct tsi_kernel_term *terms, double *acc, int form) \
    {                                                                                              \
        const struct tsi_kernel_term own[2] = {terms[0], terms[1]};                                \
        const bool are_adjacent = own[0].step == columns * (int64_t)sizeof(T);                     \
        const int64_t end = columns % LANES == 0 ? rows : are_adjacent ? rows - 1 : 0;             \
        int64_t i = 0;                                                                             \
        for (; i + TSI_VECTOR_F64 <= end; i += TSI_VECTOR_F64) {                                   \
            tsi_vector_f64 sums[TSI_VECTOR_F64];                                                   \
            TSI_UNROLL                                                                             \
            for (int k = 0; k < TSI_VECTOR_F64; k++) {                                             \
                sums[k] = brief_row_##suffix(columns, pair_of_##suffix(own, i + k, form),          \
                                             own[0].ahead, form);                                  \
            }                                                                                      \
            tsi_isa_store_f64(acc + i, tsi_isa_load_f64(acc + i) + fold_together(sums));           \
        }                                                                                          \
        return i;                                                                                  \
    }                                                                                              \
    ALWAYS void across_of_##suffix(int64_t rows, int64_t columns,                                  \
                                   const struct tsi_kernel_term *terms, double *acc, int form)     \
    {                                                                                              \
        const bool has_twins =                                                                     \
            form == PREFETCH && columns <= BLOCK && columns >= TWIN_BYTES / (int64_t)sizeof(T);    \
        int64_t i = 0;                                                                             \
        if ((form & TWO) == 0 && columns >= LANES && columns <= BRIEF) {                           \
            i = brief_rows_##suffix(rows, columns, terms, acc, form);                              \
        }                                                                                          \
        for (; has_twins && i + 2 <= rows; i += 2) {                                               \
            twins_##suffix(columns, pair_of_##suffix(terms, i, form),                              \
                           pair_of_##suffix(terms, i + 1, form), acc + i, form);                   \
        }                                                                                          \
        for (; i < rows; i++) {                                                                    \
            struct pair_##suffix x = pair_of_##suffix(terms, i, form);                             \
            for (int64_t j = 0; j < columns; j += BLOCK, x.a += BLOCK, x.b += BLOCK) {             \
                const int64_t now = columns - j < BLOCK ? columns - j : BLOCK;                     \
                acc[i] = acc[i] + span_##suffix(now, x, terms, form);                              \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    ALWAYS struct pair_##suffix row_of_##suffix(const struct tsi_kernel_term *terms, int64_t row,  \
                                                int form)                                          \
    {                                                                                              \
        struct pair_##suffix pair = pair_of_##suffix(terms, row, form);                            \
        if (terms[0].row_scales != NULL) {                                                         \
            __builtin_memcpy(&pair.p,                                                              \
                             (const uint8_t *)terms[0].row_scales + row * terms[0].scale_step,     \
                             sizeof(T));                                                           \
        }                                                                                          \
        return pair;                                                                               \
    }                                                                                              \
    ALWAYS void down_of_##suffix(int64_t rows, int64_t columns,                                    \
                                 const struct tsi_kernel_term *terms, double *restrict acc,        \
                                 int form)                                                         \
    {                                                                                              \
        int64_t i = 0;                                                                             \
        for (; i + 4 <= rows; i += 4) {                                                            \
            const struct pair_##suffix x0 = row_of_##suffix(terms, i, form);                       \
            const struct pair_##suffix x1 = row_of_##suffix(terms, i + 1, form);                   \
            const struct pair_##suffix x2 = row_of_##suffix(terms, i + 2, form);                   \
            const struct pair_##suffix x3 = row_of_##suffix(terms, i + 3, form);                   \
            TSI_INDEPENDENT                                                                        \
            for (int64_t j = 0; j < columns; j++) {                                                \
                acc[j] = acc[j] + value_##suffix(x0, j, form) + value_##suffix(x1, j, form) +      \
                         value_##suffix(x2, j, form) + value_##suffix(x3, j, form);                \
            }                                                                                      \
        }                                                                                          \
        for (; i < rows; i++) {                                                                    \
            const struct pair_##suffix x = row_of_##suffix(terms, i, form);                        \
            TSI_INDEPENDENT                                                                        \
            for (int64_t j = 0; j < columns; j++) {                                                \
                acc[j] = acc[j] + value_##suffix(x, j, form);                                      \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void across_##suffix(int64_t rows, int64_t columns,                                     \
                                const struct tsi_kernel_term *terms, double *acc)                  \
    {                                                                                              \
        switch (form_of(terms)) {                                                                  \
            FORM(across_of_##suffix, 0)                                                            \
            FORM(across_of_##suffix, PREFETCH)                                                     \
            FORM(across_of_##suffix, TWO)                                                          \
            FORM(across_of_##suffix, TWO | PREFETCH)                                               \
            FORM(across_of_##suffix, TWO | PREFETCH | PREFETCH_BOTH)                               \
            FORM(across_of_##suffix, TWO | PLAIN)                                                  \
            FORM(across_of_##suffix, TWO | PLAIN | PREFETCH)                                       \
            FORM(across_of_##suffix, TWO | PLAIN | PREFETCH | PREFETCH_BOTH)                       \
            FORM(across_of_##suffix, SQUARES)                                                      \
            FORM(across_of_##suffix, SQUARES | PREFETCH)                                           \
            FORM(across_of_##suffix, SQUARES | TWO)                                                \
            FORM(across_of_##suffix, SQUARES | TWO | PREFETCH)                                     \
            FORM(across_of_##suffix, SQUARES | TWO | PREFETCH | PREFETCH_BOTH)                     \
        }                                                                                          \
    }                                                                                              \
    static void down_##suffix(int64_t rows, int64_t columns, const struct tsi_kernel_term *terms,  \
                              double *acc)                                                         \
    {                                                                                              \
        switch (form_of(terms) & (TWO | SQUARES)) {                                                \
            FORM(down_of_##suffix, 0)                                                              \
            FORM(down_of_##suffix, TWO)                                                            \
            FORM(down_of_##suffix, SQUARES)                                                        \
            FORM(down_of_##suffix, TWO | SQUARES)                                                  \
        }                                                                                          \
    }

TSI_FOR_FLOAT(LINEAR)

#define SET(NAME, suffix, T, U)                                                                    \
    table->linear[TESS_##NAME] = (struct tsi_kernel_linear){down_##suffix, across_##suffix};

void
TSI_ISA_NAME(tsi_isa_fill_fold_linear)(struct tsi_kernel_table *table)
{
    TSI_FOR_FLOAT(SET)
}
