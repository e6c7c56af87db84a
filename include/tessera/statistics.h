// SPDX-License-Identifier: Apache-2.0
//
// Masked, grouped, weighted and user-defined reductions, and fits of many series.
//
// Axes, dtypes and errors are as in reduce.h.
//
// The fits, correlations and interpolation along an axis treat each *series* along it separately,
// in float64. An operand is a scalar, a vector that all series share, or an array with all axes, of
// which the others are broadcast. Only the points at which `where` is true are used. These
// functions fail with TESS_EDTYPE for complex numbers. They fail with TESS_ESHAPE if the series are
// empty, differ in length, or are larger than both a chunk and the default chunk size.

#ifndef TESSERA_STATISTICS_H
#define TESSERA_STATISTICS_H

#include <stdbool.h>

#include "tessera/apply.h"
#include "tessera/array.h"

// A statistic to compute. Each behaves like the function of the same name.
typedef enum tess_statistic {
    TESS_STATISTIC_SUM,
    TESS_STATISTIC_PROD,
    TESS_STATISTIC_MIN,
    TESS_STATISTIC_MAX,
    TESS_STATISTIC_ANY,
    TESS_STATISTIC_ALL,
    TESS_STATISTIC_COUNT, // number of elements, as int64
    TESS_STATISTIC_MEAN,
    TESS_STATISTIC_VAR,
    TESS_STATISTIC_STD,
    TESS_STATISTIC_FIRST, // first element; only for grouped reductions
    TESS_STATISTIC_LAST,  // last element; only for grouped reductions
    TESS_STATISTIC_ARGMIN,
    TESS_STATISTIC_ARGMAX,
    TESS_STATISTIC_MEDIAN,
} tess_statistic;

// A reduction defined by three functions (see function.h). Each has one input and one result, both
// with as many axes as the operand. An intermediate *state* has `state_size` elements along the
// first reduced axis and one along the other reduced axes. In `results`, only the dtype is used,
// and it defaults to that of the input.
typedef struct tess_reducer {
    tess_apply chunk;     // reduces a chunk, which may be empty, to a state
    tess_apply combine;   // merges up to 8 states, in chunk order, into one; optional
    tess_apply aggregate; // reduces the remaining states to `result_size` elements
    int64_t state_size;   // 0 means 1
    int64_t result_size;  // 0 means 1; a larger size requires TESS_KEEPDIMS
} tess_reducer;

// The largest number of coefficients in a fit along an axis.
#define TESS_FIT_TERMS_MAX 12

// The numbers that follow the coefficients in the result of a fit.
typedef enum tess_fit_field {
    TESS_FIT_RESIDUAL,     // sum of the squared weighted errors
    TESS_FIT_RANK,         // of the weighted columns, or −1 if they are not finite
    TESS_FIT_POINTS,       // number of points that were used
    TESS_FIT_ZERO_COLUMNS, // number of weighted columns that are 0 at all those points
    TESS_FIT_FIELDS,       // number of fields
} tess_fit_field;

// The alternative hypothesis of a test for correlation.
typedef enum tess_alternative {
    TESS_ALTERNATIVE_TWO_SIDED, // the correlation is not zero
    TESS_ALTERNATIVE_LESS,      // it is negative
    TESS_ALTERNATIVE_GREATER,   // it is positive
} tess_alternative;

// The indices of the results of tess_linregress() along its axis.
typedef enum tess_linregress_field {
    TESS_LINREGRESS_SLOPE,
    TESS_LINREGRESS_INTERCEPT,
    TESS_LINREGRESS_RVALUE, // Pearson's correlation coefficient
    TESS_LINREGRESS_PVALUE, // of a t-test for a slope of zero
    TESS_LINREGRESS_STDERR, // standard error of the slope
    TESS_LINREGRESS_INTERCEPT_STDERR,
    TESS_LINREGRESS_POINTS, // number of points that were used
    TESS_LINREGRESS_X_MEAN,
    TESS_LINREGRESS_Y_MEAN,
    TESS_LINREGRESS_X_STD, // exactly 0 for a constant series
    TESS_LINREGRESS_Y_STD,
    TESS_LINREGRESS_FIELDS, // number of results
} tess_linregress_field;

TESS_BEGIN

