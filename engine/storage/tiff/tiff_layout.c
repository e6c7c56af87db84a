// SPDX-License-Identifier: Apache-2.0
//
// The axes and codecs of a TIFF image. libtiff only decompresses, and only where the engine has no
// codec of its own. Predictors and the byte order are separate steps.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/storage/tiff/tiff_image.h"

// A header is a little-endian TIFF file, in which values of over four bytes precede the directory.
struct header {
    struct tsi_text values;
    struct tsi_text fields;
    uint16_t field_count;
    uint32_t end; // of the values
};

static void
put_hex(struct tsi_text *text, const void *data, size_t bytes)
{
    static const char digits[] = "0123456789abcdef";
    for (const unsigned char *byte = data; bytes > 0; bytes--, byte++) {
        tsi_text_append(text, (char[]){digits[*byte >> 4], digits[*byte & 15]}, 2);
    }
}

static void
put_field(struct header *header, uint16_t tag, TIFFDataType type, uint32_t count,
          const void *values)
{
    const size_t bytes = (size_t)count * (type == TIFF_LONG ? 4 : type == TIFF_SHORT ? 2 : 1);
    uint32_t words[] = {tag | (uint32_t)type << 16, count, 0};
    if (bytes == 0) {
        return;
    }
    if (bytes <= sizeof words[2]) {
        memcpy(&words[2], values, bytes);
    } else {
        words[2] = header->end;
        header->end += (uint32_t)bytes;
        put_hex(&header->values, values, bytes);
    }
    put_hex(&header->fields, words, sizeof words);
    header->field_count++;
}

static void
put_number(struct header *header, uint16_t tag, uint32_t value)
{
    put_field(header, tag, TIFF_LONG, 1, &value);
}

static void
copy_list(struct header *header, TIFF *tiff, uint16_t tag, TIFFDataType type)
{
    const void *values = NULL;
    const uint32_t count = tsi_libtiff_list(tiff, tag, type, &values);
    put_field(header, tag, type, count, values);
}

// The tags are in ascending order. The strips need offsets and sizes, but are never read.
static void
put_fields(struct header *header, TIFF *tiff, const struct tsi_tiff_image *image)
{
    const uint32_t strips = image->short_rows > 0 ? 2 : 1;
    const uint16_t ones[] = {1, 1};
    uint16_t subsampling[] = {2, 2};
    put_number(header, TIFFTAG_IMAGEWIDTH, image->segment_width);
    put_number(header, TIFFTAG_IMAGELENGTH, image->chunk_rows + image->short_rows);
    put_number(header, TIFFTAG_BITSPERSAMPLE, image->bits);
    put_number(header, TIFFTAG_COMPRESSION, image->compression->number);
    put_number(header, TIFFTAG_PHOTOMETRIC,
               image->samples > 2 ? image->photometric : PHOTOMETRIC_MINISBLACK);
    put_number(header, TIFFTAG_FILLORDER,
               tsi_libtiff_u16(tiff, TIFFTAG_FILLORDER, FILLORDER_MSB2LSB));
    put_field(header, TIFFTAG_STRIPOFFSETS, TIFF_SHORT, strips, ones);
    put_number(header, TIFFTAG_SAMPLESPERPIXEL, image->samples);
    put_number(header, TIFFTAG_ROWSPERSTRIP, image->chunk_rows);
    put_field(header, TIFFTAG_STRIPBYTECOUNTS, TIFF_SHORT, strips, ones);
    if (image->compression->number == COMPRESSION_CCITTFAX3) {
        put_number(header, TIFFTAG_GROUP3OPTIONS, tsi_libtiff_u32(tiff, TIFFTAG_GROUP3OPTIONS, 0));
    }
    if (image->samples == 2 || image->samples == 4) { // LERC and WebP treat alpha specially
        copy_list(header, tiff, TIFFTAG_EXTRASAMPLES, TIFF_SHORT);
    }
    put_number(header, TIFFTAG_SAMPLEFORMAT, image->sample_format);
    copy_list(header, tiff, TIFFTAG_JPEGTABLES, TIFF_UNDEFINED);
    if (image->photometric == PHOTOMETRIC_YCBCR) {
        tsi_libtiff.TIFFGetFieldDefaulted(tiff, TIFFTAG_YCBCRSUBSAMPLING, &subsampling[0],
                                          &subsampling[1]);
        put_field(header, TIFFTAG_YCBCRSUBSAMPLING, TIFF_SHORT, 2, subsampling);
    }
    copy_list(header, tiff, TIFFTAG_LERC_PARAMETERS, TIFF_LONG);
}

