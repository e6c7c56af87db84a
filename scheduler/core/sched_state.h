// SPDX-License-Identifier: Apache-2.0
//
// The whole state of the core, and what its files do for each other. Files are split by event:
// sched_on_*.c take events in, sched_activate.c and sched_assign.c are the policy, sched_emit.c
// gives actions out.
//
// A job that cannot go on is *doomed* where that is found, and ended when the event is over, so
// that nobody's job vanishes under his hands. When memory is out the job at work is doomed.

#ifndef TSI_SCHED_STATE_H
#define TSI_SCHED_STATE_H

#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "scheduler/core/sched.h"
#include "scheduler/core/sched_chunk.h"
#include "scheduler/core/sched_job.h"
#include "scheduler/core/sched_link.h"
#include "scheduler/core/sched_maxima.h"
#include "scheduler/core/sched_peer.h"
#include "scheduler/core/sched_ready.h"
#include "scheduler/core/sched_walk.h"

enum {
    // Records of one action.
    TSI_SCHED_BATCH = 2048,
    // Workers that were turned away for lack of memory and have not been told.
    TSI_SCHED_TURNED_AWAY_MAX = 64,
    // Submissions that were turned down and have not been told.
    TSI_SCHED_REFUSED_MAX = 64,
};

// What a worker lacked when it found nothing to take. Each implies the earlier ones.
enum tsi_sched_need {
    TSI_NEEDS_RESERVE, // tasks to have ready
    TSI_NEEDS_MORE,    // a task for one of its threads
    TSI_NEEDS_FIRST,   // any task at all
    TSI_NEEDS
};

// A task that is tried again after a pause.
struct tsi_sched_retry {
    uint64_t due_ns;
    uint32_t job;
    uint32_t task;
    uint32_t rank;
};

// A chunk on its way from a draining worker to another.
struct tsi_sched_copy {
    tsi_key key;
    uint32_t from; // peers
    uint32_t to;
    uint64_t due_ns; // when to give it up
    uint64_t bytes;
};

// A lost worker of which the driver is to be told.
struct tsi_sched_drop {
    uint32_t peer;
    const char *text; // a constant
};

// A submission that there was no memory for, or that came from nobody: what is left to be told.
struct tsi_sched_refused {
    uint32_t client;
    uint32_t job;
    uint64_t token;
    const struct tsi_program *program;
    int steps_left; // of JOB_ACCEPTED, JOB_ENDED, JOB_DROPPED
};

// What the last action pointed to, given back at the next call.
struct tsi_sched_told {
    bool is_worker;
    uint32_t slot;
};

enum { TSI_SCHED_LOSSES_MAX = 32 };

struct tsi_sched {
    struct tsi_sched_config config;
    uint64_t now_ns;
    bool was_called;

    struct tsi_map peers; // slot of a worker, or its complement of 64 bits for a client's index
    TSI_VEC(struct tsi_sched_worker *) workers; // by slot
    TSI_VEC(struct tsi_sched_client) clients;   // in order of joining
    TSI_VEC(struct tsi_sched_job *) jobs;       // by slot; NULL: free
    TSI_VEC(uint64_t) active;                   // a bit for each slot (sched_active.h)
    uint32_t jobs_taken;                        // no slot below this is free
    struct tsi_map job_slots;                   // by identity
    uint32_t last_job;                          // slot of one that is looked up often
    uint32_t next_job;
    uint32_t worker_count;
    uint32_t silent_count; // of suspect workers
    uint32_t threads;
    uint64_t memory_bytes; // of all workers, saturated
    uint64_t memory_max;   // of the largest
    uint32_t delay_us;     // of the one that is farthest away
    struct tsi_sched_lateness lateness;
    uint32_t patience; // of sched_overload.h
    uint64_t loss_ns;  // when the last worker was lost, if one was

