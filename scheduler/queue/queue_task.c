// SPDX-License-Identifier: Apache-2.0
//
// The life of a task. Inputs are always older than their user, so there are no cycles. A failure
// goes from task to user by a list and not by recursion: a chain may be a million long.

#include <string.h>

#include "engine/base/check.h"
#include "engine/base/clock.h"
#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"
#include "tessera/serve.h"

static size_t
record_bytes(size_t input_count)
{
    return sizeof(struct tsi_queue_task) + input_count * sizeof(struct tsi_queue_edge);
}

void
tsi_queue_task_unpin(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    if (--task->pins == 0) {
        TAILQ_REMOVE(&queue->forgotten, task, of_queue);
        tsi_map_remove(&queue->tasks, task->id);
        tsi_queue_client_disown(task);
        tsi_queue_turn_leave(queue, task->lane);
        tsi_queue_value_fini(queue, &task->value);
        tsi_vec_fini(&task->more_watchers);
        queue->stats.tasks--;
        queue->stats.output -= task->is_output;
        queue->stats.bytes -= record_bytes(task->input_count);
        tsi_free(task);
    }
}

void
tsi_queue_task_forget(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    if (task->is_forgotten) {
        return;
    }
    task->is_forgotten = true;
    tsi_queue_write(queue, (struct tsi_note){.kind = TSI_NOTE_FORGET, .id = task->id});
    if (task->state == TESS_TICKET_ENDED) {
        tsi_queue_result_unlist(queue, task);
        TAILQ_INSERT_TAIL(&queue->forgotten, task, of_queue);
    }
    tsi_queue_task_unpin(queue, task);
}

void
tsi_queue_task_move(struct tsi_queue_task *task, tess_ticket_state state)
{
    tsi_heap_remove(&task->node);
    tsi_heap_remove(&task->near);
    if (task->state == TESS_TICKET_READY && task->verb == TSI_VERB_CALL) {
        tsi_queue_turn_end_wait(task->lane);
    }
    task->name->counts[task->state]--;
    if (state != TESS_TICKET_ENDED) {
        task->name->counts[state]++;
    }
    task->state = state;
}

void
tsi_queue_task_place(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    struct tsi_queue_name *name = task->name;
    if (task->is_suspended) {
        tsi_queue_task_move(task, TESS_TICKET_DELAYED);
        return;
    }
    if (task->due_ns > queue->now_ns) {
        tsi_queue_task_move(task, TESS_TICKET_DELAYED);
        task->node.key = task->due_ns;
        tsi_heap_push(&queue->delayed, &task->node, NULL);
        return;
    }
    tsi_queue_task_move(task, TESS_TICKET_READY);
    if (task->verb == TSI_VERB_CALL) {
        tsi_queue_turn_wait(queue, task->lane);
    }
    task->node.key = (uint64_t)((int64_t)INT32_MAX - task->options.priority);
    tsi_heap_push(tsi_verb_takes(task->verb) ? &name->takers : &name->ready, &task->node,
                  task->lane);
    tsi_queue_name_wake(queue, name);
}

void
tsi_queue_task_requeue(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    if (task->is_revoked) {
        tsi_queue_task_cancel(queue, task, TSI_CANCEL_USUAL, 0);
    } else {
        tsi_queue_task_place(queue, task);
    }
}

void
tsi_queue_task_postpone(struct tsi_queue *queue, struct tsi_queue_task *task, uint64_t pause_ns)
{
    task->due_ns = tsi_saturate_add(queue->now_ns, pause_ns);
    tsi_queue_task_requeue(queue, task);
}

// Only the runner knows whether it has begun a task. It may still run one that has ended here.
void
tsi_queue_task_cancel(struct tsi_queue *queue, struct tsi_queue_task *task, enum tsi_cancel how,
                      uint64_t grace_ns)
{
    if (task->runner != NULL && how != TSI_CANCEL_USUAL) {
        const struct tsi_note note = {
            .kind = TSI_NOTE_CANCEL, .id = task->id, .number = how, .time_ns = grace_ns};
        tsi_note_put(tsi_queue_peer_notes(queue, task->runner), &note);
    }
    if (task->runner != NULL && how == TSI_CANCEL_UNSTARTED) {
        task->is_revoked = true;
    } else if (task->state != TESS_TICKET_ENDED) {
        tsi_queue_task_end(queue, task, tsi_note_failure(0, TESS_ECANCELLED, "cancelled"));
    }
}

