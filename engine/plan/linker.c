// SPDX-License-Identifier: Apache-2.0
//
// The operations are not changed, so each gives the bits that it gives in its own plan. A leaf that
// several plans read gets one operation.

#include "engine/plan/linker.h"

#include "engine/base/check.h"

// The cut that `op` is the placeholder of; NULL if it is none.
static struct tess_array *
cut_of(const struct tsi_chunk_op *op)
{
    const bool is_cut = op->work == TSI_WORK_KEPT && (op->kept.job & TSI_PLAN_CUT_JOB) != 0;
    return is_cut ? (struct tess_array *)(uintptr_t)(op->kept.job & ~TSI_PLAN_CUT_JOB) : NULL;
}

static void
resolve(struct tsi_chunk_op *op)
{
    const struct tess_array *cut = cut_of(op);
    if (cut != NULL) {
        TSI_CHECK(cut->is_cached);
        op->kept = (struct tsi_work_kept){cut->kept_job, cut->kept_base};
    }
}

void
tsi_linker_resolve(struct tsi_plan *plan)
{
    for (int i = 0; i < plan->program->op_count && plan->kept_count > 0; i++) {
        resolve(&plan->program->ops[i]);
    }
}

tess_status
tsi_linker_init(struct tsi_linker *linker, struct tsi_error *error)
{
    *linker = (struct tsi_linker){.builder = {.program = tsi_program_new(), .error = error}};
    return linker->builder.program != NULL ? TESS_OK : tsi_plan_nomem(&linker->builder);
}

void
tsi_linker_fini(struct tsi_linker *linker)
{
    tsi_program_free(linker->builder.program);
    tsi_vec_fini(&linker->builder.foreign);
    tsi_vec_fini(&linker->builder.kept);
    tsi_plan_builder_fini(&linker->builder);
    tsi_vec_fini(&linker->targets);
    tsi_map_fini(&linker->ops);
}

tess_status
tsi_linker_provide(struct tsi_linker *linker, const struct tess_array *leaf, int op)
{
    return tsi_map_put(&linker->ops, leaf->id, (uint64_t)op) ? TESS_OK
                                                             : tsi_plan_nomem(&linker->builder);
}

static tess_status
link_leaf(struct tsi_linker *linker, struct tess_array *leaf, int *op)
{
    const uint64_t *known = tsi_map_get(&linker->ops, leaf->id);
    if (known != NULL) {
        *op = (int)*known;
        return TESS_OK;
    }
    const tess_status status = tsi_plan_leaf(&linker->builder, leaf, op);
    if (status != TESS_OK) {
        return status;
    }
    resolve(&linker->builder.ops.items[*op]);
    return tsi_linker_provide(linker, leaf, *op);
}

tess_status
tsi_linker_redirect(struct tsi_linker *linker, const struct tess_array *leaf,
                    struct tess_array *cut)
{
    int op = 0;
    const tess_status status = link_leaf(linker, cut, &op);
    return status == TESS_OK ? tsi_linker_provide(linker, leaf, op) : status;
}

// The node that a FOREIGN or KEPT operation reads; NULL for other operations.
static struct tess_array *
find_leaf(const struct tsi_plan *plan, const struct tsi_chunk_op *op)
{
    if (op->work == TSI_WORK_FOREIGN) {
        return plan->foreign[op->foreign.array];
    }
    return cut_of(op) != NULL ? cut_of(op)
                              : tsi_plan_find_kept(plan->kept, (size_t)plan->kept_count, op);
}

// Appends a copy of `op` that reads operation `places[i]` instead of i.
static tess_status
link_op(struct tsi_plan_builder *builder, const struct tsi_chunk_op *op, const uint16_t *places,
        int *place)
{
    uint16_t inputs[TSI_OP_INPUTS_MAX];
    for (int k = 0; k < op->input_count; k++) {
        inputs[k] = places[op->inputs[k].op];
    }
    *place = (int)builder->ops.count;
    return tsi_plan_append_renumbered(builder, op, inputs);
}

tess_status
tsi_linker_add(struct tsi_linker *linker, struct tsi_plan *part, int target_count)
{
    struct tsi_plan_builder *builder = &linker->builder;
    struct tsi_program *program = part->program;
    uint16_t *places = tsi_calloc((size_t)program->op_count + 1, sizeof *places);
    if (places == NULL) {
        return tsi_plan_nomem(builder);
    }
    tess_status status = TESS_OK;
    for (int i = 0; i < program->op_count && status == TESS_OK; i++) {
        struct tess_array *leaf = find_leaf(part, &program->ops[i]);
        int op = 0;
        status = leaf != NULL ? link_leaf(linker, leaf, &op)
                              : link_op(builder, &program->ops[i], places, &op);
        places[i] = (uint16_t)op;
    }
    for (int i = 0; i < target_count && status == TESS_OK; i++) {
        part->target_ops[i] = places[part->target_ops[i]];
    }
    tsi_arena_adopt(&builder->program->arena, &program->arena);
    tsi_free(places);
    return status;
}

tess_status
tsi_linker_add_target(struct tsi_linker *linker, int op, enum tsi_target_mode mode)
{
    for (size_t i = 0; i < linker->targets.count; i++) {
        if (linker->targets.items[i].op == op) {
            return TESS_OK;
        }
    }
    const struct tsi_target target = {.op = (uint16_t)op, .mode = (uint8_t)mode};
    return tsi_vec_push(&linker->targets, target) ? TESS_OK : tsi_plan_nomem(&linker->builder);
}

tess_status
tsi_linker_finish(struct tsi_linker *linker, struct tsi_plan *plan)
{
    struct tsi_plan_builder *builder = &linker->builder;
    struct tsi_program *program = builder->program;
    program->target_count = (int)linker->targets.count;
    program->targets = tsi_arena_copy(&program->arena, linker->targets.items,
                                      linker->targets.count * sizeof *linker->targets.items);
    const tess_status status =
        program->targets != NULL ? tsi_plan_finish_program(builder) : tsi_plan_nomem(builder);
    if (status != TESS_OK) {
        return status;
    }
    const struct tsi_plan linked = {program,
                                    plan->target_ops,
                                    builder->foreign.items,
                                    (int)builder->foreign.count,
                                    builder->kept.items,
                                    (int)builder->kept.count,
                                    plan->passes};
    plan->target_ops = NULL;
    tsi_plan_fini(plan);
    *plan = linked;
    builder->program = NULL;
    builder->foreign.items = NULL;
    builder->kept.items = NULL;
    return TESS_OK;
}
