// SPDX-License-Identifier: Apache-2.0
//
// A slab begins at a multiple of its size, so a cell finds its slab by its address. Full slabs are
// in no list.

#include "engine/graph/lifetime/cells.h"

#include <stdint.h>
#include <sys/mman.h>

#include "engine/base/memory.h"

enum {
    SLAB_BYTES = 2 << 20,                         // a huge page
    SLAB_CELLS = SLAB_BYTES / TSI_CELL_BYTES - 1, // the first cell is the slab's header
    EMPTY_SLABS_MAX = 4,                          // that are kept for later nodes
    OUTSIDE_MIN = 1024,                           // pieces in use before a slab is made
    LINE_BYTES = 64,
};

struct free_cell {
    struct free_cell *next;
};

struct tsi_cell_slab {
    struct tsi_cell_slab *next;
    struct tsi_cell_slab **link; // the pointer to this slab
    struct free_cell *free;      // if there is none, the cells after the first `used` are free
    size_t used;
};

static void
open_slab(struct tsi_cells *cells, struct tsi_cell_slab *slab)
{
    slab->next = cells->open;
    slab->link = &cells->open;
    if (slab->next != NULL) {
        slab->next->link = &slab->next;
    }
    cells->open = slab;
}

static void
close_slab(const struct tsi_cell_slab *slab)
{
    *slab->link = slab->next;
    if (slab->next != NULL) {
        slab->next->link = slab->link;
    }
}

static void
add_slab(struct tsi_cells *cells)
{
    struct tsi_cell_slab *slab = tsi_alloc_aligned_pages(SLAB_BYTES);
    if (slab != NULL) {
        (void)madvise(slab, SLAB_BYTES, MADV_HUGEPAGE);
        open_slab(cells, slab);
        cells->empty_count++;
    }
}

static unsigned char *
next_cell(struct tsi_cell_slab *slab)
{
    return slab->free != NULL ? (unsigned char *)slab->free
                              : (unsigned char *)slab + (slab->used + 1) * TSI_CELL_BYTES;
}

// Returns memory of the size of a cell from the heap, or NULL.
static void *
take_spare(struct tsi_cells *cells)
{
    if (cells->spare_count == 0) {
        return tsi_alloc(TSI_CELL_BYTES);
    }
    return tsi_memory_may_take() ? cells->spares[--cells->spare_count] : NULL;
}

// All memory from the heap has at least the size of a cell, unless a sanitizer watches its end.
static void
give_spare(struct tsi_cells *cells, void *memory)
{
    if (cells->spare_count < TSI_CELL_SPARES_MAX && !TSI_MEMORY_IS_SANITIZED) {
        cells->spares[cells->spare_count++] = memory;
    } else {
        tsi_free(memory);
    }
}

void *
tsi_cells_take(struct tsi_cells *cells, size_t bytes, bool *is_cell)
{
    const bool fits = bytes <= TSI_CELL_BYTES && !TSI_MEMORY_IS_SANITIZED;
    if (fits && cells->open == NULL && cells->outside_count >= OUTSIDE_MIN) {
        add_slab(cells);
    }
    struct tsi_cell_slab *slab = cells->open;
    *is_cell = fits && slab != NULL;
    if (!*is_cell) {
        void *memory = fits ? take_spare(cells) : tsi_alloc(bytes);
        cells->outside_count += memory != NULL;
        return memory;
    }
    if (!tsi_memory_may_take()) {
        return NULL;
    }
    cells->empty_count -= slab->used == 0;
    void *cell = next_cell(slab);
    slab->free = slab->free != NULL ? slab->free->next : NULL;
    if (++slab->used == SLAB_CELLS) {
        close_slab(slab);
        return cell;
    }
    // The next node would otherwise wait for each line of its cell.
    for (size_t offset = 0; offset < TSI_CELL_BYTES; offset += LINE_BYTES) {
        __builtin_prefetch(next_cell(slab) + offset, 1, 2);
    }
    return cell;
}

void
tsi_cells_give(struct tsi_cells *cells, void *memory, bool is_cell)
{
    if (!is_cell) {
        cells->outside_count--;
        give_spare(cells, memory);
        return;
    }
    struct tsi_cell_slab *slab = (void *)((uintptr_t)memory / SLAB_BYTES * SLAB_BYTES);
    if (slab->used-- == SLAB_CELLS) {
        open_slab(cells, slab);
    }
    struct free_cell *cell = memory;
    cell->next = slab->free;
    slab->free = slab->used > 0 ? cell : NULL;
    if (slab->used == 0 && cells->empty_count == EMPTY_SLABS_MAX) {
        close_slab(slab);
        tsi_free_pages(slab, SLAB_BYTES);
    } else if (slab->used == 0) {
        cells->empty_count++;
    }
}

void
tsi_cells_fini(struct tsi_cells *cells)
{
    while (cells->open != NULL) {
        struct tsi_cell_slab *slab = cells->open;
        close_slab(slab);
        tsi_free_pages(slab, SLAB_BYTES);
    }
    cells->empty_count = 0;
    while (cells->spare_count > 0) {
        tsi_free(cells->spares[--cells->spare_count]);
    }
}
