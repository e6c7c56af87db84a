// SPDX-License-Identifier: Apache-2.0
//
// A copy includes the large arrays that it is made of, so the work grows with the square of the
// phases. Beyond a limit the array is stored after all, as the planner would store it.

#include "engine/plan/recompute.h"

#include "engine/base/saturate.h"

enum { VISITS_MAX = 64 }; // of operations, for one copy

static bool
is_large(const struct tsi_recompute *recompute, const struct tsi_chunk_op *op)
{
    const uint64_t chunks = (uint64_t)tsi_grid_chunk_count(&op->array);
    return tsi_saturate_multiply(chunks, tsi_chunk_op_bytes_max(op)) >= recompute->large_bytes;
}

// Whether the chunks of an operation take much memory that the program could free.
static bool
is_burden(const struct tsi_recompute *recompute, const struct tsi_chunk_op *op)
{
    return op->work != TSI_WORK_FOREIGN && op->work != TSI_WORK_KEPT && op->work != TSI_WORK_FILE &&
           is_large(recompute, op);
}

// Whether `op` reads different parts of its input `k`, which it then has to hold in any case.
static bool
reads_twice(const struct tsi_chunk_op *op, int k)
{
    bool does = false;
    for (int other = 0; other < op->input_count; other++) {
        does = does || (other != k && op->inputs[other].op == op->inputs[k].op);
    }
    return does;
}

// As in the planner, only element-wise operations are repeated.
static bool
may_copy(const struct tsi_recompute *recompute, const struct tsi_chunk_op *ops,
         const struct tsi_chunk_op *reader, int k, int op, int *visits)
{
    bool may = ++*visits <= VISITS_MAX && ops[op].work == TSI_WORK_TILE && !reads_twice(reader, k);
    for (int i = 0; i < ops[op].input_count && may; i++) {
        const int input = ops[op].inputs[i].op;
        may = !is_burden(recompute, &ops[input]) ||
              may_copy(recompute, ops, &ops[op], i, input, visits);
    }
    return may;
}

// Appends `op` with other inputs. Leaves that were appended elsewhere are in phase 0.
static tess_status
append(struct tsi_recompute *recompute, struct tsi_plan_builder *builder,
       const struct tsi_chunk_op *op, const uint16_t *inputs, uint32_t phase, int *place)
{
    *place = (int)builder->ops.count;
    const tess_status status = tsi_plan_append_renumbered(builder, op, inputs);
    for (int k = 0; k < op->input_count; k++) {
        recompute->ops.items[inputs[k]].is_read = true;
    }
    const struct tsi_recompute_op entry = {.phase = phase};
    return status != TESS_OK || tsi_vec_push(&recompute->ops, entry) ? status
                                                                     : tsi_plan_nomem(builder);
}

// Replaces `*op` by its copy for `phase`.
static tess_status
copy(struct tsi_recompute *recompute, struct tsi_plan_builder *builder, uint32_t phase,
     uint16_t *op)
{
    const uint64_t key = (uint64_t)phase << 16 | *op;
    const uint64_t *known = tsi_map_get(&recompute->copies, key);
    if (known != NULL) {
        *op = (uint16_t)*known;
        return TESS_OK;
    }
    const struct tsi_chunk_op original = builder->ops.items[*op];
    uint16_t inputs[TSI_OP_INPUTS_MAX];
    tess_status status = TESS_OK;
    for (int k = 0; k < original.input_count && status == TESS_OK; k++) {
        inputs[k] = original.inputs[k].op;
        if (is_burden(recompute, &builder->ops.items[inputs[k]])) {
            status = copy(recompute, builder, phase, &inputs[k]);
        }
    }
    int place = 0;
    status =
        status == TESS_OK ? append(recompute, builder, &original, inputs, phase, &place) : status;
    *op = (uint16_t)place;
    return status != TESS_OK || tsi_map_put(&recompute->copies, key, *op) ? status
                                                                          : tsi_plan_nomem(builder);
}

tess_status
tsi_recompute_append(struct tsi_recompute *recompute, struct tsi_plan_builder *builder,
                     const struct tsi_chunk_op *op, const uint16_t *places, int *place)
{
    while (recompute->ops.count < builder->ops.count) {
        if (!tsi_vec_push(&recompute->ops, (struct tsi_recompute_op){0})) {
            return tsi_plan_nomem(builder);
        }
    }
    uint16_t inputs[TSI_OP_INPUTS_MAX];
    uint32_t phase = 0;
    bool reads_large = false;
    for (int k = 0; k < op->input_count; k++) {
        inputs[k] = places[op->inputs[k].op];
        const uint32_t before = recompute->ops.items[inputs[k]].phase;
        phase = before > phase ? before : phase;
        reads_large = reads_large || is_large(recompute, &builder->ops.items[inputs[k]]);
    }
    tess_status status = TESS_OK;
    for (int k = 0; k < op->input_count && status == TESS_OK; k++) {
        const struct tsi_recompute_op input = recompute->ops.items[inputs[k]];
        int visits = 0;
        if (input.is_read && input.phase < phase &&
            is_burden(recompute, &builder->ops.items[inputs[k]]) &&
            may_copy(recompute, builder->ops.items, op, k, inputs[k], &visits)) {
            status = copy(recompute, builder, phase, &inputs[k]);
        }
    }
    phase += reads_large && !is_large(recompute, op);
    return status == TESS_OK ? append(recompute, builder, op, inputs, phase, place) : status;
}

void
tsi_recompute_fini(struct tsi_recompute *recompute)
{
    tsi_vec_fini(&recompute->ops);
    tsi_map_fini(&recompute->copies);
}
