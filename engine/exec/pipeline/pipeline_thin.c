// SPDX-License-Identifier: Apache-2.0
//
// Values that do not vary along a short last axis are *thin*: they are computed once for all its
// indices, and repeated only for the steps that need them so. The parts of complex numbers are such
// values, and so is the length by which each point of an array of coordinates is divided.

#include "engine/exec/pipeline/pipeline_step.h"

// Sets of instructions, one bit each. Longer programs have no thin steps.
struct roles {
    uint64_t invariant; // along the last axis
    uint64_t constant;
    uint64_t selector; // sources that vary along the last axis alone
    uint64_t interleaving;
    uint64_t read_thin;
    uint64_t read_wide;
};

static bool
is_invariant_leaf(const struct tsi_run *run, const struct tsi_operand *views,
                  const struct tsi_tile_instruction *instruction, int axis)
{
    if (instruction->code == TSI_TILE_SOURCE) {
        return run->op->tile.sources[instruction->operand].step[axis] == 0;
    }
    if (instruction->code != TSI_TILE_LOAD) {
        return instruction->code == TSI_TILE_CONST;
    }
    const struct tsi_operand *const view = &views[instruction->operand];
    return view->pieces != NULL ? view->pieces->cut_of[axis] < 0 : view->stride[axis] == 0;
}

static bool
is_selector(const struct tsi_run *run, const struct tsi_tile_instruction *instruction, int axis)
{
    bool is = instruction->code == TSI_TILE_SOURCE &&
              run->op->tile.sources[instruction->operand].step[axis] != 0;
    for (int a = 0; a < axis && is; a++) {
        is = run->op->tile.sources[instruction->operand].step[a] == 0;
    }
    return is;
}

static struct roles
find_roles(const struct tsi_run *run, const struct tsi_operand *views, int axis)
{
    const struct tsi_tile *const tile = &run->op->tile;
    struct roles roles = {.invariant = 0};
    uint64_t writer[TSI_TILE_REGISTERS_MAX] = {0};
    for (int i = 0; i < tile->instruction_count; i++) {
        const struct tsi_tile_instruction *const instruction = &tile->instructions[i];
        const uint64_t own = UINT64_C(1) << i;
        uint64_t read = 0;
        for (int k = 0; k < tsi_tile_arity(instruction); k++) {
            read |= writer[instruction->in[k]];
        }
        const uint64_t varying = read & ~roles.invariant;
        if (read == 0) {
            roles.invariant |= is_invariant_leaf(run, views, instruction, axis) ? own : 0;
            roles.constant |= instruction->code == TSI_TILE_CONST ? own : 0;
            roles.selector |= is_selector(run, instruction, axis) ? own : 0;
        } else if (varying == 0) {
            roles.invariant |= own;
            roles.read_thin |= read | own;
        } else if (tsi_pipeline_is_map(tile, i, TSI_OP_WHERE) && run->size[axis] == 2 &&
                   (varying & roles.selector) == varying && __builtin_popcountll(read) == 3 &&
                   varying == writer[instruction->in[0]]) {
            roles.interleaving |= own;
            roles.read_thin |= read;
        } else {
            roles.read_wide |= read;
        }
        writer[instruction->out] = own;
    }
    return roles;
}

tess_status
tsi_pipeline_find_thin(struct tsi_run *run, const struct tsi_operand *views,
                       struct tsi_pipeline *pipeline)
{
    const struct tsi_tiling *const tiling = pipeline->tiling;
    const int axis = run->op->loop.ndim - 1;
    if (tiling->box_ndim < 2 || run->size[axis] < 2 || run->size[axis] > TSI_TILE_THIN_MAX ||
        pipeline->count > 64 || !tsi_chunk_op_may_be_thin(run->op)) {
        return TESS_OK;
    }
    const struct roles roles = find_roles(run, views, axis);
    const uint64_t steps = roles.invariant & roles.read_thin & ~roles.constant;
    const uint64_t widened = steps & roles.read_wide;
    if (steps == 0 || (roles.invariant >> (pipeline->count - 1) & 1) != 0 ||
        __builtin_popcountll(widened | roles.interleaving) > TSI_TILE_WIDENED_MAX) {
        return TESS_OK;
    }
    void *memory = NULL;
    const tess_status status = tsi_run_take(run, sizeof(struct tsi_thin), &memory);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_thin *const thin = memory;
    const int last = tiling->ndim - 1;
    const int place = tiling->axis[last] == axis ? last : last - 1;
    *thin = (struct tsi_thin){steps,     widened, roles.interleaving, place,
                              *pipeline, *tiling, {.shape = 0}};
    thin->pipeline.tiling = &thin->tiling;
    thin->tiling.size[place] = thin->tiling.block[place] = 1;
    thin->tiling.box_ndim--;
    if (place != last) {
        thin->tiling.box[0] = last;
    }
    thin->tiling.elements /= run->size[axis];
    pipeline->thin = thin;
    return TESS_OK;
}

