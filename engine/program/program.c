// SPDX-License-Identifier: Apache-2.0
//
// The life of a program, the numbering of its tasks, and what is known of a task before it runs.
//
// Operations without tasks share the base of the next one, so the operation of a task is the last
// whose base is not above it.

#include "engine/program/program.h"

#include <stdio.h>
#include <string.h>

#include "engine/base/excerpt.h"
#include "engine/base/memory.h"
#include "engine/base/reads.h"
#include "engine/base/saturate.h"
#include "engine/program/fused.h"
#include "engine/program/sweep.h"

struct tsi_program *
tsi_program_new(void)
{
    struct tsi_program *program = tsi_calloc(1, sizeof *program);
    if (program != NULL) {
        tsi_arena_init(&program->arena);
    }
    return program;
}

void
tsi_program_free(struct tsi_program *program)
{
    if (program != NULL) {
        tsi_free(program->owns_ops ? program->ops : NULL);
        tsi_origin_fini(&program->origin);
        tsi_arena_fini(&program->arena);
        tsi_free(program);
    }
}

tess_status
tsi_program_number(struct tsi_program *program, struct tsi_error *error)
{
    uint32_t total = 0;
    for (int i = 0; i < program->op_count; i++) {
        struct tsi_chunk_op *op = &program->ops[i];
        const int64_t count = op->work == TSI_WORK_FILE ? 0 : tsi_grid_chunk_count(&op->loop);
        if (count < 0 || count > (int64_t)(TSI_PROGRAM_TASKS_MAX - total)) {
            char place[TSI_PLACE_TEXT_MAX];
            tsi_chunk_op_place(op, place, sizeof place);
            return tsi_error_set(error, TESS_ELIMIT,
                                 "%s: more than %lu chunks in one program; use larger chunks",
                                 place, (unsigned long)TSI_PROGRAM_TASKS_MAX);
        }
        op->task_base = total;
        op->task_count = (uint32_t)count;
        total += (uint32_t)count;
    }
    program->task_count = total;
    return TESS_OK;
}

