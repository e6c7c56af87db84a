// SPDX-License-Identifier: Apache-2.0
//
// Sessions, which own arrays and run their computations.
//
// A session owns every array created in it, so calls can be nested without freeing intermediate
// results. Closing the session frees all of its arrays, and tess_array_free() frees one earlier.
//
// Only one thread at a time may use a session. In C and C++, a call that builds or computes an
// array while another thread does so fails with TESS_EINVAL and prints a warning. This check
// reveals the mistake, but does not replace a lock: it does not cover scopes, futures or closing
// the session.
//
// A session cannot be used across fork(). In the child, every call fails with TESS_ECLOSED, closing
// the session does nothing, and the `release` callbacks of tess_from_memory_with() are not called.
// The child may open its own sessions.

#ifndef TESSERA_SESSION_H
#define TESSERA_SESSION_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/export.h"
#include "tessera/status.h"

typedef struct tess_session tess_session;

// The progress of a computation.
typedef struct tess_progress {
    uint64_t tasks_done;
    uint64_t tasks_total;
    uint64_t elapsed_ns;
    int workers; // 1 in the embedded runtime
} tess_progress;

// What to do with data from a server that a job needs again and cannot keep in memory.
typedef enum tess_remote_data {
    TESS_REMOTE_AUTO = 1,   // spill it if a disk has enough room, and otherwise read it again
    TESS_REMOTE_SPILL = 2,  // always spill it
    TESS_REMOTE_REREAD = 3, // read it again, like a local file
} tess_remote_data;

// Options for tess_session_open_with(). Initialize them with TESS_SESSION_OPTIONS_INIT, which sets
// `struct_bytes` so that fields added in later releases keep their defaults.
typedef struct tess_session_options {
    size_t struct_bytes;

    // The number of threads of the embedded runtime. 0 means the number in the environment variable
    // TESSERA_NUM_THREADS, or else one per processor available to this process. If OpenMP has bound
    // the calling thread outside a parallel region, the processors of all its places are available.
    int threads;

    // The memory limit for chunks in the embedded runtime, including freed memory that is cached
    // for reuse. It does not cover code, stacks, bookkeeping, a workspace of 512 KiB per thread,
    // the buffers of OpenBLAS, or mapped pages of input files (at most 1/16 of the limit). 0 means
    // the size in the environment variable TESSERA_MEMORY_LIMIT, such as "4GB". By default and at
    // most, the limit is what the machine, its control groups and its resource limits allow.
    //
    // Decoded chunks that are read repeatedly may take an eighth of it, up to 512 MiB, while no job
    // needs that memory. The variable TESSERA_CHUNK_CACHE sets another size, or 0.
    //
    // On a cluster, it is the worker memory that plans assume until the first worker has joined.
    uint64_t memory_limit_bytes;

    // The seed for all random arrays of the session. The same seed gives the same arrays.
    uint64_t seed;

    // How long to wait for a scheduler to respond before a call fails. 0 means 10 seconds, and a
    // negative value means no limit. A session that has lost its scheduler waits this long for a
    // new one when it next computes.
    int64_t connect_timeout_ms;
    // How long to wait for the first worker before a call fails. 0 means 10 seconds, and a negative
    // value means no limit.
    int64_t worker_timeout_ms;

    // Called on the waiting thread about ten times per second during tess_compute() and similar
    // calls, and once at the end.
    void (*on_progress)(void *user, const tess_progress *progress);
    void *on_progress_user;

    // Called when an error is detected, before the failing call returns. `text` is the error
    // message. The callback must not use the session.
    void (*on_error)(void *user, tess_status status, const char *text);
    void *on_error_user;

    // The directory to which the embedded runtime spills chunks that do not fit in memory. They are
    // written to an unnamed file that disappears when the session is closed. NULL means the
    // directory in TESSERA_SPILL_DIRECTORY or TMPDIR, or else /var/tmp. The string need not outlive
    // the call. A cluster client stores its checkpoints here (see docs/cluster/persist.md).
    const char *spill_directory;

    // The maximum number of bytes in the spill directory. 0 means the size in TESSERA_SPILL_LIMIT,
    // or else no limit other than the size of the disk. A negative value disables spilling, so a
    // computation that does not fit in memory fails with TESS_EMEMLIMIT.
    int64_t spill_limit_bytes;

    // How long computations wait for a scheduler that has stopped responding, or for a lost one
    // that has a journal to restart and resume them. 0 means 60 seconds, and a negative value means
    // no limit.
    //
    // If a scheduler without a journal is lost, computations fail immediately and persisted arrays
    // are lost. Using such an array fails with TESS_ELOST until you call tess_release(), after
    // which it can be recomputed.
    int64_t scheduler_timeout_ms;

    // If nonzero, allows a TCP address of a scheduler that was started with `--insecure`.
    // Otherwise, an address whose keys are not in a connection file is rejected with TESS_EACCESS.
    // Setting TESSERA_INSECURE=1 in the environment has the same effect. Neither is needed with a
    // connection file, which either contains the keys or states that there are none.
    int insecure;

    // A tess_remote_data. 0 means the choice in the environment variable TESSERA_REMOTE_DATA
    // ("auto", "spill" or "reread"), or else TESS_REMOTE_AUTO.
    int64_t remote_data;

    // How often a task runs again after its function has returned an error, from 0 to
    // TESS_RETRIES_MAX. Each attempt gets the same inputs, and the computation fails with the error
    // of the last one. Errors that would only recur are not retried: TESS_ESHAPE, TESS_EDTYPE,
    // TESS_ELIMIT, TESS_EMEMLIMIT and TESS_ECANCELLED.
    //
    // After TESS_EIO, any task is retried at least twice, with a pause. This includes the tasks
    // that read and write stores. A crash is not an error in this sense: see the flag
    // `--allowed-failures` of tessera-scheduler.
    int64_t retries;

    // The processors on which the threads of the session may run, numbered as in
    // sched_setaffinity(). Use them to keep Tessera away from the cores of your own threads. If
    // `processor_count` is 0, the threads may use all processors that are available to this
    // process. Listed processors may lie outside the affinity of the calling thread. The session
    // fails with TESS_EINVAL if one does not exist or is outside the process's cpuset. The list
    // need not outlive the call.
    //
    // The list covers the threads that compute, communicate, and open or replace many files. The
    // calling thread keeps its own affinity, and small computations run there.
    const int *processors;
    int64_t processor_count;
} tess_session_options;

