// SPDX-License-Identifier: Apache-2.0
//
// Tasks that an operator ends. The newest goes first: the end of a task only ends newer ones, so
// the walk stays valid and each selected task is counted.

#include <fnmatch.h>

#include "scheduler/queue/queue_state.h"

static void
terminate(struct tsi_queue *queue, struct tsi_queue_task *task, const char *error)
{
    task->pins++;
    if (error != NULL && task->state != TESS_TICKET_ENDED) {
        tsi_queue_task_end(queue, task, tsi_note_failure(0, TESS_EWORKERS, error));
    }
    tsi_queue_task_cancel(queue, task, TSI_CANCEL_TERMINATE, 0);
    tsi_queue_task_unpin(queue, task);
}

// A task that its caller has cancelled may still occupy a runner. It has no name any more.
static uint64_t
terminate_ended(struct tsi_queue *queue)
{
    uint64_t count = 0;
    uint64_t number;
    uint64_t record;
    for (size_t cursor = 0; tsi_map_next(&queue->peers, &cursor, &number, &record);) {
        const struct tsi_queue_peer *peer = (void *)(uintptr_t)record;
        struct tsi_queue_task *task = TAILQ_FIRST(&peer->tasks);
        if (task != NULL && task->state == TESS_TICKET_ENDED) {
            terminate(queue, task, NULL);
            count++;
        }
    }
    return count;
}

static bool
is_selected(struct tsi_queue *queue, const struct tsi_queue_task *task, const char *pattern)
{
    return task->verb == TSI_VERB_CALL &&
           (fnmatch(pattern, task->name->text, 0) == 0 ||
            (task->name->is_pickled && fnmatch(pattern, tsi_queue_label(queue, task), 0) == 0));
}

static uint64_t
stop_matching(struct tsi_queue *queue, const struct tsi_queue_selection *selection)
{
    const bool is_all = !selection->only_unstarted && strcmp(selection->pattern, "*") == 0;
    uint64_t count = is_all ? terminate_ended(queue) : 0;
    struct tsi_queue_task *older;
    for (struct tsi_queue_task *task = TAILQ_LAST(&queue->open, tsi_queue_tasks); task != NULL;
         task = older) {
        older = TAILQ_PREV(task, tsi_queue_tasks, of_queue);
        if (!is_selected(queue, task, selection->pattern)) {
            continue;
        }
        if (!selection->only_unstarted || task->runner == NULL) {
            terminate(queue, task, selection->error);
            count++;
        } else if (task != TAILQ_FIRST(&task->runner->tasks)) {
            tsi_queue_task_cancel(queue, task, TSI_CANCEL_UNSTARTED, 0);
        }
    }
    return count;
}

uint64_t
tsi_queue_stop(struct tsi_queue *queue, const struct tsi_queue_selection *selection,
               uint64_t now_ns)
{
    queue->now_ns = now_ns;
    if (selection->pattern != NULL) {
        return stop_matching(queue, selection);
    }
    struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, selection->id);
    if (task == NULL || task->verb != TSI_VERB_CALL ||
        (task->state == TESS_TICKET_ENDED && task->runner == NULL)) {
        return 0;
    }
    terminate(queue, task, selection->error);
    return 1;
}
