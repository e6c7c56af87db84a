// SPDX-License-Identifier: Apache-2.0
//
// A program that is too long for placement.h is judged by a few tasks of each operation.
//
// An input is of one of three kinds. If many tasks read the same whole chunks, it is copied to the
// workers that run them. If it consists of the parts of a shuffle, it comes from all workers.
// Otherwise workers are taken to have stripes of consecutive chunks, and a task runs where its
// largest input is. The further another chunk is from that one, the more probably it is elsewhere.

#include "engine/plan/traffic.h"

#include <math.h>
#include <stdlib.h>

#include "engine/base/memory.h"
#include "engine/plan/placement.h"
#include "engine/program/excerpt.h"
#include "engine/program/move.h"
#include "engine/program/needed.h"
#include "engine/program/streams.h"

enum {
    SAMPLED_TASKS = 8,
    SAMPLED_CHUNKS = 32,
    NEIGHBORS_MAX = 3, // along one axis, in a stencil
    // An input with less than this part of the bytes of an array does not decide where that is.
    ORIGIN_INPUT_PART = 16,
    // What a stripe typically has at most.
    STRIPE_CHUNKS = 256,
    STRIPE_BYTES = 1 << 30,
};

enum kind { UNCOUNTED, SHARED, SCATTERED, LOCAL };

static int64_t
count_deps(const struct tsi_program *program, int op, int input, int64_t chunk)
{
    const struct tsi_chunk_set set = tsi_program_deps(program, (uint32_t)op, input, chunk);
    return tsi_chunk_set_count(&set);
}

// How many tasks read the first chunk that a task in the middle of the grid reads.
static int64_t
count_readers(const struct tsi_program *program, int op, int input)
{
    int64_t chunk = 0;
    struct tsi_chunk_set set =
        tsi_program_deps(program, (uint32_t)op, input, program->ops[op].task_count / 2);
    if (!tsi_chunk_set_next(&set, &chunk)) {
        return 1;
    }
    set = tsi_program_users(program, (uint32_t)op, input, chunk);
    return tsi_chunk_set_count(&set);
}

// The bytes of the chunks that any task reads. An operation may read only some of an array.
static double
count_read_bytes(const struct tsi_program *program, int op, int input)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    const struct tsi_chunk_op *source = &program->ops[reader->inputs[input].op];
    const double reads =
        (double)count_deps(program, op, input, reader->task_count / 2) * reader->task_count;
    const double chunks = reads / (double)count_readers(program, op, input);
    return (double)tsi_chunk_op_array_bytes(source) * fmin(chunks / source->task_count, 1);
}

// Whether a task in the middle of the grid reads an excerpt of its first chunk.
static bool
reads_excerpt(const struct tsi_program *program, int op, int input)
{
    struct tsi_chunk_use use = {program, (uint32_t)op, input, program->ops[op].task_count / 2, 0};
    struct tsi_chunk_set set = tsi_program_deps(program, use.op, input, use.chunk);
    struct tsi_excerpt excerpt;
    return tsi_chunk_set_next(&set, &use.source) && tsi_excerpt_find(&use, &excerpt);
}

// Where a chunk lies among the stripes, from 0 to 1. A part lies with the chunk that it is cut
// from.
static double
find_place(const struct tsi_program *program, int op, int64_t chunk)
{
    if (tsi_chunk_op_is_cut(program, op)) {
        struct tsi_chunk_set set = tsi_program_deps(program, (uint32_t)op, 0, chunk);
        op = tsi_chunk_set_next(&set, &chunk) ? program->ops[op].inputs[0].op : op;
    }
    return ((double)chunk + 0.5) / program->ops[op].task_count;
}

// Whether a task in the middle of the grid reads many chunks, or several from all over their array.
static bool
reads_widely(const struct tsi_program *program, int op, int input)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    struct tsi_chunk_set set =
        tsi_program_deps(program, (uint32_t)op, input, reader->task_count / 2);
    const int64_t count = tsi_chunk_set_count(&set);
    if (count <= NEIGHBORS_MAX || count > SAMPLED_CHUNKS) {
        return count > SAMPLED_CHUNKS;
    }
    double first = 1;
    double last = 0;
    for (int64_t chunk = 0; tsi_chunk_set_next(&set, &chunk);) {
        const double place = find_place(program, reader->inputs[input].op, chunk);
        first = fmin(first, place);
        last = fmax(last, place);
    }
    return last - first > 0.5;
}

