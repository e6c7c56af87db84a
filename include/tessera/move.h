// SPDX-License-Identifier: Apache-2.0
//
// Axes that are moved, turned around, added and dropped. None of these functions copies: what reads
// the result reads the right places of the operand. Negative axes count from the last. All fail
// with TESS_EAXIS for an axis that is not there or is named twice.

#ifndef TESSERA_MOVE_H
#define TESSERA_MOVE_H

#include "tessera/axes.h"
#include "tessera/shape.h"

TESS_BEGIN

// Axis source[i] of `x` becomes axis places[i] of the result; the others stay in their order around
// them. tess_moveaxis(x, TESS_ORDER(0), TESS_ORDER(-1)) puts the first axis last.
TESS_API tess_array *tess_moveaxis(tess_array *x, tess_order source, tess_order places);

// `x` with two of its axes exchanged.
TESS_API tess_array *tess_swapaxes(tess_array *x, int axis, int other);

// `x` with the elements along some axes in reverse: those of a set, the first one (up and down), or
// the second one (left and right).
TESS_API tess_array *tess_flip(tess_array *x, tess_axes axes);
TESS_API tess_array *tess_flipud(tess_array *x);
TESS_API tess_array *tess_fliplr(tess_array *x);

// `x` turned `times` times by 90 degrees in the plane of two axes, from `axis` towards `other`. A
// negative number turns it back.
TESS_API tess_array *tess_rot90(tess_array *x, int64_t times, int axis, int other);

// `x` without axes of one element: those of a set, or with TESS_AXES_ALL as many as there are.
// Fails with TESS_ESHAPE if an axis of the set has another size.
TESS_API tess_array *tess_squeeze(tess_array *x, tess_axes axes);

// `x` with new axes of one element, which are those of the set in the result. Fails with
// TESS_ESHAPE for a result of more than 16 axes.
TESS_API tess_array *tess_expand_dims(tess_array *x, tess_axes axes);

// `x` with one, two or three axes at least. New ones go before those that it has; a third one goes
// behind them.
TESS_API tess_array *tess_atleast_1d(tess_array *x);
TESS_API tess_array *tess_atleast_2d(tess_array *x);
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
