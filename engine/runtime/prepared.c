// SPDX-License-Identifier: Apache-2.0
//
// A run is an ordinary compute, during which the placeholders point to their buffers. A direct run
// (local_direct.c) leaves the plan with its future, so the next run starts from that plan. The
// scheduler takes the plan of any other job, and the next run makes a new one. Seeds are
// constants of a plan, so a run with a new seed also makes one.

#include "tessera/prepared.h"

#include <stdio.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/base/map.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/text.h"
#include "engine/graph/copies/substitute.h"
#include "engine/graph/lifetime/lent.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/walk.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/prepared.h"
#include "engine/runtime/strided.h"

struct input {
    uint64_t serial;         // of the MEMORY of a placeholder
    struct tess_array *node; // that MEMORY; NULL if it is only the seed of sources
    const void *data;
    bool is_bound;
};

// A node that the plan reads. The optimizer may have made it of a placeholder, which is then its
// operand.
struct leaf {
    struct tess_array *node;
    uintptr_t offset; // from the first element of that placeholder
    bool was_kept;
};

struct result {
    struct tess_array *array;
    int64_t strides[TESS_NDIM_MAX]; // of its output, if that has any
    bool is_bound;
};

struct tess_prepared {
    struct tess_session *session;
    struct tess_prepared *next; // in the session's list
    TSI_VEC(struct input) inputs;
    struct tsi_map input_numbers; // by their serials
    struct tsi_map seeds; // the last values of the inputs that are seeds of sources, likewise
    int count;
    struct result *results;
    struct tsi_future_output *outputs;
    struct tsi_plan_target *targets;
    struct tess_array **planned; // the results with those seeds, while there is a plan
    bool uses_planned;

    struct tsi_plan plan; // without a program unless the last run has left it
    TSI_VEC(struct leaf) leaves;
    uint64_t program_bytes;
    uint64_t epoch; // of the session when the plan was made, like the next field
    uint32_t disabled_passes;
};

static void
free_memory(struct tess_prepared *prepared)
{
    tsi_plan_fini(&prepared->plan);
    tsi_vec_fini(&prepared->leaves);
    tsi_vec_fini(&prepared->inputs);
    tsi_map_fini(&prepared->input_numbers);
    tsi_map_fini(&prepared->seeds);
    tsi_free(prepared->planned);
    tsi_free(prepared->targets);
    tsi_free(prepared->outputs);
    tsi_free(prepared->results);
    tsi_free(prepared);
}

void
tsi_prepared_free_all(struct tess_session *session)
{
    while (session->prepared != NULL) {
        struct tess_prepared *prepared = session->prepared;
        session->prepared = prepared->next;
        free_memory(prepared);
    }
}

static void
forget_plan(struct tess_prepared *prepared)
{
    tsi_plan_fini(&prepared->plan);
    while (prepared->leaves.count > 0) {
        tsi_owner_leave(tsi_vec_pop(&prepared->leaves).node);
    }
    for (int i = 0; i < prepared->count && prepared->uses_planned; i++) {
        tsi_owner_leave(prepared->planned[i]);
    }
    prepared->uses_planned = false;
}

void
tess_prepared_free(tess_prepared *prepared)
{
    // A closed session that still exists belongs to the parent of a fork.
    if (prepared == NULL || prepared->session->status == TESS_ECLOSED) {
        return;
    }
    struct tess_prepared **link = &prepared->session->prepared;
    while (*link != prepared) {
        link = &(*link)->next;
    }
    *link = prepared->next;
    forget_plan(prepared);
    for (int i = 0; i < prepared->count; i++) {
        tsi_owner_unhold(prepared->results[i].array);
    }
    free_memory(prepared);
}

struct search {
    struct tess_prepared *prepared;
    bool has_memory;
};

// `node` may be NULL. Returns false when memory is out.
static bool
add_input(struct tess_prepared *prepared, uint64_t serial, struct tess_array *node)
{
    const uint64_t *number = tsi_map_get(&prepared->input_numbers, serial);
    if (number == NULL) {
        const struct input input = {.serial = serial, .node = node};
        return tsi_map_put(&prepared->input_numbers, serial, prepared->inputs.count) &&
               tsi_vec_push(&prepared->inputs, input);
    }
    if (node != NULL) {
        prepared->inputs.items[*number].node = node;
    }
    return true;
}

