// SPDX-License-Identifier: Apache-2.0
//
// Statistics of groups. An element is first made the state of a group of one, a tile at a time; so
// taking in elements and merging the states of two tasks are the same loop. Its order is that of
// the elements, then of the tasks. Neighbours with the same label are reduced together first,
// where that is faster. This choice depends only on the labels and the shape.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/statistics/group_rows_kernel.h"
#include "engine/ops/statistics/group_runs_kernel.h"

#define PLANES_MAX 3
// Elements in a row with one label from which on they are taken in side by side.
#define ROW_MIN 32
// Elements of a row that are compared at a time.
#define RUN_TILE 2048
// Rows whose tiles are still in the cache when they are read again.
#define RUN_ROWS_MAX 32

// What "group_sweep" goes through: the elements from `start` on with one index on the axes before.
struct slab {
    const struct tsi_group_rule *rule;
    const tess_box *x;
    const tess_box *labels;
    int64_t start;
    int64_t inner;
    int64_t column; // the range of those `inner` that this thread handles
    int64_t column_end;
    uint64_t first_group;
    uint64_t groups;
    struct states states;
    struct tsi_group_sums sums;
};

// A NaN that is not left out is less than everything; the key 0 is that of a NaN too.
static void
lift_pairs(const struct slab *slab, int64_t at, int64_t count, struct states tile)
{
    const struct tsi_group_rule *rule = slab->rule;
    union tsi_group_word *keys = tile.first + rule->key_plane * tile.step;
    union tsi_group_word *places = tile.first + (1 - rule->key_plane) * tile.step;
    tsi_ordinal_read(slab->x, slab->start + at, count, rule->key_flags, (uint64_t *)keys, 1);
    for (int64_t i = 0, row = at / slab->inner; i < count; row++) {
        const uint64_t place = place_of(rule, slab->labels, row);
        for (; i < count && at + i < (row + 1) * slab->inner; i++) {
            places[i].whole = place;
        }
    }
    const uint64_t nan = key_of_nan(rule);
    const bool is_float = tsi_dtype_kind(rule->dtype) == TSI_KIND_FLOAT;
    for (int64_t i = 0; is_float && i < count; i++) {
        if (keys[i].whole == nan) {
            keys[i].whole = rule->skips_nan ? UINT64_MAX : 0;
            places[i].whole |= keys[i].whole;
        }
    }
}

// The states of `count` single elements. The tile comes with counts of 1 and distances of 0.
static void
lift(const struct slab *slab, int64_t at, int64_t count, struct states tile)
{
    const struct tsi_group_rule *rule = slab->rule;
    if (rule->merge == TSI_GROUP_LEAST) {
        lift_pairs(slab, at, count, tile);
        return;
    }
    if (rule->merge == TSI_GROUP_MULTIPLY_COMPLEX) {
        const double *pairs = (const double *)slab->x->data + 2 * (slab->start + at);
        tsi_kernel_copy(2, count, WORD, tile.first, tile.step * WORD, WORD, pairs, WORD, 2 * WORD);
        return;
    }
    tsi_ordinal_read_as(slab->x, slab->start + at, count,
                        rule->merge <= TSI_GROUP_MULTIPLY_WHOLE ? TESS_I64 : TESS_F64, tile.first);
    const double nothing = rule->nothing.real;
    const int64_t doubtful = rule->skips_nan ? count : 0;
    for (int64_t i = 0; i < doubtful; i++) {
        const double value = tile.first[i].real;
        tile.first[i].real = value == value ? value : nothing;
        tile.first[TSI_ORDINAL_TILE + i].real = value == value ? 1 : 0;
    }
}

// The first state of the group of a row; so far below 0 that all of the row is, if it has none
// here.
static int64_t
slot_of(const struct slab *slab, int64_t row)
{
    const uint64_t group = ((const uint64_t *)slab->labels->data)[row] - slab->first_group;
    return group < slab->groups ? (int64_t)group * slab->inner : INT64_MIN;
}

