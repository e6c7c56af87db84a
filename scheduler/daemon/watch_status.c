// SPDX-License-Identifier: Apache-2.0
//
// The documents of `tessera status` and `tessera profile`, which the page shows too.
// docs/cluster/watching.md names their fields.

#include "engine/base/clock.h"
#include "engine/base/saturate.h"
#include "scheduler/daemon/json.h"
#include "scheduler/daemon/loop.h"
#include "tessera/version.h"

// What a status lists at most.
enum { JOBS_MAX = 100, FINISHED_MAX = 20, OPERATIONS_MAX = 16 };

static void
write_place(const tess_profile_row *row, struct tsi_text *out)
{
    tsi_json_string(out, "operation", row->operation);
    tsi_json_string(out, "site", row->site);
}

// Runners have the name of their worker.
static void
write_runners(const struct tsi_loop *loop, const struct tsi_member *worker, struct tsi_text *out)
{
    const size_t count = tsi_queue_stats(loop->tasks.queue).running > 0 ? loop->members.count : 0;
    for (size_t i = 0; i < count; i++) {
        const struct tsi_member *guest = loop->members.items[i];
        struct tsi_queue_try running;
        if (strcmp(guest->name, worker->name) == 0 && tsi_watch_running(loop, guest, &running)) {
            tsi_json_open(out, NULL, '{');
            tsi_json_string(out, "operation", running.name);
            tsi_json_number(out, "pid", guest->pid);
            tsi_json_close(out, '}');
        }
    }
}

static void
write_running(const struct tsi_loop *loop, const struct tsi_member *worker, struct tsi_text *out)
{
    const struct tsi_watch *watch = &loop->watch;
    const struct tsi_vitals *vitals = &worker->watched.vitals;
    tsi_json_open(out, "running", '[');
    write_runners(loop, worker, out);
    for (uint32_t i = 0; i < vitals->running_count; i++) {
        const struct tsi_watch_job *job = tsi_watch_job(watch, tsi_key_job(vitals->running[i]));
        const uint32_t task = tsi_key_task(vitals->running[i]);
        if (job != NULL && tsi_tally_seek(job->tally, task)) {
            tsi_json_open(out, NULL, '{');
            tsi_json_number(out, "job", job->number);
            write_place(&job->tally->rows[job->tally->last], out);
            tsi_json_number(out, "chunk", task - job->tally->ranges[job->tally->last].base);
            tsi_json_close(out, '}');
        }
    }
    tsi_json_close(out, ']');
}

static void
write_flows(const struct tsi_vitals *vitals, struct tsi_text *out)
{
    tsi_json_open(out, "fetched_from", '[');
    for (uint32_t i = 0; i < vitals->flow_count; i++) {
        tsi_json_open(out, NULL, '{');
        tsi_json_number(out, "id", vitals->flows[i].peer);
        tsi_json_number(out, "bytes", vitals->flows[i].bytes);
        tsi_json_close(out, '}');
    }
    tsi_json_close(out, ']');
}

static void
write_resources(const struct tsi_member *worker, struct tsi_text *out)
{
    struct tsi_amounts amounts;
    (void)tsi_amounts_parse(worker->resources, strlen(worker->resources), &amounts);
    tsi_json_open(out, "resources", '{');
    for (int i = 0; i < amounts.count; i++) {
        tsi_text_add(out, "%s\"%s\": %.17g", i > 0 ? ", " : "", amounts.items[i].name,
                     amounts.items[i].amount);
    }
    tsi_json_close(out, '}');
}

