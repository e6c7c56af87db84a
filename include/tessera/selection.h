// SPDX-License-Identifier: Apache-2.0
//
// Selections: elements that a mask chooses. Their number is not known before the mask is computed,
// and that is put off as long as nobody needs it:
//
//     tess_mean(tess_compress(x, tess_greater(x, limit), 0), TESS_AXES_ALL) // one sweep over x
//
// Casts and element-wise operations, with scalars or with selections by the same mask, are
// selections again. Sum, product, mean, variance, deviation, minimum, maximum, any and all over the
// selected axis skip what is not chosen; a minimum or maximum of nothing fails the compute then.
// Every other call *settles* the selection, queries of shape and chunks too: it computes the mask
// to count it, once, and from then on the array is as any other. Its sums add up in the order of
// its own chunks then, so their last bits may differ from those before.
//
// If a function of yours on chunks makes the mask, settling persists the mask and the elements, so
// that the function runs once. Elements of more than 256 MiB are not persisted.

#ifndef TESSERA_SELECTION_H
#define TESSERA_SELECTION_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// x[:, mask] for axis 1: `mask` has the shape of the axes of `x` from `axis` on, in whose place the
// result has one, with what is there where the mask is not zero, in C order. Fails with TESS_EAXIS
// for an axis that is not there, TESS_EINDEX for a mask of another shape.
TESS_API tess_array *tess_compress(tess_array *x, tess_array *mask, int axis);

// `x` with `values` at the places that tess_compress() reads; they are converted and broadcast.
// Nothing is counted if they are the same for all places, or a selection by this mask. Fails as
// tess_compress(), and with TESS_ESHAPE for values that do not fit.
TESS_API tess_array *tess_assign_mask(tess_array *x, tess_array *mask, tess_array *values,
                                      int axis);

// Where `x` is not zero, as int64: the indices on each of its axes in results[axis]; the same as
// the rows of a matrix, which is settled at once; the numbers of the elements in C order. The first
// fails with TESS_ESHAPE if `count` is 0 or not the number of axes; all results are the failed
// array then.
TESS_API tess_status tess_nonzero(tess_array *x, tess_array **results, int count);
TESS_API tess_array *tess_argwhere(tess_array *x);
TESS_API tess_array *tess_flatnonzero(tess_array *x);

// Element i along `axis` times[i] times. The call computes `times` to add them up. Fails with
// TESS_EDTYPE if they are no integers, TESS_ESHAPE if they do not fit the axis, TESS_EINVAL for a
// negative one.
TESS_API tess_array *tess_repeat_each(tess_array *x, tess_array *times, int axis);

// Settles `x` now, if it is a selection, and fails as a compute does. Queries have no way to tell
// of that: they answer as for a failed array then.
TESS_API tess_status tess_settle(tess_array *x);

// Gives the elements and the mask of a selection that is still to be counted, and returns the axis
// that tess_compress() would take with them. Free both arrays. Returns −1 for any other array.
TESS_API int tess_selection_operands(tess_array *x, tess_array *operands[2]);

// False for a selection that is still to be counted.
TESS_API bool tess_array_is_settled(const tess_array *x);

TESS_END

#define tess_compress(...) TESS_SITED_ARRAY((tess_compress)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_assign_mask(...)                                                                      \
    TESS_SITED_ARRAY((tess_assign_mask)(TESS_ARGS_4(_, _, _, AXIS, __VA_ARGS__)))
#define tess_nonzero(...) TESS_SITED_STATUS((tess_nonzero)(__VA_ARGS__))
#define tess_argwhere(...) TESS_SITED_ARRAY((tess_argwhere)(__VA_ARGS__))
#define tess_flatnonzero(...) TESS_SITED_ARRAY((tess_flatnonzero)(__VA_ARGS__))
#define tess_repeat_each(...)                                                                      \
    TESS_SITED_ARRAY((tess_repeat_each)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_settle(...) TESS_SITED_STATUS((tess_settle)(__VA_ARGS__))

#endif
