// SPDX-License-Identifier: Apache-2.0
//
// Runs a function on the boxes of one task. It gets no more workspace than its call declares, so
// what the scheduler admitted holds for functions that it knows nothing of.

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/busy.h"
#include "engine/exec/calls/call_box.h"
#include "engine/exec/calls/handover.h"
#include "engine/exec/fused/bundle.h"
#include "engine/exec/inputs/files.h"
#include "engine/function/function.h"
#include "engine/program/builtin.h"
#include "engine/program/call.h"

struct calling {
    struct tsi_function_task function; // first, so that its task leads here
    struct tsi_run *run;
    struct tsi_handover *handover; // of a Python function
    uint64_t left_bytes;           // of the workspace
    bool is_short;                 // it asked for more than it got, which is its error
    struct tsi_error error;
};

static void *
take(tess_task *task, size_t bytes)
{
    struct calling *const calling = (struct calling *)task;
    const bool is_declared = bytes <= calling->left_bytes / 64 * 64;
    void *const memory =
        is_declared ? tsi_scratch_take(calling->run->scratch, bytes > 0 ? bytes : 1) : NULL;
    if (memory != NULL) {
        calling->left_bytes -= (bytes + 63) / 64 * 64;
    } else if (is_declared) {
        tsi_error_set(&calling->error, TESS_ENOMEM, "no memory for %zu bytes of workspace", bytes);
    } else {
        tsi_error_set(&calling->error, TESS_ELIMIT,
                      "%s takes more workspace than the %llu bytes that were declared",
                      calling->run->op->call.function,
                      (unsigned long long)calling->run->op->call.workspace_bytes);
    }
    calling->is_short = calling->is_short || memory == NULL;
    return memory;
}

static tess_status TESS_PRINTF(3, 4)
    fail(tess_task *task, tess_status status, const char *format, ...)
{
    struct calling *const calling = (struct calling *)task;
    if (!calling->is_short) {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(calling->error.text, sizeof calling->error.text, format, arguments);
        va_end(arguments);
    }
    return status;
}

static bool
is_cancelled(const tess_task *task)
{
    const atomic_bool *const cancelled = ((const struct calling *)task)->run->task->cancelled;
    return cancelled != NULL && atomic_load_explicit(cancelled, memory_order_relaxed);
}

static bool
take_input(tess_task *task, int input, struct tsi_handover_memory *memory)
{
    return tsi_handover_take(((struct calling *)task)->handover, input, memory);
}

static bool
read_input(tess_task *task, int input, void *out)
{
    return tsi_handover_read(((struct calling *)task)->handover, input, out);
}

static bool
place_result(tess_task *task, int result, struct tsi_handover_memory *memory)
{
    return tsi_handover_place(((struct calling *)task)->handover, result, memory);
}

static bool
give_result(tess_task *task, int result, struct tsi_handover_memory memory)
{
    return tsi_handover_give(((struct calling *)task)->handover, result, memory);
}

static const struct tsi_handover_calls handover_calls = {take_input, read_input, place_result,
                                                         give_result};

static int
count_results(const struct tsi_chunk_op *op)
{
    return op->result_count > 0 ? op->result_count : 1;
}

// Fills the boxes of the results in `out`. What lies between them travels too, so it is cleared.
static void
place_results(const struct tsi_run *run, void *out, tess_box *results)
{
    for (int i = 0; i < count_results(run->op); i++) {
        tsi_call_box_result(run, i, out, &results[i]);
        const size_t bytes = (size_t)results[i].count * tess_dtype_bytes(results[i].dtype);
        if (run->op->result_count > 0 && out != NULL) {
            memset((unsigned char *)results[i].data + bytes, 0, -bytes % 64);
        }
    }
}

