// SPDX-License-Identifier: Apache-2.0
//
// Computing arrays into memory, persisting them and saving them as NPY files.
//
// Given a failed array, these functions return its status. Otherwise they can fail with:
//
// - TESS_ENOMEM or TESS_EMEMLIMIT if there is not enough memory.
// - TESS_EIO if a file cannot be read or written.
// - TESS_EWORKERS if the scheduler has no worker within the session's timeout.
// - TESS_ELOST or TESS_ECONNECT if a worker or the scheduler was lost.
// - TESS_ECANCELLED if the computation was cancelled.
//
// tess_session_error() returns the message. After a failure, the arrays are unchanged and may be
// computed again. An output buffer may have been written in part, unless the computation also reads
// it; see tess_compute().

#ifndef TESSERA_COMPUTE_H
#define TESSERA_COMPUTE_H

#include "tessera/array.h"
#include "tessera/buffer.h"

// A handle to an asynchronous computation.
typedef struct tess_future tess_future;

TESS_BEGIN

// Computes `x` and writes its elements to `out` in C order, in the dtype of `x`. `out_bytes` is the
// size of `out`. If it is less than tess_array_bytes(x), the call fails with TESS_EBUFFER and
// writes nothing.
//
// If the compiler can determine the element type of `out`, the call fails with TESS_EDTYPE unless
// it matches the dtype of `x`. For example, a buffer of doubles cannot receive float32. The
// signedness of integers is ignored. Other buffers, such as `void *` and `char *`, are not checked.
//
// `out` may overlap memory that `x` reads, as in NumPy's `a[:] = a[::-1]`. The result is computed
// from the original elements. This needs temporary memory of the same size, which counts towards
// the limit of an embedded session. After a failure, the memory is then unchanged.
//
// An element-wise update such as `a = 2 * a` needs no temporary memory. It still takes it if the
// computation could fail or be cancelled midway, and if half of the limit suffices. If an update
// without it fails, the message says that the buffer is spoiled.
TESS_NODISCARD TESS_API tess_status tess_compute(tess_array *x, void *out, size_t out_bytes);

// Implements the tess_compute() macro. `dtype` is the element type of `out`, or TESS_NONE if it is
// unknown.
TESS_NODISCARD TESS_API tess_status tess_compute_typed(tess_array *x, void *out, size_t out_bytes,
                                                       tess_dtype dtype);

// Computes `x` into a buffer with strides, such as the interior of a field with ghost cells or one
// member of an array of structs. `out`, `dtype`, `shape` and `strides` describe the buffer as in
// tess_from_memory(). The bytes between its elements are not touched. It may overlap memory that
// `x` reads, as in tess_compute().
//
// Fails with TESS_ESHAPE or TESS_EDTYPE if the buffer does not match `x`, and with TESS_EINVAL if a
// stride does not step over all axes with smaller strides.
TESS_NODISCARD TESS_API tess_status tess_compute_strided(tess_array *x, void *out, tess_dtype dtype,
                                                         tess_shape shape, const int64_t *strides);

// Computes `count` arrays of one session together, and writes array i to `outs[i]`, whose size is
// `bytes[i]`. Shared intermediate results are computed once, except for those that are faster to
// regenerate than to store and read back, such as random numbers. Fails with TESS_EINVAL if two
// outputs overlap.
//
// Neither this function nor tess_submit() can check the element types of the buffers. Each buffer
// is filled contiguously from its start with elements of its array's dtype, and may be larger than
// necessary. If its size exactly fits a wider type, such as doubles for a float32 array, a warning
// is printed to standard error, once per session.
TESS_NODISCARD TESS_API tess_status tess_compute_many(tess_array *const *arrays, void *const *outs,
                                                      const size_t *bytes, int count);

// Starts a computation like tess_compute_many() and returns a future immediately. `outs` must stay
// valid until the future has finished or is freed. Never returns NULL: if the computation cannot
// start, the future has already failed. The computation runs on other threads, but the session must
// still be used by only one thread at a time.
TESS_API tess_future *tess_submit(tess_array *const *arrays, void *const *outs, const size_t *bytes,
                                  int count);

