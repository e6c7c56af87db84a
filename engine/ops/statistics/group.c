// SPDX-License-Identifier: Apache-2.0
//
// Each task makes a state for every group out of its elements (ops/statistics/group_kernel.h), and
// a tree merges them. So that states are smaller than what they are made of, a task takes several
// elements for each group, and fewer along the other axes instead. Very many groups are shared out
// among tasks that read the same elements.

#include "engine/ops/statistics/group_kernel.h"

#include <math.h>

#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/arguments/axes.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/ops/indexing/points.h"
#include "engine/ops/statistics/group.h"
#include "engine/ops/statistics/ranks.h"

// Elements that a task takes for each word of its states, where there are so many.
#define ELEMENTS_A_WORD 8

struct grouping {
    tess_array *labels; // int64
    int axis;
    int64_t groups;
    bool skips_nan;
    double ddof;
    struct tsi_builder *builder; // if the labels are known
    const int64_t *list;
};

static tess_dtype
result_dtype(tess_array *x, tess_statistic statistic)
{
    switch (statistic) {
    case TESS_STATISTIC_SUM:
    case TESS_STATISTIC_PROD:
        return tess_array_dtype(tess_sum(x, TESS_AXES_NONE));
    case TESS_STATISTIC_MEAN:
    case TESS_STATISTIC_VAR:
    case TESS_STATISTIC_STD:
    case TESS_STATISTIC_MEDIAN:
        return tsi_array_mean_dtype(x);
    case TESS_STATISTIC_ARGMIN:
    case TESS_STATISTIC_ARGMAX:
        return TESS_I64;
    default:
        return x->dtype;
    }
}

static tess_array *
of_nothing(tess_array *x, const struct grouping *by, tess_statistic statistic)
{
    const struct tsi_grid grid =
        tsi_chunking_replace(&x->grid, by->axis, by->labels->grid.ndim,
                             tsi_axis_regular(by->groups, tsi_threshold(TSI_GROUP_WORDS_MAX)));
    const tess_dtype dtype = result_dtype(x, statistic);
    double value = tsi_dtype_kind(dtype) == TSI_KIND_FLOAT ? NAN : 0;
    if (statistic == TESS_STATISTIC_SUM || statistic == TESS_STATISTIC_PROD) {
        value = statistic == TESS_STATISTIC_PROD;
    } else if (statistic == TESS_STATISTIC_ARGMIN || statistic == TESS_STATISTIC_ARGMAX) {
        value = -1;
    }
    return tsi_array_full(x, &grid, dtype, value);
}

// The cut of `x` for tasks whose states have `words` for each line.
static struct tsi_grid
cut_for_states(const tess_array *x, const struct grouping *by, int64_t words)
{
    const uint32_t labelled = tsi_chunking_axes(by->axis, by->labels->grid.ndim);
    const int64_t elements = tsi_chunking_elements(x, 0, 1);
    struct tsi_grid line = tsi_chunking_part(&x->grid, labelled);
    const int64_t had = tsi_grid_chunk_elements_max(&line);
    const int64_t lines = tsi_grid_chunk_elements_max(&x->grid) / had;
    const int64_t usual = had > elements           ? elements
                          : had > elements / lines ? had
                                                   : elements / lines;
    tsi_chunking_fit(&line, UINT32_MAX,
                     usual > ELEMENTS_A_WORD * words ? usual : ELEMENTS_A_WORD * words);
    struct tsi_grid grid = x->grid;
    for (int a = 0; a < line.ndim; a++) {
        grid.axis[by->axis + a] = line.axis[a];
    }
    const int64_t length = tsi_grid_chunk_elements_max(&line);
    tsi_chunking_fit(&grid, ~labelled, length < words ? elements / words * length : elements);
    return grid;
}

static tess_array *
sweep(tess_array *x, const struct grouping *by, int planes,
      const tsi_group_sweep_parameters *parameters)
{
    const int axes = by->labels->grid.ndim;
    const struct tsi_axis groups =
        tsi_axis_regular(by->groups, tsi_threshold(TSI_GROUP_WORDS_MAX) / planes);
    const struct tsi_grid grid = cut_for_states(x, by, tsi_axis_chunk_size(&groups, 0) * planes);
    const struct tsi_grid line = tsi_chunking_part(&grid, tsi_chunking_axes(by->axis, axes));
    const struct tsi_grid loop = tsi_chunking_replace(&grid, by->axis + axes, 0, groups);
    const struct tsi_grid states = tsi_chunking_replace(
        &loop, by->axis, axes,
        tsi_axis_regular(tsi_saturate_multiply_i64(tsi_grid_chunk_count(&line), planes), planes));
    struct tsi_call_input inputs[] = {tsi_group_boxes(x, &grid),
                                      tsi_call_chunks(tsi_array_rechunk(by->labels, &line))};
    for (int a = by->axis + axes; a < grid.ndim; a++) {
        inputs[0].axis[a].axis++;
    }
    for (int a = 0; a < axes; a++) {
        inputs[1].axis[a].axis += by->axis;
    }
    const struct tsi_step step = {&tsi_group_sweep_descriptor, parameters, .grid = &states,
                                  .loop = &loop};
    return tsi_step_make(step, inputs, 2);
}

