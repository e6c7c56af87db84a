// SPDX-License-Identifier: Apache-2.0
//
// Workers report on what they were assigned.
//
// A report is accepted if it names the attempt that the task is assigned to now: the worker is the
// one in the task's record, and its sequence is the one of the attempt that the record points to.
// The completion of a superseded attempt is accepted too, if it comes before that of the repeat.
// Any other report is about the past. What a late completion left behind on its worker is freed.

#include "engine/base/number.h"
#include "engine/base/planted.h"
#include "scheduler/core/sched_inputs.h"
#include "scheduler/core/sched_lineage.h"
#include "scheduler/core/sched_order.h"
#include "scheduler/core/sched_repeat.h"
#include "scheduler/core/sched_share.h"
#include "scheduler/core/sched_silent.h"
#include "scheduler/core/sched_steal.h"
#include "scheduler/core/sched_trouble.h"

enum {
    FETCHES_MAX = 16,    // attempts of a task that may end for want of an input
    CUTS_MAX = 3,        // that may for a link over which nothing comes: each takes some seconds
    REFUSALS_MAX = 50,   // by workers with nothing else to do
    REPORTS_OF_LOSS = 2, // that make a holder no holder
};

static const uint64_t refused_pause_ns = 20000000;

// The attempt that a report is about; TSI_ATTEMPT_NONE if it is about the past.
static uint32_t
find_attempt(const struct tsi_sched_worker *worker, const struct tsi_sched_job *job, uint32_t task,
             uint32_t sequence)
{
    if (job == NULL || task >= job->program->task_count) {
        return TSI_ATTEMPT_NONE;
    }
    const struct tsi_sched_task *record = &job->tasks[task];
    if (tsi_sched_task_state(record) != TSI_TASK_ASSIGNED || record->where != worker->slot ||
        (worker->attempts.items[record->link].sequence != sequence && !TSI_PLANTED(stale_report))) {
        return TSI_ATTEMPT_NONE;
    }
    return record->link;
}

// A completion about the past.
static void
on_stale(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct tsi_sched_job *job,
         const struct tsi_completion *completion)
{
    sched->stale_reports++;
    if (job == NULL || completion->task >= job->program->task_count) {
        tsi_sched_chunk_tell_free(sched, worker->slot,
                                  tsi_key_of(completion->job, completion->task));
        return;
    }
    const uint32_t op = tsi_sched_job_op(job, completion->task);
    struct tsi_sched_task *record = &job->tasks[completion->task];
    const struct tsi_sched_chunk chunk = {job, op, completion->task, record};
    const bool has_it =
        tsi_sched_task_is_there(record) && tsi_sched_chunk_is_at(sched, record, worker->slot);
    if (tsi_sched_op_runs(&job->ops[op]) && !has_it) {
        tsi_sched_chunk_stray(sched, &chunk, worker->slot);
    }
}

// Averages durations: of the operation by eighths, of all tasks by sixty-fourths. The first
// duration that is measured counts for more than the cost model.
static void
note_duration(struct tsi_sched *sched, struct tsi_sched_op *op, uint32_t duration_us)
{
    const uint64_t old = op->is_measured ? op->duration_us : duration_us;
    op->is_measured = true;
    const uint64_t mean = (old * 7 + duration_us + 4) / 8;
    op->duration_us = (uint32_t)(mean > 0 ? mean : 1);
    const uint64_t sixteenths = (uint64_t)duration_us * 16;
    const uint64_t all = sched->tasks_done <= 1 ? sixteenths : sched->duration_us;
    sched->duration_us = (all * 63 + sixteenths) / 64;
}

// A worker that had nothing was given tasks, and reports the first. The time that their work does
// not explain is the way there and back, and whatever else delayed it. The worker is known to be
// near by the shortest such time.
static void
note_delay(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint64_t work_us)
{
    const uint64_t whole_us = (sched->now_ns - worker->delay_from_ns) / 1000;
    const uint64_t delay_us = whole_us > work_us ? whole_us - work_us : 1;
    worker->delay_sequence = 0;
    if (delay_us < worker->delay_us) {
        worker->delay_us = (uint32_t)delay_us;
        tsi_sched_peer_sum(sched);
    }
}

