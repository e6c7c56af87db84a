// SPDX-License-Identifier: Apache-2.0
//
// Windows that lie inside an array. A task reads the elements of its chunk and their neighbours.

#include "engine/ops/signal/sliding.h"

#include <inttypes.h>

#include "engine/graph/dtypes/complex.h"
#include "engine/ops/scan/running_kernel.h"

bool
tsi_sliding_check(struct tsi_builder *builder, tess_array *x, tess_array *window)
{
    if (tsi_builder_ok(builder, window) &&
        (x->grid.ndim != window->grid.ndim || tess_array_count(window) == 0)) {
        tsi_builder_fail(builder, x, TESS_ESHAPE,
                         "the window must have as many axes as the array, and must not be empty");
    }
    return builder->failed == NULL;
}

bool
tsi_sliding_check_real(struct tsi_builder *builder, tess_array *x)
{
    tess_array *bad = tsi_array_bad_complex(x, builder->name);
    return tsi_builder_ok(builder, bad != NULL ? bad : x);
}

bool
tsi_sliding_dtype(struct tsi_builder *builder, tess_array *x, tess_dtype *dtype)
{
    *dtype = *dtype == TESS_NONE ? x->dtype : *dtype;
    if (tsi_builder_dtype(builder, *dtype) && tsi_complex_is(x) &&
        tsi_dtype_part(*dtype) == *dtype) {
        tsi_builder_fail(builder, x, TESS_EDTYPE, "the result is complex, so it cannot be %s",
                         tess_dtype_name(*dtype));
    }
    return builder->failed == NULL;
}

tess_array *
tsi_sliding_along(struct tsi_builder *builder, tess_array *x, tess_array *weights, int axis)
{
    if (tsi_builder_ok(builder, weights) && weights->grid.ndim != 1) {
        return tsi_builder_fail(builder, weights, TESS_ESHAPE, "the weights must have one axis");
    }
    const uint32_t others = tsi_chunking_axes(0, x->grid.ndim) & ~(UINT32_C(1) << axis);
    return tess_expand_dims(weights, (tess_axes)others);
}

tess_array *
tsi_sliding_step(struct tsi_step step, tess_array *x, tess_array *window)
{
    struct tsi_call_input inputs[2] = {tsi_call_elements(x)};
    for (int a = 0; a < step.grid->ndim && x->status == TESS_OK; a++) {
        inputs[0].axis[a].extent = x->grid.axis[a].size - step.grid->axis[a].size + 1;
    }
    if (window != NULL) {
        inputs[1] = tsi_call_whole(tess_rechunk(window, TESS_CHUNKS_NONE));
    }
    return tsi_step_make(step, inputs, window != NULL ? 2 : 1);
}

static tess_array *
sum_reals(tess_array *x, tess_array *weights, const void *step)
{
    return tsi_sliding_step(*(const struct tsi_step *)step, x, tess_cast(weights, TESS_F64));
}

tess_array *
tsi_sliding_sum(tess_array *x, tess_array *weights, bool is_line, tess_dtype dtype,
                const struct tsi_grid *grid)
{
    if (x->status != TESS_OK || weights->status != TESS_OK) {
        return x->status != TESS_OK ? x : weights;
    }
    const struct tsi_step step = {TSI_RUN(window_sum, is_line, 1), .dtype = tsi_dtype_part(dtype),
                                  .grid = grid};
    return tess_cast(tsi_array_by_parts(sum_reals, x, weights, &step), dtype);
}

tess_array *
tsi_sliding_select(tess_array *x, tess_array *footprint, int64_t rank, double percentile,
                   const struct tsi_grid *grid)
{
    const struct tsi_step step = {TSI_RUN(window_select, rank, percentile), .grid = grid};
    return tsi_sliding_step(step, x, tess_cast(footprint, TESS_BOOL));
}

// Reduces an axis of `grid` to the positions of a window. A first chunk that is shorter than the
// window is taken for padding and dropped, so that a padded array gets its old chunks back.
static bool
shrink(struct tsi_builder *builder, tess_array *x, int axis, int64_t size, struct tsi_grid *grid)
{
    const struct tsi_axis *line = &x->grid.axis[axis];
    if (size < 1 || (size > 1 && size > line->size)) {
        tsi_builder_fail(builder, x, size < 1 ? TESS_EINVAL : TESS_ESHAPE,
                         "a window of %" PRId64 " elements does not fit axis %d", size, axis);
    } else if (size > 1) {
        const int64_t first = tsi_axis_chunk_size(line, 0);
        tess_array *kept =
            tsi_array_slice(builder, x, axis, first < size ? first : 0, line->size - size + 1, 1);
        grid->axis[axis] = tsi_builder_ok(builder, kept) ? kept->grid.axis[axis] : *line;
    }
    return builder->failed == NULL;
}