static tess_array *
by_states(tess_array *x, const struct grouping *by, tess_statistic statistic)
{
    const tsi_group_sweep_parameters last = {(int)statistic, tsi_dtype_wide(x->dtype), by->axis,
                                             by->skips_nan, by->ddof};
    // The states name only what affects them. They are then the same nodes for all variances and
    // deviations of one grouping.
    tsi_group_sweep_parameters parameters = last;
    parameters.statistic = statistic == TESS_STATISTIC_STD ? TESS_STATISTIC_VAR : (int)statistic;
    parameters.ddof = 0;
    const struct tsi_step merge = {&tsi_group_merge_descriptor, .parameters = &parameters};
    const int planes = tsi_group_planes(statistic, tsi_dtype_wide(x->dtype));
    tess_array *states = by->list != NULL ? tsi_group_listed(by->builder, x, by->axis, by->list,
                                                             by->groups, &parameters)
                                          : NULL;
    if (states == NULL) {
        states = sweep(x, by, planes, &parameters);
        states = tsi_group_is_large(x, by->axis, by->labels->grid.ndim, by->groups)
                     ? tsi_step_chained_tree(merge, states, by->axis, TSI_STEP_FANIN)
                     : tsi_step_tree(merge, states, by->axis, 1);
    }
    struct tsi_step finish = {&tsi_group_finish_descriptor, &last,
                              .dtype = result_dtype(x, statistic), .loop = &states->grid};
    tess_array *made = tsi_step_map(finish, states);
    tess_array *streamed =
        by->list != NULL && made->status == TESS_OK
            ? tsi_group_streamed(by->builder, x, by->axis, by->list, by->groups, &parameters)
            : NULL;
    if (streamed == NULL) {
        return made;
    }
    // The result has the same chunks either way.
    finish.loop = &streamed->grid;
    return tsi_array_rechunk(tsi_step_map(finish, streamed), &made->grid);
}

static tess_array *
by_ranks(tess_array *x, const struct grouping *by, double share)
{
    const struct tsi_ranks ranks = {
        .x = x,
        .first = by->axis,
        .axes = by->labels->grid.ndim,
        .shares = tess_full(x->session, TESS_SHAPE(1), TESS_CHUNKS_NONE, TESS_F64, share),
        .labels = by->labels,
        .groups = by->groups,
        .skips_nan = by->skips_nan,
    };
    return ranks.shares->status == TESS_OK ? tsi_ranks_quantiles(&ranks) : ranks.shares;
}

static tess_array *
of_numbers(tess_array *x, const struct grouping *by, tess_statistic statistic)
{
    if (x->status != TESS_OK) {
        return x;
    }
    if (tsi_node_count(x) == 0 || by->groups == 0) {
        return of_nothing(x, by, statistic);
    }
    return statistic == TESS_STATISTIC_MEDIAN ? by_ranks(x, by, 0.5) : by_states(x, by, statistic);
}

// A number is left out of both parts if either is NaN.
static tess_array *
of_parts(tess_array *x, const struct grouping *by, tess_statistic statistic)
{
    const bool is_spread = statistic == TESS_STATISTIC_VAR || statistic == TESS_STATISTIC_STD;
    tess_array *parts[] = {tess_real(x), tess_imag(x)};
    for (int p = 0; p < 2; p++) {
        if (by->skips_nan) {
            parts[p] = tess_where(tess_isnan(x), tess_scalar(x->session, NAN), parts[p]);
        }
        parts[p] = of_numbers(parts[p], by, is_spread ? TESS_STATISTIC_VAR : statistic);
    }
    tess_array *both = is_spread ? tess_add(parts[0], parts[1]) : tess_complex(parts[0], parts[1]);
    return statistic == TESS_STATISTIC_STD ? tess_sqrt(both) : both;
}

static tess_array *
complex_product(tess_array *x, const struct grouping *by)
{
    tess_array *factors = by->skips_nan ? tess_where(tess_isnan(x), tsi_array_number(x, 1), x) : x;
    return tess_cast(of_numbers(tsi_array_widen(factors), by, TESS_STATISTIC_PROD), x->dtype);
}

