// SPDX-License-Identifier: Apache-2.0
//
// From what a user declares of a function to a call, and the forms that go chunk by chunk.

#include "engine/ops/apply/apply.h"

#include <inttypes.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/function/unnamed.h"
#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/arguments/chunks.h"

// The time that a user's function is thought to take until it has run: so long that its tasks are
// spread over all workers.
#define UNKNOWN_COST_NS 10000000

const char *
tess_session_function_guarded(tess_session *session, tess_status (*run)(tess_task *task),
                              void *context, size_t bytes, tess_function_guard *guard)
{
    const bool is_valid =
        tess_session_status(session) == TESS_OK && run != NULL && (context != NULL || bytes == 0);
    return is_valid ? tsi_unnamed_add(&session->functions, run, context, bytes, guard) : NULL;
}

const char *
tess_session_function(tess_session *session, tess_status (*run)(tess_task *task), void *context,
                      size_t bytes)
{
    return tess_session_function_guarded(session, run, context, bytes, NULL);
}

static int
count_results(const tess_apply *declared)
{
    return declared != NULL && declared->results != NULL ? declared->result_count : 1;
}

static bool
is_declared(const tess_apply *declared)
{
    return declared != NULL && count_results(declared) >= 1 &&
           count_results(declared) <= TESS_RESULTS_MAX;
}

// Gives each result the grid that is declared of it, or else `usual`, if there is one.
static tess_array *
cut_results(struct tsi_apply *apply, const struct tsi_grid *usual)
{
    const tess_result *declared = apply->declared->results;
    for (int i = 0; i < apply->call.result_count; i++) {
        struct tsi_error error;
        if (usual != NULL && (declared == NULL || declared[i].chunks.ndim == 0)) {
            apply->results[i].grid = *usual;
        } else if (declared == NULL || tess_dtype_bytes(declared[i].dtype) == 0) {
            return tsi_node_fail(apply->session, TESS_EDTYPE, apply->call.name,
                                 "result %d has no dtype", i);
        } else if (tsi_chunks_grid(&apply->session->builder->arena, &declared[i].shape,
                                   &declared[i].chunks, declared[i].dtype, TSI_CHUNKS_C_SPANS,
                                   &apply->results[i].grid, &error) != TESS_OK) {
            return tsi_node_fail(apply->session, error.status, apply->call.name, "result %d: %s", i,
                                 error.text);
        }
    }
    return NULL;
}

static void
split_label(struct tsi_call *call, const char *function)
{
    const size_t count = strlen(function);
    if (call->function != NULL && strncmp(call->function, function, count) == 0 &&
        call->function[count] == TSI_FUNCTION_LABEL_MARK) {
        call->label = call->function + count + 1;
        call->function = function;
    }
}

static void
declare(struct tsi_apply *apply, const char *name, int count)
{
    const tess_apply *declared = apply->declared;
    apply->call = (struct tsi_call){.name = name,
                                    .function = declared->function,
                                    .inputs = apply->inputs,
                                    .input_count = count,
                                    .results = apply->results,
                                    .result_count = count_results(declared),
                                    .arguments = declared->arguments,
                                    .workspace_bytes = declared->workspace_bytes,
                                    .cost_ns = UNKNOWN_COST_NS,
                                    .tied = declared->tied};
    split_label(&apply->call, TSI_FUNCTION_PYTHON);
    split_label(&apply->call, TSI_FUNCTION_PYTHON_LOCAL);
    apply->results[0].dtype = count > 0 ? apply->arrays[0]->dtype : TESS_NONE;
    for (int i = 0; declared->results != NULL && i < declared->result_count; i++) {
        apply->results[i].dtype = declared->results[i].dtype;
    }
}

static void
make_results(struct tsi_builder *builder, const tess_apply *declared, tess_array *const *inputs,
             int count, tsi_apply_form *form, const void *context, tess_array **results)
{
    if (!is_declared(declared) || count > TESS_INPUTS_MAX) {
        tsi_builder_ok(
            builder,
            tsi_node_fail(builder->session, TESS_EINVAL, builder->name,
                          "a function must be declared with at most %d inputs and 1 to %d results",
                          TESS_INPUTS_MAX, TESS_RESULTS_MAX));
    }
    struct tsi_apply *apply = tsi_builder_alloc(builder, 1, sizeof *apply);
    if (apply == NULL) {
        return;
    }
    apply->session = builder->session;
    apply->declared = declared;
    apply->arrays = inputs;
    declare(apply, builder->name, count);
    tess_array *bad = form(apply, context);
    if (bad != NULL) {
        tsi_builder_ok(builder, bad);
        return;
    }
    tsi_call_make(builder->session, &apply->call, results);
    for (int i = 0; i < count_results(declared); i++) {
        results[i] =
            apply->orders[i].ndim > 0 ? tess_transpose(results[i], apply->orders[i]) : results[i];
    }
}