// Returns TESS_RUNNING or the final status of the computation, without waiting.
TESS_API tess_status tess_future_poll(tess_future *future);

// Waits up to `timeout_ms` for the computation to end, and returns the same status as
// tess_future_poll(). A negative timeout means no limit.
TESS_NODISCARD TESS_API tess_status tess_future_wait(tess_future *future, int64_t timeout_ms);

// Returns the progress of the computation.
TESS_API tess_progress tess_future_progress(const tess_future *future);

// Requests cancellation. The computation ends soon with TESS_ECANCELLED, unless it finishes first.
TESS_API void tess_future_cancel(tess_future *future);

// Returns a file descriptor that becomes readable when the computation has ended, for use with
// poll() and similar functions, or −1 if there is none. The future owns the descriptor.
TESS_API int tess_future_fd(const tess_future *future);

// Cancels the computation if it is still running, waits until nothing writes to its outputs, and
// frees the future. Accepts NULL.
TESS_API void tess_future_free(tess_future *future);

// Sets a callback that can cancel blocking calls that have no future, such as tess_persist(). Pass
// NULL to remove it.
//
// The waiting thread calls `watch` about every 100 ms, starting after the first 100 ms, and once
// more when the call ends. Returning 0 cancels the call. `watch` must not use the session. It is
// also called while tess_open() and the dataset functions wait for a server.
//
// So that the callback runs on time, the waiting thread itself runs tasks only for computations
// that take microseconds. It also runs those inside tess_submit().
TESS_API void tess_session_watch(tess_session *session,
                                 int (*watch)(void *user, const tess_progress *progress),
                                 void *user);

// Computes `x` and persists its chunks in this process or in the cluster, so that later
// computations start from them. Waits until all chunks are computed. If `x` depends on memory, a
// file or a user-defined function, an equal expression that you build afterwards is a different
// array and reads its sources again.
//
// On a cluster, a persisted array survives the loss of workers and is never restored with different
// values. If a file, store or function yields different elements on recomputation, computations
// that need them fail with TESS_ELOST. To make recovery possible, the session copies the memory
// that `x` reads, and saves a checkpoint every 128 iterations of a loop. These copies use up to 64
// MiB of memory, and then up to `spill_limit_bytes` in the session's `spill_directory`. See
// docs/cluster/persist.md.
TESS_NODISCARD TESS_API tess_status tess_persist(tess_array *x);

// Persists `count` arrays of one session together, so that shared intermediate results are computed
// once. An array may be listed twice, be persisted already, or be an input of another. Each can be
// released separately. If the call fails, it persists none of them.
TESS_NODISCARD TESS_API tess_status tess_persist_many(tess_array *const *arrays, int count);

// Persists copies of `arrays` like tess_persist_many(), and leaves the originals lazy. Sets
// `results[i]` to a new persisted array with the elements of `arrays[i]`, or to `arrays[i]` itself
// if that is already persisted. Free each result with tess_array_free(). If the call fails, all
// results are NULL.
//
// In a loop, the results release the tess_from_memory_with() buffers of earlier iterations once
// more than 4 iterations hold more than 4 MiB. Such a result cannot be recomputed after
// tess_release().
TESS_NODISCARD TESS_API tess_status tess_persisted(tess_array *const *arrays, tess_array **results,
                                                   int count);

// Frees the persisted chunks of `x`, so that later computations recompute it. Does nothing if `x`
// is not persisted.
TESS_API void tess_release(tess_array *x);

// Computes `x` and writes it to an NPY file at `path`, which must refer to the same directory here
// and on every worker. A symbolic link is replaced, and an existing file keeps its owner, mode and
// extended attributes. If `path` is a directory or a device, the call fails with TESS_EIO.
//
// Tasks write to a temporary file in the same directory, which is renamed when it is complete. The
// call returns once the file and its name are on disk. Even after a crash, `path` is therefore
// either the old file or the complete new one. The exception is a file that renaming cannot
// replace, such as one that is mounted, hard-linked or open for writing: the complete contents are
// copied into it.
//
// Each task writes one chunk, or a region that crosses several adjacent chunks if that gives longer
// contiguous writes. Such a region has the size of a chunk or 1 MiB, whichever is larger. The
// chunks that it reads use up to 1/16 of the chunk memory and at most 64 MiB, or twice as much if
// regions and chunks are not aligned.
TESS_NODISCARD TESS_API tess_status tess_save_npy(tess_array *x, const char *path);

