// SPDX-License-Identifier: Apache-2.0
//
// The queues of ready tasks are shared by all jobs. A worker that may not run the task at their
// front passes it on, so that it reaches the tasks behind it.

#include "scheduler/core/sched_pickle.h"

#include <string.h>

#include "engine/base/reads.h"
#include "scheduler/core/sched_place.h"
#include "scheduler/core/sched_state.h"

bool
tsi_sched_pickle_is_needed(const struct tsi_program *program)
{
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        if (op->work == TSI_WORK_CALL && strcmp(op->call.function, TSI_FUNCTION_PICKLED) == 0) {
            return true;
        }
    }
    return false;
}

// The slot of the worker that allows pickle and has the fewest tasks for each thread. A silent or
// avoided one is the last choice.
static uint32_t
least_loaded_that_allows(const struct tsi_sched *sched)
{
    uint32_t best = TSI_SLOT_NONE;
    uint64_t least = UINT64_MAX;
    for (uint32_t slot = 0; slot < sched->workers.count; slot++) {
        const struct tsi_sched_worker *worker = sched->workers.items[slot];
        if (worker->peer == TSI_PEER_NONE || !worker->allows_pickle || worker->draining) {
            continue;
        }
        const uint64_t tasks = worker->outstanding + worker->steered.places.count;
        const uint64_t load = worker->suspect || tsi_sched_worker_is_avoided(worker)
                                  ? UINT32_MAX
                                  : tasks / (uint64_t)worker->threads;
        best = load < least ? slot : best;
        least = load < least ? load : least;
    }
    return best;
}

void
tsi_sched_pickle_pass_on(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                         const struct tsi_sched_pick *pick)
{
    struct tsi_sched_job *job = pick->job;
    const uint32_t near =
        tsi_sched_place_best(sched, job, tsi_sched_job_op(job, pick->task), pick->task);
    const uint32_t slot = near != TSI_SLOT_NONE ? near : least_loaded_that_allows(sched);
    tsi_sched_ready_take(sched, worker, pick);
    if (slot == TSI_SLOT_NONE) {
        tsi_sched_job_doom(sched, job, TESS_EINVAL,
                           "the compute calls pickled Python functions, and no worker was started "
                           "with --allow-pickle");
    } else if (!tsi_sched_ready_steer(sched, job, pick->task, slot)) {
        tsi_sched_job_doom_memory(sched, job);
    }
}
