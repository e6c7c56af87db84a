// SPDX-License-Identifier: Apache-2.0
//
// One block product: for each batch index of the loop chunk, a matrix of (i, k) times one of (k,
// j). Where the loop chunk has several chunks of the inner axis k, their products are added up one
// after the other, each chunk seen where it is.
//
// The kernel takes matrices with rows or with columns of consecutive elements. A block whose view
// is neither, such as a slice with a step, a big-endian file or memory that repeats its rows, is
// packed first.

#include "engine/exec/run_matmul.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/exec/box.h"
#include "engine/kernel/matmul.h"
#include "engine/program/product.h"

// Whether every element of the view is at a whole number of elements from the first.
static bool
is_even(const struct tsi_run *run, const struct tsi_operand *view)
{
    const int64_t bytes = (int64_t)view->bytes;
    if ((uintptr_t)view->data % view->bytes != 0) {
        return false;
    }
    for (int i = 0; i < run->op->loop.ndim; i++) {
        if (view->stride[i] % bytes != 0) {
            return false;
        }
    }
    return true;
}

// The view's matrix over loop axes `rows` and `columns`; false if the kernel cannot take it.
static bool
find_matrix(const struct tsi_run *run, const struct tsi_operand *view, int rows, int columns,
            struct tsi_kernel_matrix *matrix)
{
    const int64_t bytes = (int64_t)view->bytes;
    const int64_t row_count = run->size[rows];
    const int64_t column_count = run->size[columns];
    if (view->swapped || !is_even(run, view)) {
        return false;
    }
    const int64_t row_step = row_count == 1 ? column_count : view->stride[rows] / bytes;
    const int64_t column_step = column_count == 1 ? row_count : view->stride[columns] / bytes;
    if ((column_count == 1 || column_step == 1) && row_step >= column_count) {
        *matrix = (struct tsi_kernel_matrix){view->data, row_step, false};
        return true;
    }
    if ((row_count == 1 || row_step == 1) && column_step >= row_count) {
        *matrix = (struct tsi_kernel_matrix){view->data, column_step, true};
        return true;
    }
    return false;
}

// An operand while the inner axis is gone through part by part.
struct factor {
    int input;
    int rows; // loop axes of its matrix
    int columns;
    bool is_whole;           // the view is that of all of the inner axis
    int64_t viewed;          // index of the inner axis that the view begins with
    int64_t end;             // the first index that is not in the present chunk
    size_t chunk;            // the present one of task->chunks
    int step;                // to the next one: the operand may run backward
    struct tsi_operand view; // what was bound
    struct tsi_operand part; // what is multiplied: a part of the view, or packed
    struct tsi_kernel_matrix matrix;
};

static int
inner_axis(const struct tsi_run *run)
{
    return run->op->loop.ndim - 1;
}

static bool
runs_backward(const struct tsi_index_map *map, int axis)
{
    for (int i = 0; i < map->ndim; i++) {
        if (map->axis[i].axis == axis) {
            return map->axis[i].stride < 0;
        }
    }
    return false;
}

// What is in several chunks for other reasons than the inner axis is gathered as a whole.
static tess_status
begin_factor(struct tsi_run *run, struct factor *factor)
{
    const struct tsi_input *const from = &run->op->inputs[factor->input];
    const int inner = inner_axis(run);
    const int64_t reach = tsi_operand_reach(run, factor->input, inner);
    factor->viewed = run->start[inner];
    factor->is_whole = reach == 0 || reach == run->size[inner];
    if (factor->is_whole) {
        factor->end = run->start[inner] + run->size[inner];
        return tsi_operand_bind(run, factor->input, &factor->view);
    }
    const struct tsi_grid *const source = &run->task->program->ops[from->op].array;
    const struct tsi_chunk_set set =
        tsi_index_map_deps(&from->map, &run->op->loop, source, run->task->chunk);
    const size_t count = (size_t)tsi_chunk_set_count(&set);
    const bool is_backward = runs_backward(&from->map, inner);
    factor->end = run->start[inner] + reach;
    factor->chunk = run->next_chunk + (is_backward ? count - 1 : 0);
    factor->step = is_backward ? -1 : 1;
    run->next_chunk += count;
    return TESS_OK;
}

