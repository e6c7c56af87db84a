// SPDX-License-Identifier: Apache-2.0
//
// The first kernel that touches a tile waits for memory, and memory is idle while the other kernels
// work in the cache. To overlap the two, a part of the next tile is prefetched before each kernel.
// Prefetching it all at once would stall, because only a few requests can be outstanding. A program
// with fewer than two calls for each input is left to the processor's own prefetcher.
//
// The gain was measured on AMD's processors, so it is limited to those.

#include "engine/exec/pipeline/pipeline_step.h"

enum { LINE_BYTES = 64, ELEMENTS_MIN = 256 };

static bool
is_load(const struct tsi_pipeline_call *call)
{
    return call->map == NULL && call->of.step.step->code == TSI_TILE_LOAD;
}

void
tsi_pipeline_find_streams(struct tsi_pipeline *pipeline, int later_parts)
{
    struct tsi_pipeline_streams streams = {.parts = later_parts};
    if (!tsi_kernel_prefers_one_stream() || pipeline->tiling->elements < ELEMENTS_MIN) {
        return;
    }
    for (int i = 0; i < pipeline->call_count; i++) {
        const struct tsi_pipeline_call *const call = &pipeline->calls[i];
        if (!is_load(call)) {
            streams.parts++;
        } else if (call->of.step.data != NULL && !call->of.step.step->is_kept &&
                   streams.count < TSI_PIPELINE_STREAMS_MAX) {
            streams.loads[streams.count++] = call->of.step.step;
        }
    }
    if (streams.parts >= 2 * streams.count) {
        pipeline->streams = streams;
    }
}

void
tsi_pipeline_run_prefetching(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at, void *out)
{
    const struct tsi_pipeline_streams streams = pipeline->streams;
    const unsigned char *next[TSI_PIPELINE_STREAMS_MAX];
    int64_t part_bytes[TSI_PIPELINE_STREAMS_MAX];
    for (int k = 0; k < streams.count; k++) {
        const struct tsi_step *const load = streams.loads[k];
        const int64_t lines = (at->elements * load->bytes - 1) / LINE_BYTES + 1;
        next[k] = load->view->data + tsi_tiling_offset(pipeline->tiling, at, load->step) +
                  tsi_tiling_ahead(pipeline->tiling, at, load->step);
        part_bytes[k] = ((lines - 1) / streams.parts + 1) * LINE_BYTES;
    }
    int call = 0;
    for (int part = 0; part < streams.parts; part++) {
        for (; call < pipeline->call_count && is_load(&pipeline->calls[call]); call++) {
            tsi_pipeline_do(pipeline, &pipeline->calls[call], at, out);
        }
        for (int k = 0; k < streams.count; k++) {
            tsi_kernel_prefetch(next[k], part * part_bytes[k], part_bytes[k]);
        }
        if (call < pipeline->call_count) {
            tsi_pipeline_do(pipeline, &pipeline->calls[call++], at, out);
        }
    }
    for (; call < pipeline->call_count; call++) {
        tsi_pipeline_do(pipeline, &pipeline->calls[call], at, out);
    }
}
