// SPDX-License-Identifier: Apache-2.0
//
// A chain runs between two buffers in turn. Up to the first compressor every size is known exactly,
// and is checked after each step: a chunk that decodes to anything else is damaged.

#include "engine/storage/codec/codec.h"

#include <inttypes.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/dtype.h"
#include "engine/storage/codec/codec_step.h"

#define MIB ((uint64_t)1 << 20)

const char *const tsi_codec_blosc_names[] = {"blosclz", "lz4", "lz4hc", "snappy", "zlib", "zstd"};

static const struct {
    const char *name;
    tsi_codec_run *run;
} kinds[TSI_CODEC_COUNT] = {
    [TSI_CODEC_SWAP] = {"bytes", tsi_codec_swap},
    [TSI_CODEC_SHUFFLE] = {"shuffle", tsi_codec_shuffle},
    [TSI_CODEC_SKIP] = {"npy", tsi_codec_skip},
    [TSI_CODEC_PACKBITS] = {"packbits", tsi_codec_packbits},
    [TSI_CODEC_CAST] = {"astype", tsi_codec_convert},
    [TSI_CODEC_DELTA] = {"delta", tsi_codec_convert},
    [TSI_CODEC_SCALE] = {"fixedscaleoffset", tsi_codec_convert},
    [TSI_CODEC_QUANTIZE] = {"quantize", tsi_codec_convert},
    [TSI_CODEC_BITROUND] = {"bitround", tsi_codec_bitround},
    [TSI_CODEC_CRC32C] = {"crc32c", tsi_codec_checksum},
    [TSI_CODEC_CRC32] = {"crc32", tsi_codec_checksum},
    [TSI_CODEC_ADLER32] = {"adler32", tsi_codec_checksum},
    [TSI_CODEC_FLETCHER32] = {"fletcher32", tsi_codec_checksum},
    [TSI_CODEC_ZSTD] = {"zstd", tsi_codec_compress},
    [TSI_CODEC_BLOSC] = {"blosc", tsi_codec_compress},
    [TSI_CODEC_LZ4] = {"lz4", tsi_codec_compress},
    [TSI_CODEC_GZIP] = {"gzip", tsi_codec_compress},
    [TSI_CODEC_ZLIB] = {"zlib", tsi_codec_compress},
    [TSI_CODEC_BZ2] = {"bz2", tsi_codec_compress},
    [TSI_CODEC_LZMA] = {"lzma", tsi_codec_compress},
    [TSI_CODEC_LZF] = {"lzf", tsi_codec_compress},
    [TSI_CODEC_ROW_DELTA] = {"predictor", tsi_codec_row_delta},
    [TSI_CODEC_ROW_PLANES] = {"float predictor", tsi_codec_row_planes},
    [TSI_CODEC_ROW_BITS] = {"packed integers", tsi_codec_row_bits},
    [TSI_CODEC_SHORT] = {"strip", tsi_codec_short},
    [TSI_CODEC_LIBTIFF] = {"libtiff", tsi_codec_compress},
};

tess_status
tsi_codecs_add(struct tsi_codecs *codecs, struct tsi_codec codec, struct tsi_error *error)
{
    if (codecs->count == TSI_CODECS_MAX) {
        return tsi_error_set(error, TESS_ELIMIT, "there are more than %d codecs", TSI_CODECS_MAX);
    }
    codecs->codec[codecs->count++] = codec;
    return TESS_OK;
}

tess_status
tsi_codecs_add_swap(struct tsi_codecs *codecs, tess_dtype dtype, struct tsi_error *error)
{
    const struct tsi_codec swap = {.kind = TSI_CODEC_SWAP,
                                   .width = (int)tess_dtype_bytes(tsi_dtype_part(dtype))};
    return swap.width > 1 ? tsi_codecs_add(codecs, swap, error) : TESS_OK;
}

