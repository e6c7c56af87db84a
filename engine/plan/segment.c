// SPDX-License-Identifier: Apache-2.0
//
// Lists and compares segments. The traversal has no recursion, since a segment may be a chain
// of any length.

#include "engine/plan/segment.h"

#include "engine/graph/lifetime/intern.h"
#include "engine/optimize/rewrite.h"
#include "engine/program/bands.h"

struct visit {
    uint32_t node;
    uint32_t next; // operand to look at
};

struct listing {
    struct tsi_segment *segment;
    const struct tsi_division *division;
    uint32_t start;
    uint32_t *marks; // by node: the number of its member plus one
    TSI_VEC(struct visit) stack;
};

static bool
append(struct listing *listing, uint32_t index, bool is_carried)
{
    struct tsi_segment *segment = listing->segment;
    const struct tsi_division_node *node = &listing->division->nodes[index];
    for (uint32_t k = 0; k < node->operand_count && !is_carried; k++) {
        const uint32_t operand = listing->division->operands.items[node->first_operand + k];
        if (!tsi_vec_push(&segment->operands, listing->marks[operand] - 1)) {
            return false;
        }
    }
    const struct tsi_segment_member member = {.node = index, .is_carried = is_carried};
    if (!tsi_vec_push(&segment->members, member)) {
        return false;
    }
    listing->marks[index] = (uint32_t)segment->members.count;
    return true;
}

static bool
enter(struct listing *listing, uint32_t index)
{
    if (listing->marks[index] > 0) {
        return true;
    }
    if (index < listing->start && listing->division->nodes[index].shared_depth == 0) {
        return append(listing, index, true);
    }
    const struct visit visit = {index, 0};
    return tsi_vec_push(&listing->stack, visit);
}

static bool
add_output(struct listing *listing, uint32_t index)
{
    const struct tsi_division *division = listing->division;
    bool has_memory = enter(listing, index);
    while (has_memory && listing->stack.count > 0) {
        struct visit *top = &tsi_vec_last(&listing->stack);
        const struct tsi_division_node *node = &division->nodes[top->node];
        has_memory =
            top->next < node->operand_count
                ? enter(listing, division->operands.items[node->first_operand + top->next++])
                : append(listing, tsi_vec_pop(&listing->stack).node, false);
    }
    return has_memory && tsi_vec_push(&listing->segment->outputs, listing->marks[index] - 1);
}

bool
tsi_segment_list(struct tsi_segment *segment, const struct tsi_division *division, size_t number,
                 uint32_t *marks)
{
    struct listing listing = {.segment = segment,
                              .division = division,
                              .start = number > 0 ? division->ends.items[number - 1] : 0,
                              .marks = marks};
    const bool is_last = number == division->ends.count;
    const uint32_t end = is_last ? 0 : division->ends.items[number];
    bool has_memory = true;
    for (uint32_t i = listing.start; i < end && has_memory; i++) {
        if (division->nodes[i].shared_depth == 0 && division->nodes[i].last_use >= end) {
            has_memory = add_output(&listing, i);
        }
    }
    for (size_t i = 0; is_last && i < division->roots.count && has_memory; i++) {
        has_memory = add_output(&listing, division->roots.items[i]);
    }
    for (size_t i = 0; i < segment->members.count; i++) {
        marks[segment->members.items[i].node] = 0;
    }
    tsi_vec_fini(&listing.stack);
    return has_memory &&
           (is_last || tsi_segment_find_windows(segment, division, listing.start, end));
}

void
tsi_segment_fini(struct tsi_segment *segment)
{
    tsi_vec_fini(&segment->members);
    tsi_vec_fini(&segment->operands);
    tsi_vec_fini(&segment->outputs);
    tsi_vec_fini(&segment->windows);
}

static bool
are_same_numbers(const uint32_t *a, const uint32_t *b, size_t count)
{
    size_t i = 0;
    while (i < count && a[i] == b[i]) {
        i++;
    }
    return i == count;
}

// Operations also have the names and places of their nodes, for errors and profiles.
static bool
do_same_work(const struct tess_array *a, const struct tess_array *b)
{
    if (a == b || tsi_node_is_leaf(a) || tsi_node_is_leaf(b)) {
        return a == b;
    }
    const int inputs = tsi_node_input_count(a);
    return a->name == b->name && a->site == b->site && tsi_intern_is_alike(a, b) &&
           (inputs == a->operand_count || a->operand[inputs] == b->operand[inputs]);
}

static bool
is_float_constant(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CONST && !x->kept && tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT;
}

static struct tess_array *
array_of(const struct tsi_division *division, const struct tsi_segment *segment, size_t member)
{
    return division->nodes[segment->members.items[member].node].array;
}

// Whether a member reads the same part of its window in both segments. If all do, the windows have
// the same shapes.
static bool
show_same_part(const struct tsi_division *division, const struct tsi_segment *a,
               const struct tsi_segment *b, size_t member)
{
    const struct tess_array *x = array_of(division, a, member);
    const struct tess_array *y = array_of(division, b, member);
    const struct tsi_node_view first = tsi_segment_window_view(division, a, member);
    const struct tsi_node_view second = tsi_segment_window_view(division, b, member);
    bool do_show = x->name == y->name && x->site == y->site && tsi_grid_equal(&x->grid, &y->grid);
    for (int i = 0; i < tsi_segment_window_of(a, member)->region.ndim && do_show; i++) {
        do_show = first.axis[i] == second.axis[i] && first.offset[i] == second.offset[i] &&
                  first.stride[i] == second.stride[i];
    }
    return do_show;
}

