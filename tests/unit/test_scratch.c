// SPDX-License-Identifier: Apache-2.0
//
// The pages of a thread's scratch memory.

#include <criterion/criterion.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "engine/exec/scratch.h"

Test(scratch, the_pages_that_kernels_prefetch_are_resident)
{
    enum { REGISTERS = 20, BYTES = 16000, AHEAD_BYTES = 16384 };
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    struct tsi_scratch scratch;
    tsi_scratch_open(&scratch);
    for (int i = 0; i < REGISTERS; i++) {
        unsigned char *const memory = tsi_scratch_take(&scratch, BYTES);
        cr_assert(memory != NULL);
        const unsigned char *const end = memory + BYTES + AHEAD_BYTES;
        for (unsigned char *at = memory + page - (uintptr_t)memory % page; at < end; at += page) {
            unsigned char state = 0;
            cr_assert(mincore(at, 1, &state) == 0 && (state & 1) != 0);
        }
    }
    tsi_scratch_close(&scratch);
}

Test(scratch, taking_more_memory_leaves_earlier_memory_unchanged)
{
    enum { PARTS = 16, BYTES = 50001 }; // more than the thread's block holds
    static unsigned char expected[BYTES];
    void *parts[PARTS];
    struct tsi_scratch scratch;
    tsi_scratch_open(&scratch);
    for (int i = 0; i < PARTS; i++) {
        parts[i] = tsi_scratch_take(&scratch, BYTES);
        cr_assert(parts[i] != NULL);
        memset(parts[i], i + 1, BYTES);
    }
    for (int i = 0; i < PARTS; i++) {
        memset(expected, i + 1, BYTES);
        cr_assert(memcmp(parts[i], expected, BYTES) == 0);
    }
    tsi_scratch_close(&scratch);
}
