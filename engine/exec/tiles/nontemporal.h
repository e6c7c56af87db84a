// SPDX-License-Identifier: Apache-2.0
//
// Tiles of a large output on their way to memory by non-temporal stores.

#ifndef TSI_EXEC_NONTEMPORAL_H
#define TSI_EXEC_NONTEMPORAL_H

#include "engine/exec/run.h"

struct tsi_nontemporal {
    unsigned char *block; // NULL: tiles are made where they go
    unsigned char *to;    // where what the block holds goes
    size_t filled;
};

// Whether the tiles of this operation's output take that way on this processor.
bool tsi_nontemporal_pays(const struct tsi_chunk_op *op);

// Readies `stores` for the output of the run, which is stored tile by tile, each a span of it.
tess_status tsi_nontemporal_open(struct tsi_run *run, struct tsi_nontemporal *stores);

// Where the tile of `bytes` that goes to `to` is to be made, before the next call.
void *tsi_nontemporal_place(struct tsi_nontemporal *stores, void *to, size_t bytes);

// Everything is where it goes.
void tsi_nontemporal_close(struct tsi_nontemporal *stores);

#endif
