// SPDX-License-Identifier: Apache-2.0
//
// The compressors, each by its library: from buffer to buffer, without a lock. Only the pieces of a
// zlib stream leave the calling thread.

#include <blosc.h>
#include <bzlib.h>
#include <endian.h>
#include <libdeflate.h>
#include <lz4.h>
#include <lzf.h>
#include <lzma.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/team.h"
#include "engine/storage/codec/codec_step.h"
#include "engine/storage/codec/deflate_join.h"
#include "engine/storage/library.h"
#include "engine/storage/parallel_io.h"

#define BLOSC_SYMBOLS(ROW)                                                                         \
    ROW(blosc_cbuffer_validate) ROW(blosc_decompress_ctx) ROW(blosc_compress_ctx)
TSI_LIBRARY(blosc, "libblosc.so.1", BLOSC_SYMBOLS);

#define LZ4_SYMBOLS(ROW) ROW(LZ4_decompress_safe) ROW(LZ4_compress_fast)
TSI_LIBRARY(lz4, "liblz4.so.1", LZ4_SYMBOLS);

#define FLATE_SYMBOLS(ROW)                                                                         \
    ROW(libdeflate_alloc_decompressor)                                                             \
    ROW(libdeflate_free_decompressor)                                                              \
    ROW(libdeflate_gzip_decompress_ex)                                                             \
    ROW(libdeflate_zlib_decompress_ex)                                                             \
    ROW(libdeflate_alloc_compressor)                                                               \
    ROW(libdeflate_free_compressor)                                                                \
    ROW(libdeflate_adler32)                                                                        \
    ROW(libdeflate_deflate_compress) ROW(libdeflate_gzip_compress) ROW(libdeflate_zlib_compress)
TSI_LIBRARY(flate, "libdeflate.so.0", FLATE_SYMBOLS);

#define BZ2_SYMBOLS(ROW)                                                                           \
    ROW(BZ2_bzDecompressInit)                                                                      \
    ROW(BZ2_bzDecompress) ROW(BZ2_bzDecompressEnd) ROW(BZ2_bzBuffToBuffCompress)
TSI_LIBRARY(bz2, "libbz2.so.1\0libbz2.so.1.0", BZ2_SYMBOLS);

#define XZ_SYMBOLS(ROW) ROW(lzma_stream_buffer_decode) ROW(lzma_easy_buffer_encode)
TSI_LIBRARY(xz, "liblzma.so.5", XZ_SYMBOLS);

#define LZF_SYMBOLS(ROW) ROW(lzf_decompress)
TSI_LIBRARY(lzf, "liblzf.so.1", LZF_SYMBOLS);

// Enough for the largest dictionary of xz. A decoder touches no more of it than the chunk's size.
#define XZ_MEMORY_BYTES ((uint64_t)1540 << 20)

#define DEFLATE_BYTE_NS 5

// A zlib stream has a header of two bytes, and ends with a checksum.
enum { ZLIB_HEADER_BYTES = 2, ZLIB_TRAILER_BYTES = 4 };

// A zlib stream in the making. Each piece has a slot of the output, which starts with its size.
struct pieces {
    const struct tsi_codec_step *step;
    int level;
    int64_t count;
    size_t slot_bytes;
};

static tess_status
made(struct tsi_codec_step *step, bool is_good, size_t bytes)
{
    step->result.bytes = bytes;
    return is_good ? TESS_OK : TESS_EFORMAT;
}

// Returns the size of a frame without any padding after it, which numcodecs ignores too.
static size_t
measure_blosc(struct tsi_span chunk)
{
    uint32_t bytes = UINT32_MAX; // the last field of the header
    if (chunk.bytes >= BLOSC_MIN_HEADER_LENGTH) {
        memcpy(&bytes, chunk.data + BLOSC_MIN_HEADER_LENGTH - sizeof bytes, sizeof bytes);
    }
    return bytes < chunk.bytes ? bytes : chunk.bytes;
}

