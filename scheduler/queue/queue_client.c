// SPDX-License-Identifier: Apache-2.0
//
// Calls that end with their client. A *client* is a caller that gives the same id on each of its
// connections. It owns the calls that it submits with that id, until it detaches them.
//
// A broken connection does not tell whether its client is dead. The calls of a client that is away
// are therefore *suspended*, and are dropped only if it does not return in time. Calls that anybody
// else needs are neither suspended nor dropped.

#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"

static void
set_away(struct tsi_queue *queue, struct tsi_queue_client *client, uint64_t grace_ns)
{
    client->is_away = true;
    client->is_suspended = false;
    client->due_ns = tsi_saturate_add(queue->now_ns, grace_ns);
    LIST_INSERT_HEAD(&queue->away, client, of_away);
}

// A client from the journal is away until it connects.
struct tsi_queue_client *
tsi_queue_client(struct tsi_queue *queue, uint64_t id)
{
    struct tsi_queue_client *client = tsi_queue_find(&queue->clients, id);
    if (client != NULL) {
        return client;
    }
    client = tsi_calloc(1, sizeof *client);
    if (client == NULL || !tsi_map_put(&queue->clients, id, (uintptr_t)client)) {
        tsi_free(client);
        return NULL;
    }
    client->id = id;
    client->lane = tsi_queue_turn_enter(queue, tsi_note_lane_of(id));
    TAILQ_INIT(&client->tasks);
    set_away(queue, client, queue->config.client_grace_ns);
    return client;
}

void
tsi_queue_client_own(struct tsi_queue_client *client, struct tsi_queue_task *task)
{
    if (client != NULL && task->owner == NULL) {
        task->owner = client;
        TAILQ_INSERT_TAIL(&client->tasks, task, of_owner);
    }
}

void
tsi_queue_client_disown(struct tsi_queue_task *task)
{
    if (task->owner != NULL) {
        TAILQ_REMOVE(&task->owner->tasks, task, of_owner);
        task->owner = NULL;
    }
}

static void
set_suspended(struct tsi_queue *queue, struct tsi_queue_task *task, bool is_suspended)
{
    const bool has_changed = task->is_suspended != is_suspended;
    task->is_suspended = is_suspended;
    if (has_changed && (task->state == TESS_TICKET_READY || task->state == TESS_TICKET_DELAYED)) {
        tsi_queue_task_place(queue, task);
    }
}

void
tsi_queue_client_detach(struct tsi_queue *queue, struct tsi_queue_task *task,
                        const struct tsi_note *note)
{
    if (task->owner == NULL) {
        return;
    }
    task->must_run = true;
    task->owner->is_suspended = false; // its inputs are needed from now on
    set_suspended(queue, task, false);
    if (note->number == TSI_DETACH_RESULT) {
        tsi_queue_client_disown(task);
    }
    tsi_queue_write(queue, *note);
}

// Peers are numbered in the order in which they connect, and an old connection may still be read.
bool
tsi_queue_client_greet(struct tsi_queue *queue, struct tsi_queue_peer *peer, uint64_t id)
{
    if (id == 0 || peer->client != 0) {
        return id == 0 || id == peer->client;
    }
    struct tsi_queue_client *client = tsi_queue_client(queue, id);
    if (client == NULL) {
        return false;
    }
    peer->client = id;
    if (peer->number < client->peer) {
        return true;
    }
    client->peer = peer->number;
    if (client->is_away) {
        client->is_away = false;
        LIST_REMOVE(client, of_away);
    }
    for (struct tsi_queue_task *task = TAILQ_FIRST(&client->tasks); task != NULL;
         task = TAILQ_NEXT(task, of_owner)) {
        set_suspended(queue, task, false);
    }
    return true;
}

void
tsi_queue_client_leave(struct tsi_queue *queue, const struct tsi_queue_peer *peer, bool is_clean)
{
    struct tsi_queue_client *client =
        peer->client != 0 ? tsi_queue_find(&queue->clients, peer->client) : NULL;
    if (client != NULL && client->peer == peer->number) {
        set_away(queue, client, is_clean ? 0 : queue->config.client_grace_ns);
    }
}

static bool
is_needed(const struct tsi_queue *queue, const struct tsi_queue_task *task)
{
    for (const struct tsi_queue_edge *edge = LIST_FIRST(&task->users); edge != NULL;
         edge = LIST_NEXT(edge, of_input)) {
        if (!edge->user->is_suspended || edge->user->owner != task->owner) {
            return true;
        }
    }
    return task->must_run || tsi_queue_result_is_shared(queue, task);
}

// Inputs are older than their users, so one pass from the newest task finds all that are needed.
static void
suspend(struct tsi_queue *queue, struct tsi_queue_client *client)
{
    client->is_suspended = true;
    for (struct tsi_queue_task *task = TAILQ_LAST(&client->tasks, tsi_queue_tasks); task != NULL;
         task = TAILQ_PREV(task, tsi_queue_tasks, of_owner)) {
        set_suspended(queue, task, !is_needed(queue, task));
    }
}

// As in Dask, a call that is running is not interrupted.
static void
drop(struct tsi_queue *queue, struct tsi_queue_client *client)
{
    struct tsi_queue_task *task;
    suspend(queue, client);
    while ((task = TAILQ_LAST(&client->tasks, tsi_queue_tasks)) != NULL) {
        const bool is_shared = tsi_queue_result_is_shared(queue, task);
        tsi_queue_client_disown(task);
        task->pins++;
        if (task->is_suspended) {
            tsi_queue_task_cancel(queue, task, TSI_CANCEL_USUAL, 0);
        }
        if (!is_shared) {
            tsi_queue_task_forget(queue, task);
        }
        tsi_queue_task_unpin(queue, task);
    }
    LIST_REMOVE(client, of_away);
    tsi_map_remove(&queue->clients, client->id);
    tsi_queue_turn_leave(queue, client->lane);
    tsi_free(client);
}

uint64_t
tsi_queue_client_expire(struct tsi_queue *queue)
{
    uint64_t due_ns = UINT64_MAX;
    struct tsi_queue_client *next;
    for (struct tsi_queue_client *client = LIST_FIRST(&queue->away); client != NULL;
         client = next) {
        next = LIST_NEXT(client, of_away);
        if (client->due_ns <= queue->now_ns) {
            drop(queue, client);
            continue;
        }
        if (!client->is_suspended) {
            suspend(queue, client);
        }
        due_ns = client->due_ns < due_ns ? client->due_ns : due_ns;
    }
    return due_ns;
}
