// SPDX-License-Identifier: Apache-2.0
//
// A contiguous array in the memory of an embedded session reaches a task without a copy. The
// scheduler still counts it as memory of each task, so it has to be small beside the limit. If
// the expression moves to workers with less memory, the take is planned again for them.

#include "engine/ops/indexing/direct.h"

#include <string.h>

#include "engine/base/threshold.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/session.h"
#include "engine/runtime/backend.h"

enum {
    CHUNKS_MAX = 16,       // the size of a source that is sent to workers whole, in chunks
    TASKS_ENOUGH = 8,      // fewer chunks of indices are split
    INDICES_MIN = 1 << 16, // but not into smaller ones than this
};

static bool
fits_tasks(const tess_array *x, tess_session *session)
{
    const struct tsi_estimate_crew crew = session->backend->crew(session->backend);
    const uint64_t bytes = tess_array_bytes(x);
    const int64_t tasks =
        session->is_local ? tsi_number_smaller(crew.threads, TASKS_ENOUGH) : TASKS_ENOUGH;
    return bytes <= crew.memory_bytes / (uint64_t)(2 * tasks) &&
           (session->is_local || bytes / CHUNKS_MAX <= session->chunk_bytes);
}

// An alias of the source is not in the caller's memory, so it is taken from in one of the other
// ways.
static tess_array *
substitute(tess_array *rows, tess_session *target)
{
    if (strcmp(tsi_call_words_function(rows), tsi_gather_points_descriptor.name) != 0 ||
        fits_tasks(rows->operand[0], target)) {
        return NULL;
    }
    struct tsi_call_words words;
    tsi_call_words_take(rows, &words);
    struct tsi_builder builder;
    tess_array *other = NULL;
    if (tsi_builder_begin(&builder, rows->operand, rows->call.input_count, rows->name)) {
        other = tess_take_points(tsi_node_alias(rows->operand[0]), rows->operand + 1,
                                 rows->call.input_count - 1, words.inputs[1].axis[0].axis);
        other = tsi_array_rechunk(other, &rows->grid);
    }
    other = tsi_builder_end(&builder, other);
    if (other->status != TESS_OK) {
        tess_array_free(other);
        return NULL;
    }
    return other;
}

bool
tsi_direct_is_possible(const tess_array *x)
{
    if (x->kind != TSI_NODE_MEMORY || x->kept || !x->session->is_local ||
        tsi_grid_chunk_count(&x->grid) == 1 || tsi_node_count(x) == 0) {
        return false;
    }
    uint64_t bytes = tess_dtype_bytes(x->dtype);
    bool is_span = (uintptr_t)x->memory.data % bytes == 0;
    for (int a = x->grid.ndim - 1; a >= 0 && is_span; a--) {
        is_span = x->grid.axis[a].size == 1 || (uint64_t)x->memory.stride[a] == bytes;
        bytes *= (uint64_t)x->grid.axis[a].size;
    }
    return is_span && fits_tasks(x, x->session);
}

tess_array *
tsi_direct_take(struct tsi_builder *builder, tess_array *x, tess_array *const *indices, int count,
                int axis, const struct tsi_grid *grid)
{
    x->session->substitute = substitute;
    struct tsi_grid tasks = *grid;
    const int64_t length = grid->axis[axis].size;
    if (tsi_grid_chunk_count(grid) < TASKS_ENOUGH &&
        tsi_axis_chunk_size_max(&grid->axis[axis]) > tsi_threshold(INDICES_MIN)) {
        const int64_t step =
            tsi_number_larger(tsi_threshold(INDICES_MIN), (length - 1) / TASKS_ENOUGH + 1);
        tasks.axis[axis] = tsi_axis_regular(length, step);
    }
    struct tsi_call_input inputs[TESS_NDIM_MAX + 1] = {tsi_call_whole(x)};
    for (int i = 0; i < count; i++) {
        inputs[1 + i] = tsi_step_cut(indices[i], &(struct tsi_grid){1, {tasks.axis[axis]}});
        inputs[1 + i].axis[0].axis = axis;
    }
    const struct tsi_step step = {TSI_RUN(gather_points, axis), .grid = &tasks};
    tess_array *rows = tsi_step_make(step, inputs, 1 + count);
    return tsi_builder_ok(builder, rows) ? tsi_array_rechunk(rows, grid) : builder->failed;
}
