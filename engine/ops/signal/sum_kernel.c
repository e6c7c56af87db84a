// SPDX-License-Identifier: Apache-2.0
//
// Weighted sums of windows in float64, for elements and results of any real dtype. The input is
// converted one tile at a time. A tile is so narrow that the rows of one window stay in the
// first-level cache.
//
// The terms are added in the order that scipy.ndimage uses. An integer result is a truncated sum,
// so any other order could change it.

#include <float.h>
#include <math.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/signal/sliding_kernel.h"

enum {
    PRODUCTS_A_NS = 8,
    WIDTH_MIN = 64,
    WIDTH_MAX = 2048,
    WINDOW_ELEMENTS = 3072, // in the rows of one window
    TILE_ELEMENTS = 16384,  // unless a single row of results needs more
};

// The input as rows. Its last axes form the row, and its first `ndim` axes are kept.
struct tiling {
    int ndim;
    int64_t length; // of a row of the result
    int64_t halo;   // the further elements of a row of the input
    int64_t width;  // results in a row of a tile
    int64_t pitch;
    int64_t height[TESS_NDIM_MAX]; // results of a tile along each kept axis
    // Steps in elements along each axis of the boxes.
    int64_t tile_step[TESS_NDIM_MAX];
    int64_t in_step[TESS_NDIM_MAX];
    int64_t out_step[TESS_NDIM_MAX];
};

struct work {
    const tess_box *x;
    const tess_box *weights;
    const tess_box *result;
    const struct tsi_sliding_loops *loops;
    struct tiling tiling;
    struct tsi_sliding_terms terms;
    bool is_line;
    int64_t tile_used; // elements
    double *tile;
    double *sums;
};

// A bound for the tiles of all boxes that these weights slide over.
static uint64_t
tile_elements(const tess_box *weights)
{
    const int64_t last = weights->ndim > 0 ? weights->size[weights->ndim - 1] : 1;
    const int64_t rows = weights->count / tsi_number_larger(last, 1);
    const uint64_t pitch = (uint64_t)last + WIDTH_MIN + 2 * TSI_SLIDING_LANES;
    return tsi_saturate_add(tsi_saturate_multiply((uint64_t)rows, pitch), TILE_ELEMENTS);
}

static uint64_t
workspace_bytes(const tess_task *task)
{
    const uint64_t weights = (uint64_t)task->inputs[1].count;
    const uint64_t words =
        tsi_saturate_add(tsi_saturate_multiply(weights, 2),
                         tsi_saturate_add(tile_elements(&task->inputs[1]), WIDTH_MAX));
    return tsi_saturate_multiply(words, sizeof(double));
}

struct tsi_resources
tsi_resources_window_sum(const tess_task *task)
{
    const uint64_t weights = (uint64_t)task->inputs[1].count;
    return (struct tsi_resources){
        .workspace_bytes = tsi_parts_workspace_bytes(task, workspace_bytes(task)),
        .cost_ns =
            tsi_saturate_multiply((uint64_t)task->results->count, weights / PRODUCTS_A_NS + 1)};
}

// The axes behind the last one of the window form the row. If they are short, that one joins them.
static void
choose_rows(struct tiling *tiling, const tess_box *weights, const tess_box *result)
{
    int a = result->ndim;
    tiling->length = 1;
    for (; a > 0 && weights->size[a - 1] == 1; a--) {
        tiling->length *= result->size[a - 1];
    }
    if (a > 0 && tiling->length < WIDTH_MIN) {
        a--;
        tiling->halo = (weights->size[a] - 1) * tiling->length;
        tiling->length *= result->size[a];
    }
    tiling->ndim = a;
    int64_t rows = 1;
    for (a = 0; a < tiling->ndim; a++) {
        rows *= weights->size[a];
    }
    const int64_t width = tsi_number_larger(WINDOW_ELEMENTS / rows / WIDTH_MIN, 1) * WIDTH_MIN;
    tiling->width = tsi_number_smaller(tsi_number_smaller(width, WIDTH_MAX), tiling->length);
    // An odd number of cache lines spreads the rows over the sets of the cache.
    const int64_t lines =
        (tiling->width + tiling->halo + TSI_SLIDING_LANES - 1) / TSI_SLIDING_LANES;
    tiling->pitch = (lines | 1) * TSI_SLIDING_LANES;
}

