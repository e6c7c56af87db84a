// SPDX-License-Identifier: Apache-2.0
//
// Recursive filters of the lines of a box. A group of lines passes through a tile that fits the
// first-level cache, where the lines lie side by side in the dtype of the result.
//
// The `values` are the coefficients, optionally followed by the steady state to start in. For one
// pass, a second input is the initial state, and a longer result also receives the final state. For
// two passes, a second input holds the padding before the lines and then the padding after them.

#include "engine/ops/signal/recursive_kernel.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/function/parts.h"
#include "engine/kernel/chosen.h"

enum {
    TILE_ELEMENTS = 2048,
    ADJACENT_LINES = 128, // in a group, if they are neighbours in memory
    DISTANT_LINES = 16,   // otherwise; this fills the widest register
};

struct job {
    const tess_task *task;
    const tsi_recursive_filter_parameters *filter;
    struct tsi_function_lines lines; // of the first input
    bool is_adjacent;                // groups run along the inner index, and not the outer one
    int64_t width;                   // of a full group
    int64_t groups;                  // for each value of the other index
    int64_t padding;
};

struct group {
    const struct job *job;
    const struct tsi_recursive_loop *loop;
    int64_t outer; // of its first line
    int64_t inner;
    int64_t width;
    int64_t pitch; // the width, rounded up to whole registers
    struct tsi_recursive_tile tile;
    void *unconverted; // a tile in the dtype of an input
    void *tail;        // the padding after the lines, between the passes
};

// The lines of a group in some memory. Steps are in bytes.
struct strip {
    tess_dtype dtype;
    char *data;
    int64_t row_step;
    int64_t line_step;
};

static int64_t
count_coefficients(const tsi_recursive_filter_parameters *filter)
{
    return filter->has_sections ? 3 * filter->order : 2 * (filter->order + 1);
}

static struct strip
find_strip(const struct group *group, const tess_box *box, int64_t first_row)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(box->dtype);
    const int64_t row_step = group->job->lines.inner * bytes;
    const int64_t outer_step = box->size[group->job->filter->axis] * row_step;
    const int64_t offset = group->outer * outer_step + first_row * row_step + group->inner * bytes;
    return (struct strip){box->dtype, (char *)box->data + offset, row_step,
                          group->job->is_adjacent ? bytes : outer_step};
}

static void
load_rows(const struct group *group, struct strip from, int64_t first, int64_t rows, void *to)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(from.dtype);
    if (group->width < group->pitch) {
        memset(to, 0, (size_t)(rows * group->pitch * bytes));
    }
    tsi_kernel_copy(rows, group->width, (size_t)bytes, to, group->pitch * bytes, bytes,
                    from.data + first * from.row_step, from.row_step, from.line_step);
}

static void
store_rows(const struct group *group, struct strip to, int64_t first, int64_t rows,
           const void *from)
{
    const size_t bytes = tess_dtype_bytes(to.dtype);
    tsi_kernel_copy(rows, group->width, bytes, to.data + first * to.row_step, to.row_step,
                    to.line_step, from, group->tile.row_bytes, (int64_t)bytes);
}

// Continues the filter over `length` rows.
static void
sweep(struct group *group, struct strip from, struct strip to, int64_t length, bool is_backward)
{
    const int64_t height = TILE_ELEMENTS / group->pitch;
    void *samples = group->tile.samples;
    for (int64_t done = 0; done < length; done += height) {
        const int64_t rows = tsi_number_smaller(height, length - done);
        const int64_t first = is_backward ? length - done - rows : done;
        load_rows(group, from, first, rows, from.dtype == to.dtype ? samples : group->unconverted);
        if (from.dtype != to.dtype) {
            tsi_kernel()->cast[from.dtype][to.dtype](rows * group->pitch, samples,
                                                     group->unconverted);
        }
        group->loop->run(&group->tile, rows, is_backward);
        group->tile.steady = NULL;
        store_rows(group, to, first, rows, samples);
    }
}

