// SPDX-License-Identifier: Apache-2.0
//
// The reduction at the end of a tile program: folds tile after tile into the accumulators of a
// chunk.

#ifndef TSI_EXEC_TILE_FOLD_H
#define TSI_EXEC_TILE_FOLD_H

#include "engine/exec/tiles/tiling.h"

// How a kernel takes a tile: rows × columns elements a call, and the first `outer` axes of the
// reach are looped over.
struct tsi_tile_call {
    tsi_kernel_fold *kernel;
    tsi_kernel_fold_rows *in_place; // NULL unless one call of it can take the tile
    int64_t rows;
    int64_t columns;
    int64_t column_bytes; // of all columns
    int64_t row_step;
    int64_t column_step;
    uint8_t outer;
    bool is_across;
    bool is_turned; // rows are so short that the tile is transposed first
};

struct tsi_tile_fold {
    const struct tsi_tile_reduce *reduce;
    const struct tsi_kernel_reduction *kernel;
    const struct tsi_kernel_reduction *taker; // of tiles, which differs if they are shortened
    const struct tsi_kernel_sum *rows;        // NULL but for sums and means of floats
    int64_t lanes;                            // to which rows are shortened; 0 if they are not
    const struct tsi_tiling *tiling;
    uint32_t axes; // that are folded
    int64_t element_bytes;
    int64_t accumulators;              // of the chunk
    void *turned;                      // room for a tile that is transposed before it is folded
    int64_t acc_step[TESS_NDIM_MAX];   // by loop axis, in accumulators; 0 where folded
    int64_t order_step[TESS_NDIM_MAX]; // by loop axis; 0 where kept, and where no index is told
    int64_t first;                     // order of the first element of the loop chunk
    struct tsi_reach reach;            // acc_step of kept axes, order_step of folded ones
    void *planes[TSI_ACC_PLANES_MAX];
    size_t plane_bytes[TSI_ACC_PLANES_MAX]; // of one accumulator, 0 beyond the last plane
    // See partial.h. The rest is defined only if there are `partials`.
    struct tsi_sections sections;
    void *partials;
    void *whole;
    size_t section_bytes;
    int64_t selected;
    // The same for all tiles of one shape, and nearly all of them have one.
    struct tsi_tile_call call;
    bool has_call;
    uint32_t call_shape;
};

// The number of accumulators of the run's chunk.
int64_t tsi_tile_fold_count(const struct tsi_run *run);

// Makes ready to fold the run's tiles into accumulators in `memory`, and starts them. `tiling` is
// NULL for an empty chunk, which has no tiles. Without `memory` the planes are left to the caller.
tess_status tsi_tile_fold_make(struct tsi_run *run, const struct tsi_tiling *tiling, void *memory,
                               struct tsi_tile_fold *fold);

// Gives a copy of a fold its own scratch, so that another thread can use it.
tess_status tsi_tile_fold_detach(struct tsi_run *run, struct tsi_tile_fold *fold);

// Folds the tile at `at`, whose elements are at `x`.
void tsi_tile_fold_take(struct tsi_tile_fold *fold, const struct tsi_tile_at *at, const void *x);

// The same for a tile of floats that lies in `rows`, whose columns have the axes of the box from
// `split` on, or that is dense if `split` is −1. Returns false, and does nothing, if no kernel
// takes it as it lies.
bool tsi_tile_fold_rows(struct tsi_tile_fold *fold, const struct tsi_tile_at *at,
                        struct tsi_kernel_rows rows, int split);

// From now on, the rows of tiles come shortened to `lanes` accumulators of type `dtype` and the
// elements that are left over (engine/codegen/routine.h).
void tsi_tile_fold_shorten(const struct tsi_run *run, struct tsi_tile_fold *fold, tess_dtype dtype,
                           int lanes);

// Whether axis `axis` of the reach is folded.
static inline bool
tsi_tile_fold_is_folded(const struct tsi_tile_fold *fold, int axis)
{
    const int box = fold->tiling->box[fold->reach.first[axis]];
    return (fold->axes >> fold->tiling->axis[box] & 1) != 0;
}

// The first accumulator of the tile at `at`, in a sum or mean of floats.
static inline double *
tsi_tile_fold_sums(const struct tsi_tile_fold *fold, const struct tsi_tile_at *at)
{
    return (double *)fold->planes[0] + tsi_tiling_offset(fold->tiling, at, fold->acc_step);
}

#endif
