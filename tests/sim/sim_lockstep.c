// SPDX-License-Identifier: Apache-2.0
//
// Messages arrive at once. Runs, fetches and requests to the disk are answered in the first round
// after they are done. The scheduler decides nothing until the time that it was charged has passed.
// A fetch always succeeds, and does not wait for its holder's disk.

#include "tests/sim/sim_lockstep.h"

#include <stdio.h>
#include <stdlib.h>

#include "engine/base/check.h"
#include "engine/base/hash.h"
#include "engine/base/number.h"

enum { CLIENT = 1, FIRST_WORKER = 2, TASK_US = 1000, IDLE_ROUNDS_MAX = 100000 };

// The cores never look behind a handle, so all chunks and extents share this one.
static char handle;

static void
charge_message(struct sim_lockstep *cluster, size_t tasks)
{
    const struct sim_lockstep_model *model = cluster->model;
    const uint64_t ns = model != NULL ? model->message_ns + tasks * model->task_ns : 0;
    cluster->messages++;
    cluster->sched_busy_ns += ns;
    cluster->sched_free_ns = tsi_number_larger_u64(cluster->sched_free_ns, cluster->now_ns) + ns;
}

static void
step_sched(struct sim_lockstep *cluster, struct tsi_sched_event event)
{
    event.now_ns = cluster->now_ns;
    charge_message(cluster, event.kind == TSI_SCHED_TASKS_DONE ? event.done.count : 0);
    tsi_sched_step(cluster->sched, &event);
}

static void
read_reports(struct sim_lockstep *cluster)
{
    const struct tsi_completion *items = cluster->done.items;
    for (size_t i = 0; i < cluster->reports.count; i++) {
        const struct sim_lockstep_report *report = &cluster->reports.items[i];
        step_sched(cluster, (struct tsi_sched_event){.kind = TSI_SCHED_TASKS_DONE,
                                                     .peer = report->peer,
                                                     .done = {items, report->count}});
        items += report->count;
    }
    tsi_vec_clear(&cluster->reports);
    tsi_vec_clear(&cluster->done);
}

// Other events are rare, and do not wait for the scheduler's turn.
static void
tell_sched(struct sim_lockstep *cluster, struct tsi_sched_event event)
{
    read_reports(cluster);
    step_sched(cluster, event);
}

static void
tell_worker(struct sim_lockstep *cluster, uint32_t peer, struct tsi_worker_event event)
{
    struct sim_lockstep_worker *worker = &cluster->workers.items[peer - FIRST_WORKER];
    event.now_ns = worker->due_ns = cluster->now_ns;
    TSI_CHECK(worker->core == NULL || tsi_worker_step(worker->core, &event));
}

void
sim_lockstep_add_worker(struct sim_lockstep *cluster)
{
    const struct tsi_worker_config *own = &cluster->config;
    const struct sim_lockstep_worker worker = {.core = tsi_worker_new(own), .slowness = 1};
    const uint32_t peer = FIRST_WORKER + (uint32_t)cluster->workers.count;
    const uint64_t delay_ns = cluster->model != NULL ? 2 * cluster->model->round_ns : 0;
    TSI_CHECK(worker.core != NULL && tsi_vec_push(&cluster->workers, worker));
    tell_sched(cluster, (struct tsi_sched_event){
                            .kind = TSI_SCHED_WORKER_JOINED,
                            .peer = peer,
                            .worker_joined = {.threads = own->threads,
                                              .memory_bytes = own->memory_bytes,
                                              .name = "w",
                                              .spill_bytes = own->spill_bytes,
                                              .delay_us = (uint32_t)(delay_ns / 1000)}});
}

void
sim_lockstep_init(struct sim_lockstep *cluster, int workers, int threads, uint64_t memory_bytes,
                  const struct sim_lockstep_model *model)
{
    struct tsi_sched_config config = tsi_sched_config_default();
    config.suspect_ns = config.lost_ns = 0;
    *cluster = (struct sim_lockstep){.sched = tsi_sched_new(&config),
                                     .model = model,
                                     .config = {.threads = threads,
                                                .memory_bytes = memory_bytes,
                                                .spills_max = 4,
                                                .spill_bytes = UINT64_C(1) << 56}};
    TSI_CHECK(cluster->sched != NULL);
    tell_sched(cluster, (struct tsi_sched_event){.kind = TSI_SCHED_CLIENT_JOINED, .peer = CLIENT});
    for (int i = 0; i < workers; i++) {
        sim_lockstep_add_worker(cluster);
    }
    cluster->messages = cluster->sched_busy_ns = cluster->sched_free_ns = 0;
}

