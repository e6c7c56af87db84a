// SPDX-License-Identifier: Apache-2.0
//
// Rolling windows are moving windows over a padded array, one axis after the other. NaN and the
// padding become the identity of the statistic, and a moving sum counts the other elements. Along a
// single axis one kernel does both, so that only one window of the input is held.

#include <inttypes.h>
#include <math.h>

#include "engine/base/saturate.h"
#include "engine/graph/arguments/axes.h"
#include "engine/ops/scan/window.h"

typedef tess_array *moving_function(tess_array *x, int64_t window, int axis);

struct rolling {
    struct tsi_builder *builder;
    tess_shape window;
    int axis[TESS_NDIM_MAX];
    uint32_t centered;
};

// Only the last chunk grows, so that the starts of the windows have the chunks of `x`.
static tess_array *
pad(const struct rolling *rolling, tess_array *x, int axis, int64_t window, double outside)
{
    struct tsi_builder *builder = rolling->builder;
    const int64_t before = (rolling->centered >> axis & 1) != 0 ? window / 2 : window - 1;
    const int64_t after = window - 1 - before;
    tess_array *value = tess_cast(tsi_array_number(x, outside), x->dtype);
    tess_array *padded =
        tess_pad_values(x, TESS_AXIS(axis), before, after, TESS_PAD_CONSTANT, value, value);
    const int64_t count = x->grid.axis[axis].count;
    int64_t *sizes = tsi_builder_alloc(builder, count, sizeof *sizes);
    if (!tsi_builder_ok(builder, padded)) {
        return builder->failed;
    }
    for (int64_t i = 0; i < count; i++) {
        sizes[i] = tess_array_chunk_size(x, axis, i);
    }
    sizes[count - 1] += before + after;
    return tsi_array_rechunk_axis(builder, padded, axis, tsi_builder_chunks(builder, sizes, count));
}

// From twice the size of the axis on, every window gives the same result.
static int64_t
window_size(const struct rolling *rolling, const tess_array *x, int i)
{
    return tsi_number_smaller(rolling->window.size[i],
                              tsi_saturate_multiply_i64(tsi_array_size(x, rolling->axis[i]), 2));
}

static tess_array *
roll(const struct rolling *rolling, tess_array *x, moving_function *move, double outside)
{
    struct tsi_builder *builder = rolling->builder;
    for (int i = 0; i < rolling->window.ndim && tsi_builder_ok(builder, x) && tsi_node_count(x) > 0;
         i++) {
        const int axis = rolling->axis[i];
        const int64_t window = window_size(rolling, x, i);
        tess_array *padded = pad(rolling, x, axis, window, outside);
        x = tsi_array_rechunk(move(padded, window, axis), &x->grid);
    }
    return x;
}

static tess_array *
roll_one_axis(const struct rolling *rolling, tess_array *x, struct tsi_step step)
{
    if (!tsi_builder_ok(rolling->builder, x) || tsi_node_count(x) == 0) {
        return x;
    }
    const int axis = rolling->axis[0];
    const int64_t window = window_size(rolling, x, 0);
    tess_array *padded = pad(rolling, tess_cast(x, tsi_dtype_wide(x->dtype)), axis, window, NAN);
    tess_array *made = tsi_window_run(rolling->builder, step, padded, window, axis);
    return tess_cast(tsi_array_rechunk(made, &x->grid), x->dtype);
}

static tess_array *
count_numbers(const struct rolling *rolling, tess_array *x)
{
    tess_array *is_number = tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT
                                ? tess_logical_not(tess_isnan(x))
                                : tsi_array_full(x, &x->grid, TESS_BOOL, 1);
    return tess_cast(roll(rolling, is_number, tess_moving_sum, 0), TESS_I64);
}

static tess_dtype
result_dtype(tess_dtype dtype, bool is_extreme)
{
    if (tsi_dtype_kind(dtype) == TSI_KIND_FLOAT) {
        return dtype;
    }
    return is_extreme && dtype != TESS_BOOL && tess_dtype_bytes(dtype) <= 2 ? TESS_F32 : TESS_F64;
}

