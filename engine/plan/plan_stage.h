// SPDX-License-Identifier: Apache-2.0
//
// Operations as stages of a fused operation (engine/program/fused.h).

#ifndef TSI_PLAN_STAGE_H
#define TSI_PLAN_STAGE_H

#include "engine/plan/plan_flow.h"
#include "engine/program/bands.h"

enum {
    TSI_STAGE_INPUTS_MAX = 8 * TSI_FUSED_STAGES_MAX, // of all stages together
    TSI_STAGE_UNBANDED_MAX = 1 << 16,                // elements of a chunk that is one band
};

// Consecutive operations of a flow as a fused operation, without its sources and inputs. Stage i,
// from 1 on, is the operation at position `first + i − 1`. Inputs from elsewhere read operation 0.
struct tsi_stages {
    int threads; // among which the only chunk of a long loop may be divided
    int first;
    struct tsi_grid loop;
    struct tsi_fused fused;
    struct tsi_bands bands;
    struct tsi_chunk_op ops[TSI_FUSED_STAGES_MAX + 1];
    struct tsi_band_stage halos[TSI_FUSED_STAGES_MAX + 1];
    struct tsi_tile_instruction joins[TSI_FUSED_STAGES_MAX + 1];
    struct tsi_input inputs[TSI_STAGE_INPUTS_MAX];
    int64_t shifts[TSI_STAGE_INPUTS_MAX][TSI_FUSED_AXES_MAX];
    uint16_t origins[TSI_STAGE_INPUTS_MAX]; // the builder's operation that each input reads
};

// Whether `op` can become a stage. Assignments to slices and concatenations become JOINs.
bool tsi_stage_is_possible(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op);

// Fills `stages` with the operations from position `first` to `end` − 1, or with as many of the
// last ones as fit, and finds their halos. Returns the first stage that can be fused with the rest.
int tsi_stages_fill(struct tsi_stages *stages, const struct tsi_flow *flow, int first, int end);

static inline int
tsi_stages_origin(const struct tsi_stages *stages, const struct tsi_input *input)
{
    return stages->origins[input - stages->inputs];
}

// plan_reach.c: sets `*reach` to a map of the fused loop that covers what input `k` of a stage
// reads of `source`, on axes that are not periodic. Returns false if any such map would cover much
// more.
bool tsi_stages_reach(const struct tsi_stages *stages, int stage, int k,
                      const struct tsi_grid *source, struct tsi_index_map *reach);

// plan_reach.c: adds inputs to `op` that cover `reach` of the new operation `source`, also around
// periodic axes. Returns one of the inputs that read it, or −1 if they would be too many.
int tsi_stages_cover(const struct tsi_stages *stages, int stage, const struct tsi_flow *flow,
                     int source, const struct tsi_index_map *reach, struct tsi_chunk_op *op);

// plan_gain.c: the stage, from `first` on, with which the fused operation should begin; the number
// of its operations if none pays. `is_picked` says for each of the builder's operations whether it
// would have to be copied out of several results.
int tsi_stages_choose(const struct tsi_stages *stages, const struct tsi_flow *flow, int first,
                      const bool *is_picked);

#endif
