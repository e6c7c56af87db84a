// SPDX-License-Identifier: Apache-2.0
//
// Memory and time of a call. A box that is exactly one chunk of the engine's is seen where it is;
// for any other there is room to put it together.

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/program/call.h"

// Where chunks are uneven, the boxes along an axis are measured one by one, up to so many.
#define BOXES_MEASURED_MAX 4096

// Elements of the longest box along one axis.
static int64_t
longest_box(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
            const struct tsi_axis *source)
{
    const int named = rule->axis < 0 ? 0 : rule->axis;
    const int64_t count = rule->axis < 0 ? 1 : loop->axis[named].count;
    int64_t longest = 0;
    if (rule->axis < 0 || (source->bounds != NULL && count <= BOXES_MEASURED_MAX)) {
        int64_t place[TESS_NDIM_MAX] = {0};
        for (int64_t start = 0; place[named] < count; place[named]++) {
            longest =
                tsi_number_larger(longest, tsi_map_axis_box(rule, loop, place, source, &start));
        }
    } else if (rule->by_chunks) {
        longest = tsi_saturate_multiply_i64(rule->extent, tsi_axis_chunk_size_max(source));
    } else {
        longest = rule->stride * (tsi_axis_chunk_size_max(&loop->axis[named]) - 1) + rule->extent;
    }
    return tsi_number_smaller(longest, source->size);
}

static size_t
box_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op, int input)
{
    const struct tsi_index_map *map = &op->inputs[input].map;
    const struct tsi_chunk_op *source = &program->ops[op->inputs[input].op];
    size_t bytes = tess_dtype_bytes((tess_dtype)source->dtype);
    for (int a = 0; a < map->ndim; a++) {
        bytes = tsi_saturate_multiply(
            bytes, (size_t)longest_box(&map->axis[a], &op->loop, &source->array.axis[a]));
    }
    return bytes;
}

// Whether along one axis every box is one whole chunk, or nothing.
static bool
is_one_chunk(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
             const struct tsi_axis *source)
{
    if (rule->by_chunks) {
        return rule->extent == 1 || source->count == 1;
    }
    if (rule->axis < 0) {
        return source->count == 1 && rule->offset == 0 && rule->extent >= source->size;
    }
    return rule->offset == 0 && rule->stride == 1 && rule->extent == 1 &&
           tsi_axis_equal(&loop->axis[rule->axis], source);
}

size_t
tsi_call_workspace(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    if (op->call.builtin == TSI_BUILTIN_FOLD && !op->is_planes) {
        const struct tsi_chunk_op *source = &program->ops[op->inputs[0].op];
        return tsi_chunk_op_finish_bytes(op, source->plane_reduction, (tess_dtype)source->dtype);
    }
    if (op->call.builtin != TSI_BUILTIN_NONE) {
        return 0;
    }
    const size_t boxes = (size_t)op->input_count + (size_t)op->result_count + 1;
    size_t bytes = op->call.workspace_bytes + TSI_CALL_ROUNDING_BYTES + boxes * sizeof(tess_box);
    for (int i = 0; i < op->input_count; i++) {
        const struct tsi_index_map *map = &op->inputs[i].map;
        const struct tsi_chunk_op *source = &program->ops[op->inputs[i].op];
        bool is_seen = source->work != TSI_WORK_FOREIGN;
        for (int a = 0; a < map->ndim && is_seen; a++) {
            is_seen = is_one_chunk(&map->axis[a], &op->loop, &source->array.axis[a]);
        }
        bytes = tsi_saturate_add(bytes, is_seen ? 0 : box_bytes(program, op, i));
    }
    return bytes;
}

// Bytes of the largest boxes of inputs and results.
static size_t
all_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    size_t bytes = tsi_chunk_op_bytes_max(op);
    for (int i = 0; i < op->input_count; i++) {
        bytes = tsi_saturate_add(bytes, box_bytes(program, op, i));
    }
    return bytes;
}

double
tsi_call_cost_ns(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    const double copied_bytes_per_ns = 16;
    const double computed_bytes_per_ns = 4;
    if (op->call.cost_ns > 0) {
        return (double)op->call.cost_ns;
    }
    const bool computes =
        op->call.builtin == TSI_BUILTIN_NONE || op->call.builtin == TSI_BUILTIN_FOLD;
    return !computes ? (double)tsi_chunk_op_bytes_max(op) / copied_bytes_per_ns
                     : (double)all_bytes(program, op) / computed_bytes_per_ns;
}

// Bytes of the largest of the inputs, the results and the workspace.
static size_t
largest_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    uint64_t bytes = tsi_number_larger_u64(tsi_chunk_op_bytes_max(op), op->call.workspace_bytes);
    for (int i = 0; i < op->input_count; i++) {
        bytes = tsi_number_larger_u64(bytes, box_bytes(program, op, i));
    }
    return bytes;
}

size_t
tsi_call_library_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    if (!op->call.uses_blas) {
        return 0;
    }
    return tsi_program_packing_bytes(
        tsi_number_smaller_u64(largest_bytes(program, op), all_bytes(program, op)));
}

uint32_t
tsi_chunk_op_waits(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    if (!op->call.waits) {
        return 0;
    }
    // A task that writes moves its input, and one that reads its result.
    const uint64_t input_bytes =
        op->input_count > 0 ? tsi_chunk_op_bytes_max(&program->ops[op->inputs[0].op]) : 0;
    const uint64_t bytes = tsi_number_larger_u64(input_bytes, tsi_chunk_op_bytes_max(op));
    const uint64_t count = bytes > 0 ? TSI_WAITS_BYTES / bytes : TSI_WAITS_MAX;
    return count < 2 ? 2 : count < TSI_WAITS_MAX ? (uint32_t)count : TSI_WAITS_MAX;
}