static bool
note_placeholder(void *context, const struct tess_array *node)
{
    struct search *search = context;
    struct tess_prepared *prepared = search->prepared;
    if (search->has_memory && node->needs_binding && node->kind == TSI_NODE_MEMORY) {
        search->has_memory =
            add_input(prepared, node->serial, (struct tess_array *)(uintptr_t)node);
    }
    if (search->has_memory && node->needs_binding && node->kind == TSI_NODE_SOURCE) {
        search->has_memory = add_input(prepared, node->source.seed_input, NULL) &&
                             tsi_map_put(&prepared->seeds, node->source.seed_input, 0);
    }
    return node->needs_binding;
}

// Returns NULL when memory is out.
static struct tess_prepared *
new_prepared(struct tess_array *const *results, int count)
{
    struct tess_prepared *prepared = tsi_calloc(1, sizeof *prepared);
    if (prepared == NULL) {
        return NULL;
    }
    prepared->results = tsi_calloc((size_t)count, sizeof *prepared->results);
    prepared->outputs = tsi_calloc((size_t)count, sizeof *prepared->outputs);
    prepared->targets = tsi_calloc((size_t)count, sizeof *prepared->targets);
    prepared->planned = tsi_calloc((size_t)count, sizeof *prepared->planned);
    struct search search = {prepared, true};
    if (prepared->results == NULL || prepared->outputs == NULL || prepared->targets == NULL ||
        prepared->planned == NULL || !tsi_walk_pruned(results, count, note_placeholder, &search) ||
        !search.has_memory) {
        free_memory(prepared);
        return NULL;
    }
    prepared->session = results[0]->session;
    prepared->next = prepared->session->prepared;
    prepared->session->prepared = prepared;
    prepared->count = count;
    for (int i = 0; i < count; i++) {
        prepared->results[i].array = results[i];
        tsi_owner_hold(results[i]);
    }
    return prepared;
}

tess_status(tess_prepare)(tess_array *const *results, int count, tess_prepared **prepared)
{
    if (prepared != NULL) {
        *prepared = NULL;
    }
    const tess_status status = tsi_compute_check_all("prepare", results, count);
    if (status != TESS_OK) {
        return status;
    }
    if (prepared == NULL) {
        return tsi_compute_fail(results[0]->session, TESS_EINVAL, "prepare", "`prepared` is NULL");
    }
    *prepared = new_prepared(results, count);
    return *prepared != NULL
               ? TESS_OK
               : tsi_compute_fail(results[0]->session, TESS_ENOMEM, "prepare", "out of memory");
}

static tess_status
check_prepared(const char *call, const struct tess_prepared *prepared)
{
    return prepared != NULL ? tsi_compute_check(call, prepared->results[0].array) : TESS_EINVAL;
}

// What is known of a buffer that is being bound.
struct buffer {
    const void *data;
    size_t bytes;
    tess_dtype dtype;        // TESS_NONE if it is unknown
    const tess_shape *shape; // NULL if it is unknown
};

// What an array needs of its buffer.
struct need {
    const char *role;
    tess_shape shape;
    tess_dtype dtype;
    size_t bytes;
    bool takes_dtype;
};

static bool
is_same_shape(const tess_shape *a, const tess_shape *b)
{
    return a->ndim == b->ndim && memcmp(a->size, b->size, (size_t)a->ndim * sizeof *a->size) == 0;
}

// Returns the status, and describes a failure in `problem`.
static tess_status
find_problem(const struct need *need, const struct buffer *buffer, char *problem, size_t bytes)
{
    if (buffer->shape != NULL && !is_same_shape(&need->shape, buffer->shape)) {
        char shape[TSI_SHAPE_TEXT_MAX];
        const int ndim = (unsigned)buffer->shape->ndim <= TESS_NDIM_MAX ? buffer->shape->ndim : 0;
        snprintf(problem, bytes, "got a buffer of shape %.100s",
                 tsi_text_shape(shape, ndim, buffer->shape->size));
        return TESS_ESHAPE;
    }
    if (need->bytes > 0 && buffer->data == NULL) {
        snprintf(problem, bytes, "got a buffer that is %s",
                 buffer->shape != NULL ? "not contiguous" : "NULL");
        return TESS_EINVAL;
    }
    if (need->bytes > 0 && !need->takes_dtype) {
        snprintf(problem, bytes, "got a buffer of %s", tess_dtype_name(buffer->dtype));
        return TESS_EDTYPE;
    }
    if (buffer->bytes < need->bytes) {
        snprintf(problem, bytes, "needs %zu bytes, the buffer has %zu", need->bytes, buffer->bytes);
        return TESS_EBUFFER;
    }
    return TESS_OK;
}

