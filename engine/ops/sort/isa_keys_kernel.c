// SPDX-License-Identifier: Apache-2.0
//
// Plain loops over keys, which the compiler vectorizes for each instruction set. It makes a
// version of each loop for a step of 1.

#include <string.h>

#include "engine/kernel/isa.h"
#include "engine/ops/sort/keys_kernel.h"

#define INTEGER_KEYS(bits)                                                                         \
    static inline void read_integers_##bits(const uint##bits##_t *in, int64_t count,               \
                                            uint64_t invert, uint64_t *keys, int64_t step)         \
    {                                                                                              \
        for (int64_t i = 0; i < count; i++) {                                                      \
            keys[i * step] = in[i] ^ invert;                                                       \
        }                                                                                          \
    }                                                                                              \
    static inline void write_##bits(uint##bits##_t *out, int64_t count, uint64_t invert,           \
                                    uint64_t magnitude, const uint64_t *keys, int64_t step)        \
    {                                                                                              \
        for (int64_t i = 0; i < count; i++) {                                                      \
            const uint64_t word = keys[i * step] ^ invert;                                         \
            out[i] = (uint##bits##_t)(word ^ (-(word >> ((bits) - 1) & 1) & magnitude));           \
        }                                                                                          \
    }
INTEGER_KEYS(8)
INTEGER_KEYS(16)
INTEGER_KEYS(32)
INTEGER_KEYS(64)

// Adding +0 makes +0 of both zeros; adding −0 changes nothing.
#define FLOAT_KEYS(bits, type)                                                                     \
    static inline void read_floats_##bits(const type *in, int64_t count, uint64_t invert,          \
                                          type zero, uint64_t *keys, int64_t step)                 \
    {                                                                                              \
        for (int64_t i = 0; i < count; i++) {                                                      \
            const type sum = in[i] + zero;                                                         \
            const type value = sum == sum ? sum : (type)__builtin_nan("");                         \
            uint##bits##_t word;                                                                   \
            memcpy(&word, &value, sizeof word);                                                    \
            keys[i * step] = (word ^ (-(word >> ((bits) - 1)) >> 1)) ^ invert;                     \
        }                                                                                          \
    }
FLOAT_KEYS(32, float)
FLOAT_KEYS(64, double)

static void
read_keys(tess_dtype dtype, const void *in, int64_t count, uint64_t invert, float zero,
          uint64_t *keys, int64_t step)
{
    const size_t bytes = tess_dtype_bytes(dtype);
    if (dtype == TESS_F64) {
        read_floats_64(in, count, invert, zero, keys, step);
    } else if (dtype == TESS_F32) {
        read_floats_32(in, count, invert, zero, keys, step);
    } else if (bytes == 8) {
        read_integers_64(in, count, invert, keys, step);
    } else if (bytes == 4) {
        read_integers_32(in, count, invert, keys, step);
    } else if (bytes == 2) {
        read_integers_16(in, count, invert, keys, step);
    } else {
        read_integers_8(in, count, invert, keys, step);
    }
}

static void
write_keys(size_t bytes, void *out, int64_t count, uint64_t invert, uint64_t magnitude,
           const uint64_t *keys, int64_t step)
{
    if (bytes == 8) {
        write_64(out, count, invert, magnitude, keys, step);
    } else if (bytes == 4) {
        write_32(out, count, invert, magnitude, keys, step);
    } else if (bytes == 2) {
        write_16(out, count, invert, magnitude, keys, step);
    } else {
        write_8(out, count, invert, magnitude, keys, step);
    }
}

static struct tsi_keys_range
find_range(const uint64_t *keys, int64_t count)
{
    uint64_t least = UINT64_MAX;
    uint64_t most = 0;
    for (int64_t i = 0; i < count; i++) {
        least = keys[i] < least ? keys[i] : least;
        most = keys[i] > most ? keys[i] : most;
    }
    return (struct tsi_keys_range){least, most};
}

static inline tsi_vector_f64
select_f64(tsi_vector_i64 mask, tsi_vector_f64 x, double other)
{
    const tsi_vector_f64 others = (tsi_vector_f64){0} + other;
    return (tsi_vector_f64)((mask & (tsi_vector_i64)x) | (~mask & (tsi_vector_i64)others));
}

static void
find_cells(struct tsi_keys_cells map, const double *values, int64_t count, int32_t *cells)
{
    typedef int32_t narrow __attribute__((vector_size(TSI_VECTOR_BYTES / 2)));
    int64_t i = 0;
    for (; i + TSI_VECTOR_F64 <= count; i += TSI_VECTOR_F64) {
        tsi_vector_f64 x = (tsi_isa_load_f64(values + i) - map.origin) * map.scale;
        x = select_f64(x == x, x, map.of_nan);
        x = select_f64(x > 0, x, 0);
        const narrow some = __builtin_convertvector(select_f64(x < map.last, x, map.last), narrow);
        memcpy(cells + i, &some, sizeof some);
    }
    for (; i < count; i++) {
        const double x = (values[i] - map.origin) * map.scale;
        cells[i] = (int32_t)(x != x ? map.of_nan : x < 0 ? 0 : x < map.last ? x : map.last);
    }
}

static void
close_bins(const uint64_t *keys, int64_t count, uint64_t end, int64_t *restrict places)
{
    for (int64_t i = 0; i < count; i++) {
        places[i] = (places[i] - 1 - (keys[i] == end)) | -(int64_t)(keys[i] > end);
    }
}

static void
match(const uint64_t *keys, int64_t count, const uint64_t *others, int64_t other_count,
      uint8_t *found)
{
    typedef int8_t narrow __attribute__((vector_size(TSI_VECTOR_F64)));
    int64_t i = 0;
    for (; i + TSI_VECTOR_F64 <= count; i += TSI_VECTOR_F64) {
        tsi_vector_u64 some;
        tsi_vector_i64 equal = {0};
        memcpy(&some, keys + i, sizeof some);
        for (int64_t k = 0; k < other_count; k++) {
            equal |= some == others[k];
        }
        const narrow flags = __builtin_convertvector(equal & 1, narrow);
        memcpy(found + i, &flags, sizeof flags);
    }
    for (; i < count; i++) {
        found[i] = 0;
        for (int64_t k = 0; k < other_count; k++) {
            found[i] |= keys[i] == others[k];
        }
    }
}

const struct tsi_keys TSI_ISA_NAME(tsi_keys) = {read_keys,  write_keys, find_range,
                                                find_cells, close_bins, match};
