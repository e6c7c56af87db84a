// SPDX-License-Identifier: Apache-2.0
//
// Lists are shared and never grow in place. Most nodes have none, and most others have the list of
// an operand, so building a node rarely allocates one.

#include "engine/graph/premise.h"

#include "engine/graph/lifetime/owner.h"

// Longer lists are not merged, so that a loop with a new source in each iteration stays linear.
enum { MERGED_MAX = 64 };

static bool
contains(const struct tsi_premises *list, const struct tsi_premise *premise)
{
    for (int i = 0; list != NULL && i < list->count; i++) {
        if (list->items[i].stamp->source == premise->stamp->source &&
            list->items[i].digest == premise->digest) {
            return true;
        }
    }
    return false;
}

static int
count_missing(const struct tsi_premises *list, const struct tsi_premise *items, int count)
{
    int missing = 0;
    for (int i = 0; i < count; i++) {
        missing += !contains(list, &items[i]);
    }
    return missing;
}

static void
push(struct tsi_premises *list, struct tsi_premise premise)
{
    premise.stamp->refs++;
    tsi_owner_use(premise.stamp->source);
    list->items[list->count++] = premise;
}

bool
tsi_premise_add(struct tess_array *x, const struct tsi_premise *items, int count)
{
    const struct tsi_premises *old = x->premises;
    const int missing = count_missing(old, items, count);
    if (missing == 0) {
        return true;
    }
    const int old_count = old != NULL ? old->count : 0;
    struct tsi_premises *list =
        tsi_calloc(1, sizeof *list + (size_t)(old_count + missing) * sizeof *items);
    if (list == NULL) {
        return false;
    }
    for (int i = 0; i < old_count; i++) {
        push(list, old->items[i]);
    }
    for (int i = 0; i < count; i++) {
        if (!contains(old, &items[i])) {
            push(list, items[i]);
        }
    }
    struct tess_array *gone = NULL; // it stays empty, since the new list holds all sources
    tsi_premise_drop(x, &gone);
    list->refs = 1;
    x->premises = list;
    return true;
}

void
tsi_premise_inherit(struct tess_array *node)
{
    struct tsi_premises *longest = NULL;
    for (int i = 0; i < node->operand_count; i++) {
        struct tsi_premises *list = node->operand[i]->premises;
        if (list != NULL && (longest == NULL || list->count > longest->count)) {
            longest = list;
        }
    }
    if (longest == NULL) {
        return;
    }
    longest->refs++;
    node->premises = longest;
    for (int i = 0; i < node->operand_count && node->premises->count < MERGED_MAX; i++) {
        const struct tsi_premises *list = node->operand[i]->premises;
        if (list != NULL && list != longest) {
            (void)tsi_premise_add(node, list->items, list->count); // a failure loses only a warning
        }
    }
}

void
tsi_premise_drop(struct tess_array *x, struct tess_array **gone)
{
    struct tsi_premises *list = x->premises;
    x->premises = NULL;
    if (list == NULL || --list->refs > 0) {
        return;
    }
    for (int i = 0; i < list->count; i++) {
        struct tess_array *source = list->items[i].stamp->source;
        tsi_stamp_release(list->items[i].stamp, gone);
        tsi_owner_drop(source, false, gone);
    }
    tsi_free(list);
}
