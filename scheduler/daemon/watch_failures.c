// SPDX-License-Identifier: Apache-2.0
//
// The latest failures of jobs and of tasks. One function keeps only a few of the places, so that
// its failures do not push out all others.

#include <inttypes.h>
#include <stdio.h>

#include "engine/base/clock.h"
#include "scheduler/daemon/json.h"
#include "scheduler/daemon/loop.h"

// What Python puts between an error and its traceback.
#define TRACE_MARK "\n\nOn the worker:\n"

enum { OF_ONE_NAME_MAX = 5, TRACE_BYTES_MAX = 4096 };

struct tsi_watch_failure {
    uint32_t job; // 0: it is that of `task`
    uint64_t task;
    uint64_t time_ns;
    tess_status status;
    char name[TSI_ORDER_NAME_MAX + 1];
    char worker[TSI_WIRE_NAME_MAX + 1];
    char error[TSI_ERROR_TEXT_MAX];
    char trace[TRACE_BYTES_MAX];
};

// What follows a form feed is for the caller alone.
static size_t
public_bytes(const char *text, size_t count)
{
    const char *feed = count > 0 ? memchr(text, '\f', count) : NULL;
    return feed != NULL ? (size_t)(feed - text) : count;
}

size_t
tsi_watch_error_bytes(const char *text, size_t count)
{
    count = public_bytes(text, count);
    const char *mark = count > 0 ? memmem(text, count, TRACE_MARK, strlen(TRACE_MARK)) : NULL;
    return mark != NULL ? (size_t)(mark - text) : count;
}

// The place of the newest failure, which may have been that of an old one. NULL without memory.
static struct tsi_watch_failure *
make_room(struct tsi_watch *watch, const char *name)
{
    size_t oldest = 0;
    int namesakes = 0;
    for (size_t i = watch->failure_count; i-- > 0;) {
        if (strncmp(watch->failures[i]->name, name, TSI_ORDER_NAME_MAX) == 0 &&
            ++namesakes == OF_ONE_NAME_MAX) {
            oldest = i;
        }
    }
    const bool is_full = namesakes >= OF_ONE_NAME_MAX || watch->failure_count == TSI_WATCH_FAILURES;
    struct tsi_watch_failure *failure =
        is_full ? watch->failures[oldest] : tsi_alloc(sizeof *failure);
    if (failure == NULL) {
        return NULL;
    }
    for (size_t i = oldest; is_full && i + 1 < watch->failure_count; i++) {
        watch->failures[i] = watch->failures[i + 1];
    }
    watch->failure_count += is_full ? 0 : 1;
    watch->failures[watch->failure_count - 1] = failure;
    return failure;
}

// Of a long traceback the last lines are kept.
static void
keep_text(struct tsi_watch_failure *failure, const char *text, size_t count)
{
    const size_t error_bytes = tsi_watch_error_bytes(text, count);
    const char *end = text + public_bytes(text, count);
    const char *trace = text + error_bytes < end ? text + error_bytes + strlen(TRACE_MARK) : end;
    const bool is_cut = end - trace >= TRACE_BYTES_MAX;
    if (is_cut) {
        trace = end - TRACE_BYTES_MAX + sizeof "...\n";
        const char *line = memchr(trace, '\n', (size_t)(end - trace - 1));
        trace = line != NULL ? line + 1 : trace;
    }
    snprintf(failure->error, sizeof failure->error, "%.*s", (int)error_bytes, text);
    snprintf(failure->trace, sizeof failure->trace, "%s%.*s", is_cut ? "...\n" : "",
             (int)(end - trace), trace);
}

static struct tsi_watch_failure *
add(struct tsi_watch *watch, const char *name, tess_status status, const char *worker)
{
    struct tsi_watch_failure *failure = status != TESS_ECANCELLED ? make_room(watch, name) : NULL;
    if (failure != NULL) {
        failure->job = 0;
        failure->time_ns = tsi_clock_ns();
        failure->status = status;
        snprintf(failure->name, sizeof failure->name, "%s", name);
        snprintf(failure->worker, sizeof failure->worker, "%s", worker);
    }
    return failure;
}

// Copies the name from " [worker NAME on HOST]", with which the scheduler's core ends an error.
static void
find_worker(const char *text, char name[TSI_WIRE_NAME_MAX + 1])
{
    static const char mark[] = " [worker ";
    const char *line = strrchr(text, '\n');
    const char *start = strstr(line != NULL ? line : text, mark);
    const char *end = start != NULL ? strstr(start, " on ") : NULL;
    name[0] = '\0';
    if (end != NULL && end >= start + strlen(mark)) {
        start += strlen(mark);
        snprintf(name, TSI_WIRE_NAME_MAX + 1, "%.*s", (int)(end - start), start);
    }
}

void
tsi_watch_fail_job(struct tsi_watch *watch, const struct tsi_watch_job *job, const char *text)
{
    char worker[TSI_WIRE_NAME_MAX + 1];
    find_worker(text, worker);
    struct tsi_watch_failure *failure =
        add(watch, job->tally->rows[job->named_by].operation, job->status, worker);
    if (failure != NULL) {
        failure->job = job->number;
        // The scheduler's core adds a remark to a traceback.
        const bool has_trace = strstr(text, TRACE_MARK) != NULL;
        keep_text(failure, text,
                  has_trace ? (size_t)(strrchr(text, '\n') + 1 - text) : strlen(text));
    }
}

void
tsi_watch_fail_task(struct tsi_watch *watch, const struct tsi_queue_try *ended, const char *worker)
{
    const char *text = ended->failure->count > 0 ? (const char *)ended->failure->bytes : "";
    size_t count = ended->failure->count;
    const size_t prefix = strlen(ended->offered_as) + 2;
    if (count >= prefix && memcmp(text, ended->offered_as, prefix - 2) == 0 &&
        memcmp(text + prefix - 2, ": ", 2) == 0) {
        text += prefix;
        count -= prefix;
    }
    struct tsi_watch_failure *failure =
        count == 0 || *text != '\f'
            ? add(watch, ended->name, (tess_status)ended->failure->number, worker)
            : NULL;
    if (failure != NULL) {
        failure->task = ended->id;
        keep_text(failure, text, count);
    }
}

void
tsi_watch_write_failures(const struct tsi_watch *watch, struct tsi_text *out)
{
    tsi_json_open(out, "failures", '[');
    for (size_t i = watch->failure_count; i-- > 0;) {
        const struct tsi_watch_failure *failure = watch->failures[i];
        char id[TESS_DETACHED_ID_BYTES];
        tsi_json_open(out, NULL, '{');
        tsi_json_string(out, "kind", failure->job != 0 ? "job" : "task");
        if (failure->job != 0) {
            tsi_json_number(out, "id", failure->job);
        } else {
            snprintf(id, sizeof id, "%016" PRIx64, failure->task);
            tsi_json_string(out, "id", id);
        }
        tsi_json_string(out, "name", failure->name);
        tsi_json_string(out, "worker", failure->worker[0] != '\0' ? failure->worker : NULL);
        tsi_json_seconds(out, "seconds_ago", tsi_clock_ns() - failure->time_ns);
        tsi_json_string(out, "status", tess_status_name(failure->status));
        tsi_json_lines(out, "error", failure->error);
        tsi_json_lines(out, "traceback", failure->trace[0] != '\0' ? failure->trace : NULL);
        tsi_json_close(out, '}');
    }
    tsi_json_close(out, ']');
}
