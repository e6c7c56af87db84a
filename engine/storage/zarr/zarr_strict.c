// SPDX-License-Identifier: Apache-2.0
//
// Format 3 has a few codecs of its own, and borrows those of format 2 under a prefix. The table has
// a row for each field of either kind. Its defaults are those that zarr_codecs.c assumes.

#include "engine/storage/zarr/zarr_strict.h"

#include <limits.h>
#include <string.h>

#include "engine/storage/zarr/zarr.h"

#define BORROWED "numcodecs."
// These three stand in place of a default.
#define REQUIRED ""
#define ITEM_BYTES "bytes of an element"
#define ELEMENTS "type of the elements"

enum family { OWN = 1, OF_NUMCODECS = 2, BOTH = OWN | OF_NUMCODECS };
enum kind { NO_FIELD, INTEGER, NUMBER, FLAG, TEXT, ANY };

static const struct field {
    const char *codec;
    enum family family;
    const char *name;
    enum kind kind;
    const char *usual; // as JSON; NULL if the field may be missing or null
    int low;
    int high;
    const char *choices; // of a text, each between spaces
} fields[] = {
    {"bytes", OWN, "endian", TEXT, "\"little\"", .choices = " little big "},
    {"transpose", OWN, "order", ANY, .usual = REQUIRED},
    {"sharding_indexed", OWN, "chunk_shape", ANY, .usual = REQUIRED},
    {"sharding_indexed", OWN, "codecs", ANY, .usual = REQUIRED},
    {"sharding_indexed", OWN, "index_codecs", ANY, .usual = REQUIRED},
    {"sharding_indexed", OWN, "index_location", TEXT, .choices = " start end "},
    {"crc32c", OWN, "", .kind = NO_FIELD},
    {"zstd", BOTH, "level", INTEGER, "0", .low = -131072, .high = 22},
    {"zstd", OWN, "checksum", FLAG, .usual = "false"},
    {"zstd", OF_NUMCODECS, "checksum", .kind = FLAG},
    {"gzip", BOTH, "level", INTEGER, "1", .high = 9},
    {"blosc", BOTH, "cname", TEXT, "\"lz4\"", .choices = " blosclz lz4 lz4hc zlib zstd "},
    {"blosc", BOTH, "clevel", INTEGER, "5", .high = 9},
    {"blosc", BOTH, "blocksize", INTEGER, "0", .high = INT_MAX},
    {"blosc", OWN, "shuffle", TEXT, "\"shuffle\"", .choices = " noshuffle shuffle bitshuffle "},
    {"blosc", OWN, "typesize", INTEGER, ITEM_BYTES, .low = 1, .high = INT_MAX},
    {"blosc", OF_NUMCODECS, "shuffle", INTEGER, "1", .low = -1, .high = 2},
    {"blosc", OF_NUMCODECS, "typesize", INTEGER, .low = 1, .high = INT_MAX},
    {"zlib", OF_NUMCODECS, "level", INTEGER, "1", .high = 9},
    {"bz2", OF_NUMCODECS, "level", INTEGER, "1", .low = 1, .high = 9},
    {"lz4", OF_NUMCODECS, "acceleration", INTEGER, .low = INT_MIN, .high = INT_MAX},
    {"lzma", OF_NUMCODECS, "preset", INTEGER, .high = 9},
    {"lzma", OF_NUMCODECS, "format", INTEGER, .high = 3},
    {"lzma", OF_NUMCODECS, "check", INTEGER, .low = -1, .high = 15},
    {"lzma", OF_NUMCODECS, "filters", .kind = ANY},
    {"crc32c", OF_NUMCODECS, "location", TEXT, .choices = " start end "},
    {"crc32", OF_NUMCODECS, "location", TEXT, .choices = " start end "},
    {"adler32", OF_NUMCODECS, "location", TEXT, .choices = " start end "},
    {"fletcher32", OF_NUMCODECS, "", .kind = NO_FIELD},
    {"packbits", OF_NUMCODECS, "", .kind = NO_FIELD},
    {"shuffle", OF_NUMCODECS, "elementsize", INTEGER, "4", .low = 1, .high = INT_MAX},
    {"astype", OF_NUMCODECS, "encode_dtype", TEXT, .usual = REQUIRED},
    {"astype", OF_NUMCODECS, "decode_dtype", TEXT, .usual = ELEMENTS},
    {"delta", OF_NUMCODECS, "dtype", TEXT, .usual = ELEMENTS},
    {"delta", OF_NUMCODECS, "astype", .kind = TEXT},
    {"fixedscaleoffset", OF_NUMCODECS, "scale", NUMBER, .usual = REQUIRED},
    {"fixedscaleoffset", OF_NUMCODECS, "offset", NUMBER, .usual = REQUIRED},
    {"fixedscaleoffset", OF_NUMCODECS, "dtype", TEXT, .usual = ELEMENTS},
    {"fixedscaleoffset", OF_NUMCODECS, "astype", .kind = TEXT},
    {"quantize", OF_NUMCODECS, "digits", INTEGER, REQUIRED, .low = INT_MIN, .high = INT_MAX},
    {"quantize", OF_NUMCODECS, "dtype", TEXT, .usual = ELEMENTS},
    {"quantize", OF_NUMCODECS, "astype", .kind = TEXT},
    {"bitround", OF_NUMCODECS, "keepbits", INTEGER, REQUIRED, .high = 52},
};
#define FIELD_COUNT (sizeof fields / sizeof *fields)

