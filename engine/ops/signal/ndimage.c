// SPDX-License-Identifier: Apache-2.0
//
// The filters of scipy.ndimage. Each pads its input, and then takes the windows that lie inside
// (sliding.h). Separable filters do so for one axis after the other, and convert to the dtype of
// the result each time.

#include <inttypes.h>
#include <math.h>

#include "engine/base/threshold.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/ops/scan/running_kernel.h"
#include "engine/ops/signal/sliding.h"

#define RADIUS_MAX 0x1p30

// The arguments that all filters have.
struct filter {
    struct tsi_builder *builder;
    tess_pad_mode mode;
    tess_array *value;
    tess_dtype dtype;
};

static bool
begin(struct filter *filter, tess_array *x)
{
    const tess_pad_mode mode = filter->mode;
    if ((unsigned)mode > TESS_PAD_SYMMETRIC || mode == TESS_PAD_LINEAR_RAMP) {
        tsi_builder_fail(filter->builder, x, TESS_EINVAL, "%d is not a valid mode for a filter",
                         (int)mode);
    }
    filter->value = mode == TESS_PAD_CONSTANT ? filter->value : NULL;
    if (filter->value != NULL && !tsi_complex_is(x)) {
        tsi_sliding_check_real(filter->builder, filter->value);
    }
    return tsi_sliding_dtype(filter->builder, x, &filter->dtype);
}

static tess_array *
extend(const struct filter *filter, tess_array *x, int axis, int64_t size, int64_t origin)
{
    if (!tsi_builder_ok(filter->builder, x)) {
        return filter->builder->failed;
    }
    if (size < 1 || origin < -(size / 2) || origin > (size - 1) / 2) {
        return tsi_builder_fail(filter->builder, x, TESS_EINVAL,
                                "a window of %" PRId64 " elements cannot have the origin %" PRId64,
                                size, origin);
    }
    const int64_t before = size / 2 + origin;
    tess_array *value = filter->value;
    if (value == NULL) {
        return tess_pad(x, TESS_AXIS(axis), before, size - 1 - before,
                        tess_array_count(x) > 0 ? filter->mode : TESS_PAD_CONSTANT);
    }
    return tess_pad_values(tess_cast(x, tess_dtype_promote(x->dtype, value->dtype)),
                           TESS_AXIS(axis), before, size - 1 - before, filter->mode, value, value);
}

static tess_array *
extend_all(const struct filter *filter, tess_array *x, tess_array *window, const int64_t *origins)
{
    if (!tsi_sliding_check(filter->builder, x, window)) {
        return filter->builder->failed;
    }
    for (int a = 0; a < window->grid.ndim; a++) {
        x = extend(filter, x, a, tsi_array_size(window, a), origins != NULL ? origins[a] : 0);
    }
    return x;
}

// Floats become integers as weighted sums do, so they wrap around.
static tess_array *
convert(tess_array *x, tess_dtype dtype)
{
    if (x->status != TESS_OK || tsi_dtype_kind(x->dtype) != TSI_KIND_FLOAT ||
        tsi_dtype_kind(tsi_dtype_part(dtype)) == TSI_KIND_FLOAT) {
        return tess_cast(x, dtype);
    }
    tess_array *one = tess_ones(x->session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, TESS_F64);
    one = tess_expand_dims(one, (tess_axes)tsi_chunking_axes(0, x->grid.ndim));
    return tsi_sliding_sum(x, one, true, dtype, &x->grid);
}

static tess_array *
correlate_line(const struct filter *filter, tess_array *x, tess_array *weights, int axis,
               int64_t origin)
{
    if (!tsi_builder_ok(filter->builder, x)) {
        return filter->builder->failed;
    }
    tess_array *window = tsi_sliding_along(filter->builder, x, weights, axis);
    if (!tsi_sliding_check(filter->builder, x, window)) {
        return filter->builder->failed;
    }
    return tsi_sliding_sum(extend(filter, x, axis, tess_array_count(weights), origin), window, true,
                           filter->dtype, &x->grid);
}

// Complex weights make the result complex.
static bool
begin_weighted(struct filter *filter, tess_array *x, tess_array *weights)
{
    if (filter->dtype == TESS_NONE && tsi_complex_is(weights)) {
        filter->dtype = tess_dtype_promote(x->dtype, TESS_C64);
    }
    return begin(filter, x) && tsi_sliding_dtype(filter->builder, weights, &filter->dtype);
}

TSI_BUILD(correlate_filter, tess_array *x, tess_array *weights, const int64_t *origins,
          tess_pad_mode mode, tess_array *value, tess_dtype dtype)
{
    struct filter filter = {builder, mode, value, dtype};
    return begin_weighted(&filter, x, weights)
               ? tsi_sliding_sum(extend_all(&filter, x, weights, origins), tsi_array_conj(weights),
                                 false, filter.dtype, &x->grid)
               : builder->failed;
}

