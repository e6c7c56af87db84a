// SPDX-License-Identifier: Apache-2.0
//
// The usual chain of codecs runs with wider bounds. Checksums are verified as always.

#include "engine/storage/codec/irregular.h"

#include "engine/base/memory.h"

#define GROWTH_MAX 4
#define PADDING_BYTES_MAX ((size_t)16 << 20)

size_t
tsi_irregular_bytes_max(const struct tsi_codecs *codecs)
{
    const size_t bytes = GROWTH_MAX * codecs->room_bytes + PADDING_BYTES_MAX;
    return bytes < TSI_CODEC_BYTES_MAX ? bytes : TSI_CODEC_BYTES_MAX;
}

// Whether a checksum or a header shows that the codec has decoded as many bytes as were written.
static bool
confirms_size(enum tsi_codec_kind kind)
{
    switch (kind) {
    case TSI_CODEC_CRC32C:
    case TSI_CODEC_CRC32:
    case TSI_CODEC_ADLER32:
    case TSI_CODEC_FLETCHER32:
    case TSI_CODEC_ZSTD:
    case TSI_CODEC_BLOSC:
    case TSI_CODEC_LZ4:
    case TSI_CODEC_GZIP:
    case TSI_CODEC_ZLIB:
    case TSI_CODEC_BZ2:
    case TSI_CODEC_LZMA:
        return true;
    default:
        return false;
    }
}

// Whether all codecs from `first` on accept any number of bytes.
static bool
take_any_size(const struct tsi_codecs *codecs, int first)
{
    for (int i = first; i < codecs->count; i++) {
        const enum tsi_codec_kind kind = codecs->codec[i].kind;
        if (!confirms_size(kind) && kind != TSI_CODEC_SWAP && kind != TSI_CODEC_SHUFFLE &&
            kind != TSI_CODEC_LZF) {
            return false;
        }
    }
    return true;
}

// Relaxes the sizes from `bytes[first]` on.
static void
widen(struct tsi_codecs *codecs, int first)
{
    const size_t bytes = tsi_irregular_bytes_max(codecs);
    for (int i = first; i <= codecs->count; i++) {
        codecs->bytes[i] = bytes;
    }
    codecs->exact_count = first - 1;
    codecs->room_bytes = (bytes + 63) / 64 * 64;
    codecs->spare_bytes = (size_t)(codecs->count < 2 ? codecs->count : 2) * codecs->room_bytes;
}

static tess_status
decode(const struct tsi_codecs *codecs, struct tsi_span *chunk, unsigned char **memory,
       struct tsi_error *error)
{
    *memory = tsi_alloc(codecs->spare_bytes + 1);
    return *memory != NULL ? tsi_codecs_decode(codecs, chunk, *memory, NULL, error)
                           : tsi_error_set(error, TESS_ENOMEM, "no memory to decode it");
}

tess_status
tsi_irregular_decode(const struct tsi_codecs *codecs, struct tsi_span *chunk,
                     unsigned char **memory, struct tsi_error *error)
{
    struct tsi_codecs wide = *codecs;
    if (take_any_size(codecs, codecs->exact_count)) {
        widen(&wide, codecs->exact_count + 1);
    }
    return decode(&wide, chunk, memory, error);
}

tess_status
tsi_irregular_decode_labelled(const struct tsi_codecs *codecs, struct tsi_span *chunk,
                              unsigned char **memory, struct tsi_error *error)
{
    const int last = codecs->count - 1;
    const enum tsi_codec_kind kind = last >= 0 ? codecs->codec[last].kind : TSI_CODEC_COUNT;
    if (kind == TSI_CODEC_GZIP || kind == TSI_CODEC_ZLIB || kind == TSI_CODEC_ZSTD) {
        struct tsi_codecs rest = *codecs;
        struct tsi_span decoded = *chunk;
        rest.count = last;
        if (decode(&rest, &decoded, memory, nullptr) == TESS_OK) {
            *chunk = decoded;
            return TESS_OK;
        }
        tsi_free(*memory);
    }
    return tsi_irregular_decode(codecs, chunk, memory, error);
}

// Without a confirmation, the size is the only sign of damage. An uncompressed chunk may be padded,
// but a few excess bytes rather mean that the index wrongly marks a compressor as skipped.
static bool
is_plausible(const struct tsi_codecs *codecs, size_t bytes, size_t used_bytes)
{
    bool is_confirmed = false;
    for (int i = 0; i < codecs->count; i++) {
        is_confirmed |= confirms_size(codecs->codec[i].kind);
    }
    if (is_confirmed) {
        return bytes >= used_bytes;
    }
    const bool is_padded = codecs->exact_count == codecs->count && bytes > codecs->room_bytes;
    return is_padded || bytes == used_bytes || bytes == codecs->bytes[0];
}

tess_status
tsi_irregular_decode_hdf5(const struct tsi_codecs *codecs, size_t used_bytes,
                          struct tsi_span *chunk, unsigned char **memory, struct tsi_error *error)
{
    struct tsi_codecs wide = *codecs;
    if (take_any_size(codecs, 0)) {
        widen(&wide, 0);
    }
    const tess_status status = decode(&wide, chunk, memory, error);
    if (status == TESS_OK && !is_plausible(codecs, chunk->bytes, used_bytes)) {
        return tsi_error_set(error, TESS_EFORMAT, "damaged: it has %zu bytes instead of %zu",
                             chunk->bytes, codecs->bytes[0]);
    }
    return status;
}