// Computes a statistic of the elements at which `where` is true, together with `initial`. `where`
// is broadcast to the shape of `x`, and `initial` has no axes. Either may be NULL. `ddof` applies
// to the variance and the standard deviation. If no element is selected, an index result is −1.
//
// Fails with TESS_EINVAL for a minimum or maximum with `where` but without `initial`, and if
// `initial` is given for TESS_STATISTIC_COUNT or any statistic listed after it.
TESS_API tess_array *tess_reduce_where(tess_array *x, tess_axes axes, tess_statistic statistic,
                                       tess_array *where, tess_array *initial, bool skip_nan,
                                       double ddof);

// Computes a statistic of each group of elements in one pass, however the members are distributed.
// The integer array `labels` has the shape of one or more axes of `x` starting at `axis`. The
// result replaces them with a single axis of size `groups`. Labels outside the range from 0 to
// groups − 1 are ignored. If `groups` is negative, the call immediately computes the largest label
// and uses that plus one.
//
// Index results are flat indices into `labels`, in C order. For an empty group, an index is −1, and
// a statistic that would select an element is NaN or 0. Complex numbers are ordered as in
// tess_sort(), so their extremes need two sorts and their medians three.
TESS_API tess_array *tess_groupby(tess_array *x, tess_array *labels, int axis, int64_t groups,
                                  tess_statistic statistic, bool skip_nan, double ddof);

// Computes a grouped statistic like tess_groupby() along one axis, with one label per index. The
// labels are copied into the plan, and each task keeps partial results only for the groups in its
// chunk. This saves time and memory if each chunk contains few groups. Fails with TESS_EINVAL if
// `groups` is negative.
TESS_API tess_array *tess_groupby_list(tess_array *x, const int64_t *labels, int axis,
                                       int64_t groups, tess_statistic statistic, bool skip_nan,
                                       double ddof);

// Returns for each element a statistic of the members of its group up to and including itself.
// `labels` has the groups of the `count` indices of `axis`, and is copied into the plan. The
// statistic is TESS_STATISTIC_SUM, TESS_STATISTIC_PROD, or TESS_STATISTIC_LAST, which fills forward
// if `skip_nan` is true. Dtypes and chunks are as in tess_cumsum() and tess_fill_forward().
//
// Fails with TESS_EINVAL for another statistic or a negative label, and with TESS_ESHAPE unless
// `count` is the size of the axis.
TESS_API tess_array *tess_groupby_scan(tess_array *x, const int64_t *labels, int64_t count,
                                       int axis, tess_statistic statistic, bool skip_nan);

// Returns the linearly interpolated quantile `q` of each group, with groups as in tess_groupby().
// Fails with TESS_EINVAL unless 0 ≤ q ≤ 1, and with TESS_EDTYPE for complex numbers.
TESS_API tess_array *tess_groupby_quantile(tess_array *x, tess_array *labels, int axis,
                                           int64_t groups, double q, bool skip_nan);

// Applies a user-defined reduction, like Dask's `reduction`. Fails with TESS_EINVAL if there is no
// axis to reduce or the reducer is invalid.
TESS_API tess_array *tess_reduction(tess_array *x, tess_axes axes, const tess_reducer *reducer);

// Applies a reduction like tess_reduction(), with Dask's options. Unless `weights` is NULL, it is
// broadcast to the shape of `x` and passed as the second input of the `chunk` function. Unless
// `count` is 0, each `combine` and `aggregate` task receives one chunk of tess_reduction_group(),
// which has states along all reduced axes.
TESS_API tess_array *tess_reduction_with(tess_array *x, tess_axes axes, const tess_reducer *reducer,
                                         tess_array *weights, const int64_t *split_every,
                                         int count);

// Returns `x` with adjacent chunks merged along `axes`, which forms one level of Dask's reduction
// tree. `split_every` gives the number of chunks to merge along each of the axes in increasing
// order, or a single total for all of them. At least two chunks are merged along each axis. Fails
// with TESS_EINVAL unless `count` is 1 or the number of axes in the set.
TESS_API tess_array *tess_reduction_group(tess_array *x, tess_axes axes, const int64_t *split_every,
                                          int count);

