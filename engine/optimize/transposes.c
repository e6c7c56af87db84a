// SPDX-License-Identifier: Apache-2.0
//
// Reduces a transposed array in the order in which its elements are stored, and transposes the
// smaller result instead. x.T.sum(0) then has the speed and the bits of x.sum(1). A fit along an
// axis is treated like a reduction.

#include <string.h>

#include "engine/graph/calls/describe.h"
#include "engine/graph/constructors/view.h"
#include "engine/optimize/rewrite.h"

enum { VISITS_MAX = 64 };

struct search {
    const struct tsi_grid *grid; // of the operand of the reduction
    int visits;
    bool is_found;
    int order[TESS_NDIM_MAX]; // its axes, the one that is stored outermost first
};

// Notes the order of an array that is stored. `axes` has the axis of the reduction's operand for
// each of its own, or −1. False if an earlier array has another order.
static bool
note_stored(struct search *search, const int *axes, int ndim)
{
    int order[TESS_NDIM_MAX] = {0};
    uint32_t named = 0;
    int count = 0;
    for (int a = 0; a < search->grid->ndim; a++) {
        named |= (uint32_t)(search->grid->axis[a].size == 1) << a;
    }
    const uint32_t single = named;
    for (int a = 0; a < ndim; a++) {
        if (axes[a] >= 0 && (single >> axes[a] & 1) == 0) {
            named |= UINT32_C(1) << axes[a];
            // Axes of one element keep their positions.
            for (; (single >> count & 1) != 0; count++) {
                order[count] = count;
            }
            order[count++] = axes[a];
        }
    }
    for (; count < search->grid->ndim; count++) {
        order[count] = count;
    }
    if (named != (UINT32_C(1) << search->grid->ndim) - 1) {
        return true; // it is broadcast, so it is small
    }
    const bool agrees = !search->is_found || memcmp(order, search->order, sizeof order) == 0;
    memcpy(search->order, order, sizeof order);
    search->is_found = true;
    return agrees;
}

// Whether all full-sized arrays that `x` is computed from, element by element, have one order.
static bool
find_order(struct search *search, const struct tess_array *x, const int *axes)
{
    const bool is_fused = !x->kept && (x->kind == TSI_NODE_MAP || x->kind == TSI_NODE_CAST ||
                                       x->kind == TSI_NODE_VIEW || x->kind == TSI_NODE_CONST);
    if (!is_fused) {
        return note_stored(search, axes, x->grid.ndim);
    }
    int below[TESS_NDIM_MAX];
    for (int a = 0; x->kind == TSI_NODE_VIEW && a < x->operand[0]->grid.ndim; a++) {
        below[a] = x->view.axis[a] >= 0 ? axes[x->view.axis[a]] : -1;
    }
    bool agrees = ++search->visits <= VISITS_MAX;
    for (int i = 0; i < x->operand_count && agrees; i++) {
        agrees = find_order(search, x->operand[i], x->kind == TSI_NODE_VIEW ? below : axes);
    }
    return agrees;
}

// The index that an arg-reduction returns depends on the order of the reduced axes.
static bool
may_reorder(const struct tsi_node_reduce *reduce)
{
    return !tsi_reduction_tells_index(reduce->reduction) || __builtin_popcount(reduce->axes) == 1;
}

static struct tess_array *
reduce_in_order(struct tsi_rewrite *rewrite, const struct tess_array *x, const int *order)
{
    struct tess_array *operand = tsi_rewrite_result(rewrite, x->operand[0]);
    struct tsi_node_view turn = tsi_view_identity(operand->grid.ndim);
    struct tsi_node_view back = tsi_view_identity(x->grid.ndim);
    struct tsi_grid grid = operand->grid;
    struct tess_array draft = *x;
    const uint32_t dropped = x->reduce.keepdims ? 0 : x->reduce.axes;
    draft.reduce.axes = 0;
    for (int a = 0, kept = 0; a < grid.ndim; a++) {
        const int own = order[a];
        turn.axis[own] = a;
        grid.axis[a] = operand->grid.axis[own];
        draft.reduce.axes |= (x->reduce.axes >> own & 1) << a;
        if ((dropped >> own & 1) == 0) {
            back.axis[kept] = own - __builtin_popcount(dropped & ((UINT32_C(1) << own) - 1));
            draft.grid.axis[kept] = x->grid.axis[back.axis[kept]];
            kept++;
        }
    }
    operand = tsi_rewrite_view(rewrite, x, operand, &turn, &grid);
    draft.operand = &operand;
    return tsi_rewrite_view(rewrite, x, tsi_rewrite_node(rewrite, x, &draft), &back, &x->grid);
}

static struct tsi_grid
permute_grid(const struct tsi_grid *grid, const int *order)
{
    struct tsi_grid permuted = *grid;
    for (int a = 0; a < grid->ndim; a++) {
        permuted.axis[a] = grid->axis[order[a]];
    }
    return permuted;
}

// All inputs of a fit have the axes of its result (engine/ops/statistics/batch.h).
static struct tess_array *
fit_in_order(struct tsi_rewrite *rewrite, const struct tess_array *x, const int *order)
{
    struct tsi_call_words *words = tsi_rewrite_read_call(rewrite, x, tsi_fit_descriptor.name);
    union tsi_parameters parameters;
    if (words == NULL ||
        !tsi_descriptor_decode(&tsi_fit_descriptor, &words->call.arguments, &parameters)) {
        return NULL;
    }
    struct tsi_node_view turn = tsi_view_identity(x->grid.ndim);
    struct tsi_node_view back = turn;
    for (int a = 0; a < x->grid.ndim; a++) {
        turn.axis[order[a]] = a;
        back.axis[a] = order[a];
    }
    for (int i = 0; i < words->call.input_count; i++) {
        struct tsi_call_input *input = &words->inputs[i];
        const struct tsi_call_input old = *input;
        const struct tsi_grid grid = permute_grid(&old.array->grid, order);
        input->array =
            tsi_rewrite_view(rewrite, x, tsi_rewrite_result(rewrite, x->operand[i]), &turn, &grid);
        for (int a = 0; a < grid.ndim; a++) {
            input->axis[a] = old.axis[order[a]];
            input->axis[a].axis = input->axis[a].axis < 0 ? -1 : a;
        }
    }
    words->call.loop = words->results[0].grid = permute_grid(&x->grid, order);
    parameters.fit.axis = turn.axis[parameters.fit.axis];
    rewrite->failed = rewrite->failed || !tsi_describe_call(&words->call, &tsi_fit_descriptor,
                                                            &parameters, &rewrite->arena);
    return tsi_rewrite_view(rewrite, x, tsi_rewrite_call(rewrite, x, &words->call, words->dtypes),
                            &back, &x->grid);
}

static struct tess_array *
reorder(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    const bool is_call = x->kind == TSI_NODE_CALL;
    if (is_call ? strcmp(tsi_call_words_function(x), tsi_fit_descriptor.name) != 0
                : !may_reorder(&x->reduce)) {
        return NULL;
    }
    const struct tess_array *operand = tsi_rewrite_result(rewrite, x->operand[0]);
    const struct tsi_node_view same = tsi_view_identity(operand->grid.ndim);
    struct search search = {.grid = &operand->grid};
    const bool applies = operand->grid.ndim > 1 && find_order(&search, operand, same.axis) &&
                         search.is_found && memcmp(search.order, same.axis, sizeof same.axis) != 0;
    return applies ? (is_call ? fit_in_order : reduce_in_order)(rewrite, x, search.order) : NULL;
}

void
tsi_pass_transposes(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(REDUCE) | TSI_HAS(CALL), reorder);
}
