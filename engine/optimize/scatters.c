// SPDX-License-Identifier: Apache-2.0
//
// Flattens chains of assignments by arrays of indices. Each assignment of a chain would copy the
// whole array. Here one call applies many assignments in their order.

#include "engine/optimize/slices.h"

#define SCATTER "tessera.scatter"

enum {
    BATCH_MAX = (TESS_INPUTS_MAX - 1) / 2, // assignments of one call
    // A task has the indices and the values of its whole batch at once, so together they may be at
    // most as large as the array.
    ASSIGNED_SHARE = 2,
};

static bool
is_rechunk(const struct tess_array *x)
{
    bool is = x->kind == TSI_NODE_VIEW && !x->kept && x->grid.ndim == x->operand[0]->grid.ndim;
    for (int a = 0; a < x->grid.ndim && is; a++) {
        is = x->view.axis[a] == a && x->view.offset[a] == 0 && x->view.stride[a] == 1 &&
             x->grid.axis[a].size == x->operand[0]->grid.axis[a].size;
    }
    return is;
}

static bool
is_reshape(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const struct tsi_call_words *words = tsi_rewrite_read_call(rewrite, x, TSI_FUNCTION_PASS);
    return words != NULL && tsi_slices_is_reshape(words);
}

// Whether `x` is one assignment, and not persisted. Its words are then in `rewrite->words`.
static bool
is_scatter(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    return x->operand_count == 3 && tsi_rewrite_read_call(rewrite, x, SCATTER) != NULL &&
           rewrite->words->call.input_count == 3 &&
           rewrite->words->call.arguments.integer_count == 1 &&
           tsi_grid_equal(&x->grid, &x->operand[0]->grid);
}

// The assignment whose result only the assignment `x` reads, along the same axis; or NULL. The
// array may have had another shape or other chunks in between.
static struct tess_array *
find_earlier(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const struct tsi_order *order = rewrite->order;
    struct tess_array *y = x->operand[0];
    while (tsi_order_sole_user(order, y) != NULL) {
        if (is_rechunk(y)) {
            y = y->operand[0];
        } else if (is_reshape(rewrite, y) && tsi_order_sole_user(order, y->operand[0]) != NULL &&
                   is_reshape(rewrite, y->operand[0]) &&
                   tsi_grid_equal(&y->grid, &y->operand[0]->operand[0]->grid)) {
            y = y->operand[0]->operand[0];
        } else {
            const int64_t axis =
                is_scatter(rewrite, y) ? rewrite->words->call.arguments.integers[0] : -1;
            return is_scatter(rewrite, x) && axis == rewrite->words->call.arguments.integers[0] &&
                           tsi_grid_equal(&x->grid, &y->grid)
                       ? y
                       : NULL;
        }
    }
    return NULL;
}

static int64_t
count_assigned(const struct tess_array *x)
{
    return tsi_grid_chunk_elements_max(&x->operand[2]->grid);
}

// Lists the batch that ends with `x`, the last assignment first, and returns its length.
static int
list_batch(struct tsi_rewrite *rewrite, struct tess_array *x, struct tess_array **batch)
{
    int64_t room = tsi_grid_chunk_elements_max(&x->grid) / ASSIGNED_SHARE;
    int count = 0;
    for (; x != NULL && count < BATCH_MAX && (room -= count_assigned(x)) >= 0;
         x = find_earlier(rewrite, x)) {
        batch[count++] = x;
    }
    return count;
}

static struct tess_array *
flatten(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    const bool *ends_batch = rewrite->context;
    struct tess_array *batch[BATCH_MAX];
    const int count =
        ends_batch[tsi_order_index(rewrite->order, x)] ? list_batch(rewrite, x, batch) : 0;
    struct tsi_call_input *inputs =
        count > 1 ? tsi_rewrite_alloc(rewrite, 1 + 2 * (size_t)count, sizeof *inputs) : NULL;
    tess_dtype dtypes[1 + 2 * BATCH_MAX];
    struct tsi_call_words *words = NULL;
    for (int i = 0; i < count && inputs != NULL; i++) {
        words = tsi_rewrite_read_words(rewrite, batch[count - 1 - i]);
        for (int k = i > 0; k < 3 && words != NULL; k++) {
            inputs[2 * i + k] = words->inputs[k];
            inputs[2 * i + k].array = tsi_rewrite_result(rewrite, words->inputs[k].array);
            dtypes[2 * i + k] = words->dtypes[k];
        }
    }
    if (words == NULL) {
        return NULL;
    }
    struct tsi_call call = words->call;
    call.inputs = inputs;
    call.input_count = 1 + 2 * count;
    return tsi_rewrite_call(rewrite, x, &call, dtypes);
}

void
tsi_pass_scatters(struct tsi_rewrite *rewrite)
{
    const struct tsi_order *order = rewrite->order;
    bool *ends_batch = NULL;
    bool *is_inner = NULL;
    for (size_t i = order->entries.count; i-- > 0 && !rewrite->failed;) {
        struct tess_array *x = order->entries.items[i].array;
        if (order->entries.items[i].kind != TSI_HAS(CALL) || (is_inner != NULL && is_inner[i]) ||
            !is_scatter(rewrite, x)) {
            continue;
        }
        struct tess_array *batch[BATCH_MAX];
        const int count = list_batch(rewrite, x, batch);
        if (count > 1 && ends_batch == NULL) {
            ends_batch = tsi_rewrite_alloc(rewrite, order->entries.count, sizeof *ends_batch);
            is_inner = tsi_rewrite_alloc(rewrite, order->entries.count, sizeof *is_inner);
        }
        for (int k = 1; k < count && !rewrite->failed; k++) {
            ends_batch[i] = is_inner[tsi_order_index(order, batch[k])] = true;
        }
    }
    rewrite->context = ends_batch;
    if (ends_batch != NULL && !rewrite->failed) {
        tsi_rewrite_apply_to(rewrite, TSI_HAS(CALL), flatten);
    }
}
