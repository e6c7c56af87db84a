// SPDX-License-Identifier: Apache-2.0
//
// Instructions become steps, one each, that know where their operands' values are: a step names the
// steps that wrote its operands, not their registers. That leaves a step free to keep its value
// elsewhere than in its register:
//
// - A load whose elements are one aligned span does not copy; its value is where they are.
// - Constants, and loads and sources that some sweep over tiles repeats, have their own registers.
//   Constants are filled once, the others when what they show has changed.
// - The last step may write straight to the sink's memory.
// - Generated code keeps most values in the processor's registers (pipeline_compile.c).
// - A load may leave several rows where they are (pipeline_calls.c, pipeline_load.c).
// - Generated code may also do most of a reduction (pipeline_fold.c).
// - A value that does not vary along a short last axis is computed once (pipeline_thin.c).
//
// All other steps use the register that the planner gave them.

#include <string.h>

#include "engine/exec/pipeline/pipeline_step.h"

tess_dtype
tsi_pipeline_dtype(const struct tsi_tile *tile, int index)
{
    const struct tsi_tile_instruction *const instruction = &tile->instructions[index];
    const tess_dtype dtype = (tess_dtype)instruction->dtype;
    return instruction->code == TSI_TILE_MAP
               ? tsi_op_result_dtype((enum tsi_op)instruction->operand, dtype)
               : dtype;
}

// Whether two tiles of one sweep see the same elements of an operand with these steps.
static bool
is_repeated(const struct tsi_tiling *tiling, const int64_t *step)
{
    for (int i = 0; i < tiling->ndim; i++) {
        if (tiling->block[i] < tiling->size[i] && step[tiling->axis[i]] == 0) {
            return true;
        }
    }
    return false;
}

// What a join, or a load of an input in several chunks, keeps of where it is.
static tess_status
place_piece(struct tsi_run *run, const struct tsi_tiling *tiling, const struct tsi_operand *views,
            const struct tsi_tile_instruction *instruction, struct tsi_step *step)
{
    void *memory = NULL;
    if (instruction->code == TSI_TILE_JOIN) {
        return tsi_pipeline_join_begin(run, tiling, views, instruction, step);
    }
    if (instruction->code != TSI_TILE_LOAD || views[instruction->operand].pieces == NULL) {
        return TESS_OK;
    }
    const tess_status status = tsi_run_take(run, sizeof *step->piece, &memory);
    if (status == TESS_OK) {
        step->piece = memory;
        tsi_piece_first(views[instruction->operand].pieces, step->piece);
    }
    return status;
}

static void
prepare_source(const struct tsi_run *run, const struct tsi_tiling *tiling,
               const struct tsi_tile_instruction *instruction, struct tsi_step *step)
{
    const struct tsi_tile_source *const source = &run->op->tile.sources[instruction->operand];
    step->source = run->kernel->source[source->source][instruction->dtype];
    step->params = &source->params;
    step->step = source->step;
    step->first = source->first;
    for (int i = 0; i < run->op->loop.ndim; i++) {
        step->first += source->step[i] * run->start[i];
    }
    step->is_kept = !step->is_direct && is_repeated(tiling, source->step);
    tsi_reach_make(tiling, source->step, 0, &step->reach);
}

// Fills in all of a step but its buffer; false if there is no such kernel.
static bool
prepare_step(const struct tsi_run *run, const struct tsi_tiling *tiling,
             const struct tsi_operand *views, const struct tsi_tile_instruction *instruction,
             struct tsi_step *step)
{
    switch (instruction->code) {
    case TSI_TILE_LOAD:
        step->view = &views[instruction->operand];
        step->step = step->piece != NULL ? step->piece->stride : step->view->stride;
        step->is_kept = !step->is_direct && is_repeated(tiling, step->step);
        tsi_reach_make(tiling, step->step, 0, &step->reach);
        return true;
    case TSI_TILE_CONST:
        step->constant = run->op->tile.constants[instruction->operand];
        step->is_kept = !step->is_direct;
        return true;
    case TSI_TILE_SOURCE:
        prepare_source(run, tiling, instruction, step);
        return step->source != NULL;
    case TSI_TILE_MAP:
        step->map = run->kernel->map[instruction->operand][instruction->dtype];
        return step->map != NULL;
    case TSI_TILE_CAST:
        step->cast = instruction->from == instruction->dtype
                         ? NULL
                         : run->kernel->cast[instruction->from][instruction->dtype];
        return instruction->from == instruction->dtype || step->cast != NULL;
    default:
        return instruction->code == TSI_TILE_JOIN;
    }
}

