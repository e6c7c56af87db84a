// SPDX-License-Identifier: Apache-2.0
//
// Sums of products, under NumPy's names, in the dtype in which the operands meet. Integers wrap
// around, bool has "and" and "or"; bits of floats are as those of tess_matmul().
//
// Chunks of results, and of what lies between, are cut until they have no more than those of the
// operands, or 16 MiB. All fail with TESS_ESHAPE where sizes that are summed over differ, or there
// would be more than 16 axes; with TESS_EAXIS for an axis that is not there or is named twice.

#ifndef TESSERA_PRODUCT_H
#define TESSERA_PRODUCT_H

#include "tessera/array.h"
#include "tessera/shape.h"

TESS_BEGIN

// By Einstein's convention: "ij,jk->ik" is the product of two matrices, "...ii->...i" are
// diagonals. Axes of one element are repeated. Of up to 64 operands those two are multiplied next
// whose product leaves the fewest elements. Fails with TESS_EINVAL for subscripts that do not fit
// the operands.
TESS_API tess_array *tess_einsum(const char *subscripts, tess_array *const *operands, int count);

// The same in the caller's order. `path` has `path_count` numbers, two for each step: the places of
// two operands in the list, which leave it, while their product joins it at the end. Steps beyond
// the path are chosen as above.
TESS_API tess_array *tess_einsum_ordered(const char *subscripts, tess_array *const *operands,
                                         int count, const int *path, int path_count);

// The sum over some axes of `x` and as many of `y`. The others stay, those of `x` first.
TESS_API tess_array *tess_tensordot(tess_array *x, tess_array *y, tess_order x_axes,
                                    tess_order y_axes);

// The sum over the last axis of `x`, and of `y` the last but one or only one (dot) or the last
// (inner). An operand without axes just multiplies.
TESS_API tess_array *tess_dot(tess_array *x, tess_array *y);
TESS_API tess_array *tess_inner(tess_array *x, tess_array *y);

// Σ conj(x)·y over all elements in C order, and along `axis` of each while the others are
// broadcast.
TESS_API tess_array *tess_vdot(tess_array *x, tess_array *y);
TESS_API tess_array *tess_vecdot(tess_array *x, tess_array *y, int axis);

// Each element of `x` times each of `y`: as a matrix, and as `x` with a multiple of `y` in the
// place of each element (Kronecker's product).
TESS_API tess_array *tess_outer(tess_array *x, tess_array *y);
TESS_API tess_array *tess_kron(tess_array *x, tess_array *y);

// The cross product of vectors of three elements along `axis`; the other axes are broadcast.
TESS_API tess_array *tess_cross(tess_array *x, tess_array *y, int axis);

// tess_sum() of tess_diagonal().
TESS_API tess_array *tess_trace(tess_array *x, int64_t offset, int axis, int other);

TESS_END

#define tess_einsum(...) TESS_SITED_ARRAY((tess_einsum)(__VA_ARGS__))
#define tess_einsum_ordered(...) TESS_SITED_ARRAY((tess_einsum_ordered)(__VA_ARGS__))
#define tess_tensordot(...) TESS_SITED_ARRAY((tess_tensordot)(__VA_ARGS__))
#define tess_dot(...) TESS_SITED_ARRAY((tess_dot)(__VA_ARGS__))
#define tess_inner(...) TESS_SITED_ARRAY((tess_inner)(__VA_ARGS__))
#define tess_vdot(...) TESS_SITED_ARRAY((tess_vdot)(__VA_ARGS__))
#define tess_vecdot(...) TESS_SITED_ARRAY((tess_vecdot)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_outer(...) TESS_SITED_ARRAY((tess_outer)(__VA_ARGS__))
#define tess_kron(...) TESS_SITED_ARRAY((tess_kron)(__VA_ARGS__))
#define tess_cross(...) TESS_SITED_ARRAY((tess_cross)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_trace(...) TESS_SITED_ARRAY((tess_trace)(TESS_ARGS_4(_, _, AXIS, AXIS, __VA_ARGS__)))

#endif
