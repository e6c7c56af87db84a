// SPDX-License-Identifier: Apache-2.0
//
// Array handles, their lifetimes and their properties.
//
// An array is a handle to an expression. It is valid until it is freed or its session is closed.
// Every query accepts NULL and failed arrays, which have no axes, no elements and the dtype
// TESS_NONE.

#ifndef TESSERA_ARRAY_H
#define TESSERA_ARRAY_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/dtype.h"
#include "tessera/export.h"
#include "tessera/geometry.h"
#include "tessera/session.h"
#include "tessera/status.h"

typedef struct tess_array tess_array;

TESS_BEGIN

// Releases one reference to an array. Accepts NULL and failed arrays.
//
// Equal expressions share one handle, and every call that returns it adds a reference. The array
// stays valid until all references are released. Arrays derived from it and running computations
// keep what they need. Releasing the last reference to an array persisted by tess_persist() also
// frees its chunks, unless other arrays are still to be computed from it. The chunks of an array
// from tess_attach() are not freed.
//
// Calling this function is optional, because tess_session_close() frees all arrays. A long-running
// program that keeps creating arrays should call it or use scopes.
TESS_API void tess_array_free(tess_array *x);

// Begins a scope. When the scope ends, it frees every array returned since this call that has not
// been freed yet, including intermediate results that the program never stored in a variable. Use
// tess_scope_keep() to exempt an array. Scopes can be nested.
//
//     for (;;) {
//         tess_scope_begin(session);
//         tess_array *next = tess_multiply(tess_add(state, input), 0.5);
//         tess_persist(next);
//         tess_scope_keep(next);
//         tess_scope_end(session); // frees the sum
//         tess_array_free(state);
//         state = next;
//     }
TESS_API void tess_scope_begin(tess_session *session);

// Moves `x` from the innermost scope to the enclosing one, so that it survives tess_scope_end().
// Does nothing if no call in the innermost scope returned `x`.
TESS_API void tess_scope_keep(tess_array *x);

// Ends the innermost scope and frees its arrays as tess_array_free() does. Does nothing if no scope
// is open.
TESS_API void tess_scope_end(tess_session *session);

// Copies the expression of `x` to another session. The copy has bitwise identical elements, even if
// they are random. If `x` already belongs to `session`, returns `x` itself.
//
// Persisted arrays in the expression are not persisted in `session`. A persisted array of up to 256
// MiB is copied by value if its expression has been discarded, or if it is held in this process and
// was computed from memory, files or user-defined functions. Any other is recomputed, and the
// first compute that does so from such sources prints a warning.
//
// If the expression reads memory from tess_from_memory_with(), the copy reads the same memory.
// `keep` is then called with that memory's `user` pointer, and its `release` callback will be
// called one additional time. `keep` may be NULL if there is no such memory.
//
// No other thread may be using either session. Fails with TESS_EINVAL if the array comes from
// tess_attach(), if its expression has been discarded and it cannot be copied by value, or if
// `keep` is needed but NULL.
TESS_API tess_array *tess_array_copy_to(tess_session *session, tess_array *x,
                                        void (*keep)(void *user));

// Returns TESS_OK, or the status of a failed array. Returns TESS_EINVAL for NULL.
TESS_API tess_status tess_array_status(const tess_array *x);

// Returns the error message of a failed array, or the empty string for a valid one.
TESS_API const char *tess_array_error(const tess_array *x);

// Returns the session of `x`. Returns NULL if `x` is NULL or a failed array without a session.
TESS_API tess_session *tess_array_session(const tess_array *x);

// Returns a positive number that no other array of this process has or will have, in any session.
// Use it as a key in place of the pointer, which a later array may get once `x` is freed. Returns 0
// for NULL and for a failed array.
TESS_API uint64_t tess_array_id(const tess_array *x);

// Returns the element type of `x`.
TESS_API tess_dtype tess_array_dtype(const tess_array *x);

// Returns the shape of `x`.
TESS_API tess_shape tess_array_shape(const tess_array *x);

// Returns the number of axes. Unlike queries of sizes and chunks, this does not compute the mask of
// a selection (see selection.h).
TESS_API int tess_array_ndim(const tess_array *x);

// Returns the number of elements.
TESS_API int64_t tess_array_count(const tess_array *x);

// Returns the number of bytes that tess_compute() writes for `x`.
TESS_API size_t tess_array_bytes(const tess_array *x);

// Returns the chunks of `x`, for creating or rechunking another array of its shape. The lists of
// irregular axes stay valid as long as `x`. If `x` has failed or memory runs out, the result is
// invalid and every function rejects it.
TESS_API tess_chunks tess_array_chunks(const tess_array *x);

// Returns the number of chunks along `axis`, or 0 if there is no such axis.
TESS_API int64_t tess_array_chunk_count(const tess_array *x, int axis);

// Returns the total number of chunks.
TESS_API int64_t tess_array_chunks_total(const tess_array *x);

// Returns the size of chunk `index` along `axis`, or 0 if there is no such chunk.
TESS_API int64_t tess_array_chunk_size(const tess_array *x, int axis, int64_t index);

// Returns the size of the chunks along `axis` if they are regular: only the first and the last may
// be smaller. Returns 0 if the array lists their sizes one by one, or if the axis is empty or does
// not exist. The time does not depend on the number of chunks.
TESS_API int64_t tess_array_chunk_step(const tess_array *x, int axis);

TESS_END

#define tess_array_copy_to(...) TESS_SITED_ARRAY((tess_array_copy_to)(__VA_ARGS__))
#define tess_array_chunk_count(...) tess_array_chunk_count(TESS_ARGS_2(_, AXIS, __VA_ARGS__))
#define tess_array_chunk_size(...) tess_array_chunk_size(TESS_ARGS_3(_, AXIS, _, __VA_ARGS__))
#define tess_array_chunk_step(...) tess_array_chunk_step(TESS_ARGS_2(_, AXIS, __VA_ARGS__))

#endif
