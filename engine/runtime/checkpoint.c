// SPDX-License-Identifier: Apache-2.0
//
// A checkpoint is a compute that delivers a kept array into a stash. When it has ended well the
// backend tells the scheduler, which then needs the lineage no more; until then nothing has
// changed, so a checkpoint may fail at any moment.
//
// It is the inputs of a persist that are saved, not its results: an array that nothing is made
// from costs nothing, and none is saved twice. When one input is due, those that are half as deep
// are saved with it. Otherwise one that is read in every step would make each step due.

#include "engine/runtime/checkpoint.h"

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/base/saturate.h"
#include "engine/plan/linker.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/scatter.h"
#include "engine/runtime/stash.h"

// An array is due too when the snapshots since its last checkpoint have so many times its bytes,
// and more than half of what stashes may have in memory.
#define SNAPSHOT_FACTOR 16
#define SNAPSHOT_BYTES_MIN (TSI_STASH_MEMORY_BYTES / 2)

// Results are saved in place of snapshots that have so many times their bytes, and these bytes.
#define RESULT_FACTOR 4
#define RESULT_SAVING_MIN ((uint64_t)8 << 20)

#define WATCH_NS (100 * TSI_MILLISECOND)

static void
warn(struct tess_session *session, const char *event, const char *outcome, const char *why)
{
    if (!session->doubted_stash) {
        session->doubted_stash = true;
        tsi_log(TSI_LOG_WARNING, event, "%s; %s (TMPDIR names the directory for such copies)", why,
                outcome);
    }
}

static uint64_t
op_bytes(const struct tsi_chunk_op *op)
{
    return (uint64_t)tsi_grid_element_count(&op->array) * tess_dtype_bytes((tess_dtype)op->dtype);
}

// Saves the kept chunks that `x` stands for. `*has_room` is false if it is the stash that failed.
static tess_status
save(struct tess_array *x, bool waits, bool *has_room, struct tsi_error *error)
{
    struct tess_future *future = tsi_future_new(x->session, 1);
    const struct tsi_plan_target target = {.array = x, .mode = TSI_TARGET_DELIVER};
    *has_room = true;
    if (future == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    tess_status status = tsi_plan_make(&target, 1, &future->plan, error);
    if (status == TESS_OK) {
        tsi_linker_resolve(&future->plan);
        const struct tsi_chunk_op *op = &future->plan.program->ops[future->plan.target_ops[0]];
        future->checkpoint = tsi_stash_new(x->session->backend->room, op, x->kept_base, error);
        *has_room = future->checkpoint != NULL;
        status = *has_room ? TESS_OK : error->status;
    }
    if (status == TESS_OK) {
        future->checkpoint_job = x->kept_job;
        future->reported = true; // it is no compute of which a report tells
        tsi_compute_start(future);
    }
    if (status == TESS_OK && waits) {
        status = tsi_future_finish(future, -1);
        *error = future->error;
    }
    if (status == TESS_OK && waits && tsi_stash_status(future->checkpoint) != TESS_OK) {
        *has_room = false;
        status = tsi_error_set(error, TESS_EIO, "%s", tsi_stash_error(future->checkpoint));
    }
    tsi_future_drop(future);
    return status;
}

static bool
is_heavy(const struct tess_array *x, int part)
{
    const uint64_t bytes = tsi_saturate_multiply(tess_array_bytes(x), SNAPSHOT_FACTOR);
    const uint64_t most = bytes > SNAPSHOT_BYTES_MIN ? bytes : SNAPSHOT_BYTES_MIN;
    return x->lineage.depth >= (uint32_t)(TSI_CHECKPOINT_DEPTH / part) ||
           (x->lineage.depth > 1 &&
            x->session->stashed_bytes - x->lineage.since > most / (uint64_t)part);
}

// Without room the lineage stays, and the next try comes when it has grown as much again.
static tess_status
save_input(struct tess_array *x, bool waits)
{
    struct tsi_error error = {.status = TESS_OK};
    bool has_room = true;
    const tess_status status = save(x, waits, &has_room, &error);
    if (status != TESS_OK && has_room && waits) {
        return tsi_compute_fail(x->session, status, "persist", error.text);
    }
    if (!has_room) {
        warn(x->session, "persist: no checkpoint",
             "the scheduler remembers all steps instead, and a lost worker repeats them",
             error.text);
    }
    x->lineage.depth = 0;
    x->lineage.since = x->session->stashed_bytes;
    return TESS_OK;
}

// Snapshots are counted along the longest chain: another input may be old, or new in every step.
tess_status
tsi_checkpoint_inputs(struct tess_future *future, bool waits, struct tsi_node_lineage *lineage)
{
    const struct tsi_plan *plan = &future->plan;
    bool is_due = false;
    for (int i = 0; i < plan->kept_count; i++) {
        is_due = is_due || is_heavy(plan->kept[i], 1);
    }
    *lineage = (struct tsi_node_lineage){.since = future->session->stashed_bytes};
    for (int i = 0; i < plan->kept_count; i++) {
        struct tess_array *x = plan->kept[i];
        const tess_status status = is_due && is_heavy(x, 2) ? save_input(x, waits) : TESS_OK;
        if (status != TESS_OK) {
            return status;
        }
        lineage->depth = x->lineage.depth > lineage->depth ? x->lineage.depth : lineage->depth;
        if (x->lineage.generation > lineage->generation) {
            lineage->generation = x->lineage.generation;
            lineage->since = x->lineage.since;
        }
    }
    lineage->depth += tsi_program_lineage_steps(plan->program);
    lineage->generation++;
    return TESS_OK;
}

bool
tsi_checkpoint_prefers_results(const struct tess_future *future)
{
    const struct tsi_program *program = future->plan.program;
    uint64_t read = 0;
    uint64_t made = 0;
    for (int i = 0; i < future->plan.foreign_count; i++) {
        read = tsi_saturate_add(read, tess_array_bytes(future->plan.foreign[i]));
    }
    for (int i = 0; i < program->target_count; i++) {
        made = tsi_saturate_add(made, op_bytes(&program->ops[program->targets[i].op]));
    }
    return read > RESULT_SAVING_MIN && read / RESULT_FACTOR > made;
}

// No node has these chunks yet, so the planner gets one that is in no session's list.
tess_status
tsi_checkpoint_results(const struct tess_future *future, struct tsi_error *error)
{
    const struct tsi_program *program = future->plan.program;
    tess_status status = TESS_OK;
    for (int i = 0; i < program->target_count && status == TESS_OK; i++) {
        const struct tsi_chunk_op *op = &program->ops[program->targets[i].op];
        struct tess_array result = {.session = future->session,
                                    .name = "persist",
                                    .site = op->site,
                                    .kind = TSI_NODE_FORGOTTEN,
                                    .dtype = (tess_dtype)op->dtype,
                                    .grid = op->array,
                                    .kept = true,
                                    .kept_job = future->job,
                                    .kept_base = op->task_base};
        bool has_room = true;
        status = save(&result, true, &has_room, error);
    }
    return status;
}

static void
warn_of_snapshot(struct tess_session *session, const char *why)
{
    warn(session, "persist: no copy of an input in memory",
         "computes that use the array fail if a worker with its chunks is lost", why);
}

void
tsi_checkpoint_plan_snapshots(struct tess_future *future)
{
    const struct tsi_program *program = future->plan.program;
    struct tess_session *session = future->session;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        if (op->work != TSI_WORK_FOREIGN || op->task_count == 0) {
            continue;
        }
        struct tsi_error error = {.status = TESS_ENOMEM, .text = "out of memory"};
        struct tsi_stash *stash = tsi_stash_new(session->backend->room, op, op->task_base, &error);
        if (stash != NULL && tsi_vec_push(&future->snapshots, stash)) {
            session->stashed_bytes += op_bytes(op);
        } else {
            tsi_stash_unref(stash);
            warn_of_snapshot(session, error.text);
        }
    }
}

