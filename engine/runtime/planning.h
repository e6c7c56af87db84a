// SPDX-License-Identifier: Apache-2.0
//
// Makes the plan of a compute, with all that surrounds the planner: it chooses the cuts
// (engine/graph/loops/cut.h), replaces functions, decides what is kept, and computes the cuts that
// have no valid chunks from their histories.

#ifndef TSI_RUNTIME_PLANNING_H
#define TSI_RUNTIME_PLANNING_H

#include "engine/base/text.h"
#include "engine/plan/passes.h"
#include "engine/runtime/cut_choose.h"
#include "engine/runtime/cut_job.h"
#include "engine/runtime/expanded.h"
#include "engine/runtime/purpose.h"

// A plan that computes cuts again.
struct tsi_replay {
    struct tsi_history *history;
    struct tsi_plan plan;
    bool *is_wanted; // for each of its cuts
};

// Set the first three fields, and leave the others zero.
struct tsi_planning {
    struct tess_session *session;
    enum tsi_purpose purpose;
    struct tsi_error *error;

    struct tsi_plan plan;    // the result, which the caller takes
    struct tsi_cut_job *job; // likewise; NULL if the plan has nothing to do with cuts
    struct tsi_cut_choice choice;
    struct tsi_plan_target *targets; // the caller's, and then the new cuts
    int own_count;                   // the caller's
    struct tsi_expanded expanded;
    bool has_much_memory; // more of the caller's memory than a cluster should copy

    // The memory of all workers, the size from which cuts are neither kept nor read from their
    // chunks, and the bytes of those that are.
    uint64_t room_bytes;
    uint64_t cut_bytes_max;
    struct tsi_passes_memory memory;
    uint64_t kept_bytes;
    uint64_t read_bytes;

    TSI_VEC(struct tsi_replay) pending; // not planned yet, the oldest first
    TSI_VEC(struct tsi_replay) replays; // the newest first
    tsi_node_list used;                 // leaves of the plans
};

// Without targets, it plans only the cuts of a program that does not compute. `plan.program` is
// then NULL if there is nothing to run. The leaves of the plan last until the planning is finished.
tess_status tsi_planning_run(struct tsi_planning *planning, const struct tsi_plan_target *targets,
                             int count);
void tsi_planning_fini(struct tsi_planning *planning);

// planning_explain.c: adds a line for each cut that the plan makes or reads.
void tsi_planning_explain(const struct tsi_planning *planning, struct tsi_text *text);

// The remaining declarations are shared by the files of the planning.

tess_status tsi_planning_nomem(const struct tsi_planning *planning);
bool tsi_planning_runs(const struct tsi_planning *planning);

// Plans targets whose functions have been expanded, and holds the leaves of the plan.
tess_status tsi_planning_make(struct tsi_planning *planning, const struct tsi_plan_target *targets,
                              int count, struct tsi_plan *plan);

// Holds `x` until the planning is finished.
bool tsi_planning_use(struct tsi_planning *planning, struct tess_array *x);

// planning_memory.c: decides whether to keep `x`, which has these stamps. If so, it is added to the
// job's list, and `*keep` is its entry; otherwise `*keep` is NULL.
tess_status tsi_planning_keep(struct tsi_planning *planning, struct tess_array *x,
                              const struct tsi_history *history, struct tsi_stamp *const *stamps,
                              int stamp_count, struct tsi_cut_keep **keep);

// planning_memory.c: whether the finished plan should be made again without large cuts, in which
// case `cut_bytes_max` is lowered. Otherwise it gives up other cuts to make room for the plan.
bool tsi_planning_fit(struct tsi_planning *planning);

// planning_replay.c: plans the histories of the cuts that the plan reads and that lack chunks.
tess_status tsi_planning_replay(struct tsi_planning *planning);
void tsi_planning_free_replays(struct tsi_planning *planning);

// planning_link.c: joins those plans and the mirrors of memory to the plan.
tess_status tsi_planning_link(struct tsi_planning *planning);

// planning_passes.c: divides the linked program into passes, and sets `memory`.
tess_status tsi_planning_divide(struct tsi_planning *planning);

// planning_scratch.c: whether the workers can easily spill that much, and not to a tmpfs.
bool tsi_planning_has_disk_for(const struct tsi_planning *planning, uint64_t bytes);

// planning_scratch.c: fails with TESS_EMEMLIMIT if the finished plan cannot fit in the memory and
// the scratch space, and warns if it may not.
tess_status tsi_planning_check_scratch(const struct tsi_planning *planning);

#endif
