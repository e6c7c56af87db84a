// SPDX-License-Identifier: Apache-2.0
//
// Computes the real and imaginary parts of a long complex expression as two real arrays.
//
// Complex numbers are stored as pairs along a last axis, and an operation such as a product
// interleaves its two parts with a `where` (engine/graph/dtypes/complex.c). In a loop, each step
// would separate and interleave them again. Here they are interleaved only where something needs
// pairs. Joins and assignments between two interleavings, as in a stencil, are applied to each part
// too.

#include <string.h>

#include "engine/graph/constructors/view.h"
#include "engine/optimize/join_calls.h"

enum {
    // Consecutive interleavings from which the pass pays. Shorter expressions work on pairs.
    DEPTH_MIN = 6,
    // Joins and assignments that are separated. Each adds operations, of which a plan has a limit.
    CALLS_MAX = 8192,
};

#define KINDS (TSI_HAS(MAP) | TSI_HAS(CAST) | TSI_HAS(VIEW))

struct split {
    int depth;        // interleavings on the longest path of nodes that can be separated
    bool is_followed; // by an interleaving, along such a path
    bool is_call;     // a call that is applied to each part
    struct tess_array *parts[2];
};

static struct split *
split_of(const struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    struct split *const *splits = rewrite->context;
    return &(*splits)[tsi_order_index(rewrite->order, x)];
}

static bool
has_pairs(const struct tess_array *x)
{
    const int last = x->grid.ndim - 1;
    return last >= 0 && x->grid.axis[last].size == 2 && x->grid.axis[last].count == 1;
}

static bool
interleaves(const struct tess_array *x)
{
    if (x->kind != TSI_NODE_MAP || x->op != TSI_OP_WHERE || !has_pairs(x)) {
        return false;
    }
    const struct tess_array *selector = x->operand[0];
    const struct tsi_node_source *source = &selector->source;
    bool does = selector->kind == TSI_NODE_SOURCE && source->source == TSI_SOURCE_ARANGE &&
                source->first == 0 && source->params.a == 0 && source->params.b == 1;
    for (int a = 0; a < x->grid.ndim && does; a++) {
        does = source->step[a] == (a == x->grid.ndim - 1);
    }
    return does;
}

// A view of `x`, a node of the order. If it selects a part that exists, it is a view of that.
static struct tess_array *
view_of(struct tsi_rewrite *rewrite, const struct tess_array *origin, struct tess_array *x,
        const struct tsi_node_view *view, const struct tsi_grid *grid)
{
    const struct split *split = split_of(rewrite, x);
    const int last = x->grid.ndim - 1;
    const bool is_part = split->parts[0] != NULL && view->axis[last] < 0;
    return tsi_rewrite_view(
        rewrite, origin,
        is_part ? split->parts[view->offset[last]] : tsi_rewrite_result(rewrite, x), view, grid);
}

static struct tess_array *
part_of(struct tsi_rewrite *rewrite, struct tess_array *x, int part, const struct tsi_grid *grid)
{
    struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    view.axis[grid->ndim] = -1;
    view.offset[grid->ndim] = part;
    if (x->kind != TSI_NODE_VIEW || x->kept) {
        return view_of(rewrite, x, x, &view, grid);
    }
    view = tsi_view_compose(&x->view, x->operand[0]->grid.ndim, &view);
    return view_of(rewrite, x, x->operand[0], &view, grid);
}

static struct tess_array *
interleave(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tess_array *const *parts)
{
    const struct tsi_node_view repeat = tsi_view_identity(x->grid.ndim - 1);
    struct tess_array selector = {.name = x->name,
                                  .kind = TSI_NODE_SOURCE,
                                  .dtype = TESS_BOOL,
                                  .grid = x->grid,
                                  .source = {.source = TSI_SOURCE_ARANGE, .params = {.b = 1.0}}};
    selector.source.step[x->grid.ndim - 1] = 1;
    struct tess_array *const operands[] = {
        tsi_rewrite_node(rewrite, x, &selector),
        tsi_rewrite_view(rewrite, x, parts[1], &repeat, &x->grid),
        tsi_rewrite_view(rewrite, x, parts[0], &repeat, &x->grid)};
    const struct tess_array draft = {.name = x->name,
                                     .kind = TSI_NODE_MAP,
                                     .op = TSI_OP_WHERE,
                                     .dtype = x->dtype,
                                     .grid = x->grid,
                                     .operand_count = 3,
                                     .operand = operands};
    return tsi_rewrite_node(rewrite, x, &draft);
}

// Whether the call `x` is a join or an assignment that moves whole pairs.
static bool
moves_pairs(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const int last = x->grid.ndim - 1;
    if (last < 1 || !has_pairs(x)) {
        return false;
    }
    const bool is_join = tsi_join_calls_axis(rewrite, x) >= 0;
    const struct tsi_call_words *words =
        tsi_rewrite_read_call(rewrite, x, is_join ? TSI_FUNCTION_PASS : "tessera.paste");
    if (words == NULL) {
        return false;
    }
    const struct tsi_call *call = &words->call;
    const int integers = is_join ? 0 : 2 * call->loop.ndim * (x->operand_count - 1);
    bool does = call->input_count == x->operand_count && call->loop.ndim >= last &&
                call->arguments.integer_count == (size_t)integers &&
                tsi_grid_equal(&call->loop, &words->results[0].grid);
    for (int i = 0; i < x->operand_count && does; i++) {
        does = x->operand[i]->grid.ndim == x->grid.ndim && has_pairs(x->operand[i]);
        for (int a = 0; a < last && does; a++) {
            does = words->inputs[i].axis[a].axis == a;
        }
    }
    return does;
}

