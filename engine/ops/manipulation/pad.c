// SPDX-License-Identifier: Apache-2.0
//
// Padding: a *margin* for each end of an axis, joined with the array. A margin that mirrors or
// wraps and is wider than the array is made in rounds, each of all that is there so far.

#include <inttypes.h>

#include "engine/ops/builder.h"

// What is said of both ends, the beginning first.
struct padding {
    struct tsi_builder *builder;
    tess_pad_mode mode;
    int64_t width[2];
    tess_array *value[2]; // NULL: zero
    int64_t length[2];    // of which a statistic is taken
    int axis;
};

static bool
is_whole_number(const tess_array *x)
{
    return tsi_dtype_kind(tsi_dtype_part(x->dtype)) != TSI_KIND_FLOAT;
}

// `count` elements at one end, without the outermost `skipped`.
static tess_array *
take_end(struct padding *padding, tess_array *x, int end, int64_t skipped, int64_t count)
{
    const int64_t start = end == 0 ? skipped : x->grid.axis[padding->axis].size - skipped - count;
    return tsi_array_slice(padding->builder, x, padding->axis, start, count, 1);
}

static tess_array *
value_at(const struct padding *padding, tess_array *x, int end)
{
    return padding->value[end] != NULL ? padding->value[end] : tess_scalar_int(x->session, 0);
}

static tess_array *
ramp(struct padding *padding, tess_array *x, int end, const struct tsi_grid *grid)
{
    const tess_dtype wide = tess_dtype_promote(x->dtype, TESS_F64);
    tess_array *outer = tess_cast(value_at(padding, x, end), wide);
    tess_array *rise = tess_subtract(tess_cast(take_end(padding, x, end, 0, 1), wide), outer);
    tess_array *step = tess_divide(rise, tess_scalar_int(x->session, padding->width[end]));
    tess_array *places = tess_index_grid(x->session, tsi_grid_shape(grid), padding->axis,
                                         TESS_CHUNKS_NONE, TESS_F64);
    places =
        tsi_array_rechunk(end == 0 ? places : tess_flip(places, TESS_AXIS(padding->axis)), grid);
    tess_array *line = tess_add(tess_multiply(places, step), outer);
    return is_whole_number(x) && x->dtype != TESS_BOOL ? tess_floor(line) : line;
}

static tess_array *
mirror(struct padding *padding, tess_array *x, int end, int64_t skipped, int64_t width)
{
    tess_array *image =
        tess_flip(take_end(padding, x, end, skipped, width), TESS_AXIS(padding->axis));
    if (padding->mode < TESS_PAD_REFLECT_ODD) {
        return image;
    }
    tess_array *edge = take_end(padding, x, end, 0, 1);
    return tess_subtract(tess_multiply(edge, tess_scalar_int(x->session, 2)), image);
}

static tess_array *
statistic(struct padding *padding, tess_array *x, int end)
{
    const tess_axes axes = TESS_AXIS(padding->axis) | TESS_KEEPDIMS;
    const int64_t size = x->grid.axis[padding->axis].size;
    tess_array *part = take_end(padding, x, end, 0, tsi_number_smaller(padding->length[end], size));
    if (padding->mode == TESS_PAD_MINIMUM || padding->mode == TESS_PAD_MAXIMUM) {
        return padding->mode == TESS_PAD_MINIMUM ? tess_min(part, axes) : tess_max(part, axes);
    }
    tess_array *middle =
        padding->mode == TESS_PAD_MEAN ? tess_mean(part, axes) : tess_median(part, axes);
    return is_whole_number(x) && x->dtype != TESS_BOOL ? tess_round(middle) : middle;
}

// What is broadcast to the margin, which has the shape of `grid`.
static tess_array *
fill(struct padding *padding, tess_pad_mode mode, tess_array *x, int end,
     const struct tsi_grid *grid)
{
    const int64_t width = grid->axis[padding->axis].size;
    switch (mode) {
    case TESS_PAD_CONSTANT:
        return value_at(padding, x, end);
    case TESS_PAD_LINEAR_RAMP:
        return ramp(padding, x, end, grid);
    case TESS_PAD_EDGE:
        return take_end(padding, x, end, 0, 1);
    case TESS_PAD_WRAP:
        return take_end(padding, x, 1 - end, 0, width);
    case TESS_PAD_REFLECT:
    case TESS_PAD_REFLECT_ODD:
        return mirror(padding, x, end, 1, width);
    case TESS_PAD_SYMMETRIC:
    case TESS_PAD_SYMMETRIC_ODD:
        return mirror(padding, x, end, 0, width);
    default:
        return statistic(padding, x, end);
    }
}

