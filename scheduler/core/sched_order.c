// SPDX-License-Identifier: Apache-2.0
//
// While a task holds up its readers, idle threads would go on reading sources, whose chunks would
// pile up. The window limits that. All inputs of a task are activated before it, so the tasks in
// the window can always finish.

#include "scheduler/core/sched_order.h"

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "scheduler/core/sched_state.h"

enum {
    DELIVER_COUNT_MAX = 16384,
    // The parts of a chunk wait for it, and a shuffle cuts a chunk into up to so many.
    WAITING_OF_THREAD_MAX = 4096,
    // This part of the memory is for partial results and for reads that have been assigned.
    RESERVED_PART = 4,
};

// Chunks on their way to a client may take a quarter of the memory. If that is too little for one
// chunk for each thread and one for the client, they may take up to this much.
static const uint64_t deliver_bytes_for_threads = (uint64_t)64 << 20;

static bool
is_leaf(void *context, uint32_t op, uint32_t task)
{
    const struct tsi_sched_job *job = context;
    return job->ops[op].is_saved || tsi_sched_job_is_retired(job, task) ||
           tsi_sched_task_is_there(&job->tasks[task]);
}

static int
count_computed_inputs(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    int count = 0;
    for (int k = 0; k < op->input_count; k++) {
        count += tsi_chunk_op_is_computed(&program->ops[op->inputs[k].op]);
    }
    return count;
}

// In a tree, no chunk waits for another reader or for another array.
static bool
is_tree(const struct tsi_program *program, const struct tsi_streams_op *streams)
{
    for (int i = 0; i < program->op_count; i++) {
        if (streams[i].drives || count_computed_inputs(program, &program->ops[i]) > 1) {
            return false;
        }
    }
    return true;
}

static uint64_t
count_working_bytes(const struct tsi_program *program, int op, const struct tsi_streams_op *inputs)
{
    const struct tsi_chunk_op *maker = &program->ops[op];
    return tsi_saturate_add(tsi_saturate_add(inputs->input_bytes, tsi_chunk_op_bytes_max(maker)),
                            tsi_chunk_op_workspace_max(program, maker));
}

bool
tsi_sched_order_init(struct tsi_sched_job *job)
{
    const struct tsi_program *program = job->program;
    job->traversal = tsi_traversal_new(&job->wanted, is_leaf, job);
    if (job->traversal == NULL) {
        return false;
    }
    const struct tsi_streams_op *streams = tsi_traversal_streams(job->traversal);
    tsi_sched_grain_init(job, streams);
    if (is_tree(program, streams)) {
        tsi_traversal_free(job->traversal);
        job->traversal = NULL;
        return true;
    }
    for (int i = 0; i < program->op_count; i++) {
        job->ops[i].is_source = streams[i].streams == 0;
        tsi_streams_widen(&job->window, program, i, &streams[i]);
        if (!job->ops[i].is_source) {
            job->ops[i].working_bytes = count_working_bytes(program, i, &streams[i]);
            job->working_bytes_max =
                tsi_number_larger_u64(job->working_bytes_max, job->ops[i].working_bytes);
        }
    }
    return true;
}

static bool
peek(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t *op, uint32_t *task)
{
    const enum tsi_traversal_step step = tsi_traversal_peek(job->traversal, op, task);
    if (step == TSI_TRAVERSAL_NO_MEMORY) {
        tsi_sched_job_doom_memory(sched, job);
    }
    job->is_traversing = step == TSI_TRAVERSAL_TASK;
    return job->is_traversing;
}

bool
tsi_sched_order_open(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    if (job->traversal == NULL || tsi_traversal_has_passed(job->traversal, op, task)) {
        return tsi_sched_activate_demand(sched, job, task, 0, false);
    }
    tsi_traversal_open(job->traversal, op, task);
    return peek(sched, job, &op, &task);
}

bool
tsi_sched_order_may_deliver(const struct tsi_sched *sched, const struct tsi_sched_job *job,
                            uint32_t op, uint32_t task)
{
    if (job->ops[op].target_mode != TSI_TARGET_DELIVER || job->deliver_count == 0 ||
        tsi_sched_job_is_opened(job, task)) {
        return true;
    }
    const uint64_t bytes = job->deliver_bytes + tsi_sched_job_bytes(job, op, task);
    const bool is_for_thread =
        job->deliver_count <= sched->threads && bytes <= deliver_bytes_for_threads;
    return job->deliver_count < DELIVER_COUNT_MAX + job->grain.reserve &&
           (bytes <= sched->memory_bytes / 4 || is_for_thread);
}

// A task is activated after its inputs, so the window does not limit what one task reads. If the
// tasks that can run are so large that as much again would not fit, the next inputs must wait.
static bool
is_busy_with_large_tasks(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    const uint64_t working_bytes = tsi_number_smaller_u64(
        job->working_bytes, tsi_saturate_multiply(job->working_bytes_max, sched->worker_count));
    const uint64_t room_bytes = sched->memory_bytes - sched->memory_bytes / RESERVED_PART;
    return sched->memory_bytes > 0 && working_bytes > room_bytes / 2;
}

// Only sources wait for bytes, since the tasks between two of them free memory.
static bool
is_window_full(const struct tsi_sched *sched, const struct tsi_sched_job *job, uint32_t op)
{
    if (job->counts[TSI_TASK_QUEUED] + job->counts[TSI_TASK_ASSIGNED] == 0) {
        return false;
    }
    const uint64_t bytes = tsi_streams_window_bytes(&job->window, sched->worker_count,
                                                    sched->threads, sched->memory_bytes);
    const uint64_t tasks = TSI_SCHED_WAITING_MAX + (uint64_t)WAITING_OF_THREAD_MAX * sched->threads;
    return (job->ops[op].is_source &&
            (job->ahead_bytes > bytes || is_busy_with_large_tasks(sched, job))) ||
           job->counts[TSI_TASK_WAITING] > tasks;
}

bool
tsi_sched_order_next(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t *task)
{
    uint32_t op = 0;
    uint32_t next = 0;
    if (!job->is_traversing || !peek(sched, job, &op, task) || is_window_full(sched, job, op) ||
        !tsi_sched_order_may_deliver(sched, job, op, *task)) {
        return false;
    }
    tsi_traversal_advance(job->traversal);
    (void)peek(sched, job, &op, &next);
    return true;
}

void
tsi_sched_order_check_read(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                           uint32_t task, uint64_t checksum)
{
    const uint64_t key =
        (uint64_t)job->program->ops[op].source_id << 32 | (task - job->ops[op].base);
    const uint64_t *before = tsi_map_get(&job->read_checksums, key);
    if (checksum == 0 || (before != NULL && *before == checksum)) {
        return;
    }
    if (before != NULL) {
        char place[TSI_ERROR_TEXT_MAX / 2];
        tsi_sched_job_place(job, task, place, sizeof place);
        tsi_sched_job_doom(sched, job, TESS_EIO,
                           "%s: the source changed between two passes over it", place);
    } else if (!tsi_map_put(&job->read_checksums, key, checksum)) {
        tsi_sched_job_doom_memory(sched, job);
    }
}
