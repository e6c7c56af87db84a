// SPDX-License-Identifier: Apache-2.0
//
// Moving, reversing, adding and removing axes.
//
// These functions do not copy data: operations on the result read directly from the operand.
// Negative axes count from the last. All functions fail with TESS_EAXIS for an axis that is out of
// range or repeated.

#ifndef TESSERA_MOVE_H
#define TESSERA_MOVE_H

#include "tessera/axes.h"
#include "tessera/shape.h"

TESS_BEGIN

// Moves axis `source[i]` of `x` to position `places[i]`. The other axes keep their order. For
// example, `tess_moveaxis(x, TESS_ORDER(0), TESS_ORDER(-1))` moves the first axis to the end.
TESS_API tess_array *tess_moveaxis(tess_array *x, tess_order source, tess_order places);

// Returns `x` with two axes exchanged.
TESS_API tess_array *tess_swapaxes(tess_array *x, int axis, int other);

// Reverses the order of the elements along each axis in `axes`.
TESS_API tess_array *tess_flip(tess_array *x, tess_axes axes);

// Reverses the order of the elements along the first axis (up and down).
TESS_API tess_array *tess_flipud(tess_array *x);

// Reverses the order of the elements along the second axis (left and right).
TESS_API tess_array *tess_fliplr(tess_array *x);

// Rotates `x` by `times` × 90 degrees in the plane of two axes, from `axis` towards `other`. A
// negative count rotates in the opposite direction.
TESS_API tess_array *tess_rot90(tess_array *x, int64_t times, int axis, int other);

// Removes the given axes of size 1, or all axes of size 1 if `axes` is TESS_AXES_ALL. Fails with
// TESS_ESHAPE if a given axis has a different size.
TESS_API tess_array *tess_squeeze(tess_array *x, tess_axes axes);

// Inserts axes of size 1. `axes` gives their positions in the result. Fails with TESS_ESHAPE if the
// result would have more than 16 axes.
TESS_API tess_array *tess_expand_dims(tess_array *x, tess_axes axes);

// Returns `x` with at least one axis.
TESS_API tess_array *tess_atleast_1d(tess_array *x);

// Returns `x` with at least two axes, adding leading axes of size 1 as needed.
TESS_API tess_array *tess_atleast_2d(tess_array *x);

// Returns `x` with at least three axes. It is first extended as by tess_atleast_2d(), and a third
// axis of size 1 is then appended if needed.
TESS_API tess_array *tess_atleast_3d(tess_array *x);

TESS_END

#define tess_moveaxis(...) TESS_SITED_ARRAY((tess_moveaxis)(__VA_ARGS__))
#define tess_swapaxes(...)                                                                         \
    TESS_SITED_ARRAY((tess_swapaxes)(TESS_ARGS_3(_, AXIS, AXIS, __VA_ARGS__)))
#define tess_flip(...) TESS_SITED_ARRAY((tess_flip)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_flipud(...) TESS_SITED_ARRAY((tess_flipud)(__VA_ARGS__))
#define tess_fliplr(...) TESS_SITED_ARRAY((tess_fliplr)(__VA_ARGS__))
#define tess_rot90(...) TESS_SITED_ARRAY((tess_rot90)(TESS_ARGS_4(_, _, AXIS, AXIS, __VA_ARGS__)))
#define tess_squeeze(...) TESS_SITED_ARRAY((tess_squeeze)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_expand_dims(...)                                                                      \
    TESS_SITED_ARRAY((tess_expand_dims)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_atleast_1d(...) TESS_SITED_ARRAY((tess_atleast_1d)(__VA_ARGS__))
#define tess_atleast_2d(...) TESS_SITED_ARRAY((tess_atleast_2d)(__VA_ARGS__))
#define tess_atleast_3d(...) TESS_SITED_ARRAY((tess_atleast_3d)(__VA_ARGS__))

#endif
