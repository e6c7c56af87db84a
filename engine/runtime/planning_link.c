// SPDX-License-Identifier: Apache-2.0
//
// Links the plan of a compute with those of the cuts that it computes again, and keeps these cuts.
//
// On a cluster, memory that a loop keeps reading would be sent to the workers for every compute,
// and copied for the case that they fail. A *mirror* is a cut without a history that has the chunks
// of such memory. It is put in place of the memory after planning, so it changes no bits.

#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/history.h"
#include "engine/plan/linker.h"
#include "engine/runtime/backend.h"
#include "engine/runtime/planning.h"
#include "engine/runtime/stamp_digest.h"

static struct tsi_stamp *
find_in(struct tsi_stamp *const *stamps, int count, const struct tess_array *memory)
{
    for (int i = 0; i < count; i++) {
        if (stamps[i]->source == memory && tsi_stamp_is_whole(stamps[i])) {
            return stamps[i];
        }
    }
    return NULL;
}

// A stamp of all of `memory` that a cut of the plan has; NULL if there is none.
static struct tsi_stamp *
find_stamp(const struct tsi_planning *planning, const struct tess_array *memory)
{
    const struct tsi_cut_job *job = planning->job;
    struct tsi_stamp *stamp = NULL;
    for (size_t i = 0; i < job->cuts.count && stamp == NULL; i++) {
        stamp = find_in(job->sources[i].stamps, job->sources[i].count, memory);
    }
    for (int i = 0; i < planning->plan.kept_count && stamp == NULL; i++) {
        const struct tess_array *x = planning->plan.kept[i];
        stamp = tsi_cut_is(x) ? find_in(x->cut.stamps, x->cut.source_count, memory) : NULL;
    }
    return stamp;
}

static bool
may_keep(const struct tsi_planning *planning)
{
    return planning->purpose == TSI_PURPOSE_COMPUTE || planning->purpose == TSI_PURPOSE_EXPLAIN;
}

static bool
has_valid_mirror(const struct tsi_planning *planning, struct tsi_stamp *stamp)
{
    struct tsi_backend *backend = planning->session->backend;
    const struct tess_array *mirror = stamp->mirror;
    bool is_doubtful = false;
    return mirror != NULL && mirror->is_cached &&
           tess_array_bytes(mirror) < planning->cut_bytes_max &&
           tsi_stamp_digest(&stamp, 1, &is_doubtful) == mirror->cut.digest && !is_doubtful &&
           backend->why_lost(backend, mirror->kept_job) == NULL;
}

static tess_status
add_copy(struct tsi_planning *planning, struct tsi_linker *linker, struct tess_array *memory,
         struct tsi_cut_keep *keep)
{
    const struct tsi_plan_target target = {.array = memory, .mode = TSI_TARGET_KEEP};
    struct tsi_plan part = {0};
    tess_status status = tsi_planning_make(planning, &target, 1, &part);
    status = status == TESS_OK ? tsi_linker_add(linker, &part, 1) : status;
    if (status == TESS_OK) {
        keep->op = part.target_ops[0];
        status = tsi_linker_provide(linker, memory, keep->op);
    }
    tsi_plan_fini(&part);
    return status;
}

static tess_status
make_mirror(struct tsi_planning *planning, struct tsi_linker *linker, struct tsi_stamp *stamp)
{
    if (stamp->mirror == NULL) {
        struct tess_array *mirror = tsi_cut_new(stamp->source, NULL, 0);
        if (mirror->status != TESS_OK) {
            return tsi_planning_nomem(planning);
        }
        tsi_owner_hold(stamp->mirror = mirror);
        tsi_owner_sweep(planning->session);
    }
    if (tsi_planning_runs(planning)) {
        tsi_owner_release(stamp->mirror);
    }
    struct tsi_cut_keep *keep = NULL;
    const tess_status status = tsi_planning_keep(planning, stamp->mirror, NULL, &stamp, 1, &keep);
    return keep != NULL ? add_copy(planning, linker, stamp->source, keep) : status;
}

