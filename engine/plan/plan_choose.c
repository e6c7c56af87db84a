// SPDX-License-Identifier: Apache-2.0
//
// Decides which nodes become arrays of their own.
//
// Targets, reductions, matrix products, calls and leaves do, and the operands of matrix products.
// Everything else is computed in place, in the tile program of whoever reads it, with these
// exceptions:
//
// - a tile program has a bounded number of instructions (plan_weigh.c);
// - what is shuffled is computed first, if its operands would take more space;
// - a node whose elements would be computed several times is computed once if that costs more than
//   writing it to memory and reading it back. What costs less is computed again: in x − mean(x)
//   with x random, x is made twice and never stored. So is a huge chunk that is read in pieces.

#include "engine/base/threshold.h"
#include "engine/graph/session.h"
#include "engine/optimize/shuffles.h"
#include "engine/plan/plan_build.h"

// What it may cost to compute an element again, in additions, before it is kept instead. Keeping
// costs a write and a read of memory. If several tile programs read the array it also costs the
// memory, for as long as one waits for the other.
#define FLOPS_AGAIN_MAX 32
#define FLOPS_AGAIN_IN_ONE_MAX 10

// Below this many elements, another operation costs more than any repetition.
#define REPEATED_ELEMENTS_MIN ((double)tsi_threshold(32768))

// The elements of a mask that may have to wait for the last of its readers.
#define SHARED_MASK_MAX tsi_threshold(1 << 24)

// Where a node is computed in place: in the tile program of node `root`, below VIEW `view` (−1:
// none). Different views of one node are different elements, so they are computed each for itself.
struct instance {
    int32_t root;
    int32_t view;
};

// Beyond this many the exact number does not matter.
#define INSTANCES_MAX 4

struct instances {
    int count;
    struct instance items[INSTANCES_MAX];
};

static bool
must_be_array(const struct tsi_plan_node *node)
{
    return node->is_target || tsi_node_is_leaf(node->array) ||
           node->array->kind == TSI_NODE_REDUCE || node->array->kind == TSI_NODE_MATMUL ||
           node->array->kind == TSI_NODE_CALL || tsi_node_is_stored(node->array);
}

// Whether `view` repeats rows or columns: a matrix axis of several elements that no axis of its
// base follows. The multiplication reads no such thing.
static bool
repeats_matrix(const struct tess_array *view)
{
    uint32_t named = 0;
    for (int a = 0; a < view->operand[0]->grid.ndim; a++) {
        named |= view->view.axis[a] < 0 ? 0 : UINT32_C(1) << view->view.axis[a];
    }
    for (int a = view->grid.ndim - 2; a < view->grid.ndim; a++) {
        if (view->grid.axis[a].size > 1 && (named >> a & 1) == 0) {
            return true;
        }
    }
    return false;
}

// Makes a matrix operand an array, so that blocks of it can be given to the multiplication: the
// base of a view, or the view itself if it is an array anyway or is to be one.
static void
choose_matrix(struct tsi_plan_builder *builder, struct tsi_plan_node *node)
{
    if (node->array->kind == TSI_NODE_VIEW && !node->chosen && !repeats_matrix(node->array)) {
        node = &builder->nodes.items[node->operand[0]];
    }
    node->chosen = true;
}

// The views of a join are loads of arrays, and never arrays themselves.
static void
choose_parts(struct tsi_plan_builder *builder, const struct tsi_plan_node *join)
{
    for (int i = 0; i < join->operand_count; i++) {
        const struct tsi_plan_node *view = &builder->nodes.items[join->operand[i]];
        builder->nodes.items[view->operand[0]].chosen = true;
    }
}

// Operands come first in the order, so one pass upward settles what has to be an array. A second
// one weighs the nodes, knowing all of these.
static tess_status
choose_by_need(struct tsi_plan_builder *builder)
{
    for (size_t i = 0; i < builder->nodes.count; i++) {
        struct tsi_plan_node *node = &builder->nodes.items[i];
        node->chosen = must_be_array(node);
        if (node->array->kind == TSI_NODE_JOIN) {
            choose_parts(builder, node);
        }
        for (int o = 0; o < node->operand_count && node->array->kind == TSI_NODE_MATMUL; o++) {
            choose_matrix(builder, &builder->nodes.items[node->operand[o]]);
        }
    }
    tess_status status = TESS_OK;
    for (size_t i = 0; i < builder->nodes.count && status == TESS_OK; i++) {
        status = tsi_plan_weigh(builder, &builder->nodes.items[i]);
    }
    return status;
}

// Whether two views, or −1 for none, show their operands in the same way.
static bool
is_same_view(const struct tsi_plan_builder *builder, int32_t first, int32_t second)
{
    if (first == second || first < 0 || second < 0) {
        return first == second;
    }
    const struct tess_array *a = builder->nodes.items[first].array;
    const struct tess_array *b = builder->nodes.items[second].array;
    bool is = a->kind == TSI_NODE_VIEW && b->kind == TSI_NODE_VIEW &&
              a->grid.ndim == b->grid.ndim && a->operand[0]->grid.ndim == b->operand[0]->grid.ndim;
    for (int i = 0; is && i < a->operand[0]->grid.ndim; i++) {
        is = a->view.axis[i] == b->view.axis[i] && a->view.offset[i] == b->view.offset[i] &&
             a->view.stride[i] == b->view.stride[i];
    }
    return is;
}

