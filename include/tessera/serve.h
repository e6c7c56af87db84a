// SPDX-License-Identifier: Apache-2.0
//
// Writing and serving functions for the task queue of a cluster.
//
// Clients call these functions by name (see call.h). A task may run twice if its worker or the
// scheduler dies before the result is recorded. See docs/guide/tasks.md for a guide.

#ifndef TESSERA_SERVE_H
#define TESSERA_SERVE_H

#include <stdbool.h>

#include "tessera/status.h"
#include "tessera/value.h"

TESS_BEGIN

// The size above which a result counts towards `is_queue_crowded`.
#define TESS_CROWDED_RESULT_BYTES 16384

// The task that is passed to a function. Later releases may append fields.
typedef struct tess_request {
    const tess_value *arguments; // as passed by the caller; check their kinds before use
    size_t argument_count;
    uint64_t id;       // the same on every run of the task; usable as an idempotency key
    uint32_t retries;  // number of retries so far
    uint32_t pause_ms; // set before failing to override the backoff of the next retry
    void *user;        // the `user` pointer of the tess_offer
    // Ends the task with `result`. If the result cannot be serialized, fails the task and returns
    // the error. Only the first call of `give` or `fail` has an effect.
    tess_status (*give)(struct tess_request *request, tess_value result);
    // Fails the task with a message formatted as by printf(), and returns `status`.
    tess_status (*fail)(struct tess_request *request, tess_status status, const char *format, ...);
    // Returns true if the task was cancelled or has exceeded its time limit. A long-running
    // function should then return.
    bool (*is_cancelled)(const struct tess_request *request);
    // Whether the scheduler holds many results of more than TESS_CROWDED_RESULT_BYTES. If so,
    // return such a result as a persisted array where possible; see tess_value_move().
    bool is_queue_crowded;
} tess_request;

// A named function that a worker offers. If `run` calls neither `give` nor `fail`, the task ends
// with the returned status and no result. A task that fails with TESS_EIO or TESS_ETIMEOUT is
// retried according to the caller's options.
typedef struct tess_offer {
    const char *name; // 1 to 255 bytes
    tess_status (*run)(tess_request *request);
    void *user;
    double rate; // maximum task starts per second across the cluster; 0: no limit
} tess_offer;

// Options for tess_serve().
typedef struct tess_serve_options {
    const char *scheduler; // as for tess_session_open(); NULL: TESSERA_SCHEDULER or the default
    const char *name;      // worker under which `tessera status` lists the tasks; may be NULL
    int stop_fd;           // stop when this is readable or its writer has closed it; −1: never
    // If true, the process exits with status 124 and kills any programs that it started when a
    // function runs a second beyond its time limit, or keeps running after tess_ticket_terminate().
    bool may_exit;
} tess_serve_options;

// Runs tasks one at a time on the calling thread, as the runners of `tessera-worker` do, and
// reconnects if the scheduler is replaced. Returns after it is told to stop and the current task
// has ended. Fails with TESS_EINVAL for invalid offers, or with TESS_ENOMEM.
//
// If a task waits for another task that has no free runner, further tasks run on a new thread until
// the waiting task has ended.
TESS_API tess_status tess_serve(const tess_offer *offers, size_t count,
                                const tess_serve_options *options);

TESS_END

// Exports the given tasks from a shared library, for `tessera-worker --module`. The library may
// also contain a TESS_MODULE(), and does not need to link against Tessera:
//
//     TESS_TASKS({.name = "add", .run = add}, {.name = "mail", .run = mail, .rate = 10})
#define TESS_TASKS(...)                                                                            \
    TESS_BEGIN                                                                                     \
    extern __attribute__((visibility("default"))) const tess_offer tessera_tasks[];                \
    const tess_offer tessera_tasks[] = {__VA_ARGS__, {NULL, NULL, NULL, 0}};                       \
    TESS_END

#endif
