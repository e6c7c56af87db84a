// SPDX-License-Identifier: Apache-2.0
//
// Fits and correlations of many series. A primitive puts all numbers for a series along its axis.

#include <math.h>

#include "engine/ops/statistics/batch.h"
#include "engine/ops/statistics/fit_state_kernel.h"

static_assert(TSI_FIT_X + TESS_FIT_TERMS_MAX < TESS_INPUTS_MAX,
              "a task reads all columns and the weights");

// Finds the chunks in which a large `y` is fitted without a shuffle. Returns false if its series
// are short, or easily brought together, or if it does not span the result `whole`.
static bool
find_parts(struct tsi_builder *builder, const tess_array *y, const tess_array *whole, int axis,
           int64_t state_words, struct tsi_grid *grid)
{
    enum { POINTS_OF_WORD = 7, GATHERED_CHUNKS_MAX = 4 };
    *grid = y->grid;
    struct tsi_axis *line = &grid->axis[axis];
    const int64_t had = tsi_axis_chunk_size_max(line);
    const int64_t row = tsi_grid_chunk_elements_max(grid) / had;
    const int64_t points = (POINTS_OF_WORD * state_words / had + 1) * had;
    if (tsi_array_is_in_memory(y) || line->size <= 2 * points ||
        row * line->size / GATHERED_CHUNKS_MAX <= tsi_chunking_room(y) ||
        tsi_node_count(y) / line->size != tsi_node_count(whole) / tsi_array_size(whole, axis)) {
        return false;
    }
    *line = points > had ? tsi_axis_regular(line->size, points)
                         : tsi_chunking_split_axis(builder, line, had);
    tsi_chunking_split(builder, grid, tsi_chunking_axes(axis, 1),
                       tsi_number_larger(row * had, tsi_chunking_room(y) / 4));
    return true;
}

static tess_array *
fit_in_parts(struct tsi_builder *builder, const struct tsi_batch *batch,
             const tsi_fit_parameters *fit, const struct tsi_grid *grid)
{
    const struct tsi_step part = {&tsi_fit_part_descriptor, .parameters = fit};
    const struct tsi_step merge = {&tsi_fit_merge_descriptor, .parameters = fit};
    const struct tsi_step finish = {&tsi_fit_finish_descriptor, .parameters = fit};
    tess_array *states =
        tsi_batch_step_parts(builder, batch, part, grid, tsi_fit_state_words(fit->terms));
    tess_array *like_x = tess_cast(tsi_array_number(batch->operands[TSI_FIT_Y], 0),
                                   batch->operands[TSI_FIT_X]->dtype);
    struct tsi_batch last = {
        batch->axis,
        2,
        {tsi_step_chained_tree(merge, states, batch->axis, TSI_STEP_CHAIN), like_x}};
    return tsi_batch_align(builder, &last, 0, 1)
               ? tsi_batch_step(builder, &last, finish, fit->terms + TESS_FIT_FIELDS)
               : builder->failed;
}

// `batch` has y and the columns.
static tess_array *
fit_batch(struct tsi_builder *builder, struct tsi_batch *batch, tess_array *weights,
          tess_array *where, tsi_fit_parameters fit)
{
    if (isnan(fit.rtol) || fit.rtol >= 1) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL,
                                "the cutoff for singular values must be less than 1");
    }
    batch->operands[TSI_FIT_MASK] =
        where != NULL ? tsi_batch_mask(builder, where) : tess_scalar(builder->session, NAN);
    tsi_batch_add(batch, weights);
    if (!tsi_batch_align(builder, batch, 0, batch->count)) {
        return builder->failed;
    }
    fit.axis = batch->axis;
    fit.has_weights = weights != NULL;
    const struct tsi_step step = {.descriptor = &tsi_fit_descriptor, .parameters = &fit};
    tess_array *whole = tsi_batch_step(builder, batch, step, fit.terms + TESS_FIT_FIELDS);
    struct tsi_grid parts;
    if (!tsi_builder_ok(builder, whole) ||
        !find_parts(builder, batch->operands[TSI_FIT_Y], whole, fit.axis,
                    tsi_fit_state_words(fit.terms), &parts)) {
        return whole;
    }
    return tsi_array_rechunk(fit_in_parts(builder, batch, &fit, &parts), &whole->grid);
}

TSI_BUILD(lstsq_along_axis, tess_array *const *columns, int count, tess_array *y, int axis,
          tess_array *weights, tess_array *where, double rtol)
{
    if (count > TESS_FIT_TERMS_MAX) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "at most %d columns are supported",
                                TESS_FIT_TERMS_MAX);
    }
    struct tsi_batch batch = {axis, TSI_FIT_X, {y}};
    for (int i = 0; i < count; i++) {
        tsi_batch_add(&batch, columns[i]);
    }
    return fit_batch(builder, &batch, weights, where,
                     (tsi_fit_parameters){.terms = count, .rtol = rtol});
}

