// SPDX-License-Identifier: Apache-2.0
//
// Memory for the nodes of long expressions.
//
// A loop makes and frees hundreds of thousands of nodes. With malloc(), that means a page fault for
// every third node, since the heap shrinks whenever they are freed. *Cells* of one size come from
// huge pages instead. Like the nodes, they belong to one session and need no lock.

#ifndef TSI_GRAPH_CELLS_H
#define TSI_GRAPH_CELLS_H

#include <stddef.h>

enum { TSI_CELL_BYTES = 1280, TSI_CELL_SPARES_MAX = 32 };

// All zero is empty.
struct tsi_cells {
    struct tsi_cell_slab *open; // the slabs that have room
    int empty_count;            // of those, the ones without a cell in use
    size_t outside_count;       // pieces of memory in use that are no cells
    // Such pieces that are free. They are too large for the fast lists of malloc().
    void *spares[TSI_CELL_SPARES_MAX];
    int spare_count;
};

// Returns `bytes` of memory, or NULL. They are a cell only if they fit, and if much memory was
// taken before. `*is_cell` says so, and must be passed on when they are given back.
void *tsi_cells_take(struct tsi_cells *cells, size_t bytes, bool *is_cell);
void tsi_cells_give(struct tsi_cells *cells, void *memory, bool is_cell);

// All memory must have been given back.
void tsi_cells_fini(struct tsi_cells *cells);

#endif
