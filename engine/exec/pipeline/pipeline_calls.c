// SPDX-License-Identifier: Apache-2.0
//
// Lists the calls that each tile needs.
//
// A load of several rows leaves them where they are, if its users can take rows with a step. Maps
// and casts do one row after the other, so rows must not be too short. All such loads of a program
// have the same axes in their rows.

#include "engine/exec/pipeline/pipeline_step.h"

// Columns from which a kernel is called for each row.
#define ROW_MIN 32

// Whether all tiles of a load are aligned.
static bool
is_aligned(const struct tsi_tiling *tiling, const struct tsi_step *step)
{
    const unsigned char *const data = step->piece != NULL ? step->piece->data : step->view->data;
    bool is_aligned = (uintptr_t)data % step->bytes == 0;
    for (int i = 0; i < tiling->ndim; i++) {
        is_aligned = is_aligned && step->step[tiling->axis[i]] % step->bytes == 0;
    }
    return is_aligned;
}

bool
tsi_pipeline_is_span(const struct tsi_tiling *tiling, const struct tsi_step *step)
{
    const struct tsi_reach *const reach = &step->reach;
    return step->code == TSI_TILE_LOAD && step->piece == NULL && !step->is_direct &&
           !step->view->swapped &&
           (reach->ndim == 0 || (reach->ndim == 1 && reach->step[0] == step->bytes)) &&
           is_aligned(tiling, step);
}

// Elements of the rows of `step` in a whole tile, if it is an aligned load of dense rows;
// otherwise 0.
static int64_t
columns_of(const struct tsi_tiling *tiling, const struct tsi_step *step)
{
    const struct tsi_reach *const reach = &step->reach;
    int64_t columns = 1;
    if (step->code != TSI_TILE_LOAD || step->is_thin || step->is_direct || step->view->swapped ||
        reach->ndim != 2) {
        return 0;
    }
    if (reach->step[1] != step->bytes || step->is_kept || !is_aligned(tiling, step)) {
        return 0;
    }
    for (int k = reach->first[1]; k < tiling->box_ndim; k++) {
        columns *= tiling->block[tiling->box[k]];
    }
    return columns;
}

void
tsi_pipeline_keep_rows(struct tsi_pipeline *pipeline)
{
    const int end =
        pipeline->folding == TSI_PIPELINE_IN_PLACE ? pipeline->count : pipeline->count - 1;
    // A long program would lose more at the ends of short rows than a copy costs.
    const int columns_min = pipeline->count > ROW_MIN ? pipeline->count : ROW_MIN;
    for (int i = 0; i < end; i++) {
        struct tsi_step *const step = &pipeline->steps[i];
        if (columns_of(pipeline->tiling, step) >= columns_min &&
            (pipeline->split < 0 || pipeline->split == step->reach.first[1])) {
            step->is_rows = true;
            pipeline->split = step->reach.first[1];
        }
    }
}

// Makes the call that is map `step`; false if it may have operands in rows.
static bool
make_map(const struct tsi_pipeline *pipeline, const struct tsi_step *step,
         struct tsi_pipeline_call *call)
{
    *call = (struct tsi_pipeline_call){.map = step->map,
                                       .of.map.out = step->is_direct ? NULL : step->buffer};
    for (int k = 0; k < 3; k++) {
        const struct tsi_step *const from = step->in[k] < 0 ? NULL : &pipeline->steps[step->in[k]];
        const bool is_elsewhere = from != NULL && !tsi_pipeline_is_settled(from);
        if (from != NULL && from->is_rows) {
            return false;
        }
        call->of.map.from[k] = is_elsewhere ? &from->value : &call->of.map.in[k];
        call->of.map.in[k] = from != NULL && !is_elsewhere ? from->buffer : NULL;
    }
    return true;
}

// Makes the call that does `step` at each tile.
static void
make_call(const struct tsi_pipeline *pipeline, struct tsi_step *step,
          struct tsi_pipeline_call *call)
{
    if (step->map != NULL && !step->is_compiled && !step->is_thin &&
        make_map(pipeline, step, call)) {
        return;
    }
    *call = (struct tsi_pipeline_call){.of.step.step = step};
    if (tsi_pipeline_is_span(pipeline->tiling, step)) {
        call->of.step.data = step->view->data;
        call->of.step.stride = step->step;
    }
}

void
tsi_pipeline_ready(struct tsi_pipeline *pipeline)
{
    pipeline->call_count = 0;
    for (int i = 0; i < pipeline->count; i++) {
        struct tsi_step *const step = &pipeline->steps[i];
        if (tsi_pipeline_is_settled(step)) {
            step->value = step->buffer;
        }
        // A constant is in its register already, if it has one.
        const bool has_work = step->is_stored && !step->is_absorbed && !step->is_compiled &&
                              (step->code != TSI_TILE_CONST || step->is_direct);
        if (has_work || step->segment != NULL) {
            make_call(pipeline, step, &pipeline->calls[pipeline->call_count++]);
        }
        if (step->widened >= 0) {
            struct tsi_step *const wide = &pipeline->steps[step->widened];
            wide->value = wide->buffer;
            make_call(pipeline, wide, &pipeline->calls[pipeline->call_count++]);
        }
    }
}

void
tsi_pipeline_omit_copies(struct tsi_pipeline *pipeline)
{
    for (int i = 0; i < pipeline->count && pipeline->thin == NULL; i++) {
        struct tsi_step *const step = &pipeline->steps[i];
        if (step->code != TSI_TILE_CAST || step->cast != NULL || step->is_direct ||
            step->is_compiled) {
            continue;
        }
        const struct tsi_step *const from = &pipeline->steps[step->in[0]];
        if (from->in[0] >= 0 && !from->is_absorbed && from->overwritten_at == pipeline->count) {
            step->is_absorbed = true;
            step->buffer = from->buffer;
        }
    }
}
