// SPDX-License-Identifier: Apache-2.0
//
// Finds *segments*, which are runs of cheap maps and casts, and replaces each by one call of
// generated code. Only the values that are needed after a segment are stored.
//
// The call takes the place of the segment's last step. Loads, joins and sources within the segment
// therefore happen before all of its arithmetic, and get registers of their own. Constants, and
// loads whose rows are dense or repeat one element, are read where they are and not expanded to
// tiles.

#include "engine/codegen/codegen.h"
#include "engine/exec/pipeline/pipeline_segment.h"

// The shortest rows of a routine, if they consist of whole vectors and otherwise.
enum { EVEN_COLUMNS_MIN = 8, COLUMNS_MIN = 16 };

// The terms that one step can add: itself, and three operands that have two of their own.
enum { STEP_TERMS_MAX = 10 };

struct draft {
    int first;
    int end;
    struct tsi_formula formula;
    int step_of[TSI_FORMULA_TERMS_MAX]; // for each term
    enum tsi_segment_kind kind_of[TSI_FORMULA_TERMS_MAX];
    uint32_t cuts; // that the inputs so far need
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
    return (step->code == TSI_TILE_MAP || step->code == TSI_TILE_CAST) &&
           tsi_pipeline_make_term(&tile->instructions[index], width, &term);
}

static bool
is_same_in_tiles(const struct tsi_tiling *tiling, const int64_t *step)
{
    bool is = true;
    for (int i = 0; i < tiling->ndim; i++) {
        is = is && (tiling->block[i] == tiling->size[i] || step[tiling->axis[i]] == 0);
    }
    return is;
}

// Whether the routine should read a load where it is. Spans and rows are left there anyway.
static bool
is_for_view(const struct tsi_pipeline *pipeline, const struct tsi_step *step, uint32_t cuts)
{
    const struct tsi_reach *const reach = &step->reach;
    if (step->code != TSI_TILE_LOAD || step->piece != NULL || step->view->swapped ||
        step->is_rows || reach->ndim == 0) {
        return false;
    }
    const int64_t column_step = reach->step[reach->ndim - 1];
    if (reach->ndim == 1) {
        return column_step == 0;
    }
    // A register that is filled only once costs less than shorter rows.
    if (step->is_thin || (column_step != 0 && column_step != step->bytes) ||
        (is_same_in_tiles(pipeline->tiling, step->step) &&
         (tsi_segment_cuts(reach) & ~cuts) != 0)) {
        return false;
    }
    cuts |= tsi_segment_cuts(reach) | (pipeline->split > 0 ? UINT32_C(1) << pipeline->split : 0);
    const int64_t columns = tsi_segment_columns(pipeline->tiling, cuts);
    // A long program would lose more at the ends of short rows than a copy costs.
    return __builtin_popcount(cuts) <= TSI_SEGMENT_CUTS_MAX && columns >= pipeline->count &&
           columns >= (columns % EVEN_COLUMNS_MIN == 0 ? EVEN_COLUMNS_MIN : COLUMNS_MIN);
}

static enum tsi_formula_kind
choose_kind(const struct tsi_tiling *tiling, const struct tsi_step *step, bool is_view)
{
    const struct tsi_reach *const reach = &step->reach;
    if (is_view && reach->step[reach->ndim - 1] == 0) {
        return reach->ndim == 1 ? TSI_FORMULA_CONSTANT : TSI_FORMULA_SCALAR;
    }
    const bool is_stream = step->code == TSI_TILE_JOIN || step->is_rows ||
                           (is_view && !is_same_in_tiles(tiling, step->step)) ||
                           (step->code == TSI_TILE_LOAD && !step->is_kept && reach->ndim == 1 &&
                            reach->step[0] == step->bytes);
    return step->code == TSI_TILE_CONST ? TSI_FORMULA_CONSTANT
           : is_stream                  ? TSI_FORMULA_STREAM
                                        : TSI_FORMULA_SPAN;
}