static void
write_worker(const struct tsi_loop *loop, const struct tsi_member *worker, struct tsi_text *out)
{
    const struct tsi_vitals *vitals = &worker->watched.vitals;
    const struct tsi_sched_worker_view view = tsi_sched_view_worker(loop->sched, worker->peer);
    const struct tsi_stall *stall = vitals->stall.threads > 0 ? &vitals->stall : &view.stall;
    tsi_json_open(out, NULL, '{');
    tsi_json_number(out, "id", worker->peer);
    tsi_json_string(out, "name", worker->name);
    tsi_json_string(out, "address", worker->endpoint);
    tsi_json_number(out, "pid", worker->pid);
    tsi_json_string(out, "state",
                    view.is_suspect     ? "silent"
                    : view.is_draining  ? "draining"
                    : view.aside_ns > 0 ? "set aside"
                                        : "up");
    tsi_json_string(out, "host", view.host);
    tsi_json_string(out, "set_aside_because", view.aside_ns > 0 ? view.why_aside : NULL);
    tsi_json_number(out, "task_time_percent", (uint64_t)(100 * view.slowness));
    tsi_json_bool(out, "allows_pickle", worker->allows_pickle);
    tsi_json_bool(out, "has_nanny", worker->is_watched);
    write_resources(worker, out);
    tsi_json_number(out, "threads", worker->threads);
    tsi_json_number(out, "threads_busy", vitals->busy);
    tsi_json_string(out, "waits_for",
                    stall->threads > 0 ? tsi_stall_cause_name(stall->cause) : NULL);
    tsi_json_number(out, "memory_bytes", vitals->memory_bytes);
    tsi_json_number(out, "memory_limit_bytes", worker->memory_bytes);
    tsi_json_number(out, "process_bytes", vitals->process_bytes);
    tsi_json_number(out, "runner_bytes", vitals->runner_bytes);
    const struct tsi_queue_holdings holdings = tsi_locate_holdings(loop, worker);
    tsi_json_number(out, "object_bytes", holdings.object_bytes);
    tsi_json_number(out, "actors", holdings.actors);
    tsi_json_seconds(out, "cpu_seconds", vitals->cpu_ns);
    tsi_json_number(out, "cpu_percent", worker->watched.cpu_percent);
    tsi_json_number(out, "disk_bytes", vitals->disk_bytes);
    tsi_json_number(out, "disk_limit_bytes", worker->spill_bytes);
    tsi_json_number(out, "fetched_bytes", vitals->fetched_bytes);
    write_flows(vitals, out);
    tsi_json_number(out, "tasks_assigned", view.assigned);
    tsi_json_number(out, "tasks_done", worker->watched.tasks_done);
    write_running(loop, worker, out);
    tsi_json_close(out, '}');
}

// All that have tasks; or with `only_open` the first of those that have begun and not ended.
static void
write_operations(const struct tsi_tally *tally, bool only_open, struct tsi_text *out)
{
    uint32_t left = only_open ? OPERATIONS_MAX : tally->count;
    tsi_json_open(out, "operations", '[');
    for (uint32_t op = 0; op < tally->count && left > 0; op++) {
        const tess_profile_row *row = &tally->rows[op];
        const uint32_t total = tally->ranges[op].count;
        if (total == 0 || (only_open && (row->tasks == 0 || row->tasks >= total))) {
            continue;
        }
        left--;
        tsi_json_open(out, NULL, '{');
        write_place(row, out);
        tsi_json_number(out, "tasks_done", row->tasks);
        tsi_json_number(out, "tasks_total", total);
        tsi_json_seconds(out, "kernel_seconds", row->kernel_ns);
        tsi_json_seconds(out, "memory_seconds", row->memory_ns);
        tsi_json_seconds(out, "network_seconds", row->network_ns);
        tsi_json_seconds(out, "disk_seconds", row->disk_ns);
        tsi_json_close(out, '}');
    }
    tsi_json_close(out, ']');
}

static uint64_t
elapsed_ns(const struct tsi_watch_job *job)
{
    return (job->status == TESS_RUNNING ? tsi_clock_ns() : job->end_ns) - job->start_ns;
}

