// SPDX-License-Identifier: Apache-2.0
//
// Inputs are judged by a chunk in the middle of what they read. A misjudgement changes only the
// order of tasks.

#include "engine/program/streams.h"

#include <math.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/program/move.h"

enum {
    // From a mask to the accumulators of a variance, no element grows more than this.
    WIDENING_MAX = 32,
    // The tasks that share a chunk of a product's factor must together make less than this part of
    // it. Otherwise it is better to hold the factors than the partial products.
    PRODUCT_PART = 4,
    SIDE_TASKS_MAX = 16,
    ROOT_INPUT_PART = 16,
    // A window has so many reads for each thread, and the inputs of so many tasks for each worker.
    WINDOW_TASKS = 2,
    WINDOW_THREAD_BYTES_MIN = 8 << 20,
    WINDOW_MEMORY_PART = 4,
    WINDOW_GROUPS_PART = 2,
    // With a shorter lag, the two chunks mostly lie in one stripe anyway.
    LAG_CHUNKS_MIN = 16,
    LAG_CHUNKS_OF_WORKER_MIN = 2,
};

struct flow {
    double read_bytes;  // by a task
    double freed_bytes; // likewise, if the readers of a chunk share the credit
    bool has_several_readers;
};

// Returns −1 if the input reads nothing.
static int64_t
find_middle_chunk(const struct tsi_chunk_op *reader, const struct tsi_input *input,
                  const struct tsi_grid *source)
{
    int64_t place[TESS_NDIM_MAX];
    for (int a = 0; a < source->ndim; a++) {
        const struct tsi_axis *axis = &source->axis[a];
        int64_t low = 0;
        int64_t high = 0;
        if (!tsi_map_axis_reach(&input->map.axis[a], &reader->loop, axis, &low, &high)) {
            return -1;
        }
        place[a] = tsi_axis_find(axis, tsi_axis_start(axis, low + (high - low) / 2));
    }
    return tsi_grid_chunk_at(source, place);
}

static double
mean_chunk_bytes(const struct tsi_chunk_op *op)
{
    return (double)tsi_chunk_op_array_bytes(op) / op->task_count;
}

// Whether a list selects whole chunks. One that it repeats takes less memory than its copies.
static bool
lists_whole_chunks(const struct tsi_chunk_op *reader, const struct tsi_index_map *map, double bytes)
{
    for (int a = 0; a < map->ndim; a++) {
        if (map->axis[a].list != NULL) {
            return reader->task_count > 0 && mean_chunk_bytes(reader) >= bytes;
        }
    }
    return false;
}

static struct flow
measure(const struct tsi_program *program, uint32_t op, int input, bool is_identity)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    const struct tsi_chunk_op *source = &program->ops[reader->inputs[input].op];
    if (source->task_count == 0) {
        return (struct flow){0};
    }
    const double bytes = mean_chunk_bytes(source);
    int64_t chunk =
        is_identity ? -1 : find_middle_chunk(reader, &reader->inputs[input], &source->array);
    if (chunk < 0) {
        return (struct flow){bytes, bytes, false};
    }
    struct tsi_chunk_set users = tsi_program_users(program, op, input, chunk);
    if (tsi_chunk_set_count(&users) == 0 && reader->call.builtin == TSI_BUILTIN_FOLD &&
        reader->task_count > 0) {
        // A step of a chain of folds reads a part of each window, and may miss that chunk.
        struct tsi_chunk_set read = tsi_program_deps(program, op, input, reader->task_count / 2);
        if (tsi_chunk_set_next(&read, &chunk)) {
            users = tsi_program_users(program, op, input, chunk);
        }
    }
    const int64_t user_count = tsi_chunk_set_count(&users);
    int64_t user = 0;
    if (!tsi_chunk_set_next(&users, &user)) {
        return (struct flow){bytes, bytes, false};
    }
    const struct tsi_chunk_set deps = tsi_program_deps(program, op, input, user);
    const double read_bytes = bytes * (double)tsi_chunk_set_count(&deps);
    const bool is_shared =
        user_count > 1 && !lists_whole_chunks(reader, &reader->inputs[input].map, bytes);
    return (struct flow){read_bytes, read_bytes / (double)user_count, is_shared};
}

