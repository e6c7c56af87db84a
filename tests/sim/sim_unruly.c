// SPDX-License-Identifier: Apache-2.0
//
// Tasks that take far longer than predicted, and functions of users that kill their worker.
//
//   I20  tasks do not wait behind overruns for long while another worker has nothing to do
//   I21  a function that kills workers, whose nannies tell of it, fails no other job than its own
//   I11  a job fails only for a reason, and so not before it has used up its retries and crashes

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

// Gives functions of users retries, and lets some of their tasks use up to all of them.
static void
draw_retries(const struct sim_world *world, struct sim_job *job)
{
    struct sim_random random = {sim_hash(world->config.seed, 1000 + job->token)};
    for (int i = 0; i < job->program->op_count; i++) {
        struct tsi_chunk_op *op = &job->program->ops[i];
        if (!tsi_user_is_called(op) || sim_chance(&random, 300)) {
            continue;
        }
        op->retries = (uint16_t)(world->sched_config.retries_max + (int)sim_below(&random, 3));
        op->retries_crashes = sim_chance(&random, 500);
        for (uint32_t task = op->task_base; task < op->task_base + op->task_count; task++) {
            if (job->failures_left[task] == 0 && sim_chance(&random, 200)) {
                job->failures_left[task] = (uint8_t)sim_below(&random, op->retries + 1U);
            }
        }
    }
    const size_t count = job->program->task_count;
    const bool can_succeed =
        !job->is_poisoned && memchr(job->failures_left, SIM_KILLS, count) == NULL;
    job->crashes_left = can_succeed ? (int)sim_below(&random, 3) : 0;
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
    if (world->has_nannies) {
        draw_retries(world, job);
    }
}

static const struct tsi_chunk_op *
op_of(const struct sim_run *run)
{
    const struct tsi_program *program = run->job->program;
    return &program->ops[tsi_program_op_of(program, run->task)];
}

static bool
calls_user(const struct sim_run *run)
{
    return tsi_user_is_called(op_of(run));
}

// A function with retries fails with an error that nothing else would retry, or crashes.
static void
misbehave(struct sim_run *run)
{
    const struct tsi_chunk_op *op = op_of(run);
    if (op->retries > 0 && run->status == TESS_EIO) {
        run->status = TESS_EINDEX;
    } else if (op->retries_crashes && run->status == TESS_OK && run->job->crashes_left > 0) {
        run->job->crashes_left--;
        run->kills = true;
    }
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
    uint64_t ns = sim_delay(world, world->task_ns) * sim_sick_slowness(worker);
    run->is_parked = world->faults.overrun && is_held(worker);
    if (run->is_parked) {
        return;
    }
    misbehave(run);
    if (world->overruns_left > 0 && sim_chance(&world->unruly_random, 50)) {
        world->overruns_left--;
        run->overruns = true;
        ns = (uint64_t)sim_between(&world->unruly_random, 1, 20) * TSI_SECOND;
        sim_trace(world, "worker %d: run %u overruns", worker->id, index);
    } else if (world->has_nannies && calls_user(run) && !run->kills) {
        ns *= 20; // so that it meets those that kill
    }
    run->ns = ns;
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
             faults->rebirth || faults->pause || world->config.is_mixed);
}

// A worker that rests because it is slow or fails gets no tasks, however many wait.
static bool
is_set_aside(const struct sim_worker *worker)
{
    const struct tsi_sched *sched = worker->world->sched;
    for (size_t i = 0; i < sched->workers.count; i++) {
        if (sched->workers.items[i]->peer == worker->peer) {
            return sched->workers.items[i]->health.aside_until_ns > 0;
        }
    }
    return false;
}

static bool
has_idle_worker(const struct sim_world *world)
{
    for (size_t i = 0; i < world->workers.count; i++) {
        const struct sim_worker *worker = world->workers.items[i];
        if (worker->alive && worker->peer != TSI_PEER_NONE && !worker->draining) {
            const struct tsi_worker_stats stats = tsi_worker_stats(worker->core);
            if (stats.assignments + stats.running == 0 && !is_set_aside(worker)) {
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
    if (worker->runs[index].status == TESS_OK) { // it crashes only this time
        worker->runs[index].job->is_hurt = false;
    }
    TSI_CHECK(worker->run_count <= sizeof keys / sizeof *keys);
    if (world->has_nannies && calls_user(&worker->runs[index])) {
        const bool is_retried = op_of(&worker->runs[index])->retries_crashes;
        suspects.is_certain = sim_chance(&world->unruly_random, is_retried ? 700 : 100);
        worker->runs[index].job->has_crashed |= suspects.is_certain && !is_retried;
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
    return job->has_crashed ||
           (job->has_killed ? world->losses : blamed) >= (uint64_t)world->sched_config.kills_max;
}
