// SPDX-License-Identifier: Apache-2.0
//
// The pass `bands` replaces operations by fused ones (engine/program/fused.h). It divides each
// component of the data flow into groups, from the end backwards, because the last operation of a
// group determines its tasks. It then emits the groups in order. No bit changes, so the pass may
// depend on the workers' memory: a group that would not fit is halved.
//
// A fused operation reads the results of another where they are. They are picked, which copies
// them, only for targets and for readers that cannot be stages.

#include "engine/base/threshold.h"
#include "engine/plan/plan_stage.h"

enum { BUFFER_BYTES_MAX = 16 << 20, LOOKED_AT_MIN = 32 };

struct entry {
    bool may_be_stage;
    bool has_owner; // its array is one of several results
    uint8_t result;
    int owner;     // the new operation with these results
    int group_end; // the position after the group that begins with it; 0 if none does
};

struct fusion {
    struct tsi_flow flow;
    uint64_t room_bytes;
    struct entry *entries; // by operation
    bool *is_picked;       // likewise
    struct tsi_stages *stages;
};

// A fused operation before it is copied into the program.
struct draft {
    struct tsi_chunk_op op;
    struct tsi_fused fused;
    struct tsi_input inputs[TSI_OP_INPUTS_MAX];
    int origins[TSI_OP_INPUTS_MAX]; // the builder's operation for each source
};

static bool
is_one_band(const struct tsi_chunk_op *op)
{
    return tsi_grid_chunk_count(&op->loop) == 1 &&
           tsi_grid_element_count(&op->loop) <= tsi_threshold(TSI_STAGE_UNBANDED_MAX);
}

// Whether a TILE follows its source on the first axis and on those with several chunks.
static bool
follows(const struct tsi_chunk_op *op, const struct tsi_index_map *map,
        const struct tsi_grid *source)
{
    bool does = true;
    for (int a = 0; (a < op->loop.ndim || a < map->ndim) && does; a++) {
        const bool matters = a == 0 || (a < op->loop.ndim && op->loop.axis[a].count > 1) ||
                             (a < map->ndim && source->axis[a].count > 1);
        does = !matters ||
               (a < op->loop.ndim && a < map->ndim &&
                (map->axis[a].axis < 0 ? op->loop.axis[a].size == 1
                                       : map->axis[a].axis == a && map->axis[a].stride == 1));
    }
    return does;
}

static enum tsi_link
find_link(const void *context, int index, int k)
{
    const struct fusion *fusion = context;
    const struct tsi_chunk_op *op = &fusion->flow.builder->ops.items[index];
    const struct tsi_input *input = &op->inputs[k];
    const struct tsi_chunk_op *source = &fusion->flow.builder->ops.items[input->op];
    if (!fusion->entries[index].may_be_stage) {
        return TSI_LINK_NONE;
    }
    // Thin tiles are folded much faster by themselves than from the buffer of a stage.
    const bool folds_thin_tiles = op->tile.sink == TSI_SINK_REDUCE &&
                                  tsi_chunk_op_may_be_thin(op) && !tsi_fused_may_fold_rows(op);
    const bool has_bands =
        fusion->entries[input->op].may_be_stage &&
        (!tsi_fused_accumulates(source) || (tsi_fused_may_fold_rows(source) && !folds_thin_tiles));
    if (op->work == TSI_WORK_MATMUL) {
        const bool is_along =
            input->map.ndim > 0 && input->map.axis[0].axis == tsi_fused_product_axis(op);
        return !is_along ? TSI_LINK_NONE : has_bands ? TSI_LINK_FLOW : TSI_LINK_SHARED;
    }
    return has_bands && (op->work == TSI_WORK_CALL || follows(op, &input->map, &source->array) ||
                         (is_one_band(op) && is_one_band(source)))
               ? TSI_LINK_FLOW
               : TSI_LINK_NONE;
}

// Whether several tasks of `op` each read a part of one chunk. Workers should exchange only these
// parts (plan_part.c), but a fused operation takes its inputs whole.
static bool
divides_chunks(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    bool does = false;
    for (int k = 0; k < op->input_count && op->work != TSI_WORK_CALL; k++) {
        const struct tsi_grid *source = &builder->ops.items[op->inputs[k].op].array;
        const bool is_large =
            tsi_grid_element_count(source) > tsi_threshold(TSI_STAGE_UNBANDED_MAX);
        for (int a = 0; a < source->ndim && is_large && !does; a++) {
            const int axis = op->inputs[k].map.axis[a].axis;
            does = axis >= 0 && op->loop.axis[axis].count > 1 &&
                   tsi_axis_chunk_size_max(&op->loop.axis[axis]) <=
                       tsi_axis_chunk_size_max(&source->axis[a]) / 2;
        }
    }
    return does;
}

