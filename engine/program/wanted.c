// SPDX-License-Identifier: Apache-2.0
//
// Mostly the answer is known for whole operations: targets are wanted, and so is every operation
// whose chunks are all read by one that is wanted as a whole. Where that cannot be seen from the
// map, single tasks are looked at: one is wanted if one of its users is. The answers are kept, two
// bits a task, and stay what they were.
//
// Looking goes from user to user to a bounded depth, and takes a task for wanted beyond. To err
// that way costs memory, never a chunk that is needed.

#include "engine/program/wanted.h"

#include "engine/base/memory.h"
#include "engine/program/chunk_list.h"

enum { DEPTH_MAX = 64 };

// Whether the elements from `from` to `to`, exclusive, with gaps of `gap` between, meet every chunk
// of an axis that has elements.
static bool
meets_all(const struct tsi_axis *axis, int64_t from, int64_t to, int64_t gap)
{
    const bool overhangs = from < 0 || to > axis->size;
    if (axis->size == 0 || from >= to || to <= 0 || from >= axis->size || (overhangs && gap > 0)) {
        return false;
    }
    const int64_t first = from > 0 ? tsi_axis_find(axis, from) : 0;
    const int64_t last = tsi_axis_find(axis, (to < axis->size ? to : axis->size) - 1);
    if (axis->bounds != NULL) {
        return gap == 0 && first == tsi_axis_find(axis, 0) &&
               last == tsi_axis_find(axis, axis->size - 1);
    }
    return first == 0 && last == axis->count - 1 && (gap == 0 || gap < axis->step);
}

static bool
has_empty_chunk(const struct tsi_axis *axis)
{
    for (int64_t i = 0; axis->bounds != NULL && i < axis->count; i++) {
        if (axis->bounds[i] == axis->bounds[i + 1]) {
            return true;
        }
    }
    return axis->size == 0;
}

static bool
covers_axis(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
            const struct tsi_axis *elements)
{
    const struct tsi_axis chunks = tsi_axis_regular(elements->count, 1);
    const struct tsi_axis *source = rule->by_chunks ? &chunks : elements;
    if (rule->axis < 0) {
        return meets_all(source, rule->offset, rule->offset + rule->extent, 0);
    }
    const struct tsi_axis *named = &loop->axis[rule->axis];
    const int64_t count = rule->by_chunks ? named->count : named->size;
    if (count == 0 || (rule->by_chunks && has_empty_chunk(named))) {
        return false;
    }
    if (rule->list != NULL) {
        return rule->list->is_onto;
    }
    const int64_t span = rule->stride * (count - 1);
    const int64_t distance = rule->stride < 0 ? -rule->stride : rule->stride;
    const int64_t gap = count > 1 && distance > rule->extent ? distance - rule->extent : 0;
    // With gaps, the ends of the span have to be those of the axis for the end chunks to be met.
    return meets_all(source, rule->offset + (span < 0 ? span : 0),
                     rule->offset + (span > 0 ? span : 0) + rule->extent, gap);
}

// Whether each chunk of the source is surely read.
static bool
covers(const struct tsi_index_map *map, const struct tsi_grid *loop, const struct tsi_grid *source)
{
    for (int i = 0; i < loop->ndim; i++) {
        if (loop->axis[i].size == 0) {
            return false;
        }
    }
    for (int i = 0; i < source->ndim; i++) {
        if (!covers_axis(&map->axis[i], loop, &source->axis[i])) {
            return false;
        }
    }
    return true;
}

