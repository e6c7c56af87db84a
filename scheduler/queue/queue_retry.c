// SPDX-License-Identifier: Apache-2.0
//
// A retry goes to a worker on which its call has not failed. If all runners of such workers are
// busy, the call waits for them, and the calls behind it go first. A worker that fails every call
// would thereby take them all, so only a few retries are passed over at a time.
//
// The wait is limited, because those runners may be waiting for this very call. A call that has
// chosen the time of its retry, as Celery's do, does not wait at all.

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"

#define PATIENCE_NS (10 * TSI_SECOND)
#define LAST_PATIENCE_NS (60 * TSI_SECOND) // the call fails if its last retry does

void
tsi_queue_retry_note_failure(const struct tsi_queue *queue, struct tsi_queue_task *task,
                             struct tsi_queue_peer *runner, bool may_wait)
{
    task->failed_on[task->retries % TSI_QUEUE_FAILURES_MAX] = tsi_queue_peer_worker(queue, runner);
    const bool is_last = task->retries + 1 == task->options.retries;
    task->patient_ns =
        may_wait ? tsi_saturate_add(task->due_ns, is_last ? LAST_PATIENCE_NS : PATIENCE_NS) : 0;
}

static bool
has_failed_on(const struct tsi_queue *queue, const struct tsi_queue_task *task,
              struct tsi_queue_peer *runner)
{
    bool has_failed = false;
    for (int i = 0; i < TSI_QUEUE_FAILURES_MAX; i++) {
        has_failed = has_failed || task->failed_on[i] == tsi_queue_peer_worker(queue, runner);
    }
    return has_failed;
}

bool
tsi_queue_retry_may_move(struct tsi_queue *queue, const struct tsi_queue_task *task)
{
    if (task->retries == 0 || task->name->preferred != NULL) {
        return false;
    }
    for (const struct tsi_queue_process *holder = tsi_queue_process_weigh(queue, task);
         holder != NULL; holder = holder->next_weighed) {
        if (holder->weight == TSI_OBJECT_PINNED) {
            return false;
        }
    }
    return true;
}

struct tsi_queue_peer *
tsi_queue_retry_choose(struct tsi_queue *queue, const struct tsi_queue_task *task,
                       const struct tsi_queue_name *offered, struct tsi_queue_peer *usual,
                       uint64_t below_ns)
{
    if (!has_failed_on(queue, task, usual)) {
        return usual;
    }
    bool has_other = false;
    for (size_t i = 0; i < offered->runners.count; i++) {
        struct tsi_queue_peer *runner =
            offered->runners.items[(task->name->turn + i) % offered->runners.count];
        if (!runner->is_silent && !has_failed_on(queue, task, runner) &&
            tsi_queue_resource_suits(runner, task->name)) {
            if (tsi_queue_peer_may_take(runner, task->name, below_ns)) {
                return runner;
            }
            has_other = true;
        }
    }
    if (!has_other || queue->now_ns >= task->patient_ns) {
        return usual;
    }
    queue->retry_due_ns = tsi_number_smaller_u64(queue->retry_due_ns, task->patient_ns);
    return NULL;
}

bool
tsi_queue_retry_pass_over(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    if (queue->passed_count == TSI_QUEUE_PASSED_MAX) {
        return false;
    }
    queue->passed[queue->passed_count++] = task;
    tsi_heap_remove(&task->node);
    return true;
}

void
tsi_queue_retry_restore(struct tsi_queue *queue)
{
    while (queue->passed_count > 0) {
        struct tsi_queue_task *task = queue->passed[--queue->passed_count];
        tsi_heap_push(&task->name->ready, &task->node, task->lane);
    }
}
