// SPDX-License-Identifier: Apache-2.0
//
// What the scheduler keeps for those who watch it: watch.c follows jobs, watch_stream.c the tasks
// that ran, watch_queue.c those of the queue, watch_failures.c what failed, watch_losses.c the lost
// workers; watch_survey.c asks workers and answers guests; watch_status.c and watch_metrics.c write
// the documents. All of it is bounded, and where memory is out something is not shown.

#ifndef TSI_SCHEDULER_WATCH_H
#define TSI_SCHEDULER_WATCH_H

#include "engine/base/map.h"
#include "engine/base/text.h"
#include "engine/base/vec.h"
#include "scheduler/core/sched_view.h"
#include "scheduler/queue/queue.h"
#include "scheduler/wire/message.h"
#include "scheduler/wire/survey.h"

struct tsi_loop;
struct tsi_member;
struct tsi_daemon_job;

enum {
    TSI_WATCH_HISTORY = 256,
    TSI_WATCH_SPANS = 32768,
    TSI_WATCH_FUNCTIONS = 1000,
    TSI_WATCH_FAILURES = 20,
    TSI_WATCH_LOSSES = 20
};

// A job that runs, or has ended not long ago.
struct tsi_watch_job {
    uint32_t number;
    uint32_t named_by; // the operation that makes its result
    uint64_t start_ns;
    uint64_t end_ns;
    uint64_t first_span; // the number that its first one has at least
    tess_status status;  // TESS_RUNNING until it has ended
    char *text;          // of a failure; may be NULL
    uint64_t tasks_run;
    uint64_t peak_bytes_predicted;
    uint64_t peak_bytes_measured;
    struct tsi_tally *tally;
};

// A task that ran, or short ones of one operation that were reported one after the other.
struct tsi_watch_span {
    uint64_t start_ns;
    uint32_t duration_us;
    uint32_t peer;
    uint32_t job;   // 0: tasks of the queue, and `op` is the number of their function's name
    uint32_t chunk; // of the first; for the queue, the number of the runner's name
    uint32_t tasks;
    uint16_t op;
    uint16_t lane; // a thread of the worker, or beyond those a runner
};

// Where the tasks of a runner are drawn.
struct tsi_watch_track {
    uint32_t peer; // its worker, else the first runner of its name; 0: it has run nothing
    uint16_t lane;
    uint16_t name;
    uint64_t end_ns;
    uint64_t span;    // the number of its last span, plus one
    uint64_t span_ns; // the duration of that
};

struct tsi_watch_failure;

// A worker that died, fell silent or lost its connection.
struct tsi_watch_loss {
    uint32_t peer;
    uint64_t time_ns;
    uint64_t unix_time_s;
    char name[TSI_WIRE_NAME_MAX + 1];
    char cause[TSI_ERROR_TEXT_MAX];
};

// What is kept of a member.
struct tsi_watch_member {
    struct tsi_vitals vitals;
    uint64_t surveyed_ns; // when it was asked for them; 0: it has answered
    uint64_t tasks_done;
    uint64_t kernel_us;
    uint64_t *lane_ends_ns;
    uint64_t sampled_ns; // when its processor time was `sampled_cpu_ns`; 0: never
    uint64_t sampled_cpu_ns;
    uint64_t cpu_percent;
    struct tsi_watch_track track;
    struct tsi_question question; // of a guest
    uint64_t asked_ns;            // 0: it waits for no answer
};

struct tsi_watch {
    uint64_t start_ns;
    struct tsi_map jobs;                              // by number
    struct tsi_watch_job *history[TSI_WATCH_HISTORY]; // a ring of those that have ended
    uint64_t forgotten;                               // of them, so many are in it no more
    uint64_t ended;
    uint64_t failed;
    uint64_t history_rows;
    struct tsi_watch_span *spans;                           // a ring
    uint64_t span_count;                                    // that there ever were
    TSI_VEC(char *) names;                                  // that spans of the queue refer to
    struct tsi_map name_numbers;                            // by checksum
    struct tsi_watch_failure *failures[TSI_WATCH_FAILURES]; // the oldest first
    size_t failure_count;
    struct tsi_watch_loss losses[TSI_WATCH_LOSSES]; // a ring
    uint64_t loss_count;
    uint64_t fetched_bytes; // by all workers, including those that have left
    TSI_VEC(struct tsi_stall) stalls;
    uint64_t stalls_ns;       // when they were seen
    uint64_t survey_ns;       // when the last one began
    uint64_t survey_until_ns; // 0: it is over
    uint64_t surveyed_ns;     // when the last one ended
    uint32_t unanswered;      // workers that it waits for
    bool is_survey_wanted;
    uint64_t spent_ns; // of the processor, on those who look
};