static void
add_instance(const struct tsi_plan_builder *builder, struct instances *set,
             struct instance instance)
{
    for (int i = 0; i < set->count; i++) {
        if (set->items[i].root == instance.root &&
            is_same_view(builder, set->items[i].view, instance.view)) {
            return;
        }
    }
    if (set->count < INSTANCES_MAX) {
        set->items[set->count++] = instance;
    }
}

// Tells the operands of node `place` where they are computed if they are computed in place.
static void
hand_down(const struct tsi_plan_builder *builder, const struct tsi_plan_node *node, int32_t place,
          struct instances *sets)
{
    const struct instances own = sets[place];
    const bool is_view = node->array->kind == TSI_NODE_VIEW;
    for (int i = 0; i < node->operand_count; i++) {
        struct instances *operand = &sets[node->operand[i]];
        if (node->array->kind == TSI_NODE_CALL) {
            add_instance(builder, operand, (struct instance){node->operand[i], -1});
        } else if (node->chosen) {
            add_instance(builder, operand, (struct instance){place, is_view ? place : -1});
        }
        for (int k = 0; k < own.count && !node->chosen; k++) {
            const int32_t view = is_view ? place : own.items[k].view;
            add_instance(builder, operand, (struct instance){own.items[k].root, view});
        }
    }
}

// The elements that are computed for a view. A tile program computes only once what is repeated
// along a short last axis (engine/exec/pipeline/pipeline_thin.c).
static double
count_computed(const struct tess_array *view)
{
    const int last = view->grid.ndim - 1;
    bool is_thin = last >= 0 && view->grid.axis[last].size > 0 &&
                   view->grid.axis[last].size <= TSI_TILE_THIN_MAX;
    for (int a = 0; a < view->operand[0]->grid.ndim; a++) {
        is_thin = is_thin && view->view.axis[a] != last;
    }
    return (double)tsi_node_count(view) / (is_thin ? (double)view->grid.axis[last].size : 1);
}

// Whether a node reduces only the last axes of its operand, which are not divided. It can then be
// fused with what comes before and after it (plan_bands.c).
static bool
folds_rows(const struct tess_array *array)
{
    if (array->kind != TSI_NODE_REDUCE || array->reduce.axes == 0 ||
        (array->reduce.axes & 1) != 0) {
        return false;
    }
    const struct tsi_grid *grid = &array->operand[0]->grid;
    bool does = true;
    for (int a = __builtin_ctz(array->reduce.axes); a < grid->ndim; a++) {
        does = does && (array->reduce.axes >> a & 1) != 0 && grid->axis[a].count == 1;
    }
    return does;
}

// Whether two tile programs compute a node as it is, and the first is a reduction of rows, as in
// a softmax. Keeping the node then costs only a pass through the cache.
static bool
is_normalized(const struct tsi_plan_builder *builder, const struct instances *set)
{
    if (set->count != 2 || set->items[0].view >= 0 || set->items[1].view >= 0) {
        return false;
    }
    const int32_t first = set->items[set->items[0].root > set->items[1].root].root;
    return folds_rows(builder->nodes.items[first].array);
}

// Whether a node has huge chunks that are read only in small ones. An outer product has such
// chunks, as the trend that is made from a time axis and a map of slopes does.
static bool
is_read_in_pieces(const struct tsi_plan_builder *builder, const struct tess_array *x,
                  const struct instances *set)
{
    enum { HUGE_CHUNKS = 4, PIECES_MIN = 4 };
    const int64_t elements = tsi_grid_chunk_elements_max(&x->grid);
    bool is =
        (uint64_t)elements / HUGE_CHUNKS > x->session->chunk_bytes / tess_dtype_bytes(x->dtype);
    for (int i = 0; i < set->count && is; i++) {
        const int32_t view = set->items[i].view;
        is = view >= 0 && tsi_grid_chunk_elements_max(&builder->nodes.items[view].array->grid) <=
                              elements / PIECES_MIN;
    }
    return is;
}

static bool
is_cheaper_kept(const struct tsi_plan_builder *builder, const struct tsi_plan_node *node,
                const struct instances *set)
{
    const double own = (double)tsi_node_count(node->array);
    double computed = 0;
    bool is_in_one = true;
    if (node->array->kind != TSI_NODE_MAP || is_read_in_pieces(builder, node->array, set)) {
        return false;
    }
    for (int i = 0; i < set->count; i++) {
        const int32_t view = set->items[i].view;
        computed += view >= 0 ? count_computed(builder->nodes.items[view].array) : own;
        is_in_one = is_in_one && set->items[i].root == set->items[0].root;
    }
    if (computed < REPEATED_ELEMENTS_MIN && is_in_one) {
        return false;
    }
    if (own >= REPEATED_ELEMENTS_MIN && is_normalized(builder, set) &&
        tsi_op_row(node->array->op)->flops > FLOPS_AGAIN_IN_ONE_MAX) {
        return true;
    }
    return node->flops * (computed - own) >
           own * (is_in_one ? FLOPS_AGAIN_IN_ONE_MAX : FLOPS_AGAIN_MAX);
}

