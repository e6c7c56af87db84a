// SPDX-License-Identifier: Apache-2.0
//
// Attributes become JSON. Those by which HDF5 and NetCDF keep dimensions are hidden.

#include "engine/storage/hdf5/hdf5_attributes.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/saturate.h"
#include "engine/kernel/kernel.h"
#include "engine/storage/hdf5/hdf5_driver.h"
#include "engine/storage/hdf5/hdf5_names.h"

// Only numbers, text and references are read; what has variable length is checked first.
static bool
is_safe(const struct tsi_hdf5_values *values, size_t count)
{
    const hid_t stored = tsi_hdf5.H5Aget_type(values->attribute);
    const H5T_class_t kind = tsi_hdf5.H5Tget_class(stored);
    bool is_big_endian = false;
    bool is = kind == tsi_hdf5.H5Tget_class(values->type);
    if (kind == H5T_VLEN) {
        const hid_t item = tsi_hdf5.H5Tget_super(stored);
        is = is && values->is_converted &&
             tsi_hdf5_driver_check_values(values->attribute, count, tsi_hdf5.H5Tget_size(item));
        tsi_hdf5_drop(item);
    } else if (kind == H5T_STRING) {
        is = is && (tsi_hdf5.H5Tis_variable_str(stored) <= 0 ||
                    tsi_hdf5_driver_check_values(values->attribute, count, 1));
    } else {
        is = is && (values->is_converted || tsi_hdf5_dtype(stored, &is_big_endian) != TESS_NONE);
    }
    tsi_hdf5_drop(stored);
    return is;
}

struct tsi_hdf5_values
tsi_hdf5_read_values(hid_t object, const char *name, hid_t type)
{
    struct tsi_hdf5_values values = {.type = type, .is_converted = type != 0};
    if (tsi_hdf5.H5Aexists(object, name) <= 0) {
        return values;
    }
    values.attribute = tsi_hdf5.H5Aopen(object, name, H5P_DEFAULT);
    values.type = type != 0 ? type : tsi_hdf5.H5Aget_type(values.attribute);
    values.space = tsi_hdf5.H5Aget_space(values.attribute);
    const size_t count = (size_t)tsi_hdf5.H5Sget_simple_extent_npoints(values.space);
    const size_t bytes = tsi_saturate_multiply(count, tsi_hdf5.H5Tget_size(values.type));
    values.data = bytes <= TSI_JSON_BYTES_MAX ? tsi_calloc(1, bytes + 1) : NULL;
    values.is_read = values.data != NULL && is_safe(&values, count) &&
                     tsi_hdf5.H5Aread(values.attribute, values.type, values.data) >= 0;
    values.count = values.is_read ? count : 0;
    return values;
}

void
tsi_hdf5_drop_values(const struct tsi_hdf5_values *values)
{
    if (values->count > 0) {
        tsi_hdf5.H5Dvlen_reclaim(values->type, values->space, H5P_DEFAULT, values->data);
    }
    tsi_free(values->data);
    tsi_hdf5_drop(values->attribute);
    tsi_hdf5_drop(values->type);
    tsi_hdf5_drop(values->space);
}

static json_t *
text_at(const struct tsi_hdf5_values *values, size_t index)
{
    if (index >= values->count) {
        return json_string("");
    }
    if (tsi_hdf5.H5Tis_variable_str(values->type) > 0) {
        const char *text = ((char **)values->data)[index];
        return text != NULL ? tsi_json_of_text(text, strlen(text)) : json_string("");
    }
    const size_t bytes = tsi_hdf5.H5Tget_size(values->type);
    const char *text = (char *)values->data + index * bytes;
    return tsi_hdf5.H5Tget_strpad(values->type) == H5T_STR_NULLPAD
               ? tsi_json_of_padded_text(text, bytes)
               : tsi_json_of_text(text, bytes);
}

