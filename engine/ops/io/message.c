// SPDX-License-Identifier: Apache-2.0
//
// Arrays as values. A small one travels as its elements. Any other is persisted and travels as the
// token of its job, which the scheduler then shares among all who have it: no chunk moves.

#include "engine/base/memory.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/lent.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/detached.h"

enum { SMALL_BYTES = 65536 };

typedef tess_status poster(tess_session *session, const char *name, tess_value value);

tess_status
tess_value_keep(tess_array *x, tess_value *value)
{
    tess_status status = value != NULL ? tsi_compute_check("value_keep", x) : TESS_EINVAL;
    if (status == TESS_OK && x->session->is_local) {
        return tsi_compute_fail(x->session, TESS_EINVAL, "value_keep",
                                "other programs cannot access the chunks of an embedded session");
    }
    if (status == TESS_OK && !tsi_half_stored(x)->is_borrowed) {
        status = tsi_compute_persist_alone(x);
    }
    if (status == TESS_OK) {
        *value = (tess_value){.kind = TESS_VALUE_KEPT,
                              .dtype = x->dtype,
                              .integer = (int64_t)tsi_half_stored(x)->kept_token};
    }
    return status;
}

tess_status
tess_value_move(tess_array *x, tess_value *value)
{
    const tess_status status = tess_value_keep(x, value);
    if (status != TESS_OK) {
        return status;
    }
    struct tess_array *stored = tsi_half_stored(x);
    const bool is_read = stored->kind == TSI_NODE_MEMORY && stored->users > 0;
    if (!is_read && stored->kind != TSI_NODE_ATTACHED && stored->kind != TSI_NODE_CUT) {
        tsi_owner_forget_origin(stored);
    }
    return TESS_OK;
}

static tess_status
post_elements(tess_array *x, const char *name, const char *call, poster *post)
{
    const tess_shape shape = tess_array_shape(x);
    void *data = tsi_alloc(tess_array_bytes(x) + 1);
    tess_status status = data != NULL
                             ? tess_compute(x, data, tess_array_bytes(x))
                             : tsi_compute_fail(x->session, TESS_ENOMEM, call, "out of memory");
    if (status == TESS_OK) {
        status = post(x->session, name, tess_value_array(data, x->dtype, shape.ndim, shape.size));
    }
    tsi_free(data);
    return status;
}

// Its cut decides the bits of what is made of it, so an array of several chunks is never small.
static tess_status
post_array(tess_array *x, const char *name, const char *call, poster *post)
{
    tess_value value = {0};
    tess_status status = tsi_compute_check(call, x);
    if (status != TESS_OK) {
        return status;
    }
    if (tess_array_bytes(x) <= SMALL_BYTES && tess_array_chunks_total(x) <= 1) {
        return post_elements(x, name, call, post);
    }
    const bool was_kept = tsi_half_stored(x)->kept;
    status = tess_value_keep(x, &value);
    status = status == TESS_OK ? post(x->session, name, value) : status;
    if (!was_kept) {
        tess_release(x);
    }
    return status;
}

tess_status(tess_publish)(tess_array *x, const char *name)
{
    return post_array(x, name, "publish", tess_publish_value);
}

tess_status(tess_send)(tess_array *x, const char *name)
{
    return post_array(x, name, "send", tess_send_value);
}

// The scheduler counts sessions, so a session has one node for a job.
static tess_array *
borrow(tess_session *session, uint64_t token)
{
    for (tess_array *node = session->nodes; node != NULL && token != 0; node = node->next) {
        if (node->kept && node->kept_token == token) {
            return node;
        }
    }
    tess_array *array = tsi_detached_find(session, token);
    if (array->status == TESS_OK) {
        array->is_borrowed = true;
    }
    return array;
}

// The array that reads the value where it is checks its fields.
static tess_array *
from_elements(tess_session *session, const tess_value *value)
{
    tess_shape shape = {.ndim = value->shape != NULL || value->ndim == 0 ? value->ndim : -1};
    for (int axis = 0; axis < shape.ndim && axis < TESS_NDIM_MAX; axis++) {
        shape.size[axis] = value->shape[axis];
    }
    tess_array *view =
        tess_from_memory(session, value->data, value->dtype, shape, NULL, TESS_CHUNKS_NONE);
    if (view->status != TESS_OK || tess_array_bytes(view) == 0) {
        return view;
    }
    void *copy = tsi_alloc(tess_array_bytes(view));
    if (copy == NULL) {
        return tsi_node_fail(session, TESS_ENOMEM, "from_value", "out of memory");
    }
    memcpy(copy, value->data, tess_array_bytes(view));
    return tsi_lent_adopt(session, copy, value->dtype, shape, TESS_CHUNKS_NONE);
}

static tess_array *
from_value(tess_session *session, const tess_value *value, const char *call)
{
    if (value == NULL || (value->kind != TESS_VALUE_KEPT && value->kind != TESS_VALUE_ARRAY)) {
        return tsi_node_fail(session, TESS_EINVAL, call, "the value is not an array");
    }
    return value->kind == TESS_VALUE_KEPT
               ? tsi_detached_as(borrow(session, (uint64_t)value->integer), value->dtype,
                                 "from_value")
               : from_elements(session, value);
}

tess_array *
tess_from_value(tess_session *session, const tess_value *value)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "from_value");
    return tsi_builder_end(&builder, ok ? from_value(session, value, "from_value") : NULL);
}

// The scheduler decides whether the message or the end of the patience came first.
static tess_array *
await_array(tess_session *session, tess_ticket *ticket, const char *name, int64_t timeout_ms,
            const char *call)
{
    tess_status status = tess_ticket_wait(ticket, timeout_ms);
    if (status == TESS_RUNNING) {
        tess_ticket_cancel(ticket);
        status = tess_ticket_wait(ticket, -1);
    }
    tess_array *array =
        status == TESS_OK ? from_value(session, tess_ticket_result(ticket), call)
        : status == TESS_ECANCELLED
            ? tsi_node_fail(session, TESS_ETIMEOUT, call,
                            "nothing was received under \"%s\" before the timeout", name)
            : tsi_node_fail(session, status, call, "%s", tess_ticket_error(ticket));
    tess_ticket_free(ticket);
    return array;
}

tess_array *(tess_lookup)(tess_session *session, const char *name, int64_t timeout_ms)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "lookup");
    return tsi_builder_end(&builder, ok ? await_array(session, tess_lookup_value(session, name),
                                                      name, timeout_ms, "lookup")
                                        : NULL);
}

tess_array *(tess_receive)(tess_session *session, const char *name, int64_t timeout_ms)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "receive");
    return tsi_builder_end(&builder, ok ? await_array(session, tess_receive_value(session, name),
                                                      name, timeout_ms, "receive")
                                        : NULL);
}
