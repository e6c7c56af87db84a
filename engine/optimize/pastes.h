// SPDX-License-Identifier: Apache-2.0
//
// Assignments to slices: the calls that tess_assign() makes.

#ifndef TSI_OPTIMIZE_PASTES_H
#define TSI_OPTIMIZE_PASTES_H

#include "engine/optimize/rewrite.h"

#define TSI_PASTE "tessera.paste"

struct tsi_paste {
    struct tess_array *values; // with a chunk for each chunk of the array
    const int64_t *slice;      // start and step for each axis
    int ndim;                  // of `slice`, which lacks the axis of the parts of complex numbers
};

// False unless `x` is one assignment to its first operand, and is not persisted.
bool tsi_paste_read(struct tsi_rewrite *rewrite, const struct tess_array *x,
                    struct tsi_paste *paste);

// Writes the start and the step for each of the `ndim` axes of the array to `slice`.
void tsi_paste_slice(const struct tsi_paste *paste, int ndim, int64_t *slice);

// The call that assigns `inputs[1]` and those after it to `inputs[0]`, which has the chunks of
// `grid`. `slices` has one slice after the other.
struct tess_array *tsi_paste_make(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                  const struct tsi_grid *grid, const struct tsi_call_input *inputs,
                                  int input_count, const int64_t *slices);

#endif
