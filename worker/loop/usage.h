// SPDX-License-Identifier: Apache-2.0
//
// The memory and the processor time that a worker and its runners take, as the system sees them.

#ifndef TSI_WORKER_LOOP_USAGE_H
#define TSI_WORKER_LOOP_USAGE_H

#include "engine/base/process.h"
#include "worker/loop/settings.h"

// All zero at first.
struct tsi_usage {
    // That of the worker, and then one for each runner. NULL until the first measurement.
    struct tsi_process_family *families;
    uint64_t process_bytes; // of the first, and of the memory file of its chunks
    uint64_t runner_bytes;
    uint64_t cpu_ns;
    uint64_t next_ns; // when it is measured again at the earliest
};

// Measures, unless that was done a moment ago. True if it did.
bool tsi_usage_measure(struct tsi_usage *usage, const struct tsi_worker_runners *runners,
                       uint64_t now_ns);

void tsi_usage_fini(struct tsi_usage *usage);

#endif
