// SPDX-License-Identifier: Apache-2.0
//
// Finds out for a client whether this worker can write to its bucket or use its directory, and how
// fast it is. The worker's loop must not wait for any of that, so a thread does the work, and the
// client repeats its question until that is done.

#ifndef TSI_WORKER_LOOP_PROBES_H
#define TSI_WORKER_LOOP_PROBES_H

#include "engine/base/text.h"
#include "engine/storage/backend/access.h"

enum tsi_probe_kind { TSI_PROBE_BUCKET, TSI_PROBE_SPEED, TSI_PROBE_DIRECTORY };

struct tsi_probe;

// All zero: none is running.
struct tsi_probes {
    struct tsi_probe *items[4];
};

// What a probe needs to know of its worker. The allowed paths must outlive the probes.
struct tsi_probe_worker {
    struct tsi_access access;
    uint32_t peer;
    int threads;
};

// Appends the answer to a question (docs/internals/PROTOCOL.md). That is "?" until the outcome is
// known, and then the outcome once.
void tsi_probes_ask(struct tsi_probes *probes, enum tsi_probe_kind kind, const char *question,
                    struct tsi_probe_worker worker, struct tsi_text *answer);

// Cancels the requests, and waits for the threads.
void tsi_probes_fini(struct tsi_probes *probes);

#endif
