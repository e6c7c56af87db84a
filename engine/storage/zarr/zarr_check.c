// SPDX-License-Identifier: Apache-2.0
//
// Whether the documents of an array still describe the layout that it had when it was opened.

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/storage/zarr/zarr.h"
#include "engine/storage/zarr/zarr_edges.h"

// Edges beyond `then` do not count. If it belongs to an append, it may have an edge that the
// document gets only at the commit.
static bool
has_same_edges(const struct tsi_layout *then, struct tsi_entry *now)
{
    bool is_same = tsi_zarr_edges_cover(now, &then->shape, NULL) == TESS_OK;
    for (int a = 0; a < then->shape.ndim && is_same; a++) {
        is_same = tsi_edges_agree(&then->edges[a], &now->layout.edges[a], then->shape.size[a]);
    }
    return is_same;
}

// Metadata that was given may spell the settings of a compressor in another way than the store
// does. Decoding does not depend on them.
static void
forget_compression(struct tsi_codecs *codecs)
{
    for (int i = 0; i < codecs->count; i++) {
        const enum tsi_codec_kind kind = codecs->codec[i].kind;
        if (kind == TSI_CODEC_BLOSC || kind == TSI_CODEC_ZSTD) {
            codecs->codec[i] = (struct tsi_codec){.kind = kind};
        }
        codecs->codec[i].level = 0;
    }
}

// Compares the recipes, after making equal what does not decide the meaning of a chunk's bytes.
static bool
has_same_encoding(const struct tsi_layout *then, struct tsi_layout *now)
{
    struct tsi_layout copy = *then;
    struct tsi_recipe recipes[2] = {{0}, {0}};
    if (now->shape.ndim != then->shape.ndim) {
        return false;
    }
    copy.shape = now->shape;
    now->location = then->location;
    now->name = then->name;
    now->missing_is_error = then->missing_is_error;
    now->salvages = then->salvages;
    now->records = then->records;
    now->keeps_fill = then->keeps_fill;
    now->may_merge = then->may_merge;
    now->write_id = then->write_id;
    now->packing = then->packing != 0 ? now->packing : 0;
    now->meaning = then->meaning != 0 ? now->meaning : 0;
    if (then->location.has_given_metadata) {
        forget_compression(&copy.codecs);
        forget_compression(&now->codecs);
    }
    tsi_layout_forget_edges(&copy);
    tsi_layout_forget_edges(now);
    tsi_layout_pass(&recipes[0], &copy);
    tsi_layout_pass(&recipes[1], now);
    const size_t count = recipes[0].integers.count;
    const bool is_same =
        !recipes[0].has_failed && !recipes[1].has_failed && count == recipes[1].integers.count &&
        memcmp(recipes[0].integers.items, recipes[1].integers.items, count * sizeof(int64_t)) == 0;
    tsi_recipe_fini(&recipes[0]);
    tsi_recipe_fini(&recipes[1]);
    return is_same;
}

tess_status
tsi_zarr_compare(const struct tsi_zarr_node *node, const struct tsi_layout *layout,
                 const tess_shape *least, struct tsi_error *error)
{
    struct tsi_entry *entry = tsi_entry_new();
    if (entry == NULL) {
        return tsi_entry_no_memory(error);
    }
    if (node->is_array) {
        tsi_zarr_parse(node, entry);
    }
    bool is_same = node->is_array && entry->refusal.status == TESS_OK &&
                   has_same_edges(layout, entry) && has_same_encoding(layout, &entry->layout);
    for (int a = 0; a < least->ndim && is_same; a++) {
        is_same = entry->layout.shape.size[a] >= least->size[a];
    }
    // The library that has given the metadata may accept a document that the engine does not.
    const bool is_unknown = layout->location.has_given_metadata && entry->refusal.is_unsupported;
    tess_entry_free((tess_entry *)entry);
    if (is_unknown) {
        return tsi_error_unsupported(error, TESS_EFORMAT, "the stored metadata is not supported");
    }
    return is_same
               ? TESS_OK
               : tsi_error_set(error, TESS_EFORMAT, "the array has changed since it was opened%s",
                               tsi_backend_of(&layout->location)->is_remote
                                   ? ", or its consolidated metadata is out of date"
                                   : "");
}

