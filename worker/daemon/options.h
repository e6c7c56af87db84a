// SPDX-License-Identifier: Apache-2.0
//
// The command line of tessera-worker, and its exit codes.

#ifndef TSI_WORKER_OPTIONS_H
#define TSI_WORKER_OPTIONS_H

#include "worker/loop/settings.h"

// Reads the command line. Returns false if the program shall end now with `*exit_code`.
bool tsi_worker_options_read(int argc, char **argv, struct tsi_worker_options *options,
                             int *exit_code);

#define TSI_WORKER_EXIT_NO_MODULE 2 // as of a wrong command line
#define TSI_WORKER_EXIT_NO_SCHEDULER 3
#define TSI_WORKER_EXIT_REFUSED 4

// To its nanny: it cannot go on, but may when it is started again. Everybody else sees
// EXIT_FAILURE.
#define TSI_WORKER_EXIT_ANEW 5

// A client has asked for a new worker. Only the nanny sees this, too.
#define TSI_WORKER_EXIT_RESTART 6

#endif
