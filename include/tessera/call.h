// SPDX-License-Identifier: Apache-2.0
//
// The task queue: calling functions that workers offer.
//
// See serve.h for how to offer a function, and docs/guide/tasks.md for a guide.
//
//     const tess_value arguments[] = {tess_value_int(4), tess_value_int(4)};
//     tess_ticket *ticket = tess_call(session, "add", arguments, 2);
//     if (tess_ticket_wait(ticket, 10000) == TESS_OK) { … tess_ticket_result(ticket)->integer … }
//     tess_ticket_free(ticket);
//
// A call returns immediately with a ticket, which is a future for the task's result. It never
// returns NULL. If the task cannot be submitted, the ticket has failed: with TESS_EINVAL for an
// invalid name or value or in an embedded session, and with TESS_ELIMIT if the arguments are too
// large. Once the scheduler has received a task, the task runs even if its ticket is freed. Tickets
// may be used from any thread, and after their session is closed.
//
// Closing the session and calling exit() both wait until the scheduler has received all calls. If
// the scheduler rejects a call or remains unreachable, and the program never polls or waits for
// that ticket, the library prints a message to standard error and changes an exit status of 0 to 1.

#ifndef TESSERA_CALL_H
#define TESSERA_CALL_H

#include "tessera/compute.h"
#include "tessera/value.h"

// A future for the result of a task.
typedef struct tess_ticket tess_ticket;

// Options for a task. Zero-initialize the struct to get the defaults.
typedef struct tess_call_options {
    int priority;        // higher priorities start first, equal ones in submission order
    uint32_t retries;    // maximum number of retries after TESS_EIO or TESS_ETIMEOUT
    uint32_t backoff_ms; // delay before the first retry; doubles up to `backoff_max_ms`
    uint32_t backoff_max_ms;
    uint32_t time_limit_ms; // time limit of each attempt; 0: no limit
    // The earliest start time, in milliseconds since 1970 on the scheduler's clock. It may be
    // combined with the TESS_CALL_ flags by bitwise OR.
    uint64_t not_before_ms;
} tess_call_options;

// Flag for `not_before_ms`: the time is relative to the end of the last task whose result this call
// takes as an argument.
#define TESS_CALL_AFTER_INPUTS (UINT64_C(1) << 63)
// Flag for `not_before_ms`: do not retry a task that exceeds its time limit or fails with
// TESS_ETIMEOUT.
#define TESS_CALL_FINAL_LIMIT (UINT64_C(1) << 62)
// Flag for `not_before_ms`: wait until the scheduler has received the task, or else return a failed
// ticket. This always applies after a rejected call, and in a child of fork(), which may end with
// _exit().
#define TESS_CALL_CONFIRM (UINT64_C(1) << 61)
// Flag for `not_before_ms`: run the task even if a task whose result it takes has failed. In place
// of that result, it receives a TESS_VALUE_TAGGED with the tag "failure" and a list of the status
// name and the error message.
#define TESS_CALL_ANY_OUTCOME (UINT64_C(1) << 60)
// Flag for `not_before_ms`: retain the result as tess_ticket_detach() does, but without waiting.
#define TESS_CALL_DETACHED (UINT64_C(1) << 59)
// Flag for `not_before_ms`: do not give a task that exceeds its time limit the usual extra second
// to return by itself.
#define TESS_CALL_HARD_LIMIT (UINT64_C(1) << 58)
// Flag for `not_before_ms`: act like TESS_CALL_CONFIRM, but only while the session knows that it
// has no scheduler.
#define TESS_CALL_CONFIRM_IF_AWAY (UINT64_C(1) << 57)
// Flag for `not_before_ms`: the session owns the task, as a client of Dask owns its futures. The
// task and its result are dropped when the session is closed or its process dies, unless the task
// is detached or disowned, or another task that remains takes its result. Sessions take turns for
// the tasks that they own, and `priority` applies only among those of one session.
#define TESS_CALL_OWNED (UINT64_C(1) << 56)

// The state of a task. The values are part of the wire protocol, so new ones are only appended.
typedef enum tess_ticket_state {
    TESS_TICKET_UNKNOWN,   // the scheduler does not respond
    TESS_TICKET_BLOCKED,   // waiting for the results of other tasks
    TESS_TICKET_DELAYED,   // waiting for its start time or for a retry
    TESS_TICKET_UNOFFERED, // no worker offers its function, or that of a task it waits for
    TESS_TICKET_READY,     // waiting for a free runner or for the function's rate limit
    TESS_TICKET_RUNNING,
    TESS_TICKET_ENDED
} tess_ticket_state;

TESS_BEGIN

// Submits a task that calls `function` with `count` arguments, and returns its ticket.
TESS_API tess_ticket *tess_call(tess_session *session, const char *function,
                                const tess_value *arguments, size_t count);

// Submits a task like tess_call(), with options. `options` may be NULL.
TESS_API tess_ticket *tess_call_with(tess_session *session, const char *function,
                                     const tess_value *arguments, size_t count,
                                     const tess_call_options *options);

// Submits a task like tess_call_with(), with a task id of your choice. To pass the id to
// tess_ticket_attach(), format it as 16 hexadecimal digits. If the scheduler already has a task
// with this id, nothing is submitted and the ticket refers to that task. If `id` is 0, the library
// chooses one.
TESS_API tess_ticket *tess_call_as(tess_session *session, uint64_t id, const char *function,
                                   const tess_value *arguments, size_t count,
                                   const tess_call_options *options);

