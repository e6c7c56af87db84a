// SPDX-License-Identifier: Apache-2.0
//
// What all kinds of tasks share: the chunk's place in the loop, memory, the end of a fold, and
// messages that say where an error happened.

#include "engine/exec/exec.h"

#include <string.h>

#include "engine/base/buf.h"
#include "engine/base/check.h"
#include "engine/base/reads.h"
#include "engine/base/text.h"
#include "engine/codegen/codegen.h"
#include "engine/exec/fused/bundle.h"
#include "engine/exec/inputs/files.h"
#include "engine/exec/inputs/operand.h"
#include "engine/exec/run.h"
#include "engine/program/fused.h"
#include "engine/program/user.h"

static tess_status
check_taken(const struct tsi_run *run, size_t bytes, const void *memory)
{
    if (memory == NULL) {
        char text[TSI_BYTES_TEXT_MAX];
        return tsi_error_set(run->error, TESS_ENOMEM, "no memory for %s of workspace",
                             tsi_text_bytes(text, bytes));
    }
    return TESS_OK;
}

tess_status
tsi_run_take(struct tsi_run *run, size_t bytes, void **memory)
{
    *memory = tsi_scratch_take(run->scratch, bytes);
    return check_taken(run, bytes, *memory);
}

tess_status
tsi_run_take_apart(struct tsi_run *run, size_t bytes, void **memory)
{
    *memory = tsi_scratch_take_extra(run->scratch, bytes);
    return check_taken(run, bytes, *memory);
}

tess_status
tsi_run_check(const struct tsi_run *run)
{
    const atomic_bool *const cancelled = run->task->cancelled;
    if (cancelled != NULL && atomic_load_explicit(cancelled, memory_order_relaxed)) {
        return tsi_error_set(run->error, TESS_ECANCELLED, "cancelled");
    }
    return TESS_OK;
}

tess_status
tsi_run_internal(const struct tsi_run *run, const char *what)
{
    return tsi_error_set(run->error, TESS_EINTERNAL, "%s", what);
}

void
tsi_run_planes(const struct tsi_acc_layout *layout, int64_t count, void *memory, void **planes)
{
    for (int i = 0; i < TSI_ACC_PLANES_MAX; i++) {
        planes[i] =
            i >= layout->planes ? NULL : (unsigned char *)memory + tsi_acc_offset(layout, i, count);
    }
}

tess_status
tsi_run_finish(struct tsi_run *run, const struct tsi_run_results *results, int64_t count,
               void *const *planes)
{
    const struct tsi_kernel_reduction *const kernel =
        &run->kernel->reduction[results->reduction][results->dtype];
    const tess_dtype made = tsi_reduction_result_dtype(results->reduction, results->dtype);
    const tess_dtype wanted = (tess_dtype)run->op->dtype;
    if (kernel->finish == NULL) {
        return tsi_run_internal(run, "there is no such reduction");
    }
    const void *in[TSI_ACC_PLANES_MAX];
    for (int i = 0; i < TSI_ACC_PLANES_MAX; i++) {
        in[i] = planes[i];
    }
    if (made == wanted) {
        kernel->finish(count, run->task->out, in, results->folded, results->ddof);
        return TESS_OK;
    }
    tsi_kernel_cast *const cast = run->kernel->cast[made][wanted];
    void *plain = NULL;
    const tess_status status = tsi_run_take(run, (size_t)count * tess_dtype_bytes(made), &plain);
    if (status != TESS_OK) {
        return status;
    }
    if (cast == NULL) {
        return tsi_run_internal(run, "there is no such cast of a result");
    }
    kernel->finish(count, plain, in, results->folded, results->ddof);
    cast(count, run->task->out, plain);
    return TESS_OK;
}

// Where the loop chunk lies. This is tsi_grid_box() and tsi_grid_coords() in one pass.
static void
place_chunk(struct tsi_run *run)
{
    const struct tsi_grid *const loop = &run->op->loop;
    int64_t rest = run->task->chunk;
    run->elements = 1;
    for (int i = loop->ndim - 1; i >= 0; i--) {
        const struct tsi_axis *const axis = &loop->axis[i];
        // A division takes as long as all the rest; there is nothing to divide for the last axis.
        const int64_t above = i == 0 ? 0 : axis->count == 1 ? rest : rest / axis->count;
        run->coords[i] = rest - above * axis->count;
        rest = above;
        run->start[i] = tsi_axis_start(axis, run->coords[i]);
        run->size[i] = tsi_axis_chunk_size(axis, run->coords[i]);
        run->elements *= run->size[i];
    }
}

static tess_status
run_work(struct tsi_run *run)
{
    switch (run->op->work) {
    case TSI_WORK_TILE:
        return tsi_run_tile(run);
    case TSI_WORK_MATMUL:
        return tsi_run_matmul(run);
    case TSI_WORK_CALL:
        return tsi_run_call(run);
    case TSI_WORK_FUSED:
        return tsi_run_fused(run);
    default:
        return tsi_run_internal(run, "its chunks are not made by tasks");
    }
}

