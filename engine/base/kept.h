// SPDX-License-Identifier: Apache-2.0
//
// Freed blocks of memory that wait for the next use, found by their size, and by their age. Nothing
// is written into them: another process may read what it was lent. Whoever uses a list locks it.
//
// The *home* of a block is the NUMA node of its pages. It is remembered while the block is in use,
// because the thread that frees a block may run on another node.

#ifndef TSI_BASE_KEPT_H
#define TSI_BASE_KEPT_H

#include <stddef.h>
#include <stdint.h>

#include "engine/base/map.h"

struct tsi_kept_block;

#define TSI_KEPT_EVICTED_MAX 32

struct tsi_kept {
    struct tsi_map by_bytes; // size and home → the newest such block
    struct tsi_map homes;    // address → home, unless that is 0
    int home_max;
    struct tsi_kept_block *oldest;
    struct tsi_kept_block *newest;
    uint64_t bytes;                       // of all blocks
    size_t evicted[TSI_KEPT_EVICTED_MAX]; // the last distinct sizes that left as the oldest
    size_t evicted_count;
};

// Sets the home of a new block. Set it to 0 before the block returns to the system.
void tsi_kept_set_home(struct tsi_kept *kept, const void *memory, int node);

// Keeps a block; false when memory is out.
bool tsi_kept_put(struct tsi_kept *kept, void *memory, size_t bytes);

// Whether there is a block of exactly `bytes`.
bool tsi_kept_has(const struct tsi_kept *kept, size_t bytes);

// The newest block of exactly `bytes` whose home is `node`, or else one of another node, since a
// fresh block would add to the peak. NULL if there is none.
void *tsi_kept_take(struct tsi_kept *kept, size_t bytes, int node);

// The least size from `least` to `most` of a kept block; 0 if there is none. If there are many
// sizes, only the newest blocks are searched.
size_t tsi_kept_find_size(const struct tsi_kept *kept, size_t least, size_t most);

// Whether a block has been kept for at least `age_ns`.
bool tsi_kept_has_older(const struct tsi_kept *kept, uint64_t age_ns);

// The block that came first, with its size; NULL if there is none.
void *tsi_kept_take_oldest(struct tsi_kept *kept, size_t *bytes);

// Whether tsi_kept_take_oldest() has recently returned a block of exactly `bytes`.
bool tsi_kept_was_evicted(const struct tsi_kept *kept, size_t bytes);

#endif
