// SPDX-License-Identifier: Apache-2.0
//
// Rows by their indices, in the cheapest of six ways:
//
// - listed indices at even distances are a slice;
// - listed indices that go through the chunks in their order are taken of each where it is, and so
//   are few in any order, before they are put in theirs;
// - an array in the caller's memory is read where it is (direct.h);
// - large runs of listed indices are taken of one chunk each (runs.h);
// - if the axis fits a chunk it is made whole, and the others are cut finer for that;
// - else indices and rows are shuffled (shuffle.h).

#include "engine/ops/indexing/take.h"

#include "engine/ops/elementwise/require.h"
#include "engine/ops/indexing/direct.h"
#include "engine/ops/indexing/points.h"
#include "engine/ops/indexing/runs.h"
#include "engine/ops/indexing/shuffle.h"
#include "engine/ops/manipulation/reshape.h"

static bool
is_slice(const int64_t *list, int64_t count)
{
    for (int64_t k = 1; k < count; k++) {
        if (list[k] == list[k - 1] || list[k] - list[k - 1] != list[1] - list[0]) {
            return false;
        }
    }
    return true;
}

// Rows along `axis` that a chunk has room for, beside the other axes as they are cut.
static int64_t
rows_max(const tess_array *x, int axis)
{
    const int64_t rows = tsi_axis_chunk_size_max(&x->grid.axis[axis]);
    return tsi_chunking_room(x) / (tsi_grid_chunk_elements_max(&x->grid) / rows);
}

// Whether `list` goes through the chunks in their order, and takes no more of one than fits.
static bool
follows_chunks(const tess_array *x, const int64_t *list, int64_t count, int axis)
{
    const int64_t most = rows_max(x, axis);
    for (int64_t k = 0, last = 0, taken = 0; k < count; k++) {
        const int64_t chunk = tsi_axis_find(&x->grid.axis[axis], list[k]);
        taken = chunk == last ? taken + 1 : 1;
        if (chunk < last || taken > most) {
            return false;
        }
        last = chunk;
    }
    return true;
}

// The grid of `x` with one chunk along `axis`.
static struct tsi_grid
whole_grid(struct tsi_builder *builder, const tess_array *x, int axis)
{
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_axis_regular(grid.axis[axis].size, TESS_WHOLE_AXIS);
    // Tasks go in C order, so those that share chunks follow each other if the last axis is cut.
    enum { SPAN_LEAST = 64 };
    const int last = grid.ndim - 1;
    const int64_t rows = tsi_grid_chunk_elements_max(&grid) /
                         tsi_number_larger(tsi_axis_chunk_size_max(&grid.axis[last]), 1);
    if (grid.axis[last].count > 1 && rows <= tsi_chunking_room(x) / SPAN_LEAST) {
        tsi_chunking_split(builder, &grid, ~(UINT32_C(1) << last), tsi_chunking_room(x));
    }
    tsi_chunking_split(builder, &grid, UINT32_C(1) << axis, tsi_chunking_room(x));
    return grid;
}

// The rows that `*list` names, each once and in their order; the list names them anew.
static tess_array *
take_distinct(struct tsi_builder *builder, tess_array *x, const int64_t **list, int64_t count,
              int axis)
{
    const int64_t *order = tsi_points_order(builder, *list, count);
    int64_t *distinct = tsi_builder_alloc(builder, count, sizeof *distinct);
    int64_t *ranks = tsi_builder_alloc(builder, count, sizeof *ranks);
    if (ranks == NULL) {
        return builder->failed;
    }
    int64_t found = 0;
    for (int64_t k = 0; k < count; k++) {
        if (found == 0 || distinct[found - 1] != (*list)[order[k]]) {
            distinct[found++] = (*list)[order[k]];
        }
        ranks[order[k]] = found - 1;
    }
    *list = ranks;
    return tsi_take_listed(builder, x, distinct, found, axis);
}

static bool
needs_shuffle(const tess_array *x, int axis)
{
    // Rows are not cut to fewer elements than this for the sake of a whole axis.
    enum { RUN_LEAST = 64 };
    int64_t run = 1;
    for (int a = axis + 1; a < x->grid.ndim; a++) {
        run *= tsi_axis_chunk_size_max(&x->grid.axis[a]);
    }
    return x->grid.axis[axis].size > tsi_chunking_room(x) / tsi_number_smaller(run, RUN_LEAST);
}

// The grid of `count` rows of `x`, whose chunks have about the elements of those of `model`.
static struct tsi_grid
listed_grid(struct tsi_builder *builder, const tess_array *x, int64_t count, int axis,
            const tess_array *model)
{
    if (needs_shuffle(x, axis)) {
        return tsi_shuffle_grid(builder, x, axis, count);
    }
    struct tsi_grid grid = whole_grid(builder, x, axis);
    const int64_t chunk = tsi_grid_chunk_elements_max(&grid);
    const int64_t row = chunk / grid.axis[axis].size;
    const int64_t wanted = tsi_number_larger(tsi_grid_chunk_elements_max(&model->grid) / row,
                                             count / model->grid.axis[axis].count / 16);
    const int64_t room = tsi_number_larger(tsi_chunking_room(x), chunk);
    grid.axis[axis] = tsi_axis_regular(count, tsi_number_smaller(wanted, room / row));
    return grid;
}