static void
close_worker(struct sim_lockstep_worker *worker)
{
    if (worker->core != NULL) {
        tsi_worker_free(worker->core, NULL, NULL, NULL);
    }
    worker->core = NULL;
    tsi_vec_fini(&worker->answers);
}

void
sim_lockstep_fini(struct sim_lockstep *cluster)
{
    for (size_t i = 0; i < cluster->workers.count; i++) {
        close_worker(&cluster->workers.items[i]);
    }
    tsi_vec_fini(&cluster->workers);
    tsi_sched_free(cluster->sched);
    tsi_vec_fini(&cluster->taken);
    tsi_vec_fini(&cluster->reports);
    tsi_vec_fini(&cluster->done);
}

static void
take_targets(struct sim_lockstep *cluster, const struct tsi_sched_action *action)
{
    charge_message(cluster, 0);
    tsi_vec_clear(&cluster->taken);
    for (size_t i = 0; i < action->ready.count; i++) {
        TSI_CHECK(tsi_vec_push(&cluster->taken, action->ready.items[i].task));
    }
    tell_sched(cluster,
               (struct tsi_sched_event){
                   .kind = TSI_SCHED_TARGETS_TAKEN,
                   .peer = CLIENT,
                   .targets_taken = {action->job, cluster->taken.items, cluster->taken.count}});
}

static void
act_for_sched(struct sim_lockstep *cluster, const struct tsi_sched_action *action)
{
    struct tsi_worker_event event;
    switch (action->kind) {
    case TSI_SCHED_SEND_PROGRAM:
        event = (struct tsi_worker_event){
            .kind = TSI_WORKER_PROGRAM,
            .program = {.job = action->job, .program = action->program.program}};
        break;
    case TSI_SCHED_ASSIGN:
        event = (struct tsi_worker_event){.kind = TSI_WORKER_ASSIGNED, .assigned = action->assign};
        break;
    case TSI_SCHED_RETRACT:
        event = (struct tsi_worker_event){.kind = TSI_WORKER_RETRACT, .retract = action->retract};
        break;
    case TSI_SCHED_COPY:
        event = (struct tsi_worker_event){.kind = TSI_WORKER_COPY, .copy = action->copy};
        break;
    case TSI_SCHED_FREE:
        event = (struct tsi_worker_event){.kind = TSI_WORKER_FREE, .free = action->free};
        break;
    case TSI_SCHED_DROP_JOB:
        event = (struct tsi_worker_event){.kind = TSI_WORKER_DROP_JOB, .drop_job = {action->job}};
        break;
    case TSI_SCHED_JOB_ACCEPTED:
        cluster->last_job = action->job;
        return;
    case TSI_SCHED_TARGETS_READY:
        take_targets(cluster, action);
        return;
    case TSI_SCHED_JOB_ENDED:
        if (action->ended.status != TESS_OK) {
            printf("the job failed: %s\n", action->ended.text);
            exit(1);
        }
        cluster->has_ended = true;
        return;
    default:
        return;
    }
    // The daemon combines the messages of one turn.
    struct sim_lockstep_worker *worker = &cluster->workers.items[action->peer - FIRST_WORKER];
    if (worker->told_ns != cluster->now_ns) {
        worker->told_ns = cluster->now_ns;
        charge_message(cluster, 0);
    }
    tell_worker(cluster, action->peer, event);
}

static void
report_done(struct sim_lockstep *cluster, uint32_t peer, const struct tsi_worker_action *action)
{
    for (size_t i = 0; i < action->done.count; i++) {
        TSI_CHECK(tsi_vec_push(&cluster->done, action->done.items[i].completion));
        cluster->peak_bytes =
            tsi_number_larger_u64(cluster->peak_bytes, tsi_vec_last(&cluster->done).peak_bytes);
    }
    TSI_CHECK(
        tsi_vec_push(&cluster->reports, ((struct sim_lockstep_report){peer, action->done.count})));
}

