// SPDX-License-Identifier: Apache-2.0
//
// The environment of the processes that run a worker's tasks. engine/task/runner.h has its names.

#ifndef TSI_WORKER_ENVIRONMENT_H
#define TSI_WORKER_ENVIRONMENT_H

#include "worker/daemon/options.h"

// Sets the variables of a runner, whose parent is the worker.
void tsi_environment_of_runner(const struct tsi_worker_options *options);

// Sets those of a worker that is about to become an interpreter. Its runners inherit them.
void tsi_environment_of_interpreter(const struct tsi_worker_options *options);

#endif
