// SPDX-License-Identifier: Apache-2.0
//
// Calls the routine of a segment for one tile.

#include "engine/exec/pipeline/pipeline_segment.h"

static struct tsi_routine_box
find_box(const struct tsi_tiling *tiling, const struct tsi_tile_at *at,
         const struct tsi_segment *segment)
{
    struct tsi_routine_box box = {.planes = 1, .rows = 1, .columns = 1};
    for (int k = 0; k < tiling->box_ndim; k++) {
        const int64_t count = at->count[tiling->box[k]];
        box.planes *= k < segment->row_axis ? count : 1;
        box.rows *= k >= segment->row_axis && k < segment->column_axis ? count : 1;
        box.columns *= k >= segment->column_axis ? count : 1;
    }
    return box;
}

// The step of a load along the axis of the box before `cut`.
static int64_t
step_before(const struct tsi_tiling *tiling, const struct tsi_step *load, int cut)
{
    return cut == 0 ? 0 : load->step[tiling->axis[tiling->box[cut - 1]]];
}

static struct tsi_x86_argument
place_load(const struct tsi_pipeline *pipeline, const struct tsi_segment *segment,
           const struct tsi_routine_box *box, const struct tsi_step *load, const void *address)
{
    return tsi_routine_argument(box, address,
                                step_before(pipeline->tiling, load, segment->column_axis),
                                step_before(pipeline->tiling, load, segment->row_axis));
}

static struct tsi_x86_argument
place_dense(const struct tsi_routine_box *box, const void *address, int64_t bytes)
{
    return tsi_routine_argument(box, address, box->columns * bytes,
                                box->rows * box->columns * bytes);
}

void
tsi_pipeline_run_segment(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                         const struct tsi_segment *segment, void *out)
{
    struct tsi_x86_argument arguments[TSI_X86_ARGUMENTS_MAX];
    const struct tsi_routine_box box = find_box(pipeline->tiling, at, segment);
    for (int k = 0; k < segment->count; k++) {
        const struct tsi_step *const step = segment->arguments[k].step;
        const enum tsi_segment_kind kind = segment->arguments[k].kind;
        if (kind == TSI_SEGMENT_CONSTANT) {
            arguments[k].address = &step->constant;
        } else if (kind == TSI_SEGMENT_VALUE) {
            arguments[k] =
                step->in_rows ? place_load(pipeline, segment, &box, step, step->value)
                              : place_dense(&box, step->is_direct ? out : step->value, step->bytes);
            // What follows a row that lies apart is not needed, so the next tile is prefetched.
            arguments[k].ahead =
                step->in_rows && step->ahead != 0 ? step->ahead : segment->routine->ahead_bytes;
        } else if (kind == TSI_SEGMENT_VIEW) {
            const int64_t offset = tsi_tiling_offset(pipeline->tiling, at, step->step);
            arguments[k] = place_load(pipeline, segment, &box, step, step->view->data + offset);
            arguments[k].ahead = tsi_tiling_ahead(pipeline->tiling, at, step->step);
        } else if (kind == TSI_SEGMENT_SUMS) {
            arguments[k] = place_dense(&box, tsi_tile_fold_sums(pipeline->fold, at), 0);
        } else {
            tsi_routine_place_fold(segment->routine, &box, step->buffer, &arguments[k]);
        }
    }
    tsi_routine_run(segment->routine, &box, arguments);
}