#define TESS_RETRIES_MAX 32767

#define TESS_SEED_DEFAULT 0

#ifdef __cplusplus
#define TESS_SESSION_OPTIONS_INIT (tess_session_options_of(sizeof(tess_session_options)))
extern "C++" inline tess_session_options
tess_session_options_of(size_t struct_bytes)
{
    tess_session_options options = {};
    options.struct_bytes = struct_bytes;
    return options;
}
#else
#define TESS_SESSION_OPTIONS_INIT                                                                  \
    ((tess_session_options){.struct_bytes = sizeof(tess_session_options)})
#endif

TESS_BEGIN

// Opens a session. `where` selects where its computations run:
//
// - NULL: on the scheduler named by the environment variable TESSERA_SCHEDULER, in one of the forms
//   below. If it is unset or empty, on the threads of this process.
// - "embedded": on the threads of this process, regardless of the environment.
// - "default": on the scheduler that this user started on this machine without `--scheduler-file`.
// - `ipc://path`, `tcp://host:port` or `host:port`: on the scheduler at that address. For TCP, its
//   keys must be in the default connection file, unless the `insecure` option applies.
// - `tcp://host:port?scheduler_file=PATH`: at that address, such as the near end of a tunnel, with
//   the keys of that connection file.
// - Anything else is the path of a scheduler's connection file. This includes `host:port` if a file
//   with that name exists.
//
// With a scheduler at a TCP address, the session listens on a free port for workers that need
// arrays in its memory. If a firewall allows only certain ports, set the environment variable
// TESSERA_PORT to a port, such as "9000", or to a range from which the first free port is taken,
// such as "9000:9010". If the session and a worker cannot reach each other, the scheduler relays
// their chunks.
//
// Never returns NULL. If the scheduler is unreachable or memory runs out, the result is a failed
// session. Every array created in it fails with the same error, and tess_session_error() returns
// the message.
TESS_API tess_session *tess_session_open(const char *where);

