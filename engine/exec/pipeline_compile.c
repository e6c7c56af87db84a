// SPDX-License-Identifier: Apache-2.0
//
// Finds *segments*, which are runs of cheap maps and casts, and replaces each by one call of
// generated code. Only the values that are needed after a segment are stored.
//
// The call takes the place of the segment's last step. Loads, joins and sources within the segment
// therefore happen before all of its arithmetic, and get registers of their own. Constants, and
// loads that do not vary within a tile or a row, are read as scalars and are not expanded to tiles.

#include "engine/codegen/codegen.h"
#include "engine/exec/pipeline_step.h"

enum argument_kind { INPUT, OUTPUT, CONSTANT, SCALAR };

struct tsi_segment {
    const struct tsi_routine *routine;
    int count;
    struct argument {
        struct tsi_step *step;
        enum argument_kind kind;
    } arguments[];
};

struct draft {
    int first;
    int end;
    struct tsi_formula formula;
    int step_of[TSI_FORMULA_TERMS_MAX]; // for each term
};

bool
tsi_pipeline_make_term(const struct tsi_tile_instruction *instruction, int *width,
                       struct tsi_formula_term *term)
{
    const tess_dtype dtype = (tess_dtype)instruction->dtype;
    if (instruction->code == TSI_TILE_CAST) {
        *term = (struct tsi_formula_term){.kind = TSI_FORMULA_CAST, .from = instruction->from};
        return tsi_formula_has_cast((tess_dtype)instruction->from, dtype) &&
               tsi_formula_admit(width, (tess_dtype)instruction->from, dtype);
    }
    *term = (struct tsi_formula_term){
        .kind = TSI_FORMULA_MAP, .from = instruction->dtype, .op = instruction->operand};
    return tsi_formula_has_map((enum tsi_op)instruction->operand, dtype) &&
           tsi_formula_admit(width, dtype, dtype);
}

static bool
is_compilable(const struct tsi_tile *tile, const struct tsi_pipeline *pipeline, int index,
              int *width)
{
    const struct tsi_step *const step = &pipeline->steps[index];
    struct tsi_formula_term term;
    return (step->code == TSI_TILE_MAP || step->code == TSI_TILE_CAST) && !step->is_absorbed &&
           tsi_pipeline_make_term(&tile->instructions[index], width, &term);
}

static bool
is_scalar(const struct tsi_pipeline *pipeline, const struct tsi_step *step)
{
    const struct tsi_reach *const reach = &step->reach;
    if (step->code != TSI_TILE_LOAD) {
        return step->code == TSI_TILE_CONST;
    }
    if (step->piece != NULL || step->view->swapped) {
        return false;
    }
    return reach->ndim == 1 ? reach->step[0] == 0
                            : reach->ndim == 2 && reach->step[1] == 0 && !step->is_thin &&
                                  reach->first[1] == pipeline->split;
}

static void
add_term(struct tsi_pipeline *pipeline, struct draft *draft, int index,
         struct tsi_formula_term term)
{
    term.dtype = pipeline->steps[index].dtype;
    pipeline->steps[index].term = (uint8_t)draft->formula.count;
    draft->step_of[draft->formula.count] = index;
    draft->formula.terms[draft->formula.count++] = term;
}

// Returns the term for the value of a step. If there is none yet, the value becomes an input.
static uint8_t
find_term(struct tsi_pipeline *pipeline, struct draft *draft, int index)
{
    const struct tsi_step *const step = &pipeline->steps[index];
    if (step->term >= draft->formula.count || draft->step_of[step->term] != index) {
        const bool is_stream = step->code == TSI_TILE_JOIN ||
                               (step->code == TSI_TILE_LOAD && !step->is_kept &&
                                step->reach.ndim == 1 && step->reach.step[0] == step->bytes);
        struct tsi_formula_term term = {.kind = is_stream ? TSI_FORMULA_STREAM : TSI_FORMULA_SPAN};
        term.kind = is_scalar(pipeline, step) ? TSI_FORMULA_SCALAR : term.kind;
        add_term(pipeline, draft, index, term);
    }
    return step->term;
}