bool
tsi_codecs_are_equal(const struct tsi_codecs *first, const struct tsi_codecs *second)
{
    bool are_equal = first->count == second->count;
    for (int i = 0; i < first->count && are_equal; i++) {
        const struct tsi_codec *a = &first->codec[i];
        const struct tsi_codec *b = &second->codec[i];
        are_equal = a->kind == b->kind && a->level == b->level && a->variant == b->variant &&
                    a->shuffle == b->shuffle && a->width == b->width &&
                    a->block_bytes == b->block_bytes && a->plain == b->plain &&
                    a->coded == b->coded && a->scale == b->scale && a->offset == b->offset &&
                    (a->kind != TSI_CODEC_LIBTIFF || strcmp(a->header, b->header) == 0);
    }
    return are_equal;
}

uint64_t
tsi_codecs_digest(const struct tsi_codecs *codecs)
{
    uint64_t digest = 0;
    for (int i = 0; i < codecs->count; i++) {
        const struct tsi_codec *codec = &codecs->codec[i];
        const int integers[] = {(int)codec->kind,  codec->level,     codec->variant,
                                codec->shuffle,    codec->width,     codec->block_bytes,
                                (int)codec->plain, (int)codec->coded};
        const double reals[] = {codec->scale, codec->offset};
        const char *header = codec->kind == TSI_CODEC_LIBTIFF ? codec->header : "";
        const uint64_t words[] = {digest, tsi_checksum(integers, sizeof integers),
                                  tsi_checksum(reals, sizeof reals),
                                  tsi_checksum(header, strlen(header))};
        digest = tsi_checksum(words, sizeof words);
    }
    return digest;
}

bool
tsi_codec_compresses(const struct tsi_codec *codec)
{
    return kinds[codec->kind].run == tsi_codec_compress;
}

// Bytes that a filter of numbers makes of `bytes`; 0 if it cannot take them.
static uint64_t
converted_bytes(const struct tsi_codec *codec, uint64_t bytes)
{
    if (!tsi_dtype_is_real((int)codec->plain) || !tsi_dtype_is_real((int)codec->coded) ||
        bytes % tess_dtype_bytes(codec->plain) != 0) {
        return 0;
    }
    if (codec->kind == TSI_CODEC_BITROUND) {
        return tsi_dtype_kind(codec->plain) == TSI_KIND_FLOAT && codec->level >= 0 ? bytes : 0;
    }
    if (codec->kind == TSI_CODEC_DELTA && codec->plain == TESS_BOOL) {
        return 0;
    }
    return bytes / tess_dtype_bytes(codec->plain) * tess_dtype_bytes(codec->coded);
}

// The same for a filter of rows.
static uint64_t
filtered_row_bytes(const struct tsi_codec *codec, uint64_t bytes)
{
    const uint64_t width = (uint64_t)codec->width;
    const uint64_t row_bytes = (uint64_t)codec->block_bytes;
    if (width == 0 || sizeof(uint64_t) % width != 0 || row_bytes == 0 || row_bytes % width != 0 ||
        bytes % row_bytes != 0 || codec->level < 1) {
        return 0;
    }
    if (codec->kind != TSI_CODEC_ROW_BITS) {
        return bytes;
    }
    const uint64_t bits = (uint64_t)codec->level;
    return bits < 32 ? bytes / row_bytes * ((row_bytes / width * bits + 7) / 8) : 0;
}

