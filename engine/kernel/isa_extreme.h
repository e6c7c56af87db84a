// SPDX-License-Identifier: Apache-2.0
//
// The smallest or largest element of a span, and the position of a value in it. A span that does
// not fill its last register is read to its end by a register that overlaps the one before, which
// changes neither result.

#ifndef TSI_KERNEL_ISA_EXTREME_H
#define TSI_KERNEL_ISA_EXTREME_H

#include "engine/kernel/isa_lanes.h"

// How many bytes ahead of their use lines are prefetched.
#define TSI_EXTREME_AHEAD 4096

// The index of the first byte of a comparison's result that is set, or −1.
TSI_LANES_INLINE int
tsi_extreme_first_byte(tsi_vector_i64 mask)
{
#if defined(TSI_ISA_avx512)
    const uint64_t bits = _mm512_movepi8_mask((__m512i)mask);
#elif defined(TSI_ISA_avx2)
    const uint64_t bits = (uint32_t)_mm256_movemask_epi8((__m256i)mask);
#elif defined(__x86_64__)
    const uint64_t bits = (uint32_t)_mm_movemask_epi8((__m128i)mask);
#else
    // The product gathers one bit of each byte in its highest byte.
    const tsi_vector_u64 halves =
        ((tsi_vector_u64)mask & UINT64_C(0x0101010101010101)) * UINT64_C(0x0102040810204080) >> 56;
    const uint64_t bits = halves[0] | halves[1] << 8;
#endif
    return __builtin_ffsll((long long)bits) - 1;
}

// The position of the first element that equals `value`, or is NaN like it; `count` if there is
// none. Four registers are searched without a branch, since the position is not predictable.
#define TSI_EXTREME_FIND(NAME, suffix, T, U)                                                       \
    static inline int64_t tsi_extreme_find_##suffix(int64_t count, const T *x, T value)            \
    {                                                                                              \
        typedef T vector __attribute__((vector_size(TSI_VECTOR_BYTES)));                           \
        enum { WIDTH = TSI_VECTOR_BYTES / sizeof(T) };                                             \
        int64_t place = count;                                                                     \
        if (count < WIDTH) {                                                                       \
            for (int64_t t = count - 1; t >= 0; t--) {                                             \
                place = (x[t] == value) | ((x[t] != x[t]) & (value != value)) ? t : place;         \
            }                                                                                      \
            return place;                                                                          \
        }                                                                                          \
        for (int64_t t = 0; t < count && place == count; t += 4 * WIDTH) {                         \
            TSI_UNROLL                                                                             \
            for (int k = 3 * WIDTH; k >= 0; k -= WIDTH) {                                          \
                const int64_t at = t + k < count - WIDTH ? t + k : count - WIDTH;                  \
                vector now;                                                                        \
                __builtin_memcpy(&now, x + at, sizeof(now));                                       \
                const int byte =                                                                   \
                    tsi_extreme_first_byte(value == value ? (tsi_vector_i64)(now == value)         \
                                                          : (tsi_vector_i64)(now != now));         \
                const int64_t found = at + (int64_t)((size_t)(unsigned)byte / sizeof(T));          \
                const int64_t is_found = -(int64_t)(byte >= 0);                                    \
                place = (found & is_found) | (place & ~is_found);                                  \
            }                                                                                      \
        }                                                                                          \
        return place;                                                                              \
    }

TSI_FOR_ALL(TSI_EXTREME_FIND)

typedef float tsi_extreme_f32 __attribute__((vector_size(TSI_VECTOR_BYTES)));
typedef tsi_vector_f64 tsi_extreme_f64;

// x BELOW y ? x : y in each lane, which is what the instructions of x86 compute.
#if defined(TSI_ISA_avx512)
#define TSI_EXTREME_PICK(name, kind, x, BELOW, y) _mm512_##name##_##kind(x, y)
#elif defined(TSI_ISA_avx2)
#define TSI_EXTREME_PICK(name, kind, x, BELOW, y) _mm256_##name##_##kind(x, y)
#elif defined(__x86_64__)
#define TSI_EXTREME_PICK(name, kind, x, BELOW, y) _mm_##name##_##kind(x, y)
#else
#define TSI_EXTREME_PICK(name, kind, x, BELOW, y)                                                  \
    (typeof(x))(((tsi_vector_i64)((x)BELOW(y)) & (tsi_vector_i64)(x)) |                            \
                (~(tsi_vector_i64)((x)BELOW(y)) & (tsi_vector_i64)(y)))
