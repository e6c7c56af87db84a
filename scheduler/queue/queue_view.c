// SPDX-License-Identifier: Apache-2.0
//
// Single tasks, for those who watch. All pickled calls have one name in the queue, so their callers
// pass the name of the function as a first argument of text.

#include "scheduler/queue/queue_state.h"

const char *
tsi_queue_label(struct tsi_queue *queue, const struct tsi_queue_task *task)
{
    if (!task->name->is_pickled) {
        return task->name->text;
    }
    struct tsi_take take = tsi_take_of(task->value.bytes, task->value.count);
    size_t count = 0;
    const bool has_label = tsi_take_u8(&take) == TESS_VALUE_LIST && tsi_take_u32(&take) > 0 &&
                           tsi_take_u8(&take) == TESS_VALUE_TEXT;
    const unsigned char *text = has_label ? tsi_take_blob(&take, &count) : NULL;
    if (text == NULL || count == 0 || count >= sizeof queue->label) {
        return task->name->text;
    }
    memcpy(queue->label, text, count);
    queue->label[count] = '\0';
    return queue->label;
}

void
tsi_queue_observe(struct tsi_queue *queue, tsi_queue_observer *observe, void *context)
{
    queue->observe = observe;
    queue->observer = context;
}

void
tsi_queue_announce(struct tsi_queue *queue, const struct tsi_queue_task *task,
                   struct tsi_queue_try ended)
{
    if (queue->observe != NULL) {
        ended.id = task->id;
        ended.name = tsi_queue_label(queue, task);
        ended.offered_as = task->name->text;
        ended.end_ns = queue->now_ns;
        queue->observe(queue->observer, &ended);
    }
}

bool
tsi_queue_running(struct tsi_queue *queue, uint32_t number, uint64_t now_ns,
                  struct tsi_queue_try *running)
{
    const struct tsi_queue_peer *peer = tsi_queue_find(&queue->peers, number);
    const struct tsi_queue_task *task = peer != NULL ? TAILQ_FIRST(&peer->tasks) : NULL;
    if (task == NULL) {
        return false;
    }
    *running = (struct tsi_queue_try){.id = task->id,
                                      .peer = number,
                                      .name = task->name != NULL ? tsi_queue_label(queue, task)
                                                                 : "a cancelled task",
                                      .end_ns = now_ns,
                                      .duration_ns = now_ns - peer->first_since_ns};
    return true;
}

uint32_t
tsi_queue_maker(const struct tsi_queue *queue, uint64_t id)
{
    const struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, id);
    return task != NULL ? task->maker : 0;
}
