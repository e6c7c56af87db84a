// SPDX-License-Identifier: Apache-2.0
//
// Prepared computations, which run one expression many times on different buffers.
//
// Build the expression from placeholders, prepare it, and bind a buffer to each placeholder and to
// each result. Every run reads the current contents of the input buffers.
//
//     tess_array *x = tess_placeholder(session, TESS_F64, TESS_SHAPE(32, 32), NULL,
//                                      TESS_CHUNKS_AUTO);
//     tess_array *energy = tess_sum(tess_multiply(x, x), TESS_AXES_ALL);
//     tess_prepared *prepared = NULL;
//     status = tess_prepare(&energy, 1, &prepared);
//     status = tess_prepared_bind_input(prepared, x, field, sizeof field);
//     status = tess_prepared_bind_output(prepared, 0, &total, sizeof total);
//     status = tess_prepared_run(prepared);
//
// These functions use the session of the arrays, and tess_session_error() returns their messages.
// Given a NULL `prepared`, they fail with TESS_EINVAL.

#ifndef TESSERA_PREPARED_H
#define TESSERA_PREPARED_H

#include "tessera/array.h"
#include "tessera/buffer.h"

// A list of expressions with the buffers that they read and write.
typedef struct tess_prepared tess_prepared;

TESS_BEGIN

// Returns an array whose elements come from the buffer that a prepared computation binds to it. The
// arguments and errors are those of tess_from_memory(), and `strides` describe every such buffer.
//
// Only tess_prepared_run() can compute an array that depends on a placeholder. Other computations
// fail with TESS_EINVAL, as do operations that need its values to find the size of their result.
TESS_API tess_array *tess_placeholder(tess_session *session, tess_dtype dtype, tess_shape shape,
                                      const int64_t *strides, tess_chunks chunks);

// Returns a uint64 placeholder without axes, which is the seed of the session's later random
// arrays, until tess_random_seed() or this function is called again. Bind a variable to it, and
// change that between runs to draw new numbers. A run draws what a session with that seed would.
// Earlier random arrays keep their values, and the numbering of streams continues.
TESS_API tess_array *tess_random_seed_placeholder(tess_session *session);

// Prepares `count` arrays of one session to be computed together, and sets `*prepared`, which is
// NULL after a failure. You may free the arrays afterwards. Fails with the status of a failed
// array, or with TESS_ESESSION, TESS_EINVAL or TESS_ENOMEM.
TESS_NODISCARD TESS_API tess_status tess_prepare(tess_array *const *results, int count,
                                                 tess_prepared **prepared);

// Makes later runs read `placeholder` from `data`, which is the address of its first element.
// `bytes` is the size of the buffer from there on. The buffer must be valid during those runs, and
// you may change its contents between them. After a failure, the placeholder has no buffer. If no
// result depends on the placeholder, the buffer is only checked.
//
// Fails with TESS_EINVAL if `placeholder` is not a placeholder of the session, or if it
// has elements and `data` is NULL, with TESS_EBUFFER if the buffer is too small, and with
// TESS_EDTYPE if the compiler can tell that it has another element type.
TESS_NODISCARD TESS_API tess_status tess_prepared_bind_input(tess_prepared *prepared,
                                                             tess_array *placeholder,
                                                             const void *data, size_t bytes);

// Makes later runs write result number `index` to `out`, in C order. The buffer is checked as in
// tess_compute(), and may likewise overlap an input. Also fails with TESS_EINVAL if there is no
// such result. After a failure, the result has no buffer.
TESS_NODISCARD TESS_API tess_status tess_prepared_bind_output(tess_prepared *prepared, int index,
                                                              void *out, size_t bytes);

// Does the same for a buffer with strides, which is described and checked as in
// tess_compute_strided().
TESS_NODISCARD TESS_API tess_status tess_prepared_bind_output_strided(tess_prepared *prepared,
                                                                      int index, void *out,
                                                                      tess_dtype dtype,
                                                                      tess_shape shape,
                                                                      const int64_t *strides);

// These implement the macros that bind contiguous buffers, and the bindings of other languages.
// `dtype` is the element type of the buffer, or TESS_NONE if it is unknown. `shape` is NULL, or the
// shape of a buffer in Fortran's order. They then fail with TESS_ESHAPE unless the placeholder has
// that shape, or the result is the transpose of an array of that shape.
TESS_NODISCARD TESS_API tess_status tess_prepared_bind_input_typed(tess_prepared *prepared,
                                                                   tess_array *placeholder,
                                                                   const void *data, size_t bytes,
                                                                   tess_dtype dtype,
                                                                   const tess_shape *shape);
TESS_NODISCARD TESS_API tess_status tess_prepared_bind_output_typed(tess_prepared *prepared,
                                                                    int index, void *out,
                                                                    size_t bytes, tess_dtype dtype,
                                                                    const tess_shape *shape);

// Computes the results into their buffers, with the same bits as tess_compute_many();
// docs/guide/simulations.md has the exception. Fails as that function does, or with TESS_EINVAL if
// a placeholder or a result has no buffer. You may run it again after a failure.
//
// In an embedded session, a small computation is planned once, or again when a seed has changed,
// and runs on the calling thread. A large one uses all threads, and one on a cluster uses its
// workers.
TESS_NODISCARD TESS_API tess_status tess_prepared_run(tess_prepared *prepared);

// Frees a prepared computation. Closing its session does so too. Accepts NULL.
TESS_API void tess_prepared_free(tess_prepared *prepared);

TESS_END

#define tess_placeholder(...) TESS_SITED_ARRAY((tess_placeholder)(__VA_ARGS__))
#define tess_random_seed_placeholder(...)                                                          \
    TESS_SITED_ARRAY((tess_random_seed_placeholder)(__VA_ARGS__))
#define tess_prepare(...) TESS_SITED_STATUS((tess_prepare)(__VA_ARGS__))
#define tess_prepared_bind_input(prepared, placeholder, data, bytes)                               \
    TESS_SITED_STATUS((tess_prepared_bind_input_typed)(prepared, placeholder, data, bytes,         \
                                                       TESS_BUFFER_GIVEN(data, TESS_NONE), NULL))
#define tess_prepared_bind_output(prepared, index, out, bytes)                                     \
    TESS_SITED_STATUS((tess_prepared_bind_output_typed)(prepared, index, out, bytes,               \
                                                        TESS_BUFFER_DTYPE(out), NULL))
#define tess_prepared_bind_output_strided(...)                                                     \
    TESS_SITED_STATUS((tess_prepared_bind_output_strided)(TESS_ARGS_BUFFER(6, BOUND, __VA_ARGS__)))
#define tess_prepared_run(...) TESS_SITED_STATUS((tess_prepared_run)(__VA_ARGS__))

#endif
