// SPDX-License-Identifier: Apache-2.0
//
// Files of AWS profiles. Every entry lies within one line of the input, and is found again.

#include <string.h>

#include "engine/base/memory.h"
#include "engine/storage/backend/ini.h"
#include "tests/fuzz/fuzz.h"

unsigned long fuzz_taken;

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    struct tsi_ini ini = {0};
    char *text = tsi_calloc(byte_count + 1, 1);
    require(text != NULL, "out of memory");
    if (byte_count > 0) {
        memcpy(text, bytes, byte_count);
    }
    fuzz_taken += tsi_ini_parse(&ini, text, NULL) == TESS_OK;
    for (size_t i = 0; i < ini.entries.count; i++) {
        const struct tsi_ini_entry *entry = &ini.entries.items[i];
        require(strchr(entry->value, '\n') == NULL, "a value has two lines");
        require(memmem(bytes, byte_count, entry->value, strlen(entry->value)) != NULL,
                "a value is not in the file");
        require(tsi_ini_find(&ini, entry->section, entry->parent, entry->name) != NULL,
                "an entry is not found");
    }
    tsi_vec_fini(&ini.entries);
    tsi_free(text);
    return 0;
}
