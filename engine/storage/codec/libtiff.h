// SPDX-License-Identifier: Apache-2.0
//
// libtiff, loaded on demand, on bytes that a callback supplies. Its messages go to the handle that
// caused them, so other users of the library in this process are not affected.

#ifndef TSI_STORAGE_CODEC_LIBTIFF_H
#define TSI_STORAGE_CODEC_LIBTIFF_H

#include <tiffio.h>

#include "engine/storage/codec/codec.h"
#include "engine/storage/library.h"

#if TIFFLIB_VERSION < 20221213
#error "libtiff 4.5 or later is needed"
#endif

// clang-format off
#define TSI_LIBTIFF_SYMBOLS(ROW) \
    ROW(TIFFOpenOptionsAlloc) \
    ROW(TIFFOpenOptionsFree) \
    ROW(TIFFOpenOptionsSetMaxSingleMemAlloc) \
    ROW(TIFFOpenOptionsSetErrorHandlerExtR) \
    ROW(TIFFOpenOptionsSetWarningHandlerExtR) \
    ROW(TIFFClientOpenExt) \
    ROW(TIFFClose) \
    ROW(TIFFReadDirectory) \
    ROW(TIFFLastDirectory) \
    ROW(TIFFSetSubDirectory) \
    ROW(TIFFCurrentDirOffset) \
    ROW(TIFFGetField) \
    ROW(TIFFGetFieldDefaulted) \
    ROW(TIFFSetField) \
    ROW(TIFFFindField) \
    ROW(TIFFFieldDataType) \
    ROW(TIFFFieldPassCount) \
    ROW(TIFFFieldReadCount) \
    ROW(TIFFIsTiled) \
    ROW(TIFFIsBigEndian) \
    ROW(TIFFIsBigTIFF) \
    ROW(TIFFIsCODECConfigured) \
    ROW(TIFFGetStrileOffsetWithErr) \
    ROW(TIFFGetStrileByteCountWithErr) \
    ROW(TIFFVStripSize64) \
    ROW(TIFFReadFromUserBuffer)
// clang-format on

// It is filled once tsi_libtiff_open() has succeeded.
extern struct tsi_libtiff {
    TSI_LIBTIFF_SYMBOLS(TSI_LIBRARY_FIELD)
} tsi_libtiff;

// Set the first three fields and zero the rest. It must not move while it is open.
struct tsi_libtiff_file {
    tess_status (*read)(void *source, uint64_t offset, size_t bytes, void *out,
                        struct tsi_error *error);
    void *source;
    uint64_t bytes;
    TIFF *tiff;
    uint64_t position;
    struct tsi_error failure;   // of the first read that failed, which libtiff may pass over
    struct tsi_error complaint; // the last error or warning of libtiff
};

// Opens the file at its first directory. libtiff allocates at most `limit_bytes` at a time. Fails
// as tsi_library_load() and tsi_libtiff_check(). The file must be closed after a failure too.
tess_status tsi_libtiff_open(struct tsi_libtiff_file *file, size_t limit_bytes,
                             struct tsi_error *error);
void tsi_libtiff_close(struct tsi_libtiff_file *file);

// Fails if any read has failed, and otherwise with TESS_EFORMAT unless the last call
// `has_succeeded`.
tess_status tsi_libtiff_check(const struct tsi_libtiff_file *file, bool has_succeeded,
                              struct tsi_error *error);

// Return a tag that libtiff keeps as one integer of this type, or `absent`.
uint16_t tsi_libtiff_u16(TIFF *tiff, uint32_t tag, uint16_t absent);
uint32_t tsi_libtiff_u32(TIFF *tiff, uint32_t tag, uint32_t absent);

// Returns the count of a tag that holds a list or text, or 0 unless it has this type. The values
// last until another directory is read.
uint32_t tsi_libtiff_list(TIFF *tiff, uint32_t tag, TIFFDataType type, const void **values);

struct tsi_libtiff_compression {
    const char *name;
    uint16_t number;
    enum tsi_codec_kind kind; // TSI_CODEC_COUNT if there is nothing to decode
    int growth;               // the `level` of TSI_CODEC_LIBTIFF
    bool has_predictor;
    bool has_bit_order; // its decoder applies FillOrder without writing to its input
};

// Returns the compression of the current directory, or NULL if it is not supported.
const struct tsi_libtiff_compression *tsi_libtiff_compression(TIFF *tiff);

#endif
