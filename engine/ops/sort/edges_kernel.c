// SPDX-License-Identifier: Apache-2.0
//
// The range of the edges is divided into equal *cells*. The map from numbers to cells is monotonic,
// rounding included, so an element needs to be compared only with the edges of its own cell. With
// evenly spaced edges that is one comparison. Otherwise it is a binary search, as long as that of
// the fullest cell. The searches of a tile go in step and without branches.

#include "engine/ops/sort/edges_kernel.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/ops/sort/ordinal_kernel.h"

#define CELLS_MIN 1024
#define CELLS_MAX (1 << 18)

static int64_t
count_cells(int64_t edges)
{
    return tsi_number_larger(CELLS_MIN, 2 * tsi_number_smaller(edges, CELLS_MAX / 2));
}

uint64_t
tsi_edges_bytes(int64_t count)
{
    // Eight more words leave room for the alignment of the next part of a workspace.
    return tsi_saturate_multiply((uint64_t)count + (uint64_t)count_cells(count) / 2 + 8,
                                 sizeof(uint64_t));
}

static void
find_cells(const struct tsi_edges *edges, const tess_box *box, int64_t at, int32_t *cells)
{
    double values[TSI_ORDINAL_TILE];
    const int64_t count = tsi_ordinal_tile(box->count - at);
    if (box->dtype != TESS_F64) {
        tsi_ordinal_read_as(box, at, count, TESS_F64, values);
    }
    tsi_keys()->find_cells(
        edges->map, box->dtype == TESS_F64 ? (const double *)box->data + at : values, count, cells);
}

// Edges without a finite range all share one cell.
static void
make_cells(struct tsi_edges *edges, const tess_box *box, int64_t wanted)
{
    double first;
    double end;
    tsi_ordinal_read_as(box, 0, 1, TESS_F64, &first);
    tsi_ordinal_read_as(box, box->count - 1, 1, TESS_F64, &end);
    const double scale = (double)wanted / (end - first);
    const int64_t count = isnormal(scale) ? wanted : 1;
    const double last = (double)(count - 1);
    edges->map = (struct tsi_keys_cells){first, scale, last, scale < 0 ? 0 : last};
    memset(edges->starts, 0, (size_t)count * sizeof *edges->starts);
    for (int64_t at = 0; at < box->count; at += TSI_ORDINAL_TILE) {
        int32_t cells[TSI_ORDINAL_TILE];
        find_cells(edges, box, at, cells);
        for (int64_t i = 0; i < tsi_ordinal_tile(box->count - at); i++) {
            edges->width = tsi_number_larger(edges->width, ++edges->starts[cells[i]]);
        }
    }
    for (int64_t cell = 0, before = 0; cell < count; cell++) {
        const int64_t size = edges->starts[cell];
        edges->starts[cell] = (uint32_t)tsi_number_smaller(before, edges->count - edges->width);
        before += size;
    }
}

static tess_status
check_order(struct tsi_edges *edges, tess_task *task, tess_dtype dtype, bool may_fall)
{
    uint64_t *keys = edges->keys;
    const bool falls = may_fall && keys[0] > keys[edges->count - 1];
    for (int64_t i = 0; i < edges->count; i++) {
        if (tsi_dtype_kind(dtype) == TSI_KIND_FLOAT && keys[i] == tsi_ordinal_missing(dtype)) {
            return task->fail(task, TESS_EINVAL,
                              "edge %" PRId64 " of the bins is NaN: their range is not finite", i);
        }
        keys[i] = falls ? ~keys[i] : keys[i];
        if (i > 0 && keys[i] < keys[i - 1]) {
            return task->fail(task, TESS_EINVAL, "edge %" PRId64 " of the bins is out of order", i);
        }
    }
    edges->flags |= falls ? TSI_ORDINAL_FALLING : 0;
    return TESS_OK;
}

tess_status
tsi_edges_init(struct tsi_edges *edges, tess_task *task, const tess_box *x, const tess_box *box,
               enum tsi_edges_kind kind, bool has_cells)
{
    if (!tsi_dtype_is_real((int)x->dtype) || (box->dtype != x->dtype && box->dtype != TESS_F64) ||
        box->count == 0 || box->count > UINT32_MAX) {
        (void)tsi_function_refuse(task);
        return TESS_EPROTOCOL;
    }
    const int64_t cells = has_cells ? count_cells(box->count) : 1;
    uint64_t *keys = task->take(task, (size_t)(box->count + cells / 2) * sizeof *keys);
    if (keys == NULL) {
        return TESS_ENOMEM;
    }
    *edges = (struct tsi_edges){box->dtype, keys, box->count, TSI_ORDINAL_ONE_ZERO,
                                .starts = has_cells ? (uint32_t *)(keys + box->count)
                                                    : &edges->only_start};
    tsi_ordinal_read(box, 0, box->count, edges->flags, keys, 1);
    make_cells(edges, box, cells);
    return kind == TSI_EDGES_UNCHECKED
               ? TESS_OK
               : check_order(edges, task, box->dtype, kind == TSI_EDGES_MONOTONIC);
}

static inline __attribute__((always_inline)) void
search(const struct tsi_edges *edges, const int32_t *cells, const uint64_t *keys, int64_t count,
       int64_t *restrict places, bool or_equal)
{
    const uint32_t *starts = edges->starts;
    int64_t half = edges->width - edges->width / 2;
    const uint64_t *middle = edges->keys + half - 1;
    if (edges->width == 1) {
        for (int64_t i = 0; i < count; i++) {
            const int64_t start = starts[cells[i]];
            places[i] = start + (or_equal ? middle[start] <= keys[i] : middle[start] < keys[i]);
        }
        return;
    }
    for (int64_t i = 0; i < count; i++) {
        places[i] = starts[cells[i]];
    }
    for (int64_t left = edges->width; left > 0; left /= 2) {
        half = left - left / 2;
        middle = edges->keys + half - 1;
        for (int64_t i = 0; i < count; i++) {
            const uint64_t key = middle[places[i]];
            places[i] += half & -(int64_t)(or_equal ? key <= keys[i] : key < keys[i]);
        }
    }
}

void
tsi_edges_count(const struct tsi_edges *edges, const tess_box *x, int64_t at, bool or_equal,
                uint64_t *keys, int64_t *places)
{
    int32_t cells[TSI_ORDINAL_TILE];
    const int64_t count = tsi_ordinal_tile(x->count - at);
    if (x->dtype == edges->dtype) {
        tsi_ordinal_read(x, at, count, edges->flags, keys, 1);
        find_cells(edges, x, at, cells);
    } else {
        double values[TSI_ORDINAL_TILE];
        tsi_ordinal_read_as(x, at, count, TESS_F64, values);
        tsi_ordinal_read(&(tess_box){.data = values, .dtype = TESS_F64}, 0, count, edges->flags,
                         keys, 1);
        tsi_keys()->find_cells(edges->map, values, count, cells);
    }
    tsi_ordinal_prefetch(x, at + count);
    if (or_equal) {
        search(edges, cells, keys, count, places, true);
    } else {
        search(edges, cells, keys, count, places, false);
    }
}

void
tsi_edges_find_bins(const struct tsi_edges *edges, const tess_box *x, int64_t at, int64_t *bins)
{
    uint64_t keys[TSI_ORDINAL_TILE];
    tsi_edges_count(edges, x, at, true, keys, bins);
    tsi_keys()->close_bins(keys, tsi_ordinal_tile(x->count - at), edges->keys[edges->count - 1],
                           bins);
}