// The statistic of tsi_array_lines() of the operand.
static tess_array *
of_lines(tess_array *lines, const struct grouping *by, tess_statistic statistic)
{
    return tess_groupby(lines, tess_ravel(by->labels), 1, by->groups, statistic, by->skips_nan,
                        by->ddof);
}

// An extreme, or its index: that of the least rank.
static tess_array *
complex_extreme(tess_array *x, const struct grouping *by, tess_statistic statistic)
{
    const bool falls = statistic == TESS_STATISTIC_MAX || statistic == TESS_STATISTIC_ARGMAX;
    tess_array *lines = tsi_array_lines(x, by->axis, by->labels->grid.ndim);
    tess_array *found = of_lines(tsi_ranks_of(lines, falls), by, TESS_STATISTIC_ARGMIN);
    found = statistic >= TESS_STATISTIC_ARGMIN ? found : tsi_ranks_take(lines, found);
    return tsi_array_from_lines(found, x, by->axis, by->labels->grid.ndim);
}

static tess_array *
of_any_dtype(tess_array *x, const struct grouping *by, tess_statistic statistic)
{
    if (x->grid.ndim > TSI_ARRAY_NDIM_USUAL) {
        const int axes = by->labels->grid.ndim;
        return tsi_array_from_lines(of_lines(tsi_array_lines(x, by->axis, axes), by, statistic), x,
                                    by->axis, axes);
    }
    tess_array *counts =
        by->skips_nan ? tess_logical_not(tess_isnan(x)) : tsi_array_full(x, &x->grid, TESS_BOOL, 1);
    switch (statistic) {
    case TESS_STATISTIC_COUNT:
        return of_numbers(counts, by, TESS_STATISTIC_SUM);
    case TESS_STATISTIC_ANY:
        return tess_cast(of_numbers(tess_logical_and(x, counts), by, TESS_STATISTIC_SUM),
                         TESS_BOOL);
    case TESS_STATISTIC_ALL:
        return tess_logical_not(of_numbers(tess_logical_not(x), by, TESS_STATISTIC_SUM));
    case TESS_STATISTIC_SUM:
    case TESS_STATISTIC_MEAN:
    case TESS_STATISTIC_VAR:
    case TESS_STATISTIC_STD:
    case TESS_STATISTIC_FIRST:
    case TESS_STATISTIC_LAST:
        return tsi_complex_is(x) ? of_parts(x, by, statistic) : of_numbers(x, by, statistic);
    case TESS_STATISTIC_PROD:
        return tsi_complex_is(x) ? complex_product(x, by) : of_numbers(x, by, statistic);
    case TESS_STATISTIC_MEDIAN:
        return of_numbers(x, by, statistic);
    default:
        return tsi_complex_is(x) && tsi_node_count(x) > 0 ? complex_extreme(x, by, statistic)
                                                          : of_numbers(x, by, statistic);
    }
}

static tess_array *
bad_labels(tess_array *x, tess_array *labels, int named, int *axis)
{
    if (tsi_dtype_kind(labels->dtype) == TSI_KIND_FLOAT) {
        return tsi_node_fail(x->session, TESS_EDTYPE, "groupby", "labels must be integers, not %s",
                             tess_dtype_name(labels->dtype));
    }
    tess_array *bad = tsi_axes_find(x, "groupby", &named, 1, axis);
    if (bad != NULL) {
        return bad;
    }
    const int axes = labels->grid.ndim > 0 ? labels->grid.ndim : 1;
    const struct tsi_grid line = tsi_chunking_part(&x->grid, tsi_chunking_axes(*axis, axes));
    return tsi_array_bad_shape(labels, &line, "groupby", "the labels");
}

static tess_array *
count_groups(struct grouping *by)
{
    int64_t largest = -1;
    tess_array *bad = tsi_node_count(by->labels) == 0
                          ? NULL
                          : tsi_array_compute(tess_max(by->labels, TESS_AXES_ALL), &largest);
    by->groups = largest < 0 ? 0 : largest < INT64_MAX ? largest + 1 : largest;
    return bad;
}

// The other axes are cut as those of `x` again, with which results mostly meet, if there is room.
static tess_array *
cut_as_operand(tess_array *made, const tess_array *x, const struct grouping *by)
{
    if (made->status != TESS_OK) {
        return made;
    }
    const struct tsi_grid grid =
        tsi_chunking_replace(&x->grid, by->axis, by->labels->grid.ndim, made->grid.axis[by->axis]);
    const int64_t elements = tsi_grid_chunk_elements_max(&grid);
    const bool fits = elements <= tsi_threshold(TSI_GROUP_WORDS_MAX) ||
                      elements <= tsi_grid_chunk_elements_max(&x->grid);
    return fits ? tsi_array_rechunk(made, &grid) : made;
}

