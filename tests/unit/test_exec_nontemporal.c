// SPDX-License-Identifier: Apache-2.0
//
// Tiles that gather in a block arrive where they go, whatever their sizes and their order, and
// nothing arrives beside them.

#include <criterion/criterion.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/exec/tiles/nontemporal.h"

enum { BYTES = 1 << 20 };

static unsigned char
byte_at(size_t i)
{
    return (unsigned char)(i * 131 + i / 251 + 1);
}

static void
put(struct tsi_nontemporal *stores, unsigned char *out, size_t from, size_t count)
{
    unsigned char *place = tsi_nontemporal_place(stores, out + from, count);
    for (size_t i = 0; i < count; i++) {
        place[i] = byte_at(from + i);
    }
}

// Tiles of `count` bytes, each `step` after the one before; bytes between them stay as they are.
static void
check(size_t count, size_t step, bool has_block)
{
    unsigned char *out = tsi_alloc(BYTES);
    struct tsi_nontemporal stores = {.block =
                                         has_block ? tsi_alloc(TSI_NONTEMPORAL_BLOCK_BYTES) : NULL};
    cr_assert(out != NULL);
    memset(out, 0, BYTES);
    size_t end = 0;
    for (size_t at = 8; at + count <= BYTES - 8; at += step) {
        put(&stores, out, at, count);
        end = at + count;
    }
    tsi_nontemporal_close(&stores);
    for (size_t i = 0; i < BYTES; i++) {
        const bool is_written = i >= 8 && i < end && (i - 8) % step < count;
        cr_assert_eq(out[i], is_written ? byte_at(i) : 0, "tiles of %zu, byte %zu", count, i);
    }
    tsi_free(stores.block);
    tsi_free(out);
}

Test(exec_nontemporal, tiles_one_after_the_other)
{
    check(16384, 16384, true);
    check(1504 * 8, 1504 * 8, true);
    check(1000, 1000, true);
    check(24, 24, true);
    check(TSI_NONTEMPORAL_BLOCK_BYTES, TSI_NONTEMPORAL_BLOCK_BYTES, true);
}

Test(exec_nontemporal, tiles_with_gaps)
{
    check(4096, 5000, true);
    check(8, 24, true);
}

Test(exec_nontemporal, tiles_larger_than_the_block)
{
    check(TSI_NONTEMPORAL_BLOCK_BYTES + 8, TSI_NONTEMPORAL_BLOCK_BYTES + 8, true);
}

Test(exec_nontemporal, without_a_block_in_place)
{
    check(1000, 1000, false);
    check(1000, 1500, false);
}

Test(exec_nontemporal, large_and_small_in_turn)
{
    unsigned char *out = tsi_alloc(BYTES);
    struct tsi_nontemporal stores = {.block = tsi_alloc(TSI_NONTEMPORAL_BLOCK_BYTES)};
    cr_assert(out != NULL && stores.block != NULL);
    put(&stores, out, 0, 100);
    put(&stores, out, 100, TSI_NONTEMPORAL_BLOCK_BYTES + 100);
    put(&stores, out, TSI_NONTEMPORAL_BLOCK_BYTES + 200, 300);
    tsi_nontemporal_close(&stores);
    for (size_t i = 0; i < TSI_NONTEMPORAL_BLOCK_BYTES + 500; i++) {
        cr_assert_eq(out[i], byte_at(i), "byte %zu", i);
    }
    tsi_free(stores.block);
    tsi_free(out);
}
