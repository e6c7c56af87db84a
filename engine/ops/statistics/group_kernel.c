// SPDX-License-Identifier: Apache-2.0
//
// Merges the states that group_sweep_kernel.c makes, in the order of their tasks, and turns them
// into statistics.

#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/ops/statistics/group_states_kernel.h"

struct work {
    const tess_task *task;
    struct tsi_group_rule rule;
    struct tsi_function_lines in;
    struct tsi_function_lines made;
    const tess_box *carried; // the states that a step of a chain starts from, or NULL
};

// Returns the states of the result at `outer`, after setting the block's columns of all groups.
static struct states
start_states(const struct work *work, int64_t outer, int64_t inner, struct tsi_group_block block)
{
    const struct states into = planes_at(work->task->results, work->made, outer, 0);
    if (work->carried == NULL) {
        clear_groups(&work->rule, into, inner, block);
        return into;
    }
    const struct states from = planes_at(work->carried, work->made, outer, 0);
    for (int64_t at = block.column; at < work->rule.planes * into.step; at += inner) {
        memcpy(into.first + at, from.first + at, (size_t)(block.columns * WORD));
    }
    return into;
}

// Finds the carried states, which follow `count` other inputs. Returns false if they are not valid.
static bool
find_carried(struct work *work, int count)
{
    work->carried = work->task->input_count > count ? &work->task->inputs[count] : NULL;
    return work->carried == NULL || tsi_function_is_like_result(work->task, work->carried);
}

static void
merge_block(const void *context, struct tsi_group_block block)
{
    const struct work *work = context;
    for (int64_t outer = block.outer; outer < block.outer_end; outer++) {
        const struct states into =
            states_at(start_states(work, outer, work->made.inner, block), block.column);
        for (int64_t plane = 0; plane < work->in.length; plane += work->rule.planes) {
            const struct states from = planes_at(&work->task->inputs[0], work->in, outer, plane);
            merge_row(work->rule.merge, block.columns, into, states_at(from, block.column));
        }
    }
}

tess_status
tsi_function_group_merge(tess_task *task)
{
    if (task->inputs->count == 0) {
        return tsi_function_keep_last(task);
    }
    struct tsi_group_rule rule;
    struct tsi_function_lines in;
    struct tsi_function_lines made;
    if (!tsi_group_rule_read(task, &rule) || !find_planes(task, &task->inputs[0], &in) ||
        !find_planes(task, &task->results[0], &made) || made.outer != in.outer ||
        made.inner != in.inner || made.length != rule.planes || in.length % rule.planes != 0) {
        return tsi_function_refuse(task);
    }
    struct work work = {task, rule, in, made, NULL};
    return find_carried(&work, 1) ? tsi_group_blocks_run(in, merge_block, &work)
                                  : tsi_function_refuse(task);
}

static void
regroup_block(const void *context, struct tsi_group_block block)
{
    const struct work *work = context;
    const int64_t axis = tsi_function_axis(work->task);
    const tess_box *out = &work->task->results[0];
    const tess_box *labels = &work->task->inputs[1];
    const int64_t inner = work->in.inner / labels->count;
    for (int64_t outer = block.outer; outer < block.outer_end; outer++) {
        const struct states from = planes_at(&work->task->inputs[0], work->in, outer, 0);
        const struct states into = start_states(work, outer, inner, block);
        for (int64_t row = 0; row < labels->count; row++) {
            const uint64_t slot =
                ((const uint64_t *)labels->data)[row] - (uint64_t)out->start[axis + 1];
            if (slot < (uint64_t)out->size[axis + 1]) {
                merge_row(work->rule.merge, block.columns,
                          states_at(into, (int64_t)slot * inner + block.column),
                          states_at(from, row * inner + block.column));
            }
        }
    }
}

// The states of the result's groups. Inputs: states, and a label for each of their groups.
tess_status
tsi_function_group_regroup(tess_task *task)
{
    if (task->inputs->count == 0) {
        return tsi_function_keep_last(task);
    }
    const int64_t axis = tsi_function_axis(task);
    const tess_box *from = &task->inputs[0];
    const tess_box *out = &task->results[0];
    struct tsi_group_rule rule;
    struct tsi_function_lines in;
    struct tsi_function_lines made;
    const tess_box *labels = &task->inputs[1];
    if (!tsi_group_rule_read(task, &rule) || !find_planes(task, from, &in) ||
        !find_planes(task, out, &made) || made.outer != in.outer || in.length != rule.planes ||
        made.length != rule.planes || axis + 1 >= from->ndim || axis + 1 >= out->ndim ||
        labels->dtype != TESS_I64 || labels->count != from->size[axis + 1] ||
        made.inner / out->size[axis + 1] != in.inner / labels->count) {
        return tsi_function_refuse(task);
    }
    struct work work = {task, rule, in, made, NULL};
    const struct tsi_function_lines rows = {
        .outer = in.outer, .length = in.length * labels->count, .inner = in.inner / labels->count};
    return find_carried(&work, 2) ? tsi_group_blocks_run(rows, regroup_block, &work)
                                  : tsi_function_refuse(task);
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
        const bool is_defined = count > ddof && count > 0 && isfinite(state.first->real);
        const double variance =
            is_defined ? state.first[2 * state.step].real / (count - ddof) : NAN;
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

// The axis of the planes is dropped.
void
tsi_rule_group_finish(const void *parameters, const struct tsi_grid *const *inputs,
                      struct tsi_grid *result)
{
    result->ndim--;
    for (int a = ((const tsi_group_finish_parameters *)parameters)->axis; a < result->ndim; a++) {
        result->axis[a] = inputs[0]->axis[a + 1];
    }
}

// The columns of `block` are elements of the result.
static void
finish_block(const void *context, struct tsi_group_block block)
{
    const struct work *work = context;
    const tess_task *task = work->task;
    const tess_box *out = &task->results[0];
    const struct tsi_group_rule rule = work->rule;
    const struct tsi_function_lines in = work->in;
    const int64_t end = block.column + block.columns;
    const double ddof = TSI_PARAMETERS(group_finish, task)->ddof;
    const bool is_whole = rule.merge <= TSI_GROUP_MULTIPLY_WHOLE || rule.merge == TSI_GROUP_LEAST;
    for (int64_t at = block.column; at < end;) {
        union tsi_group_word tile[TSI_ORDINAL_TILE];
        const struct states states =
            states_at(planes_at(&task->inputs[0], in, at / in.inner, 0), at % in.inner);
        const int64_t count =
            tsi_ordinal_tile(tsi_number_smaller(in.inner - at % in.inner, end - at));
        for (int64_t i = 0; i < count; i++) {
            tile[i] = finish(&rule, states_at(states, i), ddof);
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
    const struct work work = {.task = task, .rule = rule, .in = in};
    const struct tsi_function_lines flat = {.outer = 1, .length = in.length, .inner = out->count};
    return tsi_group_blocks_run(flat, finish_block, &work);
}
