// SPDX-License-Identifier: Apache-2.0
//
// Builtins: the functions that the executor is itself (engine/base/reads.h). They take chunks as
// they lie, also those that are no array of elements. So their calls are checked with the program,
// where other functions check their boxes when they run.

#ifndef TSI_PROGRAM_BUILTIN_H
#define TSI_PROGRAM_BUILTIN_H

#include "engine/program/program.h"

struct tsi_builtin_row {
    const char *name;
    // Of an operation whose grids and maps are valid. NULL: the rules are those of boxes.
    bool (*is_valid)(const struct tsi_program *program, const struct tsi_chunk_op *op);
};

const struct tsi_builtin_row *tsi_builtin_row(enum tsi_builtin builtin);
enum tsi_builtin tsi_builtin_find(const char *name);

// False of those that have rules of their own. Nothing is declared of their calls but arguments.
static inline bool
tsi_builtin_takes_boxes(enum tsi_builtin builtin)
{
    return tsi_builtin_row(builtin)->is_valid == NULL;
}

// Whether `op` hands on chunks of accumulators. Each of its tasks then reads exactly one.
static inline bool
tsi_builtin_passes_planes(const struct tsi_chunk_op *op)
{
    return op->call.builtin == TSI_BUILTIN_PASS && op->is_planes;
}

// Makes `op` a call of `builtin` with `arguments`, which stay where they are.
void tsi_builtin_set(struct tsi_chunk_op *op, enum tsi_builtin builtin, tess_arguments arguments);

#endif