// Each call gets its own copy of a view, which it can free early. That saves no memory if the
// copies are all that read a computed array, since this then stays until the last of them is made.
static bool
is_shared_by_calls(const struct tsi_plan_builder *builder, int32_t place,
                   const struct instances *set)
{
    const struct tsi_plan_node *node = &builder->nodes.items[place];
    if (node->array->kind != TSI_NODE_VIEW || set->count != 1 || set->items[0].root != place ||
        tsi_order_sole_user(&builder->order, node->array) != NULL) {
        return false;
    }
    const struct tsi_plan_node *base = &builder->nodes.items[node->operand[0]];
    return base->chosen && !base->is_target && !tsi_node_is_leaf(base->array) &&
           tsi_node_count(node->array) <= tsi_node_count(base->array) &&
           tsi_order_sole_user(&builder->order, base->array) == node->array;
}

// A mask takes little memory, so all the arrays that it selects from read the same one.
static bool
is_shared_mask(const struct tsi_plan_builder *builder, int32_t place, const struct instances *set)
{
    const struct tess_array *x = builder->nodes.items[place].array;
    bool is_read_by_call = false;
    for (int i = 0; i < set->count; i++) {
        is_read_by_call = is_read_by_call || set->items[i].root == place;
    }
    return is_read_by_call && x->kind == TSI_NODE_MAP && x->dtype == TESS_BOOL &&
           builder->order.entries.items[place].uses > 1 && tsi_node_count(x) <= SHARED_MASK_MAX;
}

// Whether the large arrays that an element-wise node loads, each of which would be shuffled, are
// several or wider than it is. A slice counts as an array of its own.
static bool
shrinks_its_operands(const struct tsi_plan_builder *builder, const struct tsi_plan_node *top)
{
    enum { NODES_MAX = 64 };
    const struct tsi_plan_node *nodes[NODES_MAX] = {top};
    size_t bytes = 0;
    size_t loads = 0;
    for (int i = 0, count = 1; i < count; i++) {
        const struct tsi_plan_node *node = nodes[i];
        const bool is_view = node->array->kind == TSI_NODE_VIEW && !node->chosen;
        const struct tsi_plan_node *base = is_view ? &builder->nodes.items[node->operand[0]] : node;
        if (tsi_shuffles_is_needed(node->array)) {
            return false;
        }
        if (base->chosen && base->array->kind != TSI_NODE_MEMORY &&
            tsi_node_count(base->array) >= tsi_node_count(top->array)) {
            bytes += tess_dtype_bytes(base->array->dtype);
            loads++;
        }
        for (int k = 0; k < node->operand_count && !base->chosen && count < NODES_MAX; k++) {
            int found = 0;
            nodes[count] = &builder->nodes.items[node->operand[k]];
            while (nodes[found] != nodes[count]) {
                found++;
            }
            count += found == count;
        }
    }
    const size_t own_bytes = tess_dtype_bytes(top->array->dtype);
    return bytes > own_bytes || (bytes == own_bytes && loads > 1);
}

// A mask is left out, because the data that it is made of is usually shuffled too.
static bool
is_smaller_to_shuffle(const struct tsi_plan_builder *builder, const struct tsi_plan_node *node)
{
    const struct tess_array *view = tsi_order_sole_user(&builder->order, node->array);
    return view != NULL && node->array->dtype != TESS_BOOL && tsi_shuffles_is_needed(view) &&
           tsi_node_count(view) == tsi_node_count(node->array) &&
           shrinks_its_operands(builder, node);
}

tess_status
tsi_plan_choose(struct tsi_plan_builder *builder)
{
    const tess_status status = choose_by_need(builder);
    if (status != TESS_OK) {
        return status;
    }

    struct instances *sets = tsi_calloc(builder->nodes.count + 1, sizeof *sets);
    if (sets == NULL) {
        return tsi_plan_nomem(builder);
    }
    for (size_t i = builder->nodes.count; i-- > 0;) {
        struct tsi_plan_node *node = &builder->nodes.items[i];
        if (node->is_written) {
            add_instance(builder, &sets[i], (struct instance){(int32_t)i, -1});
        }
        if (!node->chosen &&
            (is_cheaper_kept(builder, node, &sets[i]) || is_smaller_to_shuffle(builder, node) ||
             is_shared_by_calls(builder, (int32_t)i, &sets[i]) ||
             is_shared_mask(builder, (int32_t)i, &sets[i]))) {
            node->chosen = true;
        }
        hand_down(builder, node, (int32_t)i, sets);
    }
    tsi_free(sets);
    return TESS_OK;
}
