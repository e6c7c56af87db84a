// SPDX-License-Identifier: Apache-2.0
//
// Weighted means and moments, in float64. Moments are those of the distances from the mean, which
// is found first: sums of powers would lose all digits of numbers that are far from 0.

#include <math.h>

#include "engine/graph/complex.h"
#include "engine/routine/making.h"

static tess_array *
average(tess_array *x, tess_axes axes, tess_array *weights)
{
    if (weights == NULL) {
        return tess_mean(x, axes);
    }
    const tess_dtype dtype = tess_dtype_promote(tsi_array_mean_dtype(x), weights->dtype);
    tess_array *each =
        tsi_routine_cut(tess_broadcast_to(tsi_array_widen(weights), tess_array_shape(x)), &x->grid);
    return tess_cast(tess_divide(tess_sum(tess_multiply(x, each), axes), tess_sum(each, axes)),
                     dtype);
}

tess_array *(tess_average)(tess_array *x, tess_axes axes, tess_array *weights)
{
    tess_array *bad =
        tsi_routine_begin((tess_array *[]){x, weights}, weights != NULL ? 2 : 1, "average");
    return bad != NULL ? bad : tsi_routine_end(x->session, average(x, axes, weights));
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

// The mean of the distances raised to `order`, and how many each mean is of.
static tess_array *
central(tess_array *x, tess_axes axes, int order, double *count)
{
    tess_array *wide = tsi_array_widen(x);
    tess_array *apart = tess_subtract(wide, tess_mean(wide, axes | TESS_KEEPDIMS));
    tess_array *moment = tess_mean(raise_to(apart, order), axes);
    *count = (double)tess_array_count(x) / (double)tess_array_count(moment);
    return moment;
}

// y·scale + shift in the dtype of a mean of `x`.
static tess_array *
finish(tess_array *x, tess_array *y, double scale, double shift)
{
    y = tess_add(tess_multiply(y, tess_scalar(x->session, scale)), tess_scalar(x->session, shift));
    return tess_cast(y, tsi_array_mean_dtype(x));
}

static tess_array *
moment(tess_array *x, tess_axes axes, int order, double ddof)
{
    double n;
    if (order < 0) {
        return tsi_node_fail(x->session, TESS_EINVAL, "moment", "the order %d is negative", order);
    }
    tess_array *found = central(x, axes, order, &n);
    return finish(x, found, order == 1 ? 0 : n / fmax(n - ddof, 0), 0);
}

tess_array *(tess_moment)(tess_array *x, tess_axes axes, int order, double ddof)
{
    tess_array *bad = tsi_routine_begin(&x, 1, "moment");
    return bad != NULL ? bad : tsi_routine_end(x->session, moment(x, axes, order, ddof));
}

static tess_array *
skew(tess_array *x, tess_axes axes, bool bias)
{
    double n;
    tess_array *second = central(x, axes, 2, &n);
    tess_array *ratio =
        tess_divide(central(x, axes, 3, &n), tess_multiply(second, tess_sqrt(second)));
    return finish(x, ratio, !bias && n > 2 ? sqrt(n * (n - 1)) / (n - 2) : 1, 0);
}

tess_array *(tess_skew)(tess_array *x, tess_axes axes, bool bias)
{
    tess_array *bad = tsi_routine_begin(&x, 1, "skew");
    return bad != NULL ? bad : tsi_routine_end(x->session, skew(x, axes, bias));
}

static tess_array *
kurtosis(tess_array *x, tess_axes axes, bool bias)
{
    double n;
    tess_array *second = central(x, axes, 2, &n);
    tess_array *ratio = tess_divide(central(x, axes, 4, &n), tess_square(second));
    if (bias || !(n > 3)) {
        return finish(x, ratio, 1, -3);
    }
    const double factor = (n - 1) / ((n - 2) * (n - 3));
    return finish(x, ratio, factor * (n + 1), -3 * factor * (n - 1));
}

tess_array *(tess_kurtosis)(tess_array *x, tess_axes axes, bool bias)
{
    tess_array *bad = tsi_routine_begin(&x, 1, "kurtosis");
    return bad != NULL ? bad : tsi_routine_end(x->session, kurtosis(x, axes, bias));
}

static tess_array *
bad_observations(tess_array *x, tess_array *frequencies, tess_array *weights)
{
    if (x->grid.ndim != 2) {
        return tsi_node_fail(x->session, TESS_ESHAPE, "cov", "a matrix has two axes, not %d",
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

static tess_array *
cov(tess_array *x, double ddof, tess_array *frequencies, tess_array *weights)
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

tess_array *(tess_cov)(tess_array *x, double ddof, tess_array *frequencies, tess_array *weights)
{
    tess_array *operands[] = {x, frequencies != NULL ? frequencies : x,
                              weights != NULL ? weights : x};
    tess_array *bad = tsi_routine_begin(operands, 3, "cov");
    return bad != NULL ? bad : tsi_routine_end(x->session, cov(x, ddof, frequencies, weights));
}

// Rounding may take a correlation beyond ±1.
static tess_array *
within_one(tess_session *session, tess_array *x)
{
    return tess_clip(x, tess_scalar(session, -1), tess_scalar(session, 1));
}

static tess_array *
corrcoef(tess_array *x)
{
    tess_array *both = tess_cov(x, 0, NULL, NULL);
    tess_array *own = tess_sqrt(tess_real(tess_diagonal(both, 0, 0, 1)));
    tess_array *ratio = tess_divide(tess_divide(both, tess_expand_dims(own, TESS_AXIS(1))), own);
    tess_array *real = within_one(x->session, tess_real(ratio));
    return tsi_complex_is(x) ? tess_complex(real, within_one(x->session, tess_imag(ratio))) : real;
}

tess_array *(tess_corrcoef)(tess_array *x)
{
    tess_array *bad = tsi_routine_begin(&x, 1, "corrcoef");
    return bad != NULL ? bad : tsi_routine_end(x->session, corrcoef(x));
}
