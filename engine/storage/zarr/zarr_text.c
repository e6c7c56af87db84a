// SPDX-License-Identifier: Apache-2.0
//
// The details of an array whose elements have no dtype. Text is decoded. Other arrays are certainly
// equal if they have the same encoding and the same stored chunks, so these stand for the elements.

#include "engine/base/saturate.h"
#include "engine/storage/zarr/zarr_strings.h"

#define CHUNKS_MAX 65536

static tess_status
add_encoding(const struct tsi_zarr_node *node, struct tsi_entry *entry, struct tsi_error *error)
{
    json_t *document = json_copy(node->document);
    json_object_del(document, "attributes");
    const char *printed = tsi_json_print(&entry->arena, document);
    json_decref(document);
    if (printed == NULL) {
        return tsi_entry_no_memory(error);
    }
    tsi_text_add(&entry->details.text, "%s", printed);
    return TESS_OK;
}

static tess_status
add_chunk(const struct tsi_objects *array, const char *key, struct tsi_text *text,
          struct tsi_error *error)
{
    struct tsi_get get = {.key = key, .bytes = TSI_STRINGS_BYTES_MAX};
    const tess_status status = tsi_objects_get(array, &get, 1, error);
    if (status == TESS_OK && !get.is_missing) {
        tsi_text_add(text, "%s %zu ", key, get.bytes);
        tsi_text_append(text, (const char *)get.into, get.bytes);
    }
    tsi_free(get.into);
    return status;
}

static tess_status
add_stored(const struct tsi_objects *array, const struct tsi_zarr_node *node,
           struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_layout *layout = &entry->layout;
    layout->shape = entry->told.shape;
    if (tsi_zarr_grid(node, entry) != TESS_OK) {
        return TESS_OK;
    }
    int64_t counts[TESS_NDIM_MAX] = {0};
    uint64_t count = 1;
    for (int a = 0; a < layout->shape.ndim; a++) {
        counts[a] = layout->chunk[a] > 0 ? (layout->shape.size[a] - 1) / layout->chunk[a] + 1 : 0;
        count = tsi_saturate_multiply(count, (uint64_t)counts[a]);
    }
    entry->details.has_text = count <= CHUNKS_MAX;
    int64_t place[TESS_NDIM_MAX] = {0};
    tess_status status = add_encoding(node, entry, error);
    for (uint64_t i = 0; i < count && status == TESS_OK && entry->details.has_text; i++) {
        char key[TSI_LAYOUT_KEY_MAX];
        tsi_layout_key(layout, place, key);
        status = add_chunk(array, key, &entry->details.text, error);
        entry->details.has_text = entry->details.text.count <= TSI_STRINGS_BYTES_MAX;
        for (int a = layout->shape.ndim - 1; a >= 0 && ++place[a] == counts[a]; a--) {
            place[a] = 0;
        }
    }
    return status;
}

tess_status
tsi_zarr_text(const struct tsi_objects *objects, const char *name, const struct tsi_zarr_node *node,
              struct tsi_entry *entry, struct tsi_error *error)
{
    const tess_status status = tsi_zarr_strings_describe(node, entry, error);
    if (status != TESS_OK || !entry->wants_details) {
        return status;
    }
    struct tsi_objects array = *objects;
    array.prefix = name;
    if (entry->string_type.is_text) {
        struct tsi_error cause;
        if (tsi_zarr_strings_read(&array, node, entry, &cause) == TESS_OK) {
            return TESS_OK;
        }
        if (!cause.is_unsupported) {
            tsi_error_prefix(&cause, "/%s", name);
            return tsi_error_copy(error, &cause);
        }
        entry->refusal = cause;
    }
    return add_stored(&array, node, entry, error);
}
