// SPDX-License-Identifier: Apache-2.0
//
// One task multiplies a block of rows by a block of columns over a part of the inner axis. If there
// are several parts, they lie along a new first axis and are summed.

#include "engine/graph/dtypes/matmul_complex.h"

#include <limits.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/calls/describe.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/complex.h"

// Elements of both operands up to which a task takes the longer of their chunks of the inner axis.
enum { TAKEN_MAX = 1 << 22 };

static int64_t
longest(const struct tess_array *x, int axis)
{
    return tsi_axis_chunk_size_max(&x->grid.axis[x->grid.ndim + axis]);
}

static struct tsi_axis
cut_inner_axis(const struct tess_array *x, const struct tess_array *y)
{
    const int64_t longer = tsi_number_larger(longest(x, -1), longest(y, -2));
    int64_t taken = tsi_saturate_multiply_i64(longer, longest(x, -2) + longest(y, -1));
    for (int a = 0; a < x->grid.ndim - 2; a++) {
        taken = tsi_saturate_multiply_i64(taken, tsi_axis_chunk_size_max(&x->grid.axis[a]));
    }
    // A vector follows the matrix, whose chunks then need no copy.
    const int64_t length = longest(y, -1) == 1   ? longest(x, -1)
                           : longest(x, -2) == 1 ? longest(y, -2)
                                                 : longer;
    return tsi_axis_regular(x->grid.axis[x->grid.ndim - 1].size,
                            taken <= tsi_threshold(TAKEN_MAX)
                                ? length
                                : tsi_number_smaller(longest(x, -1), longest(y, -2)));
}

// A task needs each operand in one piece. If several tasks read the same blocks of `x`, these are
// joined once beforehand, and not by each of them.
static struct tess_array *
share_blocks(struct tess_array *x, int axis, struct tsi_axis inner, int64_t readers)
{
    struct tsi_grid grid = x->grid;
    if (readers == 1 || grid.axis[grid.ndim + axis].count <= inner.count) {
        return x;
    }
    grid.axis[grid.ndim + axis] = inner;
    return tsi_view_repeat(x, &grid, "matmul");
}

// `x` read by a loop whose leading axes begin at `first`, with its matrix on these loop axes. A
// negative one stands for the whole axis.
static struct tsi_call_input
read_blocks(struct tess_array *x, int first, int rows, int columns)
{
    const int batch = x->grid.ndim - 2;
    const struct tsi_call_input whole = tsi_call_whole(x);
    struct tsi_call_input input = tsi_call_elements(x);
    for (int a = 0; a < x->grid.ndim; a++) {
        input.axis[a].axis = a < batch ? first + a : a == batch ? rows : columns;
        input.axis[a] = input.axis[a].axis < 0 ? whole.axis[a] : input.axis[a];
    }
    return input;
}

static struct tess_array *
multiply_blocks(struct tess_array *x, struct tess_array *y, struct tsi_axis inner)
{
    const int first = inner.count > 1;
    struct tsi_call call = {.name = "matmul", .input_count = 2, .result_count = 1};
    call.loop.axis[0] = inner;
    call.loop.ndim = first;
    for (int a = 0; a < x->grid.ndim; a++) {
        call.loop.axis[call.loop.ndim++] = (a == x->grid.ndim - 1 ? y : x)->grid.axis[a];
    }
    struct tsi_call_result result = {x->dtype, call.loop};
    result.grid.axis[0] = first == 1 ? tsi_axis_regular(inner.count, 1) : call.loop.axis[0];
    const struct tsi_call_input inputs[] = {read_blocks(x, first, call.loop.ndim - 2, first - 1),
                                            read_blocks(y, first, first - 1, call.loop.ndim - 1)};
    call.inputs = inputs;
    call.results = &result;
    struct tsi_arena arena = {0};
    struct tess_array *made[TESS_RESULTS_MAX];
    if (tsi_describe_call(&call, &tsi_complex_product_descriptor,
                          &(tsi_complex_product_parameters){0}, &arena)) {
        tsi_call_nodes(x->session, &call, made);
    } else {
        made[0] = tsi_node_fail(x->session, TESS_ENOMEM, "matmul", "out of memory");
    }
    tsi_arena_fini(&arena);
    return made[0];
}

struct tess_array *
tsi_matmul_complex(struct tess_array *x, struct tess_array *y)
{
    if (tsi_node_count(x) == 0 || tsi_node_count(y) == 0 || x->grid.ndim > TESS_NDIM_MAX - 2 ||
        tsi_number_larger(longest(x, -2), longest(y, -1)) > INT_MAX ||
        tsi_number_larger(longest(x, -1), longest(y, -2)) > INT_MAX) {
        return NULL;
    }
    const struct tsi_axis inner = cut_inner_axis(x, y);
    struct tess_array *left = share_blocks(x, -1, inner, y->grid.axis[y->grid.ndim - 1].count);
    struct tess_array *right = share_blocks(y, -2, inner, x->grid.axis[x->grid.ndim - 2].count);
    if (left->status != TESS_OK || right->status != TESS_OK) {
        return left->status != TESS_OK ? left : right;
    }
    struct tess_array *parts = multiply_blocks(left, right, inner);
    const struct tsi_node_reduce sum = {.reduction = TSI_REDUCE_SUM, .axes = 1};
    return inner.count == 1 || parts->status != TESS_OK ? parts
                                                        : tsi_complex_reduce(parts, "matmul", &sum);
}