// Makes the step of instruction `i`. `writer` has the step whose value is in each register.
static tess_status
make_step(struct tsi_run *run, struct tsi_pipeline *pipeline, const struct tsi_operand *views,
          int i, const int *writer)
{
    const struct tsi_tile_instruction *const instruction = &run->op->tile.instructions[i];
    struct tsi_step *const step = &pipeline->steps[i];
    const int arity = tsi_tile_arity(instruction);
    step->code = instruction->code;
    step->dtype = (uint8_t)tsi_pipeline_dtype(&run->op->tile, i);
    step->bytes = (uint8_t)tess_dtype_bytes((tess_dtype)step->dtype);
    step->is_thin = pipeline->thin != NULL && (pipeline->thin->steps >> i & 1) != 0;
    step->widened = -1;
    step->overwritten_at = pipeline->count;
    for (int k = 0; k < 3; k++) {
        step->in[k] = k < arity ? writer[instruction->in[k]] : -1;
        if (k < arity) {
            pipeline->steps[step->in[k]].use_count++;
            pipeline->steps[step->in[k]].last_use = i;
        }
    }
    const struct tsi_tiling *const tiling =
        step->is_thin ? &pipeline->thin->tiling : pipeline->tiling;
    const tess_status status = place_piece(run, tiling, views, instruction, step);
    if (status != TESS_OK || prepare_step(run, tiling, views, instruction, step)) {
        return status;
    }
    return tsi_run_internal(run, "there is no such kernel");
}

// Returns the step whose value stands for that of step `i`. A long program names the same constant
// many times, and `first_of` has the first such step for each.
static int
share_constant(const struct tsi_tile *tile, int i, int16_t *first_of)
{
    const struct tsi_tile_instruction *const instruction = &tile->instructions[i];
    if (instruction->code != TSI_TILE_CONST) {
        return i;
    }
    int16_t *const first = &first_of[instruction->operand];
    if (*first < 0 || tile->instructions[*first].dtype != instruction->dtype) {
        *first = (int16_t)i;
    }
    return *first;
}

static tess_status
make_steps(struct tsi_run *run, struct tsi_pipeline *pipeline, const struct tsi_operand *views,
           bool is_direct)
{
    const struct tsi_tile *const tile = &run->op->tile;
    int writer[TSI_TILE_REGISTERS_MAX] = {0};
    int holder[TSI_TILE_REGISTERS_MAX]; // like `writer`, without steps that have their own register
    int16_t first_of[UINT8_MAX + 1];
    tess_status status = TESS_OK;
    memset(holder, -1, sizeof holder);
    memset(first_of, -1, sizeof first_of);
    for (int i = 0; i < pipeline->count && status == TESS_OK; i++) {
        struct tsi_step *const step = &pipeline->steps[i];
        const int out = tile->instructions[i].out;
        memset(step, 0, offsetof(struct tsi_step, reach));
        step->is_direct = is_direct && i == pipeline->count - 1;
        status = make_step(run, pipeline, views, i, writer);
        writer[out] = share_constant(tile, i, first_of);
        if (!step->is_kept && holder[out] >= 0) {
            pipeline->steps[holder[out]].overwritten_at = i;
        }
        holder[out] = step->is_kept ? holder[out] : i;
    }
    return status;
}

// The sink reads the last value, and may read any cast whose register is not written again.
static void
mark_results(const struct tsi_tile *tile, struct tsi_pipeline *pipeline)
{
    for (int i = 0; i < pipeline->count; i++) {
        struct tsi_step *const step = &pipeline->steps[i];
        const bool is_tap = step->code == TSI_TILE_CAST &&
                            step->overwritten_at == pipeline->count &&
                            (step->cast == NULL || tile->tap_count > 0);
        if (is_tap || i == pipeline->count - 1) {
            step->last_use = pipeline->count;
        }
    }
}