// Turns the flat list of an attribute with several axes into lists of lists, and takes it over.
static json_t *
nest(json_t *list, hid_t space)
{
    hsize_t size[H5S_MAX_RANK] = {0};
    const int ndim = tsi_hdf5.H5Sget_simple_extent_dims(space, size, NULL);
    for (int a = ndim - 1; a > 0 && json_array_size(list) > 0; a--) {
        json_t *rows = json_array();
        int failures = 0;
        for (size_t i = 0; i < json_array_size(list); i++) {
            failures |= i % size[a] == 0 ? json_array_append_new(rows, json_array()) : 0;
            failures |=
                json_array_append(json_array_get(rows, i / size[a]), json_array_get(list, i));
        }
        json_decref(list);
        list = rows;
        if (failures != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

json_t *
tsi_hdf5_value_of(hid_t object, const char *name, tess_dtype *dtype)
{
    const struct tsi_hdf5_values values = tsi_hdf5_read_values(object, name, 0);
    json_t *value = json_null();
    bool is_big_endian = false;
    *dtype = values.type > 0 ? tsi_hdf5_dtype(values.type, &is_big_endian) : TESS_NONE;
    if (values.type > 0 && values.data == NULL) {
        value = NULL;
    } else if (values.is_read && *dtype != TESS_NONE) {
        const size_t width = tess_dtype_bytes(tsi_dtype_part(*dtype));
        const size_t count = values.count * tess_dtype_bytes(*dtype) / width;
        tsi_kernel_swap(is_big_endian ? (int64_t)count : 0, values.data, width);
        tsi_entry_unpad(tsi_hdf5_padding(values.type), *dtype, values.data, values.count);
        value = tsi_json_of_elements(values.data, values.count, *dtype, false);
    } else if (values.is_read && tsi_hdf5.H5Tget_class(values.type) == H5T_STRING) {
        value = values.count > 1 ? json_array() : text_at(&values, 0);
        for (size_t i = 0; i < values.count && values.count > 1; i++) {
            json_array_append_new(value, text_at(&values, i));
        }
    }
    value = json_is_array(value) ? nest(value, values.space) : value;
    tsi_hdf5_drop_values(&values);
    return value;
}

static bool
has_text(hid_t object, const char *name, const char *start)
{
    tess_dtype dtype = TESS_NONE;
    json_t *value = tsi_hdf5_value_of(object, name, &dtype);
    const bool has =
        json_is_string(value) && strncmp(json_string_value(value), start, strlen(start)) == 0;
    json_decref(value);
    return has;
}

bool
tsi_hdf5_is_scale(hid_t object)
{
    return has_text(object, "CLASS", "DIMENSION_SCALE");
}

bool
tsi_hdf5_is_bare_dimension(hid_t object)
{
    return has_text(object, "NAME", TSI_HDF5_BARE_DIMENSION);
}

bool
tsi_hdf5_is_reserved(const char *name, bool is_of_scale)
{
    static const char *const hidden[] = {"DIMENSION_LIST", "DIMENSION_LABELS",    "REFERENCE_LIST",
                                         "_Netcdf4Dimid",  "_Netcdf4Coordinates", "_nc3_strict",
                                         "_NCProperties"};
    bool is = is_of_scale && (strcmp(name, "CLASS") == 0 || strcmp(name, "NAME") == 0);
    for (size_t i = 0; i < sizeof hidden / sizeof hidden[0]; i++) {
        is |= strcmp(name, hidden[i]) == 0;
    }
    return is;
}

// h5py stores booleans as an enumeration, whose labels need not be kept.
static bool
has_labels(hid_t type, tess_dtype dtype)
{
    return dtype != TESS_NONE && dtype != TESS_BOOL && tsi_hdf5.H5Tget_class(type) == H5T_ENUM;
}

tess_status
tsi_hdf5_labels(hid_t type, struct tsi_entry *entry, struct tsi_error *error)
{
    bool is_big_endian = false;
    const tess_dtype dtype = tsi_hdf5_dtype(type, &is_big_endian);
    const int count = has_labels(type, dtype) ? tsi_hdf5.H5Tget_nmembers(type) : 0;
    int failures = 0;
    entry->labels = count > 0 ? json_object() : NULL;
    for (int i = 0; i < count && failures == 0; i++) {
        uint64_t value[2] = {0};
        char *name = tsi_hdf5.H5Tget_member_name(type, (unsigned)i);
        json_t *label = name != NULL ? tsi_json_of_text(name, strlen(name)) : NULL;
        failures |= tsi_hdf5.H5Tget_member_value(type, (unsigned)i, value) < 0;
        tsi_kernel_swap(is_big_endian ? 1 : 0, value, tess_dtype_bytes(dtype));
        tsi_entry_unpad(tsi_hdf5_padding(type), dtype, value, 1);
        failures |= json_object_set_new(entry->labels, json_string_value(label),
                                        tsi_json_of_element(value, dtype, false));
        json_decref(label);
        tsi_hdf5.H5free_memory(name);
    }
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}

// A mask has the type of its variable, whose labels are kept.
static tess_status
note_labels(hid_t object, const char *name, tess_dtype dtype, struct tsi_entry *entry,
            struct tsi_error *error)
{
    if (dtype == TESS_NONE || tsi_dtype_kind(dtype) == TSI_KIND_FLOAT ||
        strcmp(name, "_FillValue") == 0 || strcmp(name, "missing_value") == 0) {
        return TESS_OK;
    }
    const hid_t attribute = tsi_hdf5.H5Aopen(object, name, H5P_DEFAULT);
    const hid_t type = tsi_hdf5.H5Aget_type(attribute);
    const bool has = has_labels(type, dtype);
    tsi_hdf5_drop(type);
    tsi_hdf5_drop(attribute);
    if (has && entry->enum_attributes == NULL) {
        entry->enum_attributes = json_array();
    }
    return !has || json_array_append_new(entry->enum_attributes,
                                         tsi_json_of_text(name, strlen(name))) == 0
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

static json_t *
stored_string_at(const struct tsi_hdf5_values *values, size_t index)
{
    if (tsi_hdf5.H5Tis_variable_str(values->type) > 0) {
        const char *text = ((char **)values->data)[index];
        return text != NULL ? json_string_nocheck(text) : json_null();
    }
    const size_t bytes = tsi_hdf5.H5Tget_size(values->type);
    return json_stringn_nocheck((char *)values->data + index * bytes, bytes);
}

// For NetCDF, text of a fixed length without axes has the type `char`.
static tess_status
note_stored_text(hid_t object, const char *name, struct tsi_entry *entry, struct tsi_error *error)
{
    const struct tsi_hdf5_values values = tsi_hdf5_read_values(object, name, 0);
    const bool is_char = tsi_hdf5.H5Tis_variable_str(values.type) <= 0 &&
                         tsi_hdf5.H5Sget_simple_extent_dims(values.space, NULL, NULL) == 0;
    json_t *stored = !is_char           ? json_array()
                     : values.count > 0 ? stored_string_at(&values, 0)
                                        : json_string("");
    int failures = !values.is_read;
    for (size_t i = 0; i < values.count && !is_char; i++) {
        failures |= json_array_append_new(stored, stored_string_at(&values, i));
    }
    tsi_hdf5_drop_values(&values);
    const tess_status status = tsi_entry_set_stored_text(entry, name, stored, error);
    return failures == 0 ? status : tsi_entry_no_memory(error);
}

tess_status
tsi_hdf5_attributes(hid_t object, struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_hdf5_names names = {0};
    const bool is_scale = tsi_hdf5_is_scale(object);
    entry->is_bare_dimension = is_scale && tsi_hdf5_is_bare_dimension(object);
    tess_status status = tsi_hdf5_names_of_attributes(object, &names, error);
    for (size_t i = 0; i < names.list.count && status == TESS_OK; i++) {
        const char *name = names.list.items[i].text;
        if (!tsi_hdf5_is_reserved(name, is_scale)) {
            tess_dtype dtype = TESS_NONE;
            json_t *value = tsi_hdf5_value_of(object, name, &dtype);
            const bool is_text = dtype == TESS_NONE && !json_is_null(value);
            status = tsi_entry_set_attribute(entry, name, value, dtype, error);
            status = status == TESS_OK && is_text ? note_stored_text(object, name, entry, error)
                                                  : status;
            status = status == TESS_OK ? note_labels(object, name, dtype, entry, error) : status;
        }
    }
    tsi_hdf5_names_fini(&names);
    return status;
}
