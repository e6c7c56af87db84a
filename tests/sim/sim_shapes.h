// SPDX-License-Identifier: Apache-2.0
//
// Expressions for each shape of task graph, in any size.

#ifndef TSI_SIM_SHAPES_H
#define TSI_SIM_SHAPES_H

#include <stddef.h>
#include <stdint.h>

#include "tessera.h"

// How the matrix that an expression starts from is chunked.
enum sim_layout {
    SIM_ROWS,        // n chunks of whole rows, of a fixed size
    SIM_SQUARE_ROWS, // n chunks of whole rows of a square matrix
    SIM_TILES,       // n × n chunks
};

// A shape has one of the two functions.
struct sim_shape {
    const char *name;
    enum sim_layout layout;
    int64_t n; // the smaller size of the quick test
    tess_array *(*whole)(tess_array *x, int64_t n);
    tess_array *(*part)(tess_array *x, int64_t i); // target i of n
};

extern const struct sim_shape sim_shapes[];
extern const size_t sim_shape_count;

// Returns the dtype, the shape and the chunks of the matrix.
tess_result sim_shapes_matrix(enum sim_layout layout, int64_t n);

#endif
