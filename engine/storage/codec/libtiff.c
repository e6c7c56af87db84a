// SPDX-License-Identifier: Apache-2.0
//
// The arguments of TIFFGetField() depend on how a tag was registered, and GDAL may have registered
// tags in this process. Lists are therefore read as their field describes them.

#include "engine/storage/codec/libtiff.h"

#include <stdio.h>
#include <string.h>

struct tsi_libtiff tsi_libtiff;

static struct tsi_library library = {.files = "libtiff.so.6\0",
                                     .symbols = TSI_LIBTIFF_SYMBOLS(TSI_LIBRARY_NAME),
                                     .table = &tsi_libtiff};

static tmsize_t
read_next(thandle_t handle, void *out, tmsize_t bytes)
{
    struct tsi_libtiff_file *file = handle;
    if (file->failure.status != TESS_OK) {
        return 0;
    }
    if (file->position > file->bytes || (uint64_t)bytes > file->bytes - file->position) {
        tsi_error_set(&file->failure, TESS_EFORMAT,
                      "it is truncated: its TIFF metadata lies beyond its end");
        return 0;
    }
    file->failure.status =
        file->read(file->source, file->position, (size_t)bytes, out, &file->failure);
    file->position += (uint64_t)bytes;
    return file->failure.status == TESS_OK ? bytes : 0;
}

static tmsize_t
write_nothing(thandle_t, void *, tmsize_t)
{
    return 0;
}

static toff_t
seek(thandle_t handle, toff_t offset, int whence)
{
    struct tsi_libtiff_file *file = handle;
    file->position = offset + (whence == SEEK_CUR   ? file->position
                               : whence == SEEK_END ? file->bytes
                                                    : 0);
    return file->position;
}

static int
close_nothing(thandle_t)
{
    return 0;
}

static toff_t
get_size(thandle_t handle)
{
    return ((const struct tsi_libtiff_file *)handle)->bytes;
}

TESS_PRINTF(4, 0)
static int
note_complaint(TIFF *, void *user, const char *, const char *format, va_list arguments)
{
    struct tsi_error *complaint = user;
    complaint->status = TESS_EFORMAT;
    vsnprintf(complaint->text, sizeof complaint->text, format, arguments);
    return 1;
}

tess_status
tsi_libtiff_open(struct tsi_libtiff_file *file, size_t limit_bytes, struct tsi_error *error)
{
    const tess_status status = tsi_library_load(&library, error);
    if (status != TESS_OK) {
        return status;
    }
    TIFFOpenOptions *options = tsi_libtiff.TIFFOpenOptionsAlloc();
    if (options == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory for libtiff");
    }
    tsi_libtiff.TIFFOpenOptionsSetMaxSingleMemAlloc(options, (tmsize_t)limit_bytes);
    tsi_libtiff.TIFFOpenOptionsSetErrorHandlerExtR(options, note_complaint, &file->complaint);
    tsi_libtiff.TIFFOpenOptionsSetWarningHandlerExtR(options, note_complaint, &file->complaint);
    // The mode means: do not map the file, do not chop strips, and read their offsets on first use.
    file->tiff = tsi_libtiff.TIFFClientOpenExt("TIFF", "rmcD", file, read_next, write_nothing, seek,
                                               close_nothing, get_size, NULL, NULL, options);
    tsi_libtiff.TIFFOpenOptionsFree(options);
    return tsi_libtiff_check(file, file->tiff != NULL, error);
}

void
tsi_libtiff_close(struct tsi_libtiff_file *file)
{
    if (file->tiff != NULL) {
        tsi_libtiff.TIFFClose(file->tiff);
        file->tiff = NULL;
    }
}

tess_status
tsi_libtiff_check(const struct tsi_libtiff_file *file, bool has_succeeded, struct tsi_error *error)
{
    if (file->failure.status != TESS_OK) {
        return tsi_error_copy(error, &file->failure);
    }
    return has_succeeded ? TESS_OK
                         : tsi_error_set(error, TESS_EFORMAT, "libtiff cannot read it: %s",
                                         file->complaint.text);
}