// Options for tess_save_npy_with(). Initialize them with TESS_SAVE_OPTIONS_INIT, which sets
// `struct_bytes` so that fields added in later releases keep their defaults.
typedef struct tess_save_options {
    size_t struct_bytes;

    // If nonzero, return as soon as the operating system has accepted the data, without waiting for
    // the disk, as np.save() does. This is much faster. Other programs see the complete file
    // immediately, but it may be corrupted if the machine crashes within about 30 seconds.
    int quick;
} tess_save_options;

#ifdef __cplusplus
#define TESS_SAVE_OPTIONS_INIT (tess_save_options_of(sizeof(tess_save_options)))
extern "C++" inline tess_save_options
tess_save_options_of(size_t struct_bytes)
{
    tess_save_options options = {};
    options.struct_bytes = struct_bytes;
    return options;
}
#else
#define TESS_SAVE_OPTIONS_INIT ((tess_save_options){.struct_bytes = sizeof(tess_save_options)})
#endif

// Saves `x` like tess_save_npy(), with options. NULL selects the defaults.
TESS_NODISCARD TESS_API tess_status tess_save_npy_with(tess_array *x, const char *path,
                                                       const tess_save_options *options);

// The size of the id of a detached computation, including the terminating null byte.
#define TESS_DETACHED_ID_BYTES 17

// Starts a detached computation of `x`, whose chunks stay in the cluster, and returns once the
// scheduler has recorded it. The computation continues even if this session is closed or its
// process is killed. Writes an id to `id`, which any session of the same scheduler can pass to
// tess_attach().
//
// The result is retained until a session attaches and releases it, or until it exceeds one of the
// scheduler's limits: `--result-lease` (one hour by default) or `--result-limit` (16 GiB by
// default; the oldest results are dropped first). The lease starts when the computation ends, or
// when the last session that submitted it or attached to it leaves. The computation survives a
// restart of the scheduler only if the scheduler has a journal.
//
// Fails with TESS_EINVAL and sets `id` to the empty string in an embedded session, or if `x`
// depends on memory of this process (tess_from_memory()) or on chunks held for this session
// (tess_persist(), tess_attach()). Fails with TESS_ELIMIT if the result exceeds the scheduler's
// size limit.
TESS_NODISCARD TESS_API tess_status tess_detach(tess_array *x, char id[TESS_DETACHED_ID_BYTES]);

// Returns the array that tess_detach() started under `id`, with its shape, dtype and chunks. It
// need not be finished: computations that use it wait for its chunks.
//
// The array then belongs to this session, like a persisted array. tess_release() frees it and stops
// the computation if that is still running. If the session is closed without releasing it, other
// sessions can attach again. Attaching twice in one session returns the same array.
//
// If the computation has failed, the result is a failed array with its status and message. The
// other errors are:
//
// - TESS_EACCESS: another session is currently attached.
// - TESS_EINVAL: `id` is malformed or unknown, for example because the result was released or the
//   scheduler was restarted without its journal.
// - TESS_ETIMEOUT or TESS_ELIMIT: the result was dropped because of the time or the size limit.
//
// The scheduler remembers the last 1,024 computations that it no longer holds.
TESS_API tess_array *tess_attach(tess_session *session, const char *id);

// Returns a description of the plan for computing `x`: the operations after fusion, with their
// chunks, tasks, bytes moved and expected peak memory. For a failed array, returns the error
// message. The text is valid until the session is closed. A selection is counted first, which is a
// compute (see tess_settle()).
TESS_API const char *tess_explain(tess_array *x);

typedef enum tess_explain_format {
    TESS_EXPLAIN_TEXT = 0,
    TESS_EXPLAIN_DOT = 1, // a Graphviz graph, in which array i is the node "result" i
} tess_explain_format;

// Returns the plan like tess_explain(), for arrays that are computed together.
TESS_API const char *tess_explain_many(tess_array *const *arrays, int count,
                                       tess_explain_format format);