// The latest one is first, so a tree of tasks that wait for each other is walked depth first.
void
tsi_queue_task_hurry(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    tsi_heap_remove(&task->node);
    task->node.key = 0;
    task->node.order = UINT64_MAX - queue->next_order++;
    tsi_heap_push(&task->name->ready, &task->node, task->lane);
    tsi_queue_name_wake(queue, task->name);
}

struct tsi_note
tsi_queue_task_result(const struct tsi_queue_task *task)
{
    return (struct tsi_note){.kind = TSI_NOTE_RESULT,
                             .id = task->id,
                             .number = task->status,
                             .bytes = task->value.bytes,
                             .count = task->value.count};
}

// The result is copied before the order goes, so that an array which both have stays.
static void
keep_result(struct tsi_queue *queue, struct tsi_queue_task *task, struct tsi_note result)
{
    struct tsi_queue_value order = task->value;
    struct tsi_value_summary summary = {0};
    if (result.number == TESS_OK &&
        (!tsi_value_check(result.bytes, result.count, &summary) || summary.tickets > 0)) {
        result = tsi_note_failure(0, TESS_EINVAL,
                                  "the result is malformed, or contains a ticket of another task");
        summary.kept = 0;
    }
    task->status =
        tsi_queue_value_init(queue, &task->value, result.bytes, result.count, summary.kept > 0)
            ? (tess_status)result.number
            : TESS_ENOMEM;
    tsi_queue_value_fini(queue, &order);
    task->value.is_bulky = task->value.count > TESS_CROWDED_RESULT_BYTES;
    queue->bulky_bytes += task->value.is_bulky ? task->value.count : 0;
    task->due_ns = tsi_saturate_add(queue->now_ns, queue->config.lease_ns);
    TAILQ_INSERT_TAIL(task->is_forgotten ? &queue->forgotten : &queue->ended, task, of_queue);
}

// The journal has no SUBMIT of one that takes.
static void
tell_result(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    struct tsi_note note = tsi_queue_task_result(task);
    if (tsi_verb_takes(task->verb) && !task->is_forgotten) {
        note.kind = TSI_NOTE_STORED;
    }
    tsi_queue_write(queue, note);
    tsi_queue_peer_tell(queue, task->watcher, task);
    for (size_t i = 0; i < task->more_watchers.count; i++) {
        tsi_queue_peer_tell(queue, task->more_watchers.items[i], task);
    }
}

// All of the end that concerns the task alone; then it is on the list `*ended`.
static void
conclude(struct tsi_queue *queue, struct tsi_queue_task *task, struct tsi_note result,
         struct tsi_queue_task **ended)
{
    struct tsi_queue_name *name = task->name;
    TSI_CHECK(name != NULL);
    tsi_queue_task_move(task, TESS_TICKET_ENDED);
    TAILQ_REMOVE(&queue->open, task, of_queue);
    keep_result(queue, task, result);
    tsi_queue_value_report(queue, task, NULL, 0);
    tell_result(queue, task);
    if (task->runner != NULL) {
        tsi_note_put(tsi_queue_peer_notes(queue, task->runner),
                     &(struct tsi_note){.kind = TSI_NOTE_CANCEL, .id = task->id});
    }
    queue->stats.open--;
    name->open--;
    name->done += task->status == TESS_OK ? 1 : 0;
    name->failed += task->status != TESS_OK ? 1 : 0;
    tsi_queue_name_wake(queue, name);
    task->name = NULL;
    task->next_ended = *ended;
    *ended = task;
}

// A time that counts from now is written down, so that a restart does not count it anew.
static void
release(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    task->due_ns =
        tsi_saturate_multiply(task->options.not_before_ms & TSI_ORDER_TIME_MASK, TSI_MILLISECOND);
    if ((task->options.not_before_ms & TESS_CALL_AFTER_INPUTS) != 0) {
        task->due_ns = tsi_saturate_add(queue->now_ns, task->due_ns);
        tsi_queue_write(queue, tsi_queue_retry_note(task));
    }
    tsi_queue_task_place(queue, task);
}

