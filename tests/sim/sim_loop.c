// SPDX-License-Identifier: Apache-2.0
//
// A client that runs a loop of persists on two arrays, as engine/runtime/checkpoint.c has it: each
// step makes one of them or both from the last ones and releases those, an input is saved when its
// lineage is deep, and at the end everything is read. Workers and the scheduler die meanwhile.
//
//   I17  no job of a loop fails, and none that is kept is lost
//   I18  the scheduler has few jobs of a loop, and workers have chunks of few of its arrays

#include "engine/base/check.h"
#include "scheduler/core/sched_state.h"
#include "tests/sim/sim_world.h"
#include "tests/support/program_build.h"

enum {
    CHUNK_ELEMENTS = 100,
    // The two of the state, one aside, two that are being made; and of a replay, twice as many.
    ARRAYS_HELD_MAX = 15,
};

void
sim_loop_draw(struct sim_world *world)
{
    struct sim_loop *loop = &world->loop;
    struct sim_faults *faults = &world->faults;
    *faults = (struct sim_faults){.crash = !faults->none,
                                  .restart = true,
                                  .silent = faults->silent,
                                  .freeze = faults->freeze,
                                  .late = faults->late,
                                  .drain = faults->drain,
                                  .kernel_io = faults->kernel_io,
                                  .fetch = faults->fetch,
                                  .partition = faults->partition,
                                  .stall = faults->stall,
                                  .none = faults->none};
    loop->steps_left = (int)sim_between(&world->random, 10, 90);
    loop->depth_max = (uint32_t)sim_between(&world->random, 2, 24);
    loop->chunks = sim_between(&world->random, 1, 6);
}

static int
add_kept(struct test_build *build, const struct tsi_grid *grid, const struct sim_loop_array *array)
{
    const int op = test_build_op(build, TSI_WORK_KEPT, TESS_F64, grid, grid);
    test_build_at(build, op)->kept = (struct tsi_work_kept){array->job->number, array->base};
    return op;
}

// Memory of the client, a function whose results are checked, or random numbers. Checksums do not
// survive the scheduler.
static int
add_source(struct sim_world *world, struct test_build *build, const struct tsi_grid *grid)
{
    const uint64_t kind = sim_below(&world->random, 3);
    if (kind == 0) {
        return test_build_op(build, TSI_WORK_FOREIGN, TESS_F64, grid, grid);
    }
    if (kind == 1 && !world->faults.rebirth) {
        const int op = test_build_op(build, TSI_WORK_CALL, TESS_F64, grid, grid);
        test_build_at(build, op)->call.function = "reader";
        return op;
    }
    return test_build_normal(build, grid);
}

// An array of `own`, with its neighbours or without, and perhaps of `other`.
static int
add_step(struct sim_world *world, struct test_build *build, const struct tsi_grid *grid, int own,
         int other)
{
    struct tsi_index_map map = tsi_index_map_identity(grid);
    const int op = test_build_op(build, TSI_WORK_TILE, TESS_F64, grid, grid);
    if (other >= 0) {
        test_build_input(build, op, other, &map);
    }
    if (sim_chance(&world->random, 400)) {
        map.axis[0].offset = -1;
        map.axis[0].extent = 3;
    }
    test_build_input(build, op, own, &map);
    return op;
}

static struct tsi_grid
grid_of(const struct sim_loop *loop)
{
    return (struct tsi_grid){1, {tsi_axis_regular(loop->chunks * CHUNK_ELEMENTS, CHUNK_ELEMENTS)}};
}

static struct sim_job *
submit(struct sim_client *client, struct tsi_program *program)
{
    struct tsi_error error;
    TSI_CHECK(tsi_program_number(program, &error) == TESS_OK);
    return sim_client_submit(client, sim_job_new(client->world, client, program));
}

static void
submit_step(struct sim_client *client)
{
    struct sim_world *world = client->world;
    struct sim_loop *loop = &world->loop;
    const struct tsi_grid grid = grid_of(loop);
    const bool is_first = loop->arrays[0].job == NULL;
    const uint64_t made = is_first ? 3 : 1 + sim_below(&world->random, 3); // one bit each
    struct test_build build = test_build_start();
    int ops[2];
    uint32_t depth = 0;
    for (int i = 0; i < 2; i++) {
        ops[i] =
            is_first ? add_source(world, &build, &grid) : add_kept(&build, &grid, &loop->arrays[i]);
        depth = loop->arrays[i].depth > depth ? loop->arrays[i].depth : depth;
    }
    for (int i = 0; i < 2; i++) {
        if ((made >> i & 1) != 0) {
            const int other =
                sim_chance(&world->random, 300) ? add_source(world, &build, &grid) : ops[1 - i];
            ops[i] = add_step(world, &build, &grid, ops[i], other);
            test_build_target(&build, ops[i], TSI_TARGET_KEEP);
        }
    }
    loop->running = submit(client, build.program);
    for (int i = 0; i < 2; i++) {
        loop->next[i] = (struct sim_loop_array){(made >> i & 1) != 0 ? loop->running : NULL,
                                                build.program->ops[ops[i]].task_base, depth + 1};
    }
}

static void
submit_read(struct sim_client *client, const struct sim_loop_array *array)
{
    const struct tsi_grid grid = grid_of(&client->world->loop);
    struct test_build build = test_build_start();
    const int copy = add_step(client->world, &build, &grid, add_kept(&build, &grid, array), -1);
    test_build_target(&build, copy, TSI_TARGET_DELIVER);
    client->world->loop.running = submit(client, build.program);
}

