// SPDX-License-Identifier: Apache-2.0
//
// Exchanging arrays and other values between the programs of a cluster.
//
// Each name, of 1 to 255 bytes, identifies one published value, which any program can look up, and
// a separate queue of messages. Each message is delivered to one receiver, in order of arrival.
// Both outlive the program that sent them. These functions do not work in an embedded session. See
// docs/guide/messages.md for a guide.

#ifndef TESSERA_MESSAGE_H
#define TESSERA_MESSAGE_H

#include "tessera/call.h"

TESS_BEGIN

// Computes `x` and publishes it under `name`, replacing any previous value. Returns once the
// scheduler has received it, after which any memory that `x` reads may be reused. Fails as
// tess_persist() and tess_publish_value() do.
TESS_NODISCARD TESS_API tess_status tess_publish(tess_array *x, const char *name);

// Computes `x` and appends it to the queue `name`. Returns and fails as tess_publish() does.
TESS_NODISCARD TESS_API tess_status tess_send(tess_array *x, const char *name);

// Waits for an array to be published under `name` and returns it. Later changes to the name do not
// affect the result. Fails with TESS_ETIMEOUT after `timeout_ms` (negative means no limit), and
// with TESS_EINVAL if the value is not an array.
TESS_API tess_array *tess_lookup(tess_session *session, const char *name, int64_t timeout_ms);

// Waits for the next message in the queue `name` and returns it as an array. Fails as tess_lookup()
// does.
TESS_API tess_array *tess_receive(tess_session *session, const char *name, int64_t timeout_ms);

// Publishes any value under `name`. Publishing a TESS_VALUE_NONE removes the name. Fails as
// tess_call() does for an invalid call, with TESS_ELIMIT if the scheduler's queue is full, and with
// TESS_ECONNECT if the scheduler is unreachable.
TESS_NODISCARD TESS_API tess_status tess_publish_value(tess_session *session, const char *name,
                                                       tess_value value);

// Appends any value to the queue `name`. Fails as tess_publish_value() does.
TESS_NODISCARD TESS_API tess_status tess_send_value(tess_session *session, const char *name,
                                                    tess_value value);

// Returns a ticket whose result will be the value published under `name`.
TESS_API tess_ticket *tess_lookup_value(tess_session *session, const char *name);

// Returns a ticket whose result will be the next message in the queue `name`. To abandon the ticket
// without losing a message in transit, cancel it and then wait for it.
TESS_API tess_ticket *tess_receive_value(tess_session *session, const char *name);

// Persists `x` and sets `*value` to a reference to its chunks. Once the value has been passed to a
// call or returned as a task result, `x` may be freed. The chunks remain as long as any task,
// result, name or session refers to them.
TESS_NODISCARD TESS_API tess_status tess_value_keep(tess_array *x, tess_value *value);

// Like tess_value_keep(), and frees the expression of `x`, with any lent memory that no other array
// reads. If the chunks are released or lost, `x` cannot be computed again.
TESS_NODISCARD TESS_API tess_status tess_value_move(tess_array *x, tess_value *value);

// Returns the array that `value` represents. The chunks of a TESS_VALUE_KEPT are read in place, and
// a TESS_VALUE_ARRAY is copied. Fails with TESS_EINVAL for other kinds, or if the chunks no longer
// exist.
TESS_API tess_array *tess_from_value(tess_session *session, const tess_value *value);

TESS_END

#define tess_publish(...) TESS_SITED_STATUS((tess_publish)(__VA_ARGS__))
#define tess_send(...) TESS_SITED_STATUS((tess_send)(__VA_ARGS__))
#define tess_lookup(...) TESS_SITED_ARRAY((tess_lookup)(__VA_ARGS__))
#define tess_receive(...) TESS_SITED_ARRAY((tess_receive)(__VA_ARGS__))

#endif
