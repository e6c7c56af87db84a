// SPDX-License-Identifier: Apache-2.0
//
// Selections: elements chosen by a boolean mask.
//
// The size of a selection is unknown until its mask is computed, which is deferred until the size
// is needed:
//
//     tess_mean(tess_compress(x, tess_greater(x, limit), 0), TESS_AXES_ALL) // one pass over x
//
// Casting a selection gives another selection, as does an element-wise operation with scalars or
// with selections by the same mask. The sum, product, mean, variance, standard deviation, minimum,
// maximum, any and all over the selected axis skip the unselected elements without needing the
// size. The minimum or maximum of an empty selection then fails during the computation. Selecting
// again with a boolean selection by the same mask needs no size either, up to three times in a row.
//
// Every other call, including a query of the shape or the chunks, *settles* the selection: it
// computes the mask once to count the elements. From then on, the selection is an ordinary array.
// Its sums then follow the order of its own chunks, so they may be rounded differently than before.
//
// If the mask comes from a user-defined function, settling persists the mask and the elements, so
// that the function runs only once. The elements are not persisted if they exceed 256 MiB.

#ifndef TESSERA_SELECTION_H
#define TESSERA_SELECTION_H

#include <stdbool.h>

#include "tessera/array.h"
#include "tessera/operand.h"

TESS_BEGIN

// Returns the elements of `x` where `mask` is nonzero, in C order. For axis 1, this is
// `x[:, mask]`. `mask` has the shape of one or more axes of `x` starting at `axis`, and the result
// replaces them with a single axis. Fails with TESS_EAXIS for an axis out of range, and with
// TESS_EINDEX if the mask has a different shape.
TESS_API tess_array *tess_compress(tess_array *x, tess_array *mask, int axis);

// Returns how many rows tess_compress() with these arguments selects in each chunk, as a list of
// TESS_I64. Unlike the size of a selection, the list is found again by each compute.
TESS_API tess_array *tess_selection_counts(tess_array *x, tess_array *mask, int axis);

// Returns `x` with the elements that tess_compress() would select replaced by `values`, which are
// converted and broadcast. The mask is not counted if the values are the same for all positions or
// are a selection by the same mask. Fails as tess_compress() does, and with TESS_ESHAPE if the
// shape of `values` does not match.
TESS_API tess_array *tess_assign_mask(tess_array *x, tess_array *mask, tess_array *values,
                                      int axis);

// Computes the int64 indices of the nonzero elements of `x`, and stores one array per axis in
// `results`. Fails with TESS_ESHAPE if `count` is 0 or is not the number of axes. On failure, all
// results are set to the failed array.
TESS_API tess_status tess_nonzero(tess_array *x, tess_array **results, int count);

// Returns the int64 indices of the nonzero elements of `x` as a matrix with one row per element.
// The result is settled immediately.
TESS_API tess_array *tess_argwhere(tess_array *x);

// Returns the flat int64 indices, in C order, of the nonzero elements of `x`.
TESS_API tess_array *tess_flatnonzero(tess_array *x);

// Repeats element i along `axis` `times[i]` times. The call computes `times` immediately to find
// the size of the result. Fails with TESS_EDTYPE if the counts are not integers, TESS_ESHAPE if
// they do not match the axis, and TESS_EINVAL if one is negative.
TESS_API tess_array *tess_repeat_each(tess_array *x, tess_array *times, int axis);

// Settles `x` immediately if it is a selection, and fails as tess_compute() does. Use it to detect
// errors: if a query of the shape or the chunks cannot settle `x`, it only returns the same answer
// as for a failed array.
TESS_API tess_status tess_settle(tess_array *x);

// Stores the elements and the mask of an unsettled selection in `operands`, and returns the axis to
// pass to tess_compress() with them. The caller must free both arrays. Returns −1 for any other
// array.
TESS_API int tess_selection_operands(tess_array *x, tess_array *operands[2]);

// Returns false if `x` is a selection whose size is not known yet.
TESS_API bool tess_array_is_settled(const tess_array *x);

// Begins a dry run on this thread. Until it ends, every call that would start a computation, for
// example to settle a selection, fails with TESS_ECANCELLED instead. Its operands remain valid. A
// language binding can use this to find the calls that it must defer. Dry runs cannot be nested.
TESS_API void tess_dry_run_begin(void);

// Ends the dry run of this thread, and returns true if it has refused a computation.
TESS_API bool tess_dry_run_end(void);

TESS_END

#define tess_compress(...) TESS_SITED_ARRAY((tess_compress)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_selection_counts(...)                                                                 \
    TESS_SITED_ARRAY((tess_selection_counts)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_assign_mask(...)                                                                      \
    TESS_SITED_ARRAY((tess_assign_mask)(TESS_ARGS_4(_, _, OPERAND, AXIS, __VA_ARGS__)))
#define tess_nonzero(...) TESS_SITED_STATUS((tess_nonzero)(__VA_ARGS__))
#define tess_argwhere(...) TESS_SITED_ARRAY((tess_argwhere)(__VA_ARGS__))
#define tess_flatnonzero(...) TESS_SITED_ARRAY((tess_flatnonzero)(__VA_ARGS__))
#define tess_repeat_each(...)                                                                      \
    TESS_SITED_ARRAY((tess_repeat_each)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_settle(...) TESS_SITED_STATUS((tess_settle)(__VA_ARGS__))

#endif
