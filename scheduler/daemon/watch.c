// SPDX-License-Identifier: Apache-2.0
//
// Jobs are followed by the actions of the core, and remembered for a while after their end.

#include <time.h>

#include "engine/base/clock.h"
#include "scheduler/daemon/loop.h"

// Operations that the jobs in the history may have together, unless it is one job.
enum { HISTORY_ROWS_MAX = 16384 };

// Between two looks at all workers, for each of them.
#define LOOK_NS (50 * UINT64_C(1000))

static void
free_job(struct tsi_watch_job *job)
{
    tsi_free(job->tally);
    tsi_free(job->text);
    tsi_free(job);
}

struct tsi_watch_job *
tsi_watch_job(const struct tsi_watch *watch, uint32_t number)
{
    const uint64_t *found = tsi_map_get(&watch->jobs, number);
    return found != NULL ? (struct tsi_watch_job *)(uintptr_t)*found : NULL;
}

void
tsi_watch_begin_job(struct tsi_watch *watch, const struct tsi_daemon_job *job)
{
    const struct tsi_program *program = job->program;
    const bool is_new = !job->ended && tsi_watch_job(watch, job->number) == NULL;
    struct tsi_watch_job *seen =
        is_new && program->target_count > 0 ? tsi_alloc(sizeof *seen) : NULL;
    if (seen == NULL) {
        return;
    }
    *seen = (struct tsi_watch_job){.number = job->number,
                                   .named_by = program->targets[0].op,
                                   .start_ns = job->start_ns,
                                   .first_span = watch->span_count,
                                   .status = TESS_RUNNING,
                                   .peak_bytes_predicted = UINT64_MAX,
                                   .peak_bytes_measured = UINT64_MAX,
                                   .tally = tsi_tally_new(program)};
    if (seen->tally == NULL || !tsi_map_put(&watch->jobs, job->number, (uintptr_t)seen)) {
        free_job(seen);
    }
}

static void
forget_oldest(struct tsi_watch *watch)
{
    struct tsi_watch_job *job = watch->history[watch->forgotten++ % TSI_WATCH_HISTORY];
    watch->history_rows -= job->tally->count;
    tsi_map_remove(&watch->jobs, job->number);
    free_job(job);
}

static void
end_job(struct tsi_watch *watch, struct tsi_watch_job *job, tess_status status, const char *text)
{
    job->status = status;
    job->end_ns = tsi_clock_ns();
    job->text = status != TESS_OK && text != NULL ? tsi_strdup(text) : NULL;
    if (job->text != NULL) {
        job->text[tsi_watch_error_bytes(text, strlen(text))] = '\0';
    }
    if (status != TESS_OK) {
        tsi_watch_fail_job(watch, job, text != NULL ? text : tess_status_text(status));
    }
    watch->failed += status != TESS_OK ? 1 : 0;
    watch->history_rows += job->tally->count;
    while (watch->ended - watch->forgotten == TSI_WATCH_HISTORY ||
           (watch->history_rows > HISTORY_ROWS_MAX && watch->forgotten < watch->ended)) {
        forget_oldest(watch);
    }
    watch->history[watch->ended++ % TSI_WATCH_HISTORY] = job;
}

static void
note_costs(struct tsi_watch_job *job, const struct tsi_job_costs *costs)
{
    job->tasks_run = costs->tasks_run;
    job->peak_bytes_predicted = costs->peak_bytes_predicted;
    job->peak_bytes_measured = costs->peak_bytes_measured;
}

// A client that has all its results may leave before the end is told; its last READY had the costs.
void
tsi_watch_action(struct tsi_watch *watch, const struct tsi_sched_action *action)
{
    const bool is_last = action->kind == TSI_SCHED_TARGETS_READY && action->ready.is_last;
    const bool ends = action->kind == TSI_SCHED_JOB_ENDED || action->kind == TSI_SCHED_JOB_DROPPED;
    struct tsi_watch_job *job = is_last || ends ? tsi_watch_job(watch, action->job) : NULL;
    if (job == NULL || job->status != TESS_RUNNING) {
        return;
    }
    if (is_last) {
        note_costs(job, &action->ready.costs);
    } else if (action->kind == TSI_SCHED_JOB_ENDED) {
        note_costs(job, &action->ended.costs);
        end_job(watch, job, action->ended.status, action->ended.text);
    } else {
        job->tasks_run = action->program.tasks_run;
        end_job(watch, job, action->program.status, NULL);
    }
}

void
tsi_watch_stalls(struct tsi_loop *loop, uint64_t now)
{
    struct tsi_watch *watch = &loop->watch;
    const uint32_t slots = tsi_sched_view_slots(loop->sched);
    if (now < watch->stalls_ns + slots * LOOK_NS) {
        return;
    }
    while (watch->stalls.count > 0) {
        const struct tsi_stall stall = tsi_vec_pop(&watch->stalls);
        const struct tsi_watch_job *job = tsi_watch_job(watch, stall.job);
        if (job != NULL && job->status == TESS_RUNNING) {
            tsi_tally_stall(job->tally, &stall, now - watch->stalls_ns);
        }
    }
    for (uint32_t slot = 0; slot < slots; slot++) {
        const struct tsi_stall stall = tsi_sched_view_stall(loop->sched, slot);
        if (stall.threads > 0) {
            (void)tsi_vec_push(&watch->stalls, stall);
        }
    }
    watch->stalls_ns = now;
}

uint64_t
tsi_watch_begin_work(void)
{
    struct timespec spent = {0};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &spent);
    return (uint64_t)spent.tv_sec * TSI_SECOND + (uint64_t)spent.tv_nsec;
}

void
tsi_watch_end_work(struct tsi_watch *watch, uint64_t begun)
{
    watch->spent_ns += tsi_watch_begin_work() - begun;
}

void
tsi_watch_fini(struct tsi_watch *watch)
{
    size_t cursor = 0;
    uint64_t number;
    uint64_t job;
    while (tsi_map_next(&watch->jobs, &cursor, &number, &job)) {
        free_job((struct tsi_watch_job *)(uintptr_t)job);
    }
    tsi_map_fini(&watch->jobs);
    while (watch->names.count > 0) {
        tsi_free(tsi_vec_pop(&watch->names));
    }
    while (watch->failure_count > 0) {
        tsi_free(watch->failures[--watch->failure_count]);
    }
    tsi_vec_fini(&watch->names);
    tsi_map_fini(&watch->name_numbers);
    tsi_vec_fini(&watch->stalls);
    tsi_free(watch->spans);
}
