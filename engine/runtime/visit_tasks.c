// SPDX-License-Identifier: Apache-2.0
//
// The tasks that a compute would run, found by following the index maps of its program from each
// chunk of the targets. Nothing is sent or run.

#include "engine/runtime/visit_tasks.h"

#include "engine/base/memory.h"
#include "engine/base/vec.h"
#include "engine/program/needed.h"
#include "engine/program/user.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/planning.h"
#include "tessera/expression.h"

struct walk {
    const struct tsi_program *program;
    uint32_t *marks;   // for each task, 1 + the last target chunk that needed it; 0 if none did
    int64_t *costs_ns; // for each operation
    TSI_VEC(uint32_t) waiting;
    int64_t limit;
    int64_t found; // tasks of the current target chunk
    uint32_t target;
    void (*visit)(void *context, const tess_planned_task *task);
    void *context;
};

static int64_t
tag_of(const struct tsi_chunk_op *op)
{
    const bool has_tag = tsi_user_is_called(op) && op->call.arguments.integer_count > 0;
    return has_tag ? op->call.arguments.integers[0] : 0;
}

static tess_status
reach(struct walk *walk, int op_index, int64_t chunk)
{
    const struct tsi_chunk_op *op = &walk->program->ops[op_index];
    const uint32_t task = op->task_base + (uint32_t)chunk;
    const uint32_t mark = walk->marks[task];
    if (walk->limit > 0 ? mark == walk->target + 1 : mark != 0) {
        return TESS_OK;
    }
    if (walk->limit > 0 && ++walk->found > walk->limit) {
        return TESS_ELIMIT;
    }
    walk->marks[task] = walk->target + 1;
    walk->visit(walk->context, &(tess_planned_task){.target = walk->target,
                                                    .tag = tag_of(op),
                                                    .chunk = chunk,
                                                    .chunk_count = op->task_count,
                                                    .cost_ns = walk->costs_ns[op_index],
                                                    .is_repeated = mark != 0});
    return tsi_vec_push(&walk->waiting, task) ? TESS_OK : TESS_ENOMEM;
}

static tess_status
reach_inputs(struct walk *walk, uint32_t task)
{
    const struct tsi_chunk_op *op = &walk->program->ops[tsi_program_op_of(walk->program, task)];
    tess_status status = TESS_OK;
    for (int i = 0; i < op->input_count; i++) {
        const struct tsi_chunk_op *source = &walk->program->ops[op->inputs[i].op];
        if (source->work < TSI_WORK_TILE) { // its chunks exist already
            continue;
        }
        struct tsi_chunk_set read =
            tsi_index_map_deps(&op->inputs[i].map, &op->loop, &source->array, task - op->task_base);
        for (int64_t chunk = 0; status == TESS_OK && tsi_chunk_set_next(&read, &chunk);) {
            status = reach(walk, op->inputs[i].op, chunk);
        }
    }
    return status;
}

static tess_status
walk_target(struct walk *walk, int op)
{
    tess_status status = TESS_OK;
    for (int64_t i = 0; status == TESS_OK && i < walk->program->ops[op].task_count; i++) {
        walk->found = 0;
        status = reach(walk, op, i);
        while (status == TESS_OK && walk->waiting.count > 0) {
            status = reach_inputs(walk, tsi_vec_pop(&walk->waiting));
        }
        walk->target++;
    }
    return status;
}

static tess_status
walk_plan(struct walk *walk, const struct tsi_plan *plan, int count)
{
    const struct tsi_program *program = walk->program = plan->program;
    walk->marks = tsi_calloc((size_t)program->task_count + 1, sizeof *walk->marks);
    walk->costs_ns = tsi_calloc((size_t)program->op_count + 1, sizeof *walk->costs_ns);
    tess_status status = walk->marks != NULL && walk->costs_ns != NULL ? TESS_OK : TESS_ENOMEM;
    for (int i = 0; status == TESS_OK && i < program->op_count; i++) {
        walk->costs_ns[i] = (int64_t)tsi_chunk_op_cost_ns(program, &program->ops[i]);
    }
    for (int i = 0; status == TESS_OK && i < count; i++) {
        status = walk_target(walk, plan->target_ops[i]);
    }
    return status;
}

static void
finish_walk(struct walk *walk)
{
    tsi_vec_fini(&walk->waiting);
    tsi_free(walk->costs_ns);
    tsi_free(walk->marks);
}

static tess_status
plan_arrays(const char *name, tess_array *const *arrays, int count, struct tsi_plan *plan)
{
    tess_status status =
        arrays == NULL || count <= 0 ? TESS_EINVAL : tsi_compute_check_all(name, arrays, count);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_plan_target *targets = tsi_calloc((size_t)count, sizeof *targets);
    if (targets == NULL) {
        return TESS_ENOMEM;
    }
    for (int i = 0; i < count; i++) {
        targets[i] = (struct tsi_plan_target){.array = arrays[i], .mode = TSI_TARGET_DELIVER};
    }
    struct tsi_error error = {.status = TESS_OK};
    struct tsi_planning planning = {arrays[0]->session, TSI_PURPOSE_INSPECT, .error = &error};
    status = tsi_planning_run(&planning, targets, count);
    *plan = planning.plan;
    planning.plan = (struct tsi_plan){0};
    tsi_planning_fini(&planning);
    tsi_free(targets);
    return status;
}

tess_status
tess_visit_tasks(tess_array *const *arrays, int count, int64_t limit,
                 void (*visit)(void *context, const tess_planned_task *task), void *context)
{
    struct tsi_plan plan = {0};
    struct walk walk = {.limit = limit, .visit = visit, .context = context};
    tess_status status =
        limit < 0 || visit == NULL ? TESS_EINVAL : plan_arrays("visit_tasks", arrays, count, &plan);
    if (status == TESS_OK) {
        status = walk_plan(&walk, &plan, count);
    }
    finish_walk(&walk);
    tsi_plan_fini(&plan);
    return status;
}

static void
ignore_task(void *, const tess_planned_task *)
{
}

tess_status
tsi_visit_tasks_by_op(const char *name, tess_array *const *arrays, int count, tsi_visit_op *visit,
                      void *context)
{
    struct tsi_plan plan = {0};
    struct walk walk = {.visit = ignore_task};
    tess_status status = plan_arrays(name, arrays, count, &plan);
    status = status == TESS_OK ? walk_plan(&walk, &plan, count) : status;
    for (int i = 0; status == TESS_OK && i < plan.program->op_count; i++) {
        const struct tsi_chunk_op *op = &plan.program->ops[i];
        status = visit(context, op, walk.marks + op->task_base);
    }
    finish_walk(&walk);
    tsi_plan_fini(&plan);
    return status;
}

static tess_status
find_least(const struct tsi_program *program, int64_t tag, int64_t *least)
{
    struct tsi_needed *needed = tsi_needed_new(program);
    if (needed == NULL) {
        return TESS_ENOMEM;
    }
    *least = 0;
    for (int i = 0; i < program->op_count; i++) {
        if (tag_of(&program->ops[i]) == tag && needed[i].count > *least) {
            *least = needed[i].count;
        }
    }
    tsi_free(needed);
    return TESS_OK;
}

tess_status
tess_least_tasks(tess_array *const *arrays, int count, int64_t tag, int64_t *least)
{
    struct tsi_plan plan = {0};
    tess_status status =
        least == NULL ? TESS_EINVAL : plan_arrays("least_tasks", arrays, count, &plan);
    if (status == TESS_OK) {
        status = find_least(plan.program, tag, least);
    }
    tsi_plan_fini(&plan);
    return status;
}
