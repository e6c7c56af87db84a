// SPDX-License-Identifier: Apache-2.0
//
// Arrays for operations (builder.h): checks, dtypes, slices and views. Failed arrays are passed on.

#ifndef TSI_OPS_ARRAY_H
#define TSI_OPS_ARRAY_H

#include "engine/graph/node.h"

struct tsi_builder;

// The name of the operation that is being built in the session of `x`, and a failed array of it.
const char *tsi_array_operation(const tess_array *x);
#define TSI_ARRAY_FAIL(x, status, ...)                                                             \
    tsi_node_fail((x)->session, status, tsi_array_operation(x), __VA_ARGS__)

// A failed array of TESS_ESHAPE, with the shapes of `x` and, unless that is NULL, of `y` before
// `problem`.
tess_array *tsi_array_fail_shapes(tess_array *x, tess_array *y, const char *problem);

// A failed array unless `x` has room for `more` axes, or unless it has no complex numbers.
tess_array *tsi_array_bad_ndim(tess_array *x, int more, const char *name);
tess_array *tsi_array_bad_complex(tess_array *x, const char *name);

// A failed array unless `y`, which the message calls `what`, has the shape of `grid`.
tess_array *tsi_array_bad_shape(tess_array *y, const struct tsi_grid *grid, const char *name,
                                const char *what);

// The one of float32, float64, complex64 and complex128 that `dtype` is computed in.
tess_dtype tsi_array_floating(tess_dtype dtype);

// `x` in float64 or complex128; the dtype of its mean.
tess_array *tsi_array_widen(tess_array *x);
tess_dtype tsi_array_mean_dtype(const tess_array *x);

// An array of one value in the session of `like`.
tess_array *tsi_array_full(tess_array *like, const struct tsi_grid *grid, tess_dtype dtype,
                           double value);

// A weak scalar in the session of `x`.
tess_array *tsi_array_number(const tess_array *x, double value);

// `x` with `value` where `like` is NaN.
tess_array *tsi_array_replace_nan(tess_array *x, tess_array *like, double value);

// Whether `x` is the caller's memory or a view of it, which tasks can read in any order.
bool tsi_array_is_in_memory(const tess_array *x);

// The size of an axis, which may count from the last; 0 if there is none.
int64_t tsi_array_size(const tess_array *x, int axis);

// x[start:stop] along an axis, which may count from the last.
tess_array *tsi_array_range(tess_array *x, int axis, int64_t start, int64_t stop);

// As tess_conj(), but bool stays.
tess_array *tsi_array_conj(tess_array *x);

// Axes up to which a routine has room for those that it adds on its way.
#define TSI_ARRAY_NDIM_USUAL 8

// `x` with three axes: all before axis `first`, `count` from there on, and the rest.
tess_array *tsi_array_lines(tess_array *x, int first, int count);

// `made` has three such axes, of any size in the middle. Gives it those of `x` around that.
tess_array *tsi_array_from_lines(tess_array *made, const tess_array *x, int first, int count);

// Two arrays behind each other.
tess_array *tsi_array_join(tess_array *x, tess_array *y, int axis);

// A function that is linear in both operands, and that knows real numbers alone, of any operands.
typedef tess_array *tsi_array_bilinear(tess_array *x, tess_array *y, const void *context);
tess_array *tsi_array_by_parts(tsi_array_bilinear *function, tess_array *x, tess_array *y,
                               const void *context);

// The failed array for a compute of `x` that ended with `status`.
tess_array *tsi_array_failure(tess_array *x, tess_status status);

// Computes the elements of `x` as int64. NULL, or the failed array of the compute.
tess_array *tsi_array_compute(tess_array *x, int64_t *values);

// `x` with its chunks kept, or the failed array of the compute.
tess_array *tsi_array_persist(tess_array *x);

// `x` broadcast to the shape of `grid`, which it must fit, and chunked by it.
tess_array *tsi_array_rechunk(tess_array *x, const struct tsi_grid *grid);

// The following return the builder's failure, if it has one.

// Any view; `x` with other chunks on one axis; and `count` elements of an axis, which all exist.
tess_array *tsi_array_view(struct tsi_builder *builder, tess_array *x,
                           const struct tsi_node_view *view, const struct tsi_grid *grid);
tess_array *tsi_array_rechunk_axis(struct tsi_builder *builder, tess_array *x, int axis,
                                   struct tsi_axis chunks);
tess_array *tsi_array_slice(struct tsi_builder *builder, tess_array *x, int axis, int64_t start,
                            int64_t count, int64_t step);

// A new array of this shape and these chunks. `draft` has its kind, its dtype and its elements.
tess_array *tsi_array_create(struct tsi_builder *builder, tess_shape shape, tess_chunks chunks,
                             struct tess_array draft);

// `values` as they are assigned: in `dtype`, without surplus leading axes of size 1, and broadcast
// to `shape`.
tess_array *tsi_array_values(struct tsi_builder *builder, tess_array *values, tess_dtype dtype,
                             tess_shape shape);

// The chunks of `x`, in their order, as those of `grid`, which have as many elements each.
tess_array *tsi_array_regrid(struct tsi_builder *builder, tess_array *x,
                             const struct tsi_grid *grid);

// Replaces `count` axes of `grid`, from `axis` on, by those of `middle`. If that makes too many
// axes, it fails and names `x`.
bool tsi_array_splice(struct tsi_builder *builder, tess_array *x, struct tsi_grid *grid, int axis,
                      int count, const struct tsi_grid *middle);

#endif
