// SPDX-License-Identifier: Apache-2.0
//
// Every third worker is sick, if the run has that fault.
//
//   I22  workers that cannot read get no retry, and fail no job, while a healthy one is there
//   I23  a built-in task does not wait for a paused worker while another one could run it
//   I24  a user's function has two attempts at once only if it has retries

#include "engine/program/user.h"
#include "scheduler/core/sched_state.h"
#include "tests/sim/sim_world.h"

enum { SLOWNESS = 20 };

// Slow workers recover after this time, since one of them may be the only worker.
#define SLOW_NS (60 * TSI_SECOND)

// The scheduler needs some time to notice a silence, and messages may be held up.
#define NOTICE_NS (2 * TSI_SECOND)

void
sim_sick_draw(struct sim_world *world)
{
    struct sim_random random = {sim_hash(world->config.seed, 22)};
    if (world->config.big_workers > 0 || world->config.is_tiny) {
        return;
    }
    // Runs without other faults are those in which most can be checked.
    const unsigned chance = world->faults.none ? 350 : 150;
    world->faults.slow = sim_chance(&random, chance);
    world->faults.unreadable = !world->config.is_loop && sim_chance(&random, chance);
    world->faults.pause = sim_chance(&random, chance);
    for (uint64_t i = world->faults.pause ? 1 + sim_below(&random, 4) : 0; i > 0; i--) {
        sim_at(world, sim_below(&random, world->fault_end), SIM_FAULT);
    }
    world->faults.none = world->faults.none && !world->faults.pause;
}

void
sim_sick_start(const struct sim_worker *worker, struct sim_run *run)
{
    const struct tsi_program *program = run->job->program;
    const struct tsi_chunk_op *op = &program->ops[tsi_program_op_of(program, run->task)];
    if (worker->world->faults.unreadable && worker->id % 3 == 2 && op->input_count == 0 &&
        !tsi_user_is_called(op) && run->status == TESS_OK) {
        run->status = TESS_EIO;
    }
}

uint64_t
sim_sick_slowness(const struct sim_worker *worker)
{
    const struct sim_world *world = worker->world;
    return world->faults.slow && worker->id % 3 == 1 && world->now < SLOW_NS ? SLOWNESS : 1;
}

void
sim_sick_pause(struct sim_worker *worker)
{
    struct sim_world *world = worker->world;
    const struct tsi_sched_config *config = &world->sched_config;
    worker->frozen_from = world->now;
    worker->frozen_until =
        world->now + config->suspect_ns + sim_below(&world->random, config->lost_ns);
    sim_trace(world, "worker %d pauses for %llu ms", worker->id,
              (unsigned long long)((worker->frozen_until - world->now) / TSI_MILLISECOND));
}

void
sim_sick_tell_silence(struct sim_world *world, const struct tsi_sched_action *action)
{
    sim_trace(world, "  worker %u is %s", action->peer, action->is_silent ? "silent" : "back");
    world->repeats += action->is_silent ? 1 : 0;
    for (uint32_t peer = 1; peer < world->links.count && action->is_silent; peer++) {
        const struct sim_link *link = &world->links.items[peer];
        if (peer != action->peer && link->worker != NULL && !link->closed) {
            struct sim_mail *mail = sim_mail_new(world, SIM_MAIL_TO_WORKER, peer);
            mail->to_worker = (struct tsi_worker_event){
                .kind = TSI_WORKER_FETCH_FAILED,
                .fetch_failed = {.peer = action->peer, .text = "it is silent", .is_cut = true}};
            sim_mail_send(world, mail);
        }
    }
}

void
sim_sick_check_repeat(struct sim_world *world, struct sim_job *job, uint32_t task)
{
    const struct tsi_chunk_op *op = &job->program->ops[tsi_program_op_of(job->program, task)];
    if (tsi_user_is_called(op) && op->retries == 0) {
        sim_fail(world, "I24: the function of %u:%u is repeated", job->number, task);
    }
}

// Whether the only faults are those of this file, and clients that leave.
static bool
is_otherwise_healthy(const struct sim_world *world)
{
    const struct sim_faults *faults = &world->faults;
    return !(faults->crash || faults->silent || faults->freeze || faults->drain ||
             faults->kernel_io || faults->kernel_kill || faults->kernel_memory || faults->tight ||
             faults->squeeze || faults->partition || faults->stall || faults->clock ||
             faults->block || faults->overrun || faults->rebirth || faults->corrupt ||
             world->config.is_mixed);
}

// The first worker is never sick, but it may not have joined yet.
void
sim_sick_check_retry(struct sim_world *world, const struct sim_job *job, uint32_t task)
{
    const uint32_t healthy = world->workers.items[0]->peer;
    if (world->faults.unreadable && !sim_sick_explains(world) && !job->is_poisoned &&
        tsi_sched_peer_worker(world->sched, healthy) != NULL) {
        sim_fail(world, "I22: %u:%u is retried where it has failed", job->number, task);
    }
}

static void
check_paused(struct sim_world *world, const struct sim_worker *paused)
{
    const struct tsi_sched_worker *known = tsi_sched_peer_worker(world->sched, paused->peer);
    for (uint32_t at = known != NULL ? known->attempt_first : TSI_ATTEMPT_NONE;
         at != TSI_ATTEMPT_NONE; at = known->attempts.items[at].next) {
        const struct tsi_sched_attempt *attempt = &known->attempts.items[at];
        const struct tsi_program *program = world->sched->jobs.items[attempt->job_slot]->program;
        if (!attempt->is_superseded &&
            !tsi_user_is_called(&program->ops[tsi_program_op_of(program, attempt->task)])) {
            sim_fail(world, "I23: task %u still waits for worker %d", attempt->task, paused->id);
        }
    }
}

void
sim_sick_beat(const struct sim_worker *worker)
{
    struct sim_world *world = worker->world;
    const struct sim_worker *paused = NULL;
    int count = 0;
    for (size_t i = 0; i < world->workers.count; i++) {
        paused = world->workers.items[i]->frozen_until > 0 ? world->workers.items[i] : paused;
        count += world->workers.items[i]->frozen_until > 0 ? 1 : 0;
    }
    if (count == 1 && paused != worker && is_otherwise_healthy(world) && !world->faults.slow &&
        !world->faults.unreadable && world->now < paused->frozen_until &&
        world->now > paused->frozen_from + world->sched_config.suspect_ns + NOTICE_NS) {
        check_paused(world, paused);
    }
}

// The healthy workers may have joined late, or have been busy with other faults.
bool
sim_sick_explains(const struct sim_world *world)
{
    const struct sim_faults *faults = &world->faults;
    return faults->unreadable && (!is_otherwise_healthy(world) || faults->pause || faults->slow ||
                                  faults->late || faults->disk);
}