static tess_status
link_memory(struct tsi_planning *planning, struct tsi_linker *linker, struct tess_array *memory)
{
    struct tsi_stamp *stamp = find_stamp(planning, memory);
    if (stamp == NULL) {
        return TESS_OK;
    }
    if (!has_valid_mirror(planning, stamp)) {
        return may_keep(planning) && tsi_iteration_is_reread(memory)
                   ? make_mirror(planning, linker, stamp)
                   : TESS_OK;
    }
    tsi_cut_touch(stamp->mirror);
    planning->read_bytes += tess_array_bytes(memory);
    return tsi_cut_job_hold(planning->job, stamp->mirror)
               ? tsi_linker_redirect(linker, memory, stamp->mirror)
               : tsi_planning_nomem(planning);
}

static tess_status
link_replay(struct tsi_linker *linker, struct tsi_replay *replay)
{
    const struct tsi_history *history = replay->history;
    const uint16_t *ops = replay->plan.target_ops + history->target_count - history->cut_count;
    tess_status status = tsi_linker_add(linker, &replay->plan, history->target_count);
    for (int i = 0; i < history->cut_count && status == TESS_OK; i++) {
        status =
            replay->is_wanted[i] ? tsi_linker_provide(linker, history->cuts[i], ops[i]) : TESS_OK;
    }
    return status;
}

// The cuts that the compute itself reads are likely to be read again.
static tess_status
keep_replayed(struct tsi_planning *planning, const struct tsi_linker *linker)
{
    tess_status status = TESS_OK;
    for (int i = 0; i < planning->plan.kept_count && status == TESS_OK; i++) {
        struct tess_array *x = planning->plan.kept[i];
        struct tsi_cut_keep *keep = NULL;
        if (tsi_cut_is(x) && !x->is_cached) {
            status = tsi_planning_keep(planning, x, x->cut.history, x->cut.stamps,
                                       x->cut.source_count, &keep);
        }
        if (keep != NULL) {
            keep->op = (uint16_t)*tsi_map_get(&linker->ops, x->id);
        }
    }
    return status;
}

// The job's list of kept arrays begins with the new cuts that are not idle.
static void
number_new_cuts(const struct tsi_planning *planning)
{
    struct tsi_cut_keep *keep = planning->job->keeps.items;
    for (int i = planning->own_count; i < planning->own_count + planning->choice.cut_count; i++) {
        if (!planning->targets[i].is_idle) {
            keep++->op = planning->plan.target_ops[i];
        }
    }
}

static tess_status
link_all(struct tsi_planning *planning, struct tsi_linker *linker)
{
    struct tsi_plan *plan = &planning->plan;
    tess_status status = TESS_OK;
    for (int i = 0; i < plan->foreign_count && !planning->session->is_local && status == TESS_OK;
         i++) {
        status = link_memory(planning, linker, plan->foreign[i]);
    }
    for (size_t i = planning->replays.count; i-- > 0 && status == TESS_OK;) {
        status = link_replay(linker, &planning->replays.items[i]);
    }
    if (status == TESS_OK && may_keep(planning)) {
        status = keep_replayed(planning, linker);
    }
    if (status == TESS_OK) {
        status = tsi_linker_add(linker, plan, planning->own_count + planning->choice.cut_count);
        number_new_cuts(planning);
    }
    for (int i = 0; i < planning->own_count && status == TESS_OK; i++) {
        status = tsi_linker_add_target(linker, plan->target_ops[i], planning->targets[i].mode);
    }
    for (size_t i = 0; i < planning->job->keeps.count && status == TESS_OK; i++) {
        status = tsi_linker_add_target(linker, planning->job->keeps.items[i].op, TSI_TARGET_KEEP);
    }
    return status == TESS_OK ? tsi_linker_finish(linker, plan) : status;
}

tess_status
tsi_planning_link(struct tsi_planning *planning)
{
    if (planning->replays.count == 0 &&
        (planning->session->is_local || planning->plan.foreign_count == 0)) {
        tsi_linker_resolve(&planning->plan);
        number_new_cuts(planning);
        return TESS_OK;
    }
    struct tsi_linker linker;
    tess_status status = tsi_linker_init(&linker, planning->error);
    status = status == TESS_OK ? link_all(planning, &linker) : status;
    tsi_linker_fini(&linker);
    return status;
}
