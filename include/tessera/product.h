// SPDX-License-Identifier: Apache-2.0
//
// Tensor products and contractions, named as in NumPy.
//
// Results have the promoted dtype of the operands. Integers wrap around, and bool uses AND and OR.
// Floating-point results are reproducible under the same conditions as those of tess_matmul(). The
// chunks of final and intermediate results are split until they are no larger than the operands'
// chunks or 16 MiB.
//
// All functions fail with TESS_ESHAPE if contracted axes differ in size or more than 16 axes would
// be needed, and with TESS_EAXIS for an axis that is out of range or repeated.

#ifndef TESSERA_PRODUCT_H
#define TESSERA_PRODUCT_H

#include "tessera/array.h"
#include "tessera/shape.h"

TESS_BEGIN

// Evaluates an Einstein summation of up to 64 operands. For example, `ij,jk->ik` is a matrix
// product, and `...ii->...i` extracts diagonals. Axes of size 1 are broadcast. Each step contracts
// the pair of operands whose result has the fewest elements. Fails with TESS_EINVAL if the
// subscripts do not match the operands.
TESS_API tess_array *tess_einsum(const char *subscripts, tess_array *const *operands, int count);

// Evaluates an Einstein summation like tess_einsum(), in a given contraction order. `path` has
// `path_count` entries, two per step, which are positions in the current list of operands. Each
// step removes those two operands and appends their product to the list. Any remaining steps are
// chosen as in tess_einsum().
TESS_API tess_array *tess_einsum_ordered(const char *subscripts, tess_array *const *operands,
                                         int count, const int *path, int path_count);

// Contracts the axes `x_axes` of `x` with the axes `y_axes` of `y`. The result has the remaining
// axes of `x`, followed by those of `y`.
TESS_API tess_array *tess_tensordot(tess_array *x, tess_array *y, tess_order x_axes,
                                    tess_order y_axes);

// Contracts the last axis of `x` with the second-to-last axis of `y`, or with its only axis. If an
// operand has no axes, returns the element-wise product.
TESS_API tess_array *tess_dot(tess_array *x, tess_array *y);

// Contracts the last axis of `x` with the last axis of `y`. If an operand has no axes, returns the
// element-wise product.
TESS_API tess_array *tess_inner(tess_array *x, tess_array *y);

// Returns Σ conj(x)·y over all elements, paired in C order.
TESS_API tess_array *tess_vdot(tess_array *x, tess_array *y);

// Returns Σ conj(x)·y along `axis` of each operand. The other axes are broadcast.
TESS_API tess_array *tess_vecdot(tess_array *x, tess_array *y, int axis);

// Returns the outer product: the matrix of each element of `x` times each element of `y`.
TESS_API tess_array *tess_outer(tess_array *x, tess_array *y);

// Returns the Kronecker product, in which each element of `x` is replaced by that element times
// `y`.
TESS_API tess_array *tess_kron(tess_array *x, tess_array *y);

// Returns the cross product of three-element vectors along `axis`. The other axes are broadcast.
TESS_API tess_array *tess_cross(tess_array *x, tess_array *y, int axis);

// Returns the sum of the diagonal that tess_diagonal() selects, computed as by tess_sum().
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