TSI_BUILD(correlate_filter1d, tess_array *x, tess_array *weights, int axis, int64_t origin,
          tess_pad_mode mode, tess_array *value, tess_dtype dtype)
{
    struct filter filter = {builder, mode, value, dtype};
    return begin_weighted(&filter, x, weights)
               ? correlate_line(&filter, x, tsi_array_conj(weights), axis, origin)
               : builder->failed;
}

// The numbers from −radius to radius.
static tess_array *
distances(const tess_array *x, double radius)
{
    return tess_arange(x->session, -radius, radius + 1, 1, TESS_CHUNKS_NONE, TESS_F64);
}

// The derivatives of the bell curve follow from the recurrence of the Hermite polynomials. They are
// mirrored, because the filter is a convolution.
static tess_array *
gaussian_weights(const tess_array *x, double sigma, int order, double radius)
{
    tess_array *k = distances(x, radius);
    tess_array *bell =
        tess_exp(tess_multiply(tess_square(k), tsi_array_number(x, -0.5 / (sigma * sigma))));
    tess_array *weights = tess_divide(bell, tess_sum(bell, TESS_AXES_ALL));
    tess_array *lower = weights;
    for (int n = 0; n < order; n++) {
        tess_array *next =
            tess_subtract(tess_multiply(k, weights), tess_multiply(lower, tsi_array_number(x, n)));
        lower = weights;
        weights = tess_divide(next, tsi_array_number(x, sigma * sigma));
    }
    return weights;
}

TSI_BUILD(gaussian_filter, tess_array *x, tess_axes axes, double sigma, int order, double truncate,
          tess_pad_mode mode, tess_array *value, tess_dtype dtype)
{
    enum { ORDER_MAX = 64 };
    struct filter filter = {builder, mode, value, dtype};
    uint32_t set = 0;
    if (!begin(&filter, x) || !tsi_builder_axes(builder, x, axes, &set)) {
        return builder->failed;
    }
    if (!(sigma >= 0 && truncate >= 0 && sigma * truncate < RADIUS_MAX) || order < 0 ||
        order > ORDER_MAX) {
        return tsi_builder_fail(builder, x, TESS_EINVAL,
                                "sigma %g, order %d or truncate %g is out of range", sigma, order,
                                truncate);
    }
    if (sigma <= 1e-15 || set == 0) {
        return tess_cast(x, filter.dtype);
    }
    tess_array *weights = gaussian_weights(x, sigma, order, floor(truncate * sigma + 0.5));
    for (int a = 0; set >> a != 0; a++) {
        x = (set >> a & 1) != 0 ? correlate_line(&filter, x, weights, a, 0) : x;
    }
    return x;
}

// Short windows are summed directly, and others in blocks whose cost does not grow with the window.
static tess_array *
average_padded(tess_array *padded, int axis, tess_dtype dtype, const struct tsi_grid *grid)
{
    enum { DIRECT_MAX = 64 };
    const int64_t size = tsi_array_size(padded, axis) - grid->axis[axis].size + 1;
    if (size > tsi_threshold(DIRECT_MAX)) {
        const struct tsi_step step = {TSI_RUN(moving, axis, TSI_RUNNING_MEAN), .grid = grid,
                                      .dtype = dtype == TESS_F32 ? dtype : TESS_F64};
        return convert(tsi_sliding_step(step, padded, NULL), dtype);
    }
    tess_array *ones = tess_ones(padded->session, TESS_SHAPE(size), TESS_CHUNKS_NONE, TESS_F64);
    const struct tsi_step step = {TSI_RUN(window_sum, true, (double)size), .dtype = dtype,
                                  .grid = grid};
    return tsi_sliding_step(step, padded,
                            tsi_sliding_along(padded->session->builder, padded, ones, axis));
}

static tess_array *
move_padded(tess_array *padded, enum tsi_running_op op, int axis, tess_dtype dtype,
            const struct tsi_grid *grid)
{
    if (padded->status != TESS_OK) {
        return padded;
    }
    if (tsi_complex_is(padded)) {
        const tess_dtype part = tsi_dtype_part(dtype);
        return tess_complex(move_padded(tess_real(padded), op, axis, part, grid),
                            move_padded(tess_imag(padded), op, axis, part, grid));
    }
    padded = tess_cast(padded, tsi_dtype_wide(padded->dtype));
    if (op == TSI_RUNNING_MEAN) {
        return tess_cast(average_padded(padded, axis, tsi_dtype_part(dtype), grid), dtype);
    }
    const struct tsi_step step = {TSI_RUN(moving, axis, (int)op), .grid = grid};
    return convert(tsi_sliding_step(step, padded, NULL), dtype);
}

