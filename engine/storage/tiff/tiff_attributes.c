// SPDX-License-Identifier: Apache-2.0
//
// The tags of a TIFF image as attributes. Those of GeoTIFF and GDAL are shown as they are stored,
// and the CF attributes and the EPSG code are derived from them.

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "engine/base/dtype.h"
#include "engine/storage/tiff/tiff_image.h"

enum { TAG_GEO_KEYS = 34735, TAG_GDAL_METADATA = 42112, TAG_GDAL_NODATA = 42113 };
enum { KEY_MODEL = 1024, KEY_GEOGRAPHIC = 2048, KEY_PROJECTED = 3072, CODE_USER_DEFINED = 32767 };
enum { MODEL_PROJECTED = 1, MODEL_GEOGRAPHIC = 2 };
enum { NUMBER_TEXT_MAX = 400, INHERITED_COUNT = 2 };

static const struct {
    const char *name;
    uint32_t tag;
    TIFFDataType type;
} lists[] = {
    {"gdal_nodata", TAG_GDAL_NODATA, TIFF_ASCII},
    {"gdal_metadata", TAG_GDAL_METADATA, TIFF_ASCII},
    {"description", TIFFTAG_IMAGEDESCRIPTION, TIFF_ASCII},
    {"software", TIFFTAG_SOFTWARE, TIFF_ASCII},
    {"datetime", TIFFTAG_DATETIME, TIFF_ASCII},
    {"artist", TIFFTAG_ARTIST, TIFF_ASCII},
    {"copyright", TIFFTAG_COPYRIGHT, TIFF_ASCII},
    {"model_pixel_scale", 33550, TIFF_DOUBLE},
    {"model_tiepoint", 33922, TIFF_DOUBLE},
    {"model_transformation", 34264, TIFF_DOUBLE},
    {"geo_key_directory", TAG_GEO_KEYS, TIFF_SHORT},
    {"geo_double_params", 34736, TIFF_DOUBLE},
    {"geo_ascii_params", 34737, TIFF_ASCII},
};

struct reader {
    TIFF *tiff;
    struct tsi_entry *entry;
    bool lacks_memory;
};

static void
set(struct reader *reader, const char *name, json_t *value, tess_dtype dtype)
{
    reader->lacks_memory |=
        tsi_entry_set_attribute(reader->entry, name, value, dtype, NULL) != TESS_OK;
}

static void
set_numbers(struct reader *reader, const char *name, const void *values, size_t count,
            tess_dtype dtype)
{
    set(reader, name, tsi_json_of_elements(values, count, dtype, false), dtype);
}

static void
read_lists(struct reader *reader, size_t list_count)
{
    for (size_t i = 0; i < list_count; i++) {
        const void *values = NULL;
        const uint32_t count = tsi_libtiff_list(reader->tiff, lists[i].tag, lists[i].type, &values);
        if (count > 0 && lists[i].type == TIFF_ASCII) {
            set(reader, lists[i].name, tsi_json_of_text(values, count), TESS_NONE);
        } else if (count > 0) {
            set_numbers(reader, lists[i].name, values, count,
                        lists[i].type == TIFF_SHORT ? TESS_U16 : TESS_F64);
        }
    }
}

static void
read_colors(struct reader *reader, const struct tsi_tiff_image *image)
{
    static const char *const names[] = {"miniswhite", "minisblack", "rgb",   "palette", "mask",
                                        "separated",  "ycbcr",      "other", "cielab"};
    static const char *const maps[] = {"colormap_red", "colormap_green", "colormap_blue"};
    const bool is_converted =
        image->photometric == PHOTOMETRIC_YCBCR && image->compression->number == COMPRESSION_JPEG;
    const size_t number = is_converted ? PHOTOMETRIC_RGB : image->photometric;
    set(reader, "photometric",
        json_string(number < sizeof names / sizeof *names ? names[number] : "other"), TESS_NONE);
    const uint16_t *map[3] = {0};
    tsi_libtiff.TIFFGetField(reader->tiff, TIFFTAG_COLORMAP, &map[0], &map[1], &map[2]);
    for (int i = 0; i < 3 && map[i] != NULL && image->bits <= 16; i++) {
        set_numbers(reader, maps[i], map[i], (size_t)1 << image->bits, TESS_U16);
    }
}

static void
read_geometry(struct reader *reader)
{
    const uint16_t orientation =
        tsi_libtiff_u16(reader->tiff, TIFFTAG_ORIENTATION, ORIENTATION_TOPLEFT);
    const uint16_t unit = tsi_libtiff_u16(reader->tiff, TIFFTAG_RESOLUTIONUNIT, RESUNIT_INCH);
    float resolution[2] = {0};
    if (orientation != ORIENTATION_TOPLEFT) {
        set_numbers(reader, "orientation", &orientation, 1, TESS_U16);
    }
    if (tsi_libtiff.TIFFGetField(reader->tiff, TIFFTAG_XRESOLUTION, &resolution[0]) == 1 &&
        tsi_libtiff.TIFFGetField(reader->tiff, TIFFTAG_YRESOLUTION, &resolution[1]) == 1) {
        const char *name = unit == RESUNIT_INCH         ? "inch"
                           : unit == RESUNIT_CENTIMETER ? "cm"
                                                        : "none";
        set_numbers(reader, "resolution", resolution, 2, TESS_F32);
        set(reader, "resolution_unit", json_string(name), TESS_NONE);
    }
}

