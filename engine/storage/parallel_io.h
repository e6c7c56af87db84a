// SPDX-License-Identifier: Apache-2.0
//
// Divides the reading or writing of one task among idle threads.

#ifndef TSI_STORAGE_PARALLEL_IO_H
#define TSI_STORAGE_PARALLEL_IO_H

#include <stdint.h>

#include "engine/base/error.h"

// Handles the items from `first` up to `end`. No other thread uses `workspace` meanwhile.
typedef tess_status tsi_parallel_io_step(void *context, int64_t first, int64_t end,
                                         unsigned char *workspace, struct tsi_error *error);

struct tsi_parallel_io {
    int64_t count;            // of independent items, such as stored chunks
    uint64_t cost_ns;         // the estimated time for all; a codec takes about 1 ns per byte
    unsigned char *workspace; // of the calling thread
    uint64_t workspace_bytes; // that each other thread needs
    uint64_t library_bytes;   // that codecs allocate in addition
};

// Calls `step` for ranges that cover all items. Fails as the first range that fails, or with
// TESS_ENOMEM.
tess_status tsi_parallel_io_run(const struct tsi_parallel_io *io, tsi_parallel_io_step *step,
                                void *context, struct tsi_error *error);

#endif