static tess_array *
reduce(const struct rolling *rolling, tess_array *x, tess_statistic statistic, int64_t min_count,
       bool needs_all)
{
    const bool is_min = statistic == TESS_STATISTIC_MIN;
    const bool is_max = statistic == TESS_STATISTIC_MAX;
    const bool is_mean = statistic == TESS_STATISTIC_MEAN;
    if (!is_min && !is_max && !is_mean && statistic != TESS_STATISTIC_SUM) {
        return tsi_builder_fail(
            rolling->builder, x, TESS_EINVAL,
            "the statistic must be a sum, mean, variance, deviation, minimum, maximum or count");
    }
    moving_function *move = is_min ? tess_moving_min : is_max ? tess_moving_max : tess_moving_sum;
    const tess_dtype dtype = result_dtype(x->dtype, is_min || is_max);
    tess_array *floats = tess_cast(x, dtype);
    if (needs_all) {
        return roll(rolling, floats, is_mean ? tess_moving_mean : move, NAN);
    }
    if (rolling->window.ndim == 1 && rolling->window.size[0] > 1 &&
        tsi_dtype_part(dtype) == dtype) {
        const enum tsi_running_op op = is_min    ? TSI_RUNNING_MIN
                                       : is_max  ? TSI_RUNNING_MAX
                                       : is_mean ? TSI_RUNNING_MEAN
                                                 : TSI_RUNNING_SUM;
        const struct tsi_step step = {
            TSI_RUN(moving_numbers, rolling->axis[0], (int)op, min_count)};
        return roll_one_axis(rolling, floats, step);
    }
    const double identity = is_min ? INFINITY : is_max ? -INFINITY : 0;
    tess_array *made = roll(rolling, tsi_array_replace_nan(floats, x, identity), move, identity);
    tess_array *counts = count_numbers(rolling, x);
    return tess_where(tess_greater_equal(counts, tess_scalar_int(x->session, min_count)),
                      is_mean ? tess_cast(tess_divide(made, counts), dtype) : made,
                      tsi_array_number(x, NAN));
}

static tess_array *
spread(const struct rolling *rolling, tess_array *x, bool is_root, int64_t min_count)
{
    if (rolling->window.ndim != 1 || rolling->window.size[0] < 2 ||
        tsi_dtype_part(x->dtype) != x->dtype) {
        return tsi_builder_fail(
            rolling->builder, x, TESS_EINVAL,
            "a variance needs a window of at least 2 real numbers along one axis");
    }
    const struct tsi_step step = {TSI_RUN(moving_variance, rolling->axis[0], is_root, min_count)};
    return roll_one_axis(rolling, tess_cast(x, result_dtype(x->dtype, false)), step);
}

TSI_BUILD(rolling_axes, tess_array *x, tess_statistic statistic, tess_shape window, tess_order axes,
          tess_axes centered, int64_t min_count)
{
    if (window.ndim != axes.ndim || axes.ndim < 0 || axes.ndim > TESS_NDIM_MAX) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "a window of %d sizes for %d axes",
                                window.ndim, axes.ndim);
    }
    struct rolling rolling = {.builder = builder, .window = window};
    tess_array *bad = tsi_axes_find(x, builder->name, axes.axis, axes.ndim, rolling.axis);
    if (bad != NULL || !tsi_builder_axes(builder, x, centered, &rolling.centered)) {
        return bad != NULL ? bad : builder->failed;
    }
    int64_t elements = 1;
    for (int i = 0; i < window.ndim; i++) {
        if (window.size[i] < 1) {
            return tsi_builder_fail(builder, x, TESS_EINVAL,
                                    "a window must have at least 1 element, not %" PRId64,
                                    window.size[i]);
        }
        elements = tsi_saturate_multiply_i64(elements, window.size[i]);
    }
    const bool is_count = statistic == TESS_STATISTIC_COUNT;
    if (is_count ? min_count != 0 : min_count < 1) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "min_count must be %s, not %" PRId64,
                                is_count ? "0 for a count" : "at least 1", min_count);
    }
    if (statistic == TESS_STATISTIC_VAR || statistic == TESS_STATISTIC_STD) {
        return spread(&rolling, x, statistic == TESS_STATISTIC_STD, min_count);
    }
    return is_count ? count_numbers(&rolling, x)
                    : reduce(&rolling, x, statistic, min_count, min_count == elements);
}

TSI_BUILD(rolling, tess_array *x, tess_statistic statistic, int64_t window, int axis, bool centered,
          int64_t min_count)
{
    return tess_rolling_axes(x, statistic, TESS_SHAPE(window), TESS_ORDER(axis),
                             centered ? TESS_AXIS(axis) : TESS_AXES_NONE, min_count);
}