static void
answer(struct sim_lockstep_worker *worker, uint64_t due_ns, struct tsi_worker_event event)
{
    TSI_CHECK(tsi_vec_push(&worker->answers, ((struct sim_lockstep_answer){due_ns, event})));
    worker->due_ns = tsi_number_smaller_u64(worker->due_ns, due_ns);
}

static void
execute(struct sim_lockstep *cluster, struct sim_lockstep_worker *worker,
        const struct tsi_worker_action *action)
{
    uint64_t ns = (uint64_t)TASK_US * 1000;
    if (cluster->model != NULL) {
        const double noise = (double)(tsi_hash_add(1, cluster->runs) % 2001) / 1000 - 1;
        ns = (uint64_t)((double)action->execute.cost_ns * worker->slowness *
                        (1 + noise * cluster->model->jitter));
    }
    cluster->runs++;
    cluster->inputs += action->execute.input_count;
    cluster->busy_ns += ns;
    answer(worker, cluster->now_ns + ns,
           (struct tsi_worker_event){.kind = TSI_WORKER_EXECUTED,
                                     .executed = {action->execute.run, TESS_OK, &handle,
                                                  action->execute.output_bytes,
                                                  (uint32_t)(ns / 1000), .checksum = 1}});
}

// Queues `bytes` at a device that is free at `*free_ns`, and returns when they are through.
static uint64_t
occupy(uint64_t *free_ns, uint64_t now_ns, uint64_t bytes, double bytes_per_ns)
{
    *free_ns = tsi_number_larger_u64(*free_ns, now_ns) + (uint64_t)((double)bytes / bytes_per_ns);
    return *free_ns;
}

static void
fetch(struct sim_lockstep *cluster, struct sim_lockstep_worker *worker,
      const struct tsi_worker_action *action)
{
    const struct sim_lockstep_model *model = cluster->model;
    const uint64_t bytes = action->fetch.bytes;
    uint64_t due_ns = cluster->now_ns;
    if (model != NULL && action->fetch.peer >= FIRST_WORKER) {
        struct sim_lockstep_worker *holder =
            &cluster->workers.items[action->fetch.peer - FIRST_WORKER];
        const uint64_t asked_ns = cluster->now_ns + model->round_ns;
        due_ns = tsi_number_larger_u64(
            occupy(&holder->sent_ns, asked_ns, bytes, model->link_bytes_per_ns),
            occupy(&worker->received_ns, asked_ns, bytes, model->link_bytes_per_ns));
    }
    cluster->fetched_bytes += bytes;
    answer(worker, due_ns,
           (struct tsi_worker_event){
               .kind = TSI_WORKER_FETCHED,
               .fetched = {action->fetch.key, action->fetch.peer, &handle, bytes}});
}

static void
use_disk(struct sim_lockstep *cluster, struct sim_lockstep_worker *worker, bool is_write,
         uint32_t request, uint64_t bytes)
{
    static const struct tsi_error no_error;
    const struct sim_lockstep_model *model = cluster->model;
    cluster->moves++;
    cluster->spilled_bytes += is_write ? bytes : 0;
    answer(worker,
           model != NULL
               ? occupy(&worker->disk_ns, cluster->now_ns, bytes, model->disk_bytes_per_ns)
               : cluster->now_ns,
           tsi_worker_disk_event(is_write, request, &handle, &no_error));
}

static void
act_for_worker(struct sim_lockstep *cluster, uint32_t peer, const struct tsi_worker_action *action)
{
    struct sim_lockstep_worker *worker = &cluster->workers.items[peer - FIRST_WORKER];
    switch (action->kind) {
    case TSI_WORKER_EXECUTE:
        execute(cluster, worker, action);
        return;
    case TSI_WORKER_FETCH:
        fetch(cluster, worker, action);
        return;
    case TSI_WORKER_SPILL:
        use_disk(cluster, worker, true, action->spill.request, action->spill.bytes);
        return;
    case TSI_WORKER_LOAD:
        use_disk(cluster, worker, false, action->load.request, action->load.bytes);
        return;
    case TSI_WORKER_REPORT_DONE:
        report_done(cluster, peer, action);
        return;
    case TSI_WORKER_REPORT_ENDED:
        tell_sched(cluster, (struct tsi_sched_event){.kind = TSI_SCHED_ATTEMPT_ENDED,
                                                     .peer = peer,
                                                     .attempt = action->ended});
        return;
    case TSI_WORKER_REPORT_DROPPED:
        tell_sched(cluster, (struct tsi_sched_event){.kind = TSI_SCHED_DROPPED,
                                                     .peer = peer,
                                                     .dropped = action->dropped});
        return;
    case TSI_WORKER_REPORT_COPIED:
        tell_sched(cluster, (struct tsi_sched_event){
                                .kind = TSI_SCHED_COPIED, .peer = peer, .copied = action->copied});
        return;
    default:
        return;
    }
}

