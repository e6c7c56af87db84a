// SPDX-License-Identifier: Apache-2.0
//
// Joining, reshaping and rearranging arrays.
//
// Negative axes count from the last. All functions fail with TESS_EAXIS for an axis out of range,
// TESS_ESHAPE if the result would have more than 16 axes, and TESS_EOVERFLOW if it would be too
// large.

#ifndef TESSERA_JOIN_H
#define TESSERA_JOIN_H

#include "tessera/array.h"

TESS_BEGIN

// Concatenates `count` arrays along `axis`, in their promoted dtype. The chunks of an array are
// reused without copying if they match those of the largest array on the other axes. Fails with
// TESS_ESHAPE if the other axes differ in size, and with TESS_EINVAL if there are no arrays.
TESS_API tess_array *tess_concatenate(tess_array *const *arrays, int64_t count, int axis);

// Stacks arrays of the same shape along a new axis, which becomes `axis` of the result. Fails as
// tess_concatenate() does.
TESS_API tess_array *tess_stack(tess_array *const *arrays, int64_t count, int axis);

// Assembles an array from blocks. `arrays` lists the blocks in C order, and `layout` is the shape
// of their grid over the last axes. With TESS_SHAPE(2, 2), this is NumPy's
// `block([[a, b], [c, d]])`. Fails as tess_concatenate() does.
TESS_API tess_array *tess_block(tess_array *const *arrays, tess_shape layout);

// Returns the elements of `x` in C order with a new shape. One size may be −1, in which case it is
// inferred. Chunks that are contiguous ranges of elements in both shapes are reused without
// copying, and others are rechunked to about the same size. Fails with TESS_ESHAPE if the number of
// elements differs.
TESS_API tess_array *tess_reshape(tess_array *x, tess_shape shape);

// Returns `x` flattened to one axis in C order. See tess_reshape().
TESS_API tess_array *tess_ravel(tess_array *x);

// Reshapes each chunk of `x` separately into the corresponding chunk of an array with the given
// `shape` and `chunks`, like Dask's reshape_blockwise. No data is moved. Fails with TESS_ECHUNKS
// unless corresponding chunks, in C order, have the same number of elements.
TESS_API tess_array *tess_reshape_chunks(tess_array *x, tess_shape shape, tess_chunks chunks);

// Shifts `x` cyclically by `shift` elements along `axis`.
TESS_API tess_array *tess_roll(tess_array *x, int64_t shift, int axis);

// Repeats each element `times` times along `axis`, so that a b becomes a a b b. Fails with
// TESS_EINVAL if `times` is negative.
TESS_API tess_array *tess_repeat(tess_array *x, int64_t times, int axis);

// Repeats the whole array along each axis, so that a b becomes a b a b. `times` is aligned with the
// last axes. Fails with TESS_EINVAL for a negative count.
TESS_API tess_array *tess_tile(tess_array *x, tess_shape times);

// Returns the elements whose index along `other` is their index along `axis` plus `offset`. The two
// axes are replaced by a new last axis. Only the chunks on the diagonal are computed.
TESS_API tess_array *tess_diagonal(tess_array *x, int64_t offset, int axis, int other);

// Returns diagonal `offset` of a matrix. Given a vector, returns a square matrix with the vector on
// that diagonal and zeros elsewhere. Fails with TESS_ESHAPE for any other number of axes.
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
