// SPDX-License-Identifier: Apache-2.0
//
// A rehearsal (rehearsal.h) gives the bytes that one thread would hold. Each further thread adds
// the memory of a task, and so do the tasks that a worker has ready.

#include "engine/plan/peak.h"

#include <math.h>

#include "engine/base/excerpt.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/plan/rehearsal.h"
#include "engine/plan/traffic.h"
#include "engine/program/move.h"
#include "engine/program/needed.h"

// An array is large if it has this part of the bytes of the largest one.
enum { LARGE_PART = 4 };

// The part of `bytes`, which are of all tasks of `op`, that `tasks` of them account for.
static uint64_t
share_of(uint64_t bytes, const struct tsi_chunk_op *op, uint64_t tasks)
{
    return tasks < op->task_count ? (uint64_t)((double)bytes * (double)tasks / op->task_count)
                                  : bytes;
}

// Bytes of `tasks` of the chunks of `op`, at most.
static uint64_t
needed_bytes(const struct tsi_chunk_op *op, uint64_t tasks)
{
    return tsi_number_smaller_u64(tsi_chunk_op_array_bytes(op),
                                  tsi_saturate_multiply(tasks, tsi_chunk_op_bytes_max(op)));
}

// The chunks of input `input` that one chunk of `op` reads: those of a chunk in the middle of the
// grid, which no edge makes smaller.
static uint64_t
degree(const struct tsi_program *program, const struct tsi_chunk_op *op,
       const struct tsi_input *input)
{
    const struct tsi_grid *source = &program->ops[input->op].array;
    struct tsi_chunk_set set =
        tsi_index_map_deps(&input->map, &op->loop, source, op->task_count / 2);
    const int64_t count = tsi_chunk_set_count(&set);
    return count > 0 ? (uint64_t)count : 1;
}

// Chunks in the client's memory are copied to workers.
static double
count_foreign_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    double bytes = 0;
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_chunk_op *source = &program->ops[op->inputs[k].op];
        if (source->work == TSI_WORK_FOREIGN) {
            bytes += (double)degree(program, op, &op->inputs[k]) *
                     (double)tsi_chunk_op_bytes_max(source);
        }
    }
    return bytes;
}

// What all workers hold beyond the rehearsal, while they run tasks of `op`.
static double
count_parallel_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op,
                     const struct tsi_rehearsal_op *seen, const struct tsi_estimate_crew *crew)
{
    const double foreign = count_foreign_bytes(program, op);
    const double task = seen->mean_task_bytes + foreign;
    const double others = fmin(op->task_count, crew->threads + crew->workers) - 1;
    const double waits = fmin(fmin(op->task_count, (double)TSI_WAITS_MAX * crew->workers),
                              (double)tsi_chunk_op_waits(program, op) * crew->threads);
    return foreign + fmax(others, waits) * task;
}

// Whether a reader begins only when most of a large input has been made.
static bool
is_barrier(const struct tsi_program *program, const struct tsi_rehearsal *rehearsal, int op,
           int input, double largest_bytes)
{
    enum { CHUNKS_MIN = 2 * TSI_FOLD_FANIN };
    const int source = program->ops[op].inputs[input].op;
    const struct tsi_rehearsal_op *seen = &rehearsal->ops[source];
    const bool waits =
        (rehearsal->ops[op].late_inputs >> input & 1) != 0 || tsi_chunk_op_is_cut(program, source);
    return waits && program->ops[source].task_count >= CHUNKS_MIN &&
           2 * seen->held_bytes > seen->made_bytes &&
           seen->made_bytes * LARGE_PART >= largest_bytes;
}

// Gives each operation the number of its pass, from 0, or −1 if it depends only on small arrays.
// Copies of a read follow each other.
static void
number_passes(const struct tsi_program *program, const struct tsi_rehearsal *rehearsal, int *passes)
{
    double largest_bytes = 0;
    for (int i = 0; i < program->op_count; i++) {
        largest_bytes = fmax(largest_bytes, rehearsal->ops[i].made_bytes);
    }
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const bool is_copy =
            i > 0 && tsi_chunk_op_is_read_again(op) && op->source_id == op[-1].source_id;
        const bool is_small =
            op->work != TSI_WORK_FILE && rehearsal->ops[i].made_bytes * LARGE_PART < largest_bytes;
        passes[i] = is_copy                                     ? passes[i - 1] + 1
                    : is_small && !tsi_chunk_op_reads_store(op) ? -1
                                                                : 0;
        for (int k = 0; k < op->input_count; k++) {
            const int pass =
                passes[op->inputs[k].op] + is_barrier(program, rehearsal, i, k, largest_bytes);
            passes[i] = pass > passes[i] ? pass : passes[i];
        }
    }
}