static enum kind
classify(const struct tsi_program *program, int op, int input)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    const struct tsi_chunk_op *source = &program->ops[reader->inputs[input].op];
    if (source->work == TSI_WORK_FILE || source->work == TSI_WORK_FOREIGN ||
        source->task_count == 0) {
        return UNCOUNTED;
    }
    const int64_t deps = count_deps(program, op, input, reader->task_count / 2);
    const bool joins = deps > 1;
    if (reads_excerpt(program, op, input)) {
        return LOCAL;
    }
    if (tsi_streams_repeats(&reader->inputs[input].map, &reader->loop)) {
        return joins || reader->input_count > 1 ? SHARED : UNCOUNTED;
    }
    // The blocks of a product are where their factors were.
    const bool is_spread = (tsi_chunk_op_is_cut(program, reader->inputs[input].op) &&
                            reads_widely(program, op, input)) ||
                           (source->work == TSI_WORK_MATMUL && source->is_planes);
    return joins && is_spread ? SCATTERED : LOCAL;
}

// The operation that begins the main line of inputs of `op`: a source, or a persisted array.
// `*has_joined` tells whether a task on that line reads several chunks of it.
static const struct tsi_chunk_op *
find_origin(const struct tsi_program *program, int op, bool *has_joined)
{
    for (;;) {
        const struct tsi_chunk_op *reader = &program->ops[op];
        int main = -1;
        uint64_t most = tsi_chunk_op_array_bytes(reader) / ORIGIN_INPUT_PART;
        for (int k = 0; k < reader->input_count; k++) {
            const struct tsi_chunk_op *source = &program->ops[reader->inputs[k].op];
            const bool is_on_workers =
                source->work != TSI_WORK_FILE && source->work != TSI_WORK_FOREIGN;
            if (is_on_workers && tsi_chunk_op_array_bytes(source) > most) {
                main = reader->inputs[k].op;
                most = tsi_chunk_op_array_bytes(source);
            }
        }
        if (main < 0) {
            return reader;
        }
        *has_joined = *has_joined || program->ops[main].task_count > reader->task_count;
        op = main;
    }
}

// Whether another input of `op` reads the same array.
static bool
is_read_twice(const struct tsi_chunk_op *op, int input)
{
    for (int k = 0; k < op->input_count; k++) {
        if (k != input && op->inputs[k].op == op->inputs[input].op) {
            return true;
        }
    }
    return false;
}

// The runs of consecutive chunks that workers make of a source.
static double
count_stripes(const struct tsi_chunk_op *origin, int workers)
{
    const double stripes = fmax((double)origin->task_count / STRIPE_CHUNKS,
                                (double)tsi_chunk_op_array_bytes(origin) / STRIPE_BYTES);
    return origin->work == TSI_WORK_KEPT ? workers : fmax(stripes, workers);
}

// A chunk that a task reads.
struct sample {
    double place; // in its array, from 0 to 1
    double bytes;
    double stripes; // of its array; 0 if the chunk is made where the task needs it
    int64_t chunk;
    int source; // its operation if the scheduler can deal that over a lag, and otherwise −1
};

static int
take_samples(const struct tsi_program *program, int op, int input, int64_t chunk, int workers,
             struct sample *samples)
{
    const int source = program->ops[op].inputs[input].op;
    struct tsi_chunk_use use = {program, (uint32_t)op, input, chunk, 0};
    struct tsi_chunk_set set = tsi_program_deps(program, use.op, input, chunk);
    const double weight = fmax((double)tsi_chunk_set_count(&set) / SAMPLED_CHUNKS, 1);
    bool has_joined = false;
    const struct tsi_chunk_op *origin = find_origin(program, source, &has_joined);
    const bool is_placed =
        has_joined || origin->work == TSI_WORK_KEPT || tsi_chunk_op_is_cut(program, source);
    const bool is_fixed = is_placed || is_read_twice(&program->ops[op], input) ||
                          count_readers(program, op, input) > 1;
    const double stripes = is_fixed ? count_stripes(origin, workers) : 0;
    int count = 0;
    while (count < SAMPLED_CHUNKS && tsi_chunk_set_next(&set, &use.source)) {
        const uint64_t bytes = tsi_excerpt_estimate(&use);
        const bool is_dealt =
            !is_placed && bytes > tsi_chunk_op_bytes_max(&program->ops[source]) / 2;
        samples[count++] =
            (struct sample){find_place(program, source, use.source), weight * (double)bytes,
                            stripes, use.source, is_dealt ? source : -1};
    }
    return count;
}

