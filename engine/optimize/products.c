// SPDX-License-Identifier: Apache-2.0
//
// Gives matrix products blocks that can be computed efficiently. A stack of vectors that all meet
// the same matrix becomes one matrix, and a large product that is nearly all in one block is
// divided, so that several threads can share it. Only shapes and chunks decide this.
//
// A weighted sum of rows in the caller's memory reads longer rows than its chunks have, because the
// processor prefetches them better. That changes no bits, so it may depend on the machine.

#include "engine/base/machine.h"
#include "engine/base/number.h"
#include "engine/base/product_block.h"
#include "engine/base/threshold.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/session.h"
#include "engine/optimize/rewrite.h"

// The sizes from which a product is divided.
#define MULTIPLICATIONS_MIN ((double)tsi_threshold(1 << 26))
#define ELEMENTS_MIN ((double)tsi_threshold(1 << 20))

// The share of the work in the largest block above which it is divided.
#define SHARE_MAX 0.65

enum {
    STACKED_MIN = 4,
    // With a shorter inner axis, joining the pieces of the result costs what dividing gains.
    INNER_MIN = 16,
    // A larger result is not divided, because its pieces would need much more memory.
    RESULT_MAX = 1 << 22,
    PIECES_MAX = 4,
    // A piece has at least this length if there are more than two, since each repeats some packing.
    PIECE_MIN = 384,
};

static int64_t
longest(const struct tess_array *x, int axis)
{
    return tsi_axis_chunk_size_max(&x->grid.axis[axis]);
}

static struct tess_array *
multiply(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tess_array *left,
         struct tess_array *right)
{
    if (rewrite->failed) {
        return NULL;
    }
    struct tsi_grid grid = left->grid;
    grid.axis[grid.ndim - 1] = right->grid.axis[grid.ndim - 1];
    return tsi_rewrite_copy(rewrite, x, &grid, (struct tess_array *[]){left, right});
}

// The product of `operands` in the chunks of `x`.
static struct tess_array *
multiply_as(struct tsi_rewrite *rewrite, const struct tess_array *x,
            struct tess_array *const operands[2])
{
    const struct tsi_node_view same = tsi_view_identity(x->grid.ndim);
    return tsi_rewrite_view(rewrite, x, multiply(rewrite, x, operands[0], operands[1]), &same,
                            &x->grid);
}

static struct tess_array *
swap_axes(struct tsi_rewrite *rewrite, struct tess_array *x, int first, int second)
{
    if (rewrite->failed || first == second) {
        return x;
    }
    struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    struct tsi_grid grid = x->grid;
    view.axis[first] = second;
    view.axis[second] = first;
    grid.axis[first] = x->grid.axis[second];
    grid.axis[second] = x->grid.axis[first];
    return tsi_rewrite_view(rewrite, x, x, &view, &grid);
}

static bool
is_repeated(const struct tess_array *x, int axis)
{
    bool is = x->kind == TSI_NODE_VIEW && !x->kept;
    for (int a = 0; is && a < x->operand[0]->grid.ndim; a++) {
        is = x->view.axis[a] != axis;
    }
    return is;
}

// If operand `side` of `x` is a stack of vectors, they become the rows of the left operand.
static struct tess_array *
join_vectors(struct tsi_rewrite *rewrite, const struct tess_array *x, int side)
{
    const int rows = x->grid.ndim - 2;
    const int stack = rows - 1;
    struct tess_array *vectors = tsi_rewrite_result(rewrite, x->operand[side]);
    struct tess_array *matrix = tsi_rewrite_result(rewrite, x->operand[1 - side]);
    if (stack < 0 || x->grid.axis[rows + side].size != 1 || longest(x, stack) < STACKED_MIN ||
        !is_repeated(matrix, stack) || is_repeated(vectors, stack) ||
        x->grid.axis[rows + side].count != 1) {
        return NULL;
    }
    matrix = tsi_rewrite_run(rewrite, x, matrix, stack, 0, &x->grid.axis[rows + side]);
    matrix = swap_axes(rewrite, matrix, rows, rows + side);
    vectors = swap_axes(rewrite, swap_axes(rewrite, vectors, rows, rows + side), stack, rows);
    struct tess_array *product = multiply(rewrite, x, vectors, matrix);
    return swap_axes(rewrite, swap_axes(rewrite, product, stack, rows), rows, rows + side);
}