static void
filter_one_way(struct group *group)
{
    const tess_task *task = group->job->task;
    const int64_t length = group->job->lines.length;
    const struct strip result = find_strip(group, task->results, 0);
    if (task->input_count == 2) {
        load_rows(group, find_strip(group, &task->inputs[1], 0), 0, group->tile.order,
                  group->tile.state);
    }
    sweep(group, find_strip(group, task->inputs, 0), result, length, false);
    if (task->results->count > task->inputs->count) {
        store_rows(group, result, length, group->tile.order, group->tile.state);
    }
}

static void
filter_two_ways(struct group *group)
{
    const struct job *job = group->job;
    const tess_box *ends = &job->task->inputs[job->task->input_count - 1];
    const void *steady = group->tile.steady;
    const struct strip result = find_strip(group, job->task->results, 0);
    const int64_t bytes = (int64_t)tess_dtype_bytes(result.dtype);
    const struct strip tail = {result.dtype, group->tail, group->width * bytes, bytes};
    sweep(group, find_strip(group, ends, 0), tail, job->padding, false);
    sweep(group, find_strip(group, job->task->inputs, 0), result, job->lines.length, false);
    sweep(group, find_strip(group, ends, job->padding), tail, job->padding, false);
    group->tile.steady = steady;
    sweep(group, tail, tail, job->padding, true);
    sweep(group, result, result, job->lines.length, true);
}

static void
select_group(struct group *group, int64_t index)
{
    const struct job *job = group->job;
    const int64_t bytes = (int64_t)tess_dtype_bytes(job->task->results->dtype);
    const int64_t lanes = group->loop->register_bytes / bytes;
    const int64_t first = index % job->groups * job->width;
    const int64_t count = count_coefficients(job->filter);
    struct tsi_recursive_tile *tile = &group->tile;
    group->outer = job->is_adjacent ? index / job->groups : first;
    group->inner = job->is_adjacent ? first : index / job->groups;
    group->width = tsi_number_smaller(
        job->width, (job->is_adjacent ? job->lines.inner : job->lines.outer) - first);
    group->pitch = (group->width + lanes - 1) / lanes * lanes;
    tile->row_bytes = group->pitch * bytes;
    tile->steady =
        job->filter->count > count ? (const char *)tile->coefficients + count * bytes : NULL;
    memset(tile->state, 0, (size_t)(tile->order * tile->row_bytes));
}

// The workspace holds two tiles, the state, the values and the tail.
static uint64_t
count_workspace_bytes(const tess_task *task)
{
    const tsi_recursive_filter_parameters *filter = TSI_PARAMETERS(recursive_filter, task);
    const tess_box *ends = filter->is_two_way && task->input_count == 2 ? &task->inputs[1] : NULL;
    const int64_t tail =
        ends == NULL
            ? 0
            : tsi_number_smaller(ends->count, tsi_saturate_multiply_i64(ends->size[filter->axis],
                                                                        ADJACENT_LINES)) /
                  2;
    const int64_t count = 2 * TILE_ELEMENTS + filter->order * ADJACENT_LINES + filter->count + tail;
    return tsi_saturate_multiply((uint64_t)count, sizeof(double));
}

static void
filter_groups(const void *context, struct tsi_part *part)
{
    const struct job *job = context;
    const tsi_recursive_filter_parameters *filter = job->filter;
    const tess_dtype dtype = job->task->results->dtype;
    double *tiles = part->workspace;
    double *state = tiles + 2 * TILE_ELEMENTS;
    double *values = state + filter->order * ADJACENT_LINES;
    struct group group = {
        .job = job,
        .loop = dtype == TESS_F32 ? TSI_CHOSEN(&tsi_isa_recursive_f32)
                                  : TSI_CHOSEN(&tsi_isa_recursive_f64),
        .tile = {filter->has_sections, filter->order, values, .state = state, .samples = tiles},
        .unconverted = tiles + TILE_ELEMENTS,
        .tail = values + filter->count,
    };
    tsi_kernel()->cast[TESS_F64][dtype](filter->count, values, filter->values);
    for (int64_t index = part->first; index < part->end; index++) {
        select_group(&group, index);
        if (filter->is_two_way) {
            filter_two_ways(&group);
        } else {
            filter_one_way(&group);
        }
    }
}

