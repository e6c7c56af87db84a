// SPDX-License-Identifier: Apache-2.0
//
// The attempts of a silent worker are repeated at once. Those of a worker that still answers are
// repeated only by idle threads, so that a healthy cluster loses nothing but their time.

#include "scheduler/core/sched_repeat.h"

#include "engine/base/number.h"
#include "engine/base/planted.h"
#include "engine/program/user.h"
#include "scheduler/core/sched_pickle.h"
#include "scheduler/core/sched_rhythm.h"
#include "scheduler/core/sched_silent.h"
#include "scheduler/core/sched_trouble.h"

enum {
    // The number of looks within `overdue_ns`.
    OVERDUE_LOOKS = 10,
    // A task that stalls every machine on which it runs must not spread to all of them.
    REPEATS_MAX = 2,
    // An attempt is overdue after this multiple of the usual time of its operation.
    OVERDUE_TIMES = 4,
    // The same, if only the cost model's estimate is known.
    UNMEASURED_TIMES = 16,
};

bool
tsi_sched_repeat_is_safe(const struct tsi_sched_job *job, uint32_t op)
{
    const struct tsi_chunk_op *source = &job->program->ops[op];
    if (tsi_user_is_called(source)) {
        return source->retries > 0 || TSI_PLANTED(repeated_function);
    }
    return job->ops[op].waits == 0 || tsi_chunk_op_reads_store(source);
}

// Counts a repeat of the task. Returns false if it may not have another.
static bool
count_repeat(struct tsi_sched_job *job, uint32_t task)
{
    const uint32_t op = tsi_sched_job_op(job, task);
    const struct tsi_chunk_op *source = &job->program->ops[op];
    struct tsi_sched_trouble trouble = tsi_sched_trouble_get(job, task);
    if (!tsi_sched_repeat_is_safe(job, op) || trouble.repeats >= REPEATS_MAX) {
        return false;
    }
    // A repeat needs a retry but does not use it up, or it could make the job fail.
    if (source->retries > 0 && job->ops[op].calls_user &&
        trouble.retries + trouble.repeats >= source->retries) {
        return false;
    }
    trouble.repeats++;
    return tsi_sched_trouble_put(job, task, trouble);
}

static void
mark_superseded(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t attempt)
{
    worker->attempts.items[attempt].is_superseded = true;
    worker->superseded++;
    sched->tasks_assigned--;
    tsi_sched_assign_withdraw(sched, worker);
}

// Returns false if the attempt has to be waited for.
static bool
supersede(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t at)
{
    const struct tsi_sched_attempt attempt = worker->attempts.items[at];
    struct tsi_sched_job *job = sched->jobs.items[attempt.job_slot];
    if (attempt.is_superseded || job->doomed || !count_repeat(job, attempt.task)) {
        return false;
    }
    mark_superseded(sched, worker, at);
    sched->attempts_repeated++;
    tsi_sched_job_move(job, tsi_sched_job_op(job, attempt.task), attempt.task, TSI_TASK_RELEASED);
    tsi_sched_activate_again(sched, job, attempt.task, attempt.rank);
    return true;
}

uint32_t
tsi_sched_repeat_find(const struct tsi_sched_worker *worker, const struct tsi_sched_job *job,
                      uint32_t task, uint32_t sequence)
{
    uint32_t at = job != NULL && worker->superseded > 0 ? worker->attempt_first : TSI_ATTEMPT_NONE;
    for (; at != TSI_ATTEMPT_NONE; at = worker->attempts.items[at].next) {
        const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
        if (attempt->is_superseded && attempt->sequence == sequence &&
            attempt->job_slot == job->slot && attempt->task == task) {
            break;
        }
    }
    return at;
}

bool
tsi_sched_repeat_reinstate(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t at)
{
    struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
    struct tsi_sched_job *job = sched->jobs.items[attempt->job_slot];
    const uint32_t op = tsi_sched_job_op(job, attempt->task);
    struct tsi_sched_task *record = &job->tasks[attempt->task];
    const enum tsi_task_state state = tsi_sched_task_state(record);
    if (!tsi_sched_task_is_pending(state)) {
        return false;
    }
    if (state == TSI_TASK_ASSIGNED) {
        mark_superseded(sched, sched->workers.items[record->where], record->link);
    } else if (state == TSI_TASK_QUEUED) {
        tsi_sched_job_move(job, op, attempt->task, TSI_TASK_ASSIGNED);
        sched->queued--;
    } else {
        tsi_sched_task_set_count(record, 0);
        tsi_sched_job_move(job, op, attempt->task, TSI_TASK_ASSIGNED);
    }
    attempt->is_superseded = false;
    worker->superseded--;
    sched->tasks_assigned++;
    sched->drain_due = true;
    record->where = worker->slot;
    record->link = at;
    return true;
}

// An attempt that waits for a transfer, a disk or a server would wait just as long elsewhere.
static bool
may_wait_for_data(const struct tsi_sched_worker *worker, const struct tsi_sched_attempt *attempt)
{
    return attempt->waits ||
           (!worker->is_blocked && (attempt->fetches || tsi_sched_worker_spills(worker)));
}

static const struct tsi_sched_op *
find_op(const struct tsi_sched *sched, const struct tsi_sched_attempt *attempt)
{
    struct tsi_sched_job *job = sched->jobs.items[attempt->job_slot];
    return &job->ops[tsi_sched_job_op(job, attempt->task)];
}

static uint64_t
estimate_usual_ns(const struct tsi_sched_op *op, const struct tsi_sched_worker *worker)
{
    return ((uint64_t)op->duration_us + worker->delay_us) * 1000;
}

