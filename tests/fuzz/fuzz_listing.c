// SPDX-License-Identifier: Apache-2.0
//
// Pages of a bucket's listing. No name leads out of the folder that was listed, and a page that is
// cut before its end is refused.

#include <string.h>

#include "engine/storage/backend/listing.h"
#include "tests/fuzz/fuzz.h"

#define END "</ListBucketResult"

unsigned long fuzz_taken;

static bool
parse(const uint8_t *bytes, size_t byte_count)
{
    struct tsi_arena arena = {0};
    struct tsi_listing page = {.names = {.arena = &arena}};
    const bool is_taken =
        tsi_listing_parse(&page, (struct tsi_span){bytes, byte_count}, "a/", NULL) == TESS_OK;
    for (size_t i = 0; i < page.names.list.count; i++) {
        const char *name = page.names.list.items[i];
        require(name[0] != '\0' && name[0] != '/' && strncmp(name, "../", 3) != 0 &&
                    strstr(name, "/../") == NULL,
                "a name leads out of the folder");
    }
    require(page.token == NULL || page.token[0] != '\0', "a token leads to the first page");
    tsi_vec_fini(&page.names.list);
    tsi_arena_fini(&arena);
    return is_taken;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    if (parse(bytes, byte_count)) {
        const uint8_t *end = memmem(bytes, byte_count, END, strlen(END));
        require(end != NULL && !parse(bytes, (size_t)(end - bytes)), "a part of a page is taken");
        fuzz_taken++;
    }
    return 0;
}
