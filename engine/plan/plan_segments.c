// SPDX-License-Identifier: Apache-2.0
//
// The pass `segments` plans a long expression in parts (division.h), and links their operations.
//
// Each segment is optimized, planned and fused while its nodes are in the cache. Its operations are
// then a *pattern* for later segments that equal it, so the iterations of a loop share their
// planning, and also the memory of their tile programs and stages. Constants that change from one
// iteration to the next are placeholders in the pattern, and are filled in for each segment.
// Indices that change are relative to windows (segment.h), which are copied for each segment.

#include "engine/graph/lifetime/owner.h"
#include "engine/optimize/optimize.h"
#include "engine/plan/plan_build.h"
#include "engine/plan/segment.h"

enum { PATTERNS_MAX = 16 };

struct pattern {
    struct tsi_segment segment;
    bool has_placeholders;
    struct tsi_plan_builder builder; // only its operations and leaves
    uint16_t *output_ops;
};

struct linker {
    struct tsi_plan_builder *builder;
    const struct tsi_division *division;
    uint32_t *marks;
    uint16_t *carried_ops; // by node of the division
    struct tsi_map leaves; // the builder's operation for each of its foreign and kept nodes
    size_t pattern_count;  // of all that were made; the last PATTERNS_MAX are there
    struct pattern patterns[PATTERNS_MAX];
    uint32_t passes;
};

static void
pattern_fini(struct pattern *pattern)
{
    tsi_segment_fini(&pattern->segment);
    tsi_plan_builder_fini(&pattern->builder);
    tsi_vec_fini(&pattern->builder.foreign);
    tsi_vec_fini(&pattern->builder.kept);
    tsi_free(pattern->output_ops);
}

// Plans the segment of `pattern`. `wanted` has the targets of the compute if it is the last one.
static tess_status
plan_pattern(struct linker *linker, struct pattern *pattern, const struct tsi_plan_target *wanted)
{
    struct tsi_plan_builder *builder = &pattern->builder;
    const size_t count = pattern->segment.outputs.count;
    struct tess_array **roots = tsi_calloc(count, sizeof(struct tess_array *));
    struct tsi_plan_target *targets = tsi_calloc(count, sizeof *targets);
    pattern->output_ops = tsi_calloc(count, sizeof *pattern->output_ops);
    const bool has_memory =
        roots != NULL && targets != NULL && pattern->output_ops != NULL &&
        tsi_segment_build(linker->division, &pattern->segment, wanted != NULL, roots) &&
        tsi_order_list(&builder->order, roots, (int)count);
    for (size_t i = 0; i < count && has_memory; i++) {
        targets[i] = wanted != NULL ? wanted[i] : (struct tsi_plan_target){.mode = TSI_TARGET_KEEP};
    }
    for (size_t i = 0; i < pattern->segment.members.count; i++) {
        pattern->has_placeholders |= pattern->segment.members.items[i].varies;
    }
    builder->program->target_count = 0;
    const tess_status status = has_memory
                                   ? tsi_plan_expression(builder, targets, roots, (int)count,
                                                         pattern->output_ops, &linker->passes)
                                   : tsi_plan_nomem(builder);
    tsi_order_fini(&builder->order);
    tsi_vec_fini(&builder->nodes);
    tsi_free(targets);
    tsi_free(roots);
    return status;
}

// The node that a FOREIGN or KEPT operation of a pattern reads; NULL for other operations.
static struct tess_array *
find_leaf(const struct pattern *pattern, const struct tsi_chunk_op *op)
{
    if (op->work == TSI_WORK_FOREIGN) {
        return pattern->builder.foreign.items[op->foreign.array];
    }
    return tsi_plan_find_kept(pattern->builder.kept.items, pattern->builder.kept.count, op);
}

// The optimizer may have made the node, which must survive the planning of later segments.
static tess_status
link_leaf(struct linker *linker, struct tess_array *leaf, uint16_t *place)
{
    const uint64_t *known = tsi_map_get(&linker->leaves, (uintptr_t)leaf);
    if (known != NULL) {
        *place = (uint16_t)*known;
        return TESS_OK;
    }
    int op = 0;
    const tess_status status = tsi_plan_leaf(linker->builder, leaf, &op);
    if (status != TESS_OK) {
        return status;
    }
    if (!tsi_map_put(&linker->leaves, (uintptr_t)leaf, (uint64_t)op)) {
        return tsi_plan_nomem(linker->builder);
    }
    leaf->users++;
    *place = (uint16_t)op;
    return TESS_OK;
}

