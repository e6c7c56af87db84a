// SPDX-License-Identifier: Apache-2.0
//
// Arrays of float16 and bfloat16, *halves*, are a matter of the graph, as complex ones are. Each is
// a view of an array of uint16, its *bits*. An operation widens these to float32 and narrows its
// result, by operations that the planner fuses with it; so chunks have two bytes an element
// wherever they lie, and programs know no further dtype.

#ifndef TSI_GRAPH_HALF_H
#define TSI_GRAPH_HALF_H

#include "engine/graph/node.h"

// What is computed and kept for `x`: the bits of halves, the pairs of a complex array, or itself.
static inline struct tess_array *
tsi_half_stored(struct tess_array *x)
{
    return x->dtype > TESS_DTYPE_COUNT && x->kind == TSI_NODE_VIEW ? x->operand[0] : x;
}

// The array of `dtype`, a half, that has `bits`. All of these hand failed arrays on.
struct tess_array *tsi_half_of(struct tess_array *bits, tess_dtype dtype, const char *name);

// Halves as float32; any other array itself.
struct tess_array *tsi_half_widen(struct tess_array *x);

// A result of float32 rounded to `dtype` if that is a half; any other result itself.
struct tess_array *tsi_half_narrow(struct tess_array *x, tess_dtype dtype);

// What the general functions leave to this file where an array or a dtype is a half, and none is
// complex. Results and failures are theirs.
struct tess_array *tsi_half_make(struct tess_session *session, const struct tess_array *draft);
struct tess_array *tsi_half_cast(struct tess_array *x, tess_dtype dtype);
struct tess_array *tsi_half_map(enum tsi_op op, struct tess_array *const *operands, tess_dtype met);

#endif
