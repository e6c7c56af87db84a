// SPDX-License-Identifier: Apache-2.0
//
// Attributes become JSON. Those by which HDF5 and NetCDF keep dimensions are hidden.

#include "engine/storage/hdf5/hdf5_attributes.h"

#include <string.h>

#include "engine/base/saturate.h"

#define BARE_DIMENSION "This is a netCDF dimension but not a netCDF variable"

struct gathering {
    struct tsi_entry *entry;
    bool is_scale;
    tess_status status;
    struct tsi_error *error;
};

struct tsi_hdf5_values
tsi_hdf5_read_values(hid_t object, const char *name, hid_t type)
{
    struct tsi_hdf5_values values = {.type = type};
    if (tsi_hdf5.H5Aexists(object, name) <= 0) {
        return values;
    }
    values.attribute = tsi_hdf5.H5Aopen(object, name, H5P_DEFAULT);
    values.type = type != 0 ? type : tsi_hdf5.H5Aget_type(values.attribute);
    values.space = tsi_hdf5.H5Aget_space(values.attribute);
    const size_t count = (size_t)tsi_hdf5.H5Sget_simple_extent_npoints(values.space);
    const size_t bytes = tsi_saturate_multiply(count, tsi_hdf5.H5Tget_size(values.type));
    values.data = bytes <= TSI_JSON_BYTES_MAX ? tsi_calloc(1, bytes + 1) : NULL;
    if (values.data != NULL && tsi_hdf5.H5Aread(values.attribute, values.type, values.data) >= 0) {
        values.count = count;
    }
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
    return tsi_json_of_text((char *)values->data + index * bytes, bytes);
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
    } else if (*dtype != TESS_NONE) {
        value = tsi_json_of_elements(values.data, values.count, *dtype, is_big_endian);
    } else if (values.type > 0 && tsi_hdf5.H5Tget_class(values.type) == H5T_STRING) {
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
    return has_text(object, "NAME", BARE_DIMENSION);
}

static herr_t
gather(hid_t object, const char *name, const H5A_info_t *info, void *user)
{
    static const char *const hidden[] = {"DIMENSION_LIST", "DIMENSION_LABELS",    "REFERENCE_LIST",
                                         "_Netcdf4Dimid",  "_Netcdf4Coordinates", "_nc3_strict",
                                         "_NCProperties"};
    struct gathering *gathering = user;
    bool is_hidden =
        gathering->is_scale && (strcmp(name, "CLASS") == 0 || strcmp(name, "NAME") == 0);
    for (size_t i = 0; i < sizeof hidden / sizeof hidden[0]; i++) {
        is_hidden |= strcmp(name, hidden[i]) == 0;
    }
    (void)info;
    tess_dtype dtype = TESS_NONE;
    if (!is_hidden) {
        json_t *value = tsi_hdf5_value_of(object, name, &dtype);
        gathering->status =
            tsi_entry_set_attribute(gathering->entry, name, value, dtype, gathering->error);
    }
    return gathering->status != TESS_OK;
}

tess_status
tsi_hdf5_attributes(hid_t object, struct tsi_entry *entry, struct tsi_error *error)
{
    struct gathering gathering = {entry, tsi_hdf5_is_scale(object), TESS_OK, error};
    // The first way fails at once where the order of creation is not kept.
    return tsi_hdf5.H5Aiterate2(object, H5_INDEX_CRT_ORDER, H5_ITER_INC, NULL, gather,
                                &gathering) >= 0 ||
                   tsi_hdf5.H5Aiterate2(object, H5_INDEX_NAME, H5_ITER_INC, NULL, gather,
                                        &gathering) >= 0
               ? gathering.status
               : tsi_hdf5_fail(error);
}
