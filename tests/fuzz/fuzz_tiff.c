// SPDX-License-Identifier: Apache-2.0
//
// TIFF files. The chunks of an array that is accepted lie inside the file, and small ones are
// decoded.

#include <stdlib.h>

#include "engine/storage/tiff/tiff.h"
#include "tests/fuzz/store_file.h"

enum { DECODED_BYTES_MAX = 1 << 20, DECODED_COUNT_MAX = 8 };

unsigned long fuzz_taken;

static void
check_chunks(const struct tsi_entry *entry, const uint8_t *bytes, size_t byte_count)
{
    const struct tsi_codecs *codecs = &entry->layout.codecs;
    for (size_t i = 0; i < entry->table.rows.count; i++) {
        const struct tsi_chunk_table_row row = entry->table.rows.items[i];
        require((uint64_t)row.offset + row.bytes <= byte_count, "a chunk is beyond the file");
        require(row.chunk < tsi_chunk_table_count(&entry->layout), "a chunk is beyond the array");
        if (i < DECODED_COUNT_MAX && codecs->room_bytes <= DECODED_BYTES_MAX) {
            struct tsi_span chunk = {bytes + row.offset, row.bytes};
            unsigned char *spare = malloc(codecs->spare_bytes + 1);
            tsi_codecs_decode_start(codecs, &chunk, 1, spare, NULL, NULL);
            free(spare);
        }
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    static const char *const names[] = {"", "overview_1", "mask", "image_1", "@8,8"};
    const struct tsi_location location = {.backend = TSI_BACKEND_FILE, .path = "/input"};
    const struct tsi_objects objects = {.location = &location, .root = file_of(bytes, byte_count)};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct tsi_entry *entry = tsi_entry_new();
        require(entry != NULL, "no memory");
        if (tsi_tiff_describe(&objects, names[i], entry, NULL) == TESS_OK && entry->has_table &&
            entry->refusal.status == TESS_OK) {
            check_chunks(entry, bytes, byte_count);
            fuzz_taken += i == 0;
        }
        tess_entry_free(&entry->told);
    }
    return 0;
}