    struct tsi_sched_stripes stripes;
    struct tsi_sched_heap loose;
    struct tsi_sched_heap scattered;
    uint32_t next_ticket;
    uint32_t rank_now; // the highest of those that were given to workers
    uint64_t queued;   // tasks in QUEUED
    bool steals_pay;   // no steal was found not to pay in this run of the policy
    bool splits_pay;   // the same for parts of stripes
    uint64_t
        balance_done;   // `tasks_done` when idle workers last looked again for something to steal
    uint64_t stealable; // places in heaps and owned stripes, stale ones included

    struct tsi_sched_maxima fullest; // by the places in a worker's heap
    struct tsi_sched_maxima longest; // by what is left of its longest stripe
    struct tsi_sched_maxima loaded; // by the work that it could give back, while loads are compared

    struct tsi_sched_sets sets;
    struct tsi_sched_cells cells[TSI_SCHED_CELL_SIZES];
    TSI_VEC(uint64_t) scores; // by slot; all zero between uses
    TSI_VEC(uint32_t) scored; // the slots that have a score; it has room for all

    TSI_VEC(uint64_t) hungry;              // slots that may take more, one bit each
    TSI_VEC(uint64_t) starving[TSI_NEEDS]; // slots that found nothing to take
    bool has_offer;                        // there is something new that they may take
    TSI_VEC(uint64_t) outbox;              // slots whose batches hold something
    TSI_VEC(uint64_t) freeing;             // slots whose frees are held back
    uint64_t frees_due_ns;                 // until when; UINT64_MAX: none are
    uint64_t free_pause_ns;                // for how long, per worker of the cluster
    TSI_VEC(struct tsi_sched_retry) retries;
    uint64_t retry_due_ns;
    TSI_VEC(struct tsi_sched_copy) copies;
    double slow_us_per_byte; // that fetches take more than on a fast link
    struct {
        tsi_key busy_key; // a chunk whose holders are all sending; 0: no worker waits for its turn
        uint32_t transfers; // under way, if a worker waits
    } broadcast;
    TSI_VEC(struct tsi_sched_link) links; // that are cut
    TSI_VEC(struct tsi_sched_drop) drops;
    TSI_VEC(uint64_t) release_stack; // keys of tasks that lost a claim
    uint64_t liveness_due_ns;
    uint64_t timer_due_ns; // nothing is due by the time alone before
    uint64_t refused_due_ns;
    uint64_t repeat_due_ns;
    uint64_t health_due_ns;
    bool is_shared;             // of sched_fair.h
    bool has_declined;          // some worker may have (sched_share.h)
    bool are_all_full;          // no worker had room, earlier in this run of the policy
    uint64_t balance_due_ns;    // 0: nothing is due
    uint64_t balance_looked_ns; // when loads were compared last
    uint32_t crowded_age;       // times that `crowded` was taken as it was
    bool crowded;
    uint32_t turn;  // the client whose jobs were activated last
    bool restoring; // workers still tell what they hold: nothing is activated
    bool policy_due;
    bool lineage_due;  // of some job
    bool wake_due;     // likewise
    bool is_replaying; // some job may be
    uint64_t lineage_looks;
    char dropped_text[TSI_ERROR_TEXT_MAX]; // of the last JOB_DROPPED
    bool settle_due;
    bool drain_due;
    bool emit_due; // some job or worker has something to tell

    struct tsi_sched_told told;
    struct tsi_sched_refused refused[TSI_SCHED_REFUSED_MAX];
    uint32_t refused_count;
    TSI_VEC(struct tsi_sched_ready) ready_items;
    uint32_t turned_away[TSI_SCHED_TURNED_AWAY_MAX];
    uint32_t turned_away_count;

    uint64_t duration_us; // of all tasks, averaged, in 1/16
    uint64_t tasks_done;
    uint64_t tasks_assigned;
    uint64_t stale_reports;
    uint64_t workers_lost;
    uint64_t chunks_lost;
    uint64_t attempts_lost;
    uint64_t attempts_repeated;
    struct {
        uint32_t peer;
        uint64_t chunks;
        uint64_t attempts;
    } losses[TSI_SCHED_LOSSES_MAX]; // a ring of the latest lost workers
};

