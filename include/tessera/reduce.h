// SPDX-License-Identifier: Apache-2.0
//
// Reductions over a set of axes.
//
// `axes` is a set such as `TESS_AXIS(0) | TESS_AXIS(-1)`, or TESS_AXES_ALL. The reduced axes are
// removed, or kept with size 1 if the set includes TESS_KEEPDIMS. The empty set reduces each
// element by itself. A plain number is not a set of axes, and the compiler warns about it:
// `tess_sum(x, 1)` reduces axis 0, and `tess_sum(x, 0)` reduces no axis.
//
// The order of operations depends only on the chunking. Elements within a chunk are combined by
// index, in sections if the chunk is large, and chunks are combined in order by a tree with a
// fan-in of 16. Results are therefore bitwise identical for any number of workers.
//
// Complex arrays support sums, products, means, variances, tess_any() and tess_all(). Their
// variance is real, because it uses distances in the complex plane. Reductions that need an
// ordering fail with TESS_EDTYPE.
//
// All functions fail with TESS_EAXIS for an axis that `x` does not have, and with TESS_EINVAL for a
// TESS_AXIS() beyond the limit of 16 axes.

#ifndef TESSERA_REDUCE_H
#define TESSERA_REDUCE_H

#include "tessera/array.h"

TESS_BEGIN

// Returns the sum, which is 0 for an empty input. bool and signed integers are accumulated in int64
// and unsigned integers in uint64, and both wrap around. float32 and float64 are accumulated in
// float64 and rounded once.
TESS_API tess_array *tess_sum(tess_array *x, tess_axes axes);

// Returns the product, which is 1 for an empty input. Dtypes are handled as in tess_sum().
TESS_API tess_array *tess_prod(tess_array *x, tess_axes axes);

// Returns the arithmetic mean, accumulated in float64. The result is float32 for float32, and
// float64 for float64, integers and bool. The mean of an empty input is NaN.
TESS_API tess_array *tess_mean(tess_array *x, tess_axes axes);

// Returns the variance: the sum of squared deviations from the mean, divided by count − `ddof`, in
// the dtype of tess_mean(). It is computed by merging central moments (Chan, Golub and LeVeque,
// 1979), not from a sum of squares. The result is NaN for an empty input. If the count is at most
// `ddof`, the divisor is zero, which gives NaN or infinity.
TESS_API tess_array *tess_var(tess_array *x, tess_axes axes, double ddof);

// Returns the standard deviation: the square root of tess_var().
TESS_API tess_array *tess_std(tess_array *x, tess_axes axes, double ddof);

// Returns the smallest element, in the dtype of `x`, or NaN if any element is NaN. −0 and +0
// compare equal, and the one with the lower index is returned. Fails with TESS_ESHAPE if a reduced
// axis is empty.
TESS_API tess_array *tess_min(tess_array *x, tess_axes axes);

// Returns the largest element, with the same rules as tess_min().
TESS_API tess_array *tess_max(tess_array *x, tess_axes axes);

// Returns true if any element is nonzero. NaN counts as nonzero. An empty input gives false.
TESS_API tess_array *tess_any(tess_array *x, tess_axes axes);

// Returns true if all elements are nonzero. NaN counts as nonzero. An empty input gives true.
TESS_API tess_array *tess_all(tess_array *x, tess_axes axes);

// Returns the index of the smallest element, as int64. With several reduced axes, it is the flat
// index over those axes in C order. Ties go to the lowest index, and the first NaN takes precedence
// over all numbers. Fails with TESS_ESHAPE if a reduced axis is empty.
TESS_API tess_array *tess_argmin(tess_array *x, tess_axes axes);

// Returns the index of the largest element, with the same rules as tess_argmin().
TESS_API tess_array *tess_argmax(tess_array *x, tess_axes axes);

TESS_END

#define tess_sum(...) TESS_SITED_ARRAY((tess_sum)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_prod(...) TESS_SITED_ARRAY((tess_prod)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_mean(...) TESS_SITED_ARRAY((tess_mean)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_var(...) TESS_SITED_ARRAY((tess_var)(TESS_ARGS_3(_, AXES, REAL, __VA_ARGS__)))
#define tess_std(...) TESS_SITED_ARRAY((tess_std)(TESS_ARGS_3(_, AXES, REAL, __VA_ARGS__)))
#define tess_min(...) TESS_SITED_ARRAY((tess_min)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_max(...) TESS_SITED_ARRAY((tess_max)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_any(...) TESS_SITED_ARRAY((tess_any)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_all(...) TESS_SITED_ARRAY((tess_all)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_argmin(...) TESS_SITED_ARRAY((tess_argmin)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_argmax(...) TESS_SITED_ARRAY((tess_argmax)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))

#include "tessera/reduce_nan.h"

#endif
