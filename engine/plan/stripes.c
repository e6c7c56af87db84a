// SPDX-License-Identifier: Apache-2.0
//
// These are the rules of scheduler/core/sched_grain.c and sched_stripes.c for equal workers. If one
// of those changes, change it here too. tests/sim/sim_traffic_main.c compares the two.

#include "engine/plan/stripes.h"

#include <math.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"

enum {
    BORDER_BYTES_MIN = 256 << 10,
    KEPT_BORDER_CHUNKS = 8,
    STRIPE_TASKS_OF_THREAD_MAX = 256,
    STRIPE_TASKS_MAX = 1024,
    SLIGHT_PART = 1024,
    SINGLE_SLACK_PART = 16,
};

// The largest chunk that the job persists, or 0 if it is too small for its place to matter.
static double
find_kept_bytes(const struct tsi_program *program)
{
    double bytes = 0;
    for (int i = 0; i < program->target_count; i++) {
        if (program->targets[i].mode == TSI_TARGET_KEEP) {
            const struct tsi_chunk_op *op = &program->ops[program->targets[i].op];
            bytes = fmax(bytes, (double)tsi_chunk_op_bytes_max(op));
        }
    }
    return bytes * KEPT_BORDER_CHUNKS >= BORDER_BYTES_MIN ? bytes : 0;
}

// How far the job may read ahead. A tree has no limit, since none of its chunks waits for another
// reader or for another array.
static double
find_window_bytes(const struct tsi_stripes *stripes, const struct tsi_estimate_crew *crew)
{
    const struct tsi_program *program = stripes->program;
    struct tsi_streams_window window = {0};
    bool is_tree = true;
    for (int i = 0; i < program->op_count; i++) {
        int computed = 0;
        for (int k = 0; k < program->ops[i].input_count; k++) {
            computed += tsi_chunk_op_is_computed(&program->ops[program->ops[i].inputs[k].op]);
        }
        is_tree = is_tree && !stripes->streams[i].drives && computed <= 1;
        tsi_streams_widen(&window, program, i, &stripes->streams[i]);
    }
    const uint64_t memory_bytes = crew->memory_bytes > 0
                                      ? tsi_saturate_multiply(crew->memory_bytes, stripes->workers)
                                      : UINT64_MAX;
    return is_tree ? INFINITY
                   : (double)tsi_streams_window_bytes(&window, stripes->workers,
                                                      (uint64_t)crew->threads, memory_bytes);
}

struct tsi_stripes
tsi_stripes_of(const struct tsi_program *program, const struct tsi_streams_op *streams,
               const struct tsi_estimate_crew *crew)
{
    const double kept_bytes = find_kept_bytes(program);
    struct tsi_stripes stripes = {program, streams, (uint32_t)crew->workers,
                                  .border_bytes = kept_bytes * KEPT_BORDER_CHUNKS};
    double root_bytes = 0;
    double root_count = 0;
    for (int i = 0; i < program->op_count; i++) {
        const double count = streams[i].is_root ? program->ops[i].task_count : 0;
        stripes.border_bytes = fmax(stripes.border_bytes, (double)streams[i].joined_bytes);
        root_bytes += count * (double)tsi_chunk_op_bytes_max(&program->ops[i]);
        root_count += count;
    }
    if (stripes.border_bytes < BORDER_BYTES_MIN || root_bytes == 0) {
        return stripes;
    }
    double longest =
        root_bytes / root_count * STRIPE_TASKS_OF_THREAD_MAX * crew->threads / crew->workers;
    if (kept_bytes == 0) {
        longest = fmin(longest, stripes.border_bytes * TSI_STREAMS_BORDERS_IN_STRIPE);
    }
    longest = fmin(longest, 0.8 * find_window_bytes(&stripes, crew) / crew->workers);
    // All workers get the same number of stripes.
    const double share = root_bytes / crew->workers;
    const double count = ceil(share / fmax(longest, 1));
    stripes.stripe_bytes = share / count;
    stripes.is_single = count == 1 && kept_bytes == 0;
    return stripes;
}

// The tasks of a stripe if borders are cheap.
static uint64_t
count_tasks(const struct tsi_stripes *stripes, uint32_t op)
{
    const uint64_t halves = 2 * (uint64_t)stripes->workers;
    const uint64_t length = tsi_number_smaller_u64(
        (stripes->program->ops[op].task_count + halves - 1) / halves, STRIPE_TASKS_MAX);
    return length < TSI_FOLD_FANIN ? length : length / TSI_FOLD_FANIN * TSI_FOLD_FANIN;
}

void
tsi_stripes_visit(struct tsi_stripes *stripes, uint32_t op)
{
    const double group = (double)stripes->streams[op].group_bytes;
    if (stripes->stripe_bytes == 0 || group == 0) {
        return;
    }
    if (group > 1.25 * stripes->stripe_bytes) {
        stripes->is_complete |= stripes->open_bytes > 0.75 * stripes->stripe_bytes;
        return;
    }
    stripes->groups[0] = fmax(stripes->groups[0], group);
    if (1.25 * group >= fmax(stripes->groups[0], stripes->groups[1])) {
        const double slack = group / (stripes->is_single ? SINGLE_SLACK_PART : 2);
        stripes->is_complete |= stripes->open_bytes + slack >= stripes->stripe_bytes;
    }
}

static bool
is_full(const struct tsi_stripes *stripes, uint32_t op, double bytes)
{
    if (stripes->stripe_bytes == 0) {
        return stripes->open_tasks >= count_tasks(stripes, op);
    }
    const double most = stripes->stripe_bytes + fmax(stripes->groups[0], stripes->groups[1]);
    return bytes * SLIGHT_PART >= fmin(stripes->border_bytes, stripes->stripe_bytes) &&
           (stripes->is_complete || stripes->open_bytes + bytes / 2 > most);
}

bool
tsi_stripes_add(struct tsi_stripes *stripes, uint32_t op)
{
    const double bytes = (double)tsi_chunk_op_bytes_max(&stripes->program->ops[op]);
    const bool begins = stripes->open_tasks == 0 || is_full(stripes, op, bytes);
    if (begins) {
        stripes->open_bytes = 0;
        stripes->open_tasks = 0;
        stripes->is_complete = false;
        stripes->groups[1] = stripes->groups[0];
        stripes->groups[0] = 0;
    }
    stripes->open_bytes += bytes;
    stripes->open_tasks++;
    return begins;
}
