// SPDX-License-Identifier: Apache-2.0
//
// Selections. The axes of the mask are merged to one, a small compute counts what each chunk along
// it keeps, and then every chunk is thinned out where it is. Reductions need none of that.

#include "engine/graph/constructors/selection.h"

#include <math.h>
#include <string.h>

#include "engine/graph/arguments/axes.h"
#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/arguments/operand.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"
#include "engine/graph/walk.h"
#include "engine/ops/builder.h"
#include "engine/ops/elementwise/require.h"
#include "engine/ops/indexing/compress.h"
#include "engine/ops/indexing/counts.h"
#include "engine/ops/manipulation/reshape.h"
#include "engine/runtime/compute.h"

#define PINNED_BYTES_MAX ((size_t)256 << 20)

// A chunk whose rows are repeated may become so many times as large as is usual.
enum { GROWTH_MAX = 4 };

enum {
    MERGED_MAX = 3,
    SLIGHT_PART = 4, // of its elements, below which a selection of a loop is cut
};

// Each of the `count` rows of the result looks for the one that it repeats.
static tess_array *
spread_far(tess_array *x, tess_array *list, int axis, int64_t count)
{
    tess_array *rows =
        tess_index_grid(x->session, TESS_SHAPE(count), 0, TESS_CHUNKS_AUTO, TESS_I64);
    return tess_take(x, tess_searchsorted(tess_cumsum(list, 0), rows, true), axis);
}

// Each row of `x` as often as `list` says.
static tess_array *
spread(struct tsi_builder *builder, tess_array *x, tess_array *list, int axis,
       const tess_array *selection)
{
    tsi_builder_ok(builder, x);
    list = tsi_array_rechunk_axis(builder, list, 0, x->grid.axis[axis]);
    if (!tsi_builder_ok(builder, list)) {
        return builder->failed;
    }
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_counts_find(builder, list, selection);
    if (tsi_grid_chunk_elements_max(&grid) / GROWTH_MAX > tsi_chunking_room(x)) {
        return spread_far(x, list, axis, grid.axis[axis].size);
    }
    const struct tsi_call_input inputs[] = {tsi_call_chunks(x), tsi_step_beside(list, axis)};
    return tsi_step_make((struct tsi_step){TSI_RUN(spread, axis), .grid = &grid}, inputs, 2);
}

static void
note_user_function(void *found, const tess_array *node)
{
    if (node->kind == TSI_NODE_CALL && node->call.input_count > 0) {
        struct tsi_call_words words;
        tsi_call_words_take(node, &words);
        if (strncmp(words.call.function, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) != 0) {
            *(bool *)found = true;
        }
    }
}

// A function of the user may give another mask each time. Elements and mask are then computed once
// and persisted, unless they are too large for that.
static void
pin_operands(struct tsi_builder *builder, tess_array **operands)
{
    bool has_function = false;
    if (!operands[1]->may_change || tess_array_bytes(operands[0]) > PINNED_BYTES_MAX ||
        !tsi_walk_nodes(&operands[1], 1, note_user_function, &has_function) || !has_function) {
        return;
    }
    tess_array *persisted[2];
    const tess_status status = tess_persisted(operands, persisted, 2);
    if (status == TESS_OK) {
        memcpy(operands, persisted, sizeof persisted);
    } else {
        tsi_builder_ok(builder, tsi_array_failure(operands[0], status));
    }
}

// The axis whose indices the elements of `x` are, as in tess_index_grid(); −1 if they are not.
static int
find_indexed_axis(const tess_array *x)
{
    if (x->kind != TSI_NODE_SOURCE || x->kept || x->dtype != TESS_I64 ||
        x->source.source != TSI_SOURCE_ARANGE || x->source.first != 0 || x->source.params.ia != 0 ||
        x->source.params.ib != 1) {
        return -1;
    }
    int found = -1;
    for (int a = 0; a < x->grid.ndim; a++) {
        if (x->source.step[a] != 0 && (found >= 0 || x->source.step[a] != 1)) {
            return -1;
        }
        found = x->source.step[a] != 0 ? a : found;
    }
    return found;
}

