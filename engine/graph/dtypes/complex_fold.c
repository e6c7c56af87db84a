// SPDX-License-Identifier: Apache-2.0
//
// Reductions of complex arrays, by those of their parts. Only the product has no such form: its
// halves are multiplied element by element until one element is left.

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/constructors/elementwise.h"
#include "engine/graph/constructors/reduce.h"
#include "engine/graph/constructors/slice.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/dtypes/complex.h"

static tess_axes
axes_of(const struct tsi_node_reduce *rule)
{
    tess_axes axes = rule->keepdims ? TESS_KEEPDIMS : TESS_AXES_NONE;
    for (int i = 0; i < TESS_NDIM_MAX; i++) {
        axes |= (rule->axes >> i & 1) != 0 ? TESS_AXIS(i) : TESS_AXES_NONE;
    }
    return axes;
}

// `reduction` of each part by itself, as a complex array: the pairs are folded along the axes that
// both have.
static struct tess_array *
fold_pairs(enum tsi_reduction reduction, const char *name, struct tess_array *x,
           const struct tsi_node_reduce *rule)
{
    struct tess_array *pairs = tsi_complex_pairs(x);
    return tsi_complex_of(tsi_reduce_of(reduction, name, pairs, axes_of(rule), rule->ddof), name);
}

// NumPy divides the sum by a complex count, so a part that is not finite makes the other one NaN.
static struct tess_array *
mean(const char *name, struct tess_array *x, const struct tsi_node_reduce *rule)
{
    struct tess_array *parts = fold_pairs(TSI_REDUCE_MEAN, name, x, rule);
    if (parts->status != TESS_OK) {
        return parts;
    }
    const struct tess_array one = {
        .name = name,
        .kind = TSI_NODE_CONST,
        .dtype = parts->dtype,
        .grid = parts->grid,
        .constant = tsi_scalar_from_f64(parts->dtype, 1.0),
    };
    return tsi_complex_apply(TSI_OP_DIVIDE,
                             (struct tess_array *[]){parts, tsi_node_make(x->session, &one)});
}

// The variance of both parts together: that of the distances in the plane.
static struct tess_array *
variance(const char *name, struct tess_array *x, const struct tsi_node_reduce *rule)
{
    struct tess_array *parts = fold_pairs(TSI_REDUCE_VAR, name, x, rule);
    if (parts->status != TESS_OK) {
        return parts;
    }
    return tsi_elementwise_map(TSI_OP_ADD,
                               (struct tess_array *[]){tsi_complex_part(parts, 0, false),
                                                       tsi_complex_part(parts, 1, false)});
}

// `count` elements of `x` along an axis, from `start` on.
static struct tess_array *
take(struct tess_array *x, int axis, int64_t start, int64_t count)
{
    struct tsi_arena scratch;
    struct tsi_error error;
    struct tsi_grid grid = x->grid;
    struct tsi_node_view view = tsi_view_identity(grid.ndim);
    view.offset[axis] = start;
    tsi_arena_init(&scratch);
    const tess_status status =
        tsi_slice_axis(&scratch, &x->grid.axis[axis], start, count, 1, &grid.axis[axis], &error);
    struct tess_array *taken = status == TESS_OK
                                   ? tsi_view_of(x, &view, &grid, "prod")
                                   : tsi_node_fail(x->session, status, "prod", "%s", error.text);
    tsi_arena_fini(&scratch);
    return taken;
}

static struct tess_array *
multiply(struct tess_array *x, struct tess_array *y)
{
    return tsi_complex_apply(TSI_OP_MULTIPLY, (struct tess_array *[]){x, y});
}

// The product along an axis of one element or more, whose size is 1 then.
static struct tess_array *
multiply_along(struct tess_array *x, int axis)
{
    struct tess_array *odd = NULL;
    for (int64_t size = x->grid.axis[axis].size; size > 1 && x->status == TESS_OK; size /= 2) {
        if (size % 2 != 0) {
            struct tess_array *last = take(x, axis, size - 1, 1);
            odd = odd == NULL ? last : multiply(odd, last);
        }
        x = multiply(take(x, axis, 0, size / 2), take(x, axis, size / 2, size / 2));
    }
    return odd == NULL ? x : multiply(x, odd);
}

// As floats are, they are multiplied in float64 and rounded once.
static struct tess_array *
product(struct tess_array *x, uint32_t folded, bool keepdims)
{
    const tess_dtype dtype = x->dtype;
    struct tess_array one = {
        .name = "prod",
        .kind = TSI_NODE_CONST,
        .dtype = x->dtype,
        .grid = x->grid,
        .constant = tsi_scalar_from_f64(x->dtype, 1.0),
    };
    struct tsi_grid grid = {.ndim = 0};
    struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    bool is_empty = false;
    for (int i = 0; i < x->grid.ndim; i++) {
        const bool is_folded = (folded >> i & 1) != 0;
        is_empty = is_empty || (is_folded && x->grid.axis[i].size == 0);
        one.grid.axis[i] = is_folded ? tsi_axis_regular(1, TESS_WHOLE_AXIS) : x->grid.axis[i];
        view.axis[i] = is_folded && !keepdims ? -1 : grid.ndim;
        if (view.axis[i] >= 0) {
            grid.axis[grid.ndim++] = one.grid.axis[i];
        }
    }
    x = is_empty ? x : tsi_complex_cast(x, TESS_C128);
    for (int i = 0; i < x->grid.ndim && !is_empty && x->status == TESS_OK; i++) {
        x = (folded >> i & 1) != 0 ? multiply_along(x, i) : x;
    }
    x = is_empty ? tsi_node_make(x->session, &one) : tsi_complex_cast(x, dtype);
    return x->status == TESS_OK ? tsi_view_of(x, &view, &grid, "prod") : x;
}

struct tess_array *
tsi_complex_reduce(struct tess_array *x, const char *name, const struct tsi_node_reduce *rule)
{
    char text[TSI_OPERANDS_TEXT_MAX];
    switch (rule->reduction) {
    case TSI_REDUCE_SUM:
        return fold_pairs(rule->reduction, name, x, rule);
    case TSI_REDUCE_MEAN:
        return mean(name, x, rule);
    case TSI_REDUCE_PROD:
        return product(x, rule->axes, rule->keepdims);
    case TSI_REDUCE_VAR:
        return variance(name, x, rule);
    case TSI_REDUCE_STD:
        return tsi_complex_apply(TSI_OP_SQRT, (struct tess_array *[]){variance(name, x, rule)});
    case TSI_REDUCE_ANY:
    case TSI_REDUCE_ALL:
        return tsi_reduce_of(rule->reduction, name, tsi_complex_cast(x, TESS_BOOL), axes_of(rule),
                             rule->ddof);
    default:
        return tsi_node_fail(x->session, TESS_EDTYPE, name, "%s: not defined for %s",
                             tsi_broadcast_text(text, &x, 1), tess_dtype_name(x->dtype));
    }
}
