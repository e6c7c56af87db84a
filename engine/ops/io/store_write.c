// SPDX-License-Identifier: Apache-2.0
//
// Writing is a call whose loop is cut where the store's objects are, so no two tasks share one, and
// a task that runs twice writes the same bytes twice. That would not hold of an array that is
// computed from the one that it is written into; such an array is first stored on its own.

#include <stdio.h>
#include <string.h>

#include "engine/base/affinity.h"
#include "engine/base/log.h"
#include "engine/base/number.h"
#include "engine/graph/lifetime/lent.h"
#include "engine/graph/session.h"
#include "engine/ops/elementwise/checked.h"
#include "engine/ops/io/fingerprint.h"
#include "engine/ops/io/source.h"
#include "engine/ops/io/store.h"
#include "engine/ops/io/store_missing.h"
#include "engine/storage/netcdf/netcdf4.h"
#include "engine/storage/zarr/storing.h"

// Names a temporary array inside of the one that is written into.
static tess_status
name_copy(tess_storing *storing, char copy[TSI_PATH_MAX], struct tsi_error *error)
{
    char relative[TSI_PATH_MAX];
    tess_status status = tsi_disk_temporary(relative, "", error);
    status = status == TESS_OK
                 ? tsi_disk_join(copy, storing->entry->layout.location.path, relative, error)
                 : status;
    if (status == TESS_OK) {
        memcpy(storing->scratch, copy, sizeof storing->scratch);
        status = tsi_disk_join(storing->fresh, storing->name, relative, error);
    }
    return status;
}

// `x`, or its elements from a store of their own where writing would change them.
static tess_array *
make_independent(tess_array *x, tess_storing *storing, const tess_store_options *options)
{
    const struct tsi_layout *layout = &storing->entry->layout;
    const bool is_harmless = storing->mode <= TESS_STORE_REPLACE ||
                             (storing->mode == TESS_STORE_APPEND && !layout->is_sharded);
    if (is_harmless || !tsi_source_feeds(layout->location.path, x)) {
        return x;
    }
    char copy[TSI_PATH_MAX];
    struct tsi_error error;
    const tess_store_options writing = {.struct_bytes = sizeof writing,
                                        .server = options->server,
                                        .codecs = "lz4",
                                        .s3 = options->s3,
                                        .s3_profile = options->s3_profile,
                                        .requests_max = options->requests_max,
                                        .environment = options->environment};
    const tess_open_options reading = {.struct_bytes = sizeof reading,
                                       .server = options->server,
                                       .s3 = options->s3,
                                       .s3_profile = options->s3_profile,
                                       .requests_max = options->requests_max,
                                       .environment = options->environment};
    tess_status status = name_copy(storing, copy, &error);
    if (status != TESS_OK) {
        return tsi_store_fail(x->session, status, &error);
    }
    status = tess_store(x, copy, NULL, &writing);
    return status == TESS_OK
               ? tess_open(x->session, copy, NULL, &reading)
               : tsi_node_fail(x->session, status, "store", "%s", tess_session_error(x->session));
}

// Cuts the `size` elements from `start` on where the objects of a rectilinear axis end.
static struct tsi_axis
cut_at_edges(struct tsi_builder *builder, const struct tsi_layout *layout, int axis, int64_t start,
             int64_t size)
{
    const int64_t end = start + size;
    const int64_t count = tsi_layout_object_at(layout, axis, end - 1).place -
                          tsi_layout_object_at(layout, axis, start).place + 1;
    int64_t *sizes = tsi_builder_alloc(builder, count, sizeof *sizes);
    if (sizes == NULL) {
        return tsi_axis_regular(size, TESS_WHOLE_AXIS);
    }
    for (int64_t i = 0, at = start; i < count; at += sizes[i++]) {
        const struct tsi_cell object = tsi_layout_object_at(layout, axis, at);
        sizes[i] = tsi_number_smaller(object.start + object.size, end) - at;
    }
    return tsi_builder_chunks(builder, sizes, count);
}

