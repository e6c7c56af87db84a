// SPDX-License-Identifier: Apache-2.0
//
// Watches over the tasks that run: those that take long, functions that go on after their job has
// ended (warden.c), and the memory that functions and runners allocate (warden_memory.c).

#ifndef TSI_WORKER_LOOP_WARDEN_H
#define TSI_WORKER_LOOP_WARDEN_H

#include "worker/core/worker.h"
#include "worker/loop/marks.h"

struct tsi_worker_loop;

// "Outside" is memory of functions and runners, as opposed to that of chunks and of the reserve.
struct tsi_warden_memory {
    bool is_held;             // to the limit
    bool has_functions;       // one has been started, so there is something to measure
    bool has_told;            // that the worker is over its limit and can do nothing about it
    int looks_over;           // in a row
    uint64_t spills_done;     // at the last look
    uint64_t seen_ns;         // identifies the measurement of the last look
    uint64_t base_bytes;      // of the process at its start
    uint64_t outside_bytes;   // in the process, at the last look
    uint64_t yields_until_ns; // chunks get all their room, since a task did not fit
    uint32_t job;             // whose function was started last
    uint64_t before_bytes;    // the least `outside_bytes` since just before that job
    bool is_recent;           // one was started since the last look
    uint32_t guilty_job;      // its functions fail with `verdict`
    char verdict[256];
};

// All zero at first.
struct tsi_warden {
    struct tsi_marks *marks;
    uint64_t next_look_ns;
    uint64_t full_since_ns; // all threads have had tasks, and none has ended; 0: not so
    bool is_blocked;        // as the scheduler was told
    bool has_told;          // of a function that cannot be stopped
    bool is_abandoning;     // the worker ends without waiting for its threads
    uint64_t cancelled_ns[TSI_ATTEMPT_SLOTS]; // when a function was found to outlive its job
    struct tsi_warden_memory memory;
};

// False when memory is out.
bool tsi_warden_init(struct tsi_worker_loop *loop);
void tsi_warden_fini(struct tsi_worker_loop *loop);

// The slot of a run calls a function of a user, and is about to be given to the threads. Returns
// NULL, or why it fails with TESS_EMEMLIMIT instead.
const char *tsi_warden_admit(struct tsi_worker_loop *loop, const struct tsi_worker_action *action);

// Runs have ended, and the core is about to hear of them.
void tsi_warden_note_ends(struct tsi_worker_loop *loop);

// To be called in every turn.
void tsi_warden_look(struct tsi_worker_loop *loop, uint64_t now_ns);

// When the next turn is due at the latest.
uint64_t tsi_warden_deadline(const struct tsi_worker_loop *loop);

// Ends the worker so that its nanny starts it again; false if there is no nanny that would. With
// `blames`, the scheduler holds that against the functions that run.
bool tsi_warden_restart(struct tsi_worker_loop *loop, const char *reason, bool blames);

// The worker is about to end. If it does so in order, the last seconds of its tasks begin.
void tsi_warden_dismiss(const struct tsi_worker_loop *loop);

// The worker ends, and has cancelled all runs. Waits a while for functions; false if some go on.
bool tsi_warden_outwait(struct tsi_worker_loop *loop);

// A task of the job has failed. As in Dask, a worker that runs calls lets its other functions
// finish.
void tsi_warden_spare(struct tsi_worker_loop *loop, uint32_t job);

// The calls on threads of the worker's interpreter; all zero if it runs none there.
struct tsi_interpreter_calls tsi_warden_calls(const struct tsi_worker_loop *loop);

// warden_memory.c

void tsi_warden_memory_init(struct tsi_worker_loop *loop);
void tsi_warden_memory_look(struct tsi_worker_loop *loop, uint64_t now_ns);

// The core has refused a task for want of room.
void tsi_warden_memory_yield(struct tsi_worker_loop *loop);

static inline bool
tsi_warden_is_inside(const struct tsi_warden *warden, uint32_t run)
{
    return warden->marks->runs[run].state != TSI_ATTEMPT_OUTSIDE;
}

#endif
