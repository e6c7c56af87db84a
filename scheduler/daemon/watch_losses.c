// SPDX-License-Identifier: Apache-2.0
//
// The workers that were lost most recently. The daemon knows their names and the causes, and the
// core knows the work that was lost with them.

#include <stdio.h>
#include <time.h>

#include "engine/base/clock.h"
#include "scheduler/daemon/json.h"
#include "scheduler/daemon/loop.h"

void
tsi_watch_lose_worker(struct tsi_loop *loop, const struct tsi_member *worker, const char *cause)
{
    struct tsi_watch *watch = &loop->watch;
    struct tsi_watch_loss *loss = &watch->losses[watch->loss_count++ % TSI_WATCH_LOSSES];
    loss->peer = worker->peer;
    loss->time_ns = tsi_clock_ns();
    loss->unix_time_s = (uint64_t)time(NULL);
    snprintf(loss->name, sizeof loss->name, "%s", worker->name);
    snprintf(loss->cause, sizeof loss->cause, "%s", cause);
}

static void
write_work(struct tsi_sched_lost_work work, struct tsi_text *out)
{
    tsi_json_number(out, "chunks_lost", work.chunks);
    tsi_json_number(out, "tasks_retried", work.tasks);
}

void
tsi_watch_write_losses(const struct tsi_loop *loop, struct tsi_text *out)
{
    const struct tsi_watch *watch = &loop->watch;
    write_work(tsi_sched_view_lost_work(loop->sched), out);
    tsi_json_number(out, "calls_retried", tsi_queue_stats(loop->tasks.queue).retried_after_loss);
    tsi_json_open(out, "lost_workers", '[');
    for (uint64_t i = watch->loss_count; i > 0 && watch->loss_count - i < TSI_WATCH_LOSSES; i--) {
        const struct tsi_watch_loss *loss = &watch->losses[(i - 1) % TSI_WATCH_LOSSES];
        tsi_json_open(out, NULL, '{');
        tsi_json_number(out, "id", loss->peer);
        tsi_json_string(out, "name", loss->name);
        tsi_json_number(out, "time", loss->unix_time_s);
        tsi_json_seconds(out, "seconds_ago", tsi_clock_ns() - loss->time_ns);
        tsi_json_string(out, "cause", loss->cause);
        write_work(tsi_sched_view_lost_with(loop->sched, loss->peer), out);
        tsi_json_close(out, '}');
    }
    tsi_json_close(out, ']');
}
