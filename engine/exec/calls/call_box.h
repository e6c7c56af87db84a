// SPDX-License-Identifier: Apache-2.0
//
// The boxes that a task of a call reads and writes.

#ifndef TSI_EXEC_CALL_BOX_H
#define TSI_EXEC_CALL_BOX_H

#include "engine/exec/run.h"

// The box of input `input` as its function sees it. Inputs are taken in turn, each once.
// Unless `strides` is NULL the box may have gaps, and that gets its strides in bytes.
// A box of at least `deferred_bytes` that would have to be assembled is left without `data`.
tess_status tsi_call_box_input(struct tsi_run *run, int input, size_t deferred_bytes, tess_box *box,
                               int64_t *strides);

// Copies the box of the input whose chunks are next to `out`.
tess_status tsi_call_box_copy(struct tsi_run *run, int input, void *out);

size_t tsi_call_box_bytes(const tess_box *box);

// The box of result `result` in the output `out`. It has no `data` if that is NULL.
void tsi_call_box_result(const struct tsi_run *run, int result, void *out, tess_box *box);

// Puts the boxes of all inputs into the task's output, one after the other.
tess_status tsi_call_box_pass(struct tsi_run *run);

#endif
