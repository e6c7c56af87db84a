// SPDX-License-Identifier: Apache-2.0
//
// A task in C that waits for tasks of its own, and one that never returns.

#include <tessera.h>
#include <unistd.h>

static tess_status
fibonacci(tess_request *request)
{
    const int64_t n = request->arguments[0].integer;
    if (n < 2) {
        return request->give(request, tess_value_int(n));
    }
    tess_session *session = tess_session_open(NULL);
    const tess_value rows[] = {tess_value_int(n - 1), tess_value_int(n - 2)};
    tess_ticket *tickets[2];
    tess_status status = TESS_OK;
    int64_t sum = 0;
    tess_call_map(session, "fibonacci", rows, 2, 1, NULL, tickets);
    for (int i = 0; i < 2; i++) {
        status = status == TESS_OK ? tess_ticket_wait(tickets[i], -1) : status;
        sum += tess_ticket_result(tickets[i])->integer;
        tess_ticket_free(tickets[i]);
    }
    tess_session_close(session);
    return status == TESS_OK ? request->give(request, tess_value_int(sum)) : status;
}

static tess_status
stubborn(tess_request *)
{
    sleep(3600);
    return TESS_OK;
}

TESS_TASKS({.name = "fibonacci", .run = fibonacci}, {.name = "stubborn", .run = stubborn})
