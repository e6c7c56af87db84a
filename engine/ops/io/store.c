// SPDX-License-Identifier: Apache-2.0
//
// Reading is a call without inputs. A task has one stored chunk, or several where it pays for
// something that they share: the index of a shard, an open file of HDF5, the wait for a server.

#include "engine/ops/io/store.h"

#include <string.h>

#include "engine/base/limits.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/arguments/chunks.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"
#include "engine/ops/io/runs.h"
#include "engine/storage/backend/transfer.h"

// Of the elements of such a task, at most. Those of a server are as large as automatic chunks.
#define DISK_TASK_BYTES tsi_threshold(4 << 20)
#define AUTO_TASK_BYTES tsi_threshold(16 << 20)
// How long a request of a write runs before it may be cancelled.
#define WRITE_DELAY_NS 1000000000

void
tsi_store_put_excerpt(struct tsi_recipe *recipe, int ndim, const int64_t *start,
                      const int64_t *grain)
{
    tsi_recipe_int(recipe, ndim, 0, 0);
    for (int a = 0; a < ndim; a++) {
        tsi_recipe_number(recipe, start != NULL ? start[a] : 0, 0, 0);
        tsi_recipe_number(recipe, 1, 0, 0);
        tsi_recipe_number(recipe, grain != NULL ? grain[a] : 1, 0, 0);
    }
}

tess_array *
tsi_store_fail(tess_session *session, tess_status status, const struct tsi_error *error)
{
    tess_array *failed = tsi_node_fail(session, status, "store", "%s", error->text);
    if (session != NULL) {
        session->is_unsupported = error->is_unsupported;
    }
    return failed;
}

void
tsi_store_watch(const tess_session *session)
{
    tsi_transfer_watch(session != NULL ? session->watch : NULL,
                       session != NULL ? session->watch_user : NULL, 0);
}

void
tsi_store_watch_write(const tess_session *session)
{
    tsi_transfer_watch(session != NULL ? session->watch : NULL,
                       session != NULL ? session->watch_user : NULL, WRITE_DELAY_NS);
}

bool
tess_store_is_unsupported(const tess_session *session)
{
    return session != NULL && session->is_unsupported;
}

tess_status
tsi_store_report(tess_session *session, const char *name, tess_status status,
                 const struct tsi_error *error)
{
    if (status != TESS_OK) {
        tess_array *bad = tsi_node_bad_session(session, name);
        tess_array_free(tsi_owner_give(
            bad != NULL ? bad : tsi_node_fail(session, status, name, "%s", error->text)));
        if (bad == NULL) {
            session->is_unsupported = error->is_unsupported;
        }
    }
    return status;
}

tess_status
tsi_store_options(void *own, size_t bytes, const void *given, struct tsi_error *error)
{
    if (given == NULL) {
        return TESS_OK;
    }
    const size_t given_bytes = *(const size_t *)given;
    if (given_bytes < sizeof given_bytes) {
        return tsi_error_set(error, TESS_EINVAL, "`struct_bytes` must be the size of the options");
    }
    memcpy(own, given, given_bytes < bytes ? given_bytes : bytes);
    return TESS_OK;
}

// A call that reads, while it is made.
struct reading {
    const struct tsi_descriptor *descriptor;
    struct tsi_recipe recipe;
    tess_dtype dtype;
    const tess_shape *shape;
    enum tsi_chunks_way way;
    bool is_flat; // the call then reads long runs, whatever chunks the result has
};

static tess_array *
make_call(tess_session *session, struct reading *reading, const tess_chunks *chunks)
{
    struct tsi_error error;
    struct tsi_grid grid;
    const tess_status status =
        reading->recipe.has_failed
            ? tsi_error_set(&error, TESS_ENOMEM, "out of memory")
            : tsi_chunks_grid(&session->builder->arena, reading->shape, chunks, reading->dtype,
                              reading->way, &grid, &error);
    if (status != TESS_OK) {
        tsi_recipe_fini(&reading->recipe);
        return tsi_store_fail(session, status, &error);
    }
    struct tsi_grid read = grid;
    const bool is_joined =
        reading->is_flat && tsi_runs_lengthen(session->builder, &read, reading->dtype,
                                              reading->way == TSI_CHUNKS_FORTRAN_SPANS);
    const tsi_read_flat_parameters parameters = {tsi_recipe_arguments(&reading->recipe)};
    const struct tsi_step step = {reading->descriptor, &parameters, .dtype = reading->dtype,
                                  .grid = &read, .session = session};
    tess_array *x = tsi_step_make(step, NULL, 0);
    tsi_recipe_fini(&reading->recipe);
    return is_joined ? tsi_array_rechunk(x, &grid) : x;
}

