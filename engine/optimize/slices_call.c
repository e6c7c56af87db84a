// SPDX-License-Identifier: Apache-2.0
//
// A slice crosses a join on all axes. It crosses a primitive on the axes that its
// descriptor allows, provided that the call reads its inputs in step with its result on such an
// axis. It crosses a reshape on the axes that the reshape leaves alone. A source that can make any
// box gets chunks that end where the slice does; the scheduler never runs the others.

#include <string.h>

#include "engine/base/limits.h"
#include "engine/base/number.h"
#include "engine/function/descriptor.h"
#include "engine/optimize/join_calls.h"
#include "engine/optimize/slices.h"

// A source of more chunks is left as it is, since its new borders would be listed in the program.
enum { SOURCE_CHUNKS_MAX = 1 << 16 };

// Whether `rule` reads along `line` the elements that belong to the chunks of `result`: the same
// ones, or for a window also those that follow them.
static bool
is_in_step(const struct tsi_map_axis *rule, const struct tsi_axis *line,
           const struct tsi_axis *result)
{
    if (rule->offset != 0 || rule->stride != 1) {
        return false;
    }
    return rule->by_chunks ? rule->extent == 1 && tsi_axis_equal(line, result)
                           : line->size - rule->extent + 1 == result->size;
}

// The axis of an input that goes with loop axis `axis`, or −1.
static int
axis_of_input(const struct tsi_call_input *input, int axis)
{
    for (int a = 0; a < input->array->grid.ndim; a++) {
        if (input->axis[a].axis == axis) {
            return a;
        }
    }
    return -1;
}

// The axis of the input of a reshape that is axis `axis` of its result, or −1. It has the same
// chunks, and as many elements and chunks lie behind it in C order.
static int
axis_before_reshape(const struct tsi_grid *from, const struct tsi_grid *to, int axis)
{
    int a = from->ndim - 1;
    int64_t from_chunks = 1;
    int64_t to_chunks = 1;
    int64_t from_size = 1;
    int64_t to_size = 1;
    for (int r = to->ndim - 1; r > axis; r--) {
        to_chunks *= to->axis[r].count;
        to_size *= to->axis[r].size;
    }
    for (; a >= 0 && (from_size < to_size || from->axis[a].size == 1); a--) {
        from_chunks *= from->axis[a].count;
        from_size *= from->axis[a].size;
    }
    const bool is_same = a >= 0 && from_size == to_size && from_chunks == to_chunks &&
                         tsi_axis_equal(&from->axis[a], &to->axis[axis]);
    return is_same ? a : -1;
}

bool
tsi_slices_is_reshape(const struct tsi_call_words *words)
{
    const struct tsi_call_input *input = &words->inputs[0];
    bool is = words->call.input_count == 1 && words->dtypes[0] == words->results[0].dtype &&
              tsi_grid_element_count(&words->call.loop) ==
                  tsi_grid_element_count(&words->results[0].grid);
    for (int a = 0; a < words->call.loop.ndim && is; a++) {
        is = a < input->array->grid.ndim && input->axis[a].axis == a && input->axis[a].by_chunks &&
             is_in_step(&input->axis[a], &input->array->grid.axis[a], &words->call.loop.axis[a]);
    }
    return is;
}

static bool
may_cross(const struct tsi_call *call, int axis)
{
    const struct tsi_descriptor *descriptor = tsi_descriptor_find(call->function);
    union tsi_parameters parameters;
    return descriptor != NULL && descriptor->crossing != TSI_CROSSES_NONE &&
           tsi_descriptor_decode(descriptor, &call->arguments, &parameters) &&
           (descriptor->crossing == TSI_CROSSES_WINDOWS ||
            tsi_descriptor_axis(descriptor, &parameters) != axis);
}

// The loop axis by which a slice of axis `axis` of the result crosses the call; −1 if it cannot.
static int
crossing_axis(const struct tsi_call_words *words, int axis)
{
    const struct tsi_call *call = &words->call;
    const struct tsi_grid *result = &words->results[0].grid;
    if (axis >= result->ndim) {
        return -1;
    }
    if (strcmp(call->function, TSI_FUNCTION_PASS) == 0) {
        return tsi_slices_is_reshape(words) ? axis_before_reshape(&call->loop, result, axis) : -1;
    }
    bool crosses = may_cross(call, axis) && call->loop.ndim == result->ndim &&
                   call->input_count > 0 &&
                   tsi_axis_equal(&call->loop.axis[axis], &result->axis[axis]) &&
                   axis_of_input(&words->inputs[0], axis) >= 0;
    for (int i = 0; i < call->input_count && crosses; i++) {
        const struct tsi_call_input *input = &words->inputs[i];
        const int a = axis_of_input(input, axis);
        crosses =
            a < 0 || is_in_step(&input->axis[a], &input->array->grid.axis[a], &result->axis[axis]);
    }
    return crosses ? axis : -1;
}

