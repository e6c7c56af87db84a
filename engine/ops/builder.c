// SPDX-License-Identifier: Apache-2.0
//
// An operation is a scope of which only the results are kept. The session knows the innermost
// builder and the name of the outermost one.

#include "engine/ops/builder.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>

#include "engine/base/memory.h"
#include "engine/graph/arguments/axes.h"
#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/arguments/operand.h"
#include "engine/graph/lifetime/owner.h"

static tess_array *
bad_list(tess_session *session, tess_array *const *operands, int64_t count, const char *name)
{
    if (operands == NULL || count < 1 || count > INT_MAX) {
        return tsi_node_fail(session, TESS_EINVAL, name, "the list of arrays is %s",
                             operands != NULL && count > 0 ? "too long" : "empty");
    }
    for (int i = 0; i < count && session != NULL; i++) {
        if (operands[i] == NULL) {
            return tsi_node_fail(session, TESS_EINVAL, name, "an operand is NULL");
        }
    }
    return tsi_node_bad(operands, (int)count, name);
}

static bool
begin(struct tsi_builder *builder, tess_session *session, tess_array *bad, const char *name)
{
    if (bad != NULL) {
        *builder = (struct tsi_builder){.name = name, .failed = tsi_owner_give(bad)};
        return false;
    }
    *builder = (struct tsi_builder){session, .outer = session->builder};
    session->builder = builder;
    tsi_builder_rename(builder, name);
    tess_scope_begin(session);
    return true;
}

bool
tsi_builder_begin(struct tsi_builder *builder, tess_array *const *operands, int64_t count,
                  const char *name)
{
    enum { FURTHER_WEIGHT = 3 }; // a built operation has several steps
    tess_array *bad = bad_list(NULL, operands, count, name);
    bad = bad != NULL ? bad : tsi_iteration_begin(operands[0]->session, name, FURTHER_WEIGHT);
    return begin(builder, bad == NULL ? operands[0]->session : NULL, bad, name);
}

bool
tsi_builder_begin_in(struct tsi_builder *builder, tess_session *session, const char *name)
{
    return begin(builder, session, tsi_node_bad_session(session, name), name);
}

tess_status
tsi_builder_end_all(struct tsi_builder *builder, tess_array **results, int64_t count)
{
    tess_session *session = builder->session;
    tess_array *failed = builder->failed;
    for (int64_t i = 0; i < count && failed != NULL; i++) {
        results[i] = failed;
    }
    const tess_status refused = failed != NULL ? failed->status : TESS_OK;
    const tess_status status = tsi_owner_give_all(results, count);
    if (session == NULL) {
        tess_array_free(failed);
        return refused;
    }
    if (builder->takes_stream) {
        session->next_stream = builder->stream + (status == TESS_OK);
    }
    for (int64_t i = 0; i < count; i++) {
        tess_scope_keep(results[i]);
    }
    tsi_arena_fini(&builder->arena);
    tsi_owner_sweep(session);
    tess_scope_end(session);
    session->builder = builder->outer;
    if (builder->outer == NULL) {
        session->operation = NULL;
        tsi_cut_free_retired(session);
    }
    return failed != NULL ? refused : status;
}

tess_array *
tsi_builder_end(struct tsi_builder *builder, tess_array *result)
{
    tsi_builder_end_all(builder, &result, 1);
    return result;
}

void
tsi_builder_rename(struct tsi_builder *builder, const char *name)
{
    builder->name = name;
    if (builder->outer == NULL) {
        builder->session->operation = name;
    }
}

bool
tsi_builder_ok(struct tsi_builder *builder, tess_array *x)
{
    if (builder->failed == NULL && x->status != TESS_OK) {
        builder->failed = tsi_owner_give(x);
    }
    return builder->failed == NULL;
}

static void
fail(struct tsi_builder *builder, tess_status status, const char *text)
{
    if (builder->failed == NULL) {
        tsi_builder_ok(builder, tsi_node_fail(builder->session, status, builder->name, "%s", text));
    }
}