static uint64_t
measure_wait_ns(const struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                const struct tsi_sched_attempt *attempt)
{
    // A worker with several tasks may be holding the report of this one back.
    const uint64_t held_ns =
        worker->outstanding > 1 ? UINT64_C(1000) * tsi_sched_rhythm_gathering(sched, worker).busy_us
                                : 0;
    const uint64_t since_ns = tsi_number_larger_u64(attempt->since_ns, worker->done_ns) + held_ns;
    return sched->now_ns > since_ns ? sched->now_ns - since_ns : 0;
}

void
tsi_sched_repeat_note_report(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t at)
{
    const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
    const struct tsi_sched_op *op = find_op(sched, attempt);
    const uint64_t waited_ns = measure_wait_ns(sched, worker, attempt);
    const uint64_t allowed_ns = OVERDUE_TIMES * estimate_usual_ns(op, worker);
    if (op->is_measured && !op->calls_user && !may_wait_for_data(worker, attempt) &&
        waited_ns > allowed_ns) {
        tsi_sched_overload_note_late(sched, worker, waited_ns - allowed_ns);
    }
}

bool
tsi_sched_repeat_is_overdue(const struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                            const struct tsi_sched_attempt *attempt)
{
    const struct tsi_sched_op *op = find_op(sched, attempt);
    const uint64_t usual_ns = estimate_usual_ns(op, worker);
    const uint64_t waited_ns = measure_wait_ns(sched, worker, attempt);
    const uint64_t overdue_ns = sched->config.overdue_ns * sched->patience;
    if (!op->is_measured) {
        return !may_wait_for_data(worker, attempt) &&
               waited_ns > UNMEASURED_TIMES * (overdue_ns / 2 + usual_ns);
    }
    if (tsi_sched_pace_is_slow(&worker->pace) && !attempt->waits) {
        return waited_ns > overdue_ns / OVERDUE_LOOKS + usual_ns;
    }
    return !may_wait_for_data(worker, attempt) && waited_ns > overdue_ns + OVERDUE_TIMES * usual_ns;
}

// What other workers could take over.
struct spare {
    uint32_t threads;         // that are idle
    uint32_t pickled_threads; // those of them that may run pickled functions
    bool has_worker;          // some worker takes tasks
    bool has_pickled_worker;
};

static struct spare
count_spare(const struct tsi_sched *sched)
{
    struct spare spare = {0};
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        if (tsi_sched_worker_is_open(sched, worker)) {
            const uint32_t idle = tsi_sched_assign_idle_threads(sched, worker);
            spare.threads += idle;
            spare.pickled_threads += worker->allows_pickle ? idle : 0;
            spare.has_worker = true;
            spare.has_pickled_worker = spare.has_pickled_worker || worker->allows_pickle;
        }
    }
    return spare;
}

static void
repeat_all(struct tsi_sched *sched, struct tsi_sched_worker *worker, const struct spare *spare)
{
    for (uint32_t at = worker->attempt_first; at != TSI_ATTEMPT_NONE;
         at = worker->attempts.items[at].next) {
        const struct tsi_sched_job *job = sched->jobs.items[worker->attempts.items[at].job_slot];
        if (job->is_pickled ? spare->has_pickled_worker : spare->has_worker) {
            (void)supersede(sched, worker, at);
        }
    }
}

// Only the attempts that may be running count. The worker returns the others when it is asked.
static void
repeat_overdue(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct spare *spare)
{
    // Its own idle threads cannot help it.
    const uint32_t own =
        tsi_sched_worker_is_open(sched, worker) ? tsi_sched_assign_idle_threads(sched, worker) : 0;
    const uint32_t own_pickled = worker->allows_pickle ? own : 0;
    uint32_t at = worker->attempt_first;
    for (int i = 0; i < worker->threads && at != TSI_ATTEMPT_NONE && spare->threads > own;
         at = worker->attempts.items[at].next) {
        const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
        const bool is_pickled = sched->jobs.items[attempt->job_slot]->is_pickled;
        i += attempt->waits ? 0 : 1;
        if ((!is_pickled || spare->pickled_threads > own_pickled) &&
            tsi_sched_repeat_is_overdue(sched, worker, attempt) && supersede(sched, worker, at)) {
            spare->threads--;
            spare->pickled_threads -= is_pickled ? 1 : 0;
        }
    }
    if (worker->superseded > 0) {
        spare->threads -= own;
        spare->pickled_threads -= own_pickled;
    }
}

uint64_t
tsi_sched_repeat_deadline(const struct tsi_sched *sched)
{
    const bool may_wait =
        sched->tasks_assigned > 0 || (sched->silent_count > 0 && sched->queued > 0);
    return sched->config.overdue_ns > 0 && sched->worker_count > 1 && may_wait
               ? sched->repeat_due_ns
               : UINT64_MAX;
}

void
tsi_sched_repeat_look(struct tsi_sched *sched)
{
    if (sched->now_ns < sched->repeat_due_ns || sched->config.overdue_ns == 0 ||
        sched->worker_count < 2 || TSI_PLANTED(awaited_straggler)) {
        return;
    }
    sched->repeat_due_ns = sched->now_ns + sched->config.overdue_ns / OVERDUE_LOOKS;
    struct spare spare = count_spare(sched);
    for (size_t i = 0; i < sched->workers.count && spare.has_worker; i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer == TSI_PEER_NONE) {
            continue;
        }
        if (!worker->suspect) {
            repeat_overdue(sched, worker, &spare);
            continue;
        }
        repeat_all(sched, worker, &spare);
        if (spare.threads > 0) {
            tsi_sched_silent_give_up_chunks(sched, worker);
        }
    }
}
