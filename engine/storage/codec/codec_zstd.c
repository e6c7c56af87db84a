// SPDX-License-Identifier: Apache-2.0
//
// Zstandard. Level 0 leaves the effort to the writer, and the library then uses level 3. On floats
// with full mantissas, that level spends most of its time on matches that save nothing. Level 1 is
// used instead if it does as well on a sample, and if the chunk does not repeat itself at distances
// that a sample cannot show. The choice depends only on the bytes of the chunk.

#include <string.h>
#include <zstd.h>

#include "engine/storage/codec/codec_step.h"
#include "engine/storage/library.h"

#define ZSTD_SYMBOLS(ROW)                                                                          \
    ROW(ZSTD_createDCtx)                                                                           \
    ROW(ZSTD_freeDCtx)                                                                             \
    ROW(ZSTD_decompressDCtx)                                                                       \
    ROW(ZSTD_createCCtx)                                                                           \
    ROW(ZSTD_freeCCtx)                                                                             \
    ROW(ZSTD_CCtx_setParameter) ROW(ZSTD_compress2) ROW(ZSTD_sizeof_CCtx) ROW(ZSTD_isError)
TSI_LIBRARY(zstd, "libzstd.so.1", ZSTD_SYMBOLS);

// A context that has grown beyond this is not kept: nobody accounts for it between tasks.
#define KEPT_CONTEXT_BYTES ((size_t)2 << 20)

// The library has other parameters for up to 256 KiB, so only the larger sample behaves like a
// chunk. The smaller one rejects most unsuitable chunks at little cost.
#define SMALL_SAMPLE_BYTES ((size_t)32 << 10)
#define LARGE_SAMPLE_BYTES ((size_t)272 << 10)

enum {
    FAST_LEVEL = 1,
    USUAL_LEVEL = 3,
    SAMPLE_PIECES = 16,
    LOSS_DIVISOR = 400,  // level 1 may make a sample larger by one part in so many
    REPEAT_DIVISOR = 50, // and one anchor in so many may be a repetition
    ANCHOR = 0x9D,       // a byte that is as frequent as any in mantissas, and rare in exponents
    ANCHOR_GAP_MAX = 2048,
    MATCH_BYTES = 5,        // the shortest match of level 3
    WINDOW_BYTES = 2 << 20, // and its longest distance
    TABLE_BITS = 16,
};

struct encoder {
    ZSTD_CCtx *context;
    bool has_failed;
};

static struct tsi_library_spares zstd_decoders;
static struct tsi_library_spares zstd_encoders;

static tess_status
decode_zstd(struct tsi_codec_step *step)
{
    ZSTD_DCtx *context = tsi_library_take(&zstd_decoders);
    context = context != NULL ? context : zstd.ZSTD_createDCtx();
    if (context == NULL) {
        return TESS_ENOMEM;
    }
    const size_t bytes = zstd.ZSTD_decompressDCtx(context, step->out, step->room_bytes,
                                                  step->in.data, step->in.bytes);
    if (!tsi_library_give(&zstd_decoders, context)) {
        zstd.ZSTD_freeDCtx(context);
    }
    step->result.bytes = bytes;
    return zstd.ZSTD_isError(bytes) == 0 ? TESS_OK : TESS_EFORMAT;
}

static size_t
compress(struct encoder *encoder, int level, struct tsi_span in, void *out, size_t room_bytes)
{
    zstd.ZSTD_CCtx_setParameter(encoder->context, ZSTD_c_compressionLevel, level);
    const size_t bytes = zstd.ZSTD_compress2(encoder->context, out, room_bytes, in.data, in.bytes);
    encoder->has_failed |= zstd.ZSTD_isError(bytes) != 0;
    return bytes;
}