// A small array beside a larger input cannot pile up. The row that a scan carries is one.
static bool
is_side_input(const struct tsi_chunk_op *source, const struct flow *flow, double main_bytes)
{
    return 2 * flow->freed_bytes <= main_bytes &&
           (double)tsi_chunk_op_array_bytes(source) < SIDE_TASKS_MAX * main_bytes;
}

// Whether `next` reads the chunks that follow those of `first` within the same windows.
static bool
continues_window(const struct tsi_input *first, const struct tsi_input *next)
{
    for (int a = 0; a < next->map.ndim && first->op == next->op; a++) {
        const struct tsi_map_axis *before = &first->map.axis[a];
        const struct tsi_map_axis *rule = &next->map.axis[a];
        if (rule->by_chunks && rule->offset < rule->stride &&
            rule->offset == before->offset + before->extent) {
            return true;
        }
    }
    return false;
}

// The partial result that a chain of merges carries must wait for the next chunk. If it asked for
// that chunk, one chain would run ahead of all others that depend on the same source.
static bool
is_carried(const struct tsi_chunk_op *reader, const struct tsi_chunk_op *source)
{
    enum { INPUTS_MAX = 3 };
    for (int k = 0; k < reader->input_count && reader->input_count <= INPUTS_MAX; k++) {
        for (int i = 0; i < source->input_count; i++) {
            if (continues_window(&source->inputs[i], &reader->inputs[k])) {
                return true;
            }
        }
    }
    return false;
}

static bool
is_stream(const struct tsi_chunk_op *reader, int input, const struct flow *flow, double most_bytes)
{
    if (flow->freed_bytes == 0 || flow->freed_bytes * WIDENING_MAX < most_bytes) {
        return false;
    }
    if (!flow->has_several_readers ||
        !tsi_streams_repeats(&reader->inputs[input].map, &reader->loop)) {
        return true;
    }
    const double made_bytes = mean_chunk_bytes(reader);
    return reader->input_count == 1 ? made_bytes < 2 * flow->freed_bytes
                                    : made_bytes * PRODUCT_PART <= flow->freed_bytes &&
                                          most_bytes < 2 * flow->freed_bytes;
}

// A persisted chunk is never freed. But it may be on disk, so all its parts are cut at once.
static bool
may_come_early(const struct tsi_wanted *wanted, const struct tsi_streams_op *ops,
               const struct tsi_chunk_op *reader, int input, const struct flow *flow)
{
    const struct tsi_program *program = wanted->readers->program;
    const int source = reader->inputs[input].op;
    if (!tsi_chunk_op_is_computed(&program->ops[source])) {
        return program->ops[source].work == TSI_WORK_KEPT && flow->has_several_readers &&
               tsi_chunk_op_takes_parts(program, reader);
    }
    return flow->has_several_readers || wanted->readers->ranges[source].count > 1 ||
           wanted->ops[source].is_target || ops[source].drivers != 0;
}

static uint64_t
to_bytes(double bytes)
{
    return (uint64_t)fmin(bytes, 0x1p56);
}

// A product is placed by its factors, however large its partial results are.
static bool
is_root(const struct tsi_program *program, const struct tsi_chunk_op *op, uint64_t streams)
{
    double bytes = 0;
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_chunk_op *source = &program->ops[op->inputs[k].op];
        if (source->work == TSI_WORK_FILE || source->work == TSI_WORK_FOREIGN) {
            continue;
        }
        if ((streams >> k & 1) != 0 || op->work == TSI_WORK_MATMUL) {
            return false;
        }
        bytes += (double)tsi_chunk_op_array_bytes(source);
    }
    return tsi_chunk_op_is_computed(op) && op->task_count > 0 &&
           (bytes == 0 || bytes * ROOT_INPUT_PART <= (double)tsi_chunk_op_array_bytes(op));
}

// The streams that a typical task reads. A task of a join reads only one of its inputs.
static uint64_t
find_read_streams(const struct tsi_program *program, const struct tsi_chunk_op *reader,
                  uint64_t streams)
{
    uint64_t largest = 0;
    uint64_t most_bytes = 0;
    if (reader->call.builtin != TSI_BUILTIN_PASS) {
        return streams;
    }
    for (int k = 0; k < reader->input_count; k++) {
        const uint64_t bytes = tsi_chunk_op_array_bytes(&program->ops[reader->inputs[k].op]);
        if ((streams >> k & 1) != 0 && bytes > most_bytes) {
            largest = UINT64_C(1) << k;
            most_bytes = bytes;
        }
    }
    return largest;
}

