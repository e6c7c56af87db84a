// SPDX-License-Identifier: Apache-2.0
//
// The embedded runtime: the two real cores, driven by the threads that execute the tasks.
//
// There is no thread that only schedules. A thread that has finished a task feeds the completions
// to the worker's core and pumps actions between the cores, unless another thread is doing so. A
// chain of small tasks therefore costs no switch between threads. The session's thread pumps too
// when it submits, cancels or releases.

#include "engine/runtime/local.h"

#include <stdlib.h>

#include "engine/base/cache.h"
#include "engine/base/clock.h"
#include "engine/base/log.h"
#include "engine/base/machine.h"
#include "engine/base/pages.h"
#include "engine/base/thread.h"
#include "engine/program/codec.h"

// Leaves to chunks what outputs that are put aside, and the rest of the blocks that chunks are in,
// do not take of the memory; but half of it in any case.
static void
tell_limit(struct tsi_local *local)
{
    struct tsi_worker_event event = {.kind = TSI_WORKER_LIMITED};
    const uint64_t aside = local->aside_bytes;
    const uint64_t left = aside < local->memory_bytes ? local->memory_bytes - aside : 0;
    const uint64_t beside = local->beside_steps * (local->memory_bytes / TSI_LOCAL_BESIDE_STEPS);
    event.limited.memory_bytes = left - (beside < left / 2 ? beside : left / 2);
    tsi_local_worker_event(local, &event);
}

void
tsi_local_fit(struct tsi_local *local)
{
    const uint64_t step = local->memory_bytes / TSI_LOCAL_BESIDE_STEPS;
    const uint64_t steps = step > 0 ? tsi_buf_bytes_beside() / step : 0;
    if (steps != local->beside_steps) {
        local->beside_steps = steps;
        tell_limit(local);
    }
}

// Finds out what outputs take that are put aside.
static void
share_memory(struct tsi_local *local)
{
    uint64_t aside = 0;
    size_t cursor = 0;
    uint64_t key;
    uint64_t value;
    while (tsi_map_next(&local->jobs_by_token, &cursor, &key, &value)) {
        const struct tsi_local_job *job = (const struct tsi_local_job *)(uintptr_t)value;
        aside += job->future != NULL ? job->future->aside_bytes : 0;
    }
    if (aside != local->aside_bytes) {
        local->aside_bytes = aside;
        tell_limit(local);
    }
}

// What the session takes at most, of which there may be several: its chunks with their blocks, and
// what these may grow by until tsi_local_fit() looks again. Threads that write to disk would else
// wait for what nobody gives back.
static int64_t
expected_bytes(const struct tsi_local *local)
{
    const uint64_t most = (uint64_t)1 << 50;
    const uint64_t bytes = local->memory_bytes < most ? local->memory_bytes : most;
    return (int64_t)(bytes + bytes / 32);
}

static void
submit_to_cores(struct tsi_local *local, struct tess_future *future)
{
    struct tsi_local_job *job = tsi_calloc(1, sizeof *job);
    const uint64_t limit_bytes = (uint64_t)expected_bytes(local);
    tsi_cache_fit(limit_bytes); // not to the sum of all open sessions
    tsi_pages_hold(1, limit_bytes);
    pthread_mutex_lock(&local->lock);
    if (job == NULL ||
        !tsi_map_put(&local->jobs_by_token, local->next_token, (uint64_t)(uintptr_t)job)) {
        pthread_mutex_unlock(&local->lock);
        tsi_pages_hold(-1, limit_bytes);
        tsi_free(job);
        tsi_future_end(future, TESS_ENOMEM, "compute: out of memory");
        tsi_future_unref(future);
        return;
    }
    job->token = local->next_token++;
    job->limit_bytes = limit_bytes;
    job->future = future;
    job->refs = 1;
    job->plan = future->plan;
    future->plan_taken = true;
    job->used_by_sched = true;
    future->backend_data = job;
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_SUBMITTED, .peer = TSI_LOCAL_CLIENT};
    event.job_submitted.token = job->token;
    event.job_submitted.program = job->plan.program;
    tsi_local_join_worker(local);
    if (future->aside_bytes > 0 || local->aside_bytes > 0) {
        share_memory(local);
    }
    tsi_local_sched_event(local, &event);
    tsi_local_move(local);
    if (!local->joined && future->backend_data != NULL) {
        tsi_local_fail_job(local, job, "compute: out of memory");
        tsi_local_move(local);
    }
    tsi_local_help_and_unlock(local, future);
}

static void
local_submit(struct tsi_backend *backend, struct tess_future *future)
{
    struct tsi_local *local = (struct tsi_local *)backend;
    struct tsi_program *program = future->plan.program;
    program->is_embedded = true;
    tsi_origin_arrive(&program->origin);
    tsi_exec_look_up(program, NULL);
    future->progress.workers = 1;
    future->tally = tsi_tally_new(program);
    if (future->report.program_bytes == 0) { // a prepared compute remembers it
        future->report.program_bytes = tsi_program_encoded_bytes(program);
    }
    if (tsi_local_run_directly(local, future)) {
        tsi_future_unref(future);
    } else {
        submit_to_cores(local, future);
    }
}

