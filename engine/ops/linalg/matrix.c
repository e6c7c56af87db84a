// SPDX-License-Identifier: Apache-2.0
//
// Tiles follow from the chunks of an operand alone, never from the machine: they decide the bits.
// The user thus sets the memory of a task by the size of a chunk, whatever its shape.

#include "engine/ops/linalg/matrix.h"
#include "engine/graph/calls/describe.h"

#include <inttypes.h>
#include <math.h>

#include "engine/base/saturate.h"
#include "engine/graph/arguments/broadcast.h"
#include "engine/ops/linalg/small_kernel.h"

// Small chunks are put together while there would be more steps, up to tiles of this side.
enum { STEPS_USUAL = 32, GROWN_TILE_MAX = 512 };

tess_array *
tsi_matrix_any(tess_array *x)
{
    return x->grid.ndim >= 2
               ? tess_cast(x, tsi_array_floating(x->dtype))
               : tsi_array_fail_shapes(x, NULL, "the matrix is an array with fewer than two axes");
}

tess_array *
tsi_matrix_square(tess_array *x)
{
    x = tsi_matrix_any(x);
    return tsi_matrix_rows(x) == tsi_matrix_columns(x)
               ? x
               : tsi_array_fail_shapes(x, NULL, "the matrix is not square");
}

// `x` with the leading axes of `grid` before such rows and columns, in chunks of no more than it
// has.
static tess_array *
stack_as(tess_array *x, struct tsi_grid grid, struct tsi_axis rows, struct tsi_axis columns)
{
    grid.axis[grid.ndim++] = rows;
    grid.axis[grid.ndim++] = columns;
    tsi_chunking_halve(&grid, grid.ndim - 2, tsi_chunking_room(x));
    return tsi_array_rechunk(x, &grid);
}

static tess_array *
repeat_to(tess_array *x, const struct tsi_grid *leading)
{
    const int ndim = x->grid.ndim;
    return x->status == TESS_OK
               ? stack_as(x, *leading, x->grid.axis[ndim - 2], x->grid.axis[ndim - 1])
               : x;
}

static struct tsi_grid
leading_axes(const tess_array *x)
{
    struct tsi_grid grid = x->grid;
    grid.ndim -= 2;
    return grid;
}

bool
tsi_matrix_system(tess_array **a, tess_array **b)
{
    const bool is_vector = (*b)->grid.ndim == 1;
    tess_array *const pair[] = {*a, is_vector ? tess_expand_dims(*b, TESS_AXIS(1)) : *b};
    struct tsi_grid leading;
    struct tsi_error error;
    if (pair[0]->status != TESS_OK || pair[1]->status != TESS_OK) {
        *a = *b = pair[pair[0]->status == TESS_OK];
    } else if (pair[1]->grid.ndim < 2 || tsi_matrix_rows(*a) != tsi_matrix_rows(pair[1])) {
        *a = *b = tsi_array_fail_shapes(*a, *b, "the numbers of rows differ");
    } else if (tsi_broadcast_grid(pair, 2, 2, &leading, &error) != TESS_OK) {
        *a = *b = tsi_array_fail_shapes(*a, *b, error.text);
    } else {
        const tess_dtype dtype = tess_dtype_promote((*a)->dtype, tsi_array_floating((*b)->dtype));
        *a = repeat_to(tess_cast(pair[0], dtype), &leading);
        *b = repeat_to(tess_cast(pair[1], dtype), &leading);
    }
    return is_vector;
}

int64_t
tsi_matrix_rows(const tess_array *x)
{
    return tsi_array_size(x, -2);
}

int64_t
tsi_matrix_columns(const tess_array *x)
{
    return tsi_array_size(x, -1);
}

int64_t
tsi_matrix_shorter(const tess_array *x)
{
    return tsi_number_smaller(tsi_matrix_rows(x), tsi_matrix_columns(x));
}