static void
open_job(const struct tsi_watch_job *job, struct tsi_text *out)
{
    tsi_json_open(out, NULL, '{');
    tsi_json_number(out, "id", job->number);
    write_place(&job->tally->rows[job->named_by], out);
    tsi_json_string(out, "status", tess_status_name(job->status));
    tsi_json_seconds(out, "seconds", elapsed_ns(job));
}

// What threads of workers wait for says more than that the scheduler has none to give tasks to.
static const char *
explain_wait(const struct tsi_loop *loop, uint32_t job, const char *otherwise)
{
    static const char *const texts[TSI_STALL_CAUSES] = {
        "memory: a worker has too little for its next task", "network: inputs are on their way",
        "disk: chunks are spilled or read back"};
    for (size_t i = 0; i < loop->members.count; i++) {
        const struct tsi_stall *stall = &loop->members.items[i]->watched.vitals.stall;
        if (stall->threads > 0 && stall->job == job) {
            return texts[stall->cause];
        }
    }
    return otherwise;
}

// At the pace so far. A job is walked depth first, so its operations advance together.
static uint64_t
estimate_left_ns(const struct tsi_watch_job *job, const struct tsi_sched_job_view *view)
{
    if (view->tasks_done == 0 || view->tasks_done > view->tasks_total) {
        return UINT64_MAX;
    }
    return tsi_saturate_multiply(elapsed_ns(job) / view->tasks_done,
                                 view->tasks_total - view->tasks_done);
}

static void
write_jobs(const struct tsi_loop *loop, struct tsi_text *out)
{
    uint64_t count = 0;
    tsi_json_open(out, "jobs", '[');
    for (size_t i = 0; i < loop->jobs.count; i++) {
        const struct tsi_watch_job *job = tsi_watch_job(&loop->watch, loop->jobs.items[i]->number);
        if (job == NULL || job->status != TESS_RUNNING || count++ >= JOBS_MAX) {
            continue;
        }
        const struct tsi_sched_job_view view = tsi_sched_view_job(loop->sched, job->number);
        open_job(job, out);
        tsi_json_seconds(out, "seconds_left", estimate_left_ns(job, &view));
        tsi_json_number(out, "tasks_total", view.tasks_total);
        tsi_json_number(out, "tasks_done", view.tasks_done);
        tsi_json_number(out, "tasks_assigned", view.assigned);
        tsi_json_number(out, "tasks_ready", view.ready);
        tsi_json_number(out, "tasks_blocked", view.blocked);
        tsi_json_string(out, "waits_for",
                        view.worker != NULL ? view.why_worker
                                            : explain_wait(loop, job->number, view.why));
        tsi_json_string(out, "waits_for_worker", view.worker);
        write_operations(job->tally, true, out);
        tsi_json_close(out, '}');
    }
    tsi_json_close(out, ']');
    tsi_json_number(out, "jobs_running", count);
}

static void
write_finished(const struct tsi_watch *watch, struct tsi_text *out)
{
    tsi_json_open(out, "finished", '[');
    for (uint64_t i = watch->ended; i > watch->forgotten && watch->ended - i < FINISHED_MAX; i--) {
        const struct tsi_watch_job *job = watch->history[(i - 1) % TSI_WATCH_HISTORY];
        open_job(job, out);
        tsi_json_string(out, "error", job->text);
        tsi_json_number(out, "tasks_done", job->tasks_run);
        tsi_json_number(out, "peak_bytes_predicted", job->peak_bytes_predicted);
        tsi_json_number(out, "peak_bytes_measured", job->peak_bytes_measured);
        tsi_json_close(out, '}');
    }
    tsi_json_close(out, ']');
}

