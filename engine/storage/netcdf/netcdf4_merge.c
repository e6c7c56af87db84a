// SPDX-License-Identifier: Apache-2.0
//
// Names are normalized as they are added, so an attribute replaces an earlier one in any spelling.

#include "engine/storage/netcdf/netcdf4_merge.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/storage/hdf5/hdf5_attributes.h"

// Updates `object` from JSON text, which may be NULL, and removes the same keys from `stale`.
static tess_status
merge(json_t *object, json_t *stale, const char *text, const char *option, struct tsi_error *error)
{
    json_t *given = NULL;
    if (text == NULL) {
        return TESS_OK;
    }
    tess_status status = tsi_json_parse(
        (struct tsi_span){(const unsigned char *)text, strlen(text)}, option, &given, error);
    if (status == TESS_OK && !json_is_object(given)) {
        status = tsi_error_set(error, TESS_EINVAL, "%s is not a JSON object", option);
    }
    for (void *at = json_object_iter(given); at != NULL && status == TESS_OK;
         at = json_object_iter_next(given, at)) {
        char key[TSI_PATH_MAX];
        status = tsi_netcdf4_normalize(key, json_object_iter_key(at), error);
        if (status == TESS_OK && strcmp(key, json_object_iter_key(at)) != 0 &&
            json_object_get(given, key) != NULL) {
            status =
                tsi_error_set(error, TESS_EINVAL, "%s has '%s' in two Unicode forms", option, key);
        }
        if (status != TESS_OK) {
            break;
        }
        json_object_del(stale, key);
        if (json_object_set(object, key, json_object_iter_value(at)) != 0) {
            status = tsi_entry_no_memory(error);
        }
    }
    json_decref(given);
    return status == TESS_EFORMAT ? TESS_EINVAL : status;
}

tess_status
tsi_netcdf4_merge_options(const struct tsi_netcdf4_object *object,
                          const tess_netcdf_options *options, struct tsi_error *error)
{
    const tess_status status = merge(object->attributes, object->attribute_dtypes,
                                     options->attributes, "`attributes`", error);
    return status == TESS_OK ? merge(object->attribute_dtypes, NULL, options->attribute_dtypes,
                                     "`attribute_dtypes`", error)
                             : status;
}

tess_status
tsi_netcdf4_check_attribute_dtypes(const struct tsi_netcdf4_object *object,
                                   const tess_netcdf_options *options, struct tsi_error *error)
{
    json_t *given = json_object();
    tess_status status = merge(given, NULL, options->attribute_dtypes, "`attribute_dtypes`", error);
    for (void *at = json_object_iter(given); at != NULL && status == TESS_OK;
         at = json_object_iter_next(given, at)) {
        const char *key = json_object_iter_key(at);
        if (tsi_netcdf4_attribute(object, key) == NULL) {
            status = tsi_error_set(error, TESS_EINVAL,
                                   "`attribute_dtypes` names '%s', which is not an attribute", key);
        }
    }
    json_decref(given);
    return status;
}

// An attribute keeps its type, unless it was decoded, has several axes or has a dtype that NetCDF
// lacks.
static tess_status
inherit_type(const struct tsi_netcdf4_object *object, const struct tsi_entry *entry,
             const char *key, struct tsi_error *error)
{
    json_t *text = json_object_get(entry->stored_texts, key);
    const char *dtype = tsi_json_text(entry->attribute_dtypes, key);
    if ((text == NULL && tsi_netcdf4_dtype_called(dtype) == TESS_NONE) ||
        json_object_get(entry->encoding, key) != NULL ||
        json_is_array(json_array_get(json_object_get(entry->attributes, key), 0))) {
        return TESS_OK;
    }
    char name[TSI_PATH_MAX];
    if (tsi_netcdf4_normalize(name, key, error) != TESS_OK) {
        return TESS_EINVAL;
    }
    json_t *type = text != NULL ? json_pack("{sO}", "text", text) : json_string(dtype);
    return json_object_set_new(object->attribute_dtypes, name, type) == 0
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

// Another format may have kept NetCDF's own bookkeeping, which is out of date.
tess_status
tsi_netcdf4_inherit(const struct tsi_netcdf4_object *object, const char *attributes,
                    const tess_entry *like, struct tsi_error *error)
{
    const struct tsi_entry *entry = (const struct tsi_entry *)like;
    tess_status status =
        merge(object->attributes, object->attribute_dtypes, attributes, "`like`", error);
    for (void *at = json_object_iter(entry->attributes); at != NULL && status == TESS_OK;
         at = json_object_iter_next(entry->attributes, at)) {
        const char *key = json_object_iter_key(at);
        if (tsi_hdf5_is_reserved(key, false) || tsi_netcdf4_is_virtual_attribute(key)) {
            json_object_del(object->attributes, key);
        } else {
            status = inherit_type(object, entry, key, error);
        }
    }
    return status;
}

// Floats are not made integers, because on packed integers they are limits of the unpacked values.
static bool
holds_exactly(tess_dtype dtype, const json_t *value)
{
    if (json_is_array(value)) {
        bool holds = true;
        for (size_t i = 0; i < json_array_size(value) && holds; i++) {
            holds = !json_is_array(json_array_get(value, i)) &&
                    holds_exactly(dtype, json_array_get(value, i));
        }
        return holds;
    }
    uint64_t element[2];
    return (json_is_integer(value) ||
            (json_is_real(value) && tsi_dtype_kind(dtype) == TSI_KIND_FLOAT)) &&
           tsi_json_element(value, dtype, element) &&
           tsi_scalar_to_f64(dtype, (struct tsi_scalar){element[0]}) == json_number_value(value);
}

tess_status
tsi_netcdf4_infer_attribute_dtypes(const struct tsi_netcdf4_object *object, tess_dtype dtype,
                                   struct tsi_error *error)
{
    static const char *const names[] = {"valid_range",  "valid_min",   "valid_max",
                                        "actual_range", "flag_values", "flag_masks"};
    int failures = 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (json_object_get(object->attribute_dtypes, names[i]) == NULL &&
            holds_exactly(dtype, tsi_netcdf4_attribute(object, names[i]))) {
            failures |= json_object_set_new(object->attribute_dtypes, names[i],
                                            json_string(tess_dtype_name(dtype)));
        }
    }
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}
