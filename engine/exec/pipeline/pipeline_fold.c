// SPDX-License-Identifier: Apache-2.0
//
// Passes the tiles of a pipeline to a reduction. If the last step is generated code, that code also
// does most of the reduction, so the tile is never stored and memory is not idle while it is read:
//
// - Across rows, it shortens each row to the lanes of its accumulators and the elements that are
//   left over. The reduction's kernel takes these as if they were the row. For a sum of floats they
//   are the kernel's own 16 lanes, so the order of additions is the same.
// - Down rows, it adds each row of floats to the accumulators, as the kernel would.
//
// A sum of floats that only loads them needs no code: a kernel reads them in place. Across rows, it
// can also square or scale them (engine/kernel/isa_fold_rows.c).

#include "engine/base/number.h"
#include "engine/exec/pipeline/pipeline_segment.h"

enum {
    // A longer formula gains little, and has better uses for its registers.
    TERMS_MAX = 48,
    // A shorter row would keep most of its length.
    ACROSS_COLUMNS_MIN = 64,
    DOWN_COLUMNS_MIN = 16,
};

// Of zeros with both signs, the first one is the extreme, and lanes cannot tell which that was.
static bool
has_one_zero(const struct tsi_formula *formula, const struct tsi_formula_term *term)
{
    while (term->kind == TSI_FORMULA_CAST && term->from == term->dtype) {
        term = &formula->terms[term->in[0]];
    }
    return tsi_dtype_kind((tess_dtype)term->dtype) != TSI_KIND_FLOAT ||
           (term->kind == TSI_FORMULA_MAP &&
            (term->op == TSI_OP_ABS || term->op == TSI_OP_SQUARE ||
             (term->op == TSI_OP_MULTIPLY && term->in[0] == term->in[1])));
}

// The type of the accumulators in generated code, or TESS_NONE if they would change the result.
// Booleans become integers, which have room for the count of a tile.
static tess_dtype
choose_dtype(enum tsi_reduction reduction, const struct tsi_formula *formula)
{
    const struct tsi_formula_term *const last = &formula->terms[formula->count - 1];
    const tess_dtype dtype = (tess_dtype)last->dtype;
    const bool is_float = tsi_dtype_kind(dtype) == TSI_KIND_FLOAT;
    const tess_dtype of_count = tsi_formula_lane_bytes(formula) == 8 ? TESS_I64 : TESS_I32;
    switch (reduction) {
    case TSI_REDUCE_SUM:
        return dtype == TESS_BOOL ? of_count : is_float ? TESS_F64 : TESS_I64;
    case TSI_REDUCE_MEAN:
        return dtype == TESS_BOOL ? of_count : is_float ? TESS_F64 : TESS_NONE;
    case TSI_REDUCE_ANY:
    case TSI_REDUCE_ALL:
        return dtype == TESS_BOOL ? of_count : TESS_NONE;
    case TSI_REDUCE_MIN:
    case TSI_REDUCE_MAX:
        return dtype != TESS_BOOL && has_one_zero(formula, last) ? dtype : TESS_NONE;
    default:
        return TESS_NONE;
    }
}

static uint8_t
choose_op(enum tsi_reduction reduction)
{
    return reduction == TSI_REDUCE_MAX                                  ? TSI_OP_MAXIMUM
           : reduction == TSI_REDUCE_MIN || reduction == TSI_REDUCE_ALL ? TSI_OP_MINIMUM
                                                                        : TSI_OP_ADD;
}

static uint8_t
append(struct tsi_formula *formula, struct tsi_formula_term term)
{
    formula->terms[formula->count] = term;
    return (uint8_t)formula->count++;
}