static inline void
tsi_sched_bits_set(uint64_t *words, uint32_t bit)
{
    words[bit / 64] |= UINT64_C(1) << (bit % 64);
}

static inline void
tsi_sched_bits_clear(uint64_t *words, uint32_t bit)
{
    words[bit / 64] &= ~(UINT64_C(1) << (bit % 64));
}

// The first bit that is set from `from` on, TSI_SLOT_NONE if there is none.
uint32_t tsi_sched_bits_next(const uint64_t *words, size_t count, uint32_t from);

// sched_peer.c

// How many tasks may be ready for a worker that is `delay_us` away, if `near` are for one that is
// not: so many more as it could do meanwhile.
static inline uint64_t
tsi_sched_prefetch_max(uint64_t near, uint32_t delay_us)
{
    enum { STEP_US = 5000, STEPS_MAX = 64 };
    const uint32_t steps = delay_us / STEP_US;
    return near * (1 + (steps < STEPS_MAX ? steps : STEPS_MAX));
}

// Adds up what all workers have.
void tsi_sched_peer_sum(struct tsi_sched *sched);

// sched_wake.c: who may take tasks

// The worker may be able to take more than before.
void tsi_sched_wake(struct tsi_sched *sched, uint32_t slot);
// There is something that any worker may take.
void tsi_sched_wake_all(struct tsi_sched *sched);
// The worker has found nothing to take.
void tsi_sched_wake_later(struct tsi_sched *sched, const struct tsi_sched_worker *worker);
// The slot is not starving any more.
void tsi_sched_wake_forget(struct tsi_sched *sched, uint32_t slot);
// The first slot from `from` on that is hungry, or that starves with this need and may find
// something now; it is then hungry too. TSI_SLOT_NONE if there is none.
uint32_t tsi_sched_wake_next(struct tsi_sched *sched, enum tsi_sched_need need, uint32_t from);

// sched_activate.c

// Makes the claims on a task that is RELEASED, and opens it if it is a target; false if there are
// none: nobody needs it.
bool tsi_sched_activate_claim(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                              uint32_t task);
// Demands a task: it, and all that it needs, will be made. False when memory is out.
bool tsi_sched_activate_demand(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                               uint32_t rank, bool is_ranked);
// Visits a task that came back from a worker, and makes it loose if it is ready.
void tsi_sched_activate_again(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                              uint32_t rank);
// Visits tasks from the job's stack, a turn's worth and until so many are ready; false if there was
// none.
bool tsi_sched_activate_visit_some(struct tsi_sched *sched, struct tsi_sched_job *job,
                                   uint64_t queued_max);
// A kept chunk of `job` is there: those who wait for it go on.
void tsi_sched_activate_waiters(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task);
// Readies what waits for a chunk that is there now.
void tsi_sched_activate_users(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                              uint32_t task);

// sched_turn.c

// Opens as many targets and visits as many tasks as the reserve of ready tasks asks for; false if
// there was nothing to do.
bool tsi_sched_turn_run(struct tsi_sched *sched);

// sched_assign.c

// Gives ready tasks to workers; false if none was given.
bool tsi_sched_assign_run(struct tsi_sched *sched);
// Takes waiting tasks back from workers that have more than they need while others have nothing.
void tsi_sched_assign_balance(struct tsi_sched *sched);
// Asks a worker for an attempt, in case it has not started. Returns false if it was asked before,
// or memory is out.
bool tsi_sched_assign_retract(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                              uint32_t attempt);
// Leaves to others all that is queued for a worker, and asks it for all that it has not started.
void tsi_sched_assign_withdraw(struct tsi_sched *sched, struct tsi_sched_worker *worker);
// Gives a worker nothing new for a short time.
void tsi_sched_assign_pause(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint64_t ns);
// The threads of an open worker for which no task was found.
uint32_t tsi_sched_assign_idle_threads(const struct tsi_sched *sched,
                                       const struct tsi_sched_worker *worker);

