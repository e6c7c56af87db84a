// SPDX-License-Identifier: Apache-2.0
//
// Other shapes. The axes of both shapes fall into *groups* with the same number of elements. The
// axes of a group are merged to one, which is then split; most groups need one of the two, or none.
//
// A chunk keeps its bytes through either step if it is a span of the group's elements: it has one
// index of the axes before some *pivot*, and all of those behind it. So the array is cut into such
// chunks, of about the size that it had, and these are handed on. The planner moves what must move.

#include "engine/ops/manipulation/reshape.h"

#include <inttypes.h>

#include "engine/base/saturate.h"
#include "engine/base/text.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/lifetime/owner.h"

static struct tsi_grid
group_of(const struct tsi_grid *grid, int axis, int count)
{
    struct tsi_grid group = {.ndim = count};
    for (int a = 0; a < count; a++) {
        group.axis[a] = grid->axis[axis + a];
    }
    return group;
}

// Whether all chunks but the last, in C order, have as many elements as the largest.
static bool
is_even(const struct tsi_grid *group)
{
    const int64_t chunks = tsi_grid_chunk_count(group);
    for (int a = 0; a < group->ndim; a++) {
        const struct tsi_axis *axis = &group->axis[a];
        if (axis->bounds != NULL || axis->first != axis->step ||
            (axis->size % axis->step != 0 && axis->count != chunks)) {
            return false;
        }
    }
    return true;
}

// One axis with the chunks of `group` in C order.
static struct tsi_axis
line_up(struct tsi_builder *builder, tess_array *x, const struct tsi_grid *group)
{
    if (is_even(group) || tsi_grid_element_count(group) == 0) {
        return tsi_axis_regular(tsi_grid_element_count(group), tsi_grid_chunk_elements_max(group));
    }
    const int64_t count = tsi_grid_chunk_count(group);
    if (count > TSI_AXIS_BOUNDS_MAX) {
        tsi_builder_fail(builder, x, TESS_ELIMIT,
                         "%" PRId64 " chunks of uneven sizes on one axis are too many", count);
    }
    int64_t *sizes = tsi_builder_alloc(builder, count, sizeof *sizes);
    for (int64_t i = 0; i < count && sizes != NULL; i++) {
        int64_t start[TESS_NDIM_MAX];
        int64_t size[TESS_NDIM_MAX];
        sizes[i] = tsi_grid_box(group, i, start, size);
    }
    return tsi_builder_chunks(builder, sizes, count);
}

tess_array *
tsi_reshape_merge_chunks(struct tsi_builder *builder, tess_array *x, int axis, int count)
{
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    struct tsi_grid grid = x->grid;
    const struct tsi_grid group = group_of(&grid, axis, count);
    const struct tsi_grid line = {1, {line_up(builder, x, &group)}};
    tsi_array_splice(builder, x, &grid, axis, count, &line);
    return tsi_array_regrid(builder, x, &grid);
}

static bool
has_spans(const struct tsi_grid *group)
{
    bool is_behind = false;
    for (int a = 0; a < group->ndim; a++) {
        if (is_behind && group->axis[a].count > 1) {
            return false;
        }
        is_behind = is_behind || tsi_axis_chunk_size_max(&group->axis[a]) > 1;
    }
    return true;
}

// Cuts the axes around the pivot, which is returned: the first axis of which one index, with its
// `*row` elements, fits a chunk of `x` that had `had` elements of the group.
static int
cut_around_pivot(const tess_array *x, int64_t had, struct tsi_grid *group, int64_t *row)
{
    const int64_t room = tsi_chunking_room(x) / (tsi_grid_chunk_elements_max(&x->grid) / had);
    int pivot = group->ndim - 1;
    *row = 1;
    while (pivot > 0 && *row * group->axis[pivot].size <= room) {
        *row *= group->axis[pivot--].size;
    }
    for (int a = 0; a < group->ndim; a++) {
        if (a != pivot) {
            group->axis[a] = tsi_axis_regular(group->axis[a].size, a < pivot ? 1 : TESS_WHOLE_AXIS);
        }
    }
    return pivot;
}

