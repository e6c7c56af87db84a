// SPDX-License-Identifier: Apache-2.0
//
// The axes of an index map are independent, so a box of tasks reads a box of chunks, unless a
// stride steps over some. Of the boxes that the users of an operation read, the largest is kept.

#include "engine/program/needed.h"

#include <stdlib.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"

struct corners {
    int64_t low[TESS_NDIM_MAX];
    int64_t high[TESS_NDIM_MAX];
};

// Elements or chunks between those that neighbouring loop indices read.
static int64_t
gap_of(const struct tsi_map_axis *rule)
{
    return rule->axis < 0 ? 0 : llabs(rule->stride) - rule->extent;
}

// Whether the chunks between two that are read are read as well.
static bool
is_gapless(const struct tsi_map_axis *rule, const struct tsi_axis *source, int64_t low,
           int64_t high)
{
    for (int64_t i = low; source->bounds != NULL && i < high; i++) {
        if (tsi_axis_chunk_size(source, i) <= tsi_number_larger(gap_of(rule), 0)) {
            return false;
        }
    }
    return gap_of(rule) <= 0 ||
           (!rule->by_chunks && (source->bounds != NULL || gap_of(rule) < source->step));
}

static struct tsi_needed
read_by(const struct corners *tasks, const struct tsi_index_map *map, const struct tsi_grid *loop,
        const struct tsi_grid *source)
{
    struct corners read;
    int64_t count = 1;
    for (int a = 0; a < source->ndim; a++) {
        const struct tsi_map_axis *rule = &map->axis[a];
        const struct tsi_axis *axis = &source->axis[a];
        int64_t starts[2];
        const int64_t low_size = tsi_map_axis_box(rule, loop, tasks->low, axis, &starts[0]);
        const int64_t high_size = tsi_map_axis_box(rule, loop, tasks->high, axis, &starts[1]);
        const int64_t from = tsi_number_smaller(starts[0], starts[1]);
        const int64_t to = tsi_number_larger(starts[0] + low_size, starts[1] + high_size);
        if (from >= to || (gap_of(rule) > 0 && (low_size == 0 || high_size == 0))) {
            return (struct tsi_needed){0};
        }
        read.low[a] = tsi_axis_find(axis, from);
        const int64_t high = tsi_axis_find(axis, to - 1);
        read.high[a] = is_gapless(rule, axis, read.low[a], high) ? high : read.low[a];
        count *= read.high[a] - read.low[a] + 1;
    }
    return (struct tsi_needed){tsi_grid_chunk_at(source, read.low),
                               tsi_grid_chunk_at(source, read.high), count};
}

// Returns false if the chunks are no box of `loop`, whose axes may differ from those of the array,
// or if a corner is empty and so reads nothing.
static bool
find_corners(const struct tsi_needed *box, const struct tsi_grid *loop, struct corners *tasks)
{
    int64_t count = 1;
    tsi_grid_coords(loop, box->first, tasks->low);
    tsi_grid_coords(loop, box->last, tasks->high);
    for (int a = 0; a < loop->ndim; a++) {
        if (tsi_axis_chunk_size(&loop->axis[a], tasks->low[a]) == 0 ||
            tsi_axis_chunk_size(&loop->axis[a], tasks->high[a]) == 0) {
            return false;
        }
        count *= tsi_number_larger(tasks->high[a] - tasks->low[a] + 1, 0);
    }
    return count == box->count;
}

struct tsi_needed *
tsi_needed_new(const struct tsi_program *program)
{
    struct tsi_needed *needed = tsi_calloc((size_t)program->op_count + 1, sizeof *needed);
    if (needed == NULL) {
        return NULL;
    }
    for (int i = 0; i < program->target_count; i++) {
        const int64_t count = program->ops[program->targets[i].op].task_count;
        needed[program->targets[i].op] = (struct tsi_needed){0, count - 1, count};
    }
    for (int i = program->op_count - 1; i >= 0; i--) {
        const struct tsi_chunk_op *op = &program->ops[i];
        struct corners tasks;
        if (needed[i].count == 0 || !find_corners(&needed[i], &op->loop, &tasks)) {
            continue;
        }
        for (int k = 0; k < op->input_count; k++) {
            const struct tsi_input *input = &op->inputs[k];
            if (program->ops[input->op].task_count == 0) {
                continue;
            }
            const struct tsi_needed read =
                read_by(&tasks, &input->map, &op->loop, &program->ops[input->op].array);
            needed[input->op] = read.count > needed[input->op].count ? read : needed[input->op];
        }
    }
    return needed;
}