// The rows of the routine must be those of the reduction.
static enum tsi_pipeline_folding
choose_folding(const struct tsi_pipeline *pipeline, uint32_t cuts, uint32_t own_cut, bool is_sum)
{
    const struct tsi_tile_fold *const fold = pipeline->fold;
    const int64_t columns = tsi_segment_columns(pipeline->tiling, own_cut);
    if (tsi_segment_last_cut(cuts) > tsi_segment_last_cut(own_cut) ||
        __builtin_popcount(cuts | own_cut) > TSI_SEGMENT_CUTS_MAX) {
        return TSI_PIPELINE_UNFOLDED;
    }
    if (tsi_tile_fold_is_folded(fold, fold->reach.ndim - 1)) {
        return columns >= ACROSS_COLUMNS_MIN ? TSI_PIPELINE_SHORTENED : TSI_PIPELINE_UNFOLDED;
    }
    const bool is_down =
        fold->reach.ndim == 1 || (fold->reach.ndim == 2 && tsi_tile_fold_is_folded(fold, 0));
    return is_sum && is_down && columns >= DOWN_COLUMNS_MIN ? TSI_PIPELINE_ADDED
                                                            : TSI_PIPELINE_UNFOLDED;
}

enum tsi_pipeline_folding
tsi_pipeline_draft_fold(const struct tsi_pipeline *pipeline, struct tsi_formula *formula,
                        uint32_t *cuts)
{
    const enum tsi_reduction reduction = (enum tsi_reduction)pipeline->fold->reduce->reduction;
    const struct tsi_reach *const reach = &pipeline->fold->reach;
    const uint8_t dtype = (uint8_t)choose_dtype(reduction, formula);
    const uint8_t op = choose_op(reduction);
    uint8_t value = (uint8_t)(formula->count - 1);
    const uint8_t from = formula->terms[value].dtype;
    if (dtype == TESS_NONE || reach->ndim == 0 || formula->count > TERMS_MAX ||
        tsi_formula_lane_bytes(formula) < 4 || from != pipeline->fold->reduce->dtype ||
        (from != TESS_BOOL && tess_dtype_bytes((tess_dtype)from) < 4)) {
        return TSI_PIPELINE_UNFOLDED;
    }
    const uint32_t own_cut = reach->ndim > 1 ? UINT32_C(1) << reach->first[reach->ndim - 1] : 0;
    const enum tsi_pipeline_folding folding =
        choose_folding(pipeline, *cuts, own_cut, op == TSI_OP_ADD && dtype == TESS_F64);
    if (folding == TSI_PIPELINE_UNFOLDED) {
        return folding;
    }
    *cuts |= own_cut;
    formula->terms[value].is_output = false;
    if (from != dtype) {
        value = append(formula,
                       (struct tsi_formula_term){TSI_FORMULA_CAST, dtype, from, 0, {value}, false});
    }
    if (folding == TSI_PIPELINE_SHORTENED) {
        append(formula,
               (struct tsi_formula_term){TSI_FORMULA_FOLD, dtype, dtype, op, {value}, true});
        return folding;
    }
    const uint8_t sums =
        append(formula, (struct tsi_formula_term){.kind = TSI_FORMULA_SPAN, .dtype = dtype});
    append(formula,
           (struct tsi_formula_term){TSI_FORMULA_MAP, dtype, dtype, op, {sums, value}, true});
    return folding;
}

tess_status
tsi_pipeline_adopt_fold(struct tsi_run *run, struct tsi_pipeline *pipeline,
                        enum tsi_pipeline_folding folding, struct tsi_segment *segment)
{
    const struct tsi_routine *const routine = segment->routine;
    struct tsi_step *const last = &pipeline->steps[pipeline->count - 1];
    pipeline->folding = folding;
    last->last_use = pipeline->count - 1;
    if (folding == TSI_PIPELINE_ADDED) {
        segment->arguments[segment->count++] =
            (struct tsi_segment_argument){last, TSI_SEGMENT_SUMS};
        segment->arguments[segment->count++] =
            (struct tsi_segment_argument){last, TSI_SEGMENT_SUMS};
        return TESS_OK;
    }
    segment->arguments[segment->count++] = (struct tsi_segment_argument){last, TSI_SEGMENT_FOLD};
    tsi_tile_fold_shorten(run, pipeline->fold,
                          (tess_dtype)routine->formula.terms[routine->formula.count - 1].dtype,
                          routine->fold_lanes);
    // No row has more than twice the lanes, and those of a short last row reach beyond its end.
    const struct tsi_reach *const reach = &pipeline->fold->reach;
    const int64_t columns = tsi_segment_columns(pipeline->tiling, tsi_segment_cuts(reach));
    const int64_t longest = tsi_number_smaller(columns, 2 * routine->fold_lanes);
    const int64_t elements = pipeline->tiling->elements / columns * longest + routine->fold_lanes;
    return tsi_run_take(run, (size_t)elements * sizeof(uint64_t), &last->buffer);
}

