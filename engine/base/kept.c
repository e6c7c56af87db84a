// SPDX-License-Identifier: Apache-2.0
//
// Every block is in two lists, both in the order in which the blocks came: of all, and of those of
// its size and home.

#include "engine/base/kept.h"

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/numa.h"

struct tsi_kept_block {
    struct tsi_kept_block *older;
    struct tsi_kept_block *newer;
    struct tsi_kept_block *older_alike;
    struct tsi_kept_block *newer_alike;
    void *memory;
    size_t bytes;
    uint64_t key;
    uint64_t since_ns;
};

static uint64_t
key_of(size_t bytes, int home)
{
    return (uint64_t)bytes * TSI_NUMA_NODES_MAX + (uint64_t)home;
}

// The key of an impossibly large size wraps around, so the size is compared too.
static struct tsi_kept_block *
find_at(const struct tsi_kept *kept, size_t bytes, int home)
{
    const uint64_t *found = tsi_map_get(&kept->by_bytes, key_of(bytes, home));
    struct tsi_kept_block *block =
        found != NULL ? (struct tsi_kept_block *)(uintptr_t)*found : NULL;
    return block != NULL && block->bytes == bytes ? block : NULL;
}

static struct tsi_kept_block *
find_block(const struct tsi_kept *kept, size_t bytes, int node)
{
    struct tsi_kept_block *block = NULL;
    for (int i = 0; block == NULL && i <= kept->home_max; i++) {
        block = find_at(kept, bytes, (node + i) % (kept->home_max + 1));
    }
    return block;
}

// When memory is out, the home stays 0, which only costs speed.
void
tsi_kept_set_home(struct tsi_kept *kept, const void *memory, int node)
{
    if (node == 0) {
        tsi_map_remove(&kept->homes, (uintptr_t)memory);
    } else if (tsi_map_put(&kept->homes, (uintptr_t)memory, (uint64_t)node) &&
               node > kept->home_max) {
        kept->home_max = node;
    }
}

bool
tsi_kept_put(struct tsi_kept *kept, void *memory, size_t bytes)
{
    struct tsi_kept_block *fresh = tsi_alloc(sizeof *fresh);
    const uint64_t *found = tsi_map_get(&kept->homes, (uintptr_t)memory);
    const int home = found != NULL ? (int)*found : 0;
    const uint64_t key = key_of(bytes, home);
    struct tsi_kept_block *alike = find_at(kept, bytes, home);
    if (fresh == NULL || !tsi_map_put(&kept->by_bytes, key, (uint64_t)(uintptr_t)fresh)) {
        tsi_free(fresh);
        return false;
    }
    *fresh = (struct tsi_kept_block){.older = kept->newest,
                                     .older_alike = alike,
                                     .memory = memory,
                                     .bytes = bytes,
                                     .key = key,
                                     .since_ns = tsi_clock_ns()};
    if (alike != NULL) {
        alike->newer_alike = fresh;
    }
    if (kept->newest != NULL) {
        kept->newest->newer = fresh;
    } else {
        kept->oldest = fresh;
    }
    kept->newest = fresh;
    kept->bytes += bytes;
    return true;
}

// Takes the block out of both lists; its memory.
static void *
remove_block(struct tsi_kept *kept, struct tsi_kept_block *block)
{
    if (block->newer_alike != NULL) {
        block->newer_alike->older_alike = block->older_alike;
    } else if (block->older_alike != NULL) {
        // A key that is there takes no memory.
        (void)tsi_map_put(&kept->by_bytes, block->key, (uint64_t)(uintptr_t)block->older_alike);
    } else {
        tsi_map_remove(&kept->by_bytes, block->key);
    }
    if (block->older_alike != NULL) {
        block->older_alike->newer_alike = block->newer_alike;
    }
    if (block->newer != NULL) {
        block->newer->older = block->older;
    } else {
        kept->newest = block->older;
    }
    if (block->older != NULL) {
        block->older->newer = block->newer;
    } else {
        kept->oldest = block->newer;
    }
    void *memory = block->memory;
    kept->bytes -= block->bytes;
    tsi_free(block);
    return memory;
}

bool
tsi_kept_has(const struct tsi_kept *kept, size_t bytes)
{
    return find_block(kept, bytes, 0) != NULL;
}

void *
tsi_kept_take(struct tsi_kept *kept, size_t bytes, int node)
{
    struct tsi_kept_block *block = find_block(kept, bytes, node);
    return block != NULL ? remove_block(kept, block) : NULL;
}

size_t
tsi_kept_find_size(const struct tsi_kept *kept, size_t least, size_t most)
{
    enum { LOOKED_AT_MAX = 256 };
    size_t found = 0;
    // Usually many blocks have few sizes, so the table is much faster to search than the list.
    if (kept->by_bytes.capacity <= LOOKED_AT_MAX) {
        size_t cursor = 0;
        for (uint64_t key, value; tsi_map_next(&kept->by_bytes, &cursor, &key, &value);) {
            const size_t bytes = key / TSI_NUMA_NODES_MAX;
            if (bytes >= least && bytes <= most) {
                found = most = bytes;
            }
        }
        return found;
    }
    const struct tsi_kept_block *block = kept->newest;
    for (int i = 0; i < LOOKED_AT_MAX && block != NULL; i++, block = block->older) {
        if (block->bytes >= least && block->bytes <= most) {
            found = most = block->bytes;
        }
    }
    return found;
}

bool
tsi_kept_was_evicted(const struct tsi_kept *kept, size_t bytes)
{
    bool was = false;
    for (int i = 0; i < TSI_KEPT_EVICTED_MAX; i++) {
        was = was || kept->evicted[i] == bytes;
    }
    return was;
}

bool
tsi_kept_has_older(const struct tsi_kept *kept, uint64_t age_ns)
{
    return kept->oldest != NULL && tsi_clock_ns() - kept->oldest->since_ns >= age_ns;
}

void *
tsi_kept_take_oldest(struct tsi_kept *kept, size_t *bytes)
{
    struct tsi_kept_block *block = kept->oldest;
    if (block == NULL) {
        return NULL;
    }
    *bytes = block->bytes;
    if (!tsi_kept_was_evicted(kept, block->bytes)) {
        kept->evicted[kept->evicted_count++ % TSI_KEPT_EVICTED_MAX] = block->bytes;
    }
    return remove_block(kept, block);
}
