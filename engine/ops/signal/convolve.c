// SPDX-License-Identifier: Apache-2.0
//
// Every convolution is one correlation of a padded array, where the weights lie inside of it. A
// task reads the elements of its chunk and their neighbours, and all weights; too many of these are
// halved and the results added.

#include "engine/base/saturate.h"
#include "engine/ops/linalg/term.h"

#define WEIGHTS_MAX ((int64_t)1 << 18)

// Some of the weights, and where they begin among all.
struct share {
    tess_array *weights;
    int64_t first[TESS_NDIM_MAX];
};

// The chunks of the result, and the first and the end of the elements that are no padding.
struct frame {
    struct tsi_grid grid;
    int64_t inside[2 * TESS_NDIM_MAX];
    bool skips_padding;
};

static tess_array *
in_one_call(tess_array *padded, const struct share *share, const struct frame *frame)
{
    const struct tsi_grid *grid = &frame->grid;
    struct tsi_call_input inputs[] = {
        tsi_call_elements(padded), tsi_call_whole(tess_rechunk(share->weights, TESS_CHUNKS_NONE))};
    for (int a = 0; a < grid->ndim; a++) {
        inputs[0].axis[a].offset = share->first[a];
        inputs[0].axis[a].extent = tsi_array_size(share->weights, a);
    }
    const struct tsi_step plain = {TSI_RUN(correlate, 0), .grid = grid};
    const struct tsi_step skipping = {
        TSI_RUN(correlate_padded, frame->inside, INT64_C(2) * grid->ndim), .grid = grid};
    return tsi_step_make(frame->skips_padding ? skipping : plain, inputs, 2);
}

static tess_array *
by_halves(tess_array *padded, struct share share, const struct frame *frame)
{
    tess_array *weights = share.weights;
    if (tess_array_count(weights) <= WEIGHTS_MAX) {
        return in_one_call(padded, &share, frame);
    }
    int axis = 0;
    for (int a = 1; a < frame->grid.ndim; a++) {
        axis = tsi_array_size(weights, a) > tsi_array_size(weights, axis) ? a : axis;
    }
    const int64_t half = tsi_array_size(weights, axis) / 2;
    share.weights = tsi_array_range(weights, axis, 0, half);
    tess_array *sum = by_halves(padded, share, frame);
    share.weights = tsi_array_range(weights, axis, half, TESS_OPEN);
    share.first[axis] += half;
    return tess_add(sum, by_halves(padded, share, frame));
}

static tess_array *
of_reals(tess_array *padded, tess_array *weights, const void *frame)
{
    return by_halves(padded, (struct share){.weights = weights}, frame);
}

// Integers of all sizes, and bool, are summed in 64 bits.
static tess_array *
slide(tess_array *padded, tess_array *weights, const struct frame *frame)
{
    if (padded->status != TESS_OK || weights->status != TESS_OK) {
        return padded->status != TESS_OK ? padded : weights;
    }
    if (tess_array_count(weights) > WEIGHTS_MAX << 12) {
        return TSI_ARRAY_FAIL(padded, TESS_ELIMIT, "more than 2^30 weights");
    }
    const tess_dtype dtype = tess_dtype_promote(padded->dtype, weights->dtype);
    const tess_dtype wide =
        tsi_dtype_kind(tsi_dtype_part(dtype)) == TSI_KIND_FLOAT ? dtype : TESS_I64;
    return tess_cast(tsi_array_by_parts(of_reals, tsi_term_cast(padded, wide),
                                        tsi_term_cast(weights, wide), frame),
                     dtype);
}

// Where the middle lies between two elements, `leans_back` takes the later one.
static tess_array *
correlate(tess_array *x, tess_array *weights, tess_convolve_mode mode, bool leans_back)
{
    struct frame frame = {.grid = x->grid};
    tess_array *padded = x;
    for (int a = 0; a < x->grid.ndim && weights->status == TESS_OK; a++) {
        const int64_t reach = tsi_array_size(weights, a) - 1;
        const int64_t middle = (reach + (leans_back ? 0 : 1)) / 2;
        const int64_t before = mode == TESS_CONVOLVE_FULL   ? reach
                               : mode == TESS_CONVOLVE_SAME ? middle
                                                            : 0;
        padded = tess_pad(padded, TESS_AXIS(a), before,
                          mode == TESS_CONVOLVE_SAME ? reach - middle : before, TESS_PAD_CONSTANT);
        const int64_t size = tsi_array_size(padded, a) - reach;
        if (size < 1) {
            return tsi_array_fail_shapes(
                padded, weights, "one array must be at least as large as the other on every axis");
        }
        if (size != x->grid.axis[a].size) {
            frame.grid.axis[a] = tsi_axis_regular(size, tsi_axis_chunk_size_max(&x->grid.axis[a]));
        }
        frame.inside[2 * a] = before;
        frame.inside[2 * a + 1] = before + x->grid.axis[a].size;
        frame.skips_padding = mode != TESS_CONVOLVE_VALID;
    }
    return slide(padded, weights, &frame);
}

static tess_array *
flipped(tess_array *x)
{
    return tess_flip(x, TESS_AXES_ALL);
}

// The operand with fewer elements is the weights.
static tess_array *
convolve(tess_array *x, tess_array *y, tess_convolve_mode mode, bool is_correlation)
{
    if ((unsigned)mode > TESS_CONVOLVE_VALID) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "%d is not a valid mode", (int)mode);
    }
    if (x->grid.ndim != y->grid.ndim || tess_array_count(x) == 0 || tess_array_count(y) == 0) {
        return tsi_array_fail_shapes(
            x, y, "both arrays must have the same number of axes, and neither may be empty");
    }
    y = is_correlation ? flipped(tsi_array_conj(y)) : y;
    return tess_array_count(x) >= tess_array_count(y)
               ? correlate(x, flipped(y), mode, false)
               : correlate(y, flipped(x), mode, is_correlation);
}

TSI_BUILD(convolve, tess_array *x, tess_array *y, tess_convolve_mode mode)
{
    return convolve(x, y, mode, false);
}

TSI_BUILD(correlate, tess_array *x, tess_array *y, tess_convolve_mode mode)
{
    return convolve(x, y, mode, true);
}

TSI_BUILD(filter, tess_array *x, tess_array *weights, tess_pad_mode mode, tess_array *value)
{
    if (x->grid.ndim != weights->grid.ndim || tess_array_count(weights) == 0) {
        return tsi_array_fail_shapes(
            x, weights, "the weights must have as many axes as the array, and must not be empty");
    }
    tess_array *padded = tess_cast(x, tess_dtype_promote(x->dtype, weights->dtype));
    if (tess_array_count(x) == 0) {
        return padded;
    }
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t m = tsi_array_size(weights, a);
        padded = value != NULL
                     ? tess_pad_values(padded, TESS_AXIS(a), m / 2, (m - 1) / 2, mode, value, value)
                     : tess_pad(padded, TESS_AXIS(a), m / 2, (m - 1) / 2, mode);
    }
    return slide(padded, weights, &(struct frame){.grid = x->grid});
}
