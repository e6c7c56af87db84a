// SPDX-License-Identifier: Apache-2.0
//
// The loops of sliding windows. Lanes hold neighbouring results, so each result is computed by the
// same operations in the same order on every instruction set.

#include <string.h>

#include "engine/kernel/isa.h"
#include "engine/ops/signal/sliding_kernel.h"

#define INLINE static inline __attribute__((always_inline))

enum { REGISTERS = 8 };

INLINE void
sum_registers(const struct tsi_sliding_terms *terms, int mirror, int registers, const double *in,
              double *out)
{
    tsi_vector_f64 sums[REGISTERS];
    TSI_UNROLL
    for (int r = 0; r < registers; r++) {
        sums[r] = terms->start +
                  tsi_isa_load_f64(in + terms->offsets[0] + r * TSI_VECTOR_F64) * terms->weights[0];
    }
    for (int64_t k = 1; k < terms->count; k++) {
        const double *near = in + terms->offsets[k];
        const double *far = mirror != 0 ? in + (2 * terms->offsets[0] - terms->offsets[k]) : near;
        TSI_UNROLL
        for (int r = 0; r < registers; r++) {
            const tsi_vector_f64 x = tsi_isa_load_f64(near + r * TSI_VECTOR_F64);
            const tsi_vector_f64 y = tsi_isa_load_f64(far + r * TSI_VECTOR_F64);
            sums[r] += (mirror == 0 ? x : mirror > 0 ? x + y : x - y) * terms->weights[k];
        }
    }
    TSI_UNROLL
    for (int r = 0; r < registers; r++) {
        tsi_isa_store_f64(out + r * TSI_VECTOR_F64, sums[r]);
    }
}

INLINE void
sum_run(const struct tsi_sliding_terms *terms, int mirror, int64_t count, const double *in,
        double *out)
{
    int64_t i = 0;
    for (; i + REGISTERS * TSI_VECTOR_F64 <= count; i += REGISTERS * TSI_VECTOR_F64) {
        sum_registers(terms, mirror, REGISTERS, in + i, out + i);
    }
    for (; i < count; i += TSI_VECTOR_F64) {
        sum_registers(terms, mirror, 1, in + i, out + i);
    }
}

static void
sum(const struct tsi_sliding_terms *terms, int64_t count, const double *in, double *out)
{
    if (terms->mirror == 0) {
        sum_run(terms, 0, count, in, out);
    } else if (terms->mirror > 0) {
        sum_run(terms, 1, count, in, out);
    } else {
        sum_run(terms, -1, count, in, out);
    }
    const double divisor = terms->divisor;
    for (int64_t i = 0; i < count && divisor != 1; i += TSI_VECTOR_F64) {
        tsi_isa_store_f64(out + i, tsi_isa_load_f64(out + i) / divisor);
    }
}

static void
run(int64_t rows, int64_t lanes, int64_t size, const double *in, double *sums, double *out)
{
    const double *leaving = in - size * lanes;
    if (lanes == 1) {
        double total = *sums;
        for (int64_t i = 0; i < rows; i++) {
            total += in[i] - leaving[i];
            out[i] = total / (double)size;
        }
        *sums = total;
        return;
    }
    for (int64_t at = 0; at < rows * lanes; at += lanes) {
        TSI_INDEPENDENT
        for (int64_t l = 0; l < lanes; l++) {
            sums[l] += in[at + l] - leaving[at + l];
            out[at + l] = sums[l] / (double)size;
        }
    }
}

// What does not fit becomes the smallest integer, as in the conversions of x86-64.
INLINE int32_t
cut_32(double x)
{
    return (int32_t)(__builtin_fabs(x) < 0x1p31 ? x : -0x1p31);
}

INLINE int64_t
cut_64(double x)
{
    return (int64_t)(__builtin_fabs(x) < 0x1p63 ? x : -0x1p63);
}

#define NARROW(suffix, T, expression)                                                              \
    static void narrow_##suffix(int64_t count, void *out, const void *in)                          \
    {                                                                                              \
        TSI_INDEPENDENT                                                                            \
        for (int64_t i = 0; i < count; i++) {                                                      \
            const double x = ((const double *)in)[i];                                              \
            ((T *)out)[i] = (T)(expression);                                                       \
        }                                                                                          \
    }

NARROW(truth, uint8_t, (uint8_t)cut_32(x) != 0)
NARROW(i8, int8_t, cut_32(x))
NARROW(u8, uint8_t, cut_32(x))
NARROW(i16, int16_t, cut_32(x))
NARROW(u16, uint16_t, cut_32(x))
NARROW(i32, int32_t, cut_32(x))
NARROW(u32, uint32_t, cut_64(x))
NARROW(i64, int64_t, cut_64(x))
NARROW(u64, uint64_t,
       x >= 0x1p63 ? (uint64_t)cut_64(x - 0x1p63) ^ (UINT64_C(1) << 63) : (uint64_t)cut_64(x))
NARROW(f32, float, x)
NARROW(f64, double, x)

