// SPDX-License-Identifier: Apache-2.0
//
// A tile program made ready for one task: kernels looked up, operands bound, registers placed.

#ifndef TSI_EXEC_PIPELINE_H
#define TSI_EXEC_PIPELINE_H

#include "engine/exec/operand.h"
#include "engine/exec/tile_fold.h"
#include "engine/exec/tiling.h"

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
    bool is_cached; // the caller may set this if the inputs need no prefetching
    // An open pipeline leaves its last step, a sum of multiples of the values of `term`, to a fold;
    // −1: only one. The terms may be squared instead. `product` has the steps that would have
    // multiplied them, or −1.
    bool is_open;
    bool has_squares;
    int term[2];
    double scale[2];
    int product[2];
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

// The same for a reduction, which does the last steps itself if it can: see pipeline_open.c.
tess_status tsi_pipeline_make_open(struct tsi_run *run, const struct tsi_tiling *tiling,
                                   const struct tsi_operand *views, struct tsi_pipeline *pipeline);

// Omits the copies of values that no later step overwrites. Call it before tsi_pipeline_ready().
void tsi_pipeline_omit_copies(struct tsi_pipeline *pipeline);

// Lists the calls that each tile needs. Call it once, before the first tile.
void tsi_pipeline_ready(struct tsi_pipeline *pipeline);

// Lets a pipeline that is ready prefetch its inputs, if that is faster. `later_parts` is the work
// that the caller does with each tile afterwards, counted in kernels.
void tsi_pipeline_find_streams(struct tsi_pipeline *pipeline, int later_parts);

// Computes the tile at `at` and returns its elements, which stay until the next call. `out` is for
// a direct pipeline, else NULL. An open pipeline does all but its last step and returns NULL.
const void *tsi_pipeline_run(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                             void *out);

// What is the same of the terms of all tiles of an open pipeline that is ready.
void tsi_pipeline_begin_terms(const struct tsi_pipeline *pipeline, struct tsi_tile_terms *terms);

// What is left to a fold after tsi_pipeline_run() of an open pipeline.
void tsi_pipeline_terms(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                        struct tsi_tile_terms *terms);

// Does the last step after tsi_pipeline_run() of an open pipeline and returns the elements.
const void *tsi_pipeline_close(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at);

#endif
