// SPDX-License-Identifier: Apache-2.0
//
// Functions that are called by name, through the task queue of a cluster: how they are written and
// offered. call.h calls them; docs/tasks.md is the guide.
//
// A task may run twice: when its worker or the scheduler dies before the result is written down.

#ifndef TESSERA_SERVE_H
#define TESSERA_SERVE_H

#include <stdbool.h>

#include "tessera/status.h"
#include "tessera/value.h"

TESS_BEGIN

// One task as its function sees it. Later releases append fields.
typedef struct tess_request {
    const tess_value *arguments; // are what the caller gave: look at their kinds
    size_t argument_count;
    uint64_t id;       // the same whenever this task runs: the key to make its effects once
    uint32_t retries;  // that came before
    uint32_t pause_ms; // may be set before failing: until the retry, instead of the backoff
    void *user;        // as the offer has it
    // Both end the task; only the first counts. give() fails the task, and returns why, if the
    // result cannot travel. fail() returns `status`; the message is made as by printf().
    tess_status (*give)(struct tess_request *request, tess_value result);
    tess_status (*fail)(struct tess_request *request, tess_status status, const char *format, ...);
    // Whether it was cancelled or its time is over; a long function returns then.
    bool (*is_cancelled)(const struct tess_request *request);
} tess_request;

// A function and its name. If it neither gives nor fails, the task ends as it returns, without a
// result. One that fails with TESS_EIO or TESS_ETIMEOUT is retried as its caller has asked.
typedef struct tess_offer {
    const char *name; // of 1 to 255 bytes
    tess_status (*run)(tess_request *request);
    void *user;
    double rate; // tasks that may start in a second, in the whole cluster; 0: any number
} tess_offer;

typedef struct tess_serve_options {
    const char *scheduler; // as for tess_session_open(); NULL: TESSERA_SCHEDULER or the default
    const char *name;      // of the worker at which `tessera status` shows the tasks; may be NULL
    int stop_fd;           // serving ends when this can be read, or its writer is gone; −1: never
    // The process ends with status 124, and the programs that it started are killed, if a function
    // goes on for a second beyond its time limit or after tess_ticket_terminate().
    bool may_exit;
} tess_serve_options;

// Runs tasks on the calling thread, one at a time, for each scheduler that comes, until it is told
// to stop and the task at hand has ended. This is what the runners of `tessera-worker` do. Fails
// with TESS_EINVAL for offers that cannot be, with TESS_ENOMEM.
//
// If a task waits for another one that finds no runner, further tasks run on a new thread until the
// waiting task has ended.
TESS_API tess_status tess_serve(const tess_offer *offers, size_t count,
                                const tess_serve_options *options);

TESS_END

// Makes a shared library a module of tasks, for `tessera-worker --module`. It may have a
// TESS_MODULE() too, and need not be linked with Tessera:
//
//     TESS_TASKS({.name = "add", .run = add}, {.name = "mail", .run = mail, .rate = 10})
#define TESS_TASKS(...)                                                                            \
    TESS_BEGIN                                                                                     \
    extern __attribute__((visibility("default"))) const tess_offer tessera_tasks[];                \
    const tess_offer tessera_tasks[] = {__VA_ARGS__, {NULL, NULL, NULL, 0}};                       \
    TESS_END

#endif
