// SPDX-License-Identifier: Apache-2.0
//
// Windows. A task reads its own elements and a window more; chunks that are shorter than a window
// are put together, so that nothing is read more than about twice.

#include "engine/ops/scan/window.h"

#include <inttypes.h>

#include "engine/base/saturate.h"

static bool
check_window(struct tsi_builder *builder, tess_array *x, int64_t window, int axis, bool fits)
{
    if (window < 1 || !fits) {
        tsi_builder_fail(builder, x, window < 1 ? TESS_EINVAL : TESS_ESHAPE,
                         "a window of %" PRId64 " elements does not fit axis %d", window, axis);
    }
    return builder->failed == NULL;
}

// Fills the grid of where windows begin, and returns how a loop over it reads `x`.
static struct tsi_call_input
read_windows(struct tsi_builder *builder, tess_array *x, int64_t window, int axis,
             struct tsi_grid *grid)
{
    *grid = x->grid;
    struct tsi_axis *line = &grid->axis[axis];
    const int64_t count = line->size - window + 1;
    const int64_t had = tsi_axis_chunk_size_max(line);
    if (had < window - 1) {
        *line = tsi_axis_regular(line->size, ((window - 2) / had + 1) * had);
        tsi_chunking_split(builder, grid, UINT32_C(1) << axis, tsi_chunking_room(x));
    }
    struct tsi_call_input input = tsi_call_elements(tsi_array_rechunk(x, grid));
    input.axis[axis].extent = window;
    tess_array *starts = tsi_array_slice(builder, input.array, axis, 0, count, 1);
    *grid = tsi_builder_ok(builder, starts) ? starts->grid : *grid;
    return input;
}

TSI_BUILD(sliding_window_view, tess_array *x, int64_t window, int axis)
{
    if (!check_window(builder, x, window, axis, window <= x->grid.axis[axis].size)) {
        return builder->failed;
    }
    struct tsi_grid grid;
    struct tsi_call_input input = read_windows(builder, x, window, axis, &grid);
    tsi_chunking_split(builder, &grid, 0, tsi_chunking_room(x) / window);
    for (int a = axis + 1; a < x->grid.ndim; a++) {
        input.axis[a].axis++;
    }
    tsi_array_splice(builder, x, &grid, axis + 1, 0,
                     &(struct tsi_grid){1, {tsi_axis_regular(window, window)}});
    const struct tsi_step step = {TSI_RUN(windows, axis), .grid = &grid};
    return tess_moveaxis(tsi_step_make(step, &input, 1), TESS_ORDER(axis + 1), TESS_ORDER(-1));
}

// A task computes about a window more than it returns, so thin chunks are joined into blocks. Large
// blocks have only half a window, because several of them are held at once. Returns NULL if
// the chunks are thick enough.
static tess_array *
thicken(struct tsi_builder *builder, tess_array *x, int64_t window, int axis)
{
    struct tsi_grid grid = x->grid;
    struct tsi_axis *line = &grid.axis[axis];
    const int64_t usual = tsi_number_larger(tsi_axis_chunk_size(line, line->count / 2), 1);
    if (line->count <= 2 || usual > window / 4 || tsi_node_count(x) == 0) {
        return NULL;
    }
    const int64_t row = tsi_grid_chunk_elements_max(&grid) / tsi_axis_chunk_size_max(line);
    const int64_t room = (int64_t)(x->session->chunk_bytes / tess_dtype_bytes(x->dtype));
    const bool is_large = row > room / window;
    *line = tsi_axis_regular(line->size, ((window - 1) / (is_large ? 2 : 1) / usual + 1) * usual);
    tsi_chunking_split(builder, &grid, UINT32_C(1) << axis,
                       tsi_number_larger(room / 4, row * usual));
    return tsi_array_rechunk(x, &grid);
}

tess_array *
tsi_window_run(struct tsi_builder *builder, struct tsi_step step, tess_array *x, int64_t window,
               int axis)
{
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    struct tsi_grid grid;
    struct tsi_call_input input = read_windows(builder, x, window, axis, &grid);
    step.grid = &grid;
    tess_array *blocks = thicken(builder, x, window, axis);
    if (blocks != NULL) {
        tess_array *starts = tsi_array_slice(builder, blocks, axis, 0, grid.axis[axis].size, 1);
        input.array = blocks;
        step.grid = tsi_builder_ok(builder, starts) ? &starts->grid : &grid;
    }
    return tsi_array_rechunk(tsi_step_make(step, &input, 1), &grid);
}

static tess_array *
move(struct tsi_builder *builder, enum tsi_running_op op, tess_array *x, int64_t window, int axis,
     tess_dtype dtype)
{
    const struct tsi_step step = {TSI_RUN(moving, axis, (int)op), .dtype = dtype};
    return window == 1 ? tess_cast(x, dtype) : tsi_window_run(builder, step, x, window, axis);
}

