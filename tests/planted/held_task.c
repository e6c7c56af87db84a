// SPDX-License-Identifier: Apache-2.0
//
// Linked before the layers with --wrap, so that the calls of attempts and of the loops over tiles
// come here first. Without the file that is named in the environment, and while nothing is to be
// held, they only pass.

#include "tests/support/held_task.h"

#include <time.h>

#include "engine/base/team.h"
#include "engine/exec/pipeline/pipeline.h"
#include "engine/exec/run.h"

enum { PATIENCE_MS = 30000 };

tess_status __real_tsi_exec_run(const struct tsi_exec_task *task, struct tsi_error *error);
tess_status __wrap_tsi_exec_run(const struct tsi_exec_task *task, struct tsi_error *error);
tess_status __real_tsi_run_check(const struct tsi_run *run);
tess_status __wrap_tsi_run_check(const struct tsi_run *run);
const void *__real_tsi_pipeline_run(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                                    void *out);
const void *__wrap_tsi_pipeline_run(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                                    void *out);
tess_status __real_tsi_team_for(int64_t count, tsi_team_step *step, void *context,
                                struct tsi_error *error);
tess_status __wrap_tsi_team_for(int64_t count, tsi_team_step *step, void *context,
                                struct tsi_error *error);

// Of the task that this thread runs.
static thread_local int looks;
static thread_local int tiles;
static thread_local bool is_wanted;

static enum held_work
work_of(const struct tsi_chunk_op *op)
{
    switch (op->work) {
    case TSI_WORK_TILE:
        return tsi_run_is_only_load(op)           ? HELD_MOVE
               : op->tile.sink == TSI_SINK_REDUCE ? HELD_REDUCE
                                                  : HELD_STORE;
    case TSI_WORK_CALL:
        return op->call.builtin == TSI_BUILTIN_FOLD ? HELD_MERGE : HELD_NOTHING;
    case TSI_WORK_MATMUL:
        return HELD_PRODUCT;
    default:
        return HELD_NOTHING;
    }
}

// Until the task is cancelled, or for too long.
static void
hold(const atomic_bool *cancelled)
{
    const struct timespec pause = {0, 1000000};
    atomic_fetch_add(&held_task()->held, 1);
    for (int i = 0; i < PATIENCE_MS; i++) {
        if (cancelled != NULL && atomic_load(cancelled)) {
            atomic_fetch_add(&held_task()->freed, 1);
            return;
        }
        nanosleep(&pause, NULL);
    }
}

// Short tasks are not held: the thread that talks to the scheduler may run them itself.
static void
hold_last_chunk(const struct tsi_exec_task *task)
{
    enum { SHORT_NS = 100000 };
    const struct timespec pause = {0, 1000000};
    const struct tsi_chunk_op *op = &task->program->ops[task->op];
    if (atomic_load(&held_task()->wanted) != HELD_LAST_CHUNK || op->work != TSI_WORK_TILE ||
        op->task_count < 2 || task->chunk != op->task_count - 1 ||
        tsi_chunk_op_cost_ns(task->program, op) < SHORT_NS) {
        return;
    }
    while (atomic_load(&held_task()->wanted) == HELD_LAST_CHUNK &&
           (task->cancelled == NULL || !atomic_load(task->cancelled))) {
        nanosleep(&pause, NULL);
    }
}

tess_status
__wrap_tsi_exec_run(const struct tsi_exec_task *task, struct tsi_error *error)
{
    const int wanted = atomic_load(&held_task()->wanted);
    is_wanted = wanted != HELD_NOTHING && (int)work_of(&task->program->ops[task->op]) == wanted;
    looks = 0;
    tiles = 0;
    atomic_fetch_add(&held_task()->active, is_wanted ? 1 : 0);
    hold_last_chunk(task);
    const tess_status status = __real_tsi_exec_run(task, error);
    if (is_wanted && looks >= HELD_AT_LOOK) {
        atomic_fetch_add(&held_task()->looks, looks);
        atomic_fetch_add(&held_task()->tiles, tiles);
        atomic_fetch_add(&held_task()->ended, 1);
    }
    atomic_fetch_sub(&held_task()->active, is_wanted ? 1 : 0);
    is_wanted = false;
    return status;
}

tess_status
__wrap_tsi_run_check(const struct tsi_run *run)
{
    if (is_wanted && ++looks == HELD_AT_LOOK) {
        hold(run->task->cancelled);
    }
    return __real_tsi_run_check(run);
}

const void *
__wrap_tsi_pipeline_run(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at, void *out)
{
    tiles++;
    return __real_tsi_pipeline_run(pipeline, at, out);
}

// Other threads could finish the task before this one has come to the place where it is held.
tess_status
__wrap_tsi_team_for(int64_t count, tsi_team_step *step, void *context, struct tsi_error *error)
{
    if (!is_wanted) {
        return __real_tsi_team_for(count, step, context, error);
    }
    tess_status status = TESS_OK;
    for (int64_t i = 0; i < count && status == TESS_OK; i++) {
        status = step(context, i, error);
    }
    return status;
}
