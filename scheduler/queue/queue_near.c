// SPDX-License-Identifier: Apache-2.0
//
// Calls go to the process that holds most of their objects. If it is busy while another one is
// free, a call is *parked* there, and is taken before any other of its lane. Once it has waited as
// long as a copy of those objects would take, it may also go to a runner that has nothing else to
// do.
//
// A call stays parked for good if an object cannot be copied, or if its function is *bound* to the
// first object in its arguments. Such calls are parked at the newest runner that offers the
// function, or at any other until one does, so that they keep their order.

#include <stddef.h>

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"

#define WAIT_NS_MAX (2 * TSI_SECOND)
enum { COPY_BYTE_NS = 4 };

// What one process can do for a task.
struct choice {
    struct tsi_queue_process *process;
    struct tsi_queue_peer *runner;
    uint64_t weight;
};

struct tsi_queue_task *
tsi_queue_near_first(struct tsi_heap_node *parked)
{
    return parked != NULL ? (void *)((char *)parked - offsetof(struct tsi_queue_task, near)) : NULL;
}

static void
park(struct tsi_queue *queue, struct tsi_queue_task *task, const struct choice *home,
     uint64_t wait_ns)
{
    tsi_heap_remove(&task->near);
    task->near.key = task->node.key;
    task->near.order = task->node.order;
    tsi_heap_remove(&task->node);
    tsi_heap_push(task->name->is_bound ? &home->runner->parked : &home->process->parked,
                  &task->near, task->lane);
    if (wait_ns != UINT64_MAX) {
        task->node.key = queue->now_ns + wait_ns;
        tsi_heap_push(&queue->delayed, &task->node, NULL);
    }
    if (!home->process->is_awaited) {
        home->process->is_awaited = true;
        LIST_INSERT_HEAD(&queue->awaited, home->process, of_awaited);
    }
}

void
tsi_queue_near_time_out(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    tsi_heap_remove(&task->node);
    task->node.key = UINT64_MAX;
    tsi_heap_push(&task->name->ready, &task->node, task->lane);
    tsi_queue_name_wake(queue, task->name);
}

static void
unpark(struct tsi_queue *queue, struct tsi_heap_node *const *parked)
{
    while (*parked != NULL) {
        tsi_queue_task_place(queue, tsi_queue_near_first(*parked));
    }
}

// Whether another runner of its process takes the same calls.
static bool
has_successor(const struct tsi_queue_peer *runner)
{
    for (const struct tsi_queue_peer *other = TAILQ_FIRST(&runner->process->runners);
         other != NULL && runner->offers.count > 0; other = TAILQ_NEXT(other, of_process)) {
        if (tsi_queue_peer_offers(other, runner->offers.items[0])) {
            return true;
        }
    }
    return false;
}

void
tsi_queue_near_leave(struct tsi_queue *queue, struct tsi_queue_peer *runner)
{
    struct tsi_queue_process *process = runner->process;
    unpark(queue, &runner->parked);
    if (!has_successor(runner)) {
        unpark(queue, &process->parked);
    }
    if (process->is_awaited && TAILQ_EMPTY(&process->runners)) {
        LIST_REMOVE(process, of_awaited);
    }
}

void
tsi_queue_near_unbind(struct tsi_queue *queue, const struct tsi_queue_peer *runner)
{
    for (struct tsi_queue_peer *other = TAILQ_FIRST(&runner->process->runners); other != NULL;
         other = TAILQ_NEXT(other, of_process)) {
        unpark(queue, &other->parked);
    }
}

// Finds the best process that could run the task at some time, and the best one that can now.
static void
compare(struct tsi_queue_process *holders, const struct tsi_queue_task *task,
        const struct tsi_queue_name *offered, uint64_t below_ns, struct choice *ever,
        struct choice *now)
{
    for (struct tsi_queue_process *one = holders; one != NULL; one = one->next_weighed) {
        for (struct tsi_queue_peer *runner = TAILQ_FIRST(&one->runners); runner != NULL;
             runner = TAILQ_NEXT(runner, of_process)) {
            if (!tsi_queue_peer_offers(runner, offered) ||
                !tsi_queue_resource_suits(runner, task->name)) {
                continue;
            }
            const struct choice choice = {one, runner, one->weight};
            *ever = ever->process == NULL || one->weight >= ever->weight ? choice : *ever;
            if (tsi_queue_peer_may_take(runner, task->name, below_ns) &&
                (now->process == NULL || one->weight > now->weight)) {
                *now = choice;
            }
        }
    }
}

struct tsi_queue_peer *
tsi_queue_near_bind(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    struct tsi_queue_process *holders = tsi_queue_process_weigh(queue, task);
    struct choice ever = {0};
    struct choice now = {0};
    compare(holders, task, task->name, 1, &ever, &now);
    if (now.runner != NULL && ever.runner->parked == NULL) {
        return now.runner;
    }
    if (ever.process != NULL) {
        park(queue, task, &ever, UINT64_MAX);
    } else if (holders != NULL) {
        park(queue, task, &(struct choice){holders, TAILQ_FIRST(&holders->runners), 0}, UINT64_MAX);
    } else {
        tsi_queue_task_end(queue, task,
                           tsi_note_failure(0, TESS_ELOST, "its object was lost with a worker"));
    }
    return NULL;
}

struct tsi_queue_peer *
tsi_queue_near_choose(struct tsi_queue *queue, struct tsi_queue_task *task,
                      const struct tsi_queue_name *offered, struct tsi_queue_peer *any,
                      uint64_t below_ns)
{
    struct choice ever = {0};
    struct choice now = {0};
    compare(tsi_queue_process_weigh(queue, task), task, offered, below_ns, &ever, &now);
    const bool is_pinned = ever.weight == TSI_OBJECT_PINNED;
    // A parked call that lacks resources would hold up the others.
    const bool may_wait = task->near.link == NULL && task->name->needs == NULL;
    if (ever.weight == now.weight || !(is_pinned || may_wait)) {
        return now.runner != NULL ? now.runner : any;
    }
    const uint64_t copy_ns = tsi_saturate_multiply(ever.weight - now.weight, COPY_BYTE_NS);
    park(queue, task, &ever, is_pinned ? UINT64_MAX : tsi_number_smaller_u64(copy_ns, WAIT_NS_MAX));
    return NULL;
}
