// SPDX-License-Identifier: Apache-2.0
//
// An axis is *joined* if readers take more of it than a chunk has, and *cut* otherwise. Joins begin
// with the last axis and cuts with the first, which keeps contiguous runs long.

#include "engine/plan/shuffle.h"

#include <math.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/threshold.h"

enum {
    STAGE_PARTS = 1 << 21, // if the memory allows
    STAGE_PARTS_MAX = 1 << 24,
    // Parts may be this many times smaller or more numerous, if that saves a stage.
    SHORTAGE = 4,
    // A slab is not made if each of its chunks gives this much to a part. Copying a piece of this
    // size takes longer than keeping track of it.
    PIECE_BYTES_MIN = 8 << 10,
};

struct stages {
    struct tsi_plan_builder *builder;
    const struct tsi_shuffle *shuffle;
    struct tsi_grid grid;           // the newest
    int64_t lengths[TESS_NDIM_MAX]; // of its chunks
    double slab_bytes;
    double block_bytes;
    tess_status status;
};

static double
chunk_bytes(const struct stages *stages)
{
    double bytes = (double)stages->shuffle->element_bytes;
    for (int a = 0; a < stages->grid.ndim; a++) {
        bytes *= (double)stages->lengths[a];
    }
    return bytes;
}

// How many of the present chunks a reader takes from.
static double
fan_in(const struct stages *stages)
{
    double count = 1;
    for (int a = 0; a < stages->grid.ndim; a++) {
        count *= fmax((double)stages->shuffle->read_lengths[a] / (double)stages->lengths[a], 1);
    }
    return count;
}

static bool
is_boundary(const struct tsi_axis *axis, int64_t at)
{
    return tsi_axis_start(axis, tsi_axis_find(axis, at)) == at;
}

// Groups the pieces of an axis into chunks of up to `length`, which keep the boundaries of `kept`.
static void
regroup(struct stages *stages, int axis, int64_t length, struct tsi_axis kept)
{
    const struct tsi_axis *pieces = &stages->shuffle->pieces->axis[axis];
    int64_t *sizes = tsi_calloc((size_t)pieces->count, sizeof *sizes);
    if (sizes == NULL) {
        stages->status = tsi_plan_nomem(stages->builder);
        return;
    }
    int64_t last = 0;
    for (int64_t i = 0; i < pieces->count; i++) {
        const int64_t size = tsi_axis_chunk_size(pieces, i);
        if (size > 0 && sizes[last] > 0 &&
            (sizes[last] + size > length || is_boundary(&kept, tsi_axis_start(pieces, i)))) {
            last++;
        }
        sizes[last] += size;
    }
    stages->status =
        tsi_axis_from_sizes(&stages->builder->program->arena, pieces->size, sizes, last + 1,
                            &stages->grid.axis[axis], stages->builder->error);
    stages->lengths[axis] = length;
    tsi_free(sizes);
}

// Joins chunks up to `bytes`, and returns whether there were any to join.
static bool
join(struct stages *stages, double bytes)
{
    bool has_changed = false;
    for (int a = stages->grid.ndim - 1; a >= 0 && stages->status == TESS_OK; a--) {
        const double had = (double)stages->lengths[a];
        const double wanted = (double)stages->shuffle->read_lengths[a];
        const double times = bytes / chunk_bytes(stages);
        const double length = had * times >= wanted ? wanted : had * floor(times);
        if (length > had) {
            regroup(stages, a, (int64_t)length, stages->shuffle->readers->axis[a]);
            has_changed = true;
        }
    }
    return has_changed;
}

// Cuts chunks into even parts of up to `bytes`, but not finer than the readers need.
static bool
cut(struct stages *stages, double bytes)
{
    bool has_changed = false;
    for (int a = 0; a < stages->grid.ndim && stages->status == TESS_OK; a++) {
        const double had = (double)stages->lengths[a];
        const double unit = (double)stages->shuffle->read_lengths[a];
        const double length = had * bytes / chunk_bytes(stages);
        if (length < had && unit < had) {
            const double units = ceil(had / unit);
            const double parts = ceil(units / fmax(floor(length / unit), 1));
            regroup(stages, a, (int64_t)(ceil(units / parts) * unit), stages->grid.axis[a]);
            has_changed = true;
        }
    }
    return has_changed;
}

// Slabs and blocks are equally large, unless the chunks of the source or of the readers are larger.
static void
choose_sizes(struct stages *stages, double reader_bytes, double part_bytes)
{
    const struct tsi_shuffle *shuffle = stages->shuffle;
    const double room = (double)shuffle->room_bytes;
    const double source_bytes = chunk_bytes(stages);
    const double total = source_bytes * fan_in(stages);
    const double least = total / TSI_SHUFFLE_FAN_OUT;
    const double product = fmax(total * part_bytes, least * least);
    const double side = fmin(sqrt(product), room);
    stages->slab_bytes = fmin(fmax(product / fmax(side, reader_bytes), least), room);
    const double block = product / fmax(stages->slab_bytes, source_bytes);
    stages->block_bytes = fmax(fmin(fmax(block, least), room), reader_bytes);
}

tess_status
tsi_shuffle_plan(struct tsi_plan_builder *builder, const struct tsi_shuffle *shuffle,
                 struct tsi_grid grids[TSI_SHUFFLE_GRIDS_MAX], int *count)
{
    struct stages stages = {builder, shuffle, *shuffle->source, .status = TESS_OK};
    double reader_bytes = (double)shuffle->element_bytes;
    for (int a = 0; a < stages.grid.ndim; a++) {
        stages.lengths[a] = tsi_axis_chunk_size_max(&stages.grid.axis[a]);
        reader_bytes *= (double)shuffle->read_lengths[a];
    }
    const double array_bytes =
        (double)tsi_grid_element_count(shuffle->source) * (double)shuffle->element_bytes;
    choose_sizes(&stages, reader_bytes,
                 fmax((double)shuffle->part_bytes, array_bytes / STAGE_PARTS));
    for (bool is_last = false; !is_last && stages.status == TESS_OK;) {
        const double before = chunk_bytes(&stages);
        const bool has_slab = join(&stages, stages.slab_bytes);
        const double slab = chunk_bytes(&stages);
        const double needed = stages.block_bytes / fan_in(&stages);
        const double least = fmax((double)shuffle->part_bytes,
                                  fmax(slab / TSI_SHUFFLE_FAN_OUT, array_bytes / STAGE_PARTS_MAX)) /
                             SHORTAGE;
        // Another stage is worth its copies only if it brings the chunks much nearer to the end.
        is_last = needed >= least || stages.slab_bytes < SHORTAGE * least ||
                  *count + 5 > TSI_SHUFFLE_GRIDS_MAX;
        grids[*count] = stages.grid;
        const bool has_parts = cut(&stages, is_last ? needed : least);
        const double piece_bytes_min = (double)tsi_threshold(PIECE_BYTES_MIN);
        if (has_slab && (!has_parts || before * chunk_bytes(&stages) / slab < piece_bytes_min)) {
            ++*count;
        }
        if (has_parts) {
            grids[(*count)++] = stages.grid;
        }
    }
    if (chunk_bytes(&stages) * fan_in(&stages) > SHORTAGE * reader_bytes &&
        join(&stages, INFINITY)) {
        grids[(*count)++] = stages.grid;
    }
    return stages.status;
}