// The output is at the worker.
static void
store_output(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct tsi_sched_job *job,
             uint32_t op, const struct tsi_completion *completion)
{
    const uint32_t task = completion->task;
    struct tsi_sched_task *record = &job->tasks[task];
    const bool is_durable = job->ops[op].bytes_max == 0;
    tsi_sched_job_move(job, op, task, is_durable ? TSI_TASK_DURABLE : TSI_TASK_MEMORY);
    record->where = TSI_SLOT_NONE;
    record->link = 0;
    const struct tsi_sched_chunk chunk = {job, op, task, record};
    tsi_sched_chunk_add(sched, &chunk, worker->slot); // the first holder takes no memory
    if (completion->data != NULL && completion->bytes <= TSI_INLINE_BYTES_MAX && !is_durable) {
        const size_t bytes = tsi_chunk_op_bytes(&job->program->ops[op], task - job->ops[op].base);
        if (completion->bytes == bytes) {
            tsi_sched_chunk_keep_data(sched, record, completion->data, bytes);
        }
    }
}

static void
note_times(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct tsi_sched_job *job,
           uint32_t op, const struct tsi_completion *completion)
{
    job->work_us += completion->duration_us;
    // A slow worker must not make the tasks of the others look long.
    const bool is_slow = tsi_sched_pace_is_slow(&worker->pace) && job->ops[op].is_measured;
    if (!is_slow) {
        note_duration(sched, &job->ops[op], completion->duration_us);
    }
    // A worker that has more to do may have held the report back.
    if (completion->sequence == worker->timed.sequence &&
        worker->next_sequence - completion->sequence <= (uint32_t)worker->threads) {
        tsi_sched_steal_end_fetch(sched, worker, completion->duration_us);
    }
}

// The attempt that a completion is about, if its chunk is still wanted. Otherwise the completion is
// dealt with here, and the result is TSI_ATTEMPT_NONE.
static uint32_t
accept_late(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct tsi_sched_job *job,
            const struct tsi_completion *completion)
{
    const uint32_t task = completion->task;
    const uint32_t late = tsi_sched_repeat_find(worker, job, task, completion->sequence);
    if (late != TSI_ATTEMPT_NONE && tsi_sched_repeat_reinstate(sched, worker, late)) {
        return late;
    }
    if (late != TSI_ATTEMPT_NONE) {
        const uint32_t op = tsi_sched_job_op(job, task);
        job->tasks_run++;
        tsi_sched_pace_note(sched, worker, &job->ops[op], completion->duration_us);
        tsi_sched_lost_attempt(sched, worker, late, TSI_TASK_RELEASED);
        tsi_sched_inputs_adopt(sched, worker, job, op, task,
                               completion->sequence < worker->doubted_sequence);
    }
    on_stale(sched, worker, job, completion);
    return TSI_ATTEMPT_NONE;
}

static void
on_done(struct tsi_sched *sched, struct tsi_sched_worker *worker,
        const struct tsi_completion *completion)
{
    struct tsi_sched_job *job = tsi_sched_job_find(sched, completion->job);
    uint32_t attempt = find_attempt(worker, job, completion->task, completion->sequence);
    attempt = attempt != TSI_ATTEMPT_NONE ? attempt : accept_late(sched, worker, job, completion);
    if (attempt == TSI_ATTEMPT_NONE) {
        return;
    }
    sched->last_job = job->slot;
    const uint32_t task = completion->task;
    const uint32_t op = tsi_sched_job_op(job, task);
    struct tsi_sched_task *record = &job->tasks[task];
    if (sched->worker_count > 1) {
        tsi_sched_pace_note(sched, worker, &job->ops[op], completion->duration_us);
    }
    tsi_sched_worker_remove_attempt(worker, attempt);
    tsi_sched_wake(sched, worker->slot);
    sched->tasks_assigned--;
    sched->tasks_done++;
    job->tasks_done++;
    job->tasks_run++;
    note_times(sched, worker, job, op, completion);
    tsi_sched_peak_measured(worker, job, completion->peak_bytes);
    if (job->ops[op].is_checked) {
        tsi_sched_replay_check(sched, job, task, completion->checksum);
    }
    if (job->ops[op].is_read_again) {
        tsi_sched_order_check_read(sched, job, op, task, completion->checksum);
    }
    store_output(sched, worker, job, op, completion);
    if (job->failures.count > 0) {
        tsi_sched_health_note_success(sched, worker, job, op, task);
    }
    if (tsi_sched_walk_has_deps(job, op)) {
        tsi_sched_inputs_adopt(sched, worker, job, op, task,
                               completion->sequence < worker->doubted_sequence);
        tsi_sched_hold_drop_inputs(sched, job, op, task);
    }
    if (record->users_left == 0) {
        tsi_sched_hold_unwanted(sched, job, op, task);
        return;
    }
    if (tsi_sched_walk_has_users(job, op)) {
        tsi_sched_activate_users(sched, job, op, task);
    }
    if (job->ops[op].target_mode != TSI_SCHED_NO_TARGET) {
        tsi_sched_target_reached(sched, job, op, task);
    }
}

