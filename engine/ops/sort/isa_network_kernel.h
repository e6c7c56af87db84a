// SPDX-License-Identifier: Apache-2.0
//
// Vectors of keys for AVX2 and AVX-512, and a bitonic sorting network on up to 16 of them.
//
// The network numbers its keys down the columns: key i is in vector i % rows, at lane i / rows.
// Most comparisons are then between whole vectors and need no shuffle. One transposition at the end
// puts the keys in the order of memory.
//
// AVX2 has a minimum and a maximum of floats, but not of 64-bit integers. Keys within a narrow
// range are therefore moved into the range of the positive normal floats, which have the order of
// their bits.

#ifndef TSI_OPS_SORT_ISA_NETWORK_KERNEL_H
#define TSI_OPS_SORT_ISA_NETWORK_KERNEL_H

#include <immintrin.h>
#include <string.h>

#include "engine/kernel/isa.h"

#define WIDTH TSI_VECTOR_F64
#define ROWS_MAX 16
#define NETWORK_MAX (ROWS_MAX * WIDTH)
#define INLINE static inline __attribute__((always_inline))

typedef tsi_vector_i64 vector;

// A set of lanes has one bit for each lane. This is the place of lane `i` if the lanes of the set
// are moved to the front.
#define PLACE(set, i)                                                                              \
    (((set) >> (i) & 1) != 0 ? __builtin_popcount((set) & ((1U << (i)) - 1))                       \
                             : (i) + __builtin_popcount((set) >> (i)))
#define ORDERS_4(s) ORDER(s), ORDER((s) + 1), ORDER((s) + 2), ORDER((s) + 3)
#define ORDERS_16(s) ORDERS_4(s), ORDERS_4((s) + 4), ORDERS_4((s) + 8), ORDERS_4((s) + 12)

INLINE vector
load(const uint64_t *keys)
{
    vector x;
    memcpy(&x, keys, sizeof x);
    return x;
}

INLINE void
store(uint64_t *keys, vector x)
{
    memcpy(keys, &x, sizeof x);
}

INLINE vector
repeat(uint64_t key)
{
    return (vector){0} + (int64_t)key;
}

INLINE int64_t
count_lanes(unsigned set)
{
    return __builtin_popcountll(set);
}

#if defined(TSI_ISA_avx512)

#define LANE_NUMBERS ((vector){0, 1, 2, 3, 4, 5, 6, 7})

// The lanes in their new order for each set, four bits each.
#define PUT(set, i) ((uint32_t)(i) << 4 * PLACE(set, i))
#define ORDER(s) (PUT(s, 1) | PUT(s, 2) | PUT(s, 3) | PUT(s, 4) | PUT(s, 5) | PUT(s, 6) | PUT(s, 7))
#define ORDERS_64(s) ORDERS_16(s), ORDERS_16((s) + 16), ORDERS_16((s) + 32), ORDERS_16((s) + 48)
static const uint32_t orders[256] = {ORDERS_64(0U), ORDERS_64(64U), ORDERS_64(128U),
                                     ORDERS_64(192U)};

INLINE unsigned
find_less(vector a, vector b)
{
    return _mm512_cmplt_epu64_mask((__m512i)a, (__m512i)b);
}

INLINE vector
move_to_front(vector x, unsigned set)
{
    const __m512i order = _mm512_set1_epi32((int)orders[set]);
    return (vector)_mm512_permutexvar_epi64(_mm512_srlv_epi64(order, (__m512i)(LANE_NUMBERS * 4)),
                                            (__m512i)x);
}

INLINE __mmask8
first_lanes(int64_t count)
{
    return (__mmask8)_mm512_cmplt_epi64_mask((__m512i)LANE_NUMBERS, _mm512_set1_epi64(count));
}

// The first `count` keys, followed by `padding`.
INLINE vector
load_first(const uint64_t *keys, int64_t count, vector padding)
{
    return (vector)_mm512_mask_loadu_epi64((__m512i)padding, first_lanes(count), keys);
}

INLINE void
store_first(uint64_t *keys, int64_t count, vector x)
{
    _mm512_mask_storeu_epi64(keys, first_lanes(count), (__m512i)x);
}

// Converts keys to the form that choose() compares, and back.
INLINE vector
comparable(vector x)
{
    return x;
}

