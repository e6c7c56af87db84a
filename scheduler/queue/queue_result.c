// SPDX-License-Identifier: Apache-2.0
//
// How long results stay. A connected caller that has the ticket of a call *holds* its result, and
// the queue never drops a result that is held.
//
// When the queue is full, the oldest results go. The holders of one are first asked to keep it
// themselves. They let go once they have it, and send it back as STORED before they use it again.
// A caller's notes arrive in order, so no call finds its input missing.

#include "engine/base/clock.h"
#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"

// The shortest renewal of a lease, so that a lease of zero does not keep the queue busy.
#define RENEWAL_MIN_NS (2 * TSI_MILLISECOND)

static struct tsi_queue_peer *
holder_at(const struct tsi_queue *queue, const struct tsi_queue_task *task, size_t index)
{
    return tsi_queue_find(&queue->peers,
                          index == 0 ? task->watcher : task->more_watchers.items[index - 1]);
}

static bool
is_held(const struct tsi_queue *queue, const struct tsi_queue_task *task)
{
    for (size_t i = 0; i <= task->more_watchers.count && task->verb == TSI_VERB_CALL; i++) {
        if (holder_at(queue, task, i) != NULL) {
            return true;
        }
    }
    return false;
}

bool
tsi_queue_result_is_shared(const struct tsi_queue *queue, const struct tsi_queue_task *task)
{
    for (size_t i = 0; i <= task->more_watchers.count; i++) {
        const struct tsi_queue_peer *holder = holder_at(queue, task, i);
        if (holder != NULL && holder->client != task->owner->id) {
            return true;
        }
    }
    return false;
}

// A caller cannot keep a persisted array alive in the queue's place, so such a result stays.
static uint64_t
movable_bytes(const struct tsi_queue_task *task)
{
    return task->value.has_kept ? 0 : sizeof *task + task->value.count;
}

void
tsi_queue_result_hand_over(struct tsi_queue *queue, struct tsi_queue_peer *caller, uint64_t id)
{
    tsi_note_put(tsi_queue_peer_notes(queue, caller),
                 &(struct tsi_note){.kind = TSI_NOTE_HOLD, .id = id});
}

static bool
add_holder(const struct tsi_queue *queue, struct tsi_queue_task *task, uint32_t peer)
{
    uint32_t *vacant = NULL;
    for (size_t i = 0; i <= task->more_watchers.count; i++) {
        uint32_t *place = i == 0 ? &task->watcher : &task->more_watchers.items[i - 1];
        if (*place == peer) {
            return true;
        }
        vacant = vacant == NULL && holder_at(queue, task, i) == NULL ? place : vacant;
    }
    if (vacant == NULL) {
        return tsi_vec_push(&task->more_watchers, peer);
    }
    *vacant = peer;
    return true;
}

bool
tsi_queue_result_hold(struct tsi_queue *queue, struct tsi_queue_task *task, uint32_t peer)
{
    if ((task->is_leaving && movable_bytes(task) > 0) ||
        (task->is_forgotten && task->state == TESS_TICKET_ENDED)) {
        tsi_queue_result_hand_over(queue, tsi_queue_find(&queue->peers, peer), task->id);
    }
    return add_holder(queue, task, peer);
}

void
tsi_queue_result_let_go(struct tsi_queue *queue, struct tsi_queue_task *task, uint32_t peer)
{
    task->watcher = task->watcher == peer ? 0 : task->watcher;
    for (size_t i = task->more_watchers.count; i-- > 0;) {
        if (task->more_watchers.items[i] == peer) {
            task->more_watchers.items[i] = tsi_vec_last(&task->more_watchers);
            task->more_watchers.count--;
        }
    }
    if (task->is_leaving && !is_held(queue, task)) {
        tsi_queue_task_forget(queue, task);
    }
}

void
tsi_queue_result_unlist(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    TAILQ_REMOVE(task->is_leaving ? &queue->leaving : &queue->ended, task, of_queue);
    queue->leaving_bytes -= task->is_leaving ? movable_bytes(task) : 0;
    task->is_leaving = false;
}

static void
evict(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    if (!is_held(queue, task)) {
        tsi_queue_task_forget(queue, task);
        return;
    }
    TAILQ_REMOVE(&queue->ended, task, of_queue);
    TAILQ_INSERT_TAIL(&queue->leaving, task, of_queue);
    task->is_leaving = true;
    queue->leaving_bytes += movable_bytes(task);
    for (size_t i = 0; i <= task->more_watchers.count && movable_bytes(task) > 0; i++) {
        struct tsi_queue_peer *holder = holder_at(queue, task, i);
        if (holder != NULL) {
            tsi_queue_result_hand_over(queue, holder, task->id);
        }
    }
}

static bool
fits(const struct tsi_queue *queue, uint64_t bytes)
{
    return queue->stats.bytes - queue->leaving_bytes + bytes <= queue->config.bytes_max;
}

// Results that are leaving count as gone, but a stopped caller does not let go. New calls are
// refused once such results would fill the queue a second time.
bool
tsi_queue_result_make_room(struct tsi_queue *queue, uint64_t bytes)
{
    while (bytes <= queue->config.bytes_max && !fits(queue, bytes) && !TAILQ_EMPTY(&queue->ended)) {
        evict(queue, TAILQ_FIRST(&queue->ended));
    }
    return fits(queue, bytes) && queue->stats.bytes / 2 <= queue->config.bytes_max;
}

void
tsi_queue_result_expire(struct tsi_queue *queue)
{
    const uint64_t lease_ns =
        queue->config.lease_ns > RENEWAL_MIN_NS ? queue->config.lease_ns : RENEWAL_MIN_NS;
    struct tsi_queue_task *task;
    while ((task = TAILQ_FIRST(&queue->ended)) != NULL && task->due_ns <= queue->now_ns) {
        if (is_held(queue, task)) {
            task->due_ns = tsi_saturate_add(queue->now_ns, lease_ns);
            TAILQ_REMOVE(&queue->ended, task, of_queue);
            TAILQ_INSERT_TAIL(&queue->ended, task, of_queue);
        } else {
            tsi_queue_task_forget(queue, task);
        }
    }
}

void
tsi_queue_result_sweep(struct tsi_queue *queue)
{
    struct tsi_queue_task *next;
    for (struct tsi_queue_task *task = TAILQ_FIRST(&queue->leaving); task != NULL; task = next) {
        next = TAILQ_NEXT(task, of_queue);
        if (!is_held(queue, task)) {
            tsi_queue_task_forget(queue, task);
        }
    }
}

void
tsi_queue_extend_leases(struct tsi_queue *queue, uint64_t pause_ns)
{
    for (struct tsi_queue_task *task = TAILQ_FIRST(&queue->ended); task != NULL;
         task = TAILQ_NEXT(task, of_queue)) {
        task->due_ns = tsi_saturate_add(task->due_ns, pause_ns);
    }
    for (struct tsi_queue_client *client = LIST_FIRST(&queue->away); client != NULL;
         client = LIST_NEXT(client, of_away)) {
        client->due_ns = tsi_saturate_add(client->due_ns, pause_ns);
    }
}
