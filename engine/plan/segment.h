// SPDX-License-Identifier: Apache-2.0
//
// One segment of a divided expression (division.h), as an expression of its own.
//
// Its *members* are numbered by a traversal from its outputs. Segments that do the same work on
// different carried arrays therefore have the same list of members.

#ifndef TSI_PLAN_SEGMENT_H
#define TSI_PLAN_SEGMENT_H

#include "engine/plan/division.h"

struct tsi_segment_member {
    uint32_t node;   // of the division
    bool is_carried; // from an earlier segment; it has no operands here
};

struct tsi_segment {
    TSI_VEC(struct tsi_segment_member) members; // operands first
    TSI_VEC(uint32_t) operands;                 // members, for each member in turn
    TSI_VEC(uint32_t) outputs; // members that later segments need; in the last one, the roots
};

// Fills the empty `segment` with segment `number`. `marks` has a zero for each node of the division
// before and after the call. Returns false when memory is out.
bool tsi_segment_list(struct tsi_segment *segment, const struct tsi_division *division,
                      size_t number, uint32_t *marks);
void tsi_segment_fini(struct tsi_segment *segment);

// Whether two segments differ only in the arrays that are carried to them.
bool tsi_segment_equal(const struct tsi_division *division, const struct tsi_segment *a,
                       const struct tsi_segment *b);

// Builds the expression of each output, with CARRIED nodes whose tokens are the numbers of their
// members. The new nodes are fresh (owner.h). Returns false when memory is out.
bool tsi_segment_build(const struct tsi_division *division, const struct tsi_segment *segment,
                       struct tess_array **outputs);

#endif
