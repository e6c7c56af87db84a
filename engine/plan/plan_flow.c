// SPDX-License-Identifier: Apache-2.0
//
// Operations are sorted by phase, component and level. Every input within a phase is a link, so the
// components of one phase do not depend on each other.

#include "engine/plan/plan_flow.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/plan/plan_merger.h"

static bool
is_before(const struct tsi_flow_op *a, int phase, int level)
{
    return a->phase < phase || (a->phase == phase && a->level < level);
}

// Places each operation as early as possible. Returns whether any input could be fused.
static bool
place_early(struct tsi_flow *flow, tsi_flow_link *link, const void *context)
{
    bool has_link = false;
    for (int i = 0; i < flow->count; i++) {
        const struct tsi_chunk_op *op = &flow->builder->ops.items[i];
        struct tsi_flow_op *entry = &flow->order[i];
        *entry = (struct tsi_flow_op){.op = i, .component = i, .last_reader = -1};
        for (int k = 0; k < op->input_count; k++) {
            const struct tsi_flow_op *input = &flow->order[op->inputs[k].op];
            const enum tsi_link kind = link(context, i, k);
            const int phase = input->phase + (kind != TSI_LINK_FLOW);
            const int level = kind == TSI_LINK_FLOW ? input->level + 1 : 0;
            entry->links |= (uint64_t)(kind == TSI_LINK_FLOW) << k;
            entry->shared |= (uint64_t)(kind == TSI_LINK_SHARED) << k;
            has_link = has_link || kind != TSI_LINK_NONE;
            if (is_before(entry, phase, level)) {
                entry->phase = phase;
                entry->level = level;
            }
        }
    }
    return has_link;
}

// Moves an operation that starts a component, such as the values of a boundary, to its first
// reader, if it could be fused with all its readers. A large one that reads computed arrays stays,
// since these would have to wait in memory.
static void
delay_starts(struct tsi_flow *flow)
{
    enum { UNREAD = -1, PINNED = -2, SMALL_ELEMENTS = 4096 };
    int *first_reader = flow->position;
    memset(first_reader, UNREAD, (size_t)flow->count * sizeof *first_reader);
    for (int i = flow->count - 1; i >= 0; i--) {
        const struct tsi_chunk_op *op = &flow->builder->ops.items[i];
        struct tsi_flow_op *entry = &flow->order[i];
        if (entry->level == 0 && first_reader[i] >= 0 &&
            (entry->phase <= 1 || entry->phase == flow->order[first_reader[i]].phase ||
             tsi_grid_element_count(&op->loop) <= SMALL_ELEMENTS)) {
            entry->phase = flow->order[first_reader[i]].phase;
            entry->level = flow->order[first_reader[i]].level - 1;
            entry->is_delayed = true;
        }
        for (int k = 0; k < op->input_count; k++) {
            int *first = &first_reader[op->inputs[k].op];
            if ((entry->links >> k & 1) == 0) {
                *first = PINNED;
            } else if (*first == UNREAD ||
                       (*first >= 0 &&
                        is_before(entry, flow->order[*first].phase, flow->order[*first].level))) {
                *first = i;
            }
        }
    }
}

static int
find_component(struct tsi_flow_op *entries, int op)
{
    while (entries[op].component != op) {
        op = entries[op].component = entries[entries[op].component].component;
    }
    return op;
}

static void
unite(struct tsi_flow_op *entries, int a, int b)
{
    if (b >= 0 && entries[a].phase == entries[b].phase) {
        const int root = find_component(entries, b);
        entries[find_component(entries, a)].component = root;
    }
}

static void
find_components(struct tsi_flow *flow)
{
    int *last_sharer = flow->position;
    for (int i = 0; i < flow->count; i++) {
        const struct tsi_chunk_op *op = &flow->builder->ops.items[i];
        last_sharer[i] = -1;
        for (int k = 0; k < op->input_count; k++) {
            unite(flow->order, i, op->inputs[k].op);
            if ((flow->order[i].shared >> k & 1) != 0) {
                unite(flow->order, i, last_sharer[op->inputs[k].op]);
                last_sharer[op->inputs[k].op] = i;
            }
        }
    }
    for (int i = 0; i < flow->count; i++) {
        flow->order[i].component = find_component(flow->order, i);
    }
}

static int
compare_entries(const void *first, const void *second)
{
    const struct tsi_flow_op *a = first;
    const struct tsi_flow_op *b = second;
    return a->phase != b->phase             ? a->phase - b->phase
           : a->component != b->component   ? a->component - b->component
           : a->level != b->level           ? a->level - b->level
           : a->is_delayed != b->is_delayed ? a->is_delayed - b->is_delayed
                                            : a->op - b->op;
}