// The larger key in lanes whose number has `bit`, and the smaller key in the others.
INLINE vector
choose(vector a, vector b, int bit)
{
    enum { XOR_OF_THREE = 0x96 };
    const __m512i low = _mm512_min_epu64((__m512i)a, (__m512i)b);
    const __mmask8 lanes = bit == 1 ? 0xAA : bit == 2 ? 0xCC : 0xF0;
    return (vector)(bit == 0 ? low
                             : _mm512_mask_ternarylogic_epi64(low, lanes, (__m512i)a, (__m512i)b,
                                                              XOR_OF_THREE));
}

// Lane i gets the key of lane i ^ bits.
INLINE vector
swap_lanes(vector x, int bits)
{
    return (vector)_mm512_permutexvar_epi64((__m512i)(LANE_NUMBERS ^ bits), (__m512i)x);
}

INLINE void
interleave(vector a, vector b, vector *out)
{
    const vector order = {0, 8, 1, 9, 2, 10, 3, 11};
    out[0] = (vector)_mm512_permutex2var_epi64((__m512i)a, (__m512i)order, (__m512i)b);
    out[1] = (vector)_mm512_permutex2var_epi64((__m512i)a, (__m512i)(order + 4), (__m512i)b);
}

#else

#define LANE_NUMBERS ((vector){0, 1, 2, 3})

// The halves of the lanes in their new order for each set.
#define PUT(set, i) [PLACE(set, i)] = (UINT64_C(0x200000002) * (i) + UINT64_C(0x100000000))
#define ORDER(s) {PUT(s, 0), PUT(s, 1), PUT(s, 2), PUT(s, 3)}
static alignas(vector) const uint64_t orders[16][WIDTH] = {ORDERS_16(0U)};

// AVX2 compares signed integers only.
INLINE vector
comparable(vector x)
{
    return x ^ INT64_MIN;
}

INLINE unsigned
find_less(vector a, vector b)
{
    return (unsigned)_mm256_movemask_pd((__m256d)(comparable(a) < comparable(b)));
}

INLINE vector
move_to_front(vector x, unsigned set)
{
    return (vector)_mm256_permutevar8x32_epi32((__m256i)x, (__m256i)load(orders[set]));
}

INLINE vector
load_first(const uint64_t *keys, int64_t count, vector padding)
{
    const vector present = LANE_NUMBERS < count;
    return (vector)_mm256_maskload_epi64((const void *)keys, (__m256i)present) |
           (padding & ~present);
}

INLINE void
store_first(uint64_t *keys, int64_t count, vector x)
{
    _mm256_maskstore_epi64((void *)keys, (__m256i)(LANE_NUMBERS < count), (__m256i)x);
}

INLINE vector
choose(vector a, vector b, int bit)
{
    return a ^ ((a ^ b) & ((a > b) ^ ((LANE_NUMBERS & bit) != 0)));
}

// `b` in lanes whose number has `bit`, and `a` in the others.
INLINE vector
blend(__m256d a, __m256d b, int bit)
{
    return (vector)(bit == 0   ? a
                    : bit == 1 ? _mm256_blend_pd(a, b, 0xA)
                               : _mm256_blend_pd(a, b, 0xC));
}

INLINE vector
swap_lanes(vector x, int bits)
{
    if (bits == 1) { // faster than a permutation across both halves
        return (vector)_mm256_permute_pd((__m256d)x, 0x5);
    }
    return (vector){x[bits], x[1 ^ bits], x[2 ^ bits], x[3 ^ bits]};
}

INLINE void
interleave(vector a, vector b, vector *out)
{
    const __m256i even = _mm256_unpacklo_epi64((__m256i)a, (__m256i)b);
    const __m256i odd = _mm256_unpackhi_epi64((__m256i)a, (__m256i)b);
    out[0] = (vector)_mm256_permute2x128_si256(even, odd, 0x20);
    out[1] = (vector)_mm256_permute2x128_si256(even, odd, 0x31);
}

#endif

// Returns the result of choose() in `*a`, and the other keys in `*b`.
INLINE void
exchange(vector *a, vector *b, int bit, bool as_floats)
{
#if defined(TSI_ISA_avx2)
    if (as_floats) {
        const __m256d low = _mm256_min_pd((__m256d)*a, (__m256d)*b);
        const __m256d high = _mm256_max_pd((__m256d)*a, (__m256d)*b);
        *a = blend(low, high, bit);
        *b = blend(high, low, bit);
        return;
    }
#endif
    (void)as_floats;
    const vector chosen = choose(*a, *b, bit);
    *b ^= *a ^ chosen;
    *a = chosen;
}

