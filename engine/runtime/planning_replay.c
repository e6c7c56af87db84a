// SPDX-License-Identifier: Apache-2.0
//
// Plans the cuts that lack valid chunks. Histories are planned from the newest to the oldest, so
// that it is known by then which of their cuts the later ones read. A cut that has been freed gets
// a new node for as long as the planning lasts.

#include <inttypes.h>
#include <string.h>

#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/history.h"
#include "engine/runtime/backend.h"
#include "engine/runtime/planning.h"
#include "engine/runtime/stamp_digest.h"

static tess_status
fail_forgotten(const struct tsi_planning *planning, const struct tess_array *cut,
               tess_status status, const char *why)
{
    return tsi_error_set(planning->error, status,
                         "%s, and the loop that made %s at %s is too long to be computed again; "
                         "give it a copy of an array that changes, or turn off the pass \"cuts\"",
                         why, cut->name, cut->site);
}

// Adds the cut to the replay of its history.
static tess_status
want(struct tsi_planning *planning, const struct tess_array *cut)
{
    struct tsi_history *history = cut->cut.history;
    if (history == NULL || history->inputs == NULL) {
        return fail_forgotten(planning, cut, TESS_ELOST, "the chunks of an array are lost");
    }
    size_t place = planning->pending.count;
    while (place > 0 && planning->pending.items[place - 1].history->number > history->number) {
        place--;
    }
    if (place == 0 || planning->pending.items[place - 1].history != history) {
        bool *is_wanted = tsi_calloc((size_t)history->cut_count, sizeof *is_wanted);
        if (is_wanted == NULL || !tsi_vec_reserve(&planning->pending, 1)) {
            tsi_free(is_wanted);
            return tsi_planning_nomem(planning);
        }
        struct tsi_replay *at = &planning->pending.items[place];
        memmove(at + 1, at, (planning->pending.count++ - place++) * sizeof *at);
        *at = (struct tsi_replay){history, .is_wanted = is_wanted};
    }
    planning->pending.items[place - 1].is_wanted[cut->cut.output] = true;
    return TESS_OK;
}

// Decides whether the plan reads the chunks of a cut, or computes it again.
static tess_status
read_cut(struct tsi_planning *planning, struct tess_array *cut)
{
    struct tess_session *session = planning->session;
    if (!cut->is_cached) {
        return want(planning, cut);
    }
    if (cut->cut.read_by == session->cuts.plan_count) {
        return TESS_OK;
    }
    struct tsi_backend *backend = session->backend;
    const char *lost = backend->why_lost != NULL ? backend->why_lost(backend, cut->kept_job) : NULL;
    const bool is_complete = cut->cut.history->is_complete;
    bool is_doubtful = false;
    const bool has_changed =
        tsi_stamp_digest(cut->cut.stamps, cut->cut.source_count, &is_doubtful) != cut->cut.digest ||
        (is_doubtful && is_complete);
    if ((lost != NULL || has_changed) && !is_complete) {
        return fail_forgotten(planning, cut, lost != NULL ? TESS_ELOST : TESS_EINVAL,
                              lost != NULL ? lost : "a file or memory has changed");
    }
    if ((lost != NULL || has_changed) && tsi_planning_runs(planning)) {
        tsi_owner_release(cut);
    }
    if (lost != NULL || has_changed ||
        (is_complete && tess_array_bytes(cut) >= planning->cut_bytes_max)) {
        return want(planning, cut);
    }
    tsi_cut_touch(cut);
    planning->read_bytes += tess_array_bytes(cut);
    return tsi_cut_job_hold(planning->job, cut) ? TESS_OK : tsi_planning_nomem(planning);
}

static tess_status
read_cuts(struct tsi_planning *planning, const struct tsi_plan *plan)
{
    tess_status status = TESS_OK;
    for (int i = 0; i < plan->kept_count && status == TESS_OK; i++) {
        status = tsi_cut_is(plan->kept[i]) ? read_cut(planning, plan->kept[i]) : TESS_OK;
    }
    return status;
}

