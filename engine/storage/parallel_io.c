// SPDX-License-Identifier: Apache-2.0
//
// The scheduler reserves only one workspace for a task. Work is therefore shared only if the
// workspaces of all threads together would be a small part of the memory limit.

#include "engine/storage/parallel_io.h"

#include <pthread.h>

#include "engine/base/buf.h"
#include "engine/base/number.h"
#include "engine/base/pages.h"
#include "engine/base/team.h"

#define MEMORY_PART 32
// Few, long ranges keep the reads of each thread sequential.
#define STEPS_PER_THREAD 2
#define STEP_NS (2 * TSI_TEAM_STEP_NS)

struct loop {
    const struct tsi_parallel_io *io;
    tsi_parallel_io_step *step;
    void *context;
    int64_t step_items;
    pthread_t owner;
};

static bool
fits_in_memory(const struct tsi_parallel_io *io, uint64_t threads)
{
    const uint64_t limit = tsi_pages_expected();
    return limit == 0 || io->workspace_bytes + io->library_bytes <= limit / MEMORY_PART / threads;
}

static int64_t
count_steps(const struct tsi_parallel_io *io)
{
    const uint64_t threads = (uint64_t)tsi_team_size();
    const uint64_t items = (uint64_t)io->count;
    const uint64_t steps = tsi_number_smaller_u64(
        tsi_number_smaller_u64(items, STEPS_PER_THREAD * threads), io->cost_ns / STEP_NS);
    return threads > 1 && steps > 1 && fits_in_memory(io, threads) ? (int64_t)steps : 1;
}

static tess_status
run_step(void *context, int64_t index, struct tsi_error *error)
{
    const struct loop *loop = context;
    const struct tsi_parallel_io *io = loop->io;
    const int64_t first = index * loop->step_items;
    const int64_t end = tsi_number_smaller(first + loop->step_items, io->count);
    if (pthread_equal(loop->owner, pthread_self())) {
        return loop->step(loop->context, first, end, io->workspace, error);
    }
    struct tsi_buf *workspace = tsi_buf_new(io->workspace_bytes);
    if (workspace == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory for the workspace of a thread");
    }
    const tess_status status = loop->step(loop->context, first, end, workspace->data, error);
    tsi_buf_unref(workspace);
    return status;
}

tess_status
tsi_parallel_io_run(const struct tsi_parallel_io *io, tsi_parallel_io_step *step, void *context,
                    struct tsi_error *error)
{
    const int64_t steps = count_steps(io);
    if (steps == 1) {
        return step(context, 0, io->count, io->workspace, error);
    }
    struct loop loop = {io, step, context, (io->count - 1) / steps + 1, pthread_self()};
    return tsi_team_for((io->count - 1) / loop.step_items + 1, run_step, &loop, error);
}
