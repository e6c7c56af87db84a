// SPDX-License-Identifier: Apache-2.0
//
// Fused operations: one task takes its chunk through several operations, its *stages*, a band of
// rows at a time. The arrays between the stages exist only as bands in the cache. If a stage reads
// neighbouring elements, the task also computes a halo around its chunk in the stages before.
//
// The stages form an inner program. It begins with *sources*, which stand for arrays of the outer
// program. Each stage is a valid operation without empty axes, of one of these kinds:
//
//     a TILE that stores; the inputs of its JOINs may overlap, and then the first one counts
//     a TILE that reduces; other stages may read it only if it folds whole rows of untied axes
//     a MATMUL of a matrix and a vector
//
// The loop of the fused operation has no empty chunks. Its axes with several chunks, and the band
// axis, are *tied*: every stage has them in the same places, and reads other stages along them with
// stride 1. For a product, the only tied axis is that of the rows of its matrix. A task computes
// all other axes whole.
//
// Task c makes chunk c of each *output* stage, which is chunked as the loop is. Its size may differ
// by up to TSI_FUSED_STAGGER_MAX, as on a staggered grid. With one output, the operation has the
// array of that stage. With several, they are its results, and its array is its loop. Its inputs
// follow the rules of calls and only say which chunks a task gets. A task fails if it needs
// another.
//
// Every element has the bits that its stage would give it as an operation of its own.

#ifndef TSI_PROGRAM_FUSED_H
#define TSI_PROGRAM_FUSED_H

#include "engine/program/program.h"

enum {
    TSI_FUSED_STAGES_MAX = 128,
    TSI_FUSED_AXES_MAX = 4, // tied axes are among the first so many
    TSI_FUSED_BAND_MAX = 1 << 20,
    TSI_FUSED_STAGGER_MAX = 8,
};

struct tsi_fused_source {
    uint8_t input;  // any input of the fused operation that reads the array
    uint8_t result; // if that input has several
};

struct tsi_fused {
    struct tsi_program inner; // only `op_count` and `ops` are used
    int source_count;
    struct tsi_fused_source sources[TSI_OP_INPUTS_MAX];
    int output_count;
    uint8_t outputs[TESS_RESULTS_MAX]; // operations of the inner program, in rising order
    int band_axis;                     // −1: the whole chunk is one band
    int64_t band_rows;
    struct tsi_bands *bands; // derived from the above (bands.h); it is not encoded
};

// The loop axis of a product that goes along the rows of its matrix; −1 if it cannot be a stage.
int tsi_fused_product_axis(const struct tsi_chunk_op *stage);

// Whether `op` is of a kind that can be a stage.
bool tsi_fused_is_stage(const struct tsi_chunk_op *op);

// Whether a stage has its result only after the last band, unless it folds rows.
bool tsi_fused_accumulates(const struct tsi_chunk_op *stage);

// Whether a stage reduces its last axes completely, and has the same bits in bands of the others.
bool tsi_fused_may_fold_rows(const struct tsi_chunk_op *stage);

// Fills in the inner operations for the sources of `op`, whose inputs are among `ops`. Returns
// false if a source is not an array of elements that is held in chunks.
bool tsi_fused_describe_sources(const struct tsi_chunk_op *ops, const struct tsi_chunk_op *op);

// Sets the array, dtype and results of `op` from its outputs. `op->results` has room for them.
void tsi_fused_describe_outputs(struct tsi_chunk_op *op);

#endif