static bool
is_one_large_block(const struct tess_array *x)
{
    const int last = x->grid.ndim - 1;
    const struct tess_array *left = x->operand[0];
    const struct tess_array *right = x->operand[1];
    const int64_t inner = left->grid.axis[last].size;
    const double work = (double)tsi_node_count(x) * (double)inner;
    const double elements = (double)tsi_number_larger(tsi_node_count(left), tsi_node_count(right));
    // The planner cuts the inner axis beside a vector as the matrix has it.
    const int64_t depth = x->grid.axis[last - 1].size == 1
                              ? tsi_number_smaller(longest(left, last), longest(right, last - 1))
                              : longest(left, last);
    return inner >= INNER_MIN && tsi_node_count(x) <= RESULT_MAX &&
           (work >= MULTIPLICATIONS_MIN || elements >= ELEMENTS_MIN) &&
           (double)tsi_grid_chunk_elements_max(&x->grid) * (double)depth > SHARE_MAX * work;
}

static const struct tess_array *
base_of(const struct tess_array *x)
{
    return x->kind == TSI_NODE_VIEW && !x->kept ? x->operand[0] : x;
}

// The axis of the result to divide, or its number of axes for the inner one.
static int
choose_axis(const struct tess_array *x)
{
    const int rows = x->grid.ndim - 2;
    for (int a = 0; a < rows; a++) {
        if (x->grid.axis[a].size > 1) {
            return a;
        }
    }
    const int64_t m = x->grid.axis[rows].size;
    const int64_t n = x->grid.axis[rows + 1].size;
    const int64_t k = x->operand[0]->grid.axis[rows + 1].size;
    // A symmetric product takes half of the work only while it is square.
    const bool may_be_symmetric = m == n && x->operand[0] != x->operand[1] &&
                                  base_of(x->operand[0]) == base_of(x->operand[1]);
    if (may_be_symmetric) {
        return k >= PIECE_MIN ? rows + 2 : -1;
    }
    return k / INNER_MIN >= m ? rows + 2 : m >= n / 2 ? rows : rows + 1;
}

static struct tess_array *
divide(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const int rows = x->grid.ndim - 2;
    const int axis = is_one_large_block(x) ? choose_axis(x) : -1;
    if (axis < 0) {
        return NULL;
    }
    const bool is_inner = axis == rows + 2;
    const struct tsi_axis *old = is_inner ? &x->operand[1]->grid.axis[rows] : &x->grid.axis[axis];
    const int64_t pieces = axis < rows || old->size >= PIECES_MAX * PIECE_MIN ? PIECES_MAX : 2;
    const struct tsi_axis cut = is_inner && old->count >= PIECES_MAX
                                    ? *old
                                    : tsi_axis_regular(old->size, (old->size - 1) / pieces + 1);
    struct tess_array *operands[2];
    for (int side = 0; side < 2; side++) {
        const int inner = rows + 1 - side;
        operands[side] = tsi_rewrite_result(rewrite, x->operand[side]);
        if (axis != inner) {
            operands[side] =
                tsi_rewrite_run(rewrite, x, operands[side], is_inner ? inner : axis, 0, &cut);
        }
    }
    return multiply_as(rewrite, x, operands);
}