static void
classify(struct fusion *fusion, const struct tsi_plan_builder *builder, bool is_local)
{
    for (size_t i = 0; i < builder->ops.count; i++) {
        const struct tsi_chunk_op *op = &builder->ops.items[i];
        const bool may = fusion->entries[i].may_be_stage =
            tsi_stage_is_possible(builder, op) && (is_local || !divides_chunks(builder, op));
        fusion->is_picked[i] = may && tsi_fused_accumulates(op);
        for (int k = 0; k < op->input_count && !may; k++) {
            fusion->is_picked[op->inputs[k].op] = true;
        }
    }
    for (int i = 0; i < builder->program->target_count; i++) {
        fusion->is_picked[builder->program->targets[i].op] = true;
    }
}

// Returns the number of groups. A search looks twice as far as the previous group was long, so the
// time is proportional to the number of operations.
static int
find_groups(struct fusion *fusion)
{
    const struct tsi_flow *flow = &fusion->flow;
    int groups = 0;
    int length = TSI_FUSED_STAGES_MAX;
    for (int end = flow->count; end > 1 && flow->count + groups < TSI_PROGRAM_OPS_MAX;) {
        int first = end - 1;
        while (first > 0 && end - first < 2 * length + LOOKED_AT_MIN &&
               flow->order[first - 1].component == flow->order[first].component) {
            first--;
        }
        if (first == end - 1) {
            end--;
            continue;
        }
        const int fitting = tsi_stages_fill(fusion->stages, flow, first, end);
        const int stage = tsi_stages_choose(fusion->stages, flow, fitting, fusion->is_picked);
        length = fusion->stages->fused.inner.op_count - stage;
        if (length > 1) {
            fusion->entries[flow->order[end - length].op].group_end = end;
            groups++;
        }
        end -= length > 1 ? length : 1;
    }
    return groups;
}

// The chunks that the array of the builder's operation `op` has among the new operations.
static const struct tsi_grid *
find_grid(const struct fusion *fusion, int op)
{
    const struct entry *entry = &fusion->entries[op];
    const struct tsi_chunk_op *ops = fusion->flow.ops.items;
    return entry->has_owner ? &ops[entry->owner].results[entry->result].grid
                            : &ops[fusion->flow.renumbered[op]].array;
}

// Gives that array an operation of its own with its original chunks, if it has none.
static bool
pick(struct fusion *fusion, int op)
{
    struct tsi_flow *flow = &fusion->flow;
    struct entry *entry = &fusion->entries[op];
    const struct tsi_grid *grid = &flow->builder->ops.items[op].array;
    if (entry->has_owner && !tsi_flow_pick(flow, flow->position[op], entry->owner, entry->result)) {
        return false;
    }
    struct tsi_chunk_op move;
    entry->has_owner = false;
    return tsi_grid_equal(find_grid(fusion, op), grid) ||
           (tsi_plan_move(&flow->builder->program->arena, flow->ops.items, flow->renumbered[op],
                          grid, &move) &&
            tsi_flow_append(flow, flow->position[op], &move));
}

static int
find_origin(const struct draft *draft, int origin)
{
    int found = 0;
    while (found < draft->fused.source_count && draft->origins[found] != origin) {
        found++;
    }
    return found;
}

static bool
add_source(const struct fusion *fusion, int stage, int k, struct draft *draft)
{
    const struct tsi_flow *flow = &fusion->flow;
    const int origin = tsi_stages_origin(fusion->stages, &fusion->stages->ops[stage].inputs[k]);
    const struct entry *entry = &fusion->entries[origin];
    const int number = find_origin(draft, origin);
    struct tsi_index_map reach;
    // The bits of a product depend on the chunks of its inputs.
    const struct tsi_grid *grid = find_grid(fusion, origin);
    const bool changes_bits = fusion->stages->ops[stage].work == TSI_WORK_MATMUL &&
                              !tsi_grid_equal(grid, &flow->builder->ops.items[origin].array);
    if (number == TSI_OP_INPUTS_MAX || changes_bits ||
        !tsi_stages_reach(fusion->stages, stage, k, grid, &reach)) {
        return false;
    }
    const int source = entry->has_owner ? entry->owner : flow->renumbered[origin];
    // If a result is longer than the array of its operation, the last chunk has the excess.
    const struct tsi_grid *outer = &flow->ops.items[source].array;
    for (int a = 0; a < outer->ndim && a < grid->ndim; a++) {
        const int64_t excess = grid->axis[a].size - outer->axis[a].size;
        if (excess > 0 && (outer->axis[a].count > 1 || reach.axis[a].axis >= 0)) {
            reach.axis[a].offset -= excess;
            reach.axis[a].extent += excess;
        }
    }
    const int input = tsi_stages_cover(fusion->stages, stage, flow, source, &reach, &draft->op);
    draft->origins[number] = origin;
    draft->fused.sources[number] =
        (struct tsi_fused_source){(uint8_t)input, entry->has_owner ? entry->result : 0};
    draft->fused.source_count += number == draft->fused.source_count;
    return input >= 0;
}

