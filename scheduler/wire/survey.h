// SPDX-License-Identifier: Apache-2.0
//
// What travels for those who watch a cluster: a worker's vitals, and the tally of a job.
// docs/internals/PROTOCOL.md has the bytes.

#ifndef TSI_WIRE_SURVEY_H
#define TSI_WIRE_SURVEY_H

#include "engine/program/tally.h"
#include "scheduler/wire/cursor.h"

enum { TSI_VITALS_RUNNING_MAX = 8, TSI_VITALS_FLOWS_MAX = 8, TSI_VITALS_WAITS_MAX = 256 };

// Bytes of chunks that came from one peer.
struct tsi_flow {
    uint32_t peer;
    uint64_t bytes;
};

// What only a worker knows of itself.
struct tsi_vitals {
    uint64_t memory_bytes; // that chunks and workspaces take
    uint64_t disk_bytes;
    uint64_t fetched_bytes;                // since it last joined the scheduler
    uint64_t stalled_ns[TSI_STALL_CAUSES]; // since it started
    struct tsi_stall stall;                // just now
    uint32_t busy;                         // threads
    uint32_t running_count;
    tsi_key running[TSI_VITALS_RUNNING_MAX];
    uint32_t flow_count;
    struct tsi_flow flows[TSI_VITALS_FLOWS_MAX]; // the largest
    // As engine/base/process.h measures them.
    uint64_t process_bytes; // of the worker, with its chunks and what its functions have started
    uint64_t runner_bytes;  // of its runners and their descendants
    uint64_t cpu_ns;        // of all these, since the worker started
};

// Stalls since the last survey, each as one of a single thread.
struct tsi_waits {
    uint32_t count;
    struct tsi_wait {
        struct tsi_stall stall;
        uint64_t ns;
    } items[TSI_VITALS_WAITS_MAX];
};

void tsi_survey_put_vitals(struct tsi_put *put, const struct tsi_vitals *vitals,
                           const struct tsi_waits *waits);

// False if the bytes are malformed.
bool tsi_survey_take_vitals(const unsigned char *bytes, size_t count, struct tsi_vitals *vitals,
                            struct tsi_waits *waits);

void tsi_survey_put_tally(struct tsi_put *put, const struct tsi_tally *tally);

// NULL if the bytes are malformed, or memory is out.
struct tsi_tally *tsi_survey_take_tally(const unsigned char *bytes, size_t count);

#endif
