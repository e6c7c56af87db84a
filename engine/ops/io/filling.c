// SPDX-License-Identifier: Apache-2.0
//
// Tasks encode whole chunks of the file, and their results are delivered to this process like any
// others. They are appended in a fixed order, so the file's bytes do not depend on timing.

#include "tessera/filling.h"

#include <limits.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/base/sink.h"
#include "engine/base/threshold.h"
#include "engine/ops/io/netcdf.h"
#include "engine/ops/io/runs.h"
#include "engine/storage/entry.h"
#include "engine/storage/hdf5/hdf5_write.h"
#include "engine/storage/reorder.h"

// The size of a task's result, unless a single chunk needs more.
#define TASK_BYTES tsi_threshold(5 << 20)
// Memory for blocks that arrive early: this much, or this part of the session's limit.
#define EARLY_BYTES (UINT64_C(64) << 20)
#define EARLY_PART 16
// A variable with fewer chunks is compressed in about this many pieces, enough for a large machine.
#define PIECES 128

struct tess_filling {
    struct tsi_arena arena;
    int64_t file; // not above 0 if it is closed
    struct tsi_reorder *reorder;
    bool is_own;       // the file was created by tess_netcdf_save()
    bool is_temporary; // it is discarded unless all elements are written
};

struct variable {
    struct tess_sink sink; // the first member
    int64_t dataset;
    int ndim;
    struct tsi_reorder *reorder;
    int lane;
    struct tsi_axis blocks;
};

static tess_status
refuse_array(struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EINVAL, "the array is not the one that its sink expects");
}

static tess_status
take_elements(struct tess_sink *sink, const tess_box *box, struct tsi_error *error)
{
    const struct variable *variable = (const struct variable *)sink;
    const tess_status status =
        box->ndim == variable->ndim ? tsi_hdf5_enter(NULL, error) : refuse_array(error);
    return status == TESS_OK
               ? tsi_hdf5_leave(tsi_hdf5_write_box(variable->dataset, box, error), error)
               : status;
}

static tess_status
take_block(struct tess_sink *sink, const tess_box *box, struct tsi_error *error)
{
    const struct variable *variable = (const struct variable *)sink;
    const struct tsi_span chunks =
        tsi_hdf5_block_chunks((struct tsi_span){box->data, (size_t)box->count});
    if (box->count != variable->blocks.first || box->shape[0] != variable->blocks.size ||
        chunks.bytes == 0) {
        return refuse_array(error);
    }
    return tsi_reorder_put(variable->reorder, variable->lane, box->start[0] / box->count, chunks,
                           error);
}

static tess_status
write_block(void *context, struct tsi_span chunks, struct tsi_error *error)
{
    const struct variable *variable = context;
    tess_status status = tsi_hdf5_enter(NULL, error);
    if (status != TESS_OK) {
        return status;
    }
    status = tsi_hdf5_write_chunks(variable->dataset, variable->ndim, chunks, error);
    return tsi_hdf5_leave(status, error);
}

static tess_status
open_file(tess_filling *filling, const char *path, uint64_t limit_bytes, struct tsi_error *error)
{
    const uint64_t early_bytes = limit_bytes > 0
                                     ? tsi_number_smaller_u64(limit_bytes / EARLY_PART, EARLY_BYTES)
                                     : EARLY_BYTES;
    const char *own = tsi_arena_strdup(&filling->arena, path);
    filling->is_temporary = tsi_disk_is_temporary(path);
    filling->reorder = own != NULL ? tsi_reorder_new(write_block, own, early_bytes) : NULL;
    const tess_status status =
        filling->reorder != NULL ? tsi_hdf5_enter(NULL, error) : tsi_entry_no_memory(error);
    return status == TESS_OK
               ? tsi_hdf5_leave(tsi_hdf5_write_open(path, &filling->file, error), error)
               : status;
}