// Returns the weighted mean. `weights` is broadcast to the shape of `x`. NULL gives all elements
// equal weight.
TESS_API tess_array *tess_average(tess_array *x, tess_axes axes, tess_array *weights);

// Returns the central moment: Σ (x − mean)^order divided by count − `ddof`. Reads `x` twice.
// `where` is as in tess_reduce_where(). Fails with TESS_EINVAL if `order` is negative.
TESS_API tess_array *tess_moment(tess_array *x, tess_axes axes, tess_array *where, int order,
                                 double ddof);

// Returns the skewness m₃ / m₂^1.5, where m₂ and m₃ are central moments. If `bias` is false, the
// result is corrected for the sample size, provided that there are more than 2 elements. `where` is
// as in tess_reduce_where().
TESS_API tess_array *tess_skew(tess_array *x, tess_axes axes, tess_array *where, bool bias);

// Returns the excess kurtosis m₄ / m₂² − 3, where m₂ and m₄ are central moments. If `bias` is
// false, the result is corrected for the sample size, provided that there are more than 3 elements.
// `where` is as in tess_reduce_where().
TESS_API tess_array *tess_kurtosis(tess_array *x, tess_axes axes, tess_array *where, bool bias);

// Returns the covariance of each pair of rows of a matrix, in float64 or complex128. Column j is an
// observation that occurred `frequencies[j]` times and has the weight `weights[j]`. Either may be
// NULL. Fails with TESS_ESHAPE for other shapes.
TESS_API tess_array *tess_cov(tess_array *x, double ddof, tess_array *frequencies,
                              tess_array *weights);

// Returns the correlation coefficient of each pair of rows of a matrix. Dtypes and errors are as in
// tess_cov().
TESS_API tess_array *tess_corrcoef(tess_array *x);

// Interpolates like tess_interp() in a separate table for each series. Along `axis`, the result has
// the length of `x`, and `left` and `right` have length 1. `where` selects entries of the tables,
// and NULL selects all. A series without any gives NaN.
TESS_API tess_array *tess_interp_along_axis(tess_array *x, tess_array *places, tess_array *values,
                                            int axis, tess_array *where, tess_array *left,
                                            tess_array *right);

// Fits a linear combination of `count` columns to each series of `y` by least squares. `weights`
// multiplies the errors before they are squared, and may be NULL. If `where` is NULL, the points at
// which any operand is NaN are skipped. Singular values up to `rtol` times the largest are treated
// as zero, and the solution has the least norm. A negative `rtol` selects NumPy's default.
//
// Along `axis`, the result has the coefficients and then the numbers that tess_fit_field lists. The
// coefficients and the residual are NaN for a series without points, or with one that is not
// finite. Fails with TESS_EINVAL unless 1 ≤ count ≤ TESS_FIT_TERMS_MAX and rtol < 1.
TESS_API tess_array *tess_lstsq_along_axis(tess_array *const *columns, int count, tess_array *y,
                                           int axis, tess_array *weights, tess_array *where,
                                           double rtol);

// Fits a polynomial in `x` like tess_lstsq_along_axis(). As in numpy.polyfit, the highest power
// comes first, and the columns are scaled to length 1 before the rank is determined.
TESS_API tess_array *tess_polyfit_along_axis(tess_array *x, tess_array *y, int degree, int axis,
                                             tess_array *weights, tess_array *where, double rtol);

// Fits a straight line to each series, like scipy.stats.linregress. Along `axis`, the result has
// the numbers that tess_linregress_field lists. If `where` is NULL, all points are used. The line
// is NaN if a point is not finite or `x` is constant. As in SciPy, the correlation with a constant
// `y` is NaN if its mean can be summed without a rounding error, and otherwise 0. Fails with
// TESS_EINVAL for an unknown alternative.
TESS_API tess_array *tess_linregress(tess_array *x, tess_array *y, int axis, tess_array *where,
                                     tess_alternative alternative);

// Computes Pearson's correlation coefficient of each pair of series and its p-value, with arguments
// as in tess_linregress(). The results lack `axis`, and are NaN if either series is constant.
// Either output may be NULL.
TESS_API tess_status tess_pearsonr(tess_array *x, tess_array *y, int axis, tess_array *where,
                                   tess_alternative alternative, tess_array **statistic,
                                   tess_array **pvalue);

