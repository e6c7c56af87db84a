// SPDX-License-Identifier: Apache-2.0
//
// The record of a job. Making one takes time by the number of operations and never by the number of
// tasks: the records of tasks are pages of zeros.

#include "scheduler/core/sched_job.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/text.h"
#include "engine/program/move.h"
#include "engine/program/user.h"
#include "scheduler/core/sched_active.h"
#include "scheduler/core/sched_order.h"
#include "scheduler/core/sched_pickle.h"

enum {
    CUT_PARTS_MIN = 4, // that a cut makes of several chunks
    // Tasks of which it is asked at the beginning whether they will run.
    ASKED_MAX = 16384,
    INPUTS_MEASURED_MAX = 64,
};

struct tsi_sched_job *
tsi_sched_job_find(const struct tsi_sched *sched, uint32_t id)
{
    struct tsi_sched_job *job =
        sched->last_job < sched->jobs.count ? sched->jobs.items[sched->last_job] : NULL;
    if (job == NULL || job->id != id) {
        const uint64_t *slot = tsi_map_get(&sched->job_slots, id);
        if (slot == NULL) {
            return NULL;
        }
        job = sched->jobs.items[*slot];
    }
    return job->dropping || job->doomed ? NULL : job;
}

static size_t
tasks_bytes(const struct tsi_sched_job *job)
{
    return (size_t)job->program->task_count * sizeof *job->tasks;
}

static size_t
bits_bytes(const struct tsi_sched_job *job)
{
    return ((size_t)job->program->task_count + 63) / 64 * sizeof(uint64_t);
}

static size_t
active_bytes(const struct tsi_sched_job *job)
{
    return ((size_t)job->program->task_count + TSI_SCHED_BLOCK - 1) / TSI_SCHED_BLOCK *
           sizeof *job->active;
}

// Whether it is fair to take each of the `count` chunks of a grid for the largest one.
static bool
is_even(const struct tsi_grid *grid, uint32_t count)
{
    const int64_t elements = tsi_grid_element_count(grid);
    const int64_t largest = tsi_grid_chunk_elements_max(grid);
    int64_t most = 0;
    return !tsi_mul_i64(largest, (int64_t)count, &most) || elements < 0 || most / 2 <= elements;
}

// Whether all tasks of the operation do about the same arithmetic, and touch no file.
static bool
is_regular(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    bool regular = (op->work == TSI_WORK_TILE || op->work == TSI_WORK_MATMUL) &&
                   op->temporary == NULL && is_even(&op->loop, op->task_count);
    for (int i = 0; i < op->input_count && regular; i++) {
        regular = program->ops[op->inputs[i].op].work != TSI_WORK_FILE;
    }
    return regular;
}

static void
describe_op(struct tsi_sched_job *job, uint32_t i)
{
    const struct tsi_chunk_op *op = &job->program->ops[i];
    struct tsi_sched_op *info = &job->ops[i];
    const uint64_t cost_us = tsi_chunk_op_cost_ns(job->program, op) / 1000;
    info->base = op->task_base;
    info->count = op->task_count;
    info->work = op->work;
    info->is_read_again = tsi_chunk_op_is_read_again(op);
    info->target_mode = TSI_SCHED_NO_TARGET;
    info->waits = (uint8_t)tsi_chunk_op_waits(job->program, op);
    info->is_even = is_even(&op->array, op->task_count);
    info->calls_user = tsi_user_is_called(op);
    info->is_regular = is_regular(job->program, op);
    info->bytes_max = tsi_chunk_op_bytes_max(op);
    info->workspace = tsi_chunk_op_workspace_max(job->program, op);
    info->duration_us = cost_us < UINT32_MAX / 2 ? (uint32_t)cost_us + 1 : UINT32_MAX / 2;
    info->kept_slot = TSI_SLOT_NONE;
}

static void
describe_edges(struct tsi_sched_job *job)
{
    const struct tsi_program *program = job->program;
    uint32_t inputs = 0;
    for (int i = 0; i < program->op_count; i++) {
        job->ops[i].edge_first = job->readers.ranges[i].first;
        job->ops[i].edge_count = job->readers.ranges[i].count;
        job->ops[i].input_first = inputs;
        inputs += (uint32_t)program->ops[i].input_count;
    }
    for (uint32_t i = 0; i < inputs; i++) {
        const struct tsi_edge *edge = &job->readers.edges[i];
        struct tsi_sched_op *reader = &job->ops[edge->op];
        job->identity_inputs[reader->input_first + edge->input] = edge->is_identity;
        reader->reads_parts =
            reader->reads_parts ||
            (!edge->is_identity && tsi_excerpt_is_possible(program, edge->op, edge->input));
    }
}

