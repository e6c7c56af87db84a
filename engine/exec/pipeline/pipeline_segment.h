// SPDX-License-Identifier: Apache-2.0
//
// A segment is a run of steps that one call of generated code computes.

#ifndef TSI_EXEC_PIPELINE_SEGMENT_H
#define TSI_EXEC_PIPELINE_SEGMENT_H

#include "engine/codegen/routine.h"
#include "engine/exec/pipeline/pipeline_step.h"

// A routine sees a tile as planes of rows of columns. A *cut* is an axis of the tile's box, other
// than the first, at which the rows or the columns begin. Sets of cuts have one bit for each.
enum { TSI_SEGMENT_CUTS_MAX = 2 };

enum tsi_segment_kind {
    TSI_SEGMENT_VALUE,    // the value of a step, as an input or an output
    TSI_SEGMENT_CONSTANT, // the constant of a step
    TSI_SEGMENT_VIEW,     // the elements of a load, where they are
    TSI_SEGMENT_SUMS,     // the accumulators of a sum down the rows
    TSI_SEGMENT_FOLD,     // the first argument of a fold, which also stands for the second
};

struct tsi_segment {
    const struct tsi_routine *routine;
    int row_axis; // of the box, where the rows begin
    int column_axis;
    int count;
    struct tsi_segment_argument {
        struct tsi_step *step;
        enum tsi_segment_kind kind;
    } arguments[];
};

static inline uint32_t
tsi_segment_cuts(const struct tsi_reach *reach)
{
    uint32_t cuts = 0;
    for (int i = 1; i < reach->ndim; i++) {
        cuts |= UINT32_C(1) << reach->first[i];
    }
    return cuts;
}

// The axis at which the columns begin.
static inline int
tsi_segment_last_cut(uint32_t cuts)
{
    return cuts == 0 ? 0 : 31 - __builtin_clz(cuts);
}

// The columns of a whole tile.
static inline int64_t
tsi_segment_columns(const struct tsi_tiling *tiling, uint32_t cuts)
{
    int64_t columns = 1;
    for (int k = tsi_segment_last_cut(cuts); k < tiling->box_ndim; k++) {
        columns *= tiling->block[tiling->box[k]];
    }
    return columns;
}

// Appends the terms that fold the last term of a formula, which is the pipeline's result, and adds
// the cut that they need. Returns what they do. Nothing changes if that is TSI_PIPELINE_UNFOLDED.
enum tsi_pipeline_folding tsi_pipeline_draft_fold(const struct tsi_pipeline *pipeline,
                                                  struct tsi_formula *formula, uint32_t *cuts);

// Adds the arguments of those terms to their segment, and lets the reduction expect their result.
tess_status tsi_pipeline_adopt_fold(struct tsi_run *run, struct tsi_pipeline *pipeline,
                                    enum tsi_pipeline_folding folding, struct tsi_segment *segment);

#endif