int64_t
tsi_matrix_tile_elements(const tess_array *x)
{
    const int ndim = x->grid.ndim;
    const int64_t own =
        ndim < 2 ? 0
                 : tsi_saturate_multiply_i64(tsi_axis_chunk_size_max(&x->grid.axis[ndim - 2]),
                                             tsi_axis_chunk_size_max(&x->grid.axis[ndim - 1]));
    const int64_t side =
        tsi_number_larger(TSI_MATRIX_TILE_MIN,
                          tsi_number_smaller(tsi_matrix_shorter(x) / STEPS_USUAL, GROWN_TILE_MAX));
    return tsi_number_larger(tsi_number_smaller(own, TSI_DENSE_ELEMENTS_MAX / 4), side * side);
}

int64_t
tsi_matrix_widen(const tess_array *x, int64_t width)
{
    return tsi_number_larger(width, tsi_matrix_shorter(x) / TSI_MATRIX_STEPS_MAX + 1);
}

int64_t
tsi_matrix_tile(const tess_array *x)
{
    return tsi_matrix_widen(x, (int64_t)sqrt((double)tsi_matrix_tile_elements(x)));
}

tess_array *
tsi_matrix_cut(tess_array *x, int64_t rows, int64_t columns)
{
    return x->status != TESS_OK
               ? x
               : stack_as(x, leading_axes(x), tsi_axis_regular(tsi_matrix_rows(x), rows),
                          tsi_axis_regular(tsi_matrix_columns(x), columns));
}

tess_array *
tsi_matrix_adjoint(tess_array *x)
{
    return tess_swapaxes(tsi_array_conj(x), -1, -2);
}

tess_array *
tsi_matrix_zeros(tess_array *like, int64_t rows, int64_t columns)
{
    const struct tsi_grid leading = leading_axes(like);
    return like->status != TESS_OK
               ? like
               : repeat_to(tess_zeros(like->session, TESS_SHAPE(rows, columns),
                                      TESS_CHUNKS_EACH(tsi_matrix_tile(like)), like->dtype),
                           &leading);
}

tess_array *
tsi_matrix_eye(tess_array *like, int64_t rows, int64_t columns)
{
    const struct tsi_grid leading = leading_axes(like);
    return like->status != TESS_OK
               ? like
               : repeat_to(tess_eye(like->session, rows, columns, 0,
                                    TESS_CHUNKS_EACH(tsi_matrix_tile(like)), like->dtype),
                           &leading);
}

tess_array *
tsi_matrix_phase(tess_array *x)
{
    return tess_where(tess_equal(x, tsi_array_number(x, 0)), tsi_array_number(x, 1), tess_sign(x));
}

struct tsi_axis
tsi_matrix_whole(int64_t size)
{
    return tsi_axis_regular(size, TESS_WHOLE_AXIS);
}

// `rule` for axis `axis` of `x`, in a loop that has the leading axes of `x`.
static struct tsi_map_axis
in_loop(const tess_array *x, int axis, struct tsi_map_axis rule)
{
    if (rule.axis < 0) {
        rule.extent = tsi_number_larger(
            tsi_number_smaller(rule.extent, tsi_array_size(x, axis) - rule.offset), 1);
    } else {
        rule.axis += x->grid.ndim - 2;
    }
    return rule;
}

static struct tsi_grid
with_matrices(struct tsi_grid leading, struct tsi_axis rows, struct tsi_axis columns)
{
    leading.axis[leading.ndim++] = rows;
    leading.axis[leading.ndim++] = columns;
    return leading;
}