static void
find_readers(struct tsi_flow *flow)
{
    const struct tsi_program *program = flow->builder->program;
    for (int i = 0; i < flow->count; i++) {
        const struct tsi_chunk_op *op = tsi_flow_at(flow, i);
        flow->position[flow->order[i].op] = i;
        for (int k = 0; k < op->input_count; k++) {
            flow->order[flow->position[op->inputs[k].op]].last_reader = i;
        }
    }
    for (int i = 0; i < program->target_count; i++) {
        flow->order[flow->position[program->targets[i].op]].is_target = true;
    }
}

bool
tsi_flow_init(struct tsi_flow *flow, struct tsi_plan_builder *builder, tsi_flow_link *link,
              const void *context)
{
    const size_t count = builder->ops.count;
    *flow = (struct tsi_flow){.builder = builder,
                              .order = tsi_calloc(count, sizeof *flow->order),
                              .position = tsi_calloc(2 * count, sizeof *flow->position)};
    if (flow->order == NULL || flow->position == NULL) {
        return false;
    }
    flow->count = (int)count;
    flow->renumbered = flow->position + count;
    if (!place_early(flow, link, context)) {
        flow->count = 0;
        return true;
    }
    delay_starts(flow);
    find_components(flow);
    qsort(flow->order, count, sizeof *flow->order, compare_entries);
    find_readers(flow);
    return true;
}

void
tsi_flow_fini(struct tsi_flow *flow)
{
    tsi_free(flow->order);
    tsi_free(flow->position);
    tsi_vec_fini(&flow->ops);
}

uint64_t
tsi_flow_task_bytes(struct tsi_chunk_op *ops, const struct tsi_chunk_op *op)
{
    const struct tsi_program program = {.ops = ops};
    int64_t middle[TESS_NDIM_MAX] = {0};
    for (int a = 0; a < op->loop.ndim; a++) {
        middle[a] = op->loop.axis[a].count / 2;
    }
    const int64_t tasks[] = {0, tsi_grid_chunk_at(&op->loop, middle),
                             tsi_grid_chunk_count(&op->loop) - 1};
    uint64_t most = 0;
    for (size_t t = 0; t < sizeof tasks / sizeof *tasks; t++) {
        uint64_t bytes = 0;
        for (int k = 0; k < op->input_count; k++) {
            const struct tsi_chunk_op *source = &ops[op->inputs[k].op];
            const struct tsi_chunk_set read =
                tsi_index_map_deps(&op->inputs[k].map, &op->loop, &source->array, tasks[t]);
            const int64_t chunks = source->work == TSI_WORK_FILE ? 0 : tsi_chunk_set_count(&read);
            bytes = tsi_saturate_add(
                bytes, tsi_saturate_multiply((uint64_t)chunks, tsi_chunk_op_bytes_max(source)));
        }
        most = tsi_number_larger_u64(most, bytes);
    }
    return tsi_saturate_add(tsi_saturate_add(most, tsi_chunk_op_bytes_max(op)),
                            tsi_chunk_op_workspace_max(&program, op));
}

void
tsi_flow_renumber(const struct tsi_flow *flow, struct tsi_chunk_op *op)
{
    for (int k = 0; k < op->input_count; k++) {
        op->inputs[k].op = (uint16_t)flow->renumbered[op->inputs[k].op];
    }
}

bool
tsi_flow_append(struct tsi_flow *flow, int position, const struct tsi_chunk_op *op)
{
    flow->renumbered[flow->order[position].op] = (int)flow->ops.count;
    return tsi_vec_push(&flow->ops, *op);
}

bool
tsi_flow_keep(struct tsi_flow *flow, int position)
{
    tsi_flow_renumber(flow, tsi_flow_at(flow, position));
    return tsi_flow_append(flow, position, tsi_flow_at(flow, position));
}

bool
tsi_flow_pick(struct tsi_flow *flow, int position, int from, int result)
{
    struct tsi_chunk_op op = *tsi_flow_at(flow, position);
    op.array = flow->ops.items[from].results[result].grid;
    return tsi_merger_pick(&flow->builder->program->arena, flow->ops.items, from, result, &op) &&
           tsi_flow_append(flow, position, &op);
}

void
tsi_flow_commit(struct tsi_flow *flow, uint16_t *ops, int count)
{
    struct tsi_plan_builder *builder = flow->builder;
    for (int i = 0; i < count; i++) {
        ops[i] = (uint16_t)flow->renumbered[ops[i]];
    }
    for (int i = 0; i < builder->program->target_count; i++) {
        struct tsi_target *target = &builder->program->targets[i];
        target->op = (uint16_t)flow->renumbered[target->op];
    }
    tsi_vec_fini(&builder->ops);
    memcpy(&builder->ops, &flow->ops, sizeof builder->ops);
    memset(&flow->ops, 0, sizeof flow->ops);
}