static bool
is_lagged(const struct sample *a, const struct sample *b, int workers)
{
    return a->source >= 0 && a->source == b->source &&
           tsi_streams_is_lag((uint64_t)llabs(a->chunk - b->chunk), (uint64_t)workers);
}

// What one task fetches through the inputs whose bits are set in `inputs`.
static double
estimate_local(const struct tsi_program *program, int op, uint64_t inputs, int64_t chunk,
               int workers)
{
    struct sample samples[TSI_OP_INPUTS_MAX * SAMPLED_CHUNKS];
    int count = 0;
    int largest = 0;
    double bytes = 0;
    for (; inputs != 0; inputs &= inputs - 1) {
        count +=
            take_samples(program, op, __builtin_ctzll(inputs), chunk, workers, samples + count);
    }
    for (int i = 0; i < count; i++) {
        largest = samples[i].bytes > samples[largest].bytes ? i : largest;
    }
    for (int i = 0; i < count; i++) {
        if (is_lagged(&samples[i], &samples[largest], workers)) {
            continue;
        }
        const double distance = fabs(samples[i].place - samples[largest].place);
        bytes += samples[i].bytes * fmin(distance * samples[i].stripes, 1) * (1 - 1.0 / workers);
    }
    return bytes;
}

// The share of an input that moves because it is a source that has fewer readers than there are
// workers. Several workers then make the chunks that one task joins.
static double
estimate_split(const struct tsi_program *program, int op, int input, int workers)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    const struct tsi_chunk_op *source = &program->ops[reader->inputs[input].op];
    const bool is_split = source->input_count == 0 && source->work != TSI_WORK_KEPT &&
                          reader->task_count < (uint32_t)workers &&
                          count_deps(program, op, input, reader->task_count / 2) > SAMPLED_CHUNKS &&
                          count_readers(program, op, input) == 1;
    return is_split ? 1 - (double)reader->task_count / workers : 0;
}

static double
estimate_all(const struct tsi_program *program, int op, int workers)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    const double elsewhere = 1 - 1.0 / workers;
    uint64_t local = 0;
    double moved = 0;
    for (int k = 0; k < reader->input_count; k++) {
        const enum kind kind = classify(program, op, k);
        const double bytes = kind != UNCOUNTED ? count_read_bytes(program, op, k) : 0;
        if (kind == SHARED) {
            const double has_none = pow(elsewhere, (double)count_readers(program, op, k));
            moved += bytes * (workers - 1) * (1 - has_none);
        }
        moved += kind == SCATTERED ? bytes * elsewhere : 0;
        moved += kind == LOCAL ? bytes * estimate_split(program, op, k, workers) : 0;
        local |= (uint64_t)(kind == LOCAL) << k;
    }
    // Steps of the golden ratio do not keep to one row, column or diagonal of a grid.
    for (int i = 1; i <= SAMPLED_TASKS && local != 0; i++) {
        const int64_t chunk = (int64_t)(fmod(i * 0.6180339887, 1) * reader->task_count);
        moved +=
            estimate_local(program, op, local, chunk, workers) * reader->task_count / SAMPLED_TASKS;
    }
    return moved;
}

uint64_t
tsi_traffic_estimate(const struct tsi_program *program, int op, uint64_t tasks, int workers)
{
    if (workers < 2 || tasks == 0 || tsi_chunk_op_is_cut(program, op)) {
        return 0;
    }
    const double share = fmin((double)tasks / program->ops[op].task_count, 1);
    return (uint64_t)fmin(share * estimate_all(program, op, workers), 0x1p63);
}

uint64_t *
tsi_traffic_new(const struct tsi_program *program, const struct tsi_estimate_crew *crew)
{
    uint64_t *bytes = tsi_calloc((size_t)program->op_count, sizeof *bytes);
    if (bytes == NULL || crew->workers < 2 || tsi_placement_rehearse(program, crew, bytes)) {
        return bytes;
    }
    struct tsi_needed *hulls = tsi_needed_hulls_new(program);
    for (int i = 0; i < program->op_count; i++) {
        const uint64_t tasks =
            hulls != NULL ? (uint64_t)hulls[i].count : program->ops[i].task_count;
        bytes[i] = tsi_traffic_estimate(program, i, tasks, crew->workers);
    }
    tsi_free(hulls);
    return bytes;
}
