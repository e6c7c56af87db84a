// SPDX-License-Identifier: Apache-2.0
//
// One sweep for several reductions: mean(x), std(x) and max(x), or the means of u², v² and u·v.
//
// Tile programs over the same loop are put together by value numbering if they share a load or a
// source, and none waits for what comes after the first. The sweep goes before that one, and each
// of them becomes the call that picks its result, so what reads them knows nothing of it. No bit
// changes (sweep.h), so it may depend on the workers' memory.

#include "engine/base/saturate.h"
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
};

static bool
may_be_member(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_REDUCE &&
           tsi_tile_joined(&op->tile) == 0 &&
           tsi_grid_chunk_elements_max(&op->loop) >= ELEMENTS_MIN &&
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
        for (int i = first + 1; i < (int)builder->ops.count && i <= first + LOOKED_AT_MAX; i++) {
            grows = try_member(builder, sweep, first, i, room_bytes) || grows;
        }
    }
}

static bool
insert_op(struct tsi_plan_builder *builder, int at, const struct tsi_chunk_op *op)
{
    if (!tsi_vec_push(&builder->ops, *op)) {
        return false;
    }
    struct tsi_chunk_op *ops = builder->ops.items;
    for (int i = (int)builder->ops.count - 1; i > at; i--) {
        ops[i] = ops[i - 1];
        for (int k = 0; k < ops[i].input_count; k++) {
            ops[i].inputs[k].op = (uint16_t)(ops[i].inputs[k].op + (ops[i].inputs[k].op >= at));
        }
    }
    ops[at] = *op;
    for (size_t i = 0; i < builder->nodes.count; i++) {
        builder->nodes.items[i].op += builder->nodes.items[i].op >= at;
    }
    return true;
}

static bool
emit_sweep(struct tsi_plan_builder *builder, struct sweep *sweep)
{
    struct tsi_arena *arena = &builder->program->arena;
    const int first = sweep->members[0];
    struct tsi_chunk_op op = builder->ops.items[first];
    bool in_memory = tsi_merger_finish(&sweep->merge, arena, &op) && insert_op(builder, first, &op);
    for (int i = 0; i < op.result_count && in_memory; i++) {
        struct tsi_chunk_op *ops = builder->ops.items;
        in_memory = tsi_merger_pick(arena, ops, first, i, &ops[sweep->members[i] + 1]);
    }
    return in_memory;
}

tess_status
tsi_plan_sweep(struct tsi_plan_builder *builder, uint64_t room_bytes)
{
    int reductions = 0;
    for (size_t i = 0; i < builder->ops.count; i++) {
        reductions += builder->ops.items[i].tile.sink == TSI_SINK_REDUCE;
    }
    if (reductions < 2) {
        return TESS_OK;
    }
    struct sweep *sweep = tsi_alloc(sizeof *sweep);
    bool in_memory = sweep != NULL;
    for (int i = 0;
         in_memory && i + 1 < (int)builder->ops.count && builder->ops.count < TSI_PROGRAM_OPS_MAX;
         i++) {
        find_members(builder, sweep, i, room_bytes);
        in_memory = sweep->merge.count.results < 2 || emit_sweep(builder, sweep);
    }
    tsi_free(sweep);
    return in_memory ? TESS_OK : tsi_plan_nomem(builder);
}