// Both kinds of step write more than they read, so they cannot share a register with an operand.
tess_status
tsi_pipeline_add_widening(struct tsi_run *run, struct tsi_pipeline *pipeline)
{
    const size_t register_bytes = (size_t)pipeline->tiling->elements * sizeof(uint64_t);
    tess_status status = TESS_OK;
    for (int i = 0; i < pipeline->count && status == TESS_OK; i++) {
        struct tsi_step *const step = &pipeline->steps[i];
        if ((pipeline->thin->interleaving >> i & 1) != 0) {
            step->code = TSI_STEP_INTERLEAVE;
            step->map = NULL;
            status = step->is_direct ? TESS_OK : tsi_run_take(run, register_bytes, &step->buffer);
        } else if (!step->is_thin) {
            for (int k = 0; k < 3 && step->in[k] >= 0; k++) {
                const int widened = pipeline->steps[step->in[k]].widened;
                step->in[k] = widened >= 0 ? widened : step->in[k];
            }
        } else if ((pipeline->thin->widened >> i & 1) != 0) {
            step->last_use = pipeline->count;
            step->widened = pipeline->step_count++;
            struct tsi_step *const wide = &pipeline->steps[step->widened];
            *wide = (struct tsi_step){.code = TSI_STEP_WIDEN,
                                      .bytes = step->bytes,
                                      .dtype = step->dtype,
                                      .in = {i, -1, -1},
                                      .widened = -1,
                                      .overwritten_at = pipeline->count};
            status = tsi_run_take(run, register_bytes, &wide->buffer);
        }
    }
    return status;
}

void
tsi_pipeline_follow(struct tsi_thin *thin, const struct tsi_tile_at *at)
{
    if (thin->at.elements == 0 || thin->at.shape != at->shape) {
        thin->at = *at;
        thin->at.elements /= at->count[thin->axis];
    }
    for (int i = 0; i < thin->tiling.ndim; i++) {
        thin->at.at[i] = at->at[i];
    }
    thin->at.count[thin->axis] = 1;
}

void
tsi_pipeline_widen(const struct tsi_pipeline *pipeline, struct tsi_step *step, void *out)
{
    const struct tsi_step *const steps = pipeline->steps;
    const int64_t bytes = step->bytes;
    const int64_t width = pipeline->tiling->size[pipeline->thin->axis];
    const void *first = steps[step->in[0]].value;
    const void *second = first;
    if (step->code == TSI_STEP_INTERLEAVE) {
        const uint8_t *const selector = steps[step->in[0]].value;
        first = steps[step->in[selector[0] != 0 ? 1 : 2]].value;
        second = steps[step->in[selector[1] != 0 ? 1 : 2]].value;
    }
    const int64_t count = pipeline->thin->at.elements;
    const int64_t distance = (int64_t)((uintptr_t)second - (uintptr_t)first);
    if (pipeline->thin->axis == pipeline->tiling->ndim - 1) {
        tsi_kernel_copy(count, width, step->bytes, out, width * bytes, bytes, first, bytes,
                        distance);
    } else { // such a program has no sources, and so does not interleave
        tsi_kernel_copy(width, count, step->bytes, out, count * bytes, bytes, first, 0, bytes);
    }
    step->value = out;
}
