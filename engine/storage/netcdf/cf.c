// SPDX-License-Identifier: Apache-2.0
//
// In Zarr 2 xarray takes the array's fill value for _FillValue. In Zarr 3 it is an attribute, for
// floats the base64 of a float64.

#include "engine/storage/netcdf/cf.h"

#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/log.h"
#include "engine/base/text.h"
#include "engine/storage/base64.h"

static bool
read_base64(const char *text, double *real)
{
    enum { LENGTH = TSI_BASE64_BYTES(sizeof *real) - 1 };
    unsigned char decoded[LENGTH];
    size_t bytes = 0;
    if (text == NULL || strlen(text) != LENGTH ||
        !tsi_base64_decode(text, LENGTH, decoded, &bytes) || bytes != sizeof *real) {
        return false;
    }
    memcpy(real, decoded, sizeof *real);
    return true;
}

// False if there are too many.
static bool
add_mask(struct tsi_cf *cf, tess_dtype stored, double value)
{
    const double range = ldexp(1, 8 * (int)tess_dtype_bytes(stored));
    if (tsi_dtype_kind(stored) == TSI_KIND_FLOAT) {
        value = tsi_scalar_to_f64(stored, tsi_scalar_from_f64(stored, value));
    } else if (cf->meant != stored && tsi_dtype_kind(stored) == TSI_KIND_SIGNED) {
        value += value < 0 ? range : 0;
    } else if (cf->meant != stored) {
        value -= value >= range / 2 ? range : 0;
    }
    if (isnan(value) || (cf->mask_count > 0 && cf->mask[cf->mask_count - 1] == value)) {
        return true;
    }
    if (cf->mask_count == TSI_CF_MASKS_MAX) {
        return false;
    }
    cf->mask[cf->mask_count++] = value;
    return true;
}

static tess_status
read_masks(const struct tsi_entry *entry, const char *name, struct tsi_cf *cf,
           struct tsi_error *error)
{
    const json_t *all = json_object_get(entry->attributes, name);
    const size_t count =
        json_is_array(all) ? json_array_size(all) : all != NULL && !json_is_null(all);
    for (size_t i = 0; i < count; i++) {
        const json_t *one = json_is_array(all) ? json_array_get(all, i) : all;
        double value = 0;
        const bool is_number =
            tsi_json_real(one, &value) || read_base64(json_string_value(one), &value);
        cf->has_text_mask |= !is_number && json_is_string(one);
        if (is_number ? !add_mask(cf, entry->told.dtype, value) : !json_is_string(one)) {
            return tsi_error_set(error, TESS_EFORMAT, "the attribute '%s' is not up to %d numbers",
                                 name, TSI_CF_MASKS_MAX);
        }
    }
    return TESS_OK;
}

static tess_status
read_factor(const struct tsi_entry *entry, const char *name, bool *is_there, double *real,
            struct tsi_error *error)
{
    const json_t *value = json_object_get(entry->attributes, name);
    *is_there = value != NULL;
    if (value != NULL &&
        !tsi_json_real(json_array_size(value) == 1 ? json_array_get(value, 0) : value, real)) {
        return tsi_error_set(error, TESS_EFORMAT, "the attribute '%s' is not a number", name);
    }
    return TESS_OK;
}

static tess_dtype
decoded_dtype(const struct tsi_cf *cf, int single_count)
{
    const bool is_float = tsi_dtype_kind(cf->meant) == TSI_KIND_FLOAT;
    const size_t bytes = tess_dtype_bytes(cf->meant);
    if (cf->has_offset) {
        return single_count == 2 && (is_float || bytes != 4) ? TESS_F32 : TESS_F64;
    }
    if (cf->has_scale) {
        return single_count == 1 ? TESS_F32 : TESS_F64;
    }
    return is_float || (cf->mask_count == 0 && !cf->has_text_mask) ? cf->meant
           : bytes <= 2                                            ? TESS_F32
                                                                   : TESS_F64;
}

bool
tsi_cf_applies(const struct tsi_entry *entry)
{
    const tess_dtype stored = entry->told.dtype;
    return stored != TESS_BOOL && tsi_dtype_part(stored) == stored && entry->told.time_type == NULL;
}

