// SPDX-License-Identifier: Apache-2.0
//
// Stacks of matrices in tiles, and steps on them by the functions of
// engine/ops/linalg/dense_kernel.h. Failed arrays are handed on.

#ifndef TSI_OPS_LINALG_MATRIX_H
#define TSI_OPS_LINALG_MATRIX_H

#include "engine/ops/builder.h"
#include "engine/ops/linalg/dense_kernel.h"

enum {
    // Rows and columns of a tile, below which BLAS is slow.
    TSI_MATRIX_TILE_MIN = 64,
    // Steps along the diagonal; each is some operations of the program.
    TSI_MATRIX_STEPS_MAX = 512,
};

// `x` in the floating type that it is computed in, if it has matrices, or square ones.
tess_array *tsi_matrix_any(tess_array *x);
tess_array *tsi_matrix_square(tess_array *x);

// Makes `*a` and the right side `*b` matrices of one type with the same leading axes, or both a
// failed array. Returns whether `*b` was a vector.
bool tsi_matrix_system(tess_array **a, tess_array **b);

int64_t tsi_matrix_rows(const tess_array *x);
int64_t tsi_matrix_columns(const tess_array *x);
int64_t tsi_matrix_shorter(const tess_array *x);

// The elements of a tile, about as many as a chunk has of one matrix, and the side of a square one.
int64_t tsi_matrix_tile_elements(const tess_array *x);
int64_t tsi_matrix_tile(const tess_array *x);

// `width`, or more if the diagonal of `x` would have too many steps of it.
int64_t tsi_matrix_widen(const tess_array *x, int64_t width);

// `x` in tiles of so many rows and columns, or TESS_WHOLE_AXIS.
tess_array *tsi_matrix_cut(tess_array *x, int64_t rows, int64_t columns);

tess_array *tsi_matrix_adjoint(tess_array *x);

// Zeros, and ones on the diagonal, with the dtype, leading axes and tiles of `like`.
tess_array *tsi_matrix_zeros(tess_array *like, int64_t rows, int64_t columns);
tess_array *tsi_matrix_eye(tess_array *like, int64_t rows, int64_t columns);

// x/|x|, and 1 for 0.
tess_array *tsi_matrix_phase(tess_array *x);

// What a task reads along one axis of a matrix: the elements of its own rows or columns, moved by
// an offset; the chunk that has the number of its own rows; the same elements for every task; or
// all.
#define TSI_OWN_ROWS(by)                                                                           \
    ((struct tsi_map_axis){.axis = 0, .offset = (by), .stride = 1, .extent = 1})
#define TSI_OWN_COLUMNS(by)                                                                        \
    ((struct tsi_map_axis){.axis = 1, .offset = (by), .stride = 1, .extent = 1})
#define TSI_OWN_CHUNK                                                                              \
    ((struct tsi_map_axis){.axis = 0, .by_chunks = true, .stride = 1, .extent = 1})
#define TSI_SPAN(first, count)                                                                     \
    ((struct tsi_map_axis){.axis = -1, .offset = (first), .stride = 1, .extent = (count)})
#define TSI_SPAN_ALL TSI_SPAN(0, INT64_MAX)

struct tsi_matrix_read {
    tess_array *x;
    struct tsi_map_axis rows;
    struct tsi_map_axis columns;
};

// One task for each tile of the first result. Inputs have the same leading axes.
struct tsi_matrix_step {
    const struct tsi_descriptor *descriptor;
    const void *parameters;
    struct tsi_matrix_read inputs[TSI_DENSE_BOXES_MAX - 1];
    struct tsi_axis rows;
    struct tsi_axis columns;
    struct tsi_dense_shape others[TSI_DENSE_BOXES_MAX - 2]; // further results, if there is one tile
};

// Returns the first result; `results` may be NULL if there is one.
tess_array *tsi_matrix_make(const struct tsi_matrix_step *step, tess_array **results);

// Whether the primitives of small_kernel.h take the matrices of `x`.
bool tsi_matrix_is_small(const tess_array *x);

// A primitive with one result of this shape, on whole matrices of `x` and of `y`, which may be
// NULL.
tess_array *tsi_matrix_map(const struct tsi_descriptor *descriptor, tess_array *x, tess_array *y,
                           int64_t rows, int64_t columns);

// An axis in one chunk.
struct tsi_axis tsi_matrix_whole(int64_t size);

#endif
