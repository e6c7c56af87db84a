// SPDX-License-Identifier: Apache-2.0
//
// One segment of a divided expression (division.h), as an expression of its own.
//
// Its *members* are numbered by a traversal from its outputs. Segments that do the same work on
// different carried arrays therefore have the same list of members.

#ifndef TSI_PLAN_SEGMENT_H
#define TSI_PLAN_SEGMENT_H

#include "engine/plan/division.h"
#include "engine/program/program.h"

struct tsi_segment_member {
    uint32_t node;   // of the division
    bool is_carried; // from an earlier segment; it has no operands here
    bool varies;     // a constant that is planned as a placeholder (rewrite.h) with its number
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

// How a segment differs from a planned one, apart from the arrays that are carried to them.
enum tsi_segment_difference {
    TSI_SEGMENT_FITS,            // at most in the constants that vary in the planned one
    TSI_SEGMENT_OTHER_CONSTANTS, // in further floating-point constants
    TSI_SEGMENT_OTHER_WORK,
};

enum tsi_segment_difference tsi_segment_compare(const struct tsi_division *division,
                                                const struct tsi_segment *planned,
                                                const struct tsi_segment *segment);

// Lets the constants of `segment` vary that do so in `planned`, or that have other values there.
// The two must differ in nothing else. No constant varies if planning needs one of those values.
void tsi_segment_generalize(const struct tsi_division *division, const struct tsi_segment *planned,
                            struct tsi_segment *segment);

// Gives `op`, a copy of a planned operation, the constants of `segment` in the place of
// placeholders. What it shares with other copies stays as it is. Returns false when memory is out.
bool tsi_segment_fill(const struct tsi_division *division, const struct tsi_segment *segment,
                      struct tsi_arena *arena, struct tsi_chunk_op *op);

// Builds the expression of each output, with CARRIED nodes whose tokens are the numbers of their
// members. Small arrays are carried as one chunk, so only the outputs of the last segment keep
// their chunks. The new nodes are fresh (owner.h). Returns false when memory is out.
bool tsi_segment_build(const struct tsi_division *division, const struct tsi_segment *segment,
                       bool is_last, struct tess_array **outputs);

#endif
