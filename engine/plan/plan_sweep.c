// SPDX-License-Identifier: Apache-2.0
//
// One sweep for several reductions: mean(x), std(x) and max(x), or the means of u², v² and u·v.
//
// Tile programs over the same loop are put together by value numbering if they share a load or a
// source, and none waits for what comes after the first. The sweep goes before that one, and each
// of them becomes the call that picks its result, so what reads them knows nothing of it. No bit
// changes (sweep.h), so it may depend on the workers' memory.

#include <string.h>

#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/plan/plan_merger.h"

enum {
    // The registers of so many values stay in the second-level cache.
    VALUES_MAX = 32,
    // Of a chunk, so that it is worth the tasks that pick.
    ELEMENTS_MIN = 16384,
    // Operations after the first among which others are looked for.
    LOOKED_AT_MAX = 128,
};

struct sweep {
    struct tsi_merger merge;
    uint64_t bytes;                // that a task has, roughly
    int members[TESS_RESULTS_MAX]; // operations
    int op_count;                  // without the sweeps, which follow until all are found
};

static bool
may_be_member(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_REDUCE &&
           tsi_tile_joined(&op->tile) == 0 &&
           tsi_grid_chunk_elements_max(&op->loop) >= tsi_threshold(ELEMENTS_MIN) &&
           (int64_t)tsi_chunk_op_bytes_max(op) <= 2 * tsi_grid_chunk_elements_max(&op->loop) &&
           tsi_plan_is_in_order(builder, op);
}

// Makes operation `index` a member of a sweep that is to go before operation `first`, if it suits.
static bool
try_member(const struct tsi_plan_builder *builder, struct sweep *sweep, int first, int index,
           uint64_t room_bytes)
{
    const struct tsi_chunk_op *op = &builder->ops.items[index];
    const struct tsi_merger_counts before = sweep->merge.count;
    bool suits = before.results < TESS_RESULTS_MAX && may_be_member(builder, op) &&
                 tsi_grid_equal(&op->loop, &builder->ops.items[first].loop);
    for (int i = 0; i < op->input_count; i++) {
        suits = suits && op->inputs[i].op < first;
    }
    for (int i = 0; i < before.results; i++) {
        suits = suits && sweep->members[i] != index;
    }
    if (!suits) {
        return false;
    }
    const int value = tsi_merger_add(&sweep->merge, op, NULL);
    const struct tsi_merger_counts *now = &sweep->merge.count;
    const uint64_t chunk_bytes = (uint64_t)tsi_grid_chunk_elements_max(&op->loop) * sizeof(double);
    const uint64_t read_bytes =
        tsi_saturate_multiply(chunk_bytes, (uint64_t)(now->inputs - before.inputs));
    const uint64_t bytes =
        tsi_saturate_add(sweep->bytes, tsi_saturate_add(read_bytes, tsi_chunk_op_bytes_max(op)));
    const uint64_t register_bytes =
        (uint64_t)(now->values + before.results) * TSI_TILE_ELEMENTS * sizeof(double);
    const bool shares = before.results == 0 || now->reused > before.reused;
    if (value < 0 || !shares || now->values > VALUES_MAX ||
        tsi_saturate_add(bytes, register_bytes) > room_bytes) {
        sweep->merge.count = before;
        return false;
    }
    sweep->bytes = bytes;
    sweep->members[before.results] = index;
    tsi_merger_add_result(&sweep->merge, op, value);
    return true;
}

// One member may link another to the sweep, as u·v does v² to u².
static void
find_members(const struct tsi_plan_builder *builder, struct sweep *sweep, int first,
             uint64_t room_bytes)
{
    sweep->merge.count = (struct tsi_merger_counts){0};
    sweep->bytes = 0;
    bool grows = try_member(builder, sweep, first, first, room_bytes);
    while (grows) {
        grows = false;
        for (int i = first + 1; i < sweep->op_count && i <= first + LOOKED_AT_MAX; i++) {
            grows = try_member(builder, sweep, first, i, room_bytes) || grows;
        }
    }
}

