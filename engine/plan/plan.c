// SPDX-License-Identifier: Apache-2.0
//
// From expressions to a program: the order of the steps, and the operations that are read in place.
// plan_build.h has the outline.

#include "engine/plan/plan.h"

#include "engine/graph/half.h"
#include "engine/graph/owner.h"
#include "engine/graph/session.h"
#include "engine/optimize/optimize.h"
#include "engine/plan/plan_build.h"

tess_status
tsi_plan_nomem(struct tsi_plan_builder *builder)
{
    return tsi_error_set(builder->error, TESS_ENOMEM, "out of memory while planning");
}

tess_status
tsi_plan_add_op(struct tsi_plan_builder *builder, enum tsi_work work,
                const struct tess_array *origin, const struct tsi_grid *loop,
                const struct tsi_grid *array, int *op)
{
    struct tsi_arena *arena = &builder->program->arena;
    struct tsi_chunk_op fresh = {.work = (uint8_t)work, .dtype = (uint8_t)origin->dtype};
    if (builder->ops.count >= TSI_PROGRAM_OPS_MAX) {
        return tsi_error_set(builder->error, TESS_ELIMIT,
                             "%s: the expression needs more than %d chunk operations", origin->name,
                             TSI_PROGRAM_OPS_MAX);
    }
    fresh.label = tsi_arena_strdup(arena, origin->name);
    fresh.site = tsi_arena_strdup(arena, origin->site);
    if (fresh.label == NULL || fresh.site == NULL || !tsi_grid_copy(arena, loop, &fresh.loop) ||
        !tsi_grid_copy(arena, array, &fresh.array) || !tsi_vec_push(&builder->ops, fresh)) {
        return tsi_plan_nomem(builder);
    }
    *op = (int)builder->ops.count - 1;
    return TESS_OK;
}

tess_status
tsi_plan_set_inputs(struct tsi_plan_builder *builder, int op, const struct tsi_input *inputs,
                    int count)
{
    struct tsi_chunk_op *target = &builder->ops.items[op];
    target->inputs =
        tsi_arena_copy(&builder->program->arena, inputs, (size_t)count * sizeof *inputs);
    target->input_count = count;
    return target->inputs != NULL || count == 0 ? TESS_OK : tsi_plan_nomem(builder);
}

static tess_status
emit_file(struct tsi_plan_builder *builder, const struct tess_array *array, int *op)
{
    struct tsi_grid whole = {.ndim = array->grid.ndim};
    for (int a = 0; a < whole.ndim; a++) {
        whole.axis[a] = tsi_axis_regular(array->grid.axis[a].size, TESS_WHOLE_AXIS);
    }
    const tess_status status = tsi_plan_add_op(builder, TSI_WORK_FILE, array, &whole, &whole, op);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_work_file *file = &builder->ops.items[*op].file;
    file->path = tsi_arena_strdup(&builder->program->arena, array->file.path);
    file->swapped = array->file.header.swapped;
    file->fortran_order = array->file.header.fortran_order;
    file->data_offset = array->file.header.data_offset;
    file->state = array->file.header.state;
    return file->path != NULL ? TESS_OK : tsi_plan_nomem(builder);
}

static tess_status
emit_leaf(struct tsi_plan_builder *builder, struct tess_array *array, int *op)
{
    if (array->kept) {
        const tess_status status =
            tsi_plan_add_op(builder, TSI_WORK_KEPT, array, &array->grid, &array->grid, op);
        if (status != TESS_OK) {
            return status;
        }
        builder->ops.items[*op].kept =
            (struct tsi_work_kept){.job = array->kept_job, .base = array->kept_base};
        return tsi_vec_push(&builder->kept, array) ? TESS_OK : tsi_plan_nomem(builder);
    }
    if (array->kind == TSI_NODE_FORGOTTEN) {
        return tsi_error_set(builder->error, TESS_EINVAL,
                             "%s: the array was released by tess_release(), and so were its inputs",
                             array->name);
    }
    if (array->kind == TSI_NODE_ATTACHED) {
        return tsi_error_set(builder->error, TESS_EINVAL,
                             "%s: the array was released by tess_release()", array->name);
    }
    if (array->kind == TSI_NODE_FILE) {
        return emit_file(builder, array, op);
    }
    const tess_status status =
        tsi_plan_add_op(builder, TSI_WORK_FOREIGN, array, &array->grid, &array->grid, op);
    if (status != TESS_OK) {
        return status;
    }
    builder->ops.items[*op].foreign.array = (uint32_t)builder->foreign.count;
    return tsi_vec_push(&builder->foreign, array) ? TESS_OK : tsi_plan_nomem(builder);
}

