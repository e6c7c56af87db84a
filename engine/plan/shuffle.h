// SPDX-License-Identifier: Apache-2.0
//
// The chunkings through which an array goes when its readers need very different chunks, as series
// do of maps.
//
// If each chunk were cut for each reader, there would be as many parts as chunks times readers.
// Instead, neighbouring chunks are joined into a *slab*, the slab is cut into *parts*, and the
// parts are joined into a *block*, from which several readers take their elements. A part has slab
// · block / total bytes. If that is too little, the blocks become the slabs of another stage.

#ifndef TSI_PLAN_SHUFFLE_H
#define TSI_PLAN_SHUFFLE_H

#include "engine/plan/plan_build.h"

enum {
    TSI_SHUFFLE_GRIDS_MAX = 16,
    TSI_SHUFFLE_FAN_OUT = 1024, // the parts of a slab; four times as many if memory is short
};

struct tsi_shuffle {
    // All three have the axes of the source.
    const struct tsi_grid *source;
    const struct tsi_grid *readers;
    const struct tsi_grid *pieces;       // with the boundaries of both
    int64_t read_lengths[TESS_NDIM_MAX]; // the most that one reader takes
    uint64_t element_bytes;
    uint64_t part_bytes; // that a part should have; a quarter of it if memory is short
    uint64_t room_bytes; // the most for a slab or a block
};

// Fills `grids` with the chunkings between the source and its readers, and sets `*count`.
tess_status tsi_shuffle_plan(struct tsi_plan_builder *builder, const struct tsi_shuffle *shuffle,
                             struct tsi_grid grids[TSI_SHUFFLE_GRIDS_MAX], int *count);

#endif
