// SPDX-License-Identifier: Apache-2.0
//
// The definitions of Hyndman and Fan (Sample quantiles in statistical packages, 1996) and NumPy's
// four others. Places are rounded as NumPy rounds them, since a method that takes one element jumps
// where they are whole.
//
// The two functions are the first and the last step for lines that no task has whole. Their first
// inputs are the counts of the lines and the shares, one of each for a quantile.

#include "engine/ops/statistics/quantile_rule_kernel.h"

#include <math.h>

#include "engine/base/dtype.h"
#include "engine/function/function.h"
#include "engine/ops/sort/ordinal_kernel.h"

static double
plotting_place(double count, double share, double alpha, double beta)
{
    return count * share + (alpha + share * (1 - alpha - beta)) - 1;
}

static double
place_of(int64_t method, double count, double share)
{
    const double linear = (count - 1) * share;
    const double inverted = count * share - 1;
    switch (method) {
    case TESS_QUANTILE_MIDPOINT:
        return (floor(linear) + ceil(linear)) / 2;
    case TESS_QUANTILE_AVERAGED_INVERTED_CDF:
        return (ceil(inverted) + floor(inverted) + 1) / 2;
    case TESS_QUANTILE_INTERPOLATED_INVERTED_CDF:
        return inverted;
    case TESS_QUANTILE_HAZEN:
        return plotting_place(count, share, 0.5, 0.5);
    case TESS_QUANTILE_WEIBULL:
        return plotting_place(count, share, 0, 0);
    case TESS_QUANTILE_MEDIAN_UNBIASED:
        return plotting_place(count, share, 1.0 / 3, 1.0 / 3);
    case TESS_QUANTILE_NORMAL_UNBIASED:
        return plotting_place(count, share, 0.375, 0.375);
    case TESS_QUANTILE_LOWER:
        return floor(linear);
    case TESS_QUANTILE_HIGHER:
        return ceil(linear);
    case TESS_QUANTILE_NEAREST:
        return rint(linear);
    case TESS_QUANTILE_INVERTED_CDF:
        return ceil(inverted);
    case TESS_QUANTILE_CLOSEST_OBSERVATION:
        return rint(count * share) - 1;
    default:
        return linear;
    }
}

struct tsi_quantile_place
tsi_quantile_rule_place(int64_t method, int64_t count, double share)
{
    const double place = place_of(method, (double)count, share);
    if (place <= 0 || place >= (double)(count - 1)) {
        return (struct tsi_quantile_place){place <= 0 ? 0 : count - 1, 0};
    }
    return (struct tsi_quantile_place){(int64_t)place, place - (double)(int64_t)place};
}

static tess_status
check_shares(tess_task *task, const tess_box *shares)
{
    if (shares->dtype != TESS_F64) {
        return tsi_function_refuse(task);
    }
    for (int64_t i = 0; i < shares->count; i++) {
        const double share = ((const double *)shares->data)[i];
        if (!(share >= 0 && share <= 1)) {
            return task->fail(task, TESS_EINVAL,
                              "the quantile %g is not in the range 0 to 1 (0 to 100 %%)", share);
        }
    }
    return TESS_OK;
}

tess_status
tsi_quantile_rule_check(tess_task *task, const tess_box *shares, int64_t method, tess_dtype x,
                        tess_dtype out)
{
    const bool keeps_dtype = method >= TESS_QUANTILE_LOWER || x == TESS_F32;
    const bool interpolates_wide = method < TESS_QUANTILE_LOWER && out == TESS_F64;
    if (method < 0 || method > TESS_QUANTILE_CLOSEST_OBSERVATION || !tsi_dtype_is_real((int)x) ||
        !(interpolates_wide || (keeps_dtype && out == x))) {
        return tsi_function_refuse(task);
    }
    return check_shares(task, shares);
}

// From the nearer end, so that both ends are met exactly; the middle is the mean.
static double
between(double low, double high, double beyond)
{
    const double distance = high - low;
    if (beyond == 0 || low == high) {
        return low;
    }
    if (beyond == 0.5 && isfinite(low + high)) {
        return (low + high) / 2;
    }
    if (!isfinite(distance)) {
        return low * (1 - beyond) + high * beyond;
    }
    return beyond < 0.5 ? low + distance * beyond : high - distance * (1 - beyond);
}

void
tsi_quantile_rule_write(const tess_box *out, int64_t at, tess_dtype x, const uint64_t *pair,
                        double beyond)
{
    if (out->dtype != TESS_F32 && out->dtype != TESS_F64) {
        const uint64_t key = pair != NULL ? pair[0] : tsi_ordinal_missing(x);
        tsi_ordinal_write(out, at, 1, 0, &key, 1);
        return;
    }
    const double value = pair == NULL ? NAN
                                      : between(tsi_ordinal_value(x, pair[0]),
                                                tsi_ordinal_value(x, pair[1]), beyond);
    if (out->dtype == TESS_F32) {
        ((float *)out->data)[at] = (float)value;
    } else {
        ((double *)out->data)[at] = value;
    }
}

static bool
has_counts(const tess_task *task, const tess_box *single, const tess_box *pairs)
{
    const tess_box *counts = &task->inputs[0];
    return counts->dtype == TESS_I64 && task->inputs[1].count == counts->count &&
           single->count == counts->count && pairs->count == 2 * counts->count;
}

// The ranks of the two neighbours of each quantile, 0 where it has none. The third input is added
// to them.
tess_status
tsi_function_quantile_ranks(tess_task *task)
{
    const tess_box *before = &task->inputs[2];
    const tess_box *out = &task->results[0];
    if (!has_counts(task, before, out) || before->dtype != TESS_I64 || out->dtype != TESS_I64) {
        return tsi_function_refuse(task);
    }
    const int64_t *counts = task->inputs[0].data;
    const double *shares = task->inputs[1].data;
    const tess_status status = check_shares(task, &task->inputs[1]);
    for (int64_t i = 0; status == TESS_OK && i < before->count; i++) {
        uint64_t *pair = (uint64_t *)out->data + 2 * i;
        pair[0] = pair[1] = 0;
        if (counts[i] > 0) {
            const struct tsi_quantile_place place = tsi_quantile_rule_place(
                TSI_PARAMETERS(quantile_ranks, task)->method, counts[i], shares[i]);
            pair[0] = ((const uint64_t *)before->data)[i] + (uint64_t)place.rank;
            pair[1] = pair[0] + (place.beyond > 0);
        }
    }
    return status;
}

// The quantiles between these neighbours, which are the third input.
tess_status
tsi_function_quantile_blend(tess_task *task)
{
    const int64_t method = TSI_PARAMETERS(quantile_ranks, task)->method;
    const tess_box *pairs = &task->inputs[2];
    const tess_box *out = &task->results[0];
    if (!has_counts(task, out, pairs)) {
        return tsi_function_refuse(task);
    }
    const int64_t *counts = task->inputs[0].data;
    const double *shares = task->inputs[1].data;
    const tess_status status =
        tsi_quantile_rule_check(task, &task->inputs[1], method, pairs->dtype, out->dtype);
    for (int64_t i = 0; status == TESS_OK && i < out->count; i++) {
        uint64_t pair[2];
        const bool is_there = counts[i] > 0;
        tsi_ordinal_read(pairs, 2 * i, 2, 0, pair, 1);
        tsi_quantile_rule_write(
            out, i, pairs->dtype, is_there ? pair : NULL,
            is_there ? tsi_quantile_rule_place(method, counts[i], shares[i]).beyond : 0);
    }
    return status;
}