static void
describe_group(const struct tsi_program *program, struct tsi_streams_op *ops, uint32_t op,
               const struct flow *flows)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    struct tsi_streams_op *own = &ops[op];
    own->is_root = is_root(program, reader, own->streams);
    const uint64_t streams = find_read_streams(program, reader, own->streams);
    double root_bytes = own->is_root ? mean_chunk_bytes(reader) : 0;
    double read_bytes = 0;
    double chunks = 0;
    for (int k = 0; k < reader->input_count; k++) {
        const int source = reader->inputs[k].op;
        if ((streams >> k & 1) != 0 && ops[source].root_bytes > 0) {
            const double chunk_bytes = mean_chunk_bytes(&program->ops[source]);
            root_bytes += flows[k].freed_bytes / chunk_bytes * (double)ops[source].root_bytes;
            read_bytes += flows[k].read_bytes;
            chunks += flows[k].read_bytes / chunk_bytes;
        }
        root_bytes += (own->carried >> k & 1) != 0 ? (double)ops[source].root_bytes : 0;
    }
    own->root_bytes = to_bytes(root_bytes);
    if (chunks < 1.5) {
        return;
    }
    own->joined_bytes = to_bytes(read_bytes);
    own->group_bytes = own->root_bytes;
    for (int k = 0; k < reader->input_count; k++) {
        struct tsi_streams_op *source = &ops[reader->inputs[k].op];
        if ((streams >> k & 1) != 0 && source->is_root &&
            (double)source->root_bytes > 2 * flows[k].freed_bytes) {
            source->group_bytes =
                to_bytes(root_bytes * (double)source->root_bytes / flows[k].freed_bytes);
        }
    }
}

// The pieces of a join lie side by side, so a thin one is used up like a thick one. A reader of the
// join needs both.
static bool
is_piece(const struct tsi_chunk_op *reader, int input, const struct flow *flow)
{
    const bool is_joined =
        reader->call.builtin == TSI_BUILTIN_PASS ||
        (reader->work == TSI_WORK_TILE && (tsi_tile_joined(&reader->tile) >> input & 1) != 0);
    return is_joined && !flow->has_several_readers && flow->freed_bytes > 0;
}

static void
describe(const struct tsi_wanted *wanted, struct tsi_streams_op *ops, uint32_t op)
{
    const struct tsi_program *program = wanted->readers->program;
    const struct tsi_chunk_op *reader = &program->ops[op];
    const int count = reader->input_count;
    struct flow flows[TSI_OP_INPUTS_MAX];
    double input_bytes = 0;
    double main_bytes = 0;
    for (int k = 0; k < count; k++) {
        flows[k] = measure(program, op, k, (ops[op].identities >> k & 1) != 0);
        const struct tsi_chunk_op *source = &program->ops[reader->inputs[k].op];
        if (is_carried(reader, source)) {
            ops[op].carried |= UINT64_C(1) << k;
        } else if (tsi_chunk_op_is_computed(source)) {
            main_bytes = fmax(main_bytes, flows[k].freed_bytes);
            input_bytes = fmax(input_bytes, flows[k].read_bytes);
        }
    }
    ops[op].input_bytes = (uint64_t)fmin(input_bytes, 0x1p62);
    for (int k = 0; k < count; k++) {
        const bool is_joined = reader->call.builtin == TSI_BUILTIN_PASS; // a task reads one input
        const struct tsi_chunk_op *source = &program->ops[reader->inputs[k].op];
        const bool is_used_up =
            is_piece(reader, k, &flows[k]) ||
            ((is_joined || !is_side_input(source, &flows[k], main_bytes)) &&
             is_stream(reader, k, &flows[k], fmax(main_bytes, mean_chunk_bytes(reader))));
        if ((ops[op].carried >> k & 1) != 0 || !is_used_up) {
            continue;
        }
        ops[op].streams |= UINT64_C(1) << k;
        if (!reader->is_deferred && may_come_early(wanted, ops, reader, k, &flows[k])) {
            ops[op].drivers |= UINT64_C(1) << k;
            ops[reader->inputs[k].op].drives = true;
        }
    }
    describe_group(program, ops, op, flows);
}

