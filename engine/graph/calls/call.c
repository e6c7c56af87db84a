// SPDX-License-Identifier: Apache-2.0
//
// A call with one result is one node. One with several is a node of one element a task, which no
// user sees, and a call of TSI_FUNCTION_PICK for each result; so it runs once for all of them.

#include "engine/graph/calls/call.h"

#include <inttypes.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/function/unnamed.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"

static struct tsi_call_input
read_in_step(struct tess_array *x, bool by_chunks)
{
    struct tsi_call_input input = {.array = x};
    for (int a = 0; a < x->grid.ndim; a++) {
        input.axis[a] =
            (struct tsi_map_axis){.axis = a, .by_chunks = by_chunks, .stride = 1, .extent = 1};
    }
    return input;
}

struct tsi_call_input
tsi_call_elements(struct tess_array *x)
{
    return read_in_step(x, false);
}

struct tsi_call_input
tsi_call_chunks(struct tess_array *x)
{
    return read_in_step(x, true);
}

struct tsi_call_input
tsi_call_whole(struct tess_array *x)
{
    struct tsi_call_input input = {.array = x};
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t size = x->grid.axis[a].size;
        input.axis[a] =
            (struct tsi_map_axis){.axis = -1, .stride = 1, .extent = size > 0 ? size : 1};
    }
    return input;
}

struct tsi_grid
tsi_call_units(const struct tsi_grid *grid)
{
    struct tsi_grid units = {.ndim = grid->ndim};
    for (int a = 0; a < grid->ndim; a++) {
        units.axis[a] = tsi_axis_regular(grid->axis[a].count, 1);
    }
    return units;
}

static bool
is_complex(const struct tsi_call_result *result)
{
    return tsi_dtype_part(result->dtype) != result->dtype;
}

struct tsi_call_result
tsi_call_stored(const struct tsi_call_result *result)
{
    struct tsi_call_result stored = *result;
    if (tsi_dtype_is_half(result->dtype)) {
        stored.dtype = TESS_U16;
    } else if (is_complex(result)) {
        stored.dtype = tsi_dtype_part(result->dtype);
        stored.grid.axis[stored.grid.ndim++] = tsi_axis_regular(2, TESS_WHOLE_AXIS);
    }
    return stored;
}

static struct tess_array *
bad_operands(struct tess_session *session, const struct tsi_call *call)
{
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    int count = call->input_count;
    if (count < 0 || count > TESS_INPUTS_MAX || call->result_count < 1 ||
        call->result_count > TESS_RESULTS_MAX) {
        return tsi_node_fail(
            session, TESS_ELIMIT, call->name,
            "%d inputs and %d results; the limits are %d inputs and 1 to %d results", count,
            call->result_count, TESS_INPUTS_MAX, TESS_RESULTS_MAX);
    }
    for (int i = 0; i < count; i++) {
        operands[i] = call->inputs[i].array;
    }
    if (call->tied != NULL) {
        operands[count++] = call->tied;
    }
    if (count == 0) {
        return tsi_node_bad_session(session, call->name);
    }
    struct tess_array *bad = tsi_node_bad(operands, count, call->name);
    return bad != NULL || operands[0]->session == session
               ? bad
               : tsi_node_fail(session, TESS_ESESSION, call->name,
                               "an operand belongs to another session");
}

static bool
is_name(const char *text)
{
    size_t length = 0;
    while (text != NULL && (unsigned char)text[length] >= ' ' && text[length] != 0x7f) {
        length++;
    }
    return length > 0 && length < TESS_FUNCTION_NAME_MAX && text[length] == '\0';
}

static bool
is_list(const void *items, size_t count)
{
    return count == 0 || (items != NULL && count <= TSI_PROGRAM_BYTES_MAX);
}

static struct tess_array *
bad_function(struct tess_session *session, const struct tsi_call *call)
{
    const tess_arguments *arguments = &call->arguments;
    if (call->function == NULL) {
        return tsi_node_fail(session, TESS_EINVAL, call->name, "the name of the function is NULL");
    }
    if (!is_name(call->function) || (call->label != NULL && !is_name(call->label))) {
        return tsi_node_fail(session, TESS_EINVAL, call->name,
                             "the name of a function must be one line of 1 to %d bytes",
                             TESS_FUNCTION_NAME_MAX - 1);
    }
    if (!session->is_local && tsi_unnamed_is_name(call->function)) {
        return tsi_node_fail(session, TESS_EINVAL, call->name, TSI_UNNAMED_ADVICE);
    }
    if (!is_list(arguments->integers, arguments->integer_count) ||
        !is_list(arguments->reals, arguments->real_count) ||
        !is_list(arguments->bytes, arguments->byte_count)) {
        return tsi_node_fail(session, TESS_EINVAL, call->name,
                             "a list of arguments is NULL or longer than %zu",
                             TSI_PROGRAM_BYTES_MAX);
    }
    return NULL;
}

static struct tess_array *
bad_result(struct tess_session *session, const struct tsi_call *call, int index)
{
    const struct tsi_call_result *result = &call->results[index];
    const int64_t tasks = tsi_grid_chunk_count(&call->loop);
    if (tess_dtype_bytes(result->dtype) == 0) {
        return tsi_node_fail(session, TESS_EDTYPE, call->name, "result %d has no dtype", index);
    }
    if (is_complex(result) && result->grid.ndim == TESS_NDIM_MAX) {
        return tsi_node_fail(session, TESS_ESHAPE, call->name,
                             "a complex array has at most %d axes", TESS_NDIM_MAX - 1);
    }
    if (tsi_grid_chunk_count(&result->grid) != tasks) {
        return tsi_node_fail(session, TESS_ECHUNKS, call->name,
                             "result %d has %" PRId64 " chunks, and there are %" PRId64 " tasks",
                             index, tsi_grid_chunk_count(&result->grid), tasks);
    }
    return tsi_node_too_large(session, &result->grid, result->dtype, call->name);
}

