// SPDX-License-Identifier: Apache-2.0
//
// Codecs that rearrange bytes or change numbers, with the arithmetic of numcodecs. Numbers go
// through blocks on the stack, which aligns them for the kernels.

#include <math.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/kernel/kernel.h"
#include "engine/storage/codec/codec_step.h"

#define BLOCK 512
// One step splits this many elements into planes. They stay in the cache from plane to plane.
#define SPLIT_ELEMENTS (INT64_C(1) << 16)
// So far ahead the lines of a result are fetched while planes are joined.
#define AHEAD_BYTES 2048

union block {
    double reals[BLOCK];
    uint64_t integers[BLOCK];
};

tess_status
tsi_codec_swap(struct tsi_codec_step *step)
{
    const size_t width = (size_t)step->codec->width;
    memcpy(step->out, step->in.data, step->in.bytes);
    tsi_kernel_swap((int64_t)(step->in.bytes / width), step->out, width);
    step->result.bytes = step->in.bytes;
    return TESS_OK;
}

typedef unsigned char lanes __attribute__((vector_size(16)));

// Puts 16 elements of `width` bytes together from planes that are `stride` apart. Interleaving the
// first half of the planes with the second, once for each bit of the width, does that.
static inline __attribute__((always_inline)) void
join_planes(unsigned char *out, const unsigned char *in, ptrdiff_t stride, size_t width)
{
    lanes now[8];
    lanes next[8];
#pragma GCC unroll 8
    for (size_t k = 0; k < width; k++) {
        memcpy(&now[k], in + (ptrdiff_t)k * stride, sizeof now[k]);
    }
#pragma GCC unroll 3
    for (size_t joined = 1; joined < width; joined *= 2) {
#pragma GCC unroll 4
        for (size_t k = 0; k < width / 2; k++) {
            next[2 * k] = __builtin_shufflevector(now[k], now[k + width / 2], 0, 16, 1, 17, 2, 18,
                                                  3, 19, 4, 20, 5, 21, 6, 22, 7, 23);
            next[2 * k + 1] = __builtin_shufflevector(now[k], now[k + width / 2], 8, 24, 9, 25, 10,
                                                      26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31);
        }
#pragma GCC unroll 8
        for (size_t k = 0; k < width; k++) {
            now[k] = next[k];
        }
    }
#pragma GCC unroll 8
    for (size_t k = 0; k < width; k++) {
        memcpy(out + k * sizeof now[k], &now[k], sizeof now[k]);
    }
}

static inline __attribute__((always_inline)) void
join_all(unsigned char *out, const unsigned char *in, size_t count, ptrdiff_t stride, size_t width)
{
    size_t i = 0;
    for (; i + sizeof(lanes) <= count; i += sizeof(lanes)) {
        __builtin_prefetch((const void *)((uintptr_t)out + width * i + AHEAD_BYTES), 1);
        join_planes(out + width * i, in + i, stride, width);
    }
    for (size_t k = 0; k < width; k++) {
        for (size_t last = i; last < count; last++) {
            out[width * last + k] = in[(ptrdiff_t)k * stride + (ptrdiff_t)last];
        }
    }
}

static void
join(unsigned char *out, const unsigned char *in, int64_t count, int64_t stride, int64_t width)
{
    if (width == 2) {
        join_all(out, in, (size_t)count, stride, 2);
    } else if (width == 4) {
        join_all(out, in, (size_t)count, stride, 4);
    } else if (width == 8) {
        join_all(out, in, (size_t)count, stride, 8);
    } else {
        tsi_kernel_copy(count, width, 1, out, width, 1, in, 1, stride);
    }
}

bool
tsi_codec_shuffle_is_fast(size_t width)
{
    return width == 2 || width == 4 || width == 8;
}

static tess_status
split_some(void *context, int64_t index, struct tsi_error *)
{
    const struct tsi_codec_step *step = context;
    const int64_t width = step->codec->width;
    const int64_t count = (int64_t)step->in.bytes / width;
    const int64_t first = index * SPLIT_ELEMENTS;
    tsi_kernel_copy(width, tsi_number_smaller(SPLIT_ELEMENTS, count - first), 1, step->out + first,
                    count, 1, step->in.data + first * width, 1, width);
    return TESS_OK;
}

tess_status
tsi_codec_shuffle(struct tsi_codec_step *step)
{
    const unsigned char *in = step->in.data;
    const int64_t width = step->codec->width;
    const int64_t count = (int64_t)step->in.bytes / width;
    if (step->encodes) {
        tsi_team_for((count + SPLIT_ELEMENTS - 1) / SPLIT_ELEMENTS, split_some, step, NULL);
    } else {
        join(step->out, in, count, count, width);
    }
    memcpy(step->out + count * width, in + count * width, step->in.bytes % (size_t)width);
    step->result.bytes = step->in.bytes;
    return TESS_OK;
}

tess_status
tsi_codec_row_planes(struct tsi_codec_step *step)
{
    if (step->encodes) {
        return TESS_EFORMAT;
    }
    const size_t row_bytes = (size_t)step->codec->block_bytes;
    const int64_t count = step->codec->block_bytes / step->codec->width;
    for (size_t at = 0; at < step->in.bytes; at += row_bytes) {
        join(step->out + at, step->in.data + at + row_bytes - count, count, -count,
             step->codec->width);
    }
    return TESS_OK;
}

