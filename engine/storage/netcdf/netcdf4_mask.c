// SPDX-License-Identifier: Apache-2.0
//
// Decoded floats mark missing values with NaN, which the writer replaces. Undecoded elements
// already contain their masks, so the attributes must continue to match them.

#include "engine/storage/netcdf/netcdf4_mask.h"

#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"

// Returns `_FillValue` as a value of `dtype`, or NaN if it is not one.
static double
named_fill(const struct tsi_netcdf4_object *object, tess_dtype dtype)
{
    uint64_t element[2];
    return tsi_cf_mask_element(tsi_netcdf4_attribute(object, "_FillValue"), dtype, element)
               ? tsi_scalar_to_f64(dtype, (struct tsi_scalar){element[0]})
               : (double)NAN;
}

// Returns 0, or −1 if memory is out.
static int
set_element(const struct tsi_netcdf4_object *object, const char *name, const void *element,
            tess_dtype dtype)
{
    return json_object_set_new(object->attributes, name,
                               tsi_json_of_element(element, dtype, false)) |
           json_object_set_new(object->attribute_dtypes, name, json_string(tess_dtype_name(dtype)));
}

static bool
is_undecoded(const tess_netcdf_options *options)
{
    return options->like != NULL && !((const struct tsi_entry *)options->like)->is_decoded;
}

// Adds what the element of `given` that `value` names becomes in `dtype`, which is at least as
// wide.
static void
add_value(struct tsi_netcdf4_mask *mask, const json_t *value, tess_dtype given, tess_dtype dtype)
{
    uint64_t element[2];
    if (mask->count > TSI_CF_MASKS_MAX || !tsi_cf_mask_element(value, given, element)) {
        return;
    }
    const double real = tsi_scalar_to_f64(given, (struct tsi_scalar){element[0]});
    if (!isnan(real)) {
        mask->values[mask->count++] =
            given == dtype ? element[0] : tsi_scalar_from_f64(dtype, real).bits;
    }
}

static struct tsi_netcdf4_mask
read_mask(const struct tsi_netcdf4_object *object, tess_dtype given, tess_dtype dtype)
{
    struct tsi_netcdf4_mask mask = {0};
    const json_t *missing = tsi_netcdf4_attribute(object, "missing_value");
    add_value(&mask, tsi_netcdf4_attribute(object, "_FillValue"), given, dtype);
    mask.has_fill = mask.count > 0;
    add_value(&mask, missing, given, dtype);
    for (size_t i = 0; i < json_array_size(missing); i++) {
        add_value(&mask, json_array_get(missing, i), given, dtype);
    }
    return mask;
}

static bool
contains(const struct tsi_netcdf4_mask *mask, uint64_t value)
{
    bool is_found = false;
    for (int i = 0; i < mask->count; i++) {
        is_found |= mask->values[i] == value;
    }
    return is_found;
}

struct tsi_netcdf4_mask
tsi_netcdf4_inherit_mask(const struct tsi_netcdf4_object *object, tess_dtype given,
                         tess_dtype dtype, const tess_netcdf_options *options)
{
    // NaN is the default fill value of Zarr 2. As `_FillValue` it would hide `missing_value` from
    // CDO.
    if (((const struct tsi_entry *)options->like)->fill_is_mask &&
        tsi_netcdf4_attribute(object, "missing_value") != NULL &&
        isnan(named_fill(object, given))) {
        json_object_del(object->attributes, "_FillValue");
    }
    return is_undecoded(options) ? read_mask(object, given, dtype) : (struct tsi_netcdf4_mask){0};
}

tess_status
tsi_netcdf4_check_conversion(const tess_netcdf_options *options, tess_dtype given,
                             const struct tsi_netcdf4_conversion *conversion,
                             struct tsi_error *error)
{
    const tess_dtype dtype = conversion->dtype;
    if (!is_undecoded(options) || (dtype == given && !conversion->is_packed)) {
        return TESS_OK;
    }
    struct tsi_cf cf;
    const tess_status status = tsi_cf_read((const struct tsi_entry *)options->like, &cf, error);
    const bool is_widened = !conversion->is_packed && tess_dtype_promote(given, dtype) == dtype;
    if (status == TESS_OK &&
        (cf.meant != options->like->dtype || (cf.mask_count > 0 && !is_widened))) {
        return tsi_error_set(error, TESS_EINVAL,
                             "`like` is masked or has _Unsigned; open its dataset with decode_cf "
                             "to pack or convert the array");
    }
    return status;
}

// Gives a list of missing values the stored dtype if they all fit it, unless it has a dtype.
static tess_status
set_dtype_of_missing_values(const struct tsi_netcdf4_object *object, tess_dtype dtype,
                            struct tsi_error *error)
{
    const json_t *list = tsi_netcdf4_attribute(object, "missing_value");
    bool needs_dtype =
        json_is_array(list) && json_object_get(object->attribute_dtypes, "missing_value") == NULL;
    for (size_t i = 0; needs_dtype && i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        needs_dtype = !tsi_json_is_text(one) && tsi_json_element(one, dtype, (uint64_t[2]){0});
    }
    return needs_dtype && json_object_set_new(object->attribute_dtypes, "missing_value",
                                              json_string(tess_dtype_name(dtype))) != 0
               ? tsi_entry_no_memory(error)
               : TESS_OK;
}

