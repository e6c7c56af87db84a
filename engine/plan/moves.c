// SPDX-License-Identifier: Apache-2.0
//
// A move is a tile program of one load.

#include "engine/plan/moves.h"

#include <string.h>

#include "engine/base/memory.h"
#include "engine/program/move.h"

bool
tsi_plan_move(struct tsi_arena *arena, const struct tsi_chunk_op *ops, int source,
              const struct tsi_grid *grid, struct tsi_chunk_op *move)
{
    const struct tsi_input input = {.op = (uint16_t)source, .map = tsi_index_map_identity(grid)};
    const struct tsi_tile_instruction load = {.code = TSI_TILE_LOAD, .dtype = ops[source].dtype};
    *move = (struct tsi_chunk_op){
        .work = TSI_WORK_TILE,
        .dtype = ops[source].dtype,
        .input_count = 1,
        .inputs = tsi_arena_copy(arena, &input, sizeof input),
        .label = "move",
        .site = ops[source].site,
        .tile = {.instruction_count = 1,
                 .register_count = 1,
                 .instructions = tsi_arena_copy(arena, &load, sizeof load),
                 .sink = TSI_SINK_STORE},
    };
    return move->inputs != NULL && move->tile.instructions != NULL &&
           tsi_grid_copy(arena, grid, &move->loop) && tsi_grid_copy(arena, grid, &move->array);
}

tess_status
tsi_moves_begin(struct tsi_moves *moves, struct tsi_plan_builder *builder)
{
    *moves =
        (struct tsi_moves){builder, .place = tsi_calloc(builder->ops.count, sizeof *moves->place)};
    return moves->place != NULL ? TESS_OK : tsi_plan_nomem(builder);
}

tess_status
tsi_moves_append(struct tsi_moves *moves, const struct tsi_chunk_op *op)
{
    if (moves->ops.count >= TSI_PROGRAM_OPS_MAX) {
        return tsi_plan_too_long(moves->builder, op);
    }
    return tsi_vec_push(&moves->ops, *op) ? TESS_OK : tsi_plan_nomem(moves->builder);
}

tess_status
tsi_moves_add_mapped(struct tsi_moves *moves, const struct tsi_grid *grid,
                     const struct tsi_index_map *map, uint16_t *op)
{
    for (size_t i = (size_t)*op + 1; i < moves->ops.count; i++) {
        const struct tsi_chunk_op *other = &moves->ops.items[i];
        if (tsi_chunk_op_is_move(other) && other->inputs[0].op == *op &&
            tsi_index_map_equal(&other->inputs[0].map, map) &&
            tsi_grid_equal(&other->array, grid)) {
            *op = (uint16_t)i;
            return TESS_OK;
        }
    }
    struct tsi_chunk_op move;
    if (!tsi_plan_move(&moves->builder->program->arena, moves->ops.items, *op, grid, &move)) {
        return tsi_plan_nomem(moves->builder);
    }
    move.inputs[0].map = *map;
    const tess_status status = tsi_moves_append(moves, &move);
    *op = status == TESS_OK ? (uint16_t)(moves->ops.count - 1) : *op;
    return status;
}

tess_status
tsi_moves_add(struct tsi_moves *moves, const struct tsi_grid *grid, uint16_t *op)
{
    const struct tsi_index_map identity = tsi_index_map_identity(grid);
    return tsi_grid_equal(grid, &moves->ops.items[*op].array)
               ? TESS_OK
               : tsi_moves_add_mapped(moves, grid, &identity, op);
}

tess_status
tsi_moves_end(struct tsi_moves *moves, tess_status status, uint16_t *ops, int count)
{
    struct tsi_plan_builder *builder = moves->builder;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        ops[i] = moves->place[ops[i]];
    }
    for (int i = 0; i < builder->program->target_count && status == TESS_OK; i++) {
        builder->program->targets[i].op = moves->place[builder->program->targets[i].op];
    }
    tsi_free(moves->place);
    tsi_vec_fini(&builder->ops);
    memcpy(&builder->ops, &moves->ops, sizeof builder->ops);
    return status;
}
