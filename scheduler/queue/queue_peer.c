// SPDX-License-Identifier: Apache-2.0
//
// Callers and runners. Results become notes only as fast as their caller reads, so one that is slow
// costs a pointer a result.

#include <stdio.h>

#include "engine/base/clock.h"
#include "scheduler/queue/queue_state.h"

enum {
    BATCH_BYTES = 1 << 18,
    // A runner that dies takes along the tasks that it had ready, so some losses are innocent.
    LOSSES_DEFAULT = 5,
};

// The news of a worker's death and of that of its runners are at most this far apart.
#define EXCUSE_NS (500 * TSI_MILLISECOND)

struct tsi_queue_peer *
tsi_queue_peer(struct tsi_queue *queue, uint32_t number)
{
    struct tsi_queue_peer *peer = tsi_queue_find(&queue->peers, number);
    if (peer != NULL) {
        return peer;
    }
    peer = tsi_calloc(1, sizeof *peer);
    if (peer == NULL || !tsi_map_put(&queue->peers, number, (uintptr_t)peer)) {
        tsi_free(peer);
        return NULL;
    }
    peer->number = number;
    TAILQ_INIT(&peer->tasks);
    return peer;
}

void
tsi_queue_peer_free(struct tsi_queue_peer *peer)
{
    tsi_vec_fini(&peer->results);
    tsi_vec_fini(&peer->offers);
    tsi_free(peer->notes.bytes);
    tsi_free(peer);
}

struct tsi_put *
tsi_queue_peer_notes(struct tsi_queue *queue, struct tsi_queue_peer *peer)
{
    if (!peer->has_news) {
        peer->has_news = true;
        LIST_INSERT_HEAD(&queue->news, peer, of_news);
    }
    return &peer->notes;
}

void
tsi_queue_peer_tell(struct tsi_queue *queue, uint32_t number, struct tsi_queue_task *task)
{
    struct tsi_queue_peer *peer = tsi_queue_find(&queue->peers, number);
    if (peer == NULL) {
        return;
    }
    struct tsi_put *notes = tsi_queue_peer_notes(queue, peer);
    if (tsi_vec_push(&peer->results, task)) {
        task->pins++;
    } else {
        notes->failed = true;
    }
}

static void
put_results(struct tsi_queue *queue, struct tsi_queue_peer *peer)
{
    while (peer->results_sent < peer->results.count && peer->notes.count < BATCH_BYTES) {
        struct tsi_queue_task *task = peer->results.items[peer->results_sent++];
        const struct tsi_note note = tsi_queue_task_result(task);
        tsi_note_put(&peer->notes, &note);
        tsi_queue_task_unpin(queue, task);
    }
    if (peer->results_sent > peer->results.count / 2) {
        peer->results.count -= peer->results_sent;
        memmove(peer->results.items, peer->results.items + peer->results_sent,
                peer->results.count * sizeof *peer->results.items);
        peer->results_sent = 0;
    }
}

bool
tsi_queue_emit(struct tsi_queue *queue, tsi_queue_sender *send, void *context)
{
    struct tsi_queue_peer *next;
    for (struct tsi_queue_peer *peer = LIST_FIRST(&queue->news); peer != NULL; peer = next) {
        next = LIST_NEXT(peer, of_news);
        put_results(queue, peer);
        while (peer->has_news && send(context, peer->number, &peer->notes)) {
            tsi_put_clear(&peer->notes);
            peer->has_news = peer->results.count > 0;
            put_results(queue, peer);
        }
        if (!peer->has_news) {
            LIST_REMOVE(peer, of_news);
        }
    }
    return !LIST_EMPTY(&queue->news);
}

bool
tsi_queue_peer_relieve(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    const bool is_open = task->state != TESS_TICKET_ENDED;
    const bool is_first = task == TAILQ_FIRST(&task->runner->tasks);
    tsi_queue_turn_settle(task, is_first ? queue->now_ns - task->runner->first_since_ns : 0);
    if (is_first) {
        task->runner->first_since_ns = queue->now_ns;
    }
    TAILQ_REMOVE(&task->runner->tasks, task, of_runner);
    tsi_queue_resource_give_back(task);
    task->runner->load_ns -= task->cost_ns;
    task->runner = NULL;
    queue->stats.running--;
    tsi_queue_task_unpin(queue, task);
    return is_open;
}

bool
tsi_queue_peer_offers(const struct tsi_queue_peer *runner, const struct tsi_queue_name *offered)
{
    for (size_t i = 0; i < runner->offers.count; i++) {
        if (runner->offers.items[i] == offered) {
            return true;
        }
    }
    return false;
}

bool
tsi_queue_peer_may_take(const struct tsi_queue_peer *runner, const struct tsi_queue_name *name,
                        uint64_t below_ns)
{
    return !runner->is_busy && !runner->is_silent && runner->load_ns < below_ns &&
           tsi_queue_resource_fits(runner, name);
}

