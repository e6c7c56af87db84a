// SPDX-License-Identifier: Apache-2.0
//
// Conversions of nodes, and the dtype in which operands meet (tessera/dtype.h states the rules).

#ifndef TSI_GRAPH_CAST_H
#define TSI_GRAPH_CAST_H

#include "engine/graph/node.h"

// `x` in `dtype`, not weak: `x` itself where nothing changes, a CONST for a CONST, else a CAST.
struct tess_array *tsi_cast_to(struct tess_array *x, tess_dtype dtype);

// `x`, not weak.
struct tess_array *tsi_cast_strong(struct tess_array *x);

// `x`, whose elements come from outside: of bool, where any byte but 0 is true, as bytes of 0
// and 1.
struct tess_array *tsi_cast_truth(struct tess_array *x);

// The dtype in which `count` sound operands meet.
tess_dtype tsi_cast_meet(struct tess_array *const *operands, int count);

// An integer in the range of int64 or of uint64.
struct tsi_integer {
    bool is_negative;
    uint64_t magnitude;
};

// Whether `x` may become `dtype` without being asked: false only for a weak integer that an integer
// type `dtype` does not hold; then `*value` is the integer.
bool tsi_cast_holds(const struct tess_array *x, tess_dtype dtype, struct tsi_integer *value);

#endif
