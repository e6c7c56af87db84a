// SPDX-License-Identifier: Apache-2.0
//
// Equal bins: their edges, and how many suit some elements. A rule gives a width, which is rounded
// as NumPy rounds it, since the count jumps where the quotient is whole.

#include <inttypes.h>
#include <math.h>

#include "engine/ops/builder.h"
#include "engine/ops/elementwise/require.h"

#define ALL TESS_AXES_ALL
// Stone's rule tries so many counts of bins, or the root of the number of elements.
#define TRIALS_MIN 100

struct range {
    tess_array *low;
    tess_array *high;
};

static tess_array *
find_end(tess_array *x, tess_array *given, bool is_high)
{
    if (given != NULL) {
        return given->grid.ndim == 0
                   ? given
                   : tsi_array_fail_shapes(given, NULL, "the ends of a range must be scalars");
    }
    return tsi_node_count(x) == 0 ? tsi_array_number(x, is_high)
                                  : (is_high ? tess_max : tess_min)(x, ALL);
}

static struct range
find_range(tess_array *x, struct range given, tess_dtype dtype)
{
    tess_array *bad = tsi_array_bad_complex(x, tsi_array_operation(x));
    if (bad != NULL) {
        return (struct range){bad, bad};
    }
    tess_array *low = tess_cast(find_end(x, given.low, false), dtype);
    tess_array *high = tess_cast(find_end(x, given.high, true), dtype);
    tess_array *finite = tess_logical_and(tess_isfinite(low), tess_isfinite(high));
    low = tsi_require(low, tess_logical_and(finite, tess_less_equal(low, high)),
                      "the range of the bins runs backwards or is not finite");
    tess_array *margin =
        tess_multiply(tess_cast(tess_equal(low, high), dtype), tsi_array_number(x, 0.5));
    return (struct range){tess_subtract(low, margin), tess_add(high, margin)};
}

// Edge `index` of so many bins; `last` from their end on.
static tess_array *
edges_at(struct range range, tess_array *index, tess_array *bins, tess_array *last)
{
    tess_array *step = tess_divide(tess_subtract(range.high, range.low), bins);
    return step->status != TESS_OK
               ? step
               : tess_where(tess_less(index, bins),
                            tess_add(tess_multiply(tess_cast(index, step->dtype), step), range.low),
                            last);
}

static tess_array *
even_edges(tess_array *x, int64_t bins, struct range given)
{
    if (bins < 1 || bins == INT64_MAX) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "there cannot be %" PRId64 " bins", bins);
    }
    const tess_dtype dtype = tsi_array_mean_dtype(x);
    const struct range range = find_range(x, given, tsi_node_count(x) > 0 ? dtype : TESS_F64);
    tess_array *index = tess_arange(x->session, 0, bins + 1, 1, TESS_CHUNKS_NONE, TESS_I64);
    return tess_cast(edges_at(range, index, tess_scalar_int(x->session, bins), range.high), dtype);
}

TSI_BUILD(histogram_bin_edges, tess_array *x, int64_t bins, tess_array *low, tess_array *high)
{
    return even_edges(x, bins, (struct range){low, high});
}

static tess_array *
times(tess_array *x, double factor)
{
    return tess_multiply(x, tsi_array_number(x, factor));
}

static tess_array *
plus(tess_array *x, double term)
{
    return tess_add(x, tsi_array_number(x, term));
}

// Row k of the edges is that of k + 1 bins; all are looked up in the sorted elements at once.
static tess_array *
count_by_stone(tess_array *x, double n, struct range range)
{
    const int64_t trials = tsi_number_larger(TRIALS_MIN, (int64_t)sqrt(n));
    tess_array *index = tess_arange(x->session, 0, trials + 1, 1, TESS_CHUNKS(512), TESS_I64);
    tess_array *bins = tsi_array_range(index, 0, 1, TESS_OPEN);
    tess_array *edges =
        edges_at(range, index, tess_expand_dims(bins, TESS_AXIS(1)), tsi_array_number(x, INFINITY));
    tess_array *below = tess_searchsorted(tess_sort(tess_ravel(x), 0, false), edges, false);
    tess_array *squares = tess_sum(tess_square(times(tess_diff(below, 1, 1), 1 / n)), TESS_AXIS(1));
    return plus(tess_argmin(tess_multiply(plus(times(squares, -(n + 1)), 2), bins), ALL), 1);
}