// The indices on `axis` of the true elements follow from the mask alone.
static tess_array *
select_indices(struct tsi_builder *builder, const tess_array *line, tess_array *mask, int axis,
               const tess_array *selection)
{
    tess_array *list = tsi_array_rechunk_axis(builder, tess_ravel(mask), 0, line->grid.axis[0]);
    if (!tsi_builder_ok(builder, list)) {
        return builder->failed;
    }
    const struct tsi_grid grid = {1, {tsi_counts_find(builder, list, selection)}};
    const int64_t behind = tsi_chunking_length(&mask->grid, ~tsi_chunking_axes(0, axis + 1));
    const struct tsi_step step = {TSI_RUN(mask_indices, behind, mask->grid.axis[axis].size),
                                  .grid = &grid};
    return tsi_step_map(step, list);
}

static tess_array *
count_selection(const tess_array *x)
{
    struct tsi_builder builder;
    if (!tsi_builder_begin(&builder, x->operand, 2, x->name)) {
        return tsi_builder_end(&builder, NULL);
    }
    tess_array *operands[] = {x->operand[0], x->operand[1]};
    pin_operands(&builder, operands);
    // Only loops select so often. A dry run goes on only if the mask has been counted before.
    if (x->selection.merged == MERGED_MAX &&
        (!tsi_compute_is_dry() || tsi_iteration_base(operands[1])->marks.is_in_loop)) {
        tsi_iteration_declare(operands[0]);
        tsi_iteration_declare(operands[1]);
    }
    tess_array *mask = operands[1];
    tess_array *line = tsi_reshape_merge(&builder, operands[0], x->selection.axis, mask->grid.ndim);
    const int axis =
        mask->grid.ndim == operands[0]->grid.ndim ? find_indexed_axis(operands[0]) : -1;
    tess_array *made = axis >= 0 && tsi_builder_ok(&builder, line)
                           ? select_indices(&builder, line, mask, axis, x)
                           : spread(&builder, line, tess_ravel(mask), x->selection.axis, x);
    // A loop stores or collects its finished elements, which would hold its whole state.
    if (tsi_builder_ok(&builder, made) &&
        tsi_node_count(made) < tsi_node_count(line) / SLIGHT_PART) {
        tsi_iteration_list(made);
    }
    return tsi_builder_end(&builder, made);
}

// `x` with `count` axes of one element in the place of `dropped` such, from `axis` on.
static tess_array *
with_units(tess_array *x, int axis, int dropped, int count)
{
    tess_indices indices = {.count = axis + dropped + count};
    for (int i = 0; i < indices.count; i++) {
        indices.index[i] = i < axis ? TESS_WHOLE : i < axis + dropped ? TESS_AT(0) : TESS_NEWAXIS;
    }
    return tess_slice(x, indices);
}

// The mask for the axes of `x` from `axis` on, in the shape and the cut of `x`.
static tess_array *
cover(tess_array *mask, const tess_array *x, int axis)
{
    const int ndim = mask->grid.ndim;
    return tsi_array_rechunk(with_units(mask, ndim, 0, x->grid.ndim - axis - ndim), &x->grid);
}

static tess_array *
reduce_where(tess_array *all, tess_array *where, tess_statistic statistic, tess_axes axes,
             double ddof)
{
    if (statistic != TESS_STATISTIC_MIN && statistic != TESS_STATISTIC_MAX) {
        return tess_reduce_where(all, axes, statistic, where, NULL, false, ddof);
    }
    const double lowest = all->dtype == TESS_BOOL ? 0 : -INFINITY;
    tess_array *initial =
        tess_scalar(all->session, statistic == TESS_STATISTIC_MIN ? INFINITY : lowest);
    return tsi_require(tess_reduce_where(all, axes, statistic, where, initial, false, 0),
                       tess_any(where, axes), "nothing is selected, so there is nothing to reduce");
}

