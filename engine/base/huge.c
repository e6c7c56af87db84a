// SPDX-License-Identifier: Apache-2.0
//
// By default, MADV_HUGEPAGE has no effect on a memory file. MADV_COLLAPSE of Linux 6.1 has, if each
// huge page has a small one to begin with. It ignores the system's setting, so that is read here.

#include "engine/base/huge.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25
#endif

// A failure may have taken long, because the system has tried to compact its memory.
#define PAUSE_NS (10 * TSI_SECOND)

static _Atomic(uint64_t) next_attempt_ns = UINT64_MAX;

void *
tsi_huge_map(size_t bytes, int protection)
{
    const bool has_room = bytes >= TSI_HUGE_BYTES && bytes <= SIZE_MAX - TSI_HUGE_BYTES;
    const size_t spare = has_room ? TSI_HUGE_BYTES : 0;
    unsigned char *range =
        mmap(NULL, bytes + spare, protection, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (range == MAP_FAILED) {
        return NULL;
    }
    const size_t before = has_room ? -(uintptr_t)range % TSI_HUGE_BYTES : 0;
    if (before > 0) {
        munmap(range, before);
    }
    if (has_room) {
        munmap(range + before + bytes, spare - before);
    }
    return range + before;
}

static void
read_setting(void)
{
    char line[64];
    FILE *file = fopen("/sys/kernel/mm/transparent_hugepage/enabled", "re");
    if (file == NULL) {
        return;
    }
    if (fgets(line, sizeof line, file) != NULL && strstr(line, "[never]") == NULL) {
        next_attempt_ns = 0;
    }
    fclose(file);
}

void
tsi_huge_fill_shared(void *pages, size_t bytes)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, read_setting);
    const size_t before = -(uintptr_t)pages % TSI_HUGE_BYTES;
    if (bytes < before + TSI_HUGE_BYTES || tsi_clock_ns() < next_attempt_ns) {
        return;
    }
    unsigned char *first = (unsigned char *)pages + before;
    const size_t count = (bytes - before) / TSI_HUGE_BYTES;
    for (size_t i = 0; i < count; i++) {
        if (!tsi_fill_pages(first + i * TSI_HUGE_BYTES, 1)) {
            return;
        }
    }
    if (madvise(first, count * TSI_HUGE_BYTES, MADV_COLLAPSE) != 0 && errno != EAGAIN) {
        next_attempt_ns = tsi_clock_ns() + PAUSE_NS;
    }
}
