// SPDX-License-Identifier: Apache-2.0
//
// The parts of the pass `slices`. slices.c has its sweeps, slices_call.c has the rules for calls,
// and slices_source.c has the step that precedes all other passes.

#ifndef TSI_OPTIMIZE_SLICES_H
#define TSI_OPTIMIZE_SLICES_H

#include "engine/optimize/region.h"
#include "engine/optimize/rewrite.h"

// A node of which more than this share is needed is computed whole.
#define TSI_SLICES_SHARE_MAX 0.9

// Replaces small slices of Python sources with smaller sources.
void tsi_slices_narrow_sources(struct tsi_rewrite *rewrite);

// The chunking of `region`, which covers the first axes of `x`.
struct tsi_grid tsi_slices_grid(struct tsi_rewrite *rewrite, const struct tess_array *x,
                                const struct tsi_region *region);

// What a region of a node needs of one of its inputs.
struct tsi_need {
    bool is_unused; // a part of a join that lies outside the region
    struct tsi_region region;
    struct tsi_grid grid; // in which the node reads that region
};

// The axis of the result of `x` that follows axis `axis` of an input; −1 if the axis is reduced.
// `x` is neither a view nor a call.
int tsi_slices_result_axis(const struct tess_array *x, int input, int axis);

// Whether a call of TSI_FUNCTION_PASS only gives its one input another shape.
bool tsi_slices_is_reshape(const struct tsi_call_words *words);

// Whether `x` is a call that can make any box of its result, as tess_from_slices() declares.
bool tsi_slices_is_source(struct tsi_rewrite *rewrite, const struct tess_array *x);

// Such a call with other chunks.
struct tess_array *tsi_slices_source_in(struct tsi_rewrite *rewrite, const struct tess_array *x,
                                        const struct tsi_grid *chunks);

// Such a call with more chunks, so that the widened `region` consists of whole ones.
struct tess_array *tsi_slices_source(struct tsi_rewrite *rewrite, const struct tess_array *x,
                                     const struct tsi_region *region);

// Widens `region` of the call `x` to one that the call can compute by itself.
void tsi_slices_widen(struct tsi_rewrite *rewrite, const struct tess_array *x,
                      struct tsi_region *region);

// Completes `need`, which says on entry that all of input `input` is needed. `region` is widened,
// and `grid` is its chunking.
void tsi_slices_need(struct tsi_rewrite *rewrite, const struct tess_array *x, int input,
                     const struct tsi_region *region, const struct tsi_grid *grid,
                     struct tsi_need *need);

// The call `x` for a region with `grid`, on the needed parts of its inputs. Unused ones are NULL.
struct tess_array *tsi_slices_call(struct tsi_rewrite *rewrite, const struct tess_array *x,
                                   const struct tsi_grid *grid, struct tess_array **inputs);

#endif