static tess_status
emit_node(struct tsi_plan_builder *builder, struct tsi_plan_node *node)
{
    struct tess_array *array = node->array;
    int op = -1;
    tess_status status;
    if (tsi_node_is_leaf(array)) {
        status = emit_leaf(builder, array, &op);
    } else if (array->kind == TSI_NODE_REDUCE) {
        status = tsi_plan_reduce(builder, array, &op);
    } else if (array->kind == TSI_NODE_MATMUL) {
        status = tsi_plan_matmul(builder, array, &op);
    } else if (array->kind == TSI_NODE_CALL) {
        status = tsi_plan_call(builder, array, &op);
    } else {
        status = tsi_plan_region(builder, array, &array->grid, &op);
    }
    node->op = op;
    return status;
}

// Leaves come first, so that a sweep may read any of them.
static tess_status
emit_nodes(struct tsi_plan_builder *builder)
{
    tess_status status = TESS_OK;
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < builder->nodes.count && status == TESS_OK; i++) {
            struct tsi_plan_node *node = &builder->nodes.items[i];
            if (node->chosen && tsi_node_is_leaf(node->array) == (pass == 0)) {
                status = emit_node(builder, node);
            }
        }
    }
    return status;
}

// A target that is read in place is copied once: what is delivered or kept is the output of a task.
static tess_status
emit_target(struct tsi_plan_builder *builder, const struct tsi_plan_target *target, int *op)
{
    const struct tsi_plan_node *node = tsi_plan_node(builder, target->array);
    if (target->mode == TSI_TARGET_RUN) {
        return tsi_plan_write(builder, target, op);
    }
    if (tsi_node_is_leaf(target->array)) {
        return tsi_plan_region(builder, target->array, &target->array->grid, op);
    }
    *op = node->op;
    return TESS_OK;
}

static bool
is_target_already(const struct tsi_program *program, int op)
{
    for (int i = 0; i < program->target_count; i++) {
        if (program->targets[i].op == op) {
            return true;
        }
    }
    return false;
}

// The operation of an equal target before target `i`, or −1.
static int
same_target_before(const struct tsi_plan_target *targets, int i, const uint16_t *ops)
{
    for (int k = 0; k < i; k++) {
        if (targets[k].array == targets[i].array && targets[k].mode == targets[i].mode &&
            targets[i].mode != TSI_TARGET_RUN) {
            return ops[k];
        }
    }
    return -1;
}

// Whether operation `op` stores elements that go to the caller's memory and nowhere else.
static bool
is_only_delivered(const struct tsi_plan_builder *builder, const struct tsi_plan_target *target,
                  int op)
{
    const struct tsi_chunk_op *made = &builder->ops.items[op];
    const size_t index = tsi_order_index(&builder->order, target->array);
    return target->mode == TSI_TARGET_DELIVER && builder->order.entries.items[index].uses == 1 &&
           made->work == TSI_WORK_TILE && made->tile.sink == TSI_SINK_STORE;
}

static tess_status
emit_targets(struct tsi_plan_builder *builder, const struct tsi_plan_target *targets, int count,
             uint16_t *target_ops)
{
    struct tsi_program *program = builder->program;
    program->targets = tsi_arena_alloc(&program->arena, (size_t)count * sizeof *program->targets);
    if (program->targets == NULL && count > 0) {
        return tsi_plan_nomem(builder);
    }
    for (int i = 0; i < count; i++) {
        int op = same_target_before(targets, i, target_ops);
        const tess_status status = op >= 0 ? TESS_OK : emit_target(builder, &targets[i], &op);
        if (status != TESS_OK) {
            return status;
        }
        if (is_only_delivered(builder, &targets[i], op)) {
            tsi_plan_cut_result(builder, targets[i].array, &builder->ops.items[op]);
        }
        target_ops[i] = (uint16_t)op;
        if (!is_target_already(program, op)) {
            program->targets[program->target_count++] =
                (struct tsi_target){.op = (uint16_t)op, .mode = (uint8_t)targets[i].mode};
        }
    }
    return TESS_OK;
}

// Moves the operations into the program, which owns them from here on.
static tess_status
finish_program(struct tsi_plan_builder *builder)
{
    struct tsi_program *program = builder->program;
    program->ops = tsi_arena_copy(&program->arena, builder->ops.items,
                                  builder->ops.count * sizeof *builder->ops.items);
    if (program->ops == NULL && builder->ops.count > 0) {
        return tsi_plan_nomem(builder);
    }
    program->op_count = (int)builder->ops.count;
    const tess_status status = tsi_program_number(program, builder->error);
    return status != TESS_OK ? status : tsi_program_validate(program, builder->error);
}