static bool
find_grid(struct tsi_builder *builder, tess_array *x, tess_array *window, struct tsi_grid *grid)
{
    bool ok = tsi_sliding_check(builder, x, window);
    *grid = x->grid;
    for (int a = 0; a < grid->ndim && ok; a++) {
        ok = shrink(builder, x, a, tsi_array_size(window, a), grid);
    }
    return ok;
}

static tess_array *
correlate(struct tsi_builder *builder, tess_array *x, tess_array *weights, bool is_line,
          tess_dtype dtype)
{
    struct tsi_grid grid;
    return find_grid(builder, x, weights, &grid) && tsi_sliding_check_real(builder, weights) &&
                   tsi_sliding_dtype(builder, x, &dtype)
               ? tsi_sliding_sum(x, weights, is_line, dtype, &grid)
               : builder->failed;
}

TSI_BUILD(window_correlate, tess_array *x, tess_array *weights, tess_dtype dtype)
{
    return correlate(builder, x, weights, false, dtype);
}

TSI_BUILD(window_correlate1d, tess_array *x, tess_array *weights, int axis, tess_dtype dtype)
{
    return correlate(builder, x, tsi_sliding_along(builder, x, weights, axis), true, dtype);
}

TSI_BUILD(window_rank, tess_array *x, tess_array *footprint, int64_t rank)
{
    struct tsi_grid grid;
    return find_grid(builder, x, footprint, &grid) && tsi_sliding_check_real(builder, x)
               ? tsi_sliding_select(x, footprint, rank, -1, &grid)
               : builder->failed;
}

// Runs a step whose tasks take whole lines. Its result then gets the chunks of `step.grid`.
static tess_array *
by_whole_lines(struct tsi_builder *builder, struct tsi_step step, tess_array *x, int axis)
{
    const struct tsi_grid *wanted = step.grid;
    struct tsi_grid grid = *wanted;
    if (grid.axis[axis].count > 1) {
        grid.axis[axis] = tsi_axis_regular(grid.axis[axis].size, TESS_WHOLE_AXIS);
        tsi_chunking_split(builder, &grid, UINT32_C(1) << axis, tsi_chunking_room(x));
    }
    step.grid = &grid;
    return tsi_array_rechunk(tsi_sliding_step(step, x, NULL), wanted);
}

TSI_BUILD(window_mean, tess_array *x, int64_t size, int axis, tess_dtype dtype)
{
    struct tsi_grid grid = x->grid;
    if (!shrink(builder, x, axis, size, &grid) || !tsi_sliding_check_real(builder, x) ||
        !tsi_sliding_dtype(builder, x, &dtype)) {
        return builder->failed;
    }
    const struct tsi_step step = {TSI_RUN(line_mean, axis), .dtype = tsi_dtype_part(dtype),
                                  .grid = &grid};
    return tess_cast(by_whole_lines(builder, step, x, axis), dtype);
}

static tess_array *
extreme(struct tsi_builder *builder, tess_array *x, int64_t size, int axis, bool is_maximum)
{
    struct tsi_grid grid = x->grid;
    if (!shrink(builder, x, axis, size, &grid) || !tsi_sliding_check_real(builder, x)) {
        return builder->failed;
    }
    if (size == 1) {
        return x;
    }
    const struct tsi_step of_floats = {TSI_RUN(line_extreme, axis, is_maximum), .grid = &grid};
    const struct tsi_step of_integers = {
        TSI_RUN(moving, axis, is_maximum ? TSI_RUNNING_MAX : TSI_RUNNING_MIN), .grid = &grid};
    return tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT ? by_whole_lines(builder, of_floats, x, axis)
                                                      : tsi_sliding_step(of_integers, x, NULL);
}

TSI_BUILD(window_minimum, tess_array *x, int64_t size, int axis)
{
    return extreme(builder, x, size, axis, false);
}

TSI_BUILD(window_maximum, tess_array *x, int64_t size, int axis)
{
    return extreme(builder, x, size, axis, true);
}