static tess_status
check_buffer(struct tess_session *session, const char *call, const struct need *need,
             const struct buffer *buffer)
{
    char problem[160];
    const tess_status status = find_problem(need, buffer, problem, sizeof problem);
    if (status == TESS_OK) {
        return TESS_OK;
    }
    char text[384];
    char shape[TSI_SHAPE_TEXT_MAX];
    snprintf(text, sizeof text, "a %s of shape %.100s and dtype %s %s", need->role,
             tsi_text_shape(shape, need->shape.ndim, need->shape.size),
             tess_dtype_name(need->dtype), problem);
    return tsi_compute_fail(session, status, call, text);
}

// The bytes from the first element to the end of the one with the highest address.
static size_t
count_input_bytes(const struct tess_array *node)
{
    size_t bytes = tess_dtype_bytes(node->dtype);
    for (int a = 0; a < node->grid.ndim; a++) {
        bytes +=
            (size_t)tsi_number_larger(0, (node->grid.axis[a].size - 1) * node->memory.stride[a]);
    }
    return tsi_node_count(node) > 0 ? bytes : 0;
}

tess_status
tess_prepared_bind_input_typed(tess_prepared *prepared, tess_array *placeholder, const void *data,
                               size_t bytes, tess_dtype dtype, const tess_shape *shape)
{
    tess_status status = check_prepared("bind_input", prepared);
    if (status != TESS_OK) {
        return status;
    }
    if (placeholder != NULL && placeholder->status != TESS_OK) {
        return tsi_compute_fail(prepared->session, placeholder->status, "bind_input",
                                placeholder->error);
    }
    const bool is_own = placeholder != NULL && placeholder->session == prepared->session;
    const struct tess_array *memory = is_own ? tsi_lent_placeholder_memory(placeholder) : NULL;
    if (memory == NULL) {
        return tsi_compute_fail(prepared->session, TESS_EINVAL, "bind_input",
                                "the array is not a placeholder of this session");
    }
    const struct need need = {"placeholder", tsi_grid_shape(&placeholder->grid), placeholder->dtype,
                              count_input_bytes(memory),
                              !tsi_dtype_is_valid((int)dtype) ||
                                  TESS_BUFFER_FITS(dtype, placeholder->dtype)};
    status = check_buffer(prepared->session, "bind_input", &need,
                          &(struct buffer){data, bytes, dtype, shape});
    const uint64_t *number = tsi_map_get(&prepared->input_numbers, memory->serial);
    if (number != NULL) {
        prepared->inputs.items[*number].data = data;
        prepared->inputs.items[*number].is_bound = status == TESS_OK;
    } else if (memory->memory.lease->is_seed) {
        tsi_log_for_user("bind_input: no result depends on this seed; call "
                         "tess_random_seed_placeholder() before you create the random arrays");
    }
    return status;
}

tess_status(tess_prepared_bind_input)(tess_prepared *prepared, tess_array *placeholder,
                                      const void *data, size_t bytes)
{
    return tess_prepared_bind_input_typed(prepared, placeholder, data, bytes, TESS_NONE, NULL);
}

static tess_status
check_index(const struct tess_prepared *prepared, int index)
{
    const tess_status status = check_prepared("bind_output", prepared);
    if (status == TESS_OK && (index < 0 || index >= prepared->count)) {
        char text[96];
        snprintf(text, sizeof text, "there is no result %d; they are numbered from 0 to %d", index,
                 prepared->count - 1);
        return tsi_compute_fail(prepared->session, TESS_EINVAL, "bind_output", text);
    }
    return status;
}

tess_status
tess_prepared_bind_output_typed(tess_prepared *prepared, int index, void *out, size_t bytes,
                                tess_dtype dtype, const tess_shape *shape)
{
    tess_status status = check_index(prepared, index);
    if (status != TESS_OK) {
        return status;
    }
    const struct tess_array *x = prepared->results[index].array;
    struct need need = {"result", tsi_grid_shape(&x->grid), x->dtype, tess_array_bytes(x),
                        !tsi_dtype_is_valid((int)dtype) ||
                            tsi_compute_buffer_takes(dtype, x->dtype)};
    for (int a = 0; a < x->grid.ndim && shape != NULL; a++) {
        need.shape.size[a] = x->grid.axis[x->grid.ndim - 1 - a].size;
    }
    status = check_buffer(prepared->session, "bind_output", &need,
                          &(struct buffer){out, bytes, dtype, shape});
    prepared->outputs[index] = (struct tsi_future_output){.out = out, .bytes = bytes};
    prepared->results[index].is_bound = status == TESS_OK;
    return status;
}

