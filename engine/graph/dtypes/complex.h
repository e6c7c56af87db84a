// SPDX-License-Identifier: Apache-2.0
//
// Complex arrays are a matter of the graph alone. Each is a view of an array of floats, its
// *pairs*, with one more axis at the end, along which lie the real and the imaginary part: the same
// bytes. Every operation on them is made of operations on floats, so the planner, programs, kernels
// and files know of no complex numbers, and their results have the same bits everywhere as those of
// floats have.

#ifndef TSI_GRAPH_COMPLEX_H
#define TSI_GRAPH_COMPLEX_H

#include "engine/graph/node.h"

bool tsi_complex_is(const struct tess_array *x);

// The array of floats behind a complex array; any other array itself.
struct tess_array *tsi_complex_pairs(struct tess_array *x);

// The complex array of an array of floats whose last axis is one chunk of 2.
struct tess_array *tsi_complex_of(struct tess_array *pairs, const char *name);

// The complex array of two arrays of floats that broadcast.
struct tess_array *tsi_complex_join(struct tess_array *real, struct tess_array *imaginary,
                                    const char *name);

// The real part, 0, or the imaginary one, 1, of a complex array; with `is_pairs` twice, along an
// axis that the pairs have.
struct tess_array *tsi_complex_part(struct tess_array *x, int part, bool is_pairs);

// An array of floats, each twice along an axis that pairs have.
struct tess_array *tsi_complex_repeat(struct tess_array *x);

// x + y·i, of arrays of floats that broadcast.
struct tsi_complex {
    struct tess_array *x;
    struct tess_array *y;
};

struct tsi_complex tsi_complex_divide(struct tsi_complex a, struct tsi_complex b);

// A function of one operand; false if `op` is none whose value is complex.
bool tsi_complex_function(enum tsi_op op, struct tsi_complex z, struct tsi_complex *value);

// `op` of operands of which any may be complex, otherwise as tsi_elementwise_map(), which knows
// real numbers alone.
struct tess_array *tsi_complex_apply(enum tsi_op op, struct tess_array *const *operands);

// The same of sound operands that broadcast, of which one at least is complex.
struct tess_array *tsi_complex_map(enum tsi_op op, struct tess_array *const *operands);

// What the general functions leave to this file where an array or a dtype is complex. Results and
// failures are theirs.
struct tess_array *tsi_complex_make(struct tess_session *session, const struct tess_array *draft);
struct tess_array *tsi_complex_view(struct tess_array *x, const struct tsi_node_view *view,
                                    const struct tsi_grid *grid, const char *name);
struct tess_array *tsi_complex_reduce(struct tess_array *x, const char *name,
                                      const struct tsi_node_reduce *rule);

// `x` in another dtype, or as it is; any of them may be complex. Only bool loses an imaginary part.
struct tess_array *tsi_complex_cast(struct tess_array *x, tess_dtype dtype);

#endif