// Whether the compute has failed, or is cancelled now. Long copies ask the session's watch.
static bool
is_given_up(struct tess_future *future, uint64_t *watch_ns)
{
    const struct tess_session *session = future->session;
    if (session->watch != NULL && tsi_clock_ns() >= *watch_ns) {
        const tess_progress progress = tess_future_progress(future);
        *watch_ns = tsi_clock_ns() + WATCH_NS;
        if (session->watch(session->watch_user, &progress) == 0) {
            tess_future_cancel(future);
            return true;
        }
    }
    return future->ended && future->status != TESS_OK;
}

// A failure seals the stash.
static void
put_chunk(struct tsi_stash *stash, const struct tess_array *x, uint32_t chunk)
{
    const uint32_t task = tsi_stash_base(stash) + chunk;
    const size_t item_bytes = tess_dtype_bytes(x->dtype);
    const void *span =
        tsi_gather_span(&x->grid, chunk, item_bytes, x->memory.data, x->memory.stride);
    if (span != NULL) {
        (void)tsi_stash_put(stash, task, span);
        return;
    }
    void *gathered = tsi_alloc((size_t)tsi_stash_bytes(stash, task));
    if (gathered == NULL) {
        tsi_stash_seal(stash, TESS_ENOMEM);
        return;
    }
    tsi_gather_chunk(&x->grid, chunk, item_bytes, x->memory.data, x->memory.stride, gathered, NULL);
    (void)tsi_stash_put(stash, task, gathered);
    tsi_free(gathered);
}

bool
tsi_checkpoint_take_snapshots(struct tess_future *future)
{
    const struct tsi_program *program = future->plan.program;
    uint64_t watch_ns = future->started_ns + WATCH_NS;
    bool goes_on = true;
    for (size_t i = 0; i < future->snapshots.count; i++) {
        struct tsi_stash *stash = future->snapshots.items[i];
        const uint32_t base = tsi_stash_base(stash);
        const struct tsi_chunk_op *op = &program->ops[tsi_program_op_of(program, base)];
        for (uint32_t k = 0; k < op->task_count && goes_on; k++) {
            goes_on = !is_given_up(future, &watch_ns);
            if (goes_on && tsi_stash_status(stash) == TESS_RUNNING &&
                tsi_stash_bytes(stash, base + k) > 0) {
                put_chunk(stash, future->plan.foreign[op->foreign.array], k);
            }
        }
        if (tsi_stash_status(stash) == TESS_RUNNING) {
            tsi_stash_seal(stash, goes_on ? TESS_OK : TESS_ECANCELLED);
        } else {
            warn_of_snapshot(future->session, tsi_stash_error(stash));
        }
    }
    return goes_on;
}
