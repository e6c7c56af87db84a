// SPDX-License-Identifier: Apache-2.0
//
// A tile program made ready for one task: kernels looked up, operands bound, registers placed.

#ifndef TSI_EXEC_PIPELINE_H
#define TSI_EXEC_PIPELINE_H

#include "engine/exec/inputs/operand.h"
#include "engine/exec/reductions/tile_fold.h"
#include "engine/exec/tiles/tiling.h"

struct tsi_formula_term;
struct tsi_step;
struct tsi_pipeline_call;

#define TSI_PIPELINE_STREAMS_MAX 3

// The loads whose next tile is prefetched, in `parts` parts, while a tile is computed.
struct tsi_pipeline_streams {
    int count;
    int parts;
    const struct tsi_step *loads[TSI_PIPELINE_STREAMS_MAX];
};

// What a pipeline leaves to its reduction (pipeline_fold.c).
enum tsi_pipeline_folding {
    TSI_PIPELINE_UNFOLDED,  // the tile
    TSI_PIPELINE_IN_PLACE,  // the rows of a load, where they are, and their squares or multiples
    TSI_PIPELINE_SHORTENED, // short rows with the same results
    TSI_PIPELINE_ADDED,     // nothing
};

struct tsi_pipeline {
    const struct tsi_tiling *tiling;
    struct tsi_step *steps;
    int count;             // of the instructions
    int step_count;        // with the steps behind them that widen thin values
    struct tsi_thin *thin; // NULL if no step is thin
    // What each tile needs done: no constants, and nothing that another step does.
    struct tsi_pipeline_call *calls;
    int call_count;
    tess_dtype dtype; // of the last register
    // Values that lie in rows with a step have the axes of the box from `split` on in their
    // columns; −1 if there are none.
    int split;
    bool is_cached;             // the caller may set this if the inputs need no prefetching
    struct tsi_tile_fold *fold; // the reduction that takes the tiles, or NULL
    enum tsi_pipeline_folding folding;
    struct tsi_step *load;       // that it takes in place
    struct tsi_kernel_rows rows; // of that load, as far as they are the same in all tiles
    bool is_stream; // that reduction reads the spans of an input in place, and prefetches them
    struct tsi_pipeline_streams streams;
};

// The type of what instruction `index` makes.
tess_dtype tsi_pipeline_dtype(const struct tsi_tile *tile, int index);

// Sets the operation of a term to that of a map or a cast. Returns false if it cannot be compiled
// in a formula of this width (tsi_formula_admit()).
bool tsi_pipeline_make_term(const struct tsi_tile_instruction *instruction, int *width,
                            struct tsi_formula_term *term);

// Readies the tile program of the run; views[i] is input i. If `is_direct`, the last instruction
// writes where tsi_pipeline_run() tells it, and has no register of its own.
tess_status tsi_pipeline_make(struct tsi_run *run, const struct tsi_tiling *tiling,
                              const struct tsi_operand *views, bool is_direct,
                              struct tsi_pipeline *pipeline);

// The same for a reduction, whose accumulators are in place.
tess_status tsi_pipeline_make_folding(struct tsi_run *run, struct tsi_tile_fold *fold,
                                      const struct tsi_operand *views,
                                      struct tsi_pipeline *pipeline);

// Omits the copies of values that no later step overwrites. Call it before tsi_pipeline_ready().
void tsi_pipeline_omit_copies(struct tsi_pipeline *pipeline);

// Lists the calls that each tile needs. Call it once, before the first tile.
void tsi_pipeline_ready(struct tsi_pipeline *pipeline);

// Lets a pipeline that is ready prefetch its inputs, if that is faster. `later_parts` is the work
// that the caller does with each tile afterwards, counted in kernels.
void tsi_pipeline_find_streams(struct tsi_pipeline *pipeline, int later_parts);

// Computes the tile at `at` and returns its elements, which stay until the next call. `out` is for
// a direct pipeline, else NULL.
const void *tsi_pipeline_run(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                             void *out);

// Computes the tile at `at`, and folds it into the accumulators of the pipeline's reduction.
void tsi_pipeline_fold(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at);

#endif