// Returns the step of which the last one is a square or a multiple, or else the last one.
static struct tsi_step *
find_factor(const struct tsi_tile *tile, struct tsi_pipeline *pipeline)
{
    const int last = pipeline->count - 1;
    const int *const in = pipeline->steps[last].in;
    const bool is_product = tsi_pipeline_is_map(tile, last, TSI_OP_MULTIPLY);
    if (last == 1 && (is_product || tsi_pipeline_is_map(tile, last, TSI_OP_SQUARE))) {
        pipeline->rows.is_square = true;
        return &pipeline->steps[0];
    }
    for (int k = 0; k < 2 && last == 2 && is_product; k++) {
        if (pipeline->steps[in[k]].code == TSI_TILE_CONST) {
            pipeline->rows.factor =
                tsi_scalar_to_f64(pipeline->dtype, pipeline->steps[in[k]].constant);
            return &pipeline->steps[in[1 - k]];
        }
    }
    return &pipeline->steps[last];
}

void
tsi_pipeline_find_in_place(const struct tsi_tile *tile, struct tsi_pipeline *pipeline)
{
    const struct tsi_tile_fold *const fold = pipeline->fold;
    struct tsi_step *const last = &pipeline->steps[pipeline->count - 1];
    if (fold->rows == NULL) {
        return;
    }
    const bool is_across =
        fold->reach.ndim == 0 || tsi_tile_fold_is_folded(fold, fold->reach.ndim - 1);
    pipeline->rows.factor = 1;
    struct tsi_step *const load = is_across ? find_factor(tile, pipeline) : last;
    if (load->code == TSI_TILE_LOAD) {
        pipeline->folding = TSI_PIPELINE_IN_PLACE;
        pipeline->load = load;
        pipeline->is_stream = tsi_pipeline_is_span(pipeline->tiling, load);
        last->is_absorbed = last != load;
    }
}

// A tile that the kernel cannot take in place is computed after all.
static void
fold_in_place(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at)
{
    const struct tsi_step *const load = pipeline->load;
    struct tsi_step *const last = &pipeline->steps[pipeline->count - 1];
    const bool has_rows = load->in_rows && tsi_pipeline_rows(pipeline, at) > 1;
    struct tsi_kernel_rows rows = pipeline->rows;
    rows.data = load->value;
    rows.step = has_rows ? load->reach.step[0] : 0;
    rows.ahead = pipeline->is_stream ? tsi_tiling_ahead(pipeline->tiling, at, load->step)
                 : load->in_rows     ? load->ahead
                                     : 0;
    if (tsi_tile_fold_rows(pipeline->fold, at, rows, has_rows ? pipeline->split : -1)) {
        return;
    }
    if (last != load) {
        tsi_pipeline_step(pipeline, at, last, NULL);
    } else if (has_rows) {
        tsi_pipeline_copy(pipeline->tiling, at, load, load->value, load->buffer);
    }
    tsi_tile_fold_take(pipeline->fold, at, last == load && has_rows ? load->buffer : last->value);
}

void
tsi_pipeline_fold(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at)
{
    const void *const made = tsi_pipeline_run(pipeline, at, NULL);
    if (pipeline->folding == TSI_PIPELINE_IN_PLACE) {
        fold_in_place(pipeline, at);
    } else if (pipeline->folding != TSI_PIPELINE_ADDED) {
        tsi_tile_fold_take(pipeline->fold, at, made);
    }
}
