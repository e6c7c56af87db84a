// SPDX-License-Identifier: Apache-2.0
//
// The engine's side of engine/function/handover.h: the memory that a Python function takes and
// gives in one task.

#ifndef TSI_EXEC_HANDOVER_H
#define TSI_EXEC_HANDOVER_H

#include "engine/exec/run.h"
#include "engine/function/handover.h"

// Smaller boxes are copied sooner than they are handed over.
#define TSI_HANDOVER_BYTES_MIN ((size_t)64 << 10)

struct tsi_handover {
    struct tsi_run *run;
    const tess_box *boxes;                // of the inputs, and then of the results
    size_t first_chunks[TESS_INPUTS_MAX]; // of the task's, for each input
    bool are_spare[TESS_INPUTS_MAX];      // the input is all of that chunk, and may be taken
    struct tsi_buf *output;               // NULL until it is made
};

// Whether the function of `op` hands memory over.
bool tsi_handover_is_used(const struct tsi_chunk_op *op);

// Finds the boxes of all inputs, as tsi_call_box_input() does, but leaves those without `data` that
// the function takes or assembles itself. After this, tsi_handover_end() must be called.
tess_status tsi_handover_begin(struct tsi_handover *handover, struct tsi_run *run, tess_box *boxes,
                               int64_t *first_strides);

// Stores the output in `*task->made` if the task has no `out` and `status` is TESS_OK.
tess_status tsi_handover_end(struct tsi_handover *handover, tess_status status);

bool tsi_handover_take(struct tsi_handover *handover, int input,
                       struct tsi_handover_memory *memory);
bool tsi_handover_read(struct tsi_handover *handover, int input, void *out);
bool tsi_handover_place(struct tsi_handover *handover, int result,
                        struct tsi_handover_memory *memory);
bool tsi_handover_give(struct tsi_handover *handover, int result,
                       struct tsi_handover_memory memory);

#endif
