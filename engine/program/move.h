// SPDX-License-Identifier: Apache-2.0
//
// Moves: operations that make other chunks of the elements of an array, and nothing else. They
// stand where a chunk would be read in part (engine/plan/plan_part.c), and the scheduler has each
// of them done where the chunk is, as soon as it is there.

#ifndef TSI_PROGRAM_MOVE_H
#define TSI_PROGRAM_MOVE_H

#include "engine/program/program.h"

static inline bool
tsi_chunk_op_is_move(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_STORE &&
           op->tile.instruction_count == 1 && op->tile.instructions[0].code == TSI_TILE_LOAD &&
           op->input_count == 1;
}

// Whether `op` is to be treated as a move: so is a call that takes one of several results, or has
// several tasks for each chunk of its first input.
static inline bool
tsi_chunk_op_takes_parts(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    if (op->work != TSI_WORK_CALL || op->input_count == 0) {
        return tsi_chunk_op_is_move(op);
    }
    const struct tsi_chunk_op *source = &program->ops[op->inputs[0].op];
    return source->result_count > 0 ||
           (source->task_count > 1 && op->task_count / 2 >= source->task_count);
}

// Whether operation `op` is a move that makes more chunks than it reads.
static inline bool
tsi_chunk_op_is_cut(const struct tsi_program *program, int op)
{
    const struct tsi_chunk_op *move = &program->ops[op];
    return tsi_chunk_op_is_move(move) &&
           move->task_count > program->ops[move->inputs[0].op].task_count;
}

#endif
