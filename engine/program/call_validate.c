// SPDX-License-Identifier: Apache-2.0
//
// What a call has to keep so that its boxes are what they say. Whether they suit its function is
// for that to see, so a scheduler needs to know none.

#include "engine/program/builtin.h"
#include "engine/program/call.h"
#include "engine/program/validate.h"

// Bytes and indices are so small that sums of a few of them fit 64 bits.
#define NUMBER_MAX (INT64_C(1) << 61)

static bool
is_pairs(uint8_t dtype, const struct tsi_grid *grid)
{
    return (dtype == TESS_F32 || dtype == TESS_F64) && grid->ndim > 0 &&
           grid->axis[grid->ndim - 1].size == 2;
}

static bool
is_source_valid(const struct tsi_call_source *source, const struct tsi_index_map *map,
                const struct tsi_chunk_op *from)
{
    bool is_valid = from->work != TSI_WORK_FILE;
    for (int a = 0; a < map->ndim; a++) {
        is_valid = is_valid && source->origin[a] >= -NUMBER_MAX && source->origin[a] <= NUMBER_MAX;
    }
    if (!is_valid || !source->is_complex) {
        return is_valid;
    }
    if (!is_pairs(from->dtype, &from->array)) {
        return false;
    }
    const struct tsi_map_axis *last = &map->axis[map->ndim - 1];
    return last->axis < 0 && !last->by_chunks && last->offset == 0 && last->extent == 2;
}

static bool
are_results_valid(const struct tsi_chunk_op *op)
{
    const int count = op->result_count > 0 ? op->result_count : 1;
    for (int i = 0; i < count; i++) {
        const uint8_t dtype = op->result_count > 0 ? op->results[i].dtype : op->dtype;
        const struct tsi_grid *grid = op->result_count > 0 ? &op->results[i].grid : &op->array;
        if ((op->call.complex_results >> i & 1) != 0 &&
            !(is_pairs(dtype, grid) && grid->axis[grid->ndim - 1].count == 1)) {
            return false;
        }
    }
    return !op->is_planes || tsi_builtin_passes_planes(op);
}

static bool
has_same_planes(const struct tsi_chunk_op *op, const struct tsi_chunk_op *from)
{
    return from->is_planes && from->plane_reduction == op->plane_reduction &&
           from->dtype == op->dtype;
}

tess_status
tsi_call_validate(const struct tsi_program *program, const struct tsi_chunk_op *op,
                  struct tsi_error *error)
{
    if (op->call.workspace_bytes > NUMBER_MAX || tsi_chunk_op_bytes_max(op) > NUMBER_MAX) {
        return tsi_error_set(error, TESS_ELIMIT, "its workspace or its results are too large");
    }
    const struct tsi_builtin_row *row = tsi_builtin_row(op->call.builtin);
    if (row->is_valid != NULL) {
        return op->result_count == 0 && row->is_valid(program, op)
                   ? TESS_OK
                   : tsi_error_set(error, TESS_EPROTOCOL,
                                   "its inputs, arguments or results do not suit %s", row->name);
    }
    for (int i = 0; i < op->input_count; i++) {
        const struct tsi_input *input = &op->inputs[i];
        const struct tsi_chunk_op *from = &program->ops[input->op];
        if (!is_source_valid(&op->call.sources[i], &input->map, from) ||
            (op->is_planes && !has_same_planes(op, from))) {
            return tsi_error_set(error, TESS_EPROTOCOL, "input %d makes no boxes", i);
        }
    }
    if (!are_results_valid(op)) {
        return tsi_error_set(error, TESS_EPROTOCOL, "its results are not what it says");
    }
    return TESS_OK;
}