// Sets the steps, and returns the number of elements of a tile.
static int64_t
lay_out(struct tiling *tiling, const tess_box *x, const tess_box *weights, const tess_box *result)
{
    int64_t in = 1;
    int64_t out = 1;
    int64_t tile = tiling->pitch;
    for (int a = x->ndim - 1; a >= 0; a--) {
        tiling->in_step[a] = in;
        tiling->out_step[a] = out;
        tiling->tile_step[a] = a < tiling->ndim ? tile : in;
        in *= x->size[a];
        out *= result->size[a];
        tile *= a < tiling->ndim ? tiling->height[a] + weights->size[a] - 1 : 1;
    }
    return tile;
}

// A tile grows along the axes of the window in turn, so that few rows are converted twice. Returns
// its number of elements.
static int64_t
choose_tiles(struct tiling *tiling, const tess_box *x, const tess_box *weights,
             const tess_box *result)
{
    const int64_t room = (int64_t)tile_elements(weights) - TSI_SLIDING_LANES;
    choose_rows(tiling, weights, result);
    for (int a = 0; a < tiling->ndim; a++) {
        tiling->height[a] = 1;
    }
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (int a = 0; a < tiling->ndim; a++) {
            const int64_t height = tiling->height[a];
            tiling->height[a] = tsi_number_smaller(height + height / 4 + 1, result->size[a]);
            if (weights->size[a] == 1 || lay_out(tiling, x, weights, result) > room) {
                tiling->height[a] = height;
            }
            has_grown = has_grown || tiling->height[a] > height;
        }
    }
    return lay_out(tiling, x, weights, result);
}

static void
add_term(struct work *work, int64_t index)
{
    struct tsi_sliding_terms *terms = &work->terms;
    int64_t offset = 0;
    terms->weights[terms->count] = ((const double *)work->weights->data)[index];
    for (int a = work->weights->ndim - 1; a >= 0; a--) {
        offset += index % work->weights->size[a] * work->tiling.tile_step[a];
        index /= work->weights->size[a];
    }
    terms->offsets[terms->count++] = offset;
}

static bool
is_mirrored(const double *weights, int64_t count, double sign)
{
    bool is = count % 2 == 1;
    for (int64_t k = 0; k < count / 2 && is; k++) {
        is = !(fabs(weights[count - 1 - k] - sign * weights[k]) > DBL_EPSILON);
    }
    return is;
}

// A line of weights begins with its centre if it is symmetric or antisymmetric, and otherwise with
// its last weight. Other windows leave out negligible weights.
static void
list_terms(struct work *work)
{
    const double *weights = work->weights->data;
    const int64_t count = work->weights->count;
    if (!work->is_line) {
        for (int64_t k = 0; k < count; k++) {
            if (fabs(weights[k]) > DBL_EPSILON) {
                add_term(work, k);
            }
        }
        return;
    }
    work->terms.start = -0.0;
    work->terms.mirror = is_mirrored(weights, count, 1) ? 1 : -is_mirrored(weights, count, -1);
    const int64_t first = work->terms.mirror != 0 ? count / 2 : count - 1;
    add_term(work, first);
    for (int64_t k = 0; k < first; k++) {
        add_term(work, k);
    }
}

// The number of results of a tile on each axis.
struct place {
    int64_t width;
    int64_t height[TESS_NDIM_MAX];
};

// The rows of a narrow tile are too short for the processor's own prefetching, so the part that
// the next tile needs is requested here.
static void
prefetch_next(const struct work *work, const char *row, int64_t bytes)
{
    if (work->tiling.width < work->tiling.length && work->tiling.width < WIDTH_MAX) {
        tsi_kernel_prefetch(row, bytes, bytes);
    }
}

static void
load_rows(const struct work *work, const struct place *place, int a, const char *in, double *tile)
{
    const struct tiling *tiling = &work->tiling;
    const int64_t bytes = (int64_t)tess_dtype_bytes(work->x->dtype);
    if (a == tiling->ndim) {
        const int64_t count = place->width + tiling->halo;
        prefetch_next(work, in, count * bytes);
        (work->x->dtype == TESS_F64
             ? work->loops->narrow[TESS_F64]
             : tsi_kernel()->cast[work->x->dtype][TESS_F64])(count, tile, in);
        return;
    }
    for (int64_t i = 0; i < place->height[a] + work->weights->size[a] - 1; i++) {
        load_rows(work, place, a + 1, in + i * tiling->in_step[a] * bytes,
                  tile + i * tiling->tile_step[a]);
    }
}