static tess_array *
take_shuffled(struct tsi_builder *builder, tess_array *x, const int64_t *list, int64_t count,
              int axis, const tess_array *model)
{
    const bool is_large =
        x->grid.axis[axis].count > 1 && x->grid.axis[axis].size > rows_max(x, axis);
    tess_array *runs = is_large ? tsi_runs_take(builder, x, list, count, axis) : NULL;
    if (runs != NULL) {
        return runs;
    }
    if (needs_shuffle(x, axis)) {
        return tsi_shuffle_take(
            builder, x, tsi_points_array(builder, list, tsi_axis_regular(count, 0)), list, axis);
    }
    const struct tsi_axis cut = listed_grid(builder, x, count, axis, model).axis[axis];
    const struct tsi_grid whole = whole_grid(builder, x, axis);
    x = tsi_array_rechunk(x, &whole);
    return tsi_builder_ok(builder, x)
               ? tsi_points_gather(x, tsi_points_array(builder, list, cut), axis)
               : builder->failed;
}

// The chunks of the result are chosen as if no index were repeated.
static tess_array *
take_unordered(struct tsi_builder *builder, tess_array *x, const int64_t *list, int64_t count,
               int axis)
{
    const bool is_sparse = count <= x->grid.axis[axis].size / 2;
    tess_array *named = x;
    if (is_sparse) {
        struct tsi_grid few = x->grid;
        const struct tsi_axis cut = tsi_points_cut(builder, &few.axis[axis], list, count);
        few.axis[axis] = tsi_chunking_split_axis(builder, &cut, rows_max(x, axis));
        named = tsi_array_full(x, &few, x->dtype, 0);
    }
    if (!tsi_builder_ok(builder, named)) {
        return builder->failed;
    }
    const struct tsi_grid grid = listed_grid(builder, named, count, axis, x);
    if (tsi_direct_is_possible(x)) {
        tess_array *places = tsi_points_array(builder, list, grid.axis[axis]);
        return tsi_direct_take(builder, x, &places, 1, axis, &grid);
    }
    tess_array *rows = is_sparse ? take_distinct(builder, x, &list, count, axis) : x;
    return tsi_builder_ok(builder, rows)
               ? tsi_array_rechunk(take_shuffled(builder, rows, list, count, axis, x), &grid)
               : builder->failed;
}

tess_array *
tsi_take_listed(struct tsi_builder *builder, tess_array *x, const int64_t *list, int64_t count,
                int axis)
{
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    if (is_slice(list, count)) {
        return tsi_array_slice(builder, x, axis, count > 0 ? list[0] : 0, count,
                               count > 1 ? list[1] - list[0] : 1);
    }
    if (tsi_node_count(x) == 0 || follows_chunks(x, list, count, axis)) {
        const struct tsi_axis cut = tsi_points_cut(builder, &x->grid.axis[axis], list, count);
        tess_array *rows = tsi_points_gather(x, tsi_points_array(builder, list, cut), axis);
        return tsi_array_rechunk_axis(builder, rows, axis,
                                      tsi_chunking_split_axis(builder, &cut, INT64_MAX));
    }
    return take_unordered(builder, x, list, count, axis);
}

// Indices with the grid of the points, lined up chunk by chunk.
static tess_array *
line_up(struct tsi_builder *builder, tess_array *indices, tess_dtype dtype,
        const struct tsi_grid *grid)
{
    indices = tsi_array_rechunk(tess_cast(indices, dtype), grid);
    return tsi_builder_ok(builder, indices)
               ? tsi_reshape_merge_chunks(builder, indices, 0, grid->ndim)
               : builder->failed;
}