static void
local_cancel(struct tsi_backend *backend, struct tess_future *future)
{
    struct tsi_local *local = (struct tsi_local *)backend;
    pthread_mutex_lock(&local->lock);
    const struct tsi_local_job *job = future->backend_data;
    if (job != NULL) {
        struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_CANCELLED, .peer = TSI_LOCAL_CLIENT};
        event.job.job = job->number;
        tsi_local_sched_event(local, &event);
    }
    tsi_local_pump_and_unlock(local);
}

static void
local_release(struct tsi_backend *backend, uint64_t number)
{
    struct tsi_local *local = (struct tsi_local *)backend;
    pthread_mutex_lock(&local->lock);
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_RELEASED, .peer = TSI_LOCAL_CLIENT};
    event.job.job = (uint32_t)number;
    tsi_local_sched_event(local, &event);
    tsi_local_pump_and_unlock(local);
}

static void
local_release_part(struct tsi_backend *backend, uint64_t number, uint32_t base)
{
    struct tsi_local *local = (struct tsi_local *)backend;
    pthread_mutex_lock(&local->lock);
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_AMENDED, .peer = TSI_LOCAL_CLIENT};
    event.job_amended.job = (uint32_t)number;
    event.job_amended.amendment = (struct tsi_amendment){TSI_AMEND_RELEASED, base};
    tsi_local_sched_event(local, &event);
    tsi_local_pump_and_unlock(local);
}

static tess_status
local_pin(struct tsi_backend *backend, uint64_t number, uint32_t task, struct tsi_buf **chunk)
{
    struct tsi_local *local = (struct tsi_local *)backend;
    const tsi_key key = tsi_key_of((uint32_t)number, task);
    uint64_t bytes = 0;
    tess_status status = TESS_ELOST;
    pthread_mutex_lock(&local->lock);
    struct tsi_buf *held = tsi_worker_chunk(local->worker, key, &bytes);
    if (held != NULL) {
        *chunk = tsi_local_span_of(held);
        tsi_worker_chunk_served(local->worker, key);
        status = *chunk != NULL ? TESS_OK : TESS_ENOMEM;
    } else if (tsi_worker_chunk_demand(local->worker, key)) {
        tsi_local_move(local);
        status = TESS_RUNNING;
    }
    tsi_local_unlock(local, TSI_LOCAL_LEAVES);
    return status;
}

static bool
local_has_thread(const struct tsi_backend *backend)
{
    const struct tsi_local *local = (const struct tsi_local *)backend;
    for (int i = 0; i < local->thread_count; i++) {
        if (pthread_equal(local->threads[i], pthread_self()) != 0) {
            return true;
        }
    }
    return false;
}

static struct tsi_estimate_crew
local_crew(struct tsi_backend *backend)
{
    const struct tsi_local *local = (struct tsi_local *)backend;
    return (struct tsi_estimate_crew){
        .workers = 1, .threads = local->thread_count, .memory_bytes = local->memory_bytes};
}

static void
release_chunk(void *, void *handle)
{
    tsi_buf_unref(handle);
}

static void
free_jobs(struct tsi_local *local)
{
    size_t cursor = 0;
    uint64_t key;
    uint64_t value;
    while (tsi_map_next(&local->jobs_by_token, &cursor, &key, &value)) {
        struct tsi_local_job *job = (struct tsi_local_job *)(uintptr_t)value;
        if (job->future != NULL) {
            tsi_pages_hold(-1, job->limit_bytes);
            tsi_future_end(job->future, TESS_ECLOSED, "compute: the session was closed");
            tsi_future_unref(job->future);
        }
        tsi_local_unref_job(job);
    }
    tsi_map_fini(&local->jobs_by_token);
    tsi_map_fini(&local->jobs_by_number);
}

static void
local_free(struct tsi_local *local)
{
    tsi_waiters_free(local->waiters);
    tsi_local_spill_close(local);
    tsi_worker_free(local->worker, release_chunk, NULL, NULL);
    tsi_sched_free(local->sched);
    for (size_t i = 0; i < local->deliveries.count; i++) {
        tsi_buf_unref(local->deliveries.items[i].chunk);
    }
    tsi_attempts_fini(&local->attempts);
    free_jobs(local);
    tsi_vec_fini(&local->deliveries);
    tsi_vec_fini(&local->awaited);
    tsi_files_free(local->attempts.files);
    tsi_pages_expect(-expected_bytes(local));
    tsi_team_free(local->team);
    pthread_mutex_destroy(&local->inbox.lock);
    pthread_mutex_destroy(&local->lock);
    tsi_free(local);
}

static void
join_threads(struct tsi_local *local)
{
    pthread_mutex_lock(&local->lock);
    local->closing = true;
    tsi_attempts_cancel(&local->attempts);
    tsi_local_unlock(local, TSI_LOCAL_LEAVES);
    for (int i = 0; i < local->thread_count; i++) {
        pthread_join(local->threads[i], NULL);
    }
    tsi_pages_add_threads(-local->thread_count);
}

