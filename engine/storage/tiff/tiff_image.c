// SPDX-License-Identifier: Apache-2.0
//
// Everything that would make a task fail, apart from damaged compressed bytes, is refused here, so
// that a caller can still choose another reader.

#include "engine/storage/tiff/tiff_image.h"

#include <inttypes.h>

#include "engine/base/check.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"

// Uncompressed strips are split into chunks of at most this size, unless a row is larger.
#define PIECE_BYTES ((uint64_t)1 << 20)

static tess_dtype
find_dtype(uint16_t format, uint16_t bits)
{
    static const tess_dtype dtypes[][5] = {
        [SAMPLEFORMAT_UINT] = {TESS_U8, TESS_U16, TESS_U32, TESS_U64},
        [SAMPLEFORMAT_INT] = {TESS_I8, TESS_I16, TESS_I32, TESS_I64},
        [SAMPLEFORMAT_IEEEFP] = {[1] = TESS_F16, TESS_F32, TESS_F64},
        [SAMPLEFORMAT_COMPLEXINT] = {[2] = TESS_C64, TESS_C128},
        [SAMPLEFORMAT_COMPLEXIEEEFP] = {[3] = TESS_C64, TESS_C128},
    };
    if (format == SAMPLEFORMAT_UINT && bits < 32 && bits % 8 != 0) {
        return bits == 1 ? TESS_BOOL : bits < 8 ? TESS_U8 : bits < 16 ? TESS_U16 : TESS_U32;
    }
    for (int i = 0; i < 5 && format <= SAMPLEFORMAT_COMPLEXIEEEFP; i++) {
        if (bits == 8 << i) {
            return dtypes[format][i];
        }
    }
    return TESS_NONE;
}

// A failure is left for tsi_libtiff_check().
static uint64_t
read_integer(struct tsi_libtiff_file *file, uint64_t offset, size_t bytes)
{
    uint64_t value = 0;
    if (file->failure.status == TESS_OK) {
        file->failure.status = file->read(file->source, offset, bytes, &value, &file->failure);
    }
    return tsi_libtiff.TIFFIsBigEndian(file->tiff) != 0
               ? __builtin_bswap64(value) >> (64 - 8 * bytes)
               : value;
}

// libtiff hides this tag unless its own decoder would apply it, but other writers use it anyway.
static uint16_t
read_predictor(struct tsi_libtiff_file *file, const struct tsi_libtiff_compression *compression)
{
    if (compression->has_predictor && tsi_libtiff.TIFFIsCODECConfigured(compression->number) != 0) {
        return tsi_libtiff_u16(file->tiff, TIFFTAG_PREDICTOR, PREDICTOR_NONE);
    }
    const size_t word_bytes = tsi_libtiff.TIFFIsBigTIFF(file->tiff) != 0 ? 8 : 4;
    const size_t count_bytes = word_bytes == 8 ? 8 : 2;
    const uint64_t start = tsi_libtiff.TIFFCurrentDirOffset(file->tiff);
    const uint16_t count = (uint16_t)read_integer(file, start, count_bytes);
    for (uint64_t i = 0; i < count; i++) {
        const uint64_t field = start + count_bytes + i * (4 + 2 * word_bytes);
        if (read_integer(file, field, 2) == TIFFTAG_PREDICTOR) {
            return (uint16_t)read_integer(file, field + 4 + word_bytes, 2);
        }
    }
    return PREDICTOR_NONE;
}

static bool
has_known_predictor(const struct tsi_tiff_image *image)
{
    const bool applies = image->predictor == PREDICTOR_HORIZONTAL
                             ? image->bits % 8 == 0 && image->sample_format <= SAMPLEFORMAT_IEEEFP
                             : image->predictor == PREDICTOR_FLOATINGPOINT &&
                                   image->sample_format == SAMPLEFORMAT_IEEEFP;
    return image->predictor == PREDICTOR_NONE || (applies && image->compression->has_predictor);
}

// Returns NULL if the image has no such feature.
static const char *
find_unsupported(TIFF *tiff, const struct tsi_tiff_image *image)
{
    const bool is_jpeg = image->compression->number == COMPRESSION_JPEG;
    uint16_t across = 2;
    uint16_t down = 2;
    tsi_libtiff.TIFFGetField(tiff, TIFFTAG_YCBCRSUBSAMPLING, &across, &down);
    if (image->photometric == PHOTOMETRIC_YCBCR &&
        (is_jpeg ? image->samples != 3 : across != 1 || down != 1)) {
        return "subsampled or planar YCbCr";
    }
    if (is_jpeg && image->bits != 8) {
        return "JPEG of other than 8 bits";
    }
    if (image->compression->number == COMPRESSION_LERC && image->bits > 8 &&
        tsi_libtiff.TIFFIsBigEndian(tiff) != 0) {
        return "big-endian LERC";
    }
    if (image->compression->number == COMPRESSION_LERC && image->samples > 1 &&
        image->sample_format == SAMPLEFORMAT_IEEEFP) {
        return "interleaved floats in LERC"; // libtiff 4.5 loses their NaNs
    }
    if (tsi_libtiff_u32(tiff, TIFFTAG_IMAGEDEPTH, 1) != 1 ||
        tsi_libtiff_u32(tiff, TIFFTAG_TILEDEPTH, 1) != 1) {
        return "a depth";
    }
    return has_known_predictor(image) ? NULL : "this predictor for its compression and dtype";
}