tess_status(tess_prepared_bind_output)(tess_prepared *prepared, int index, void *out, size_t bytes)
{
    return tess_prepared_bind_output_typed(prepared, index, out, bytes, TESS_NONE, NULL);
}

tess_status(tess_prepared_bind_output_strided)(tess_prepared *prepared, int index, void *out,
                                               tess_dtype dtype, tess_shape shape,
                                               const int64_t *strides)
{
    tess_status status = check_index(prepared, index);
    if (status != TESS_OK) {
        return status;
    }
    struct result *result = &prepared->results[index];
    const struct tsi_strided buffer = {out, dtype, &shape, strides};
    status = tsi_strided_output("bind_output", result->array, buffer, result->strides,
                                &prepared->outputs[index]);
    result->is_bound = status == TESS_OK;
    return status;
}

// The memory of a complex placeholder has a further axis for the two parts.
static tess_status
fail_unbound(const struct tess_array *node)
{
    char text[640];
    char shape[TSI_SHAPE_TEXT_MAX];
    const tess_dtype dtype = node->memory.lease->placeholder_dtype;
    const tess_shape size = tsi_grid_shape(&node->grid);
    const int ndim = size.ndim - (dtype == TESS_C64 || dtype == TESS_C128);
    snprintf(text, sizeof text,
             "no buffer is bound to a placeholder of shape %.100s and dtype %s%s%.400s",
             tsi_text_shape(shape, ndim, size.size), tess_dtype_name(dtype),
             node->site[0] != '\0' ? " made at " : "", node->site);
    return tsi_compute_fail(node->session, TESS_EINVAL, "prepared_run", text);
}

static tess_status
check_bound(const struct tess_prepared *prepared)
{
    char text[64];
    for (size_t i = 0; i < prepared->inputs.count; i++) {
        const struct input *input = &prepared->inputs.items[i];
        if (!input->is_bound && tsi_map_get(&prepared->seeds, input->serial) != NULL) {
            return tsi_compute_fail(prepared->session, TESS_EINVAL, "prepared_run",
                                    "no variable is bound to the placeholder of a seed");
        }
        if (!input->is_bound) {
            return fail_unbound(input->node);
        }
    }
    for (int i = 0; i < prepared->count; i++) {
        if (!prepared->results[i].is_bound) {
            snprintf(text, sizeof text, "no buffer is bound to result %d", i);
            return tsi_compute_fail(prepared->session, TESS_EINVAL, "prepared_run", text);
        }
    }
    return TESS_OK;
}

static bool
is_part_of_placeholder(const struct tess_array *node)
{
    return node->needs_binding && node->operand_count > 0;
}

static void
read_seeds(struct tess_prepared *prepared)
{
    for (size_t i = 0; i < prepared->inputs.count && prepared->seeds.count > 0; i++) {
        const struct input *input = &prepared->inputs.items[i];
        uint64_t *seed = tsi_map_get(&prepared->seeds, input->serial);
        if (seed != NULL && memcmp(seed, input->data, sizeof *seed) != 0) {
            memcpy(seed, input->data, sizeof *seed);
            forget_plan(prepared);
        }
    }
}

static void
set_input_data(const struct tess_prepared *prepared, bool is_running)
{
    for (size_t i = 0; i < prepared->inputs.count; i++) {
        const struct input *input = &prepared->inputs.items[i];
        if (input->node != NULL) {
            input->node->memory.data = is_running ? input->data : NULL;
        }
    }
}

static void
point_to_buffers(const struct tess_prepared *prepared)
{
    set_input_data(prepared, true);
    for (size_t i = 0; i < prepared->leaves.count; i++) {
        const struct leaf *leaf = &prepared->leaves.items[i];
        if (is_part_of_placeholder(leaf->node)) {
            const uintptr_t first = (uintptr_t)leaf->node->operand[0]->memory.data;
            leaf->node->memory.data = (const unsigned char *)(first + leaf->offset);
        }
    }
}