static struct tsi_grid
grid_of_objects(const tess_array *x, const tess_storing *storing)
{
    const struct tsi_layout *layout = &storing->entry->layout;
    struct tsi_grid grid = {.ndim = x->grid.ndim};
    for (int a = 0; a < grid.ndim; a++) {
        const int64_t size = x->grid.axis[a].size;
        if (layout->edges[a].run_count > 0 && size > 0) {
            grid.axis[a] = cut_at_edges(x->session->builder, layout, a, storing->start[a], size);
            continue;
        }
        const int64_t step = layout->object[a];
        const int64_t first = step - storing->start[a] % step;
        grid.axis[a] = first < size ? tsi_axis_shifted(size, first, step)
                                    : tsi_axis_regular(size, TESS_WHOLE_AXIS);
    }
    return grid;
}

// Returns `x`, whose compute fails if a codec would pack a value that does not fit. The codec
// itself cannot tell, because it also gets the padding of chunks.
static tess_array *
check_packing(tess_array *x, const struct tsi_codecs *codecs)
{
    tess_array *y = x;
    for (int i = 0; i < codecs->count && codecs->codec[i].kind != TSI_CODEC_DELTA; i++) {
        const struct tsi_codec *codec = &codecs->codec[i];
        if (codec->kind == TSI_CODEC_SCALE) {
            y = tess_subtract(y, tsi_array_number(y, codec->offset));
            y = tess_round(tess_multiply(y, tsi_array_number(y, codec->scale)));
        }
        if (codec->kind == TSI_CODEC_SCALE || codec->kind == TSI_CODEC_CAST) {
            x = tsi_checked_unless_lost(x, y, codec->coded, "after its filters, the array");
            y = tess_cast(y, codec->coded);
        }
    }
    return x;
}

static tess_array *
write_chunks(tess_array *x, tess_storing *storing)
{
    if (x->status != TESS_OK) {
        return x;
    }
    struct tsi_layout *layout = &storing->entry->layout;
    // A write stores the numbers as they are, and may change the attributes.
    layout->packing = 0;
    layout->meaning = 0;

    const struct tsi_grid grid = grid_of_objects(x, storing);
    if (!tsi_builder_ok(x->session->builder, x)) {
        return x->session->builder->failed;
    }
    tess_array *checked = check_packing(tess_cast(x, layout->dtype), &layout->codecs);
    const struct tsi_call_input input = tsi_call_elements(tsi_array_rechunk(checked, &grid));
    struct tsi_recipe recipe = {0};
    tsi_store_put_excerpt(&recipe, grid.ndim, storing->start, NULL);
    tsi_layout_pass(&recipe, layout);
    const bool resumes = storing->resume.expression != 0;
    const struct tsi_grid units =
        resumes ? (struct tsi_grid){1, {tsi_axis_regular(tsi_grid_chunk_count(&grid), 1)}}
                : tsi_call_units(&grid);
    const struct tsi_step step = {TSI_RUN(write_chunks, tsi_recipe_arguments(&recipe)),
                                  .grid = &units, .loop = &grid};
    tess_array *bytes = recipe.has_failed
                            ? tsi_node_fail(x->session, TESS_ENOMEM, "store", "out of memory")
                            : tsi_step_make(step, &input, 1);
    tsi_recipe_fini(&recipe);
    return resumes ? tsi_store_missing_sum(bytes, storing) : tess_sum(bytes, TESS_AXES_ALL);
}

// Names the store in the message of a failure.
static tess_status
in_store(const tess_storing *storing, tess_status status, struct tsi_error *error)
{
    if (status != TESS_OK && storing != NULL && storing->root[0] != '\0') {
        tsi_error_prefix(error, "%s", storing->zip[0] != '\0' ? storing->zip : storing->root);
    }
    return status;
}

// The next run would find a write that reads its own target with a changed source.
static tess_status
check_independent(const tess_array *x, const tess_storing *storing, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    const tess_status status = tsi_disk_join(path, storing->root, storing->name, error);
    return status == TESS_OK && tsi_source_feeds(path, x)
               ? tsi_error_set(error, TESS_EINVAL,
                               "the write cannot be made resumable: it reads '/%s', the array that "
                               "it writes",
                               storing->name)
               : status;
}