tess_status
tsi_cf_read(const struct tsi_entry *entry, struct tsi_cf *cf, struct tsi_error *error)
{
    const tess_dtype stored = entry->told.dtype;
    const char *is_unsigned = tsi_json_text(entry->attributes, "_Unsigned");
    *cf = (struct tsi_cf){.meant = stored, .decoded = stored};
    if (!tsi_cf_applies(entry)) {
        return TESS_OK;
    }
    if (tsi_dtype_kind(stored) == TSI_KIND_SIGNED && strcmp(is_unsigned, "true") == 0) {
        cf->meant = stored + (TESS_U8 - TESS_I8);
    } else if (tsi_dtype_kind(stored) == TSI_KIND_UNSIGNED && strcmp(is_unsigned, "false") == 0) {
        cf->meant = stored - (TESS_U8 - TESS_I8);
    }
    if (entry->fill_is_mask) {
        add_mask(cf, stored, tsi_scalar_to_f64(stored, (struct tsi_scalar){entry->layout.fill[0]}));
    }
    tess_status status = read_masks(entry, "_FillValue", cf, error);
    status = status == TESS_OK ? read_masks(entry, "missing_value", cf, error) : status;
    status = status == TESS_OK
                 ? read_factor(entry, "scale_factor", &cf->has_scale, &cf->scale, error)
                 : status;
    status = status == TESS_OK
                 ? read_factor(entry, "add_offset", &cf->has_offset, &cf->offset, error)
                 : status;
    cf->decoded = decoded_dtype(cf, entry->single_count);
    return status;
}

bool
tsi_cf_mask_element(const json_t *value, tess_dtype dtype, uint64_t mask[2])
{
    double real = 0;
    if (!read_base64(json_string_value(value), &real)) {
        return value != NULL && tsi_json_element(value, dtype, mask);
    }
    mask[0] = tsi_scalar_from_f64(dtype, real).bits;
    return tsi_dtype_kind(dtype) == TSI_KIND_FLOAT ||
           tsi_scalar_to_f64(dtype, (struct tsi_scalar){mask[0]}) == real;
}

static bool
read_mask(const json_t *attributes, tess_dtype dtype, uint64_t mask[2])
{
    return tsi_cf_mask_element(json_object_get(attributes, "_FillValue"), dtype, mask);
}

static json_t *
mask_of_format_3(const uint64_t mask[2], tess_dtype dtype)
{
    if (tsi_dtype_kind(dtype) != TSI_KIND_FLOAT) {
        return tsi_json_of_element(mask, dtype, true);
    }
    const double real = tsi_scalar_to_f64(dtype, (struct tsi_scalar){mask[0]});
    char text[TSI_BASE64_BYTES(sizeof real)];
    return json_string(tsi_base64_encode((const unsigned char *)&real, sizeof real, text));
}

// False when memory is out.
static bool
move_mask(const struct tsi_entry *entry, struct tsi_cf_copy *copy, json_t *attributes)
{
    uint64_t mask[2] = {0};
    if (entry->fill_is_mask) {
        memcpy(mask, entry->layout.fill, sizeof mask);
    } else if (!read_mask(entry->attributes, entry->told.dtype, mask)) {
        double real = 0;
        // NaN masks no integer, and xarray cannot open an array of Zarr 3 that has such a mask.
        if (tsi_json_real(json_object_get(attributes, "_FillValue"), &real) && isnan(real)) {
            json_object_del(attributes, "_FillValue");
        }
        copy->has_fill &= copy->format == 3;
        return true;
    }
    copy->has_fill = true;
    memcpy(copy->fill, mask, sizeof mask);
    if (copy->format == 2 && !copy->has_dimensions && mask[0] == 0) {
        return true;
    }
    if (copy->format == 2) {
        json_object_del(attributes, "_FillValue");
        return true;
    }
    return json_object_set_new(attributes, "_FillValue",
                               mask_of_format_3(mask, entry->told.dtype)) == 0;
}

