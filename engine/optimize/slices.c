// SPDX-License-Identifier: Apache-2.0
//
// Slice pushdown: computes only the regions of each node that the roots depend on.
//
// The first sweep goes from the roots to the leaves and collects the regions that the users of each
// node need. Regions that overlap enough are merged, so shared work stays shared. The second sweep
// goes back and builds one node for each region. A node that no slice can cross, such as a leaf or
// a user's function, is built whole, and its users get views of it.

#include "engine/optimize/slices.h"

#include "engine/graph/constructors/view.h"

// In an expression of more nodes, the regions of a node are merged into one.
enum { NODES_WITH_SEVERAL_REGIONS_MAX = 2048 };

struct part {
    struct part *next;
    struct tsi_region region;
    struct tess_array *array; // that has these elements
};

struct demand {
    bool is_whole;
    struct tess_array *whole; // the replacement of a node that is needed whole
    struct part *parts;       // of any other node; NULL if nothing is needed of it
};

struct pushdown {
    struct tsi_rewrite *rewrite;
    struct demand *demands; // by index in the order
    int regions_max;
};

static struct demand *
demand_of(const struct pushdown *pushdown, const struct tess_array *x)
{
    return &pushdown->demands[tsi_order_index(pushdown->rewrite->order, x)];
}

static bool
may_be_crossed(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    return (tsi_node_input_count(x) > 0 || tsi_slices_is_source(rewrite, x)) &&
           tsi_node_count(x) > 0;
}

// Removes the parts that are cheaper to compute together with `region`, and widens it by them.
static void
absorb(struct demand *demand, struct tsi_region *region, bool takes_all)
{
    for (struct part **link = &demand->parts; *link != NULL;) {
        const struct tsi_region *other = &(*link)->region;
        const struct tsi_region hull = tsi_region_hull(region, other);
        if (takes_all ||
            tsi_region_size(&hull) <= tsi_region_size(region) + tsi_region_size(other)) {
            *region = hull;
            *link = (*link)->next;
            link = &demand->parts;
        } else {
            link = &(*link)->next;
        }
    }
}

static void
add_demand(const struct pushdown *pushdown, const struct tess_array *x, struct tsi_region region)
{
    struct demand *demand = demand_of(pushdown, x);
    const double limit = TSI_SLICES_SHARE_MAX * (double)tsi_node_count(x);
    demand->is_whole = demand->is_whole || !may_be_crossed(pushdown->rewrite, x) ||
                       tsi_region_size(&region) == 0 || tsi_region_size(&region) > limit;
    if (demand->is_whole) {
        return;
    }
    if (x->kind == TSI_NODE_CALL) {
        tsi_slices_widen(pushdown->rewrite, x, &region);
    }
    absorb(demand, &region, false);
    int count = 0;
    double others = 0;
    for (const struct part *part = demand->parts; part != NULL; part = part->next, count++) {
        others += tsi_region_size(&part->region);
    }
    if (count == pushdown->regions_max) {
        absorb(demand, &region, true);
        others = 0;
    }
    if (x->kind == TSI_NODE_CALL) {
        tsi_slices_widen(pushdown->rewrite, x, &region);
    }
    struct part *part = tsi_rewrite_alloc(pushdown->rewrite, 1, sizeof *part);
    demand->is_whole = part == NULL || others + tsi_region_size(&region) > limit;
    if (part != NULL) {
        *part = (struct part){.next = demand->parts, .region = region};
        demand->parts = part;
    }
}

struct tsi_grid
tsi_slices_grid(struct tsi_rewrite *rewrite, const struct tess_array *x,
                const struct tsi_region *region)
{
    struct tsi_grid grid = {.ndim = region->ndim};
    for (int a = 0; a < region->ndim; a++) {
        const struct tsi_range *range = &region->axis[a];
        grid.axis[a] = tsi_rewrite_slice_axis(rewrite, &x->grid.axis[a], range->start, range->count,
                                              range->step);
    }
    return grid;
}

int
tsi_slices_result_axis(const struct tess_array *x, int input, int axis)
{
    if (x->kind == TSI_NODE_MATMUL) {
        return axis == x->grid.ndim - 1 - input ? -1 : axis;
    }
    if (x->kind != TSI_NODE_REDUCE) {
        return axis;
    }
    const uint32_t axes = x->reduce.axes;
    const int dropped = __builtin_popcount(axes & ((UINT32_C(1) << axis) - 1));
    return (axes >> axis & 1) != 0 ? -1 : axis - (x->reduce.keepdims ? 0 : dropped);
}