enum tsi_segment_difference
tsi_segment_compare(const struct tsi_division *division, const struct tsi_segment *planned,
                    const struct tsi_segment *segment)
{
    const struct tsi_segment *a = planned;
    const struct tsi_segment *b = segment;
    bool is_alike = a->members.count == b->members.count &&
                    a->operands.count == b->operands.count &&
                    a->outputs.count == b->outputs.count &&
                    are_same_numbers(a->operands.items, b->operands.items, a->operands.count) &&
                    are_same_numbers(a->outputs.items, b->outputs.items, a->outputs.count);
    bool fits = true;
    for (size_t i = 0; i < a->members.count && is_alike; i++) {
        const struct tsi_segment_member *member = &a->members.items[i];
        const struct tess_array *x = array_of(division, a, i);
        const struct tess_array *y = array_of(division, b, i);
        const bool are_constants = x != y && is_float_constant(x) && is_float_constant(y);
        is_alike = member->is_carried == b->members.items[i].is_carried &&
                   member->window == b->members.items[i].window &&
                   (member->is_carried || are_constants
                        ? x->dtype == y->dtype && tsi_grid_equal(&x->grid, &y->grid)
                    : member->window > 0 ? show_same_part(division, a, b, i)
                                         : do_same_work(x, y));
        fits = fits && (!are_constants || member->varies || x->constant.bits == y->constant.bits);
    }
    return !is_alike ? TSI_SEGMENT_OTHER_WORK
           : fits    ? TSI_SEGMENT_FITS
                     : TSI_SEGMENT_OTHER_CONSTANTS;
}

// Whether only element-wise operations read the constants that vary, and whether no other constant
// could be mistaken for them. A power is planned by its exponent.
static bool
may_vary(const struct tsi_division *division, const struct tsi_segment *segment)
{
    bool may = true;
    for (size_t i = 0, used = 0; i < segment->members.count && may; i++) {
        const struct tsi_segment_member *member = &segment->members.items[i];
        const struct tess_array *x = array_of(division, segment, i);
        const int count = member->is_carried ? 0 : division->nodes[member->node].operand_count;
        for (int k = 0; k < count; k++, used++) {
            may = may && (!segment->members.items[segment->operands.items[used]].varies ||
                          (x->kind == TSI_NODE_MAP && (x->op != TSI_OP_POWER || k == 0)));
        }
        const uint64_t magnitude = x->kind == TSI_NODE_CONST ? x->constant.bits << 1 >> 1 : 0;
        may = may && !tsi_rewrite_is_placeholder((struct tsi_scalar){magnitude});
    }
    return may;
}

void
tsi_segment_generalize(const struct tsi_division *division, const struct tsi_segment *planned,
                       struct tsi_segment *segment)
{
    for (size_t i = 0; i < segment->members.count; i++) {
        const struct tess_array *x = array_of(division, planned, i);
        segment->members.items[i].varies =
            planned->members.items[i].varies ||
            (is_float_constant(x) &&
             x->constant.bits != array_of(division, segment, i)->constant.bits);
    }
    const bool may = may_vary(division, segment);
    for (size_t i = 0; i < segment->members.count && !may; i++) {
        segment->members.items[i].varies = false;
    }
}

static bool
has_placeholder(const struct tsi_chunk_op *op)
{
    bool has = false;
    for (int i = 0; i < op->tile.constant_count && !has; i++) {
        has = tsi_rewrite_is_placeholder(op->tile.constants[i]);
    }
    for (int i = 0; op->fused != NULL && i < op->fused->inner.op_count && !has; i++) {
        has = has_placeholder(&op->fused->inner.ops[i]);
    }
    return has;
}

bool
tsi_segment_fill(const struct tsi_division *division, const struct tsi_segment *segment,
                 struct tsi_arena *arena, struct tsi_chunk_op *op)
{
    if (!has_placeholder(op)) {
        return true;
    }
    if (op->fused != NULL) {
        const size_t count = (size_t)op->fused->inner.op_count;
        struct tsi_chunk_op *stages =
            tsi_arena_copy(arena, op->fused->inner.ops, count * sizeof *stages);
        op->fused = stages != NULL ? tsi_arena_copy(arena, op->fused, sizeof *op->fused) : NULL;
        bool has_memory = op->fused != NULL;
        for (size_t i = 0; i < count && has_memory; i++) {
            op->fused->inner.ops = stages;
            has_memory = tsi_segment_fill(division, segment, arena, &stages[i]);
        }
        return has_memory && tsi_bands_make(arena, op) == TESS_OK; // which refer to the stages
    }
    const size_t count = (size_t)op->tile.constant_count;
    struct tsi_scalar *constants =
        tsi_arena_copy(arena, op->tile.constants, count * sizeof *constants);
    for (size_t i = 0; i < count && constants != NULL; i++) {
        if (tsi_rewrite_is_placeholder(constants[i])) {
            constants[i] = array_of(division, segment, (uint32_t)constants[i].bits)->constant;
        }
    }
    op->tile.constants = constants;
    return constants != NULL;
}
