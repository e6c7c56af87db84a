// SPDX-License-Identifier: Apache-2.0
//
// Allocates registers for the body of a loop, and writes it.

#ifndef TSI_CODEGEN_LOOP_H
#define TSI_CODEGEN_LOOP_H

#include "engine/codegen/lower.h"

enum { TSI_LOOP_VECTORS_MAX = 4 };

// The number of vectors per iteration that is expected to be fastest.
int tsi_loop_choose_vectors(const struct tsi_body *body);

// The following functions return false if too many values are live at once.

// Writes a loop that computes `elements` per iteration, which is a part of a vector or a number of
// whole vectors.
bool tsi_loop_write(struct tsi_x86 *x86, const struct tsi_body *body, int elements);

// The same for one iteration, without a loop.
bool tsi_loop_write_once(struct tsi_x86 *x86, const struct tsi_body *body, int elements);

// Writes a loop over whole vectors that folds them into accumulators, which it then stores.
bool tsi_loop_write_fold(struct tsi_x86 *x86, const struct tsi_body *body, int elements);

// Writes the masked instructions of AVX-512 for a rest of less than one vector.
bool tsi_loop_write_tail(struct tsi_x86 *x86, const struct tsi_body *body);

#endif
