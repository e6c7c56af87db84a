// SPDX-License-Identifier: Apache-2.0
//
// The pass `chains` merges tile programs that read each other's results element by element, such as
// the iterations of a loop. A task then takes each tile through all of them, and stores only the
// arrays that something else needs. No bit changes, so the pass may depend on the workers' memory.
//
// After `bands`, it also merges what is left of an array and its reductions, such as the state of a
// loop and its norm. That saves only one read of the array, so it pays only if picking the array
// copies nothing (engine/exec/fused/bundle.h), and if a chunk would not stay in the cache anyway.

#include "engine/base/threshold.h"
#include "engine/plan/plan_flow.h"
#include "engine/plan/plan_merger.h"

enum {
    MEMBERS_MAX = 512,
    // Each of several results is copied once more when it is picked, so a chain must save this many
    // arrays for each.
    SAVED_PER_RESULT = 2,
    FOLDED_BYTES_MIN = 512 << 10, // of a chunk that is merged with its reductions
};

struct chains {
    struct tsi_flow flow;
    uint64_t room_bytes;
    bool is_for_folds;
    int appended; // the positions before this one are in the new operations
    struct tsi_merger merge;
    // For each member of the current chain:
    struct tsi_merger_counts counts[MEMBERS_MAX]; // after it was added
    int values[MEMBERS_MAX];
    bool may_end[MEMBERS_MAX];
};

static bool
may_be_member(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_TILE && !tsi_chunk_op_may_be_thin(op) &&
           (op->tile.sink == TSI_SINK_STORE ||
            (op->tile.sink == TSI_SINK_REDUCE && tsi_plan_is_in_order(builder, op)));
}

static enum tsi_link
find_link(const void *context, int index, int input)
{
    const struct tsi_plan_builder *builder = context;
    const struct tsi_chunk_op *op = &builder->ops.items[index];
    const struct tsi_chunk_op *source = &builder->ops.items[op->inputs[input].op];
    bool is_linked = op->work == TSI_WORK_TILE && source->work == TSI_WORK_TILE &&
                     source->tile.sink == TSI_SINK_STORE &&
                     tsi_grid_equal(&op->loop, &source->loop);
    for (int a = 0; a < op->loop.ndim && is_linked; a++) {
        const struct tsi_map_axis *rule = &op->inputs[input].map.axis[a];
        is_linked = op->loop.axis[a].size == 1 ||
                    (rule->axis == a && rule->offset == 0 && rule->stride == 1);
    }
    return is_linked && may_be_member(builder, op) && may_be_member(builder, source) &&
                   (tsi_tile_joined(&op->tile) >> input & 1) == 0
               ? TSI_LINK_FLOW
               : TSI_LINK_NONE;
}

// Whether an array may be stored by the task that reduces it. One that is delivered is better
// stored straight into the caller's memory.
static bool
suits_fold(const struct tsi_plan_builder *builder, int index)
{
    const struct tsi_chunk_op *op = &builder->ops.items[index];
    bool suits = op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_STORE &&
                 op->tile.instruction_count > 1 &&
                 tsi_chunk_op_bytes_max(op) >= (size_t)tsi_threshold(FOLDED_BYTES_MIN);
    for (int i = 0; i < builder->program->target_count && suits; i++) {
        const struct tsi_target *target = &builder->program->targets[i];
        suits = target->op != index || target->mode != TSI_TARGET_DELIVER;
    }
    return suits && tsi_plan_is_in_order(builder, op);
}

static enum tsi_link
find_fold_link(const void *context, int index, int input)
{
    const struct tsi_plan_builder *builder = context;
    const struct tsi_chunk_op *op = &builder->ops.items[index];
    return op->tile.sink == TSI_SINK_REDUCE && suits_fold(builder, op->inputs[input].op)
               ? find_link(context, index, input)
               : TSI_LINK_NONE;
}

static bool
add_member(struct chains *chains, int first, int member)
{
    const struct tsi_chunk_op *op = tsi_flow_at(&chains->flow, first + member);
    int given[TSI_OP_INPUTS_MAX];
    for (int k = 0; k < op->input_count; k++) {
        const int position = chains->flow.position[op->inputs[k].op];
        given[k] = position >= first ? chains->values[position - first] : -1;
    }
    chains->values[member] = tsi_merger_add(&chains->merge, op, given);
    chains->counts[member] = chains->merge.count;
    return chains->values[member] >= 0;
}

