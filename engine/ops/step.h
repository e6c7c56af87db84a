// SPDX-License-Identifier: Apache-2.0
//
// Steps: the calls of primitives (engine/function/descriptor.h) that an operation makes.
//
//     const struct tsi_step step = {TSI_RUN(gather, .axis = axis)};
//     return tsi_step_make(step, inputs, 2);

#ifndef TSI_OPS_STEP_H
#define TSI_OPS_STEP_H

#include "engine/function/descriptor.h"
#include "engine/graph/calls/call.h"
#include "tessera/apply.h"

// Chunks that one task of a tree merges. They are copied side by side for it.
#define TSI_STEP_FANIN 8

// The usual length of a chain. Each of its steps is an operation of the plan.
#define TSI_STEP_CHAIN 32

// The first fields of a step: a primitive, and its parameters or 0.
// clang-format off
#define TSI_RUN(name, ...) \
    .descriptor = &tsi_##name##_descriptor, .parameters = &(const tsi_##name##_parameters){__VA_ARGS__}
// clang-format on

struct tsi_builder;

struct tsi_step {
    const struct tsi_descriptor *descriptor;
    const void *parameters;
    const tess_apply *apply; // a user's function that runs in place of a primitive
    // The following replace what the descriptor says, where an algorithm has chosen them.
    tess_dtype dtype;
    const struct tsi_grid *grid; // of the result
    const struct tsi_grid *loop; // with one chunk for each task; by default the grid of the result
    // Only for a primitive with several results: all of them, and where their arrays are stored.
    const struct tsi_call_result *results;
    tess_array **arrays;
    tess_session *session; // only for a step without inputs
};

// Returns the first result of a step, or a failed input, or the failure of the builder.
tess_array *tsi_step_make(struct tsi_step step, const struct tsi_call_input *inputs, int count);

// The same for one input, of which each task reads the chunk at its own position.
tess_array *tsi_step_map(struct tsi_step step, tess_array *x);

// The same for at most TSI_RULE_INPUTS_MAX operands, which are broadcast. One of a single element
// is not repeated, so the kernel asks tsi_function_step().
tess_array *tsi_step_broadcast(struct tsi_builder *builder, struct tsi_step step,
                               tess_array *const *operands, int count);

// Merges the chunks along `axis`, which all have one size, until at most `left` remain.
tess_array *tsi_step_tree(struct tsi_step step, tess_array *x, int axis, int64_t left);

// Runs a step whose inputs read windows of chunks along loop axis `axis` as a *chain* of steps,
// each of which takes `width` chunks of the window. All but the first get the result of the one
// before as a further input, so a window is never held as a whole. A short window leaves some boxes
// empty. `inputs` is changed. It has `count` windows, followed by the rules for that further input.
tess_array *tsi_step_chain(struct tsi_step step, struct tsi_call_input *inputs, int count, int axis,
                           int64_t width);

// Merges all chunks along `axis` as tsi_step_tree() does, but each level is a chain.
tess_array *tsi_step_chained_tree(struct tsi_step step, tess_array *x, int axis, int64_t fan_in);

// `list`, which has one axis, read chunk by chunk along `axis` of a loop.
struct tsi_call_input tsi_step_beside(tess_array *list, int axis);

// `x` as a by_chunk primitive reads it if its loop is `grid`, which has the shape of `x`. The
// caller's memory is read where it is; other arrays are rechunked.
struct tsi_call_input tsi_step_cut(tess_array *x, const struct tsi_grid *grid);

// The built-in function whose result is the chunk of its one input that is not empty.
extern const struct tsi_descriptor tsi_step_pass;

#endif
