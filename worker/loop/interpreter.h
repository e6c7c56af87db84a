// SPDX-License-Identifier: Apache-2.0
//
// What a worker asks of the interpreter that it runs in, if that also runs calls on threads
// (python/core/py_calls.c). None of these functions waits for the interpreter's lock.

#ifndef TSI_WORKER_LOOP_INTERPRETER_H
#define TSI_WORKER_LOOP_INTERPRETER_H

#include <stdatomic.h>
#include <stdint.h>

#include "engine/base/clock.h"

// How long what was cancelled may keep all else from running before the worker is restarted.
#define TSI_INTERPRETER_PATIENCE_NS (60 * TSI_SECOND)

// When a worker stops in order, the running tasks of failed computes get this long to finish, which
// is how long Dask's nanny waits. A task that is interrupted gets the second period to clean up.
#define TSI_INTERPRETER_FINISH_NS (4 * TSI_SECOND)
#define TSI_INTERPRETER_CLEANUP_NS (2500 * TSI_MILLISECOND)

struct tsi_interpreter_calls {
    int running;
    int terminated;         // of those
    uint64_t terminated_ns; // when the first of these was told to stop
    uint64_t cleaned_ns;    // when all of these will have had their time to clean up
    bool has_all_turns;     // no function on chunks can start
    bool is_stuck;          // no call can start either, since terminated calls do not stop
};

struct tsi_interpreter {
    // Calls and functions on chunks take turns, so that no more of them run than the worker has
    // threads. The wait for a turn also ends when `*gives_up` is set. Either way, the turn is
    // ended. The function is not interrupted if `*may_finish` is set.
    void (*begin_turn)(const atomic_bool *gives_up, const atomic_bool *may_finish);
    void (*end_turn)(void);

    struct tsi_interpreter_calls (*look)(void);

    // Fails the call with TESS_EMEMLIMIT, if exactly one runs.
    void (*condemn)(const char *text);

    // No further calls start. The tasks of failed computes are interrupted after `finish_ns`. Only
    // the first dismissal counts.
    void (*dismiss)(uint64_t finish_ns);

    // It sets `*has_called` before the first call starts.
    void (*mark)(bool *has_called);
};

#endif