// Combines shifted copies of the input, a part that fits the first-level cache at a time.
#define FOLD(name, T, expression)                                                                  \
    static void name(const struct tsi_sliding_selection *selection, int64_t count, const T *in,    \
                     T out[])                                                                      \
    {                                                                                              \
        enum { PART = 2048 / sizeof(T) };                                                          \
        for (int64_t first = 0; first < count; first += PART) {                                    \
            const int64_t end = tsi_number_smaller(first + PART, count);                           \
            for (int64_t k = 0; k < selection->count; k++) {                                       \
                const T *from = in + selection->offsets[k];                                        \
                TSI_INDEPENDENT                                                                    \
                for (int64_t i = first; i < end; i++) {                                            \
                    const T x = from[i];                                                           \
                    const T kept = out[i];                                                         \
                    out[i] = (expression) ? x : kept;                                              \
                }                                                                                  \
            }                                                                                      \
        }                                                                                          \
    }

// Runs the network on as many windows at a time as a slot has elements.
#define NETWORK(name, T)                                                                           \
    INLINE void name##_exchange(T low[restrict], T high[restrict])                                 \
    {                                                                                              \
        TSI_INDEPENDENT _Pragma("GCC unroll 4") for (size_t l = 0;                                 \
                                                     l < TSI_SLIDING_SLOT_BYTES / sizeof(T); l++)  \
        {                                                                                          \
            const T x = low[l];                                                                    \
            const T y = high[l];                                                                   \
            low[l] = x < y ? x : y;                                                                \
            high[l] = x > y ? x : y;                                                               \
        }                                                                                          \
    }                                                                                              \
    static void name(const struct tsi_sliding_selection *selection, int64_t count, const T *in,    \
                     T out[])                                                                      \
    {                                                                                              \
        enum { LANES = TSI_SLIDING_SLOT_BYTES / sizeof(T) };                                       \
        T(*slots)[LANES] = selection->work;                                                        \
        const struct tsi_sliding_selection s = *selection;                                         \
        const size_t bytes = (size_t)tsi_number_smaller(count, LANES) * sizeof(T);                 \
        for (int64_t next = 0; next < count; next += LANES) {                                      \
            const int64_t i = tsi_number_larger(tsi_number_smaller(next, count - LANES), 0);       \
            for (int64_t k = 0; k < s.count; k++) {                                                \
                copy_slot(slots[k], in + i + s.offsets[k], bytes);                                 \
            }                                                                                      \
            for (int64_t p = 0; p < s.pair_count; p++) {                                           \
                name##_exchange(slots[s.pairs[p][0]], slots[s.pairs[p][1]]);                       \
            }                                                                                      \
            copy_slot(out + i, slots[s.rank], bytes);                                              \
        }                                                                                          \
    }

INLINE void
copy_slot(void *to, const void *from, size_t bytes)
{
    if (bytes == TSI_SLIDING_SLOT_BYTES) {
        memcpy(to, from, TSI_SLIDING_SLOT_BYTES);
    } else {
        memcpy(to, from, bytes);
    }
}

// Quickselect for one window, by Hoare's partition around the first element. SciPy uses this
// method, so both find the same element among NaN and zeros of either sign.
#define QUICKSELECT(name, T)                                                                       \
    static T name(const struct tsi_sliding_selection *selection, const T *in)                      \
    {                                                                                              \
        typeof(T) *values = selection->work;                                                       \
        for (int64_t k = 0; k < selection->count; k++) {                                           \
            values[k] = in[selection->offsets[k]];                                                 \
        }                                                                                          \
        for (int64_t first = 0, last = selection->count - 1; first < last;) {                      \
            const T pivot = values[first];                                                         \
            int64_t down = last;                                                                   \
            for (int64_t up = first;; up++, down--) {                                              \
                for (; values[down] > pivot; down--) {                                             \
                }                                                                                  \
                for (; values[up] < pivot; up++) {                                                 \
                }                                                                                  \
                if (up >= down) {                                                                  \
                    break;                                                                         \
                }                                                                                  \
                const T moved = values[up];                                                        \
                values[up] = values[down];                                                         \
                values[down] = moved;                                                              \
            }                                                                                      \
            first = selection->rank > down ? down + 1 : first;                                     \
            last = selection->rank > down ? last : down;                                           \
        }                                                                                          \
        return values[selection->rank];                                                            \
    }

