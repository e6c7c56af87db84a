// SPDX-License-Identifier: Apache-2.0
//
// Flattens joins of joins along one axis. After n appends the first chunk would pass through n
// operations; in a balanced tree it passes through one for every factor of 64.

#include "engine/optimize/join_calls.h"

struct nodes {
    struct tess_array **items;
    size_t count;
    size_t capacity;
};

// Whether `x` is a join along `axis` that only another such join reads.
static bool
is_inner(struct tsi_rewrite *rewrite, const struct tess_array *x, int axis)
{
    const struct tess_array *user = tsi_order_sole_user(rewrite->order, x);
    return user != NULL && tsi_join_calls_axis(rewrite, x) == axis &&
           tsi_join_calls_axis(rewrite, user) == axis;
}

// Lists what `x` and its inner joins join, in order. Returns the number of these joins.
static size_t
list_parts(struct tsi_rewrite *rewrite, struct tess_array *x, int axis, struct nodes *parts)
{
    struct nodes stack = {0};
    size_t joins = 0;
    bool has_memory = tsi_vec_push(&stack, x);
    while (has_memory && stack.count > 0) {
        struct tess_array *next = tsi_vec_pop(&stack);
        if (next != x && !is_inner(rewrite, next, axis)) {
            has_memory = tsi_vec_push(parts, tsi_rewrite_result(rewrite, next));
            continue;
        }
        joins++;
        for (int i = next->operand_count - 1; i >= 0 && has_memory; i--) {
            has_memory = tsi_vec_push(&stack, next->operand[i]);
        }
    }
    tsi_vec_fini(&stack);
    rewrite->failed = rewrite->failed || !has_memory;
    return joins;
}

static size_t
joins_of_balanced_tree(size_t parts)
{
    size_t joins = 0;
    while (parts > 1) {
        parts = (parts - 1) / TESS_INPUTS_MAX + 1;
        joins += parts;
    }
    return joins;
}

static struct tess_array *
flatten(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    const int axis = tsi_join_calls_axis(rewrite, x);
    if (axis < 0 || is_inner(rewrite, x, axis)) {
        return NULL;
    }
    struct nodes parts = {0};
    const size_t joins = list_parts(rewrite, x, axis, &parts);
    struct tess_array *flat = NULL;
    if (!rewrite->failed && joins > joins_of_balanced_tree(parts.count)) {
        flat = tsi_join_calls_make(rewrite, x, parts.items, (int64_t)parts.count, axis,
                                   &x->grid.axis[axis]);
    }
    tsi_vec_fini(&parts);
    return flat;
}

void
tsi_pass_appends(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(CALL), flatten);
}