struct codec {
    const char *name; // without the prefix
    enum family family;
    json_t *settings;
    tess_dtype dtype; // of the elements that it gets
};

// Returns the row of the field `name`, or with NULL any row of the codec.
static const struct field *
find_field(const char *codec, enum family family, const char *name)
{
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        if (strcmp(fields[i].codec, codec) == 0 && (fields[i].family & family) != 0 &&
            (name == NULL || (fields[i].kind != NO_FIELD && strcmp(fields[i].name, name) == 0))) {
            return &fields[i];
        }
    }
    return NULL;
}

static bool
is_choice(const char *choices, const char *text)
{
    const char *found = text[0] != '\0' && strchr(text, ' ') == NULL ? choices : NULL;
    while (found != NULL && (found = strstr(found + 1, text)) != NULL) {
        if (found[-1] == ' ' && found[strlen(text)] == ' ') {
            return true;
        }
    }
    return false;
}

static tess_status
check_value(const struct field *field, const json_t *value, struct tsi_error *error)
{
    const json_int_t number = json_integer_value(value);
    if (field->kind == INTEGER &&
        (!json_is_integer(value) || number < field->low || number > field->high)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the '%s' of the codec '%s' must be an integer from %d to %d",
                             field->name, field->codec, field->low, field->high);
    }
    if (field->choices != NULL &&
        !(json_is_string(value) && is_choice(field->choices, json_string_value(value)))) {
        return tsi_error_set(error, TESS_EINVAL, "the '%s' of the codec '%s' must be one of:%.*s",
                             field->name, field->codec, (int)strlen(field->choices) - 1,
                             field->choices);
    }
    const bool has_type = field->kind == NUMBER ? json_is_number(value)
                          : field->kind == FLAG ? json_is_boolean(value)
                                                : field->kind != TEXT || json_is_string(value);
    return has_type
               ? TESS_OK
               : tsi_error_set(error, TESS_EINVAL, "the '%s' of the codec '%s' has a wrong type",
                               field->name, field->codec);
}

static json_t *
default_of(const struct field *field, tess_dtype dtype)
{
    if (strcmp(field->usual, ITEM_BYTES) == 0) {
        return json_integer((json_int_t)tess_dtype_bytes(dtype));
    }
    return strcmp(field->usual, ELEMENTS) == 0 ? json_string(tsi_npy_type_string(dtype))
                                               : json_loads(field->usual, JSON_DECODE_ANY, NULL);
}