static tess_array *
margin(struct padding *padding, tess_pad_mode mode, tess_array *x, int end, int64_t width)
{
    // A margin has chunks as the array has, unless they would be more than so many.
    enum { CHUNKS_MAX = 64 };
    struct tsi_builder *builder = padding->builder;
    struct tsi_grid grid = x->grid;
    const int64_t step = tsi_axis_chunk_size_max(&grid.axis[padding->axis]);
    grid.axis[padding->axis] = tsi_axis_regular(width, width / CHUNKS_MAX < step ? step : width);
    tsi_chunking_split(builder, &grid, ~(UINT32_C(1) << padding->axis), tsi_chunking_room(x));
    tess_array *values = fill(padding, mode, x, end, &grid);
    return tsi_array_rechunk(tsi_array_values(builder, values, x->dtype, tsi_grid_shape(&grid)),
                             &grid);
}

// A margin that is wider than the array. Every round but the last
// adds whole periods.
static tess_array *
wide_margin(struct padding *padding, tess_array *x, int end, int64_t skipped)
{
    for (int64_t left = padding->width[end]; left > 0 && tsi_builder_ok(padding->builder, x);) {
        const int64_t width = tsi_number_smaller(left, x->grid.axis[padding->axis].size - skipped);
        tess_array *parts[] = {x, x};
        parts[end] = margin(padding, padding->mode, x, end, width);
        x = tess_concatenate(parts, 2, padding->axis);
        left -= width;
    }
    return take_end(padding, x, end, 0, padding->width[end]);
}

static tess_array *
pad_axis(struct padding *padding, tess_array *x)
{
    const int64_t size = x->grid.axis[padding->axis].size;
    const tess_pad_mode mode = padding->mode;
    const bool is_periodic = mode >= TESS_PAD_WRAP && mode <= TESS_PAD_SYMMETRIC_ODD;
    const int64_t skipped = mode == TESS_PAD_REFLECT || mode == TESS_PAD_REFLECT_ODD ? 1 : 0;
    if (size == 0 && mode != TESS_PAD_CONSTANT) {
        return tsi_builder_fail(padding->builder, x, TESS_ESHAPE,
                                "axis %d is empty, so only a constant can extend it",
                                padding->axis);
    }
    tess_array *parts[] = {x, x, x};
    for (int end = 0; end < 2; end++) {
        const int64_t width = padding->width[end];
        if (width == 0) {
            parts[2 * end] = take_end(padding, x, 0, 0, 0);
        } else if (is_periodic && size > 1 && width > size - skipped) {
            parts[2 * end] = wide_margin(padding, x, end, skipped);
        } else {
            parts[2 * end] =
                margin(padding, is_periodic && size == 1 ? TESS_PAD_EDGE : mode, x, end, width);
        }
    }
    return tess_concatenate(parts, 3, padding->axis);
}

// `least` and `most` are the modes that the function has.
static tess_array *
pad(struct padding *padding, tess_array *x, tess_axes axes, int least, int most)
{
    struct tsi_builder *builder = padding->builder;
    const int64_t smallest =
        tsi_number_smaller(tsi_number_smaller(padding->width[0], padding->width[1]),
                           tsi_number_smaller(padding->length[0], padding->length[1]));
    if (smallest < 0) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "a negative width or length: %" PRId64,
                                smallest);
    }
    if ((int)padding->mode < least || (int)padding->mode > most) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "%d is not a valid mode for this function",
                                (int)padding->mode);
    }
    uint32_t set = 0;
    if (!tsi_builder_axes(builder, x, axes, &set)) {
        return builder->failed;
    }
    const bool adds = padding->width[0] > 0 || padding->width[1] > 0;
    for (int a = 0; a < x->grid.ndim && adds; a++) {
        padding->axis = a;
        x = (set >> a & 1) != 0 ? pad_axis(padding, x) : x;
    }
    return x;
}

TSI_BUILD(pad, tess_array *x, tess_axes axes, int64_t before, int64_t after, tess_pad_mode mode)
{
    struct padding padding = {builder, mode, {before, after}, .length = {INT64_MAX, INT64_MAX}};
    return pad(&padding, x, axes, TESS_PAD_CONSTANT, TESS_PAD_MEDIAN);
}

TSI_BUILD(pad_values, tess_array *x, tess_axes axes, int64_t before, int64_t after,
          tess_pad_mode mode, tess_array *first, tess_array *last)
{
    struct padding padding = {builder, mode, {before, after}, .value = {first, last}};
    return pad(&padding, x, axes, TESS_PAD_CONSTANT, TESS_PAD_LINEAR_RAMP);
}

TSI_BUILD(pad_statistic, tess_array *x, tess_axes axes, int64_t before, int64_t after,
          tess_pad_mode mode, int64_t first, int64_t last)
{
    struct padding padding = {builder, mode, {before, after}, .length = {first, last}};
    return pad(&padding, x, axes, TESS_PAD_MINIMUM, TESS_PAD_MEDIAN);
}
