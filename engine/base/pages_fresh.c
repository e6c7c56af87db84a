// SPDX-License-Identifier: Apache-2.0
//
// Small blocks are parts of segments (segments.c), large ones mappings of their own, or places in
// the file (pages_file.c). What is free of it has no memory: it is given back to the system by a
// hole in the file. That is why the file is not sealed against writing, which would forbid holes as
// well; others get a descriptor that only reads. Fresh parts are filled by one call, which is
// several times faster than a fault for each page, and tells that memory is out instead of ending
// the process.

#include "engine/base/pages_fresh.h"

#include <sys/mman.h>
#include <unistd.h>

#include "engine/base/huge.h"
#include "engine/base/memory.h"
#include "engine/base/pages_file.h"
#include "engine/base/segments.h"

static size_t
round_up(size_t bytes, size_t step)
{
    return (bytes + step - 1) / step * step;
}

size_t
tsi_pages_fresh_whole_bytes(size_t bytes)
{
    static _Atomic(size_t) page; // asked for once, or twice
    size_t step = atomic_load_explicit(&page, memory_order_relaxed);
    if (step == 0) {
        step = (size_t)sysconf(_SC_PAGESIZE);
        atomic_store_explicit(&page, step, memory_order_relaxed);
    }
    return round_up(bytes, step);
}

size_t
tsi_pages_fresh_block_bytes(size_t bytes)
{
    const size_t whole = tsi_pages_fresh_whole_bytes(bytes);
    return tsi_pages_fresh_is_small(whole) ? whole : round_up(bytes, TSI_PAGES_STEP);
}

void
tsi_pages_fresh_give(void *pages, size_t block_bytes)
{
    if (tsi_pages_fresh_is_small(block_bytes)) {
        tsi_segments_give(pages, block_bytes);
    } else if (tsi_pages_file_has(pages)) {
        tsi_pages_file_give(pages, block_bytes);
    } else {
        munmap(pages, block_bytes);
    }
}

void
tsi_pages_fresh_shorten(void *pages, size_t block_bytes, size_t smaller_bytes)
{
    unsigned char *end = (unsigned char *)pages + smaller_bytes;
    if (tsi_pages_fresh_is_small(block_bytes)) {
        tsi_segments_give_end(end, block_bytes - smaller_bytes);
    } else if (tsi_pages_file_has(pages)) {
        tsi_pages_file_give_end(end, block_bytes - smaller_bytes);
    } else {
        munmap(end, block_bytes - smaller_bytes);
    }
}

// A block begins at a huge page, so that only its end has small ones. These are filled at once.
static void *
map_private(size_t bytes, size_t filled_bytes)
{
    unsigned char *pages = tsi_huge_map(bytes, PROT_READ | PROT_WRITE);
    if (pages == NULL) {
        return NULL;
    }
    (void)madvise(pages, bytes, MADV_HUGEPAGE);
    const size_t huge = bytes / TSI_HUGE_BYTES * TSI_HUGE_BYTES;
    if (filled_bytes > huge) {
        (void)tsi_fill_pages(pages + huge, filled_bytes - huge);
    }
    return pages;
}

void *
tsi_pages_fresh_take(size_t block_bytes, size_t filled_bytes)
{
    if (tsi_pages_fresh_is_small(block_bytes)) {
        return tsi_segments_take(block_bytes);
    }
    void *pages = tsi_pages_file_take(block_bytes);
    if (pages == NULL) {
        return map_private(block_bytes, filled_bytes);
    }
    tsi_huge_fill_shared(pages, filled_bytes);
    if (!tsi_fill_pages(pages, filled_bytes)) {
        tsi_pages_file_give(pages, block_bytes);
        return NULL;
    }
    return pages;
}

static size_t
apart_bytes(size_t bytes)
{
    return tsi_pages_fresh_is_small(bytes) ? TSI_PAGES_SHARED_MIN
                                           : tsi_pages_fresh_block_bytes(bytes);
}

void *
tsi_pages_take_apart(size_t bytes)
{
    return tsi_pages_fresh_take(apart_bytes(bytes), tsi_pages_fresh_whole_bytes(bytes));
}

void
tsi_pages_give_apart(void *pages, size_t bytes)
{
    tsi_pages_fresh_give(pages, apart_bytes(bytes));
}
