// SPDX-License-Identifier: Apache-2.0
//
// Allocates registers for the body of a loop, and writes the loop.

#ifndef TSI_CODEGEN_LOOP_H
#define TSI_CODEGEN_LOOP_H

#include "engine/codegen/lower.h"

enum {
    TSI_LOOP_VECTORS_MAX = 4,
    TSI_LOOP_SLOTS_MAX = 80, // the registers of a tile program, and temporary values
    TSI_LOOP_SPILL_BYTES = TSI_LOOP_SLOTS_MAX * TSI_LOOP_VECTORS_MAX * TSI_X86_VECTOR_BYTES,
};

// The number of vectors per iteration that is expected to be fastest.
int tsi_loop_choose_vectors(const struct tsi_body *body);

// Writes a loop that computes `elements` per iteration, which is 1 or a number of whole vectors,
// and sets `*offset` to its start. Returns false if too many values are live at once.
bool tsi_loop_write(struct tsi_x86 *x86, const struct tsi_body *body, int elements, size_t *offset);

#endif