tess_status(tess_filling_open)(tess_session *session, const char *path, tess_filling **filling)
{
    struct tsi_error error;
    const bool is_valid = session != NULL && path != NULL && filling != NULL;
    tess_filling *made = is_valid ? tsi_calloc(1, sizeof *made) : NULL;
    const tess_status status =
        made != NULL ? open_file(made, path, session->options.memory_limit_bytes, &error)
        : is_valid   ? tsi_entry_no_memory(&error)
                     : tsi_error_set(&error, TESS_EINVAL, "an argument is NULL");
    if (status != TESS_OK) {
        tess_filling_free(made);
        made = NULL;
    }
    if (filling != NULL) {
        *filling = made;
    }
    return tsi_store_report(session, "write", status, &error);
}

// A task takes as many of the file's chunks as fit into one of `x`. Returns their number.
static int64_t
choose_tasks(const tess_array *x, const struct tsi_hdf5_coding *coding, struct tsi_grid *grid)
{
    int64_t chunk_count = 1;
    grid->ndim = x->grid.ndim;
    for (int a = grid->ndim - 1; a >= 0; a--) {
        const struct tsi_axis *axis = &x->grid.axis[a];
        const int64_t step = coding->chunk.size[a];
        int64_t count = (tsi_axis_chunk_size_max(axis) + step - 1) / step;
        while (count > 1 && count > TASK_BYTES / tsi_hdf5_block_bytes(coding, chunk_count)) {
            count = (count + 1) / 2;
        }
        grid->axis[a] = tsi_axis_regular(axis->size, count * step);
        chunk_count *= count;
    }
    return chunk_count;
}

// Joining pieces takes time, so there are none if the chunks give all threads work.
static void
choose_pieces(const tess_array *x, struct tsi_hdf5_coding *coding)
{
    int64_t chunk_count = 1;
    int64_t bytes = (int64_t)tess_dtype_bytes(coding->dtype);
    for (int a = 0; a < x->grid.ndim; a++) {
        chunk_count *= (x->grid.axis[a].size - 1) / coding->chunk.size[a] + 1;
        bytes = tsi_saturate_multiply_i64(bytes, coding->chunk.size[a]);
    }
    const int64_t count = PIECES / chunk_count;
    for (int i = 0; i < coding->codecs.count && count > 1 && bytes <= INT_MAX; i++) {
        coding->codecs.codec[i].block_bytes =
            (int)tsi_number_larger(bytes / count, TSI_CODEC_PIECE_BYTES_MIN);
    }
}

static tess_array *
encode(struct tsi_builder *builder, tess_array *x, struct tsi_hdf5_coding *coding,
       struct variable *variable)
{
    struct tsi_recipe recipe = {0};
    choose_pieces(x, coding);
    tsi_hdf5_block_pass(&recipe, coding);
    if (recipe.has_failed) {
        tsi_recipe_fini(&recipe);
        return tsi_builder_fail(builder, x, TESS_ELIMIT,
                                "a stored chunk must fit in memory and in 2 GiB");
    }
    struct tsi_grid loop = {0};
    const int64_t bytes = tsi_hdf5_block_bytes(coding, choose_tasks(x, coding, &loop));
    const int64_t count = tsi_grid_chunk_count(&loop);
    variable->blocks = tsi_axis_regular(tsi_saturate_multiply_i64(count, bytes), bytes);
    const struct tsi_grid grid = {1, {variable->blocks}};
    const struct tsi_call_input input = tsi_call_elements(tsi_array_rechunk(x, &loop));
    const struct tsi_step step = {TSI_RUN(encode_chunks, tsi_recipe_arguments(&recipe)),
                                  .grid = &grid, .loop = &loop};
    tess_array *blocks = tsi_step_make(step, &input, 1);
    tsi_recipe_fini(&recipe);
    if (blocks->status != TESS_OK) {
        return blocks;
    }
    variable->sink.take = take_block;
    variable->lane = tsi_reorder_add_lane(variable->reorder, count, variable);
    return variable->lane >= 0 ? blocks
                               : tsi_builder_fail(builder, NULL, TESS_ENOMEM, "out of memory");
}

