// SPDX-License-Identifier: Apache-2.0
//
// The schedule of a fused operation (fused.h): what each stage computes, and where it is kept.
//
// On a tied axis, a task whose chunk goes from L to H computes the *positions* from L + low to
// H + high of each stage. A position is an index of the stage. On a periodic axis, as under `roll`,
// it is an index modulo the period, so that the halo of the first chunk reaches around to the last.
// Positions outside the stage are skipped.
//
// Along the band axis, a front F advances by one band in each round, and each stage in turn then
// computes up to F + high. Earlier stages are thus ahead of their readers. Only the last few rows
// of a stage, its *carry*, are still needed in the next round.

#ifndef TSI_PROGRAM_BANDS_H
#define TSI_PROGRAM_BANDS_H

#include "engine/program/fused.h"

struct tsi_band_stage {
    bool is_output;
    bool is_needed;
    bool is_unfit;   // a reader breaks the rules
    bool folds_rows; // it reduces each band by itself, and keeps the results as a stage that stores
    int row_axis;    // the loop axis for tied axis 0
    int last_reader;
    int64_t low[TSI_FUSED_AXES_MAX];
    int64_t high[TSI_FUSED_AXES_MAX];
    int64_t tail; // no position before F + tail is read after a round
    // For each input that is a stage: what to add to a position to get the one that it reads.
    int64_t (*shift)[TSI_FUSED_AXES_MAX];

    int guest;  // the input whose memory this stage takes over; −1 if there is none
    int host;   // the stage that takes over the memory of this one; −1 if there is none
    int buffer; // −1 for a product that accumulates
    // Position p lies (p − origin − first) · stride bytes from the front of the buffer. The origin
    // is the old F on the band axis, L on the other tied axes, and 0 on the rest.
    int64_t first[TESS_NDIM_MAX];
    int64_t stride[TESS_NDIM_MAX];
    // Of a TILE: the program that stores its values, with a LOAD in place of each JOIN, or that
    // folds its rows. NULL if the stage only copies.
    const struct tsi_chunk_op *body;
};

// Rows that several stages use in turn, each behind the carry of the one before. When the front
// reaches the end, the carries are moved back to the start.
struct tsi_band_buffer {
    int64_t row_bytes;
    int64_t rows;
    int64_t carry;
    int busy_until; // the last stage that reads the current user
};

struct tsi_bands {
    bool has_sources; // they are described; while the planner looks for stages, they are not
    uint32_t tied;    // one bit for each axis
    uint32_t periodic;
    int64_t period[TSI_FUSED_AXES_MAX];
    struct tsi_band_stage *stages; // by operation of the inner program
    int buffer_count;
    struct tsi_band_buffer *buffers;
    size_t buffer_bytes; // of all buffers
    size_t workspace_bytes;
    uint64_t cost_ns;
};

// The tied axis that loop axis `axis` of a stage goes along; −1 if there is none.
static inline int
tsi_bands_tie(const struct tsi_bands *bands, int stage, int axis)
{
    const int tie = axis - bands->stages[stage].row_axis;
    return tie >= 0 && (bands->tied >> tie & 1) != 0 ? tie : -1;
}

// The shape of the values that a stage keeps in its buffer.
static inline const struct tsi_grid *
tsi_bands_shape(const struct tsi_fused *fused, int stage)
{
    const struct tsi_chunk_op *op = &fused->inner.ops[stage];
    return op->work == TSI_WORK_MATMUL || fused->bands->stages[stage].folds_rows ? &op->array
                                                                                 : &op->loop;
}

// Whether two axes have the same chunks, except that the last ones may differ a little in size.
bool tsi_bands_share_borders(const struct tsi_axis *a, const struct tsi_axis *b);

// Finds the halos of the stages, from the last one backwards, for as long as they keep the rules.
// Returns the first stage that it has reached. Of each entry of `bands->stages`, the caller has set
// `is_output` and `shift`, and zeroed the rest. Only the chunks of the sources are looked at.
int tsi_bands_find_halos(const struct tsi_grid *loop, const struct tsi_fused *fused,
                         struct tsi_bands *bands);

// The most positions that a task keeps along loop axis `axis` of a stage, skipped ones included.
int64_t tsi_bands_extent(const struct tsi_grid *loop, const struct tsi_fused *fused, int stage,
                         int axis);

// Sets `op->fused->bands` of an operation whose stages are valid. Fails with TESS_EPROTOCOL if they
// do not fit together, and with TESS_ENOMEM.
tess_status tsi_bands_make(struct tsi_arena *arena, const struct tsi_chunk_op *op);

// Whether a stage keeps the elements that it reduces, to fold them tile by tile.
static inline bool
tsi_bands_folds_tiles(const struct tsi_fused *fused, int stage)
{
    return fused->inner.ops[stage].tile.sink == TSI_SINK_REDUCE &&
           !fused->bands->stages[stage].folds_rows;
}

#endif
