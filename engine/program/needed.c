// SPDX-License-Identifier: Apache-2.0
//
// The axes of an index map are independent, so a box of tasks reads a box of chunks, unless a
// stride steps over some. Of the boxes that the users of an operation read, the largest is a lower
// bound, and their hull an upper one.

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
        read.high[a] =
            rule->list == NULL && is_gapless(rule, axis, read.low[a], high) ? high : read.low[a];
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

// Returns boxes in which only the targets are needed.
static struct tsi_needed *
new_boxes(const struct tsi_program *program)
{
    struct tsi_needed *needed = tsi_calloc((size_t)program->op_count + 1, sizeof *needed);
    for (int i = 0; i < program->target_count && needed != NULL; i++) {
        const int64_t count = program->ops[program->targets[i].op].task_count;
        needed[program->targets[i].op] = (struct tsi_needed){0, count - 1, count};
    }
    return needed;
}

struct tsi_needed *
tsi_needed_new(const struct tsi_program *program)
{
    struct tsi_needed *needed = new_boxes(program);
    for (int i = program->op_count - 1; i >= 0 && needed != NULL; i--) {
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

// Whether the grids number their chunks alike, apart from axes of one chunk.
static bool
has_same_counts(const struct tsi_grid *one, const struct tsi_grid *other)
{
    for (int a = 0, b = 0;; a++, b++) {
        while (a < one->ndim && one->axis[a].count == 1) {
            a++;
        }
        while (b < other->ndim && other->axis[b].count == 1) {
            b++;
        }
        if (a == one->ndim || b == other->ndim || one->axis[a].count != other->axis[b].count) {
            return a == one->ndim && b == other->ndim;
        }
    }
}

// Finds the chunks of one axis of `source` outside of which `tasks` read none. NULL stands for all
// tasks. Returns false if they read nothing.
static bool
find_reach(const struct corners *tasks, const struct tsi_map_axis *rule,
           const struct tsi_grid *loop, const struct tsi_axis *source, int64_t *low, int64_t *high)
{
    int64_t starts[2] = {0};
    const int64_t low_size =
        tasks != NULL ? tsi_map_axis_box(rule, loop, tasks->low, source, &starts[0]) : 0;
    const int64_t high_size =
        tasks != NULL ? tsi_map_axis_box(rule, loop, tasks->high, source, &starts[1]) : 0;
    if (low_size == 0 || high_size == 0 || rule->list != NULL) {
        return tsi_map_axis_reach(rule, loop, source, low, high);
    }
    *low = tsi_axis_find(source, tsi_number_smaller(starts[0], starts[1]));
    *high =
        tsi_axis_find(source, tsi_number_larger(starts[0] + low_size, starts[1] + high_size) - 1);
    return true;
}

static void
widen_hull(struct tsi_needed *hull, const struct corners *tasks, const struct tsi_index_map *map,
           const struct tsi_grid *loop, const struct tsi_grid *source)
{
    struct corners old = {0};
    struct corners read;
    int64_t count = 1;
    if (hull->count > 0) {
        tsi_grid_coords(source, hull->first, old.low);
        tsi_grid_coords(source, hull->last, old.high);
    }
    for (int a = 0; a < source->ndim; a++) {
        if (!find_reach(tasks, &map->axis[a], loop, &source->axis[a], &read.low[a],
                        &read.high[a])) {
            return;
        }
        if (hull->count > 0) {
            read.low[a] = tsi_number_smaller(read.low[a], old.low[a]);
            read.high[a] = tsi_number_larger(read.high[a], old.high[a]);
        }
        count *= read.high[a] - read.low[a] + 1;
    }
    *hull = (struct tsi_needed){tsi_grid_chunk_at(source, read.low),
                                tsi_grid_chunk_at(source, read.high), count};
}

struct tsi_needed *
tsi_needed_hulls_new(const struct tsi_program *program)
{
    struct tsi_needed *hulls = new_boxes(program);
    for (int i = program->op_count - 1; i >= 0 && hulls != NULL; i--) {
        const struct tsi_chunk_op *op = &program->ops[i];
        struct corners tasks;
        const bool is_part = hulls[i].count > 0 && hulls[i].count < op->task_count &&
                             has_same_counts(&op->loop, &op->array) &&
                             find_corners(&hulls[i], &op->loop, &tasks);
        for (int k = 0; k < op->input_count && hulls[i].count > 0; k++) {
            const struct tsi_input *input = &op->inputs[k];
            const struct tsi_chunk_op *source = &program->ops[input->op];
            if (hulls[input->op].count < source->task_count) {
                widen_hull(&hulls[input->op], is_part ? &tasks : NULL, &input->map, &op->loop,
                           &source->array);
            }
        }
    }
    return hulls;
}
