// SPDX-License-Identifier: Apache-2.0
//
// Arrays: handles of expressions, and what can be asked of them.
//
// A handle lives until it is freed, or as long as its session. Every query has an answer for a
// failed array and for NULL: no axes, no elements, dtype TESS_NONE.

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

// Gives an array back. Equal expressions are one array, so each call that returned it counts, and
// it lasts until all of them were made up for; arrays that are made of it, and computes that are
// under way, keep what they need of it. The last call for an array that tess_persist() keeps gives
// its chunks back too, unless others are still to be computed from it; not so for one of
// tess_attach(), which stays. Accepts NULL and failed arrays.
//
// Nobody has to call this, since tess_session_close() frees all arrays. A program that makes new
// ones for days should, or use scopes.
TESS_API void tess_array_free(tess_array *x);

// The end of a scope frees each array that calls returned since its beginning and that was not
// freed yet, also those that the program never named, as tess_array_free() does; but not those of
// tess_scope_keep(), which belong to the scope around it from then on:
//
//     for (;;) {
//         tess_scope_begin(session);
//         tess_array *next = tess_multiply(tess_add(state, input), tess_scalar(session, 0.5));
//         tess_persist(next);
//         tess_scope_keep(next);
//         tess_scope_end(session); // the sum and the scalar go
//         tess_array_free(state);
//         state = next;
//     }
//
// Scopes nest. tess_scope_keep() does nothing with an array that no call of the innermost scope
// returned, tess_scope_end() nothing without a scope.
TESS_API void tess_scope_begin(tess_session *session);
TESS_API void tess_scope_keep(tess_array *x);
TESS_API void tess_scope_end(tess_session *session);

// The same expression in another session: its elements have the same bits there, random ones too.
// An array of `session` is given back itself.
//
// Persisted arrays in the expression are not persisted in `session`. One of up to 256 MiB is copied
// by value if its expression is forgotten, or if it is in this process and was made from memory,
// files or functions. Any other is computed again.
//
// Memory of tess_from_memory_with() that the expression reads is read by the copy too: `keep` is
// called with its `user`, and `release` will be called once more for that. `keep` may be NULL if
// there is no such memory.
//
// Neither session may be in use by another thread. Fails with TESS_EINVAL if the array was made by
// tess_attach(), or has a forgotten expression that cannot be copied by value, or `keep` is
// missing.
TESS_API tess_array *tess_array_copy_to(tess_session *session, tess_array *x,
                                        void (*keep)(void *user));

// TESS_OK, or why the array failed. NULL gives TESS_EINVAL.
TESS_API tess_status tess_array_status(const tess_array *x);

// The message of a failed array; the empty string for a sound one.
TESS_API const char *tess_array_error(const tess_array *x);

// The session that `x` was made in, its element type and its shape. The session is NULL for NULL
// and for a failed array that belongs to none.
TESS_API tess_session *tess_array_session(const tess_array *x);
TESS_API tess_dtype tess_array_dtype(const tess_array *x);
TESS_API tess_shape tess_array_shape(const tess_array *x);

// The number of axes. Unlike sizes and chunks it is known of a selection without counting it.
TESS_API int tess_array_ndim(const tess_array *x);

// The number of elements, and the bytes that tess_compute() writes for them.
TESS_API int64_t tess_array_count(const tess_array *x);
TESS_API size_t tess_array_bytes(const tess_array *x);

// The number of chunks on `axis`, and of all chunks. An axis that is not there has 0.
TESS_API int64_t tess_array_chunk_count(const tess_array *x, int axis);
TESS_API int64_t tess_array_chunks_total(const tess_array *x);

// The size of chunk `index` on `axis`; 0 where there is none.
TESS_API int64_t tess_array_chunk_size(const tess_array *x, int axis, int64_t index);

TESS_END

#define tess_array_copy_to(...) TESS_SITED_ARRAY((tess_array_copy_to)(__VA_ARGS__))
#define tess_array_chunk_count(...) tess_array_chunk_count(TESS_ARGS_2(_, AXIS, __VA_ARGS__))
#define tess_array_chunk_size(...) tess_array_chunk_size(TESS_ARGS_3(_, AXIS, _, __VA_ARGS__))

#endif