static void
add_term(struct tsi_pipeline *pipeline, struct draft *draft, int index,
         struct tsi_formula_term term)
{
    term.dtype = pipeline->steps[index].dtype;
    pipeline->steps[index].term = (uint8_t)draft->formula.count;
    draft->step_of[draft->formula.count] = index;
    draft->kind_of[draft->formula.count] = TSI_SEGMENT_VALUE;
    draft->formula.terms[draft->formula.count++] = term;
}

// Returns the term for the value of a step. If there is none yet, the value becomes an input.
static uint8_t
find_term(struct tsi_pipeline *pipeline, struct draft *draft, int index)
{
    const struct tsi_step *const step = &pipeline->steps[index];
    if (step->term >= draft->formula.count || draft->step_of[step->term] != index) {
        const bool is_view = is_for_view(pipeline, step, draft->cuts);
        add_term(pipeline, draft, index,
                 (struct tsi_formula_term){
                     .kind = (uint8_t)choose_kind(pipeline->tiling, step, is_view)});
        draft->kind_of[step->term] = is_view                        ? TSI_SEGMENT_VIEW
                                     : step->code == TSI_TILE_CONST ? TSI_SEGMENT_CONSTANT
                                                                    : TSI_SEGMENT_VALUE;
        draft->cuts |= is_view || step->is_rows ? tsi_segment_cuts(&step->reach) : 0;
    }
    return step->term;
}

// Whether step `index`, which an earlier segment left to a kernel, can wait for its only user, as
// the first square in sin(x)² + cos(x)² can. It must work in place, so that its operand is kept.
static bool
can_wait(const struct tsi_tile *tile, const struct tsi_pipeline *pipeline, int index, int user)
{
    const struct tsi_step *const step = &pipeline->steps[index];
    bool can = step->code == TSI_TILE_MAP && !step->is_compiled && step->use_count == 1 &&
               step->last_use == user && !step->is_thin && step->in[2] < 0 &&
               tsi_dtype_kind((tess_dtype)step->dtype) == TSI_KIND_FLOAT &&
               is_compilable(tile, pipeline, index, &(int){0});
    for (int k = 0; k < 2 && can && step->in[k] >= 0; k++) {
        const struct tsi_step *const from = &pipeline->steps[step->in[k]];
        can = from->code == TSI_TILE_CONST ||
              (from->code == TSI_TILE_MAP && from->overwritten_at == index);
    }
    return can;
}