// sched_hold.c: claims, and when chunks are freed

// How many claims there are on a task, counted anew.
uint64_t tsi_sched_hold_claims(struct tsi_sched_job *job, uint32_t op, uint32_t task);
// Takes one claim from `task`, and whatever follows from it.
void tsi_sched_hold_drop(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task);
// Frees a chunk that was just made and on which there is no claim.
void tsi_sched_hold_unwanted(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                             uint32_t task);
// Nobody needs `task`, which was not made, or not again: it is as if it were done.
void tsi_sched_hold_retire(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                           uint32_t task);
// Takes the claims of `task` on its inputs, or gives them back to those that are active.
void tsi_sched_hold_drop_inputs(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                                uint32_t task);
void tsi_sched_hold_restore_inputs(struct tsi_sched_job *job, uint32_t op, uint32_t task);

// sched_lost.c

// Ends an attempt: the worker's ledger is as if it had never been, and the task goes to state `to`
// unless the attempt was superseded.
void tsi_sched_lost_attempt(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                            uint32_t attempt, enum tsi_task_state to);
// A chunk that has no holder any more.
void tsi_sched_lost_chunk(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task);
// Takes a chunk from one of its holders, which is told to free it.
void tsi_sched_lost_holder(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                           struct tsi_sched_worker *holder);
// A worker says that it has chunks no more.
void tsi_sched_on_dropped(struct tsi_sched *sched, const struct tsi_sched_event *event);
// The worker is gone, with all that it had. `text` says how, for messages; NULL if it went cleanly.
void tsi_sched_lost_worker(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                           const char *text, struct tsi_suspects suspects);

// sched_blame.c

// Holds the death of a worker against the tasks that may have caused it.
void tsi_sched_blame(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                     const char *text, struct tsi_suspects suspects);

// Whether a task must not run beside what the worker has, since one of them runs apart.
bool tsi_sched_blame_separates(const struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                               struct tsi_sched_job *job, uint32_t task);

// sched_failure.c

// Has a task activated again after a pause.
void tsi_sched_failure_retry_later(struct tsi_sched *sched, struct tsi_sched_job *job,
                                   uint32_t task, uint32_t rank, uint64_t pause_ns);
// Ends an attempt whose task has failed. The task is retried, or its job is doomed.
void tsi_sched_failure_end(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                           uint32_t attempt, const struct tsi_attempt *end);

// sched_blocked.c

void tsi_sched_on_worker_blocked(struct tsi_sched *sched, const struct tsi_sched_event *event);

// Some worker is idle: blocked ones give up the tasks that wait for them. False if none did.
// If one is left alone for now, `*due_ns` is lowered to the time of the next look. Its value 0
// means never.
bool tsi_sched_blocked_relieve(struct tsi_sched *sched, uint64_t *due_ns);

// sched_on_restore.c

// The client took a target in an earlier life of the scheduler.
void tsi_sched_job_note_taken(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task);

// sched_on_job.c

// Adds the record of a job to the books, and what it keeps of others; false when memory is out.
bool tsi_sched_job_add(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t client,
                       uint32_t number);
// Writes down that a program goes back at once.
void tsi_sched_job_turn_down(struct tsi_sched *sched, uint32_t client, uint32_t job, uint64_t token,
                             const struct tsi_program *program);

// sched_on_*.c

