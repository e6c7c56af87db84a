// SPDX-License-Identifier: Apache-2.0
//
// What outlives the process: orders with their owners, retries, results, and that they were
// detached or forgotten. Who ran a task is not among it: after a restart all that had no result are
// given out again. The time for which a result is kept begins anew then.
//
// A task that belongs to a client is recorded as a failure if its order or its result has a secret.
// Other calls, such as Celery's, are messages that users want stored, and so are recorded whole.

#include "engine/base/secrets.h"
#include "scheduler/queue/queue_state.h"
#include "scheduler/wire/journal.h"

void
tsi_queue_keep_journal(struct tsi_queue *queue, struct tsi_put *journal)
{
    queue->journal = journal;
}

static bool
must_omit(const struct tsi_queue_task *task, const unsigned char *bytes, size_t count)
{
    return (task->owner != nullptr || (task->options.not_before_ms & TESS_CALL_OWNED) != 0) &&
           tsi_secrets_find(bytes, count).count > 0;
}

// What the journal has in place of a note with a secret.
static struct tsi_note
omission(const struct tsi_queue_task *task, uint8_t kind)
{
    struct tsi_note note = tsi_note_failure(task->id, TESS_EACCESS, TSI_JOURNAL_OMITS_SECRETS);
    note.kind = kind == TSI_NOTE_RESULT ? TSI_NOTE_RESULT : TSI_NOTE_STORED;
    note.time_ns = note.kind == TSI_NOTE_STORED && task->owner != nullptr ? task->owner->id : 0;
    return note;
}

void
tsi_queue_write(struct tsi_queue *queue, struct tsi_note note)
{
    if (queue->journal == nullptr) {
        return;
    }
    const struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, note.id);
    if (task != nullptr && must_omit(task, note.bytes, note.count)) {
        note = omission(task, note.kind);
    }
    tsi_note_put(queue->journal, &note);
}

struct tsi_note
tsi_queue_retry_note(const struct tsi_queue_task *task)
{
    return (struct tsi_note){
        .kind = TSI_NOTE_RETRY, .id = task->id, .number = task->retries, .time_ns = task->due_ns};
}

static void
put_task(const struct tsi_queue_task *task, struct tsi_put *put)
{
    const uint64_t owner = task->owner != NULL ? task->owner->id : 0;
    if (must_omit(task, task->value.bytes, task->value.count)) {
        const struct tsi_note failure = omission(task, TSI_NOTE_STORED);
        tsi_note_put(put, &failure);
    } else if (task->state == TESS_TICKET_ENDED) {
        struct tsi_note stored = tsi_queue_task_result(task);
        stored.kind = TSI_NOTE_STORED;
        stored.time_ns = owner;
        tsi_note_put(put, &stored);
    } else if (!tsi_verb_takes(task->verb)) {
        const struct tsi_note retry = tsi_queue_retry_note(task);
        const struct tsi_note submit = {.kind = TSI_NOTE_SUBMIT,
                                        .id = task->id,
                                        .number = task->lane->number,
                                        .time_ns = owner};
        const size_t start = tsi_note_put(put, &submit);
        tsi_order_put(put, &(struct tsi_order){task->verb, task->options, task->name->text});
        tsi_put_bytes(put, task->value.bytes, task->value.count);
        tsi_note_close(put, start);
        if (task->retries > 0 || task->state == TESS_TICKET_DELAYED) {
            tsi_note_put(put, &retry);
        }
        if (task->must_run && owner != 0) {
            tsi_note_put(put, &(struct tsi_note){.kind = TSI_NOTE_DETACH,
                                                 .id = task->id,
                                                 .number = TSI_DETACH_CALL});
        }
    }
}

static void
put_forget(const struct tsi_queue_task *task, struct tsi_put *put)
{
    if (task->is_forgotten) {
        tsi_note_put(put, &(struct tsi_note){.kind = TSI_NOTE_FORGET, .id = task->id});
    }
}

// Inputs come before their users.
static void
put_each(const struct tsi_queue *queue, struct tsi_put *put,
         void (*put_one)(const struct tsi_queue_task *task, struct tsi_put *put))
{
    const struct tsi_queue_tasks *lists[] = {&queue->forgotten, &queue->leaving, &queue->ended,
                                             &queue->open};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        for (const struct tsi_queue_task *task = TAILQ_FIRST(lists[i]); task != NULL;
             task = TAILQ_NEXT(task, of_queue)) {
            put_one(task, put);
        }
    }
}

void
tsi_queue_snapshot(const struct tsi_queue *queue, struct tsi_put *put)
{
    put_each(queue, put, put_task);
    put_each(queue, put, put_forget);
}

// A failure reaches the users of a task before their own RESULTs are read, which then find nothing
// to do.
static bool
replay_note(struct tsi_queue *queue, const struct tsi_note *note)
{
    struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, note->id);
    switch (note->kind) {
    case TSI_NOTE_SUBMIT:
        return task != NULL || tsi_queue_task_submit(queue, note) == TESS_OK;
    case TSI_NOTE_STORED:
        return tsi_queue_task_store(queue, note) == TESS_OK;
    case TSI_NOTE_REPLACED:
        return tsi_queue_task_replace(queue, note);
    case TSI_NOTE_RESULT:
        if (task != NULL && task->state != TESS_TICKET_ENDED) {
            tsi_queue_task_end(queue, task, *note);
        }
        return true;
    case TSI_NOTE_RETRY:
        if (task != NULL && task->state != TESS_TICKET_ENDED && task->missing == 0) {
            task->retries = note->number;
            task->due_ns = note->time_ns;
            tsi_queue_task_place(queue, task);
        }
        return true;
    case TSI_NOTE_FORGET:
        if (task != NULL) {
            tsi_queue_task_forget(queue, task);
        }
        return true;
    case TSI_NOTE_DETACH:
        if (task != NULL) {
            tsi_queue_client_detach(queue, task, note);
        }
        return true;
    default:
        return false;
    }
}

bool
tsi_queue_replay(struct tsi_queue *queue, const unsigned char *bytes, size_t count, uint64_t now_ns)
{
    struct tsi_take take = tsi_take_of(bytes, count);
    struct tsi_note note;
    queue->now_ns = now_ns;
    while (tsi_note_take(&take, &note)) {
        tsi_take_check(&take, replay_note(queue, &note));
    }
    return !take.failed;
}
