// SPDX-License-Identifier: Apache-2.0
//
// What the scheduler keeps for those who watch it: watch.c follows jobs, watch_stream.c the tasks
// that ran, watch_survey.c asks workers and answers guests; watch_status.c and watch_metrics.c
// write the documents. All of it is bounded, and where memory is out something is not shown.

#ifndef TSI_SCHEDULER_WATCH_H
#define TSI_SCHEDULER_WATCH_H

#include "engine/base/map.h"
#include "engine/base/text.h"
#include "engine/base/vec.h"
#include "scheduler/core/sched_view.h"
#include "scheduler/wire/message.h"
#include "scheduler/wire/survey.h"

struct tsi_loop;
struct tsi_member;
struct tsi_daemon_job;

enum { TSI_WATCH_HISTORY = 256, TSI_WATCH_SPANS = 32768, TSI_WATCH_FUNCTIONS = 1000 };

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
    uint32_t job;
    uint32_t chunk; // of the first
    uint32_t tasks;
    uint16_t op;
    uint16_t lane; // one of as many as the worker has threads
};

// What is kept of a member.
struct tsi_watch_member {
    struct tsi_vitals vitals;
    uint64_t surveyed_ns; // when it was asked for them; 0: it has answered
    uint64_t tasks_done;
    uint64_t kernel_us;
    uint64_t *lane_ends_ns;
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
    struct tsi_watch_span *spans; // a ring
    uint64_t span_count;          // that there ever were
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

void tsi_watch_done(struct tsi_watch *watch, struct tsi_member *worker,
                    const struct tsi_completions *done);
// The latest spans from number `since` on, for the page.
void tsi_watch_write_stream(const struct tsi_watch *watch, uint64_t since, struct tsi_text *out);
// The spans of a job in the Trace Event Format.
void tsi_watch_write_trace(const struct tsi_loop *loop, const struct tsi_watch_job *job,
                           struct tsi_text *out);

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