// `boxes` has those of the inputs, and room for those of the results behind them.
static tess_status
call_into(struct tsi_run *run, tess_box *boxes, const int64_t *strides,
          struct tsi_handover *handover, void *out)
{
    const struct tsi_chunk_op *const op = run->op;
    struct calling calling = {
        .function = {.task = {.inputs = boxes,
                              .input_count = op->input_count,
                              .results = boxes + op->input_count,
                              .result_count = count_results(op),
                              .arguments = op->call.arguments,
                              .ndim = op->loop.ndim,
                              .chunk = run->task->chunk,
                              .take = take,
                              .fail = fail,
                              .is_cancelled = is_cancelled},
                     .error = &calling.error,
                     .origin = &run->task->program->origin,
                     .input_strides = strides,
                     .result_strides = run->task->out_strides,
                     .handover = &handover_calls,
                     .workspace_bytes = op->call.workspace_bytes},
        .run = run,
        .handover = handover,
        .left_bytes = op->call.workspace_bytes + TSI_CALL_ROUNDING_BYTES,
    };
    memcpy(calling.function.task.place, run->coords, (size_t)op->loop.ndim * sizeof *run->coords);
    if (run->task->files != NULL) {
        calling.function.allowed =
            tsi_files_allowed(run->task->files, &calling.function.allowed_count);
    }
    place_results(run, out, boxes + op->input_count);
    const struct tsi_scratch_mark mark = tsi_scratch_mark(run->scratch);
    const tess_status returned = tsi_function_run(op->call.function, &calling.function);
    const tess_status status = calling.is_short ? calling.error.status : returned;
    tsi_scratch_rewind(run->scratch, mark);
    if (status == TESS_OK) {
        return TESS_OK;
    }
    return tsi_error_set(run->error, status, "%s",
                         calling.error.text[0] != '\0' ? calling.error.text
                                                       : tess_status_text(status));
}

// Whether TESSERA_CHECK_CALLS is set. It is read once, before a program can have threads.
static bool checks_calls;

static void __attribute__((constructor))
read_environment(void)
{
    const char *const value = getenv("TESSERA_CHECK_CALLS");
    checks_calls = value != NULL && strcmp(value, "1") == 0;
}

// The second output begins with other bits, so that what is left unwritten shows too.
static tess_status
call_again(struct tsi_run *run, tess_box *boxes, const int64_t *strides, size_t bytes)
{
    const unsigned char *const first = run->task->out;
    void *second = NULL;
    tess_status status = tsi_run_take(run, bytes, &second);
    if (status != TESS_OK) {
        return status;
    }
    for (size_t i = 0; i < bytes; i++) {
        ((unsigned char *)second)[i] = (unsigned char)~first[i];
    }
    status = call_into(run, boxes, strides, NULL, second);
    if (status == TESS_OK && memcmp(first, second, bytes) != 0) {
        return tsi_error_set(run->error, TESS_EINVAL,
                             "%s gave other results when it ran again (TESSERA_CHECK_CALLS)",
                             run->op->call.function);
    }
    return status;
}

static tess_status
pick(struct tsi_run *run)
{
    const struct tsi_exec_task *const task = run->task;
    const struct tsi_chunk_op *const source = &task->program->ops[run->op->inputs[0].op];
    const int result = (int)run->op->call.arguments.integers[0];
    if (task->chunk_count != 1) {
        return tsi_run_internal(run, "a chunk that it reads is missing");
    }
    memcpy(task->out, tsi_bundle_find(&task->chunks[0], source, task->chunk, result),
           tsi_chunk_op_bytes(run->op, task->chunk));
    return TESS_OK;
}

// The bytes of the first chunk that a task reads.
static uint64_t
measure_first_input(const struct tsi_run *run)
{
    const struct tsi_program *const program = run->task->program;
    for (int k = 0; k < run->op->input_count; k++) {
        struct tsi_chunk_set deps =
            tsi_program_deps(program, (uint32_t)run->task->op, k, run->task->chunk);
        int64_t chunk = 0;
        if (tsi_chunk_set_next(&deps, &chunk)) {
            return tsi_chunk_op_bytes(&program->ops[run->op->inputs[k].op], chunk);
        }
    }
    return 0;
}

static tess_status
pass(struct tsi_run *run)
{
    if (!tsi_builtin_passes_planes(run->op)) {
        return tsi_call_box_pass(run);
    }
    const size_t bytes = tsi_chunk_op_bytes(run->op, run->task->chunk);
    if (run->task->chunk_count != 1 || measure_first_input(run) != bytes) {
        return tsi_error_set(run->error, TESS_EPROTOCOL, "its input and its result differ in size");
    }
    memcpy(run->task->out, run->task->chunks[0].data, bytes);
    return TESS_OK;
}