static void
sum_rows(const struct work *work, const struct place *place, int a, const double *tile, char *out)
{
    const struct tiling *tiling = &work->tiling;
    const int64_t bytes = (int64_t)tess_dtype_bytes(work->result->dtype);
    if (a == tiling->ndim) {
        if (work->terms.count == 0) {
            memset(out, 0, (size_t)(place->width * bytes));
            return;
        }
        prefetch_next(work, out, place->width * bytes);
        work->loops->sum(&work->terms, place->width, tile, work->sums);
        work->loops->narrow[work->result->dtype](place->width, out, work->sums);
        return;
    }
    for (int64_t i = 0; i < place->height[a]; i++) {
        sum_rows(work, place, a + 1, tile + i * tiling->tile_step[a],
                 out + i * tiling->out_step[a] * bytes);
    }
}

// The number of tiles along a kept axis, or along the row if `a` is the number of those.
static int64_t
count_tiles(const struct work *work, int a)
{
    const struct tiling *tiling = &work->tiling;
    return a == tiling->ndim ? (tiling->length - 1) / tiling->width + 1
                             : (work->result->size[a] - 1) / tiling->height[a] + 1;
}

// Computes the tiles of a part, which are numbered in C order.
static void
sum_tiles(const struct work *work, const struct tsi_part *part)
{
    const struct tiling *tiling = &work->tiling;
    const int64_t in_bytes = (int64_t)tess_dtype_bytes(work->x->dtype);
    const int64_t out_bytes = (int64_t)tess_dtype_bytes(work->result->dtype);
    const int row = tiling->ndim;
    int64_t start[TESS_NDIM_MAX + 1] = {0}; // of the tile on each axis
    struct place place = {0};
    int64_t rest = part->first;
    for (int a = row; a >= 0; a--) {
        start[a] = rest % count_tiles(work, a) * (a == row ? tiling->width : tiling->height[a]);
        rest /= count_tiles(work, a);
    }
    for (int64_t i = part->first; i < part->end; i++) {
        int64_t in = start[row];
        int64_t out = start[row];
        place.width = tsi_number_smaller(tiling->width, tiling->length - start[row]);
        for (int a = 0; a < row; a++) {
            place.height[a] =
                tsi_number_smaller(tiling->height[a], work->result->size[a] - start[a]);
            in += start[a] * tiling->in_step[a];
            out += start[a] * tiling->out_step[a];
        }
        load_rows(work, &place, 0, (const char *)work->x->data + in * in_bytes, work->tile);
        sum_rows(work, &place, 0, work->tile, (char *)work->result->data + out * out_bytes);
        start[row] += place.width;
        for (int a = row; a > 0 && start[a] == (a == row ? tiling->length : work->result->size[a]);
             a--) {
            start[a] = 0;
            start[a - 1] += place.height[a - 1];
        }
    }
}

static void
sum_parts(const void *context, struct tsi_part *part)
{
    struct work work = *(const struct work *)context;
    work.sums = part->workspace;
    work.tile = work.sums + WIDTH_MAX;
    work.terms.weights = work.tile + tile_elements(work.weights);
    work.terms.offsets = (int64_t *)(work.terms.weights + work.weights->count);
    // The lanes beyond the end of a row are computed too, and must not be slow subnormal numbers.
    memset(work.tile, 0, (size_t)(work.tile_used + TSI_SLIDING_LANES) * sizeof(double));
    list_terms(&work);
    do {
        sum_tiles(&work, part);
    } while (tsi_parts_next(part));
}

tess_status
tsi_function_window_sum(tess_task *task)
{
    struct work work = {&task->inputs[0], &task->inputs[1], task->results,
                        .loops = TSI_CHOSEN(&tsi_isa_sliding)};
    if (!tsi_sliding_fits(work.x, work.weights, work.result) || work.weights->dtype != TESS_F64 ||
        !tsi_dtype_is_real((int)work.x->dtype) || !tsi_dtype_is_real((int)work.result->dtype)) {
        return tsi_function_refuse(task);
    }
    work.tile_used = choose_tiles(&work.tiling, work.x, work.weights, work.result);
    work.terms.divisor = TSI_PARAMETERS(window_sum, task)->divisor;
    work.is_line = TSI_PARAMETERS(window_sum, task)->is_line;
    struct tsi_parts tiles = {.count = 1, .workspace_bytes = workspace_bytes(task)};
    for (int a = 0; a <= work.tiling.ndim; a++) {
        tiles.count *= count_tiles(&work, a);
    }
    tiles.item_ns = work.result->count / tiles.count * (work.weights->count / PRODUCTS_A_NS + 1);
    return tsi_parts_run(task, tiles, sum_parts, &work);
}
