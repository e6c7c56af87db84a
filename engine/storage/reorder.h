// SPDX-License-Identifier: Apache-2.0
//
// Passes on blocks of bytes in a fixed order, in whichever order they arrive.
//
// Blocks are numbered within lanes. The lanes take turns in proportion to their lengths, which is
// roughly how the scheduler computes several targets.

#ifndef TSI_STORAGE_REORDER_H
#define TSI_STORAGE_REORDER_H

#include "engine/storage/codec/codec.h"

struct tsi_reorder;

// Gets the `context` of the block's lane. Only one thread at a time calls it.
typedef tess_status tsi_reorder_write(void *context, struct tsi_span block,
                                      struct tsi_error *error);

// Early blocks wait in memory while those of the whole process have at most `memory_bytes`, and
// otherwise in a nameless file beside `path`, which is not copied. Returns NULL if memory is out.
struct tsi_reorder *tsi_reorder_new(tsi_reorder_write *write, const char *path,
                                    size_t memory_bytes);
void tsi_reorder_free(struct tsi_reorder *reorder);

// Adds a lane of `count` blocks before any block arrives. Returns its number, or −1 if memory is
// out.
int tsi_reorder_add_lane(struct tsi_reorder *reorder, int64_t count, void *context);

// May be called by several threads at once. A block that has arrived before is ignored.
tess_status tsi_reorder_put(struct tsi_reorder *reorder, int lane, int64_t index,
                            struct tsi_span block, struct tsi_error *error);

// Writes the blocks that still wait. Fails with TESS_EINVAL if one has not arrived.
tess_status tsi_reorder_finish(struct tsi_reorder *reorder, struct tsi_error *error);

#endif
