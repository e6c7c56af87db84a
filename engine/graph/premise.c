// SPDX-License-Identifier: Apache-2.0
//
// Lists are shared and never grow in place. Most nodes have none, and most others have the list of
// an operand, so building a node rarely allocates one. They are sorted, so merging is linear.

#include "engine/graph/premise.h"

#include <stdlib.h>
#include <string.h>

#include "engine/graph/calls/call_words.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/lifetime/owner.h"

bool
tsi_premise_may_vary(const struct tess_array *node)
{
    if (node->kind == TSI_NODE_CALL) {
        return tsi_stamp_is_store(node) || strncmp(tsi_call_words_function(node), TSI_FUNCTION_OWN,
                                                   strlen(TSI_FUNCTION_OWN)) != 0;
    }
    return node->kind == TSI_NODE_FILE || (node->kind == TSI_NODE_MEMORY && !node->is_constant);
}

static int
compare(const struct tsi_premise *a, const struct tsi_premise *b)
{
    const uint64_t first = a->stamp->source->id;
    const uint64_t second = b->stamp->source->id;
    return first != second ? (first > second) - (first < second)
                           : (a->digest > b->digest) - (a->digest < b->digest);
}

// Returns the size of the union of `old` and `items`. It is stored in `out`, unless that is NULL.
static int
merge(const struct tsi_premises *old, const struct tsi_premise *items, int count,
      struct tsi_premise *out)
{
    const int old_count = old != nullptr ? old->count : 0;
    int merged = 0;
    for (int i = 0, k = 0; i < old_count || k < count; merged++) {
        const int order = i == old_count ? 1 : k == count ? -1 : compare(&old->items[i], &items[k]);
        if (out != nullptr) {
            out[merged] = order <= 0 ? old->items[i] : items[k];
        }
        i += order <= 0;
        k += order >= 0;
    }
    return merged;
}

static int
compare_items(const void *a, const void *b)
{
    return compare(a, b);
}

void
tsi_premise_sort(struct tsi_premise *items, int count)
{
    qsort(items, (size_t)count, sizeof *items, compare_items);
}

bool
tsi_premise_add(struct tess_array *x, const struct tsi_premise *items, int count)
{
    const int merged = merge(x->premises, items, count, nullptr);
    if (merged == (x->premises != nullptr ? x->premises->count : 0)) {
        return true;
    }
    struct tsi_premises *list = tsi_calloc(1, sizeof *list + (size_t)merged * sizeof *items);
    if (list == nullptr) {
        return false;
    }
    list->refs = 1;
    list->count = merge(x->premises, items, count, list->items);
    for (int i = 0; i < list->count; i++) {
        list->items[i].stamp->refs++;
        tsi_owner_use(list->items[i].stamp->source);
    }
    struct tess_array *gone = nullptr; // it stays empty, since the new list holds all sources
    tsi_premise_drop(x, &gone);
    x->premises = list;
    return true;
}

bool
tsi_premise_add_copy(struct tess_array *x, const struct tsi_premise *original,
                     struct tess_array *source)
{
    struct tsi_premise premise = *original;
    if ((premise.stamp = tsi_calloc(1, sizeof *premise.stamp)) == nullptr) {
        return false;
    }
    *premise.stamp = (struct tsi_stamp){.refs = 1, .source = source};
    memcpy(premise.stamp->start, original->stamp->start, sizeof premise.stamp->start);
    memcpy(premise.stamp->end, original->stamp->end, sizeof premise.stamp->end);
    tsi_intern_remove(x->session, x);
    const bool has_memory = tsi_premise_add(x, &premise, 1);
    struct tess_array *gone = nullptr; // it stays empty, since the stamp has no mirror
    tsi_stamp_release(premise.stamp, &gone);
    return has_memory;
}

bool
tsi_premise_is_inherited(const struct tess_array *x, const struct tsi_premise *premise)
{
    for (int i = 0; i < x->operand_count; i++) {
        const struct tsi_premises *list = x->operand[i]->premises;
        if (list != nullptr && bsearch(premise, list->items, (size_t)list->count, sizeof *premise,
                                       compare_items) != nullptr) {
            return true;
        }
    }
    return false;
}

bool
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
        return true;
    }
    longest->refs++;
    node->premises = longest;
    bool has_memory = true;
    for (int i = 0; i < node->operand_count && has_memory; i++) {
        const struct tsi_premises *list = node->operand[i]->premises;
        has_memory =
            list == NULL || list == longest || tsi_premise_add(node, list->items, list->count);
    }
    return has_memory;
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