// Fills the inputs, and the most elements of one matrix that a task has. Returns a failed array or
// NULL.
static tess_array *
read_inputs(const struct tsi_matrix_step *step, struct tsi_call_input *inputs, int64_t *elements)
{
    *elements = tsi_saturate_multiply_i64(tsi_axis_chunk_size_max(&step->rows),
                                          tsi_axis_chunk_size_max(&step->columns));
    for (int i = 0; i < step->descriptor->inputs[0]; i++) {
        tess_array *x = step->inputs[i].x;
        if (x->status != TESS_OK) {
            return x;
        }
        const int last = x->grid.ndim - 1;
        const struct tsi_grid loop = with_matrices(leading_axes(x), step->rows, step->columns);
        inputs[i] = tsi_call_elements(x);
        inputs[i].axis[last - 1] = in_loop(x, -2, step->inputs[i].rows);
        inputs[i].axis[last] = in_loop(x, -1, step->inputs[i].columns);
        const tess_box box = tsi_describe_box(&inputs[i], &loop);
        *elements = tsi_number_larger(*elements, box.size[last - 1] * box.size[last]);
    }
    return *elements <= TSI_DENSE_ELEMENTS_MAX
               ? NULL
               : TSI_ARRAY_FAIL(step->inputs[0].x, TESS_ELIMIT,
                                "a task would hold %" PRId64
                                " elements of one matrix; LAPACK takes %" PRId64,
                                *elements, TSI_DENSE_ELEMENTS_MAX);
}

tess_array *
tsi_matrix_make(const struct tsi_matrix_step *step, tess_array **arrays)
{
    const struct tsi_descriptor *descriptor = step->descriptor;
    struct tsi_call_input inputs[TSI_DENSE_BOXES_MAX] = {0};
    struct tsi_call_result results[TSI_DENSE_BOXES_MAX];
    int64_t elements = 0;
    tess_array *bad = read_inputs(step, inputs, &elements);
    if (bad != NULL) {
        for (int i = 0; arrays != NULL && i <= descriptor->other_results; i++) {
            arrays[i] = bad;
        }
        return bad;
    }
    const tess_array *first = step->inputs[0].x;
    struct tsi_grid leading = leading_axes(first);
    tsi_chunking_halve(&leading, leading.ndim,
                       2 * (tsi_chunking_room(first) / tsi_number_larger(elements, 1)));
    for (int i = 0; i <= descriptor->other_results; i++) {
        results[i].dtype =
            tsi_dense_dtype(descriptor->form, descriptor->inputs[0] + i, first->dtype);
        results[i].grid = i == 0
                              ? with_matrices(leading, step->rows, step->columns)
                              : with_matrices(leading, tsi_matrix_whole(step->others[i - 1].rows),
                                              tsi_matrix_whole(step->others[i - 1].columns));
    }
    return tsi_step_make(
        (struct tsi_step){descriptor, step->parameters, .results = results, .arrays = arrays},
        inputs, descriptor->inputs[0]);
}

bool
tsi_matrix_is_small(const tess_array *x)
{
    return x->status == TESS_OK && tsi_dtype_part(x->dtype) == x->dtype &&
           tess_array_count(x) > 0 && tsi_matrix_rows(x) <= TSI_SMALL_MAX &&
           tsi_matrix_columns(x) <= TSI_SMALL_MAX;
}

tess_array *
tsi_matrix_map(const struct tsi_descriptor *descriptor, tess_array *x, tess_array *y, int64_t rows,
               int64_t columns)
{
    x = tsi_matrix_cut(x, TESS_WHOLE_AXIS, TESS_WHOLE_AXIS);
    y = y != NULL ? tsi_matrix_cut(y, TESS_WHOLE_AXIS, TESS_WHOLE_AXIS) : x;
    struct tsi_matrix_step step = {
        .descriptor = descriptor,
        .rows = tsi_matrix_whole(rows),
        .columns = tsi_matrix_whole(columns),
    };
    for (int i = 0; i < TSI_DENSE_BOXES_MAX - 1; i++) {
        step.inputs[i] = (struct tsi_matrix_read){i == 0 ? x : y, TSI_SPAN_ALL, TSI_SPAN_ALL};
    }
    return tsi_matrix_make(&step, NULL);
}
