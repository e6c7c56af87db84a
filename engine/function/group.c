// SPDX-License-Identifier: Apache-2.0
//
// Statistics of groups. An element is first made the state of a group of one, a tile at a time; so
// taking in elements and merging the states of two tasks are the same loop. Its order is that of
// the elements, then of the tasks.

#include "engine/function/group.h"

#include <math.h>

#include "engine/base/dtype.h"
#include "engine/function/function.h"
#include "engine/function/ordinal.h"
#include "engine/kernel/kernel.h"

#define PLANES_MAX 3
#define WORD INT64_C(8)
// Elements in a row with one label from which on they are taken in side by side.
#define ROW_MIN 32

struct states {
    union tsi_group_word *first;
    int64_t step; // from plane to plane
};

// What "group_sweep" goes through: the elements from `start` on with one index on the axes before.
struct slab {
    const struct tsi_group_rule *rule;
    const tess_box *x;
    const tess_box *labels;
    int64_t start;
    int64_t inner;
    uint64_t first_group;
    uint64_t groups;
    struct states states;
};

static struct states
states_at(struct states states, int64_t at)
{
    return (struct states){states.first + at, states.step};
}

static void
fill(union tsi_group_word *words, int64_t count, union tsi_group_word value)
{
    for (int64_t i = 0; i < count; i++) {
        words[i].whole = value.whole;
    }
}

// The states of no elements.
static void
clear(const struct tsi_group_rule *rule, struct states states)
{
    fill(states.first, rule->planes * states.step, rule->nothing);
    if (rule->merge == TSI_GROUP_MULTIPLY_COMPLEX) {
        fill(states.first, states.step, (union tsi_group_word){.real = 1});
    }
}

static inline void
merge_factors(struct states a, struct states b)
{
    const double x = a.first->real;
    const double y = a.first[a.step].real;
    a.first->real = x * b.first->real - y * b.first[b.step].real;
    a.first[a.step].real = x * b.first[b.step].real + y * b.first->real;
}

static inline void
merge_moments(struct states a, struct states b)
{
    const double had = a.first[a.step].real;
    const double more = b.first[b.step].real;
    if (more > 0) {
        const double apart = b.first->real - a.first->real;
        const double moved = apart * (more / (had + more));
        a.first->real += moved;
        a.first[a.step].real = had + more;
        a.first[2 * a.step].real += b.first[2 * b.step].real + had * apart * moved;
    }
}

static inline void
merge_least(struct states a, struct states b)
{
    if (b.first->whole < a.first->whole ||
        (b.first->whole == a.first->whole && b.first[b.step].whole < a.first[a.step].whole)) {
        a.first[0] = b.first[0];
        a.first[a.step] = b.first[b.step];
    }
}

// State i of `from` goes into state slots[i] of `into`, unless that is negative; without `slots`
// into state i.
#define MERGE_EACH(statement)                                                                      \
    for (int64_t i = 0; i < count; i++) {                                                          \
        if (slots == NULL || slots[i] >= 0) {                                                      \
            const struct states a = states_at(into, slots == NULL ? i : slots[i]);                 \
            const struct states b = states_at(from, i);                                            \
            statement;                                                                             \
        }                                                                                          \
    }

static inline __attribute__((always_inline)) void
merge_states(enum tsi_group_merge merge, int64_t count, struct states into, struct states from,
             const int64_t *slots)
{
    switch (merge) {
    case TSI_GROUP_ADD_WHOLE:
        MERGE_EACH(a.first->whole += b.first->whole)
        break;
    case TSI_GROUP_MULTIPLY_WHOLE:
        MERGE_EACH(a.first->whole *= b.first->whole)
        break;
    case TSI_GROUP_ADD_REAL:
        MERGE_EACH(a.first->real += b.first->real)
        break;
    case TSI_GROUP_MULTIPLY_REAL:
        MERGE_EACH(a.first->real *= b.first->real)
        break;
    case TSI_GROUP_MULTIPLY_COMPLEX:
        MERGE_EACH(merge_factors(a, b))
        break;
    case TSI_GROUP_ADD_COUNTED:
        MERGE_EACH(a.first->real += b.first->real; a.first[a.step].real += b.first[b.step].real)
        break;
    case TSI_GROUP_MOMENTS:
        MERGE_EACH(merge_moments(a, b))
        break;
    case TSI_GROUP_LEAST:
        MERGE_EACH(merge_least(a, b))
        break;
    }
}

