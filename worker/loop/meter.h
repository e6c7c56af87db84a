// SPDX-License-Identifier: Apache-2.0
//
// What a worker counts for those who watch the cluster. It reports when the scheduler asks, and
// also after it has fetched chunks, so that the scheduler's total outlives the worker.

#ifndef TSI_WORKER_METER_H
#define TSI_WORKER_METER_H

#include "engine/base/map.h"
#include "scheduler/wire/survey.h"

struct tsi_worker_loop;

// All zero at first.
struct tsi_meter {
    struct tsi_stall stall;
    uint64_t stall_ns; // since when
    uint64_t stalled_ns[TSI_STALL_CAUSES];
    struct tsi_waits waits; // the latest ones that were not told
    struct tsi_map flows;   // bytes by the peer that they came from, while it is there
    uint64_t fetched_bytes; // since the worker joined its scheduler
    uint64_t told_bytes;    // `fetched_bytes` in the last report
    uint64_t told_ns;       // of that report
};

// Looks at the core, which has just been polled to the end.
void tsi_meter_look(struct tsi_worker_loop *loop);

void tsi_meter_fetched(struct tsi_meter *meter, uint32_t peer, uint64_t bytes);

// Answers a SURVEY.
void tsi_meter_tell(struct tsi_worker_loop *loop);

// Reports unasked if the worker has fetched chunks since its last report.
void tsi_meter_tell_traffic(struct tsi_worker_loop *loop);

// Forgets, and frees, what goes by one scheduler's numbers of jobs and peers.
void tsi_meter_forget(struct tsi_meter *meter);

#endif