// Statistics of a computation. `tasks` includes tasks that ran more than once. Each peak of chunk
// memory is the maximum over all workers; the embedded runtime counts as one worker.
//
// The predicted peak is the most memory that the scheduler had reserved on the worker at any time
// during the computation. It covers the chunks that the worker holds for any computation, plus the
// missing inputs, the output and the workspace of each assigned task. It is known when a task is
// admitted, before the task allocates anything.
//
// The measured peak is the worker's own count of the same memory, and never exceeds the predicted
// peak. If TESSERA_CHECK_MEMORY is set to anything but 0 in the environment of the session's
// process, a violation on any worker fails the computation with TESS_EINTERNAL.
//
// The figure from tess_explain() is different: it is an estimate for one worker that assumes evenly
// distributed work.
typedef struct tess_report {
    uint64_t tasks;
    uint64_t elapsed_ns;
    uint64_t program_bytes; // size of the plan sent to the scheduler; 0 in the embedded runtime
    uint64_t peak_bytes_predicted;
    uint64_t peak_bytes_measured;
    int workers; // number of entries for tess_session_worker_report()
} tess_report;

// Returns the report of the last computation whose end was observed in `session`, by a blocking
// call or by tess_future_poll(). All fields are zero before the first computation, or if `session`
// is NULL.
TESS_API tess_report tess_session_report(const tess_session *session);

// The memory peaks of one worker in a computation. A lost worker also has an entry, with the last
// measured peak that it reported. If it rejoined, it has a second entry.
//
// `name` is the name given by the worker's operator, or else is derived from its host name and
// process id. The embedded runtime is named "embedded". The name is valid until the report is
// replaced or the session is closed.
typedef struct tess_worker_report {
    const char *name;
    uint64_t peak_bytes_predicted;
    uint64_t peak_bytes_measured;
} tess_worker_report;

// Returns the entry of worker `index` in the session's report, where 0 ≤ `index` < `workers`. For
// any other index, or if `session` is NULL, the name is empty and the other fields are zero.
TESS_API tess_worker_report tess_session_worker_report(const tess_session *session, int index);

TESS_END

#define tess_compute(...)                                                                          \
    TESS_SITED_STATUS(TESS_NINTH(__VA_ARGS__, TESS_COMPUTE_PLAIN, TESS_COMPUTE_PLAIN,              \
                                 TESS_COMPUTE_PLAIN, TESS_COMPUTE_PLAIN, TESS_COMPUTE_PLAIN,       \
                                 TESS_COMPUTE_TYPED, TESS_COMPUTE_PLAIN,                           \
                                 TESS_COMPUTE_PLAIN, )(__VA_ARGS__))
#define TESS_COMPUTE_PLAIN(...) (tess_compute)(__VA_ARGS__)
#define TESS_COMPUTE_TYPED(x, out, out_bytes)                                                      \
    (tess_compute_typed)(x, out, out_bytes, TESS_BUFFER_DTYPE(out))
#define tess_compute_strided(...)                                                                  \
    TESS_SITED_STATUS((tess_compute_strided)(TESS_ARGS_BUFFER(5, STRIDED, __VA_ARGS__)))
#define tess_compute_many(...) TESS_SITED_STATUS((tess_compute_many)(__VA_ARGS__))
#define tess_submit(...) TESS_SITED(tess_future, (tess_submit)(__VA_ARGS__))
#define tess_persist(...) TESS_SITED_STATUS((tess_persist)(__VA_ARGS__))
#define tess_persist_many(...) TESS_SITED_STATUS((tess_persist_many)(__VA_ARGS__))
#define tess_persisted(...) TESS_SITED_STATUS((tess_persisted)(__VA_ARGS__))
#define tess_detach(...) TESS_SITED_STATUS((tess_detach)(__VA_ARGS__))
#define tess_attach(...) TESS_SITED_ARRAY((tess_attach)(__VA_ARGS__))
#define tess_save_npy(...) TESS_SITED_STATUS((tess_save_npy)(__VA_ARGS__))
#define tess_save_npy_with(...) TESS_SITED_STATUS((tess_save_npy_with)(__VA_ARGS__))

#endif