// Adds step `index`. `input_bytes` records the size of the input in each of the planner's
// registers.
static void
add_step(const struct tsi_tile *tile, struct tsi_pipeline *pipeline, struct draft *draft, int index,
         uint8_t *input_bytes)
{
    const struct tsi_tile_instruction *const instruction = &tile->instructions[index];
    const struct tsi_step *const step = &pipeline->steps[index];
    struct tsi_formula_term term;
    (void)tsi_pipeline_make_term(instruction, &(int){0}, &term);
    for (int k = 0; k < 3 && step->in[k] >= 0; k++) {
        const struct tsi_step *const from = &pipeline->steps[step->in[k]];
        term.in[k] = find_term(pipeline, draft, step->in[k]);
        if (from->in[0] >= 0 && step->in[k] < draft->first) {
            input_bytes[instruction->in[k]] = from->bytes;
        }
    }
    add_term(pipeline, draft, index, term);
}

// Drafts the longest segment from draft->first on. A result that is wider than the input in its
// register would overwrite elements that are yet to be read, so no segment ends while one is live.
static void
draft_segment(const struct tsi_tile *tile, struct tsi_pipeline *pipeline, struct draft *draft)
{
    uint8_t input_bytes[TSI_TILE_REGISTERS_MAX] = {0};
    const bool is_thin = pipeline->steps[draft->first].is_thin;
    int must_reach = 0;
    int terms = 0;
    int width = 0;
    draft->formula.count = 0;
    draft->end = draft->first + 1;
    for (int i = draft->first; i < pipeline->count; i++) {
        const struct tsi_step *const step = &pipeline->steps[i];
        if (step->in[0] < 0 || step->is_absorbed) {
            continue;
        }
        if (draft->formula.count + 4 > TSI_FORMULA_TERMS_MAX || step->is_thin != is_thin ||
            !is_compilable(tile, pipeline, i, &width)) {
            break;
        }
        add_step(tile, pipeline, draft, i, input_bytes);
        const int replaced = step->is_direct ? 0 : input_bytes[tile->instructions[i].out];
        if (replaced != 0 && replaced < step->bytes && step->last_use > must_reach) {
            must_reach = step->last_use;
        }
        if (i >= must_reach) {
            draft->end = i + 1;
            terms = draft->formula.count;
        }
        if (step->widened >= 0) {
            break;
        }
    }
    draft->formula.count = terms;
}

// Marks the outputs, and returns the number of arguments.
static size_t
find_outputs(const struct tsi_pipeline *pipeline, struct draft *draft)
{
    size_t arguments = 0;
    for (int i = 0; i < draft->formula.count; i++) {
        struct tsi_formula_term *const term = &draft->formula.terms[i];
        const bool is_input = term->kind < TSI_FORMULA_MAP;
        term->is_output = !is_input && pipeline->steps[draft->step_of[i]].last_use >= draft->end;
        arguments += is_input || term->is_output ? 1 : 0;
    }
    return arguments;
}

static void
adopt_segment(struct tsi_pipeline *pipeline, const struct draft *draft, struct tsi_segment *segment)
{
    for (int i = 0; i < draft->formula.count; i++) {
        const struct tsi_formula_term *const term = &draft->formula.terms[i];
        struct tsi_step *const step = &pipeline->steps[draft->step_of[i]];
        if (term->kind == TSI_FORMULA_SCALAR) {
            segment->arguments[segment->count++] =
                (struct argument){step, step->code == TSI_TILE_CONST ? CONSTANT : SCALAR};
        } else if (term->kind < TSI_FORMULA_MAP || term->is_output) {
            segment->arguments[segment->count++] =
                (struct argument){step, term->is_output ? OUTPUT : INPUT};
            step->is_stored = true;
            // A wider output must not overwrite it.
            step->is_apart = step->is_apart || (step->in[0] < 0 && step->bytes < 8);
        }
        step->is_compiled = step->is_compiled || term->kind >= TSI_FORMULA_MAP;
    }
    for (int i = draft->first; i < draft->end; i++) {
        pipeline->steps[i].is_apart = pipeline->steps[i].in[0] < 0;
    }
    pipeline->steps[draft->end - 1].segment = segment;
}