static tess_array *
move(struct filter *filter, enum tsi_running_op op, tess_array *x, tess_axes axes, int64_t size,
     int64_t origin)
{
    struct tsi_builder *builder = filter->builder;
    uint32_t set = 0;
    if (!begin(filter, x) || !tsi_builder_axes(builder, x, axes, &set) ||
        (op != TSI_RUNNING_MEAN && !tsi_sliding_check_real(builder, x))) {
        return builder->failed;
    }
    const struct tsi_grid grid = x->grid;
    for (int a = 0; a < grid.ndim; a++) {
        if ((set >> a & 1) != 0) {
            tess_array *padded = extend(filter, x, a, size, origin);
            x = size == 1 ? convert(padded, filter->dtype)
                          : move_padded(padded, op, a, filter->dtype, &grid);
        }
    }
    return tess_cast(x, filter->dtype);
}

#define MOVING(name, op)                                                                           \
    TSI_BUILD(name, tess_array *x, tess_axes axes, int64_t size, int64_t origin,                   \
              tess_pad_mode mode, tess_array *value, tess_dtype dtype)                             \
    {                                                                                              \
        return move(&(struct filter){builder, mode, value, dtype}, op, x, axes, size, origin);     \
    }

MOVING(uniform_filter, TSI_RUNNING_MEAN)
MOVING(minimum_filter, TSI_RUNNING_MIN)
MOVING(maximum_filter, TSI_RUNNING_MAX)

static tess_array *
select_rank(struct filter *filter, tess_array *x, tess_array *footprint, int64_t rank,
            double percentile, const int64_t *origins)
{
    if (!begin(filter, x) || !tsi_sliding_check_real(filter->builder, x)) {
        return filter->builder->failed;
    }
    if (filter->value != NULL) {
        filter->value = convert(filter->value, x->dtype);
    }
    tess_array *padded = extend_all(filter, x, footprint, origins);
    return convert(tsi_sliding_select(padded, footprint, rank, percentile, &x->grid),
                   filter->dtype);
}

TSI_BUILD(rank_filter, tess_array *x, tess_array *footprint, int64_t rank, const int64_t *origins,
          tess_pad_mode mode, tess_array *value, tess_dtype dtype)
{
    struct filter filter = {builder, mode, value, dtype};
    return select_rank(&filter, x, footprint, rank, -1, origins);
}

TSI_BUILD(percentile_filter, tess_array *x, tess_array *footprint, double percentile,
          const int64_t *origins, tess_pad_mode mode, tess_array *value, tess_dtype dtype)
{
    struct filter filter = {builder, mode, value, dtype};
    if (!(fabs(percentile) <= 100)) {
        return tsi_builder_fail(builder, x, TESS_EINVAL,
                                "the percentile %g is not between -100 and 100", percentile);
    }
    return select_rank(&filter, x, footprint, 0, percentile < 0 ? percentile + 100 : percentile,
                       origins);
}

TSI_BUILD(median_filter, tess_array *x, tess_array *footprint, const int64_t *origins,
          tess_pad_mode mode, tess_array *value, tess_dtype dtype)
{
    struct filter filter = {builder, mode, value, dtype};
    return select_rank(&filter, x, footprint, 0, 50, origins);
}

// The weights 1, centre, 1.
static tess_array *
three_weights(const tess_array *x, double centre)
{
    return tess_where(distances(x, 1), tsi_array_number(x, 1), tsi_array_number(x, centre));
}

// A central difference along `axis`, smoothed along the other axes.
static tess_array *
find_edges(struct filter *filter, tess_array *x, int axis, double centre)
{
    if (!begin(filter, x)) {
        return filter->builder->failed;
    }
    tess_array *made = correlate_line(filter, x, distances(x, 1), axis, 0);
    for (int a = 0; a < x->grid.ndim; a++) {
        made = a != axis ? correlate_line(filter, made, three_weights(x, centre), a, 0) : made;
    }
    return made;
}

TSI_BUILD(sobel, tess_array *x, int axis, tess_pad_mode mode, tess_array *value, tess_dtype dtype)
{
    return find_edges(&(struct filter){builder, mode, value, dtype}, x, axis, 2);
}

TSI_BUILD(prewitt, tess_array *x, int axis, tess_pad_mode mode, tess_array *value, tess_dtype dtype)
{
    return find_edges(&(struct filter){builder, mode, value, dtype}, x, axis, 1);
}

TSI_BUILD(laplace, tess_array *x, tess_axes axes, tess_pad_mode mode, tess_array *value,
          tess_dtype dtype)
{
    struct filter filter = {builder, mode, value, dtype};
    uint32_t set = 0;
    if (!begin(&filter, x) || !tsi_builder_axes(builder, x, axes, &set)) {
        return builder->failed;
    }
    tess_array *sum = NULL;
    for (int a = 0; a < x->grid.ndim; a++) {
        if ((set >> a & 1) != 0) {
            tess_array *term = correlate_line(&filter, x, three_weights(x, -2), a, 0);
            sum = sum != NULL ? tess_add(sum, term) : term;
        }
    }
    return sum != NULL ? sum : tess_cast(x, filter.dtype);
}
