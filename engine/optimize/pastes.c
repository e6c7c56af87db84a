// SPDX-License-Identifier: Apache-2.0
//
// An assignment is recognized by its structure, because users can call its function with any
// inputs.

#include "engine/optimize/pastes.h"

#include <string.h>

bool
tsi_paste_read(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tsi_paste *paste)
{
    const struct tsi_call_words *words = tsi_rewrite_read_call(rewrite, x, TSI_PASTE);
    if (words == NULL || x->operand_count != 2 || words->call.input_count != 2 ||
        words->call.arguments.integer_count != 2 * (size_t)words->call.loop.ndim ||
        !tsi_grid_equal(&x->operand[0]->grid, &x->grid) ||
        x->operand[1]->grid.ndim != x->grid.ndim) {
        return false;
    }
    *paste =
        (struct tsi_paste){x->operand[1], words->call.arguments.integers, words->call.loop.ndim};
    bool fits = paste->ndim > 0 && tsi_node_count(paste->values) > 0;
    for (int a = 0; a < x->grid.ndim && fits; a++) {
        fits = paste->values->grid.axis[a].count == x->grid.axis[a].count;
    }
    return fits;
}

void
tsi_paste_slice(const struct tsi_paste *paste, int ndim, int64_t *slice)
{
    slice[2 * ndim - 2] = 0;
    slice[2 * ndim - 1] = 1;
    memcpy(slice, paste->slice, 2 * (size_t)paste->ndim * sizeof *slice);
}

struct tess_array *
tsi_paste_make(struct tsi_rewrite *rewrite, const struct tess_array *origin,
               const struct tsi_grid *grid, const struct tsi_call_input *inputs, int input_count,
               const int64_t *slices)
{
    const struct tsi_call call = {
        .function = TSI_PASTE,
        .loop = *grid,
        .inputs = inputs,
        .input_count = input_count,
        .results = &(struct tsi_call_result){origin->dtype, *grid},
        .result_count = 1,
        .arguments = {.integers = slices,
                      .integer_count = 2 * (size_t)grid->ndim * (size_t)(input_count - 1)}};
    return tsi_rewrite_call(rewrite, origin, &call, NULL);
}
