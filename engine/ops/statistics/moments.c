// SPDX-License-Identifier: Apache-2.0
//
// Weighted means and moments, in float64. Moments are those of the distances from the mean, which
// is found first: sums of powers would lose all digits of numbers that are far from 0.

#include "engine/graph/dtypes/complex.h"
#include "engine/ops/builder.h"

TSI_BUILD(average, tess_array *x, tess_axes axes, tess_array *weights)
{
    if (weights == NULL) {
        return tess_mean(x, axes);
    }
    const tess_dtype dtype = tess_dtype_promote(tsi_array_mean_dtype(x), weights->dtype);
    tess_array *each = tsi_array_rechunk(
        tess_broadcast_to(tsi_array_widen(weights), tess_array_shape(x)), &x->grid);
    return tess_cast(tess_divide(tess_sum(tess_multiply(x, each), axes), tess_sum(each, axes)),
                     dtype);
}

TSI_BUILD(nanaverage, tess_array *x, tess_axes axes, tess_array *weights)
{
    if (weights == NULL) {
        return tess_nanmean(x, axes);
    }
    tess_array *each = tsi_array_rechunk(tess_broadcast_to(weights, tess_array_shape(x)), &x->grid);
    tess_array *none = tess_cast(tsi_array_number(x, 0), weights->dtype);
    return tess_average(tsi_array_replace_nan(x, x, 0), axes,
                        tess_where(tess_isnan(x), none, each));
}

static tess_array *
raise_to(tess_array *x, int order)
{
    if (order <= 1) {
        return order == 1 ? x : tsi_array_full(x, &x->grid, x->dtype, 1);
    }
    tess_array *even = tess_square(raise_to(x, order / 2));
    return order % 2 == 0 ? even : tess_multiply(even, x);
}

struct sample {
    tess_array *x;
    tess_axes axes;
    tess_array *where;
};

static tess_array *
in_own_dtype(struct sample sample, tess_array *made)
{
    return tess_cast(made, tsi_array_mean_dtype(sample.x));
}

// How many elements each result is of, and `more`.
static tess_array *
size(struct sample sample, double more)
{
    return tess_add(tess_reduce_where(sample.x, sample.axes, TESS_STATISTIC_COUNT, sample.where,
                                      NULL, false, 0),
                    tsi_array_number(sample.x, more));
}

static tess_array *
mean(tess_array *x, tess_axes axes, tess_array *where)
{
    return where == NULL ? tess_mean(x, axes)
                         : tess_reduce_where(x, axes, TESS_STATISTIC_MEAN, where, NULL, false, 0);
}

// The mean of the distances raised to `order`.
static tess_array *
central(struct sample sample, int order)
{
    tess_array *wide = tsi_array_widen(sample.x);
    tess_array *apart = tess_subtract(wide, mean(wide, sample.axes | TESS_KEEPDIMS, sample.where));
    return mean(raise_to(apart, order), sample.axes, sample.where);
}

static tess_array *
moment(struct sample sample, int order, double ddof)
{
    if (order < 0) {
        return TSI_ARRAY_FAIL(sample.x, TESS_EINVAL, "the order %d is negative", order);
    }
    tess_array *found = central(sample, order);
    tess_array *left = tess_maximum(size(sample, -ddof), tsi_array_number(sample.x, 0));
    return order == 1 ? tess_subtract(found, found)
                      : tess_multiply(found, tess_divide(size(sample, 0), left));
}

TSI_BUILD(moment, tess_array *x, tess_axes axes, tess_array *where, int order, double ddof)
{
    const struct sample sample = {x, axes, where};
    return in_own_dtype(sample, moment(sample, order, ddof));
}

static tess_array *
has_more(struct sample sample, double count)
{
    return tess_greater(size(sample, 0), tsi_array_number(sample.x, count));
}

static tess_array *
skew(struct sample sample, bool bias)
{
    tess_array *second = central(sample, 2);
    tess_array *ratio = tess_divide(central(sample, 3), tess_multiply(second, tess_sqrt(second)));
    tess_array *factor =
        tess_divide(tess_sqrt(tess_multiply(size(sample, 0), size(sample, -1))), size(sample, -2));
    return bias ? ratio : tess_where(has_more(sample, 2), tess_multiply(ratio, factor), ratio);
}

