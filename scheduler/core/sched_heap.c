// SPDX-License-Identifier: Apache-2.0
//
// The children of place i are 2i + 1 and 2i + 2, and none comes before it.

#include "scheduler/core/sched_heap.h"

static bool
place_before(const struct tsi_sched_place *a, const struct tsi_sched_place *b)
{
    return tsi_sched_rank_before(a->rank, b->rank);
}

static void
sift_down(struct tsi_sched_heap *heap, size_t at)
{
    struct tsi_sched_place *places = heap->places.items;
    const size_t count = heap->places.count;
    for (;;) {
        size_t least = at;
        for (size_t child = 2 * at + 1; child <= 2 * at + 2 && child < count; child++) {
            least = place_before(&places[child], &places[least]) ? child : least;
        }
        if (least == at) {
            return;
        }
        const struct tsi_sched_place swapped = places[at];
        places[at] = places[least];
        places[least] = swapped;
        at = least;
    }
}

static inline void
sift_up(struct tsi_sched_heap *heap, size_t at)
{
    struct tsi_sched_place *places = heap->places.items;
    while (at > 0 && place_before(&places[at], &places[(at - 1) / 2])) {
        const struct tsi_sched_place swapped = places[at];
        places[at] = places[(at - 1) / 2];
        places[(at - 1) / 2] = swapped;
        at = (at - 1) / 2;
    }
}

bool
tsi_sched_heap_push(struct tsi_sched_heap *heap, const struct tsi_sched_place *place)
{
    if (!tsi_vec_push(&heap->places, *place)) {
        return false;
    }
    sift_up(heap, heap->places.count - 1);
    return true;
}

void
tsi_sched_heap_remove(struct tsi_sched_heap *heap, size_t at)
{
    heap->places.items[at] = heap->places.items[--heap->places.count];
    if (at < heap->places.count) {
        sift_down(heap, at);
        sift_up(heap, at);
    }
}

void
tsi_sched_heap_reorder(struct tsi_sched_heap *heap)
{
    for (size_t i = heap->places.count / 2; i-- > 0;) {
        sift_down(heap, i);
    }
}
