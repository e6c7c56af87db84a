// SPDX-License-Identifier: Apache-2.0
//
// Tasks that take far longer than predicted, and functions of users that kill their worker.
//
//   I20  tasks do not wait behind overruns for long while another worker has nothing to do
//   I21  a function that kills workers, whose nannies tell of it, fails no other job than its own

#include "engine/program/user.h"
#include "scheduler/core/sched_state.h"
#include "tests/sim/sim_world.h"
#include "worker/core/worker_view.h"

// Two heartbeats to find a worker blocked, and some for messages that are held up.
enum { BEATS_IN_THE_WAY_MAX = 8 };

void
sim_unruly_draw(struct sim_world *world)
{
    struct sim_random *random = &world->unruly_random;
    const bool is_usual = world->config.big_workers == 0 && !world->config.is_tiny;
    random->state = sim_hash(world->config.seed, 20);
    world->faults.overrun = is_usual && sim_chance(random, world->faults.none ? 600 : 100);
    world->overruns_left = world->faults.overrun ? (int)sim_between(random, 1, 6) : 0;
    world->has_nannies = world->faults.kernel_kill && sim_chance(random, 500);
}

void
sim_unruly_job(struct sim_world *world, struct sim_job *job)
{
    const bool is_deadly = world->has_nannies && sim_chance(&world->unruly_random, 200);
    for (int i = 0; world->has_nannies && i < job->program->op_count; i++) {
        struct tsi_chunk_op *op = &job->program->ops[i];
        if (op->work == TSI_WORK_CALL && op->call.builtin == TSI_BUILTIN_PASS) {
            op->call.builtin = TSI_BUILTIN_NONE;
            op->call.function = "unruly";
        }
        if (is_deadly && tsi_user_is_called(op)) {
            memset(job->failures_left + op->task_base, SIM_KILLS, op->task_count);
        }
    }
}

static bool
calls_user(const struct sim_run *run)
{
    const struct tsi_program *program = run->job->program;
    return tsi_user_is_called(&program->ops[tsi_program_op_of(program, run->task)]);
}

static bool
is_held(const struct sim_worker *worker)
{
    int count = 0;
    for (uint32_t i = 0; i < worker->run_count; i++) {
        count += worker->runs[i].busy && worker->runs[i].overruns ? 1 : 0;
    }
    return count >= worker->threads;
}

void
sim_unruly_start(struct sim_worker *worker, uint32_t index)
{
    struct sim_world *world = worker->world;
    struct sim_run *run = &worker->runs[index];
    uint64_t ns = sim_delay(world, world->task_ns);
    run->is_parked = world->faults.overrun && is_held(worker);
    if (run->is_parked) {
        return;
    }
    if (world->overruns_left > 0 && sim_chance(&world->unruly_random, 50)) {
        world->overruns_left--;
        run->overruns = true;
        ns = (uint64_t)sim_between(&world->unruly_random, 1, 20) * TSI_SECOND;
        sim_trace(world, "worker %d: run %u overruns", worker->id, index);
    } else if (world->has_nannies && calls_user(run) && !run->kills) {
        ns *= 20; // so that it meets those that kill
    }
    struct sim_event *end = sim_at(world, world->now + ns, SIM_RUN_END);
    end->worker = worker;
    end->run = index;
    run->number = end->number;
}

static void
tell_blocked(struct sim_worker *worker, bool is_blocked)
{
    if (worker->is_blocked != is_blocked && worker->peer != TSI_PEER_NONE) {
        struct sim_mail *mail = sim_mail_new(worker->world, SIM_MAIL_TO_SCHED, worker->peer);
        mail->to_sched.kind = TSI_SCHED_WORKER_BLOCKED;
        mail->to_sched.is_blocked = worker->is_blocked = is_blocked;
        sim_mail_send(worker->world, mail);
    }
}

void
sim_unruly_ended(struct sim_worker *worker)
{
    worker->was_full = false;
    worker->beats_in_the_way = 0;
    tell_blocked(worker, false);
    for (uint32_t i = 0; i < worker->run_count; i++) {
        if (worker->runs[i].busy && worker->runs[i].is_parked) {
            sim_unruly_start(worker, i);
        }
    }
}