// Merges as many operations from position `first` on as fit, and returns their number.
static int
grow(struct chains *chains, int first)
{
    const struct tsi_flow *flow = &chains->flow;
    int live[TESS_RESULTS_MAX + 1];
    int results = 0;
    int count = 0;
    chains->merge.count = (struct tsi_merger_counts){0};
    while (count < MEMBERS_MAX && first + count < flow->count && results <= TESS_RESULTS_MAX &&
           flow->order[first + count].component == flow->order[first].component &&
           add_member(chains, first, count)) {
        const int last = first + count++;
        for (int i = results - 1; i >= 0; i--) {
            if (!tsi_flow_outlives(flow, live[i], last + 1)) {
                live[i] = live[--results];
            }
        }
        live[results++] = last;
        const bool is_plain = results == 1 && tsi_flow_at(flow, last)->tile.sink == TSI_SINK_STORE;
        const bool pays = chains->is_for_folds
                              ? tsi_flow_at(flow, last)->tile.sink == TSI_SINK_REDUCE
                              : is_plain || count >= (SAVED_PER_RESULT + 1) * results;
        chains->may_end[count - 1] = pays && results <= TESS_RESULTS_MAX;
    }
    return count;
}

static bool
is_result(const struct tsi_flow *flow, int position, int end)
{
    return position == end - 1 || tsi_flow_outlives(flow, position, end);
}

// Makes `op` of the first `count` members.
static bool
finish(struct chains *chains, int first, int count, struct tsi_chunk_op *op)
{
    const struct tsi_flow *flow = &chains->flow;
    chains->merge.count = chains->counts[count - 1];
    for (int i = 0; i < count; i++) {
        if (is_result(flow, first + i, first + count)) {
            tsi_merger_add_result(&chains->merge, tsi_flow_at(flow, first + i), chains->values[i]);
        }
    }
    *op = *tsi_flow_at(flow, first + count - 1);
    return tsi_merger_finish(&chains->merge, &flow->builder->program->arena, op);
}

static bool
keep_until(struct chains *chains, int end)
{
    bool in_memory = true;
    while (chains->appended < end && in_memory) {
        in_memory = tsi_flow_keep(&chains->flow, chains->appended++);
    }
    return in_memory;
}

static bool
replace(struct chains *chains, int first, int end, struct tsi_chunk_op *op)
{
    struct tsi_flow *flow = &chains->flow;
    bool in_memory = keep_until(chains, first);
    const int merged = (int)flow->ops.count;
    tsi_flow_renumber(flow, op);
    in_memory = in_memory && tsi_flow_append(flow, end - 1, op);
    for (int i = first, result = 0; result < op->result_count && in_memory; i++) {
        in_memory = !is_result(flow, i, end) || tsi_flow_pick(flow, i, merged, result++);
    }
    chains->appended = end;
    return in_memory;
}

// Replaces the longest chain from position `first` on that pays and fits, if there is one.
static bool
merge_from(struct chains *chains, int first)
{
    for (int count = grow(chains, first); count > 1; count--) {
        struct tsi_chunk_op op;
        if (!chains->may_end[count - 1]) {
            continue;
        }
        if (!finish(chains, first, count, &op)) {
            return false;
        }
        if (op.tile.register_count <= TSI_TILE_REGISTERS_MAX &&
            tsi_flow_task_bytes(chains->flow.builder->ops.items, &op) <= chains->room_bytes) {
            return replace(chains, first, first + count, &op);
        }
        count = count / 2 + 1;
    }
    return true;
}

static tess_status
merge_all(struct tsi_plan_builder *builder, const struct tess_session *session, bool is_for_folds,
          uint16_t *ops, int count, bool *has_changed)
{
    struct chains *chains = tsi_alloc(sizeof *chains);
    if (chains == NULL) {
        return tsi_plan_nomem(builder);
    }
    struct tsi_flow *flow = &chains->flow;
    chains->room_bytes = tsi_flow_room_bytes(session);
    chains->is_for_folds = is_for_folds;
    chains->appended = 0;
    bool in_memory =
        tsi_flow_init(flow, builder, is_for_folds ? find_fold_link : find_link, builder);
    for (int i = 0; i + 1 < flow->count && in_memory; i++) {
        if (i >= chains->appended && flow->order[i].component == flow->order[i + 1].component) {
            in_memory = merge_from(chains, i);
        }
    }
    *has_changed = chains->appended > 0;
    in_memory = in_memory && (!*has_changed || keep_until(chains, flow->count));
    if (in_memory && *has_changed) {
        tsi_flow_commit(flow, ops, count);
    }
    tsi_flow_fini(flow);
    tsi_free(chains);
    return in_memory ? TESS_OK : tsi_plan_nomem(builder);
}

tess_status
tsi_plan_chains(struct tsi_plan_builder *builder, const struct tess_session *session, uint16_t *ops,
                int count, bool *has_changed)
{
    return merge_all(builder, session, false, ops, count, has_changed);
}

tess_status
tsi_plan_chain_folds(struct tsi_plan_builder *builder, const struct tess_session *session,
                     uint16_t *ops, int count, bool *has_changed)
{
    bool has_link = false;
    for (size_t i = 0; i < builder->ops.count && session->is_local && !has_link; i++) {
        for (int k = 0; k < builder->ops.items[i].input_count && !has_link; k++) {
            has_link = find_fold_link(builder, (int)i, k) != TSI_LINK_NONE;
        }
    }
    return has_link ? merge_all(builder, session, true, ops, count, has_changed) : TESS_OK;
}