static void
play_worker(struct sim_lockstep *cluster, uint32_t peer)
{
    struct sim_lockstep_worker *worker = &cluster->workers.items[peer - FIRST_WORKER];
    struct tsi_worker_action action;
    uint64_t next_ns = UINT64_MAX;
    size_t left = 0;
    for (size_t k = 0; k < worker->answers.count; k++) {
        const struct sim_lockstep_answer *item = &worker->answers.items[k];
        if (item->due_ns <= cluster->now_ns) {
            tell_worker(cluster, peer, item->event);
        } else {
            next_ns = tsi_number_smaller_u64(next_ns, item->due_ns);
            worker->answers.items[left++] = *item;
        }
    }
    worker->answers.count = left;
    worker->due_ns = next_ns;
    while (worker->core != NULL && tsi_worker_poll(worker->core, cluster->now_ns, &action)) {
        act_for_worker(cluster, peer, &action);
    }
    if (worker->core != NULL) {
        worker->due_ns = tsi_number_smaller_u64(worker->due_ns, tsi_worker_deadline(worker->core));
    }
}

static void
play_round(struct sim_lockstep *cluster)
{
    struct tsi_sched_action action;
    cluster->now_ns += cluster->model != NULL ? cluster->model->round_ns : (uint64_t)TASK_US * 1000;
    if (cluster->sched_free_ns <= cluster->now_ns) {
        read_reports(cluster);
        while (tsi_sched_poll(cluster->sched, cluster->now_ns, &action)) {
            act_for_sched(cluster, &action);
        }
    }
    for (size_t i = 0; i < cluster->workers.count; i++) {
        if (cluster->workers.items[i].due_ns <= cluster->now_ns) {
            play_worker(cluster, FIRST_WORKER + (uint32_t)i);
        }
    }
}

static void
lose_first_worker(struct sim_lockstep *cluster)
{
    close_worker(&cluster->workers.items[0]);
    tell_sched(cluster, (struct tsi_sched_event){.kind = TSI_SCHED_WORKER_LEFT,
                                                 .peer = FIRST_WORKER,
                                                 .worker_left = {.text = "it was killed"}});
    for (size_t i = 1; i < cluster->workers.count; i++) {
        tell_worker(
            cluster, FIRST_WORKER + (uint32_t)i,
            (struct tsi_worker_event){.kind = TSI_WORKER_PEER_LEFT, .peer_left = {FIRST_WORKER}});
    }
}

void
sim_lockstep_release(struct sim_lockstep *cluster, uint32_t job)
{
    tell_sched(cluster, (struct tsi_sched_event){
                            .kind = TSI_SCHED_JOB_RELEASED, .peer = CLIENT, .job = {job}});
}

uint32_t
sim_lockstep_run(struct sim_lockstep *cluster, const struct tsi_program *program, uint64_t loss_at)
{
    cluster->has_ended = false;
    tell_sched(cluster, (struct tsi_sched_event){
                            .kind = TSI_SCHED_JOB_SUBMITTED,
                            .peer = CLIENT,
                            .job_submitted = {.token = cluster->last_job + 1, .program = program}});
    for (int idle = 0; !cluster->has_ended;) {
        const uint64_t before = cluster->runs;
        if (cluster->runs >= loss_at && cluster->workers.items[0].core != NULL) {
            lose_first_worker(cluster);
        }
        play_round(cluster);
        idle = cluster->runs > before ? 0 : idle + 1;
        if (idle > IDLE_ROUNDS_MAX) {
            printf("the job makes no progress\n");
            exit(1);
        }
    }
    return cluster->last_job;
}
