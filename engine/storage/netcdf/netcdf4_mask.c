// SPDX-License-Identifier: Apache-2.0
//
// Decoded floats mark missing values with NaN, which the writer replaces. Undecoded elements
// already contain their masks, so the attributes must continue to match them.

#include "engine/storage/netcdf/netcdf4_mask.h"

#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/storage/netcdf/cf.h"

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
is_copy(const tess_netcdf_options *options)
{
    return options->like != NULL && !((const struct tsi_entry *)options->like)->is_decoded;
}

struct tsi_netcdf4_mask
tsi_netcdf4_inherit_mask(const struct tsi_netcdf4_object *object, tess_dtype given,
                         const tess_netcdf_options *options)
{
    // NaN is the default fill value of Zarr 2. As `_FillValue` it would hide `missing_value` from
    // CDO.
    if (((const struct tsi_entry *)options->like)->fill_is_mask &&
        tsi_netcdf4_attribute(object, "missing_value") != NULL &&
        isnan(named_fill(object, given))) {
        json_object_del(object->attributes, "_FillValue");
    }
    const bool exists =
        is_copy(options) && (tsi_netcdf4_attribute(object, "_FillValue") != NULL ||
                             tsi_netcdf4_attribute(object, "missing_value") != NULL);
    return (struct tsi_netcdf4_mask){exists, exists ? named_fill(object, given) : (double)NAN};
}

tess_status
tsi_netcdf4_check_conversion(const tess_netcdf_options *options, tess_dtype given,
                             const struct tsi_netcdf4_conversion *conversion,
                             struct tsi_error *error)
{
    const tess_dtype dtype = conversion->dtype;
    if (!is_copy(options) || (dtype == given && !conversion->is_packed)) {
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

tess_status
tsi_netcdf4_set_fill(const struct tsi_netcdf4_object *object, tess_dtype given,
                     const tess_netcdf_options *options, struct tsi_netcdf4_mask stored,
                     struct tsi_netcdf4_conversion *conversion, struct tsi_error *error)
{
    const tess_dtype dtype = conversion->dtype;
    const bool is_removed = json_is_null(json_object_get(object->attributes, "_FillValue"));
    const bool is_named =
        options->fill_value != NULL || tsi_netcdf4_attribute(object, "_FillValue") != NULL;
    const bool has_missing = read_missing_value(object, dtype, (uint64_t[2]){0});
    const bool has_nan = tsi_dtype_kind(given) == TSI_KIND_FLOAT;
    const bool keeps_nan = tsi_dtype_kind(dtype) == TSI_KIND_FLOAT;
    const tess_status status = choose_fill(object, options, conversion, error);
    if (status != TESS_OK) {
        return status;
    }
    const double fill = tsi_scalar_to_f64(dtype, (struct tsi_scalar){conversion->fill[0]});
    if (!isnan(stored.fill) && !is_removed &&
        fill != (dtype == TESS_F32 ? (double)(float)stored.fill : stored.fill)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "`like` marks missing values with another _FillValue; open its "
                             "dataset with decode_cf to change that");
    }
    if (islessgreater(fill, named_fill(object, dtype))) {
        return tsi_error_set(error, TESS_EINVAL,
                             "`fill_value` differs from the attribute _FillValue");
    }
    // A copy keeps its elements, even NaN beside another mask.
    const bool is_unchanged = keeps_nan && options->fill_value == NULL &&
                              (!isnan(stored.fill) || (stored.exists && !is_named));
    conversion->replaces_nan =
        has_nan && !isnan(fill) && !is_unchanged && (is_named || has_missing || !is_removed);
    const bool is_written =
        is_named || (has_nan && !is_removed && !(is_copy(options) && keeps_nan));
    return is_written && set_element(object, "_FillValue", conversion->fill, dtype) != 0
               ? tsi_entry_no_memory(error)
               : TESS_OK;
}
