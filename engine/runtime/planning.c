// SPDX-License-Identifier: Apache-2.0
//
// The new cuts are targets of the plan whether or not they are kept. Those that are not kept are
// idle, so the bits of the results do not depend on memory.

#include "engine/runtime/planning.h"

#include "engine/base/saturate.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/lent.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/cut_functions.h"
#include "engine/graph/loops/history.h"
#include "engine/optimize/optimize.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/premise_check.h"
#include "engine/runtime/stamp_digest.h"

// The room that is assumed for a cluster whose workers have not joined yet.
#define UNKNOWN_ROOM_BYTES ((uint64_t)1 << 30)

tess_status
tsi_planning_nomem(const struct tsi_planning *planning)
{
    return tsi_error_set(planning->error, TESS_ENOMEM, "out of memory");
}

bool
tsi_planning_runs(const struct tsi_planning *planning)
{
    return planning->purpose != TSI_PURPOSE_EXPLAIN && planning->purpose != TSI_PURPOSE_INSPECT;
}

bool
tsi_planning_use(struct tsi_planning *planning, struct tess_array *x)
{
    if (!tsi_vec_push(&planning->used, x)) {
        return false;
    }
    tsi_owner_use(x);
    return true;
}

tess_status
tsi_planning_make(struct tsi_planning *planning, const struct tsi_plan_target *targets, int count,
                  struct tsi_plan *plan)
{
    struct tess_session *session = planning->session;
    tess_status status = TESS_OK;
    if (session->pack != NULL && !session->is_local && tsi_planning_runs(planning)) {
        status = tsi_expanded_ship(&planning->expanded, &targets, count, planning->error);
    }
    if (status == TESS_OK) {
        status = tsi_plan_make_fresh(targets, count, plan, planning->error);
    }
    for (int i = 0; status == TESS_OK && i < plan->foreign_count + plan->kept_count; i++) {
        struct tess_array *leaf =
            i < plan->foreign_count ? plan->foreign[i] : plan->kept[i - plan->foreign_count];
        if (i < plan->foreign_count && tsi_planning_runs(planning)) {
            tsi_overwrites_check(leaf);
        }
        status = tsi_planning_use(planning, leaf) ? TESS_OK : tsi_planning_nomem(planning);
    }
    tsi_owner_sweep(session);
    return status;
}

static bool
list_targets(struct tsi_planning *planning, const struct tsi_plan_target *targets, int count)
{
    const int all = count + planning->choice.cut_count;
    planning->own_count = count;
    planning->targets = tsi_calloc((size_t)all + 1, sizeof *planning->targets);
    for (int i = 0; i < all && planning->targets != NULL; i++) {
        planning->targets[i] = i < count
                                   ? targets[i]
                                   : (struct tsi_plan_target){planning->choice.arrays.items[i],
                                                              .mode = TSI_TARGET_KEEP};
    }
    return planning->targets != NULL;
}

static bool
reads_much_memory(const struct tsi_planning *planning, const struct tsi_order *order)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < order->entries.count && !planning->session->is_local; i++) {
        const struct tess_array *x = order->entries.items[i].array;
        bytes = tsi_saturate_add(bytes, x->kind == TSI_NODE_MEMORY ? tess_array_bytes(x) : 0);
    }
    return bytes > planning->room_bytes;
}

// Records the expression as it is after its functions have been expanded.
static bool
record(struct tsi_planning *planning)
{
    struct tsi_cut_job *job = planning->job;
    struct tsi_cut_choice *choice = &planning->choice;
    const size_t count = choice->arrays.count;
    struct tsi_cut_reach reach = {0};
    bool *is_written = tsi_calloc(count, sizeof *is_written);
    job->sources = tsi_calloc((size_t)choice->cut_count, sizeof *job->sources);
    bool has_memory = is_written != NULL && job->sources != NULL;
    for (size_t i = 0; i < count && has_memory; i++) {
        struct tess_array *x = choice->arrays.items[i];
        has_memory = i < (size_t)planning->own_count ||
                     (tsi_cut_job_hold(job, x) && tsi_vec_push(&job->cuts, x));
        choice->arrays.items[i] = tsi_half_stored(planning->targets[i].array);
        is_written[i] = planning->targets[i].mode == TSI_TARGET_RUN;
    }
    has_memory = has_memory &&
                 tsi_cut_functions_find(job->sources, job->cuts.items, choice->cut_count) &&
                 tsi_cut_reach_init(&reach, choice->arrays.items, (int)count, choice->cut_count) &&
                 tsi_cut_sources_init(job->sources, &reach) &&
                 (job->history = tsi_history_new(&reach, is_written)) != NULL;
    planning->has_much_memory = has_memory && reads_much_memory(planning, &reach.order);
    tsi_cut_reach_fini(&reach);
    tsi_free(is_written);
    return has_memory;
}

