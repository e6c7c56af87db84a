// SPDX-License-Identifier: Apache-2.0
//
// The turns of a worker that has its process to itself.

#ifndef TSI_WORKER_DAEMON_DRIVE_H
#define TSI_WORKER_DAEMON_DRIVE_H

#include "worker/daemon/options.h"

// Works until signals or a failure end it. Returns the exit code.
// Sets `*has_threads` if functions still run, so that the process must end by _exit().
int tsi_drive_worker(const struct tsi_worker_options *options, bool *has_threads);

#endif
