// SPDX-License-Identifier: Apache-2.0
//
// The tasks that ran. Workers report how long a task took, not when or on which thread, so no
// clocks have to agree: the spans of a report are laid into the worker's lanes such that they end
// when it arrives. Spans of one lane never overlap.

#include <stdio.h>

#include "engine/base/clock.h"
#include "scheduler/daemon/json.h"
#include "scheduler/daemon/loop.h"

enum {
    SHORT_US = 1000,  // tasks are joined in one span until it is so long
    STREAM_MAX = 2000 // spans that the page gets at a time
};

static struct tsi_watch_span *
span_at(const struct tsi_watch *watch, uint64_t number)
{
    return &watch->spans[number % TSI_WATCH_SPANS];
}

// The number of the oldest among the last `count` spans that is `since` or later.
static uint64_t
first_span(const struct tsi_watch *watch, uint64_t since, uint64_t count)
{
    const uint64_t oldest = watch->span_count > count ? watch->span_count - count : 0;
    return since > oldest ? since : oldest;
}

// Gives times and lanes to the spans from `since` on, which took `left_us` together.
static void
lay_out(const struct tsi_watch *watch, const struct tsi_member *worker, uint64_t since,
        uint64_t left_us)
{
    const uint64_t now = tsi_clock_ns();
    uint64_t *ends = worker->watched.lane_ends_ns;
    for (uint64_t i = first_span(watch, since, TSI_WATCH_SPANS); i < watch->span_count; i++) {
        struct tsi_watch_span *span = span_at(watch, i);
        const uint64_t share_us = left_us / worker->threads;
        const uint64_t ago_ns =
            1000 * (share_us > span->duration_us ? share_us : span->duration_us);
        const uint64_t wanted = ago_ns < now - worker->joined_ns ? now - ago_ns : worker->joined_ns;
        // The lane that became free last before that time, so that long gaps stay for long tasks.
        for (uint32_t lane = 1; lane < worker->threads; lane++) {
            const uint64_t best = ends[span->lane];
            if (best > wanted ? ends[lane] < best : ends[lane] > best && ends[lane] <= wanted) {
                span->lane = (uint16_t)lane;
            }
        }
        span->start_ns = wanted > ends[span->lane] ? wanted : ends[span->lane];
        ends[span->lane] = span->start_ns + 1000 * (uint64_t)span->duration_us;
        left_us -= span->duration_us;
    }
}

struct tsi_watch_span *
tsi_watch_span(struct tsi_watch *watch, uint64_t number)
{
    if (watch->spans == NULL) {
        watch->spans = tsi_alloc(TSI_WATCH_SPANS * sizeof *watch->spans);
    }
    return watch->spans != NULL ? span_at(watch, number) : NULL;
}

static bool
has_room(struct tsi_watch *watch, struct tsi_member *worker)
{
    if (worker->watched.lane_ends_ns == NULL) {
        worker->watched.lane_ends_ns = tsi_calloc(worker->threads, sizeof(uint64_t));
    }
    return tsi_watch_span(watch, 0) != NULL && worker->watched.lane_ends_ns != NULL;
}

void
tsi_watch_done(struct tsi_watch *watch, struct tsi_member *worker,
               const struct tsi_completions *done)
{
    const uint64_t since = watch->span_count;
    const struct tsi_watch_job *job = NULL;
    uint64_t all_us = 0;
    if (!has_room(watch, worker)) {
        return;
    }
    for (size_t i = 0; i < done->count;) {
        const struct tsi_completion *first = &done->items[i];
        struct tsi_tally_batch batch = {0};
        job = job != NULL && job->number == first->job ? job : tsi_watch_job(watch, first->job);
        if (job != NULL) {
            batch = tsi_tally_count(job->tally, first, done->count - i, SHORT_US);
        }
        if (batch.tasks > 0) {
            const uint32_t op = job->tally->last;
            *span_at(watch, watch->span_count++) =
                (struct tsi_watch_span){.duration_us = batch.duration_us,
                                        .peer = worker->peer,
                                        .job = first->job,
                                        .chunk = first->task - job->tally->ranges[op].base,
                                        .tasks = batch.tasks,
                                        .op = (uint16_t)op};
        }
        all_us += batch.duration_us;
        i += batch.tasks > 0 ? batch.tasks : 1;
    }
    worker->watched.tasks_done += done->count;
    worker->watched.kernel_us += all_us;
    lay_out(watch, worker, since, all_us);
}