static void
sweep_rows(const struct slab *slab, struct states tile)
{
    for (int64_t row = 0; row < slab->labels->count; row++) {
        const int64_t slot = slot_of(slab, row);
        for (int64_t i = slab->column; slot >= 0 && i < slab->column_end; i += TSI_ORDINAL_TILE) {
            const int64_t count = tsi_ordinal_tile(slab->column_end - i);
            lift(slab, row * slab->inner + i, count, tile);
            merge_row(slab->rule->merge, count, states_at(slab->states, slot + i), tile);
        }
    }
}

// The row after those from `row` on that have one group, if they are no more than `most`.
static int64_t
end_of_run(const struct slab *slab, int64_t row, int64_t most)
{
    int64_t end = row + 1;
    while (end < slab->labels->count && end - row < most &&
           slot_of(slab, end) == slot_of(slab, row)) {
        end++;
    }
    return end;
}

// Neighbouring rows of one group are compared as floats, and only their extreme is made a state.
static void
sweep_extremes(const struct slab *slab, struct states tile)
{
    static const enum tsi_op ops[2][2] = {{TSI_OP_MINIMUM, TSI_OP_FMIN},
                                          {TSI_OP_MAXIMUM, TSI_OP_FMAX}};
    const struct tsi_group_rule *rule = slab->rule;
    const enum tsi_op op = ops[rule->statistic == TESS_STATISTIC_MAX][rule->skips_nan];
    const int64_t bytes = (int64_t)tess_dtype_bytes(rule->dtype);
    double best[RUN_TILE];
    const tess_box box = {.data = best, .dtype = rule->dtype};
    struct slab run = *slab;
    run.x = &box;
    for (int64_t row = 0, end = 0; row < slab->labels->count; row = end) {
        const int64_t slot = slot_of(slab, row);
        end = end_of_run(slab, row, INT64_MAX);
        for (int64_t i = slab->column; slot >= 0 && i < slab->column_end; i += RUN_TILE) {
            const int64_t count = tsi_number_smaller(slab->column_end - i, RUN_TILE);
            const int64_t at = row * slab->inner + i;
            const char *first = (const char *)slab->x->data + (slab->start + at) * bytes;
            memcpy(best, first, (size_t)(count * bytes));
            for (int64_t r = 1; r < end - row; r++) {
                tsi_kernel()->map[op][rule->dtype](count, best, best,
                                                   first + r * slab->inner * bytes, NULL);
            }
            run.start = -at;
            for (int64_t k = 0; k < count; k += TSI_ORDINAL_TILE) {
                lift_pairs(&run, at + k, tsi_ordinal_tile(count - k), tile);
                merge_row(rule->merge, tsi_ordinal_tile(count - k),
                          states_at(slab->states, slot + i + k), tile);
            }
        }
    }
}

// Adds up `rows` rows of `count` elements from `at` on, at most RUN_TILE: their squared distances
// if there are `means`. Integers are converted a row at a time.
static void
add_run(const struct slab *slab, int64_t at, int64_t rows, int64_t count, const double *means,
        double *sums, double *counts)
{
    const tess_dtype dtype = slab->rule->dtype;
    const bool is_float = tsi_dtype_kind(dtype) == TSI_KIND_FLOAT;
    double converted[RUN_TILE];
    struct tsi_group_rows x = {converted, TESS_F64, 1, count, slab->inner, slab->rule->skips_nan};
    if (is_float) {
        x.data = (const char *)slab->x->data + (size_t)(slab->start + at) * tess_dtype_bytes(dtype);
        x.dtype = dtype;
        x.rows = rows;
    }
    for (int64_t r = 0; r < rows; r += x.rows) {
        if (!is_float) {
            tsi_ordinal_read_as(slab->x, slab->start + at + r * slab->inner, count, TESS_F64,
                                converted);
        }
        if (means != NULL) {
            slab->sums.add_squares(&x, means, sums);
        } else {
            slab->sums.add(&x, sums, counts);
        }
    }
}