void tsi_sched_on_worker_joined(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_worker_draining(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_worker_limited(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_worker_left(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_client_joined(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_client_left(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_client_silent(struct tsi_sched *sched, const struct tsi_sched_event *event);
// The jobs of a client that left are not waited for any more.
void tsi_sched_on_lease_over(struct tsi_sched *sched, uint32_t peer);
void tsi_sched_on_job_submitted(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_job_cancelled(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_job_amended(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_job_released(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_targets_taken(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_tasks_done(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_attempt_ended(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_copied(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_job_restored(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_restored(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_job_claimed(struct tsi_sched *sched, const struct tsi_sched_event *event);
void tsi_sched_on_worker_holds(struct tsi_sched *sched, const struct tsi_sched_event *event);
// What is due by the time alone.
void tsi_sched_on_timer(struct tsi_sched *sched);
uint64_t tsi_sched_timer_deadline(const struct tsi_sched *sched);
// Sets the time. Time that the core slept through is not counted as silence of workers.
void tsi_sched_timer_advance(struct tsi_sched *sched, uint64_t now_ns);
// Whether there is progress to tell of a job, and when that may be.
bool tsi_sched_timer_has_progress(const struct tsi_sched *sched, const struct tsi_sched_job *job);
uint64_t tsi_sched_timer_progress_ns(const struct tsi_sched_job *job);

// sched_drain.c

// Goes on with the workers that want to leave.
void tsi_sched_drain_run(struct tsi_sched *sched);
// Has a worker take a copy of a chunk of another, which then has it no more; false if that cannot
// be now.
bool tsi_sched_drain_copy(struct tsi_sched *sched, const struct tsi_sched_worker *from,
                          const struct tsi_sched_chunk *chunk, struct tsi_sched_worker *to);
// A worker has a copy of a chunk. It becomes a holder, or is told to free the copy.
void tsi_sched_drain_copied(struct tsi_sched *sched, struct tsi_sched_worker *worker, tsi_key key);
// Gives up copies that take too long.
void tsi_sched_drain_timeout(struct tsi_sched *sched);
// Forgets the copies to and from a worker that is gone.
void tsi_sched_drain_forget(struct tsi_sched *sched, uint32_t peer);

// Forgets the copies of a job's chunks.
void tsi_sched_drain_forget_job(struct tsi_sched *sched, uint32_t job);
// Whether a report is about a copy that failed; it is tried again later.
bool tsi_sched_drain_failed(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                            const struct tsi_attempt *end);

// sched_result.c

// A detached job has ended, or its client has left: if nobody has its result, its time begins.
void tsi_sched_result_wait(struct tsi_sched *sched, struct tsi_sched_job *job);
// Gives up the results whose time is over, and tells when the next one's is; UINT64_MAX: never.
void tsi_sched_result_timer(struct tsi_sched *sched);
uint64_t tsi_sched_result_deadline(const struct tsi_sched *sched);

// sched_peak.c

// Notes what a worker has and was promised, after either rose.
void tsi_sched_peak_note(struct tsi_sched_worker *worker);
// From now on a worker may have more than the books know.
void tsi_sched_peak_doubt(struct tsi_sched_worker *worker);
// The peaks of the jobs that a worker knows start to be counted apart from those of later jobs.
void tsi_sched_peak_fold(struct tsi_sched_worker *worker);
// Notes what a worker says that it took since it knows a job.
void tsi_sched_peak_measured(struct tsi_sched_worker *worker, struct tsi_sched_job *job,
                             uint64_t bytes);
// Frees what is noted of each worker.
void tsi_sched_peak_forget(struct tsi_sched_job *job);
// Adds up for `job`, or for all jobs that `worker` knows, what workers were given at most.
void tsi_sched_peak_of_job(struct tsi_sched *sched, struct tsi_sched_job *job);
void tsi_sched_peak_of_worker(struct tsi_sched *sched, const struct tsi_sched_worker *worker);

// sched_emit.c

// The next thing to tell; false if there is nothing.
bool tsi_sched_emit(struct tsi_sched *sched, struct tsi_sched_action *action);
// Has a worker told of the chunks that it is to free, now or after a pause.
void tsi_sched_emit_frees(struct tsi_sched *sched, uint32_t slot);
// Ends that pause for all workers.
void tsi_sched_emit_flush(struct tsi_sched *sched);
// Gives back what the last action pointed to.
void tsi_sched_emit_done(struct tsi_sched *sched);

// sched_fit.c

// Whether the largest task of the job fits the largest worker; dooms the job if it does not.
bool tsi_sched_fit_check(struct tsi_sched *sched, struct tsi_sched_job *job);

#endif