// `reduce` says which dtypes there are, and that of the result. Floats add up in float64, as its
// do.
static tess_array *
moving(struct tsi_builder *builder, tess_array *(*reduce)(tess_array *, tess_axes),
       enum tsi_running_op op, tess_array *x, int64_t window, int axis)
{
    tess_array *model = check_window(builder, x, window, axis, window <= x->grid.axis[axis].size)
                            ? reduce(x, TESS_AXIS(axis))
                            : builder->failed;
    if (model->status != TESS_OK) {
        return model;
    }
    if (tsi_dtype_is_real((int)x->dtype)) {
        return move(builder, reduce == tess_mean ? TSI_RUNNING_MEAN : op, x, window, axis,
                    model->dtype);
    }
    const bool rounds =
        op == TSI_RUNNING_SUM && tsi_dtype_kind(tsi_dtype_part(model->dtype)) == TSI_KIND_FLOAT;
    const tess_dtype wide =
        rounds ? tess_dtype_promote(model->dtype, TESS_F64) : tsi_dtype_wide(model->dtype);
    tess_array *made = move(builder, op, tess_cast(x, wide), window, axis, wide);
    made = reduce == tess_mean ? tess_divide(made, tess_scalar_int(x->session, window)) : made;
    return tess_cast(made, model->dtype);
}

TSI_BUILD(moving_sum, tess_array *x, int64_t window, int axis)
{
    return moving(builder, tess_sum, TSI_RUNNING_SUM, x, window, axis);
}

TSI_BUILD(moving_mean, tess_array *x, int64_t window, int axis)
{
    return moving(builder, tess_mean, TSI_RUNNING_SUM, x, window, axis);
}

TSI_BUILD(moving_min, tess_array *x, int64_t window, int axis)
{
    return moving(builder, tess_min, TSI_RUNNING_MIN, x, window, axis);
}

TSI_BUILD(moving_max, tess_array *x, int64_t window, int axis)
{
    return moving(builder, tess_max, TSI_RUNNING_MAX, x, window, axis);
}

// Each axis becomes two, of blocks and within them.
static tess_array *
fold_in_place(tess_array *x, const tess_shape *window,
              tess_array *(*reduce)(tess_array *, tess_axes))
{
    tess_shape blocks = {0};
    tess_axes inside = TESS_AXES_NONE;
    for (int a = 0; a < window->ndim; a++) {
        blocks.size[blocks.ndim++] = tsi_array_size(x, a) / window->size[a];
        if (window->size[a] > 1) {
            inside |= TESS_AXIS(blocks.ndim);
            blocks.size[blocks.ndim++] = window->size[a];
        }
    }
    return reduce(tess_reshape(x, blocks), inside);
}

// Where those would be too many, what is within a block is moved to the end, one axis after the
// other.
static tess_array *
fold_as_rows(tess_array *x, const tess_shape *window,
             tess_array *(*reduce)(tess_array *, tess_axes))
{
    tess_shape shape = tess_array_shape(x);
    const bool is_empty = tess_array_count(x) == 0;
    int64_t blocks = 1;
    for (int a = 0; a < shape.ndim; a++) {
        shape.size[a] /= window->size[a];
        blocks = tsi_saturate_multiply_i64(blocks, shape.size[a]);
        if (window->size[a] > 1 && !is_empty) {
            x = tess_swapaxes(tess_reshape(x, TESS_SHAPE(blocks, window->size[a], -1)), 1, 2);
        }
    }
    return tess_reshape(
        reduce(tess_reshape(x, TESS_SHAPE(blocks, is_empty ? 1 : -1)), TESS_AXIS(1)), shape);
}

static tess_array *
coarsen(struct tsi_builder *builder, tess_array *x, const tess_shape *window,
        tess_array *(*reduce)(tess_array *, tess_axes), bool trims)
{
    if (reduce == NULL || window->ndim != x->grid.ndim) {
        return reduce == NULL
                   ? tsi_builder_fail(builder, x, TESS_EINVAL, "the reduction is NULL")
                   : tsi_builder_fail(builder, x, TESS_ESHAPE, "a window of %d axes", window->ndim);
    }
    tess_array *trimmed = x;
    int axes = window->ndim;
    for (int a = 0; a < window->ndim; a++) {
        const int64_t size = x->grid.axis[a].size;
        const int64_t step = tsi_number_larger(window->size[a], 1);
        if (!check_window(builder, x, window->size[a], a, trims || size % step == 0)) {
            return builder->failed;
        }
        trimmed = tsi_array_slice(builder, trimmed, a, 0, size - size % step, 1);
        axes += step > 1;
    }
    return (axes < TESS_NDIM_MAX ? fold_in_place : fold_as_rows)(trimmed, window, reduce);
}

tess_array *(tess_coarsen)(tess_array *x, tess_shape window,
                           tess_array *(*reduce)(tess_array *x, tess_axes axes), bool trims)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin(&builder, &x, 1, "coarsen");
    return tsi_builder_end(&builder, ok ? coarsen(&builder, x, &window, reduce, trims) : NULL);
}
