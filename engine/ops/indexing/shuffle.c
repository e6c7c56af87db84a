// SPDX-License-Identifier: Apache-2.0
//
// A shuffle sends indices to the chunks that they name, and rows along with them or back.
//
// Each chunk of places, a *sender*, is put in the order of the *receivers*, the chunks of the
// array. Since it was counted how many go from each to each, every piece is a chunk of known size,
// and each byte travels once. A receiver that many name would get more than fits; so senders go in
// batches, in each of which no receiver gets more than twice its own size.

#include "engine/ops/indexing/shuffle.h"

#include "engine/graph/session.h"
#include "engine/ops/indexing/points.h"

// Pieces are as many as senders times receivers, and the plan lists them. So small chunks are put
// together until there are CHUNKS_USUAL, and those of any size until there are CHUNKS_MAX.
enum { CHUNKS_USUAL = 64, CHUNKS_MAX = 1024 };

struct shuffle {
    struct tsi_builder *builder;
    int axis;
    int64_t step; // rows of a sender and of a receiver
    tess_array *x;
    tess_array *places;
    int64_t senders;
    int64_t receivers;
    int64_t *counts; // [sender][receiver]
    bool is_listed;  // the places are a part of the plan, so they cannot change
    int64_t first;   // sender of the batch
    int64_t end;
};

static int64_t
choose_step(const tess_array *x, int axis, int64_t count)
{
    const int64_t longest = tsi_number_larger(x->grid.axis[axis].size, count);
    const int64_t wanted =
        tsi_number_larger(tsi_axis_chunk_size_max(&x->grid.axis[axis]), longest / CHUNKS_USUAL);
    const int64_t most = (int64_t)(x->session->chunk_bytes / sizeof(int64_t));
    return tsi_number_larger(tsi_number_smaller(wanted, most), longest / CHUNKS_MAX + 1);
}

struct tsi_grid
tsi_shuffle_grid(struct tsi_builder *builder, const tess_array *x, int axis, int64_t count)
{
    const int64_t step = choose_step(x, axis, count);
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_axis_regular(step, step);
    tsi_chunking_split(builder, &grid, UINT32_C(1) << axis, tsi_chunking_room(x));
    grid.axis[axis] = tsi_axis_regular(count, step);
    return grid;
}

static int64_t *
count_pieces(const struct shuffle *shuffle, const int64_t *listed)
{
    const int64_t pieces = shuffle->senders * shuffle->receivers;
    if (listed != NULL) {
        int64_t *counts = tsi_builder_alloc(shuffle->builder, pieces, sizeof *counts);
        for (int64_t k = 0; k < shuffle->places->grid.axis[0].size && counts != NULL; k++) {
            counts[k / shuffle->step * shuffle->receivers + listed[k] / shuffle->step]++;
        }
        return counts;
    }

    const struct tsi_grid grid = {1, {tsi_axis_regular(pieces, shuffle->receivers)}};
    const struct tsi_step step = {TSI_RUN(count_places, shuffle->step), .grid = &grid};
    return tsi_builder_compute(shuffle->builder, tsi_step_map(step, shuffle->places));
}

static bool
open_shuffle(struct shuffle *shuffle, tess_array *x, tess_array *places, const int64_t *listed)
{
    struct tsi_builder *builder = shuffle->builder;
    if (!tsi_builder_ok(builder, places)) {
        return false;
    }
    const int64_t count = places->grid.axis[0].size;
    struct tsi_grid grid = tsi_shuffle_grid(builder, x, shuffle->axis, count);
    shuffle->step = choose_step(x, shuffle->axis, count);
    grid.axis[shuffle->axis] = tsi_axis_regular(x->grid.axis[shuffle->axis].size, shuffle->step);
    shuffle->x = tsi_array_rechunk(x, &grid);
    shuffle->places =
        tsi_array_rechunk_axis(builder, places, 0, tsi_axis_regular(count, shuffle->step));
    shuffle->senders = shuffle->places->grid.axis[0].count;
    shuffle->receivers = grid.axis[shuffle->axis].count;
    const bool ok = tsi_builder_ok(builder, shuffle->x) && tsi_builder_ok(builder, shuffle->places);
    shuffle->is_listed = listed != NULL;
    shuffle->counts = ok ? count_pieces(shuffle, listed) : NULL;
    return shuffle->counts != NULL;
}

// False if all senders are through.
static bool
next_batch(struct shuffle *shuffle)
{
    int64_t loads[CHUNKS_MAX] = {0};
    for (shuffle->first = shuffle->end; shuffle->end < shuffle->senders; shuffle->end++) {
        for (int64_t r = 0; r < shuffle->receivers; r++) {
            loads[r] += shuffle->counts[shuffle->end * shuffle->receivers + r];
            if (loads[r] > 2 * shuffle->step) {
                return true;
            }
        }
    }
    return shuffle->end > shuffle->first;
}

// The batch's part of an array that is cut as the places are.
static tess_array *
take_batch(const struct shuffle *shuffle, tess_array *x, int axis)
{
    const struct tsi_axis *cut = &shuffle->places->grid.axis[0];
    const int64_t start = tsi_axis_start(cut, shuffle->first);
    return tsi_array_slice(shuffle->builder, x, axis, start,
                           tsi_axis_start(cut, shuffle->end) - start, 1);
}