// `x`, whose chunks are spans, with `count` axes replaced by those of `group`. What follows from
// its index alone stays so if it can, and is fused as before.
static tess_array *
rename_axes(struct tsi_builder *builder, tess_array *x, int axis, int count,
            const struct tsi_grid *group)
{
    struct tess_array draft = *x;
    if (!tsi_array_splice(builder, x, &draft.grid, axis, count, group)) {
        return builder->failed;
    }
    bool is_linear = x->kind == TSI_NODE_SOURCE && !x->kept;
    for (int a = axis + 1; a < axis + count && is_linear; a++) {
        const uint64_t span = (uint64_t)x->source.step[a] * (uint64_t)x->grid.axis[a].size;
        is_linear = (uint64_t)x->source.step[a - 1] == span;
    }
    if (!is_linear && x->kind != TSI_NODE_CONST) {
        return tsi_array_regrid(builder, x, &draft.grid);
    }
    int64_t *step = draft.source.step;
    for (int a = TESS_NDIM_MAX - 1; a >= axis && is_linear; a--) {
        if (a >= axis + group->ndim - 1) {
            step[a] = a < draft.grid.ndim ? x->source.step[a - group->ndim + count] : 0;
        } else {
            step[a] = (int64_t)((uint64_t)step[a + 1] * (uint64_t)draft.grid.axis[a + 1].size);
        }
    }
    return tsi_owner_give(tsi_node_make(x->session, &draft));
}

static tess_array *
merge(struct tsi_builder *builder, tess_array *x, int axis, int count)
{
    struct tsi_grid grid = x->grid;
    struct tsi_grid group = group_of(&grid, axis, count);
    if (!has_spans(&group)) {
        const int64_t had = tsi_grid_chunk_elements_max(&group);
        int64_t row = 1;
        struct tsi_axis *cut = &group.axis[cut_around_pivot(x, had, &group, &row)];
        const bool grows = tsi_axis_chunk_size_max(cut) < had / row;
        *cut = grows ? tsi_axis_regular(cut->size, had / row)
                     : tsi_chunking_split_axis(builder, cut, had / row);
    }
    tsi_array_splice(builder, x, &grid, axis, count, &group);
    const struct tsi_grid line = {1, {line_up(builder, x, &group)}};
    return rename_axes(builder, tsi_array_rechunk(x, &grid), axis, count, &line);
}

// The rows of `row` elements that end in each chunk of `line`.
static struct tsi_axis
count_rows(struct tsi_builder *builder, const struct tsi_axis *line, int64_t row)
{
    if (line->bounds == NULL && (line->first == line->step || line->count > TSI_AXIS_BOUNDS_MAX)) {
        return tsi_axis_regular(line->size / row, tsi_number_larger(line->step / row, 1));
    }
    int64_t *sizes = tsi_builder_alloc(builder, line->count, sizeof *sizes);
    int64_t count = 0;
    for (int64_t i = 0; i < line->count && sizes != NULL; i++) {
        sizes[count] = tsi_axis_start(line, i + 1) / row - tsi_axis_start(line, i) / row;
        count += sizes[count] > 0 ? 1 : 0;
    }
    return tsi_builder_chunks(builder, sizes, count);
}

static tess_array *
split(struct tsi_builder *builder, tess_array *x, int axis, struct tsi_grid group)
{
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    const struct tsi_axis *line = &x->grid.axis[axis];
    const int64_t had = tsi_axis_chunk_size_max(line);
    int64_t row = 1;
    const int pivot = cut_around_pivot(x, had, &group, &row);
    group.axis[pivot] =
        pivot == 0 ? count_rows(builder, line, row)
                   : tsi_axis_regular(group.axis[pivot].size, tsi_number_larger(had / row, 1));
    x = tsi_array_rechunk_axis(builder, x, axis, line_up(builder, x, &group));
    return rename_axes(builder, x, axis, 1, &group);
}

// `x` in the shape of `grid`; neither has an axis of less than two elements. All merges come first,
// so that there are never more axes than on one of the sides.
static tess_array *
regroup(struct tsi_builder *builder, tess_array *x, const struct tsi_grid *grid)
{
    int first[TESS_NDIM_MAX + 1] = {0}; // axis of `grid`, of each group
    int groups = 0;
    for (; first[groups] < grid->ndim && tsi_builder_ok(builder, x); groups++) {
        int count = 1;
        int end = first[groups] + 1;
        int64_t from = x->grid.axis[groups].size;
        int64_t to = grid->axis[end - 1].size;
        while (from != to) {
            if (from < to) {
                from *= x->grid.axis[groups + count++].size;
            } else {
                to *= grid->axis[end++].size;
            }
        }
        first[groups + 1] = end;
        x = count > 1 ? merge(builder, x, groups, count) : x;
    }
    for (int g = 0; g < groups; g++) {
        const int count = first[g + 1] - first[g];
        x = count > 1 ? split(builder, x, first[g], group_of(grid, first[g], count)) : x;
    }
    return x;
}

