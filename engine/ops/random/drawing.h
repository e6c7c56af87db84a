// SPDX-License-Identifier: Apache-2.0
//
// What the operations that make random arrays share. Their parameter of kind STREAM makes the
// builder take one stream of the session if they succeed.

#ifndef TSI_OPS_RANDOM_DRAWING_H
#define TSI_OPS_RANDOM_DRAWING_H

#include "engine/ops/builder.h"
#include "engine/ops/random/distribution_kernel.h"

struct tsi_drawing {
    const char *name;
    tess_session *session;
    tess_array *uniform; // above 0 and below 1, of the shape and the chunks that were asked for
    tsi_draw_parameters parameters;
};

// Returns false if the builder has failed because of the shape or the chunks.
bool tsi_drawing_init(struct tsi_drawing *drawing, struct tsi_builder *builder,
                      const tess_shape *shape, const tess_chunks *chunks);

// Standard normal variates of the drawing's stream on `grid`.
tess_array *tsi_drawing_normal(const struct tsi_drawing *drawing, const struct tsi_grid *grid);

// Makes a step of a primitive that has the drawing's parameters. If the seed is a placeholder, that
// follows the inputs.
tess_array *tsi_drawing_call(const struct tsi_drawing *drawing, struct tsi_step step,
                             const struct tsi_call_input *inputs, int count);

#endif