// Reads `missing_value` into `element`. Returns false unless it is a number of that dtype.
static bool
read_missing_value(const struct tsi_netcdf4_object *object, tess_dtype dtype, uint64_t element[2])
{
    const json_t *missing = tsi_netcdf4_attribute(object, "missing_value");
    return missing != NULL && !tsi_json_is_text(missing) &&
           tsi_json_element(missing, dtype, element);
}

// The fill value is the first that exists of the option, `_FillValue`, `missing_value` and the
// default. `missing_value` counts because xarray cannot save a variable whose two masks differ.
static tess_status
choose_fill(const struct tsi_netcdf4_object *object, const tess_netcdf_options *options,
            struct tsi_netcdf4_conversion *conversion, struct tsi_error *error)
{
    const tess_dtype dtype = conversion->dtype;
    const json_t *mask = tsi_netcdf4_attribute(object, "_FillValue");
    if (!read_missing_value(object, dtype, conversion->fill)) {
        conversion->fill[0] = tsi_dtype_kind(dtype) == TSI_KIND_FLOAT
                                  ? tsi_scalar_from_f64(dtype, NAN).bits
                                  : tsi_netcdf4_default_fill(dtype);
    } else if (json_object_get(object->attribute_dtypes, "missing_value") == NULL &&
               set_element(object, "missing_value", conversion->fill, dtype) != 0) {
        return tsi_entry_no_memory(error);
    }
    if (options->fill_value != NULL) {
        memcpy(conversion->fill, options->fill_value, tess_dtype_bytes(dtype));
    } else if (mask != NULL && !tsi_cf_mask_element(mask, dtype, conversion->fill)) {
        return tsi_error_set(error, TESS_EDTYPE, "_FillValue is not a value of %s",
                             tess_dtype_name(dtype));
    }
    return set_dtype_of_missing_values(object, dtype, error);
}

// The masks of undecoded elements must remain, unless the user removes them explicitly. Some
// readers ignore `missing_value` beside `_FillValue`, so the latter must not be a new value.
static tess_status
check_fill(const struct tsi_netcdf4_object *object, const tess_netcdf_options *options,
           const struct tsi_netcdf4_mask *stored, const struct tsi_netcdf4_conversion *conversion,
           struct tsi_error *error)
{
    const struct tsi_netcdf4_mask named = read_mask(object, conversion->dtype, conversion->dtype);
    const uint64_t fill = conversion->fill[0];
    const bool has_fill = named.has_fill || options->fill_value != NULL;
    for (int i = 0; i < stored->count && !conversion->is_copy; i++) {
        const char *attribute = i == 0 && stored->has_fill ? "_FillValue" : "missing_value";
        if (!json_is_null(json_object_get(object->attributes, attribute)) &&
            (!contains(&named, stored->values[i]) || (has_fill && !contains(stored, fill)))) {
            return tsi_error_set(error, TESS_EINVAL,
                                 "`like` marks missing values with another %s; open its dataset "
                                 "with decode_cf to change that",
                                 attribute);
        }
    }
    return named.has_fill && named.values[0] != fill
               ? tsi_error_set(error, TESS_EINVAL,
                               "`fill_value` differs from the attribute _FillValue")
               : TESS_OK;
}

tess_status
tsi_netcdf4_set_fill(const struct tsi_netcdf4_object *object, tess_dtype given,
                     const tess_netcdf_options *options, const struct tsi_netcdf4_mask *stored,
                     struct tsi_netcdf4_conversion *conversion, struct tsi_error *error)
{
    const tess_dtype dtype = conversion->dtype;
    const bool is_removed = json_is_null(json_object_get(object->attributes, "_FillValue"));
    const bool is_named =
        options->fill_value != NULL || tsi_netcdf4_attribute(object, "_FillValue") != NULL;
    const bool has_missing = read_missing_value(object, dtype, (uint64_t[2]){0});
    const bool has_nan = tsi_dtype_kind(given) == TSI_KIND_FLOAT;
    const bool keeps_nan = tsi_dtype_kind(dtype) == TSI_KIND_FLOAT;
    tess_status status = choose_fill(object, options, conversion, error);
    status = status == TESS_OK ? check_fill(object, options, stored, conversion, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    if (!is_named && stored->count > 0 &&
        json_is_array(tsi_netcdf4_attribute(object, "missing_value"))) {
        conversion->fill[0] = stored->values[0];
    }
    const double fill = tsi_scalar_to_f64(dtype, (struct tsi_scalar){conversion->fill[0]});
    // A copy keeps its elements, even NaN beside another mask.
    const bool is_unchanged = conversion->is_copy && is_undecoded(options);
    conversion->replaces_nan =
        has_nan && !isnan(fill) && !is_unchanged && (is_named || has_missing || !is_removed);
    const bool is_written =
        is_named || (has_nan && !is_removed && !(is_undecoded(options) && keeps_nan));
    return is_written && set_element(object, "_FillValue", conversion->fill, dtype) != 0
               ? tsi_entry_no_memory(error)
               : TESS_OK;
}
