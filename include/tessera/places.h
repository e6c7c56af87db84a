// SPDX-License-Identifier: Apache-2.0
//
// Arrays whose elements depend on where they are: indices, and the triangles of matrices.

#ifndef TESSERA_PLACES_H
#define TESSERA_PLACES_H

#include "tessera/array.h"

TESS_BEGIN

// An array of `shape` that has the index on `axis` of each element: NumPy's indices(shape)[axis].
// So a function of the place, as by NumPy's fromfunction(), is an expression of these arrays. Fails
// as the sources do (create.h), and with TESS_EAXIS for an axis that is not there.
TESS_API tess_array *tess_index_grid(tess_session *session, tess_shape shape, int axis,
                                     tess_chunks chunks, tess_dtype dtype);

// A `rows` × `columns` matrix with ones on diagonal `diagonal` and below (0 is the main one,
// positive above it), and zeros above.
TESS_API tess_array *tess_tri(tess_session *session, int64_t rows, int64_t columns,
                              int64_t diagonal, tess_chunks chunks, tess_dtype dtype);

// The matrices along the last two axes of `x` with zeros above diagonal `diagonal`, and with zeros
// below it. Fail with TESS_EAXIS if `x` has fewer axes.
TESS_API tess_array *tess_tril(tess_array *x, int64_t diagonal);
TESS_API tess_array *tess_triu(tess_array *x, int64_t diagonal);

TESS_END

#define tess_index_grid(...)                                                                       \
    TESS_SITED_ARRAY((tess_index_grid)(TESS_ARGS_5(_, _, AXIS, _, _, __VA_ARGS__)))
#define tess_tri(...) TESS_SITED_ARRAY((tess_tri)(__VA_ARGS__))
#define tess_tril(...) TESS_SITED_ARRAY((tess_tril)(__VA_ARGS__))
#define tess_triu(...) TESS_SITED_ARRAY((tess_triu)(__VA_ARGS__))

#endif