TSI_BUILD(skew, tess_array *x, tess_axes axes, tess_array *where, bool bias)
{
    const struct sample sample = {x, axes, where};
    return in_own_dtype(sample, skew(sample, bias));
}

static tess_array *
kurtosis(struct sample sample, bool bias)
{
    tess_array *ratio = tess_divide(central(sample, 4), tess_square(central(sample, 2)));
    tess_array *excess = tess_subtract(ratio, tsi_array_number(sample.x, 3));
    tess_array *factor =
        tess_divide(size(sample, -1), tess_multiply(size(sample, -2), size(sample, -3)));
    tess_array *lifted =
        tess_add(tess_multiply(excess, size(sample, 1)), tsi_array_number(sample.x, 6));
    return bias ? excess : tess_where(has_more(sample, 3), tess_multiply(lifted, factor), excess);
}

TSI_BUILD(kurtosis, tess_array *x, tess_axes axes, tess_array *where, bool bias)
{
    const struct sample sample = {x, axes, where};
    return in_own_dtype(sample, kurtosis(sample, bias));
}

static tess_array *
bad_observations(tess_array *x, tess_array *frequencies, tess_array *weights)
{
    if (x->grid.ndim != 2) {
        return tsi_node_fail(x->session, TESS_ESHAPE, "cov", "a matrix must have two axes, not %d",
                             x->grid.ndim);
    }
    const struct tsi_grid row = tsi_chunking_part(&x->grid, tsi_chunking_axes(1, 1));
    tess_array *bad = frequencies == NULL
                          ? NULL
                          : tsi_array_bad_shape(frequencies, &row, "cov", "the frequencies");
    return bad != NULL || weights == NULL
               ? bad
               : tsi_array_bad_shape(weights, &row, "cov", "the weights");
}

TSI_BUILD(cov, tess_array *x, double ddof, tess_array *frequencies, tess_array *weights)
{
    tess_session *session = x->session;
    tess_array *bad = bad_observations(x, frequencies, weights);
    if (bad != NULL) {
        return bad;
    }
    tess_array *each = frequencies == NULL ? NULL : tess_cast(frequencies, TESS_F64);
    tess_array *lost = tess_scalar(session, ddof);
    if (weights != NULL) {
        weights = tess_cast(weights, TESS_F64);
        each = each == NULL ? weights : tess_multiply(each, weights);
        lost = tess_multiply(lost, tess_average(weights, TESS_AXES_ALL, each));
    }
    tess_array *total = each == NULL ? tess_scalar(session, (double)x->grid.axis[1].size)
                                     : tess_sum(each, TESS_AXES_ALL);
    tess_array *wide = tsi_array_widen(x);
    tess_array *apart = tess_subtract(wide, tess_average(wide, TESS_AXIS(1) | TESS_KEEPDIMS, each));
    tess_array *other = each == NULL ? apart : tess_multiply(apart, each);
    other = tess_transpose(tsi_complex_is(x) ? tess_conj(other) : other, TESS_REVERSED);
    return tess_divide(tess_matmul(apart, other),
                       tess_maximum(tess_subtract(total, lost), tess_scalar(session, 0)));
}

// Rounding may take a correlation beyond ±1.
static tess_array *
within_one(tess_session *session, tess_array *x)
{
    return tess_clip(x, tess_scalar(session, -1), tess_scalar(session, 1));
}

TSI_BUILD(corrcoef, tess_array *x)
{
    tess_array *both = tess_cov(x, 0, NULL, NULL);
    tess_array *own = tess_sqrt(tess_real(tess_diagonal(both, 0, 0, 1)));
    tess_array *ratio = tess_divide(tess_divide(both, tess_expand_dims(own, TESS_AXIS(1))), own);
    tess_array *real = within_one(x->session, tess_real(ratio));
    return tsi_complex_is(x) ? tess_complex(real, within_one(x->session, tess_imag(ratio))) : real;
}
