// SPDX-License-Identifier: Apache-2.0
//
// A helper has no task of its own, so it can open its thread's scratch for each step.

#include "engine/exec/threads/share.h"

#include <pthread.h>

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/base/threshold.h"
#include "engine/codegen/codegen.h"

// A tile program on fewer elements is never shared.
enum { ELEMENTS_MIN = 1 << 16 };

struct shared {
    const struct tsi_run *run;
    pthread_t owner;
    tsi_share_step *step;
    void *context;
};

static tess_status
run_step(void *context, int64_t index, struct tsi_error *error)
{
    const struct shared *shared = context;
    struct tsi_run run = *shared->run;
    run.error = error;
    if (pthread_equal(shared->owner, pthread_self()) != 0) {
        const struct tsi_scratch_mark mark = tsi_scratch_mark(run.scratch);
        const tess_status status = shared->step(&run, shared->context, index);
        tsi_scratch_rewind(run.scratch, mark);
        return status;
    }
    struct tsi_scratch scratch;
    tsi_scratch_open(&scratch);
    run.scratch = &scratch;
    const tess_status status = shared->step(&run, shared->context, index);
    tsi_scratch_close(&scratch);
    tsi_codegen_release();
    return status;
}

tess_status
tsi_share_run(struct tsi_run *run, int64_t count, tsi_share_step *step, void *context)
{
    if (count == 1) {
        return step(run, context, 0);
    }
    struct shared shared = {run, pthread_self(), step, context};
    return tsi_team_for(count, run_step, &shared, run->error);
}

int
tsi_share_limit(struct tsi_run *run, int64_t index, int64_t count, int64_t *first)
{
    // Borders that are multiples of this suit vectors and transposes.
    enum { UNIT = 64 };
    int axis = 0;
    for (int a = 1; a < run->op->loop.ndim && 2 * run->size[axis] <= count; a++) {
        axis = run->size[a] > run->size[axis] ? a : axis;
    }
    const int64_t size = run->size[axis];
    const int64_t unit = axis == run->op->loop.ndim - 1 || size >= count * UNIT ? UNIT : 1;
    *first = tsi_team_border(size, unit, index, count);
    run->start[axis] += *first;
    run->size[axis] = tsi_team_border(size, unit, index + 1, count) - *first;
    run->elements = run->elements / size * run->size[axis];
    return axis;
}

int64_t
tsi_share_steps(const struct tsi_run *run)
{
    enum { FLOPS_PER_NS = 3, STEPS_OF_THREAD = 4 };
    if (run->elements < tsi_threshold(ELEMENTS_MIN) || tsi_team_size() == 1) {
        return 1;
    }
    const double ns = (double)run->elements * tsi_chunk_op_flops(run->op) / FLOPS_PER_NS;
    return tsi_number_smaller(tsi_number_larger((int64_t)(ns / TSI_TEAM_STEP_NS), 1),
                              (int64_t)STEPS_OF_THREAD * tsi_team_size());
}

// A large team divides even while it is busy, because its last tasks would leave many threads idle.
int64_t
tsi_share_strips(const struct tsi_run *run)
{
    enum { THREADS_OF_STRIP = 8 };
    const int64_t steps = tsi_share_steps(run);
    return steps == 1
               ? 1
               : tsi_number_smaller(steps, tsi_number_larger(tsi_team_portion(),
                                                             tsi_team_size() / THREADS_OF_STRIP));
}

struct tsi_sections
tsi_share_divide(const struct tsi_run *run, const struct tsi_tiling *tiling, uint32_t reduced)
{
    if (run->elements < tsi_threshold(ELEMENTS_MIN)) {
        return (struct tsi_sections){.count = 1};
    }
    const bool has_strips = (reduced >> tiling->axis[0] & 1) != 0;
    return tsi_tiling_divide(tiling, reduced,
                             has_strips ? tsi_share_strips(run) : tsi_share_steps(run));
}