static void
note_reply(struct tsi_sched *sched, struct tsi_sched_worker *worker,
           const struct tsi_completions *done)
{
    const struct tsi_completion *first = &done->items[0];
    const struct tsi_sched_job *job = tsi_sched_job_find(sched, first->job);
    const uint32_t attempt = find_attempt(worker, job, first->task, first->sequence);
    uint64_t work_us = 0;
    for (size_t i = 0; i < done->count; i++) {
        work_us += done->items[i].duration_us;
    }
    for (size_t i = 0; i < done->count && worker->delay_sequence != 0; i++) {
        if (done->items[i].sequence == worker->delay_sequence) {
            note_delay(sched, worker,
                       tsi_number_larger_u64(done->items[i].duration_us,
                                             work_us / (uint64_t)worker->threads));
        }
    }
    if (attempt != TSI_ATTEMPT_NONE && sched->worker_count > 1) {
        tsi_sched_pace_note_reply(sched, worker, attempt, work_us,
                                  done->count < worker->outstanding);
    }
    const uint32_t any = attempt != TSI_ATTEMPT_NONE
                             ? attempt
                             : tsi_sched_repeat_find(worker, job, first->task, first->sequence);
    if (any != TSI_ATTEMPT_NONE && sched->worker_count > 1) {
        tsi_sched_repeat_note_report(sched, worker, any);
    }
}

void
tsi_sched_on_tasks_done(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, event->peer);
    if (worker == NULL) {
        sched->stale_reports += event->done.count;
        return;
    }
    if (event->done.count > 0 && (sched->worker_count > 1 || worker->delay_sequence != 0)) {
        note_reply(sched, worker, &event->done);
    }
    worker->done_ns = sched->now_ns;
    for (size_t i = 0; i < event->done.count; i++) {
        on_done(sched, worker, &event->done.items[i]);
    }
    sched->drain_due = sched->drain_due || worker->draining;
}

// Counts a report that a holder does not have a chunk; true if it is no holder any more.
static bool
count_report(struct tsi_sched *sched, struct tsi_sched_job *maker, uint32_t task, uint32_t slot)
{
    const uint64_t key = (uint64_t)task << 32 | slot;
    const uint64_t *before = tsi_map_get(&maker->fetch_failures, key);
    const uint64_t reports = (before == NULL ? 0 : *before) + 1;
    if (reports >= REPORTS_OF_LOSS) {
        tsi_map_remove(&maker->fetch_failures, key);
        return true;
    }
    if (!tsi_map_put(&maker->fetch_failures, key, reports)) {
        tsi_sched_job_doom_memory(sched, maker);
    }
    return false;
}

// An input could not be had from its holder: after two reports it is no holder any more. Without a
// holder it is the worker itself that misses what it should have, and one report is enough.
static void
suspect_holder(struct tsi_sched *sched, struct tsi_sched_worker *worker,
               const struct tsi_attempt *end)
{
    struct tsi_sched_job *maker = tsi_sched_job_find(sched, tsi_key_job(end->input));
    const bool is_own = end->peer == TSI_PEER_NONE || end->peer == worker->peer;
    struct tsi_sched_worker *holder = is_own ? worker : tsi_sched_peer_worker(sched, end->peer);
    const uint32_t task = tsi_key_task(end->input);
    if (maker == NULL || holder == NULL || task >= maker->program->task_count) {
        return;
    }
    const struct tsi_sched_task *record = &maker->tasks[task];
    const uint32_t op = tsi_sched_job_op(maker, task);
    if (tsi_sched_task_is_there(record) && maker->ops[op].work != TSI_WORK_KEPT &&
        tsi_sched_chunk_is_at(sched, record, holder->slot) &&
        (is_own || count_report(sched, maker, task, holder->slot))) {
        tsi_sched_lost_holder(sched, maker, task, holder);
    }
}

