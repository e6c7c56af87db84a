// SPDX-License-Identifier: Apache-2.0
//
// Notes of callers and runners. Whoever comes back says again all that was not acknowledged, so
// each note may come twice, and the second changes nothing.

#include <inttypes.h>
#include <stdio.h>

#include "engine/base/clock.h"
#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"

// Inputs and inputs of inputs that are looked at to say why a task waits.
enum { LOOKS_MAX = 100000 };

#define UNKNOWN                                                                                    \
    "it was refused or forgotten, has expired, was dropped while its client was away, or was "     \
    "lost in a restart without a journal"

// The refusal names an unknown input, since its caller may know why that is missing.
static void
refuse(struct tsi_queue *queue, struct tsi_queue_peer *caller, const struct tsi_note *submit,
       tess_status status)
{
    char full[TSI_ERROR_TEXT_MAX];
    struct tsi_take take = tsi_take_of(submit->bytes, submit->count);
    struct tsi_order order;
    snprintf(full, sizeof full,
             "the scheduler's queue is full (--queue-limit): its %" PRIu64
             " bytes must hold the unfinished calls with all the results that they take",
             queue->config.bytes_max);
    struct tsi_note note = tsi_note_failure(
        submit->id, status,
        status == TESS_ELIMIT  ? full
        : status == TESS_ELOST ? "the scheduler knows no task whose result it takes: " UNKNOWN
                               : tess_status_text(status));
    note.kind = TSI_NOTE_REFUSED;
    if (status == TESS_ELOST && tsi_order_take(&take, &order)) {
        (void)tsi_queue_task_knows_inputs(queue, take, &note.time_ns);
    }
    tsi_note_put(tsi_queue_peer_notes(queue, caller), &note);
}

// One that takes belongs to the latest connection of its caller, whose old one may yet be there.
static bool
watch(struct tsi_queue *queue, struct tsi_queue_peer *caller, uint64_t id)
{
    struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, id);
    if (task == NULL) {
        const struct tsi_note lost =
            tsi_note_failure(id, TESS_ELOST, "the scheduler does not know the task: " UNKNOWN);
        tsi_note_put(tsi_queue_peer_notes(queue, caller), &lost);
    } else if (task->state == TESS_TICKET_ENDED) {
        tsi_queue_peer_tell(queue, caller->number, task);
        return tsi_queue_result_hold(queue, task, caller->number);
    } else if (tsi_verb_takes(task->verb)) {
        task->watcher = caller->number;
        caller->has_taken = true;
    } else {
        return tsi_queue_result_hold(queue, task, caller->number);
    }
    return true;
}

// A caller that comes back says which results it holds, and hears which of them are gone.
static bool
hold(struct tsi_queue *queue, struct tsi_queue_peer *caller, uint64_t id)
{
    struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, id);
    if (task == NULL || task->is_forgotten) {
        tsi_queue_result_hand_over(queue, caller, id);
        return true;
    }
    return task->state != TESS_TICKET_ENDED || tsi_queue_result_hold(queue, task, caller->number);
}

// Who takes messages, or takes a name away, is let in to a full queue: they are what empties it.
static bool
make_room(struct tsi_queue *queue, const struct tsi_note *note)
{
    struct tsi_take take = tsi_take_of(note->bytes, note->count);
    struct tsi_order order;
    return tsi_queue_result_make_room(queue, note->count) ||
           (tsi_order_take(&take, &order) && order.verb != TSI_VERB_SEND &&
            *take.at == TESS_VALUE_NONE);
}

static bool
submit(struct tsi_queue *queue, struct tsi_queue_peer *caller, const struct tsi_note *note)
{
    const tess_status status =
        make_room(queue, note) ? tsi_queue_task_submit(queue, note) : TESS_ELIMIT;
    if (status == TESS_OK) {
        // What is there is taken before a CANCEL that follows at once.
        const struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, note->id);
        if (task != NULL && task->name != NULL) {
            tsi_queue_match(queue, task->name);
        }
        return watch(queue, caller, note->id);
    }
    refuse(queue, caller, note, status);
    return status != TESS_EPROTOCOL;
}

// The task itself, or the one that holds it up.
static struct tsi_queue_task *
find_cause(struct tsi_queue_task *task)
{
    size_t at = 0;
    for (int looks = 0; task->state == TESS_TICKET_BLOCKED && looks < LOOKS_MAX; looks++) {
        struct tsi_queue_task *input = task->inputs[at++].input;
        if (input->state != TESS_TICKET_ENDED) {
            task = input;
            at = 0;
        }
    }
    return task;
}