// Whether the tasks of an operation cut chunks or gather parts, by the example of the first one.
static void
describe_size(struct tsi_sched_job *job, uint32_t op)
{
    struct tsi_sched_op *info = &job->ops[op];
    uint64_t bytes = 0;
    int inputs = 0;
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    if (info->count == 0 || !tsi_sched_op_runs(info)) {
        return;
    }
    tsi_sched_walk_deps(&walk, job, op, info->base);
    while (inputs < INPUTS_MEASURED_MAX && tsi_sched_walk_next_dep(&walk, &dep)) {
        bytes += job->ops[walk.op].bytes_max;
        info->gathers = info->gathers || (inputs > 0 && job->ops[walk.op].cuts);
        inputs++;
    }
    const bool takes_parts = tsi_chunk_op_takes_parts(job->program, &job->program->ops[op]);
    info->cuts = takes_parts &&
                 (inputs == 1 ? info->bytes_max < bytes : info->bytes_max <= bytes / CUT_PARTS_MIN);
}

static void
describe_targets(struct tsi_sched_job *job)
{
    const int first_changing = tsi_program_first_changing(job->program);
    for (int i = 0; i < job->program->target_count; i++) {
        const struct tsi_target *target = &job->program->targets[i];
        struct tsi_sched_op *op = &job->ops[target->op];
        op->target_mode = target->mode;
        op->is_checked = tsi_target_is_checked(target, first_changing);
        if (op->count > 0) {
            job->cursors[job->cursor_count++] =
                (struct tsi_sched_cursor){.op = target->op, .next = 0, .count = op->count};
            job->targets_total += op->count;
        }
    }
    job->cursors_open = job->cursor_count;
}

// Counts the tasks that will run. Where that depends on each task, it is asked of as many as take
// no time to speak of; of larger operations all are counted.
static void
count_tasks(struct tsi_sched_job *job)
{
    uint32_t left = ASKED_MAX;
    for (int i = 0; i < job->program->op_count; i++) {
        const struct tsi_sched_op *op = &job->ops[i];
        if (!tsi_sched_op_runs(op)) {
            continue;
        }
        if (job->wanted.ops[i].is_all || op->count > left) {
            job->tasks_total += op->count;
            continue;
        }
        left -= op->count;
        for (uint32_t k = 0; k < op->count; k++) {
            job->tasks_total += tsi_wanted_has(&job->wanted, (uint32_t)i, op->base + k) ? 1 : 0;
        }
    }
}

struct tsi_sched_job *
tsi_sched_job_new(const struct tsi_program *program)
{
    size_t inputs = 0;
    for (int i = 0; i < program->op_count; i++) {
        inputs += (size_t)program->ops[i].input_count;
    }
    struct tsi_sched_job *job = tsi_calloc(1, sizeof *job);
    if (job == NULL) {
        return NULL;
    }
    job->program = program;
    job->open_stripe = TSI_STRIPE_NONE;
    job->ops = tsi_calloc((size_t)program->op_count, sizeof *job->ops);
    job->identity_inputs = tsi_calloc(inputs, sizeof *job->identity_inputs);
    job->cursors = tsi_calloc((size_t)program->target_count, sizeof *job->cursors);
    job->tasks = tsi_alloc_pages(tasks_bytes(job));
    job->retired = tsi_alloc_pages(bits_bytes(job));
    job->opened = tsi_alloc_pages(bits_bytes(job));
    job->satisfied = tsi_alloc_pages(bits_bytes(job));
    job->active = tsi_alloc_pages(active_bytes(job));
    if (job->ops == NULL || !tsi_readers_init(&job->readers, program) ||
        job->identity_inputs == NULL || job->cursors == NULL || job->tasks == NULL ||
        job->retired == NULL || job->opened == NULL || job->satisfied == NULL ||
        job->active == NULL) {
        tsi_sched_job_free(job);
        return NULL;
    }
    for (int i = 0; i < program->op_count; i++) {
        describe_op(job, (uint32_t)i);
    }
    describe_edges(job);
    for (int i = 0; i < program->op_count; i++) {
        describe_size(job, (uint32_t)i);
    }
    describe_targets(job);
    job->is_pickled = tsi_sched_pickle_is_needed(program);
    if (!tsi_wanted_init(&job->wanted, &job->readers) || !tsi_sched_order_init(job)) {
        tsi_sched_job_free(job);
        return NULL;
    }
    count_tasks(job);
    job->counts[TSI_TASK_RELEASED] = program->task_count;
    job->progress_workers = -1;
    return job;
}

