// SPDX-License-Identifier: Apache-2.0
//
// A sum or mean of floats is *open*: its last step, if that is a sum, a difference or a multiple,
// is left to a fold that computes what it adds (isa_fold_linear.c), and so are the multiples or
// squares that the step adds. Elements then pass the cache once less. The bits are the same, so a
// tile that this fold cannot take is *closed*: it is computed, and folded like any other.

#include "engine/exec/pipeline_step.h"

// An operand of the last step: the value of step `value` times `scale` or times itself.
struct term {
    int value;
    int product; // the step that multiplies, or −1
    double scale;
    bool is_square;
};

static struct term
plain_term(int index)
{
    return (struct term){index, -1, 1.0, false};
}

// Sees step `index` as a product, if nothing else needs it and its factor lasts until the fold.
static struct term
find_term(const struct tsi_tile *tile, const struct tsi_pipeline *pipeline, int index)
{
    const struct tsi_step *const step = &pipeline->steps[index];
    const bool is_product = tsi_pipeline_is_map(tile, index, TSI_OP_MULTIPLY);
    struct term term = plain_term(index);
    for (int k = 0; k < 2 && is_product; k++) {
        const struct tsi_step *const factor = &pipeline->steps[step->in[k]];
        if (factor->code == TSI_TILE_CONST) {
            term = (struct term){step->in[1 - k], index,
                                 tsi_scalar_to_f64(pipeline->dtype, factor->constant), false};
        }
    }
    if (tsi_pipeline_is_map(tile, index, TSI_OP_SQUARE) ||
        (is_product && step->in[0] == step->in[1])) {
        term = (struct term){step->in[0], index, 1.0, true};
    }
    const int overwritten_at = pipeline->steps[term.value].overwritten_at;
    const bool lasts = overwritten_at == index || overwritten_at >= pipeline->count - 1;
    return lasts && step->use_count <= 1 ? term : plain_term(index);
}

static void
open_with(struct tsi_pipeline *pipeline, const struct term *terms)
{
    struct tsi_step *const last = &pipeline->steps[pipeline->count - 1];
    pipeline->is_open = true;
    pipeline->has_squares = terms[0].is_square;
    last->is_absorbed = terms[0].value != pipeline->count - 1;
    for (int k = 0; k < 2; k++) {
        pipeline->term[k] = terms[k].value;
        pipeline->scale[k] = terms[k].scale;
        pipeline->product[k] = terms[k].product;
        if (terms[k].product >= 0) {
            pipeline->steps[terms[k].product].is_absorbed = true;
            pipeline->steps[terms[k].value].last_use = pipeline->count;
        }
    }
}

// The fold takes squares only if it adds two of them, or has just one term.
static void
open_step(const struct tsi_tile *tile, struct tsi_pipeline *pipeline, int last)
{
    const struct tsi_step *const step = &pipeline->steps[last];
    const bool is_sum = tsi_pipeline_is_map(tile, last, TSI_OP_ADD);
    struct term terms[2] = {find_term(tile, pipeline, last), plain_term(-1)};
    if (is_sum || tsi_pipeline_is_map(tile, last, TSI_OP_SUBTRACT)) {
        terms[0] = find_term(tile, pipeline, step->in[0]);
        terms[1] = find_term(tile, pipeline, step->in[1]);
        const bool has_squares = is_sum && terms[0].is_square && terms[1].is_square;
        for (int k = 0; k < 2 && !has_squares; k++) {
            terms[k] = terms[k].is_square ? plain_term(step->in[k]) : terms[k];
        }
        terms[1].scale *= is_sum ? 1.0 : -1.0;
    }
    open_with(pipeline, terms);
}

void
tsi_pipeline_open(const struct tsi_run *run, struct tsi_pipeline *pipeline)
{
    const struct tsi_tile_reduce *const reduce = &run->op->tile.reduce;
    const bool is_sum = reduce->reduction == TSI_REDUCE_SUM || reduce->reduction == TSI_REDUCE_MEAN;
    if (is_sum && run->kernel->linear[reduce->dtype].across != NULL &&
        pipeline->dtype == (tess_dtype)reduce->dtype) {
        open_step(&run->op->tile, pipeline, pipeline->count - 1);
    }
}

static void
find_rows(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
          struct tsi_tile_terms *terms)
{
    const bool has_rows = tsi_pipeline_rows(pipeline, at) > 1;
    for (int k = 0; k < 2 && pipeline->term[k] >= 0; k++) {
        const struct tsi_step *const step = &pipeline->steps[pipeline->term[k]];
        struct tsi_kernel_term *const term = &terms->term[k];
        terms->has_rows[k] = step->in_rows && has_rows;
        term->step = terms->has_rows[k] ? step->reach.step[0] : 0;
        term->ahead = step->in_rows ? step->ahead : 0;
    }
}

void
tsi_pipeline_terms(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                   struct tsi_tile_terms *terms)
{
    for (int k = 0; k < 2; k++) {
        if (terms->value[k] != NULL) {
            terms->term[k].data = *terms->value[k];
        }
    }
    if (pipeline->split >= 0) {
        find_rows(pipeline, at, terms);
    } else if (terms->is_stream) {
        const struct tsi_step *const step = &pipeline->steps[pipeline->term[0]];
        terms->term[0].ahead = tsi_tiling_ahead(pipeline->tiling, at, step->step);
    }
}

void
tsi_pipeline_begin_terms(const struct tsi_pipeline *pipeline, struct tsi_tile_terms *terms)
{
    *terms = (struct tsi_tile_terms){.split = pipeline->split};
    for (int k = 0; k < 2 && pipeline->term[k] >= 0; k++) {
        const struct tsi_step *const step = &pipeline->steps[pipeline->term[k]];
        terms->value[k] = tsi_pipeline_is_settled(step) ? NULL : &step->value;
        terms->term[k].data = step->value;
        terms->term[k].is_square = pipeline->has_squares;
    }
    terms->is_stream = pipeline->term[1] < 0 &&
                       tsi_pipeline_is_span(pipeline->tiling, &pipeline->steps[pipeline->term[0]]);
    terms->term[0].scale = pipeline->scale[0];
    terms->term[1].scale = pipeline->scale[1];
}

const void *
tsi_pipeline_close(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at)
{
    const int last = pipeline->count - 1;
    struct tsi_step *const step = &pipeline->steps[last];
    if (step->in_rows) {
        tsi_pipeline_copy(pipeline->tiling, at, step, step->value, step->buffer);
        return step->buffer;
    }
    for (int k = 0; k < 2; k++) {
        if (pipeline->product[k] >= 0 && pipeline->product[k] != last) {
            tsi_pipeline_step(pipeline, at, &pipeline->steps[pipeline->product[k]], NULL);
        }
    }
    if (step->is_absorbed) {
        tsi_pipeline_step(pipeline, at, step, NULL);
    }
    return step->value;
}