// Checks the labels, and brings them, the axis and the number of groups into their plain form.
static tess_array *
settle(tess_array *x, struct grouping *by)
{
    tess_array *bad = bad_labels(x, by->labels, by->axis, &by->axis);
    if (bad != NULL) {
        return bad;
    }
    by->labels = tess_cast(by->labels, TESS_I64);
    return by->labels->status != TESS_OK ? by->labels : by->groups < 0 ? count_groups(by) : NULL;
}

static tess_array *
groupby(tess_array *x, struct grouping by, tess_statistic statistic)
{
    if ((unsigned)statistic > TESS_STATISTIC_MEDIAN) {
        return tsi_node_fail(x->session, TESS_EINVAL, "groupby", "%d is not a valid statistic",
                             (int)statistic);
    }
    tess_array *bad = settle(x, &by);
    if (bad != NULL || by.labels->grid.ndim > 1) {
        return bad != NULL ? bad : cut_as_operand(of_any_dtype(x, &by, statistic), x, &by);
    }
    // A transposition is applied to the result, which is smaller.
    const tess_order order = tsi_group_stored_order(x);
    tess_order back = order;
    for (int a = 0; a < order.ndim; a++) {
        back.axis[order.axis[a]] = a;
    }
    by.axis = back.axis[by.axis];
    x = tess_transpose(x, order);
    return x->status != TESS_OK
               ? x
               : tess_transpose(cut_as_operand(of_any_dtype(x, &by, statistic), x, &by), back);
}

// Constant labels give the better plan of a list, if they are few beside the elements of `x`.
TSI_BUILD(groupby, tess_array *x, tess_array *labels, int axis, int64_t groups,
          tess_statistic statistic, bool skip_nan, double ddof)
{
    const int64_t count = tsi_node_count(labels);
    const bool is_short = labels->grid.ndim == 1 && count > 0 && count == tsi_array_size(x, axis) &&
                          count <= tsi_node_count(x) / count;
    const int64_t *list =
        is_short && labels->is_constant && groups >= 0 ? tsi_points_read(builder, labels) : NULL;
    if (list != NULL) {
        return tess_groupby_list(x, list, axis, groups, statistic, skip_nan, ddof);
    }
    const struct grouping by = {labels, axis, groups, skip_nan, .ddof = ddof};
    return groupby(x, by, statistic);
}

static tess_array *
groupby_list(tess_array *x, struct grouping by, const int64_t *labels, tess_statistic statistic)
{
    const int64_t count = x->grid.axis[by.axis].size;
    if (by.groups < 0 || (labels == NULL && count > 0)) {
        return tsi_builder_fail(by.builder, x, TESS_EINVAL,
                                "`groups` is negative, or the labels are NULL");
    }
    int64_t *list = tsi_builder_alloc(by.builder, count, sizeof *list);
    for (int64_t i = 0; list != NULL && i < count; i++) {
        list[i] = labels[i] >= 0 && labels[i] < by.groups ? labels[i] : -1;
    }
    by.list = by.groups <= tsi_threshold(TSI_GROUP_WORDS_MAX) ? list : NULL;
    by.labels = tsi_points_array(by.builder, list, tsi_axis_regular(count, TESS_WHOLE_AXIS));
    return tsi_builder_ok(by.builder, by.labels) ? groupby(x, by, statistic) : NULL;
}

TSI_BUILD(groupby_list, tess_array *x, const int64_t *labels, int axis, int64_t groups,
          tess_statistic statistic, bool skip_nan, double ddof)
{
    const struct grouping by = {NULL, axis, groups, skip_nan, ddof, .builder = builder};
    return groupby_list(x, by, labels, statistic);
}

static tess_array *
quantile(tess_array *x, struct grouping by, double q)
{
    if (!(q >= 0 && q <= 1)) {
        return tsi_node_fail(x->session, TESS_EINVAL, "groupby", "q must be from 0 to 1, not %g",
                             q);
    }
    tess_array *bad = tsi_array_bad_complex(x, "groupby");
    bad = bad != NULL ? bad : settle(x, &by);
    if (bad != NULL) {
        return bad;
    }
    return tsi_node_count(x) == 0 || by.groups == 0 ? of_nothing(x, &by, TESS_STATISTIC_MEDIAN)
                                                    : cut_as_operand(by_ranks(x, &by, q), x, &by);
}

TSI_BUILD(groupby_quantile, tess_array *x, tess_array *labels, int axis, int64_t groups, double q,
          bool skip_nan)
{
    const struct grouping by = {labels, axis, groups, .skips_nan = skip_nan};
    return quantile(x, by, q);
}
