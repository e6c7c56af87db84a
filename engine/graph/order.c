// SPDX-License-Identifier: Apache-2.0
//
// A depth-first traversal without recursion, since an expression may be a chain of any length.

#include "engine/graph/order.h"

#include "engine/base/check.h"

struct visit {
    struct tess_array *array;
    int next; // input to look at
};

struct visits {
    struct visit *items;
    size_t count;
    size_t capacity;
};

size_t
tsi_order_index(const struct tsi_order *order, const struct tess_array *array)
{
    TSI_CHECK(tsi_order_has(order, array));
    return array->order_index;
}

const struct tess_array *
tsi_order_sole_user(const struct tsi_order *order, const struct tess_array *array)
{
    const struct tsi_order_entry *entry = &order->entries.items[tsi_order_index(order, array)];
    return entry->uses == 1 ? entry->user : NULL;
}

static bool
append(struct tsi_order *order, struct tess_array *array)
{
    for (int i = 0; i < tsi_node_input_count(array); i++) {
        struct tsi_order_entry *input =
            &order->entries.items[tsi_order_index(order, array->operand[i])];
        input->uses++;
        input->user = array;
    }
    const struct tsi_order_entry entry = {
        .array = array, .kind = tsi_node_is_leaf(array) ? 0 : UINT32_C(1) << array->kind};
    array->order_index = (uint32_t)order->entries.count;
    return order->entries.count < UINT32_MAX && tsi_vec_push(&order->entries, entry);
}

static bool
push_unlisted(const struct tsi_order *order, struct visits *stack, struct tess_array *array)
{
    if (tsi_order_has(order, array)) {
        return true;
    }
    for (int i = 0; i < array->operand_count; i++) {
        __builtin_prefetch(&array->operand[i]->order_index);
        __builtin_prefetch(array->operand[i] + 1);
    }
    const struct visit visit = {array, 0};
    return tsi_vec_push(stack, visit);
}

static bool
list_from(struct tsi_order *order, struct visits *stack, struct tess_array *root)
{
    bool has_memory = push_unlisted(order, stack, root);
    while (has_memory && stack->count > 0) {
        struct visit *top = &tsi_vec_last(stack);
        has_memory = top->next < tsi_node_input_count(top->array)
                         ? push_unlisted(order, stack, top->array->operand[top->next++])
                         : append(order, tsi_vec_pop(stack).array);
    }
    if (has_memory) {
        order->entries.items[tsi_order_index(order, root)].uses++;
    }
    return has_memory;
}

bool
tsi_order_list(struct tsi_order *order, struct tess_array *const *roots, int count)
{
    struct visits stack = {0};
    bool has_memory = true;
    tsi_vec_clear(&order->entries);
    for (int i = 0; i < count && has_memory; i++) {
        has_memory = list_from(order, &stack, roots[i]);
    }
    tsi_vec_fini(&stack);
    return has_memory;
}

void
tsi_order_fini(struct tsi_order *order)
{
    tsi_vec_fini(&order->entries);
}