bool
tsi_builder_operands(struct tsi_builder *builder, tess_array *const *operands, int64_t count)
{
    tess_array *bad = bad_list(builder->session, operands, count, builder->name);
    if (bad == NULL && operands[0]->session != builder->session) {
        fail(builder, TESS_ESESSION, "the operands belong to different sessions");
    }
    return bad != NULL ? tsi_builder_ok(builder, bad) : builder->failed == NULL;
}

tess_array *
tsi_builder_fail(struct tsi_builder *builder, tess_array *x, tess_status status, const char *format,
                 ...)
{
    char shape[TSI_OPERANDS_TEXT_MAX];
    char text[TSI_ERROR_TEXT_MAX];
    const int head =
        x != NULL ? snprintf(text, sizeof text, "%s: ", tsi_broadcast_text(shape, &x, 1)) : 0;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text + head, sizeof text - (size_t)head, format, arguments);
    va_end(arguments);
    fail(builder, status, text);
    return builder->failed;
}

bool
tsi_builder_number(struct tsi_builder *builder, tess_array **number, tess_array *partner)
{
    builder->has_numbers = true;
    *number = tsi_operand_scalar(*number, partner);
    return tsi_builder_ok(builder, *number);
}

bool
tsi_builder_dtype(struct tsi_builder *builder, tess_dtype dtype)
{
    if (!tsi_dtype_is_valid((int)dtype)) {
        tsi_builder_fail(builder, NULL, TESS_EDTYPE, "%d is not a valid dtype", (int)dtype);
    }
    return builder->failed == NULL;
}

bool
tsi_builder_axis(struct tsi_builder *builder, tess_array *x, int *axis)
{
    const int named = *axis;
    tess_array *bad = tsi_axes_find(x, builder->name, &named, 1, axis);
    return bad == NULL || tsi_builder_ok(builder, bad);
}

bool
tsi_builder_axes(struct tsi_builder *builder, tess_array *x, tess_axes axes, uint32_t *set)
{
    tess_array *bad = tsi_axes_resolve(x, x->grid.ndim, builder->name, axes, set);
    return bad == NULL || tsi_builder_ok(builder, bad);
}

void *
tsi_builder_alloc(struct tsi_builder *builder, int64_t count, size_t bytes)
{
    int64_t all = 0;
    const bool may = builder->failed == NULL && tsi_mul_i64(count, (int64_t)bytes, &all);
    void *list = may ? tsi_arena_alloc(&builder->arena, (size_t)all + 1) : NULL;
    if (list == NULL) {
        fail(builder, TESS_ENOMEM, "out of memory");
    }
    return list;
}

int64_t *
tsi_builder_compute(struct tsi_builder *builder, tess_array *x)
{
    if (!tsi_builder_ok(builder, x)) {
        return NULL;
    }
    int64_t *list = tsi_builder_alloc(builder, tsi_node_count(x), sizeof *list);
    tess_array *bad = list != NULL ? tsi_array_compute(x, list) : NULL;
    return bad == NULL || tsi_builder_ok(builder, bad) ? list : NULL;
}

struct tsi_axis
tsi_builder_chunks(struct tsi_builder *builder, const int64_t *sizes, int64_t count)
{
    struct tsi_axis axis = tsi_axis_regular(0, TESS_WHOLE_AXIS);
    struct tsi_error error;
    int64_t size = 0;
    for (int64_t i = 0; i < count && builder->failed == NULL; i++) {
        if (!tsi_add_i64(size, sizes[i], &size)) {
            fail(builder, TESS_EOVERFLOW, "the size of an axis does not fit in 64 bits");
        }
    }
    const tess_status status =
        builder->failed == NULL
            ? tsi_axis_from_sizes(&builder->arena, size, sizes, count, &axis, &error)
            : TESS_OK;
    if (status != TESS_OK) {
        fail(builder, status, error.text);
    }
    return axis;
}