// Long windows of adjacent elements are kept sorted while they slide.
#define SORTED(name, T)                                                                            \
    INLINE int64_t name##_place(const T *sorted, int64_t count, T value)                           \
    {                                                                                              \
        int64_t first = 0;                                                                         \
        for (; count > 1; count -= count / 2) {                                                    \
            first += -(int64_t)(sorted[first + count / 2 - 1] < value) & (count / 2);              \
        }                                                                                          \
        return first + (count > 0 && sorted[first] < value);                                       \
    }                                                                                              \
    static void name(const struct tsi_sliding_selection *selection, int64_t count, const T *in,    \
                     T out[])                                                                      \
    {                                                                                              \
        const int64_t size = selection->count;                                                     \
        typeof(T) *sorted = selection->work;                                                       \
        for (int64_t i = 0; i < count + size - 1; i++) {                                           \
            const int64_t gap = i < size ? i : name##_place(sorted, size, in[i - size]);           \
            const int64_t above = name##_place(sorted, tsi_number_smaller(i, size), in[i]);        \
            const int64_t rises = above > gap;                                                     \
            const int64_t first = tsi_number_smaller(above, gap);                                  \
            const int64_t moved = tsi_number_larger(above, gap) - first - rises;                   \
            memmove(sorted + first + 1 - rises, sorted + first + rises,                            \
                    (size_t)moved * sizeof(T));                                                    \
            sorted[above - rises] = in[i];                                                         \
            out[tsi_number_larger(i - size + 1, 0)] =                                              \
                sorted[tsi_number_smaller(selection->rank, i)];                                    \
        }                                                                                          \
    }

#define SELECT(NAME, suffix, T, U)                                                                 \
    FOLD(keep_least_##suffix, T, x < kept)                                                         \
    FOLD(keep_most_##suffix, T, x > kept)                                                          \
    FOLD(keep_nan_##suffix, T, __builtin_isnan((double)x))                                         \
    NETWORK(network_##suffix, T)                                                                   \
    QUICKSELECT(quickselect_##suffix, T)                                                           \
    SORTED(slide_##suffix, T)                                                                      \
    static void select_##suffix(const struct tsi_sliding_selection *selection, int64_t count,      \
                                const void *from, void *to)                                        \
    {                                                                                              \
        const T *in = from;                                                                        \
        typeof(T) *out = to;                                                                       \
        if (selection->rank == 0 || selection->rank == selection->count - 1) {                     \
            struct tsi_sliding_selection rest = {.count = selection->count - 1,                    \
                                                 .offsets = selection->offsets + 1};               \
            memcpy(out, in + selection->offsets[0], (size_t)count * sizeof(T));                    \
            (selection->rank == 0 ? keep_least_##suffix : keep_most_##suffix)(&rest, count, in,    \
                                                                              out);                \
            return;                                                                                \
        }                                                                                          \
        if (selection->stays_sorted) {                                                             \
            slide_##suffix(selection, count, in + selection->offsets[0], out);                     \
            return;                                                                                \
        }                                                                                          \
        const bool has_network = selection->pairs != NULL;                                         \
        if (has_network) {                                                                         \
            network_##suffix(selection, count, in, out);                                           \
        }                                                                                          \
        if (has_network && (selection->irregular & TSI_SLIDING_NAN) != 0) {                        \
            keep_nan_##suffix(selection, count, in, out);                                          \
        }                                                                                          \
        const bool has_both_zeros = (selection->irregular & TSI_SLIDING_NEGATIVE_ZERO) != 0;       \
        for (int64_t i = 0; i < count && (!has_network || selection->irregular != 0); i++) {       \
            if (!has_network || __builtin_isnan((double)out[i]) ||                                 \
                (has_both_zeros && out[i] == 0)) {                                                 \
                out[i] = quickselect_##suffix(selection, in + i);                                  \
            }                                                                                      \
        }                                                                                          \
    }

TSI_FOR_NUMBER(SELECT)

// `U` is the unsigned type of the size of a float, and `infinity` has the bits of that value.
#define FIND_IRREGULAR(name, U, infinity)                                                          \
    static unsigned name(int64_t count, const void *in)                                            \
    {                                                                                              \
        const U sign = (U)1 << (8 * sizeof(U) - 1);                                                \
        U found = 0;                                                                               \
        for (int64_t i = 0; i < count; i++) {                                                      \
            U bits;                                                                                \
            memcpy(&bits, (const U *)in + i, sizeof bits);                                         \
            found |= (U)((bits & ~sign) > (infinity) ? TSI_SLIDING_NAN : 0) |                      \
                     (U)(bits == sign ? TSI_SLIDING_NEGATIVE_ZERO : 0);                            \
        }                                                                                          \
        return (unsigned)found;                                                                    \
    }

FIND_IRREGULAR(find_irregular_f32, uint32_t, UINT32_C(0xFF) << 23)
FIND_IRREGULAR(find_irregular_f64, uint64_t, UINT64_C(0x7FF) << 52)

static unsigned
find_irregular(tess_dtype dtype, int64_t count, const void *in)
{
    return dtype == TESS_F32   ? find_irregular_f32(count, in)
           : dtype == TESS_F64 ? find_irregular_f64(count, in)
                               : 0;
}

#define NARROW_OF(NAME, suffix, T, U) [TESS_##NAME] = narrow_##suffix,
#define SELECT_OF(NAME, suffix, T, U) [TESS_##NAME] = select_##suffix,

const struct tsi_sliding_loops TSI_ISA_NAME(tsi_isa_sliding) = {
    .sum = sum,
    .run = run,
    .narrow = {TSI_FOR_ALL(NARROW_OF)},
    .select = {[TESS_BOOL] = select_u8, TSI_FOR_NUMBER(SELECT_OF)},
    .find_irregular = find_irregular,
};
