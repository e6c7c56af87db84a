// SPDX-License-Identifier: Apache-2.0
//
// An expression may be a chain of any length, so the traversal uses a stack and no recursion.

#include "engine/graph/walk.h"

#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "engine/graph/dtypes/half.h"
#include "tessera/create.h"
#include "tessera/expression.h"

struct walk {
    struct tsi_map seen;
    TSI_VEC(const struct tess_array *) waiting;
};

static bool
push_unseen(struct walk *walk, struct tess_array *const *nodes, int count)
{
    for (int i = 0; i < count; i++) {
        const uint64_t key = (uint64_t)(uintptr_t)nodes[i];
        if (!nodes[i]->kept && tsi_map_get(&walk->seen, key) == NULL &&
            !(tsi_map_put(&walk->seen, key, 1) && tsi_vec_push(&walk->waiting, nodes[i]))) {
            return false;
        }
    }
    return true;
}

bool
tsi_walk_pruned(struct tess_array *const *arrays, int count,
                bool (*visit)(void *context, const struct tess_array *node), void *context)
{
    struct walk walk = {0};
    bool has_memory = push_unseen(&walk, arrays, count);
    while (has_memory && walk.waiting.count > 0) {
        const struct tess_array *node = tsi_vec_last(&walk.waiting);
        walk.waiting.count--;
        has_memory =
            !visit(context, node) || push_unseen(&walk, node->operand, node->operand_count);
    }
    tsi_map_fini(&walk.seen);
    tsi_vec_fini(&walk.waiting);
    return has_memory;
}

struct whole_walk {
    void (*visit)(void *context, const struct tess_array *node);
    void *context;
};

static bool
visit_and_descend(void *context, const struct tess_array *node)
{
    const struct whole_walk *walk = context;
    walk->visit(walk->context, node);
    return true;
}

bool
tsi_walk_nodes(struct tess_array *const *arrays, int count,
               void (*visit)(void *context, const struct tess_array *node), void *context)
{
    struct whole_walk walk = {visit, context};
    return tsi_walk_pruned(arrays, count, visit_and_descend, &walk);
}

void *
tsi_walk_lender(const struct tess_array *node)
{
    const struct tsi_node_lease *lease = node->kind == TSI_NODE_MEMORY ? node->memory.lease : NULL;
    return lease != NULL && !lease->is_own ? lease->user : NULL;
}

struct lenders {
    void (*visit)(void *context, void *user);
    void *context;
};

static void
visit_lender(void *context, const struct tess_array *node)
{
    const struct lenders *lenders = context;
    if (node->kind == TSI_NODE_MEMORY && node->memory.lease != NULL &&
        !node->memory.lease->is_own) {
        lenders->visit(lenders->context, node->memory.lease->user);
    }
}

tess_status
tess_visit_lenders(tess_array *const *arrays, int count, void (*visit)(void *context, void *user),
                   void *context)
{
    if (count < 0 || (count > 0 && arrays == NULL) || visit == NULL) {
        return TESS_EINVAL;
    }
    for (int i = 0; i < count; i++) {
        if (tess_array_status(arrays[i]) != TESS_OK) {
            return tess_array_status(arrays[i]);
        }
    }
    struct lenders lenders = {visit, context};
    return tsi_walk_nodes(arrays, count, visit_lender, &lenders) ? TESS_OK : TESS_ENOMEM;
}

enum { CANDIDATE = 1, VISITED = 2 };

static uint64_t
mark_of(const struct tsi_map *marks, const struct tess_array *node)
{
    const uint64_t *found = tsi_map_get(marks, (uint64_t)(uintptr_t)node);
    return found != NULL ? *found : 0;
}

// Marks the operands of `x` as visited, and theirs in turn, as far as the candidates.
static bool
mark_operands(struct walk *walk, const struct tess_array *x)
{
    bool has_memory = tsi_vec_push(&walk->waiting, x);
    while (has_memory && walk->waiting.count > 0) {
        const struct tess_array *node = tsi_vec_pop(&walk->waiting);
        for (int i = 0; has_memory && i < tsi_node_input_count(node); i++) {
            const struct tess_array *operand = node->operand[i];
            const uint64_t mark = mark_of(&walk->seen, operand);
            has_memory = tsi_map_put(&walk->seen, (uint64_t)(uintptr_t)operand, mark | VISITED) &&
                         (mark != 0 || tsi_vec_push(&walk->waiting, operand));
        }
    }
    return has_memory;
}

tess_status
tess_find_inputs(tess_array *x, tess_array *const *candidates, size_t count, uint8_t *is_input)
{
    const tess_status status =
        count == 0 || (candidates != NULL && is_input != NULL) ? tess_array_status(x) : TESS_EINVAL;
    if (status != TESS_OK) {
        return status;
    }
    struct walk walk = {0};
    bool has_memory = true;
    for (size_t i = 0; has_memory && i < count; i++) {
        has_memory =
            tess_array_status(candidates[i]) != TESS_OK ||
            tsi_map_put(&walk.seen, (uint64_t)(uintptr_t)tsi_half_stored(candidates[i]), CANDIDATE);
    }
    has_memory = has_memory && mark_operands(&walk, tsi_half_stored(x));
    for (size_t i = 0; has_memory && i < count; i++) {
        is_input[i] = tess_array_status(candidates[i]) == TESS_OK &&
                      (mark_of(&walk.seen, tsi_half_stored(candidates[i])) & VISITED) != 0;
    }
    tsi_map_fini(&walk.seen);
    tsi_vec_fini(&walk.waiting);
    return has_memory ? TESS_OK : TESS_ENOMEM;
}

void *
tsi_walk_tied_lender(const struct tess_array *node)
{
    const bool is_tied =
        !node->kept && node->kind == TSI_NODE_CALL && node->operand_count > node->call.input_count;
    return is_tied ? tsi_walk_lender(node->operand[node->call.input_count]) : NULL;
}
