// SPDX-License-Identifier: Apache-2.0
//
// The turns of a worker that has its process to itself.

#ifndef TSI_WORKER_DAEMON_DRIVE_H
#define TSI_WORKER_DAEMON_DRIVE_H

#include "worker/daemon/options.h"

// Works until signals or a failure end it. Returns the exit code.
int tsi_drive_worker(const struct tsi_worker_options *options);

#endif
