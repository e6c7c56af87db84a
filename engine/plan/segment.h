// SPDX-License-Identifier: Apache-2.0
//
// One segment of a divided expression (division.h), as an expression of its own.
//
// Its *members* are numbered by a traversal from its outputs. Segments that do the same work on
// different carried arrays therefore have the same list of members.
//
// A loop that reads `x[t]` has other indices in each segment. The part of `x` that one segment
// reads is therefore copied, and carried to it as a *window*. Within their windows, the indices are
// equal.

#ifndef TSI_PLAN_SEGMENT_H
#define TSI_PLAN_SEGMENT_H

#include "engine/optimize/region.h"
#include "engine/plan/division.h"
#include "engine/program/program.h"

struct tsi_segment_member {
    uint32_t node;   // of the division
    bool is_carried; // from an earlier segment; it has no operands here
    bool varies;     // a constant that is planned as a placeholder (rewrite.h) with its number
    uint8_t window;  // the number of the window that this view reads, plus one; 0 if there is none
};

struct tsi_segment_window {
    uint32_t base; // the node of the division that it is a part of, which is carried or a leaf
    struct tsi_region region;
    struct tsi_region first; // what its first view shows
    double shown_count;      // the elements of all its views
};

struct tsi_segment {
    TSI_VEC(struct tsi_segment_member) members; // operands first
    TSI_VEC(uint32_t) operands;                 // members, for each member in turn
    TSI_VEC(uint32_t) outputs; // members that later segments need; in the last one, the roots
    TSI_VEC(struct tsi_segment_window) windows; // including some that no member reads
};

// The window that a member reads, or NULL.
static inline const struct tsi_segment_window *
tsi_segment_window_of(const struct tsi_segment *segment, size_t member)
{
    const int window = segment->members.items[member].window;
    return window > 0 ? &segment->windows.items[window - 1] : NULL;
}

// Fills the empty `segment` with segment `number`. `marks` has a zero for each node of the division
// before and after the call. Returns false when memory is out.
bool tsi_segment_list(struct tsi_segment *segment, const struct tsi_division *division,
                      size_t number, uint32_t *marks);
void tsi_segment_fini(struct tsi_segment *segment);

// The last step of listing the segment that has the nodes from `start` to `end`. Returns false when
// memory is out.
bool tsi_segment_find_windows(struct tsi_segment *segment, const struct tsi_division *division,
                              uint32_t start, uint32_t end);

// A member that reads a window, as a view of that window.
struct tsi_node_view tsi_segment_window_view(const struct tsi_division *division,
                                             const struct tsi_segment *segment, size_t member);

// The shape and the chunking of a window.
struct tsi_grid tsi_segment_window_grid(const struct tsi_division *division,
                                        const struct tsi_segment_window *window);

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
// members. The tokens of windows follow those. Small arrays are carried as one chunk, so only the
// outputs of the last segment keep their chunks. The new nodes are fresh (owner.h). Returns false
// when memory is out.
bool tsi_segment_build(const struct tsi_division *division, const struct tsi_segment *segment,
                       bool is_last, struct tess_array **outputs);

#endif
