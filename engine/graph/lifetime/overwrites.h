// SPDX-License-Identifier: Apache-2.0
//
// Detects a buffer that the program overwrites while an earlier array of it is still in use.
//
// Each time the program makes an array of its memory, a sample of the contents is compared with the
// previous one. If they differ, the buffer gets a new version. A node has its version in the upper
// half of its epoch, and a compute warns if it reads an old one.

#ifndef TSI_GRAPH_OVERWRITES_H
#define TSI_GRAPH_OVERWRITES_H

#include "engine/graph/node.h"

enum { TSI_OVERWRITES_BUFFERS = 64, TSI_OVERWRITES_PIECES = 16 };

struct tsi_overwrites_buffer {
    const void *data;
    int64_t bytes;
    uint64_t layout; // a hash of the sizes and strides with which it was sampled
    uint64_t used_at;
    uint32_t version;
    uint32_t digests[TSI_OVERWRITES_PIECES]; // 0 for a piece that was not read
};

// The buffers that a session has seen most recently. All zero is none.
struct tsi_overwrites {
    struct tsi_overwrites_buffer buffers[TSI_OVERWRITES_BUFFERS];
    uint64_t clock;
    uint32_t change_count;
};

// Samples the memory of a new MEMORY node, and adds its version to the epoch of `draft`.
void tsi_overwrites_note(struct tsi_overwrites *overwrites, struct tess_array *draft);

// Warns if the memory of `x`, which a compute is about to read, has a newer version.
void tsi_overwrites_check(const struct tess_array *x);

// Prints that warning, once for each source line.
void tsi_overwrites_warn(const struct tess_array *x);

#endif
