// SPDX-License-Identifier: Apache-2.0
//
// Describing a NetCDF-4 file. Packing and masking are ordinary element-wise operations.

#include "engine/ops/io/netcdf.h"

#include <float.h>
#include <stdio.h>

#include "engine/graph/lifetime/owner.h"
#include "engine/storage/dataset.h"
#include "engine/storage/netcdf/netcdf4_options.h"

static constexpr size_t SUBJECT_BYTES = 256;

tess_netcdf *
tess_netcdf_new(tess_session *session)
{
    tess_netcdf *file = session != NULL ? tsi_calloc(1, sizeof *file) : NULL;
    if (file != NULL) {
        file->session = session;
        tsi_netcdf4_add_group(&file->schema, "", &(int){0}, &file->failure);
    }
    return file;
}

void
tess_netcdf_free(tess_netcdf *file)
{
    if (file == NULL) {
        return;
    }
    for (size_t i = 0; i < file->arrays.count; i++) {
        tsi_owner_unhold(file->arrays.items[i].x);
    }
    tsi_vec_fini(&file->arrays);
    tsi_netcdf4_fini(&file->schema);
    tsi_free(file);
}

tess_status
tsi_netcdf_status(const tess_netcdf *file)
{
    const tess_status status = file != NULL ? tess_session_status(file->session) : TESS_EINVAL;
    return status == TESS_OK && file->failure.status != TESS_OK
               ? tsi_session_fail(file->session, file->failure.status, file->failure.text)
               : status;
}

tess_status
tsi_netcdf_remember(tess_netcdf *file, tess_status status)
{
    return status != TESS_OK
               ? tsi_error_set(&file->failure, status, "%s", tess_session_error(file->session))
               : TESS_OK;
}

static tess_array *
fill_of(tess_session *session, const struct tsi_netcdf4_conversion *conversion)
{
    const tess_dtype dtype = conversion->dtype;
    const struct tsi_scalar fill = {conversion->fill[0]};
    return tsi_dtype_kind(dtype) == TSI_KIND_FLOAT
               ? tess_scalar(session, tsi_scalar_to_f64(dtype, fill))
               : tess_full_int(session, (tess_shape){0}, TESS_CHUNKS_AUTO, dtype,
                               (int64_t)fill.bits);
}

// The steps and their precision are those of xarray.
static tess_array *
convert(tess_array *x, const char *name, const tess_netcdf_options *options,
        const struct tsi_netcdf4_conversion *conversion)
{
    tess_session *session = x->session;
    const tess_dtype dtype = conversion->dtype;
    char what[SUBJECT_BYTES];
    (void)snprintf(what, sizeof what, "the variable '%.200s'", name);
    tess_array *y = tsi_dtype_is_half(x->dtype) ? tess_cast(x, TESS_F32) : x;
    y = options->add_offset != 0 ? tess_subtract(y, tess_scalar(session, options->add_offset)) : y;
    y = options->scale_factor != 0 ? tess_divide(y, tess_scalar(session, options->scale_factor))
                                   : y;
    tess_array *fill = fill_of(session, conversion);
    if (tsi_dtype_kind(dtype) == TSI_KIND_FLOAT) {
        if (dtype == TESS_F32 && conversion->is_packed) {
            // Packing may itself overflow. The largest float64 is then refused in its place.
            tess_array *is_lost = tess_logical_and(tess_isinf(y), tess_isfinite(x));
            y = tess_where(is_lost, tess_scalar(session, DBL_MAX), tess_cast(y, TESS_F64));
        }
        tess_array *cast = tess_cast_checked(y, dtype, nullptr, what);
        return conversion->replaces_nan ? tess_where(tess_isnan(cast), fill, cast) : cast;
    }
    const bool is_float = conversion->is_packed || tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT;
    const bool has_fill =
        conversion->replaces_nan || (conversion->is_packed && options->fill_value != nullptr);
    return tess_cast_checked(is_float ? tess_round(y) : y, dtype, has_fill ? fill : nullptr, what);
}