static tess_status
run_blosc(struct tsi_codec_step *step)
{
    const struct tsi_codec *codec = step->codec;
    size_t promised = 0;
    int bytes = 0;
    if (step->encodes) {
        bytes = blosc.blosc_compress_ctx(
            codec->level, codec->shuffle, codec->width > 0 ? (size_t)codec->width : 1,
            step->in.bytes, step->in.data, step->out, step->room_bytes,
            tsi_codec_blosc_names[codec->variant], (size_t)codec->block_bytes, 1);
    } else if (blosc.blosc_cbuffer_validate(step->in.data, measure_blosc(step->in), &promised) ==
                   0 &&
               promised <= step->room_bytes) {
        bytes = blosc.blosc_decompress_ctx(step->in.data, step->out, step->room_bytes, 1);
    }
    return made(step, bytes > 0, (size_t)bytes);
}

// As numcodecs frames it: the decoded size in four bytes, then one block.
static tess_status
run_lz4(struct tsi_codec_step *step)
{
    const char *in = (const char *)step->in.data;
    char *out = (char *)step->out;
    const int32_t in_bytes = (int32_t)step->in.bytes;
    if (step->encodes) {
        memcpy(out, &in_bytes, 4);
        const int bytes = lz4.LZ4_compress_fast(in, out + 4, in_bytes, (int)step->room_bytes - 4,
                                                step->codec->level);
        return made(step, bytes > 0, (size_t)bytes + 4);
    }
    const int32_t bytes =
        in_bytes > 4 ? lz4.LZ4_decompress_safe(in + 4, out, in_bytes - 4, (int)step->room_bytes)
                     : 0;
    return made(step, bytes > 0 && memcmp(in, &bytes, 4) == 0, (size_t)bytes);
}

// Streams of gzip, bzip2 and xz may have several members. Whether another one begins at `*at`, or
// after zeros there, which are then passed.
static bool
has_member(const struct tsi_codec_step *step, size_t *at, const char *magic)
{
    while (*at < step->in.bytes && step->in.data[*at] == 0) {
        (*at)++;
    }
    return step->in.bytes - *at >= strlen(magic) &&
           memcmp(step->in.data + *at, magic, strlen(magic)) == 0;
}

static tess_status
decode_deflate(struct tsi_codec_step *step)
{
    struct libdeflate_decompressor *context = flate.libdeflate_alloc_decompressor();
    if (context == NULL) {
        return TESS_ENOMEM;
    }
    const bool is_gzip = step->codec->kind == TSI_CODEC_GZIP;
    typeof(libdeflate_gzip_decompress_ex) *decode =
        is_gzip ? flate.libdeflate_gzip_decompress_ex : flate.libdeflate_zlib_decompress_ex;
    enum libdeflate_result result = LIBDEFLATE_SUCCESS;
    size_t at = 0;
    size_t bytes = 0;
    do {
        size_t taken = 0;
        size_t more = 0;
        result = decode(context, step->in.data + at, step->in.bytes - at, step->out + bytes,
                        step->room_bytes - bytes, &taken, &more);
        at += taken;
        bytes += more;
    } while (result == LIBDEFLATE_SUCCESS && is_gzip && has_member(step, &at, "\x1f\x8b"));
    flate.libdeflate_free_decompressor(context);
    return made(step, result == LIBDEFLATE_SUCCESS, bytes);
}

static tess_status
encode_some_pieces(void *context, int64_t first, int64_t end, unsigned char *,
                   struct tsi_error *error)
{
    const struct pieces *pieces = context;
    const struct tsi_span in = pieces->step->in;
    struct libdeflate_compressor *compressor = flate.libdeflate_alloc_compressor(pieces->level);
    tess_status status = compressor != NULL ? TESS_OK : TESS_ENOMEM;
    for (int64_t i = first; i < end && status == TESS_OK; i++) {
        const int64_t start = tsi_team_border((int64_t)in.bytes, 1, i, pieces->count);
        const int64_t stop = tsi_team_border((int64_t)in.bytes, 1, i + 1, pieces->count);
        unsigned char *slot = pieces->step->out + (size_t)i * pieces->slot_bytes;
        size_t bytes = flate.libdeflate_deflate_compress(
            compressor, in.data + start, (size_t)(stop - start), slot + sizeof bytes,
            pieces->slot_bytes - sizeof bytes - TSI_DEFLATE_SLACK_BYTES);
        bytes = i + 1 < pieces->count ? tsi_deflate_leave_open(slot + sizeof bytes, bytes) : bytes;
        memcpy(slot, &bytes, sizeof bytes);
        status = bytes > 0 ? TESS_OK : TESS_EFORMAT;
    }
    flate.libdeflate_free_compressor(compressor);
    return status == TESS_OK ? TESS_OK : tsi_error_set(error, status, "zlib cannot encode a piece");
}

