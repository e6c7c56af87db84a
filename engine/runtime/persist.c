// SPDX-License-Identifier: Apache-2.0
//
// Persisting arrays. All arrays of one call are targets of one job, and each is an operation of it
// that can be released by itself. The chunks belong to a *keeper*: the array that was named, or an
// alias of it if that is to stay lazy.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/runtime/checkpoint.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/detached.h"

static bool
is_kept(struct tess_array *x)
{
    return tsi_half_stored(x)->kept;
}

// Whether the arrays are sound, and those that were kept still are.
static tess_status
check(struct tess_array *const *arrays, int count)
{
    const tess_status status = tsi_compute_check_all("persist", arrays, count);
    for (int i = 0; i < count && status == TESS_OK; i++) {
        struct tsi_backend *backend = arrays[i]->session->backend;
        const char *why = is_kept(arrays[i]) && backend->why_lost != NULL
                              ? backend->why_lost(backend, tsi_half_stored(arrays[i])->kept_job)
                              : NULL;
        if (why != NULL) {
            char text[TSI_ERROR_TEXT_MAX];
            snprintf(text, sizeof text, "%s, and the chunks are lost; " TSI_PERSIST_AGAIN, why);
            return tsi_compute_fail(arrays[i]->session, TESS_ELOST, "persist", text);
        }
    }
    return status;
}

// Bytes of leased memory that the compute read and no earlier persist did.
static uint64_t
count_burden(struct tess_array *const *foreign, int count)
{
    uint64_t bytes = 0;
    for (int i = 0; i < count; i++) {
        struct tess_array *memory =
            foreign[i]->operand_count > 0 ? foreign[i]->operand[0] : foreign[i];
        if (memory->memory.lease != NULL && !memory->burden.is_counted) {
            memory->burden.is_counted = true;
            bytes += tess_array_bytes(memory);
        }
    }
    return bytes;
}

// The array that gets the chunks of a target, and the task that makes the first of them.
struct keeper {
    struct tess_array *array;
    uint32_t base;
};

// How the caller's memory is made up for if a worker is lost (checkpoint.h).
enum cover { COVER_CHEAPEST, COVER_SNAPSHOTS, COVER_NONE };

static bool
wants_snapshots(void)
{
    const char *setting = getenv("TESSERA_SNAPSHOTS");
    return setting == NULL || strcmp(setting, "0") != 0;
}

// What is known of the results of a job before it starts. An embedded session frees the plan then.
struct outcome {
    bool is_alone; // it has one target
    uint64_t burden;
    struct tsi_node_lineage lineage;
};

// Gives the targets of a job that has ended well to their keepers. Other sessions know an array by
// the token of its job, so one of several has none.
static void
keep(const struct tess_future *future, const struct keeper *keepers, int count,
     const struct outcome *outcome)
{
    future->session->epoch++;
    for (int i = 0; i < count; i++) {
        struct tess_array *stored = tsi_half_stored(keepers[i].array);
        if (!stored->kept || stored->kept_job != future->job) {
            stored->kept_token = outcome->is_alone ? future->token : 0;
            stored->lineage = outcome->lineage;
            tsi_owner_keep_beside(keepers[i].array, future->job, keepers[i].base,
                                  i > 0 ? keepers[0].array : NULL);
            tsi_owner_burden(stored, outcome->burden);
        }
        keepers[i].array->kept = true;
    }
}

static struct outcome
foresee(const struct tsi_plan *plan, struct keeper *keepers, int count, bool are_aliases)
{
    for (int i = 0; i < count; i++) {
        keepers[i].base = plan->program->ops[plan->target_ops[i]].task_base;
    }
    return (struct outcome){.is_alone = plan->program->target_count == 1,
                            .burden =
                                are_aliases ? count_burden(plan->foreign, plan->foreign_count) : 0};
}

// The callback of tess_persisted_with(). It is zeroed for the other calls.
struct waiter {
    int (*wait)(void *user, tess_future *future);
    void *user;
};

static tess_status
finish(struct tess_future *future, struct waiter waiter)
{
    if (waiter.wait != NULL && waiter.wait(waiter.user, future) == 0) {
        tess_future_cancel(future);
    }
    return tsi_future_finish(future, -1);
}

// Runs the job of a persist on a cluster. TESS_RUNNING: its results could not be saved, and it is
// to run again with snapshots.
static tess_status
run_remote(struct tess_future *future, enum cover cover, struct waiter waiter,
           struct tsi_node_lineage *lineage)
{
    struct tess_session *session = future->session;
    struct tsi_error error = {.status = TESS_ECANCELLED, .text = "cancelled"};
    tess_status status = tsi_checkpoint_inputs(future, true, lineage);
    if (status != TESS_OK) {
        return status;
    }
    cover = wants_snapshots() ? cover : COVER_NONE;
    const bool saves_results = cover == COVER_CHEAPEST && tsi_checkpoint_prefers_results(future);
    if (!saves_results && cover != COVER_NONE) {
        tsi_checkpoint_plan_snapshots(future);
    }
    tsi_compute_start(future);
    const bool goes_on = tsi_checkpoint_take_snapshots(future);
    status = finish(future, goes_on ? waiter : (struct waiter){0});
    if (status != TESS_OK || (goes_on && !saves_results)) {
        return status;
    }
    if (goes_on && tsi_checkpoint_results(future, &error) == TESS_OK) {
        lineage->depth = 0;
        lineage->since = session->stashed_bytes;
        return TESS_OK;
    }
    session->backend->release(session->backend, future->job);
    return error.status == TESS_ECANCELLED
               ? tsi_compute_fail(session, error.status, "persist", error.text)
               : TESS_RUNNING;
}

