// SPDX-License-Identifier: Apache-2.0
//
// The embedded runtime's parts: local.c opens and closes it and takes the session's calls,
// local_pump.c carries actions of one core to the other, local_thread.c is what its threads do.

#ifndef TSI_RUNTIME_LOCAL_H
#define TSI_RUNTIME_LOCAL_H

#include <pthread.h>

#include "engine/base/buf.h"
#include "engine/base/map.h"
#include "engine/base/team.h"
#include "engine/base/vec.h"
#include "engine/exec/threads/waiters.h"
#include "engine/program/readers.h"
#include "engine/program/tally.h"
#include "engine/runtime/backend.h"
#include "engine/storage/spill/spill.h"
#include "scheduler/core/sched.h"
#include "worker/core/worker.h"

// One submitted program. It lives until both cores have given the program back.
struct tsi_local_job {
    uint64_t token;
    uint64_t limit_bytes;       // that was given to tsi_pages_hold()
    uint32_t number;            // once accepted
    struct tess_future *future; // NULL once it has ended
    struct tsi_plan plan;       // taken over from the future, which may go first
    struct tsi_readers readers; // zeroed until local_place.c needs them
    bool used_by_sched;
    bool used_by_worker;
    // Threads that copy its results or read the caller's memory just now, and its chunks there.
    atomic_int pins;
    bool ends;           // when there are none, with this
    bool waits_for_pins; // to be settled then
    struct tsi_error ending;
    // For tsi_local_unlock(). One reference is the runtime's, and one is for `ended_future`.
    atomic_int refs;
    struct tess_future *ended_future;
    struct tsi_local_job *next_ended;
    struct tsi_local_job *next_dropped;
};

// A target chunk to copy into the caller's memory.
struct tsi_local_delivery {
    struct tsi_local_job *job; // may be gone: `number` tells
    uint32_t number;
    uint32_t task;
    struct tsi_buf *chunk; // a reference of its own
    size_t bytes;          // to copy; 0 if the chunk was computed in its place
};

// A thread takes deliveries until it has this much to copy.
#define TSI_LOCAL_DELIVERY_BYTES 65536

// Finished runs that the cores have not seen yet.
struct tsi_local_inbox {
    pthread_mutex_t lock;
    bool has_driver;   // a thread will report all runs that are added
    uint64_t spent_ns; // on the runs
    size_t count;
    uint32_t runs[TSI_ATTEMPT_SLOTS];
};

struct tsi_local {
    struct tsi_backend backend;
    int thread_count;
    pthread_t threads[TSI_THREADS_MAX];

    struct tsi_attempts attempts; // started under the lock, executed without it
    struct tsi_waiters *waiters;  // the extra threads
    struct tsi_team *team;
    struct tsi_local_inbox inbox;
    atomic_bool closing;
    atomic_bool is_helped;           // by the session's thread
    atomic_int shown_deliveries;     // threads that could deliver chunks
    _Atomic(uint64_t) shown_each_ns; // `each_ns`, or UINT64_MAX while there are long runs

    pthread_mutex_t lock;  // of all that follows; tsi_local_unlock() releases it
    int long_runs;         // tasks started and not told of that are expected to take long
    uint64_t each_ns;      // how long one of the others takes, rather too much than too little
    uint64_t now_ns;       // when the clock was read last
    uint64_t memory_bytes; // that chunks may take
    uint64_t aside_bytes;  // of them, what outputs take that are put aside (outputs.c)
    uint64_t beside_steps; // likewise, what blocks take beside chunks: tsi_local_fit()
    bool joined;           // the scheduler's core knows the worker
    uint64_t spill_bytes;  // that they may take on disk besides
    bool has_chosen_disk;  // the spill directory is not the system's temporary one
    bool worker_failed;    // the worker's core had no memory for an event
    struct tsi_sched *sched;
    struct tsi_worker *worker;
    struct tsi_spill *spill; // NULL: off
    uint64_t next_token;
    struct tsi_map jobs_by_token;                  // → struct tsi_local_job *
    struct tsi_map jobs_by_number;                 // likewise
    struct tsi_local_job *last_job;                // the one that was looked up last, or NULL
    TSI_VEC(struct tsi_local_delivery) deliveries; // to take from the back
    size_t delivery_bytes;                         // of all of them
    struct tsi_local_job *ended_jobs;              // whose futures are to be ended
    struct tsi_local_job *dropped_jobs;            // that are to be freed
    TSI_VEC(tsi_key) awaited;                      // targets that are being read back
    bool some_wait_for_pins;                       // jobs, to be settled when they have none
    struct tsi_stall stalls[2];                    // that each core showed last
    uint64_t stalls_ns;                            // and when
};

// Tells the worker's core what chunks may take once their blocks, headers and whole pages, take
// another part of the memory than they did. A part is one of so many. The lock is held.
#define TSI_LOCAL_BESIDE_STEPS 128
void tsi_local_fit(struct tsi_local *local);

