// SPDX-License-Identifier: Apache-2.0
//
// Does the steps of a pipeline for one tile.

#include "engine/exec/pipeline/pipeline_step.h"

// Makes a tile of a source with several axes: a span for each place on the outer ones.
static __attribute__((noinline)) void
make_spans(const struct tsi_tiling *tiling, const struct tsi_tile_at *at,
           const struct tsi_step *step, int64_t first, void *out)
{
    const struct tsi_reach *const reach = &step->reach;
    const int inner = reach->ndim - 1;
    const int64_t stride = reach->step[inner];
    const int64_t columns = tsi_reach_size(tiling, reach, at, inner);
    int64_t size[TESS_NDIM_MAX] = {0};
    int64_t place[TESS_NDIM_MAX] = {0};
    for (int i = 0; i < inner; i++) {
        size[i] = tsi_reach_size(tiling, reach, at, i);
    }
    unsigned char *to = out;
    if (inner == 1 && reach->step[0] == 0) { // all rows are equal
        const int64_t row_bytes = columns * step->bytes;
        step->source(columns, to, (struct tsi_kernel_index){first, stride}, step->params);
        tsi_kernel_copy(size[0] - 1, columns, step->bytes, to + row_bytes, row_bytes, step->bytes,
                        to, 0, step->bytes);
        return;
    }
    for (;;) {
        step->source(columns, to, (struct tsi_kernel_index){first, stride}, step->params);
        to += columns * step->bytes;
        int i = inner - 1;
        for (; i >= 0; i--) {
            first += reach->step[i];
            if (++place[i] < size[i]) {
                break;
            }
            first -= reach->step[i] * size[i];
            place[i] = 0;
        }
        if (i < 0) {
            return;
        }
    }
}

static void
source_tile(const struct tsi_tiling *tiling, const struct tsi_tile_at *at, struct tsi_step *step,
            void *out)
{
    const int64_t first = step->first + tsi_tiling_offset(tiling, at, step->step);
    if (step->is_kept) {
        if (step->is_filled && step->filled == first && step->shape == at->shape) {
            return;
        }
        step->is_filled = true;
        step->filled = first;
        step->shape = at->shape;
    }
    step->value = out;
    if (step->reach.ndim > 1) {
        make_spans(tiling, at, step, first, out);
        return;
    }
    const int64_t stride = step->reach.ndim == 0 ? 0 : step->reach.step[0];
    step->source(at->elements, out, (struct tsi_kernel_index){first, stride}, step->params);
}

// The distance of a value's rows.
static int64_t
row_step(const struct tsi_step *step, int64_t columns)
{
    return step->in_rows ? step->reach.step[0] : columns * step->bytes;
}

static bool
has_rows(const struct tsi_pipeline *pipeline, const struct tsi_step *step)
{
    bool has = false;
    for (int k = 0; k < 3; k++) {
        has = has || (step->in[k] >= 0 && pipeline->steps[step->in[k]].in_rows);
    }
    return has;
}

static inline void
map_span(const struct tsi_step *step, int64_t count, void *out, const void *a, const void *b,
         const void *c)
{
    if (step->map != NULL) {
        step->map(count, out, a, b, c);
    } else if (step->cast != NULL) {
        step->cast(count, out, a);
    } else {
        const int64_t bytes = step->bytes;
        tsi_kernel_copy(1, count, step->bytes, out, 0, bytes, a, 0, bytes);
    }
}

// A map or cast of operands of which some lie in rows with a step.
static __attribute__((noinline)) void
map_rows(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at, struct tsi_step *step,
         unsigned char *out)
{
    const int64_t rows = tsi_pipeline_rows(pipeline, at);
    const int64_t columns = at->elements / rows;
    const void *in[3] = {NULL};
    for (int64_t i = 0; i < rows; i++) {
        for (int k = 0; k < 3 && step->in[k] >= 0; k++) {
            const struct tsi_step *const from = &pipeline->steps[step->in[k]];
            in[k] = (const unsigned char *)from->value + i * row_step(from, columns);
            if (from->in_rows && from->ahead != 0 && (i == 0 || from->reach.step[0] != 0)) {
                tsi_kernel_prefetch(in[k], from->ahead, columns * from->bytes);
            }
        }
        map_span(step, columns, out + i * columns * step->bytes, in[0], in[1], in[2]);
    }
}

static const void *
operand(const struct tsi_pipeline *pipeline, const struct tsi_step *step, int k)
{
    return step->in[k] < 0 ? NULL : pipeline->steps[step->in[k]].value;
}

static void
map_tile(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at, struct tsi_step *step,
         void *out)
{
    if (pipeline->split >= 0 && has_rows(pipeline, step)) {
        map_rows(pipeline, at, step, out);
    } else {
        map_span(step, at->elements, out, operand(pipeline, step, 0), operand(pipeline, step, 1),
                 operand(pipeline, step, 2));
    }
    step->value = out;
}

void
tsi_pipeline_step(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                  struct tsi_step *step, void *out)
{
    void *const to = step->is_direct ? out : step->buffer;
    if (step->segment != NULL) {
        tsi_pipeline_run_segment(pipeline, at, step->segment, out);
        return;
    }
    switch (step->code) {
    case TSI_TILE_LOAD:
        tsi_pipeline_load(pipeline, at, step, to);
        break;
    case TSI_TILE_CONST:
        if (step->is_direct) {
            tsi_kernel_fill(at->elements, to, step->bytes, step->constant);
        }
        break;
    case TSI_TILE_SOURCE:
        source_tile(pipeline->tiling, at, step, to);
        break;
    case TSI_TILE_JOIN:
        tsi_pipeline_join(pipeline->tiling, at, step, to);
        break;
    case TSI_STEP_WIDEN:
    case TSI_STEP_INTERLEAVE:
        tsi_pipeline_widen(pipeline, step, to);
        break;
    default:
        map_tile(pipeline, at, step, to);
        break;
    }
}

const void *
tsi_pipeline_run(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at, void *out)
{
    const struct tsi_pipeline_call *const end = pipeline->calls + pipeline->call_count;
    if (pipeline->thin != NULL) {
        tsi_pipeline_follow(pipeline->thin, at);
    }
    if (pipeline->streams.count > 0) {
        tsi_pipeline_run_prefetching(pipeline, at, out);
    } else {
        for (const struct tsi_pipeline_call *call = pipeline->calls; call != end; call++) {
            tsi_pipeline_do(pipeline, call, at, out);
        }
    }
    return pipeline->count == 0 ? NULL : pipeline->steps[pipeline->count - 1].value;
}