struct tsi_streams_op *
tsi_streams_new(const struct tsi_wanted *wanted)
{
    const struct tsi_readers *readers = wanted->readers;
    struct tsi_streams_op *ops = tsi_calloc((size_t)readers->op_count, sizeof *ops);
    for (uint32_t op = 0; op < (uint32_t)readers->op_count && ops != NULL; op++) {
        describe(wanted, ops, op);
        for (uint32_t i = 0; i < readers->ranges[op].count; i++) {
            const struct tsi_edge *edge = &readers->edges[readers->ranges[op].first + i];
            ops[edge->op].identities |= (uint64_t)edge->is_identity << edge->input;
        }
    }
    return ops;
}

void
tsi_streams_widen(struct tsi_streams_window *window, const struct tsi_program *program, int op,
                  const struct tsi_streams_op *inputs)
{
    const struct tsi_chunk_op *maker = &program->ops[op];
    if (inputs->streams == 0 && tsi_chunk_op_is_computed(maker)) {
        const uint64_t reads =
            tsi_number_larger_u64(tsi_chunk_op_waits(program, maker), WINDOW_TASKS);
        const uint64_t bytes = tsi_saturate_multiply(tsi_chunk_op_bytes_max(maker), reads);
        window->thread_bytes = tsi_number_larger_u64(window->thread_bytes, bytes);
    }
    window->worker_bytes =
        tsi_number_larger_u64(window->worker_bytes, inputs->input_bytes * WINDOW_TASKS);
    window->stripe_bytes = tsi_number_larger_u64(
        window->stripe_bytes, inputs->joined_bytes * TSI_STREAMS_BORDERS_IN_STRIPE);
}

uint64_t
tsi_streams_window_bytes(const struct tsi_streams_window *window, uint64_t workers,
                         uint64_t threads, uint64_t memory_bytes)
{
    const uint64_t thread_bytes =
        tsi_number_larger_u64(window->thread_bytes, WINDOW_THREAD_BYTES_MIN);
    const uint64_t bytes = tsi_saturate_add(tsi_saturate_multiply(thread_bytes, threads),
                                            tsi_saturate_multiply(window->worker_bytes, workers));
    const uint64_t stripes = workers > 1 ? tsi_saturate_multiply(window->stripe_bytes, workers) : 0;
    // If no worker could read all chunks that one task joins, most of them would have to move.
    const uint64_t groups = stripes / TSI_STREAMS_BORDERS_IN_STRIPE / 3 * 4;
    const uint64_t most = groups <= memory_bytes / WINDOW_GROUPS_PART
                              ? tsi_number_larger_u64(groups, memory_bytes / WINDOW_MEMORY_PART)
                              : memory_bytes / WINDOW_MEMORY_PART;
    return tsi_number_smaller_u64(tsi_number_larger_u64(bytes, stripes), most);
}

bool
tsi_streams_is_lag(uint64_t distance, uint64_t workers)
{
    return distance >= tsi_number_larger_u64(LAG_CHUNKS_MIN, LAG_CHUNKS_OF_WORKER_MIN * workers);
}

static bool
is_shift_of(const struct tsi_index_map *a, const struct tsi_index_map *b)
{
    for (int i = 0; i < a->ndim; i++) {
        if (a->axis[i].axis != b->axis[i].axis || a->axis[i].stride != b->axis[i].stride ||
            a->axis[i].list != NULL || b->axis[i].list != NULL) {
            return false;
        }
    }
    return true;
}

bool
tsi_streams_are_shifts(const struct tsi_chunk_op *reader, int source)
{
    const struct tsi_index_map *first = NULL;
    for (int k = 0; k < reader->input_count; k++) {
        if (reader->inputs[k].op != source) {
            continue;
        }
        first = first != NULL ? first : &reader->inputs[k].map;
        if (!is_shift_of(first, &reader->inputs[k].map)) {
            return false;
        }
    }
    return true;
}

bool
tsi_streams_repeats(const struct tsi_index_map *map, const struct tsi_grid *loop)
{
    uint32_t named = 0;
    for (int a = 0; a < map->ndim; a++) {
        named |= map->axis[a].axis < 0 ? 0 : UINT32_C(1) << map->axis[a].axis;
    }
    for (int a = 0; a < loop->ndim; a++) {
        if ((named >> a & 1) == 0 && loop->axis[a].count > 1) {
            return true;
        }
    }
    return false;
}