static struct tsi_call_words *
read_call(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    return tsi_rewrite_read_call(rewrite, x, tsi_call_words_function(x));
}

bool
tsi_slices_is_source(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const struct tsi_call_words *words = x->kind == TSI_NODE_CALL ? read_call(rewrite, x) : NULL;
    return words != NULL && words->call.is_sliceable &&
           words->call.loop.ndim == words->results[0].grid.ndim &&
           tsi_grid_chunk_count(&x->grid) <= SOURCE_CHUNKS_MAX;
}

// The first index after `at` where a run of the indices of `range` begins or ends.
static int64_t
next_border(const struct tsi_range *range, int64_t at)
{
    if (at < range->start || at > tsi_range_last(range)) {
        return at < range->start ? range->start : INT64_MAX;
    }
    if (range->step == 1) {
        return range->start + range->count;
    }
    const int64_t past = (at - range->start) % range->step;
    return past == 0 ? at + 1 : at - past + range->step;
}

// `axis` with more borders, around each run of the indices of `range`.
static struct tsi_axis
split_axis(struct tsi_rewrite *rewrite, const struct tsi_axis *axis, const struct tsi_range *range)
{
    const int64_t most = axis->count + 2 * (range->step == 1 ? 1 : range->count);
    int64_t *sizes = tsi_rewrite_alloc(rewrite, (size_t)most, sizeof *sizes);
    struct tsi_axis split = *axis;
    int64_t count = 0;
    for (int64_t at = 0; at < axis->size && sizes != NULL; at += sizes[count++]) {
        const int64_t end = tsi_axis_start(axis, tsi_axis_find(axis, at) + 1);
        sizes[count] = tsi_number_smaller(end, next_border(range, at)) - at;
    }
    rewrite->failed = sizes == NULL || tsi_axis_from_sizes(&rewrite->arena, axis->size, sizes,
                                                           count, &split, NULL) != TESS_OK;
    return split;
}

struct tess_array *
tsi_slices_source_in(struct tsi_rewrite *rewrite, const struct tess_array *x,
                     const struct tsi_grid *chunks)
{
    struct tsi_call_words *words = read_call(rewrite, x);
    if (words == NULL) {
        return NULL;
    }
    struct tsi_grid *grid = &words->results[0].grid;
    for (int a = 0; a < grid->ndim; a++) {
        grid->axis[a] = chunks->axis[a];
    }
    words->call.loop = tsi_call_units(grid);
    return tsi_rewrite_call(rewrite, x, &words->call, words->dtypes);
}

struct tess_array *
tsi_slices_source(struct tsi_rewrite *rewrite, const struct tess_array *x,
                  const struct tsi_region *region)
{
    struct tsi_grid grid = x->grid;
    for (int a = 0; a < grid.ndim; a++) {
        grid.axis[a] = split_axis(rewrite, &grid.axis[a], &region->axis[a]);
    }
    return tsi_slices_source_in(rewrite, x, &grid);
}

static void
fill_gaps(struct tsi_range *range)
{
    *range = (struct tsi_range){range->start, 1, tsi_range_last(range) - range->start + 1};
}

// A source makes boxes without gaps, so each index of a range with a step costs a task.
static void
fill_most_gaps(struct tsi_region *region)
{
    int64_t boxes = TSI_REGIONS_MAX;
    for (int a = 0; a < region->ndim; a++) {
        struct tsi_range *range = &region->axis[a];
        if (range->step > 1 && range->count <= boxes) {
            boxes /= range->count;
        } else {
            fill_gaps(range);
        }
    }
}