// One thing that `user` waited for is there: `input`, or with NULL its own submission.
static void
unblock(struct tsi_queue *queue, struct tsi_queue_task *user, const struct tsi_queue_task *input,
        struct tsi_queue_task **ended)
{
    if (user->state != TESS_TICKET_BLOCKED) {
        return;
    }
    const bool takes_failures = (user->options.not_before_ms & TESS_CALL_ANY_OUTCOME) != 0;
    if (input != NULL && input->status != TESS_OK && !takes_failures) {
        conclude(queue, user, tsi_queue_task_result(input), ended);
    } else if (--user->missing > 0) {
        return;
    } else if (tsi_queue_value_bytes(user) > TESS_VALUE_BYTES_MAX) {
        conclude(
            queue, user,
            tsi_note_failure(0, TESS_ELIMIT, "the results that it takes are too large together"),
            ended);
    } else {
        release(queue, user);
    }
}

static void
settle(struct tsi_queue *queue, struct tsi_queue_task *ended)
{
    while (ended != NULL) {
        struct tsi_queue_task *task = ended;
        ended = task->next_ended;
        for (const struct tsi_queue_edge *edge = LIST_FIRST(&task->users); edge != NULL;
             edge = LIST_NEXT(edge, of_input)) {
            unblock(queue, edge->user, task, &ended);
        }
        for (size_t i = 0; i < task->input_count; i++) {
            LIST_REMOVE(&task->inputs[i], of_input);
            tsi_queue_task_unpin(queue, task->inputs[i].input);
        }
        tsi_queue_task_unpin(queue, task);
    }
}

void
tsi_queue_task_end(struct tsi_queue *queue, struct tsi_queue_task *task, struct tsi_note result)
{
    struct tsi_queue_task *ended = NULL;
    conclude(queue, task, result, &ended);
    settle(queue, ended);
}

// The record, with the pin of not being forgotten; NULL when memory is out.
static struct tsi_queue_task *
add(struct tsi_queue *queue, uint64_t id, size_t input_count)
{
    struct tsi_queue_task *task = tsi_calloc(1, record_bytes(input_count));
    if (task == NULL || !tsi_map_put(&queue->tasks, id, (uintptr_t)task)) {
        tsi_free(task);
        return NULL;
    }
    task->id = id;
    task->pins = 1;
    task->input_count = input_count;
    task->node.order = queue->next_order++;
    queue->stats.tasks++;
    queue->stats.bytes += record_bytes(input_count);
    return task;
}

// No input is what a restart might not know: one that waits for a message, or one that is
// forgotten.
bool
tsi_queue_task_knows_inputs(const struct tsi_queue *queue, struct tsi_take value, uint64_t *id)
{
    while (tsi_value_next(&value, TESS_VALUE_TICKET, id)) {
        const struct tsi_queue_task *input = tsi_queue_find(&queue->tasks, *id);
        if (input == NULL || input->is_forgotten ||
            (tsi_verb_takes(input->verb) && input->state != TESS_TICKET_ENDED)) {
            return false;
        }
    }
    return true;
}

static void
begin(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    struct tsi_take value = tsi_take_of(task->value.bytes, task->value.count);
    struct tsi_queue_task *ended = NULL;
    task->pins++;
    task->state = TESS_TICKET_BLOCKED;
    task->missing = task->input_count + 1;
    task->name->counts[task->state]++;
    task->name->open++;
    queue->stats.open++;
    TAILQ_INSERT_TAIL(&queue->open, task, of_queue);
    for (size_t i = 0; i < task->input_count; i++) {
        struct tsi_queue_edge *edge = &task->inputs[i];
        uint64_t id = 0;
        tsi_value_next(&value, TESS_VALUE_TICKET, &id);
        edge->user = task;
        edge->input = (void *)(uintptr_t)*tsi_map_get(&queue->tasks, id);
        edge->input->pins++;
        LIST_INSERT_HEAD(&edge->input->users, edge, of_input);
    }
    for (size_t i = 0; i < task->input_count; i++) {
        if (task->inputs[i].input->state == TESS_TICKET_ENDED) {
            unblock(queue, task, task->inputs[i].input, &ended);
        }
    }
    unblock(queue, task, NULL, &ended);
    settle(queue, ended);
}

