// SPDX-License-Identifier: Apache-2.0
//
// Slicing, transposing, broadcasting and rechunking.
//
// These functions do not copy data: operations on the result read directly from the operand.

#ifndef TESSERA_SHAPE_H
#define TESSERA_SHAPE_H

#include "tessera/array.h"

// An index for one axis: TESS_RANGE(start, stop, step), TESS_AT(index), TESS_WHOLE, or
// TESS_NEWAXIS, which inserts an axis of size 1 without consuming one.
typedef struct tess_index {
    int kind;
    int64_t start;
    int64_t stop;
    int64_t step;
} tess_index;

// The kinds of index. The last two are only for tess_getitem() and tess_setitem(): TESS_BY(k)
// refers to their `arrays[k]`, and TESS_ELLIPSIS expands to all axes that the other indices do not
// cover.
enum {
    TESS_INDEX_RANGE,
    TESS_INDEX_AT,
    TESS_INDEX_NEWAXIS,
    TESS_INDEX_ARRAY,
    TESS_INDEX_ELLIPSIS,
};

// An omitted start or stop, as in `x[:5]` and `x[::-1]`.
#define TESS_OPEN INT64_MIN

// A list of indices. Create one with TESS_INDEX().
typedef struct tess_indices {
    int count;
    tess_index index[2 * TESS_NDIM_MAX];
} tess_indices;

// An ordered list of axes, such as the permutation for a transpose. Create one with TESS_ORDER().
// If `ndim` is TESS_EVERY_AXIS, as in TESS_REVERSED, it lists all axes in reverse.
typedef struct tess_order {
    int ndim;
    int axis[TESS_NDIM_MAX];
} tess_order;

#ifdef __cplusplus
#define TESS_RANGE(start, stop, step) (tess_index{TESS_INDEX_RANGE, (start), (stop), (step)})
#define TESS_AT(i) (tess_index{TESS_INDEX_AT, (i), 0, 0})
#define TESS_NEWAXIS (tess_index{TESS_INDEX_NEWAXIS, 0, 0, 0})
#define TESS_BY(k) (tess_index{TESS_INDEX_ARRAY, (k), 0, 0})
#define TESS_ELLIPSIS (tess_index{TESS_INDEX_ELLIPSIS, 0, 0, 0})
extern "C++" {
template <class... Index>
inline tess_indices
tess_indices_of(Index... index)
{
    return tess_indices{static_cast<int>(sizeof...(index)), {index...}};
}
template <class... Axis>
inline tess_order
tess_order_of(Axis... axes)
{
    return tess_order{static_cast<int>(sizeof...(axes)), {static_cast<int>(axes)...}};
}
template <bool is_named, class... Axis>
inline tess_order
tess_order_given(Axis... axes)
{
    return tess_order_of((tess_axis_given<is_named>() |= axes)...);
}
}
#define TESS_INDEX(...) (tess_indices_of(__VA_ARGS__))
#define TESS_ORDER(...) (tess_order_given<TESS_AXES_NAMED(__VA_ARGS__)>(__VA_ARGS__))
#define TESS_REVERSED (tess_order{TESS_EVERY_AXIS, {}})
#else
#define TESS_RANGE(start, stop, step) ((tess_index){TESS_INDEX_RANGE, (start), (stop), (step)})
#define TESS_AT(i) ((tess_index){TESS_INDEX_AT, (i), 0, 0})
#define TESS_NEWAXIS ((tess_index){TESS_INDEX_NEWAXIS, 0, 0, 0})
#define TESS_BY(k) ((tess_index){TESS_INDEX_ARRAY, (k), 0, 0})
#define TESS_ELLIPSIS ((tess_index){TESS_INDEX_ELLIPSIS, 0, 0, 0})
#define TESS_INDEX(...)                                                                            \
    ((tess_indices){(int)(sizeof((tess_index[]){__VA_ARGS__}) / sizeof(tess_index)), {__VA_ARGS__}})
#define TESS_ORDER(...)                                                                            \
    ((tess_order){                                                                                 \
        (int)(sizeof((int[]){__VA_ARGS__}) / sizeof(int) + 0 * TESS_AXES_LISTED(__VA_ARGS__)),     \
        {__VA_ARGS__}})
#define TESS_REVERSED ((tess_order){TESS_EVERY_AXIS, {0}})
#endif
#define TESS_WHOLE TESS_RANGE(TESS_OPEN, TESS_OPEN, 1)

TESS_BEGIN

// Returns a slice of `x`, like NumPy's basic indexing `x[start:stop:step, index, …]`. Negative
// starts, stops and indices count from the end. Ranges are clipped to the axis, and steps may be
// negative. An integer index removes its axis, and any remaining axes are taken whole.
//
// Fails with TESS_EINDEX for an index out of range or a step of zero, TESS_EAXIS if there are more
// indices than axes, and TESS_ESHAPE if the result would have more than 16 axes.
TESS_API tess_array *tess_slice(tess_array *x, tess_indices indices);

// Permutes the axes, so that axis i of the result is axis `order.axis[i]` of `x`. Negative axes
// count from the last. Fails with TESS_EAXIS if `order` is not a permutation of the axes.
TESS_API tess_array *tess_transpose(tess_array *x, tess_order order);

// Broadcasts `x` to `shape`. Fails with TESS_ESHAPE if the shapes are incompatible, and with
// TESS_EOVERFLOW if the result is too large.
TESS_API tess_array *tess_broadcast_to(tess_array *x, tess_shape shape);

// Returns `x` with new chunk sizes. The values do not change. Fails with TESS_ECHUNKS if the chunks
// do not match the shape.
TESS_API tess_array *tess_rechunk(tess_array *x, tess_chunks chunks);

TESS_END

#define tess_slice(...) TESS_SITED_ARRAY((tess_slice)(__VA_ARGS__))
#define tess_transpose(...) TESS_SITED_ARRAY((tess_transpose)(__VA_ARGS__))
#define tess_broadcast_to(...) TESS_SITED_ARRAY((tess_broadcast_to)(__VA_ARGS__))
#define tess_rechunk(...) TESS_SITED_ARRAY((tess_rechunk)(__VA_ARGS__))

#endif
