// SPDX-License-Identifier: Apache-2.0
//
// The state of one task of a fused operation. engine/program/bands.h explains its schedule.

#ifndef TSI_EXEC_BANDING_H
#define TSI_EXEC_BANDING_H

#include "engine/exec/run_matmul.h"
#include "engine/program/bands.h"

// A chunk of a source that the task has been given.
struct tsi_band_chunk {
    int64_t index;
    const unsigned char *data;
    const int64_t *strides;                   // NULL: C order
    const struct tsi_excerpt_layout *excerpt; // if `data` has only that box of the chunk
};

struct tsi_banding {
    const struct tsi_run *outer; // of the chunk, or of the part of it that one thread computes
    bool has_more;               // parts follow this one
    const struct tsi_fused *fused;
    const struct tsi_bands *bands;
    struct tsi_exec_task task; // of the inner program
    struct tsi_run run;        // of the current box of the current stage
    int64_t origin[TESS_NDIM_MAX];
    int64_t band_end; // the new F of this round
    struct tsi_band_source {
        struct tsi_band_chunk *chunks;
        size_t count;
        struct tsi_excerpt_layout *excerpts; // that those point to
        size_t excerpt_count;
    } sources[TSI_OP_INPUTS_MAX];
    unsigned char *memory[TSI_FUSED_STAGES_MAX]; // of each buffer
    unsigned char *front[TSI_FUSED_STAGES_MAX];
    struct tsi_operand views[TSI_OP_INPUTS_MAX];
};

// Where a stage keeps the element at `position`.
static inline unsigned char *
tsi_banding_address(const struct tsi_banding *banding, int index, const int64_t *position)
{
    const struct tsi_band_stage *stage = &banding->bands->stages[index];
    const int ndim = tsi_bands_shape(banding->fused, index)->ndim;
    int64_t offset = 0;
    for (int a = 0; a < ndim; a++) {
        offset += (position[a] - banding->origin[a] - stage->first[a]) * stage->stride[a];
    }
    return banding->front[stage->buffer] + offset;
}

// Where the values of an output stage go, if not to its buffer.
struct tsi_band_sink {
    struct tsi_product_sum product; // that accumulates
    unsigned char *data;            // the chunk of a stage that stores there directly, or NULL
    const int64_t *start;           // of that chunk
    int64_t stride[TESS_NDIM_MAX];
};

// Computes this round's band of a stage. `sink` is NULL unless it is an output.
tess_status tsi_banding_compute(struct tsi_banding *banding, int index, struct tsi_band_sink *sink);

#endif