// The call `x` on one part of each input. An assignment loses its slices of the axis of the parts.
static struct tess_array *
call_on_part(struct tsi_rewrite *rewrite, struct tess_array *x, int part,
             const struct tsi_grid *grid)
{
    struct tsi_call_words *words = tsi_rewrite_read_words(rewrite, x);
    const size_t own = 2 * (size_t)grid->ndim;
    const size_t slices =
        words != NULL && words->call.arguments.integer_count > 0 ? (size_t)x->operand_count - 1 : 0;
    int64_t *integers = tsi_rewrite_alloc(rewrite, slices * own, sizeof *integers);
    if (words == NULL || integers == NULL) {
        return NULL;
    }
    struct tsi_call *call = &words->call;
    for (size_t i = 0; i < slices; i++) {
        memcpy(integers + i * own, call->arguments.integers + i * 2 * (size_t)call->loop.ndim,
               own * sizeof *integers);
    }
    for (int i = 0; i < x->operand_count; i++) {
        struct tsi_grid input = x->operand[i]->grid;
        input.ndim--;
        words->inputs[i].array = part_of(rewrite, x->operand[i], part, &input);
    }
    call->arguments.integers = integers;
    call->arguments.integer_count = slices * own;
    call->loop = *grid;
    words->results[0] = (struct tsi_call_result){x->dtype, *grid};
    return tsi_rewrite_call(rewrite, x, call, NULL);
}

static struct tess_array *
map_on_part(struct tsi_rewrite *rewrite, struct tess_array *x, int part,
            const struct tsi_grid *grid)
{
    struct tess_array *operands[3] = {NULL};
    for (int i = 0; i < x->operand_count; i++) {
        operands[i] = part_of(rewrite, x->operand[i], part, grid);
    }
    return interleaves(x) ? operands[2 - part] : tsi_rewrite_copy(rewrite, x, grid, operands);
}

static struct tess_array *
separate(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    struct split *split = split_of(rewrite, x);
    if (split->depth == 0 || tsi_node_count(x) == 0) {
        return NULL;
    }
    if (x->kind == TSI_NODE_VIEW) {
        return view_of(rewrite, x, x->operand[0], &x->view, &x->grid);
    }
    if (!has_pairs(x)) {
        return NULL;
    }
    struct tsi_grid grid = x->grid;
    grid.ndim--;
    for (int part = 0; part < 2; part++) {
        split->parts[part] = (split->is_call ? call_on_part : map_on_part)(rewrite, x, part, &grid);
    }
    return interleave(rewrite, x, split->parts);
}

// Finds the calls to separate, from the results backwards.
static void
find_calls(struct tsi_rewrite *rewrite, struct split *splits)
{
    int calls = 0;
    for (size_t i = rewrite->order->entries.count; i-- > 0;) {
        const struct tess_array *x = tsi_order_at(rewrite->order, i);
        const uint32_t kind = rewrite->order->entries.items[i].kind;
        splits[i].is_call = kind == TSI_HAS(CALL) && splits[i].is_followed && calls < CALLS_MAX &&
                            moves_pairs(rewrite, x);
        calls += splits[i].is_call;
        const bool leads =
            splits[i].is_call || ((kind & KINDS) != 0 && (splits[i].is_followed || interleaves(x)));
        for (int k = 0; k < x->operand_count && leads; k++) {
            split_of(rewrite, x->operand[k])->is_followed = true;
        }
    }
}

// Returns whether any path is long enough.
static bool
find_depths(const struct tsi_rewrite *rewrite, struct split *splits)
{
    bool pays = false;
    for (size_t i = 0; i < rewrite->order->entries.count; i++) {
        const struct tess_array *x = tsi_order_at(rewrite->order, i);
        if ((rewrite->order->entries.items[i].kind & KINDS) == 0 && !splits[i].is_call) {
            continue;
        }
        for (int k = 0; k < x->operand_count; k++) {
            const int depth = split_of(rewrite, x->operand[k])->depth;
            splits[i].depth = depth > splits[i].depth ? depth : splits[i].depth;
        }
        splits[i].depth += interleaves(x);
        pays = pays || splits[i].depth >= DEPTH_MIN;
    }
    return pays;
}

void
tsi_pass_pairs(struct tsi_rewrite *rewrite)
{
    const size_t count = rewrite->order->entries.count;
    struct split *splits =
        count >= (size_t)2 * DEPTH_MIN ? tsi_rewrite_alloc(rewrite, count, sizeof *splits) : NULL;
    if (splits == NULL) {
        return;
    }
    rewrite->context = (const void *)&splits;
    find_calls(rewrite, splits);
    if (find_depths(rewrite, splits)) {
        tsi_rewrite_apply_to(rewrite, KINDS | TSI_HAS(CALL), separate);
    }
    rewrite->context = NULL;
}