static bool
is_all_wanted(const struct tsi_wanted *wanted, int op)
{
    const struct tsi_chunk_op *ops = wanted->readers->program->ops;
    const struct tsi_edge_range *range = &wanted->readers->ranges[op];
    if (wanted->ops[op].is_target) {
        return true;
    }
    // Nobody reads an empty chunk, and that of a call may have inputs all the same.
    const struct tsi_grid *array = &ops[op].array;
    for (int a = 0; a < array->ndim && ops[op].work == TSI_WORK_CALL; a++) {
        if (has_empty_chunk(&array->axis[a])) {
            return false;
        }
    }
    for (uint32_t i = 0; i < range->count; i++) {
        const struct tsi_edge *edge = &wanted->readers->edges[range->first + i];
        const struct tsi_chunk_op *user = &ops[edge->op];
        if (wanted->ops[edge->op].is_all &&
            (edge->is_identity || covers(&user->inputs[edge->input].map, &user->loop, array))) {
            return true;
        }
    }
    return false;
}

static bool
are_readers_wanted(const struct tsi_wanted *wanted, int op)
{
    const struct tsi_readers *readers = wanted->readers;
    for (uint32_t i = 0; i < readers->ranges[op].count; i++) {
        const int user = readers->edges[readers->ranges[op].first + i].op;
        if (!wanted->ops[user].is_all && readers->program->ops[user].task_count > 0) {
            return false;
        }
    }
    return true;
}

bool
tsi_wanted_init(struct tsi_wanted *wanted, const struct tsi_readers *readers)
{
    const struct tsi_program *program = readers->program;
    *wanted = (struct tsi_wanted){
        .readers = readers,
        .ops = tsi_calloc((size_t)program->op_count, sizeof *wanted->ops),
        .answers_bytes = ((size_t)program->task_count + 31) / 32 * sizeof *wanted->answers,
    };
    if (wanted->ops == NULL) {
        return false;
    }
    for (int i = 0; i < program->target_count; i++) {
        wanted->ops[program->targets[i].op].is_target = true;
    }
    bool all = true;
    for (int op = program->op_count - 1; op >= 0; op--) {
        wanted->ops[op].is_all = is_all_wanted(wanted, op);
        wanted->ops[op].are_readers_all = are_readers_wanted(wanted, op);
        all = all && (wanted->ops[op].is_all || program->ops[op].task_count == 0);
    }
    if (!all) {
        wanted->answers = tsi_alloc_pages(wanted->answers_bytes);
    }
    return all || wanted->answers != NULL;
}

void
tsi_wanted_fini(struct tsi_wanted *wanted)
{
    tsi_free(wanted->ops);
    tsi_free_pages(wanted->answers, wanted->answers_bytes);
}

enum answer { UNKNOWN, NO, YES };

static bool
look(struct tsi_wanted *wanted, uint32_t op, uint32_t task, int depth)
{
    if (wanted->ops[op].is_all || depth == DEPTH_MAX) {
        return true;
    }
    const enum answer known = (enum answer)(wanted->answers[task / 32] >> (task % 32 * 2) & 3);
    if (known != UNKNOWN) {
        return known == YES;
    }
    const struct tsi_readers *readers = wanted->readers;
    const struct tsi_chunk_op *ops = readers->program->ops;
    const uint32_t chunk = task - ops[op].task_base;
    const uint32_t end = readers->ranges[op].first + readers->ranges[op].count;
    bool is = false;
    uint32_t at = tsi_readers_next(readers, op, chunk, readers->ranges[op].first);
    for (; at < end && !is; at = tsi_readers_next(readers, op, chunk, at + 1)) {
        const struct tsi_edge *edge = &readers->edges[at];
        struct tsi_chunk_set users =
            tsi_program_users(readers->program, edge->op, edge->input, chunk);
        int64_t user = 0;
        while (!is && tsi_chunk_set_next(&users, &user)) {
            is = look(wanted, edge->op, ops[edge->op].task_base + (uint32_t)user, depth + 1);
        }
    }
    wanted->answers[task / 32] |= (uint64_t)(is ? YES : NO) << (task % 32 * 2);
    return is;
}

bool
tsi_wanted_has(struct tsi_wanted *wanted, uint32_t op, uint32_t task)
{
    return look(wanted, op, task, 0);
}
