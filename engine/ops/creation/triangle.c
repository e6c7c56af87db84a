// SPDX-License-Identifier: Apache-2.0
//
// Arrays whose elements follow from a weighted sum of their indices, and take no memory. A triangle
// of a matrix is where column − row is small enough.

#include "engine/graph/constructors/create.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"

// Fills in the grid of a source.
static bool
choose_grid(struct tsi_builder *builder, tess_shape shape, tess_chunks chunks,
            struct tess_array *draft)
{
    draft->name = builder->name;
    tess_array *bad = tsi_builder_dtype(builder, draft->dtype)
                          ? tsi_create_cut(builder->session, &shape, &chunks, TSI_CHUNKS_EVEN,
                                           &builder->arena, draft)
                          : builder->failed;
    return bad == NULL || tsi_builder_ok(builder, bad);
}

// The source of `draft`. The index of an element is its index on the axis `plus`, less that on
// `minus`, which may be −1.
static tess_array *
indexed(struct tsi_builder *builder, struct tess_array draft, int plus, int minus)
{
    draft.name = builder->name;
    draft.kind = TSI_NODE_SOURCE;
    for (int i = 0; i < draft.grid.ndim; i++) {
        draft.source.step[i] = draft.grid.axis[i].size > 1 ? (i == plus) - (i == minus) : 0;
    }
    return tsi_owner_give(tsi_node_make(builder->session, &draft));
}

TSI_BUILD(index_grid, tess_shape shape, int axis, tess_chunks chunks, tess_dtype dtype)
{
    struct tess_array draft = {.dtype = dtype, .source = {.source = TSI_SOURCE_ARANGE}};
    if (!choose_grid(builder, shape, chunks, &draft) || axis >= shape.ndim || axis < -shape.ndim) {
        return tsi_builder_fail(builder, NULL, TESS_EAXIS,
                                "axis %d is out of bounds for an array of %d axes", axis,
                                shape.ndim);
    }
    const bool is_real = tsi_dtype_kind(dtype) == TSI_KIND_FLOAT || dtype == TESS_BOOL;
    draft.source.params = (struct tsi_source_params){.b = is_real, .ib = !is_real};
    return indexed(builder, draft, axis < 0 ? axis + shape.ndim : axis, -1);
}

TSI_BUILD(eye, int64_t rows, int64_t columns, int64_t k, tess_chunks chunks, tess_dtype dtype)
{
    struct tess_array draft = {.dtype = dtype,
                               .source = {.source = TSI_SOURCE_EYE, .params = {.ia = k}}};
    return choose_grid(builder, TESS_SHAPE(rows, columns), chunks, &draft)
               ? indexed(builder, draft, 1, 0)
               : builder->failed;
}

// Whether elements are on diagonal `k` of the last two axes, or below it.
static tess_array *
is_low(struct tsi_builder *builder, const struct tsi_grid *grid, int64_t k)
{
    const int64_t low = -grid->axis[grid->ndim - 2].size;
    const int64_t high = grid->axis[grid->ndim - 1].size;
    // No distance exceeds the sum of both sizes, and narrow integers are compared faster.
    const tess_dtype dtype = high <= INT16_MAX + low   ? TESS_I16
                             : high <= INT32_MAX + low ? TESS_I32
                                                       : TESS_I64;
    const struct tess_array draft = {.dtype = dtype,
                                     .grid = *grid,
                                     .source = {.source = TSI_SOURCE_ARANGE,
                                                .params = {.ib = 1},
                                                .first = -(k < low    ? low
                                                           : k > high ? high
                                                                      : k)}};
    tess_array *distance = indexed(builder, draft, grid->ndim - 1, grid->ndim - 2);
    return tess_less_equal(distance, tess_scalar_int(builder->session, 0));
}

TSI_BUILD(tri, int64_t rows, int64_t columns, int64_t k, tess_chunks chunks, tess_dtype dtype)
{
    struct tess_array draft = {.dtype = dtype};
    return choose_grid(builder, TESS_SHAPE(rows, columns), chunks, &draft)
               ? tess_cast(is_low(builder, &draft.grid, k), dtype)
               : builder->failed;
}

static tess_array *
triangle(struct tsi_builder *builder, tess_array *x, int64_t k, bool keeps_low)
{
    if (x->grid.ndim < 2) {
        return tsi_builder_fail(builder, x, TESS_EAXIS, "a matrix must have two axes");
    }
    tess_array *zero =
        tess_zeros(x->session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, tsi_dtype_part(x->dtype));
    return tess_where(is_low(builder, &x->grid, k), keeps_low ? x : zero, keeps_low ? zero : x);
}

TSI_BUILD(tril, tess_array *x, int64_t k)
{
    return triangle(builder, x, k, true);
}

TSI_BUILD(triu, tess_array *x, int64_t k)
{
    return triangle(builder, x, k > INT64_MIN ? k - 1 : k, false);
}