// After a header, each key has four numbers: its id, a tag or 0, a count and a value.
static int
find_geo_key(TIFF *tiff, uint16_t id)
{
    const void *values = NULL;
    const uint32_t count = tsi_libtiff_list(tiff, TAG_GEO_KEYS, TIFF_SHORT, &values);
    const uint16_t *keys = values;
    for (uint32_t i = 4; i + 3 < count; i += 4) {
        if (keys[i] == id && keys[i + 1] == 0) {
            return keys[i + 3];
        }
    }
    return 0;
}

static void
read_crs(struct reader *reader)
{
    const int model = find_geo_key(reader->tiff, KEY_MODEL);
    const int code = model == MODEL_PROJECTED    ? find_geo_key(reader->tiff, KEY_PROJECTED)
                     : model == MODEL_GEOGRAPHIC ? find_geo_key(reader->tiff, KEY_GEOGRAPHIC)
                                                 : 0;
    if (code > 0 && code < CODE_USER_DEFINED) {
        set(reader, "crs", json_sprintf("EPSG:%d", code), TESS_NONE);
    }
}

// Parses the text before any '<'. Unlike strtod(), JSON ignores the locale and keeps large
// integers.
static bool
parse_element(struct reader *reader, const char *text, tess_dtype dtype, uint64_t element[2])
{
    char list[NUMBER_TEXT_MAX];
    json_t *parsed = NULL;
    text = strcasecmp(text + (text[0] == '-'), "nan") == 0 ? "NaN"
           : strcasecmp(text, "inf") == 0                  ? "Infinity"
           : strcasecmp(text, "-inf") == 0                 ? "-Infinity"
                                                           : text;
    snprintf(list, sizeof list, "[%.*s]", (int)strcspn(text, "<"), text);
    const struct tsi_span span = {(const unsigned char *)list, strlen(list)};
    reader->lacks_memory |= tsi_json_parse(span, "a number", &parsed, NULL) == TESS_ENOMEM;
    const bool is_number =
        json_array_size(parsed) == 1 && tsi_json_element(json_array_get(parsed, 0), dtype, element);
    json_decref(parsed);
    return is_number;
}

static void
read_nodata(struct reader *reader, tess_dtype dtype)
{
    struct tsi_entry *entry = reader->entry;
    uint64_t fill[2] = {0};
    if (parse_element(reader, tsi_json_text(entry->attributes, "gdal_nodata"),
                      tsi_dtype_part(dtype), fill)) {
        entry->told.fill_value = memcpy(entry->layout.fill, fill, sizeof fill);
        if (tsi_dtype_is_real((int)dtype) && dtype != TESS_BOOL) {
            set_numbers(reader, "_FillValue", fill, 1, dtype);
        }
    }
}

// GDAL writes an XML item for each band. Returns whether all bands have the same value.
static bool
parse_common(struct reader *reader, const char *role, int bands, uint64_t *common)
{
    const char *text = tsi_json_text(reader->entry->attributes, "gdal_metadata");
    for (int i = 0; i < bands; i++) {
        uint64_t value[2] = {0};
        text = strstr(text, role);
        if (text == NULL || !parse_element(reader, text + strlen(role), TESS_F64, value) ||
            (i > 0 && value[0] != *common)) {
            return false;
        }
        *common = value[0];
        text += strlen(role);
    }
    return true;
}

static void
read_packing(struct reader *reader, int bands)
{
    uint64_t scale = 0;
    uint64_t offset = 0;
    if (parse_common(reader, "role=\"scale\">", bands, &scale) &&
        parse_common(reader, "role=\"offset\">", bands, &offset)) {
        set_numbers(reader, "scale_factor", &scale, 1, TESS_F64);
        set_numbers(reader, "add_offset", &offset, 1, TESS_F64);
    }
}

tess_status
tsi_tiff_inherit_attributes(TIFF *tiff, struct tsi_entry *entry, struct tsi_error *error)
{
    struct reader reader = {tiff, .entry = entry};
    read_lists(&reader, INHERITED_COUNT);
    return reader.lacks_memory ? tsi_entry_no_memory(error) : TESS_OK;
}

tess_status
tsi_tiff_attributes(TIFF *tiff, const struct tsi_tiff_image *image, struct tsi_entry *entry,
                    struct tsi_error *error)
{
    struct reader reader = {tiff, .entry = entry};
    set(&reader, "tiff_compression", json_string(image->compression->name), TESS_NONE);
    read_colors(&reader, image);
    read_geometry(&reader);
    read_lists(&reader, sizeof lists / sizeof *lists);
    read_crs(&reader);
    read_nodata(&reader, image->dtype);
    read_packing(&reader, image->planes * image->samples);
    return reader.lacks_memory ? tsi_entry_no_memory(error) : TESS_OK;
}

bool
tsi_tiff_shares_nodata(TIFF *tiff, const struct tsi_entry *entry)
{
    const void *text = NULL;
    const uint32_t count = tsi_libtiff_list(tiff, TAG_GDAL_NODATA, TIFF_ASCII, &text);
    const char *known = tsi_json_text(entry->attributes, "gdal_nodata");
    return count == 0 || (strlen(known) <= count && strncmp(text, known, count) == 0);
}
