// SPDX-License-Identifier: Apache-2.0
//
// Codecs: the steps between the elements of a chunk and its stored bytes. What each step may make
// is bounded by the size of the chunk alone, so no stored byte decides how much memory is taken.

#ifndef TSI_STORAGE_CODEC_CODEC_H
#define TSI_STORAGE_CODEC_CODEC_H

#include <stddef.h>
#include <stdint.h>

#include "engine/base/error.h"
#include "tessera/dtype.h"

#define TSI_CODECS_MAX 12

// Bytes of a chunk, decoded or at any step: several of the libraries count in 32 bits.
#define TSI_CODEC_BYTES_MAX ((size_t)INT32_MAX)

// What the libraries of deflate and LZ4 allocate at most to compress a chunk.
#define TSI_CODEC_ENCODER_BYTES ((uint64_t)1 << 20)

// A piece cannot refer to earlier ones, so smaller pieces would compress noticeably worse.
#define TSI_CODEC_PIECE_BYTES_MIN ((size_t)256 << 10)

// The numbers travel in programs: rows are appended, never moved.
enum tsi_codec_kind {
    TSI_CODEC_SWAP,     // the bytes of each `width`
    TSI_CODEC_SHUFFLE,  // first bytes of all elements of `width`, then second ones, …
    TSI_CODEC_SKIP,     // `width` bytes of a header stand before; is only decoded
    TSI_CODEC_PACKBITS, // numcodecs': a count of unused bits, then highest bits first
    TSI_CODEC_CAST,     // `plain` to `coded`, as the next three
    TSI_CODEC_DELTA,
    TSI_CODEC_SCALE,    // round((x − offset)·scale)
    TSI_CODEC_QUANTIZE, // round(x·scale) / scale
    TSI_CODEC_BITROUND, // to `level` bits of the mantissa
    TSI_CODEC_CRC32C,   // checksums stand behind, or before if `variant` is 1
    TSI_CODEC_CRC32,
    TSI_CODEC_ADLER32,
    TSI_CODEC_FLETCHER32,
    TSI_CODEC_ZSTD,  // `variant` 1: with a checksum
    TSI_CODEC_BLOSC, // `variant`: of tsi_codec_blosc_names; `shuffle`, `width`, `block_bytes`
    TSI_CODEC_LZ4,
    TSI_CODEC_GZIP,
    TSI_CODEC_ZLIB, // `block_bytes`: if set, idle threads compress pieces of at least this size
    TSI_CODEC_BZ2,
    TSI_CODEC_LZMA,
    TSI_CODEC_LZF, // of h5py; is only decoded
    // The next five are only decoded. In the first three, a row has `block_bytes`.
    TSI_CODEC_ROW_DELTA,  // each integer of `width` bytes minus the one `level` places before it
    TSI_CODEC_ROW_PLANES, // a shuffle of each row, with the most significant bytes first
    TSI_CODEC_ROW_BITS,   // integers of `width` bytes in `level` bits; rows start at whole bytes
    // A chunk that leaves the array needs only `width` bytes, which decode to `block_bytes`.
    TSI_CODEC_SHORT,
    TSI_CODEC_LIBTIFF, // `header`; a chunk grows by a factor of at most `level`
    TSI_CODEC_COUNT,
};

#define TSI_CODEC_BLOSC_COUNT 6
extern const char *const tsi_codec_blosc_names[TSI_CODEC_BLOSC_COUNT];

struct tsi_codec {
    enum tsi_codec_kind kind;
    int level;
    int variant;
    int shuffle;
    int width;
    int block_bytes;
    tess_dtype plain;
    tess_dtype coded;
    double scale;
    double offset;
    // A TIFF file without pixels, in hexadecimal. Its first strip describes a chunk, and its second
    // one, if any, a short chunk. The codec does not own it.
    const char *header;
};

// In the order of encoding.
struct tsi_codecs {
    int count;
    struct tsi_codec codec[TSI_CODECS_MAX];
    // Set by tsi_codecs_measure().
    size_t bytes[TSI_CODECS_MAX + 1]; // at most, before codec i
    int exact_count;                  // codecs before the first whose result has no fixed size
    size_t room_bytes;                // the greatest of `bytes`, as a multiple of 64
    size_t spare_bytes;               // for what is between the steps
};

// Fails with TESS_ELIMIT if there are too many.
tess_status tsi_codecs_add(struct tsi_codecs *codecs, struct tsi_codec codec,
                           struct tsi_error *error);

// Adds the step that makes elements of `dtype` big-endian, if they have several bytes.
tess_status tsi_codecs_add_swap(struct tsi_codecs *codecs, tess_dtype dtype,
                                struct tsi_error *error);

// Checks the codecs, which may be anything, for chunks of `bytes`. Fails with TESS_EFORMAT and
// TESS_ELIMIT.
tess_status tsi_codecs_measure(struct tsi_codecs *codecs, uint64_t bytes, struct tsi_error *error);

bool tsi_codecs_are_equal(const struct tsi_codecs *first, const struct tsi_codecs *second);

// A digest of all that tsi_codecs_are_equal() compares.
uint64_t tsi_codecs_digest(const struct tsi_codecs *codecs);

// Whether a codec is a compressor, rather than a filter or a checksum.
bool tsi_codec_compresses(const struct tsi_codec *codec);

// What the libraries take for themselves while they work on a chunk.
uint64_t tsi_codecs_library_bytes(const struct tsi_codecs *codecs, bool encodes);

struct tsi_span {
    const unsigned char *data;
    size_t bytes;
};

// Decodes `*chunk`, which may be any bytes, and leaves the result there: it lies in `out` if that
// is not NULL, else in `spare` or where it was. `spare` has `spare_bytes`. Fails with TESS_EFORMAT,
// TESS_ENOMEM and as tsi_library_load().
tess_status tsi_codecs_decode(const struct tsi_codecs *codecs, struct tsi_span *chunk,
                              unsigned char *spare, unsigned char *out, struct tsi_error *error);

// The same if only the first `needed_bytes` of the result are used. Only this accepts a short
// chunk.
tess_status tsi_codecs_decode_start(const struct tsi_codecs *codecs, struct tsi_span *chunk,
                                    size_t needed_bytes, unsigned char *spare, unsigned char *out,
                                    struct tsi_error *error);

// Encodes `*chunk` into `out`, which must have room for the largest encoded chunk. If `out` is
// NULL, the result lies in `spare` or where the chunk was. Each codec that does not write to `out`
// needs `room_bytes` of `spare`, up to its `spare_bytes`.
tess_status tsi_codecs_encode(const struct tsi_codecs *codecs, struct tsi_span *chunk,
                              unsigned char *spare, unsigned char *out, struct tsi_error *error);

// Continues `*sum`, zlib's CRC-32, which begins as 0. Fails as tsi_library_load().
tess_status tsi_codec_crc32(struct tsi_span span, uint32_t *sum, struct tsi_error *error);

uint32_t tsi_codec_crc32c(struct tsi_span span);

#endif