// Zarr has no enumerations. The flags of the CF conventions stand for one if their names are free
// and its labels are single words. False when memory is out.
static bool
add_labels(json_t *labels, json_t *attributes)
{
    struct tsi_text meanings = {0};
    json_t *values = json_array();
    bool are_flags = json_object_get(attributes, "flag_values") == NULL &&
                     json_object_get(attributes, "flag_meanings") == NULL &&
                     json_object_get(attributes, "flag_masks") == NULL;
    int failures = 0;
    for (void *at = json_object_iter(labels); at != NULL; at = json_object_iter_next(labels, at)) {
        const char *label = json_object_iter_key(at);
        are_flags &= label[0] != '\0' && strpbrk(label, " \t\r\n") == NULL;
        tsi_text_add(&meanings, "%s%s", json_array_size(values) > 0 ? " " : "", label);
        failures |= json_array_append(values, json_object_iter_value(at));
    }
    if (are_flags) {
        failures |= json_object_set(attributes, "flag_values", values);
        failures |= json_object_set_new(attributes, "flag_meanings",
                                        json_string(tsi_text_chars(&meanings)));
    } else if (json_object_get(attributes, TSI_CF_LABELS) == NULL) {
        failures |= json_object_set(attributes, TSI_CF_LABELS, labels);
    }
    const bool is_added = failures == 0 && !meanings.failed;
    json_decref(values);
    tsi_text_fini(&meanings);
    return is_added;
}

tess_status
tsi_cf_copy(const struct tsi_entry *entry, struct tsi_cf_copy *copy, struct tsi_error *error)
{
    const bool is_real = tsi_dtype_part(entry->told.dtype) == entry->told.dtype;
    json_t *attributes = json_copy(copy->is_decoded ? tsi_entry_shown(entry) : entry->attributes);
    copy->has_dimensions = entry->told.shape.ndim == 0;
    for (int a = 0; a < entry->told.shape.ndim; a++) {
        copy->has_dimensions |= entry->told.dimensions[a] != NULL;
    }
    copy->has_fill = entry->told.fill_value != NULL && !copy->is_decoded;
    if (copy->has_fill) {
        memcpy(copy->fill, entry->told.fill_value, tess_dtype_bytes(entry->told.dtype));
    }
    if (attributes != NULL && (!copy->has_labels || add_labels(entry->labels, attributes)) &&
        (copy->is_decoded || !is_real || move_mask(entry, copy, attributes))) {
        copy->attributes = tsi_json_print(&copy->arena, attributes);
    }
    json_decref(attributes);
    return copy->attributes != NULL ? TESS_OK : tsi_entry_no_memory(error);
}

// The attributes of the copy, with those of the options over them.
static tess_status
add_attributes(struct tsi_cf_copy *copy, const char *text, struct tsi_error *error)
{
    json_t *values[2] = {0};
    const char *const texts[] = {copy->attributes, text};
    tess_status status = TESS_OK;
    for (int i = 0; i < 2 && status == TESS_OK; i++) {
        status =
            tsi_json_parse((struct tsi_span){(const unsigned char *)texts[i], strlen(texts[i])},
                           "the option 'attributes'", &values[i], error);
    }
    if (status == TESS_OK && !json_is_object(values[1])) {
        status = tsi_error_set(error, TESS_EINVAL, "the option 'attributes' is not a JSON object");
    } else if (status == TESS_OK) {
        const bool is_merged = json_object_update(values[0], values[1]) == 0;
        copy->attributes = is_merged ? tsi_json_print(&copy->arena, values[0]) : NULL;
        status = copy->attributes != NULL ? TESS_OK : tsi_entry_no_memory(error);
        // Their mask becomes the fill value.
        copy->has_fill &= json_object_get(values[1], "_FillValue") == NULL;
    }
    json_decref(values[0]);
    json_decref(values[1]);
    return status == TESS_EFORMAT ? TESS_EINVAL : status;
}

// Elements that were converted without being decoded would be masked and scaled wrongly.
static tess_status
check_like(const struct tsi_entry *entry, const struct tsi_zarr_draft *draft,
           const tess_store_options *options, struct tsi_error *error)
{
    struct tsi_cf cf;
    if (entry->told.is_group || entry->told.refusal != NULL) {
        return tsi_error_set(error, TESS_EINVAL, "`like` is not an array that can be read");
    }
    if (options->dimensions == NULL && draft->shape.ndim != entry->told.shape.ndim) {
        return tsi_error_set(error, TESS_ESHAPE,
                             "the array has %d axes and `like` has %d, so `dimensions` are needed",
                             draft->shape.ndim, entry->told.shape.ndim);
    }
    if (entry->is_decoded || draft->dtype == entry->told.dtype) {
        return TESS_OK;
    }
    const tess_status status = tsi_cf_read(entry, &cf, error);
    return status == TESS_OK && (cf.mask_count > 0 || cf.has_scale || cf.has_offset ||
                                 cf.meant != entry->told.dtype)
               ? tsi_error_set(error, TESS_EDTYPE,
                               "the array has %s, but `like` is masked or packed in %s; open its "
                               "dataset with decode_cf",
                               tess_dtype_name(draft->dtype), tess_dtype_name(entry->told.dtype))
               : status;
}