int
tsi_program_op_of(const struct tsi_program *program, uint32_t task)
{
    int low = 0;
    int high = program->op_count;
    while (high - low > 1) {
        const int middle = low + (high - low) / 2;
        if (program->ops[middle].task_base <= task) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

bool
tsi_chunk_op_has_output(const struct tsi_chunk_op *op)
{
    return op->call.builtin != TSI_BUILTIN_JOIN &&
           !(op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_WRITE);
}

static size_t
accumulator_bytes(enum tsi_reduction reduction, tess_dtype dtype, int64_t elements)
{
    const struct tsi_acc_layout layout = tsi_acc_layout(reduction, dtype);
    return tsi_acc_offset(&layout, layout.planes, elements);
}

// Bytes of `elements` elements of the output array of `op`.
static size_t
output_bytes(const struct tsi_chunk_op *op, int64_t elements)
{
    if (!tsi_chunk_op_has_output(op)) {
        return 0;
    }
    if (op->is_planes) {
        return accumulator_bytes(op->plane_reduction, (tess_dtype)op->dtype, elements);
    }
    return (size_t)elements * tess_dtype_bytes((tess_dtype)op->dtype);
}

int
tsi_chunk_op_result_planes(const struct tsi_chunk_op *op, int result)
{
    if (op->work == TSI_WORK_FUSED) {
        const struct tsi_chunk_op *stage = &op->fused->inner.ops[op->fused->outputs[result]];
        return stage->is_planes ? (int)stage->plane_reduction : -1;
    }
    const struct tsi_tile_tap *tap =
        tsi_sweep_is(op) && result < op->tile.tap_count ? &op->tile.taps[result] : NULL;
    return tap != NULL && !tap->is_stored && !tap->reduce.finish ? tap->reduce.reduction : -1;
}

// Bytes of `elements` elements of a result, up to where the next one begins.
static size_t
result_bytes(const struct tsi_chunk_op *op, int result, int64_t elements)
{
    const tess_dtype dtype = (tess_dtype)op->results[result].dtype;
    const int planes = tsi_chunk_op_result_planes(op, result);
    return planes >= 0 ? accumulator_bytes((enum tsi_reduction)planes, dtype, elements)
                       : ((size_t)elements * tess_dtype_bytes(dtype) + 63) / 64 * 64;
}

size_t
tsi_chunk_op_result_offset(const struct tsi_chunk_op *op, int result, int64_t chunk)
{
    size_t bytes = 0;
    for (int i = 0; i < result; i++) {
        int64_t start[TESS_NDIM_MAX];
        int64_t size[TESS_NDIM_MAX];
        bytes += result_bytes(op, i, tsi_grid_box(&op->results[i].grid, chunk, start, size));
    }
    return bytes;
}

bool
tsi_chunk_op_calls(const struct tsi_chunk_op *op, const char *function)
{
    return op->work == TSI_WORK_CALL && strcmp(op->call.function, function) == 0;
}

size_t
tsi_chunk_op_bytes(const struct tsi_chunk_op *op, int64_t chunk)
{
    if (op->result_count > 0) {
        return tsi_chunk_op_result_offset(op, op->result_count, chunk);
    }
    if (op->array.ndim == 1) { // many tiny chunks have one axis as a rule
        return output_bytes(op, tsi_axis_chunk_size(&op->array.axis[0], chunk));
    }
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    return output_bytes(op, tsi_grid_box(&op->array, chunk, start, size));
}

size_t
tsi_chunk_op_bytes_max(const struct tsi_chunk_op *op)
{
    size_t bytes = 0;
    for (int i = 0; i < op->result_count; i++) {
        const struct tsi_result *result = &op->results[i];
        bytes = tsi_saturate_add(bytes,
                                 result_bytes(op, i, tsi_grid_chunk_elements_max(&result->grid)));
    }
    return op->result_count > 0 ? bytes : output_bytes(op, tsi_grid_chunk_elements_max(&op->array));
}

void
tsi_chunk_op_place(const struct tsi_chunk_op *op, char *out, size_t bytes)
{
    const char *label = op->label != NULL ? op->label : "";
    if (op->site != NULL && op->site[0] != '\0') {
        snprintf(out, bytes, "%s at %s", label, op->site);
    } else {
        snprintf(out, bytes, "%s", label);
    }
}

uint64_t
tsi_chunk_op_array_bytes(const struct tsi_chunk_op *op)
{
    const uint64_t most = tsi_saturate_multiply((uint64_t)tsi_grid_chunk_count(&op->array),
                                                tsi_chunk_op_bytes_max(op));
    const uint64_t dense = tsi_saturate_multiply((uint64_t)tsi_grid_element_count(&op->array),
                                                 tess_dtype_bytes((tess_dtype)op->dtype));
    return op->is_planes || op->result_count > 0 || most < dense ? most : dense;
}

bool
tsi_chunk_op_reads_store(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_CALL &&
           strncmp(op->call.function, TSI_EXCERPT_PREFIX, strlen(TSI_EXCERPT_PREFIX)) == 0;
}

bool
tsi_chunk_op_calls_user(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_CALL &&
           strncmp(op->call.function, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) != 0;
}

static bool
may_change(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_FILE || tsi_chunk_op_calls_user(op) || tsi_chunk_op_reads_store(op);
}

int
tsi_program_first_changing(const struct tsi_program *program)
{
    int op = 0;
    while (op < program->op_count && !may_change(&program->ops[op])) {
        op++;
    }
    return op;
}

bool
tsi_program_keeps(const struct tsi_program *program)
{
    for (int i = 0; i < program->target_count; i++) {
        if (program->targets[i].mode == TSI_TARGET_KEEP) {
            return true;
        }
    }
    return false;
}

// Programs are not trusted, so the layouts are compared too.
bool
tsi_chunk_op_has_same_chunks(const struct tsi_chunk_op *op, const struct tsi_chunk_op *other)
{
    if (op == other || op->source_id == 0 || op->source_id != other->source_id) {
        return op == other;
    }
    bool has = op->work == other->work && op->dtype == other->dtype && !op->is_planes &&
               !other->is_planes && tsi_chunk_op_has_output(other) &&
               op->result_count == other->result_count && tsi_grid_equal(&op->array, &other->array);
    for (int i = 0; i < op->result_count && has; i++) {
        has = op->results[i].dtype == other->results[i].dtype &&
              tsi_chunk_op_result_planes(op, i) == tsi_chunk_op_result_planes(other, i) &&
              tsi_grid_equal(&op->results[i].grid, &other->results[i].grid);
    }
    return has;
}

bool
tsi_program_uses_files(const struct tsi_program *program)
{
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        if (op->temporary != NULL || tsi_chunk_op_calls(op, TSI_FUNCTION_WRITE)) {
            return true;
        }
    }
    return tsi_program_first_changing(program) < program->op_count;
}
