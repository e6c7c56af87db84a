// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether this worker can write to a client's bucket. The worker's loop must not wait for
// a server, so a thread makes the requests, and the client repeats its question until that is done.

#ifndef TSI_WORKER_LOOP_PROBES_H
#define TSI_WORKER_LOOP_PROBES_H

#include "engine/base/error.h"

struct tsi_probe;

// All zero: none is running.
struct tsi_probes {
    struct tsi_probe *items[4];
};

// Looks for the object that `question` names (docs/internals/PROTOCOL.md), and replaces its
// content. Returns TESS_RUNNING until the outcome is known, and then returns the outcome once.
tess_status tsi_probes_ask(struct tsi_probes *probes, const char *question,
                           struct tsi_error *error);

// Cancels the requests, and waits for the threads.
void tsi_probes_fini(struct tsi_probes *probes);

#endif