static tess_array *
begin(tess_array *x, const char *location, const char *name, const tess_store_options *options,
      tess_storing *storing)
{
    struct tsi_zarr_draft draft = {x->dtype, tsi_grid_shape(&x->grid), {.ndim = x->grid.ndim}};
    tess_store_options own = {0};
    struct tsi_error error;
    for (int a = 0; a < x->grid.ndim; a++) {
        draft.chunks.size[a] = tsi_axis_chunk_size_max(&x->grid.axis[a]);
    }
    tess_status status = tsi_store_options(&own, sizeof own, options, &error);
    if (status == TESS_OK && own.resume) {
        status = tsi_fingerprint_find(x, own.resume_key, &storing->resume.expression, &error);
    }
    storing->has_workers = !x->session->is_local;
    tsi_store_watch_write(x->session);
    status = status == TESS_OK ? tsi_storing_open(storing, location, name, &own,
                                                  own.mode <= TESS_STORE_REPLACE, &error)
                               : status;
    status = status == TESS_OK && own.resume ? check_independent(x, storing, &error) : status;
    status = status == TESS_OK ? tsi_storing_prepare(storing, &draft, &own, &error) : status;
    tsi_store_watch(NULL);
    if (status == TESS_OK && tsi_netcdf4_is_file_name(location)) {
        tsi_log(TSI_LOG_WARNING, "not a NetCDF file",
                "tess_store() writes Zarr, whatever the name ends in; tess_netcdf_save() writes "
                "NetCDF");
    }
    if (status == TESS_OK) {
        tess_array *bytes = write_chunks(make_independent(x, storing, &own), storing);
        tsi_store_watch_write(x->session);
        status = bytes->status == TESS_OK ? tsi_storing_start(storing, &error) : TESS_OK;
        tsi_store_watch(NULL);
        if (status == TESS_OK) {
            return bytes;
        }
    }
    return tsi_store_fail(x->session, in_store(storing, status, &error), &error);
}

tess_array *(tess_store_begin)(tess_array *x, const char *location, const char *name,
                               const tess_store_options *options, tess_storing **storing)
{
    if (storing != NULL) {
        *storing = NULL;
    }
    struct tsi_builder builder;
    if (!tsi_builder_begin(&builder, &x, 1, "store")) {
        return tsi_builder_end(&builder, NULL);
    }
    tess_session *session = x->session;
    if (storing == NULL) {
        return tsi_builder_end(&builder,
                               tsi_node_fail(session, TESS_EINVAL, "store", "`storing` is NULL"));
    }
    if (x->needs_binding) {
        return tsi_builder_end(
            &builder, tsi_node_fail(session, TESS_EINVAL, "store", "%s", TSI_LENT_UNBOUND_TEXT));
    }
    *storing = tsi_calloc(1, sizeof **storing);
    tess_array *bytes = tsi_builder_end(
        &builder, *storing != NULL ? begin(x, location, name, options, *storing)
                                   : tsi_node_fail(session, TESS_ENOMEM, "store", "out of memory"));
    if (bytes->status != TESS_OK) {
        tess_storing_free(*storing);
        *storing = NULL;
    }
    return bytes;
}

tess_status(tess_store_commit)(tess_session *session, tess_storing *storing)
{
    struct tsi_error error;
    if (storing == NULL) {
        return tsi_store_report(session, "store",
                                tsi_error_set(&error, TESS_EINVAL, "`storing` is NULL"), &error);
    }
    tsi_store_watch_write(session);
    tess_status status = tsi_storing_close_fence(storing, &error);
    status =
        status == TESS_OK && !storing->is_committed ? tsi_resume_seal(storing, &error) : status;
    tsi_affinity_choose(session != NULL ? &session->processors : NULL); // threads remove old files
    status = status == TESS_OK ? tsi_storing_commit(storing, &error) : status;
    tsi_affinity_choose(NULL);
    tsi_store_watch(NULL);
    storing->is_committed = true;
    return tsi_store_report(session, "store", in_store(storing, status, &error), &error);
}