// `x` has `n` > 0 elements of float64. The width may be 0 or NaN.
static tess_array *
width_by(tess_bin_rule rule, tess_array *x, double n, struct range range)
{
    tess_array *spread = tess_subtract(tess_max(x, ALL), tess_min(x, ALL));
    switch (rule) {
    case TESS_BINS_FD: {
        tess_array *shares = tess_linspace(x->session, 0.25, 0.75, 2, TESS_CHUNKS_NONE, TESS_F64);
        return times(tess_ptp(tess_quantile(x, shares, ALL, TESS_QUANTILE_LINEAR), ALL),
                     2 * pow(n, -1.0 / 3));
    }
    case TESS_BINS_DOANE: {
        const double usual = sqrt(6 * (n - 2) / ((n + 1) * (n + 3)));
        tess_array *skew = times(tess_abs(tess_skew(x, ALL, NULL, true)), 1 / usual);
        return tess_divide(spread, plus(tess_log2(plus(skew, 1)), 1 + log2(n)));
    }
    case TESS_BINS_SCOTT:
        return times(tess_std(x, ALL, 0), pow(24 * sqrt(M_PI) / n, 1.0 / 3));
    case TESS_BINS_STONE:
        return tess_divide(spread, count_by_stone(x, n, range));
    case TESS_BINS_RICE:
        return tess_divide(spread, tsi_array_number(x, 2 * pow(n, 1.0 / 3)));
    case TESS_BINS_STURGES:
        return tess_divide(spread, tsi_array_number(x, log2(n) + 1));
    case TESS_BINS_SQRT:
        return tess_divide(spread, tsi_array_number(x, sqrt(n)));
    default:
        return tess_minimum(width_by(TESS_BINS_STURGES, x, n, range),
                            tess_maximum(width_by(TESS_BINS_FD, x, n, range),
                                         times(width_by(TESS_BINS_SQRT, x, n, range), 0.5)));
    }
}

static tess_array *
count_bins(tess_array *x, tess_bin_rule rule, struct range given)
{
    if ((unsigned)rule > TESS_BINS_SQRT) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "%d is not a valid rule", (int)rule);
    }
    const struct range range = find_range(x, given, TESS_F64);
    tess_array *within = range.low->status == TESS_OK ? tess_cast(x, TESS_F64) : range.low;
    if (given.low != NULL || given.high != NULL) {
        tess_array *all = tess_ravel(within);
        // A selection is counted by the first call that needs its size.
        within = tess_ravel(tess_compress(
            all,
            tess_logical_and(tess_less_equal(range.low, all), tess_less_equal(all, range.high)),
            0));
    }
    if (within->status != TESS_OK) {
        return within;
    }
    const double n = (double)tess_array_count(within);
    tess_array *zero = tsi_array_number(x, 0);
    tess_array *one = tsi_array_number(x, 1);
    tess_array *width = n > 0 ? width_by(rule, within, n, range) : zero;
    tess_array *step =
        tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT ? width : tess_maximum(width, one);
    tess_array *count = tess_ceil(tess_divide(tess_subtract(range.high, range.low), step));
    return tess_cast(tess_where(tess_greater(width, zero), count, one), TESS_I64);
}

TSI_BUILD(histogram_bin_count, tess_array *x, tess_bin_rule rule, tess_array *low, tess_array *high)
{
    return count_bins(x, rule, (struct range){low, high});
}
