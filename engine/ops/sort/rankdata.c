// SPDX-License-Identifier: Apache-2.0
//
// Series that fit a task are ranked by a primitive. Longer ones are sorted, ranked by scans, and
// put back in their order. Ranks are exact, so both ways give the same result.

#include <math.h>

#include "engine/graph/dtypes/complex.h"
#include "engine/ops/sort/fields.h"
#include "engine/ops/statistics/batch.h"

// Returns the rank of the first element of each run of ties along the last axis.
static tess_array *
rank_runs(tess_array *sorted, bool is_dense)
{
    const int64_t length = tsi_array_size(sorted, -1);
    tess_array *one = tsi_array_number(sorted, 1);
    tess_array *before = tsi_array_join(tsi_array_range(sorted, -1, 0, 1),
                                        tsi_array_range(sorted, -1, 0, length - 1), -1);
    tess_array *is_new = tess_not_equal(sorted, before);
    if (is_dense) {
        return tess_add(tess_cumsum(is_new, -1), one);
    }
    tess_array *ranks =
        tess_arange(sorted->session, 1, (double)length + 1, 1, TESS_CHUNKS_AUTO, TESS_F64);
    return tess_cummax(tess_where(is_new, ranks, one), -1);
}

static tess_array *
rank_sorted(tess_array *sorted, tess_rank_method method)
{
    if (sorted->status != TESS_OK) {
        return sorted;
    }
    tess_array *low = rank_runs(sorted, method == TESS_RANK_DENSE);
    if (method == TESS_RANK_MIN || method == TESS_RANK_DENSE) {
        return low;
    }
    tess_array *from_end = rank_runs(tess_flip(sorted, TESS_AXIS(-1)), false);
    tess_array *high =
        tess_subtract(tsi_array_number(sorted, (double)tsi_array_size(sorted, -1) + 1),
                      tess_flip(from_end, TESS_AXIS(-1)));
    return method == TESS_RANK_MAX
               ? high
               : tess_multiply(tess_add(low, high), tsi_array_number(sorted, 0.5));
}

// Moves each rank to its index in `order`. Unlike indexing, a sort is lazy for an axis of any size.
static tess_array *
restore_order(tess_array *ranks, tess_array *order)
{
    if (order->status != TESS_OK) {
        return order;
    }
    struct tsi_fields table = {0};
    tsi_fields_add_key(&table, order, false);
    const int values = tsi_fields_add_values(&table, tsi_array_rechunk(ranks, &order->grid), false);
    return tsi_fields_values(&table, tsi_fields_sort(&table, 0, INT64_MAX), values, TESS_F64);
}

static tess_array *
rank_long_series(tess_array *x, int axis, tess_rank_method method, bool skip_nan)
{
    tess_array *series = tess_moveaxis(x, TESS_ORDER(axis), TESS_ORDER(-1));
    tess_array *order = tess_argsort(series, -1, false);
    tess_array *ranks =
        method == TESS_RANK_ORDINAL
            ? tess_add(tess_argsort(order, -1, false), tsi_array_number(x, 1))
            : restore_order(rank_sorted(tess_sort(series, -1, false), method), order);
    tess_array *missing = skip_nan ? x : tess_max(x, TESS_AXIS(axis) | TESS_KEEPDIMS);
    return tsi_array_replace_nan(tess_moveaxis(ranks, TESS_ORDER(-1), TESS_ORDER(axis)), missing,
                                 NAN);
}

TSI_BUILD(rankdata, tess_array *x, int axis, tess_rank_method method, bool skip_nan)
{
    if ((unsigned)method > TESS_RANK_ORDINAL) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "%d is not a method", (int)method);
    }
    if (tsi_complex_is(x)) {
        return tsi_array_bad_complex(x, builder->name);
    }
    if (tsi_node_count(x) == 0) {
        return tess_cast(x, TESS_F64);
    }
    const struct tsi_step step = {TSI_RUN(rankdata, axis, (int)method, skip_nan)};
    tess_array *ranks = tsi_batch_is_long(x, axis)
                            ? rank_long_series(x, axis, method, skip_nan)
                            : tsi_batch_step(builder, &(struct tsi_batch){axis, 1, {x}}, step,
                                             tsi_array_size(x, axis));
    return tsi_array_rechunk(ranks, &x->grid);
}
