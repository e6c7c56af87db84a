// SPDX-License-Identifier: Apache-2.0
//
// Registered functions are a list that only grows, at its front. So tasks look into it without a
// lock, and the child of a fork has all of it.

#include "engine/function/function.h"

#include <stdatomic.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/reads.h"
#include "engine/base/status.h"
#include "engine/base/threshold.h"
#include "engine/function/unnamed.h"

struct entry {
    struct entry *next;
    tess_function function;
    tess_function_guard *guard; // may be NULL
    char name[TESS_FUNCTION_NAME_MAX];
};

static _Atomic(struct entry *) entries;

static const struct entry *
find_registered(const struct entry *entry, const char *name)
{
    while (entry != NULL && strcmp(entry->name, name) != 0) {
        entry = entry->next;
    }
    return entry;
}

tess_status
tess_function_register_guarded(const tess_function *function, tess_function_guard *guard)
{
    if (function == NULL || function->run == NULL || function->name == NULL ||
        function->name[0] == '\0' || strlen(function->name) >= TESS_FUNCTION_NAME_MAX ||
        strncmp(function->name, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) == 0) {
        return TESS_EINVAL;
    }
    struct entry *entry = tsi_alloc(sizeof *entry);
    if (entry == NULL) {
        return TESS_ENOMEM;
    }
    *entry = (struct entry){.next = atomic_load(&entries), .function = *function, .guard = guard};
    entry->function.name = memcpy(entry->name, function->name, strlen(function->name) + 1);
    do {
        const struct entry *known = find_registered(entry->next, entry->name);
        if (known != NULL) {
            tsi_free(entry);
            return known->function.run == function->run && known->function.user == function->user
                       ? TESS_OK
                       : TESS_EINVAL;
        }
    } while (!atomic_compare_exchange_weak(&entries, &entry->next, entry));
    return TESS_OK;
}

tess_status
tess_function_register(const tess_function *function)
{
    return tess_function_register_guarded(function, NULL);
}

// Returns the user's function of that name and sets its guard, or returns NULL.
static const tess_function *
find_function(const char *name, tess_function_guard **guard)
{
    const struct entry *entry = find_registered(atomic_load(&entries), name);
    if (entry != NULL) {
        *guard = entry->guard;
        return &entry->function;
    }
    const struct tsi_unnamed *unnamed = tsi_unnamed_find(name);
    *guard = unnamed != NULL ? unnamed->guard : NULL;
    return unnamed != NULL ? &unnamed->function : NULL;
}

bool
tsi_function_exists(const char *name)
{
    tess_function_guard *guard = NULL;
    return tsi_descriptor_find(name) != NULL || find_function(name, &guard) != NULL;
}

tess_status
tsi_function_fail_missing(const char *name, struct tsi_error *error)
{
    if (tsi_unnamed_is_name(name)) {
        return tsi_error_set(error, TESS_EINVAL, TSI_UNNAMED_ADVICE);
    }
    return tsi_error_set(error, TESS_EINVAL,
                         "there is no function \"%s\": register it with tess_function_register(), "
                         "or start the workers with --module or --python-module",
                         name);
}

tess_status
tsi_function_refuse(tess_task *task)
{
    return task->fail(task, TESS_EPROTOCOL, "its regions or arguments do not match its function");
}

bool
tsi_function_is_like_result(const tess_task *task, const tess_box *input)
{
    const tess_box *result = task->results;
    return input->dtype == result->dtype && input->ndim == result->ndim &&
           memcmp(input->size, result->size, (size_t)input->ndim * sizeof *input->size) == 0;
}

tess_status
tsi_function_keep_last(tess_task *task)
{
    const tess_box *carried = &task->inputs[task->input_count - 1];
    if (!tsi_function_is_like_result(task, carried)) {
        return tsi_function_refuse(task);
    }
    memcpy(task->results->data, carried->data,
           (size_t)carried->count * tess_dtype_bytes(carried->dtype));
    return TESS_OK;
}

static tess_status
run_primitive(const struct tsi_descriptor *descriptor, struct tsi_function_task *own)
{
    tess_task *task = &own->task;
    union tsi_parameters parameters;
    if (task->input_count < descriptor->inputs[0] || task->input_count > descriptor->inputs[1] ||
        task->result_count != 1 + descriptor->other_results ||
        !tsi_descriptor_decode(descriptor, &task->arguments, &parameters)) {
        return tsi_function_refuse(task);
    }
    own->descriptor = descriptor;
    own->parameters = &parameters;
    const tess_status status = descriptor->kernel(task);
    own->parameters = NULL;
    return status;
}

int
tsi_function_axis(const tess_task *task)
{
    const struct tsi_function_task *own = (const struct tsi_function_task *)task;
    return tsi_descriptor_axis(own->descriptor, own->parameters);
}

tess_status
tsi_function_run(const char *name, struct tsi_function_task *task)
{
    const struct tsi_descriptor *descriptor = tsi_descriptor_find(name);
    if (descriptor != NULL) {
        return run_primitive(descriptor, task);
    }
    tess_function_guard *guard = NULL;
    const tess_function *function = find_function(name, &guard);
    if (function == NULL) {
        return tsi_function_fail_missing(name, task->error);
    }
    task->task.user = function->user;
    const int status =
        (int)(guard != NULL ? guard(function->run, &task->task) : function->run(&task->task));
    if (status == TESS_OK || tsi_status_is_error(status)) {
        return (tess_status)status;
    }
    const struct tsi_error given = *task->error;
    return tsi_error_set(task->error, TESS_EINTERNAL,
                         "it returned %d instead of TESS_OK or an error such as TESS_EINVAL%s%s",
                         status, given.text[0] != '\0' ? ": " : "", given.text);
}

bool
tsi_function_lines_of(const tess_box *box, int64_t axis, struct tsi_function_lines *lines)
{
    if (axis < 0 || axis >= box->ndim) {
        return false;
    }
    *lines = (struct tsi_function_lines){1, box->size[axis], 1};
    for (int a = 0; a < box->ndim; a++) {
        int64_t *const side = a < axis ? &lines->outer : &lines->inner;
        if (a != axis && !tsi_mul_i64(*side, box->size[a], side)) {
            return false;
        }
    }
    return true;
}

bool
tsi_function_takes_strides(const char *name)
{
    const struct tsi_descriptor *descriptor = tsi_descriptor_find(name);
    return descriptor != NULL ? descriptor->strided
                              : strcmp(name, TSI_FUNCTION_PYTHON) == 0 ||
                                    strcmp(name, TSI_FUNCTION_PYTHON_LOCAL) == 0;
}

void
tsi_function_strides(const tess_box *box, const int64_t *given, int64_t *strides)
{
    int64_t dense = (int64_t)tess_dtype_bytes(box->dtype);
    for (int a = box->ndim - 1; a >= 0; a--) {
        strides[a] = given != NULL && box->size[a] > 1 ? given[a] : dense;
        dense *= box->size[a];
    }
}

bool
tsi_function_is_streamed(const tess_task *task)
{
    enum { BYTES_MIN = 2 << 20 };
    const tess_box *result = task->results;
    return ((const struct tsi_function_task *)task)->result_strides != NULL &&
           result->count >= tsi_threshold(BYTES_MIN) / (int64_t)tess_dtype_bytes(result->dtype);
}