// The matrix of `v @ a` or `a.T @ v`, if it has dense rows in place and nothing else reads it.
static struct tess_array *
find_rows_in_place(const struct tsi_rewrite *rewrite, const struct tess_array *x, int side)
{
    struct tess_array *a = x->operand[side];
    if (side == 0) {
        bool is_turned = base_of(a) != a && a->operand[0]->grid.ndim == 2;
        for (int i = 0; is_turned && i < 2; i++) {
            is_turned = a->view.axis[i] == 1 - i && a->view.stride[i] == 1 &&
                        tsi_axis_equal(&a->grid.axis[1 - i], &a->operand[0]->grid.axis[i]);
        }
        a = is_turned ? a->operand[0] : NULL;
    }
    return a != NULL && a->kind == TSI_NODE_MEMORY && !a->kept && a->session->is_local &&
                   a->memory.stride[1] == (int64_t)tess_dtype_bytes(a->dtype) &&
                   tsi_order_sole_user(rewrite->order, a) != NULL
               ? a
               : NULL;
}

static struct tess_array *
lengthen_rows(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    enum { ROW_BYTES = 32768, COLUMNS_MIN = 8 };
    const int side = x->grid.axis[0].size == 1;
    struct tess_array *a = x->grid.ndim == 2 && x->grid.axis[1 - side].size == 1
                               ? find_rows_in_place(rewrite, x, side)
                               : NULL;
    if (a == NULL || a->grid.axis[1].count == 1 || longest(a, 0) < TSI_PRODUCT_ROWS_MIN ||
        tsi_grid_chunk_elements_max(&a->grid) < tsi_threshold(TSI_PRODUCT_ELEMENTS_MIN) ||
        x->operand[1 - side]->grid.axis[side].count > a->grid.axis[0].count) {
        return NULL;
    }
    const int64_t size = a->grid.axis[1].size;
    const int64_t tasks = tsi_number_larger(PIECES_MAX, 2 * (int64_t)tsi_machine_processors());
    const int64_t pieces = tsi_number_larger((tasks - 1) / a->grid.axis[0].count,
                                             (size * a->memory.stride[1] - 1) / ROW_BYTES) +
                           1;
    struct tess_array draft = {
        .name = a->name,
        .kind = TSI_NODE_MEMORY,
        .dtype = a->dtype,
        .epoch = a->epoch,
        .grid = {2, {a->grid.axis[0], tsi_axis_regular(size, (size - 1) / pieces + 1)}},
        .operand_count = 1,
        .operand = a->operand_count > 0 ? a->operand : &a,
        .memory = a->memory};
    draft.memory.lease = NULL; // the operand holds it
    // Chunks of very few columns have kernels that add in another order.
    if (pieces >= a->grid.axis[1].count ||
        tsi_axis_chunk_size_min(&a->grid.axis[1]) < COLUMNS_MIN ||
        tsi_axis_chunk_size_min(&draft.grid.axis[1]) < COLUMNS_MIN ||
        longest(&draft, 1) < longest(a, 1) ||
        (uint64_t)(tsi_grid_chunk_elements_max(&draft.grid) * a->memory.stride[1]) >
            a->session->whole_bytes) {
        return NULL;
    }
    struct tess_array *operands[2];
    operands[side] = swap_axes(rewrite, tsi_rewrite_node(rewrite, a, &draft), side, 1);
    operands[1 - side] = tsi_rewrite_result(rewrite, x->operand[1 - side]);
    return multiply_as(rewrite, x, operands);
}

static struct tess_array *
reblock(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    if (x->kind == TSI_NODE_VIEW) { // its operand may have become a view
        struct tess_array *below = tsi_rewrite_result(rewrite, x->operand[0]);
        return below != x->operand[0] ? tsi_rewrite_view(rewrite, x, below, &x->view, &x->grid)
                                      : NULL;
    }
    if (x->kind != TSI_NODE_MATMUL) {
        return NULL;
    }
    struct tess_array *made = join_vectors(rewrite, x, 0);
    made = made != NULL ? made : join_vectors(rewrite, x, 1);
    made = made != NULL ? made : divide(rewrite, x);
    return made != NULL ? made : lengthen_rows(rewrite, x);
}

void
tsi_pass_products(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply(rewrite, reblock);
}
