// SPDX-License-Identifier: Apache-2.0
//
// One step of a chain of codecs, in either direction.

#ifndef TSI_STORAGE_CODEC_CODEC_STEP_H
#define TSI_STORAGE_CODEC_CODEC_STEP_H

#include "engine/storage/codec/codec.h"

struct tsi_codec_step {
    const struct tsi_codec *codec;
    bool encodes;
    struct tsi_span in; // not aligned
    unsigned char *out;
    size_t room_bytes;
    // Begins as all of `out`. A step may make it less, or a part of `in`.
    struct tsi_span result;
    struct tsi_error *error;
    size_t needed_bytes; // of the decoded chunk
};

// Each returns TESS_EFORMAT for bytes that it cannot take, and TESS_ENOMEM, without a message.
typedef tess_status tsi_codec_run(struct tsi_codec_step *step);

// Of codec_filter.c. Those after the first two get exactly the bytes that were measured.
tsi_codec_run tsi_codec_swap, tsi_codec_shuffle, tsi_codec_skip, tsi_codec_packbits,
    tsi_codec_convert, tsi_codec_bitround, tsi_codec_row_planes;

// Whether tsi_codec_shuffle() decodes elements of `width` bytes with vector instructions.
bool tsi_codec_shuffle_is_fast(size_t width);

// Of codec_rows.c. The first two get exactly the bytes that were measured.
tsi_codec_run tsi_codec_row_delta, tsi_codec_row_bits, tsi_codec_short;

// Of codec_libtiff.c, for tsi_codec_compress().
tsi_codec_run tsi_codec_libtiff;

// Of codec_checksum.c.
tsi_codec_run tsi_codec_checksum;

// Of codec_compress.c.
tsi_codec_run tsi_codec_compress;

// Of codec_zstd.c, for tsi_codec_compress().
tsi_codec_run tsi_codec_zstd;

#endif
