// SPDX-License-Identifier: Apache-2.0
//
// Groups nest: 16 maps make a partial sum, and 8 of those a larger one. A stripe should end with
// the largest group that fits. A job has other groups in each pass, so their size is taken from the
// tasks that were activated last.

#include "scheduler/core/sched_grain.h"

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "scheduler/core/sched_state.h"

enum {
    // A smaller transfer takes little longer than the request for it.
    BORDER_BYTES_MIN = 256 << 10,
    // A border in a persisted array counts as this many chunks, since later jobs pay for it too.
    KEPT_BORDER_CHUNKS = 8,
    // A persisted array with less than this part of the bytes of the sources, such as a mask, does
    // not decide where the job runs.
    KEPT_PART = 16,
    STRIPE_TASKS_OF_THREAD_MAX = 256,
    // A source with less than this part of a stripe's border, such as a label, does not begin one.
    SLIGHT_PART = 1024,
    SINGLE_SLACK_PART = 16,
};

static uint64_t
add_quarter(uint64_t bytes)
{
    return tsi_saturate_add(bytes, bytes / 4);
}

bool
tsi_sched_grain_is_large(const struct tsi_sched_op *op)
{
    return op->bytes_max >= BORDER_BYTES_MIN / KEPT_BORDER_CHUNKS;
}

// The size of the largest persisted array that an operation streams.
static uint64_t
count_kept_bytes(const struct tsi_sched_job *job, const struct tsi_chunk_op *op, uint64_t streams)
{
    uint64_t bytes = 0;
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_sched_op *source = &job->ops[op->inputs[k].op];
        if ((streams >> k & 1) != 0 && source->work == TSI_WORK_KEPT &&
            tsi_sched_grain_is_large(source)) {
            bytes = tsi_number_larger_u64(bytes,
                                          tsi_saturate_multiply(source->count, source->bytes_max));
        }
    }
    return bytes;
}

// A root that waits for a smaller one, such as its indices, cannot go into a stripe. The smaller
// one stands in for it.
static uint64_t
count_led_bytes(const struct tsi_sched_job *job, const struct tsi_sched_op *op,
                const struct tsi_streams_op *streams)
{
    if (op->edge_count != 1) {
        return 0;
    }
    const uint32_t index = job->readers.edges[op->edge_first].op;
    const struct tsi_sched_op *reader = &job->ops[index];
    return streams[index].is_root
               ? tsi_saturate_multiply(reader->bytes_max, reader->count / op->count)
               : 0;
}

void
tsi_sched_grain_init(struct tsi_sched_job *job, const struct tsi_streams_op *streams)
{
    struct tsi_sched_grain *grain = &job->grain;
    uint64_t kept_bytes = 0;
    for (int i = 0; i < job->program->op_count; i++) {
        struct tsi_sched_op *op = &job->ops[i];
        op->streams = streams[i].streams;
        op->carried = streams[i].carried;
        op->is_root = streams[i].is_root;
        op->group_bytes = streams[i].group_bytes;
        grain->border_bytes = tsi_number_larger_u64(grain->border_bytes, streams[i].joined_bytes);
        kept_bytes = tsi_number_larger_u64(
            kept_bytes, count_kept_bytes(job, &job->program->ops[i], op->streams));
        if (op->is_root) {
            op->led_bytes = count_led_bytes(job, op, streams);
            grain->source_count += op->count;
            grain->source_bytes = tsi_saturate_add(grain->source_bytes,
                                                   tsi_saturate_multiply(op->count, op->bytes_max));
        }
        if (op->target_mode == TSI_TARGET_KEEP && tsi_sched_grain_is_large(op)) {
            grain->keeps = true;
            grain->border_bytes = tsi_number_larger_u64(
                grain->border_bytes, tsi_saturate_multiply(op->bytes_max, KEPT_BORDER_CHUNKS));
        }
    }
    grain->reads_kept = kept_bytes > grain->source_bytes / KEPT_PART;
    for (int i = 0; i < job->program->op_count; i++) {
        const struct tsi_sched_op *op = &job->ops[i];
        if (op->target_mode == TSI_TARGET_KEEP ||
            (op->work == TSI_WORK_KEPT && grain->reads_kept)) {
            grain->kept_chunk_bytes = tsi_number_larger_u64(grain->kept_chunk_bytes, op->bytes_max);
        }
    }
    if (grain->border_bytes < BORDER_BYTES_MIN || grain->source_bytes == 0) {
        grain->border_bytes = 0;
    }
}

