// SPDX-License-Identifier: Apache-2.0
//
// The constants here determine the order of additions. The first section uses the accumulators of
// the whole chunk, and sections along an axis that is not reduced need no others.

#include "engine/exec/reductions/partial.h"

#include "engine/base/buf.h"
#include "engine/base/number.h"
#include "engine/base/threshold.h"

enum {
    SECTION_ELEMENTS_MIN = 1 << 17,
    // An operation with more chunks has enough tasks. Others get this many sections in all.
    CHUNKS_MAX = 64,
    SECTIONS_MAX = 512,
    // The accumulators of the sections fit in the scratch that every thread has.
    PARTIAL_BYTES_MAX = 128 << 10,
};

static size_t
section_bytes(const struct tsi_tile_fold *fold)
{
    const struct tsi_acc_layout layout = tsi_acc_layout((enum tsi_reduction)fold->reduce->reduction,
                                                        (tess_dtype)fold->reduce->dtype);
    const size_t bytes = tsi_acc_offset(&layout, layout.planes, fold->accumulators);
    return (bytes + TSI_BUF_ALIGN - 1) / TSI_BUF_ALIGN * TSI_BUF_ALIGN;
}

// A fused operation reduces whole rows in bands of any height, and must get the same bits.
static bool
reduces_whole_rows(const struct tsi_chunk_op *op)
{
    const uint64_t axes = op->tile.reduce.axes;
    return op->tile.reduce.finish && (axes & 1) == 0 &&
           axes + (axes & -axes) == UINT64_C(1) << op->loop.ndim;
}

tess_status
tsi_partial_begin(struct tsi_run *run, struct tsi_tile_fold *fold, void *memory)
{
    struct tsi_sections *sections = &fold->sections;
    const int64_t most = run->elements / tsi_threshold(SECTION_ELEMENTS_MIN);
    const int64_t chunks = most > 1 ? tsi_grid_chunk_count(&run->op->loop) : INT64_MAX;
    if (chunks > CHUNKS_MAX) {
        return TESS_OK;
    }
    *sections = tsi_tiling_divide(fold->tiling, 0, tsi_number_smaller(most, SECTIONS_MAX / chunks));
    if ((fold->axes >> fold->tiling->axis[sections->axis] & 1) == 0) {
        return TESS_OK;
    }
    // More results than a tile has can be divided among threads instead. This threshold must stay
    // below that of bands, which have no partial results and must give the bits of a sweep.
    const bool has_many = fold->accumulators > tsi_threshold(TSI_TILE_ELEMENTS);
    const size_t room = has_many || reduces_whole_rows(run->op) ? 0 : PARTIAL_BYTES_MAX;
    fold->section_bytes = section_bytes(fold);
    while ((size_t)(sections->count - 1) * fold->section_bytes > room) {
        sections->length *= 2;
        sections->count = (sections->count + 1) / 2;
    }
    if (sections->count == 1) {
        return TESS_OK;
    }
    const tess_status status =
        tsi_run_take(run, (size_t)(sections->count - 1) * fold->section_bytes, &fold->partials);
    fold->whole = memory;
    fold->selected = -1;
    for (int64_t i = 1; i < sections->count && status == TESS_OK; i++) {
        tsi_partial_select(fold, i);
        fold->kernel->start(fold->accumulators, fold->planes);
    }
    return status;
}

void
tsi_partial_select(struct tsi_tile_fold *fold, int64_t section)
{
    if (fold->partials == NULL || section == fold->selected) {
        return;
    }
    const struct tsi_acc_layout layout = tsi_acc_layout((enum tsi_reduction)fold->reduce->reduction,
                                                        (tess_dtype)fold->reduce->dtype);
    void *memory = section == 0
                       ? fold->whole
                       : (char *)fold->partials + (size_t)(section - 1) * fold->section_bytes;
    tsi_run_planes(&layout, fold->accumulators, memory, fold->planes);
    fold->selected = section;
}

void
tsi_partial_merge(struct tsi_tile_fold *fold)
{
    for (int64_t i = 1; i < fold->sections.count && fold->partials != NULL; i++) {
        const void *partial[TSI_ACC_PLANES_MAX];
        tsi_partial_select(fold, i);
        for (int k = 0; k < TSI_ACC_PLANES_MAX; k++) {
            partial[k] = fold->planes[k];
        }
        tsi_partial_select(fold, 0);
        fold->kernel->merge(fold->accumulators, fold->planes, partial);
    }
}