// Sums and means in float64. Where nothing is left out, a row of a mean is counted once.
static void
sweep_sums(const struct slab *slab, struct states)
{
    const bool is_mean = slab->rule->merge == TSI_GROUP_ADD_COUNTED;
    const bool counts_rows = is_mean && !slab->rule->skips_nan;
    union tsi_group_word *counts = slab->states.first + slab->states.step;
    for (int64_t row = 0, end = 0; row < slab->labels->count; row = end) {
        const int64_t slot = slot_of(slab, row);
        end = end_of_run(slab, row, INT64_MAX);
        for (int64_t i = slab->column; slot >= 0 && i < slab->column_end; i += RUN_TILE) {
            add_run(slab, row * slab->inner + i, end - row,
                    tsi_number_smaller(slab->column_end - i, RUN_TILE), NULL,
                    &slab->states.first[slot + i].real,
                    is_mean && !counts_rows ? &counts[slot + i].real : NULL);
        }
        if (counts_rows && slot >= 0) {
            counts[slot + slab->column].real += (double)(end - row);
        }
    }
    for (int64_t slot = slab->column; counts_rows && slot < slab->states.step;
         slot += slab->inner) {
        fill(counts + slot, slab->column_end - slab->column, counts[slot]);
    }
}

// The moments of `rows` rows of `count` elements from `at` on: first the means, then the distances.
static void
lift_moments(const struct slab *slab, int64_t at, int64_t rows, int64_t count, struct states tile)
{
    double *means = &tile.first->real;
    double *counts = means + tile.step;
    clear(slab->rule, tile, tile.step);
    add_run(slab, at, rows, count, NULL, means, counts);
    tsi_kernel()->map[TSI_OP_DIVIDE][TESS_F64](count, means, means, counts, NULL);
    add_run(slab, at, rows, count, means, counts + tile.step, NULL);
}

// Neighbouring rows of one group make one state, which saves a division for each element.
static void
sweep_moments(const struct slab *slab, struct states tile)
{
    for (int64_t row = 0, end = 0; row < slab->labels->count; row = end) {
        const int64_t slot = slot_of(slab, row);
        end = end_of_run(slab, row, RUN_ROWS_MAX);
        for (int64_t i = slab->column; slot >= 0 && i < slab->column_end; i += TSI_ORDINAL_TILE) {
            const int64_t count = tsi_ordinal_tile(slab->column_end - i);
            lift_moments(slab, row * slab->inner + i, end - row, count, tile);
            merge_row(TSI_GROUP_MOMENTS, count, states_at(slab->states, slot + i), tile);
        }
    }
}

// Rows that are so short are never divided among threads.
static void
sweep_elements(const struct slab *slab, struct states tile)
{
    const int64_t inner = slab->inner;
    int64_t slots[TSI_ORDINAL_TILE];
    for (int64_t row = 0; row < slab->labels->count;) {
        const int64_t rows = tsi_ordinal_tile((slab->labels->count - row) * inner) / inner;
        for (int64_t at = 0, r = 0, i = 0; at < rows * inner; at++) {
            slots[at] = slot_of(slab, row + r) + i;
            r += i + 1 == inner;
            i = i + 1 == inner ? 0 : i + 1;
        }
        lift(slab, row * inner, rows * inner, tile);
        merge_states(slab->rule->merge, rows * inner, slab->states, tile, slots);
        row += rows;
    }
}

// Takes in the elements from `row` to `end` of a slab whose rows have one element.
static void
sweep_scattered(const struct slab *slab, int64_t row, int64_t end, struct states tile)
{
    int64_t slots[TSI_ORDINAL_TILE];
    for (; row < end; row += TSI_ORDINAL_TILE) {
        const int64_t count = tsi_ordinal_tile(end - row);
        for (int64_t i = 0; i < count; i++) {
            slots[i] = slot_of(slab, row + i);
        }
        lift(slab, row, count, tile);
        merge_states(slab->rule->merge, count, slab->states, tile, slots);
    }
}

static struct slab
slab_at(const struct slab *first, int64_t outer)
{
    struct slab slab = *first;
    slab.start = outer * slab.labels->count * slab.inner;
    slab.states = states_at(first->states, outer * slab.rule->planes * first->states.step);
    return slab;
}