void
tsi_watch_write_stream(const struct tsi_watch *watch, uint64_t since, struct tsi_text *out)
{
    tsi_json_open(out, NULL, '{');
    tsi_json_number(out, "next", watch->span_count);
    tsi_json_open(out, "spans", '[');
    for (uint64_t i = first_span(watch, since, STREAM_MAX); i < watch->span_count; i++) {
        const struct tsi_watch_span *span = span_at(watch, i);
        const struct tsi_watch_job *job = tsi_watch_job(watch, span->job);
        if (job != NULL || span->job == 0) {
            tsi_json_open(out, NULL, '[');
            tsi_json_number(out, NULL, (span->start_ns - watch->start_ns) / 1000);
            tsi_json_number(out, NULL, span->duration_us);
            tsi_json_number(out, NULL, span->peer);
            tsi_json_number(out, NULL, span->lane);
            tsi_json_string(out, NULL,
                            job != NULL ? job->tally->rows[span->op].operation
                                        : tsi_watch_name(watch, span->op));
            tsi_json_number(out, NULL, span->tasks);
            tsi_json_string(out, NULL, job != NULL ? NULL : tsi_watch_name(watch, span->chunk));
            tsi_json_close(out, ']');
        }
    }
    tsi_json_close(out, ']');
    tsi_json_close(out, '}');
}

static void
write_process_name(const struct tsi_member *worker, struct tsi_text *out)
{
    tsi_json_open(out, NULL, '{');
    tsi_json_string(out, "ph", "M");
    tsi_json_string(out, "name", "process_name");
    tsi_json_number(out, "pid", worker->peer);
    tsi_json_open(out, "args", '{');
    tsi_json_string(out, "name", worker->name);
    tsi_json_close(out, '}');
    tsi_json_close(out, '}');
}

static void
write_event(const struct tsi_watch *watch, const struct tsi_watch_span *span,
            const tess_profile_row *row, struct tsi_text *out)
{
    tsi_json_open(out, NULL, '{');
    tsi_json_string(out, "ph", "X");
    tsi_json_string(out, "name", row->operation);
    tsi_json_number(out, "pid", span->peer);
    // As those of a system, numbers of threads are unique among all processes.
    tsi_json_number(out, "tid", (uint64_t)span->peer * 10000 + span->lane);
    tsi_json_number(out, "ts", (span->start_ns - watch->start_ns) / 1000);
    tsi_json_number(out, "dur", span->duration_us);
    tsi_json_open(out, "args", '{');
    tsi_json_string(out, "site", row->site);
    tsi_json_number(out, "chunk", span->chunk);
    tsi_json_number(out, "tasks", span->tasks);
    tsi_json_close(out, '}');
    tsi_json_close(out, '}');
}

void
tsi_watch_write_trace(const struct tsi_loop *loop, const struct tsi_watch_job *job,
                      struct tsi_text *out)
{
    const struct tsi_watch *watch = &loop->watch;
    const uint64_t first = first_span(watch, job->first_span, TSI_WATCH_SPANS);
    uint64_t missing = 0;
    for (uint32_t op = 0; op < job->tally->count; op++) {
        missing += job->tally->rows[op].tasks;
    }
    tsi_json_open(out, NULL, '{');
    tsi_json_open(out, "traceEvents", '[');
    for (size_t i = 0; i < loop->members.count; i++) {
        if (tsi_member_is_worker(loop->members.items[i])) {
            write_process_name(loop->members.items[i], out);
        }
    }
    for (uint64_t i = first; i < watch->span_count; i++) {
        const struct tsi_watch_span *span = span_at(watch, i);
        if (span->job == job->number) {
            write_event(watch, span, &job->tally->rows[span->op], out);
            missing -= span->tasks;
        }
    }
    tsi_json_close(out, ']');
    tsi_json_open(out, "otherData", '{');
    tsi_json_number(out, "job", job->number);
    tsi_json_number(out, "tasks_missing", missing);
    tsi_json_close(out, '}');
    tsi_json_close(out, '}');
}