// Undecoded elements contain the old mask, which a new one would turn into data.
static void
warn_of_new_mask(const struct tsi_entry *entry, const struct tsi_cf_copy *copy,
                 const void *fill_value)
{
    const tess_dtype dtype = entry->told.dtype;
    uint64_t old[2] = {entry->layout.fill[0]};
    if (copy->is_decoded || !tsi_cf_applies(entry) ||
        (!entry->fill_is_mask && !read_mask(entry->attributes, dtype, old)) ||
        isnan(tsi_scalar_to_f64(dtype, (struct tsi_scalar){old[0]}))) {
        return;
    }
    json_t *attributes = NULL;
    uint64_t named[2];
    (void)tsi_json_parse(
        (struct tsi_span){(const unsigned char *)copy->attributes, strlen(copy->attributes)}, "",
        &attributes, NULL);
    const void *mask = copy->format == 2 && fill_value != NULL ? fill_value
                       : read_mask(attributes, dtype, named)   ? named
                                                               : old;
    if (memcmp(mask, old, tess_dtype_bytes(dtype)) != 0) {
        tsi_log(TSI_LOG_WARNING, "the mask changes",
                "the values that `like` marks as missing will be read as data; open its dataset "
                "with decode_cf to change the fill value");
    }
    json_decref(attributes);
}

tess_status
tsi_cf_apply_like(const struct tsi_zarr_draft *draft, tess_store_options *options,
                  struct tsi_cf_copy *copy, struct tsi_error *error)
{
    const struct tsi_entry *entry = (const struct tsi_entry *)options->like;
    const bool has_same_dtype = draft->dtype == entry->told.dtype;
    copy->is_decoded = entry->is_decoded || !has_same_dtype;
    copy->has_labels &= entry->labels != NULL && (has_same_dtype || entry->is_decoded);
    tess_status status = check_like(entry, draft, options, error);
    status = status == TESS_OK ? tsi_cf_copy(entry, copy, error) : status;
    if (status == TESS_OK && options->attributes != NULL) {
        status = add_attributes(copy, options->attributes, error);
    }
    if (status == TESS_OK) {
        warn_of_new_mask(entry, copy, options->fill_value);
    }
    options->attributes = copy->attributes;
    options->fill_value =
        options->fill_value == NULL && copy->has_fill ? copy->fill : options->fill_value;
    if (options->dimensions == NULL && copy->has_dimensions) {
        options->dimensions = entry->told.dimensions;
    }
    if (options->time_type == NULL && has_same_dtype) {
        options->time_type = entry->told.time_type;
    }
    return status;
}

bool
tsi_cf_is_exact_time(const struct tsi_entry *entry)
{
    const json_t *attributes = entry->attributes;
    return (entry->told.dtype == TESS_I64 || entry->told.dtype == TESS_U64) &&
           (strstr(tsi_json_text(attributes, "units"), " since ") != NULL ||
            strstr(tsi_json_text(attributes, "dtype"), "timedelta") != NULL);
}

tess_status
tsi_cf_encode_mask(struct tsi_zarr_node *node, bool sets_fill, struct tsi_error *error)
{
    const bool is_of_3 = node->format == 3;
    json_t *attributes = is_of_3 ? json_object_get(node->document, "attributes") : node->attributes;
    const json_t *names = is_of_3 ? json_object_get(node->document, "dimension_names")
                                  : json_object_get(attributes, "_ARRAY_DIMENSIONS");
    bool is_big_endian = false;
    const tess_dtype dtype = tsi_npy_dtype(
        tsi_json_text(node->document, is_of_3 ? "data_type" : "dtype"), &is_big_endian);
    uint64_t mask[2] = {0};
    if (names == NULL || dtype == TESS_NONE || tsi_dtype_part(dtype) != dtype ||
        !read_mask(attributes, dtype, mask)) {
        return TESS_OK;
    }
    int failures = 0;
    if (is_of_3) {
        failures |= json_object_set_new(attributes, "_FillValue", mask_of_format_3(mask, dtype));
    }
    if (sets_fill) {
        failures |= json_object_set_new(node->document, "fill_value",
                                        tsi_json_of_element(mask, dtype, true));
    }
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}