static tess_array *
reduce_selection(tess_array *x, enum tsi_reduction reduction, tess_axes axes, double ddof)
{
    static const tess_statistic statistics[] = {
        [TSI_REDUCE_SUM] = TESS_STATISTIC_SUM,   [TSI_REDUCE_PROD] = TESS_STATISTIC_PROD,
        [TSI_REDUCE_MEAN] = TESS_STATISTIC_MEAN, [TSI_REDUCE_VAR] = TESS_STATISTIC_VAR,
        [TSI_REDUCE_STD] = TESS_STATISTIC_STD,   [TSI_REDUCE_MIN] = TESS_STATISTIC_MIN,
        [TSI_REDUCE_MAX] = TESS_STATISTIC_MAX,   [TSI_REDUCE_ANY] = TESS_STATISTIC_ANY,
        [TSI_REDUCE_ALL] = TESS_STATISTIC_ALL,
    };
    const char *name = tsi_reduction_name(reduction);
    const int axis = x->selection.axis;
    const int covered = x->operand[1]->grid.ndim;
    uint32_t set = 0;
    tess_array *bad = tsi_axes_resolve(x, x->grid.ndim, name, axes, &set);
    if (bad != NULL || reduction > TSI_REDUCE_ALL || (set >> axis & 1) == 0) {
        return bad != NULL ? tsi_owner_give(bad) : NULL;
    }
    struct tsi_builder builder;
    if (!tsi_builder_begin(&builder, x->operand, 2, name)) {
        return tsi_builder_end(&builder, NULL);
    }
    const tess_axes before = set & ((UINT32_C(1) << axis) - 1);
    const tess_axes from_mask_on = (set >> (axis + 1) << covered) | ((UINT32_C(1) << covered) - 1);
    tess_array *made = reduce_where(x->operand[0], cover(x->operand[1], x->operand[0], axis),
                                    statistics[reduction],
                                    before | from_mask_on << axis | (axes & TESS_KEEPDIMS), ddof);
    return tsi_builder_end(&builder,
                           (axes & TESS_KEEPDIMS) != 0 ? with_units(made, axis, covered, 1) : made);
}

static const struct tsi_selection_rules rules = {count_selection, reduce_selection};

// A mask without axes adds one, which may be behind all others.
static bool
check_mask(struct tsi_builder *builder, tess_array *x, tess_array *mask, int *axis)
{
    const int ndim = mask->grid.ndim;
    if ((ndim > 0 || *axis != x->grid.ndim) && !tsi_builder_axis(builder, x, axis)) {
        return false;
    }
    bool fits = *axis + ndim <= x->grid.ndim && x->grid.ndim - ndim < TESS_NDIM_MAX;
    for (int a = 0; a < ndim && fits; a++) {
        fits = mask->grid.axis[a].size == x->grid.axis[*axis + a].size;
    }
    if (!fits) {
        char text[TSI_OPERANDS_TEXT_MAX];
        tsi_builder_fail(builder, x, TESS_EINDEX,
                         "a mask of %s does not match the shape starting at axis %d",
                         tsi_broadcast_text(text, &mask, 1), *axis);
    }
    return fits;
}

// The elements that the first mask has dropped are computed until the next count, so only a few
// masks are merged.
bool
tsi_compress_may_merge(const tess_array *x, const tess_array *mask, int axis)
{
    bool has_function = false;
    return tsi_selection_is(x) && tsi_selection_is(mask) && mask->operand[1] == x->operand[1] &&
           mask->grid.ndim == 1 && mask->dtype == TESS_BOOL && axis == x->selection.axis &&
           x->selection.merged < MERGED_MAX &&
           tsi_walk_nodes(mask->operand, 2, note_user_function, &has_function) && !has_function;
}

static tess_array *
merge_masks(tess_array *x, const tess_array *mask)
{
    struct tsi_builder builder;
    struct tsi_node_selection how = x->selection;
    how.merged++;
    const bool ok = tsi_builder_begin(&builder, x->operand, 2, "compress");
    tess_array *both = ok ? tess_logical_and(x->operand[1], mask->operand[0]) : NULL;
    return tsi_builder_end(&builder, ok ? tsi_selection_of(x->operand[0], both, how) : NULL);
}

tess_array *(tess_compress)(tess_array *x, tess_array *mask, int axis)
{
    if (tsi_compress_may_merge(x, mask, axis)) {
        return merge_masks(x, mask);
    }
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin(&builder, (tess_array *[]){x, mask}, 2, "compress") &&
                    check_mask(&builder, x, mask, &axis);
    const struct tsi_node_selection how = {axis, .rules = &rules};
    return tsi_builder_end(&builder,
                           ok ? tsi_selection_of(x, tess_cast(mask, TESS_BOOL), how) : NULL);
}

// Stores `x` with the axes of the mask merged in `*line`, and returns the mask in its chunks.
static tess_array *
line_up(struct tsi_builder *builder, tess_array *x, tess_array *mask, int axis, tess_array **line)
{
    *line = tsi_reshape_merge(builder, x, axis, mask->grid.ndim);
    return tsi_builder_ok(builder, *line)
               ? tsi_array_rechunk_axis(builder, tess_ravel(mask), 0, (*line)->grid.axis[axis])
               : builder->failed;
}

