// SPDX-License-Identifier: Apache-2.0
//
// A client that computes in a loop ends one job and submits the next in one message. Writing a line
// takes about as long as scheduling a tiny job, so the line waits until the tasks have been sent.

#include "scheduler/daemon/job_log.h"

#include "engine/base/clock.h"
#include "scheduler/daemon/loop.h"

// A program may end hundreds of short jobs in a second, which would hide all else in the log.
#define LONG_NS (60 * TSI_SECOND)

static void
write_line(struct tsi_job_log *log, tess_status status, const char *text)
{
    log->is_unwritten = false;
    const enum tsi_log_level usual =
        log->is_detached || log->took_ns >= LONG_NS ? TSI_LOG_INFO : TSI_LOG_DEBUG;
    tsi_log(status == TESS_OK ? usual : TSI_LOG_WARNING, "job ended",
            "job=%u client=%u status=%s tasks=%llu seconds=%.3f%s%.*s", log->job, log->client,
            tess_status_name(status), (unsigned long long)log->tasks,
            (double)log->took_ns / (double)TSI_SECOND, *text != '\0' ? " " : "",
            (int)strcspn(text, "\f"), text);
}

void
tsi_job_log_flush(struct tsi_job_log *log)
{
    if (log->is_unwritten) {
        write_line(log, TESS_OK, "");
    }
}

void
tsi_job_log_end(struct tsi_job_log *log, const struct tsi_daemon_job *job, tess_status status,
                uint64_t tasks, const char *text)
{
    tsi_job_log_flush(log);
    *log = (struct tsi_job_log){.is_unwritten = true,
                                .is_detached = job->detached,
                                .job = job->number,
                                .client = job->client,
                                .tasks = tasks,
                                .took_ns = tsi_clock_ns() - job->start_ns};
    if (status != TESS_OK) {
        write_line(log, status, text != NULL ? text : "");
    }
}