static void
merge_row(enum tsi_group_merge merge, int64_t count, struct states into, struct states from)
{
    if (merge != TSI_GROUP_ADD_REAL && merge != TSI_GROUP_ADD_COUNTED) {
        merge_states(merge, count, into, from, NULL);
        return;
    }
    for (int plane = 0; plane <= (merge == TSI_GROUP_ADD_COUNTED); plane++) {
        union tsi_group_word *sums = into.first + plane * into.step;
        tsi_kernel()->map[TSI_OP_ADD][TESS_F64](count, sums, sums, from.first + plane * from.step,
                                                NULL);
    }
}

// A NaN that is not left out is less than everything; the key 0 is that of a NaN too.
static void
lift_pairs(const struct slab *slab, int64_t at, int64_t count, struct states tile)
{
    const struct tsi_group_rule *rule = slab->rule;
    union tsi_group_word *keys = tile.first + rule->key_plane * tile.step;
    union tsi_group_word *places = tile.first + (1 - rule->key_plane) * tile.step;
    tsi_ordinal_read(slab->x, slab->start + at, count, rule->key_flags, (uint64_t *)keys, 1);
    for (int64_t i = 0, row = at / slab->inner; i < count; row++) {
        const uint64_t place = tsi_ordinal_place(slab->labels, row);
        for (; i < count && at + i < (row + 1) * slab->inner; i++) {
            places[i].whole = rule->statistic == TESS_STATISTIC_LAST ? INT64_MAX - place : place;
        }
    }
    const uint64_t missing = tsi_ordinal_missing(rule->dtype);
    const uint64_t nan = (rule->key_flags & TSI_ORDINAL_FALLING) != 0 ? ~missing : missing;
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

// Where nothing is left out, a row of a mean is counted once, and float64 are added as they lie.
static void
sweep_rows(const struct slab *slab, struct states tile)
{
    const struct tsi_group_rule *rule = slab->rule;
    const bool counts_rows = rule->merge == TSI_GROUP_ADD_COUNTED && !rule->skips_nan;
    const enum tsi_group_merge merge = counts_rows ? TSI_GROUP_ADD_REAL : rule->merge;
    const bool in_place =
        merge == TSI_GROUP_ADD_REAL && !rule->skips_nan && rule->dtype == TESS_F64;
    union tsi_group_word *counts = slab->states.first + slab->states.step;
    for (int64_t row = 0; row < slab->labels->count; row++) {
        const int64_t slot = slot_of(slab, row);
        for (int64_t i = 0; slot >= 0 && i < slab->inner; i += TSI_ORDINAL_TILE) {
            const int64_t count = tsi_ordinal_tile(slab->inner - i);
            if (in_place) {
                tile.first =
                    (union tsi_group_word *)slab->x->data + slab->start + row * slab->inner + i;
            } else {
                lift(slab, row * slab->inner + i, count, tile);
            }
            merge_row(merge, count, states_at(slab->states, slot + i), tile);
        }
        if (counts_rows && slot >= 0) {
            counts[slot].real++;
        }
    }
    for (int64_t slot = 0; counts_rows && slot < slab->states.step; slot += slab->inner) {
        fill(counts + slot, slab->inner, counts[slot]);
    }
}

static void
sweep_elements(const struct slab *slab, struct states tile)
{
    const int64_t inner = slab->inner;
    int64_t slots[TSI_ORDINAL_TILE];
    for (int64_t row = 0; row < slab->labels->count;) {
        const int64_t rows = tsi_ordinal_tile((slab->labels->count - row) * inner) / inner;
        for (int64_t i = 0; i < inner; i++) {
            for (int64_t r = 0; r < rows; r++) {
                slots[r * inner + i] = slot_of(slab, row + r) + i;
            }
        }
        lift(slab, row * inner, rows * inner, tile);
        merge_states(slab->rule->merge, rows * inner, slab->states, tile, slots);
        row += rows;
    }
}

// A box of states as lines along its planes.
static bool
find_planes(const tess_task *task, const tess_box *box, struct tsi_function_lines *lines)
{
    return box->dtype == TESS_U64 &&
           tsi_ordinal_lines(box, task->arguments.integers[TSI_GROUP_AXIS], 1, lines);
}

static struct states
planes_at(const tess_box *box, struct tsi_function_lines lines, int64_t outer, int64_t plane)
{
    return (struct states){(union tsi_group_word *)box->data +
                               (outer * lines.length + plane) * lines.inner,
                           lines.inner};
}

// The states of the result's groups. Inputs: elements, labels.
tess_status
tsi_function_group_sweep(tess_task *task)
{
    const int64_t axis = task->arguments.integers[TSI_GROUP_AXIS];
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
    union tsi_group_word tile[PLANES_MAX * TSI_ORDINAL_TILE] = {0};
    fill(tile + TSI_ORDINAL_TILE, TSI_ORDINAL_TILE, (union tsi_group_word){.real = 1});
    slab.inner = in.inner;
    slab.first_group = (uint64_t)out->start[axis + 1];
    slab.groups = (uint64_t)out->size[axis + 1];
    for (int64_t outer = 0; outer < in.outer; outer++) {
        slab.start = outer * in.length * in.inner;
        slab.states = planes_at(out, made, outer, 0);
        clear(&rule, slab.states);
        (in.inner >= ROW_MIN ? sweep_rows
                             : sweep_elements)(&slab, (struct states){tile, TSI_ORDINAL_TILE});
    }
    return TESS_OK;
}

tess_status
tsi_function_group_merge(tess_task *task)
{
    struct tsi_group_rule rule;
    struct tsi_function_lines in;
    struct tsi_function_lines made;
    if (!tsi_group_rule_read(task, &rule) || !find_planes(task, &task->inputs[0], &in) ||
        !find_planes(task, &task->results[0], &made) || made.outer != in.outer ||
        made.inner != in.inner || made.length != rule.planes || in.length % rule.planes != 0) {
        return tsi_function_refuse(task);
    }
    for (int64_t outer = 0; outer < in.outer; outer++) {
        const struct states into = planes_at(&task->results[0], made, outer, 0);
        clear(&rule, into);
        for (int64_t plane = 0; plane < in.length; plane += rule.planes) {
            merge_row(rule.merge, in.inner, into, planes_at(&task->inputs[0], in, outer, plane));
        }
    }
    return TESS_OK;
}

// The statistic of a state: a float64, an integer of 64 bits, or a key.
static union tsi_group_word
finish(const struct tsi_group_rule *rule, struct states state, double ddof)
{
    if (rule->merge == TSI_GROUP_ADD_COUNTED) {
        return (union tsi_group_word){.real = state.first->real / state.first[state.step].real};
    }
    if (rule->merge == TSI_GROUP_MOMENTS) {
        const double count = state.first[state.step].real;
        const double variance =
            count > ddof && count > 0 ? state.first[2 * state.step].real / (count - ddof) : NAN;
        return (union tsi_group_word){.real = rule->statistic == TESS_STATISTIC_STD ? sqrt(variance)
                                                                                    : variance};
    }
    if (rule->merge != TSI_GROUP_LEAST) {
        return *state.first;
    }
    const union tsi_group_word place = state.first[(1 - rule->key_plane) * state.step];
    const uint64_t key = state.first[rule->key_plane * state.step].whole;
    if (rule->statistic >= TESS_STATISTIC_ARGMIN) {
        return place;
    }
    const uint64_t rising = (rule->key_flags & TSI_ORDINAL_FALLING) != 0 ? ~key : key;
    return (union tsi_group_word){
        .whole = place.whole == UINT64_MAX ? tsi_ordinal_missing(rule->dtype) : rising};
}

tess_status
tsi_function_group_finish(tess_task *task)
{
    const tess_box *out = &task->results[0];
    struct tsi_group_rule rule;
    struct tsi_function_lines in;
    if (!tsi_group_rule_read(task, &rule) || !find_planes(task, &task->inputs[0], &in) ||
        in.length != rule.planes || out->count != in.outer * in.inner ||
        !(rule.dtype == TESS_C128 ? out->dtype == TESS_C128 : tsi_dtype_is_real((int)out->dtype))) {
        return tsi_function_refuse(task);
    }
    const bool is_whole = rule.merge <= TSI_GROUP_MULTIPLY_WHOLE || rule.merge == TSI_GROUP_LEAST;
    for (int64_t at = 0; at < out->count;) {
        union tsi_group_word tile[TSI_ORDINAL_TILE];
        const struct states states =
            states_at(planes_at(&task->inputs[0], in, at / in.inner, 0), at % in.inner);
        const int64_t count = tsi_ordinal_tile(in.inner - at % in.inner);
        for (int64_t i = 0; i < count; i++) {
            tile[i] = finish(&rule, states_at(states, i), task->arguments.reals[0]);
        }
        if (rule.merge == TSI_GROUP_MULTIPLY_COMPLEX) {
            tsi_kernel_copy(count, 2, WORD, (double *)out->data + 2 * at, 2 * WORD, WORD,
                            states.first, WORD, states.step * WORD);
        } else if (rule.merge == TSI_GROUP_LEAST && rule.statistic < TESS_STATISTIC_ARGMIN) {
            tsi_ordinal_write(out, at, count, 0, (const uint64_t *)tile, 1);
        } else {
            tsi_ordinal_write_as(out, at, count, is_whole ? TESS_I64 : TESS_F64, tile);
        }
        at += count;
    }
    return TESS_OK;
}