// Ends the builder, which may have failed to begin.
static tess_array *
make(struct tsi_builder *builder, const tess_apply *declared, tess_array *const *inputs, int count,
     tsi_apply_form *form, const void *context)
{
    tess_array *results[TESS_RESULTS_MAX] = {NULL};
    const int result_count = is_declared(declared) ? count_results(declared) : 1;
    if (builder->failed == NULL) {
        make_results(builder, declared, inputs, count, form, context, results);
    }
    tsi_builder_end_all(builder, results, result_count);
    for (int i = 0; i < result_count && is_declared(declared) && declared->results != NULL; i++) {
        declared->results[i].array = results[i];
    }
    return results[0];
}

tess_array *
tsi_apply_make(const char *name, const tess_apply *declared, tess_array *const *inputs, int count,
               tsi_apply_form *form, const void *context)
{
    struct tsi_builder builder;
    tsi_builder_begin(&builder, inputs, count, name);
    return make(&builder, declared, inputs, count, form, context);
}

tess_array *
tsi_apply_elements(struct tsi_apply *apply, const void *)
{
    struct tsi_call *call = &apply->call;
    struct tsi_error error;
    if (tsi_broadcast_grid(apply->arrays, call->input_count, 0, &call->loop, &error) != TESS_OK) {
        return tsi_node_fail(apply->session, error.status, call->name, "%s", error.text);
    }
    for (int i = 0; i < call->input_count; i++) {
        apply->inputs[i] = tsi_call_elements(tsi_array_rechunk(apply->arrays[i], &call->loop));
    }
    return cut_results(apply, &call->loop);
}

tess_array *(tess_map_elements)(const tess_apply *apply, tess_array *const *inputs, int count)
{
    return tsi_apply_make("map_elements", apply, inputs, count, tsi_apply_elements, NULL);
}

// On each axis the cut of the first input that has most chunks, and more than one element.
static struct tsi_grid
grid_of_blocks(tess_array *const *inputs, int count)
{
    struct tsi_grid grid = {0};
    for (int i = 0; i < count; i++) {
        grid.ndim = inputs[i]->grid.ndim > grid.ndim ? inputs[i]->grid.ndim : grid.ndim;
    }
    for (int i = 0; i < count; i++) {
        const struct tsi_grid *own = &inputs[i]->grid;
        for (int a = 0; a < own->ndim; a++) {
            struct tsi_axis *axis = &grid.axis[grid.ndim - own->ndim + a];
            if (own->axis[a].count > axis->count || (axis->count == 1 && axis->size == 1)) {
                *axis = own->axis[a];
            }
        }
    }
    return grid;
}

static tess_array *
form_blocks(struct tsi_apply *apply, const void *)
{
    const struct tsi_grid grid = grid_of_blocks(apply->arrays, apply->call.input_count);
    apply->call.loop = tsi_call_units(&grid);
    for (int i = 0; i < apply->call.input_count; i++) {
        const struct tsi_grid *own = &apply->arrays[i]->grid;
        apply->inputs[i] = tsi_call_chunks(apply->arrays[i]);
        for (int a = 0; a < own->ndim; a++) {
            const int named = grid.ndim - own->ndim + a;
            const int64_t chunks = own->axis[a].count;
            if (chunks != 1 && chunks != grid.axis[named].count) {
                return tsi_node_fail(apply->session, TESS_ECHUNKS, apply->call.name,
                                     "input %d has %" PRId64
                                     " chunks on axis %d, another has %" PRId64,
                                     i, chunks, a, grid.axis[named].count);
            }
            apply->inputs[i].axis[a].axis = chunks == 1 ? -1 : named;
        }
    }
    return cut_results(apply, &grid);
}

tess_array *(tess_map_blocks)(const tess_apply *apply, tess_array *const *inputs, int count)
{
    return tsi_apply_make("map_blocks", apply, inputs, count, form_blocks, NULL);
}

// Takes the second integer of a Python source, as engine/base/reads.h describes it.
static void
take_hidden_axes(struct tsi_call *call)
{
    tess_arguments *arguments = &call->arguments;
    const bool is_python =
        call->function != NULL && (strcmp(call->function, TSI_FUNCTION_PYTHON) == 0 ||
                                   strcmp(call->function, TSI_FUNCTION_PYTHON_LOCAL) == 0);
    if (is_python && arguments->integer_count == 2 && arguments->integers != NULL &&
        arguments->integers[1] >= 0 && arguments->integers[1] <= call->loop.ndim) {
        call->loop.ndim -= (int)arguments->integers[--arguments->integer_count];
    }
}

static tess_array *
form_source(struct tsi_apply *apply, const void *context)
{
    tess_array *bad = cut_results(apply, NULL);
    if (bad == NULL) {
        apply->call.loop = tsi_call_units(&apply->results[0].grid);
        apply->call.is_sliceable = *(const bool *)context;
        take_hidden_axes(&apply->call);
    }
    return bad;
}

static tess_array *
make_source(tess_session *session, const tess_apply *apply, const char *name, bool is_sliceable)
{
    struct tsi_builder builder;
    tsi_builder_begin_in(&builder, session, name);
    return make(&builder, apply, NULL, 0, form_source, &is_sliceable);
}

tess_array *(tess_from_function)(tess_session *session, const tess_apply *apply)
{
    return make_source(session, apply, "from_function", false);
}

tess_array *(tess_from_slices)(tess_session *session, const tess_apply *apply)
{
    return make_source(session, apply, "from_slices", true);
}