static struct tess_array *
find_input(void *, const struct tsi_history_input *input, const struct tess_array *model)
{
    if (input->history == NULL) {
        return input->node;
    }
    struct tess_array *cut = input->history->cuts[input->output];
    return cut != NULL ? cut : tsi_cut_new(model, input->history, input->output);
}

static tess_status
plan_built(struct tsi_planning *planning, struct tsi_replay *replay,
           struct tess_array *const *arrays, const bool *is_written)
{
    struct tess_session *session = planning->session;
    const struct tsi_history *history = replay->history;
    const int first_cut = history->target_count - history->cut_count;
    struct tsi_plan_target *targets = tsi_calloc((size_t)history->target_count, sizeof *targets);
    for (int i = 0; i < history->target_count; i++) {
        tsi_owner_use(arrays[i]);
    }
    for (int i = 0; i < history->target_count && targets != NULL; i++) {
        targets[i] =
            (struct tsi_plan_target){.array = arrays[i],
                                     .mode = i >= first_cut  ? TSI_TARGET_KEEP
                                             : is_written[i] ? TSI_TARGET_RUN
                                                             : TSI_TARGET_DELIVER,
                                     .is_idle = i < first_cut || !replay->is_wanted[i - first_cut]};
    }
    tsi_owner_sweep(session);
    const uint32_t disabled_passes = session->disabled_passes;
    session->disabled_passes = history->disabled_passes;
    const tess_status status =
        targets != NULL ? tsi_planning_make(planning, targets, history->target_count, &replay->plan)
                        : tsi_planning_nomem(planning);
    session->disabled_passes = disabled_passes;
    for (int i = 0; i < history->target_count; i++) {
        tsi_owner_leave(arrays[i]);
    }
    tsi_free(targets);
    return status;
}

static tess_status
plan_history(struct tsi_planning *planning, struct tsi_replay *replay)
{
    const size_t count = (size_t)replay->history->target_count;
    struct tess_array **arrays = tsi_calloc(count, sizeof(struct tess_array *));
    bool *is_written = tsi_calloc(count, sizeof *is_written);
    const bool is_built = arrays != NULL && is_written != NULL &&
                          tsi_history_build(replay->history, planning->session, find_input, NULL,
                                            arrays, is_written) == NULL;
    const tess_status status =
        is_built ? plan_built(planning, replay, arrays, is_written) : tsi_planning_nomem(planning);
    tsi_owner_sweep(planning->session);
    tsi_free(is_written);
    tsi_free(arrays);
    return status;
}

tess_status
tsi_planning_replay(struct tsi_planning *planning)
{
    size_t op_count = 0;
    tess_status status = read_cuts(planning, &planning->plan);
    while (status == TESS_OK && planning->pending.count > 0) {
        if (!tsi_vec_push(&planning->replays, tsi_vec_last(&planning->pending))) {
            return tsi_planning_nomem(planning);
        }
        planning->pending.count--;
        struct tsi_replay *replay = &tsi_vec_last(&planning->replays);
        status = plan_history(planning, replay);
        if (status != TESS_OK) {
            return status;
        }
        op_count += (size_t)(replay->plan.program->op_count - replay->plan.kept_count -
                             replay->plan.foreign_count);
        status = op_count <= TSI_PROGRAM_OPS_MAX
                     ? read_cuts(planning, &replay->plan)
                     : tsi_error_set(planning->error, TESS_ELIMIT,
                                     "computing a loop again from its start needs more than %d "
                                     "chunk operations; its sources have changed, or its state "
                                     "could not be kept",
                                     TSI_PROGRAM_OPS_MAX);
    }
    return status;
}

void
tsi_planning_free_replays(struct tsi_planning *planning)
{
    for (size_t i = 0; i < planning->pending.count; i++) {
        tsi_free(planning->pending.items[i].is_wanted);
    }
    for (size_t i = 0; i < planning->replays.count; i++) {
        tsi_plan_fini(&planning->replays.items[i].plan);
        tsi_free(planning->replays.items[i].is_wanted);
    }
    tsi_vec_fini(&planning->pending);
    tsi_vec_fini(&planning->replays);
}