// The client that a SUBMIT or STORED names, or NULL. False when memory is out.
static bool
find_owner(struct tsi_queue *queue, const struct tsi_note *note, struct tsi_queue_client **owner)
{
    *owner = note->time_ns != 0 ? tsi_queue_client(queue, note->time_ns) : NULL;
    return note->time_ns == 0 || *owner != NULL;
}

tess_status
tsi_queue_task_submit(struct tsi_queue *queue, const struct tsi_note *note)
{
    struct tsi_take take = tsi_take_of(note->bytes, note->count);
    struct tsi_order order;
    struct tsi_value_summary summary;
    struct tsi_queue_value value;
    if (!tsi_order_take(&take, &order) ||
        !tsi_value_check(take.at, tsi_take_left(&take), &summary)) {
        return TESS_EPROTOCOL;
    }
    if (summary.tickets > 0 && !tsi_queue_task_knows_inputs(queue, take, &(uint64_t){0})) {
        return TESS_ELOST;
    }
    struct tsi_queue_name *name = tsi_queue_name(queue, order.verb, order.name);
    struct tsi_queue_client *owner;
    if (name == NULL || !find_owner(queue, note, &owner) ||
        !tsi_queue_value_init(queue, &value, take.at, tsi_take_left(&take), summary.kept > 0)) {
        return TESS_ENOMEM;
    }
    // Messages and the requests of a semaphore are served strictly in order.
    const bool takes_turns = order.verb == TSI_VERB_CALL && !name->is_semaphore;
    struct tsi_queue_lane *lane = tsi_queue_turn_enter(queue, takes_turns ? note->number : 0);
    struct tsi_queue_task *task = lane != NULL ? add(queue, note->id, summary.tickets) : NULL;
    if (task == NULL) {
        tsi_queue_turn_leave(queue, lane);
        tsi_queue_value_fini(queue, &value);
        return TESS_ENOMEM;
    }
    tsi_queue_client_own(owner, task);
    task->lane = lane;
    task->verb = order.verb;
    task->options = order.options;
    task->name = name;
    task->is_output = strncmp(name->text, "tessera.output", strlen("tessera.output")) == 0;
    queue->stats.output += task->is_output;
    task->value = value;
    if (!tsi_verb_takes(order.verb)) {
        tsi_queue_write(queue, *note);
    }
    begin(queue, task);
    return TESS_OK;
}

tess_status
tsi_queue_task_store(struct tsi_queue *queue, const struct tsi_note *note)
{
    struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, note->id);
    if (task != NULL && !(task->is_forgotten && task->state == TESS_TICKET_ENDED)) {
        return TESS_OK;
    }
    struct tsi_queue_client *owner;
    if (!find_owner(queue, note, &owner)) {
        return TESS_ENOMEM;
    }
    if (task != NULL) {
        task->is_forgotten = false;
        task->pins++;
        task->due_ns = tsi_saturate_add(queue->now_ns, queue->config.lease_ns);
        TAILQ_REMOVE(&queue->forgotten, task, of_queue);
        TAILQ_INSERT_TAIL(&queue->ended, task, of_queue);
    } else {
        task = add(queue, note->id, 0);
        if (task == NULL) {
            return TESS_ENOMEM;
        }
        task->state = TESS_TICKET_ENDED;
        keep_result(queue, task, *note);
    }
    tsi_queue_client_own(owner, task);
    tsi_queue_write(queue, *note);
    return TESS_OK;
}

// A result that is leaving is counted by its size, and its callers may send the old value back.
bool
tsi_queue_task_replace(struct tsi_queue *queue, const struct tsi_note *note)
{
    struct tsi_queue_task *task = tsi_queue_find(&queue->tasks, note->id);
    struct tsi_value_summary summary;
    struct tsi_queue_value value;
    if (!tsi_value_check(note->bytes, note->count, &summary) || summary.tickets > 0) {
        return false;
    }
    if (task != NULL && task->state == TESS_TICKET_ENDED && task->status == TESS_OK &&
        !task->is_leaving && note->count <= task->value.count &&
        tsi_queue_value_init(queue, &value, note->bytes, note->count, summary.kept > 0)) {
        tsi_queue_value_fini(queue, &task->value);
        task->value = value;
        tsi_queue_write(queue, *note);
    }
    return true;
}