tess_array *(tess_selection_counts)(tess_array *x, tess_array *mask, int axis)
{
    struct tsi_builder builder;
    if (!tsi_builder_begin(&builder, (tess_array *[]){x, mask}, 2, "selection_counts") ||
        !check_mask(&builder, x, mask, &axis)) {
        return tsi_builder_end(&builder, nullptr);
    }
    tess_array *line = nullptr;
    tess_array *list = line_up(&builder, x, tess_cast(mask, TESS_BOOL), axis, &line);
    return tsi_builder_end(&builder,
                           tsi_builder_ok(&builder, list) ? tsi_counts_of_chunks(list) : nullptr);
}

// A value for each place: they are dealt out by what each chunk was counted to. `part` is the
// selection that they replace.
static tess_array *
assign_each(struct tsi_builder *builder, tess_array *x, const tess_array *part, tess_array *values)
{
    const int axis = part->selection.axis;
    tess_array *line = nullptr;
    tess_array *list = line_up(builder, x, part->operand[1], axis, &line);
    if (!tsi_builder_ok(builder, list)) {
        return builder->failed;
    }
    struct tsi_grid grid = line->grid;
    grid.axis[axis] = tsi_counts_find(builder, list, part);
    values = tsi_array_values(builder, values, x->dtype, tsi_grid_shape(&grid));
    if (grid.axis[axis].size > 0) {
        const struct tsi_call_input inputs[] = {tsi_call_chunks(line), tsi_step_beside(list, axis),
                                                tsi_call_chunks(tsi_array_rechunk(values, &grid))};
        line = tsi_step_make((struct tsi_step){TSI_RUN(replace, axis)}, inputs, 3);
    }
    return tsi_array_rechunk(tess_reshape(line, tsi_grid_shape(&x->grid)), &x->grid);
}

static tess_array *
assign_mask(struct tsi_builder *builder, tess_array *x, tess_array *mask, tess_array *values,
            int axis)
{
    tess_array *part = tess_compress(x, mask, axis);
    if (!tsi_builder_ok(builder, part)) {
        return builder->failed;
    }
    if (tsi_selection_is(values) && values->operand[1] == mask && values->selection.axis == axis &&
        values->grid.ndim == part->grid.ndim) {
        values = tsi_array_values(builder, values->operand[0], x->dtype, tsi_grid_shape(&x->grid));
        return tess_where(cover(mask, x, axis), values, x);
    }
    tess_shape shape = tsi_grid_shape(&part->grid);
    const int own = axis + values->grid.ndim - shape.ndim;
    values = tess_slice(values, (tess_indices){.count = 0}); // which settles them
    if (own >= 0 && values->grid.axis[own].size != 1) {
        return assign_each(builder, x, part, values);
    }
    shape.size[axis] = 1;
    values =
        with_units(tsi_array_values(builder, values, x->dtype, shape), axis, 1, mask->grid.ndim);
    return tess_where(cover(mask, x, axis), values, x);
}

tess_array *(tess_assign_mask)(tess_array *x, tess_array *mask, tess_array *values, int axis)
{
    struct tsi_builder builder;
    const bool is_number = tsi_operand_is_number(values);
    tess_array *const operands[] = {
        x, mask, !is_number && tsi_selection_is(values) ? values->operand[0] : values};
    const bool ok = tsi_builder_begin(&builder, operands, is_number ? 2 : 3, "assign_mask") &&
                    check_mask(&builder, x, mask, &axis) &&
                    (!is_number || tsi_builder_number(&builder, &values, x));
    return tsi_builder_end(
        &builder, ok ? assign_mask(&builder, x, tess_cast(mask, TESS_BOOL), values, axis) : NULL);
}

TSI_BUILD(repeat_each, tess_array *x, tess_array *times, int axis)
{
    if (tsi_dtype_kind(tsi_dtype_part(times->dtype)) == TSI_KIND_FLOAT) {
        return tsi_builder_fail(builder, x, TESS_EDTYPE, "repeat counts must be integers, not %s",
                                tess_dtype_name(times->dtype));
    }
    return spread(
        builder, x,
        tess_broadcast_to(tess_cast(times, TESS_I64), TESS_SHAPE(x->grid.axis[axis].size)), axis,
        NULL);
}