static void
warn_of_other_format(const char *location)
{
    static const char *const endings[] = {".nc",  ".nc3",  ".nc4", ".cdf", ".h5",  ".he5",
                                          ".hdf", ".hdf5", ".npy", ".npz", ".tif", ".tiff"};
    const char *dot = strrchr(location, '.');
    char text[TSI_ERROR_TEXT_MAX];
    for (size_t i = 0; i < sizeof endings / sizeof *endings && dot != NULL; i++) {
        if (strcasecmp(dot, endings[i]) == 0) {
            snprintf(text, sizeof text,
                     "store: a location that ends in '%s' is still written as Zarr; use "
                     "tess_netcdf_save() or tess_save_npy() for other formats",
                     dot);
            tsi_log_for_user(text);
        }
    }
}

tess_status(tess_store)(tess_array *x, const char *location, const char *name,
                        const tess_store_options *options)
{
    tess_storing *storing = NULL;
    uint64_t stored_bytes = 0;
    tess_array *bytes = tess_store_begin(x, location, name, options, &storing);
    if (bytes->status == TESS_OK) {
        warn_of_other_format(location);
    }
    const bool is_unsupported =
        bytes->status != TESS_OK && tess_store_is_unsupported(bytes->session);
    tess_status status = tess_compute(bytes, &stored_bytes, sizeof stored_bytes);
    if (is_unsupported) {
        bytes->session->is_unsupported = true; // the compute has reported the failure again
    }
    status = status == TESS_OK ? tess_store_commit(bytes->session, storing) : status;
    tess_storing_free(storing);
    tess_array_free(bytes);
    return status;
}

// Commits what has gone well so far, and ends the public call `name`.
static tess_status
finish(tess_session *session, const char *name, tess_storing *storing, tess_status status,
       struct tsi_error *error)
{
    status =
        in_store(storing, status == TESS_OK ? tsi_storing_commit(storing, error) : status, error);
    tsi_store_watch(NULL);
    tess_storing_free(storing);
    return tsi_store_report(session, name, status, error);
}

tess_status(tess_store_group)(tess_session *session, const char *location, const char *name,
                              const tess_store_options *options)
{
    tess_storing *storing = tsi_calloc(1, sizeof *storing);
    tess_store_options own = {0};
    struct tsi_error error;
    tess_status status = storing != NULL ? tsi_store_options(&own, sizeof own, options, &error)
                                         : tsi_entry_no_memory(&error);
    tsi_store_watch_write(session);
    status =
        status == TESS_OK ? tsi_storing_open(storing, location, name, &own, true, &error) : status;
    status = status == TESS_OK ? tsi_storing_group(storing, &own, &error) : status;
    return finish(session, "store_group", storing, status, &error);
}

tess_status(tess_consolidate_with)(tess_session *session, const char *location,
                                   const tess_store_options *options)
{
    tess_storing *storing = tsi_calloc(1, sizeof *storing);
    tess_store_options given = {0};
    struct tsi_error error;
    if (storing == NULL) {
        return tsi_store_report(session, "consolidate", tsi_entry_no_memory(&error), &error);
    }
    tess_status status = tsi_store_options(&given, sizeof given, options, &error);
    const tess_store_options own = {.durable = given.durable,
                                    .server = given.server,
                                    .s3 = given.s3,
                                    .s3_profile = given.s3_profile,
                                    .requests_max = given.requests_max,
                                    .environment = given.environment};
    tsi_store_watch_write(session);
    status =
        status == TESS_OK ? tsi_storing_open(storing, location, NULL, &own, false, &error) : status;
    status =
        status == TESS_OK ? tsi_zarr_consolidate(&storing->objects, storing->name, &error) : status;
    return finish(session, "consolidate", storing, status, &error);
}

tess_status(tess_consolidate)(tess_session *session, const char *location)
{
    return (tess_consolidate_with)(session, location, NULL);
}
