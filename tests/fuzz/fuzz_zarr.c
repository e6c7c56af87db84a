// SPDX-License-Identifier: Apache-2.0
//
// The documents of Zarr. What is taken for an array is the same array to a task, and its attributes
// are printed as what was read.

#include <string.h>

#include "engine/storage/netcdf/cf.h"
#include "engine/storage/zarr/zarr_strings.h"
#include "tests/fuzz/fuzz.h"

unsigned long fuzz_taken;

static void
check_travels(struct tsi_layout *layout)
{
    struct tsi_recipe written = {0};
    struct tsi_layout arrived = {0};
    layout->location.path = "";
    tsi_layout_pass(&written, layout);
    const tess_arguments arguments = tsi_recipe_arguments(&written);
    struct tsi_recipe read = {.source = &arguments};
    tsi_layout_pass(&read, &arrived);
    require(!read.has_failed && read.at == arguments.integer_count, "a task refuses the layout");
    require(tsi_layout_write_memory(&arrived).own_bytes ==
                tsi_layout_write_memory(layout).own_bytes,
            "a task needs other memory");
    tsi_recipe_fini(&written);
}

static void
check_prints(struct tsi_entry *entry)
{
    json_t *again = NULL;
    require(tsi_entry_finish(entry, NULL) == TESS_OK, "attributes are not printed");
    const char *text = entry->told.attributes;
    tsi_json_parse((struct tsi_span){(const uint8_t *)text, strlen(text)}, "", &again, NULL);
    require(json_equal(again, entry->attributes), "printed attributes are others");
    json_decref(again);
}

static void
check_text_layout(const struct tsi_zarr_node *node, struct tsi_entry *entry)
{
    struct tsi_entry *stand_in = tsi_entry_new();
    tess_strings chunk;
    require(stand_in != NULL && tsi_zarr_strings_describe(node, entry, NULL) == TESS_OK,
            "no memory");
    tsi_zarr_strings_parse(node, &entry->string_type.form, stand_in);
    if (stand_in->refusal.status == TESS_OK &&
        tsi_zarr_strings_measure(&entry->string_type.form, &stand_in->layout, &chunk, NULL) ==
            TESS_OK) {
        require(stand_in->layout.codecs.bytes[0] <= TSI_STRINGS_BYTES_MAX, "a chunk is too large");
    }
    tess_entry_free(&stand_in->told);
}

// Takes the input for a chunk of "vlen-utf8", and for a string in UTF-32.
static void
check_text_chunk(struct tsi_span chunk)
{
    struct tsi_span cells[UINT8_MAX];
    struct tsi_error error;
    tess_strings *strings = NULL;
    if (tsi_zarr_strings_split(chunk, chunk.data[0], cells)) {
        tsi_strings_unpack(TESS_STRINGS(.shape = {1, {chunk.data[0]}}), cells, &strings, &error);
        (void)tsi_strings_are_utf8(strings);
    } else if (tsi_strings_unpack(TESS_STRINGS(.width = (int64_t)chunk.bytes / 4), chunk.data,
                                  &strings, &error) == TESS_OK) {
        require(tsi_strings_are_utf8(strings), "UTF-32 becomes invalid UTF-8");
    }
    tess_strings_free(strings);
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    if (byte_count >= sizeof(uint32_t)) {
        check_text_chunk((struct tsi_span){bytes, byte_count});
    }
    struct tsi_zarr_node node = {.is_array = true};
    if (tsi_json_parse((struct tsi_span){bytes, byte_count}, "", &node.document, NULL) != TESS_OK) {
        return 0;
    }
    struct tsi_entry *entry = tsi_entry_new();
    struct tsi_cf cf;
    require(entry != NULL, "no memory");
    node.format = json_object_get(node.document, "node_type") != NULL ? 3 : 2;
    tsi_zarr_parse(&node, entry);
    if (entry->refusal.status == TESS_OK) {
        fuzz_taken++;
        check_travels(&entry->layout);
        check_prints(entry);
        tsi_cf_read(entry, &cf, NULL);
    } else if (entry->refusal.status == TESS_EDTYPE) {
        check_text_layout(&node, entry);
    }
    tess_entry_free(&entry->told);
    tsi_zarr_node_fini(&node);
    return 0;
}