// What `region` of `x`, whose chunking is `grid`, needs of an input. Views need no grid.
static struct tsi_need
need_of(struct tsi_rewrite *rewrite, const struct tess_array *x, int input,
        const struct tsi_region *region, const struct tsi_grid *grid)
{
    const struct tsi_grid *own = &x->operand[input]->grid;
    struct tsi_need need = {.region = tsi_region_whole(own), .grid = *own};
    if (x->kind == TSI_NODE_VIEW) {
        need.region = tsi_region_below_view(x, region);
    } else if (x->kind == TSI_NODE_CALL) {
        tsi_slices_need(rewrite, x, input, region, grid, &need);
    } else {
        for (int a = 0; a < own->ndim; a++) {
            const int r = tsi_slices_result_axis(x, input, a);
            if (r >= 0) {
                need.region.axis[a] = region->axis[r];
                need.grid.axis[a] = grid->axis[r];
            }
        }
    }
    return need;
}

static void
pass_on(const struct pushdown *pushdown, const struct tess_array *x)
{
    const struct demand *demand = demand_of(pushdown, x);
    if (demand->is_whole && x->kind == TSI_NODE_VIEW && may_be_crossed(pushdown->rewrite, x)) {
        const struct tsi_region whole = tsi_region_whole(&x->grid);
        add_demand(pushdown, x->operand[0], tsi_region_below_view(x, &whole));
        return;
    }
    for (int i = 0; i < tsi_node_input_count(x) && demand->is_whole; i++) {
        demand_of(pushdown, x->operand[i])->is_whole = true;
    }
    const struct part *part = demand->is_whole ? NULL : demand->parts;
    for (; part != NULL; part = part->next) {
        const struct tsi_grid grid = tsi_slices_grid(pushdown->rewrite, x, &part->region);
        for (int i = 0; i < tsi_node_input_count(x) && !pushdown->rewrite->failed; i++) {
            const struct tsi_need need = need_of(pushdown->rewrite, x, i, &part->region, &grid);
            if (!need.is_unused) {
                add_demand(pushdown, x->operand[i], need.region);
            }
        }
    }
}

// A node with the elements that `view` shows of `x`. They all lie in `region`.
static struct tess_array *
see(const struct pushdown *pushdown, const struct tess_array *origin, const struct tess_array *x,
    const struct tsi_region *region, struct tsi_node_view view, const struct tsi_grid *grid)
{
    const struct demand *demand = demand_of(pushdown, x);
    if (demand->is_whole) {
        return tsi_rewrite_view(pushdown->rewrite, origin, demand->whole, &view, grid);
    }
    const struct part *part = demand->parts;
    while (!tsi_region_contains(&part->region, region)) {
        part = part->next;
    }
    view = tsi_region_view_within(&part->region, region, view);
    return tsi_rewrite_view(pushdown->rewrite, origin, part->array, &view, grid);
}

static struct tess_array *
build_view(const struct pushdown *pushdown, const struct tess_array *x,
           const struct tsi_region *region, const struct tsi_grid *grid)
{
    struct tsi_node_view view = x->view;
    for (int a = 0; a < x->operand[0]->grid.ndim; a++) {
        if (view.axis[a] >= 0) {
            view.offset[a] += view.stride[a] * region->axis[view.axis[a]].start;
            view.stride[a] *= region->axis[view.axis[a]].step;
        }
    }
    const struct tsi_region below = tsi_region_below_view(x, region);
    return see(pushdown, x, x->operand[0], &below, view, grid);
}

static struct tsi_node_view
view_of(const struct tsi_region *region)
{
    struct tsi_node_view view = tsi_view_identity(region->ndim);
    for (int a = 0; a < region->ndim; a++) {
        view.offset[a] = region->axis[a].start;
        view.stride[a] = region->axis[a].step;
    }
    return view;
}