static uint64_t
to_bytes(double bytes)
{
    return (uint64_t)fmin(fmax(bytes, 0), 0x1p63);
}

// How many elements a call decodes for each one that it makes. A slice may skip most of a grain.
static double
count_decoded_per_element(const struct tsi_chunk_op *op)
{
    if (op->call.arguments.integer_count < TSI_EXCERPT_INTEGERS(op->loop.ndim)) {
        return 1;
    }
    const struct tsi_excerpt_axis *excerpt =
        (const struct tsi_excerpt_axis *)(op->call.arguments.integers + 1);
    double ratio = 1;
    for (int a = 0; a < op->loop.ndim; a++) {
        const struct tsi_excerpt_axis *axis = &excerpt[a];
        const int64_t size = op->loop.axis[a].size;
        const bool is_slice = axis->step > 1 || axis->start > 0 || size < axis->grain;
        if (is_slice && size > 0 && tsi_excerpt_is_valid(axis, size)) {
            ratio *= tsi_excerpt_count_grains(axis, 0, size - 1, size) * (double)axis->grain /
                     (double)size;
        }
    }
    return ratio;
}

static double
count_source_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op,
                   const struct tsi_rehearsal_op *seen)
{
    double bytes =
        tsi_chunk_op_reads_store(op) ? seen->made_bytes * count_decoded_per_element(op) : 0;
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_chunk_op *file = &program->ops[op->inputs[k].op];
        if (file->work == TSI_WORK_FILE) {
            bytes += fmin((double)tsi_chunk_op_bytes_max(file),
                          (double)tsi_grid_element_count(&op->loop) *
                              (double)tess_dtype_bytes((tess_dtype)file->dtype));
        }
    }
    return bytes;
}

// While the last tasks of a pass run, the other threads read ahead for the next: the scheduler's
// window, and the reads that they have been assigned already.
static double
count_window_bytes(const struct tsi_program *program, const struct tsi_rehearsal *rehearsal,
                   const struct tsi_estimate_crew *crew, double memory)
{
    enum { ASSIGNED_BYTES = 16 << 20 };
    struct tsi_streams_window window = {0};
    for (int i = 0; i < program->op_count; i++) {
        tsi_streams_widen(&window, program, i, &rehearsal->ops[i].inputs);
    }
    return (double)ASSIGNED_BYTES * crew->threads +
           (double)tsi_streams_window_bytes(&window, (uint64_t)crew->workers,
                                            (uint64_t)crew->threads, to_bytes(memory));
}

// Threads also read ahead of a long chain of operations, such as the segments of a scan. Merges
// keep up with the reads, so they do not count.
static bool
has_long_chain(const struct tsi_program *program, const struct tsi_rehearsal *rehearsal)
{
    enum { CHAIN_MIN = 32 };
    uint8_t *depths = tsi_calloc((size_t)program->op_count, sizeof *depths);
    bool has = depths == NULL;
    for (int i = 0; i < program->op_count && !has; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        for (int k = 0; k < op->input_count; k++) {
            const int step = (rehearsal->ops[i].inputs.carried >> k & 1) == 0;
            depths[i] = (uint8_t)tsi_number_larger(depths[i], depths[op->inputs[k].op] + step);
        }
        has = depths[i] >= CHAIN_MIN;
    }
    tsi_free(depths);
    return has;
}

// A leading operation does not wait for its readers, so each thread may have one more of its
// chunks.
static double
count_leading_bytes(const struct tsi_program *program, const struct tsi_estimate_crew *crew)
{
    double bytes = 0;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        bytes = fmax(bytes, op->leads ? (double)tsi_chunk_op_bytes_max(op) : 0);
    }
    return bytes * crew->threads;
}

