// SPDX-License-Identifier: Apache-2.0
//
// Computes the real and imaginary parts of a long complex expression as two real arrays.
//
// Complex numbers are stored as pairs along a last axis, and an operation such as a product
// interleaves its two parts with a `where` (engine/graph/complex.c). In a loop, each step would
// separate and interleave them again. Here they are interleaved only where something needs pairs.

#include "engine/graph/view.h"
#include "engine/optimize/rewrite.h"

// Consecutive interleavings from which the pass pays. Shorter expressions work on pairs.
enum { DEPTH_MIN = 6 };

struct split {
    int depth; // interleavings on the longest path of element-wise operations and views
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
        struct tess_array *operands[3] = {NULL};
        for (int i = 0; i < x->operand_count; i++) {
            operands[i] = part_of(rewrite, x->operand[i], part, &grid);
        }
        split->parts[part] =
            interleaves(x) ? operands[2 - part] : tsi_rewrite_copy(rewrite, x, &grid, operands);
    }
    return interleave(rewrite, x, split->parts);
}

void
tsi_pass_pairs(struct tsi_rewrite *rewrite)
{
    const uint32_t kinds = TSI_HAS(MAP) | TSI_HAS(CAST) | TSI_HAS(VIEW);
    const size_t count = rewrite->order->entries.count;
    if (count < (size_t)2 * DEPTH_MIN) {
        return;
    }
    struct split *splits = tsi_rewrite_alloc(rewrite, count, sizeof *splits);
    bool pays = false;
    rewrite->context = (const void *)&splits;
    for (size_t i = 0; i < count && splits != NULL; i++) {
        const struct tess_array *x = tsi_order_at(rewrite->order, i);
        if ((rewrite->order->entries.items[i].kind & kinds) == 0) {
            continue;
        }
        for (int k = 0; k < x->operand_count; k++) {
            const int depth = split_of(rewrite, x->operand[k])->depth;
            splits[i].depth = depth > splits[i].depth ? depth : splits[i].depth;
        }
        splits[i].depth += interleaves(x);
        pays = pays || splits[i].depth >= DEPTH_MIN;
    }
    if (pays) {
        tsi_rewrite_apply_to(rewrite, kinds, separate);
    }
    rewrite->context = NULL;
}