// The same chunks with a step for each axis, if they can be so.
static tess_chunks
spell_out(tess_chunks chunks, int ndim)
{
    if (chunks.ndim == 0 || chunks.ndim == TESS_EVERY_AXIS) {
        const int64_t step = chunks.ndim == 0 ? TESS_AUTO_CHUNK : chunks.step[0];
        chunks.ndim = ndim;
        for (int a = 0; a < ndim; a++) {
            chunks.step[a] = step;
        }
    }
    return chunks;
}

tess_array *
tsi_store_read_flat(tess_session *session, struct tsi_flat *flat, struct tsi_flat_file *files,
                    tess_chunks chunks)
{
    const int ndim = flat->shape.ndim;
    const bool is_fortran =
        ndim > 1 && files[0].stride[0] > 0 && files[0].stride[0] < files[0].stride[ndim - 1];
    struct reading reading = {.descriptor = &tsi_read_flat_descriptor,
                              .dtype = flat->dtype,
                              .shape = &flat->shape,
                              .way = is_fortran ? TSI_CHUNKS_FORTRAN_SPANS : TSI_CHUNKS_C_SPANS,
                              .is_flat = true};
    tess_shape first = flat->shape;
    if (flat->axis >= 0) {
        first.size[flat->axis] = files[0].count;
    }
    int64_t grain[TESS_NDIM_MAX];
    tsi_flat_grain(files, &first, flat->is_remote ? &flat->server : NULL, grain);
    tsi_store_put_excerpt(&reading.recipe, ndim, NULL, grain);
    tsi_flat_pass(&reading.recipe, flat);
    for (int64_t i = 0; i < flat->file_count; i++) {
        tsi_flat_pass_file(&reading.recipe, ndim, &files[i]);
    }
    tsi_flat_pass_end(&reading.recipe, flat, files);
    chunks = spell_out(chunks, ndim);
    return make_call(session, &reading, &chunks);
}

// The next larger step on `axis`, or the same. In shards it divides them, so that no task has two.
static int64_t
next_step(const struct tsi_layout *layout, int axis, int64_t step)
{
    if (step >= layout->shape.size[axis] || (layout->is_sharded && step == layout->object[axis])) {
        return step;
    }
    if (layout->is_sharded && layout->edges[axis].run_count > 0) {
        return tsi_number_smaller(2 * step, layout->object[axis]);
    }
    int64_t next = layout->is_sharded ? step + layout->chunk[axis] : 2 * step;
    while (layout->is_sharded && layout->object[axis] % next != 0) {
        next += layout->chunk[axis];
    }
    return next;
}

// Lets `axes` grow in turn from the last, as long as a chunk has no more than `bytes_max`.
static void
grow(const struct tsi_layout *layout, uint32_t axes, int64_t bytes_max, tess_chunks *chunks)
{
    double bytes = (double)layout->item_bytes;
    for (int a = 0; a < layout->shape.ndim; a++) {
        bytes *=
            (double)(chunks->list[a] == NULL && chunks->step[a] > 0 ? chunks->step[a]
                                                                    : layout->shape.size[a] + 1);
    }
    while (axes != 0) {
        for (int a = layout->shape.ndim - 1; a >= 0; a--) {
            const int64_t step = chunks->step[a];
            const int64_t next = (axes >> a & 1) != 0 ? next_step(layout, a, step) : step;
            if (next == step || bytes / (double)step * (double)next > (double)bytes_max) {
                axes &= ~(UINT32_C(1) << a);
                continue;
            }
            bytes = bytes / (double)step * (double)next;
            chunks->step[a] = next;
        }
    }
}

// The least steps of a cut that decodes nothing twice.
static void
find_units(const struct tsi_layout *layout, int64_t *unit)
{
    if (!tsi_layout_grain(layout, unit)) {
        memcpy(unit, layout->chunk, sizeof layout->chunk);
    }
}

// Maps that can be read in bands are: a band of many maps has fewer accumulators than a few whole
// ones, and is nearer to series.
static void
take_bands(const struct tsi_layout *layout, uint32_t open_axes, tess_chunks *chunks)
{
    int64_t unit[TESS_NDIM_MAX];
    uint32_t thin_axes = 0;
    find_units(layout, unit);
    for (int a = 0; a < layout->shape.ndim; a++) {
        thin_axes |=
            (uint32_t)(layout->chunk[a] == 1 && layout->shape.size[a] > 1) << a & open_axes;
    }
    for (int a = 0; a < layout->shape.ndim && thin_axes != 0; a++) {
        if (unit[a] < layout->chunk[a] && (open_axes >> a & 1) != 0) {
            chunks->step[a] = unit[a];
            grow(layout, thin_axes, AUTO_TASK_BYTES, chunks);
        }
    }
}

