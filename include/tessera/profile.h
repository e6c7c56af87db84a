// SPDX-License-Identifier: Apache-2.0
//
// Profiles of computations, and the current status of a cluster.
//
// docs/cluster/watching.md describes the tools that display the same information.

#ifndef TESSERA_PROFILE_H
#define TESSERA_PROFILE_H

#include <stdint.h>

#include "tessera/session.h"

// The profile of one operation after fusion, as listed by tess_explain(). Times are summed over all
// threads.
typedef struct tess_profile_row {
    const char *operation;
    const char *site;    // source location as "file:line"; may be empty
    uint64_t tasks;      // number of tasks run, including reruns
    uint64_t kernel_ns;  // time spent in the tasks, including their file I/O
    uint64_t memory_ns;  // time stalled because the next task did not fit in memory
    uint64_t network_ns; // time stalled while inputs arrived from another process
    uint64_t disk_ns;    // time stalled while chunks were spilled or read back
} tess_profile_row;

// The profile of a computation, with one row per operation.
typedef struct tess_profile {
    const tess_profile_row *rows;
    int row_count;
    int threads; // total over all workers
    uint64_t elapsed_ns;
    uint64_t idle_ns; // rest of threads × elapsed: idle, or running other computations
} tess_profile;

TESS_BEGIN

// Retrieves the profile of the computation that tess_session_report() describes. The profile is
// valid until the next computation ends.
//
// Fails with TESS_EINVAL before the first computation, or if the scheduler no longer has the
// profile; it retains the last 256 across all sessions. Fails with TESS_ECONNECT if the scheduler
// does not respond.
TESS_NODISCARD TESS_API tess_status tess_session_profile(tess_session *session,
                                                         tess_profile *profile);

// Returns how long the threads of all embedded sessions in this process have worked so far, summed
// over the threads. Waiting for work and running Python functions do not count. Any thread may call
// this, also during a computation.
TESS_API uint64_t tess_busy_ns(void);

// Sets `*json` to the status of the session's cluster, as printed by `tessera status --json`. The
// text is valid until the next call of this function. Fails with TESS_EINVAL in an embedded
// session, and with TESS_ECONNECT if no scheduler responds.
TESS_NODISCARD TESS_API tess_status tess_session_cluster(tess_session *session, const char **json);

TESS_END

#endif
