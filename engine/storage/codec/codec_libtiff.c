// SPDX-License-Identifier: Apache-2.0
//
// libtiff decodes a buffer only for an open file, so the codec carries the header of one. Like the
// chunk, that header is untrusted.

#include <string.h>

#include "engine/base/memory.h"
#include "engine/storage/codec/codec_step.h"
#include "engine/storage/codec/libtiff.h"

#define TABLE_BYTES_MAX ((size_t)4 << 20)

struct decoder {
    struct tsi_libtiff_file file;
    char header[];
};

// Opening a header takes about half as long as decoding a strip of the usual 8 KiB.
static struct tsi_library_spares decoders;

static unsigned
parse_digit(unsigned char digit)
{
    return (unsigned)(digit <= '9' ? digit - '0' : digit - 'a' + 10);
}

static tess_status
read_header(void *source, uint64_t offset, size_t bytes, void *out, struct tsi_error *)
{
    const unsigned char *digits = (const unsigned char *)source + 2 * offset;
    for (size_t i = 0; i < bytes; i++) {
        ((unsigned char *)out)[i] =
            (unsigned char)(parse_digit(digits[2 * i]) << 4 | parse_digit(digits[2 * i + 1]));
    }
    return TESS_OK;
}

static bool
decode_strip(struct tsi_libtiff_file *file, bool is_short, struct tsi_codec_step *step)
{
    const uint32_t rows = tsi_libtiff_u32(file->tiff, TIFFTAG_ROWSPERSTRIP, 0);
    const uint32_t height = tsi_libtiff_u32(file->tiff, TIFFTAG_IMAGELENGTH, 0);
    if (tsi_libtiff_compression(file->tiff) == NULL || tsi_libtiff.TIFFIsTiled(file->tiff) != 0 ||
        rows > height || height - rows >= rows) {
        return false;
    }
    const uint16_t compression = tsi_libtiff_u16(file->tiff, TIFFTAG_COMPRESSION, 0);
    if (compression == COMPRESSION_JPEG) {
        tsi_libtiff.TIFFSetField(file->tiff, TIFFTAG_JPEGCOLORMODE, JPEGCOLORMODE_RGB);
    }
    const uint64_t bytes =
        tsi_libtiff.TIFFVStripSize64(file->tiff, is_short ? height - rows : rows);
    if (bytes == 0 || bytes > step->room_bytes) {
        return false;
    }
    // Some decoders skip pixels, and most only warn of damage. That of LZW warns of an old dialect.
    memset(step->out, 0, bytes);
    step->result.bytes = bytes;
    file->complaint.status = TESS_OK;
    return tsi_libtiff.TIFFReadFromUserBuffer(file->tiff, is_short, (void *)step->in.data,
                                              (tmsize_t)step->in.bytes, step->out,
                                              (tmsize_t)bytes) == 1 &&
           (file->complaint.status == TESS_OK || compression == COMPRESSION_LZW);
}

static void
close_decoder(struct decoder *decoder)
{
    if (decoder != NULL) {
        tsi_libtiff_close(&decoder->file);
        tsi_free(decoder);
    }
}

// Replaces `*decoder`, which may be NULL, unless it has the header of the step.
static tess_status
prepare_decoder(struct decoder **decoder, const struct tsi_codec_step *step)
{
    const char *header = step->codec->header;
    if (*decoder != NULL && strcmp((*decoder)->header, header) == 0) {
        return TESS_OK;
    }
    close_decoder(*decoder);
    const size_t length = strlen(header);
    *decoder = tsi_alloc(sizeof **decoder + length + 1);
    if (*decoder == NULL) {
        return TESS_ENOMEM;
    }
    memcpy((*decoder)->header, header, length + 1);
    (*decoder)->file =
        (struct tsi_libtiff_file){read_header, (*decoder)->header, .bytes = length / 2};
    return tsi_libtiff_open(&(*decoder)->file, TABLE_BYTES_MAX + 2 * step->room_bytes, step->error);
}

// Other decoders hold buffers of the size of a chunk.
static bool
is_small(TIFF *tiff)
{
    const uint16_t compression = tsi_libtiff_u16(tiff, TIFFTAG_COMPRESSION, 0);
    return compression == COMPRESSION_LZW || compression == COMPRESSION_PACKBITS;
}

static tess_status
decode_as(struct tsi_codec_step *step, bool is_short)
{
    // A decoder of LZW stays with the dialect that it saw first, and the old one starts with 0.
    const bool may_share = step->in.data[0] != 0;
    struct decoder *decoder = may_share ? tsi_library_take(&decoders) : NULL;
    tess_status status = prepare_decoder(&decoder, step);
    if (status == TESS_OK && !decode_strip(&decoder->file, is_short, step)) {
        status = TESS_EFORMAT;
    }
    if (status != TESS_OK || !may_share || !is_small(decoder->file.tiff) ||
        !tsi_library_give(&decoders, decoder)) {
        close_decoder(decoder);
    }
    return status;
}

tess_status
tsi_codec_libtiff(struct tsi_codec_step *step)
{
    if (step->encodes || step->in.bytes == 0) {
        return TESS_EFORMAT;
    }
    const tess_status status = decode_as(step, false);
    return status == TESS_EFORMAT ? decode_as(step, true) : status;
}