// Fills in the size that is left open.
static bool
check_shape(struct tsi_builder *builder, tess_array *x, tess_shape *shape)
{
    if (shape->ndim < 0 || shape->ndim > TESS_NDIM_MAX) {
        tsi_builder_fail(builder, x, TESS_ESHAPE, "a shape of %d axes", shape->ndim);
        return false;
    }
    const int64_t count = tsi_node_count(x);
    int64_t known = 1;
    int open = -1;
    for (int a = 0; a < shape->ndim; a++) {
        open = open < 0 && shape->size[a] == -1 ? a : open;
        known = a == open ? known : tsi_saturate_multiply_i64(known, shape->size[a]);
    }
    if (known == INT64_MAX || (open < 0 ? known != count : known == 0 || count % known != 0)) {
        char text[TSI_SHAPE_TEXT_MAX];
        tsi_builder_fail(builder, x, TESS_ESHAPE, "%" PRId64 " elements cannot be reshaped to %s",
                         count, tsi_text_shape(text, shape->ndim, shape->size));
        return false;
    }
    if (open >= 0) {
        shape->size[open] = count / known;
    }
    return true;
}

static tess_array *
reshape(struct tsi_builder *builder, tess_array *x, const tess_shape *shape)
{
    struct tsi_grid long_axes = {.ndim = 0};
    tess_indices with_short = {.count = shape->ndim};
    bool is_same = shape->ndim == x->grid.ndim;
    for (int a = 0; a < shape->ndim; a++) {
        is_same = is_same && shape->size[a] == x->grid.axis[a].size;
        with_short.index[a] = shape->size[a] > 1 ? TESS_WHOLE : TESS_NEWAXIS;
        if (shape->size[a] > 1) {
            long_axes.axis[long_axes.ndim++] = tsi_axis_regular(shape->size[a], TESS_WHOLE_AXIS);
        }
    }
    if (is_same || tsi_node_count(x) == 0) {
        return is_same ? x : tess_zeros(x->session, *shape, TESS_CHUNKS_NONE, x->dtype);
    }
    return tess_slice(regroup(builder, tess_squeeze(x, TESS_AXES_ALL), &long_axes), with_short);
}

TSI_BUILD(reshape, tess_array *x, tess_shape shape)
{
    return check_shape(builder, x, &shape) ? reshape(builder, x, &shape) : NULL;
}

TSI_BUILD(ravel, tess_array *x)
{
    return reshape(builder, x, &TESS_SHAPE(tsi_node_count(x)));
}

tess_array *
tsi_reshape_merge(struct tsi_builder *builder, tess_array *x, int axis, int count)
{
    struct tsi_grid grid = x->grid;
    const struct tsi_grid group = group_of(&grid, axis, count);
    const struct tsi_grid line = {1, {tsi_axis_regular(tsi_grid_element_count(&group), 0)}};
    return tsi_array_splice(builder, x, &grid, axis, count, &line)
               ? tess_reshape(x, tsi_grid_shape(&grid))
               : builder->failed;
}

static tess_array *
reshape_chunks(struct tsi_builder *builder, tess_array *x, tess_array *model)
{
    if (!tsi_builder_ok(builder, model)) {
        return builder->failed;
    }
    const struct tsi_axis from = line_up(builder, x, &x->grid);
    const struct tsi_axis to = line_up(builder, x, &model->grid);
    return tsi_axis_equal(&from, &to)
               ? tsi_array_regrid(builder, x, &model->grid)
               : tsi_builder_fail(
                     builder, x, TESS_ECHUNKS,
                     "the new chunks must have the same numbers of elements as the old ones");
}

TSI_BUILD(reshape_chunks, tess_array *x, tess_shape shape, tess_chunks chunks)
{
    return check_shape(builder, x, &shape)
               ? reshape_chunks(builder, x, tess_zeros(x->session, shape, chunks, x->dtype))
               : NULL;
}
