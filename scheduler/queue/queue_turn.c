// SPDX-License-Identifier: Apache-2.0
//
// Clients take turns, by start-time fair queueing. The calls of a client form a *lane*, together
// with the calls that these submit. All calls without a client share one lane, so that they keep
// their order and their priorities. Priorities apply only within a lane.
//
// A lane is charged for the time that its calls occupy runners, and the lane with the lowest charge
// goes next. No lane counts as lower than the one that was served last, so idle time earns nothing.

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "scheduler/queue/queue_state.h"

struct tsi_queue_lane *
tsi_queue_turn_enter(struct tsi_queue *queue, uint32_t number)
{
    struct tsi_queue_lane *lane =
        number == 0 ? &queue->common_lane : tsi_queue_find(&queue->lanes, number);
    if (lane == NULL) {
        lane = tsi_calloc(1, sizeof *lane);
        if (lane == NULL || !tsi_map_put(&queue->lanes, number, (uintptr_t)lane)) {
            tsi_free(lane);
            return NULL;
        }
        lane->number = number;
    }
    lane->references++;
    return lane;
}

void
tsi_queue_turn_leave(struct tsi_queue *queue, struct tsi_queue_lane *lane)
{
    if (lane != NULL && --lane->references == 0 && lane != &queue->common_lane) {
        tsi_map_remove(&queue->lanes, lane->number);
        tsi_free(lane);
    }
}

static uint64_t
charge_of(const struct tsi_queue *queue, const struct tsi_queue_lane *lane)
{
    return tsi_number_larger_u64(lane->charge_ns, queue->served_charge_ns);
}

// A lane that begins to wait is at worst level with the last of the others. Otherwise a short call
// would have to wait for as long as an earlier call of its client has run.
void
tsi_queue_turn_wait(struct tsi_queue *queue, struct tsi_queue_lane *lane)
{
    if (lane->ready++ > 0) {
        return;
    }
    uint64_t highest_ns = 0;
    for (const struct tsi_queue_lane *other = LIST_FIRST(&queue->waiting); other != NULL;
         other = LIST_NEXT(other, of_waiting)) {
        highest_ns = tsi_number_larger_u64(highest_ns, charge_of(queue, other));
    }
    if (!LIST_EMPTY(&queue->waiting)) {
        lane->charge_ns = tsi_number_smaller_u64(lane->charge_ns, highest_ns);
    }
    LIST_INSERT_HEAD(&queue->waiting, lane, of_waiting);
}

void
tsi_queue_turn_end_wait(struct tsi_queue_lane *lane)
{
    if (--lane->ready == 0) {
        LIST_REMOVE(lane, of_waiting);
    }
}

bool
tsi_queue_turn_is_before(const struct tsi_queue *queue, const struct tsi_queue_lane *a,
                         const struct tsi_queue_lane *b)
{
    const uint64_t a_ns = charge_of(queue, a);
    const uint64_t b_ns = charge_of(queue, b);
    return a_ns != b_ns ? a_ns < b_ns : a->served < b->served;
}

bool
tsi_queue_turn_precedes(const struct tsi_queue *queue, const struct tsi_heap_node *a,
                        const struct tsi_heap_node *b)
{
    if (a->group == b->group) {
        return tsi_heap_is_before(a, b);
    }
    return tsi_queue_turn_is_before(queue, a->group, b->group) ||
           (!tsi_queue_turn_is_before(queue, b->group, a->group) && a->order < b->order);
}

struct tsi_heap_node *
tsi_queue_turn_next(const struct tsi_queue *queue, struct tsi_heap_node *heap)
{
    struct tsi_heap_node *best = heap;
    for (struct tsi_heap_node *root = heap != NULL ? heap->next : NULL; root != NULL;
         root = root->next) {
        best = tsi_queue_turn_precedes(queue, root, best) ? root : best;
    }
    return best;
}

void
tsi_queue_turn_charge(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    struct tsi_queue_lane *lane = task->lane;
    queue->served_charge_ns = charge_of(queue, lane);
    task->charged_ns = lane->duration_ns > 0 ? lane->duration_ns : task->cost_ns;
    lane->charge_ns = queue->served_charge_ns + task->charged_ns;
    lane->served = ++queue->starts;
}

// The estimate falls at once and rises slowly, since a lane loses turns while it is overcharged.
void
tsi_queue_turn_settle(const struct tsi_queue_task *task, uint64_t taken_ns)
{
    struct tsi_queue_lane *lane = task->lane;
    lane->charge_ns += taken_ns;
    lane->charge_ns -= tsi_number_smaller_u64(lane->charge_ns, task->charged_ns);
    if (taken_ns > 0) {
        lane->duration_ns = tsi_number_smaller_u64(
            taken_ns, lane->duration_ns > 0 ? 2 * lane->duration_ns : TSI_MILLISECOND);
    }
}