#endif

// Exchanges the groups of `bytes` bytes in each pair of such groups.
TSI_LANES_INLINE tsi_vector_u64
tsi_extreme_exchange(tsi_vector_u64 x, int bytes)
{
    if (bytes == 4) {
        return tsi_lanes_swap(x);
    }
#if TSI_VECTOR_F64 == 8
    return bytes == 8    ? __builtin_shufflevector(x, x, 1, 0, 3, 2, 5, 4, 7, 6)
           : bytes == 16 ? __builtin_shufflevector(x, x, 2, 3, 0, 1, 6, 7, 4, 5)
                         : __builtin_shufflevector(x, x, 4, 5, 6, 7, 0, 1, 2, 3);
#elif TSI_VECTOR_F64 == 4
    return bytes == 8 ? __builtin_shufflevector(x, x, 1, 0, 3, 2)
                      : __builtin_shufflevector(x, x, 2, 3, 0, 1);
#else
    return __builtin_shufflevector(x, x, 1, 0);
#endif
}

// The best element that is not NaN, or `worst` if there is none; the sign of a zero is not
// specified. If `is_nan_best`, the result is NaN when some element is.
#define TSI_EXTREME_SPAN(name, suffix, T, kind, BELOW, worst)                                      \
    TSI_LANES_INLINE T tsi_extreme_##name##_##suffix(int64_t count, const T *x, bool is_nan_best)  \
    {                                                                                              \
        typedef tsi_extreme_##suffix vector;                                                       \
        enum { WIDTH = TSI_VECTOR_BYTES / sizeof(T) };                                             \
        if (count < WIDTH) {                                                                       \
            T best = (T)(worst);                                                                   \
            for (int64_t t = 0; t < count; t++) {                                                  \
                best = (x[t] BELOW best) | (is_nan_best & (x[t] != x[t])) ? x[t] : best;           \
            }                                                                                      \
            return best;                                                                           \
        }                                                                                          \
        vector acc[2] = {(vector){0} + (T)(worst), (vector){0} + (T)(worst)};                      \
        tsi_vector_i64 is_nan = {0};                                                               \
        for (int64_t t = 0; t < count; t += 2 * WIDTH) {                                           \
            TSI_UNROLL                                                                             \
            for (int k = 0; k < 2; k++) {                                                          \
                const int64_t at = t + k * WIDTH < count - WIDTH ? t + k * WIDTH : count - WIDTH;  \
                vector now;                                                                        \
                __builtin_prefetch(x + at + TSI_EXTREME_AHEAD / sizeof(T));                        \
                __builtin_memcpy(&now, x + at, sizeof(now));                                       \
                is_nan |= (tsi_vector_i64)(now != now);                                            \
                acc[k] = TSI_EXTREME_PICK(name, kind, now, BELOW, acc[k]);                         \
            }                                                                                      \
        }                                                                                          \
        vector best = TSI_EXTREME_PICK(name, kind, acc[0], BELOW, acc[1]);                         \
        TSI_UNROLL                                                                                 \
        for (int bytes = TSI_VECTOR_BYTES / 2; bytes >= (int)sizeof(T); bytes /= 2) {              \
            const vector other = (vector)tsi_extreme_exchange((tsi_vector_u64)best, bytes);        \
            best = TSI_EXTREME_PICK(name, kind, other, BELOW, best);                               \
        }                                                                                          \
        return is_nan_best && tsi_extreme_first_byte(is_nan) >= 0 ? (T)NAN : best[0];              \
    }

TSI_EXTREME_SPAN(min, f32, float, ps, <, INFINITY)
TSI_EXTREME_SPAN(max, f32, float, ps, >, -INFINITY)
TSI_EXTREME_SPAN(min, f64, double, pd, <, INFINITY)
TSI_EXTREME_SPAN(max, f64, double, pd, >, -INFINITY)

#endif
