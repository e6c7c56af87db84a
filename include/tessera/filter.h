// SPDX-License-Identifier: Apache-2.0
//
// Convolutions, gradients and interpolation.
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
#define tess_gradient(...)                                                                         \
    TESS_SITED_ARRAY((tess_gradient)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_interp(...) TESS_SITED_ARRAY((tess_interp)(__VA_ARGS__))
#define tess_interp_periodic(...)                                                                  \
    TESS_SITED_ARRAY((tess_interp_periodic)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))

#endif