static void
send(struct sim_client *client, const struct sim_job *job, struct tsi_amendment amendment)
{
    struct sim_mail *mail = sim_mail_new(client->world, SIM_MAIL_TO_SCHED, client->peer);
    mail->to_sched.kind = TSI_SCHED_JOB_AMENDED;
    mail->to_sched.job_amended.job = job->number;
    mail->to_sched.job_amended.amendment = amendment;
    sim_mail_send(client->world, mail);
}

static void
amend(struct sim_client *client, struct sim_job *job, enum tsi_amend what, uint32_t base)
{
    sim_trace(client->world, "the client amends job %u: %d of %u", job->number, (int)what, base);
    TSI_CHECK(job->amendment_count < SIM_AMENDMENTS_MAX);
    job->amendments[job->amendment_count] = (struct tsi_amendment){(uint8_t)what, base};
    send(client, job, job->amendments[job->amendment_count++]);
}

void
sim_loop_amend_again(struct sim_client *client)
{
    for (size_t i = 0; i < client->world->jobs.count; i++) {
        const struct sim_job *job = client->world->jobs.items[i];
        for (int k = 0; k < job->amendment_count; k++) {
            send(client, job, job->amendments[k]);
        }
    }
}

bool
sim_loop_has_saved(const struct sim_job *job, uint32_t base)
{
    bool has_saved = false;
    for (int k = 0; k < job->amendment_count; k++) {
        has_saved = has_saved ||
                    (job->amendments[k].what == TSI_AMEND_SAVED && job->amendments[k].base == base);
    }
    return has_saved;
}

static void
release(struct sim_client *client, struct sim_loop_array *array)
{
    struct sim_job *job = array->job;
    array->job = NULL;
    if (job == NULL) {
        return;
    }
    job->released = true;
    for (int i = 0; i < SIM_LOOP_ARRAYS; i++) {
        job->released = job->released && client->world->loop.arrays[i].job != job;
    }
    amend(client, job, job->released ? TSI_AMEND_RELEASED_ALL : TSI_AMEND_RELEASED, array->base);
}

// The job that ran has ended well.
static void
take_result(struct sim_client *client)
{
    struct sim_loop *loop = &client->world->loop;
    struct sim_loop_array *aside = &loop->arrays[SIM_LOOP_ARRAYS - 1];
    if (loop->saved != NULL) {
        amend(client, loop->saved->job, TSI_AMEND_SAVED, loop->saved->base);
        loop->saved->depth = 0;
    } else if (loop->read != NULL) {
        release(client, loop->read);
    }
    for (int i = 0; i < 2; i++) {
        if (loop->next[i].job != NULL && aside->job == NULL &&
            sim_chance(&client->world->random, 50)) {
            *aside = loop->arrays[i];
        } else if (loop->next[i].job != NULL) {
            release(client, &loop->arrays[i]);
        }
        loop->arrays[i] = loop->next[i].job != NULL ? loop->next[i] : loop->arrays[i];
        loop->next[i].job = NULL;
    }
    loop->running = NULL;
    loop->saved = loop->read = NULL;
}

// The input that is to be saved before the next step; NULL if none is.
static struct sim_loop_array *
find_due(struct sim_loop *loop)
{
    struct sim_loop_array *deeper = &loop->arrays[loop->arrays[1].depth > loop->arrays[0].depth];
    loop->is_saving = deeper->depth >= (loop->is_saving ? loop->depth_max / 2 : loop->depth_max);
    return loop->is_saving ? deeper : NULL;
}

bool
sim_loop_act(struct sim_client *client)
{
    struct sim_loop *loop = &client->world->loop;
    if (loop->running != NULL && !loop->running->ended) {
        return true;
    }
    if (loop->running != NULL) {
        take_result(client);
    }
    loop->saved = loop->steps_left > 0 ? find_due(loop) : NULL;
    if (loop->saved != NULL) {
        submit_read(client, loop->saved);
    } else if (loop->steps_left > 0) {
        loop->steps_left--;
        submit_step(client);
    }
    for (int i = 0; i < SIM_LOOP_ARRAYS && loop->running == NULL; i++) {
        if (loop->arrays[i].job != NULL) {
            loop->read = &loop->arrays[i];
            submit_read(client, loop->read);
        }
    }
    return loop->running != NULL;
}

static int
count_arrays_held(const struct tsi_sched_job *job)
{
    int count = 0;
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        const struct tsi_sched_op *op = &job->ops[job->cursors[i].op];
        bool is_held = false;
        for (uint32_t k = 0; k < op->count && op->target_mode == TSI_TARGET_KEEP; k++) {
            is_held = is_held || tsi_sched_task_is_there(&job->tasks[op->base + k]);
        }
        count += is_held ? 1 : 0;
    }
    return count;
}

// An array that stays as it is for some steps is read by all of them. A scheduler that has come
// back may have jobs that had gone.
void
sim_loop_check(struct sim_world *world)
{
    int jobs = 0;
    int arrays = 0;
    for (size_t i = 0; i < world->sched->jobs.count; i++) {
        const struct tsi_sched_job *job = world->sched->jobs.items[i];
        if (job != NULL && job->doomed && !world->clients.items[0]->left) {
            sim_fail(world, "I17: job %u of a loop fails: %s", job->id, job->text);
        }
        if (job != NULL && !job->dropping) {
            jobs++;
            arrays += count_arrays_held(job);
        }
    }
    if (world->rebirths == 0 && jobs > 4 * (int)world->loop.depth_max + 20) {
        sim_fail(world, "I18: the scheduler has %d jobs of a loop", jobs);
    }
    if (arrays > ARRAYS_HELD_MAX) {
        sim_fail(world, "I18: workers have chunks of %d arrays of a loop", arrays);
    }
}
