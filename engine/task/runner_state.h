// SPDX-License-Identifier: Apache-2.0
//
// What the files of a runner share: runner.c takes tasks and runs them, runner_watch.c ends those
// that go on for too long, runner_substitute.c adds a thread while a task waits for another, and
// runner_request.c serves the needs of pickled calls.

#ifndef TSI_TASK_RUNNER_STATE_H
#define TSI_TASK_RUNNER_STATE_H

#include <stdatomic.h>
#include <string.h>
#include <sys/queue.h>

#include "engine/base/clock.h"
#include "engine/base/vec.h"
#include "engine/task/channel.h"
#include "engine/task/request.h"
#include "engine/task/runner.h"

#define TSI_RUNNER_GRACE_NS (1 * TSI_SECOND)

struct tsi_runner;

struct tsi_runner_job {
    tess_request request; // it starts like a struct tsi_request
    const struct tsi_request_calls *calls;
    STAILQ_ENTRY(tsi_runner_job) of_runner;
    struct tsi_runner *runner;
    const tess_offer *offer;
    uint64_t start_ns;
    uint64_t given_ns;              // when it gave a result with arrays; 0: it has not
    uint64_t exit_ns;               // when the process ends if the function has not returned
    _Atomic uint64_t terminated_ns; // when it was told to stop at once; 0: it was not
    TSI_VEC(uint64_t) objects;      // tokens of which the queue has yet to hear
    tess_call_options options;
    uint32_t lane; // in which the queue gives it turns
    atomic_bool is_cancelled;
    bool is_waiting; // its function has not yet said that it begins
    bool has_ended;
    bool is_returned; // that is how it has ended
    bool is_overdue;  // it had to end, but that would have ended the leader's task
    size_t count;
    unsigned char arguments[];
};

struct tsi_runner {
    struct tsi_channel channel;
    const tess_offer *offers;
    size_t offer_count;
    const tess_serve_options *options;
    STAILQ_HEAD(, tsi_runner_job) waiting;
    struct tsi_runner_job *current;
    bool is_busy; // as the scheduler was told
    bool is_stopping;
    bool is_sentinel;   // it stops when it is given a task
    bool has_lost_note; // for want of memory: the scheduler has to forget this connection
    int returns;        // tasks in a row that went back because they could not begin
    uint64_t stop_look_ns;
    atomic_bool has_substitute;
    int substitute_fd;       // a byte written to it stops the substitute
    int overdue_before;      // tsi_runner_overdue() when the substitute was started
    atomic_int *substitutes; // threads that run on behalf of the same tess_serve()
};

// Runs tasks until it is told to stop. Fails with TESS_ENOMEM.
tess_status tsi_runner_serve(struct tsi_runner *runner);

// These need the lock of the channel.
void tsi_runner_tell(struct tsi_runner *runner, struct tsi_note note);
void tsi_runner_return_job(struct tsi_runner_job *job, uint64_t pause_ns);
void tsi_runner_set_busy(struct tsi_runner *runner, bool is_busy);
void tsi_runner_return_waiting(struct tsi_runner *runner);
void tsi_runner_end_badly(struct tsi_runner_job *job, tess_status status, const char *text,
                          uint32_t pause_ms);

static inline bool
tsi_runner_is_pickled(const tess_offer *offer)
{
    return strncmp(offer->name, TSI_RUNNER_PICKLED, strlen(TSI_RUNNER_PICKLED)) == 0;
}

// runner_request.c

extern const struct tsi_request_calls tsi_runner_request_calls;

// With the lock: whether a RUN gives the current task back, after the runner has returned it.
bool tsi_runner_take_again(struct tsi_runner *runner, const struct tsi_note *run);

// Whether a value has tokens of persisted arrays. Those of objects are negative.
bool tsi_runner_has_arrays(const tess_value *value);

// With the lock: tell the queue of the objects that a task has made or dropped, and of the process.
void tsi_runner_tell_objects(struct tsi_runner_job *job);
void tsi_runner_tell_process(struct tsi_runner *runner, bool is_first);

// runner_watch.c

// The turn of the channel's thread.
uint64_t tsi_runner_turn(void *context, uint64_t now);
// Has the process end at `exit_ns` or before, unless the function returns. It needs the lock.
void tsi_runner_doom(struct tsi_runner_job *job, uint64_t exit_ns);
// From now on the process obeys TSI_RUNNER_MEMORY_SIGNAL.
void tsi_runner_watch_memory(void);
// The thread that a worker stops is the leader of its process, until it resigns. Others stand in
// for its waiting task.
void tsi_runner_lead(const struct tsi_runner *runner);
void tsi_runner_resign(const struct tsi_runner *runner);
bool tsi_runner_is_leader(const struct tsi_runner *runner);
// How many tasks of the others have become overdue. If any, the leader takes no further task.
int tsi_runner_overdue(void);

// runner_substitute.c

// The thread that runs a function calls these before and after it.
void tsi_runner_enter_task(struct tsi_runner *runner);
void tsi_runner_leave_task(struct tsi_runner *runner);
// Returns when all substitutes have ended.
void tsi_runner_await_substitutes(const struct tsi_runner *runner);

#endif