// Strides count whole elements, which complex numbers in the caller's memory need not do.
static bool
takes_strides(const struct tsi_chunk_op *op)
{
    return op->call.builtin == TSI_BUILTIN_NONE && op->input_count > 0 &&
           !op->call.sources[0].is_complex && op->call.complex_results == 0 &&
           tsi_function_takes_strides(op->call.function);
}

bool
tsi_run_call_takes_strides(const struct tsi_chunk_op *op)
{
    return !checks_calls && takes_strides(op);
}

bool
tsi_exec_hands_over(const struct tsi_chunk_op *op, size_t bytes)
{
    return bytes >= TSI_HANDOVER_BYTES_MIN &&
           (op->work == TSI_WORK_CALL ? !checks_calls && tsi_handover_is_used(op)
                                      : op->result_count > 0);
}

static tess_status
call_with_handover(struct tsi_run *run, tess_box *boxes, int64_t *strides)
{
    struct tsi_handover handover;
    tess_status status = tsi_handover_begin(&handover, run, boxes, strides);
    status = status == TESS_OK ? tsi_run_check(run) : status;
    const bool was_busy = tsi_busy_set(false);
    status = status == TESS_OK ? call_into(run, boxes, strides, &handover, run->task->out) : status;
    (void)tsi_busy_set(was_busy);
    return tsi_handover_end(&handover, status);
}

static tess_status
call_on_boxes(struct tsi_run *run)
{
    const struct tsi_chunk_op *const op = run->op;
    const size_t bytes = tsi_chunk_op_bytes(op, run->task->chunk);
    void *memory = NULL;
    const int count = op->input_count + count_results(op);
    tess_status status = tsi_run_take(run, (size_t)count * sizeof(tess_box), &memory);
    tess_box *const boxes = memory;
    int64_t first_strides[TESS_NDIM_MAX];
    int64_t *const strides = takes_strides(op) ? first_strides : NULL;
    if (status == TESS_OK && !checks_calls && tsi_handover_is_used(op)) {
        return call_with_handover(run, boxes, strides);
    }
    for (int i = 0; i < op->input_count && status == TESS_OK; i++) {
        status = tsi_call_box_input(run, i, SIZE_MAX, &boxes[i], i == 0 ? strides : NULL);
    }
    status = status == TESS_OK ? tsi_run_check(run) : status;
    status = status == TESS_OK ? call_into(run, boxes, strides, NULL, run->task->out) : status;
    return status == TESS_OK && checks_calls ? call_again(run, boxes, strides, bytes) : status;
}

tess_status
tsi_run_call(struct tsi_run *run)
{
    static tess_status (*const runs[TSI_BUILTIN_COUNT])(struct tsi_run *) = {
        [TSI_BUILTIN_NONE] = call_on_boxes, [TSI_BUILTIN_PASS] = pass,
        [TSI_BUILTIN_PICK] = pick,          [TSI_BUILTIN_FOLD] = tsi_run_fold,
        [TSI_BUILTIN_JOIN] = tsi_run_join,  [TSI_BUILTIN_PART] = tsi_run_part,
    };
    const struct tsi_chunk_op *const op = run->op;
    const bool is_empty =
        tsi_chunk_op_has_output(op) && tsi_chunk_op_bytes(op, run->task->chunk) == 0;
    return is_empty ? TESS_OK : runs[op->call.builtin](run);
}

void
tsi_exec_look_up(struct tsi_program *program, const char *worker)
{
    for (int i = 0; i < program->op_count && program->lacking == NULL; i++) {
        const struct tsi_chunk_op *const op = &program->ops[i];
        if (op->work == TSI_WORK_CALL && op->call.builtin == TSI_BUILTIN_NONE &&
            !tsi_function_exists(op->call.function)) {
            program->lacking = op;
            program->lacking_worker = worker;
        }
    }
}

tess_status
tsi_exec_fail_lacking(const struct tsi_program *program, struct tsi_error *error)
{
    char place[TSI_PLACE_TEXT_MAX];
    tsi_chunk_op_place(program->lacking, place, sizeof place);
    const tess_status status = tsi_function_fail_missing(program->lacking->call.function, error);
    if (program->lacking_worker != NULL) {
        tsi_error_prefix(error, "worker %s", program->lacking_worker);
    }
    tsi_error_prefix(error, "%s", place);
    return status;
}
