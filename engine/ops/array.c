// SPDX-License-Identifier: Apache-2.0
//
// A failed array has no axes, so every size of it is 0 here. Routines can thus go on to their end
// after a failure, which each further step hands on.

#include "engine/ops/array.h"
#include "engine/graph/constructors/create.h"

#include "engine/base/text.h"
#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/constructors/slice.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"

const char *
tsi_array_operation(const tess_array *x)
{
    return x->session != NULL ? x->session->operation : "";
}

tess_array *
tsi_array_fail_shapes(tess_array *x, tess_array *y, const char *problem)
{
    char shapes[TSI_OPERANDS_TEXT_MAX];
    tess_array *const operands[] = {x, y};
    const int count = y != NULL ? 2 : 1;
    tess_array *bad = tsi_node_bad(operands, count, tsi_array_operation(x));
    return bad != NULL ? bad
                       : TSI_ARRAY_FAIL(x, TESS_ESHAPE, "%s: %s",
                                        tsi_broadcast_text(shapes, operands, count), problem);
}

tess_array *
tsi_array_bad_ndim(tess_array *x, int more, const char *name)
{
    if (x->status != TESS_OK) {
        return x;
    }
    return x->grid.ndim + more <= TESS_NDIM_MAX
               ? NULL
               : tsi_node_fail(x->session, TESS_ESHAPE, name,
                               "an intermediate result needs %d axes, but an array has at most %d",
                               x->grid.ndim + more, TESS_NDIM_MAX);
}

tess_array *
tsi_array_bad_complex(tess_array *x, const char *name)
{
    if (x->status != TESS_OK) {
        return x;
    }
    return tsi_complex_is(x) ? tsi_node_fail(x->session, TESS_EDTYPE, name, "not defined for %s",
                                             tess_dtype_name(x->dtype))
                             : NULL;
}

static const char *
shape_text(char text[TSI_SHAPE_TEXT_MAX], const struct tsi_grid *grid)
{
    const tess_shape shape = tsi_grid_shape(grid);
    return tsi_text_shape(text, shape.ndim, shape.size);
}

tess_array *
tsi_array_bad_shape(tess_array *y, const struct tsi_grid *grid, const char *name, const char *what)
{
    char have[TSI_SHAPE_TEXT_MAX];
    char want[TSI_SHAPE_TEXT_MAX];
    bool fits = y->grid.ndim == grid->ndim;
    for (int a = 0; fits && a < grid->ndim; a++) {
        fits = y->grid.axis[a].size == grid->axis[a].size;
    }
    return fits ? NULL
                : tsi_node_fail(y->session, TESS_ESHAPE, name, "%s have the shape %s, not %s", what,
                                shape_text(have, &y->grid), shape_text(want, grid));
}

tess_dtype
tsi_array_mean_dtype(const tess_array *x)
{
    return tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT ? x->dtype : TESS_F64;
}

tess_dtype
tsi_array_floating(tess_dtype dtype)
{
    return tsi_dtype_kind(dtype) == TSI_KIND_FLOAT ? tsi_dtype_wide(dtype) : TESS_F64;
}

tess_array *
tsi_array_widen(tess_array *x)
{
    return tess_cast(x, tsi_complex_is(x) ? TESS_C128 : TESS_F64);
}

tess_array *
tsi_array_full(tess_array *like, const struct tsi_grid *grid, tess_dtype dtype, double value)
{
    if (like->status != TESS_OK) {
        return like;
    }
    return tsi_array_rechunk(
        tess_full(like->session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, dtype, value), grid);
}

tess_array *
tsi_array_number(const tess_array *x, double value)
{
    return x->status == TESS_OK ? tess_scalar(x->session, value) : (tess_array *)x;
}

int64_t
tsi_array_size(const tess_array *x, int axis)
{
    axis += axis < 0 ? x->grid.ndim : 0;
    return axis >= 0 && axis < x->grid.ndim ? x->grid.axis[axis].size : 0;
}

tess_array *
tsi_array_range(tess_array *x, int axis, int64_t start, int64_t stop)
{
    tess_indices indices = {.count = x->grid.ndim};
    for (int a = 0; a < indices.count; a++) {
        indices.index[a] =
            a == axis || a == axis + indices.count ? TESS_RANGE(start, stop, 1) : TESS_WHOLE;
    }
    return tess_slice(x, indices);
}

tess_array *
tsi_array_conj(tess_array *x)
{
    return tsi_complex_is(x) ? tess_conj(x) : x;
}

tess_array *
tsi_array_lines(tess_array *x, int first, int count)
{
    const uint32_t before = tsi_chunking_axes(0, first);
    const uint32_t line = tsi_chunking_axes(first, count);
    return tess_reshape(x, TESS_SHAPE(tsi_chunking_length(&x->grid, before),
                                      tsi_chunking_length(&x->grid, line),
                                      tsi_chunking_length(&x->grid, ~(before | line))));
}

tess_array *
tsi_array_from_lines(tess_array *made, const tess_array *x, int first, int count)
{
    const struct tsi_grid grid = tsi_chunking_replace(
        &x->grid, first, count, tsi_axis_regular(tsi_array_size(made, 1), TESS_WHOLE_AXIS));
    return tess_reshape(made, tsi_grid_shape(&grid));
}

tess_array *
tsi_array_join(tess_array *x, tess_array *y, int axis)
{
    return tess_concatenate((tess_array *[]){x, y}, 2, axis);
}