static void
tell_state(struct tsi_queue *queue, struct tsi_queue_peer *caller, struct tsi_queue_task *task,
           uint32_t question)
{
    struct tsi_queue_task *cause = find_cause(task);
    struct tsi_note note = {.kind = TSI_NOTE_STATE, .id = task->id, .number = task->state};
    // A further runner would not help a call of a semaphore or of a bound function.
    const bool is_ready = cause->state == TESS_TICKET_READY && cause->verb == TSI_VERB_CALL;
    const bool needs_runner = is_ready && !cause->name->is_semaphore && !cause->name->is_bound;
    note.number = is_ready && !needs_runner && cause == task ? TESS_TICKET_DELAYED : note.number;
    if (question == TSI_STATE_URGENT && needs_runner) {
        tsi_queue_task_hurry(queue, cause);
    }
    if (question == TSI_STATE_PROGRESS) {
        const struct tsi_note progress = {.kind = TSI_NOTE_PROGRESS,
                                          .id = task->id,
                                          .bytes = task->progress.bytes,
                                          .count = task->progress.count};
        tsi_note_put(tsi_queue_peer_notes(queue, caller), &progress);
    }
    if (needs_runner && tsi_queue_resource_runners(queue, cause->name) == 0) {
        note.number = TESS_TICKET_UNOFFERED;
        note.bytes = (const unsigned char *)cause->name->text;
        note.count = strlen(cause->name->text);
    }
    tsi_note_put(tsi_queue_peer_notes(queue, caller), &note);
}

static bool
offer(struct tsi_queue *queue, struct tsi_queue_peer *runner, const struct tsi_note *note)
{
    struct tsi_queue_name *name =
        tsi_order_is_name(note->bytes, note->count)
            ? tsi_queue_name(queue, TSI_VERB_CALL, (const char *)note->bytes)
            : NULL;
    if (name == NULL || !tsi_vec_reserve(&name->runners, 1) ||
        !tsi_vec_reserve(&runner->offers, 1)) {
        return false;
    }
    if (tsi_queue_peer_offers(runner, name)) {
        return true;
    }
    if (name->interval_ns != note->time_ns) {
        name->interval_ns = note->time_ns;
        name->next_start_ns = 0;
    }
    if (name->is_bound && runner->process != NULL) {
        tsi_queue_near_unbind(queue, runner);
    }
    tsi_queue_name_wake(queue, name);
    return tsi_vec_push(&name->runners, runner) && tsi_vec_push(&runner->offers, name);
}

static void
retry(struct tsi_queue *queue, struct tsi_queue_peer *runner, struct tsi_queue_task *task,
      const struct tsi_note *failure)
{
    const uint64_t pause_ns = failure->time_ns;
    const tess_value message = tess_value_bytes((const char *)failure->bytes, failure->count);
    if (tsi_value_put(&queue->scratch, &message, NULL) == TESS_OK) {
        tsi_queue_value_report(queue, task, queue->scratch.bytes, queue->scratch.count);
    }
    tsi_put_clear(&queue->scratch);
    const uint64_t first = task->options.backoff_ms;
    const uint64_t most =
        task->options.backoff_max_ms > first ? task->options.backoff_max_ms : first;
    const uint64_t doubled = first << (task->retries < 32 ? task->retries : 32);
    const uint64_t usual_ns = (doubled < most ? doubled : most) * TSI_MILLISECOND;
    task->due_ns = tsi_saturate_add(queue->now_ns, pause_ns > 0 ? pause_ns : usual_ns);
    tsi_queue_retry_note_failure(queue, task, runner, pause_ns == 0);
    task->retries++;
    task->name->retried++;
    tsi_queue_write(queue, tsi_queue_retry_note(task));
    tsi_queue_task_requeue(queue, task);
}

// A success counts from anybody: the runner may have begun for the scheduler before.
static void
take_result(struct tsi_queue *queue, struct tsi_queue_peer *runner, struct tsi_queue_task *task,
            const struct tsi_note *note)
{
    const uint64_t since_ns = runner->first_since_ns;
    if (task->runner == runner) {
        tsi_queue_recall(queue, task,
                         note->number == TESS_OK ? note->time_ns : queue->now_ns - since_ns);
    }
    const bool counts = task->runner == runner
                            ? tsi_queue_peer_relieve(queue, task)
                            : note->number == TESS_OK && task->verb == TSI_VERB_CALL &&
                                  task->state != TESS_TICKET_ENDED;
    if (!counts) {
        return;
    }
    struct tsi_queue_name *name = task->name;
    const uint64_t taken_ns = (note->time_ns < TSI_SECOND ? note->time_ns : TSI_SECOND) + 1;
    if (note->number == TESS_OK) {
        name->duration_ns =
            name->duration_ns == 0 ? taken_ns : (3 * name->duration_ns + taken_ns) / 4;
    }
    const bool has_failed = note->number != TESS_OK;
    const bool retries =
        tsi_order_retries(&task->options, (tess_status)note->number, task->retries);
    // The time of a failure is the pause before a retry, so its duration is measured here.
    tsi_queue_announce(
        queue, task,
        (struct tsi_queue_try){.peer = runner->number,
                               .duration_ns = has_failed ? queue->now_ns - since_ns : note->time_ns,
                               .failure = has_failed && !retries ? note : NULL});
    if (retries) {
        retry(queue, runner, task, note);
    } else {
        tsi_queue_task_end(queue, task, *note);
    }
}

static void
take_progress(struct tsi_queue *queue, struct tsi_queue_task *task, const struct tsi_note *note)
{
    struct tsi_value_summary summary;
    if (task->state != TESS_TICKET_ENDED && tsi_value_check(note->bytes, note->count, &summary) &&
        summary.kept == 0 && summary.tickets == 0) {
        tsi_queue_value_report(queue, task, note->bytes, note->count);
    }
}