// Threads wait for memory instead of spilling, so only what one thread holds goes to the disk.
static void
find_peak(const struct tsi_program *program, const struct tsi_rehearsal *rehearsal,
          const int *passes, const struct tsi_estimate_crew *crew, struct tsi_estimate *estimate)
{
    const double memory =
        crew->memory_bytes != 0 ? (double)crew->memory_bytes * crew->workers : 0x1p63;
    const double window = count_window_bytes(program, rehearsal, crew, memory);
    const bool is_chain = has_long_chain(program, rehearsal);
    const double leading = count_leading_bytes(program, crew);
    double peak = 0;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const struct tsi_rehearsal_op *seen = &rehearsal->ops[i];
        const bool is_later_read = tsi_chunk_op_is_read_again(op) && passes[i] > 0;
        const double ahead = is_later_read || (is_chain && passes[i] >= 0) ? window : leading;
        const double resident =
            fmin(seen->peak_bytes + ahead + count_parallel_bytes(program, op, seen, crew), memory);
        peak = fmax(peak, fmax(resident / crew->workers, seen->task_bytes));
        if (passes[i] < 0) {
            continue;
        }
        struct tsi_estimate_pass *pass =
            &estimate->passes[tsi_number_smaller(passes[i], TSI_ESTIMATE_PASSES_MAX - 1)];
        pass->source_bytes =
            to_bytes((double)pass->source_bytes + count_source_bytes(program, op, seen));
        pass->held_bytes =
            tsi_number_larger_u64(pass->held_bytes, to_bytes(fmax(resident, seen->peak_bytes)));
        estimate->pass_count = (int)tsi_number_larger(estimate->pass_count, passes[i] + 1);
    }
    estimate->peak_bytes = to_bytes(fmin(peak, memory / crew->workers));
    estimate->spilled_bytes = to_bytes(rehearsal->peak_bytes - memory);
}

// What all tasks of `op` read of an input. A tile program reads only the elements that it uses.
static uint64_t
bytes_read(const struct tsi_program *program, const struct tsi_chunk_op *op,
           const struct tsi_input *input)
{
    const struct tsi_chunk_op *source = &program->ops[input->op];
    const uint64_t chunk = tsi_chunk_op_bytes_max(source);
    if (source->work == TSI_WORK_FILE) {
        return chunk;
    }
    const uint64_t touched =
        tsi_saturate_multiply(op->task_count, degree(program, op, input) * chunk);
    const uint64_t used = tsi_saturate_multiply((uint64_t)tsi_grid_element_count(&op->loop),
                                                tess_dtype_bytes((tess_dtype)source->dtype));
    return op->work == TSI_WORK_TILE ? tsi_number_smaller_u64(touched, used) : touched;
}

static void
count_work(const struct tsi_program *program, const struct tsi_needed *hulls, int workers,
           struct tsi_estimate *estimate)
{
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const uint64_t tasks = (uint64_t)hulls[i].count;
        estimate->tasks += tasks;
        estimate->bytes_moved = tsi_saturate_add(estimate->bytes_moved,
                                                 tsi_traffic_estimate(program, i, tasks, workers));
        estimate->bytes_written = tsi_saturate_add(
            estimate->bytes_written, op->work == TSI_WORK_FOREIGN ? 0 : needed_bytes(op, tasks));
        for (int k = 0; k < op->input_count; k++) {
            estimate->bytes_read = tsi_saturate_add(
                estimate->bytes_read, share_of(bytes_read(program, op, &op->inputs[k]), op, tasks));
        }
    }
}

struct tsi_estimate
tsi_estimate(const struct tsi_program *program, const struct tsi_estimate_crew *crew)
{
    struct tsi_estimate estimate = {0};
    struct tsi_rehearsal rehearsal = {0};
    int *passes = tsi_calloc((size_t)program->op_count, sizeof *passes);
    struct tsi_needed *hulls = tsi_needed_hulls_new(program);
    if (passes != NULL && hulls != NULL && tsi_rehearse(program, INFINITY, &rehearsal)) {
        count_work(program, hulls, crew->workers, &estimate);
        number_passes(program, &rehearsal, passes);
        find_peak(program, &rehearsal, passes, crew, &estimate);
    } else {
        estimate = (struct tsi_estimate){.tasks = program->task_count, .peak_bytes = UINT64_MAX};
    }
    tsi_free(rehearsal.ops);
    tsi_free(hulls);
    tsi_free(passes);
    return estimate;
}
