// SPDX-License-Identifier: Apache-2.0
//
// Convolutions, gradients and interpolation.
//
// Convolutions are direct sums over all axes, in the dtype in which both operands meet; their bits
// depend neither on chunks nor on the processor. They fail with TESS_ESHAPE unless both have as
// many axes and the weights have elements, with TESS_EINVAL for a number that is no mode.

#ifndef TESSERA_FILTER_H
#define TESSERA_FILTER_H

#include "tessera/array.h"
#include "tessera/pad.h"

// The elements that a convolution of n with m <= n has along an axis.
typedef enum tess_convolve_mode {
    TESS_CONVOLVE_FULL,  // n + m − 1: wherever the two meet
    TESS_CONVOLVE_SAME,  // the n in the middle
    TESS_CONVOLVE_VALID, // n − m + 1: where one covers the other
} tess_convolve_mode;

TESS_BEGIN

// Σ x[i − k]·y[k] and Σ x[i + k]·conj(y[k]), with zeros around the one that has more elements.
TESS_API tess_array *tess_convolve(tess_array *x, tess_array *y, tess_convolve_mode mode);
TESS_API tess_array *tess_correlate(tess_array *x, tess_array *y, tess_convolve_mode mode);

// Σ x[i + k − m/2]·weights[k] in the shape and the chunks of `x`, where the weights have m elements
// on an axis. Around `x` stands what tess_pad() puts there, or tess_pad_values() if `value` is not
// NULL.
TESS_API tess_array *tess_filter(tess_array *x, tess_array *weights, tess_pad_mode mode,
                                 tess_array *value);

// The derivative along `axis` by central differences, and at the ends by one-sided ones of order 1
// or
// 2. `spacing` is NULL for 1, one number, or the coordinate of each element. Integers are taken as
// float64. Fails with TESS_EAXIS, TESS_EINVAL for another order, TESS_ESHAPE if the axis has no
// more elements than that or the coordinates do not fit it.
TESS_API tess_array *tess_gradient(tess_array *x, tess_array *spacing, int axis, int edge_order);

// The function that runs straight between `values` at rising `places`, at each `x`; float64 or
// complex128. Outside it is `left` and `right`, where NULL is the nearest value; or it repeats
// after `period`, and then the places are in any order. Fails with TESS_ESHAPE unless places and
// values are one axis of the same size, not 0; with TESS_EINVAL for a period of 0.
TESS_API tess_array *tess_interp(tess_array *x, tess_array *places, tess_array *values,
                                 tess_array *left, tess_array *right);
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