// Groups along the last axes. Each pass over the block's lines takes in the spans without runs, and
// the span with runs that follows them. That one is empty at the end of the labels.
static void
sweep_lines(const struct slab *first, struct tsi_group_block block, struct states tile)
{
    const struct tsi_group_runs_loops loops = TSI_CHOSEN(tsi_group_runs_loops);
    struct tsi_group_runs runs = {
        .labels = first->labels, .first_group = first->first_group, .groups = first->groups};
    for (int64_t row = 0; row < first->labels->count; row = runs.start + runs.length) {
        int64_t end = row;
        while (!loops.find(&runs, end) && runs.length > 0) {
            end += runs.length;
        }
        for (int64_t outer = block.outer; outer < block.outer_end; outer++) {
            const struct slab slab = slab_at(first, outer);
            if (row == 0) {
                clear_groups(slab.rule, slab.states, 1, block);
            }
            sweep_scattered(&slab, row, end, tile);
            if (runs.count > 0) {
                loops.merge(slab.rule, &runs, slab.x, slab.start + end, slab.states);
            }
        }
    }
}

typedef void sweep_function(const struct slab *slab, struct states tile);

static sweep_function *
choose_sweep(const struct tsi_group_rule *rule, int64_t inner)
{
    if (inner < ROW_MIN) {
        return sweep_elements;
    }
    if (rule->merge == TSI_GROUP_ADD_REAL || rule->merge == TSI_GROUP_ADD_COUNTED) {
        return sweep_sums;
    }
    if (tsi_dtype_kind(rule->dtype) == TSI_KIND_FLOAT &&
        (rule->statistic == TESS_STATISTIC_MIN || rule->statistic == TESS_STATISTIC_MAX)) {
        return sweep_extremes;
    }
    return rule->merge == TSI_GROUP_MOMENTS ? sweep_moments : sweep_rows;
}

// `context` is the first slab.
static void
sweep_block(const void *context, struct tsi_group_block block)
{
    struct slab first = *(const struct slab *)context;
    union tsi_group_word tile[PLANES_MAX * TSI_ORDINAL_TILE] = {0};
    fill(tile + TSI_ORDINAL_TILE, TSI_ORDINAL_TILE, (union tsi_group_word){.real = 1});
    if (first.inner == 1) {
        sweep_lines(&first, block, (struct states){tile, TSI_ORDINAL_TILE});
        return;
    }
    first.column = block.column;
    first.column_end = block.column + block.columns;
    sweep_function *const sweep = choose_sweep(first.rule, first.inner);
    for (int64_t outer = block.outer; outer < block.outer_end; outer++) {
        const struct slab slab = slab_at(&first, outer);
        clear_groups(slab.rule, slab.states, slab.inner, block);
        sweep(&slab, (struct states){tile, TSI_ORDINAL_TILE});
    }
}

// The states of the result's groups. Inputs: elements, labels.
tess_status
tsi_function_group_sweep(tess_task *task)
{
    const int64_t axis = tsi_function_axis(task);
    const tess_box *out = &task->results[0];
    struct tsi_group_rule rule;
    struct tsi_function_lines in;
    struct tsi_function_lines made;
    struct slab slab = {.rule = &rule, .x = &task->inputs[0], .labels = &task->inputs[1]};
    if (!tsi_group_rule_read(task, &rule) || slab.x->dtype != rule.dtype ||
        slab.labels->dtype != TESS_I64 ||
        !tsi_ordinal_lines(slab.x, axis, slab.labels->ndim, &in) ||
        in.length != slab.labels->count || !find_planes(task, out, &made) ||
        made.outer != in.outer || made.length != rule.planes || axis + 1 >= out->ndim ||
        made.inner / out->size[axis + 1] != in.inner) {
        return tsi_function_refuse(task);
    }
    slab.inner = in.inner;
    slab.first_group = (uint64_t)out->start[axis + 1];
    slab.groups = (uint64_t)out->size[axis + 1];
    slab.sums = TSI_CHOSEN(tsi_group_sums);
    slab.states = planes_at(out, made, 0, 0);
    return tsi_group_blocks_run(in, sweep_block, &slab);
}