static tess_status
begin_pipeline(struct tsi_run *run, const struct tsi_tiling *tiling,
               const struct tsi_operand *views, bool is_direct, struct tsi_pipeline *pipeline)
{
    const struct tsi_tile *const tile = &run->op->tile;
    const size_t count = (size_t)tile->instruction_count +
                         (tsi_chunk_op_may_be_thin(run->op) ? TSI_TILE_WIDENED_MAX : 0);
    void *memory = NULL;
    tess_status status =
        tsi_run_take(run, count * (sizeof *pipeline->calls + sizeof *pipeline->steps), &memory);
    if (status != TESS_OK) {
        return status;
    }
    *pipeline = (struct tsi_pipeline){
        .tiling = tiling,
        .calls = memory,
        .steps = (void *)((struct tsi_pipeline_call *)memory + count),
        .count = tile->instruction_count,
        .step_count = tile->instruction_count,
        .dtype = tsi_pipeline_dtype(tile, tile->instruction_count - 1),
        .split = -1,
    };
    status = tsi_pipeline_find_thin(run, views, pipeline);
    if (status == TESS_OK) {
        status = make_steps(run, pipeline, views, is_direct);
    }
    if (status != TESS_OK) {
        return status;
    }
    mark_results(tile, pipeline);
    return pipeline->thin != NULL ? tsi_pipeline_add_widening(run, pipeline) : TESS_OK;
}

// Marks the values that kernels or the sink need in memory. Segments have marked their own.
static void
mark_stored(struct tsi_pipeline *pipeline)
{
    for (int i = 0; i < pipeline->count; i++) {
        struct tsi_step *const step = &pipeline->steps[i];
        step->is_stored = step->is_stored || step->last_use == pipeline->count;
        for (int k = 0; k < 3 && step->in[k] >= 0 && !step->is_compiled; k++) {
            step->is_stored = true;
            pipeline->steps[step->in[k]].is_stored = true;
        }
    }
}

// Gives a step a register of its own, or the planner's.
static tess_status
place_value(struct tsi_run *run, const struct tsi_tiling *tiling, struct tsi_step *step,
            void **planned)
{
    void **const place = step->is_kept || step->is_apart ? &step->buffer : planned;
    if (*place == NULL) {
        const tess_status status = tsi_run_take(run, (size_t)tiling->elements * 8, place);
        if (status != TESS_OK) {
            return status;
        }
    }
    step->buffer = *place;
    if (step->code == TSI_TILE_CONST) {
        tsi_kernel_fill(tiling->elements, step->buffer, step->bytes, step->constant);
    }
    return TESS_OK;
}

static tess_status
finish_pipeline(struct tsi_run *run, struct tsi_pipeline *pipeline)
{
    void *registers[TSI_TILE_REGISTERS_MAX] = {NULL};
    tsi_pipeline_keep_rows(pipeline);
    tess_status status = tsi_pipeline_compile(run, pipeline);
    mark_stored(pipeline);
    for (int i = 0; i < pipeline->count && status == TESS_OK; i++) {
        struct tsi_step *const step = &pipeline->steps[i];
        if (step->is_stored && !step->is_direct && step->buffer == NULL) {
            status = place_value(run, pipeline->tiling, step,
                                 &registers[run->op->tile.instructions[i].out]);
        }
    }
    return status;
}

tess_status
tsi_pipeline_make(struct tsi_run *run, const struct tsi_tiling *tiling,
                  const struct tsi_operand *views, bool is_direct, struct tsi_pipeline *pipeline)
{
    const tess_status status = begin_pipeline(run, tiling, views, is_direct, pipeline);
    return status == TESS_OK ? finish_pipeline(run, pipeline) : status;
}

tess_status
tsi_pipeline_make_folding(struct tsi_run *run, struct tsi_tile_fold *fold,
                          const struct tsi_operand *views, struct tsi_pipeline *pipeline)
{
    const tess_status status = begin_pipeline(run, fold->tiling, views, false, pipeline);
    if (status != TESS_OK) {
        return status;
    }
    pipeline->fold = fold;
    tsi_pipeline_find_in_place(&run->op->tile, pipeline);
    return finish_pipeline(run, pipeline);
}