tess_status
tsi_codec_skip(struct tsi_codec_step *step)
{
    if (step->encodes) {
        return TESS_EFORMAT;
    }
    step->result.data = step->in.data + step->codec->width;
    return TESS_OK;
}

tess_status
tsi_codec_packbits(struct tsi_codec_step *step)
{
    const unsigned char *in = step->in.data;
    const size_t count = step->encodes ? step->in.bytes : step->room_bytes;
    const unsigned char unused = (unsigned char)(-count % 8);
    if (step->encodes) {
        memset(step->out, 0, step->room_bytes);
        step->out[0] = unused;
        for (size_t i = 0; i < count; i++) {
            step->out[1 + i / 8] |= (unsigned char)((in[i] != 0) << (7 - i % 8));
        }
        return TESS_OK;
    }
    for (size_t i = 0; i < count; i++) {
        step->out[i] = (in[1 + i / 8] & 0x80U >> i % 8) != 0;
    }
    return in[0] == unused ? TESS_OK : TESS_EFORMAT;
}

static void
cast(union block *block, int64_t count, tess_dtype from, tess_dtype to)
{
    union block old;
    if (from != to) {
        memcpy(&old, block, (size_t)count * tess_dtype_bytes(from));
        tsi_kernel()->cast[from][to](count, block, &old);
    }
}

// An operation on float32 gives what that on float64 gives, rounded once more.
static double
rounded(double x, tess_dtype dtype)
{
    return dtype == TESS_F32 ? (double)(float)x : x;
}

// The element before a block, as it was before it was encoded.
struct previous {
    double real;
    uint64_t integer;
};

// Differences or running sums of a block of `dtype`.
static void
run_delta(union block *block, int64_t count, tess_dtype dtype, bool encodes,
          struct previous *previous)
{
    const tess_dtype wide = tsi_dtype_kind(dtype) == TSI_KIND_FLOAT ? TESS_F64 : TESS_U64;
    cast(block, count, dtype, wide);
    for (int64_t i = 0; i < count && wide == TESS_F64; i++) {
        const double x = block->reals[i];
        block->reals[i] = rounded(encodes ? x - previous->real : x + previous->real, dtype);
        previous->real = encodes ? x : block->reals[i];
    }
    for (int64_t i = 0; i < count && wide == TESS_U64; i++) {
        const uint64_t x = block->integers[i];
        block->integers[i] = encodes ? x - previous->integer : x + previous->integer;
        previous->integer = encodes ? x : block->integers[i];
    }
    cast(block, count, wide, dtype);
}

// Scales or quantizes numbers that were of `dtype`.
static void
run_scale(double *x, int64_t count, tess_dtype dtype, const struct tsi_codec_step *step)
{
    const double scale = rounded(step->codec->scale, dtype);
    const double offset = rounded(step->codec->offset, dtype);
    const double divisor = step->codec->kind == TSI_CODEC_QUANTIZE ? scale : 1;
    for (int64_t i = 0; i < count; i++) {
        x[i] = step->encodes ? rint(rounded(rounded(x[i] - offset, dtype) * scale, dtype)) / divisor
                             : rounded(rounded(x[i] / scale, dtype) + offset, dtype);
    }
}

tess_status
tsi_codec_convert(struct tsi_codec_step *step)
{
    const struct tsi_codec *codec = step->codec;
    const tess_dtype from = step->encodes ? codec->plain : codec->coded;
    const tess_dtype to = step->encodes ? codec->coded : codec->plain;
    const bool scales =
        codec->kind == TSI_CODEC_SCALE || (codec->kind == TSI_CODEC_QUANTIZE && step->encodes);
    const tess_dtype between = scales ? TESS_F64 : codec->plain;
    const size_t total = step->in.bytes / tess_dtype_bytes(from);
    // The zero that leaves the first element as it is, also if that is a zero.
    struct previous previous = {.real = step->encodes ? 0.0 : -0.0};
    for (size_t done = 0; done < total; done += BLOCK) {
        const size_t count = total - done < BLOCK ? total - done : BLOCK;
        union block block;
        memcpy(&block, step->in.data + done * tess_dtype_bytes(from),
               count * tess_dtype_bytes(from));
        cast(&block, (int64_t)count, from, between);
        if (scales) {
            run_scale(block.reals, (int64_t)count, from, step);
        } else if (codec->kind == TSI_CODEC_DELTA) {
            run_delta(&block, (int64_t)count, between, step->encodes, &previous);
        }
        cast(&block, (int64_t)count, between, to);
        memcpy(step->out + done * tess_dtype_bytes(to), &block, count * tess_dtype_bytes(to));
    }
    return TESS_OK;
}

tess_status
tsi_codec_bitround(struct tsi_codec_step *step)
{
    const size_t width = tess_dtype_bytes(step->codec->plain);
    const int dropped = (width == sizeof(float) ? 23 : 52) - step->codec->level;
    if (!step->encodes || dropped <= 0) {
        step->result = step->in;
        return TESS_OK;
    }
    for (size_t at = 0; at < step->in.bytes; at += width) {
        uint64_t bits = 0;
        memcpy(&bits, step->in.data + at, width);
        // To the nearest, and of two to the even one.
        bits += (UINT64_C(1) << (dropped - 1)) - 1 + (bits >> dropped & 1);
        bits = bits >> dropped << dropped;
        memcpy(step->out + at, &bits, width);
    }
    return TESS_OK;
}
