// SPDX-License-Identifier: Apache-2.0
//
// What is special to operations that are calls: their rules, bytes and costs.

#ifndef TSI_PROGRAM_CALL_H
#define TSI_PROGRAM_CALL_H

#include "engine/base/packer.h"
#include "engine/program/budget.h"
#include "engine/program/program.h"

// What pieces of a workspace may be rounded up by, all together.
#define TSI_CALL_ROUNDING_BYTES 4096

// As tsi_work_validate().
tess_status tsi_call_validate(const struct tsi_program *program, const struct tsi_chunk_op *op,
                              struct tsi_error *error);

// What is declared of `op->call`, as bytes and back; the inputs are there already.
void tsi_call_put(struct tsi_packer *out, const struct tsi_chunk_op *op);
void tsi_call_take(struct tsi_unpacker *in, struct tsi_budget *budget, struct tsi_chunk_op *op);

void tsi_call_put_arguments(struct tsi_packer *out, const tess_arguments *arguments);
void tsi_call_take_arguments(struct tsi_unpacker *in, struct tsi_budget *budget,
                             tess_arguments *arguments);

// As tsi_chunk_op_workspace_max(): what was declared, and boxes that are put together.
size_t tsi_call_workspace(const struct tsi_program *program, const struct tsi_chunk_op *op);

// What was declared of the time of the largest task, or a guess by its bytes.
double tsi_call_cost_ns(const struct tsi_program *program, const struct tsi_chunk_op *op);

// As tsi_program_library_bytes(), of one call.
size_t tsi_call_library_bytes(const struct tsi_program *program, const struct tsi_chunk_op *op);

#endif
