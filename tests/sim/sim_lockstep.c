// SPDX-License-Identifier: Apache-2.0
//
// Messages arrive at once. Runs, fetches and requests to the disk are answered in the next round.

#include "tests/sim/sim_lockstep.h"

#include <stdio.h>
#include <stdlib.h>

#include "engine/base/check.h"
#include "engine/base/number.h"

enum { CLIENT = 1, FIRST_WORKER = 2, TASK_US = 1000, IDLE_ROUNDS_MAX = 100000 };

// The cores never look behind a handle, so all chunks and extents share this one.
static char handle;

static void
tell_sched(struct sim_lockstep *cluster, struct tsi_sched_event event)
{
    event.now_ns = cluster->now_ns;
    tsi_sched_step(cluster->sched, &event);
}

static void
tell_worker(struct sim_lockstep *cluster, uint32_t peer, struct tsi_worker_event event)
{
    struct tsi_worker *core = cluster->workers[peer - FIRST_WORKER].core;
    event.now_ns = cluster->now_ns;
    TSI_CHECK(core == NULL || tsi_worker_step(core, &event));
}

void
sim_lockstep_init(struct sim_lockstep *cluster, int workers, int threads, uint64_t memory_bytes)
{
    struct tsi_sched_config config = tsi_sched_config_default();
    config.suspect_ns = config.lost_ns = 0;
    *cluster = (struct sim_lockstep){.sched = tsi_sched_new(&config), .worker_count = workers};
    TSI_CHECK(cluster->sched != NULL && workers <= SIM_LOCKSTEP_WORKERS_MAX);
    tell_sched(cluster, (struct tsi_sched_event){.kind = TSI_SCHED_CLIENT_JOINED, .peer = CLIENT});
    const struct tsi_worker_config own = {.threads = threads,
                                          .memory_bytes = memory_bytes,
                                          .spills_max = 4,
                                          .spill_bytes = UINT64_C(1) << 56};
    for (int i = 0; i < workers; i++) {
        cluster->workers[i].core = tsi_worker_new(&own);
        TSI_CHECK(cluster->workers[i].core != NULL);
        tell_sched(cluster,
                   (struct tsi_sched_event){.kind = TSI_SCHED_WORKER_JOINED,
                                            .peer = FIRST_WORKER + (uint32_t)i,
                                            .worker_joined = {.threads = threads,
                                                              .memory_bytes = memory_bytes,
                                                              .name = "w",
                                                              .spill_bytes = own.spill_bytes}});
    }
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
    for (int i = 0; i < cluster->worker_count; i++) {
        close_worker(&cluster->workers[i]);
    }
    tsi_sched_free(cluster->sched);
    tsi_vec_fini(&cluster->taken);
    tsi_vec_fini(&cluster->done);
}

static void
take_targets(struct sim_lockstep *cluster, const struct tsi_sched_action *action)
{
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
    tell_worker(cluster, action->peer, event);
}

static void
report_done(struct sim_lockstep *cluster, uint32_t peer, const struct tsi_worker_action *action)
{
    tsi_vec_clear(&cluster->done);
    for (size_t i = 0; i < action->done.count; i++) {
        TSI_CHECK(tsi_vec_push(&cluster->done, action->done.items[i].completion));
        cluster->peak_bytes =
            tsi_number_larger_u64(cluster->peak_bytes, tsi_vec_last(&cluster->done).peak_bytes);
    }
    tell_sched(cluster,
               (struct tsi_sched_event){.kind = TSI_SCHED_TASKS_DONE,
                                        .peer = peer,
                                        .done = {cluster->done.items, cluster->done.count}});
}

static void
act_for_worker(struct sim_lockstep *cluster, uint32_t peer, const struct tsi_worker_action *action)
{
    static const struct tsi_error no_error;
    struct tsi_worker_event answer;
    switch (action->kind) {
    case TSI_WORKER_EXECUTE:
        cluster->runs++;
        cluster->inputs += action->execute.input_count;
        answer = (struct tsi_worker_event){.kind = TSI_WORKER_EXECUTED,
                                           .executed = {action->execute.run, TESS_OK, &handle,
                                                        action->execute.output_bytes, TASK_US,
                                                        .checksum = 1}};
        break;
    case TSI_WORKER_FETCH:
        answer = (struct tsi_worker_event){
            .kind = TSI_WORKER_FETCHED,
            .fetched = {action->fetch.key, action->fetch.peer, &handle, action->fetch.bytes}};
        break;
    case TSI_WORKER_SPILL:
        cluster->moves++;
        cluster->spilled_bytes += action->spill.bytes;
        answer = tsi_worker_disk_event(true, action->spill.request, &handle, &no_error);
        break;
    case TSI_WORKER_LOAD:
        cluster->moves++;
        answer = tsi_worker_disk_event(false, action->load.request, &handle, &no_error);
        break;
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
    TSI_CHECK(tsi_vec_push(&cluster->workers[peer - FIRST_WORKER].answers, answer));
}

static void
play_round(struct sim_lockstep *cluster)
{
    struct tsi_sched_action action;
    struct tsi_worker_action own;
    cluster->now_ns += (uint64_t)TASK_US * 1000;
    while (tsi_sched_poll(cluster->sched, cluster->now_ns, &action)) {
        act_for_sched(cluster, &action);
    }
    for (int i = 0; i < cluster->worker_count; i++) {
        struct sim_lockstep_worker *worker = &cluster->workers[i];
        const uint32_t peer = FIRST_WORKER + (uint32_t)i;
        for (size_t k = 0; k < worker->answers.count; k++) {
            tell_worker(cluster, peer, worker->answers.items[k]);
        }
        tsi_vec_clear(&worker->answers);
        while (worker->core != NULL && tsi_worker_poll(worker->core, cluster->now_ns, &own)) {
            act_for_worker(cluster, peer, &own);
        }
    }
}

static void
lose_first_worker(struct sim_lockstep *cluster)
{
    close_worker(&cluster->workers[0]);
    tell_sched(cluster, (struct tsi_sched_event){.kind = TSI_SCHED_WORKER_LEFT,
                                                 .peer = FIRST_WORKER,
                                                 .worker_left = {.text = "it was killed"}});
    for (int i = 1; i < cluster->worker_count; i++) {
        tell_worker(
            cluster, FIRST_WORKER + (uint32_t)i,
            (struct tsi_worker_event){.kind = TSI_WORKER_PEER_LEFT, .peer_left = {FIRST_WORKER}});
    }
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
        if (cluster->runs >= loss_at && cluster->workers[0].core != NULL) {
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
