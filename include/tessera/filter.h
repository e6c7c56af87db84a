// SPDX-License-Identifier: Apache-2.0
//
// Convolutions, recursive filters, gradients and interpolation.
//
// Convolutions are computed as direct sums over all axes, in the promoted dtype of the operands.
// The results are bitwise identical for every chunking and processor. They fail with TESS_ESHAPE if
// the operands have different numbers of axes or the weights are empty, and with TESS_EINVAL for an
// invalid mode.

#ifndef TESSERA_FILTER_H
#define TESSERA_FILTER_H

#include "tessera/array.h"
#include "tessera/pad.h"

// The size of a convolution along an axis on which the operands have n and m ≤ n elements.
typedef enum tess_convolve_mode {
    TESS_CONVOLVE_FULL,  // n + m − 1: wherever the operands overlap
    TESS_CONVOLVE_SAME,  // the central n elements
    TESS_CONVOLVE_VALID, // n − m + 1: where one operand covers the other
} tess_convolve_mode;

// How the coefficients of a filter of order m are listed. The numerator of its transfer function is
// b, and the denominator is a.
typedef enum tess_filter_form {
    TESS_FILTER_FIR,      // b[0] … b[m], without feedback
    TESS_FILTER_IIR,      // b[0] … b[m], then a[0] … a[m], where m ≥ 1 and a[0] is not 0
    TESS_FILTER_SECTIONS, // b[0] b[1] b[2] 1 a[1] a[2] for each of m/2 second-order sections
} tess_filter_form;

TESS_BEGIN

// Returns the convolution Σ x[i − k]·y[k]. The larger operand is padded with zeros.
TESS_API tess_array *tess_convolve(tess_array *x, tess_array *y, tess_convolve_mode mode);

// Returns the cross-correlation Σ x[i + k]·conj(y[k]). The larger operand is padded with zeros.
TESS_API tess_array *tess_correlate(tess_array *x, tess_array *y, tess_convolve_mode mode);

// Returns Σ x[i + k − m/2]·weights[k], where m is the size of `weights` along each axis. The result
// has the shape and chunks of `x`. Beyond its edges, `x` is extended as by tess_pad(), or as by
// tess_pad_values() if `value` is not NULL.
TESS_API tess_array *tess_filter(tess_array *x, tess_array *weights, tess_pad_mode mode,
                                 tess_array *value);

// Filters `x` along `axis`, like SciPy's lfilter() and sosfilt(). The result is computed in
// `dtype`, a real or complex dtype of single or double precision; TESS_NONE selects double
// precision. It is bitwise identical for every chunking and processor, and may have other chunks
// than `x`.
//
// If `state` is NULL, the filter starts at rest. Otherwise `state` holds the m delays of the
// transposed direct form II along `axis`, and is broadcast along the other axes. The result then
// has m more elements along `axis`: the final state, with which another call can continue.
//
// Fails with TESS_EINVAL if the coefficients do not have the given form, TESS_ESHAPE if `state`
// does not fit, and TESS_EDTYPE if `dtype` cannot hold the result.
TESS_API tess_array *tess_lfilter(tess_array *x, tess_filter_form form, const double *coefficients,
                                  int count, int axis, tess_array *state, tess_dtype dtype);

// Applies tess_lfilter() forward and then backward, like SciPy's filtfilt() and sosfiltfilt(). Both
// ends are first extended by `padding` elements, as by tess_pad(). A `padding` of −1 selects
// SciPy's default, whose mode is TESS_PAD_REFLECT_ODD. The result has the shape of `x`.
//
// Each pass starts in the steady state for its first sample. If `steady_count` is not 0, `steady`
// gives that state for a sample of 1; this requires a filter with feedback.
//
// Also fails with TESS_ESHAPE unless the axis is longer than `padding`, and with TESS_EINVAL if the
// filter has no steady state or `steady_count` is neither 0 nor its order.
TESS_API tess_array *tess_filtfilt(tess_array *x, tess_filter_form form, const double *coefficients,
                                   int count, int axis, tess_pad_mode mode, int64_t padding,
                                   const double *steady, int steady_count, tess_dtype dtype);

// Estimates the derivative along `axis` by central differences. The ends use one-sided differences
// of order `edge_order`. `spacing` is a scalar, the coordinate of each element, or NULL for a
// spacing of 1. Integers are converted to float64.
//
// Fails with TESS_EAXIS for an axis out of range, and with TESS_EINVAL unless `edge_order` is 1
// or 2. Fails with TESS_ESHAPE if the axis has at most `edge_order` elements or the coordinates do
// not match it.
TESS_API tess_array *tess_gradient(tess_array *x, tess_array *spacing, int axis, int edge_order);

// Interpolates linearly at the points `x`, given `values` at the increasing coordinates `places`.
// The result is float64 or complex128. Below and above the range of `places`, it is `left` and
// `right`; NULL selects the nearest value. Fails with TESS_ESHAPE unless `places` and `values` are
// non-empty vectors of the same size.
TESS_API tess_array *tess_interp(tess_array *x, tess_array *places, tess_array *values,
                                 tess_array *left, tess_array *right);

// Interpolates like tess_interp() for a function that repeats with the given `period`. `places` may
// be in any order. Also fails with TESS_EINVAL if `period` is 0.
TESS_API tess_array *tess_interp_periodic(tess_array *x, tess_array *places, tess_array *values,
                                          double period);

TESS_END

#define tess_convolve(...) TESS_SITED_ARRAY((tess_convolve)(__VA_ARGS__))
#define tess_correlate(...) TESS_SITED_ARRAY((tess_correlate)(__VA_ARGS__))
#define tess_filter(...) TESS_SITED_ARRAY((tess_filter)(__VA_ARGS__))
#define tess_lfilter(...)                                                                          \
    TESS_SITED_ARRAY((tess_lfilter)(TESS_ARGS_7(_, _, _, _, AXIS, _, _, __VA_ARGS__)))
#define tess_filtfilt(x, form, ...)                                                                \
    TESS_SITED_ARRAY((tess_filtfilt)(x, form, TESS_ARGS_8(_, _, AXIS, _, _, _, _, _, __VA_ARGS__)))
#define tess_gradient(...)                                                                         \
    TESS_SITED_ARRAY((tess_gradient)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_interp(...) TESS_SITED_ARRAY((tess_interp)(__VA_ARGS__))
#define tess_interp_periodic(...)                                                                  \
    TESS_SITED_ARRAY((tess_interp_periodic)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))

#endif
