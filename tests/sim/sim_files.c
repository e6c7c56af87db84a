// SPDX-License-Identifier: Apache-2.0
//
// A write is planned as a user's function, and renamed afterwards.

#include "tests/sim/sim_files.h"

#include "engine/base/reads.h"

tess_array *
sim_files_write(tess_array *x)
{
    tess_result done = {.dtype = TESS_U8, .shape = tess_array_shape(x)};
    done.chunks.ndim = done.shape.ndim;
    for (int a = 0; a < done.shape.ndim; a++) {
        done.shape.size[a] = tess_array_chunk_count(x, a);
        done.chunks.step[a] = 1;
    }
    const tess_apply apply = {.function = "write", .results = &done, .result_count = 1};
    return tess_map_blocks(&apply, &x, 1);
}

void
sim_files_set_costs(struct tsi_program *program)
{
    for (int i = 0; i < program->op_count; i++) {
        struct tsi_chunk_op *op = &program->ops[i];
        if (tsi_chunk_op_reads_store(op)) {
            op->call.cost_ns = tsi_chunk_op_bytes_max(op);
        } else if (tsi_chunk_op_calls(op, "tessera.gather")) {
            op->call.cost_ns = tsi_chunk_op_bytes_max(op) / 4; // the model counts the whole table
        } else if (tsi_chunk_op_calls(op, "write")) {
            op->call.cost_ns = 2 * tsi_chunk_op_bytes_max(&program->ops[op->inputs[0].op]);
            op->call.function = TSI_FUNCTION_WRITE; // it stands for our own writers
        }
    }
}
