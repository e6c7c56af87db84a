// SPDX-License-Identifier: Apache-2.0
//
// Brings the folded axes side by side for ranks.h, and its one axis of shares into the shape of
// `q`.

#include <math.h>

#include "engine/graph/arguments/axes.h"
#include "engine/ops/statistics/ranks.h"

struct options {
    tess_axes axes;
    tess_quantile_method method;
    bool skips_nan;
    double all; // the share that stands for all elements
    bool is_median;
};

// Whether `x` is an exact conversion to float64. Elements are then selected before it, and only the
// neighbours of each quantile are converted.
static bool
is_widened(const tess_array *x)
{
    if (x->kind != TSI_NODE_CAST || x->kept || x->dtype != TESS_F64) {
        return false;
    }
    const tess_dtype from = x->operand[0]->dtype;
    return tsi_dtype_is_real((int)from) && from != TESS_BOOL && tess_dtype_bytes(from) <= 4;
}

// The quantiles along a first axis, before those of `x` that stay.
static tess_array *
along_first_axis(tess_array *x, tess_array *q, uint32_t folded, const struct options *options)
{
    tess_order from = {0};
    tess_order to = {0};
    for (int a = 0; a < x->grid.ndim; a++) {
        if ((folded >> a & 1) != 0) {
            from.axis[from.ndim++] = a;
            to.axis[to.ndim] = from.axis[0] + to.ndim;
            to.ndim++;
        }
    }
    const bool widens = options->method < TESS_QUANTILE_LOWER && is_widened(x);
    x = widens ? x->operand[0] : x;
    const struct tsi_ranks ranks = {
        .x = folded == 0 ? tess_expand_dims(x, TESS_AXIS(0)) : tess_moveaxis(x, from, to),
        .first = from.axis[0],
        .axes = folded == 0 ? 1 : from.ndim,
        .shares =
            tess_divide(tess_ravel(tess_cast(q, TESS_F64)), tess_scalar(x->session, options->all)),
        .groups = 1,
        .method = options->method,
        .skips_nan = options->skips_nan,
        .widens = widens,
    };
    if (ranks.x->status != TESS_OK || ranks.shares->status != TESS_OK) {
        return ranks.x->status != TESS_OK ? ranks.x : ranks.shares;
    }
    return tess_moveaxis(tsi_ranks_quantiles(&ranks), TESS_ORDER(ranks.first), TESS_ORDER(0));
}

static tess_array *
quantile(tess_array *x, tess_array *q, const struct options *options)
{
    const char *name = tsi_array_operation(x);
    uint32_t folded = 0;
    tess_array *bad = tsi_axes_resolve(x, x->grid.ndim, name, options->axes, &folded);
    bad = bad != NULL || options->is_median ? bad : tsi_array_bad_complex(x, name);
    bad = bad != NULL ? bad : tsi_array_bad_complex(q, name);
    const int dropped = (options->axes & TESS_KEEPDIMS) != 0 ? 0 : __builtin_popcount(folded);
    bad = bad != NULL ? bad : tsi_array_bad_ndim(x, q->grid.ndim - dropped, name);
    if (bad != NULL) {
        return bad;
    }
    if ((unsigned)options->method > TESS_QUANTILE_CLOSEST_OBSERVATION) {
        return tsi_node_fail(x->session, TESS_EINVAL, name, "%d is not a valid method",
                             (int)options->method);
    }
    struct tsi_grid grid = q->grid;
    for (int a = 0; a < x->grid.ndim; a++) {
        if ((folded >> a & 1) == 0) {
            grid.axis[grid.ndim++] = x->grid.axis[a];
        } else if ((options->axes & TESS_KEEPDIMS) != 0) {
            grid.axis[grid.ndim++] = tsi_axis_regular(1, 1);
        }
    }
    if (tsi_node_count(x) > 0 && tsi_node_count(q) > 0) {
        return tess_reshape(along_first_axis(x, q, folded, options), tsi_grid_shape(&grid));
    }
    const tess_dtype dtype = tsi_ranks_dtype(x, options->method);
    if (tsi_dtype_kind(dtype) != TSI_KIND_FLOAT && tsi_grid_element_count(&grid) != 0) {
        return tsi_node_fail(x->session, TESS_ESHAPE, name, "the array has no elements");
    }
    return tsi_array_full(x, &grid, dtype, NAN);
}

TSI_BUILD(median, tess_array *x, tess_axes axes)
{
    return quantile(x, tsi_array_number(x, 0.5),
                    &(struct options){axes, TESS_QUANTILE_LINEAR, false, 1, true});
}

TSI_BUILD(nanmedian, tess_array *x, tess_axes axes)
{
    return quantile(x, tsi_array_number(x, 0.5),
                    &(struct options){axes, TESS_QUANTILE_LINEAR, true, 1, true});
}

TSI_BUILD(quantile, tess_array *x, tess_array *q, tess_axes axes, tess_quantile_method method)
{
    return quantile(x, q, &(struct options){axes, method, false, .all = 1});
}

TSI_BUILD(nanquantile, tess_array *x, tess_array *q, tess_axes axes, tess_quantile_method method)
{
    return quantile(x, q, &(struct options){axes, method, true, .all = 1});
}

TSI_BUILD(percentile, tess_array *x, tess_array *q, tess_axes axes, tess_quantile_method method)
{
    return quantile(x, q, &(struct options){axes, method, false, .all = 100});
}

TSI_BUILD(nanpercentile, tess_array *x, tess_array *q, tess_axes axes, tess_quantile_method method)
{
    return quantile(x, q, &(struct options){axes, method, true, .all = 100});
}
