// SPDX-License-Identifier: Apache-2.0
//
// Recipes of layouts, codecs and the indices of shards. An input is a count, so many integers of
// one byte each, and an object. That is read with exactly the memory that the layout declares.

#include <string.h>

#include "engine/storage/backend/zip.h"
#include "engine/storage/layout.h"
#include "tests/fuzz/store_file.h"

#define ELEMENTS_MAX 256

unsigned long fuzz_taken;

// As the only member of a zip file, which needs no directory.
static void
read_object(struct tsi_layout *layout, struct tsi_span object)
{
    uint8_t stored[2048] = {'P', 'K', 3, 4};
    const size_t header_bytes = 30;
    object.bytes %= sizeof stored - header_bytes;
    memcpy(stored + header_bytes, object.data, object.bytes);
    struct tsi_zip_member member = {
        .name = "", .stored_bytes = object.bytes, .bytes = object.bytes};
    struct tsi_zip zip = {.members = {&member, 1, 1}};
    const struct tsi_objects objects = {.location = &layout->location,
                                        .prefix = "",
                                        .root = file_of(stored, header_bytes + object.bytes),
                                        .zip = &zip};
    tsi_codec_crc32(object, &member.crc, NULL);
    layout->location.backend = TSI_BACKEND_ZIP;
    layout->keys = TSI_KEYS_NAME;
    unsigned char *workspace = malloc(tsi_layout_read_memory(layout).own_bytes);
    void *elements = malloc((size_t)layout->inner_count * layout->codecs.bytes[0]);
    const struct tsi_part part =
        tsi_part_whole(layout->shape.ndim, layout->object, layout->item_bytes, elements);
    tsi_layout_read(layout, &objects, &part, workspace, NULL);
    free(elements);
    free(workspace);
}

// Of the codecs that are ours: what they make, they take.
static void
check_round_trip(const struct tsi_codecs *codecs, struct tsi_span chunk)
{
    if (codecs->exact_count < codecs->count || chunk.bytes < codecs->bytes[0]) {
        return;
    }
    unsigned char *spare = malloc(2 * codecs->spare_bytes + 1);
    chunk.bytes = codecs->bytes[0];
    require(tsi_codecs_encode(codecs, &chunk, spare + codecs->spare_bytes, NULL, NULL) != TESS_OK ||
                tsi_codecs_decode(codecs, &chunk, spare, NULL, NULL) == TESS_OK,
            "what was encoded is refused");
    free(spare);
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    if (byte_count == 0 || bytes[0] >= byte_count) {
        return 0;
    }
    int64_t integers[UINT8_MAX];
    for (size_t i = 0; i < bytes[0]; i++) {
        const int64_t byte = bytes[1 + i];
        integers[i] = byte < 128 ? byte : byte < 191 ? INT64_C(1) << (byte - 128) : byte - 256;
    }
    const tess_arguments arguments = {
        .integers = integers, .integer_count = bytes[0], .bytes = "", .byte_count = 1};
    const struct tsi_span object = {bytes + 1 + bytes[0], byte_count - 1 - bytes[0]};
    struct tsi_recipe recipe = {.source = &arguments};
    struct tsi_layout layout = {0};
    tsi_layout_pass(&recipe, &layout);
    if (!recipe.has_failed && layout.inner_count <= ELEMENTS_MAX &&
        layout.codecs.room_bytes + layout.index_codecs.room_bytes <= 16 * ELEMENTS_MAX) {
        fuzz_taken++;
        read_object(&layout, object);
        check_round_trip(&layout.codecs, object);
    }
    return 0;
}
