// SPDX-License-Identifier: Apache-2.0
//
// Copies a box out of a chunk of accumulators, plane by plane.

#include "engine/exec/box.h"
#include "engine/exec/run.h"

tess_status
tsi_run_part(struct tsi_run *run)
{
    const struct tsi_chunk_op *const op = run->op;
    const struct tsi_exec_task *const task = run->task;
    const struct tsi_grid *const source = &task->program->ops[op->inputs[0].op].array;
    struct tsi_chunk_set deps =
        tsi_index_map_deps(&op->inputs[0].map, &op->loop, source, task->chunk);
    int64_t chunk = 0;
    if (task->chunk_count != 1 || !tsi_chunk_set_next(&deps, &chunk)) {
        return tsi_error_set(run->error, TESS_EPROTOCOL, "it is no part of one chunk");
    }
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    const int64_t count = tsi_grid_box(source, chunk, start, size);
    const struct tsi_acc_layout layout = tsi_acc_layout(op->plane_reduction, (tess_dtype)op->dtype);
    for (int k = 0; k < layout.planes; k++) {
        const size_t bytes = tess_dtype_bytes(layout.dtype[k]);
        const unsigned char *in = task->chunks[0].data;
        unsigned char *const out = task->out;
        int64_t in_stride[TESS_NDIM_MAX];
        int64_t out_stride[TESS_NDIM_MAX];
        tsi_box_strides(source->ndim, size, bytes, in_stride);
        tsi_box_strides(source->ndim, run->size, bytes, out_stride);
        for (int a = 0; a < source->ndim; a++) {
            in += (run->start[a] - start[a]) * in_stride[a];
        }
        tsi_box_copy(source->ndim, run->size, bytes,
                     out + tsi_acc_offset(&layout, k, run->elements), out_stride,
                     in + tsi_acc_offset(&layout, k, count), in_stride);
    }
    return TESS_OK;
}