// Cuts a rectilinear axis into pieces of at most `step`, and returns their number, or one that is
// too large for an axis. A piece lies in one object, or if it `joins`, has as many whole ones as
// fit. `sizes` may be NULL.
static int64_t
cut_objects(const struct tsi_layout *layout, int axis, int64_t step, bool joins, int64_t *sizes)
{
    const int64_t size = layout->shape.size[axis];
    int64_t count = 0;
    for (int64_t at = 0, end = 0; at < size && count <= TSI_AXIS_BOUNDS_MAX; at = end, count++) {
        end = tsi_number_smaller(at + step, size);
        if (!joins) {
            const struct tsi_cell object = tsi_layout_object_at(layout, axis, at);
            end = tsi_number_smaller(end, object.start + object.size);
        } else if (end < size) {
            end = tsi_layout_object_at(layout, axis, end).start;
        }
        if (sizes != NULL) {
            sizes[count] = end - at;
        }
    }
    return count;
}

// Replaces the step of a rectilinear axis, which was chosen for its largest object, by a list. If
// that would be too long, the step stays; it then consists of whole chunks of the shards.
static void
follow_edges(struct tsi_builder *builder, const struct tsi_layout *layout, int axis, bool is_auto,
             tess_chunks *chunks)
{
    const bool joins = is_auto && !layout->is_sharded;
    const int64_t count = cut_objects(layout, axis, chunks->step[axis], joins, NULL);
    if (count > 0 && count < TSI_AXIS_BOUNDS_MAX) {
        int64_t *sizes = tsi_builder_alloc(builder, count, sizeof *sizes);
        chunks->list[axis] = sizes;
        chunks->list_count[axis] = cut_objects(layout, axis, chunks->step[axis], joins, sizes);
    }
}

static bool
has_uneven_chunks(const struct tsi_layout *layout)
{
    return layout->is_rectilinear && !layout->is_sharded;
}

static bool
shares_files(const struct tsi_layout *layout)
{
    const enum tsi_backend_id backend = layout->location.backend;
    return backend == TSI_BACKEND_FILE || layout->is_sharded ||
           (backend == TSI_BACKEND_TABLE && !layout->is_rectilinear);
}

// Gives the axes that are left open whole stored chunks, or bands of them.
static void
follow_store(struct tsi_builder *builder, const struct tsi_layout *layout, bool is_auto,
             tess_chunks *chunks)
{
    uint32_t open_axes = 0;
    for (int a = 0; a < layout->shape.ndim; a++) {
        if (chunks->list[a] == NULL && chunks->step[a] == TESS_AUTO_CHUNK) {
            chunks->step[a] = layout->chunk[a];
            open_axes |= UINT32_C(1) << a;
        }
    }
    if (is_auto) {
        take_bands(layout, open_axes, chunks);
    }
    if (is_auto || (tsi_backend_of(&layout->location)->is_remote && !has_uneven_chunks(layout))) {
        grow(layout, open_axes, AUTO_TASK_BYTES, chunks);
    } else if (shares_files(layout)) {
        grow(layout, open_axes, DISK_TASK_BYTES, chunks);
    }
    for (int a = 0; a < layout->shape.ndim; a++) {
        if ((open_axes >> a & 1) != 0 && layout->edges[a].run_count > 0) {
            follow_edges(builder, layout, a, is_auto, chunks);
        }
    }
}

// Chunks that are finer than the store's would each decode the same stored chunk. Gives them the
// store's size instead, and returns whether there were any.
static bool
coarsen(struct tsi_builder *builder, const struct tsi_layout *layout, tess_chunks *chunks)
{
    bool were_finer = false;
    int64_t unit[TESS_NDIM_MAX];
    find_units(layout, unit);
    for (int a = 0; a < layout->shape.ndim; a++) {
        const int64_t stored_count = has_uneven_chunks(layout)
                                         ? tsi_layout_object_count(layout, a)
                                         : (layout->shape.size[a] + unit[a] - 1) / unit[a];
        if (chunks->list[a] != NULL ? chunks->list_count[a] > stored_count
                                    : chunks->step[a] > 0 && chunks->step[a] < unit[a]) {
            were_finer = true;
        }
    }
    if (were_finer) {
        *chunks = spell_out(TESS_CHUNKS_AUTO, layout->shape.ndim);
        follow_store(builder, layout, false, chunks);
    }
    return were_finer;
}

tess_array *
tsi_store_read_chunks(tess_session *session, struct tsi_layout *layout, tess_chunks chunks)
{

    struct reading reading = {
        .descriptor = &tsi_read_chunks_descriptor, .dtype = layout->dtype, .shape = &layout->shape};
    int64_t grain[TESS_NDIM_MAX];
    tsi_layout_grain(layout, grain);
    tsi_store_put_excerpt(&reading.recipe, layout->shape.ndim, NULL, grain);
    tsi_layout_pass(&reading.recipe, layout);
    const bool is_auto = chunks.ndim != 0;
    chunks = spell_out(chunks, layout->shape.ndim);
    follow_store(session->builder, layout, is_auto, &chunks);
    tess_chunks read = chunks;
    const bool is_cut_again = coarsen(session->builder, layout, &read);
    tess_array *x = make_call(session, &reading, &read);
    return is_cut_again ? tess_rechunk(x, chunks) : x;
}