static void
name_place(const struct tsi_run *run)
{
    if (run->error == NULL) {
        return;
    }
    const struct tsi_grid *const array = &run->op->array;
    int64_t coords[TESS_NDIM_MAX];
    tsi_grid_coords(array, run->task->chunk, coords);
    char place[TSI_ERROR_TEXT_MAX / 2];
    char at[TSI_SHAPE_TEXT_MAX];
    tsi_chunk_op_place(run->op, place, sizeof place);
    tsi_error_prefix(run->error, "%s, chunk %lld %s", place, (long long)run->task->chunk,
                     tsi_text_shape(at, array->ndim, coords));
}

void
tsi_exec_see_excerpt(struct tsi_exec_chunk *input, const struct tsi_excerpt *excerpt,
                     const struct tsi_chunk_op *source, int64_t chunk,
                     int64_t strides[TESS_NDIM_MAX])
{
    struct tsi_excerpt_layout layout;
    *input = (struct tsi_exec_chunk){.excerpt = excerpt, .excerpt_data = input->data};
    if (source->result_count == 0 && tsi_excerpt_layout(excerpt, source, chunk, 0, &layout)) {
        input->data = (const void *)((uintptr_t)input->excerpt_data - (uintptr_t)layout.shift);
        input->strides = memcpy(strides, layout.strides, sizeof layout.strides);
    }
}

// Whether the loop reads a box of the source once, in its order. Axes of one element may be added,
// dropped or moved.
static bool
keeps_order(const struct tsi_index_map *map, const struct tsi_grid *loop)
{
    int next = 0; // the first axis of the source that may follow
    for (int a = 0; a < loop->ndim; a++) {
        if (loop->axis[a].size == 1) {
            continue;
        }
        while (next < map->ndim && map->axis[next].axis != a) {
            next++;
        }
        if (next == map->ndim || map->axis[next].stride != 1) {
            return false;
        }
    }
    bool is_single = true;
    for (int i = 0; i < map->ndim; i++) {
        is_single = is_single && map->axis[i].extent == 1;
    }
    return is_single;
}

bool
tsi_exec_makes_in_place(const struct tsi_chunk_op *op)
{

    return !op->is_planes && op->result_count == 0 && !tsi_user_is_called(op);
}

bool
tsi_exec_takes_strides(const struct tsi_program *program, int op)
{
    const struct tsi_chunk_op *const made = &program->ops[op];
    if (made->work == TSI_WORK_CALL) {
        return tsi_run_call_takes_strides(made);
    }
    if (made->work == TSI_WORK_FUSED) {
        return made->result_count == 0 &&
               !tsi_fused_accumulates(&made->fused->inner.ops[made->fused->outputs[0]]);
    }
    if (!tsi_run_is_only_load(made)) {
        return made->work == TSI_WORK_TILE && made->tile.sink == TSI_SINK_STORE;
    }
    return program->ops[made->inputs[0].op].work != TSI_WORK_FILE;
}

// Whether a task that reads nothing but one chunk changes nothing of it: an assignment has no
// values for it then.
static bool
leaves_lone_chunk(const struct tsi_chunk_op *op)
{
    return op->call.builtin == TSI_BUILTIN_PASS || tsi_chunk_op_calls(op, "tessera.paste") ||
           tsi_chunk_op_calls(op, "tessera.scatter");
}

struct tsi_buf *
tsi_exec_find_made(const struct tsi_exec_task *task)
{
    const struct tsi_chunk_op *const op = &task->program->ops[task->op];
    if (task->chunk_count != 1 || task->chunks[0].own == NULL || task->chunks[0].strides != NULL) {
        return NULL;
    }
    struct tsi_buf *const *const parts = tsi_bundle_parts(task->chunks[0].own);
    if (parts != NULL) {
        return op->work == TSI_WORK_CALL ? parts[op->call.arguments.integers[0]] : NULL;
    }
    if (tsi_run_is_only_load(op) ? !keeps_order(&op->inputs[0].map, &op->loop)
                                 : !leaves_lone_chunk(op)) {
        return NULL;
    }
    // The loop chunk lies in one chunk of the source. If that has as many elements it has the same.
    struct tsi_buf *const own = task->chunks[0].own;
    return own->bytes == tsi_chunk_op_bytes(op, task->chunk) ? own : NULL;
}

static void
open_run(struct tsi_run *run, const struct tsi_exec_task *task, struct tsi_error *error,
         struct tsi_scratch *scratch)
{
    TSI_CHECK(task->op >= 0 && task->op < task->program->op_count);
    run->task = task;
    run->op = &task->program->ops[task->op];
    run->kernel = tsi_kernel();
    run->error = error;
    run->files = NULL;
    run->next_chunk = 0;
    run->scratch = scratch;
    place_chunk(run);
}

static tess_status
close_run(struct tsi_run *run, tess_status status)
{
    const tess_status ended = tsi_operand_release(run, status);
    if (ended != TESS_OK) {
        name_place(run);
    }
    return ended;
}

tess_status
tsi_exec_run(const struct tsi_exec_task *task, struct tsi_error *error)
{
    struct tsi_run run;
    struct tsi_scratch scratch;
    tsi_scratch_open(&scratch);
    open_run(&run, task, error, &scratch);
    const tess_status status = close_run(&run, run_work(&run));
    tsi_scratch_close(&scratch);
    tsi_codegen_release();
    return status;
}