static int64_t
estimate_sample_ns(const tsi_recursive_filter_parameters *filter)
{
    return (1 + filter->order / 8) * (filter->is_two_way ? 2 : 1);
}

struct tsi_resources
tsi_resources_recursive_filter(const tess_task *largest)
{
    const int64_t sample_ns = estimate_sample_ns(TSI_PARAMETERS(recursive_filter, largest));
    return (struct tsi_resources){
        .workspace_bytes = tsi_parts_workspace_bytes(largest, count_workspace_bytes(largest)),
        .cost_ns = tsi_saturate_multiply((uint64_t)largest->results->count, (uint64_t)sample_ns)};
}

static bool
is_valid_filter(const tsi_recursive_filter_parameters *filter)
{
    if (filter->order < 1 || filter->order > filter->count ||
        (filter->has_sections && filter->order % 2 != 0)) {
        return false;
    }
    const int64_t rest = filter->count - count_coefficients(filter);
    return rest == 0 || rest == filter->order;
}

// Returns the length of the lines of `box`, or −1 unless they match those of the first input.
static int64_t
measure_lines(const struct job *job, const tess_box *box)
{
    struct tsi_function_lines lines;
    const bool fits = box->count > 0 && tsi_function_lines_of(box, job->filter->axis, &lines) &&
                      lines.outer == job->lines.outer && lines.inner == job->lines.inner;
    return fits ? lines.length : -1;
}

static bool
has_valid_boxes(const struct job *job)
{
    const tess_box *x = job->task->inputs;
    const tess_box *result = job->task->results;
    const int64_t added = measure_lines(job, result) - job->lines.length;
    if (x->count == 0 || !tsi_dtype_is_real((int)x->dtype) ||
        (result->dtype != TESS_F32 && result->dtype != TESS_F64) ||
        tsi_kernel()->cast[x->dtype][result->dtype] == NULL ||
        (added != 0 && (job->filter->is_two_way || added != job->filter->order))) {
        return false;
    }
    if (job->task->input_count == 1) {
        return true;
    }
    const tess_box *second = &job->task->inputs[1];
    const int64_t length = measure_lines(job, second);
    return job->filter->is_two_way ? second->dtype == x->dtype && length % 2 == 0
                                   : second->dtype == result->dtype && length == job->filter->order;
}

tess_status
tsi_function_recursive_filter(tess_task *task)
{
    const tsi_recursive_filter_parameters *filter = TSI_PARAMETERS(recursive_filter, task);
    struct job job = {.task = task, .filter = filter};
    if (!is_valid_filter(filter) ||
        !tsi_function_lines_of(task->inputs, filter->axis, &job.lines) || !has_valid_boxes(&job)) {
        return tsi_function_refuse(task);
    }
    if (filter->is_two_way && task->input_count == 2) {
        job.padding = task->inputs[1].size[filter->axis] / 2;
    }
    job.is_adjacent = job.lines.inner >= tsi_number_smaller(job.lines.outer, 4);
    const int64_t grouped = job.is_adjacent ? job.lines.inner : job.lines.outer;
    job.width = tsi_number_smaller(grouped, job.is_adjacent ? ADJACENT_LINES : DISTANT_LINES);
    job.groups = (grouped - 1) / job.width + 1;
    const struct tsi_parts parts = {job.lines.outer * job.lines.inner / grouped * job.groups,
                                    job.width * job.lines.length * estimate_sample_ns(filter),
                                    count_workspace_bytes(task)};
    return tsi_parts_run(task, parts, filter_groups, &job);
}