// The task goes straight to a runner that has reclaimed it meanwhile.
static void
take_back(struct tsi_queue *queue, struct tsi_queue_peer *runner, struct tsi_queue_task *task,
          uint64_t pause_ns)
{
    struct tsi_queue_peer *heir = tsi_queue_find(&queue->peers, task->heir);
    if (task->name->is_bound) {
        tsi_queue_near_unbind(queue, runner); // so that the later calls do not overtake it
    }
    task->heir = 0;
    task->pins++;
    tsi_queue_task_postpone(queue, task, pause_ns);
    if (heir != NULL) {
        tsi_queue_reclaim(queue, task, heir);
    }
    tsi_queue_task_unpin(queue, task);
}

static void
take_about_task(struct tsi_queue *queue, struct tsi_queue_peer *peer, struct tsi_queue_task *task,
                const struct tsi_note *note)
{
    if (note->kind == TSI_NOTE_RESULT) {
        take_result(queue, peer, task, note);
    } else if (note->kind == TSI_NOTE_FORGET) {
        tsi_queue_task_forget(queue, task);
    } else if (note->kind == TSI_NOTE_HOLD && task->verb == TSI_VERB_CALL) {
        tsi_queue_result_let_go(queue, task, peer->number);
    } else if (note->kind == TSI_NOTE_STATE) {
        tell_state(queue, peer, task, note->number);
    } else if (note->kind == TSI_NOTE_PROGRESS) {
        take_progress(queue, task, note);
    } else if (note->kind == TSI_NOTE_CANCEL && note->number <= TSI_CANCEL_UNSTARTED) {
        tsi_queue_task_cancel(queue, task, (enum tsi_cancel)note->number, note->time_ns);
    } else if (note->kind == TSI_NOTE_RETURN && task->runner == peer &&
               tsi_queue_peer_relieve(queue, task)) {
        take_back(queue, peer, task, note->time_ns);
    } else if (note->kind == TSI_NOTE_RUN) {
        tsi_queue_reclaim(queue, task, peer);
    } else if (note->kind == TSI_NOTE_DETACH) {
        tsi_queue_client_detach(queue, task, note);
    }
}

static bool
take_note(struct tsi_queue *queue, struct tsi_queue_peer *peer, const struct tsi_note *note)
{
    struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, note->id);
    if (note->kind == TSI_NOTE_HOLD && note->number != 0) {
        return hold(queue, peer, note->id);
    }
    switch (note->kind) {
    case TSI_NOTE_STORED:
        return tsi_queue_client_greet(queue, peer, note->time_ns) &&
               tsi_queue_task_store(queue, note) == TESS_OK && hold(queue, peer, note->id);
    case TSI_NOTE_SUBMIT:
        return tsi_queue_client_greet(queue, peer, note->time_ns) &&
               (task == NULL ? submit(queue, peer, note) : watch(queue, peer, note->id));
    case TSI_NOTE_CLIENT:
        return tsi_queue_client_greet(queue, peer, note->id);
    case TSI_NOTE_REPLACED:
        return tsi_queue_task_replace(queue, note);
    case TSI_NOTE_WATCH:
        return watch(queue, peer, note->id);
    case TSI_NOTE_OFFER:
        return offer(queue, peer, note);
    case TSI_NOTE_RESOURCES:
        return tsi_queue_resource_join(queue, peer, note);
    case TSI_NOTE_PROCESS:
        return tsi_queue_process_join(queue, peer, note->id);
    case TSI_NOTE_OBJECT:
        return tsi_queue_process_hear(queue, peer, note);
    case TSI_NOTE_BUSY:
        peer->is_busy = note->number != 0;
        return true;
    case TSI_NOTE_RESULT:
    case TSI_NOTE_FORGET:
    case TSI_NOTE_HOLD:
    case TSI_NOTE_STATE:
    case TSI_NOTE_CANCEL:
    case TSI_NOTE_RETURN:
    case TSI_NOTE_RUN:
    case TSI_NOTE_DETACH:
    case TSI_NOTE_PROGRESS:
        if (task != NULL) {
            take_about_task(queue, peer, task, note);
        }
        return true;
    default:
        return false;
    }
}

bool
tsi_queue_receive(struct tsi_queue *queue, uint32_t number, const unsigned char *bytes,
                  size_t count, uint64_t now_ns)
{
    struct tsi_queue_peer *peer = tsi_queue_peer(queue, number);
    struct tsi_take take = tsi_take_of(bytes, count);
    struct tsi_note note;
    if (peer == NULL) {
        return false;
    }
    queue->now_ns = now_ns;
    peer->is_silent = false;
    while (tsi_note_take(&take, &note)) {
        tsi_take_check(&take, take_note(queue, peer, &note));
    }
    if (!take.failed) {
        tsi_note_put(tsi_queue_peer_notes(queue, peer),
                     &(struct tsi_note){.kind = TSI_NOTE_ACK, .id = count});
    }
    return !take.failed;
}