static bool
has_doubtful_source(const struct tsi_planning *planning)
{
    const struct tsi_cut_sources *sources = planning->job->sources;
    bool is_doubtful = false;
    for (int i = 0; i < planning->choice.cut_count; i++) {
        (void)tsi_stamp_digest(sources[i].stamps, sources[i].count, &is_doubtful);
    }
    return is_doubtful;
}

// Returns the number of targets that are not idle in `*active`. Cuts whose sources may change
// unnoticed are computed again by every plan, so they need a complete history.
static tess_status
choose_kept(struct tsi_planning *planning, int *active)
{
    struct tsi_cut_job *job = planning->job;
    tess_status status = TESS_OK;
    *active = planning->own_count;
    if (planning->choice.cut_count > 0 && !job->history->is_complete &&
        has_doubtful_source(planning)) {
        tsi_history_restart(job->history);
    }
    for (int i = 0; i < planning->choice.cut_count && status == TESS_OK; i++) {
        struct tsi_cut_keep *keep = NULL;
        status = tsi_planning_keep(planning, job->cuts.items[i], job->history,
                                   job->sources[i].stamps, job->sources[i].count, &keep);
        planning->targets[planning->own_count + i].is_idle = keep == NULL;
        *active += keep != NULL;
    }
    return status;
}

static bool
reads_cuts(const struct tsi_plan *plan)
{
    bool reads = false;
    for (int i = 0; i < plan->kept_count; i++) {
        reads = reads || tsi_cut_is(plan->kept[i]);
    }
    return reads;
}

static bool
open_job(struct tsi_planning *planning)
{
    if (planning->job == NULL && (planning->job = tsi_calloc(1, sizeof *planning->job)) != NULL) {
        planning->job->session = planning->session;
    }
    return planning->job != NULL;
}

static tess_status
plan_once(struct tsi_planning *planning)
{
    int active = 0;
    planning->session->cuts.plan_count++;
    planning->kept_bytes = planning->read_bytes = 0;
    tess_status status = choose_kept(planning, &active);
    if (status != TESS_OK || active == 0) {
        return status;
    }
    status = tsi_planning_make(planning, planning->targets,
                               planning->own_count + planning->choice.cut_count, &planning->plan);
    if (status == TESS_OK && (planning->job != NULL || reads_cuts(&planning->plan))) {
        status = open_job(planning) ? tsi_planning_replay(planning) : tsi_planning_nomem(planning);
        status = status == TESS_OK ? tsi_planning_link(planning) : status;
    }
    return status == TESS_OK ? tsi_planning_divide(planning) : status;
}

// A history may end only where all of its cuts get their chunks.
static void
bound_history(const struct tsi_planning *planning)
{
    struct tsi_cut_job *job = planning->job;
    bool has_sources = false;
    bool keeps_all = true;
    for (int i = 0; i < planning->choice.cut_count; i++) {
        has_sources = has_sources || job->sources[i].count > 0;
        keeps_all = keeps_all && !planning->targets[planning->own_count + i].is_idle;
    }
    if (keeps_all && tsi_history_is_too_large(job->history, has_sources)) {
        job->history->is_complete = false;
    }
}

static tess_status
plan_targets(struct tsi_planning *planning)
{
    const int count = planning->own_count + planning->choice.cut_count;
    tess_status status =
        tsi_expanded_init(&planning->expanded, planning->targets, count, planning->error);
    if (status == TESS_OK && planning->choice.cut_count > 0) {
        status = open_job(planning) && record(planning) ? TESS_OK : tsi_planning_nomem(planning);
    }
    status = status == TESS_OK ? plan_once(planning) : status;
    if (status == TESS_OK && planning->plan.program != NULL && tsi_planning_fit(planning)) {
        tsi_plan_fini(&planning->plan);
        tsi_planning_free_replays(planning);
        tsi_vec_clear(&planning->job->keeps);
        status = plan_once(planning);
        if (status == TESS_OK && planning->plan.program != NULL) {
            (void)tsi_planning_fit(planning);
        }
    }
    if (status == TESS_OK && planning->plan.program != NULL && tsi_planning_runs(planning)) {
        status = tsi_planning_check_scratch(planning);
    }
    if (status == TESS_OK && planning->choice.cut_count > 0) {
        bound_history(planning);
    }
    planning->plan.passes |= planning->expanded.passes | (uint32_t)(planning->choice.cut_count > 0)
                                                             << TSI_PASS_cuts;
    return status;
}