// Compares both levels on pieces from all over the chunk. The output serves as workspace.
static bool
sample_loses_little(struct encoder *encoder, const struct tsi_codec_step *step, size_t bytes)
{
    const size_t piece_bytes = bytes / SAMPLE_PIECES;
    const size_t stride = step->in.bytes / SAMPLE_PIECES;
    for (size_t i = 0; i < SAMPLE_PIECES; i++) {
        // The shift keeps the pieces from falling on the same place of each map in the chunk.
        const size_t shift = (stride - piece_bytes) / SAMPLE_PIECES * (i * 7 % SAMPLE_PIECES);
        memcpy(step->out + i * piece_bytes, step->in.data + i * stride + shift, piece_bytes);
    }
    const struct tsi_span sample = {step->out, bytes};
    const size_t fast = compress(encoder, FAST_LEVEL, sample, step->out + bytes, 2 * bytes);
    const size_t usual = compress(encoder, USUAL_LEVEL, sample, step->out + bytes, 2 * bytes);
    // A sample that is mostly fill values says little about the rest.
    return usual >= bytes / 4 && fast <= usual + usual / LOSS_DIVISOR;
}

// Looks up the bytes at each occurrence of one byte value. Both copies of a repeated stretch
// have these anchors at the same places, whatever their distance. The output holds the table.
static bool
rarely_repeats(const struct tsi_codec_step *step)
{
    const unsigned char *const end = step->in.data + step->in.bytes - MATCH_BYTES;
    size_t anchors = 0;
    size_t repeats = 0;
    memset(step->out, 0, sizeof(uint32_t) << TABLE_BITS);
    for (const unsigned char *at = step->in.data;
         (at = memchr(at, ANCHOR, (size_t)(end - at))) != NULL; at++) {
        uint64_t word = 0;
        memcpy(&word, at, MATCH_BYTES);
        const uint64_t hash = word * UINT64_C(0x9E3779B97F4A7C15) >> (64 - TABLE_BITS);
        const uint32_t offset = (uint32_t)(at - step->in.data);
        uint32_t earlier;
        memcpy(&earlier, step->out + hash * sizeof offset, sizeof offset);
        memcpy(step->out + hash * sizeof offset, &offset, sizeof offset);
        repeats += offset - earlier <= WINDOW_BYTES &&
                   memcmp(step->in.data + earlier, at, MATCH_BYTES) == 0;
        anchors++;
    }
    return anchors >= step->in.bytes / ANCHOR_GAP_MAX && repeats <= anchors / REPEAT_DIVISOR;
}

static int
choose_level(struct encoder *encoder, const struct tsi_codec_step *step)
{
    const bool is_large =
        step->in.bytes >= 3 * LARGE_SAMPLE_BYTES && step->room_bytes >= step->in.bytes;
    const bool fast_suffices = is_large && sample_loses_little(encoder, step, SMALL_SAMPLE_BYTES) &&
                               rarely_repeats(step) &&
                               sample_loses_little(encoder, step, LARGE_SAMPLE_BYTES);
    return fast_suffices ? FAST_LEVEL : USUAL_LEVEL;
}

static tess_status
encode_zstd(struct tsi_codec_step *step)
{
    ZSTD_CCtx *context = tsi_library_take(&zstd_encoders);
    context = context != NULL ? context : zstd.ZSTD_createCCtx();
    if (context == NULL) {
        return TESS_ENOMEM;
    }
    zstd.ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, step->codec->variant == 1);
    struct encoder encoder = {.context = context};
    const int level = step->codec->level != 0 ? step->codec->level : choose_level(&encoder, step);
    const size_t bytes = compress(&encoder, level, step->in, step->out, step->room_bytes);
    const bool is_good = !encoder.has_failed;
    if (!is_good || zstd.ZSTD_sizeof_CCtx(context) > KEPT_CONTEXT_BYTES ||
        !tsi_library_give(&zstd_encoders, context)) {
        zstd.ZSTD_freeCCtx(context);
    }
    step->result.bytes = bytes;
    return is_good ? TESS_OK : TESS_EFORMAT;
}

tess_status
tsi_codec_zstd(struct tsi_codec_step *step)
{
    const tess_status status = tsi_library_load(&zstd_library, step->error);
    return status == TESS_OK ? (step->encodes ? encode_zstd : decode_zstd)(step) : status;
}
