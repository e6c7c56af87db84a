// SPDX-License-Identifier: Apache-2.0
//
// Codecs that treat a chunk as the rows of an image. They only decode.

#include <string.h>

#include "engine/storage/codec/codec_step.h"

typedef uint8_t lanes __attribute__((vector_size(16)));
typedef uint16_t lanes_16 __attribute__((vector_size(16)));
typedef uint32_t lanes_32 __attribute__((vector_size(16)));
typedef uint64_t lanes_64 __attribute__((vector_size(16)));

#define INLINE static inline __attribute__((always_inline))

// The 16 bytes from byte `n` on of two vectors. The compiler needs `n` as a literal.
#define FOUR(n) (n), (n) + 1, (n) + 2, (n) + 3
#define WINDOW(low, high, n)                                                                       \
    __builtin_shufflevector(low, high, FOUR(n), FOUR((n) + 4), FOUR((n) + 8), FOUR((n) + 12))

// Returns the bytes that lie `distance` before those of `now`.
INLINE lanes
look_back(lanes before, lanes now, size_t distance)
{
    switch (distance) {
    case 1:
        return WINDOW(before, now, 15);
    case 2:
        return WINDOW(before, now, 14);
    case 3:
        return WINDOW(before, now, 13);
    case 4:
        return WINDOW(before, now, 12);
    case 6:
        return WINDOW(before, now, 10);
    case 8:
        return WINDOW(before, now, 8);
    case 12:
        return WINDOW(before, now, 4);
    default:
        return before;
    }
}

INLINE lanes
add(lanes a, lanes b, size_t width)
{
    return width == 1   ? a + b
           : width == 2 ? (lanes)((lanes_16)a + (lanes_16)b)
           : width == 4 ? (lanes)((lanes_32)a + (lanes_32)b)
                        : (lanes)((lanes_64)a + (lanes_64)b);
}

// Computes the running sums of whole vectors by doubling the distance, and returns their bytes.
INLINE size_t
sum_vectors(unsigned char *out, const unsigned char *in, size_t bytes, size_t width,
            size_t distance)
{
    const lanes zero = {0};
    lanes sums = zero;
    size_t at = 0;
    for (; distance <= sizeof sums && at + sizeof sums <= bytes; at += sizeof sums) {
        lanes next;
        memcpy(&next, in + at, sizeof next);
        sums = add(next, look_back(sums, zero, distance), width);
#pragma GCC unroll 4
        for (int k = 0; k < 4; k++) {
            sums = add(sums, look_back(zero, sums, distance << k), width);
        }
        memcpy(out + at, &sums, sizeof sums);
    }
    return at;
}

INLINE void
sum_row(unsigned char *out, const unsigned char *in, size_t bytes, size_t width, size_t samples)
{
    size_t at = samples == 1   ? sum_vectors(out, in, bytes, width, width)
                : samples == 2 ? sum_vectors(out, in, bytes, width, 2 * width)
                : samples == 3 ? sum_vectors(out, in, bytes, width, 3 * width)
                : samples == 4 ? sum_vectors(out, in, bytes, width, 4 * width)
                               : 0;
    for (; at < bytes; at += width) {
        uint64_t sum = 0;
        uint64_t difference = 0;
        if (at >= samples * width) {
            memcpy(&sum, out + at - samples * width, width);
        }
        memcpy(&difference, in + at, width);
        sum += difference;
        memcpy(out + at, &sum, width);
    }
}

tess_status
tsi_codec_row_delta(struct tsi_codec_step *step)
{
    if (step->encodes) {
        return TESS_EFORMAT;
    }
    const size_t row_bytes = (size_t)step->codec->block_bytes;
    const size_t samples = (size_t)step->codec->level;
    for (size_t at = 0; at < step->in.bytes; at += row_bytes) {
        if (step->codec->width == 1) {
            sum_row(step->out + at, step->in.data + at, row_bytes, 1, samples);
        } else if (step->codec->width == 2) {
            sum_row(step->out + at, step->in.data + at, row_bytes, 2, samples);
        } else if (step->codec->width == 4) {
            sum_row(step->out + at, step->in.data + at, row_bytes, 4, samples);
        } else {
            sum_row(step->out + at, step->in.data + at, row_bytes, 8, samples);
        }
    }
    return TESS_OK;
}

// Returns the start of the next packed row.
static const unsigned char *
unpack_row(unsigned char *out, const unsigned char *in, size_t bytes, size_t width, int bits)
{
    uint64_t held = 0;
    int held_bits = 0;
    for (size_t at = 0; at < bytes; at += width) {
        for (; held_bits < bits; held_bits += 8) {
            held = held << 8 | *in++;
        }
        held_bits -= bits;
        const uint64_t value = held >> held_bits & ((UINT64_C(1) << bits) - 1);
        for (size_t k = 0; k < width; k++) {
            out[at + k] = (unsigned char)(value >> 8 * k);
        }
    }
    return in;
}

tess_status
tsi_codec_row_bits(struct tsi_codec_step *step)
{
    if (step->encodes) {
        return TESS_EFORMAT;
    }
    const size_t row_bytes = (size_t)step->codec->block_bytes;
    const unsigned char *in = step->in.data;
    for (size_t at = 0; at < step->room_bytes; at += row_bytes) {
        in = unpack_row(step->out + at, in, row_bytes, (size_t)step->codec->width,
                        step->codec->level);
    }
    return TESS_OK;
}

// The padding is never read as elements, so a short chunk inside the array is an error.
tess_status
tsi_codec_short(struct tsi_codec_step *step)
{
    if (step->in.bytes == step->room_bytes) {
        step->result = step->in;
        return TESS_OK;
    }
    if (step->in.bytes < (size_t)step->codec->width ||
        step->needed_bytes > (size_t)step->codec->block_bytes) {
        return TESS_EFORMAT;
    }
    memcpy(step->out, step->in.data, step->in.bytes);
    memset(step->out + step->in.bytes, 0, step->room_bytes - step->in.bytes);
    return TESS_OK;
}