static void
find_room(struct tsi_planning *planning, int count)
{
    struct tsi_backend *backend = planning->session->backend;
    const struct tsi_estimate_crew crew = backend->crew(backend);
    tsi_compute_note_crew(planning->session, crew);
    planning->room_bytes = tsi_saturate_multiply(crew.memory_bytes, (uint64_t)crew.workers);
    if (planning->room_bytes == 0 && count > 0) {
        planning->room_bytes = UNKNOWN_ROOM_BYTES;
    }
    planning->cut_bytes_max = planning->purpose == TSI_PURPOSE_DETACH ? 0 : UINT64_MAX;
}

// A single change of a source may be intended. If the memory changes again while the loop goes on,
// the program is using it as the input of each step.
static void
warn_of_overwritten_sources(const struct tsi_cut_sources *sources)
{
    for (int i = 0; i < sources->count; i++) {
        if (sources->stamps[i]->change_count > 1) {
            tsi_overwrites_warn(sources->stamps[i]->source);
        }
    }
}

static tess_status
check_targets(const struct tsi_planning *planning, const struct tsi_plan_target *targets, int count)
{
    for (int i = 0; i < count && tsi_planning_runs(planning); i++) {
        const struct tess_array *x = targets[i].array;
        if (x->needs_binding && planning->purpose != TSI_PURPOSE_PREPARED) {
            return tsi_error_set(planning->error, TESS_EINVAL, "%s", TSI_LENT_UNBOUND_TEXT);
        }
        if (x->repeats_persist) {
            return tsi_error_set(planning->error, TESS_ELOST,
                                 "%s at %s needs an array whose persisted values stayed with "
                                 "another client or session, and computing it again could give "
                                 "other values; build and persist it again, or store it before "
                                 "you open or close the client",
                                 x->name, x->site);
        }
    }
    return TESS_OK;
}

tess_status
tsi_planning_run(struct tsi_planning *planning, const struct tsi_plan_target *targets, int count)
{
    struct tess_session *session = planning->session;
    struct tsi_iterations *iterations = &session->iterations;
    tsi_owner_begin(session);
    if (iterations->pauses++ == 0) {
        tsi_cut_job_settle_all(session);
    } else if (planning->purpose == TSI_PURPOSE_COMPUTE) {
        planning->purpose = TSI_PURPOSE_PERSIST;
    }
    if (check_targets(planning, targets, count) != TESS_OK) {
        return planning->error->status;
    }
    find_room(planning, count);
    const bool may_cut =
        (planning->purpose == TSI_PURPOSE_COMPUTE || planning->purpose == TSI_PURPOSE_EXPLAIN) &&
        (session->disabled_passes >> TSI_PASS_cuts & 1) == 0;
    if ((may_cut && !tsi_cut_choose(session, targets, count, &planning->choice)) ||
        !list_targets(planning, targets, count)) {
        return tsi_planning_nomem(planning);
    }
    if (count + planning->choice.cut_count == 0) {
        return TESS_OK;
    }
    tess_status status = plan_targets(planning);
    for (int i = 0; i < count && status == TESS_OK && tsi_planning_runs(planning); i++) {
        status = tsi_premise_check(targets[i].array, planning->error);
    }
    if (planning->purpose == TSI_PURPOSE_COMPUTE && status == TESS_OK) {
        const struct tsi_cut_choice *choice = &planning->choice;
        for (int i = 0; i < choice->cut_count; i++) {
            planning->job->cuts.items[i]->marks.is_listed = false;
            warn_of_overwritten_sources(&planning->job->sources[i]);
        }
        tsi_iteration_note_compute(iterations, choice->cut_count > 0,
                                   count > 0 && choice->has_postponed);
    }
    return status;
}

void
tsi_planning_fini(struct tsi_planning *planning)
{
    tsi_plan_fini(&planning->plan);
    tsi_planning_free_replays(planning);
    tsi_cut_job_free(planning->job);
    while (planning->used.count > 0) {
        tsi_owner_leave(tsi_vec_pop(&planning->used));
    }
    tsi_expanded_fini(&planning->expanded);
    if (planning->purpose == TSI_PURPOSE_COMPUTE) {
        planning->session->iterations.operations = 0;
        tsi_iteration_end_round(planning->session);
    }
    planning->session->iterations.pauses--;
    tsi_vec_fini(&planning->used);
    tsi_vec_fini(&planning->choice.arrays);
    tsi_free(planning->targets);
}
