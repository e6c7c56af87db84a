// SPDX-License-Identifier: Apache-2.0
//
// Inspecting and serializing expressions.
//
// These functions are for language bindings that identify arrays by what they compute, or send them
// to other processes.

#ifndef TESSERA_EXPRESSION_H
#define TESSERA_EXPRESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/array.h"
#include "tessera/compute.h"
#include "tessera/function.h"

#ifdef __cplusplus
extern "C" {
#endif

// Declares that the memory of `x`, a result of tess_from_memory_with(), will never change. A loop
// that is built on it then does not check it for changes. Does nothing for other arrays.
TESS_API void tess_array_set_constant(tess_array *x);

// Whether `x` is the state of a loop, or a view of one, whose chunks an earlier compute has kept.
// Everything that it was built from has then been computed without an error.
TESS_API bool tess_array_is_cached(tess_array *x);

// Whether `x` is built from the state of a loop that has been computed in earlier iterations.
TESS_API bool tess_array_is_in_loop(tess_array *x);

// Whether computing `x` reads memory of the caller that has not been declared constant.
TESS_API bool tess_array_reads_memory(tess_array *x);

// Declares that the present values of `read` have determined `x`, as they do for tess_unique(). If
// the memory or the local files behind `read` change, computing `x` or an array that is built from
// it afterwards fails with TESS_EINVAL. Persisting an array ends this for that array.
//
// Fails with the status of an argument, with TESS_EINVAL if the sessions differ or `read` is an
// uncounted selection, or with TESS_ENOMEM.
TESS_API tess_status tess_array_watch_sources(tess_array *x, tess_array *read);

// Whether `x` watches sources, and these have certainly not changed.
TESS_API bool tess_array_is_current(tess_array *x);

// Calls `visit` for each source that `x` watches. `user` is that of tess_from_memory_with(), or
// NULL for any other source. `visit` must not use the session.
TESS_API void tess_visit_watched(tess_array *x, void (*visit)(void *context, void *user),
                                 void *context);

// Returns a checksum of the elements of `x`, as a scalar of TESS_U64. It tells whether a source
// that cannot be watched has changed. It also depends on the chunks of `x`, and on the release.
TESS_API tess_array *tess_checksum(tess_array *x);

// Calls `visit` once for each step that computing `x` would take, starting with the last. `words`
// contains the id of the step, the number of its operands, their ids, and then a description. A
// session never reuses an id. Steps with equal descriptions and equal operands produce equal
// elements. Descriptions may change between releases.
//
// For a step that reads memory from tess_from_memory_with(), `user` is that memory's `user`
// pointer, and the description does not cover the contents. For other steps, `user` is NULL.
// Descriptions also omit the arguments of functions whose names begin with the prefix `opaque`. A
// step that cannot be described, such as a persisted array, has an empty description, and may not
// be visited at all if it is only an operand. `visit` must not use the session.
//
// Fails with TESS_EINVAL for a NULL argument, with TESS_ENOMEM, or with the status of a failed
// array.
TESS_NODISCARD TESS_API tess_status tess_visit_steps(
    tess_array *x, const char *opaque,
    void (*visit)(void *context, const uint64_t *words, size_t count, void *user), void *context);

// Like tess_visit_steps(), for a caller that remembers what it has derived from earlier visits.
// `is_known` is called before each step is visited, and may be NULL. If it returns true for a step
// other than the last, that step is skipped, with all steps that are needed only for it.
//
// What the caller derives from the step `id` is valid while `epoch` stays the same. The epoch
// changes when the session persists an array.
TESS_NODISCARD TESS_API tess_status tess_visit_new_steps(
    tess_array *x, const char *opaque, bool (*is_known)(void *context, uint64_t id, uint64_t epoch),
    void (*visit)(void *context, const uint64_t *words, size_t count, void *user), void *context);

// Calls `visit` for each result that computing `arrays` would read of a function that is tied to
// memory from tess_from_memory_with(). Inputs come before their readers. `number` tells the results
// of one function apart, and `user` is that memory's pointer. The caller owns `result`, which has
// the stored form: pairs of floats for complex numbers, and uint16 for floats of two bytes. `visit`
// must not use the session.
//
// Fails with TESS_EINVAL for a NULL argument or no arrays, with TESS_ESESSION, with TESS_ENOMEM, or
// with the status of a failed array.
TESS_NODISCARD TESS_API tess_status tess_visit_results(
    tess_array *const *arrays, int count,
    void (*visit)(void *context, tess_array *result, int number, void *user), void *context);

// Finds the nearest of `candidates` that `x` is computed from: those that a compute of `x` reaches
// without passing another one, or a persisted array. Sets `is_input[i]` to 1 for each, and to 0 for
// the others, for `x` itself and for arrays of other sessions.
//
// Fails with TESS_EINVAL for a NULL argument, with TESS_ENOMEM, or with the status of a failed `x`.
TESS_NODISCARD TESS_API tess_status tess_find_inputs(tess_array *x, tess_array *const *candidates,
                                                     size_t count, uint8_t *is_input);

// Stores in `results` the expressions of `arrays` with `pairs[2 * i + 1]` in place of
// `pairs[2 * i]`. A substitute must be the result of a function, with the same dtype and chunks.
// `results` may be `arrays`.
//
// Fails like tess_visit_results(), and with TESS_EINVAL if a substitute does not fit.
TESS_NODISCARD TESS_API tess_status tess_substitute(tess_array *const *arrays, int count,
                                                    tess_array *const *pairs, int pair_count,
                                                    tess_array **results);

// The call that makes an array, as tess_array_call_parts() reports it.
typedef struct tess_call_parts {
    void *lender; // as `user` in tess_visit_results(); NULL if the call only extends chunks
    int result;   // the number of the array among the results of the call
    int input_count;
    tess_array *inputs[TESS_INPUTS_MAX]; // the caller owns them
    bool has_stored_forms;               // an input or a result is complex, or of 16-bit floats
    // If `lender` is NULL: the halos of each axis, and whether the input already includes those at
    // its two ends. If it does not, the chunks at the ends lack them.
    int64_t before[TESS_NDIM_MAX];
    int64_t after[TESS_NDIM_MAX];
    bool is_padded[TESS_NDIM_MAX];
} tess_call_parts;

// Fills `parts` and returns true if `x` is a result of a function that has inputs and is tied to
// memory from tess_from_memory_with(), or if it consists of the chunks of another array with halos.
// Returns false for any other array, including a persisted one.
TESS_API bool tess_array_call_parts(tess_array *x, tess_call_parts *parts);

// A callback that may set `*expression` to an array with the elements, dtype and chunks of
// `result`. It owns `result`, and the library owns `*expression`.
typedef tess_status tess_expand(void *user, tess_array *result, tess_array **expression);

// Sets the callback that replaces functions by expressions. This is for bindings of languages whose
// functions can be analysed.
//
// Before each plan, `expand` is called once for each result of a function that has inputs and is
// tied to memory from tess_from_memory_with(), including those in the expressions that it returns.
// It runs on the thread that plans. It may create arrays, but must not compute. If it fails, the
// plan fails. The arrays themselves do not change. If `expand` is NULL, or the optimizer pass
// "functions" is off, no function is replaced.
TESS_API void tess_session_expand(tess_session *session, tess_expand *expand, void *user);

// Calls `visit` for the functions behind the cuts that `x` reads. Those do not run again, so a
// binding can use this to notice that their variables have changed.
//
// A function takes part if it is tied to a contiguous vector of eight TESS_U8 from
// tess_from_memory_with(), which holds a nonzero uint64_t: its version. `visit` gets the `user` of
// that memory, and the version that it held when the cut was planned. A cut remembers one function
// for each version, and at most 16: those with the lowest and the highest versions.
//
// Fails with the status of `x`, with TESS_EINVAL if `visit` is NULL, or with TESS_ENOMEM.
TESS_API tess_status tess_visit_cut_functions(
    tess_array *x, void (*visit)(void *context, void *user, uint64_t version), void *context);

// A task of a plan, as tess_visit_tasks() reports it.
typedef struct tess_planned_task {
    int64_t target;      // the chunk that needs it, counted through all arrays in C order
    int64_t tag;         // the first integer argument of a user's function, or else 0
    int64_t chunk;       // its number among the tasks of its operation
    int64_t chunk_count; // the number of those tasks
    int64_t cost_ns;     // an estimate of its time
    int64_t is_repeated; // 1 if it was reported for an earlier target, or else 0
} tess_planned_task;

// Calls `visit` for the tasks that computing `arrays` would run. If `limit` is 0, each is visited
// once. Otherwise it is visited for each chunk of the arrays that needs it. Selections are settled
// first. `visit` must not use the session.
//
// Fails like tess_visit_results(), and with TESS_ELIMIT if the plan is too large or a chunk needs
// more than `limit` tasks.
TESS_NODISCARD TESS_API tess_status
tess_visit_tasks(tess_array *const *arrays, int count, int64_t limit,
                 void (*visit)(void *context, const tess_planned_task *task), void *context);

// Sets `*least` to a lower bound of the number of tasks with the tag `tag` that computing `arrays`
// would run. Its time does not depend on the number of tasks. Fails like tess_visit_tasks().
TESS_NODISCARD TESS_API tess_status tess_least_tasks(tess_array *const *arrays, int count,
                                                     int64_t tag, int64_t *least);

// Serializes the expression of `x` as 64-bit words, and passes them to `put` in pieces.
//
// In-memory and persisted arrays are the sources of the expression, and the words only refer to
// them. Each is passed to `source`, and the caller then owns it. `user` is the pointer given to
// tess_from_memory_with(), or NULL. Neither callback may use the session. Selections must be
// settled first with tess_settle().
//
// Fails with TESS_EINVAL for a NULL argument or an unsettled selection, with TESS_ENOMEM, or with
// the status of a failed array.
TESS_NODISCARD TESS_API tess_status
tess_expression_write(tess_array *x, void (*put)(void *context, const int64_t *words, size_t count),
                      void (*source)(void *context, tess_array *source, void *user), void *context);

// Rebuilds an array from the words written by tess_expression_write(). `sources` replace the
// original sources in order, and must have the same dtypes and chunks. If `tags[i]` is nonzero, it
// replaces the first integer argument of the function calls that are tied to source i.
//
// The format is for transport, not storage: any other release rejects it with TESS_EVERSION.
// Corruption is detected but tampering is not, so read only data from a writer that you trust.
TESS_API tess_array *tess_expression_read(tess_session *session, const int64_t *words,
                                          int64_t count, tess_array *const *sources,
                                          int64_t source_count, const int64_t *tags);

// Using an expression inside a task.
//
// A task cannot compute in its own session, whose threads may all be waiting for it. It can copy
// the expression to another session and compute it there. The following functions let it do so
// while the thread that uses the session waits for the task.

// Sets a function that the thread that uses `session` calls with 1 before it waits for a
// computation, and with 0 afterwards. Until the second call returns, one other thread at a time may
// pass arrays of the session to tess_visit_steps(), tess_visit_persisted(), tess_chunk_pin(),
// tess_array_copy_with() and tess_compute(). `pause` may be NULL.
TESS_API void tess_session_on_wait(tess_session *session, void (*pause)(void *user, int is_waiting),
                                   void *user);

// Like tess_persisted(), but lets the caller wait for the computation in its own way, and use the
// session meanwhile. `wait` is called after the computation has started, unless nothing has to be
// computed. It may pass `future` to tess_future_wait(), tess_future_fd() and
// tess_future_progress(). Until it returns, one thread at a time may use the session and its
// arrays, but must not close it. Returning 0 cancels the call. Otherwise the call waits for what
// remains of the computation.
TESS_NODISCARD TESS_API tess_status
tess_persisted_with(tess_array *const *arrays, tess_array **results, int count,
                    int (*wait)(void *user, tess_future *future), void *user);

// Returns 1 if the calling thread is one of those that run the tasks of an embedded session, and
// otherwise 0. Any thread may call it while the session is open.
TESS_API int tess_session_has_thread(const tess_session *session);

// Returns the bytes that the caller may hold for a compute of an embedded session, beside its
// chunks: what they now leave of the memory limit, but at least 1/16 and at most 1/4 of that limit.
// For other sessions it returns INT64_MAX. Any thread may call it while the session is open.
TESS_API int64_t tess_session_spare_bytes(const tess_session *session);

// Calls `visit` once for each persisted array that computing `x` would read. The caller owns
// `persisted`, which belongs to no scope and has the stored form, as in tess_visit_results().
// `visit` must not use the session.
//
// Fails with TESS_EINVAL for a NULL argument, with TESS_ENOMEM, or with the status of a failed
// array.
TESS_NODISCARD TESS_API tess_status tess_visit_persisted(
    tess_array *x, void (*visit)(void *context, tess_array *persisted), void *context);

// Like tess_array_copy_to(), with `pairs[2 * i + 1]` as the copy of `pairs[2 * i]`. It computes
// nothing and changes nothing in the session of `x`. A persisted array that has no pair is copied
// as an expression.
//
// Also fails with TESS_EINVAL if a copy is not in `session`, or has another dtype or other chunks.
TESS_API tess_array *tess_array_copy_with(tess_session *session, tess_array *x,
                                          tess_array *const *pairs, int pair_count,
                                          void (*keep)(void *user));

// A chunk that stays in memory until tess_chunk_unpin() is called.
typedef struct tess_pinned_chunk {
    const void *data; // the elements, in C order
    size_t bytes;
    void *handle; // private
} tess_pinned_chunk;

// Gives access to a chunk of an array from tess_visit_persisted(), without running a task. Chunks
// are counted in C order. Returns TESS_RUNNING if the chunk is being read back from disk; call the
// function again later.
//
// Fails with TESS_EINVAL unless `x` is persisted in an embedded session and has that chunk, with
// TESS_ELOST, or with TESS_ENOMEM.
TESS_NODISCARD TESS_API tess_status tess_chunk_pin(tess_array *x, int64_t chunk,
                                                   tess_pinned_chunk *pinned);

// Ends the access to a pinned chunk. Any thread may call it, even after the session is closed.
TESS_API void tess_chunk_unpin(tess_pinned_chunk *pinned);

#ifdef __cplusplus
}
#endif

#endif