static uint32_t
choose_chunk_rows(const struct tsi_tiff_image *image)
{
    uint32_t rows = (uint32_t)(PIECE_BYTES / image->row_bytes);
    rows = rows > 0 ? rows : 1;
    if (image->is_tiled || image->compression->number != COMPRESSION_NONE ||
        image->segment_rows <= rows) {
        return image->segment_rows;
    }
    while (rows > 1 && image->segment_rows < image->height && image->segment_rows % rows != 0) {
        rows--;
    }
    return rows;
}

static tess_status
read_segments(TIFF *tiff, struct tsi_tiff_image *image, struct tsi_error *error)
{
    const uint32_t strip_rows = tsi_libtiff_u32(tiff, TIFFTAG_ROWSPERSTRIP, UINT32_MAX);
    image->is_tiled = tsi_libtiff.TIFFIsTiled(tiff) != 0;
    image->segment_width =
        image->is_tiled ? tsi_libtiff_u32(tiff, TIFFTAG_TILEWIDTH, 0) : image->width;
    image->segment_rows = image->is_tiled ? tsi_libtiff_u32(tiff, TIFFTAG_TILELENGTH, 0)
                                          : (uint32_t)tsi_number_smaller(strip_rows, image->height);
    const uint64_t row_samples = (uint64_t)image->segment_width * image->samples;
    image->row_bytes = (row_samples * image->bits + 7) / 8;
    // A single strip may be padded to its nominal height, and our codecs need room for all of it.
    if (!image->is_tiled && strip_rows > image->height &&
        image->compression->number != COMPRESSION_NONE &&
        (strip_rows / 2 < image->height ||
         tsi_saturate_multiply(strip_rows, image->row_bytes) <= PIECE_BYTES) &&
        image->compression->kind != TSI_CODEC_LIBTIFF) {
        image->segment_rows = strip_rows;
    }
    if (image->width == 0 || image->height == 0 || image->row_bytes == 0 ||
        image->segment_rows == 0) {
        return tsi_error_set(error, TESS_EFORMAT, "damaged: the image or its tiles are empty");
    }
    image->chunk_rows = choose_chunk_rows(image);
    TSI_CHECK(image->chunk_rows > 0);
    image->short_rows = image->height % image->chunk_rows;
    return tsi_saturate_multiply(row_samples * tess_dtype_bytes(image->dtype), image->chunk_rows) <=
                   TSI_CODEC_BYTES_MAX
               ? TESS_OK
               : tsi_error_set(error, TESS_ELIMIT, "a tile or strip must be smaller than 2 GiB");
}

tess_status
tsi_tiff_image_read(struct tsi_libtiff_file *file, struct tsi_tiff_image *image,
                    struct tsi_error *error)
{
    TIFF *tiff = file->tiff;
    const uint16_t bands = tsi_libtiff_u16(tiff, TIFFTAG_SAMPLESPERPIXEL, 1);
    const bool is_planar = tsi_libtiff_u16(tiff, TIFFTAG_PLANARCONFIG, 0) == PLANARCONFIG_SEPARATE;
    *image = (struct tsi_tiff_image){
        .compression = tsi_libtiff_compression(tiff),
        .width = tsi_libtiff_u32(tiff, TIFFTAG_IMAGEWIDTH, 0),
        .height = tsi_libtiff_u32(tiff, TIFFTAG_IMAGELENGTH, 0),
        .planes = is_planar ? bands : 1,
        .samples = is_planar ? 1 : bands,
        .bits = tsi_libtiff_u16(tiff, TIFFTAG_BITSPERSAMPLE, 1),
        .sample_format = tsi_libtiff_u16(tiff, TIFFTAG_SAMPLEFORMAT, SAMPLEFORMAT_UINT),
        .photometric = tsi_libtiff_u16(tiff, TIFFTAG_PHOTOMETRIC, PHOTOMETRIC_MINISBLACK),
    };
    // The specification lets a reader take samples of an undefined format for unsigned integers.
    if (image->sample_format == SAMPLEFORMAT_VOID) {
        image->sample_format = SAMPLEFORMAT_UINT;
    }
    if (image->compression == NULL) {
        return tsi_error_unsupported(error, TESS_EFORMAT,
                                     "TIFF compression %d with fill order %d is not supported",
                                     tsi_libtiff_u16(tiff, TIFFTAG_COMPRESSION, COMPRESSION_NONE),
                                     tsi_libtiff_u16(tiff, TIFFTAG_FILLORDER, FILLORDER_MSB2LSB));
    }
    image->dtype = find_dtype(image->sample_format, image->bits);
    if (image->dtype == TESS_NONE) {
        return tsi_error_unsupported(error, TESS_EDTYPE,
                                     "TIFF samples of %d bits in format %d are not supported",
                                     image->bits, image->sample_format);
    }
    image->predictor = read_predictor(file, image->compression);
    const char *feature = find_unsupported(tiff, image);
    if (feature != NULL) {
        return tsi_error_unsupported(error, TESS_EFORMAT, "a TIFF image with %s is not supported",
                                     feature);
    }
    return read_segments(tiff, image, error);
}