static void
take_tasks_back(struct tsi_queue *queue, struct tsi_queue_peer *runner, bool is_clean)
{
    char text[TSI_ERROR_TEXT_MAX];
    const uint32_t losses_max =
        queue->config.losses_max > 0 ? queue->config.losses_max : LOSSES_DEFAULT;
    struct tsi_queue_task *task;
    while ((task = TAILQ_FIRST(&runner->tasks)) != NULL) {
        if (!tsi_queue_peer_relieve(queue, task)) {
            continue;
        }
        if (!is_clean && queue->now_ns >= queue->excuses_until_ns) {
            task->losses++;
            task->lost_ns = queue->now_ns;
        }
        if (task->losses < losses_max) {
            queue->stats.retried_after_loss += is_clean ? 0 : 1;
            tsi_queue_task_requeue(queue, task);
            continue;
        }
        snprintf(text, sizeof text,
                 "%s: %u runners died with this task; their workers' logs say how",
                 tsi_queue_label(queue, task), losses_max);
        const struct tsi_note failure = tsi_note_failure(0, TESS_ELOST, text);
        tsi_queue_announce(queue, task,
                           (struct tsi_queue_try){.peer = runner->number, .failure = &failure});
        tsi_queue_task_end(queue, task, failure);
    }
}

void
tsi_queue_excuse(struct tsi_queue *queue, uint64_t now_ns)
{
    queue->excuses_until_ns = now_ns + EXCUSE_NS;
    for (struct tsi_queue_task *task = TAILQ_FIRST(&queue->open); task != NULL;
         task = TAILQ_NEXT(task, of_queue)) {
        if (task->lost_ns != 0 && now_ns - task->lost_ns < EXCUSE_NS) {
            task->losses--;
            task->lost_ns = 0;
        }
    }
}

static void
withdraw_offers(struct tsi_queue *queue, const struct tsi_queue_peer *runner)
{
    for (size_t i = 0; i < runner->offers.count; i++) {
        struct tsi_queue_name *name = runner->offers.items[i];
        size_t at = 0;
        while (name->runners.items[at] != runner) {
            at++;
        }
        name->runners.items[at] = tsi_vec_pop(&name->runners);
        name->keeps_counts = name->failed > 0;
        tsi_queue_name_wake(queue, name);
    }
}

// They would swallow messages. They go without a trace, so that a caller who comes back can submit
// them again.
static void
drop_takers(struct tsi_queue *queue, uint32_t caller)
{
    struct tsi_queue_task *next;
    for (struct tsi_queue_task *task = TAILQ_FIRST(&queue->open); task != NULL; task = next) {
        next = TAILQ_NEXT(task, of_queue);
        if (tsi_verb_takes(task->verb) && task->watcher == caller) {
            tsi_queue_task_forget(queue, task);
            tsi_queue_task_end(queue, task, tsi_note_failure(0, TESS_ECANCELLED, "cancelled"));
        }
    }
}

void
tsi_queue_leave(struct tsi_queue *queue, uint32_t number, bool is_clean, uint64_t now_ns)
{
    struct tsi_queue_peer *peer = tsi_queue_find(&queue->peers, number);
    if (peer == NULL) {
        return;
    }
    queue->now_ns = now_ns;
    tsi_map_remove(&queue->peers, number);
    tsi_queue_client_leave(queue, peer, is_clean);
    tsi_queue_process_leave(queue, peer);
    take_tasks_back(queue, peer, is_clean);
    withdraw_offers(queue, peer);
    tsi_queue_resource_leave(queue, peer);
    if (peer->has_leased) {
        tsi_queue_lease_leave(queue, number);
    }
    if (peer->has_taken) {
        drop_takers(queue, number);
    }
    for (size_t i = peer->results_sent; i < peer->results.count; i++) {
        tsi_queue_task_unpin(queue, peer->results.items[i]);
    }
    if (peer->has_news) {
        LIST_REMOVE(peer, of_news);
    }
    tsi_queue_peer_free(peer);
    tsi_queue_result_sweep(queue);
}

bool
tsi_queue_relies_on(const struct tsi_queue *queue, uint32_t number)
{
    const struct tsi_queue_peer *peer = tsi_queue_find(&queue->peers, number);
    const bool is_needed = peer != NULL && (peer->offers.count > 0 || peer->has_leased);
    if (peer == NULL || is_needed || !peer->has_taken) {
        return is_needed;
    }
    for (const struct tsi_queue_task *task = TAILQ_FIRST(&queue->open); task != NULL;
         task = TAILQ_NEXT(task, of_queue)) {
        if (task->verb == TSI_VERB_RECEIVE && task->watcher == number) {
            return true;
        }
    }
    return false;
}

uint32_t
tsi_queue_peer_worker(const struct tsi_queue *queue, struct tsi_queue_peer *runner)
{
    if (runner->worker == 0) {
        runner->worker = queue->config.worker_of != NULL
                             ? queue->config.worker_of(queue->config.context, runner->number)
                             : runner->number;
    }
    return runner->worker;
}

void
tsi_queue_note_silence(struct tsi_queue *queue, uint32_t worker, bool is_silent)
{
    uint64_t key;
    uint64_t record;
    for (size_t cursor = 0; tsi_map_next(&queue->peers, &cursor, &key, &record);) {
        struct tsi_queue_peer *runner = (void *)(uintptr_t)record;
        if (runner->offers.count > 0 && tsi_queue_peer_worker(queue, runner) == worker) {
            runner->is_silent = is_silent;
        }
    }
}