static tess_array *
add(struct tsi_builder *builder, tess_netcdf *file, const char *name, tess_array *x,
    const tess_netcdf_options *options, bool is_copy)
{
    struct tsi_zarr_draft draft = {x->dtype, tsi_grid_shape(&x->grid), {.ndim = x->grid.ndim}};
    for (int a = 0; a < x->grid.ndim; a++) {
        draft.chunks.size[a] = tsi_axis_chunk_size_max(&x->grid.axis[a]);
    }
    char path[TSI_PATH_MAX];
    tess_netcdf_options own = {0};
    struct tsi_netcdf4_conversion conversion = {.is_copy = is_copy};
    struct tsi_error error;
    tess_status status = tsi_store_options(&own, sizeof own, options, &error);
    status = status == TESS_OK ? tsi_dataset_name(path, name, &error) : status;
    if (status == TESS_OK) {
        status =
            tsi_netcdf4_define_variable(&file->schema, path, &draft, &own, &conversion, &error);
    }
    if (status != TESS_OK) {
        return tsi_builder_fail(builder, NULL, status, "the variable '%s': %s",
                                name != NULL ? name : "", error.text);
    }
    tess_array *stored = convert(x, path, &own, &conversion);
    if (!tsi_builder_ok(builder, stored)) {
        return builder->failed;
    }
    const struct tsi_netcdf_array array = {stored,
                                           tsi_vec_last(&file->schema.variables).object.path};
    if (!tsi_vec_push(&file->arrays, array)) {
        return tsi_builder_fail(builder, NULL, TESS_ENOMEM, "out of memory");
    }
    tsi_owner_hold(stored);
    return stored;
}

static tess_status
add_variable(tess_netcdf *file, const char *name, tess_array *x, const tess_netcdf_options *options,
             bool is_copy)
{
    const tess_status status = tsi_netcdf_status(file);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, file->session, "netcdf_add") &&
                    tsi_builder_operands(&builder, &x, 1);
    tess_array *stored =
        tsi_builder_end(&builder, ok ? add(&builder, file, name, x, options, is_copy) : NULL);
    if (stored->status != TESS_OK) {
        tsi_error_set(&file->failure, stored->status, "%s", tess_array_error(stored));
    }
    tess_array_free(stored);
    return file->failure.status;
}

tess_status(tess_netcdf_add)(tess_netcdf *file, const char *name, tess_array *x,
                             const tess_netcdf_options *options)
{
    return add_variable(file, name, x, options, false);
}

tess_status
tsi_netcdf_add_copy(tess_netcdf *file, const char *name, tess_array *x,
                    const tess_netcdf_options *options)
{
    return add_variable(file, name, x, options, true);
}

tess_status(tess_netcdf_group)(tess_netcdf *file, const char *name,
                               const tess_netcdf_options *options)
{
    tess_status status = tsi_netcdf_status(file);
    if (status != TESS_OK) {
        return status;
    }
    char path[TSI_PATH_MAX];
    tess_netcdf_options own = {0};
    struct tsi_error error;
    status = tsi_store_options(&own, sizeof own, options, &error);
    status = status == TESS_OK ? tsi_dataset_name(path, name, &error) : status;
    status =
        status == TESS_OK ? tsi_netcdf4_define_group(&file->schema, path, &own, &error) : status;
    return tsi_netcdf_remember(file,
                               tsi_store_report(file->session, "netcdf_group", status, &error));
}

tess_status(tess_netcdf_add_strings)(tess_netcdf *file, const char *name,
                                     const tess_strings *strings,
                                     const tess_netcdf_options *options)
{
    tess_status status = tsi_netcdf_status(file);
    if (status != TESS_OK) {
        return status;
    }
    char path[TSI_PATH_MAX];
    tess_netcdf_options own = {0};
    struct tsi_error error;
    status = tsi_store_options(&own, sizeof own, options, &error);
    status = status == TESS_OK ? tsi_dataset_name(path, name, &error) : status;
    status = status == TESS_OK
                 ? tsi_strings_check(strings, own.like, own.dimensions != NULL, &error)
                 : status;
    status = status == TESS_OK
                 ? tsi_netcdf4_define_strings(&file->schema, path, *strings, &own, &error)
                 : status;
    if (status != TESS_OK) {
        tsi_error_prefix(&error, "the variable '%s'", name != NULL ? name : "");
    }
    return tsi_netcdf_remember(
        file, tsi_store_report(file->session, "netcdf_add_strings", status, &error));
}