static bool
is_unchanged(const struct tsi_objects *objects, const struct tsi_get *gets, int count)
{
    const struct tsi_backend *backend = tsi_backend_of(objects->location);
    bool is = backend->is_unchanged != NULL;
    for (int i = 0; i < count && is; i++) {
        is = backend->is_unchanged(objects, gets[i].key);
    }
    return is;
}

// The document of a rectilinear grid grows with the number of tasks, so a thread does not parse the
// one that it has accepted last for the same recipe.
static thread_local uint64_t accepted_mark;

// Returns 0 if the check is not to be remembered.
static uint64_t
mark_check(const tess_task *task, const struct tsi_get *document, bool is_read)
{
    if (task == NULL || document->is_missing) {
        return 0;
    }
    const tess_arguments *recipe = &task->arguments;
    const uint64_t words[] = {
        tsi_checksum(recipe->integers, recipe->integer_count * sizeof(int64_t)),
        tsi_checksum(document->into, document->bytes), is_read};
    return tsi_checksum(words, sizeof words);
}

// The reader may have had attributes from consolidated metadata that the array itself has never
// had. That is no change, as long as the consolidated metadata still has them.
static tess_status
compare_for_reading(const struct tsi_objects *objects, struct tsi_zarr_node *node,
                    const struct tsi_layout *layout, struct tsi_error *error)
{
    if (tsi_zarr_compare(node, layout, &layout->shape, nullptr) == TESS_OK) {
        return TESS_OK;
    }
    const struct tsi_backend *backend = tsi_backend_of(&layout->location);
    if (backend->descend != nullptr &&
        (layout->location.has_given_metadata || backend->is_remote)) {
        tsi_zarr_complete(objects, node);
    }
    return tsi_zarr_compare(node, layout, &layout->shape, error);
}

// A reader may decode by the attributes that the array had when it was opened, so it compares
// them too. Format 2 keeps them in a second document.
tess_status
tsi_zarr_check_document(const struct tsi_objects *objects, const struct tsi_layout *layout,
                        bool is_read, struct tsi_error *error)
{
    struct tsi_get gets[] = {{.key = layout->witness, .bytes = TSI_JSON_BYTES_MAX},
                             {.key = ".zattrs", .bytes = TSI_JSON_BYTES_MAX}};
    struct tsi_zarr_node node = {.format = layout->witness[0] == '.' ? 2 : 3, .is_array = true};
    const int count = node.format == 2 && (layout->packing | layout->meaning) != 0 ? 2 : 1;
    if (layout->witness[0] == '\0' || is_unchanged(objects, gets, count)) {
        return TESS_OK;
    }
    json_t **const documents[] = {&node.document, &node.attributes};
    tess_status status = tsi_objects_get(objects, gets, count, error);
    const bool may_be_long = status == TESS_OK && count == 1 && layout->is_rectilinear;
    const uint64_t mark = may_be_long ? mark_check(objects->task, gets, is_read) : 0;
    if (mark != 0 && mark == accepted_mark) {
        tsi_free(gets[0].into);
        return TESS_OK;
    }
    for (int i = 0; i < count && status == TESS_OK && !gets[i].is_missing; i++) {
        status = tsi_json_parse((struct tsi_span){gets[i].into, gets[i].bytes}, gets[i].key,
                                documents[i], error);
    }
    if (status == TESS_OK && !gets[0].is_missing) {
        status = is_read ? compare_for_reading(objects, &node, layout, error)
                         : tsi_zarr_compare(&node, layout, &(tess_shape){}, error);
    } else if (status == TESS_OK && is_read) {
        status = tsi_error_set(error, tsi_objects_doubt(objects),
                               "the array is gone: there is no %s", gets[0].key);
    }
    accepted_mark = status == TESS_OK && mark != 0 ? mark : accepted_mark;
    tsi_free(gets[0].into);
    tsi_free(gets[1].into);
    tsi_zarr_node_fini(&node);
    return status;
}