// Goes on to the chunk that holds the first index of the rest, if the present one is at its end.
static void
advance_factor(struct tsi_run *run, struct factor *factor)
{
    const int inner = inner_axis(run);
    if (factor->end == run->start[inner]) {
        factor->chunk += (size_t)factor->step;
        factor->end += tsi_operand_reach(run, factor->input, inner);
    }
}

// Whether a matrix of floats in the caller's memory lies otherwise than in a chunk in C order,
// which is how a worker would get it. The order of additions depends on that.
static bool
is_turned(const struct tsi_run *run, const struct factor *factor)
{
    const int source = run->op->inputs[factor->input].op;
    const bool is_inner_first = factor->matrix.transposed == (factor->input == 0);
    return run->task->program->ops[source].work == TSI_WORK_FOREIGN &&
           (run->op->dtype == TESS_F32 || run->op->dtype == TESS_F64) &&
           run->size[factor->rows] > 1 && run->size[factor->columns] > 1 &&
           is_inner_first != tsi_operand_is_inner_first(run, factor->input);
}

static bool
has_vector(const struct tsi_run *run)
{
    return run->size[inner_axis(run) - 2] == 1 || run->size[inner_axis(run) - 1] == 1;
}

static tess_status
find_or_pack(struct tsi_run *run, struct factor *factor)
{
    if (find_matrix(run, &factor->part, factor->rows, factor->columns, &factor->matrix) &&
        (has_vector(run) || !is_turned(run, factor))) {
        return TESS_OK;
    }
    tess_status status =
        tsi_operand_pack(run, factor->input, factor->rows, factor->columns, &factor->part);
    if (status == TESS_OK &&
        !find_matrix(run, &factor->part, factor->rows, factor->columns, &factor->matrix)) {
        status = tsi_run_internal(run, "an operand does not vary along its own axes");
    }
    return status;
}

// The matrix of the part that the run's loop chunk is cut to at present.
static tess_status
take_part(struct tsi_run *run, struct factor *factor)
{
    const int inner = inner_axis(run);
    tess_status status = TESS_OK;
    if (!factor->is_whole) {
        const size_t next = run->next_chunk;
        run->next_chunk = factor->chunk;
        status = tsi_operand_bind(run, factor->input, &factor->view);
        run->next_chunk = next;
        factor->viewed = run->start[inner];
    }
    factor->part = factor->view;
    if (status != TESS_OK) {
        return status;
    }
    factor->part.data += (run->start[inner] - factor->viewed) * factor->part.stride[inner];
    return find_or_pack(run, factor);
}

// Whether the right operand is the transpose of the left one, and the block is on the diagonal.
// The program decides this, not the addresses, since it changes the order of additions.
static bool
is_symmetric(const struct tsi_run *run)
{
    const struct tsi_input *const inputs = run->op->inputs;
    const int i = run->op->loop.ndim - 3;
    bool is_same = inputs[0].op == inputs[1].op && run->start[i] == run->start[i + 1] &&
                   run->size[i] == run->size[i + 1];
    for (int a = 0; is_same && a < inputs[0].map.ndim; a++) {
        const struct tsi_map_axis *const left = &inputs[0].map.axis[a];
        const struct tsi_map_axis *const right = &inputs[1].map.axis[a];
        is_same = right->axis == (left->axis == i ? i + 1 : left->axis) &&
                  left->offset == right->offset && left->stride == right->stride;
    }
    return is_same;
}

// Multiplies a stack in pieces, between which the task may be cancelled.
static tess_status
multiply_stack(struct tsi_run *run, const struct tsi_kernel_stack *stack, int64_t product_bytes)
{
    enum { PIECE_ELEMENTS = 1 << 20 };
    const int64_t most = tsi_threshold(PIECE_ELEMENTS) / stack->m / stack->n / (stack->k + 1) + 1;
    struct tsi_kernel_stack piece = *stack;
    tess_status status = tsi_run_check(run);
    for (int64_t first = 0; first < stack->count && status == TESS_OK; first += most) {
        piece.count = stack->count - first < most ? stack->count - first : most;
        piece.a.data = (const char *)stack->a.data + first * stack->a_stride_bytes;
        piece.b.data = (const char *)stack->b.data + first * stack->b_stride_bytes;
        piece.c = (char *)stack->c + first * product_bytes;
        status = tsi_kernel_matmul_stack(&piece, run->error);
        status = status == TESS_OK ? tsi_run_check(run) : status;
    }
    return status;
}