void
sim_unruly_recall(struct sim_worker *worker, struct tsi_sequences retract)
{
    for (uint32_t i = 0; i < worker->run_count; i++) {
        struct sim_run *run = &worker->runs[i];
        if (run->busy && run->is_parked && tsi_worker_view_is_retracted(worker->core, i, retract)) {
            struct tsi_worker_event event = {.kind = TSI_WORKER_EXECUTED};
            event.executed.run = i;
            event.executed.status = TESS_RUNNING;
            run->busy = false;
            sim_worker_feed(worker, &event);
        }
    }
}

// Whether an idle worker is sure to be heard of, and able to take any task.
static bool
is_orderly(const struct sim_world *world)
{
    const struct sim_faults *faults = &world->faults;
    return !(faults->partition || faults->freeze || faults->stall || faults->clock ||
             faults->block || faults->tight || faults->squeeze || faults->silent ||
             faults->rebirth || world->config.is_mixed);
}

static bool
has_idle_worker(const struct sim_world *world)
{
    for (size_t i = 0; i < world->workers.count; i++) {
        const struct sim_worker *worker = world->workers.items[i];
        if (worker->alive && worker->peer != TSI_PEER_NONE && !worker->draining) {
            const struct tsi_worker_stats stats = tsi_worker_stats(worker->core);
            if (stats.assignments + stats.running == 0) {
                return true;
            }
        }
    }
    return false;
}

static bool
has_waiting_tasks(const struct sim_worker *worker)
{
    size_t begun = 0;
    for (uint32_t i = 0; i < worker->run_count; i++) {
        const bool is_wanted = tsi_worker_view_attempt(worker->core, i).job != TSI_JOB_NONE;
        begun += is_wanted && !worker->runs[i].is_parked ? 1 : 0;
    }
    return tsi_worker_stats(worker->core).assignments > begun || worker->world->sched->queued > 0;
}

void
sim_unruly_beat(struct sim_worker *worker)
{
    struct sim_world *world = worker->world;
    if (!world->faults.overrun) {
        return;
    }
    const bool is_full = tsi_worker_view_is_full(worker->core);
    tell_blocked(worker, is_full && worker->was_full);
    worker->was_full = is_full;
    const bool is_in_the_way =
        is_orderly(world) && is_held(worker) && has_waiting_tasks(worker) && has_idle_worker(world);
    worker->beats_in_the_way = is_in_the_way ? worker->beats_in_the_way + 1 : 0;
    if (worker->beats_in_the_way > BEATS_IN_THE_WAY_MAX) {
        sim_fail(world, "I20: tasks wait behind worker %d while another is idle", worker->id);
    }
}

// A signal that the function's own thread gets tells which one it was; SIGKILL does not.
void
sim_unruly_kill(struct sim_worker *worker, uint32_t index)
{
    struct sim_world *world = worker->world;
    tsi_key keys[16];
    struct tsi_suspects suspects = {.keys = keys};
    const uint32_t peer = worker->peer;
    TSI_CHECK(worker->run_count <= sizeof keys / sizeof *keys);
    if (world->has_nannies && calls_user(&worker->runs[index])) {
        suspects.is_certain = sim_chance(&world->unruly_random, 100);
        world->told_losses++;
        for (uint32_t i = 0; i < worker->run_count; i++) {
            const struct sim_run *run = &worker->runs[i];
            if (run->busy && !run->is_parked && calls_user(run) &&
                (i == index || !suspects.is_certain)) {
                keys[suspects.count++] = tsi_key_of(run->job->number, run->task);
            }
        }
    }
    world->links.items[peer].suspects = suspects;
    sim_fault_kill(worker);
    world->links.items[peer].suspects = (struct tsi_suspects){0};
}

// An innocent task is blamed for one death beside a guilty one, and then runs apart.
bool
sim_unruly_explains(const struct sim_world *world, const struct sim_job *job)
{
    const uint64_t blamed = world->losses - world->told_losses + (world->told_losses > 0 ? 1 : 0);
    return (job->has_killed && world->told_losses > 0) ||
           blamed >= (uint64_t)world->sched_config.kills_max;
}