tess_status
tsi_pipeline_compile(struct tsi_run *run, struct tsi_pipeline *pipeline)
{
    struct draft draft;
    if (!tsi_codegen_is_wanted(run->elements)) {
        return TESS_OK;
    }
    for (draft.first = 0; draft.first < pipeline->count; draft.first = draft.end) {
        if (!is_compilable(&run->op->tile, pipeline, draft.first, &(int){0})) {
            draft.end = draft.first + 1;
            continue;
        }
        draft_segment(&run->op->tile, pipeline, &draft);
        const size_t arguments = find_outputs(pipeline, &draft);
        const struct tsi_routine *const routine =
            arguments > 0 ? tsi_codegen_find(&draft.formula, run->elements) : NULL;
        if (routine == NULL) {
            continue;
        }
        void *memory = NULL;
        const tess_status status = tsi_run_take(
            run, sizeof(struct tsi_segment) + arguments * sizeof(struct argument), &memory);
        if (status != TESS_OK) {
            return status;
        }
        *(struct tsi_segment *)memory = (struct tsi_segment){.routine = routine};
        adopt_segment(pipeline, &draft, memory);
    }
    return TESS_OK;
}

static bool
has_row_step(const struct argument *argument)
{
    return argument->kind == SCALAR ? argument->step->reach.ndim == 2 : argument->step->in_rows;
}

static __attribute__((noinline)) void
run_rows(const struct tsi_segment *segment, int64_t rows, int64_t columns, const void **addresses)
{
    int64_t row_step[TSI_FORMULA_TERMS_MAX];
    const int count = segment->count;
    for (int k = 0; k < count; k++) {
        const struct argument *const argument = &segment->arguments[k];
        const int64_t dense = argument->kind >= CONSTANT ? 0 : columns * argument->step->bytes;
        row_step[k] = has_row_step(argument) ? argument->step->reach.step[0] : dense;
    }
    for (int64_t i = 0; i < rows; i++) {
        for (int k = 0; k < count; k++) {
            const struct tsi_step *const step = segment->arguments[k].step;
            addresses[k] = (const unsigned char *)addresses[k] + (i > 0 ? row_step[k] : 0);
            if (step->in_rows && step->ahead != 0 && (i == 0 || row_step[k] != 0)) {
                tsi_kernel_prefetch(addresses[k], step->ahead, columns * step->bytes);
            }
        }
        tsi_routine_run(segment->routine, columns, addresses);
    }
}

void
tsi_pipeline_run_segment(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                         const struct tsi_segment *segment, void *out)
{
    const void *addresses[TSI_FORMULA_TERMS_MAX];
    bool has_rows = false;
    for (int k = 0; k < segment->count; k++) {
        const struct argument *const argument = &segment->arguments[k];
        const struct tsi_step *const step = argument->step;
        if (argument->kind == CONSTANT) {
            addresses[k] = &step->constant;
            continue;
        }
        if (argument->kind == SCALAR) {
            addresses[k] = step->view->data + tsi_tiling_offset(pipeline->tiling, at, step->step);
        } else {
            addresses[k] = step->is_direct ? out : step->value;
        }
        has_rows = has_rows || has_row_step(argument);
    }
    if (has_rows) {
        const int64_t rows = tsi_pipeline_rows(pipeline, at);
        run_rows(segment, rows, at->elements / rows, addresses);
    } else {
        tsi_routine_run(segment->routine, at->elements, addresses);
    }
}
