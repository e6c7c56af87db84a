// SPDX-License-Identifier: Apache-2.0
//
// The task queue: calls of the functions that workers offer (serve.h). docs/tasks.md is the guide.
//
//     const tess_value arguments[] = {tess_value_int(4), tess_value_int(4)};
//     tess_ticket *ticket = tess_call(session, "add", arguments, 2);
//     if (tess_ticket_wait(ticket, 10000) == TESS_OK) { … tess_ticket_result(ticket)->integer … }
//     tess_ticket_free(ticket);
//
// A call returns at once, and never NULL: one that cannot be made is a ticket that has failed, with
// TESS_EINVAL for a bad name or value and in an embedded session, with TESS_ELIMIT for arguments
// that are too large. The task runs whatever becomes of its ticket, once the scheduler has it.
// Tickets may be used by any threads, and after their session is closed.
//
// Closing the session, and exit(), wait until the scheduler has all calls. If it refuses a call or
// stays away, and the program never polls or waits for that ticket, the library says so on standard
// error and turns an exit status of 0 into 1.

#ifndef TESSERA_CALL_H
#define TESSERA_CALL_H

#include "tessera/compute.h"
#include "tessera/value.h"

typedef struct tess_ticket tess_ticket;

// All zero is the default.
typedef struct tess_call_options {
    int priority;        // higher ones start first, equal ones in their order
    uint32_t retries;    // after TESS_EIO and TESS_ETIMEOUT
    uint32_t backoff_ms; // before the first retry; it doubles up to `backoff_max_ms`
    uint32_t backoff_max_ms;
    uint32_t time_limit_ms; // of each try; 0: none
    uint64_t not_before_ms; // since 1970, by the scheduler's clock; may be combined with flags
} tess_call_options;

// Flags that are combined with `not_before_ms` by |.
//
// AFTER_INPUTS: the time counts from the end of the last task whose result the call takes.
// FINAL_LIMIT: a task that exceeds its time limit, or fails with TESS_ETIMEOUT, is not retried.
// CONFIRM: the call returns when the scheduler has it, or else as a ticket that has failed. Calls
// in a child of fork(), which may end by _exit(), and calls after a refused one always do so.
// ANY_OUTCOME: the task runs even if a task whose result it takes has failed. In place of that
// result it gets a TESS_VALUE_TAGGED of "failure" and a list of the status's name and the message.
// DETACHED: the result is kept as after tess_ticket_detach(), but the call does not wait.
// CONFIRM_IF_AWAY: as CONFIRM, but only while the session knows that it has no scheduler.
// HARD_LIMIT: a task that exceeds its time limit gets no further second to return by itself.
#define TESS_CALL_AFTER_INPUTS (UINT64_C(1) << 63)
#define TESS_CALL_FINAL_LIMIT (UINT64_C(1) << 62)
#define TESS_CALL_CONFIRM (UINT64_C(1) << 61)
#define TESS_CALL_ANY_OUTCOME (UINT64_C(1) << 60)
#define TESS_CALL_DETACHED (UINT64_C(1) << 59)
#define TESS_CALL_HARD_LIMIT (UINT64_C(1) << 58)
#define TESS_CALL_CONFIRM_IF_AWAY (UINT64_C(1) << 57)

// Numbers travel: rows are appended, never moved.
typedef enum tess_ticket_state {
    TESS_TICKET_UNKNOWN,   // the scheduler does not answer
    TESS_TICKET_BLOCKED,   // waits for the results of others
    TESS_TICKET_DELAYED,   // waits for its time, or for a retry
    TESS_TICKET_UNOFFERED, // no worker offers its function, or that of a task which it waits for
    TESS_TICKET_READY,     // waits for a runner, or for the rate of its function
    TESS_TICKET_RUNNING,
    TESS_TICKET_ENDED
} tess_ticket_state;

TESS_BEGIN

// Calls `function`. `options` may be NULL.
TESS_API tess_ticket *tess_call(tess_session *session, const char *function,
                                const tess_value *arguments, size_t count);
TESS_API tess_ticket *tess_call_with(tess_session *session, const char *function,
                                     const tess_value *arguments, size_t count,
                                     const tess_call_options *options);

// The same with a task id of your choice, which tess_ticket_attach() takes as 16 hexadecimal
// digits. If the scheduler knows a task with this id, nothing is submitted and the ticket is that
// task's. With 0 the library chooses the id.
TESS_API tess_ticket *tess_call_as(tess_session *session, uint64_t id, const char *function,
                                   const tess_value *arguments, size_t count,
                                   const tess_call_options *options);