static tess_status
encode_pieces(struct tsi_codec_step *step, int level, int64_t count)
{
    struct pieces pieces = {step, level, count, step->room_bytes / (size_t)count};
    const struct tsi_parallel_io io = {.count = count,
                                       .cost_ns = step->in.bytes * DEFLATE_BYTE_NS,
                                       .library_bytes = TSI_CODEC_ENCODER_BYTES};
    const tess_status status = tsi_parallel_io_run(&io, encode_some_pieces, &pieces, step->error);
    if (status != TESS_OK) {
        return status;
    }
    size_t bytes = ZLIB_HEADER_BYTES;
    for (int64_t i = 0; i < count; i++) {
        const unsigned char *slot = step->out + (size_t)i * pieces.slot_bytes;
        size_t more = 0;
        memcpy(&more, slot, sizeof more);
        memmove(step->out + bytes, slot + sizeof more, more);
        bytes += more;
    }
    // The header declares a window of 32 KiB. Its hint at the level has no effect on readers.
    memcpy(step->out, (unsigned char[]){0x78, 0x9C}, ZLIB_HEADER_BYTES);
    const uint32_t sum = htobe32(flate.libdeflate_adler32(1, step->in.data, step->in.bytes));
    memcpy(step->out + bytes, &sum, ZLIB_TRAILER_BYTES);
    return made(step, true, bytes + ZLIB_TRAILER_BYTES);
}

static tess_status
encode_deflate(struct tsi_codec_step *step)
{
    // To zlib a level of −1 means 6.
    const int level = step->codec->level == -1 ? 6 : step->codec->level;
    if (level < 0 || level > 9) {
        return TESS_EFORMAT;
    }
    const size_t piece_bytes = (size_t)step->codec->block_bytes;
    if (step->codec->kind == TSI_CODEC_ZLIB && piece_bytes >= TSI_CODEC_PIECE_BYTES_MIN &&
        step->in.bytes / piece_bytes > 1) {
        return encode_pieces(step, level, (int64_t)(step->in.bytes / piece_bytes));
    }
    struct libdeflate_compressor *context = flate.libdeflate_alloc_compressor(level);
    if (context == NULL) {
        return TESS_ENOMEM;
    }
    typeof(libdeflate_gzip_compress) *encode = step->codec->kind == TSI_CODEC_GZIP
                                                   ? flate.libdeflate_gzip_compress
                                                   : flate.libdeflate_zlib_compress;
    const size_t bytes =
        encode(context, step->in.data, step->in.bytes, step->out, step->room_bytes);
    flate.libdeflate_free_compressor(context);
    return made(step, bytes > 0, bytes);
}

static tess_status
encode_bz2(struct tsi_codec_step *step)
{
    unsigned bytes = (unsigned)step->room_bytes;
    const int result =
        bz2.BZ2_bzBuffToBuffCompress((char *)step->out, &bytes, (char *)step->in.data,
                                     (unsigned)step->in.bytes, step->codec->level, 0, 0);
    return result == BZ_MEM_ERROR ? TESS_ENOMEM : made(step, result == BZ_OK, bytes);
}

