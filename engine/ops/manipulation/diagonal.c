// SPDX-License-Identifier: Apache-2.0
//
// Diagonals. No two axes of an input follow one axis of a loop, so the n × n chunks of a square are
// lined up along one axis, on which every (n + 1)th lies on the diagonal; nobody asks for the
// others. That axis may have to be listed, so a long diagonal is taken in several squares.

#include <inttypes.h>

#include "engine/base/threshold.h"
#include "engine/ops/manipulation/reshape.h"

// Chunks along the side of a square, unless the squares, each a few operations, would be too many.
enum { SIDE_CHUNKS = 64, SQUARES_MAX = 4096 };

// The diagonal of the last two axes of `x`, cut by `cut`.
static tess_array *
of_square(struct tsi_builder *builder, tess_array *x, struct tsi_axis cut)
{
    const int axis = x->grid.ndim - 2;
    x = tsi_array_rechunk_axis(builder, tsi_array_rechunk_axis(builder, x, axis, cut), axis + 1,
                               cut);
    struct tsi_call_input input = tsi_call_chunks(tsi_reshape_merge_chunks(builder, x, axis, 2));
    struct tsi_grid grid = input.array->grid;
    input.axis[axis].stride = cut.count + 1;
    grid.axis[axis] = cut;
    return tsi_step_make((struct tsi_step){TSI_RUN(diagonal, 0), .grid = &grid}, &input, 1);
}

static tess_array *
take_square(struct tsi_builder *builder, tess_array *x, int64_t row, int64_t column, int64_t side)
{
    const int last = x->grid.ndim - 1;
    return tsi_array_slice(builder, tsi_array_slice(builder, x, last - 1, row, side, 1), last,
                           column, side, 1);
}

// Of the last two axes.
static tess_array *
diagonal(struct tsi_builder *builder, tess_array *x, int64_t offset)
{
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    const int last = x->grid.ndim - 1;
    const int64_t rows = x->grid.axis[last - 1].size;
    const int64_t columns = x->grid.axis[last].size;
    const int64_t row = offset < 0 ? -tsi_number_larger(offset, -rows) : 0;
    const int64_t column = offset > 0 ? tsi_number_smaller(offset, columns) : 0;
    x = take_square(builder, x, row, column, tsi_number_smaller(rows - row, columns - column));
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    const int64_t height = tsi_axis_chunk_size_max(&x->grid.axis[last - 1]);
    const int finer = height <= tsi_axis_chunk_size_max(&x->grid.axis[last]) ? last - 1 : last;
    const struct tsi_axis *cut = &x->grid.axis[finer];
    const int64_t each = tsi_number_larger(SIDE_CHUNKS, cut->count / SQUARES_MAX);
    const int64_t count = (cut->count - 1) / each + 1;
    tess_array **parts = tsi_builder_alloc(builder, count, sizeof *parts);
    for (int64_t i = 0; i < count && builder->failed == NULL; i++) {
        const int64_t start = tsi_axis_start(cut, i * each);
        const int64_t end = tsi_axis_start(cut, tsi_number_smaller((i + 1) * each, cut->count));
        tess_array *square = take_square(builder, x, start, start, end - start);
        if (tsi_builder_ok(builder, square)) {
            parts[i] = of_square(builder, square, square->grid.axis[finer]);
        }
    }
    return builder->failed != NULL ? builder->failed : tess_concatenate(parts, count, -1);
}

TSI_BUILD(diagonal, tess_array *x, int64_t offset, int axis, int other)
{
    return diagonal(builder, tess_moveaxis(x, TESS_ORDER(axis, other), TESS_ORDER(-2, -1)), offset);
}

TSI_BUILD(diag, tess_array *x, int64_t offset)
{
    if (x->grid.ndim != 1) {
        return x->grid.ndim == 2
                   ? diagonal(builder, x, offset)
                   : tsi_builder_fail(builder, x, TESS_ESHAPE, "the array must have 1 or 2 axes");
    }
    offset = tsi_number_larger(offset, -INT64_MAX);
    tess_array *row = tess_pad(x, TESS_AXIS(0), tsi_number_larger(offset, 0),
                               tsi_number_larger(-offset, 0), TESS_PAD_CONSTANT);
    if (!tsi_builder_ok(builder, row)) {
        return builder->failed;
    }
    // A square of so many float64 is a chunk of the usual size.
    enum { SIDE_MAX = 1448 };
    const struct tsi_axis side =
        tsi_chunking_split_axis(builder, &row->grid.axis[0], tsi_threshold(SIDE_MAX));
    tess_array *is_on =
        tess_eye(x->session, side.size, side.size, offset, TESS_CHUNKS_NONE, TESS_BOOL);
    return tess_where(tsi_array_rechunk(is_on, &(struct tsi_grid){2, {side, side}}), row,
                      tess_zeros(x->session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, x->dtype));
}
