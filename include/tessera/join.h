// SPDX-License-Identifier: Apache-2.0
//
// Arrays put together, and the same elements in another shape or order. Negative axes count from
// the last. All fail with TESS_EAXIS for an axis that is not there, with TESS_ESHAPE for a result
// of more than 16 axes, and with TESS_EOVERFLOW for one that is too large.

#ifndef TESSERA_JOIN_H
#define TESSERA_JOIN_H

#include "tessera/array.h"

TESS_BEGIN

// `count` arrays one behind the other along `axis`, in the dtype in which they meet. Their chunks
// are handed on without a copy where they are cut as the largest array is on the other axes. Fails
// with TESS_ESHAPE if those differ in size, with TESS_EINVAL if there is no array.
TESS_API tess_array *tess_concatenate(tess_array *const *arrays, int64_t count, int axis);

// Arrays of one shape along a new axis, which is `axis` of the result. Fails as tess_concatenate().
TESS_API tess_array *tess_stack(tess_array *const *arrays, int64_t count, int axis);

// An array of blocks, which lie in C order in a grid of the shape `layout` over the last axes: with
// TESS_SHAPE(2, 2) it is NumPy's block([[a, b], [c, d]]). Fails as tess_concatenate().
TESS_API tess_array *tess_block(tess_array *const *arrays, tess_shape layout);

// The elements of `x` in C order in another shape, of which one size may be −1 for what is left; or
// in one axis. Chunks that are spans of elements in both shapes are handed on without a copy,
// others are cut anew at about their size. Fails with TESS_ESHAPE if the numbers of elements
// differ.
TESS_API tess_array *tess_reshape(tess_array *x, tess_shape shape);
TESS_API tess_array *tess_ravel(tess_array *x);

// The elements of `x` chunk by chunk as those of an array of `shape` that is cut by `chunks`, as
// Dask's reshape_blockwise: nothing moves. Fails with TESS_ECHUNKS unless the chunks of both, in C
// order, have the same numbers of elements.
TESS_API tess_array *tess_reshape_chunks(tess_array *x, tess_shape shape, tess_chunks chunks);

// `x` shifted along `axis`; what leaves at one end comes in at the other.
TESS_API tess_array *tess_roll(tess_array *x, int64_t shift, int axis);

// Each element `times` times along `axis`: a a b b. Fails with TESS_EINVAL for a negative number.
TESS_API tess_array *tess_repeat(tess_array *x, int64_t times, int axis);

// All of `x` so many times along each axis, matched from the last: a b a b. Fails with TESS_EINVAL
// for a negative number.
TESS_API tess_array *tess_tile(tess_array *x, tess_shape times);

// The elements whose index on `other` is `offset` more than that on `axis`, along a last axis that
// replaces the two. Only chunks on the diagonal are computed.
TESS_API tess_array *tess_diagonal(tess_array *x, int64_t offset, int axis, int other);

// Of a matrix its diagonal `offset`; of one axis the square matrix of zeros that has it there.
// Fails with TESS_ESHAPE for other arrays.
TESS_API tess_array *tess_diag(tess_array *x, int64_t offset);

TESS_END

#define tess_concatenate(...)                                                                      \
    TESS_SITED_ARRAY((tess_concatenate)(TESS_ARGS_AXIS_LAST(3, __VA_ARGS__)))
#define tess_stack(...) TESS_SITED_ARRAY((tess_stack)(TESS_ARGS_AXIS_LAST(3, __VA_ARGS__)))
#define tess_block(...) TESS_SITED_ARRAY((tess_block)(__VA_ARGS__))
#define tess_reshape(...) TESS_SITED_ARRAY((tess_reshape)(__VA_ARGS__))
#define tess_ravel(...) TESS_SITED_ARRAY((tess_ravel)(__VA_ARGS__))
#define tess_reshape_chunks(...) TESS_SITED_ARRAY((tess_reshape_chunks)(__VA_ARGS__))
#define tess_roll(...) TESS_SITED_ARRAY((tess_roll)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_repeat(...) TESS_SITED_ARRAY((tess_repeat)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_tile(...) TESS_SITED_ARRAY((tess_tile)(__VA_ARGS__))
#define tess_diagonal(...)                                                                         \
    TESS_SITED_ARRAY((tess_diagonal)(TESS_ARGS_4(_, _, AXIS, AXIS, __VA_ARGS__)))
#define tess_diag(...) TESS_SITED_ARRAY((tess_diag)(__VA_ARGS__))

#endif