// Whether the input is to be made again, as the books know by now: it was lost while the task was
// assigned.
static bool
is_lost(const struct tsi_sched *sched, tsi_key input)
{
    const struct tsi_sched_job *maker = tsi_sched_job_find(sched, tsi_key_job(input));
    const uint32_t task = tsi_key_task(input);
    return maker != NULL && task < maker->program->task_count &&
           !tsi_sched_task_is_there(&maker->tasks[task]);
}

// Nothing came from whoever has the input, though the scheduler hears both: the task goes where its
// inputs can be had.
static void
on_cut(struct tsi_sched *sched, const struct tsi_sched_worker *worker, struct tsi_sched_job *job,
       uint32_t rank, const struct tsi_attempt *end, struct tsi_sched_trouble trouble)
{
    const uint32_t task = end->task;
    if (!is_lost(sched, end->input)) {
        trouble.cuts++;
    }
    if (!tsi_sched_trouble_put(job, task, trouble)) {
        tsi_sched_job_doom_memory(sched, job);
        return;
    }
    if (trouble.cuts >= CUTS_MAX) {
        char place[TSI_ERROR_TEXT_MAX / 2];
        tsi_sched_job_place(job, task, place, sizeof place);
        tsi_sched_job_doom(sched, job, TESS_ECONNECT, "%s: worker %s cannot fetch an input: %s",
                           place, worker->name, end->text == NULL ? "" : end->text);
        return;
    }
    tsi_sched_activate_again(sched, job, task, rank);
}

// Whether the input was asked of a client that has given its job to the commons, or is gone for
// good.
static bool
is_of_nobody(const struct tsi_sched *sched, const struct tsi_sched_job *job,
             const struct tsi_attempt *end)
{
    const struct tsi_sched_job *maker = tsi_sched_job_find(sched, tsi_key_job(end->input));
    const uint32_t client = maker != NULL ? maker->client : job->client;
    const bool is_gone =
        client == TSI_SCHED_COMMONS || tsi_sched_peer_client(sched, client) == NULL;
    return is_gone && (end->peer == client || end->peer == TSI_SCHED_COMMONS);
}

static bool
is_silent_client(const struct tsi_sched *sched, uint32_t peer)
{
    const struct tsi_sched_client *client = tsi_sched_peer_client(sched, peer);
    return client != NULL && client->is_silent;
}

// That is counted against the task, but for an input that somebody has told to be lost.
static void
on_fetch_failed(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t rank,
                const struct tsi_attempt *end)
{
    const uint32_t task = end->task;
    struct tsi_sched_job *job = tsi_sched_job_find(sched, end->job);
    struct tsi_sched_trouble trouble = tsi_sched_trouble_get(job, task);
    if (is_silent_client(sched, end->peer)) {
        job->awaits_client = true;
        tsi_sched_failure_retry_later(sched, job, task, rank, UINT64_MAX);
        return;
    }
    if (end->status == TESS_ETIMEOUT && tsi_sched_silent_explains(sched, end->peer)) {
        tsi_sched_activate_again(sched, job, task, rank);
        return;
    }
    if (end->status == TESS_ETIMEOUT) {
        on_cut(sched, worker, job, rank, end, trouble);
        return;
    }
    if (is_of_nobody(sched, job, end)) {
        char place[TSI_ERROR_TEXT_MAX / 2];
        tsi_sched_job_place(job, task, place, sizeof place);
        tsi_sched_job_doom(sched, job, TESS_ELOST,
                           "%s: a chunk was lost with its worker, and came from the memory of a "
                           "program that no longer serves it",
                           place);
        return;
    }
    if (!is_lost(sched, end->input)) {
        trouble.fetches++;
    }
    if (!tsi_sched_trouble_put(job, task, trouble)) {
        tsi_sched_job_doom_memory(sched, job);
        return;
    }
    if (trouble.fetches > FETCHES_MAX) {
        char place[TSI_ERROR_TEXT_MAX / 2];
        tsi_sched_job_place(job, task, place, sizeof place);
        tsi_sched_job_doom(sched, job, TESS_EIO, "%s: an input could not be fetched %u times: %s",
                           place, (unsigned)trouble.fetches, end->text == NULL ? "" : end->text);
        return;
    }
    suspect_holder(sched, worker, end);
    if (trouble.fetches <= REPORTS_OF_LOSS) {
        tsi_sched_activate_again(sched, job, task, rank);
    } else {
        tsi_sched_failure_retry_later(sched, job, task, rank, sched->config.retry_pause_ns);
    }
}

