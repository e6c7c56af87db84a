// SPDX-License-Identifier: Apache-2.0
//
// The boxes that a task of a call reads and writes.

#ifndef TSI_EXEC_CALL_BOX_H
#define TSI_EXEC_CALL_BOX_H

#include "engine/exec/run.h"

// The box of input `input` as its function sees it. Inputs are taken in turn, each once.
// Unless `strides` is NULL the box may have gaps, and that gets its strides in bytes.
tess_status tsi_call_box_input(struct tsi_run *run, int input, tess_box *box, int64_t *strides);

// The box of result `result` in the output `out`.
void tsi_call_box_result(const struct tsi_run *run, int result, void *out, tess_box *box);

// Puts the boxes of all inputs into the task's output, one after the other.
tess_status tsi_call_box_pass(struct tsi_run *run);

#endif