// Multiplies into `out`, adding to what is there if `add`. The last batch axis is one stack.
static tess_status
multiply(struct tsi_run *run, const struct factor factors[2], bool add, void *out)
{
    const struct tsi_operand *const a = &factors[0].part;
    const struct tsi_operand *const b = &factors[1].part;
    const int batch = run->op->loop.ndim - 3;
    const int64_t *const size = run->size;
    const int64_t product_bytes = size[batch] * size[batch + 1] * (int64_t)a->bytes;
    struct tsi_kernel_stack stack = {
        .dtype = (tess_dtype)run->op->dtype,
        .count = batch > 0 ? size[batch - 1] : 1,
        .m = size[batch],
        .n = size[batch + 1],
        .k = size[batch + 2],
        .a = factors[0].matrix,
        .b = factors[1].matrix,
        .a_stride_bytes = batch > 0 ? a->stride[batch - 1] : 0,
        .b_stride_bytes = batch > 0 ? b->stride[batch - 1] : 0,
        .whole_length = run->op->loop.axis[batch + (size[batch] == 1)].size,
        .add = add,
        .is_symmetric = is_symmetric(run),
        .is_mirrored = is_turned(run, &factors[0]) || is_turned(run, &factors[1]),
        .c = out,
    };
    int64_t place[TESS_NDIM_MAX] = {0};
    for (;;) {
        const tess_status status = multiply_stack(run, &stack, product_bytes);
        stack.c = (char *)stack.c + stack.count * product_bytes;
        int i = batch - 2;
        for (; i >= 0; i--) {
            const int64_t moved = ++place[i] < size[i] ? 1 : 1 - size[i];
            stack.a.data = (const char *)stack.a.data + moved * a->stride[i];
            stack.b.data = (const char *)stack.b.data + moved * b->stride[i];
            if (moved == 1) {
                break;
            }
            place[i] = 0;
        }
        if (status != TESS_OK || i < 0) {
            return status;
        }
    }
}

tess_status
tsi_product_sum_begin(struct tsi_run *run, void *out, struct tsi_product_sum *sum)
{
    const int64_t length = run->size[inner_axis(run)];
    const size_t bytes = tess_dtype_bytes((tess_dtype)run->op->dtype);
    *sum = (struct tsi_product_sum){.out = out,
                                    .count = run->elements / length,
                                    .length = length,
                                    .group_rows = tsi_product_group_rows(run->op)};
    return sum->group_rows > 0 ? tsi_run_take(run, (size_t)sum->count * bytes, &sum->group)
                               : TESS_OK;
}

// Adds the product of the run's box, dividing it where a group ends.
static tess_status
add_part(struct tsi_run *run, struct factor factors[2], struct tsi_product_sum *sum)
{
    const int inner = inner_axis(run);
    const int64_t size = run->size[inner];
    const int64_t group_rows = sum->group_rows > 0 ? sum->group_rows : INT64_MAX;
    tess_status status = TESS_OK;
    for (int64_t left = size; left > 0 && status == TESS_OK; left -= run->size[inner]) {
        const int64_t within = sum->done % group_rows;
        void *const to = sum->done < group_rows ? sum->out : sum->group;
        run->size[inner] = tsi_number_smaller(left, group_rows - within);
        status = multiply(run, factors, within > 0, to);
        sum->done += run->size[inner];
        if (to != sum->out && (sum->done % group_rows == 0 || sum->done == sum->length)) {
            run->kernel->map[TSI_OP_ADD][run->op->dtype](sum->count, sum->out, sum->out, to, NULL);
        }
        for (int k = 0; k < 2 && left > run->size[inner]; k++) {
            factors[k].part.data += run->size[inner] * factors[k].part.stride[inner];
            factors[k].matrix.data = factors[k].part.data;
        }
    }
    run->size[inner] = size;
    return status;
}