static void
local_close(struct tsi_backend *backend)
{
    struct tsi_local *local = (struct tsi_local *)backend;
    join_threads(local);
    local_free(local);
}

// Tells the cores about each other: one worker, one client. False when memory is out.
static bool
introduce(struct tsi_local *local)
{
    struct tsi_sched_event event = {.kind = TSI_SCHED_CLIENT_JOINED, .peer = TSI_LOCAL_CLIENT};
    tsi_local_join_worker(local);
    tsi_local_sched_event(local, &event);
    tsi_local_move(local);
    return local->joined && tsi_sched_stats(local->sched).clients == 1;
}

static bool
make_cores(struct tsi_local *local, uint64_t memory_bytes)
{
    struct tsi_sched_config sched = tsi_sched_config_default();
    sched.suspect_ns = 0;
    sched.lost_ns = 0;
    sched.client_lease_ns = 0;
    sched.prefetch_bytes_max = 1 << 20;
    sched.lineage_max = 64; // only a disk that fails loses kept chunks here
    const struct tsi_worker_config worker = {
        .threads = local->thread_count,
        .runs_ahead = TSI_RUNS_AHEAD,
        .memory_bytes = memory_bytes,
        .spills_max = local->spill_bytes > 0 ? TSI_SPILL_REQUESTS : 0,
        .spill_bytes = local->spill_bytes,
    };
    local->sched = tsi_sched_new(&sched);
    local->worker = tsi_worker_new(&worker);
    local->team = tsi_team_new(local->thread_count, tsi_local_demand, local);
    if (local->attempts.files != NULL) {
        tsi_files_are_own(local->attempts.files);
    }
    local->waiters = tsi_waiters_new(&local->attempts, local->thread_count, NULL,
                                     tsi_local_report_waiting, local);
    return local->sched != NULL && local->worker != NULL && local->attempts.files != NULL &&
           local->waiters != NULL && local->team != NULL;
}

// Starts the threads; if not all start, those that did are joined.
static bool
start_threads(struct tsi_local *local, int count)
{
    bool is_good = true;
    while (is_good && local->thread_count < count) {
        pthread_t *thread = &local->threads[local->thread_count];
        is_good = tsi_thread_create(thread, tsi_local_thread, local) == 0;
        local->thread_count += is_good ? 1 : 0;
    }
    tsi_pages_add_threads(local->thread_count);
    if (!is_good) {
        join_threads(local);
    }
    return is_good;
}

static int
choose_thread_count(const struct tess_session_options *options)
{
    if (options->threads > 0) {
        return options->threads;
    }
    const char *text = getenv("TESSERA_NUM_THREADS");
    char *end = NULL;
    const long count = strtol(text != NULL ? text : "", &end, 10);
    if (*end != '\0' || count < 0 || count > TSI_THREADS_MAX) {
        tsi_log(TSI_LOG_WARNING, "TESSERA_NUM_THREADS is ignored",
                "it must be an integer from 0 to %d", TSI_THREADS_MAX);
    } else if (count > 0) {
        return (int)count;
    }
    return tsi_machine_threads(tsi_machine_processors(), options->memory_limit_bytes);
}

struct tsi_backend *
tsi_local_open(const struct tess_session_options *options, struct tsi_error *error)
{
    const int wanted = choose_thread_count(options);
    const int count = wanted < TSI_THREADS_MAX ? wanted : TSI_THREADS_MAX;
    const uint64_t limit = options->memory_limit_bytes;
    const uint64_t most = tsi_machine_chunk_bytes();
    const uint64_t memory_bytes = limit == 0 || limit > most ? most : limit;
    struct tsi_local *local = tsi_calloc(1, sizeof *local);
    if (local == NULL) {
        tsi_error_set(error, TESS_ENOMEM, "session: out of memory");
        return NULL;
    }
    local->backend = (struct tsi_backend){.submit = local_submit,
                                          .cancel = local_cancel,
                                          .release = local_release,
                                          .release_part = local_release_part,
                                          .pin = local_pin,
                                          .has_thread = local_has_thread,
                                          .crew = local_crew,
                                          .scratch = tsi_local_scratch,
                                          .is_local = true,
                                          .close = local_close};
    pthread_mutex_init(&local->lock, NULL);
    pthread_mutex_init(&local->inbox.lock, NULL);
    tsi_attempts_init(&local->attempts, tsi_files_new(NULL, 0));
    local->next_token = 1;
    local->thread_count = count;
    if (!tsi_local_spill_open(local, options) || !make_cores(local, memory_bytes)) {
        tsi_error_set(error, TESS_ENOMEM, "session: out of memory");
        local_free(local);
        return NULL;
    }
    local->memory_bytes = memory_bytes;
    tsi_pages_expect(expected_bytes(local));
    if (!introduce(local)) {
        tsi_error_set(error, TESS_ENOMEM, "session: out of memory");
        local_free(local);
        return NULL;
    }
    local->thread_count = 0;
    if (!start_threads(local, count)) {
        tsi_error_set(error, TESS_ENOMEM, "session: cannot start %d threads", count);
        local_free(local);
        return NULL;
    }
    return &local->backend;
}