static bool
append_sweep(struct tsi_plan_builder *builder, struct sweep *sweep)
{
    struct tsi_arena *arena = &builder->program->arena;
    const int index = (int)builder->ops.count;
    struct tsi_chunk_op op = builder->ops.items[sweep->members[0]];
    bool in_memory =
        tsi_merger_finish(&sweep->merge, arena, &op) && tsi_vec_push(&builder->ops, op);
    for (int i = 0; i < op.result_count && in_memory; i++) {
        struct tsi_chunk_op *ops = builder->ops.items;
        in_memory = tsi_merger_pick(arena, ops, index, i, &ops[sweep->members[i]]);
    }
    return in_memory;
}

// Moves the sweeps, which are the operations from `op_count` on, before their first members.
// `places` has these members at first, and the new numbers of all operations afterwards.
static bool
move_sweeps(struct tsi_plan_builder *builder, int op_count, int *places)
{
    struct tsi_chunk_op *ops = builder->ops.items;
    int left = (int)builder->ops.count - op_count;
    struct tsi_chunk_op *sweeps = tsi_calloc((size_t)left, sizeof *sweeps);
    if (sweeps == NULL) {
        return false;
    }
    memcpy(sweeps, ops + op_count, (size_t)left * sizeof *sweeps);
    for (int i = op_count - 1; i >= 0; i--) {
        places[i] = i + left;
        ops[i + left] = ops[i];
        if (left > 0 && places[op_count + left - 1] == i) {
            left--;
            places[op_count + left] = i + left;
            ops[i + left] = sweeps[left];
        }
    }
    tsi_free(sweeps);
    return true;
}

static void
renumber(struct tsi_plan_builder *builder, const int *places)
{
    for (size_t i = 0; i < builder->ops.count; i++) {
        const struct tsi_chunk_op *op = &builder->ops.items[i];
        for (int k = 0; k < op->input_count; k++) {
            op->inputs[k].op = (uint16_t)places[op->inputs[k].op];
        }
    }
    for (size_t i = 0; i < builder->nodes.count; i++) {
        struct tsi_plan_node *node = &builder->nodes.items[i];
        node->op = node->op >= 0 ? places[node->op] : -1;
    }
}

static bool
make_sweeps(struct tsi_plan_builder *builder, struct sweep *sweep, int *places, uint64_t room_bytes)
{
    sweep->op_count = (int)builder->ops.count;
    for (int i = 0; i + 1 < sweep->op_count && builder->ops.count < TSI_PROGRAM_OPS_MAX; i++) {
        find_members(builder, sweep, i, room_bytes);
        places[builder->ops.count] = i;
        if (sweep->merge.count.results > 1 && !append_sweep(builder, sweep)) {
            return false;
        }
    }
    if ((int)builder->ops.count == sweep->op_count) {
        return true;
    }
    if (!move_sweeps(builder, sweep->op_count, places)) {
        return false;
    }
    renumber(builder, places);
    return true;
}

tess_status
tsi_plan_sweep(struct tsi_plan_builder *builder, uint64_t room_bytes)
{
    size_t reductions = 0;
    for (size_t i = 0; i < builder->ops.count; i++) {
        reductions += builder->ops.items[i].tile.sink == TSI_SINK_REDUCE;
    }
    if (reductions < 2) {
        return TESS_OK;
    }
    struct sweep *sweep = tsi_alloc(sizeof *sweep);
    int *places = tsi_calloc(builder->ops.count + reductions, sizeof *places);
    const bool in_memory =
        sweep != NULL && places != NULL && make_sweeps(builder, sweep, places, room_bytes);
    tsi_free(places);
    tsi_free(sweep);
    return in_memory ? TESS_OK : tsi_plan_nomem(builder);
}
