// SPDX-License-Identifier: Apache-2.0
//
// Questions to the scheduler of the cluster that this process measures. A process monitors one
// cluster at a time. All functions that can fail call bench_fail() first.

#ifndef BENCH_MONITOR_H
#define BENCH_MONITOR_H

#include <jansson.h>

#include "scheduler/wire/message.h"

// `where` is as for tess_session_open(), and must stay valid until the monitor is closed.
bool bench_monitor_open(const char *where, bool insecure);

// Counts the remaining traffic, and disconnects. Does nothing if the monitor is not open.
void bench_monitor_close(void);

// Returns the document of `tessera status --json`, or NULL. Fails if there is no worker.
json_t *bench_monitor_status(void);

// Waits until the cluster has `count` workers or more.
bool bench_monitor_await(int count, double timeout_s);

// Fails unless all workers of an earlier status are still there.
bool bench_monitor_has_workers(const json_t *before);

struct bench_reply {
    uint32_t peer;
    bool is_wanted;
    bool has_come;
    char text[TSI_ERROR_TEXT_MAX];
};

// Puts a question to the workers whose replies are wanted. It fails only if the scheduler does.
bool bench_monitor_ask_workers(enum tsi_ask what, const char *pattern, struct bench_reply *replies,
                               size_t count);

// Starts to count the bytes that workers fetch. bench_serve() calls this before each run, and a
// run calls it again to exclude its own preparation.
void bench_traffic_begin(void);

// Brings the count up to date. A worker that is about to be killed could not report it later.
void bench_traffic_update(void);

// Stops counting, and adds the note `moved` if the run had a cluster. bench_serve() calls this
// after each run, and a run calls it earlier to exclude its checks. Fails if any count has failed.
bool bench_traffic_end(void);

#endif