// The worker had no memory for it: it gets nothing more for a while.
static void
on_refused(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct tsi_sched_job *job,
           uint32_t task, uint32_t rank, const char *text)
{
    tsi_sched_assign_pause(sched, worker, refused_pause_ns);
    if (worker->outstanding == 0) {
        struct tsi_sched_trouble trouble = tsi_sched_trouble_get(job, task);
        trouble.refusals++;
        if (!tsi_sched_trouble_put(job, task, trouble)) {
            tsi_sched_job_doom_memory(sched, job);
            return;
        }
        if (trouble.refusals > REFUSALS_MAX) {
            char place[TSI_ERROR_TEXT_MAX / 2];
            tsi_sched_job_place(job, task, place, sizeof place);
            tsi_sched_job_doom(sched, job, TESS_EMEMLIMIT, "%s: no worker has memory for it%s%s",
                               place, text != NULL && *text != '\0' ? ": " : "",
                               text != NULL ? text : "");
            return;
        }
    }
    tsi_sched_activate_again(sched, job, task, rank);
}

// The end of an attempt that is not the current one of its task.
static void
on_stale_end(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct tsi_sched_job *job,
             const struct tsi_attempt *end)
{
    const uint32_t late = tsi_sched_repeat_find(worker, job, end->task, end->sequence);
    if (late == TSI_ATTEMPT_NONE) {
        sched->stale_reports += tsi_sched_drain_failed(sched, worker, end) ? 0 : 1;
        return;
    }
    if (worker->attempts.items[late].has_copy) {
        tsi_sched_chunk_tell_free(sched, worker->slot, tsi_key_of(job->id, end->task));
    }
    tsi_sched_lost_attempt(sched, worker, late, TSI_TASK_RELEASED);
}

// A full spill disk is a limit of one worker. It makes the task fail only if all disks are full.
static bool
is_failure(struct tsi_sched *sched, struct tsi_sched_worker *worker,
           const struct tsi_sched_job *job, const struct tsi_attempt *end)
{
    const bool is_disk_full = end->end == TSI_ATTEMPT_REFUSED && end->status == TESS_EIO;
    return end->end == TSI_ATTEMPT_FAILED ||
           (is_disk_full && !tsi_sched_share_note_full_disk(sched, worker, job));
}

void
tsi_sched_on_attempt_ended(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    const struct tsi_attempt *end = &event->attempt;
    struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, event->peer);
    struct tsi_sched_job *job = tsi_sched_job_find(sched, end->job);
    const bool is_cut = end->end == TSI_ATTEMPT_FETCH_FAILED && end->status == TESS_ETIMEOUT;
    if (is_cut && tsi_sched_peer_client(sched, event->peer) != NULL) {
        tsi_sched_link_of_client(sched, event->peer, end);
        return;
    }
    if (worker == NULL) {
        sched->stale_reports++;
        return;
    }
    if (is_cut && tsi_map_get(&sched->peers, end->peer) != NULL &&
        !is_silent_client(sched, end->peer) && !tsi_sched_silent_explains(sched, end->peer)) {
        tsi_sched_link_note(sched, event->peer, end->peer);
    }
    sched->drain_due = sched->drain_due || worker->draining;
    const uint32_t attempt = find_attempt(worker, job, end->task, end->sequence);
    if (attempt == TSI_ATTEMPT_NONE) {
        on_stale_end(sched, worker, job, end);
        return;
    }
    const uint32_t rank = worker->attempts.items[attempt].rank;
    if (worker->attempts.items[attempt].has_copy) {
        tsi_sched_chunk_tell_free(sched, worker->slot, tsi_key_of(job->id, end->task));
    }
    if (is_failure(sched, worker, job, end)) {
        tsi_sched_failure_end(sched, worker, attempt, end);
        return;
    }
    tsi_sched_lost_attempt(sched, worker, attempt, TSI_TASK_RELEASED);
    switch (end->end) {
    case TSI_ATTEMPT_FETCH_FAILED:
        on_fetch_failed(sched, worker, rank, end);
        break;
    case TSI_ATTEMPT_REFUSED:
        on_refused(sched, worker, job, end->task, rank, end->text);
        break;
    default:
        tsi_sched_pace_note_retraction(sched, worker);
        if (!TSI_PLANTED(lost_retract)) {
            tsi_sched_activate_again(sched, job, end->task, rank);
        }
        break;
    }
}
