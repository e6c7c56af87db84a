// SPDX-License-Identifier: Apache-2.0
//
// Numbers count by their values, because writers spell the same number in different ways.

#include "engine/storage/zarr/zarr_meaning.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/storage/json.h"

uint64_t
tsi_zarr_meaning_of_packing(const struct tsi_entry *entry)
{
    static const char *const names[] = {"scale_factor", "add_offset"};
    double numbers[] = {1, 0};
    bool is_packed = false;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const json_t *value = json_object_get(entry->attributes, names[i]);
        value = json_is_array(value) ? json_array_get(value, 0) : value;
        is_packed |= value != NULL && tsi_json_real(value, &numbers[i]);
    }
    return is_packed ? tsi_checksum(numbers, sizeof numbers) | 1 : 0;
}

static uint64_t
add_bytes(uint64_t sum, const void *data, size_t bytes)
{
    const uint64_t words[] = {sum, tsi_checksum(data, bytes)};
    return tsi_checksum(words, sizeof words);
}

static uint64_t
add_text(uint64_t sum, const char *text)
{
    return add_bytes(sum, text, text != NULL ? strlen(text) : 0);
}

static uint64_t
add_scalar(uint64_t sum, const json_t *value)
{
    const double number = json_is_true(value) ? 1 : json_number_value(value);
    return json_is_number(value) || json_is_boolean(value)
               ? add_bytes(sum, &number, sizeof number)
               : add_text(sum, json_string_value(value));
}

// Other units only label the numbers, and may be corrected while the array is read.
static bool
is_time_unit(const char *units)
{
    static const char *const durations[] = {"days",         "hours",        "minutes",    "seconds",
                                            "milliseconds", "microseconds", "nanoseconds"};
    bool is = units != NULL && strstr(units, "since") != NULL;
    for (size_t i = 0; units != NULL && i < sizeof durations / sizeof durations[0]; i++) {
        is |= strcmp(units, durations[i]) == 0;
    }
    return is;
}

uint64_t
tsi_zarr_meaning_of(const struct tsi_entry *entry)
{
    static const char *const names[] = {"scale_factor", "add_offset", "_FillValue", "missing_value",
                                        "_Unsigned",    "calendar",   "dtype"};
    const char *units = json_string_value(json_object_get(entry->attributes, "units"));
    uint64_t sum = add_text(0, is_time_unit(units) ? units : NULL);
    for (int a = 0; a < entry->told.shape.ndim; a++) {
        if (entry->told.dimensions[a] == NULL) {
            return 0;
        }
        sum = add_text(sum, entry->told.dimensions[a]);
    }
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const json_t *value = json_object_get(entry->attributes, names[i]);
        sum = add_scalar(sum, value);
        for (size_t k = 0; k < json_array_size(value); k++) {
            sum = add_scalar(sum, json_array_get(value, k));
        }
    }
    return sum | 1;
}
