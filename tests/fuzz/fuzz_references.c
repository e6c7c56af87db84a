// SPDX-License-Identifier: Apache-2.0
//
// kerchunk's JSON, up to the section of the array "a"; and the same bytes as a section. No file or
// server may be reached, so only chunks in the table itself are read.

#include <string.h>

#include "engine/storage/table/references.h"
#include "engine/storage/table/section.h"
#include "tests/fuzz/store_file.h"

unsigned long fuzz_taken;

static const char *const nothing[] = {NULL};
static const struct tsi_layout layout = {
    .name = "a", .shape = {2, {5, 7}}, .object = {2, 3}, .keys = TSI_KEYS_PLAIN};

static void
get_chunks(enum tsi_backend_id backend, const void *contents)
{
    const struct tsi_location location = {.backend = backend, .path = "", .contents = contents};
    const struct tsi_objects objects = {
        .location = &location, .prefix = "a", .access = {.allowed = nothing}};
    struct tsi_get gets[] = {{.key = "0.0", .bytes = 64},
                             {.key = "0.1", .is_range = true, .offset = -1, .bytes = 2}};
    tsi_objects_get(&objects, gets, 2, NULL);
    tsi_free(gets[0].into);
    tsi_free(gets[1].into);
}

static bool
read_section(const void *block, size_t bytes)
{
    struct tsi_section section = {.layout = &layout};
    const bool is_section = tsi_section_view((struct tsi_span){block, bytes}, &section);
    if (is_section) {
        get_chunks(TSI_BACKEND_TABLE, &section);
    }
    return is_section;
}

static void
read_array(const struct tsi_references *references)
{
    struct tsi_entry entry = {.layout = layout};
    uint64_t *words = NULL;
    size_t count = 0;
    get_chunks(TSI_BACKEND_REFERENCES, references);
    require(tsi_references_fill(references, &entry, NULL) == TESS_OK &&
                tsi_section_pack(&entry.table, &words, &count, NULL) == TESS_OK &&
                read_section(words, count * sizeof *words),
            "references that were accepted give no section");
    tsi_free(words);
    tsi_chunk_table_fini(&entry.table);
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    const struct tsi_objects objects = {.prefix = "", .root = file_of(bytes, byte_count)};
    struct tsi_ranges ranges = tsi_ranges_of(&objects);
    struct tsi_references *references = NULL;
    tsi_url_restrict(nothing, 0);
    if (tsi_references_new(&ranges, &references, NULL) == TESS_OK) {
        read_array(references);
        fuzz_taken++;
    }
    tsi_references_free(references);
    void *aligned = tsi_alloc(byte_count + 1);
    if (aligned != NULL && byte_count > 0) {
        fuzz_taken += read_section(memcpy(aligned, bytes, byte_count), byte_count);
    }
    tsi_free(aligned);
    return 0;
}
