// SPDX-License-Identifier: Apache-2.0
//
// Zstandard. Level 0 leaves the effort to the writer, and the library then uses level 3. On noisy
// numbers, that level spends most of its time on matches that save little. The faster of two
// cheaper searches is used instead if it does nearly as well on a sample, and if the chunk does not
// repeat itself at distances that a sample cannot show. The choice depends only on the bytes of the
// chunk, and every search writes one ordinary frame with the window of level 3.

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

// Only the larger sample fills the tables as a chunk does. The smaller one rejects most unsuitable
// searches at little cost.
#define SMALL_SAMPLE_BYTES ((size_t)32 << 10)
#define LARGE_SAMPLE_BYTES ((size_t)272 << 10)

// The shares by which a search may make a sample larger. A sample shows only a part of what
// repetitions save, so the smaller one holds if the search would miss some.
#define SAMPLE_LOSS_MAX 0.015
#define STRICT_LOSS_MAX 0.0025

// Shares of the places at which a chunk repeats earlier bytes.
#define RARE_SHARE 0.005     // does not matter
#define FEW_SHARE 0.02       // may not matter, if a sample shows no loss
#define SHORT_SHARE_MAX 0.25 // is found by the dense search, unless the repetitions are long

enum {
    SAMPLE_PIECES = 16,
    WINDOW_BITS = 21,      // of level 3
    SHORT_MATCH_BYTES = 5, // and its shortest match
    LONG_MATCH_BYTES = 16,
    ANCHOR = 0x9D, // a byte that is as frequent as any in mantissas, and rare in exponents
    ANCHOR_GAP_MAX = 2048,
    TABLE_BITS = 16,
};

// How the library looks for matches. A field that is 0 follows the level.
struct search {
    int level;
    int strategy;
    int window_bits;
    int table_bits;
    int chain_bits;
    int match_bytes;
};

// Level 3 on a large chunk. The level itself has other parameters for a sample.
static const struct search usual = {0, ZSTD_dfast, WINDOW_BITS, 17, 16, SHORT_MATCH_BYTES};

