// SPDX-License-Identifier: Apache-2.0
//
// The peak of memory is estimated from the maps alone, one pass over the operations.
//
// Each thread works its way through one target chunk, depth first. To make one chunk of an
// operation the inputs are made one after another, each kept until the chunk is done; so
//
//     need(op) = max over its inputs i of (what inputs before i keep + need(i)),
//                or all inputs + output + workspace, if that is more.
//
// Chunks with one reader go when it has run. Chunks with several readers may all wait for the last
// of them, so of such an operation everything is counted once, apart from the threads. Chunks in
// the client's memory are copied to workers, so they count as made; files are read in place.
// Only the tasks that the targets may need are counted.

#include "engine/plan/peak.h"

#include <math.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/program/move.h"
#include "engine/program/needed.h"

// Chunks of a window that the scheduler may have open beside the one that a thread works on.
#define OPEN_PER_THREAD 2u

struct op_peak {
    uint64_t tasks;       // that may be needed
    uint64_t chunk_bytes; // of the largest chunk
    uint64_t need;        // to make one chunk
    uint64_t readers;     // tasks that read one chunk, at most; saturated
    bool is_target;
    bool shared; // counted as a whole
};

// Bytes of all chunks of `op`.
static uint64_t
all_bytes(const struct tsi_chunk_op *op)
{
    const uint64_t most = tsi_saturate_multiply(op->task_count, tsi_chunk_op_bytes_max(op));
    const uint64_t dense =
        (uint64_t)tsi_grid_element_count(&op->array) * tess_dtype_bytes((tess_dtype)op->dtype);
    return op->is_planes || op->result_count > 0 || most < dense ? most : dense;
}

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
    return tsi_number_smaller_u64(all_bytes(op),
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

static uint64_t
readers_through(const struct tsi_chunk_op *source, const struct tsi_chunk_op *op,
                const struct tsi_input *input)
{
    struct tsi_chunk_set set =
        tsi_index_map_users(&input->map, &op->loop, &source->array, source->task_count / 2);
    return (uint64_t)tsi_chunk_set_count(&set);
}

static void
count_readers(const struct tsi_program *program, struct op_peak *peaks)
{
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        for (int k = 0; k < op->input_count; k++) {
            const int source = op->inputs[k].op;
            if (program->ops[source].work != TSI_WORK_FILE) {
                peaks[source].readers += readers_through(&program->ops[source], op, &op->inputs[k]);
            }
        }
    }
}

static void
find_need(const struct tsi_program *program, int i, struct op_peak *peaks)
{
    const struct tsi_chunk_op *op = &program->ops[i];
    struct op_peak *peak = &peaks[i];
    uint64_t kept = 0;
    uint64_t most = 0;
    if (op->work == TSI_WORK_FILE) {
        return;
    }
    peak->chunk_bytes = tsi_chunk_op_bytes_max(op);
    for (int k = 0; k < op->input_count; k++) {
        const struct op_peak *source = &peaks[op->inputs[k].op];
        if (program->ops[op->inputs[k].op].work == TSI_WORK_FILE || source->shared) {
            continue;
        }
        const uint64_t all =
            tsi_saturate_multiply(degree(program, op, &op->inputs[k]), source->chunk_bytes);
        const uint64_t making = tsi_saturate_add(kept, tsi_saturate_add(all, source->need));
        most = making > most ? making : most;
        kept = tsi_saturate_add(kept, all);
    }
    const uint64_t running = tsi_saturate_add(
        kept, tsi_saturate_add(peak->chunk_bytes, tsi_chunk_op_workspace_max(program, op)));
    peak->need = running > most ? running : most;
}

// What the tasks of `op` take that wait for a server beside the worker's threads.
static uint64_t
waiting_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op,
              const struct op_peak *peak, const struct tsi_estimate_crew *crew)
{
    const uint64_t most = (uint64_t)tsi_chunk_op_waits(program, op) * (uint64_t)crew->threads;
    const uint64_t tasks = tsi_number_smaller_u64(peak->tasks, most) / (uint64_t)crew->workers;
    const uint64_t all =
        tsi_saturate_multiply(peak->need, tsi_number_smaller_u64(tasks, TSI_WAITS_MAX));
    return crew->memory_bytes != 0
               ? tsi_number_smaller_u64(all, crew->memory_bytes / TSI_WAITS_MEMORY_PART)
               : all;
}