static struct tess_array *
build_part(const struct pushdown *pushdown, const struct tess_array *x,
           const struct tsi_region *region)
{
    struct tsi_rewrite *rewrite = pushdown->rewrite;
    const struct tsi_grid grid = tsi_slices_grid(rewrite, x, region);
    if (x->kind == TSI_NODE_VIEW) {
        return build_view(pushdown, x, region, &grid);
    }
    if (tsi_slices_is_source(rewrite, x)) {
        const struct tsi_node_view view = view_of(region);
        return tsi_rewrite_view(rewrite, x, tsi_slices_source(rewrite, x, region), &view, &grid);
    }
    struct tess_array *inputs[TSI_NODE_OPERANDS_MAX] = {NULL};
    for (int i = 0; i < tsi_node_input_count(x) && !rewrite->failed; i++) {
        const struct tsi_need need = need_of(rewrite, x, i, region, &grid);
        const struct tsi_node_view view = view_of(&need.region);
        if (!need.is_unused && !rewrite->failed) {
            inputs[i] = see(pushdown, x, x->operand[i], &need.region, view, &need.grid);
        }
    }
    return x->kind == TSI_NODE_CALL ? tsi_slices_call(rewrite, x, &grid, inputs)
                                    : tsi_rewrite_copy(rewrite, x, &grid, inputs);
}

static struct tess_array *
build_whole(const struct pushdown *pushdown, struct tess_array *x)
{
    struct tess_array *inputs[TSI_NODE_OPERANDS_MAX];
    bool differs = false;
    for (int i = 0; i < tsi_node_input_count(x); i++) {
        inputs[i] = demand_of(pushdown, x->operand[i])->whole;
        differs = differs || inputs[i] != x->operand[i];
    }
    if (differs && inputs[0] == NULL) {
        const struct tsi_region whole = tsi_region_whole(&x->grid);
        return build_view(pushdown, x, &whole, &x->grid);
    }
    return differs ? tsi_rewrite_copy(pushdown->rewrite, x, &x->grid, inputs) : x;
}

static void
build(const struct pushdown *pushdown, struct tess_array *x)
{
    struct demand *demand = demand_of(pushdown, x);
    if (demand->is_whole) {
        demand->whole = build_whole(pushdown, x);
        return;
    }
    for (struct part *part = demand->parts; part != NULL; part = part->next) {
        part->array = build_part(pushdown, x, &part->region);
    }
}

// Whether some view takes a part of a node that a slice may cross.
static bool
has_slice(struct tsi_rewrite *rewrite)
{
    const struct tsi_order *order = rewrite->order;
    for (size_t i = 0; i < order->entries.count; i++) {
        const struct tess_array *x = tsi_order_at(order, i);
        if (x->kind == TSI_NODE_VIEW && may_be_crossed(rewrite, x) &&
            may_be_crossed(rewrite, x->operand[0])) {
            const struct tsi_region whole = tsi_region_whole(&x->grid);
            const struct tsi_region below = tsi_region_below_view(x, &whole);
            if (tsi_region_size(&below) <=
                TSI_SLICES_SHARE_MAX * (double)tsi_node_count(x->operand[0])) {
                return true;
            }
        }
    }
    return false;
}

void
tsi_pass_slices(struct tsi_rewrite *rewrite)
{
    const struct tsi_order *order = rewrite->order;
    const size_t count = order->entries.count;
    const struct pushdown pushdown = {
        rewrite,
        has_slice(rewrite) ? tsi_rewrite_alloc(rewrite, count, sizeof(struct demand)) : NULL,
        count <= NODES_WITH_SEVERAL_REGIONS_MAX ? TSI_REGIONS_MAX : 1};
    if (pushdown.demands == NULL) {
        return;
    }
    for (int i = 0; i < rewrite->root_count; i++) {
        demand_of(&pushdown, rewrite->roots[i])->is_whole = true;
    }
    for (size_t i = count; i-- > 0 && !rewrite->failed;) {
        pass_on(&pushdown, order->entries.items[i].array);
    }
    for (size_t i = 0; i < count && !rewrite->failed; i++) {
        build(&pushdown, tsi_order_at(order, i));
    }
    for (int i = 0; i < rewrite->root_count && !rewrite->failed; i++) {
        struct tess_array *root = demand_of(&pushdown, rewrite->roots[i])->whole;
        rewrite->changed = rewrite->changed || root != rewrite->roots[i];
        rewrite->roots[i] = root;
    }
}