// Places are lined up chunk by chunk, and so are their rows: the result is cut as they are.
static tess_array *
take_computed(struct tsi_builder *builder, tess_array *x, tess_array *const *indices, int count,
              int axis, const struct tsi_points *points)
{
    tess_array *line = line_up(builder, points->places, TESS_I64, &points->grid);
    const struct tsi_axis cut = line->grid.axis[0];
    const bool fits = points->line->grid.axis[axis].size <= tsi_chunking_room(points->line);
    struct tsi_grid grid = fits ? whole_grid(builder, points->line, axis)
                                : tsi_shuffle_grid(builder, points->line, axis, cut.size);
    tess_array *rows;
    if (tsi_direct_is_possible(x) && builder->failed == NULL) {
        tess_array *lines[TESS_NDIM_MAX];
        for (int i = 0; i < count; i++) {
            lines[i] = line_up(builder, indices[i], TESS_I64, &points->grid);
        }
        grid.axis[axis] = cut;
        rows = tsi_direct_take(builder, x, lines, count, axis, &grid);
    } else if (fits) {
        // The kernel checks the indices of a single axis itself, and reads them in their own type.
        line = count == 1 ? line_up(builder, indices[0], indices[0]->dtype, &points->grid) : line;
        rows = tsi_points_gather(tsi_array_rechunk(points->line, &grid), line, axis);
    } else if (!tsi_shuffle_is_possible(line)) {
        const struct tsi_grid whole = whole_grid(builder, points->line, axis);
        rows = tsi_points_gather(tsi_array_rechunk(points->line, &whole), line, axis);
        rows = tsi_array_rechunk(rows, &grid);
    } else {
        rows = tsi_shuffle_take(builder, points->line, line, NULL, axis);
    }
    rows = tsi_array_rechunk_axis(builder, rows, axis, cut);
    grid = rows->grid;
    tsi_array_splice(builder, rows, &grid, axis, 1, &points->grid);
    return tsi_array_regrid(builder, rows, &grid);
}

TSI_BUILD(take_points, tess_array *x, tess_array *const *indices, int64_t count, int axis)
{
    struct tsi_points points;
    struct tsi_grid grid = x->grid;
    if (!tsi_points_check(builder, x, indices, count, axis) ||
        !tsi_points_find(builder, x, indices, (int)count, axis, &points) ||
        !tsi_array_splice(builder, x, &grid, axis, (int)count, &points.grid)) {
        return builder->failed;
    }
    if (tsi_grid_element_count(&grid) == 0) {
        return tsi_array_regrid(builder, x, &grid);
    }
    if (points.listed == NULL) {
        return take_computed(builder, x, indices, (int)count, axis, &points);
    }
    tess_array *rows = tsi_take_listed(builder, points.line, points.listed, points.count, axis);
    rows = tess_reshape(rows, tsi_grid_shape(&grid));
    return tsi_grid_chunk_count(&indices[0]->grid) > 1 ? tsi_array_rechunk(rows, &grid) : rows;
}

tess_array *(tess_take)(tess_array *x, tess_array *indices, int axis)
{
    return tess_take_points(x, &indices, 1, axis);
}

// In an array of one chunk, the places of points are their numbers.
static tess_array *
number_points(struct tsi_builder *builder, tess_array *whole, tess_array *const *indices, int count)
{
    struct tsi_points points;
    if (!tsi_builder_ok(builder, whole) || !tsi_builder_operands(builder, indices, count) ||
        !tsi_points_check(builder, whole, indices, count, 0) ||
        !tsi_points_find(builder, whole, indices, count, 0, &points)) {
        return builder->failed;
    }
    if (points.listed != NULL) {
        tess_array *list =
            tsi_points_array(builder, points.listed, tsi_axis_regular(points.count, 0));
        points.places =
            tsi_array_rechunk(tess_reshape(list, tsi_grid_shape(&points.grid)), &points.grid);
    }
    tess_array *least = indices[0];
    for (int i = 1; i < count; i++) {
        least = tess_minimum(least, indices[i]);
    }
    tess_array *holds = tess_greater_equal(least, tsi_array_number(whole, 0));
    return tsi_require(points.places, holds, "an index is negative");
}

tess_array *(tess_ravel_multi_index)(tess_array *const *indices, tess_shape shape)
{
    struct tsi_builder builder;
    if (!tsi_builder_begin(&builder, indices, shape.ndim > 0 ? 1 : 0, "ravel_multi_index")) {
        return tsi_builder_end(&builder, NULL);
    }
    tess_array *whole = tess_zeros(builder.session, shape, TESS_CHUNKS_NONE, TESS_BOOL);
    return tsi_builder_end(&builder, number_points(&builder, whole, indices, shape.ndim));
}

tess_status(tess_unravel_index)(tess_array *indices, tess_shape shape, tess_array **results,
                                int count)
{
    struct tsi_builder builder;
    count = results != NULL ? count : 0;
    if (!tsi_builder_begin(&builder, &indices, 1, "unravel_index")) {
        return tsi_builder_end_all(&builder, results, count);
    }
    tess_array *whole = tess_zeros(builder.session, shape, TESS_CHUNKS_NONE, TESS_BOOL);
    if (tsi_builder_ok(&builder, whole) && count != shape.ndim) {
        tsi_builder_fail(&builder, whole, TESS_ESHAPE,
                         "there is one result for each of %d axes, but the output has %d",
                         shape.ndim, count);
    }
    tess_array *rest = number_points(&builder, tess_reshape(whole, TESS_SHAPE(-1)), &indices, 1);
    for (int a = count - 1; a >= 0 && tsi_builder_ok(&builder, rest); a--) {
        tess_array *size = tess_scalar_int(builder.session, shape.size[a]);
        results[a] = tess_remainder(rest, size);
        rest = tess_floor_divide(rest, size);
    }
    return tsi_builder_end_all(&builder, results, count);
}