// A worker has its share of the operations that count as a whole, and for each thread the open
// chunks of the operation that needs most. What is beyond its memory is on disk.
static void
find_peak(const struct tsi_program *program, const struct op_peak *peaks,
          const struct tsi_estimate_crew *crew, struct tsi_estimate *estimate)
{
    const uint64_t workers = (uint64_t)crew->workers;
    const uint64_t open_max = (uint64_t)crew->threads * OPEN_PER_THREAD / workers;
    uint64_t whole = 0;
    uint64_t need = 0;
    uint64_t dealt = 0; // the largest chunk of which each worker has some
    for (int i = 0; i < program->op_count; i++) {
        const uint64_t tasks = peaks[i].tasks;
        const uint64_t open =
            tsi_saturate_multiply(peaks[i].need, tasks < open_max ? tasks : open_max);
        const uint64_t held = peaks[i].shared ? needed_bytes(&program->ops[i], tasks) : 0;
        // One chunk that is all of its array is no more for being made.
        const uint64_t twice = tasks == 1 ? tsi_number_smaller_u64(held / workers, open) : 0;
        dealt =
            tsi_number_larger_u64(dealt, held > 0 && tasks > workers ? peaks[i].chunk_bytes : 0);
        whole = tsi_saturate_add(whole, held);
        need = tsi_number_larger_u64(need, open - twice);
        need =
            tsi_number_larger_u64(need, waiting_bytes(program, &program->ops[i], &peaks[i], crew));
    }
    // Shares differ by about a chunk, and the largest of n such deviations is about √(2 ln n).
    const double uneven = fmin((double)dealt * sqrt(2 * log((double)workers)), (double)whole / 2);
    const uint64_t all = tsi_saturate_add(whole / workers + (uint64_t)uneven, need);
    estimate->peak_bytes =
        crew->memory_bytes != 0 && all > crew->memory_bytes ? crew->memory_bytes : all;
    estimate->spilled_bytes = tsi_saturate_multiply(all - estimate->peak_bytes, workers);
}

// How many other workers get a chunk of `input`, on average.
static double
copies_of(const struct tsi_program *program, const struct tsi_chunk_op *op,
          const struct tsi_input *input, int workers)
{
    const struct tsi_chunk_op *source = &program->ops[input->op];
    const double elsewhere = 1 - 1.0 / workers;
    const uint64_t readers = readers_through(source, op, input);
    const uint64_t chunks = degree(program, op, input);
    if (readers > 1) {
        // A worker has none of the readers of a chunk with this probability.
        const double none = pow(elsewhere, (double)readers);
        return chunks > 1 || op->input_count > 1 ? (workers - 1) * (1 - none) : 0;
    }
    // Blocks of a product are where their factors were, and are added up where one of them is.
    if (source->work == TSI_WORK_MATMUL && source->is_planes) {
        return elsewhere * (1 - 1.0 / (double)chunks);
    }
    const bool is_scattered =
        tsi_chunk_op_takes_parts(program, source) || op->task_count < (uint32_t)workers;
    return chunks > 1 && is_scattered ? elsewhere : 0;
}

uint64_t
tsi_estimate_moved(const struct tsi_program *program, int op, uint64_t tasks, int workers)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    double moved = 0;
    if (tsi_chunk_op_is_cut(program, op) || tsi_chunk_op_is_between(program, op)) {
        return 0;
    }
    for (int k = 0; k < reader->input_count; k++) {
        const struct tsi_input *input = &reader->inputs[k];
        const struct tsi_chunk_op *source = &program->ops[input->op];
        if (source->work != TSI_WORK_FILE && source->work != TSI_WORK_FOREIGN) {
            moved += (double)all_bytes(source) * copies_of(program, reader, input, workers);
        }
    }
    return moved < 0x1p63 ? share_of((uint64_t)moved, reader, tasks) : UINT64_MAX;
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

struct tsi_estimate
tsi_estimate(const struct tsi_program *program, const struct tsi_estimate_crew *crew)
{
    struct tsi_estimate estimate = {0};
    struct op_peak *peaks = tsi_calloc((size_t)program->op_count + 1, sizeof *peaks);
    struct tsi_needed *hulls = tsi_needed_hulls_new(program);
    if (peaks == NULL || hulls == NULL) {
        tsi_free(peaks);
        tsi_free(hulls);
        return (struct tsi_estimate){.tasks = program->task_count, .peak_bytes = UINT64_MAX};
    }
    for (int i = 0; i < program->target_count; i++) {
        peaks[program->targets[i].op].is_target = true;
    }
    count_readers(program, peaks);
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const uint64_t tasks = (uint64_t)hulls[i].count;
        estimate.tasks += tasks;
        // The chunks that an earlier program has kept are there, needed or not.
        peaks[i].tasks = op->work == TSI_WORK_KEPT ? op->task_count : tasks;
        peaks[i].shared =
            op->work == TSI_WORK_KEPT ||
            (op->work != TSI_WORK_FILE && (peaks[i].is_target || peaks[i].readers > 1));
        estimate.bytes_moved = tsi_saturate_add(
            estimate.bytes_moved, tsi_estimate_moved(program, i, tasks, crew->workers));
        find_need(program, i, peaks);
        estimate.bytes_written = tsi_saturate_add(
            estimate.bytes_written, op->work == TSI_WORK_FOREIGN ? 0 : needed_bytes(op, tasks));
        for (int k = 0; k < op->input_count; k++) {
            estimate.bytes_read = tsi_saturate_add(
                estimate.bytes_read, share_of(bytes_read(program, op, &op->inputs[k]), op, tasks));
        }
    }
    find_peak(program, peaks, crew, &estimate);
    tsi_free(hulls);
    tsi_free(peaks);
    return estimate;
}