// The first finds few matches, and takes a fifth to a half of the time of level 3. The second finds
// most of them, and takes about two thirds.
enum { SPARSE, DENSE, SEARCH_COUNT };
static const struct search searches[SEARCH_COUNT] = {
    [SPARSE] = {0, ZSTD_fast, WINDOW_BITS, 14, 0, 7},
    [DENSE] = {0, ZSTD_fast, WINDOW_BITS, 16, 0, SHORT_MATCH_BYTES},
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

// Sets every parameter, because a context keeps those of its last chunk.
static size_t
compress(struct encoder *encoder, struct search search, struct tsi_span in, void *out,
         size_t room_bytes)
{
    zstd.ZSTD_CCtx_setParameter(encoder->context, ZSTD_c_compressionLevel, search.level);
    zstd.ZSTD_CCtx_setParameter(encoder->context, ZSTD_c_strategy, search.strategy);
    zstd.ZSTD_CCtx_setParameter(encoder->context, ZSTD_c_windowLog, search.window_bits);
    zstd.ZSTD_CCtx_setParameter(encoder->context, ZSTD_c_hashLog, search.table_bits);
    zstd.ZSTD_CCtx_setParameter(encoder->context, ZSTD_c_chainLog, search.chain_bits);
    zstd.ZSTD_CCtx_setParameter(encoder->context, ZSTD_c_minMatch, search.match_bytes);
    const size_t bytes = zstd.ZSTD_compress2(encoder->context, out, room_bytes, in.data, in.bytes);
    encoder->has_failed |= zstd.ZSTD_isError(bytes) != 0;
    return bytes;
}

struct sample {
    struct tsi_span bytes;
    size_t usual_bytes; // at level 3
};

static size_t
compress_sample(struct encoder *encoder, const struct tsi_codec_step *step, struct search search,
                struct tsi_span sample)
{
    return compress(encoder, search, sample, step->out + sample.bytes, 2 * sample.bytes);
}

// Copies pieces from all over the chunk to the start of the output, which serves as workspace.
static struct sample
take_sample(struct encoder *encoder, const struct tsi_codec_step *step, size_t bytes)
{
    const size_t piece_bytes = bytes / SAMPLE_PIECES;
    const size_t stride = step->in.bytes / SAMPLE_PIECES;
    for (size_t i = 0; i < SAMPLE_PIECES; i++) {
        // The shift keeps the pieces from falling on the same place of each map in the chunk.
        const size_t shift = (stride - piece_bytes) / SAMPLE_PIECES * (i * 7 % SAMPLE_PIECES);
        memcpy(step->out + i * piece_bytes, step->in.data + i * stride + shift, piece_bytes);
    }
    const struct tsi_span sample = {step->out, bytes};
    return (struct sample){sample, compress_sample(encoder, step, usual, sample)};
}

// Returns the first search from `first` on that loses at most its allowance on a sample, or
// SEARCH_COUNT. A negative allowance excludes a search.
static int
first_sufficient(struct encoder *encoder, const struct tsi_codec_step *step, size_t bytes,
                 const double allowances[SEARCH_COUNT], int first)
{
    struct sample sample = {0};
    for (int i = first; i < SEARCH_COUNT; i++) {
        if (allowances[i] < 0) {
            continue;
        }
        sample = sample.bytes.data != NULL ? sample : take_sample(encoder, step, bytes);
        // A sample that is mostly fill values says little about the rest.
        if (sample.usual_bytes >= bytes / 4 &&
            (double)compress_sample(encoder, step, searches[i], sample.bytes) <=
                (double)sample.usual_bytes * (1 + allowances[i])) {
            return i;
        }
    }
    return SEARCH_COUNT;
}

// Returns the share of the places with one byte value at which the chunk repeats earlier bytes, or
// 1 if there are too few. Both copies of a repeated stretch have these anchors at the same places,
// whatever their distance. The output holds the table.
static inline double
share_repeated(const struct tsi_codec_step *step, size_t match_bytes)
{
    const uint64_t factor = UINT64_C(0x9E3779B97F4A7C15);
    const unsigned char *const end = step->in.data + step->in.bytes - LONG_MATCH_BYTES;
    size_t anchors = 0;
    size_t repeats = 0;
    memset(step->out, 0, sizeof(uint32_t) << TABLE_BITS);
    for (const unsigned char *at = step->in.data;
         (at = memchr(at, ANCHOR, (size_t)(end - at))) != NULL; at++) {
        uint64_t words[LONG_MATCH_BYTES / sizeof(uint64_t)] = {0};
        memcpy(words, at, match_bytes);
        const uint64_t hash = (words[0] + words[1] * factor) * factor >> (64 - TABLE_BITS);
        const uint32_t offset = (uint32_t)(at - step->in.data);
        uint32_t earlier;
        memcpy(&earlier, step->out + hash * sizeof offset, sizeof offset);
        memcpy(step->out + hash * sizeof offset, &offset, sizeof offset);
        repeats += offset - earlier <= UINT32_C(1) << WINDOW_BITS &&
                   memcmp(step->in.data + earlier, at, match_bytes) == 0;
        anchors++;
    }
    return anchors >= step->in.bytes / ANCHOR_GAP_MAX ? (double)repeats / (double)anchors : 1;
}

// Lowers the allowances by the repetitions that a search may miss.
static void
allow_for_repeats(const struct tsi_codec_step *step, double allowances[SEARCH_COUNT])
{
    const double share = share_repeated(step, SHORT_MATCH_BYTES);
    if (share <= RARE_SHARE) {
        return;
    }
    allowances[SPARSE] = share <= FEW_SHARE ? STRICT_LOSS_MAX : -1;
    if (allowances[DENSE] >= 0 &&
        (share > SHORT_SHARE_MAX || share_repeated(step, LONG_MATCH_BYTES) > RARE_SHARE)) {
        allowances[DENSE] = -1;
    }
}

static struct search
choose_search(struct encoder *encoder, const struct tsi_codec_step *step)
{
    const struct search given = {.level = step->codec->level};
    if (given.level != 0 || step->in.bytes < 3 * LARGE_SAMPLE_BYTES ||
        step->room_bytes < step->in.bytes) {
        return given;
    }
    // On a smaller chunk, the dense search saves too little to pay for its trials.
    const bool is_huge = step->in.bytes >= 12 * LARGE_SAMPLE_BYTES;
    double allowances[SEARCH_COUNT] = {SAMPLE_LOSS_MAX, is_huge ? SAMPLE_LOSS_MAX : -1};
    int i = first_sufficient(encoder, step, SMALL_SAMPLE_BYTES, allowances, 0);
    if (i < SEARCH_COUNT) {
        allow_for_repeats(step, allowances);
        i = first_sufficient(encoder, step, LARGE_SAMPLE_BYTES, allowances, i);
    }
    return i < SEARCH_COUNT ? searches[i] : given;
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
    const struct search search = choose_search(&encoder, step);
    const size_t bytes = compress(&encoder, search, step->in, step->out, step->room_bytes);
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
