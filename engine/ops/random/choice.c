// SPDX-License-Identifier: Apache-2.0
//
// Random orders and choices. All are arrays of indices, by which elements are then taken.

#include <inttypes.h>

#include "engine/graph/arguments/broadcast.h"
#include "engine/ops/elementwise/require.h"
#include "engine/ops/random/drawing.h"

// The beginning of a permutation of `count` numbers, in the shape of the drawing.
static tess_array *
permute(struct tsi_drawing *drawing, int64_t count)
{
    drawing->parameters.total = count;
    const struct tsi_step step = {&tsi_draw_permuted_descriptor, .grid = &drawing->uniform->grid};
    return tsi_drawing_call(drawing, step, NULL, 0);
}

TSI_BUILD(random_permutation, int64_t count, tess_chunks chunks)
{
    struct tsi_drawing drawing;
    return tsi_drawing_init(&drawing, builder, &TESS_SHAPE(count), &chunks)
               ? permute(&drawing, count)
               : NULL;
}

TSI_BUILD(random_shuffle, tess_array *x, int axis)
{
    const struct tsi_axis *cut = &x->grid.axis[axis];
    tess_array *order =
        tess_random_permutation(x->session, cut->size, TESS_CHUNKS(tsi_axis_chunk_size_max(cut)));
    return tess_take(x, order, axis);
}

// The weights by the largest of them, of which at least `needed` have to be above 0.
static tess_array *
relative_weights(const struct tsi_drawing *drawing, tess_array *weights, int64_t needed)
{
    tess_session *session = drawing->session;
    tess_array *most = tess_max(weights, TESS_AXES_ALL);
    tess_array *are_sound =
        tess_logical_and(tess_isfinite(most), tess_greater_equal(tess_min(weights, TESS_AXES_ALL),
                                                                 tess_scalar(session, 0)));
    tess_array *are_enough = tess_greater_equal(tess_count_nonzero(weights, TESS_AXES_ALL),
                                                tess_scalar_int(session, needed));
    most = tsi_require(most, are_sound, "a weight is negative or not finite");
    most = tsi_require(most, are_enough, "too few weights are above 0");
    return tess_divide(weights, most);
}

// Sums of floats depend on where they are cut, so weights become integers: first as large as any
// `count` may be, which bounds their sum, then so large that the sum is near 2^62.
static tess_array *
invert_weights(const struct tsi_drawing *drawing, tess_array *weights, int64_t count)
{
    tess_array *room = tess_scalar(drawing->session, 0x1p62);
    tess_array *coarse = tess_multiply(relative_weights(drawing, weights, 1),
                                       tess_scalar(drawing->session, 0x1p62 / (double)count));
    tess_array *bound = tess_sum(tess_cast(tess_ceil(coarse), TESS_I64), TESS_AXES_ALL);
    tess_array *fine = tess_cast(tess_multiply(coarse, tess_divide(room, bound)), TESS_I64);
    tess_array *points = tess_multiply(drawing->uniform, tess_sum(fine, TESS_AXES_ALL));
    return tess_searchsorted(tess_cumsum(fine, 0), tess_cast(points, TESS_I64), true);
}

// Each index waits an exponential time whose rate is its weight, and they are taken as they come.
static tess_array *
race_weights(const struct tsi_drawing *drawing, tess_array *weights, int64_t count)
{
    const int64_t wanted = tsi_node_count(drawing->uniform);
    tess_array *times =
        tess_random_exponential(drawing->session, TESS_SHAPE(count), TESS_CHUNKS_AUTO, 1);
    tess_array *speeds = tess_divide(relative_weights(drawing, weights, wanted), times);
    return tess_reshape(tess_argtopk(speeds, wanted, 0), tess_array_shape(drawing->uniform));
}

static tess_array *
choose_by_weights(const struct tsi_drawing *drawing, int64_t count, bool replace,
                  tess_array *weights)
{
    if (weights->status != TESS_OK) {
        return weights;
    }
    if (weights->grid.ndim != 1 || tsi_node_count(weights) != count) {
        char text[TSI_OPERANDS_TEXT_MAX];
        return tsi_node_fail(drawing->session, TESS_ESHAPE, drawing->name,
                             "weights of %s for %" PRId64 " elements",
                             tsi_broadcast_text(text, &weights, 1), count);
    }
    if (tsi_node_count(drawing->uniform) == 0) {
        return tess_cast(drawing->uniform, TESS_I64);
    }
    return tsi_array_rechunk((replace ? invert_weights : race_weights)(drawing, weights, count),
                             &drawing->uniform->grid);
}

TSI_BUILD(random_choice, tess_shape shape, tess_chunks chunks, int64_t count, bool replace,
          tess_array *weights)
{
    struct tsi_drawing drawing;
    if (!tsi_drawing_init(&drawing, builder, &shape, &chunks)) {
        return builder->failed;
    }
    const int64_t wanted = tsi_node_count(drawing.uniform);
    if (count < (replace ? wanted > 0 : wanted)) {
        return tsi_node_fail(builder->session, TESS_EINVAL, drawing.name,
                             "%" PRId64 " elements cannot be drawn from %" PRId64, wanted, count);
    }
    if (weights != NULL) {
        return choose_by_weights(&drawing, count, replace, tess_cast(weights, TESS_F64));
    }
    return replace && count > 0
               ? tess_random_integers(builder->session, shape, chunks, TESS_I64, 0, count)
               : permute(&drawing, count);
}
