// SPDX-License-Identifier: Apache-2.0
//
// The sizes of the cells along one axis of a rectilinear grid, which Zarr calls edges. They are
// kept as runs of equal sizes, and may reach beyond the end of the array.

#ifndef TSI_STORAGE_EDGES_H
#define TSI_STORAGE_EDGES_H

#include "engine/storage/recipe.h"

struct tsi_cell {
    int64_t place; // the number of cells before it
    int64_t start;
    int64_t size;
};

// An axis without runs is regular. The runs belong to an entry or to a recipe.
struct tsi_edges {
    const struct tsi_cell *runs; // the first cell of each; neighbours differ in size
    int64_t run_count;
    int64_t count; // of cells
    int64_t end;   // of the last cell
};

// Returns the cell that has element `at`. `largest` is the size of the largest cell that has
// elements of the array, or of every cell if the axis is regular. `edges` may then be NULL.
struct tsi_cell tsi_edges_find(const struct tsi_edges *edges, int64_t largest, int64_t at);

// Returns the number of cells in a run.
int64_t tsi_edges_run_length(const struct tsi_edges *edges, int64_t run);

// Whether both have the same cells for the first `size` elements, which both must cover.
bool tsi_edges_agree(const struct tsi_edges *a, const struct tsi_edges *b, int64_t size);

// Writes or reads an axis that has runs. Reading takes constant time.
void tsi_edges_pass(struct tsi_recipe *recipe, struct tsi_edges *edges);

#endif
