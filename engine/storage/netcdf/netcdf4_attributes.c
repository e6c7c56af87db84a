// SPDX-License-Identifier: Apache-2.0
//
// JSON values get the types that netCDF4-python gives Python's: characters for ASCII text, strings
// for other text and for lists of text, and int64 or float64 for numbers. Text from another NetCDF
// file keeps its type and its bytes.

#include "engine/storage/netcdf/netcdf4_attributes.h"

#include <string.h>

#include "engine/storage/hdf5/hdf5_attributes.h"

void
tsi_netcdf4_put(hid_t holder, const char *name, hid_t type, size_t count, const void *values,
                struct tsi_error *error)
{
    if (error->status != TESS_OK) {
        return;
    }
    const hid_t space = count == 0 ? tsi_hdf5.H5Screate(H5S_NULL)
                                   : tsi_hdf5.H5Screate_simple(count != TSI_NETCDF4_SCALAR,
                                                               &(hsize_t){count}, NULL);
    const hid_t attribute =
        tsi_hdf5.H5Acreate2(holder, name, type, space, H5P_DEFAULT, H5P_DEFAULT);
    if (tsi_hdf5_write_check(attribute, error) == TESS_OK && count > 0) {
        tsi_hdf5_write_check(tsi_hdf5.H5Awrite(attribute, type, values), error);
    }
    tsi_hdf5_drop(attribute);
    tsi_hdf5_drop(space);
}

void
tsi_netcdf4_put_chars(hid_t holder, const char *name, const char *text, size_t bytes,
                      struct tsi_error *error)
{
    const hid_t type = tsi_hdf5.H5Tcopy(*tsi_hdf5.H5T_C_S1_g);
    tsi_hdf5.H5Tset_size(type, bytes > 0 ? bytes : 1);
    tsi_netcdf4_put(holder, name, type, TSI_NETCDF4_SCALAR, text, error);
    tsi_hdf5_drop(type);
}

hid_t
tsi_netcdf4_string_type(void)
{
    const hid_t type = tsi_hdf5.H5Tcopy(*tsi_hdf5.H5T_C_S1_g);
    tsi_hdf5.H5Tset_size(type, H5T_VARIABLE);
    tsi_hdf5.H5Tset_cset(type, H5T_CSET_UTF8);
    return type;
}

static void
put_strings(hid_t holder, const char *name, const char *const *texts, size_t count,
            struct tsi_error *error)
{
    const hid_t type = tsi_netcdf4_string_type();
    tsi_netcdf4_put(holder, name, type, count, texts, error);
    tsi_hdf5_drop(type);
}

static void
put_texts(hid_t holder, const char *name, const char *const *texts, size_t count,
          struct tsi_error *error)
{
    bool is_plain = count == 1;
    for (const char *c = texts[0]; is_plain && *c != '\0'; c++) {
        is_plain = (unsigned char)*c < 0x80;
    }
    if (is_plain) {
        tsi_netcdf4_put_chars(holder, name, texts[0], strlen(texts[0]), error);
    } else {
        put_strings(holder, name, texts, count, error);
    }
}

static void
put_stored_text(hid_t holder, const char *name, const json_t *text, struct tsi_arena *arena,
                struct tsi_error *error)
{
    if (json_string_length(text) > 0) {
        tsi_netcdf4_put_chars(holder, name, json_string_value(text), json_string_length(text),
                              error);
        return;
    }
    if (json_is_string(text)) {
        tsi_netcdf4_put(holder, name, *tsi_hdf5.H5T_C_S1_g, 0, NULL, error);
        return;
    }
    const size_t count = json_array_size(text);
    const char **strings = tsi_arena_alloc(arena, (count + 1) * sizeof *strings);
    if (strings == NULL) {
        tsi_entry_no_memory(error);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        strings[i] = json_string_value(json_array_get(text, i));
    }
    put_strings(holder, name, strings, count, error);
}

static size_t
count_of(const json_t *value)
{
    return json_is_array(value) ? json_array_size(value) : 1;
}

static const json_t *
item_of(const json_t *value, size_t index)
{
    return json_is_array(value) ? json_array_get(value, index) : value;
}

// Returns false unless all items are numbers that `dtype` holds.
static bool
read_numbers(const json_t *value, tess_dtype dtype, unsigned char *out)
{
    bool fits = true;
    for (size_t i = 0; i < count_of(value) && fits; i++) {
        uint64_t element[2] = {0};
        fits = !tsi_json_is_text(item_of(value, i)) &&
               tsi_json_element(item_of(value, i), dtype, element);
        out = mempcpy(out, element, tess_dtype_bytes(dtype));
    }
    return fits;
}

