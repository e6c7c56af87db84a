// SPDX-License-Identifier: Apache-2.0
//
// Decides which cuts have chunks. A loop holds its old and its new state at once, so each may take
// a third of the memory. Cached cuts are the first thing to go when a plan needs their room, unless
// their history is not complete.

#include "engine/base/saturate.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/history.h"
#include "engine/runtime/backend.h"
#include "engine/runtime/planning.h"
#include "engine/runtime/stamp_digest.h"

enum {
    STATE_PART = 3,
    SLIGHT_PART = 64, // cuts that take no more than this part of the memory are not in the way
};

tess_status
tsi_planning_keep(struct tsi_planning *planning, struct tess_array *x,
                  const struct tsi_history *history, struct tsi_stamp *const *stamps,
                  int stamp_count, struct tsi_cut_keep **keep)
{
    struct tsi_cut_job *job = planning->job;
    const uint64_t bytes = tess_array_bytes(x);
    const uint64_t all = tsi_saturate_add(planning->kept_bytes, bytes);
    const bool is_forced = history != NULL && !history->is_complete;
    const bool fits = bytes <= planning->cut_bytes_max &&
                      all <= planning->room_bytes / STATE_PART && planning->room_bytes > 0 &&
                      !planning->has_much_memory;
    *keep = NULL;
    if (!fits && !is_forced) {
        return TESS_OK;
    }
    bool is_doubtful = false;
    const struct tsi_cut_keep entry = {x, .digest =
                                              tsi_stamp_digest(stamps, stamp_count, &is_doubtful)};
    if (is_doubtful) {
        return TESS_OK;
    }
    if (!tsi_cut_job_hold(job, x) || !tsi_vec_push(&job->keeps, entry)) {
        return tsi_planning_nomem(planning);
    }
    planning->kept_bytes = all;
    *keep = &tsi_vec_last(&job->keeps);
    return TESS_OK;
}

// What the plan takes at all workers together if nothing is spilled, its cuts included.
static uint64_t
estimate_need(const struct tsi_planning *planning)
{
    struct tsi_backend *backend = planning->session->backend;
    struct tsi_estimate_crew crew = backend->crew(backend);
    crew.memory_bytes = 0;
    return tsi_saturate_multiply(tsi_estimate(planning->plan.program, &crew).peak_bytes,
                                 (uint64_t)crew.workers);
}

// Gives up the cuts that the plan does not read, the least recently read first.
static void
evict(const struct tsi_planning *planning, uint64_t need)
{
    struct tsi_cuts *cuts = &planning->session->cuts;
    const uint64_t room = planning->room_bytes;
    for (struct tess_array *cut = cuts->oldest;
         cut != NULL && cut->cut.read_by != cuts->plan_count;) {
        struct tess_array *newer = cut->cut.newer;
        const uint64_t unread = cuts->cached_bytes - planning->read_bytes;
        if (tsi_saturate_add(need, unread) <= room &&
            cuts->cached_bytes + planning->kept_bytes <= room / STATE_PART * 2) {
            return;
        }
        if (cut->cut.history == NULL || cut->cut.history->is_complete) {
            tsi_owner_release(cut);
        }
        cut = newer;
    }
}

bool
tsi_planning_fit(struct tsi_planning *planning)
{
    const uint64_t room = planning->room_bytes;
    const uint64_t slight = room / SLIGHT_PART;
    if (planning->session->cuts.cached_bytes + planning->kept_bytes <= slight) {
        return false;
    }
    const uint64_t need = estimate_need(planning);
    const uint64_t own = planning->kept_bytes + planning->read_bytes;
    if (need > room && own > slight && need - own <= room && planning->cut_bytes_max > slight) {
        planning->cut_bytes_max = slight;
        return true;
    }
    if (tsi_planning_runs(planning)) {
        evict(planning, need);
    }
    return false;
}