// local_pump.c: moves actions between the cores until both have none. The lock is held.
void tsi_local_move(struct tsi_local *local);
void tsi_local_sched_event(struct tsi_local *local, struct tsi_sched_event *event);
struct tsi_local_job *tsi_local_job(struct tsi_local *local, uint32_t number);

// What the caller of tsi_local_unlock() does next.
enum tsi_local_next {
    TSI_LOCAL_LEAVES,  // it is not one of the threads that execute tasks
    TSI_LOCAL_WORKS,   // it looks for work, so a chain of tasks stays on it and in its cache
    TSI_LOCAL_IS_BUSY, // it already has more to do
};

// local_unlock.c: releases the lock, and does the work that was put off while it was held.
void tsi_local_unlock(struct tsi_local *local, enum tsi_local_next next);
// Moves actions and unlocks, for a caller that leaves.
void tsi_local_pump_and_unlock(struct tsi_local *local);
// How many threads would finish the tasks in the ring soonest; INT_MAX unless these are all short.
int tsi_local_threads_useful(const struct tsi_local *local);
tsi_team_demand tsi_local_demand;
// The last reference frees the job, and what its tasks may have left of a file.
void tsi_local_unref_job(struct tsi_local_job *job);

// Ends the job with this; the first end counts. tsi_local_fail_job() also tells the scheduler's
// core, and ends it for want of memory.
void tsi_local_end_job(struct tsi_local *local, struct tsi_local_job *job, tess_status status,
                       const char *text);
void tsi_local_fail_job(struct tsi_local *local, struct tsi_local_job *job, const char *text);

// A target chunk becomes work for the threads, now or when it was read back; false when memory is
// out.
bool tsi_local_deliver(struct tsi_local *local, struct tsi_local_job *job, uint32_t task);

// local_place.c: gives the task of a slot the place in the caller's memory where its chunk goes, if
// it can be made there. What could not be settled for such chunks. And a chunk as one span, with
// one reference: itself, or a copy of what lies in parts of the caller's rows; NULL when memory is
// out.
void tsi_local_place(struct tsi_local_job *job, struct tsi_attempt_slot *slot,
                     struct tsi_buf *only_input);
void tsi_local_settle_unpinned(struct tsi_local *local);
struct tsi_buf *tsi_local_span_of(struct tsi_buf *chunk);

// Lets the task of a Python function take those of its inputs that nothing else needs, and allocate
// its output. `keys` are those of the inputs.
void tsi_local_hand_over(struct tsi_local_job *job, struct tsi_attempt_slot *slot,
                         const tsi_key *keys);

// local_direct.c: runs a small job on the session's thread and ends its future. Returns false if
// the job needs the cores. The lock is not held.
bool tsi_local_run_directly(struct tsi_local *local, struct tess_future *future);

// local_tally.c: counts finished tasks, and after a round of the pump what threads waited for.
void tsi_local_tally_done(struct tsi_local *local, const struct tsi_completion *items,
                          size_t count);
void tsi_local_tally_stalls(struct tsi_local *local);

// local_spill.c: carries chunks to the disk and back.
bool tsi_local_spill_open(struct tsi_local *local, const struct tess_session_options *options);
void tsi_local_spill_close(struct tsi_local *local);                     // the lock is not held
struct tsi_scratch_space tsi_local_scratch(struct tsi_backend *backend); // takes the lock
void tsi_local_spill(struct tsi_local *local, const struct tsi_worker_action *action);

// local_recover.c: feeds the worker's core. What it has no memory for is lost; then the worker has
// to be renewed.
void tsi_local_worker_event(struct tsi_local *local, struct tsi_worker_event *event);

// Fails all jobs, and lets the worker join the scheduler again with nothing in its hands.
void tsi_local_renew_worker(struct tsi_local *local);

// Lets the worker join if it has not; there may be no memory for that.
void tsi_local_join_worker(struct tsi_local *local);

// Ends the job's future, and frees the job once nobody has its program; both only when nothing pins
// the job, so that nothing touches the caller's memory after the end.
void tsi_local_settle_job(struct tsi_local *local, struct tsi_local_job *job);

// The numbers by which the cores know the one worker and the one client.
#define TSI_LOCAL_WORKER UINT32_C(1)
#define TSI_LOCAL_CLIENT UINT32_C(2)
#define TSI_LOCAL_WORKER_NAME "embedded"

// local_thread.c: what each thread runs; `argument` is the struct tsi_local.
void *tsi_local_thread(void *argument);
// Takes the end of a run from an extra thread. The lock is not held.
tsi_waiters_report tsi_local_report_waiting;
// Does what `future` needs on the session's thread, which is about to wait for it, as long as that
// is little and no task is running. The lock is held, and is released.
void tsi_local_help_and_unlock(struct tsi_local *local, const struct tess_future *future);

#endif