static tess_status
run(const struct tsi_plan_target *targets, struct keeper *keepers, int count, enum cover cover,
    struct waiter waiter)
{
    struct tess_future *future = NULL;
    tess_status status = tsi_compute_plan("persist", TSI_PURPOSE_PERSIST, targets, count, &future);
    if (status != TESS_OK) {
        return status;
    }
    struct outcome outcome =
        foresee(&future->plan, keepers, count, keepers[0].array != targets[0].array);
    future->is_awaited = waiter.wait == NULL && future->session->options.on_progress == NULL;
    if (future->session->backend->room != NULL) {
        status = run_remote(future, cover, waiter, &outcome.lineage);
    } else {
        tsi_compute_start(future);
        status = finish(future, waiter);
    }
    if (status == TESS_OK) {
        keep(future, keepers, count, &outcome);
    }
    tsi_future_drop(future);
    return status == TESS_RUNNING ? run(targets, keepers, count, COVER_SNAPSHOTS, waiter) : status;
}

// Computes those of `arrays` that are not kept, for their keepers.
static tess_status
persist(struct tess_array *const *arrays, struct tess_array *const *keepers, int count,
        enum cover cover, struct waiter waiter)
{
    struct tsi_plan_target *targets = tsi_calloc((size_t)count, sizeof *targets);
    struct keeper *waiting = tsi_calloc((size_t)count, sizeof *waiting);
    if (targets == NULL || waiting == NULL) {
        tsi_free(targets);
        tsi_free(waiting);
        return tsi_compute_fail(arrays[0]->session, TESS_ENOMEM, "persist", "out of memory");
    }
    int found = 0;
    for (int i = 0; i < count; i++) {
        if (is_kept(arrays[i])) {
            arrays[i]->kept = true;
        } else {
            targets[found] = (struct tsi_plan_target){.array = arrays[i], .mode = TSI_TARGET_KEEP};
            waiting[found++].array = keepers[i];
        }
    }
    const tess_status status = found > 0 ? run(targets, waiting, found, cover, waiter) : TESS_OK;
    tsi_free(targets);
    tsi_free(waiting);
    return status;
}

tess_status(tess_persist_many)(tess_array *const *arrays, int count)
{
    const tess_status status = check(arrays, count);
    return status != TESS_OK ? status
                             : persist(arrays, arrays, count, COVER_CHEAPEST, (struct waiter){0});
}

tess_status(tess_persist)(tess_array *x)
{
    return (tess_persist_many)(&x, 1);
}

tess_status
tsi_compute_persist_alone(struct tess_array *x)
{
    tess_status status = check(&x, 1);
    status = status == TESS_OK ? persist(&x, &x, 1, COVER_NONE, (struct waiter){0}) : status;
    if (status != TESS_OK || tsi_half_stored(x)->kept_token != 0) {
        return status;
    }
    const struct tsi_plan_target target = {.array = x, .mode = TSI_TARGET_KEEP};
    return run(&target, &(struct keeper){.array = x}, 1, COVER_NONE, (struct waiter){0});
}

static struct tess_array *
make_keeper(struct tess_array *x)
{
    if (is_kept(x)) {
        return x;
    }
    struct tess_array *stored = tsi_cast_strong(tsi_half_stored(x));
    return stored->status != TESS_OK ? stored
                                     : tsi_detached_as(tsi_node_alias(stored), x->dtype, "persist");
}

// Whoever uses the session during the wait may free the arrays.
static tess_status
persist_held(struct tess_array *const *arrays, struct tess_array *const *keepers, int count,
             struct waiter waiter)
{
    const int held = waiter.wait != NULL ? count : 0;
    for (int i = 0; i < held; i++) {
        tsi_owner_hold(arrays[i]);
    }
    const tess_status status = persist(arrays, keepers, count, COVER_CHEAPEST, waiter);
    for (int i = 0; i < held; i++) {
        tsi_owner_unhold(arrays[i]);
    }
    return status;
}

tess_status
tess_persisted_with(tess_array *const *arrays, tess_array **results, int count,
                    int (*wait)(void *user, tess_future *future), void *user)
{
    const struct waiter waiter = {wait, user};
    tess_status status = results != NULL ? check(arrays, count) : TESS_EINVAL;
    struct tess_array **keepers =
        status == TESS_OK ? tsi_calloc((size_t)count, sizeof(struct tess_array *)) : NULL;
    if (status == TESS_OK && keepers == NULL) {
        status = tsi_compute_fail(arrays[0]->session, TESS_ENOMEM, "persist", "out of memory");
    }
    if (keepers != NULL) {
        tsi_owner_begin(arrays[0]->session);
        for (int i = 0; i < count; i++) {
            keepers[i] = make_keeper(arrays[i]);
        }
        status = tsi_owner_give_all(keepers, count);
        status = status == TESS_OK ? persist_held(arrays, keepers, count, waiter) : status;
    }
    for (int i = 0; i < count && results != NULL; i++) {
        results[i] = status == TESS_OK && keepers != NULL ? keepers[i] : NULL;
        if (status != TESS_OK && keepers != NULL) {
            tess_array_free(keepers[i]);
        }
    }
    tsi_free(keepers);
    return status;
}

tess_status(tess_persisted)(tess_array *const *arrays, tess_array **results, int count)
{
    return tess_persisted_with(arrays, results, count, NULL, NULL);
}

void
tess_release(tess_array *x)
{
    if (x != NULL && x->kept && x->session->status == TESS_OK) {
        tsi_owner_release(x);
    }
}
