// SPDX-License-Identifier: Apache-2.0
//
// Cholesky's factor and substitution, on square tiles. Each step finishes one row or column of
// tiles and makes the rest anew as a smaller array. Tiles above the diagonal of Cholesky's rest are
// read by nobody, so they are never computed.

#include "engine/base/threshold.h"
#include "engine/ops/linalg/matrix.h"

// The first column of tiles of the factor of `*rest`, which begins at row `first` of the matrix and
// loses that column and row.
static tess_array *
cholesky_step(tess_array **rest, int64_t first, int64_t tile)
{
    const int64_t width = tsi_number_smaller(tile, tsi_matrix_rows(*rest));
    const struct tsi_axis others = tsi_axis_regular(tsi_matrix_rows(*rest) - width, tile);
    const struct tsi_matrix_step on_diagonal = {
        TSI_RUN(dense_cholesky, first),
        .inputs = {{*rest, TSI_SPAN(0, width), TSI_SPAN(0, width)}},
        .rows = tsi_matrix_whole(width),
        .columns = tsi_matrix_whole(width),
    };
    tess_array *corner = tsi_matrix_make(&on_diagonal, NULL);
    if (others.size == 0) {
        return corner;
    }
    const struct tsi_matrix_step under_it = {
        TSI_RUN(dense_cholesky_below, 0),
        .inputs = {{*rest, TSI_OWN_ROWS(width), TSI_SPAN(0, width)},
                   {corner, TSI_SPAN_ALL, TSI_SPAN_ALL}},
        .rows = others,
        .columns = tsi_matrix_whole(width),
    };
    tess_array *below = tsi_matrix_make(&under_it, NULL);
    const struct tsi_matrix_step update = {
        TSI_RUN(dense_subtract, true),
        .inputs = {{*rest, TSI_OWN_ROWS(width), TSI_OWN_COLUMNS(width)},
                   {below, TSI_OWN_ROWS(0), TSI_SPAN_ALL},
                   {below, TSI_OWN_COLUMNS(0), TSI_SPAN_ALL}},
        .rows = others,
        .columns = others,
    };
    *rest = tsi_matrix_make(&update, NULL);
    return tsi_array_join(corner, below, -2);
}

// A tile on the diagonal is one task that all others wait for, so a single matrix gets about eight
// tiles to a side even if its chunks are larger. Smaller tiles than these would slow the products.
static int64_t
working_tile(const tess_array *x, int64_t tile)
{
    enum { TILES_PER_SIDE = 8, TILE_MIN = 256, UNIT = 16 };
    const int64_t rows = tsi_matrix_rows(x);
    const int64_t share = (rows / TILES_PER_SIDE + UNIT - 1) / UNIT * UNIT;
    const int64_t wanted = tsi_number_larger(tsi_threshold(TILE_MIN), share);
    const bool is_single = tess_array_count(x) == rows * rows;
    return is_single && rows >= 4 * wanted && tile > wanted + wanted / 4 ? wanted : tile;
}

static tess_array *
cholesky(tess_array *x)
{
    if (tsi_matrix_is_small(x)) {
        return tsi_matrix_map(&tsi_small_cholesky_descriptor, x, NULL, tsi_matrix_rows(x),
                              tsi_matrix_rows(x));
    }
    const int64_t chunk = tsi_matrix_tile(x);
    const int64_t tile = working_tile(x, chunk);
    tess_array *rest = tsi_matrix_cut(x, tile, tile);
    tess_array *columns[TSI_MATRIX_STEPS_MAX];
    int count = 0;
    for (int64_t first = 0; first < tsi_matrix_rows(x); first += tile) {
        tess_array *column = cholesky_step(&rest, first, tile);
        columns[count++] =
            first == 0 ? column
                       : tsi_array_join(tsi_matrix_zeros(x, first, tsi_matrix_columns(column)),
                                        column, -2);
    }
    tess_array *factor = count > 0 ? tess_concatenate(columns, count, -1) : x;
    return tile < chunk ? tsi_matrix_cut(factor, chunk, chunk) : factor;
}

TSI_BUILD(cholesky, tess_array *x, bool upper)
{
    tess_array *a = tsi_matrix_square(x);
    return upper ? tess_swapaxes(cholesky(tess_swapaxes(a, -1, -2)), -1, -2) : cholesky(a);
}

// A lower triangle is solved from its first rows on, an upper one from its last.
static tess_array *
substitute(tess_array *a, tess_array *b, bool lower, bool unit_diagonal)
{
    if (tess_array_count(b) == 0 || a->status != TESS_OK) {
        return a->status != TESS_OK ? a : b;
    }
    const int64_t n = tsi_matrix_rows(a);
    const int64_t tile = tsi_matrix_tile(a);
    const int64_t count = (n - 1) / tile + 1;
    const int64_t width =
        tsi_number_larger(tile, tsi_matrix_tile_elements(b) / tsi_number_smaller(n, tile));
    const struct tsi_axis columns = tsi_axis_regular(tsi_matrix_columns(b), width);
    tess_array *solved[TSI_MATRIX_STEPS_MAX];
    a = tsi_matrix_cut(a, tile, tile);
    b = tsi_matrix_cut(b, tile, width);
    for (int64_t step = 0; step < count; step++) {
        const int64_t k = lower ? step : count - 1 - step;
        const int64_t first = k * tile;
        const int64_t rows = tsi_number_smaller(tile, n - first);
        const struct tsi_map_axis own = TSI_SPAN(first, rows);
        const struct tsi_matrix_step solve = {
            TSI_RUN(dense_substitute, first, lower, unit_diagonal),
            .inputs = {{b, lower ? TSI_SPAN(0, rows) : own, TSI_OWN_COLUMNS(0)}, {a, own, own}},
            .rows = tsi_matrix_whole(rows),
            .columns = columns,
        };
        solved[k] = tsi_matrix_make(&solve, NULL);
        const struct tsi_matrix_step update = {
            TSI_RUN(dense_subtract, 0),
            .inputs = {{b, TSI_OWN_ROWS(lower ? rows : 0), TSI_OWN_COLUMNS(0)},
                       {a, TSI_OWN_ROWS(lower ? first + rows : 0), own},
                       {solved[k], TSI_SPAN_ALL, TSI_OWN_COLUMNS(0)}},
            .rows = tsi_axis_regular(lower ? n - first - rows : first, tile),
            .columns = columns,
        };
        b = step + 1 < count ? tsi_matrix_make(&update, NULL) : b;
    }
    return tess_concatenate(solved, count, -2);
}

TSI_BUILD(solve_triangular, tess_array *a, tess_array *b, bool lower, bool unit_diagonal)
{
    tess_array *triangle = tsi_matrix_square(a);
    const bool is_vector = tsi_matrix_system(&triangle, &b);
    tess_array *x = substitute(triangle, b, lower, unit_diagonal);
    return is_vector ? tess_squeeze(x, TESS_AXIS(-1)) : x;
}