// The node of `call`, whose array is `made`.
static struct tess_array *
make_node(struct tess_session *session, const struct tsi_call *call,
          const struct tsi_call_result *made)
{
    const struct tsi_call_result stored = tsi_call_stored(made);
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    struct tess_array draft = {
        .name = call->name,
        .kind = TSI_NODE_CALL,
        .dtype = stored.dtype,
        .epoch = call->input_count == 0 ? session->epoch : 0,
        .grid = stored.grid,
        .operand_count = call->input_count + (call->tied != NULL),
        .operand = operands,
        .call = {.word_count = tsi_call_words_put(call, NULL, NULL),
                 .input_count = call->input_count},
    };
    for (int i = 0; i < draft.operand_count; i++) {
        struct tess_array *operand = i < call->input_count ? call->inputs[i].array : call->tied;
        operands[i] = tsi_cast_strong(tsi_half_stored(operand));
        if (operands[i]->status != TESS_OK) {
            return operands[i];
        }
    }
    int64_t *words = tsi_calloc(draft.call.word_count, sizeof *words);
    if (words == NULL) {
        return tsi_node_fail(session, TESS_ENOMEM, call->name, "out of memory");
    }
    tsi_call_words_put(call, NULL, words);
    draft.call.words = words;
    struct tess_array *node = tsi_node_make(session, &draft);
    tsi_free(words);
    if (tsi_dtype_is_half(made->dtype)) {
        return tsi_half_of(node, made->dtype, call->name);
    }
    return is_complex(made) ? tsi_complex_of(node, call->name) : node;
}

static struct tess_array *
pick(struct tess_array *all, const struct tsi_call *call, int64_t index)
{
    const struct tsi_call_input input = tsi_call_elements(all);
    const struct tsi_call one = {.name = call->name,
                                 .function = TSI_FUNCTION_PICK,
                                 .loop = all->grid,
                                 .inputs = &input,
                                 .input_count = 1,
                                 .results = &call->results[index],
                                 .result_count = 1,
                                 .arguments = {.integers = &index, .integer_count = 1}};
    return all->status == TESS_OK ? make_node(all->session, &one, one.results) : all;
}

static bool
is_widened(const struct tsi_call *call)
{
    bool has_halves = false;
    for (int i = 0; i < call->input_count; i++) {
        has_halves = has_halves || tsi_dtype_is_half(call->inputs[i].array->dtype);
    }
    for (int i = 0; i < call->result_count; i++) {
        has_halves = has_halves || tsi_dtype_is_half(call->results[i].dtype);
    }
    return has_halves && !call->keeps_halves && strcmp(call->function, TSI_FUNCTION_PASS) != 0 &&
           strncmp(call->function, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) == 0;
}

// Makes all results of a sound call.
static void
make_results(struct tess_session *session, const struct tsi_call *call, struct tess_array **results)
{
    const struct tsi_call_result all = {TESS_U8, tsi_call_units(&call->loop)};
    struct tess_array *node =
        make_node(session, call, call->result_count == 1 ? call->results : &all);
    for (int i = 0; i < call->result_count; i++) {
        results[i] = call->result_count > 1 ? pick(node, call, i) : node;
    }
}

// The same with float32 in place of halves.
static void
make_widened(struct tess_session *session, const struct tsi_call *call, struct tess_array **results)
{
    struct tsi_call_input inputs[TESS_INPUTS_MAX];
    struct tsi_call_result declared[TESS_RESULTS_MAX] = {0};
    struct tsi_call wide = *call;
    wide.inputs = inputs;
    wide.results = declared;
    wide.workspace_bytes *= 2;
    for (int i = 0; i < call->input_count; i++) {
        inputs[i] = call->inputs[i];
        inputs[i].array = tsi_half_widen(inputs[i].array);
    }
    for (int i = 0; i < call->result_count; i++) {
        declared[i] = call->results[i];
        declared[i].dtype = tsi_dtype_wide(declared[i].dtype);
    }
    make_results(session, &wide, results);
    for (int i = 0; i < call->result_count; i++) {
        results[i] = tsi_half_narrow(results[i], call->results[i].dtype);
    }
}

void
tsi_call_nodes(struct tess_session *session, const struct tsi_call *call,
               struct tess_array *made[TESS_RESULTS_MAX])
{
    struct tess_array *bad = bad_operands(session, call);
    bad = bad != NULL ? bad : bad_function(session, call);
    for (int i = 0; i < call->result_count && bad == NULL; i++) {
        bad = bad_result(session, call, i);
    }
    for (int i = 0; i < TESS_RESULTS_MAX; i++) {
        made[i] = bad;
    }
    if (bad == NULL) {
        (is_widened(call) ? make_widened : make_results)(session, call, made);
    }
}

struct tess_array *
tsi_call_make(struct tess_session *session, const struct tsi_call *call,
              struct tess_array **results)
{
    struct tess_array *made[TESS_RESULTS_MAX];
    tsi_call_nodes(session, call, made);
    if (results == NULL || call->result_count < 1) {
        return tsi_owner_give(made[0]);
    }
    for (int i = 0; i < call->result_count; i++) {
        results[i] = i < TESS_RESULTS_MAX ? made[i] : made[0];
    }
    tsi_owner_give_all(results, call->result_count);
    return results[0];
}