// Each run of a contiguous variable takes a system call.
static tess_array *
lengthen_runs(struct tsi_builder *builder, tess_array *x)
{
    struct tsi_grid grid = x->grid;
    return tsi_runs_lengthen(builder, &grid, x->dtype, false) ? tsi_array_rechunk(x, &grid) : x;
}

static tess_array *
add(struct tsi_builder *builder, tess_filling *filling, const char *name, tess_array *x,
    tess_sink **sink)
{
    if (filling == NULL || name == NULL || sink == NULL) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "an argument is NULL");
    }
    struct variable *variable = tsi_arena_alloc(&filling->arena, sizeof *variable);
    if (variable == NULL) {
        return tsi_builder_fail(builder, NULL, TESS_ENOMEM, "out of memory");
    }
    const tess_shape shape = tsi_grid_shape(&x->grid);
    struct tsi_hdf5_coding coding = {.dtype = x->dtype};
    struct tsi_error error;
    *variable = (struct variable){{take_elements}, .ndim = shape.ndim, .reorder = filling->reorder};
    *sink = &variable->sink;
    tess_status status = tsi_hdf5_enter(NULL, &error);
    if (status == TESS_OK) {
        status = tsi_hdf5_write_prepare(filling->file, name, &shape, filling->is_own,
                                        &variable->dataset, &coding, &error);
        if (status == TESS_OK && coding.chunk.ndim == 0 && tess_array_count(x) > 0) {
            status = tsi_hdf5_write_allocate(variable->dataset, &shape, x->dtype,
                                             !filling->is_temporary, &error);
        }
        status = tsi_hdf5_leave(status, &error);
    }
    if (status != TESS_OK) {
        return tsi_store_fail(x->session, status, &error);
    }
    if (tess_array_count(x) == 0) {
        return x;
    }
    return coding.chunk.ndim > 0 ? encode(builder, x, &coding, variable)
                                 : lengthen_runs(builder, x);
}

tess_status
tsi_netcdf_open_filling(tess_session *session, const char *path, tess_filling **filling)
{
    const tess_status status = tess_filling_open(session, path, filling);
    if (*filling != NULL) {
        (*filling)->is_own = true;
    }
    return status;
}

tess_array *(tess_filling_add)(tess_filling *filling, const char *name, tess_array *x,
                               tess_sink **sink)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin(&builder, &x, 1, "write");
    return tsi_builder_end(&builder, ok ? add(&builder, filling, name, x, sink) : NULL);
}

static tess_status
close_file(tess_filling *filling, struct tsi_error *error)
{
    const int64_t file = filling->file;
    filling->file = 0;
    const tess_status status = file > 0 ? tsi_hdf5_enter(NULL, error)
                                        : tsi_error_set(error, TESS_EINVAL, "the file is closed");
    return status == TESS_OK ? tsi_hdf5_leave(tsi_hdf5_write_close(file, error), error) : status;
}

tess_status(tess_filling_commit)(tess_session *session, tess_filling *filling)
{
    struct tsi_error error;
    if (filling == NULL) {
        return tsi_store_report(session, "write",
                                tsi_error_set(&error, TESS_EINVAL, "`filling` is NULL"), &error);
    }
    tess_status status = tsi_reorder_finish(filling->reorder, &error);
    status = status == TESS_OK ? close_file(filling, &error) : status;
    return tsi_store_report(session, "write", status, &error);
}

void
tess_filling_free(tess_filling *filling)
{
    if (filling != NULL) {
        tsi_reorder_free(filling->reorder);
        close_file(filling, NULL);
        tsi_arena_fini(&filling->arena);
        tsi_free(filling);
    }
}