// Submits one task for each of `row_count` rows of `count` arguments, and stores `row_count`
// tickets in `tickets`.
TESS_API void tess_call_map(tess_session *session, const char *function, const tess_value *rows,
                            size_t row_count, size_t count, const tess_call_options *options,
                            tess_ticket **tickets);

// Returns a placeholder for the result of the ticket's task, for use as an argument or inside one.
// A task that takes the placeholder waits for the ticket's task and fails if that task fails. One
// placeholder forms a chain, and a list of them forms a chord. The ticket must belong to the same
// session, and may be freed once the dependent task is submitted.
TESS_API tess_value tess_ticket_value(const tess_ticket *ticket);

// Returns TESS_RUNNING or the final status of the task, without waiting. The final status is the
// one that the function reported, or one of these:
//
// - TESS_ETIMEOUT: the task exceeded its time limit.
// - TESS_ECANCELLED: the task was cancelled.
// - TESS_ELOST: five runners died while running it (see `--allowed-failures` of tessera-scheduler),
// or the scheduler no longer knows it.
// - TESS_ELIMIT: the queue was full.
// - TESS_ECLOSED: the session was closed before the task ended.
TESS_API tess_status tess_ticket_poll(tess_ticket *ticket);

// Waits up to `timeout_ms` for the task to end, and returns the same status as tess_ticket_poll().
// A negative timeout means no limit.
//
// The wait also ends with TESS_EWORKERS if no worker has offered the function for the session's
// `worker_timeout_ms`, and with TESS_ECONNECT if the scheduler has been unreachable for
// `scheduler_timeout_ms`. The task remains queued in both cases.
TESS_NODISCARD TESS_API tess_status tess_ticket_wait(tess_ticket *ticket, int64_t timeout_ms);

// Waits like tess_ticket_wait() for any of `count` tickets of one session. Sets `*index` to the
// ticket whose status is returned.
TESS_NODISCARD TESS_API tess_status tess_ticket_wait_any(tess_ticket *const *tickets, size_t count,
                                                         int64_t timeout_ms, size_t *index);

// Returns the task's result, which has the kind TESS_VALUE_NONE unless the task has succeeded. It
// is valid until the ticket is freed.
TESS_API const tess_value *tess_ticket_result(tess_ticket *ticket);

// Returns the error message of the task or of the last wait that gave up, or the empty string if
// there is none. It is valid until the ticket is freed.
TESS_API const char *tess_ticket_error(tess_ticket *ticket);

// Queries the scheduler for the state of the task.
TESS_API tess_ticket_state tess_ticket_ask(tess_ticket *ticket);

// Requests cancellation. The task ends soon with TESS_ECANCELLED, unless it finishes first. A
// running function is notified through its `is_cancelled` callback.
TESS_API void tess_ticket_cancel(tess_ticket *ticket);

// Cancels the task only if its function has not started. A task that has started is not retried.
TESS_API void tess_ticket_revoke(tess_ticket *ticket);

// Cancels the task. If its function is still running after `grace_ms`, the worker kills the runner
// and any programs that it started, and starts a new runner.
TESS_API void tess_ticket_terminate(tess_ticket *ticket, uint32_t grace_ms);

// Attaches a value to an unfinished task, for example to report progress, and waits until the
// scheduler has received it. The value replaces the previous one, is dropped when the task ends,
// and does not survive a restart of the scheduler.
//
// Fails with TESS_ECONNECT if the scheduler is unreachable, and with TESS_EINVAL or TESS_ELIMIT if
// the value cannot be serialized or contains a TESS_VALUE_KEPT array.
TESS_API tess_status tess_ticket_report(tess_ticket *ticket, tess_value value);

// Fetches the value last set by tess_ticket_report(), or a TESS_VALUE_NONE if there is none. When a
// task is due to be retried, the scheduler replaces the value with the error message, as bytes. The
// result is valid until the next call of this function on the same ticket.
TESS_API const tess_value *tess_ticket_progress(tess_ticket *ticket);

// Frees the ticket, and also the task's result unless it is detached. Accepts NULL.
TESS_API void tess_ticket_free(tess_ticket *ticket);

// Detaches the task's result, so that it outlives the ticket and the process for the time given by
// the scheduler's `--result-lease`. Waits until the scheduler has received this task and all
// earlier ones of the session, and writes the task's id to `id`.
//
// Fails with TESS_ECONNECT if the scheduler is unreachable, and with the status of the call if that
// was invalid or rejected.
TESS_NODISCARD TESS_API tess_status tess_ticket_detach(tess_ticket *ticket,
                                                       char id[TESS_DETACHED_ID_BYTES]);

// Lets a task with TESS_CALL_OWNED run even if its session ends. Unlike tess_ticket_detach(), this
// does not retain the result, and does not wait for the scheduler.
TESS_API void tess_ticket_disown(tess_ticket *ticket);

// Returns a detached ticket for the task with the given id. Any number of sessions may attach to a
// task. This function queries the scheduler, so the ticket of a finished task is already complete.
// The ticket fails with TESS_ECONNECT if no scheduler responds.
TESS_API tess_ticket *tess_ticket_attach(tess_session *session, const char *id);

// Gives the scheduler a smaller equivalent of the result of a task that has succeeded, such as a
// persisted array in place of its elements. Calls that take the result may receive either value,
// and the ticket keeps the original. This function does not wait for the scheduler, so another
// value of the queue must already refer to such an array. Fails with TESS_EINVAL if the task has
// not succeeded, or if `value` is malformed or contains a ticket.
TESS_API tess_status tess_ticket_replace(tess_ticket *ticket, tess_value value);

// Allows the scheduler to discard a detached result once its task has ended.
TESS_API void tess_ticket_forget(tess_ticket *ticket);

TESS_END

#endif
