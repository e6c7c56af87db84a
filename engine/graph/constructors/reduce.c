// SPDX-License-Identifier: Apache-2.0
//
// Reductions: one constructor for all of them.

#include "engine/graph/constructors/reduce.h"

#include "engine/graph/arguments/axes.h"
#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/constructors/selection.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/node.h"
#include "engine/graph/session.h"
#include "tessera/reduce.h"
#include "tessera/reduce_nan.h"

// The cut of the result: that of the axes that stay.
static struct tsi_grid
result_grid(const struct tsi_grid *grid, uint32_t folded, bool keepdims)
{
    struct tsi_grid result = {.ndim = 0};
    for (int i = 0; i < grid->ndim; i++) {
        if ((folded >> i & 1) == 0) {
            result.axis[result.ndim++] = grid->axis[i];
        } else if (keepdims) {
            result.axis[result.ndim++] = tsi_axis_regular(1, TESS_WHOLE_AXIS);
        }
    }
    return result;
}

// Whether there is a result whose elements are made of nothing.
static bool
folds_nothing(const struct tsi_grid *grid, uint32_t folded, const struct tsi_grid *result)
{
    bool nothing = false;
    for (int i = 0; i < grid->ndim; i++) {
        nothing = nothing || ((folded >> i & 1) != 0 && grid->axis[i].size == 0);
    }
    return nothing && tsi_grid_element_count(result) > 0;
}

struct tess_array *
tsi_reduce_of(enum tsi_reduction reduction, const char *name, struct tess_array *x, tess_axes axes,
              double ddof)
{
    x = tsi_cast_strong(x);
    if (x->status != TESS_OK) {
        return x;
    }
    if (tsi_dtype_is_half(x->dtype)) {
        return tsi_half_narrow(tsi_reduce_of(reduction, name, tsi_half_widen(x), axes, ddof),
                               x->dtype);
    }
    uint32_t folded = 0;
    struct tess_array *bad = tsi_axes_resolve(x, x->grid.ndim, name, axes, &folded);
    if (bad != NULL) {
        return bad;
    }
    const bool keepdims = (axes & TESS_KEEPDIMS) != 0;
    if (tsi_complex_is(x)) {
        const struct tsi_node_reduce rule = {reduction, folded, keepdims, ddof};
        return tsi_complex_reduce(x, name, &rule);
    }
    const struct tess_array draft = {
        .name = name,
        .kind = TSI_NODE_REDUCE,
        .dtype = tsi_reduction_result_dtype(reduction, x->dtype),
        .grid = result_grid(&x->grid, folded, keepdims),
        .operand_count = 1,
        .operand = &x,
        .reduce = {reduction, folded, keepdims, ddof},
    };
    if (!tsi_reduction_allows_empty(reduction) && folds_nothing(&x->grid, folded, &draft.grid)) {
        char text[TSI_OPERANDS_TEXT_MAX];
        return tsi_node_fail(x->session, TESS_ESHAPE, name, "%s: there is nothing to reduce",
                             tsi_broadcast_text(text, &x, 1));
    }
    return tsi_node_make(x->session, &draft);
}

static struct tess_array *
reduce(enum tsi_reduction reduction, struct tess_array *x, tess_axes axes, double ddof)
{
    struct tess_array *fused =
        tsi_selection_is(x) ? x->selection.rules->reduce(x, reduction, axes, ddof) : NULL;
    if (fused != NULL) {
        return fused;
    }
    const char *name = tsi_reduction_name(reduction);
    struct tess_array *bad = tsi_node_bad(&x, 1, name);
    return tsi_owner_give(bad != NULL ? bad : tsi_reduce_of(reduction, name, x, axes, ddof));
}

tess_array *(tess_var)(tess_array *x, tess_axes axes, double ddof)
{
    return reduce(TSI_REDUCE_VAR, x, axes, ddof);
}

tess_array *(tess_std)(tess_array *x, tess_axes axes, double ddof)
{
    return reduce(TSI_REDUCE_STD, x, axes, ddof);
}

#define DEFINE(name, reduction)                                                                    \
    tess_array *(tess_##name)(tess_array *x, tess_axes axes)                                       \
    {                                                                                              \
        return reduce(TSI_REDUCE_##reduction, x, axes, 0.0);                                       \
    }

DEFINE(sum, SUM)
DEFINE(prod, PROD)
DEFINE(mean, MEAN)
DEFINE(min, MIN)
DEFINE(max, MAX)
DEFINE(any, ANY)
DEFINE(all, ALL)
DEFINE(argmin, ARGMIN)
DEFINE(argmax, ARGMAX)
DEFINE(nanmin, NANMIN)
DEFINE(nanmax, NANMAX)
DEFINE(nanargmin, NANARGMIN)
DEFINE(nanargmax, NANARGMAX)
