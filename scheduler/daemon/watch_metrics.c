// SPDX-License-Identifier: Apache-2.0
//
// The text format 0.0.4 of Prometheus. There is no label for a job or a task, so the number of
// series is bounded by workers and functions. Two workers may have one name, hence their `id`.

#include "engine/base/clock.h"
#include "scheduler/daemon/json.h"
#include "scheduler/daemon/loop.h"

struct metric {
    const char *name;
    const char *type;
    const char *help;
};

static const struct metric worker_metrics[] = {
    {"worker_threads", "gauge", "Threads of a worker."},
    {"worker_threads_busy", "gauge", "Threads that run a task."},
    {"worker_memory_bytes", "gauge", "Memory that chunks and workspaces take."},
    {"worker_memory_limit_bytes", "gauge", "Memory that they may take."},
    {"worker_process_memory_bytes", "gauge", "Memory of the worker's process, chunks included."},
    {"worker_runner_memory_bytes", "gauge", "Memory of its runners and their programs."},
    {"worker_cpu_seconds_total", "counter", "Processor time of the worker and its runners."},
    {"worker_disk_bytes", "gauge", "Chunks that are spilled."},
    {"worker_fetched_bytes_total", "counter", "Chunks that came from other processes."},
    {"worker_tasks_total", "counter", "Tasks of arrays that it has run."},
    {"worker_kernel_seconds_total", "counter", "Time of its threads in these tasks."},
    {"worker_memory_wait_seconds_total", "counter", "Time that its threads waited for memory."},
    {"worker_network_wait_seconds_total", "counter", "Time that its threads waited for inputs."},
    {"worker_disk_wait_seconds_total", "counter", "Time that its threads waited for the disk."},
};
enum { WORKER_METRICS = sizeof worker_metrics / sizeof *worker_metrics };

static const struct metric function_metrics[] = {
    {"function_runners", "gauge", "Runners that offer a function."},
    {"function_waiting", "gauge", "Its tasks that no runner has yet."},
    {"function_running", "gauge", "Those that runners have."},
    {"function_done_total", "counter", "Those that ended well."},
    {"function_failed_total", "counter", "Those that failed or were cancelled."},
    {"function_retried_total", "counter", "Its retries."},
};
enum { FUNCTION_METRICS = sizeof function_metrics / sizeof *function_metrics };

static double
measure_worker(const struct tsi_member *worker, int metric)
{
    const struct tsi_vitals *vitals = &worker->watched.vitals;
    const double values[WORKER_METRICS] = {
        worker->threads,
        vitals->busy,
        (double)vitals->memory_bytes,
        (double)worker->memory_bytes,
        (double)vitals->process_bytes,
        (double)vitals->runner_bytes,
        (double)vitals->cpu_ns / 1e9,
        (double)vitals->disk_bytes,
        (double)vitals->fetched_bytes,
        (double)worker->watched.tasks_done,
        (double)worker->watched.kernel_us / 1e6,
        (double)vitals->stalled_ns[TSI_STALL_MEMORY] / 1e9,
        (double)vitals->stalled_ns[TSI_STALL_NETWORK] / 1e9,
        (double)vitals->stalled_ns[TSI_STALL_DISK] / 1e9,
    };
    return values[metric];
}

static void
declare(const struct metric *metric, struct tsi_text *out)
{
    tsi_text_add(out, "# HELP tessera_%s %s\n# TYPE tessera_%s %s\n", metric->name, metric->help,
                 metric->name, metric->type);
}

static void
write_cluster(const struct tsi_loop *loop, struct tsi_text *out)
{
    const struct tsi_sched_stats stats = tsi_sched_stats(loop->sched);
    const struct tsi_sched_lost_work lost = tsi_sched_view_lost_work(loop->sched);
    const struct tsi_watch *watch = &loop->watch;
    const struct {
        struct metric metric;
        uint64_t value;
    } rows[] = {
        {{"uptime_seconds", "gauge", "Time since the scheduler started."},
         (tsi_clock_ns() - watch->start_ns) / TSI_SECOND},
        {{"workers", "gauge", "Workers that are connected."}, (uint64_t)stats.workers},
        {{"workers_lost_total", "counter", "Workers that died or fell silent."},
         stats.workers_lost},
        {{"chunks_lost_total", "counter", "Chunks whose last copy was lost."}, lost.chunks},
        {{"tasks_retried_total", "counter", "Tasks of arrays whose worker left before they ended."},
         lost.tasks},
        {{"tasks_repeated_total", "counter", "Overdue tasks that another worker was to repeat."},
         tsi_sched_view_repeats(loop->sched)},
        {{"calls_retried_total", "counter", "Calls that were queued again after a runner died."},
         tsi_queue_stats(loop->tasks.queue).retried_after_loss},
        {{"fetched_bytes_total", "counter", "Chunks that present and former workers have fetched."},
         watch->fetched_bytes},
        {{"clients", "gauge", "Sessions that are open."},
         (uint64_t)stats.clients - loop->tasks.has_commons},
        {{"jobs_running", "gauge", "Computes under way."},
         watch->jobs.count - (watch->ended - watch->forgotten)},
        {{"jobs_ended_total", "counter", "Computes that have ended."}, watch->ended},
        {{"jobs_failed_total", "counter", "Those that failed or were cancelled."}, watch->failed},
        {{"tasks_assigned", "gauge", "Tasks of arrays that workers have."}, stats.tasks_assigned},
        {{"tasks_total", "counter", "Tasks of arrays that were run."}, stats.tasks_done},
        {{"queue_bytes", "gauge", "Memory of calls, messages and their results."},
         tsi_queue_stats(loop->tasks.queue).bytes},
        {{"bad_frames_total", "counter", "Messages that were dropped."}, loop->bad_frames},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        declare(&rows[i].metric, out);
        tsi_text_add(out, "tessera_%s %llu\n", rows[i].metric.name,
                     (unsigned long long)rows[i].value);
    }
}

static void
write_workers(const struct tsi_loop *loop, int metric, struct tsi_text *out)
{
    declare(&worker_metrics[metric], out);
    for (size_t i = 0; i < loop->members.count; i++) {
        const struct tsi_member *member = loop->members.items[i];
        if (tsi_member_is_worker(member)) {
            tsi_text_add(out, "tessera_%s{id=\"%u\",worker=", worker_metrics[metric].name,
                         member->peer);
            tsi_json_quote(out, member->name);
            tsi_text_add(out, "} %.15g\n", measure_worker(member, metric));
        }
    }
}

static void
write_functions(const struct tsi_queue *queue, int metric, struct tsi_text *out)
{
    struct tsi_queue_function function;
    const void *cursor = NULL;
    declare(&function_metrics[metric], out);
    for (int i = 0; i < TSI_WATCH_FUNCTIONS && tsi_queue_next_function(queue, &cursor, &function);
         i++) {
        const uint64_t values[FUNCTION_METRICS] = {function.runners, function.waiting,
                                                   function.running, function.done,
                                                   function.failed,  function.retried};
        tsi_text_add(out, "tessera_%s{function=", function_metrics[metric].name);
        tsi_json_quote(out, function.name);
        tsi_text_add(out, "} %llu\n", (unsigned long long)values[metric]);
    }
}

void
tsi_watch_write_metrics(const struct tsi_loop *loop, struct tsi_text *out)
{
    write_cluster(loop, out);
    for (int metric = 0; metric < WORKER_METRICS; metric++) {
        write_workers(loop, metric, out);
    }
    for (int metric = 0; metric < FUNCTION_METRICS; metric++) {
        write_functions(loop->tasks.queue, metric, out);
    }
}