// Runs the planner's passes, and adds those that changed something to `*applied`.
static tess_status
fuse(struct tsi_plan_builder *builder, const struct tess_session *session, uint16_t *target_ops,
     int count, uint32_t *applied)
{
    static const struct {
        int number;
        tess_status (*run)(struct tsi_plan_builder *, const struct tess_session *, uint16_t *, int,
                           bool *);
    } passes[] = {
#define TSI_PASS(name, kinds)
#define TSI_PLANNER_PASS(name) {TSI_PASS_##name, tsi_plan_##name},
#include "engine/optimize/passes.def"
#undef TSI_PASS
    };
    tess_status status = TESS_OK;
    for (size_t i = 0; i < sizeof passes / sizeof *passes && status == TESS_OK; i++) {
        const size_t computed = builder->ops.count - builder->foreign.count - builder->kept.count;
        bool has_changed = false;
        if (computed > 1 && (session->disabled_passes >> passes[i].number & 1) == 0) {
            status = passes[i].run(builder, session, target_ops, count, &has_changed);
        }
        *applied |= (uint32_t)has_changed << passes[i].number;
    }
    return status;
}

static tess_status
build(struct tsi_plan_builder *builder, const struct tsi_plan_target *targets, int count,
      uint16_t *target_ops, uint32_t *passes)
{
    tess_status status = tsi_plan_order(builder, targets, count);
    if (status == TESS_OK) {
        status = tsi_plan_choose(builder);
    }
    if (status == TESS_OK) {
        status = emit_nodes(builder);
    }
    if (status == TESS_OK && count > 0) {
        status = tsi_plan_sweep(builder, targets[0].array->session->whole_bytes);
    }
    if (status == TESS_OK) {
        status = emit_targets(builder, targets, count, target_ops);
    }
    if (status == TESS_OK && count > 0) {
        status = fuse(builder, targets[0].array->session, target_ops, count, passes);
    }
    if (status == TESS_OK && count > 0) {
        const struct tess_session *const session = targets[0].array->session;
        const uint64_t whole_bytes = session->whole_bytes < session->fetched_bytes
                                         ? session->whole_bytes
                                         : session->fetched_bytes;
        const struct tsi_plan_parts parts = {whole_bytes, session->part_bytes,
                                             session->between_bytes, session->whole_bytes / 2,
                                             session->is_local};
        status = tsi_plan_part(builder, &parts, target_ops, count);
    }
    return status != TESS_OK ? status : finish_program(builder);
}

// Plans the optimized expressions of the targets.
static tess_status
build_optimized(struct tsi_plan_builder *builder, const struct tsi_plan_target *targets, int count,
                uint16_t *target_ops, uint32_t *passes)
{
    struct tsi_plan_target *optimized = tsi_calloc((size_t)count + 1, sizeof *optimized);
    struct tess_array **roots = tsi_calloc((size_t)count + 1, sizeof(struct tess_array *));
    bool has_memory = optimized != NULL && roots != NULL;
    for (int i = 0; i < count && has_memory; i++) {
        roots[i] = tsi_half_stored(targets[i].array);
    }
    has_memory = has_memory && tsi_optimize(roots, count, &builder->order, passes);
    for (int i = 0; i < count && has_memory; i++) {
        optimized[i] = targets[i];
        optimized[i].array = roots[i];
    }
    const tess_status status =
        has_memory ? build(builder, optimized, count, target_ops, passes) : tsi_plan_nomem(builder);
    tsi_free(roots);
    tsi_free(optimized);
    return status;
}

tess_status
tsi_plan_make_fresh(const struct tsi_plan_target *targets, int count, struct tsi_plan *plan,
                    struct tsi_error *error)
{
    struct tsi_plan_builder builder = {.program = tsi_program_new(), .error = error};
    uint16_t *target_ops = tsi_calloc((size_t)count + 1, sizeof *target_ops);
    if (count > 0) {
        tsi_owner_begin(targets[0].array->session);
    }
    uint32_t passes = 0;
    const tess_status status = builder.program == NULL || target_ops == NULL
                                   ? tsi_plan_nomem(&builder)
                                   : build_optimized(&builder, targets, count, target_ops, &passes);
    *plan = (struct tsi_plan){builder.program,
                              target_ops,
                              builder.foreign.items,
                              (int)builder.foreign.count,
                              builder.kept.items,
                              (int)builder.kept.count,
                              passes};
    tsi_vec_fini(&builder.nodes);
    tsi_vec_fini(&builder.ops);
    tsi_order_fini(&builder.order);
    if (status != TESS_OK) {
        tsi_plan_fini(plan);
    }
    return status;
}

tess_status
tsi_plan_make(const struct tsi_plan_target *targets, int count, struct tsi_plan *plan,
              struct tsi_error *error)
{
    const tess_status status = tsi_plan_make_fresh(targets, count, plan, error);
    if (count > 0) {
        tsi_owner_sweep(targets[0].array->session);
    }
    return status;
}

void
tsi_plan_fini(struct tsi_plan *plan)
{
    tsi_program_free(plan->program);
    tsi_free(plan->target_ops);
    tsi_free(plan->foreign);
    tsi_free(plan->kept);
    *plan = (struct tsi_plan){0};
}