// Finds the sources, inputs and outputs of the current stages. False if there are too many.
static bool
make_draft(const struct fusion *fusion, struct draft *draft)
{
    const struct tsi_stages *stages = fusion->stages;
    const int count = stages->fused.inner.op_count;
    struct tsi_fused *fused = &draft->fused;
    *fused = (struct tsi_fused){.band_axis = stages->fused.band_axis,
                                .band_rows = stages->fused.band_rows};
    draft->op = (struct tsi_chunk_op){.work = TSI_WORK_FUSED,
                                      .loop = stages->loop,
                                      .inputs = draft->inputs,
                                      .label = stages->ops[count - 1].label,
                                      .site = stages->ops[count - 1].site};
    for (int i = 1; i < count; i++) {
        for (int k = 0; k < stages->ops[i].input_count; k++) {
            if (stages->ops[i].inputs[k].op == 0 && !add_source(fusion, i, k, draft)) {
                return false;
            }
        }
    }
    for (int i = 1; i < count; i++) {
        if (stages->halos[i].is_output && fused->output_count == TESS_RESULTS_MAX) {
            return false;
        }
        if (stages->halos[i].is_output) {
            fused->outputs[fused->output_count++] = (uint8_t)(fused->source_count + i - 1);
        }
    }
    fused->inner.op_count = fused->source_count + count - 1;
    return true;
}

static bool
copy_stage(struct tsi_arena *arena, const struct tsi_stages *stages, int index,
           const struct draft *draft)
{
    const struct tsi_chunk_op *stage = &stages->ops[index];
    const int shift = draft->fused.source_count - 1;
    struct tsi_chunk_op *copy = &draft->fused.inner.ops[index + shift];
    *copy = *stage;
    copy->inputs =
        tsi_arena_copy(arena, stage->inputs, (size_t)stage->input_count * sizeof *stage->inputs);
    for (int k = 0; k < stage->input_count && copy->inputs != NULL; k++) {
        const struct tsi_input *input = &stage->inputs[k];
        copy->inputs[k].op =
            (uint16_t)(input->op > 0 ? input->op + shift
                                     : find_origin(draft, tsi_stages_origin(stages, input)));
    }
    if (stage->tile.instructions == &stages->joins[index]) {
        copy->tile.instructions =
            tsi_arena_copy(arena, &stages->joins[index], sizeof *stages->joins);
        return copy->inputs != NULL && copy->tile.instructions != NULL;
    }
    return copy->inputs != NULL;
}

// Completes `draft->op` in the program's memory. Fails with TESS_ENOMEM, or with another status if
// the operation is not possible.
static tess_status
complete(const struct fusion *fusion, struct draft *draft)
{
    struct tsi_arena *arena = &fusion->flow.builder->program->arena;
    struct tsi_program *inner = &draft->fused.inner;
    struct tsi_chunk_op *op = &draft->op;
    inner->ops = tsi_arena_alloc(arena, (size_t)inner->op_count * sizeof *inner->ops);
    op->fused = tsi_arena_copy(arena, &draft->fused, sizeof draft->fused);
    op->inputs = tsi_arena_copy(arena, op->inputs, (size_t)op->input_count * sizeof *op->inputs);
    op->results = tsi_arena_alloc(arena, (size_t)draft->fused.output_count * sizeof *op->results);
    bool in_memory =
        inner->ops != NULL && op->fused != NULL && op->inputs != NULL && op->results != NULL;
    for (int i = 1; i < fusion->stages->fused.inner.op_count && in_memory; i++) {
        in_memory = copy_stage(arena, fusion->stages, i, draft);
    }
    if (!in_memory || !tsi_fused_describe_sources(fusion->flow.ops.items, op)) {
        return in_memory ? TESS_EPROTOCOL : TESS_ENOMEM;
    }
    tsi_fused_describe_outputs(op);
    const tess_status status = tsi_bands_make(arena, op);
    if (status != TESS_OK) {
        return status;
    }
    return op->fused->bands->buffer_bytes <= BUFFER_BYTES_MAX &&
                   tsi_flow_task_bytes(fusion->flow.ops.items, op) <= fusion->room_bytes
               ? TESS_OK
               : TESS_ELIMIT;
}

