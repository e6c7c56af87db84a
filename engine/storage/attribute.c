// SPDX-License-Identifier: Apache-2.0
//
// Attributes by name. Lists of lists count as one list, in C order.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/storage/netcdf/cf.h"

#define FILL_VALUE "_FillValue"

// Calls `visit` with each value that is no list, until it returns false.
static bool
each_value(const json_t *value, bool (*visit)(const json_t *, void *), void *context)
{
    bool goes_on = json_is_array(value) || visit(value, context);
    for (size_t i = 0; i < json_array_size(value) && goes_on; i++) {
        goes_on = each_value(json_array_get(value, i), visit, context);
    }
    return goes_on;
}

static const json_t *
find(const tess_entry *entry, const char *name)
{
    const struct tsi_entry *whole = (const struct tsi_entry *)entry;
    if (entry == NULL || name == NULL) {
        return NULL;
    }
    const json_t *shown = json_object_get(tsi_entry_shown(whole), name);
    return shown != NULL ? shown : json_object_get(whole->attributes, name);
}

// In Zarr 2 the fill value stands for the attribute.
static bool
is_fill_value(const tess_entry *entry, const char *name)
{
    return entry != NULL && name != NULL && strcmp(name, FILL_VALUE) == 0 &&
           ((const struct tsi_entry *)entry)->fill_is_mask && find(entry, name) == NULL;
}

const char *
tess_entry_attribute_name(const tess_entry *entry, int64_t index)
{
    const struct tsi_entry *whole = (const struct tsi_entry *)entry;
    json_t *all = entry != NULL && index >= 0 ? tsi_entry_shown(whole) : NULL;
    void *at = json_object_iter(all);
    for (int64_t i = 0; i < index && at != NULL; i++) {
        at = json_object_iter_next(all, at);
    }
    if (at != NULL) {
        return json_object_iter_key(at);
    }
    const bool has_fill = is_fill_value(entry, FILL_VALUE) && whole->decoded_attributes == NULL;
    return has_fill && index == (int64_t)json_object_size(all) ? FILL_VALUE : NULL;
}

struct search {
    int64_t count; // of the values before the one that is wanted
    int64_t wanted;
    const json_t *found;
};

static bool
count_value(const json_t *value, void *context)
{
    struct search *search = context;
    search->found = search->count++ == search->wanted ? value : NULL;
    return search->found == NULL;
}

int64_t
tess_entry_attribute_count(const tess_entry *entry, const char *name)
{
    struct search search = {.wanted = -1};
    if (find(entry, name) == NULL) {
        return is_fill_value(entry, name) ? 1 : -1;
    }
    each_value(find(entry, name), count_value, &search);
    return search.count;
}

const char *
tess_entry_attribute_text(const tess_entry *entry, const char *name, int64_t index)
{
    struct search search = {.wanted = index};
    each_value(find(entry, name), count_value, &search);
    return tsi_json_is_text(search.found) ? json_string_value(search.found) : NULL;
}

struct numbers {
    tess_dtype dtype;
    bool is_mask;
    unsigned char *out; // NULL: they are only checked
};

static bool
take_number(const json_t *value, void *context)
{
    struct numbers *numbers = context;
    uint64_t element[2] = {0};
    double real = 0;
    bool is_number = false;
    if (numbers->is_mask) {
        is_number = tsi_cf_mask_element(value, numbers->dtype, element);
    } else if (json_is_boolean(value)) {
        is_number = true;
        element[0] = tsi_scalar_from_f64(numbers->dtype, json_is_true(value)).bits;
    } else {
        is_number = !tsi_json_is_text(value) && tsi_json_real(value, &real) &&
                    tsi_json_element(value, numbers->dtype, element);
    }
    if (numbers->out != NULL) {
        numbers->out = mempcpy(numbers->out, element, tess_dtype_bytes(numbers->dtype));
    }
    return is_number;
}

static tess_status
take_numbers(const json_t *value, struct numbers numbers, void *out)
{
    if (!each_value(value, take_number, &numbers)) {
        return TESS_EDTYPE;
    }
    numbers.out = out;
    each_value(value, take_number, &numbers);
    return TESS_OK;
}

tess_status
tess_entry_attribute_numbers(const tess_entry *entry, const char *name, tess_dtype dtype, void *out,
                             int64_t count)
{
    const int64_t found_count = tess_entry_attribute_count(entry, name);
    if (found_count < 0 || (out == NULL && count > 0)) {
        return TESS_EINVAL;
    }
    if (!tsi_dtype_is_valid((int)dtype) || tsi_dtype_part(dtype) != dtype) {
        return TESS_EDTYPE;
    }
    if (found_count != count) {
        return TESS_ESHAPE;
    }
    const struct numbers numbers = {.dtype = dtype, .is_mask = strcmp(name, FILL_VALUE) == 0};
    if (!is_fill_value(entry, name)) {
        return take_numbers(find(entry, name), numbers, out);
    }
    json_t *fill = tsi_json_of_element(entry->fill_value, entry->dtype, false);
    const tess_status status = fill == NULL          ? TESS_ENOMEM
                               : json_is_array(fill) ? TESS_EDTYPE
                                                     : take_numbers(fill, numbers, out);
    json_decref(fill);
    return status;
}