// Returns NULL when memory is out.
static const char *
make_header(TIFF *tiff, const struct tsi_tiff_image *image, struct tsi_arena *arena)
{
    struct header header = {.end = sizeof(TIFFHeaderClassic)};
    put_fields(&header, tiff, image);
    const char *text =
        header.values.failed || header.fields.failed
            ? NULL
            : tsi_arena_printf(arena, "49492a00%08x%s%04x%s00000000", __builtin_bswap32(header.end),
                               tsi_text_chars(&header.values),
                               (unsigned)__builtin_bswap16(header.field_count),
                               tsi_text_chars(&header.fields));
    tsi_text_fini(&header.values);
    tsi_text_fini(&header.fields);
    return text;
}

static void
add_filters(struct tsi_codecs *codecs, const struct tsi_tiff_image *image, bool is_big_endian)
{
    const int width = (int)tess_dtype_bytes(image->dtype);
    const int row_bytes = (int)image->segment_width * image->samples * width;
    struct tsi_codec rows = {TSI_CODEC_ROW_DELTA, image->samples, .width = width,
                             .block_bytes = row_bytes};
    tess_dtype stored = image->dtype;
    if (image->bits % 8 != 0) {
        rows.kind = TSI_CODEC_ROW_BITS;
        rows.level = image->bits;
        tsi_codecs_add(codecs, rows, NULL);
        stored = TESS_U8;
    } else if (image->predictor == PREDICTOR_FLOATINGPOINT) {
        struct tsi_codec planes = rows;
        planes.kind = TSI_CODEC_ROW_PLANES;
        rows.width = 1;
        tsi_codecs_add(codecs, planes, NULL);
        tsi_codecs_add(codecs, rows, NULL);
        stored = TESS_U8;
    } else if (image->predictor == PREDICTOR_HORIZONTAL) {
        tsi_codecs_add(codecs, rows, NULL);
    } else if (image->sample_format == SAMPLEFORMAT_COMPLEXINT) {
        stored = image->dtype == TESS_C64 ? TESS_I16 : TESS_I32;
        const struct tsi_codec cast = {TSI_CODEC_CAST, .plain = tsi_dtype_part(image->dtype),
                                       .coded = stored};
        tsi_codecs_add(codecs, cast, NULL);
    }
    if (is_big_endian) {
        tsi_codecs_add_swap(codecs, stored, NULL);
    }
    if (image->short_rows > 0) {
        const struct tsi_codec last = {TSI_CODEC_SHORT,
                                       .width = (int)(image->short_rows * image->row_bytes),
                                       .block_bytes = (int)image->short_rows * row_bytes};
        tsi_codecs_add(codecs, last, NULL);
    }
}

static void
set_axes(const struct tsi_tiff_image *image, int64_t pages, struct tsi_layout *layout,
         const char **dimensions)
{
    const struct {
        const char *name;
        int64_t size;
        int64_t chunk;
        bool is_optional;
    } axes[] = {
        {"page", pages, 1, true},
        {"band", image->planes, 1, true},
        {"y", image->height, image->chunk_rows, false},
        {"x", image->width, image->segment_width, false},
        {"band", image->samples, image->samples, true},
    };
    for (size_t i = 0; i < sizeof axes / sizeof *axes; i++) {
        if (axes[i].size > 1 || !axes[i].is_optional) {
            const int a = layout->shape.ndim++;
            dimensions[a] = axes[i].name;
            layout->shape.size[a] = axes[i].size;
            layout->chunk[a] = axes[i].chunk;
            layout->order[a] = a;
        }
    }
}

tess_status
tsi_tiff_layout(TIFF *tiff, const struct tsi_tiff_image *image, int64_t pages,
                struct tsi_arena *arena, struct tsi_layout *layout, const char **dimensions,
                struct tsi_error *error)
{
    struct tsi_codec compressor = {image->compression->kind, .level = image->compression->growth};
    if (compressor.kind == TSI_CODEC_LIBTIFF) {
        compressor.header = make_header(tiff, image, arena);
        if (compressor.header == NULL) {
            return tsi_entry_no_memory(error);
        }
        if (strlen(compressor.header) >= TSI_PATH_MAX) { // the limit of a text in a recipe
            return tsi_error_unsupported(error, TESS_ELIMIT,
                                         "the tables of its codec are too large");
        }
    }
    layout->dtype = image->dtype;
    layout->keys = TSI_KEYS_PLAIN;
    set_axes(image, pages, layout, dimensions);
    add_filters(&layout->codecs, image, tsi_libtiff.TIFFIsBigEndian(tiff) != 0);
    if (compressor.kind != TSI_CODEC_COUNT) {
        tsi_codecs_add(&layout->codecs, compressor, NULL);
    }
    const tess_status status = tsi_layout_measure(layout, error);
    return status != TESS_OK || tsi_chunk_table_count(layout) <= TSI_CHUNK_TABLE_ROWS_MAX
               ? status
               : tsi_error_set(error, TESS_ELIMIT, "it has more than %d tiles or strips",
                               TSI_CHUNK_TABLE_ROWS_MAX);
}