// Appends the operations from position `first` to `end` − 1 as one. Fails as complete() does.
static __attribute__((noinline)) tess_status
append_fused(struct fusion *fusion, int first, int end)
{
    struct tsi_flow *flow = &fusion->flow;
    struct draft draft;
    if (tsi_stages_fill(fusion->stages, flow, first, end) != 1 || !make_draft(fusion, &draft)) {
        return TESS_ELIMIT;
    }
    const tess_status status = complete(fusion, &draft);
    if (status != TESS_OK) {
        return status;
    }
    const int owner = (int)flow->ops.count;
    bool in_memory = tsi_flow_append(flow, end - 1, &draft.op);
    for (int i = 0; i < draft.fused.output_count && in_memory; i++) {
        const int op = flow->order[first + draft.fused.outputs[i] - draft.fused.source_count].op;
        fusion->entries[op] = (struct entry){
            .has_owner = draft.op.result_count > 0, .result = (uint8_t)i, .owner = owner};
        in_memory = !fusion->is_picked[op] || pick(fusion, op);
    }
    return in_memory ? TESS_OK : TESS_ENOMEM;
}

static bool
append(struct fusion *fusion, int first, int end)
{
    const struct tsi_chunk_op *op = tsi_flow_at(&fusion->flow, first);
    const int middle = (first + end) / 2;
    bool should_fuse = middle > first;
    for (int k = 0; k < op->input_count; k++) {
        should_fuse = should_fuse || fusion->entries[op->inputs[k].op].has_owner;
    }
    const tess_status status = should_fuse ? append_fused(fusion, first, end) : TESS_ELIMIT;
    if (status == TESS_OK || status == TESS_ENOMEM) {
        return status == TESS_OK;
    }
    if (middle > first) {
        return append(fusion, first, middle) && append(fusion, middle, end);
    }
    bool in_memory = true;
    for (int k = 0; k < op->input_count && in_memory; k++) {
        in_memory = pick(fusion, op->inputs[k].op);
    }
    return in_memory && tsi_flow_keep(&fusion->flow, first);
}

static bool
fuse_groups(struct fusion *fusion, int threads, bool *has_changed)
{
    const struct tsi_flow *flow = &fusion->flow;
    fusion->stages = tsi_alloc(sizeof *fusion->stages);
    if (fusion->stages == NULL) {
        return false;
    }
    bool in_memory = true;
    fusion->stages->threads = threads;
    *has_changed = find_groups(fusion) > 0;
    for (int first = 0; *has_changed && first < flow->count && in_memory;) {
        const int group_end = fusion->entries[flow->order[first].op].group_end;
        const int end = group_end > 0 ? group_end : first + 1;
        in_memory = append(fusion, first, end);
        first = end;
    }
    tsi_free(fusion->stages);
    return in_memory;
}

tess_status
tsi_plan_bands(struct tsi_plan_builder *builder, const struct tess_session *session, uint16_t *ops,
               int count, bool *has_changed)
{
    struct fusion fusion = {.room_bytes = tsi_flow_room_bytes(session),
                            .entries = tsi_calloc(builder->ops.count, sizeof *fusion.entries),
                            .is_picked = tsi_calloc(builder->ops.count, sizeof *fusion.is_picked)};
    bool in_memory = fusion.entries != NULL && fusion.is_picked != NULL;
    if (in_memory) {
        classify(&fusion, builder, session->is_local);
        in_memory = tsi_flow_init(&fusion.flow, builder, find_link, &fusion) &&
                    (fusion.flow.count == 0 ||
                     fuse_groups(&fusion, session->is_local ? session->threads : 1, has_changed));
    }
    if (in_memory && *has_changed) {
        tsi_flow_commit(&fusion.flow, ops, count);
    }
    tsi_flow_fini(&fusion.flow);
    tsi_free(fusion.entries);
    tsi_free(fusion.is_picked);
    return in_memory ? TESS_OK : tsi_plan_nomem(builder);
}
