// SPDX-License-Identifier: Apache-2.0
//
// The heap of the task queue against a search through all nodes.

#include <criterion/criterion.h>

#include "scheduler/queue/heap.h"
#include "tests/support/random.h"

enum { NODES = 100 };

Test(heap, has_the_least_node_first_after_any_pushes_and_removals)
{
    static struct tsi_heap_node nodes[NODES];
    static struct tsi_heap_node *heap;
    struct test_random random = {1};
    bool is_in[NODES] = {false};
    for (uint64_t round = 0; round < 20000; round++) {
        const int64_t at = heap != NULL && test_random_one_in(&random, 4)
                               ? heap - nodes
                               : test_random_between(&random, 0, NODES - 1);
        tsi_heap_remove(&nodes[at]);
        is_in[at] = !is_in[at];
        if (is_in[at]) {
            nodes[at].key = test_random_bits(&random) % 8;
            nodes[at].order = round;
            tsi_heap_push(&heap, &nodes[at], NULL);
        }
        const struct tsi_heap_node *least = NULL;
        for (int i = 0; i < NODES; i++) {
            const uint64_t rank = nodes[i].key << 32 | nodes[i].order;
            if (is_in[i] && (least == NULL || rank < (least->key << 32 | least->order))) {
                least = &nodes[i];
            }
        }
        cr_assert(heap == least, "round %lu", round);
    }
}