static void
add_waiting(const struct tsi_tile *tile, struct tsi_pipeline *pipeline, struct draft *draft,
            int index)
{
    struct tsi_formula_term term;
    (void)tsi_pipeline_make_term(&tile->instructions[index], &(int){0}, &term);
    for (int k = 0; k < 2 && pipeline->steps[index].in[k] >= 0; k++) {
        term.in[k] = find_term(pipeline, draft, pipeline->steps[index].in[k]);
    }
    add_term(pipeline, draft, index, term);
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
        if (step->in[k] < draft->first && can_wait(tile, pipeline, step->in[k], index)) {
            add_waiting(tile, pipeline, draft, step->in[k]);
        }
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
    draft->formula.copies_saved = 0;
    draft->cuts = 0;
    draft->end = draft->first + 1;
    for (int i = draft->first; i < pipeline->count; i++) {
        const struct tsi_step *const step = &pipeline->steps[i];
        if (step->in[0] < 0) {
            continue;
        }
        if (draft->formula.count + STEP_TERMS_MAX > TSI_FORMULA_TERMS_MAX ||
            step->is_thin != is_thin || !is_compilable(tile, pipeline, i, &width)) {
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
        draft->formula.copies_saved +=
            draft->kind_of[i] == TSI_SEGMENT_VIEW && term->kind != TSI_FORMULA_CONSTANT;
        arguments += is_input || term->is_output ? 1 : 0;
    }
    return arguments;
}

// Takes over the first `terms` of the formula, which are those of steps.
static void
adopt_segment(struct tsi_pipeline *pipeline, const struct draft *draft, int terms,
              struct tsi_segment *segment)
{
    segment->column_axis = tsi_segment_last_cut(draft->cuts);
    segment->row_axis = tsi_segment_last_cut(draft->cuts & ~(UINT32_C(1) << segment->column_axis));
    for (int i = 0; i < terms; i++) {
        const struct tsi_formula_term *const term = &draft->formula.terms[i];
        struct tsi_step *const step = &pipeline->steps[draft->step_of[i]];
        step->is_compiled = step->is_compiled || term->kind >= TSI_FORMULA_MAP;
        if (term->kind >= TSI_FORMULA_MAP && !term->is_output) {
            continue;
        }
        segment->arguments[segment->count++] =
            (struct tsi_segment_argument){step, draft->kind_of[i]};
        if (draft->kind_of[i] == TSI_SEGMENT_VALUE) {
            step->is_stored = true;
            // A wider output must not overwrite it.
            step->is_apart = step->is_apart || (step->in[0] < 0 && step->bytes < 8);
        }
    }
    for (int i = draft->first; i < draft->end; i++) {
        pipeline->steps[i].is_apart = pipeline->steps[i].in[0] < 0;
    }
    pipeline->steps[draft->end - 1].segment = segment;
}

// The columns of a routine with several rows, if all tiles have the same; otherwise 0.
static int64_t
find_fixed_columns(const struct tsi_tiling *tiling, uint32_t cuts)
{
    bool is_fixed = cuts != 0;
    for (int k = tsi_segment_last_cut(cuts); k < tiling->box_ndim; k++) {
        is_fixed = is_fixed && tiling->block[tiling->box[k]] == tiling->size[tiling->box[k]];
    }
    return is_fixed ? tsi_segment_columns(tiling, cuts) : 0;
}

// Replaces the steps of a draft by a segment, if there is a routine for it.
static tess_status
compile_draft(struct tsi_run *run, struct tsi_pipeline *pipeline, struct draft *draft)
{
    const size_t arguments = find_outputs(pipeline, draft);
    const int terms = draft->formula.count;
    if (arguments == 0) {
        return TESS_OK;
    }
    draft->formula.is_reduced = pipeline->fold != NULL && draft->end == pipeline->count;
    const enum tsi_pipeline_folding folding =
        draft->formula.is_reduced ? tsi_pipeline_draft_fold(pipeline, &draft->formula, &draft->cuts)
                                  : TSI_PIPELINE_UNFOLDED;
    tsi_formula_fix_columns(&draft->formula, find_fixed_columns(pipeline->tiling, draft->cuts));
    const struct tsi_routine *const routine = tsi_codegen_find(&draft->formula, run->elements);
    if (routine == NULL) {
        return TESS_OK;
    }
    void *memory = NULL;
    const tess_status status = tsi_run_take(
        run, sizeof(struct tsi_segment) + (arguments + 1) * sizeof(struct tsi_segment_argument),
        &memory);
    if (status != TESS_OK) {
        return status;
    }
    *(struct tsi_segment *)memory = (struct tsi_segment){.routine = routine};
    adopt_segment(pipeline, draft, terms, memory);
    return folding == TSI_PIPELINE_UNFOLDED
               ? TESS_OK
               : tsi_pipeline_adopt_fold(run, pipeline, folding, memory);
}

tess_status
tsi_pipeline_compile(struct tsi_run *run, struct tsi_pipeline *pipeline)
{
    struct draft draft;
    tess_status status = TESS_OK;
    if (pipeline->folding == TSI_PIPELINE_IN_PLACE || !tsi_codegen_is_wanted(run->elements)) {
        return TESS_OK;
    }
    for (draft.first = 0; draft.first < pipeline->count && status == TESS_OK;
         draft.first = draft.end) {
        draft.end = draft.first + 1;
        if (is_compilable(&run->op->tile, pipeline, draft.first, &(int){0})) {
            draft_segment(&run->op->tile, pipeline, &draft);
            status = compile_draft(run, pipeline, &draft);
        }
    }
    return status;
}
