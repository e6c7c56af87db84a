// SPDX-License-Identifier: Apache-2.0
//
// Many readers mask the values outside `valid_range`, `valid_min` and `valid_max`. Limits that come
// from `like` need not hold for a computed array, but they may also mark values that were invalid
// from the start, so values outside them cause only a warning.
//
// The check reads the written file, since the arrays must be computed only once. Workers may have
// no access to that file.

#include <inttypes.h>
#include <math.h>

#include "engine/base/log.h"
#include "engine/ops/io/netcdf.h"
#include "engine/storage/netcdf/cf.h"

// Returns a limit in the terms of the elements, which `_Unsigned` may reinterpret.
static double
read_limit(const struct tsi_entry *entry, const struct tsi_cf *cf, bool is_upper)
{
    const json_t *limit =
        json_array_get(json_object_get(entry->attributes, "valid_range"), is_upper);
    limit = limit != NULL
                ? limit
                : json_object_get(entry->attributes, is_upper ? "valid_max" : "valid_min");
    uint64_t element[2];
    double real = 0;
    if (!tsi_json_real(limit, &real)) {
        return NAN;
    }
    return tsi_json_element(limit, entry->told.dtype, element)
               ? tsi_scalar_to_f64(cf->meant, (struct tsi_scalar){element[0]})
               : real;
}

static tess_status
count_outside(tess_array *stored, const struct tsi_entry *entry, int64_t *count)
{
    tess_session *session = stored->session;
    struct tsi_cf cf;
    (void)tsi_cf_read(entry, &cf, NULL); // malformed masks mask nothing
    tess_array *x = tess_cast(stored, cf.meant);
    tess_array *is_outside =
        tess_logical_or(tess_less(x, tess_scalar(session, read_limit(entry, &cf, false))),
                        tess_greater(x, tess_scalar(session, read_limit(entry, &cf, true))));
    for (int i = 0; i < cf.mask_count; i++) {
        is_outside =
            tess_logical_and(is_outside, tess_not_equal(x, tess_scalar(session, cf.mask[i])));
    }
    return tess_compute(tess_count_nonzero(is_outside, TESS_AXES_ALL), count, sizeof *count);
}

static tess_status
check_variable(tess_session *session, const char *path, const char *name)
{
    tess_dataset *dataset = NULL;
    tess_entry *entry = NULL;
    int64_t count = 0;
    tess_status status = tess_dataset_open(session, path, NULL, &dataset);
    status = status == TESS_OK ? tess_dataset_describe(session, dataset, name, &entry) : status;
    if (status == TESS_OK) {
        status = count_outside(tess_dataset_array(session, dataset, name, (tess_chunks){0}),
                               (const struct tsi_entry *)entry, &count);
    }
    if (status == TESS_OK && count > 0) {
        tsi_log(TSI_LOG_WARNING, "values outside the valid range",
                "many readers will mask %" PRId64
                " values of '%s'; if they are valid, remove the valid_range, valid_min and "
                "valid_max that it inherits from `like`",
                count, name);
    }
    tess_entry_free(entry);
    tess_dataset_close(dataset);
    return status;
}

tess_status
tsi_netcdf_check_ranges(const tess_netcdf *file, const char *path)
{
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.threads = file->session->options.threads;
    options.memory_limit_bytes = file->session->options.memory_limit_bytes;
    tess_session *local = NULL;
    tess_status status = TESS_OK;
    for (size_t i = 0; i < file->schema.variables.count && status == TESS_OK; i++) {
        const struct tsi_netcdf4_variable *variable = &file->schema.variables.items[i];
        if (variable->has_inherited_range) {
            local = local != NULL ? local : tess_session_open_with("embedded", &options);
            status = check_variable(local, path, variable->object.path);
        }
    }
    if (status != TESS_OK) {
        tsi_session_fail(file->session, status, tess_session_error(local));
    }
    tess_session_close(local);
    return status;
}
