// SPDX-License-Identifier: Apache-2.0
//
// Lists, compares and copies segments. The traversal has no recursion, since a segment may be a
// chain of any length.

#include "engine/plan/segment.h"

#include "engine/graph/intern.h"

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
    const struct tsi_segment_member member = {index, is_carried};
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
    return has_memory;
}

void
tsi_segment_fini(struct tsi_segment *segment)
{
    tsi_vec_fini(&segment->members);
    tsi_vec_fini(&segment->operands);
    tsi_vec_fini(&segment->outputs);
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

bool
tsi_segment_equal(const struct tsi_division *division, const struct tsi_segment *a,
                  const struct tsi_segment *b)
{
    bool is = a->members.count == b->members.count && a->operands.count == b->operands.count &&
              a->outputs.count == b->outputs.count &&
              are_same_numbers(a->operands.items, b->operands.items, a->operands.count) &&
              are_same_numbers(a->outputs.items, b->outputs.items, a->outputs.count);
    for (size_t i = 0; i < a->members.count && is; i++) {
        const struct tsi_segment_member *p = &a->members.items[i];
        const struct tsi_segment_member *q = &b->members.items[i];
        const struct tess_array *x = division->nodes[p->node].array;
        const struct tess_array *y = division->nodes[q->node].array;
        is = p->is_carried == q->is_carried &&
             (p->is_carried ? x->dtype == y->dtype && tsi_grid_equal(&x->grid, &y->grid)
                            : do_same_work(x, y));
    }
    return is;
}

static struct tess_array *
make_carried(const struct tess_array *x, size_t member)
{
    const struct tess_array draft = {.name = x->name,
                                     .kind = TSI_NODE_CARRIED,
                                     .dtype = x->dtype,
                                     .grid = x->grid,
                                     .token = member};
    return tsi_node_make_for(x, &draft);
}

// `x` on the copies of its inputs, whose members `numbers` lists.
static struct tess_array *
make_copy(struct tess_array *x, const uint32_t *numbers, struct tess_array *const *copies)
{
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    bool differs = false;
    for (int k = 0; k < x->operand_count; k++) {
        operands[k] = k < tsi_node_input_count(x) ? copies[numbers[k]] : x->operand[k];
        differs = differs || operands[k] != x->operand[k];
    }
    if (!differs) {
        return x;
    }
    struct tess_array draft = *x;
    draft.operand = operands;
    return tsi_node_make_for(x, &draft);
}

bool
tsi_segment_build(const struct tsi_division *division, const struct tsi_segment *segment,
                  struct tess_array **outputs)
{
    struct tess_array **copies = tsi_calloc(segment->members.count, sizeof(struct tess_array *));
    bool has_memory = copies != NULL;
    for (size_t i = 0, used = 0; i < segment->members.count && has_memory; i++) {
        const struct tsi_segment_member *member = &segment->members.items[i];
        const struct tsi_division_node *node = &division->nodes[member->node];
        if (member->is_carried) {
            copies[i] = make_carried(node->array, i);
        } else if (node->operand_count == 0) {
            copies[i] = node->array;
        } else {
            copies[i] = make_copy(node->array, &segment->operands.items[used], copies);
            used += node->operand_count;
        }
        has_memory = copies[i]->status == TESS_OK;
    }
    for (size_t i = 0; i < segment->outputs.count && has_memory; i++) {
        outputs[i] = copies[segment->outputs.items[i]];
    }
    tsi_free(copies);
    return has_memory;
}
