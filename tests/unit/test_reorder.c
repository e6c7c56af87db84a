// SPDX-License-Identifier: Apache-2.0
//
// Blocks leave in one order, however they arrive and wherever they wait.

#include <criterion/criterion.h>

#include <string.h>

#include "engine/storage/reorder.h"

static tess_status
append(void *text, struct tsi_span block, struct tsi_error *)
{
    memcpy(strchr(text, '\0'), block.data, block.bytes);
    return TESS_OK;
}

// Small letters are the blocks of one lane, and capitals those of another.
static tess_status
pass(const char *arrivals, size_t memory_bytes, const char *path, char *text)
{
    struct tsi_reorder *reorder = tsi_reorder_new(append, path, memory_bytes);
    cr_assert(tsi_reorder_add_lane(reorder, 4, text) == 0);
    cr_assert(tsi_reorder_add_lane(reorder, 2, text) == 1);
    for (const unsigned char *c = (const unsigned char *)arrivals; *c != '\0'; c++) {
        tsi_reorder_put(reorder, *c < 'a', *c - (*c < 'a' ? 'A' : 'a'), (struct tsi_span){c, 1},
                        NULL);
    }
    const tess_status status = tsi_reorder_finish(reorder, NULL);
    tsi_reorder_free(reorder);
    return status;
}

Test(reorder, late_and_repeated_blocks_do_not_change_the_order)
{
    const char *const arrivals[] = {"aAbcBd", "dBcbAa", "BBAaadcdbA"};
    for (size_t i = 0; i < 3; i++) {
        for (size_t memory_bytes = 0; memory_bytes <= 6; memory_bytes++) {
            char text[16] = "";
            cr_assert(pass(arrivals[i], memory_bytes, "/tmp/file", text) == TESS_OK);
            cr_assert_str_eq(text, "aAbcBd");
        }
    }
}

Test(reorder, a_missing_block_or_spool_is_a_failure)
{
    char text[16] = "";
    cr_assert(pass("abdAB", 6, "/tmp/file", text) == TESS_EINVAL);
    cr_assert(pass("dcbaAB", 0, "/dev/null/file", text) == TESS_EIO);
}
