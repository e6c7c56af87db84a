// SPDX-License-Identifier: Apache-2.0
//
// Arrays that are published. What a client keeps goes to the commons, as in
// scheduler/daemon/shared.c: all clients may read it, whatever becomes of that one and of the
// scheduler, until it is withdrawn.
//
//   I16  a published array stays until it is given back, or is lost for a reason; then it goes, and
//        so does all that stayed for its sake (I8)

#include "scheduler/core/sched_state.h"
#include "tests/sim/sim_world.h"

#define TURN_NS (10 * TSI_MILLISECOND)

void
sim_commons_draw(struct sim_world *world)
{
    // A stream of its own, so that all other draws are as without.
    world->commons_random.state = sim_hash(world->config.seed, 2222);
    world->publishes = !world->config.is_tiny && !world->config.is_loop &&
                       world->config.big_workers == 0 && !world->detaches &&
                       sim_chance(&world->commons_random, 400);
    if (world->publishes) {
        sim_at(world, TURN_NS, SIM_COMMONS);
    }
}

static void
tell(struct sim_world *world, enum tsi_sched_event_kind kind, uint32_t job)
{
    struct tsi_sched_event event = {.kind = kind, .peer = TSI_SCHED_COMMONS};
    event.job.job = job;
    sim_sched_feed(world, &event);
}

static void
take_over(struct sim_world *world, struct sim_job *job)
{
    sim_trace(world, "job %u is of the commons", job->number);
    job->is_published = true;
    if (!world->has_commons) {
        world->has_commons = true;
        tell(world, TSI_SCHED_CLIENT_JOINED, TSI_JOB_NONE);
    }
    tell(world, TSI_SCHED_JOB_CLAIMED, job->number);
}

// Its client has it from this scheduler.
static bool
may_publish(struct sim_world *world, const struct sim_job *job)
{
    const struct tsi_sched_job *known = tsi_sched_job_find(world->sched, job->number);
    return job->keeps && job->ended && job->status == TESS_OK && !job->released &&
           !job->cancelled && !job->lost && !job->client->vanished && known != NULL &&
           known->client == job->client->peer;
}

// The job whose chunks an operation stands for; NULL if there is none.
static const struct sim_job *
maker_of(const struct sim_world *world, const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_KEPT ? sim_job_by_number(world, (uint32_t)op->kept.job) : NULL;
}

// A session has an array at least until the scheduler has its jobs that read it.
static bool
is_borrowed(const struct sim_world *world, const struct sim_job *published)
{
    for (size_t i = 0; i < world->jobs.count; i++) {
        const struct sim_job *job = world->jobs.items[i];
        for (int k = 0; k < job->program->op_count && job->number == TSI_JOB_NONE && !job->ended;
             k++) {
            if (maker_of(world, &job->program->ops[k]) == published) {
                return true;
            }
        }
    }
    return false;
}

bool
sim_commons_lacks_source(const struct sim_world *world, const struct sim_job *job)
{
    const bool is_alone = job->is_published || job->submitter->left || job->submitter->vanished ||
                          (job->released && world->rebirths > 0);
    for (int i = 0; world->publishes && i < job->program->op_count; i++) {
        const struct tsi_chunk_op *op = &job->program->ops[i];
        const struct sim_job *maker = maker_of(world, op);
        if ((op->work == TSI_WORK_FOREIGN && is_alone) ||
            (maker != NULL && sim_commons_lacks_source(world, maker))) {
            return true;
        }
    }
    return false;
}

void
sim_commons_dropped(struct sim_world *world, const struct sim_job *job)
{
    if (job->is_published && !job->released && !sim_client_explains(world, job, job->last_status)) {
        sim_fail(world, "I16: job %u is published, and gone: %s", job->number,
                 tess_status_name(job->last_status));
    }
}

void
sim_commons_turn(struct sim_world *world)
{
    struct sim_random *random = &world->commons_random;
    bool goes_on = !world->quiet;
    for (size_t i = 0; i < world->jobs.count; i++) {
        struct sim_job *job = world->jobs.items[i];
        if (!job->is_published && may_publish(world, job) && sim_chance(random, 200)) {
            take_over(world, job);
        } else if (job->is_published && !job->released && sim_chance(random, 5) &&
                   !is_borrowed(world, job)) {
            job->released = true;
            tell(world, TSI_SCHED_JOB_RELEASED, job->number);
        }
        goes_on = goes_on || (job->is_published && !job->released);
    }
    if (goes_on) {
        sim_at(world, world->now + TURN_NS, SIM_COMMONS);
    }
}

void
sim_commons_restart(struct sim_world *world)
{
    world->has_commons = false;
    for (size_t i = 0; i < world->jobs.count; i++) {
        struct sim_job *job = world->jobs.items[i];
        if (job->is_published && !job->released && !job->dropped) {
            take_over(world, job);
        }
    }
}