// The same, at most, of any codec. A filter may lose bits, so it takes nothing but numbers.
static uint64_t
coded_bytes(const struct tsi_codec *codec, uint64_t bytes, bool are_numbers)
{
    if (kinds[codec->kind].run == tsi_codec_compress) {
        // The worst of them is deflate with its fixed codes, of up to nine bits for a byte.
        const uint64_t most =
            1024 +
            (codec->kind == TSI_CODEC_LIBTIFF ? bytes * (uint32_t)codec->level : bytes + bytes / 8);
        return most < TSI_CODEC_BYTES_MAX ? most : TSI_CODEC_BYTES_MAX;
    }
    if (kinds[codec->kind].run == tsi_codec_checksum) {
        return bytes + sizeof(uint32_t);
    }
    switch (codec->kind) {
    case TSI_CODEC_SWAP:
    case TSI_CODEC_SHUFFLE:
        return codec->width > 0 ? bytes : 0;
    case TSI_CODEC_SKIP:
        return are_numbers && codec->width > 0 ? bytes + (uint64_t)codec->width : 0;
    case TSI_CODEC_PACKBITS:
        return are_numbers ? 1 + (bytes + 7) / 8 : 0;
    case TSI_CODEC_ROW_DELTA:
    case TSI_CODEC_ROW_PLANES:
    case TSI_CODEC_ROW_BITS:
        return are_numbers ? filtered_row_bytes(codec, bytes) : 0;
    case TSI_CODEC_SHORT:
        return are_numbers ? bytes : 0;
    default:
        return are_numbers ? converted_bytes(codec, bytes) : 0;
    }
}

tess_status
tsi_codecs_measure(struct tsi_codecs *codecs, uint64_t bytes, struct tsi_error *error)
{
    bool are_numbers = true;
    codecs->exact_count = 0;
    codecs->room_bytes = 0;
    for (int i = 0;; i++) {
        if (bytes > TSI_CODEC_BYTES_MAX) {
            return tsi_error_set(error, TESS_ELIMIT,
                                 "a chunk has %" PRIu64 " bytes; it must be smaller than 2 GiB",
                                 bytes);
        }
        codecs->bytes[i] = bytes;
        codecs->room_bytes =
            bytes > codecs->room_bytes ? (bytes + 63) / 64 * 64 : codecs->room_bytes;
        if (i == codecs->count) {
            codecs->spare_bytes = (size_t)(i < 2 ? i : 2) * codecs->room_bytes;
            return TESS_OK;
        }
        const struct tsi_codec *codec = &codecs->codec[i];
        bytes = coded_bytes(codec, bytes, are_numbers);
        if (bytes == 0) {
            return tsi_error_set(error, TESS_EFORMAT,
                                 "the codec '%s' cannot follow the codec before it",
                                 kinds[codec->kind].name);
        }
        const bool is_exact =
            kinds[codec->kind].run != tsi_codec_compress && codec->kind != TSI_CODEC_SHORT;
        codecs->exact_count += codecs->exact_count == i && is_exact;
        are_numbers &= is_exact && kinds[codec->kind].run != tsi_codec_checksum &&
                       codec->kind != TSI_CODEC_PACKBITS;
    }
}

static uint64_t
least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

// Generous, by the sizes of each library's tables; these grow with the input up to their window.
static uint64_t
library_bytes(const struct tsi_codec *codec, uint64_t bytes, bool encodes)
{
    switch (codec->kind) {
    case TSI_CODEC_ZSTD:
        return MIB / 4 + (!encodes ? 0
                                   : least(32 * bytes, (codec->level <= 3    ? 4
                                                        : codec->level <= 19 ? 96
                                                                             : 700) *
                                                           MIB));
    case TSI_CODEC_BLOSC:
        return MIB / 4 + (encodes && codec->variant > 1 ? 24 : 2) *
                             least(bytes, MIB + (uint64_t)codec->block_bytes);
    case TSI_CODEC_LIBTIFF:
        return MIB + 3 * bytes;
    case TSI_CODEC_BZ2:
        return (encodes ? 8 : 4) * MIB;
    case TSI_CODEC_LZMA:
        return encodes ? 70 * MIB + 10 * least(bytes, 64 * MIB) : MIB + bytes;
    default:
        return kinds[codec->kind].run != tsi_codec_compress ? 0
               : encodes                                    ? TSI_CODEC_ENCODER_BYTES
                                                            : MIB / 16;
    }
}

