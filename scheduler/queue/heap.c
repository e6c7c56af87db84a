// SPDX-License-Identifier: Apache-2.0
//
// A pairing heap. No child is before its parent, so the children of a node that leaves, joined to
// one tree, can take its place.

#include "scheduler/queue/heap.h"

#include <stddef.h>

static void
hang(struct tsi_heap_node **link, struct tsi_heap_node *node)
{
    *link = node;
    if (node != NULL) {
        node->link = link;
    }
}

// One tree of two, of which `b` may be NULL.
static struct tsi_heap_node *
meld(struct tsi_heap_node *a, struct tsi_heap_node *b)
{
    if (b == NULL) {
        return a;
    }
    struct tsi_heap_node *parent = tsi_heap_is_before(b, a) ? b : a;
    struct tsi_heap_node *child = parent == a ? b : a;
    hang(&child->next, parent->child);
    hang(&parent->child, child);
    return parent;
}

// One tree of siblings: in pairs from the first on, then the pairs from the last on.
static struct tsi_heap_node *
meld_all(struct tsi_heap_node *first)
{
    struct tsi_heap_node *pairs = NULL;
    struct tsi_heap_node *tree = NULL;
    while (first != NULL) {
        struct tsi_heap_node *rest = first->next != NULL ? first->next->next : NULL;
        struct tsi_heap_node *pair = meld(first, first->next);
        pair->next = pairs;
        pairs = pair;
        first = rest;
    }
    while (pairs != NULL) {
        struct tsi_heap_node *rest = pairs->next;
        tree = meld(pairs, tree);
        pairs = rest;
    }
    return tree;
}

void
tsi_heap_push(struct tsi_heap_node **heap, struct tsi_heap_node *node, const void *group)
{
    while (*heap != NULL && (*heap)->group != group) {
        heap = &(*heap)->next;
    }
    struct tsi_heap_node *others = *heap != NULL ? (*heap)->next : NULL;
    node->group = group;
    node->child = NULL;
    hang(heap, meld(node, *heap));
    hang(&(*heap)->next, others);
}

void
tsi_heap_remove(struct tsi_heap_node *node)
{
    if (node->link == NULL) {
        return;
    }
    struct tsi_heap_node *heir = meld_all(node->child);
    if (heir != NULL) {
        hang(&heir->next, node->next);
    }
    hang(node->link, heir != NULL ? heir : node->next);
    node->link = NULL;
}