// Compares each key with the one whose row differs by `row_bits` and whose lane by `lane_bits`.
// `lane_bit` is the highest of the latter.
INLINE void
compare_all(vector *x, int rows, int row_bits, int lane_bits, int lane_bit, bool as_floats)
{
    TSI_UNROLL
    for (int r = 0; r < rows; r++) {
        const int other = r ^ row_bits;
        if (r <= other) {
            vector a = x[r];
            vector b = lane_bits == 0 ? x[other] : swap_lanes(x[other], lane_bits);
            exchange(&a, &b, lane_bit, as_floats);
            x[other] = lane_bits == 0 ? b : swap_lanes(b, lane_bits);
            x[r] = a;
        }
    }
}

#define NARROW_RANGE (UINT64_C(1) << 62)
#define LEAST_NORMAL (UINT64_C(1) << 52)

// Sorts at most WIDTH << row_levels keys. `least` is NULL, or the start of their narrow range.
INLINE void
sort_rows(const uint64_t *keys, int64_t count, uint64_t *out, int row_levels, const uint64_t *least)
{
    const bool as_floats = least != NULL;
    const uint64_t offset = as_floats ? LEAST_NORMAL - *least : 0;
    const vector padding = repeat(as_floats ? *least + NARROW_RANGE : UINT64_MAX);
    const int rows = 1 << row_levels;
    const int levels = row_levels + __builtin_ctz(WIDTH);
    vector x[ROWS_MAX];
    TSI_UNROLL
    for (int r = 0; r < rows; r++) {
        const int64_t at = r * WIDTH;
        const bool is_full = rows > 2 && r < rows / 2;
        const vector some = is_full ? load(keys + at) : load_first(keys + at, count - at, padding);
        x[r] = as_floats ? (vector)((tsi_vector_u64)some + offset) : comparable(some);
    }
    TSI_UNROLL
    for (int level = 0; level < levels; level++) {
        const int mirror = (2 << level) - 1;
        compare_all(x, rows, mirror % rows, mirror / rows, (1 << level) / rows, as_floats);
        TSI_UNROLL
        for (int lower = level - 1; lower >= 0; lower--) {
            const int bit = 1 << lower;
            compare_all(x, rows, bit % rows, bit / rows, bit / rows, as_floats);
        }
    }
    TSI_UNROLL
    for (int level = 0; level < row_levels; level++) {
        vector mixed[ROWS_MAX];
        TSI_UNROLL
        for (int r = 0; r < rows / 2; r++) {
            interleave(x[r], x[r + rows / 2], &mixed[2 * r]);
        }
        TSI_UNROLL
        for (int r = 0; r < rows; r++) {
            x[r] = mixed[r];
        }
    }
    TSI_UNROLL
    for (int r = 0; r < rows; r++) {
        const int64_t at = r * WIDTH;
        const vector some = as_floats ? (vector)((tsi_vector_u64)x[r] - offset) : comparable(x[r]);
        if (rows > 2 && r < rows / 2) {
            store(out + at, some);
        } else {
            store_first(out + at, count - at, some);
        }
    }
}

// Sorts at most NETWORK_MAX keys into `out`, which may be `keys`.
__attribute__((noinline)) static void
sort_by_network(const uint64_t *keys, int64_t count, uint64_t *out)
{
    if (count <= 2 * WIDTH) {
        sort_rows(keys, count, out, 1, NULL);
    } else if (count <= 4 * WIDTH) {
        sort_rows(keys, count, out, 2, NULL);
    } else if (count <= 8 * WIDTH) {
        sort_rows(keys, count, out, 3, NULL);
    } else {
        sort_rows(keys, count, out, 4, NULL);
    }
}

// The same for keys from `least` to `most`.
__attribute__((noinline)) static void
sort_range_by_network(const uint64_t *keys, int64_t count, uint64_t *out, uint64_t least,
                      uint64_t most)
{
    if (WIDTH > 4 || most - least > NARROW_RANGE || count <= 4 * WIDTH) {
        sort_by_network(keys, count, out);
    } else if (count <= 8 * WIDTH) {
        sort_rows(keys, count, out, 3, &least);
    } else {
        sort_rows(keys, count, out, 4, &least);
    }
}

#endif
