// SPDX-License-Identifier: Apache-2.0
//
// All rules and costs of a sweep are those of its members, which are plain tile programs.

#include "engine/program/sweep.h"

// The least elements of a tile of runs, where the chunk has them.
#define RUN_MIN 512

void
tsi_sweep_member(const struct tsi_chunk_op *op, int result, struct tsi_chunk_op *member)
{
    const struct tsi_tile_tap *const tap = &op->tile.taps[result];
    *member = *op;
    member->dtype = op->results[result].dtype;
    member->array = op->results[result].grid;
    member->result_count = 0;
    member->is_planes = !tap->is_stored && !tap->reduce.finish;
    member->plane_reduction = (enum tsi_reduction)tap->reduce.reduction;
    member->tile.instruction_count = tap->value + 1;
    member->tile.sink = tap->is_stored ? TSI_SINK_STORE : TSI_SINK_REDUCE;
    member->tile.reduce = tap->reduce;
}

// Whether the program is a sum or mean of at most two multiples of inputs, which a fold takes from
// where they are: no registers pass the cache.
static bool
is_linear_sum(const struct tsi_chunk_op *op)
{
    const struct tsi_tile *const tile = &op->tile;
    const struct tsi_tile_reduce *const reduce = &tile->reduce;
    int sums = 0;
    bool is_linear =
        tile->sink == TSI_SINK_REDUCE && op->input_count <= 2 &&
        (reduce->reduction == TSI_REDUCE_SUM || reduce->reduction == TSI_REDUCE_MEAN) &&
        (reduce->dtype == TESS_F32 || reduce->dtype == TESS_F64);
    for (int i = 0; i < tile->instruction_count && is_linear; i++) {
        const struct tsi_tile_instruction *const instruction = &tile->instructions[i];
        const bool is_sum =
            instruction->code == TSI_TILE_MAP &&
            (instruction->operand == TSI_OP_ADD || instruction->operand == TSI_OP_SUBTRACT);
        const bool is_product =
            instruction->code == TSI_TILE_MAP && instruction->operand == TSI_OP_MULTIPLY;
        sums += is_sum ? 1 : 0;
        is_linear = instruction->code == TSI_TILE_LOAD || instruction->code == TSI_TILE_CONST ||
                    is_product || (is_sum && sums == 1);
    }
    return is_linear;
}

// Whether a reduction broadcasts all its inputs, as one of pairwise distances does. They then stay
// in the cache, and a long tile lets them be loaded once for many rows.
static bool
folds_pairs(const struct tsi_chunk_op *op)
{
    bool does = op->loop.ndim >= 3 && op->tile.sink == TSI_SINK_REDUCE;
    for (int k = 0; k < op->input_count && does; k++) {
        const struct tsi_index_map *map = &op->inputs[k].map;
        uint32_t named = 0;
        for (int a = 0; a < map->ndim; a++) {
            named |= map->axis[a].axis < 0 ? 0 : UINT32_C(1) << map->axis[a].axis;
        }
        does = false;
        for (int a = 0; a < op->loop.ndim; a++) {
            does = does || ((named >> a & 1) == 0 && op->loop.axis[a].size > 1);
        }
    }
    return does;
}

static int64_t
widest_bytes(const struct tsi_tile *tile)
{
    size_t widest = 1;
    for (int i = 0; i < tile->instruction_count; i++) {
        const size_t bytes = tess_dtype_bytes((tess_dtype)tile->instructions[i].dtype);
        widest = bytes > widest ? bytes : widest;
    }
    return (int64_t)widest;
}

// Elements of a tile of runs: the registers and what is read for them are to fill half of a cache
// of 32 KiB, but a tile is not so short that going through the program costs more than its kernels.
int64_t
tsi_sweep_tile_elements(const struct tsi_chunk_op *op)
{
    const int64_t wanted = (tsi_chunk_op_may_be_thin(op) ? 32768 : 16384) / widest_bytes(&op->tile);
    const int64_t streams = op->input_count + op->tile.register_count;
    int64_t elements = TSI_TILE_ELEMENTS;
    if (tsi_sweep_is(op)) {
        return op->tile.sweep_elements;
    }
    if (is_linear_sum(op)) {
        return elements;
    }
    // A stored result does not depend on its tiles, so narrow types have as many bytes in theirs.
    const int64_t scale = op->tile.sink == TSI_SINK_STORE ? 8 / widest_bytes(&op->tile) : 1;
    const int64_t least = !folds_pairs(op)               ? RUN_MIN * scale
                          : tsi_chunk_op_may_be_thin(op) ? elements
                                                         : 2 * RUN_MIN;
    while (elements > least && op->input_count > 0 && elements * (streams - 1) > wanted) {
        elements /= 2;
    }
    return elements;
}
