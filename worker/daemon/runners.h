// SPDX-License-Identifier: Apache-2.0
//
// The runners of a worker: child processes that run the tasks of its modules, one at a time each. A
// task that crashes or does not stop costs its runner, and none of the worker's chunks.

#ifndef TSI_WORKER_RUNNERS_H
#define TSI_WORKER_RUNNERS_H

#include "engine/base/error.h"
#include "worker/daemon/options.h"

struct tsi_runners;

// Starts them, and each again when it dies. `*runners` is NULL if the worker can have no tasks.
tess_status tsi_runners_open(char **argv, const struct tsi_worker_options *options,
                             struct tsi_runners **runners, struct tsi_error *error);

// How many runners of Python a worker has.
int tsi_runners_of_python(const struct tsi_worker_options *options);

// Accepts NULL.
struct tsi_worker_runners tsi_runners_for_loop(struct tsi_runners *runners);

// Lets them finish the tasks at hand, until a signal comes or the time `kill_ns`. Accepts NULL.
void tsi_runners_close(struct tsi_runners *runners, uint64_t kill_ns);

// runner_process.c

// A runner is this program with the worker's command line, and one of these as its first word.
#define TSI_RUNNER_C "tessera-runner"
#define TSI_RUNNER_PYTHON "tessera-runner-python"

// A runner inherits the worker's first working directory as this descriptor, and changes to it.
// posix_spawn() can do that only since glibc 2.29.
enum { TSI_RUNNER_DIRECTORY_FD = 4 };

// The variable that gives a Python runner its number and their count, as "0/4". With the value
// TSI_RUNNER_SENTINEL it only waits for the first pickled call, and then exits with 0.
#define TSI_RUNNER_PLACE "TESSERA_RUNNER"
#define TSI_RUNNER_SENTINEL "sentinel"

// How many tasks the modules in C have; fails if they cannot be offered.
tess_status tsi_runner_process_count(const struct tsi_worker_options *options, size_t *count,
                                     struct tsi_error *error);

// What a runner does; the exit code.
int tsi_runner_process_run(const struct tsi_worker_options *options, bool is_python);

#endif