// Persisting or releasing an array changes what a plan has to read. Only planning checks premises.
static bool
is_plan_current(const struct tess_prepared *prepared)
{
    bool is_current = prepared->plan.program != NULL && !tsi_compute_is_dry() &&
                      prepared->epoch == prepared->session->epoch &&
                      prepared->disabled_passes == prepared->session->disabled_passes;
    for (int i = 0; i < prepared->count && is_current; i++) {
        is_current = prepared->results[i].array->premises == nullptr;
    }
    for (size_t i = 0; i < prepared->leaves.count && is_current; i++) {
        is_current = prepared->leaves.items[i].node->kept == prepared->leaves.items[i].was_kept;
    }
    return is_current;
}

// Returns false when memory is out.
static bool
hold_leaves(struct tess_prepared *prepared, const struct tsi_plan *plan)
{
    for (int i = 0; i < plan->foreign_count + plan->kept_count; i++) {
        struct tess_array *node =
            i < plan->foreign_count ? plan->foreign[i] : plan->kept[i - plan->foreign_count];
        struct leaf leaf = {.node = node, .was_kept = node->kept};
        if (is_part_of_placeholder(node)) {
            leaf.offset = (uintptr_t)node->memory.data - (uintptr_t)node->operand[0]->memory.data;
        }
        if (!tsi_vec_push(&prepared->leaves, leaf)) {
            return false;
        }
        tsi_owner_use(node);
    }
    prepared->epoch = prepared->session->epoch;
    prepared->disabled_passes = prepared->session->disabled_passes;
    return true;
}

static tess_status
plan_anew(struct tess_prepared *prepared, struct tess_future **future)
{
    forget_plan(prepared);
    for (int i = 0; i < prepared->count; i++) {
        prepared->planned[i] = prepared->results[i].array;
    }
    if (prepared->seeds.count > 0) {
        prepared->uses_planned = tsi_substitute_seeds(prepared->planned, prepared->count,
                                                      &prepared->seeds, prepared->planned);
        if (!prepared->uses_planned) {
            tsi_compute_fail(prepared->session, TESS_ENOMEM, "prepared_run", "out of memory");
            return TESS_ENOMEM;
        }
    }
    for (int i = 0; i < prepared->count; i++) {
        prepared->targets[i] = (struct tsi_plan_target){
            .array = tsi_compute_without_last_rechunk(prepared->planned[i]),
            .mode = TSI_TARGET_DELIVER};
    }
    const tess_status status = tsi_compute_plan("prepared_run", TSI_PURPOSE_PREPARED,
                                                prepared->targets, prepared->count, future);
    if (status == TESS_OK && !hold_leaves(prepared, &(*future)->plan)) {
        tsi_future_drop(*future);
        return tsi_compute_fail(prepared->session, TESS_ENOMEM, "prepared_run", "out of memory");
    }
    return status;
}

static tess_status
lend_plan(struct tess_prepared *prepared, struct tess_future **future)
{
    *future = tsi_future_new(prepared->session, prepared->count);
    if (*future == NULL) {
        return tsi_compute_fail(prepared->session, TESS_ENOMEM, "prepared_run", "out of memory");
    }
    for (int i = 0; i < prepared->plan.foreign_count; i++) {
        tsi_overwrites_check(prepared->plan.foreign[i]);
    }
    (*future)->plan = prepared->plan;
    (*future)->progress.tasks_total = prepared->plan.program->task_count;
    (*future)->report.program_bytes = prepared->program_bytes;
    prepared->plan = (struct tsi_plan){0};
    return TESS_OK;
}

// Every plan that reads the state of a loop must check the sources of that loop.
static void
take_plan_back(struct tess_prepared *prepared, struct tess_future *future)
{
    if (prepared->session->is_local && !future->plan_taken && future->cut_job == NULL) {
        prepared->plan = future->plan;
        prepared->program_bytes = future->report.program_bytes;
        future->plan_taken = true;
    }
}

tess_status(tess_prepared_run)(tess_prepared *prepared)
{
    struct tess_future *future = NULL;
    tess_status status = check_prepared("prepared_run", prepared);
    status = status == TESS_OK ? check_bound(prepared) : status;
    if (status != TESS_OK) {
        return status;
    }
    read_seeds(prepared);
    point_to_buffers(prepared);
    status =
        is_plan_current(prepared) ? lend_plan(prepared, &future) : plan_anew(prepared, &future);
    if (status == TESS_OK) {
        tsi_compute_start_into(future, prepared->outputs, true);
        status = tsi_future_finish(future, -1);
        take_plan_back(prepared, future);
        tsi_future_drop(future);
    }
    if (prepared->plan.program == NULL) {
        forget_plan(prepared);
    }
    set_input_data(prepared, false);
    return status;
}