static tess_status
decode_bz2(struct tsi_codec_step *step)
{
    int result = BZ_OK;
    size_t at = 0;
    size_t bytes = 0;
    do {
        bz_stream stream = {.next_in = (char *)step->in.data + at,
                            .avail_in = (unsigned)(step->in.bytes - at),
                            .next_out = (char *)step->out + bytes,
                            .avail_out = (unsigned)(step->room_bytes - bytes)};
        result = bz2.BZ2_bzDecompressInit(&stream, 0, 0);
        if (result == BZ_OK) {
            result = bz2.BZ2_bzDecompress(&stream);
            bz2.BZ2_bzDecompressEnd(&stream);
        }
        if (bytes == step->room_bytes &&
            (result == BZ_DATA_ERROR || result == BZ_DATA_ERROR_MAGIC)) {
            return made(step, true, bytes); // what follows the chunk only began like a member
        }
        at = step->in.bytes - stream.avail_in;
        bytes = step->room_bytes - stream.avail_out;
    } while (result == BZ_STREAM_END && has_member(step, &at, "BZh"));
    return result == BZ_MEM_ERROR ? TESS_ENOMEM : made(step, result == BZ_STREAM_END, bytes);
}

static tess_status
encode_lzma(struct tsi_codec_step *step)
{
    size_t bytes = 0;
    const lzma_ret result = xz.lzma_easy_buffer_encode(
        (uint32_t)step->codec->level, LZMA_CHECK_CRC64, NULL, step->in.data, step->in.bytes,
        step->out, &bytes, step->room_bytes);
    return result == LZMA_MEM_ERROR ? TESS_ENOMEM : made(step, result == LZMA_OK, bytes);
}

static tess_status
decode_lzma(struct tsi_codec_step *step)
{
    lzma_ret result = LZMA_OK;
    size_t at = 0;
    size_t bytes = 0;
    do {
        uint64_t limit = XZ_MEMORY_BYTES;
        result = xz.lzma_stream_buffer_decode(&limit, 0, NULL, step->in.data, &at, step->in.bytes,
                                              step->out, &bytes, step->room_bytes);
    } while (result == LZMA_OK && has_member(step, &at, "\3757zXZ"));
    return result == LZMA_MEM_ERROR ? TESS_ENOMEM : made(step, result == LZMA_OK, bytes);
}

static tess_status
run_lzf(struct tsi_codec_step *step)
{
    if (step->encodes || step->in.bytes == 0) {
        return TESS_EFORMAT;
    }
    const unsigned bytes = lzf.lzf_decompress(step->in.data, (unsigned)step->in.bytes, step->out,
                                              (unsigned)step->room_bytes);
    return made(step, bytes > 0, bytes);
}

tess_status
tsi_codec_compress(struct tsi_codec_step *step)
{
    static const struct {
        struct tsi_library *library;
        tsi_codec_run *encode;
        tsi_codec_run *decode;
    } compressors[TSI_CODEC_COUNT] = {
        [TSI_CODEC_BLOSC] = {&blosc_library, run_blosc, run_blosc},
        [TSI_CODEC_LZ4] = {&lz4_library, run_lz4, run_lz4},
        [TSI_CODEC_GZIP] = {&flate_library, encode_deflate, decode_deflate},
        [TSI_CODEC_ZLIB] = {&flate_library, encode_deflate, decode_deflate},
        [TSI_CODEC_BZ2] = {&bz2_library, encode_bz2, decode_bz2},
        [TSI_CODEC_LZMA] = {&xz_library, encode_lzma, decode_lzma},
        [TSI_CODEC_LZF] = {&lzf_library, run_lzf, run_lzf},
    };
    const enum tsi_codec_kind kind = step->codec->kind;
    if (kind == TSI_CODEC_ZSTD) {
        return tsi_codec_zstd(step);
    }
    if (kind == TSI_CODEC_LIBTIFF) {
        return tsi_codec_libtiff(step);
    }
    tsi_codec_run *run = step->encodes ? compressors[kind].encode : compressors[kind].decode;
    TSI_CHECK(run != NULL);
    const tess_status status = tsi_library_load(compressors[kind].library, step->error);
    return status == TESS_OK ? run(step) : status;
}
