// SPDX-License-Identifier: Apache-2.0
//
// Cells are apart from each other, and their slabs go back to the system.

#include "engine/graph/lifetime/cells.h"

#include <criterion/criterion.h>

#include "engine/base/memory.h"

enum { PIECES = 20000 };

static struct piece {
    size_t *words;
    bool is_cell;
} pieces[PIECES];

static size_t
count_words(size_t piece)
{
    return TSI_CELL_BYTES / sizeof(size_t) + (piece % 50 == 0);
}

static void
take(struct tsi_cells *cells, size_t i)
{
    pieces[i].words = tsi_cells_take(cells, count_words(i) * sizeof(size_t), &pieces[i].is_cell);
    cr_assert(pieces[i].words != NULL);
    for (size_t k = 0; k < count_words(i); k++) {
        pieces[i].words[k] = i;
    }
}

static void
give(struct tsi_cells *cells, size_t i)
{
    size_t k = 0;
    while (k < count_words(i) && pieces[i].words[k] == i) {
        k++;
    }
    cr_assert_eq(k, count_words(i), "piece %zu was written over", i);
    tsi_cells_give(cells, pieces[i].words, pieces[i].is_cell);
}

Test(cells, pieces_keep_their_contents_in_any_order)
{
    struct tsi_cells cells = {0};
    for (size_t i = 0; i < PIECES; i++) {
        take(&cells, i);
    }
    cr_assert(!pieces[1].is_cell && !pieces[PIECES - 50].is_cell);
    cr_assert_eq(pieces[PIECES - 1].is_cell, !TSI_MEMORY_IS_SANITIZED);

    for (size_t i = 0; i < PIECES / 2; i++) {
        give(&cells, i * 7919 % PIECES);
    }
    for (size_t i = 0; i < PIECES / 2; i++) {
        take(&cells, i * 7919 % PIECES);
    }
    for (size_t i = 0; i < PIECES; i++) {
        give(&cells, i);
    }

    cr_assert_eq(cells.outside_count, 0);
    cr_assert_leq(cells.empty_count, 4);
    tsi_cells_fini(&cells);
    cr_assert(cells.open == NULL);
}