// Appends the operation that copies a window.
static tess_status
link_window(struct linker *linker, const struct tsi_segment_window *window, uint16_t *place)
{
    struct tsi_plan_builder *builder = linker->builder;
    struct tess_array *base = linker->division->nodes[window->base].array;
    uint16_t source = linker->carried_ops[window->base];
    const tess_status status = tsi_node_is_leaf(base) ? link_leaf(linker, base, &source) : TESS_OK;
    if (status != TESS_OK) {
        return status;
    }
    const struct tsi_grid grid = tsi_segment_window_grid(linker->division, window);
    struct tsi_chunk_op copy;
    if (!tsi_plan_move(&builder->program->arena, builder->ops.items, source, &grid, &copy)) {
        return tsi_plan_nomem(builder);
    }
    copy.label = "window";
    for (int a = 0; a < grid.ndim; a++) {
        copy.inputs[0].map.axis[a].offset = window->region.axis[a].start;
        copy.inputs[0].map.axis[a].stride = window->region.axis[a].step;
    }
    *place = (uint16_t)builder->ops.count;
    return tsi_plan_append(builder, &copy);
}

static tess_status
link_carried(struct linker *linker, const struct tsi_segment *segment, size_t token,
             uint16_t *place)
{
    if (token >= segment->members.count) {
        return link_window(linker, &segment->windows.items[token - segment->members.count], place);
    }
    *place = linker->carried_ops[segment->members.items[token].node];
    return TESS_OK;
}

// Appends the operations of `pattern` for `segment`, and fills `places` with their numbers.
static tess_status
link_ops(struct linker *linker, const struct pattern *pattern, const struct tsi_segment *segment,
         uint16_t *places)
{
    tess_status status = TESS_OK;
    for (size_t i = 0; i < pattern->builder.ops.count && status == TESS_OK; i++) {
        const struct tsi_chunk_op *op = &pattern->builder.ops.items[i];
        if (op->work == TSI_WORK_KEPT && op->kept.job == TSI_PLAN_CARRIED_JOB) {
            status = link_carried(linker, segment, op->kept.base, &places[i]);
            continue;
        }
        struct tess_array *leaf = find_leaf(pattern, op);
        uint16_t inputs[TSI_OP_INPUTS_MAX];
        for (int k = 0; k < op->input_count; k++) {
            inputs[k] = places[op->inputs[k].op];
        }
        places[i] = (uint16_t)linker->builder->ops.count;
        status = leaf != NULL ? link_leaf(linker, leaf, &places[i])
                              : tsi_plan_append_renumbered(linker->builder, op, inputs);
    }
    return status;
}

// `target_ops` is given for the last segment, whose targets are those of the program.
static tess_status
link_segment(struct linker *linker, const struct pattern *pattern,
             const struct tsi_segment *segment, uint16_t *target_ops)
{
    struct tsi_program *program = linker->builder->program;
    uint16_t *places = tsi_calloc(pattern->builder.ops.count, sizeof *places);
    if (places == NULL) {
        return tsi_plan_nomem(linker->builder);
    }
    const size_t first = linker->builder->ops.count;
    tess_status status = link_ops(linker, pattern, segment, places);
    for (size_t i = first;
         i < linker->builder->ops.count && pattern->has_placeholders && status == TESS_OK; i++) {
        if (!tsi_segment_fill(linker->division, segment, &program->arena,
                              &linker->builder->ops.items[i])) {
            status = tsi_plan_nomem(linker->builder);
        }
    }
    for (size_t i = 0; i < segment->outputs.count; i++) {
        const uint32_t node = segment->members.items[segment->outputs.items[i]].node;
        *(target_ops != NULL ? &target_ops[i] : &linker->carried_ops[node]) =
            places[pattern->output_ops[i]];
    }
    for (int i = 0; target_ops != NULL && i < program->target_count; i++) {
        program->targets[i].op = places[program->targets[i].op];
    }
    tsi_free(places);
    return status;
}

