// SPDX-License-Identifier: Apache-2.0
//
// The line of the log that tells the end of a job. Every job that came gets one. For a job that
// succeeds within a minute and is not detached, it has the level of debugging.

#ifndef TSI_SCHEDULER_DAEMON_JOB_LOG_H
#define TSI_SCHEDULER_DAEMON_JOB_LOG_H

#include <stdint.h>

#include "tessera/status.h"

struct tsi_daemon_job;

// The last end. All zero is none.
struct tsi_job_log {
    bool is_unwritten;
    bool is_detached;
    uint32_t job;
    uint32_t client;
    uint64_t tasks;
    uint64_t took_ns;
};

// A failure is written at once, a good end by the next call of either. `text` may be NULL.
void tsi_job_log_end(struct tsi_job_log *log, const struct tsi_daemon_job *job, tess_status status,
                     uint64_t tasks, const char *text);
void tsi_job_log_flush(struct tsi_job_log *log);

#endif