void
tsi_sched_job_free(struct tsi_sched_job *job)
{
    tsi_free_pages(job->tasks, tasks_bytes(job));
    tsi_free_pages(job->retired, bits_bytes(job));
    tsi_free_pages(job->opened, bits_bytes(job));
    tsi_free_pages(job->satisfied, bits_bytes(job));
    tsi_free_pages(job->active, active_bytes(job));
    tsi_traversal_free(job->traversal);
    tsi_map_fini(&job->read_checksums);
    tsi_wanted_fini(&job->wanted);
    tsi_free(job->ops);
    tsi_readers_fini(&job->readers);
    tsi_free(job->identity_inputs);
    tsi_free(job->cursors);
    tsi_vec_fini(&job->stack);
    tsi_vec_fini(&job->ready);
    tsi_vec_fini(&job->waiters);
    tsi_map_fini(&job->awaited);
    for (size_t i = 0; i < job->deaths.count; i++) {
        tsi_free(job->deaths.items[i].text);
    }
    tsi_sched_peak_forget(job);
    tsi_vec_fini(&job->deaths);
    tsi_map_fini(&job->checksums);
    tsi_map_fini(&job->attempts);
    tsi_map_fini(&job->failures);
    tsi_map_fini(&job->fetch_failures);
    tsi_free(job);
}

uint32_t
tsi_sched_job_find_op(struct tsi_sched_job *job, uint32_t task)
{
    job->last_op = (uint32_t)tsi_program_op_of(job->program, task);
    return job->last_op;
}

uint64_t
tsi_sched_job_bytes(const struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    const struct tsi_sched_op *info = &job->ops[op];
    return info->is_even ? info->bytes_max
                         : tsi_chunk_op_bytes(&job->program->ops[op], task - info->base);
}

// Whether all tasks of a block, which is not the last one of its job, are retired.
static bool
is_all_retired(const struct tsi_sched_job *job, uint32_t block)
{
    enum { WORDS = TSI_SCHED_BLOCK / 64 };
    if (((uint64_t)block + 1) * TSI_SCHED_BLOCK > job->program->task_count) {
        return false;
    }
    const uint64_t *words = job->retired + (size_t)block * WORDS;
    uint64_t all = UINT64_MAX;
    for (int i = 0; i < WORDS; i++) {
        all &= words[i];
    }
    return all == UINT64_MAX;
}

void
tsi_sched_job_set_retired(struct tsi_sched_job *job, uint32_t task, bool retired)
{
    const uint32_t block = task / TSI_SCHED_BLOCK;
    const uint64_t bit = UINT64_C(1) << (task % 64);
    if (!retired) {
        job->retired[task / 64] &= ~bit;
        return;
    }
    job->retired[task / 64] |= bit;
    // The record of a RELEASED task is all zero, as the page that comes in its place.
    if (job->active[block] == 0 && is_all_retired(job, block)) {
        tsi_drop_pages(job->tasks + (size_t)block * TSI_SCHED_BLOCK,
                       TSI_SCHED_BLOCK * sizeof *job->tasks);
    }
}

void
tsi_sched_job_doom(struct tsi_sched *sched, struct tsi_sched_job *job, tess_status status,
                   const char *format, ...)
{
    if (job->doomed || job->dropping) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(job->text, sizeof job->text, format, arguments);
    va_end(arguments);
    job->status = status;
    job->doomed = true;
    tsi_sched_active_add(sched, job);
    sched->settle_due = true;
}

void
tsi_sched_job_doom_memory(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    tsi_sched_job_doom(sched, job, TESS_ENOMEM, "the scheduler is out of memory");
}

void
tsi_sched_job_place(struct tsi_sched_job *job, uint32_t task, char *out, size_t bytes)
{
    const struct tsi_chunk_op *op = &job->program->ops[tsi_sched_job_op(job, task)];
    char place[TSI_ERROR_TEXT_MAX / 2];
    char chunk[TSI_SHAPE_TEXT_MAX];
    int64_t coords[TESS_NDIM_MAX] = {0};
    tsi_chunk_op_place(op, place, sizeof place);
    tsi_grid_coords(&op->array, task - op->task_base, coords);
    snprintf(out, bytes, "%s, chunk %s", place, tsi_text_shape(chunk, op->array.ndim, coords));
}
