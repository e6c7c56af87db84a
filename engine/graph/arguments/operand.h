// SPDX-License-Identifier: Apache-2.0
//
// The numbers that the macros of tessera/operand.h pass in place of arrays.

#ifndef TSI_GRAPH_OPERAND_H
#define TSI_GRAPH_OPERAND_H

#include "engine/graph/node.h"

// Whether `x` is such a number. It must then not be used as an array.
static inline bool
tsi_operand_is_number(const struct tess_array *x)
{
    return ((uintptr_t)x & 1) != 0;
}

// Returns a scalar with the value of `number`, which the caller owns. `partner` is the array that
// it is combined with. If that is NULL or has failed, the result is `partner` and has no new owner.
struct tess_array *tsi_operand_scalar(const struct tess_array *number, struct tess_array *partner);

// Call `function` with scalars in place of the numbers among its operands.
struct tess_array *tsi_operand_call_2(tess_array *(*function)(tess_array *, tess_array *),
                                      struct tess_array *x, struct tess_array *y);
struct tess_array *
tsi_operand_call_3(tess_array *(*function)(tess_array *, tess_array *, tess_array *),
                   struct tess_array *x, struct tess_array *y, struct tess_array *z);

#endif