// watch.c

void tsi_watch_begin_job(struct tsi_watch *watch, const struct tsi_daemon_job *job);
void tsi_watch_action(struct tsi_watch *watch, const struct tsi_sched_action *action);
// NULL if it is not known.
struct tsi_watch_job *tsi_watch_job(const struct tsi_watch *watch, uint32_t number);
// Counts the threads for whose tasks the core finds no room.
void tsi_watch_stalls(struct tsi_loop *loop, uint64_t now);
// Around work for somebody who looks, which then counts in `spent_ns`.
uint64_t tsi_watch_begin_work(void);
void tsi_watch_end_work(struct tsi_watch *watch, uint64_t begun);
void tsi_watch_fini(struct tsi_watch *watch);

// watch_stream.c

// The place of the span with this number in the ring. NULL when memory is out.
struct tsi_watch_span *tsi_watch_span(struct tsi_watch *watch, uint64_t number);
void tsi_watch_done(struct tsi_watch *watch, struct tsi_member *worker,
                    const struct tsi_completions *done);
// The latest spans from number `since` on, for the page.
void tsi_watch_write_stream(const struct tsi_watch *watch, uint64_t since, struct tsi_text *out);
// The spans of a job in the Trace Event Format.
void tsi_watch_write_trace(const struct tsi_loop *loop, const struct tsi_watch_job *job,
                           struct tsi_text *out);

// watch_queue.c

// The queue's observer; `context` is the loop.
void tsi_watch_try(void *context, const struct tsi_queue_try *ended);
// The name that a span of the queue refers to.
const char *tsi_watch_name(const struct tsi_watch *watch, uint32_t number);
// Describes the task that a member is running; false if there is none.
bool tsi_watch_running(const struct tsi_loop *loop, const struct tsi_member *member,
                       struct tsi_queue_try *running);
void tsi_watch_write_tasks(const struct tsi_loop *loop, struct tsi_text *out);

// watch_failures.c

// These keep a failure, unless it is a cancellation or only for its caller.
void tsi_watch_fail_job(struct tsi_watch *watch, const struct tsi_watch_job *job, const char *text);
void tsi_watch_fail_task(struct tsi_watch *watch, const struct tsi_queue_try *ended,
                         const char *worker);
// The bytes of a failure's text before its traceback.
size_t tsi_watch_error_bytes(const char *text, size_t count);
void tsi_watch_write_failures(const struct tsi_watch *watch, struct tsi_text *out);

// watch_losses.c

void tsi_watch_lose_worker(struct tsi_loop *loop, const struct tsi_member *worker,
                           const char *cause);
// Writes the totals of lost work and the list of lost workers, newest first.
void tsi_watch_write_losses(const struct tsi_loop *loop, struct tsi_text *out);

// watch_survey.c

// Takes a worker's VITALS; false if they are malformed.
bool tsi_watch_vitals(struct tsi_watch *watch, struct tsi_member *worker,
                      const struct tsi_message *message);
// The survey does not wait for the member any more.
void tsi_watch_excuse(struct tsi_watch *watch, struct tsi_member *member);
// Takes a guest's ASK, which is answered when the workers have been heard.
void tsi_watch_ask(struct tsi_loop *loop, struct tsi_member *guest, struct tsi_question question);
// Whether what is known of workers is recent; if not, it will be soon.
bool tsi_watch_refresh(struct tsi_loop *loop, uint64_t now);
// Begins and ends surveys.
void tsi_watch_turn(struct tsi_loop *loop, uint64_t now);
uint64_t tsi_watch_deadline(const struct tsi_loop *loop);
// Writes one of the documents that are text, or why there is none.
tess_status tsi_watch_write(const struct tsi_loop *loop, struct tsi_question question,
                            struct tsi_text *out);

// watch_status.c, watch_metrics.c

void tsi_watch_write_status(const struct tsi_loop *loop, struct tsi_text *out);
void tsi_watch_write_profile(const struct tsi_loop *loop, const struct tsi_watch_job *job,
                             struct tsi_text *out);
void tsi_watch_write_metrics(const struct tsi_loop *loop, struct tsi_text *out);

#endif