uint64_t
tsi_codecs_library_bytes(const struct tsi_codecs *codecs, bool encodes)
{
    uint64_t most = 0;
    for (int i = 0; i < codecs->count; i++) {
        const uint64_t bytes = library_bytes(&codecs->codec[i], codecs->bytes[i], encodes);
        most = bytes > most ? bytes : most;
    }
    return most;
}

// The half of `spare` that `chunk` is not in.
static unsigned char *
free_half(const struct tsi_codecs *codecs, struct tsi_span chunk, unsigned char *spare)
{
    return (uintptr_t)chunk.data - (uintptr_t)spare < codecs->room_bytes
               ? spare + codecs->room_bytes
               : spare;
}

static tess_status
run_step(const struct tsi_codecs *codecs, int index, bool encodes, struct tsi_span *chunk,
         size_t needed_bytes, unsigned char *out, struct tsi_error *error)
{
    const size_t room_bytes = codecs->bytes[encodes ? index + 1 : index];
    struct tsi_codec_step step = {&codecs->codec[index], encodes, *chunk,      out, room_bytes,
                                  {out, room_bytes},     error,   needed_bytes};
    const char *name = kinds[step.codec->kind].name;
    const tess_status status = kinds[step.codec->kind].run(&step);
    *chunk = step.result;
    if (status == TESS_ENOMEM) {
        return tsi_error_set(error, status, "no memory for the codec '%s'", name);
    }
    if (status == TESS_EFORMAT) {
        return tsi_error_set(error, status,
                             encodes ? "the codec '%s' cannot encode with its settings"
                                     : "damaged: the codec '%s' refuses it",
                             name);
    }
    return status;
}

static tess_status
check_size(const struct tsi_codecs *codecs, int index, size_t bytes, struct tsi_error *error)
{
    if (index <= codecs->exact_count ? bytes == codecs->bytes[index]
                                     : bytes <= codecs->bytes[index]) {
        return TESS_OK;
    }
    return tsi_error_set(error, TESS_EFORMAT, "damaged: it has %zu bytes instead of %zu", bytes,
                         codecs->bytes[index]);
}

tess_status
tsi_codecs_decode_start(const struct tsi_codecs *codecs, struct tsi_span *chunk,
                        size_t needed_bytes, unsigned char *spare, unsigned char *out,
                        struct tsi_error *error)
{
    tess_status status = check_size(codecs, codecs->count, chunk->bytes, error);
    for (int i = codecs->count - 1; i >= 0 && status == TESS_OK; i--) {
        status = run_step(codecs, i, false, chunk, needed_bytes,
                          i == 0 && out != NULL ? out : free_half(codecs, *chunk, spare), error);
        status = status == TESS_OK ? check_size(codecs, i, chunk->bytes, error) : status;
    }
    if (status == TESS_OK && out != NULL && chunk->data != out) {
        chunk->data = memcpy(out, chunk->data, chunk->bytes);
    }
    return status;
}

tess_status
tsi_codecs_decode(const struct tsi_codecs *codecs, struct tsi_span *chunk, unsigned char *spare,
                  unsigned char *out, struct tsi_error *error)
{
    return tsi_codecs_decode_start(codecs, chunk, codecs->bytes[0], spare, out, error);
}

tess_status
tsi_codecs_encode(const struct tsi_codecs *codecs, struct tsi_span *chunk, unsigned char *spare,
                  unsigned char *out, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    for (int i = 0; i < codecs->count && status == TESS_OK; i++) {
        const bool is_direct = i == codecs->count - 1 && out != NULL;
        status = run_step(codecs, i, true, chunk, codecs->bytes[0],
                          is_direct ? out : free_half(codecs, *chunk, spare), error);
    }
    if (status == TESS_OK && out != NULL && chunk->data != out) {
        chunk->data = memcpy(out, chunk->data, chunk->bytes);
    }
    return status;
}