tess_status
tsi_run_matmul_views(struct tsi_run *run, const struct tsi_operand views[2],
                     struct tsi_product_sum *sum)
{
    const int i = run->op->loop.ndim - 3;
    struct factor factors[2] = {
        {.input = 0, .rows = i, .columns = i + 2, .part = views[0]},
        {.input = 1, .rows = i + 2, .columns = i + 1, .part = views[1]},
    };
    const struct tsi_scratch_mark mark = tsi_scratch_mark(run->scratch);
    tess_status status = find_or_pack(run, &factors[0]);
    if (status == TESS_OK) {
        status = find_or_pack(run, &factors[1]);
    }
    if (status == TESS_OK) {
        status = add_part(run, factors, sum);
    }
    tsi_scratch_rewind(run->scratch, mark);
    return status;
}

// Adds up the products of the parts in their order, whatever the chunks of the inner axis are
// grouped to. The run's loop chunk is cut to the part meanwhile.
static tess_status
multiply_parts(struct tsi_run *run, struct factor factors[2], unsigned char *out)
{
    const int inner = inner_axis(run);
    const int64_t start = run->start[inner];
    const int64_t size = run->size[inner];
    const int64_t end = start + size;
    struct tsi_product_sum sum;
    tess_status status = tsi_product_sum_begin(run, out, &sum);
    const struct tsi_scratch_mark mark = tsi_scratch_mark(run->scratch);
    while (status == TESS_OK && run->start[inner] < end) {
        run->size[inner] = end - run->start[inner];
        advance_factor(run, &factors[0]);
        advance_factor(run, &factors[1]);
        const int64_t stop = factors[0].end < factors[1].end ? factors[0].end : factors[1].end;
        run->size[inner] = stop - run->start[inner];
        status = take_part(run, &factors[0]);
        if (status == TESS_OK) {
            status = take_part(run, &factors[1]);
        }
        if (status == TESS_OK) {
            status = add_part(run, factors, &sum);
        }
        tsi_scratch_rewind(run->scratch, mark);
        run->start[inner] = stop;
    }
    run->start[inner] = start;
    run->size[inner] = size;
    return status;
}

// The product in `out`, in C order of batch, i and j; zeros where k has no elements.
static tess_status
make_product(struct tsi_run *run, int64_t count, unsigned char *out)
{
    const int i = run->op->loop.ndim - 3;
    struct factor factors[2] = {
        {.input = 0, .rows = i, .columns = i + 2},
        {.input = 1, .rows = i + 2, .columns = i + 1},
    };
    if (run->elements == 0) {
        memset(out, 0, (size_t)count * tess_dtype_bytes((tess_dtype)run->op->dtype));
        return TESS_OK;
    }
    tess_status status = begin_factor(run, &factors[0]);
    if (status == TESS_OK) {
        status = begin_factor(run, &factors[1]);
    }
    if (status == TESS_OK) {
        status = tsi_kernel_matmul_begin((tess_dtype)run->op->dtype, run->error);
    }
    if (status != TESS_OK) {
        return status;
    }
    status = multiply_parts(run, factors, out);
    tsi_kernel_matmul_end((tess_dtype)run->op->dtype);
    return status;
}

tess_status
tsi_run_matmul(struct tsi_run *run)
{
    const struct tsi_chunk_op *const op = run->op;
    const tess_dtype dtype = (tess_dtype)op->dtype;
    void *product = run->task->out;
    int64_t count = 1;
    if (op->loop.ndim < 3 || op->input_count != 2) {
        return tsi_run_internal(run, "it is no product of two matrices");
    }
    for (int i = 0; i < op->loop.ndim - 1; i++) {
        count *= run->size[i];
    }
    if (op->matmul.finish) {
        return make_product(run, count, product);
    }
    // SUM and ANY have one plane, so that its elements are all of the output.
    const struct tsi_acc_layout layout = tsi_acc_layout(op->plane_reduction, dtype);
    if (layout.dtype[0] == dtype) {
        return make_product(run, count, product);
    }
    tsi_kernel_cast *const cast = run->kernel->cast[dtype][layout.dtype[0]];
    if (cast == NULL) {
        return tsi_run_internal(run, "there is no such cast of a product");
    }
    tess_status status = tsi_run_take(run, (size_t)count * tess_dtype_bytes(dtype), &product);
    if (status == TESS_OK) {
        status = make_product(run, count, product);
    }
    if (status == TESS_OK) {
        cast(count, run->task->out, product);
    }
    return status;
}