void
tsi_slices_widen(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tsi_region *region)
{
    if (tsi_slices_is_source(rewrite, x)) {
        fill_most_gaps(region);
        return;
    }
    const int joined = tsi_join_calls_axis(rewrite, x);
    const struct tsi_call_words *words = joined < 0 ? read_call(rewrite, x) : NULL;
    for (int a = 0; a < region->ndim; a++) {
        struct tsi_range *range = &region->axis[a];
        const int loop = words != NULL ? crossing_axis(words, a) : -1;
        // Beyond this bound a slice of an axis does not keep the borders of its chunks.
        const bool is_joined = joined >= 0 && x->grid.axis[a].count <= TSI_AXIS_BOUNDS_MAX;
        if (loop < 0 && !is_joined) {
            *range = (struct tsi_range){0, 1, x->grid.axis[a].size};
        }
        const int along = loop >= 0 ? axis_of_input(&words->inputs[0], loop) : -1;
        if (along >= 0 && words->inputs[0].axis[along].extent > 1) {
            fill_gaps(range);
        }
    }
}

// How many indices of `range` are below `index`.
static int64_t
count_below(const struct tsi_range *range, int64_t index)
{
    const int64_t count = index > range->start ? (index - range->start - 1) / range->step + 1 : 0;
    return tsi_number_smaller(count, range->count);
}

static void
need_of_join(struct tsi_rewrite *rewrite, const struct tess_array *x, int input, int axis,
             const struct tsi_region *region, struct tsi_need *need)
{
    const struct tsi_axis own = x->operand[input]->grid.axis[axis];
    const struct tsi_range *range = &region->axis[axis];
    int64_t start = 0;
    for (int i = 0; i < input; i++) {
        start += x->operand[i]->grid.axis[axis].size;
    }
    const int64_t skipped = count_below(range, start);
    const int64_t count = count_below(range, start + own.size) - skipped;
    need->is_unused = count == 0;
    if (count == 0) {
        return;
    }
    need->region = *region;
    need->region.axis[axis] = (struct tsi_range){range->start + skipped * range->step - start,
                                                 count > 1 ? range->step : 1, count};
    struct tsi_axis *cut = &need->grid.axis[axis];
    *cut = range->count == x->grid.axis[axis].size
               ? own
               : tsi_rewrite_slice_axis(rewrite, cut, skipped, count, 1);
}

void
tsi_slices_need(struct tsi_rewrite *rewrite, const struct tess_array *x, int input,
                const struct tsi_region *region, const struct tsi_grid *grid, struct tsi_need *need)
{
    const int joined = tsi_join_calls_axis(rewrite, x);
    if (joined >= 0) {
        need->grid = *grid;
        need_of_join(rewrite, x, input, joined, region, need);
        return;
    }
    const struct tsi_call_words *words = read_call(rewrite, x);
    for (int r = 0; r < region->ndim && words != NULL; r++) {
        const bool is_whole = region->axis[r].count == x->grid.axis[r].size;
        const int loop = is_whole ? -1 : crossing_axis(words, r);
        const int a = loop >= 0 ? axis_of_input(&words->inputs[input], loop) : -1;
        if (a < 0) {
            continue;
        }
        const struct tsi_map_axis *rule = &words->inputs[input].axis[a];
        struct tsi_range *range = &need->region.axis[a];
        *range = region->axis[r];
        range->count += rule->extent - 1;
        need->grid.axis[a] = rule->by_chunks
                                 ? grid->axis[r]
                                 : tsi_rewrite_slice_axis(rewrite, &need->grid.axis[a],
                                                          range->start, range->count, range->step);
    }
}

struct tess_array *
tsi_slices_call(struct tsi_rewrite *rewrite, const struct tess_array *x,
                const struct tsi_grid *grid, struct tess_array **inputs)
{
    const int joined = tsi_join_calls_axis(rewrite, x);
    if (joined >= 0) {
        int used = 0;
        for (int i = 0; i < x->operand_count; i++) {
            inputs[used] = inputs[i];
            used += inputs[i] != NULL;
        }
        return tsi_join_calls_make(rewrite, x, inputs, used, joined, &grid->axis[joined]);
    }
    struct tsi_call_words *words = read_call(rewrite, x);
    if (words == NULL) {
        return NULL;
    }
    struct tsi_grid loop = words->call.loop;
    struct tsi_grid result = words->results[0].grid;
    for (int r = 0; r < result.ndim; r++) {
        if (grid->axis[r].size != result.axis[r].size) {
            loop.axis[crossing_axis(words, r)] = result.axis[r] = grid->axis[r];
        }
    }
    words->call.loop = loop;
    words->results[0].grid = result;
    for (int i = 0; i < words->call.input_count; i++) {
        words->inputs[i].array = inputs[i];
    }
    return tsi_rewrite_call(rewrite, x, &words->call, words->dtypes);
}