// What puts each chunk of the batch in the order of the receivers, or back.
static tess_array *
order(const struct shuffle *shuffle, bool is_back)
{
    const struct tsi_step step = {
        TSI_RUN(order_places, shuffle->step, shuffle->receivers, is_back)};
    tess_array *places = take_batch(shuffle, shuffle->places, 0);
    if (shuffle->is_listed || !shuffle->places->may_change) {
        return tsi_step_map(step, places);
    }
    const int64_t receivers = shuffle->receivers;
    const struct tsi_axis cut =
        tsi_axis_regular((shuffle->end - shuffle->first) * receivers, receivers);
    tess_array *counts =
        tsi_points_array(shuffle->builder, &shuffle->counts[shuffle->first * receivers], cut);
    const struct tsi_call_input inputs[] = {tsi_call_chunks(places), tsi_call_chunks(counts)};
    return tsi_step_make(step, inputs, 2);
}

// Each chunk of `x` along `axis` cut into a piece for each target, in the order of the targets.
// `firsts` has the first row of each piece.
static tess_array *
cut_pieces(struct tsi_builder *builder, tess_array *x, int axis, struct tsi_axis pieces,
           const int64_t *firsts)
{
    const int64_t sources = x->grid.axis[axis].count;
    struct tsi_call_input input = tsi_call_whole(x);
    struct tsi_grid loop = {.ndim = 0};
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = pieces;
    int64_t behind = 1;
    // Axes of one chunk are left out of the loop, which needs one for the targets.
    for (int a = 0; a < grid.ndim; a++) {
        const int64_t count = x->grid.axis[a].count;
        struct tsi_grid more = {.ndim = 0};
        if (a == axis) {
            more.axis[more.ndim++] = tsi_axis_regular(pieces.count / sources, 1);
        }
        if (count > 1) {
            input.axis[a] = (struct tsi_map_axis){
                .axis = loop.ndim + more.ndim, .by_chunks = true, .stride = 1, .extent = 1};
            more.axis[more.ndim++] = tsi_axis_regular(count, 1);
        }
        tsi_array_splice(builder, x, &loop, loop.ndim, 0, &more);
        behind *= a > axis ? count : 1;
    }
    const struct tsi_step step = {TSI_RUN(rows, axis, behind, firsts, pieces.count), .grid = &grid,
                                  .loop = &loop};
    return tsi_step_make(step, &input, 1);
}

// Chunks of the batch's senders become those of the receivers, or the other way.
static tess_array *
deliver(const struct shuffle *shuffle, tess_array *x, int axis, bool is_back)
{
    struct tsi_builder *builder = shuffle->builder;
    const int64_t sources = is_back ? shuffle->receivers : shuffle->end - shuffle->first;
    const int64_t targets = is_back ? shuffle->end - shuffle->first : shuffle->receivers;
    const int64_t *counts = shuffle->counts + shuffle->first * shuffle->receivers;
    int64_t *sizes = tsi_builder_alloc(builder, sources * targets, sizeof *sizes);
    int64_t *firsts = tsi_builder_alloc(builder, sources * targets, sizeof *firsts);
    int64_t *totals = tsi_builder_alloc(builder, targets, sizeof *totals);
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    for (int64_t s = 0; s < sources; s++) {
        for (int64_t t = 0, start = 0; t < targets; t++) {
            const int64_t size = counts[is_back ? t * sources + s : s * targets + t];
            sizes[t * sources + s] = size;
            firsts[t * sources + s] = start;
            start += size;
            totals[t] += size;
        }
    }
    x = cut_pieces(builder, x, axis, tsi_builder_chunks(builder, sizes, sources * targets), firsts);
    return tsi_array_rechunk_axis(builder, x, axis, tsi_builder_chunks(builder, totals, targets));
}

// The batch's rows of `x`, at the receivers of their places.
static tess_array *
send(const struct shuffle *shuffle, tess_array *x, int axis)
{
    tess_array *ordered =
        tsi_points_gather(take_batch(shuffle, x, axis), order(shuffle, false), axis);
    return deliver(shuffle, ordered, axis, false);
}

tess_array *
tsi_shuffle_take(struct tsi_builder *builder, tess_array *x, tess_array *places,
                 const int64_t *listed, int axis)
{
    struct shuffle shuffle = {.builder = builder, .axis = axis};
    tess_array *parts[CHUNKS_MAX];
    int64_t count = 0;
    if (!open_shuffle(&shuffle, x, places, listed)) {
        return builder->failed;
    }
    while (next_batch(&shuffle)) {
        tess_array *rows = tsi_points_gather(shuffle.x, send(&shuffle, shuffle.places, 0), axis);
        parts[count++] =
            tsi_points_gather(deliver(&shuffle, rows, axis, true), order(&shuffle, true), axis);
    }
    return tess_concatenate(parts, count, axis);
}

tess_array *
tsi_shuffle_put(struct tsi_builder *builder, tess_array *x, tess_array *places, tess_array *values,
                int axis)
{
    struct shuffle shuffle = {.builder = builder, .axis = axis};
    if (!open_shuffle(&shuffle, x, places, NULL)) {
        return builder->failed;
    }
    struct tsi_grid grid = shuffle.x->grid;
    grid.axis[axis] = shuffle.places->grid.axis[0];
    values = tsi_array_rechunk(values, &grid);
    for (x = shuffle.x; next_batch(&shuffle);) {
        x = tsi_points_scatter(builder, x, send(&shuffle, shuffle.places, 0),
                               send(&shuffle, values, axis), axis);
    }
    return x;
}