TSI_BUILD(polyfit_along_axis, tess_array *x, tess_array *y, int degree, int axis,
          tess_array *weights, tess_array *where, double rtol)
{
    if (degree < 0 || degree >= TESS_FIT_TERMS_MAX) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "the degree must be from 0 to %d",
                                TESS_FIT_TERMS_MAX - 1);
    }
    struct tsi_batch batch = {axis, TSI_FIT_X + 1, {y, NULL, x}};
    const tsi_fit_parameters fit = {.terms = degree + 1, .is_polynomial = true, .rtol = rtol};
    return fit_batch(builder, &batch, weights, where, fit);
}

static tess_array *
regress_in_parts(struct tsi_builder *builder, const struct tsi_batch *batch,
                 const tsi_linregress_parameters *parameters, const struct tsi_grid *grid)
{
    const struct tsi_step part = {&tsi_linregress_part_descriptor, .parameters = parameters};
    const struct tsi_step merge = {&tsi_linregress_merge_descriptor, .parameters = parameters};
    const struct tsi_step finish = {&tsi_linregress_finish_descriptor, .parameters = parameters};
    tess_array *states =
        tsi_batch_step_parts(builder, batch, part, grid, TSI_LINREGRESS_STATE_WORDS);
    const struct tsi_batch last = {
        batch->axis, 1, {tsi_step_chained_tree(merge, states, batch->axis, TSI_STEP_CHAIN)}};
    return tsi_batch_step(builder, &last, finish, TESS_LINREGRESS_FIELDS);
}

TSI_BUILD(linregress, tess_array *x, tess_array *y, int axis, tess_array *where,
          tess_alternative alternative)
{
    if ((unsigned)alternative > TESS_ALTERNATIVE_GREATER) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "%d is not an alternative",
                                (int)alternative);
    }
    struct tsi_batch batch = {axis, TSI_FIT_X + 1, {y, tsi_batch_mask(builder, where), x}};
    if (!tsi_batch_align(builder, &batch, 0, batch.count)) {
        return builder->failed;
    }
    const struct tsi_step step = {TSI_RUN(linregress, batch.axis, (int)alternative)};
    tess_array *whole = tsi_batch_step(builder, &batch, step, TESS_LINREGRESS_FIELDS);
    const tess_array *larger =
        batch.operands[tsi_node_count(x) > tsi_node_count(y) ? TSI_FIT_X : TSI_FIT_Y];
    struct tsi_grid parts;
    enum { SHUFFLED_CHUNKS_MAX = 64 }; // a shuffle is faster as long as it fits in memory
    if (!tsi_builder_ok(builder, whole) ||
        tsi_node_count(larger) / SHUFFLED_CHUNKS_MAX <= tsi_chunking_room(larger) ||
        !find_parts(builder, larger, whole, batch.axis, TSI_LINREGRESS_STATE_WORDS, &parts)) {
        return whole;
    }
    return tsi_array_rechunk(regress_in_parts(builder, &batch, step.parameters, &parts),
                             &whole->grid);
}

static tess_array *
take_field(tess_array *fields, int axis, int index)
{
    return tess_squeeze(tsi_array_range(fields, axis, index, index + 1), TESS_AXIS(axis));
}

TSI_BUILD(pearsonr, tess_array *x, tess_array *y, int axis, tess_array *where,
          tess_alternative alternative)
{
    tess_array *fields = tess_linregress(x, y, axis, where, alternative);
    tess_array *r = take_field(fields, axis, TESS_LINREGRESS_RVALUE);
    // Two points always have a correlation of ±1, whose p-value is 1.
    tess_array *is_pair =
        tess_equal(take_field(fields, axis, TESS_LINREGRESS_POINTS), tsi_array_number(x, 2));
    tess_array *pvalue =
        tess_where(is_pair, tess_abs(r), take_field(fields, axis, TESS_LINREGRESS_PVALUE));
    tess_array *is_constant =
        tess_equal(take_field(fields, axis, TESS_LINREGRESS_Y_STD), tsi_array_number(x, 0));
    tess_array *undefined = tess_scalar(builder->session, NAN);
    builder->results[1] = tess_where(is_constant, undefined, pvalue);
    return tess_where(is_constant, undefined, r);
}

TSI_BUILD(spearmanrho, tess_array *x, tess_array *y, int axis, tess_array *where,
          tess_alternative alternative)
{
    struct tsi_batch batch = {axis, 3, {x, y, tsi_batch_mask(builder, where)}};
    if (!tsi_batch_align(builder, &batch, 0, batch.count)) {
        return builder->failed;
    }
    tess_array *ranks[2];
    for (int i = 0; i < 2; i++) {
        tess_array *sample = batch.operands[i];
        if (where != NULL) {
            // NaN needs floats, which can hold the ranks of 64-bit integers but not their values.
            if (sample->dtype == TESS_I64 || sample->dtype == TESS_U64) {
                sample = tess_rankdata(sample, axis, TESS_RANK_MIN, false);
            }
            sample = tess_where(batch.operands[2], sample, tsi_array_number(x, NAN));
        }
        ranks[i] = tess_rankdata(sample, axis, TESS_RANK_AVERAGE, true);
    }
    return tsi_build_pearsonr(builder, ranks[0], ranks[1], axis, where, alternative);
}