static uint64_t
find_longest_stripe(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    const struct tsi_sched_grain *grain = &job->grain;
    const uint64_t tasks = STRIPE_TASKS_OF_THREAD_MAX * sched->threads / grain->workers;
    uint64_t bytes = tsi_saturate_multiply(grain->source_bytes / grain->source_count + 1, tasks);
    if (!grain->keeps) {
        bytes = tsi_number_smaller_u64(
            bytes, tsi_saturate_multiply(grain->border_bytes, TSI_STREAMS_BORDERS_IN_STRIPE));
    }
    if (job->traversal != NULL) {
        const uint64_t window = tsi_streams_window_bytes(&job->window, grain->workers,
                                                         sched->threads, sched->memory_bytes);
        bytes = tsi_number_smaller_u64(bytes, window / grain->workers / 5 * 4);
    }
    return tsi_number_larger_u64(bytes, 1);
}

void
tsi_sched_grain_fit(const struct tsi_sched *sched, struct tsi_sched_job *job)
{
    struct tsi_sched_grain *grain = &job->grain;
    if (grain->workers == sched->worker_count) {
        return;
    }
    grain->workers = sched->worker_count;
    grain->stripe_bytes = grain->reserve = 0;
    if (grain->workers < 2) {
        return;
    }
    if (grain->border_bytes > 0) {
        // All workers get the same number of stripes.
        const uint64_t share = grain->source_bytes / grain->workers + 1;
        const uint64_t stripes = (share - 1) / find_longest_stripe(sched, job) + 1;
        const uint64_t task_bytes = grain->source_bytes / grain->source_count + 1;
        grain->stripe_bytes = share / stripes;
        grain->is_single = stripes == 1 && !grain->keeps;
        grain->reserve = add_quarter((grain->stripe_bytes / task_bytes + 1) * grain->workers);
    }
    if (grain->reads_kept) {
        grain->reserve = add_quarter(STRIPE_TASKS_OF_THREAD_MAX * sched->threads);
    }
}

void
tsi_sched_grain_visit(struct tsi_sched_job *job, uint32_t op)
{
    struct tsi_sched_grain *grain = &job->grain;
    const uint64_t group = job->ops[op].group_bytes;
    if (grain->stripe_bytes == 0 || group == 0) {
        return;
    }
    if (group > add_quarter(grain->stripe_bytes)) {
        grain->is_complete |= grain->open_bytes > grain->stripe_bytes / 4 * 3;
        return;
    }
    grain->groups[0] = tsi_number_larger_u64(grain->groups[0], group);
    if (add_quarter(group) >= tsi_number_larger_u64(grain->groups[0], grain->groups[1])) {
        // If each worker gets one stripe, some need the further group anyway, and set the time.
        const uint64_t slack = grain->is_single ? group / SINGLE_SLACK_PART : group / 2;
        grain->is_complete |= grain->open_bytes + slack >= grain->stripe_bytes;
    }
}

bool
tsi_sched_grain_add(struct tsi_sched_job *job, uint32_t op, bool has_stripe)
{
    struct tsi_sched_grain *grain = &job->grain;
    const uint64_t bytes = tsi_saturate_add(job->ops[op].bytes_max, job->ops[op].led_bytes);
    const uint64_t group = tsi_number_larger_u64(grain->groups[0], grain->groups[1]);
    const bool is_full = grain->open_bytes + bytes / 2 > grain->stripe_bytes + group;
    const uint64_t slight =
        tsi_number_smaller_u64(grain->border_bytes, grain->stripe_bytes) / SLIGHT_PART;
    const bool begins = !has_stripe || (bytes >= slight && (grain->is_complete || is_full));
    if (begins) {
        grain->open_bytes = 0;
        grain->is_complete = false;
        grain->groups[1] = grain->groups[0];
        grain->groups[0] = 0;
    }
    grain->open_bytes += bytes;
    return begins;
}