// The pattern that `segment` fits. If there is none but one with other constants, these vary in
// `segment` from now on, so that it becomes a pattern for all their values.
static const struct pattern *
find_pattern(const struct linker *linker, struct tsi_segment *segment)
{
    const struct pattern *similar = NULL;
    for (size_t age = 1; age <= PATTERNS_MAX && age <= linker->pattern_count; age++) {
        const struct pattern *pattern =
            &linker->patterns[(linker->pattern_count - age) % PATTERNS_MAX];
        const enum tsi_segment_difference difference =
            tsi_segment_compare(linker->division, &pattern->segment, segment);
        if (difference == TSI_SEGMENT_FITS) {
            return pattern;
        }
        similar = similar == NULL && difference == TSI_SEGMENT_OTHER_CONSTANTS ? pattern : similar;
    }
    if (similar != NULL) {
        tsi_segment_generalize(linker->division, &similar->segment, segment);
    }
    return NULL;
}

// `targets` and `target_ops` are given for the last segment only.
static tess_status
add_segment(struct linker *linker, size_t number, const struct tsi_plan_target *targets,
            uint16_t *target_ops)
{
    struct tsi_plan_builder *builder = linker->builder;
    struct tsi_segment segment = {0};
    const bool is_listed = tsi_segment_list(&segment, linker->division, number, linker->marks);
    const struct pattern *equal =
        is_listed && targets == NULL ? find_pattern(linker, &segment) : NULL;
    if (!is_listed || equal != NULL) {
        const tess_status status =
            is_listed ? link_segment(linker, equal, &segment, NULL) : tsi_plan_nomem(builder);
        tsi_segment_fini(&segment);
        return status;
    }
    struct pattern *pattern = &linker->patterns[linker->pattern_count++ % PATTERNS_MAX];
    pattern_fini(pattern);
    *pattern = (struct pattern){.segment = segment,
                                .builder = {.program = builder->program, .error = builder->error}};
    tess_status status = plan_pattern(linker, pattern, targets);
    if (status == TESS_OK) {
        status = link_segment(linker, pattern, &pattern->segment, target_ops);
    }
    tsi_owner_prune(&linker->division->nodes[0].array, 1);
    return status;
}

tess_status
tsi_plan_segments(struct tsi_plan_builder *builder, const struct tsi_division *division,
                  const struct tsi_plan_target *targets, uint16_t *target_ops, uint32_t *passes)
{
    struct linker linker = {.builder = builder,
                            .division = division,
                            .marks = tsi_calloc(division->count, sizeof *linker.marks),
                            .carried_ops = tsi_calloc(division->count, sizeof *linker.carried_ops),
                            .passes = UINT32_C(1) << TSI_PASS_segments};
    tess_status status =
        linker.marks != NULL && linker.carried_ops != NULL ? TESS_OK : tsi_plan_nomem(builder);
    for (size_t i = 0; i < division->roots.count; i++) {
        division->nodes[division->roots.items[i]].array->users++; // the optimizer may have made it
    }
    for (size_t i = 0; i < division->ends.count && status == TESS_OK; i++) {
        status = add_segment(&linker, i, NULL, NULL);
    }
    if (status == TESS_OK) {
        status = add_segment(&linker, division->ends.count, targets, target_ops);
    }
    for (size_t i = 0; i < division->roots.count; i++) {
        division->nodes[division->roots.items[i]].array->users--;
    }
    uint64_t leaf = 0;
    uint64_t op = 0;
    for (size_t cursor = 0; tsi_map_next(&linker.leaves, &cursor, &leaf, &op);) {
        ((struct tess_array *)(uintptr_t)leaf)->users--; // if it is fresh, it stays until a sweep
    }
    for (int i = 0; i < PATTERNS_MAX; i++) {
        pattern_fini(&linker.patterns[i]);
    }
    tsi_map_fini(&linker.leaves);
    tsi_free(linker.carried_ops);
    tsi_free(linker.marks);
    *passes |= linker.passes;
    return status;
}
