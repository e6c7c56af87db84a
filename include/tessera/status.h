// SPDX-License-Identifier: Apache-2.0
//
// Status codes and error handling.
//
// Errors are reported in two ways:
//
// - A function that builds an expression returns an array, never NULL. On error it returns a
//   *failed array*, which holds a status and a message, has no axes and no elements, and may be
//   passed to any other function. A function that receives a failed operand returns that operand,
//   so the first error is the one reported. If several operands have failed, it returns the
//   leftmost.
// - A function that performs an action, such as computing, persisting or saving, returns a status.
//   Given a failed array, it returns the status of that array. A valid expression stays valid if
//   its computation fails, and may be computed again.
//
// tess_array_error() returns the message of a failed array, and tess_session_error() returns that
// of the last failed call in a session. Messages name the operation, the shapes of its operands and
// the location in the program's source. They stay valid until the session is closed, subject to the
// limit given for tess_session_error().
//
// If the environment variable TESSERA_ERROR is `trap`, the process stops with SIGTRAP as soon as an
// error is detected, so that a debugger shows the line that caused it.

#ifndef TESSERA_STATUS_H
#define TESSERA_STATUS_H

#include "tessera/export.h"

// Expands to ROW(name, text) for each status. The values are part of the wire protocol, so new ones
// are only appended.
#define TESS_STATUS_MAP(ROW)                                                                       \
    ROW(OK, "success")                                                                             \
    ROW(RUNNING, "not finished yet")                                                               \
    ROW(EINVAL, "invalid argument")                                                                \
    ROW(ESHAPE, "shapes do not fit")                                                               \
    ROW(EAXIS, "no such axis")                                                                     \
    ROW(EDTYPE, "wrong element type")                                                              \
    ROW(ECHUNKS, "chunks do not fit the shape")                                                    \
    ROW(EINDEX, "index out of range")                                                              \
    ROW(EOVERFLOW, "size too large")                                                               \
    ROW(EBUFFER, "output buffer too small")                                                        \
    ROW(ENOMEM, "out of memory")                                                                   \
    ROW(EMEMLIMIT, "does not fit the memory limit")                                                \
    ROW(EIO, "input or output failed")                                                             \
    ROW(EFORMAT, "malformed file")                                                                 \
    ROW(ESESSION, "arrays of different sessions")                                                  \
    ROW(ECLOSED, "session is closed")                                                              \
    ROW(ECONNECT, "no connection to the scheduler")                                                \
    ROW(EVERSION, "versions do not fit")                                                           \
    ROW(EPROTOCOL, "malformed message")                                                            \
    ROW(EWORKERS, "no workers")                                                                    \
    ROW(ELOST, "a worker was lost")                                                                \
    ROW(ETIMEOUT, "timed out")                                                                     \
    ROW(ECANCELLED, "cancelled")                                                                   \
    ROW(ELIMIT, "limit exceeded")                                                                  \
    ROW(EACCESS, "not permitted")                                                                  \
    ROW(EINTERNAL, "internal error")

// The result of a call. tess_status_text() describes each value.
typedef enum tess_status {
#define TESS_STATUS_ROW(name, text) TESS_##name,
    TESS_STATUS_MAP(TESS_STATUS_ROW)
#undef TESS_STATUS_ROW
        TESS_STATUS_COUNT
} tess_status;

TESS_BEGIN

// Returns a description of `status`, such as "shapes do not fit", or "unknown status" for an
// invalid value.
TESS_API const char *tess_status_text(tess_status status);

// Returns the C name of `status`, such as "TESS_ESHAPE".
TESS_API const char *tess_status_name(tess_status status);

TESS_END

#endif