// A sparse segment has neither an offset nor bytes.
static tess_status
locate_segment(struct tsi_libtiff_file *file, uint32_t segment, struct tsi_layout_extent *extent,
               struct tsi_error *error)
{
    int failures[2] = {0};
    // libtiff pads a list that is too short with zeros, and only warns.
    file->complaint.status = TESS_OK;
    extent->offset = tsi_libtiff.TIFFGetStrileOffsetWithErr(file->tiff, segment, &failures[0]);
    extent->bytes = tsi_libtiff.TIFFGetStrileByteCountWithErr(file->tiff, segment, &failures[1]);
    const tess_status status = tsi_libtiff_check(
        file, failures[0] == 0 && failures[1] == 0 && file->complaint.status == TESS_OK, error);
    if (status == TESS_OK && ((extent->offset == 0) != (extent->bytes == 0) ||
                              tsi_saturate_add(extent->offset, extent->bytes) > file->bytes)) {
        return tsi_error_set(error, TESS_EFORMAT,
                             "damaged or truncated: it has %" PRIu64 " bytes at %" PRIu64
                             " in a file of %" PRIu64,
                             extent->bytes, extent->offset, file->bytes);
    }
    return status;
}

// Adds the chunk that starts at row `y` of the image, and lies in the segment at `extent`.
static tess_status
add_chunk(const struct tsi_tiff_image *image, struct tsi_layout_extent extent, int64_t y,
          int64_t chunk, struct tsi_entry *entry, struct tsi_error *error)
{
    if (extent.bytes == 0) {
        return entry->told.fill_value != NULL ||
                       json_object_get(entry->attributes, "gdal_nodata") == NULL
                   ? TESS_OK
                   : tsi_error_unsupported(
                         error, TESS_EFORMAT,
                         "it is sparse, and the dtype cannot hold the nodata value");
    }
    if (image->compression->number == COMPRESSION_NONE) {
        const bool is_padded =
            image->is_tiled && extent.bytes >= image->chunk_rows * image->row_bytes;
        const bool is_short = !is_padded && y + image->chunk_rows > image->height;
        const uint64_t skipped = (uint64_t)(y % image->segment_rows) * image->row_bytes;
        const uint64_t bytes =
            (is_short ? image->short_rows : image->chunk_rows) * image->row_bytes;
        if (skipped + bytes > extent.bytes) {
            return tsi_error_set(error, TESS_EFORMAT, "damaged: it has only %" PRIu64 " bytes",
                                 extent.bytes);
        }
        extent = (struct tsi_layout_extent){extent.offset + skipped, bytes};
    }
    if (extent.bytes > entry->layout.codecs.bytes[entry->layout.codecs.count]) {
        return tsi_error_set(error, TESS_EFORMAT,
                             "its %" PRIu64 " bytes are too many for its pixels", extent.bytes);
    }
    return tsi_chunk_table_add_range(&entry->table, chunk, 0, (int64_t)extent.offset,
                                     (int64_t)extent.bytes, error);
}

tess_status
tsi_tiff_image_add_chunks(struct tsi_libtiff_file *file, const struct tsi_tiff_image *image,
                          int64_t page, struct tsi_entry *entry, struct tsi_error *error)
{
    const int64_t across = (image->width - 1) / image->segment_width + 1;
    const int64_t down = (image->height - 1) / image->chunk_rows + 1;
    const int64_t segments_down = (image->height - 1) / image->segment_rows + 1;
    const int64_t count = image->planes * down * across;
    for (int64_t i = 0; i < count; i++) {
        const int64_t plane = i / across / down;
        const int64_t y = i / across % down * image->chunk_rows;
        const int64_t segment =
            (plane * segments_down + y / image->segment_rows) * across + i % across;
        struct tsi_layout_extent extent;
        tess_status status = locate_segment(file, (uint32_t)segment, &extent, error);
        status = status == TESS_OK ? add_chunk(image, extent, y, page * count + i, entry, error)
                                   : status;
        if (status != TESS_OK) {
            tsi_error_prefix(error, "%s %" PRId64 " of page %" PRId64,
                             image->is_tiled ? "tile" : "strip", segment, page);
            return status;
        }
    }
    return TESS_OK;
}
