// SPDX-License-Identifier: Apache-2.0
//
// A core that stores to a line reads it from memory first. For an output that its caches do not
// hold until somebody reads it, that is a third of what an addition moves, and non-temporal
// stores save it. They need long spans to be fast, several pages at once, and whole lines. So tiles
// gather in a block that the second cache holds, and the block goes on from there.
//
// Where the arithmetic takes longer than memory does, ordinary stores are hidden behind it, and
// passing on the block would not be.

#include "engine/exec/tiles/nontemporal.h"

#include "engine/program/program.h"

bool
tsi_nontemporal_pays(const struct tsi_chunk_op *op)
{
    return tsi_chunk_op_is_nontemporal(op) && !tsi_kernel_prefers_plain_stores();
}

tess_status
tsi_nontemporal_open(struct tsi_run *run, struct tsi_nontemporal *stores)
{
    void *block = NULL;
    tess_status status = TESS_OK;
    if (tsi_nontemporal_pays(run->op)) {
        status = tsi_run_take(run, TSI_NONTEMPORAL_BLOCK_BYTES, &block);
    }
    *stores = (struct tsi_nontemporal){.block = block};
    return status;
}

static void
pass_on(struct tsi_nontemporal *stores)
{
    if (stores->filled > 0) {
        tsi_kernel_stream(stores->filled, stores->to, stores->block);
        stores->filled = 0;
    }
}

void *
tsi_nontemporal_place(struct tsi_nontemporal *stores, void *to, size_t bytes)
{
    if (stores->block == NULL || bytes > TSI_NONTEMPORAL_BLOCK_BYTES) {
        tsi_nontemporal_close(stores);
        return to;
    }
    if (stores->filled > 0 && ((unsigned char *)to != stores->to + stores->filled ||
                               stores->filled + bytes > TSI_NONTEMPORAL_BLOCK_BYTES)) {
        pass_on(stores);
    }
    if (stores->filled == 0) {
        stores->to = to;
    }
    stores->filled += bytes;
    return stores->block + stores->filled - bytes;
}

void
tsi_nontemporal_close(struct tsi_nontemporal *stores)
{
    pass_on(stores);
}
