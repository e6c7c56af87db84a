// SPDX-License-Identifier: Apache-2.0
//
// Format 2 names a time type by NumPy's code, "<M8[ns]". Format 3 has the extensions
// "numpy.datetime64" and "numpy.timedelta64", with a unit and a multiple of it.

#include "engine/storage/zarr/zarr_time.h"

#include <stdlib.h>
#include <string.h>

struct time_type {
    bool is_delta;
    long long scale;
    const char *unit;
};

static const char *const units[] = {"Y",  "M",  "W",  "D",  "h",  "m", "s",
                                    "ms", "us", "ns", "ps", "fs", "as"};

static bool
parse(const char *text, struct time_type *type)
{
    type->is_delta = text[0] == 't';
    const char *start = type->is_delta ? "timedelta64[" : "datetime64[";
    if (strncmp(text, start, strlen(start)) != 0) {
        return false;
    }
    const char *digits = text + strlen(start);
    const char *unit = digits + strspn(digits, "0123456789");
    type->scale = unit > digits ? strtoll(digits, NULL, 10) : 1;
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        const size_t length = strlen(units[i]);
        if (strncmp(unit, units[i], length) == 0 && strcmp(unit + length, "]") == 0) {
            type->unit = units[i];
            return type->scale > 0 && type->scale <= INT32_MAX;
        }
    }
    return false;
}

tess_status
tsi_zarr_set_time_type(struct tsi_zarr_node *node, tess_dtype dtype, const char *time_type,
                       struct tsi_error *error)
{
    struct time_type type;
    if (dtype != TESS_I64 || !parse(time_type, &type)) {
        return tsi_error_set(error, TESS_EDTYPE, "'%.100s' is not a time type with a unit for %s",
                             time_type, tess_dtype_name(dtype));
    }
    json_t *name =
        node->format == 2
            ? json_pack("s+", type.is_delta ? "<m8" : "<M8", strchr(time_type, '['))
            : json_pack("{ss s{ss sI}}", "name",
                        type.is_delta ? "numpy.timedelta64" : "numpy.datetime64", "configuration",
                        "unit", type.unit, "scale_factor", (json_int_t)type.scale);
    return json_object_set_new(node->document, node->format == 2 ? "dtype" : "data_type", name) == 0
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

bool
tsi_zarr_is_time_type(const char *stored, const char *time_type)
{
    struct time_type one;
    struct time_type other;
    return stored != NULL && parse(stored, &one) && parse(time_type, &other) &&
           one.is_delta == other.is_delta && one.scale == other.scale && one.unit == other.unit;
}
