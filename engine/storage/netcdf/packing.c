// SPDX-License-Identifier: Apache-2.0
//
// No attribute of a decoded array may describe its packed form, or a reader of a copy would decode
// it again. The limits of valid values are packed like the elements, and are decoded with the same
// roundings, so that an element at a limit stays valid. Some files give the limits of packed
// integers as floats; those are decoded already.

#include "engine/storage/netcdf/packing.h"

#include <math.h>

#include "engine/base/dtype.h"
#include "engine/storage/netcdf/cf.h"

static double
rounded(const struct tsi_cf *cf, double value)
{
    return tsi_scalar_to_f64(cf->decoded, tsi_scalar_from_f64(cf->decoded, value));
}

// Returns a new reference, or NULL when memory is out.
static json_t *
decode_limit(const struct tsi_cf *cf, tess_dtype stored, json_t *limit)
{
    const bool is_scaled = cf->has_scale || cf->has_offset;
    uint64_t element[2] = {0};
    double value = 0;
    if (tsi_json_is_text(limit) || !tsi_json_real(limit, &value) || !isfinite(value) ||
        (json_is_real(limit) && tsi_dtype_kind(stored) != TSI_KIND_FLOAT)) {
        return json_incref(limit);
    }
    if (cf->meant != stored && tsi_json_element(limit, stored, element)) {
        if (!is_scaled) {
            return tsi_json_of_element(element, cf->meant, false);
        }
        value = tsi_scalar_to_f64(cf->meant, (struct tsi_scalar){element[0]});
    }
    if (!is_scaled) {
        return json_incref(limit);
    }
    value = rounded(cf, value);
    value = cf->has_scale ? rounded(cf, value * rounded(cf, cf->scale)) : value;
    value = cf->has_offset ? rounded(cf, value + rounded(cf, cf->offset)) : value;
    return tsi_json_of_element(&value, TESS_F64, false);
}

// A negative scale turns the lower limit into the upper one.
static int
decode_limits(const struct tsi_cf *cf, struct tsi_entry *entry)
{
    static const char *const names[] = {"valid_min", "valid_range", "valid_max"};
    const tess_dtype stored = entry->told.dtype;
    int failures = 0;
    for (int i = 0; i < 3; i++) {
        json_t *old = json_object_get(entry->attributes, names[i]);
        json_t *made = json_is_array(old) ? json_array()
                       : old != NULL      ? decode_limit(cf, stored, old)
                                          : NULL;
        const bool is_reversed = cf->has_scale && cf->scale < 0;
        bool is_changed = !json_is_array(old) && made != old;
        for (size_t k = 0; k < json_array_size(old); k++) {
            json_t *limit = decode_limit(cf, stored, json_array_get(old, k));
            is_changed |= limit != json_array_get(old, k);
            failures |= json_array_insert_new(made, is_reversed ? 0 : k, limit);
        }
        if (is_changed) {
            const char *name = names[is_reversed ? 2 - i : i];
            if (json_object_get(entry->decoded_attributes, names[i]) == old && name != names[i]) {
                json_object_del(entry->decoded_attributes, names[i]);
            }
            failures |= json_object_set(entry->encoding, names[i], old);
            failures |= json_object_set(entry->decoded_attributes, name, made);
        }
        json_decref(made);
    }
    return failures;
}

tess_status
tsi_packing_remove(struct tsi_entry *entry, struct tsi_error *error)
{
    static const char *const applied[] = {"_FillValue", "missing_value", "scale_factor",
                                          "add_offset", "_Unsigned"};
    const tess_dtype stored = entry->told.dtype;
    struct tsi_cf cf;
    if (stored == TESS_NONE || !tsi_cf_applies(entry) || tsi_cf_read(entry, &cf, NULL) != TESS_OK) {
        return TESS_OK;
    }
    entry->decoded_attributes = json_copy(entry->attributes);
    entry->encoding = json_object();
    int failures = entry->decoded_attributes == NULL || entry->encoding == NULL;
    for (size_t i = 0; i < sizeof applied / sizeof applied[0]; i++) {
        json_t *value = json_object_get(entry->attributes, applied[i]);
        if (value != NULL) {
            failures |= json_object_set(entry->encoding, applied[i], value);
            json_object_del(entry->decoded_attributes, applied[i]);
        }
    }
    failures |= decode_limits(&cf, entry);
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}
