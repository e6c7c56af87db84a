// SPDX-License-Identifier: Apache-2.0
//
// Shapes and chunk specifications.
//
// Both are small structs that are passed by value.

#ifndef TESSERA_GEOMETRY_H
#define TESSERA_GEOMETRY_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/axes.h"
#include "tessera/export.h"
#include "tessera/status.h"

// The size of each axis of an array. If `ndim` is 0, the array has a single element. Write a shape
// as TESS_SHAPE(2, 3), or as TESS_SCALAR_SHAPE for no axes.
typedef struct tess_shape {
    int ndim;
    int64_t size[TESS_NDIM_MAX];
} tess_shape;

// The chunking of an array.
//
// If `list[i]` is NULL, every chunk along axis i except the last has `step[i]` elements. A step may
// be larger than the axis. Otherwise `list[i]` holds `list_count[i]` chunk sizes, which must add up
// to the size of the axis. The function that receives the chunks copies the lists.
//
// The step TESS_WHOLE_AXIS gives one chunk along the axis. TESS_AUTO_CHUNK lets the library choose
// chunks of about 16 MiB, which either have the same length on every axis or follow the contiguous
// layout of data in memory or in a file. If `ndim` is TESS_EVERY_AXIS, `step[0]` applies to all
// axes.
//
// These macros create common chunkings:
//
// - TESS_CHUNKS(1, TESS_WHOLE_AXIS) gives one step per axis.
// - TESS_CHUNKS_EACH(n) uses the step n on every axis.
// - TESS_CHUNKS_AUTO lets the library choose every step.
// - TESS_CHUNKS_NONE makes the whole array one chunk.
typedef struct tess_chunks {
    int ndim;
    int64_t step[TESS_NDIM_MAX];
    const int64_t *list[TESS_NDIM_MAX];
    int64_t list_count[TESS_NDIM_MAX];
} tess_chunks;

#define TESS_WHOLE_AXIS ((int64_t)-1)
#define TESS_AUTO_CHUNK ((int64_t)0)
#define TESS_EVERY_AXIS (-1)

// Constructors for shapes and chunks. See tess_shape and tess_chunks.
#ifdef __cplusplus
extern "C++" {
template <class... Size>
inline tess_shape
tess_shape_of(Size... sizes)
{
    return tess_shape{static_cast<int>(sizeof...(sizes)), {static_cast<int64_t>(sizes)...}};
}
template <class... Step>
inline tess_chunks
tess_chunks_of(int ndim, Step... steps)
{
    return tess_chunks{ndim, {static_cast<int64_t>(steps)...}, {}, {}};
}
template <class... Step>
inline tess_chunks
tess_chunks_each_axis(Step... steps)
{
    return tess_chunks_of(static_cast<int>(sizeof...(steps)), steps...);
}
}
#define TESS_SHAPE(...) (tess_shape_of(__VA_ARGS__))
#define TESS_SCALAR_SHAPE (tess_shape_of())
#define TESS_CHUNKS(...) (tess_chunks_each_axis(__VA_ARGS__))
#define TESS_CHUNKS_EACH(step) (tess_chunks_of(TESS_EVERY_AXIS, step))
#else
#define TESS_COUNT_OF(...) ((int)(sizeof((int64_t[]){__VA_ARGS__}) / sizeof(int64_t)))
#define TESS_SHAPE(...) ((tess_shape){TESS_COUNT_OF(__VA_ARGS__), {__VA_ARGS__}})
#define TESS_SCALAR_SHAPE ((tess_shape){0, {0}})
#define TESS_CHUNKS(...) ((tess_chunks){TESS_COUNT_OF(__VA_ARGS__), {__VA_ARGS__}, {NULL}, {0}})
#define TESS_CHUNKS_EACH(step) ((tess_chunks){TESS_EVERY_AXIS, {(step)}, {NULL}, {0}})
#endif
#define TESS_CHUNKS_AUTO TESS_CHUNKS_EACH(TESS_AUTO_CHUNK)
#define TESS_CHUNKS_NONE TESS_CHUNKS_EACH(TESS_WHOLE_AXIS)

TESS_BEGIN

// Returns `chunks` with `axis` divided into `count` chunks of the given `sizes`. `sizes` must stay
// valid until the function that receives the result has returned. If `axis` is negative or out of
// range, `sizes` is NULL or `count` is negative, the result is invalid and every function rejects
// it.
TESS_API tess_chunks tess_chunks_list(tess_chunks chunks, int axis, const int64_t *sizes,
                                      int64_t count);

// Replaces each TESS_AUTO_CHUNK in `chunks` with a step, so that a chunk of an array of `shape`
// takes at most `limit_bytes`, as far as the other axes allow. On return, `chunks` has as many axes
// as `shape`, and `step[i]` is the size of the largest chunk along axis i, or 1 if that axis is
// empty.
//
// A limit of 0 makes the same choice as tess_zeros(): 16 MiB, in multiples of 16 elements if
// several axes are divided. With any other limit, the steps are not rounded, as in Dask. `previous`
// is NULL or the shape of an existing chunk. The steps then keep its proportions, and are multiples
// of it where they are larger.
//
// Fails with TESS_EINVAL if `chunks` is NULL, `element_bytes` is 0 or the limit is negative, and as
// tess_zeros() does for an invalid shape or chunks. On failure, `chunks` is unchanged.
TESS_API tess_status tess_chunks_choose(tess_chunks *chunks, tess_shape shape, size_t element_bytes,
                                        int64_t limit_bytes, const int64_t *previous);

TESS_END

#define tess_chunks_list(...) tess_chunks_list(TESS_ARGS_AXIS_SECOND(4, __VA_ARGS__))

#endif