// Calls it for each of `row_count` rows of `count` arguments, and fills as many `tickets`.
TESS_API void tess_call_map(tess_session *session, const char *function, const tess_value *rows,
                            size_t row_count, size_t count, const tess_call_options *options,
                            tess_ticket **tickets);

// An argument, or a part of one, that becomes the result of the ticket's task. The task that takes
// it waits for that one, and fails as it does: one is a chain, a list of them a chord. The ticket
// is of the same session, and may be freed after the call.
TESS_API tess_value tess_ticket_value(const tess_ticket *ticket);

// TESS_RUNNING, or how the task ended: as its function said; TESS_ETIMEOUT by its time limit;
// TESS_ECANCELLED; TESS_ELOST if five runners died with it, or the scheduler knows it no more;
// TESS_ELIMIT if the queue was full; TESS_ECLOSED if the session was closed before the end.
TESS_API tess_status tess_ticket_poll(tess_ticket *ticket);

// The same after waiting for the end, `timeout_ms` at most (negative: without limit). The wait is
// also given up, and the task stays, with TESS_EWORKERS when nobody has offered its function for
// the session's `worker_timeout_ms`, and with TESS_ECONNECT when the scheduler has been away for
// its `scheduler_timeout_ms`.
TESS_NODISCARD TESS_API tess_status tess_ticket_wait(tess_ticket *ticket, int64_t timeout_ms);

// Waits likewise for any of `count` tickets of one session; `*index` says whose the status is.
TESS_NODISCARD TESS_API tess_status tess_ticket_wait_any(tess_ticket *const *tickets, size_t count,
                                                         int64_t timeout_ms, size_t *index);

// The result, which is of kind NONE unless the task has ended well; and the message of its failure
// or of the last wait that was given up, else "". Both are valid until the ticket is freed.
TESS_API const tess_value *tess_ticket_result(tess_ticket *ticket);
TESS_API const char *tess_ticket_error(tess_ticket *ticket);

// Asks the scheduler how far the task is.
TESS_API tess_ticket_state tess_ticket_ask(tess_ticket *ticket);

// Ends the task soon with TESS_ECANCELLED, unless it ends before. A function that runs is told.
TESS_API void tess_ticket_cancel(tess_ticket *ticket);

// Cancels the task only if its function has not started. A task that has started is not retried.
TESS_API void tess_ticket_revoke(tess_ticket *ticket);

// Cancels the task. If its function still runs `grace_ms` later, its runner is ended together with
// the programs that it started, and the worker starts a new one.
TESS_API void tess_ticket_terminate(tess_ticket *ticket, uint32_t grace_ms);

// Attaches a value to an unfinished task, for example to tell its progress, and returns when the
// scheduler has it. The value replaces the previous one, is dropped when the task ends, and does
// not outlive the scheduler. Fails with TESS_ECONNECT, and with TESS_EINVAL or TESS_ELIMIT if the
// value cannot travel or contains a kept array.
TESS_API tess_status tess_ticket_report(tess_ticket *ticket, tess_value value);

// Asks the scheduler for that value. When a task is to be retried, the scheduler replaces it with
// the message of the failure, as bytes. The kind is NONE if there is no value. The result is valid
// until the next call of this function on the ticket.
TESS_API const tess_value *tess_ticket_progress(tess_ticket *ticket);

// Gives the ticket back, and with it the result, unless that is detached. Accepts NULL.
TESS_API void tess_ticket_free(tess_ticket *ticket);

// Returns when the scheduler has the task, and all that the session called before. The result then
// outlives ticket and process, for the scheduler's --result-lease; `id` becomes its name. Fails
// with TESS_ECONNECT, and as the call did if that could not be made or was refused.
TESS_NODISCARD TESS_API tess_status tess_ticket_detach(tess_ticket *ticket,
                                                       char id[TESS_DETACHED_ID_BYTES]);

// A ticket, detached too, of the task of that name. Any number of sessions may have one. It asks
// the scheduler, so the ticket of a finished task has ended; it fails with TESS_ECONNECT if none
// answers.
TESS_API tess_ticket *tess_ticket_attach(tess_session *session, const char *id);

// Lets the scheduler drop a detached result, once its task has ended.
TESS_API void tess_ticket_forget(tess_ticket *ticket);

TESS_END

#endif
