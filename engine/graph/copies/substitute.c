// SPDX-License-Identifier: Apache-2.0
//
// Finds the results of functions in expressions, and makes the same expressions of other arrays or
// seeds. Persisted nodes are leaves for both.

#include "engine/graph/copies/substitute.h"

#include <string.h>

#include "engine/base/memory.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/order.h"
#include "engine/graph/premise.h"
#include "engine/graph/walk.h"
#include "tessera/expression.h"

static tess_status
check(tess_array *const *arrays, int count, const tess_array *model)
{
    for (int i = 0; i < count; i++) {
        if (tess_array_status(arrays[i]) != TESS_OK) {
            return tess_array_status(arrays[i]);
        }
        if (arrays[i]->session != model->session) {
            return TESS_ESESSION;
        }
    }
    return TESS_OK;
}

tess_status
tess_visit_results(tess_array *const *arrays, int count,
                   void (*visit)(void *context, tess_array *result, int number, void *user),
                   void *context)
{
    const tess_status status = arrays == NULL || count <= 0 || visit == NULL
                                   ? TESS_EINVAL
                                   : check(arrays, count, arrays[0]);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_order order = {0};
    struct tsi_call_words *words = tsi_alloc(sizeof *words);
    const bool has_memory = words != NULL && tsi_order_list(&order, arrays, count);
    for (size_t i = 0; has_memory && i < order.entries.count; i++) {
        struct tess_array *node = order.entries.items[i].array;
        const bool is_pick = !node->kept && node->kind == TSI_NODE_CALL &&
                             strcmp(tsi_call_words_function(node), TSI_FUNCTION_PICK) == 0;
        void *user = tsi_walk_tied_lender(is_pick ? node->operand[0] : node);
        if (user == NULL) {
            continue;
        }
        tsi_call_words_take(node, words);
        if (words->call.result_count == 1) {
            const int number = is_pick ? (int)words->call.arguments.integers[0] : 0;
            visit(context, tsi_owner_give(node), number, user);
        }
    }
    tsi_order_fini(&order);
    tsi_free(words);
    return has_memory ? TESS_OK : TESS_ENOMEM;
}

static struct tess_array *
substitute_of(const struct tsi_map *substitutes, struct tess_array *node)
{
    const uint64_t *found = tsi_map_get(substitutes, (uint64_t)(uintptr_t)node);
    return found != NULL ? (struct tess_array *)(uintptr_t)*found : node;
}

static bool
note(struct tsi_map *substitutes, const struct tess_array *node, const struct tess_array *other)
{
    return other->status == TESS_OK &&
           tsi_map_put(substitutes, (uint64_t)(uintptr_t)node, (uint64_t)(uintptr_t)other);
}

// Gives `node` a substitute if one of its operands has one. False when memory is out.
static bool
rebuild(struct tsi_map *substitutes, struct tess_array *node)
{
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    bool differs = false;
    if (tsi_node_is_leaf(node) || substitute_of(substitutes, node) != node) {
        return true;
    }
    for (int i = 0; i < node->operand_count; i++) {
        operands[i] = substitute_of(substitutes, node->operand[i]);
        differs = differs || operands[i] != node->operand[i];
    }
    if (!differs) {
        return true;
    }
    struct tess_array draft = *node;
    draft.operand = operands;
    struct tess_array *made = tsi_node_make_for(node, &draft);
    if (made->status == TESS_OK && made->kind == TSI_NODE_SELECTION) {
        tsi_intern_remove(made->session, made); // as in tsi_selection_of()
    }
    const struct tsi_premises *premises = made->status == TESS_OK ? node->premises : nullptr;
    return (premises == nullptr || tsi_premise_add(made, premises->items, premises->count)) &&
           note(substitutes, node, made);
}

static bool
fits(const struct tess_array *old, const struct tess_array *other)
{
    return other->kind == TSI_NODE_CALL && old->dtype == other->dtype &&
           tsi_grid_equal(&old->grid, &other->grid);
}

tess_status
tess_substitute(tess_array *const *arrays, int count, tess_array *const *pairs, int pair_count,
                tess_array **results)
{
    if (arrays == NULL || count <= 0 || pairs == NULL || pair_count < 0 || results == NULL) {
        return TESS_EINVAL;
    }
    tess_status status = check(arrays, count, arrays[0]);
    struct tsi_map substitutes = {0};
    struct tsi_order order = {0};
    for (int i = 0; status == TESS_OK && i < pair_count; i++, pairs += 2) {
        status = check(pairs, 2, arrays[0]);
        if (status == TESS_OK) {
            status = !fits(pairs[0], pairs[1])                ? TESS_EINVAL
                     : note(&substitutes, pairs[0], pairs[1]) ? TESS_OK
                                                              : TESS_ENOMEM;
        }
    }
    if (status == TESS_OK) {
        tsi_owner_begin(arrays[0]->session);
        bool has_memory = tsi_order_list(&order, arrays, count);
        for (size_t i = 0; has_memory && i < order.entries.count; i++) {
            has_memory = rebuild(&substitutes, order.entries.items[i].array);
        }
        for (int i = 0; has_memory && i < count; i++) {
            results[i] = substitute_of(&substitutes, arrays[i]);
        }
        status = has_memory ? tsi_owner_give_all(results, count) : TESS_ENOMEM;
        tsi_owner_sweep(arrays[0]->session);
    }
    tsi_order_fini(&order);
    tsi_map_fini(&substitutes);
    return status;
}

static bool
fix_seed(struct tsi_map *substitutes, const struct tess_array *node, const struct tsi_map *seeds)
{
    if (node->kind != TSI_NODE_SOURCE || node->source.seed_input == 0) {
        return true;
    }
    struct tess_array draft = *node;
    draft.source.params.seed = *tsi_map_get(seeds, node->source.seed_input);
    draft.source.seed_input = 0;
    return note(substitutes, node, tsi_node_make_for(node, &draft));
}

bool
tsi_substitute_seeds(struct tess_array *const *arrays, int count, const struct tsi_map *seeds,
                     struct tess_array **results)
{
    struct tsi_map substitutes = {0};
    struct tsi_order order = {0};
    tsi_owner_begin(arrays[0]->session);
    bool has_memory = tsi_order_list(&order, arrays, count);
    for (size_t i = 0; has_memory && i < order.entries.count; i++) {
        struct tess_array *node = order.entries.items[i].array;
        has_memory = fix_seed(&substitutes, node, seeds) && rebuild(&substitutes, node);
    }
    for (int i = 0; has_memory && i < count; i++) {
        results[i] = substitute_of(&substitutes, arrays[i]);
        tsi_owner_use(results[i]);
    }
    tsi_owner_sweep(arrays[0]->session);
    tsi_order_fini(&order);
    tsi_map_fini(&substitutes);
    return has_memory;
}
