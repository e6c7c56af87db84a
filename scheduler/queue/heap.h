// SPDX-License-Identifier: Apache-2.0
//
// A queue by priority whose nodes are parts of other records, so that nothing of it can fail. A
// heap is the pointer to its first node, NULL if it is empty.
//
// Nodes of different groups are never compared. The heap then points to the first node of one
// group, whose `next` leads to the first nodes of the others.

#ifndef TSI_QUEUE_HEAP_H
#define TSI_QUEUE_HEAP_H

#include <stdint.h>

// Lower `key` is first, then lower `order`.
struct tsi_heap_node {
    uint64_t key;
    uint64_t order;
    const void *group;
    struct tsi_heap_node *child;
    struct tsi_heap_node *next;
    struct tsi_heap_node **link; // what points to it; NULL if it is in no heap
};

static inline bool
tsi_heap_is_before(const struct tsi_heap_node *a, const struct tsi_heap_node *b)
{
    return a->key != b->key ? a->key < b->key : a->order < b->order;
}

void tsi_heap_push(struct tsi_heap_node **heap, struct tsi_heap_node *node, const void *group);

// Takes a node out of whichever heap it is in, if any.
void tsi_heap_remove(struct tsi_heap_node *node);

#endif