static tess_status
complete_field(const struct codec *codec, const struct field *field, struct tsi_error *error)
{
    const json_t *value = json_object_get(codec->settings, field->name);
    if (value != NULL && !json_is_null(value)) {
        return check_value(field, value, error);
    }
    if (field->usual == NULL) {
        return TESS_OK;
    }
    if (strcmp(field->usual, REQUIRED) == 0) {
        return tsi_error_set(error, TESS_EINVAL, "the codec '%s' needs the field '%s'", codec->name,
                             field->name);
    }
    return json_object_set_new(codec->settings, field->name, default_of(field, codec->dtype)) == 0
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

static tess_status
complete_settings(const struct codec *codec, struct tsi_error *error)
{
    for (void *at = json_object_iter(codec->settings); at != NULL;
         at = json_object_iter_next(codec->settings, at)) {
        const char *key = json_object_iter_key(at);
        const bool is_id = codec->family == OF_NUMCODECS && strcmp(key, "id") == 0;
        if (!is_id && find_field(codec->name, codec->family, key) == NULL) {
            return tsi_error_unsupported(error, TESS_EFORMAT,
                                         "the codec '%s' is not supported with this '%.100s'",
                                         codec->name, key);
        }
    }
    tess_status status = TESS_OK;
    for (size_t i = 0; i < FIELD_COUNT && status == TESS_OK; i++) {
        if (find_field(codec->name, codec->family, fields[i].name) == &fields[i]) {
            status = complete_field(codec, &fields[i], error);
        }
    }
    // TensorStore does not know this field of format 2, so zarr-python writes it only if it is set.
    if (codec->family == OF_NUMCODECS &&
        !json_is_true(json_object_get(codec->settings, "checksum"))) {
        json_object_del(codec->settings, "checksum");
    }
    return status;
}

// Finds the family of a codec of format 3, and gives it its prefix and its configuration.
static tess_status
name_in_format_3(json_t *entry, struct codec *codec, struct tsi_error *error)
{
    const char *name = tsi_zarr_named(entry, &codec->settings);
    const bool has_prefix = strstr(name, BORROWED) == name;
    name += has_prefix ? strlen(BORROWED) : 0;
    codec->family = !has_prefix && find_field(name, OWN, NULL) != NULL ? OWN : OF_NUMCODECS;
    const struct field *row = find_field(name, codec->family, NULL);
    // Without the prefix, "packbits" is another codec.
    if (row == NULL || (!has_prefix && strcmp(name, "packbits") == 0)) {
        return TESS_OK;
    }
    if (!json_is_object(entry) || (codec->settings != NULL && !json_is_object(codec->settings)) ||
        json_object_size(entry) != 1u + (codec->settings != NULL) +
                                       json_is_boolean(json_object_get(entry, "must_understand"))) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the codec '%s' must have only a name and a configuration", name);
    }
    codec->name = row->codec;
    int failures = 0;
    if (codec->family == OF_NUMCODECS) {
        failures |= json_object_set_new(entry, "name", json_pack("s+", BORROWED, codec->name));
    }
    if (codec->settings == NULL && (codec->family == OF_NUMCODECS || row->kind != NO_FIELD)) {
        failures |= json_object_set_new(entry, "configuration", codec->settings = json_object());
    }
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}

// A filter may pass on elements of another dtype.
static tess_dtype
dtype_after(const struct codec *codec)
{
    static const char *const names[] = {"encode_dtype", "astype", "dtype"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        bool is_big_endian = false;
        const tess_dtype dtype =
            tsi_npy_dtype(tsi_json_text(codec->settings, names[i]), &is_big_endian);
        if (dtype != TESS_NONE) {
            return dtype;
        }
    }
    return codec->dtype;
}

tess_status
tsi_zarr_strict_codecs(json_t *list, int format, tess_dtype dtype, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    for (size_t i = 0; i < json_array_size(list) && status == TESS_OK; i++) {
        json_t *entry = json_array_get(list, i);
        struct codec codec = {.family = OF_NUMCODECS, .settings = entry, .dtype = dtype};
        if (format == 3) {
            status = name_in_format_3(entry, &codec, error);
        } else if (find_field(tsi_json_text(entry, "id"), OF_NUMCODECS, NULL) != NULL) {
            codec.name = tsi_json_text(entry, "id");
        }
        if (status != TESS_OK || codec.name == NULL) {
            continue;
        }
        status = complete_settings(&codec, error);
        dtype = dtype_after(&codec);
        json_t *inner = json_object_get(codec.settings, "codecs");
        json_t *index = json_object_get(codec.settings, "index_codecs");
        status = status == TESS_OK ? tsi_zarr_strict_codecs(inner, format, dtype, error) : status;
        status =
            status == TESS_OK ? tsi_zarr_strict_codecs(index, format, TESS_U64, error) : status;
    }
    return status;
}
