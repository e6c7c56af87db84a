// SPDX-License-Identifier: Apache-2.0
//
// Index grids and triangular matrices.

#ifndef TESSERA_PLACES_H
#define TESSERA_PLACES_H

#include "tessera/array.h"

TESS_BEGIN

// Returns an array of `shape` in which each element is its own index along `axis`, like NumPy's
// `indices(shape)[axis]`. Combine such arrays to compute a function of position, as with NumPy's
// fromfunction(). Fails as the functions in create.h do, and with TESS_EAXIS for an axis out of
// range.
TESS_API tess_array *tess_index_grid(tess_session *session, tess_shape shape, int axis,
                                     tess_chunks chunks, tess_dtype dtype);

// Returns a `rows` × `columns` matrix with ones on and below the given diagonal, and zeros above
// it. Diagonal 0 is the main diagonal, and positive ones are above it.
TESS_API tess_array *tess_tri(tess_session *session, int64_t rows, int64_t columns,
                              int64_t diagonal, tess_chunks chunks, tess_dtype dtype);

// Returns the matrices along the last two axes of `x` with the elements above `diagonal` set to
// zero. Fails with TESS_EAXIS if `x` has fewer than two axes.
TESS_API tess_array *tess_tril(tess_array *x, int64_t diagonal);

// Returns the matrices along the last two axes of `x` with the elements below `diagonal` set to
// zero. Fails with TESS_EAXIS if `x` has fewer than two axes.
TESS_API tess_array *tess_triu(tess_array *x, int64_t diagonal);

TESS_END

#define tess_index_grid(...)                                                                       \
    TESS_SITED_ARRAY((tess_index_grid)(TESS_ARGS_5(_, _, AXIS, _, _, __VA_ARGS__)))
#define tess_tri(...) TESS_SITED_ARRAY((tess_tri)(__VA_ARGS__))
#define tess_tril(...) TESS_SITED_ARRAY((tess_tril)(__VA_ARGS__))
#define tess_triu(...) TESS_SITED_ARRAY((tess_triu)(__VA_ARGS__))

#endif
