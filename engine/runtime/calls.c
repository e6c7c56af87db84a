// SPDX-License-Identifier: Apache-2.0
//
// The public calls that give a session's orders to the task queue. The caller, with its connection
// and thread, is made with the first of them.

#include "engine/runtime/compute.h"
#include "engine/runtime/detached.h"
#include "engine/runtime/remote.h"
#include "engine/task/caller.h"
#include "tessera/message.h"

// NULL if the session has its caller; else the failed ticket that says why not.
static tess_ticket *
open_caller(struct tess_session *session, const char *name)
{
    if (session == NULL || session->status != TESS_OK) {
        return tsi_ticket_failed(session != NULL ? session->status : TESS_EINVAL, "%s",
                                 tess_session_error(session));
    }
    if (session->is_local) {
        return tsi_ticket_failed(TESS_EINVAL,
                                 "%s: tasks and messages need a scheduler, and this session is "
                                 "embedded; \"default\" opens that of this machine",
                                 name);
    }
    if (session->caller == NULL) {
        const struct tsi_remote *remote = (const struct tsi_remote *)session->backend;
        session->caller = tsi_caller_open(&(struct tsi_caller_config){
            remote->place, remote->insecure, (uint64_t)remote->worker_timeout_ns,
            (uint64_t)remote->return_timeout_ns});
    }
    return session->caller == NULL ? tsi_ticket_failed(TESS_ENOMEM, "%s: out of memory", name)
                                   : NULL;
}

static tess_ticket *
submit(struct tess_session *session, uint64_t id, struct tsi_order order, tess_value value)
{
    if (order.name == NULL || !tsi_order_is_name(order.name, strlen(order.name) + 1)) {
        return tsi_ticket_failed(TESS_EINVAL, "a name must have 1 to %d bytes", TSI_ORDER_NAME_MAX);
    }
    tess_ticket *failed = open_caller(session, order.name);
    return failed != NULL || session == NULL
               ? failed
               : tsi_caller_submit(session->caller, id, &order, &value);
}

tess_ticket *
tess_call_as(tess_session *session, uint64_t id, const char *function, const tess_value *arguments,
             size_t count, const tess_call_options *options)
{
    struct tsi_order order = {.verb = TSI_VERB_CALL, .name = function};
    if (options != NULL) {
        order.options = *options;
    }
    return submit(session, id, order, tess_value_list(arguments, count));
}

tess_ticket *
tess_call_with(tess_session *session, const char *function, const tess_value *arguments,
               size_t count, const tess_call_options *options)
{
    return tess_call_as(session, 0, function, arguments, count, options);
}

tess_ticket *
tess_call(tess_session *session, const char *function, const tess_value *arguments, size_t count)
{
    return tess_call_with(session, function, arguments, count, NULL);
}

void
tess_call_map(tess_session *session, const char *function, const tess_value *rows, size_t row_count,
              size_t count, const tess_call_options *options, tess_ticket **tickets)
{
    for (size_t i = 0; i < row_count && tickets != NULL; i++) {
        const tess_value *row = rows != NULL ? rows + i * count : NULL;
        tickets[i] = tess_call_with(session, function, row, count, options);
    }
}

tess_ticket *
tess_ticket_attach(tess_session *session, const char *id)
{
    uint64_t number;
    if (id == NULL || !tsi_detached_parse_id(id, &number)) {
        return tsi_ticket_failed(TESS_EINVAL, "attach: '%.40s' is not the name of a task",
                                 id != NULL ? id : "NULL");
    }
    tess_ticket *failed = open_caller(session, "attach");
    return failed != NULL || session == NULL ? failed : tsi_caller_attach(session->caller, number);
}

// The scheduler remembers a message until its sender knows that it came, so none comes twice.
static tess_status
post(struct tess_session *session, const char *call, struct tsi_order order, tess_value value)
{
    tess_ticket *ticket = submit(session, 0, order, value);
    tess_status status = tsi_ticket_sync(ticket);
    status = status == TESS_OK ? tess_ticket_poll(ticket) : status;
    status = status == TESS_RUNNING ? TESS_OK : status;
    if (status != TESS_OK && session != NULL && session->status == TESS_OK) {
        tsi_compute_fail(session, status, call, tess_ticket_error(ticket));
    }
    tess_ticket_free(ticket);
    return status;
}

tess_status
tess_publish_value(tess_session *session, const char *name, tess_value value)
{
    return post(session, "publish", (struct tsi_order){.verb = TSI_VERB_PUBLISH, .name = name},
                value);
}

tess_status
tess_send_value(tess_session *session, const char *name, tess_value value)
{
    return post(session, "send", (struct tsi_order){.verb = TSI_VERB_SEND, .name = name}, value);
}

tess_ticket *
tess_lookup_value(tess_session *session, const char *name)
{
    return submit(session, 0, (struct tsi_order){.verb = TSI_VERB_LOOKUP, .name = name},
                  tess_value_of(TESS_VALUE_NONE));
}

tess_ticket *
tess_receive_value(tess_session *session, const char *name)
{
    return submit(session, 0, (struct tsi_order){.verb = TSI_VERB_RECEIVE, .name = name},
                  tess_value_of(TESS_VALUE_NONE));
}