uint16_t
tsi_libtiff_u16(TIFF *tiff, uint32_t tag, uint16_t absent)
{
    uint16_t value = 0;
    return tsi_libtiff.TIFFGetField(tiff, tag, &value) == 1 ? value : absent;
}

uint32_t
tsi_libtiff_u32(TIFF *tiff, uint32_t tag, uint32_t absent)
{
    uint32_t value = 0;
    return tsi_libtiff.TIFFGetField(tiff, tag, &value) == 1 ? value : absent;
}

uint32_t
tsi_libtiff_list(TIFF *tiff, uint32_t tag, TIFFDataType type, const void **values)
{
    const TIFFField *field = tsi_libtiff.TIFFFindField(tiff, tag, TIFF_ANY);
    uint32_t count = 0;
    uint16_t short_count = 0;
    *values = NULL;
    if (field == NULL || tsi_libtiff.TIFFFieldDataType(field) != type) {
        return 0;
    }
    if (tsi_libtiff.TIFFFieldPassCount(field) == 0) {
        const bool has_text = type == TIFF_ASCII &&
                              tsi_libtiff.TIFFGetField(tiff, tag, values) == 1 && *values != NULL;
        count = has_text ? (uint32_t)strlen(*values) : 0;
    } else if (tsi_libtiff.TIFFFieldReadCount(field) == TIFF_VARIABLE2) {
        tsi_libtiff.TIFFGetField(tiff, tag, &count, values);
    } else {
        tsi_libtiff.TIFFGetField(tiff, tag, &short_count, values);
        count = short_count;
    }
    return *values != NULL ? count : 0;
}

const struct tsi_libtiff_compression *
tsi_libtiff_compression(TIFF *tiff)
{
    static const struct tsi_libtiff_compression all[] = {
        {"none", COMPRESSION_NONE, .kind = TSI_CODEC_COUNT},
        {"deflate", COMPRESSION_ADOBE_DEFLATE, TSI_CODEC_ZLIB, .has_predictor = true},
        {"deflate", COMPRESSION_DEFLATE, TSI_CODEC_ZLIB, .has_predictor = true},
        {"zstd", COMPRESSION_ZSTD, TSI_CODEC_ZSTD, .has_predictor = true},
        {"lzma", COMPRESSION_LZMA, TSI_CODEC_LZMA, .has_predictor = true},
        {"lzw", COMPRESSION_LZW, TSI_CODEC_LIBTIFF, .growth = 2, .has_predictor = true},
        {"packbits", COMPRESSION_PACKBITS, TSI_CODEC_LIBTIFF, .growth = 2},
        {"jpeg", COMPRESSION_JPEG, TSI_CODEC_LIBTIFF, .growth = 2},
        {"webp", COMPRESSION_WEBP, TSI_CODEC_LIBTIFF, .growth = 2},
        {"lerc", COMPRESSION_LERC, TSI_CODEC_LIBTIFF, .growth = 2},
        {"ccittrle", COMPRESSION_CCITTRLE, TSI_CODEC_LIBTIFF, .growth = 8, .has_bit_order = true},
        {"ccittfax3", COMPRESSION_CCITTFAX3, TSI_CODEC_LIBTIFF, .growth = 8, .has_bit_order = true},
        {"ccittfax4", COMPRESSION_CCITTFAX4, TSI_CODEC_LIBTIFF, .growth = 8, .has_bit_order = true},
    };
    const uint16_t number = tsi_libtiff_u16(tiff, TIFFTAG_COMPRESSION, COMPRESSION_NONE);
    const bool is_reversed = tsi_libtiff_u16(tiff, TIFFTAG_FILLORDER, 0) == FILLORDER_LSB2MSB;
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (all[i].number == number && (!is_reversed || all[i].has_bit_order) &&
            (all[i].kind != TSI_CODEC_LIBTIFF || tsi_libtiff.TIFFIsCODECConfigured(number) != 0)) {
            return &all[i];
        }
    }
    return NULL;
}
