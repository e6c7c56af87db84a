// SPDX-License-Identifier: Apache-2.0
//
// What tess_serve() asks of offers, for who wants to know before and why, and what it logs.

#ifndef TSI_TASK_RUNNER_H
#define TSI_TASK_RUNNER_H

#include <signal.h>

#include "engine/base/error.h"
#include "tessera/call.h"
#include "tessera/serve.h"

// Fails with TESS_EINVAL.
tess_status tsi_runner_check(const tess_offer *offers, size_t count, struct tsi_error *error);

// The function that runs pickled calls, as in python/tessera/_distributed/calls/pickled.py. With
// "@" and a worker's name it is that worker's alone, and with "#" and a number after that one
// runner's.
#define TSI_RUNNER_PICKLED "tessera.pickled"

// Offers functions without running any. Returns when it is told to stop, or after it has given back
// the first task that came.
void tsi_runner_await(const tess_offer *offers, size_t count, const tess_serve_options *options);

// Whether the calling thread runs a task, and whether another thread takes tasks in its place.
bool tsi_runner_is_in_task(void);
bool tsi_runner_has_substitute(void);

// The lane of the task that the calling thread runs; 0 if it runs none.
uint32_t tsi_runner_lane(void);

// Starts that other thread, if the calling thread runs a task and has none.
void tsi_runner_substitute(void);

// A worker sends this signal by sigqueue(), with the MiB that the runner holds, if that is too
// much. The runner fails its task with TESS_EMEMLIMIT, kills its descendants and exits with 124.
#define TSI_RUNNER_MEMORY_SIGNAL (SIGRTMIN + 5)

// The exit status of a runner that has ended itself in order to stop its task.
enum { TSI_RUNNER_EXIT_ENDED = 124 };

// The descriptor of a worker's runner that becomes readable when it has to stop.
enum { TSI_RUNNER_STOP_FD = 3 };

// A runner gets this signal when its worker dies, and kills its process group.
#define TSI_RUNNER_ORPHAN_SIGNAL (SIGRTMIN + 6)

// The variable by which a worker tells its runners that it logs JSON.
#define TSI_RUNNER_LOG_JSON "TESSERA_RUNNER_LOG_JSON"

// The variable that a runner sets if its functions log their own exceptions.
#define TSI_RUNNER_LOGS_ITSELF "TESSERA_RUNNER_LOGS_ITSELF"

// The variable that is "1" in a worker with --allow-pickle and in its runners.
#define TSI_RUNNER_ALLOW_PICKLE "TESSERA_ALLOW_PICKLE"

// The variable that gives a runner the resources of its worker: a hexadecimal number that only the
// runners of that worker have, a space, and the amounts.
#define TSI_RUNNER_RESOURCES "TESSERA_RUNNER_RESOURCES"

// The variables that give a runner the name of its worker, and its share of that worker's memory
// limit in bytes.
#define TSI_RUNNER_WORKER "TESSERA_RUNNER_WORKER"
#define TSI_RUNNER_MEMORY "TESSERA_RUNNER_MEMORY"

// The scheduler of a worker that allows pickle, in that worker's own process.
#define TSI_RUNNER_SCHEDULER "TESSERA_RUNNER_SCHEDULER"

// A worker that runs pickled calls on its own threads has a runner's name, resources and memory
// too. This variable gives the numbers of its threads and of its Python runners, as "4/0".
#define TSI_RUNNER_THREADS "TESSERA_RUNNER_THREADS"

// Makes this process log in the format of its worker.
void tsi_runner_log_setup(void);

// Logs a failed try, unless it was cancelled: one line for each line of `text`. What follows a
// form feed is for the caller alone, so a text that begins with one is not logged.
void tsi_runner_log_failure(const char *name, const tess_request *request,
                            const tess_call_options *options, tess_status status, const char *text);

#endif