tess_array *
tsi_array_by_parts(tsi_array_bilinear *function, tess_array *x, tess_array *y, const void *context)
{
    if (!tsi_complex_is(x) && !tsi_complex_is(y)) {
        return function(x, y, context);
    }
    tess_array *real = function(tess_real(x), tess_real(y), context);
    if (!tsi_complex_is(y)) {
        return tess_complex(real, function(tess_imag(x), y, context));
    }
    tess_array *imaginary = function(tess_real(x), tess_imag(y), context);
    if (tsi_complex_is(x)) {
        real = tess_subtract(real, function(tess_imag(x), tess_imag(y), context));
        imaginary = tess_add(imaginary, function(tess_imag(x), tess_real(y), context));
    }
    return tess_complex(real, imaginary);
}

tess_array *
tsi_array_failure(tess_array *x, tess_status status)
{
    if (x->status != TESS_OK) {
        return x;
    }
    return tsi_owner_give(tsi_node_fail(x->session, status, x->session->operation, "%s",
                                        tess_session_error(x->session)));
}

tess_array *
tsi_array_compute(tess_array *x, int64_t *values)
{
    x = tess_cast(x, TESS_I64);
    const tess_status status = tess_compute(x, values, tess_array_bytes(x));
    return status == TESS_OK ? NULL : tsi_array_failure(x, status);
}

tess_array *
tsi_array_persist(tess_array *x)
{
    const tess_status status = tess_persist(x);
    return status == TESS_OK ? x : tsi_array_failure(x, status);
}

tess_array *
tsi_array_rechunk(tess_array *x, const struct tsi_grid *grid)
{
    if (x->status != TESS_OK) {
        return x;
    }
    tsi_owner_begin(x->session);
    return tsi_owner_give(tsi_view_repeat(x, grid, "rechunk"));
}

tess_array *
tsi_array_view(struct tsi_builder *builder, tess_array *x, const struct tsi_node_view *view,
               const struct tsi_grid *grid)
{
    return tsi_builder_ok(builder, x) ? tsi_owner_give(tsi_view_of(x, view, grid, builder->name))
                                      : builder->failed;
}

tess_array *
tsi_array_rechunk_axis(struct tsi_builder *builder, tess_array *x, int axis, struct tsi_axis chunks)
{
    const struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = chunks;
    return tsi_array_view(builder, x, &view, &grid);
}

tess_array *
tsi_array_slice(struct tsi_builder *builder, tess_array *x, int axis, int64_t start, int64_t count,
                int64_t step)
{
    return tsi_builder_ok(builder, x)
               ? tsi_owner_give(tsi_slice_along(x, axis, start, count, step, builder->name))
               : builder->failed;
}

tess_array *
tsi_array_create(struct tsi_builder *builder, tess_shape shape, tess_chunks chunks,
                 struct tess_array draft)
{
    draft.name = builder->name;
    return tsi_builder_dtype(builder, draft.dtype)
               ? tsi_owner_give(tsi_create_node(builder->session, &shape, &chunks, &draft))
               : builder->failed;
}

tess_array *
tsi_array_values(struct tsi_builder *builder, tess_array *values, tess_dtype dtype,
                 tess_shape shape)
{
    struct tsi_integer number = {0};
    if (builder->has_numbers && !tsi_cast_holds(values, dtype, &number)) {
        return tsi_builder_fail(builder, NULL, TESS_EOVERFLOW, "%s%llu does not fit in %s",
                                number.is_negative ? "-" : "", (unsigned long long)number.magnitude,
                                tess_dtype_name(dtype));
    }
    while (values->grid.ndim > shape.ndim && values->grid.axis[0].size == 1) {
        values = tess_slice(values, TESS_INDEX(TESS_AT(0)));
    }
    values = tess_broadcast_to(tess_cast(values, dtype), shape);
    return tsi_builder_ok(builder, values) ? values : builder->failed;
}

tess_array *
tsi_array_regrid(struct tsi_builder *builder, tess_array *x, const struct tsi_grid *grid)
{
    if (!tsi_builder_ok(builder, x) || tsi_grid_equal(&x->grid, grid)) {
        return builder->failed != NULL ? builder->failed : x;
    }
    return tsi_step_map((struct tsi_step){&tsi_step_pass, .grid = grid, .loop = &x->grid}, x);
}

bool
tsi_array_splice(struct tsi_builder *builder, tess_array *x, struct tsi_grid *grid, int axis,
                 int count, const struct tsi_grid *middle)
{
    if (grid->ndim - count + middle->ndim > TESS_NDIM_MAX) {
        tsi_builder_fail(builder, x, TESS_ESHAPE, "this needs more than %d axes", TESS_NDIM_MAX);
    }
    if (!tsi_builder_ok(builder, x)) {
        return false;
    }
    *grid = tsi_chunking_splice(grid, axis, count, middle);
    return true;
}

tess_array *
tsi_array_replace_nan(tess_array *x, tess_array *like, double value)
{
    return tsi_dtype_kind(like->dtype) == TSI_KIND_FLOAT
               ? tess_where(tess_isnan(like), tsi_array_number(like, value), x)
               : x;
}

bool
tsi_array_is_in_memory(const tess_array *x)
{
    while (x->kind == TSI_NODE_VIEW) {
        x = x->operand[0];
    }
    return x->kind == TSI_NODE_MEMORY;
}