// Reads numbers as the first type that suits them. Returns TESS_NONE for other values.
static tess_dtype
read_untyped(const json_t *value, unsigned char *out)
{
    bool are_integers = count_of(value) > 0;
    bool are_booleans = are_integers;
    for (size_t i = 0; i < count_of(value); i++) {
        are_integers &= !json_is_real(item_of(value, i));
        are_booleans &= json_is_boolean(item_of(value, i));
    }
    static const tess_dtype dtypes[] = {TESS_I8, TESS_I64, TESS_U64, TESS_F64, TESS_NONE};
    int i = are_booleans ? 0 : are_integers ? 1 : 3;
    while (dtypes[i] != TESS_NONE && !read_numbers(value, dtypes[i], out)) {
        i++;
    }
    return dtypes[i];
}

static bool
read_texts(const json_t *value, const char **out)
{
    bool are_texts = true;
    for (size_t i = 0; i < count_of(value); i++) {
        are_texts &= tsi_json_is_text(item_of(value, i));
        out[i] = json_string_value(item_of(value, i));
    }
    return are_texts;
}

// `dtype_name` is empty if the value decides.
static void
put_value(hid_t holder, const char *name, const json_t *value, const char *dtype_name,
          struct tsi_arena *arena, struct tsi_error *error)
{
    void *room = tsi_arena_alloc(arena, (count_of(value) + 1) * sizeof(uint64_t));
    const char *printed = tsi_json_print(arena, value);
    if (room == NULL || printed == NULL) {
        tsi_entry_no_memory(error);
        return;
    }
    const tess_dtype dtype =
        dtype_name[0] != '\0' ? tsi_netcdf4_dtype_called(dtype_name) : read_untyped(value, room);
    if (dtype != TESS_NONE && read_numbers(value, dtype, room)) {
        tsi_netcdf4_put(holder, name, tsi_hdf5_write_type(dtype), count_of(value), room, error);
    } else if (dtype_name[0] != '\0') {
        tsi_error_set(error, TESS_EDTYPE, "%.100s cannot be stored as %s", printed, dtype_name);
    } else if (read_texts(value, room)) {
        put_texts(holder, name, room, count_of(value), error);
    } else {
        put_texts(holder, name, &printed, 1, error);
    }
}

static void
put_attribute(hid_t holder, const struct tsi_netcdf4_object *object, const char *name,
              hid_t enumeration, struct tsi_arena *arena, struct tsi_error *error)
{
    const json_t *value = json_object_get(object->attributes, name);
    const json_t *text = json_object_get(json_object_get(object->attribute_dtypes, name), "text");
    const char *dtype_name = tsi_json_text(object->attribute_dtypes, name);
    uint64_t element[2];
    if (text != NULL) {
        put_stored_text(holder, name, text, arena, error);
    } else if (enumeration != 0 && strcmp(name, "_FillValue") == 0 &&
               tsi_json_element(value, tsi_netcdf4_dtype_called(dtype_name), element)) {
        tsi_netcdf4_put(holder, name, enumeration, 1, element, error);
    } else {
        put_value(holder, name, value, dtype_name, arena, error);
    }
}

void
tsi_netcdf4_put_all(hid_t holder, const struct tsi_netcdf4_object *object, hid_t enumeration,
                    struct tsi_error *error)
{
    struct tsi_arena arena = {0};
    for (void *at = json_object_iter(object->attributes); at != NULL && error->status == TESS_OK;
         at = json_object_iter_next(object->attributes, at)) {
        const char *name = json_object_iter_key(at);
        if (json_is_null(json_object_iter_value(at))) {
            continue;
        }
        if (tsi_hdf5_is_reserved(name, true) || tsi_netcdf4_is_virtual_attribute(name)) {
            tsi_error_set(error, TESS_EINVAL, "NetCDF reserves this name");
        } else if (tsi_netcdf4_check_name(name, error) == TESS_OK) {
            put_attribute(holder, object, name, enumeration, &arena, error);
        }
        if (error->status != TESS_OK) {
            tsi_error_prefix(error, "the attribute '%s' of '/%s'", name, object->path);
        }
    }
    tsi_arena_fini(&arena);
}
