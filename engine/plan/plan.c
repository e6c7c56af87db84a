// SPDX-License-Identifier: Apache-2.0
//
// From expressions to a program: the order of the steps, and the operations that are read in place.
// plan_build.h has the outline.

#include "engine/plan/plan.h"

#include "engine/base/threshold.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"
#include "engine/optimize/optimize.h"
#include "engine/plan/plan_build.h"

tess_status
tsi_plan_nomem(struct tsi_plan_builder *builder)
{
    return tsi_error_set(builder->error, TESS_ENOMEM, "out of memory while planning");
}

tess_status
tsi_plan_too_long(struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    return tsi_error_set(builder->error, TESS_ELIMIT,
                         "%s: the expression needs more than %d chunk operations; persist "
                         "intermediate results",
                         op->label, TSI_PROGRAM_OPS_MAX);
}

tess_status
tsi_plan_append(struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    if (builder->ops.count >= TSI_PROGRAM_OPS_MAX) {
        return tsi_plan_too_long(builder, op);
    }
    return tsi_vec_push(&builder->ops, *op) ? TESS_OK : tsi_plan_nomem(builder);
}

tess_status
tsi_plan_add_op(struct tsi_plan_builder *builder, enum tsi_work work,
                const struct tess_array *origin, const struct tsi_grid *loop,
                const struct tsi_grid *array, int *op)
{
    struct tsi_arena *arena = &builder->program->arena;
    struct tsi_chunk_op fresh = {.work = (uint8_t)work, .dtype = (uint8_t)origin->dtype};
    fresh.label = tsi_arena_strdup(arena, origin->name);
    fresh.site = tsi_arena_strdup(arena, origin->site);
    if (fresh.label == NULL || fresh.site == NULL || !tsi_grid_copy(arena, loop, &fresh.loop) ||
        !tsi_grid_copy(arena, array, &fresh.array)) {
        return tsi_plan_nomem(builder);
    }
    *op = (int)builder->ops.count;
    return tsi_plan_append(builder, &fresh);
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

tess_status
tsi_plan_append_renumbered(struct tsi_plan_builder *builder, const struct tsi_chunk_op *op,
                           const uint16_t *inputs)
{
    const int number = (int)builder->ops.count;
    tess_status status = tsi_plan_append(builder, op);
    if (status == TESS_OK) {
        status = tsi_plan_set_inputs(builder, number, op->inputs, op->input_count);
    }
    for (int k = 0; k < op->input_count && status == TESS_OK; k++) {
        builder->ops.items[number].inputs[k].op = inputs[k];
    }
    return status;
}

// What a KEPT operation says of a node that has chunks.
static struct tsi_work_kept
name_chunks(const struct tess_array *array)
{
    if (array->kept) {
        return (struct tsi_work_kept){.job = array->kept_job, .base = array->kept_base};
    }
    return array->kind == TSI_NODE_CUT
               ? (struct tsi_work_kept){.job = TSI_PLAN_CUT_JOB | (uintptr_t)array}
               : (struct tsi_work_kept){.job = TSI_PLAN_CARRIED_JOB,
                                        .base = (uint32_t)array->token};
}

struct tess_array *
tsi_plan_find_kept(struct tess_array *const *kept, size_t count, const struct tsi_chunk_op *op)
{
    for (size_t i = 0; op->work == TSI_WORK_KEPT && i < count; i++) {
        const struct tsi_work_kept name = name_chunks(kept[i]);
        if (name.job == op->kept.job && name.base == op->kept.base) {
            return kept[i];
        }
    }
    return NULL;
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

tess_status
tsi_plan_leaf(struct tsi_plan_builder *builder, struct tess_array *array, int *op)
{
    if (tsi_node_has_chunks(array)) {
        const tess_status status =
            tsi_plan_add_op(builder, TSI_WORK_KEPT, array, &array->grid, &array->grid, op);
        if (status != TESS_OK) {
            return status;
        }
        builder->ops.items[*op].kept = name_chunks(array);
        return array->kind == TSI_NODE_CARRIED || tsi_vec_push(&builder->kept, array)
                   ? TESS_OK
                   : tsi_plan_nomem(builder);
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
        status = tsi_plan_leaf(builder, array, &op);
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
    size_t count = 0;
    for (size_t i = 0; i < builder->nodes.count && count < TSI_PROGRAM_OPS_MAX; i++) {
        count += builder->nodes.items[i].chosen;
    }
    tess_status status = tsi_vec_reserve(&builder->ops, count) ? TESS_OK : tsi_plan_nomem(builder);
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < builder->nodes.count && status == TESS_OK; i++) {
            struct tsi_plan_node *node = &builder->nodes.items[i];
            if (node->chosen && !node->is_idle && tsi_node_is_leaf(node->array) == (pass == 0)) {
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

static const struct tsi_target *
find_target(const struct tsi_program *program, int op)
{
    for (int i = 0; i < program->target_count; i++) {
        if (program->targets[i].op == op) {
            return &program->targets[i];
        }
    }
    return NULL;
}

// The operation of an equal target before target `i`, or −1.
static int
same_target_before(const struct tsi_plan_target *targets, int i, const uint16_t *ops)
{
    for (int k = 0; k < i; k++) {
        if (targets[k].array == targets[i].array && targets[k].mode == targets[i].mode &&
            targets[i].mode != TSI_TARGET_RUN && !targets[k].is_idle) {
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
        if (targets[i].is_idle) {
            continue;
        }
        int op = same_target_before(targets, i, target_ops);
        tess_status status = op >= 0 ? TESS_OK : emit_target(builder, &targets[i], &op);
        const struct tsi_target *other = status == TESS_OK ? find_target(program, op) : NULL;
        if (other != NULL && other->mode != targets[i].mode) { // an operation has only one mode
            status = tsi_plan_region(builder, targets[i].array, &targets[i].array->grid, &op);
        }
        if (status == TESS_OK && is_only_delivered(builder, &targets[i], op)) {
            status = tsi_plan_cut_result(builder, targets[i].array, &op);
        }
        if (status != TESS_OK) {
            return status;
        }
        target_ops[i] = (uint16_t)op;
        if (find_target(program, op) == NULL) {
            program->targets[program->target_count++] =
                (struct tsi_target){.op = (uint16_t)op, .mode = (uint8_t)targets[i].mode};
        }
    }
    for (int i = 0; i < count; i++) { // later passes renumber all of these
        target_ops[i] = targets[i].is_idle ? program->targets[0].op : target_ops[i];
    }
    return TESS_OK;
}

tess_status
tsi_plan_finish_program(struct tsi_plan_builder *builder)
{
    struct tsi_program *program = builder->program;
    program->ops = tsi_realloc(builder->ops.items, builder->ops.count, sizeof *program->ops);
    if (program->ops == NULL) {
        return tsi_plan_nomem(builder);
    }
    program->owns_ops = true;
    program->op_count = (int)builder->ops.count;
    builder->ops.items = NULL;
    tsi_vec_fini(&builder->ops);
    const tess_status status = tsi_program_number(program, builder->error);
    return status != TESS_OK ? status : tsi_program_validate(program, builder->error);
}

// Whether most operations compute short rows of a recurrence. All of these are results, so looking
// for ways to fuse them takes longer than it saves.
static bool
is_mostly_rows(const struct tsi_plan_builder *builder)
{
    enum { ROW_ELEMENTS_MAX = 1 << 15 };
    size_t rows = 0;
    for (size_t i = 0; i < builder->nodes.count; i++) {
        const struct tsi_plan_node *node = &builder->nodes.items[i];
        if (node->chosen && !tsi_node_is_leaf(node->array) && node->array->kind == TSI_NODE_CAST) {
            rows += tsi_node_is_stored(node->array) &&
                    tsi_node_count(node->array) <= tsi_threshold(ROW_ELEMENTS_MAX);
        }
    }
    return rows > builder->ops.count / 4 * 3;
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
    } passes[] = {{TSI_PASS_chains, tsi_plan_chains},
                  {TSI_PASS_bands, tsi_plan_bands},
                  {TSI_PASS_chains, tsi_plan_chain_folds}};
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

tess_status
tsi_plan_expression(struct tsi_plan_builder *builder, struct tsi_plan_target *targets,
                    struct tess_array **roots, int count, uint16_t *target_ops, uint32_t *passes)
{
    if (!tsi_optimize(roots, count, &builder->order, passes)) {
        return tsi_plan_nomem(builder);
    }
    for (int i = 0; i < count; i++) {
        targets[i].array = roots[i];
    }
    tess_status status = tsi_plan_order(builder, targets, count);
    if (status == TESS_OK) {
        status = tsi_plan_choose(builder);
    }
    if (status == TESS_OK) {
        status = emit_nodes(builder);
    }
    if (status == TESS_OK && count > 0) {
        status = tsi_plan_sweep(builder, roots[0]->session->whole_bytes);
    }
    if (status == TESS_OK) {
        status = emit_targets(builder, targets, count, target_ops);
    }
    if (status == TESS_OK && count > 0 && !is_mostly_rows(builder)) {
        status = fuse(builder, roots[0]->session, target_ops, count, passes);
    }
    return status;
}

// Emits the operations for the listed expression, in segments if it is long.
static tess_status
emit_all(struct tsi_plan_builder *builder, struct tsi_plan_target *targets,
         struct tess_array **roots, int count, uint16_t *target_ops, uint32_t *passes)
{
    struct tsi_division division = {0};
    const bool may_divide =
        count > 0 && (roots[0]->session->disabled_passes >> TSI_PASS_segments & 1) == 0;
    tess_status status = TESS_OK;
    if (!tsi_optimize_whole(roots, count, &builder->order, passes) ||
        (may_divide && !tsi_division_init(&division, &builder->order, roots, count))) {
        status = tsi_plan_nomem(builder);
    } else if (division.ends.count > 0) {
        status = tsi_plan_segments(builder, &division, targets, target_ops, passes);
    } else {
        status = tsi_plan_expression(builder, targets, roots, count, target_ops, passes);
    }
    tsi_division_fini(&division);
    return status;
}

static tess_status
add_moves(struct tsi_plan_builder *builder, const struct tess_session *session,
          uint16_t *target_ops, int count)
{
    const uint64_t whole_bytes = session->whole_bytes < session->fetched_bytes
                                     ? session->whole_bytes
                                     : session->fetched_bytes;
    const struct tsi_plan_parts parts = {whole_bytes, session->part_bytes, session->whole_bytes / 2,
                                         session->is_local, session->fetched_bytes != UINT64_MAX};
    const tess_status status = tsi_plan_split(builder, session->task_bytes_max, target_ops, count);
    return status == TESS_OK ? tsi_plan_part(builder, &parts, target_ops, count) : status;
}

static tess_status
build(struct tsi_plan_builder *builder, const struct tsi_plan_target *targets, int count,
      uint16_t *target_ops, uint32_t *passes)
{
    struct tsi_plan_target *optimized = tsi_calloc((size_t)count + 1, sizeof *optimized);
    struct tess_array **roots = tsi_calloc((size_t)count + 1, sizeof(struct tess_array *));
    const bool has_memory = optimized != NULL && roots != NULL;
    for (int i = 0; i < count && has_memory; i++) {
        optimized[i] = targets[i];
        roots[i] = tsi_half_stored(targets[i].array);
    }
    tess_status status = has_memory && tsi_order_list(&builder->order, roots, count)
                             ? emit_all(builder, optimized, roots, count, target_ops, passes)
                             : tsi_plan_nomem(builder);
    tsi_free(roots);
    tsi_free(optimized);
    if (status == TESS_OK && count > 0) {
        status = add_moves(builder, targets[0].array->session, target_ops, count);
    }
    return status != TESS_OK ? status : tsi_plan_finish_program(builder);
}

void
tsi_plan_builder_fini(struct tsi_plan_builder *builder)
{
    tsi_vec_fini(&builder->nodes);
    tsi_vec_fini(&builder->ops);
    tsi_order_fini(&builder->order);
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
                                   : build(&builder, targets, count, target_ops, &passes);
    *plan = (struct tsi_plan){builder.program,
                              target_ops,
                              builder.foreign.items,
                              (int)builder.foreign.count,
                              builder.kept.items,
                              (int)builder.kept.count,
                              passes};
    tsi_plan_builder_fini(&builder);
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