// Opens a session like tess_session_open(), with options. NULL selects the defaults.
TESS_API tess_session *tess_session_open_with(const char *where,
                                              const tess_session_options *options);

// Cancels all running computations and frees the session, its arrays and their persisted chunks.
// Accepts NULL.
TESS_API void tess_session_close(tess_session *session);

// Returns the message of the last failed call in `session`, or the empty string if no call has
// failed. The message is valid until the session is closed or 2,000 newer messages have been
// recorded. For NULL, returns a message saying that the session is NULL.
TESS_API const char *tess_session_error(const tess_session *session);

// Returns TESS_OK if the session is usable, or otherwise the reason why it is not.
TESS_API tess_status tess_session_status(const tess_session *session);

// Waits until the cluster has at least `count` workers, like Dask's Client.wait_for_workers(). A
// negative `timeout_ms` means no limit. Without this call, a computation starts with the first
// worker, and its plan is made for the workers that have joined by then.
//
// Fails with TESS_ETIMEOUT if they do not join in time, and with TESS_ECONNECT if the scheduler is
// lost. Fails with TESS_EINVAL if `count` is less than 1, or more than 1 in an embedded session,
// which is its own only worker.
TESS_NODISCARD TESS_API tess_status tess_session_wait_for_workers(tess_session *session, int count,
                                                                  int64_t timeout_ms);

// Passes all warnings of this process to `warn`, instead of printing them to standard error. NULL
// restores the default. Once this function returns, the previous callback is no longer running.
//
// `warn` may be called on any thread, and on several at once. It must not call Tessera. `text` is
// valid until it returns. The workers of a cluster write their warnings to their own logs.
TESS_API void tess_on_warning(void (*warn)(void *user, const char *text), void *user);

// Enables or disables the optimizer pass named `pass` for later computations of the session, or all
// passes if `pass` is NULL. All passes are enabled in a new session; docs/internals/optimizer.md
// lists them. Fails with TESS_EINVAL for an unknown pass.
TESS_API tess_status tess_session_optimize(tess_session *session, const char *pass, int enabled);

// Records the source location of the next call, for error messages and plans. The macros that wrap
// the array functions do this automatically, so a program needs it only for its own wrappers.
TESS_API void tess_site_enter(const char *site);

// Like tess_site_enter(), for a wrapper that makes exactly one call. The session of that call
// refuses other threads until the wrapper ends. `site` may be NULL, which keeps the current
// location.
TESS_API void tess_site_enter_call(const char *site);

// Ends the call begun by tess_site_enter() and returns `result`.
TESS_API void *tess_site_leave(void *result);

// Ends the call begun by tess_site_enter() and returns `status`.
TESS_API tess_status tess_site_leave_status(tess_status status);

TESS_END

#ifdef __cplusplus
extern "C++" template <class Result>
inline Result *
tess_site_leave_as(Result *result)
{
    return static_cast<Result *>(tess_site_leave(result));
}
#define TESS_SITED(type, call) (tess_site_enter_call(TESS_HERE), tess_site_leave_as<type>(call))
#else
// The mark has no effect as a constant. As a macro, it lets operand.h recognize these calls.
enum { TESS_SITED_MARK };
#define TESS_SITED_MARK() ~, ~
#define TESS_SITED(type, call)                                                                     \
    (tess_site_enter_call(TESS_HERE), (void)TESS_SITED_MARK, (type *)tess_site_leave(call))
#endif
#define TESS_SITED_ARRAY(call) TESS_SITED(tess_array, call)
#define TESS_SITED_STATUS(call) (tess_site_enter_call(TESS_HERE), tess_site_leave_status(call))

#define tess_session_wait_for_workers(...)                                                         \
    TESS_SITED_STATUS((tess_session_wait_for_workers)(__VA_ARGS__))

#endif