// Computes Spearman's rank correlation: tess_pearsonr() of the ranks among the selected points.
TESS_API tess_status tess_spearmanrho(tess_array *x, tess_array *y, int axis, tess_array *where,
                                      tess_alternative alternative, tess_array **statistic,
                                      tess_array **pvalue);

TESS_END

#define tess_reduce_where(...)                                                                     \
    TESS_SITED_ARRAY((tess_reduce_where)(TESS_ARGS_7(_, AXES, _, _, _, _, REAL, __VA_ARGS__)))
#define tess_groupby(...)                                                                          \
    TESS_SITED_ARRAY((tess_groupby)(TESS_ARGS_7(_, _, AXIS, _, _, _, REAL, __VA_ARGS__)))
#define tess_groupby_list(...)                                                                     \
    TESS_SITED_ARRAY((tess_groupby_list)(TESS_ARGS_7(_, _, AXIS, _, _, _, REAL, __VA_ARGS__)))
#define tess_groupby_scan(...)                                                                     \
    TESS_SITED_ARRAY((tess_groupby_scan)(TESS_ARGS_6(_, _, _, AXIS, _, _, __VA_ARGS__)))
#define tess_groupby_quantile(...)                                                                 \
    TESS_SITED_ARRAY((tess_groupby_quantile)(TESS_ARGS_6(_, _, AXIS, _, REAL, _, __VA_ARGS__)))
#define tess_reduction_with(...)                                                                   \
    TESS_SITED_ARRAY((tess_reduction_with)(TESS_ARGS_6(_, AXES, _, _, _, _, __VA_ARGS__)))
#define tess_reduction_group(...)                                                                  \
    TESS_SITED_ARRAY((tess_reduction_group)(TESS_ARGS_4(_, AXES, _, _, __VA_ARGS__)))
#define tess_reduction(...) TESS_SITED_ARRAY((tess_reduction)(TESS_ARGS_3(_, AXES, _, __VA_ARGS__)))
#define tess_average(...) TESS_SITED_ARRAY((tess_average)(TESS_ARGS_3(_, AXES, _, __VA_ARGS__)))
#define tess_moment(...)                                                                           \
    TESS_SITED_ARRAY((tess_moment)(TESS_ARGS_5(_, AXES, _, _, REAL, __VA_ARGS__)))
#define tess_skew(...) TESS_SITED_ARRAY((tess_skew)(TESS_ARGS_4(_, AXES, _, _, __VA_ARGS__)))
#define tess_kurtosis(...)                                                                         \
    TESS_SITED_ARRAY((tess_kurtosis)(TESS_ARGS_4(_, AXES, _, _, __VA_ARGS__)))
#define tess_cov(...) TESS_SITED_ARRAY((tess_cov)(TESS_ARGS_4(_, REAL, _, _, __VA_ARGS__)))
#define tess_corrcoef(...) TESS_SITED_ARRAY((tess_corrcoef)(__VA_ARGS__))
#define tess_interp_along_axis(...)                                                                \
    TESS_SITED_ARRAY((tess_interp_along_axis)(TESS_ARGS_7(_, _, _, AXIS, _, _, _, __VA_ARGS__)))
#define tess_lstsq_along_axis(...)                                                                 \
    TESS_SITED_ARRAY((tess_lstsq_along_axis)(TESS_ARGS_7(_, _, _, AXIS, _, _, REAL, __VA_ARGS__)))
#define tess_polyfit_along_axis(...)                                                               \
    TESS_SITED_ARRAY((tess_polyfit_along_axis)(TESS_ARGS_7(_, _, _, AXIS, _, _, REAL, __VA_ARGS__)))
#define tess_linregress(...)                                                                       \
    TESS_SITED_ARRAY((tess_linregress)(TESS_ARGS_5(_, _, AXIS, _, _, __VA_ARGS__)))
#define tess_pearsonr(...)                                                                         \
    TESS_SITED_STATUS((tess_pearsonr)(TESS_ARGS_7(_, _, AXIS, _, _, _, _, __VA_ARGS__)))
#define tess_spearmanrho(...)                                                                      \
    TESS_SITED_STATUS((tess_spearmanrho)(TESS_ARGS_7(_, _, AXIS, _, _, _, _, __VA_ARGS__)))

#endif