static void
write_function(const struct tsi_queue_function *function, struct tsi_text *out)
{
    tsi_json_open(out, NULL, '{');
    tsi_json_string(out, "name", function->name);
    tsi_json_number(out, "runners", function->runners);
    tsi_json_number(out, "waiting", function->waiting);
    tsi_json_number(out, "running", function->running);
    tsi_json_number(out, "done", function->done);
    tsi_json_number(out, "failed", function->failed);
    tsi_json_number(out, "retried", function->retried);
    tsi_json_number(out, "ready", function->ready);
    tsi_json_seconds(out, "seconds_each",
                     function->duration_ns > 0 ? function->duration_ns : UINT64_MAX);
    tsi_json_string(out, "waits_for", function->waits_for);
    tsi_json_close(out, '}');
}

// In the order in which they are listed, so that a short screen shows those that matter.
enum use { USE_NOW, USE_BEFORE, USE_NEVER, USES };

static enum use
use_of(const struct tsi_queue_function *function)
{
    return function->waiting + function->running > 0 ? USE_NOW
           : function->done + function->failed > 0   ? USE_BEFORE
                                                     : USE_NEVER;
}

static void
write_functions(const struct tsi_queue *queue, struct tsi_text *out)
{
    struct tsi_queue_function function;
    int left = TSI_WATCH_FUNCTIONS;
    tsi_json_number(out, "queue_bytes", tsi_queue_stats(queue).bytes);
    tsi_json_open(out, "functions", '[');
    for (enum use use = USE_NOW; use < USES; use++) {
        const void *cursor = NULL;
        while (left > 0 && tsi_queue_next_function(queue, &cursor, &function)) {
            if (use_of(&function) == use) {
                write_function(&function, out);
                left--;
            }
        }
    }
    tsi_json_close(out, ']');
}

void
tsi_watch_write_status(const struct tsi_loop *loop, struct tsi_text *out)
{
    const struct tsi_sched_stats stats = tsi_sched_stats(loop->sched);
    tsi_json_open(out, NULL, '{');
    tsi_json_string(out, "version", tess_version());
    tsi_json_string(out, "address", loop->connection.address);
    tsi_json_string(out, "page", tsi_page_link(loop->page));
    tsi_json_string(out, "page_token", tsi_page_token(loop->page));
    tsi_json_number(out, "epoch", loop->connection.epoch);
    tsi_json_bool(out, "has_journal", loop->options->journal[0] != '\0');
    tsi_json_seconds(out, "seconds", tsi_clock_ns() - loop->watch.start_ns);
    tsi_json_seconds(out, "watch_seconds", loop->watch.spent_ns);
    tsi_json_number(out, "clients", (uint64_t)stats.clients - loop->tasks.has_commons);
    tsi_json_number(out, "threads", (uint64_t)stats.threads);
    tsi_json_number(out, "tasks_done", stats.tasks_done);
    tsi_json_number(out, "workers_lost", stats.workers_lost);
    tsi_watch_write_losses(loop, out);
    tsi_json_number(out, "tasks_repeated", tsi_sched_view_repeats(loop->sched));
    tsi_json_number(out, "fetched_bytes", loop->watch.fetched_bytes);
    tsi_json_open(out, "workers", '[');
    for (size_t i = 0; i < loop->members.count; i++) {
        if (tsi_member_is_worker(loop->members.items[i])) {
            write_worker(loop, loop->members.items[i], out);
        }
    }
    tsi_json_close(out, ']');
    write_jobs(loop, out);
    write_functions(loop->tasks.queue, out);
    tsi_watch_write_tasks(loop, out);
    write_finished(&loop->watch, out);
    tsi_watch_write_failures(&loop->watch, out);
    tsi_json_close(out, '}');
}

void
tsi_watch_write_profile(const struct tsi_loop *loop, const struct tsi_watch_job *job,
                        struct tsi_text *out)
{
    const uint64_t threads = (uint64_t)tsi_sched_stats(loop->sched).threads;
    open_job(job, out);
    tsi_json_number(out, "threads", threads);
    tsi_json_seconds(out, "idle_seconds", tsi_tally_idle_ns(job->tally, threads * elapsed_ns(job)));
    write_operations(job->tally, false, out);
    tsi_json_close(out, '}');
}
