// SPDX-License-Identifier: Apache-2.0
//
// Text is staged and committed like any new array, but this thread writes the chunks.
//
// xarray takes the fill value of format 2 for a mask. In format 3 it cannot open text that has the
// attribute `_FillValue`, but it applies `missing_value` to Unicode text.

#include <string.h>

#include "engine/base/log.h"
#include "engine/storage/backend/server_fence.h"
#include "engine/storage/zarr/zarr_strings.h"

struct writer {
    struct tsi_layout layout;
    tess_strings chunk;
    void *cells; // of the whole array; NULL if it has no chunks
    struct tsi_error *error;
};

static struct tsi_span
span_of(const struct tsi_text *text)
{
    return (struct tsi_span){(const unsigned char *)text->chars, text->count};
}

static tess_status
append_encoded(struct tsi_text *out, struct tsi_codecs codecs, struct tsi_span plain,
               struct tsi_error *error)
{
    tess_status status = tsi_codecs_measure(&codecs, plain.bytes, error);
    if (status != TESS_OK) {
        return status;
    }
    unsigned char *spare = tsi_alloc(codecs.spare_bytes);
    status = spare != NULL ? tsi_codecs_encode(&codecs, &plain, spare, NULL, error)
                           : tsi_entry_no_memory(error);
    status = status == TESS_OK ? tsi_strings_check_bytes(out->count + plain.bytes, error) : status;
    if (status == TESS_OK) {
        tsi_text_append(out, (const char *)plain.data, plain.bytes);
    }
    tsi_free(spare);
    return out->failed ? tsi_entry_no_memory(error) : status;
}

// The form of "vlen-utf8": the number of strings, and then the length and the bytes of each.
static void
join_cells(struct tsi_text *out, const struct tsi_span *cells, uint32_t count)
{
    tsi_text_append(out, (const char *)&count, sizeof count);
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t length = (uint32_t)cells[i].bytes;
        tsi_text_append(out, (const char *)&length, sizeof length);
        tsi_text_append(out, length > 0 ? (const char *)cells[i].data : "", length);
    }
}

static tess_status
append_chunk(const struct writer *writer, const struct tsi_part *part, struct tsi_text *out)
{
    const size_t count = (size_t)tess_strings_count(&writer->chunk);
    void *cells = tsi_calloc(count, part->item_bytes);
    if (cells == NULL) {
        return tsi_entry_no_memory(writer->error);
    }
    tsi_strings_move(part, cells, writer->layout.stride, true);
    struct tsi_span plain = {cells, count * part->item_bytes};
    struct tsi_text joined = {0};
    if (!tsi_strings_are_padded(&writer->chunk)) {
        join_cells(&joined, cells, (uint32_t)count);
        plain = span_of(&joined);
    }
    const tess_status status =
        joined.failed ? tsi_entry_no_memory(writer->error)
                      : append_encoded(out, writer->layout.codecs, plain, writer->error);
    tsi_text_fini(&joined);
    tsi_free(cells);
    return status;
}

static tess_status
append_shard(const struct writer *writer, const struct tsi_part *part, struct tsi_text *out)
{
    const struct tsi_layout *layout = &writer->layout;
    const size_t bytes = layout->index_codecs.bytes[0];
    struct tsi_layout_extent *index = tsi_alloc(bytes);
    if (index == NULL) {
        return tsi_entry_no_memory(writer->error);
    }
    memset(index, 0xFF, bytes);
    struct tsi_part_walk walk = {.whole = part, .cell = layout->chunk};
    tess_status status = TESS_OK;
    while (status == TESS_OK && tsi_part_next(&walk)) {
        const size_t offset = out->count;
        status = append_chunk(writer, &walk.part, out);
        index[tsi_layout_inner(layout, walk.place)] =
            (struct tsi_layout_extent){offset, out->count - offset};
    }
    if (status == TESS_OK) {
        status = append_encoded(out, layout->index_codecs,
                                (struct tsi_span){(unsigned char *)index, bytes}, writer->error);
    }
    tsi_free(index);
    return status;
}

// Writes all chunks to where `storing` wants them now.
static tess_status
put_objects(const struct writer *writer, const struct tess_storing *storing)
{
    if (writer->cells == NULL) {
        return TESS_OK;
    }
    const struct tsi_layout *layout = &writer->layout;
    const struct tsi_layout *target = &storing->entry->layout;
    const struct tsi_part whole =
        tsi_part_whole(layout->shape.ndim, layout->shape.size, layout->item_bytes, writer->cells);
    struct tsi_part_walk walk = {.whole = &whole, .cell = layout->object};
    struct tsi_objects objects = {.location = &target->location, .prefix = target->name};
    tess_status status = tsi_objects_open(&objects, writer->error);
    while (status == TESS_OK && tsi_part_next(&walk)) {
        char key[TSI_LAYOUT_KEY_MAX];
        struct tsi_text object = {0};
        tsi_layout_key(layout, walk.place, key);
        status = (layout->is_sharded ? append_shard : append_chunk)(writer, &walk.part, &object);
        status = status == TESS_OK
                     ? tsi_server_fence_put(&objects, key, span_of(&object), writer->error)
                     : status;
        tsi_text_fini(&object);
    }
    tsi_objects_close(&objects);
    return status;
}

// On a server, a replacement waits as a whole array, whose documents were those of its stand-in.
static tess_status
publish(const struct writer *writer, struct tess_storing *storing)
{
    struct tsi_error *error = writer->error;
    tess_status status = tsi_storing_start(storing, error);
    status = status == TESS_OK ? put_objects(writer, storing) : status;
    if (status == TESS_OK && tsi_backend_of(&storing->location)->is_remote &&
        storing->fresh[0] != '\0') {
        status = tsi_zarr_put(&storing->objects, storing->fresh, &storing->node, NULL, error);
    }
    return status == TESS_OK ? tsi_storing_commit(storing, error) : status;
}

static tess_status
check_fill(const struct writer *writer, struct tsi_span fill)
{
    tess_strings one = writer->chunk;
    one.shape.ndim = 0;
    one.items = &(const char *){(const char *)fill.data};
    one.lengths = &fill.bytes;
    if (one.kind == TESS_STRINGS_UNICODE && !tsi_strings_are_utf8(&one)) {
        return tsi_error_set(writer->error, TESS_EDTYPE, "the fill value is not valid UTF-8");
    }
    void *cell = tsi_strings_pack(&one, writer->error);
    if (cell == NULL) {
        tsi_error_prefix(writer->error, "the fill value");
        return writer->error->status;
    }
    tsi_free(cell);
    return TESS_OK;
}

// Gives the documents their type, their mask and the attributes of `like`.
static tess_status
complete_documents(const struct writer *writer, const struct tess_storing *storing,
                   const tess_store_options *options)
{
    const struct tsi_zarr_node *node = &storing->node;
    const struct tsi_entry *like = (const struct tsi_entry *)options->like;
    json_t *attributes =
        node->format == 3 ? json_object_get(node->document, "attributes") : node->attributes;
    const json_t *given = json_object_get(attributes, "_FillValue");
    const bool is_removed = json_is_null(given);
    if (given != NULL && !is_removed && !tsi_json_is_text(given)) {
        return tsi_error_set(writer->error, TESS_EDTYPE, "the _FillValue is not a string");
    }
    const struct tsi_span mask = options->fill_value != NULL ? tsi_strings_span(options->fill_value)
                                 : given != NULL             ? tsi_strings_of_json(given)
                                                             : tsi_strings_mask(options->like);
    const bool inherits_fill =
        mask.data == NULL && like != NULL && (node->format == 3 || options->dimensions == NULL);
    const struct tsi_span fill = inherits_fill ? like->string_type.fill : mask;
    tess_status status = check_fill(writer, fill);
    status = status == TESS_OK
                 ? tsi_zarr_strings_set_type(node, &writer->chunk, fill, writer->error)
                 : status;
    if (status != TESS_OK) {
        return status;
    }
    int failures = like != NULL ? json_object_update_missing(attributes, like->attributes) : 0;
    if (mask.data != NULL && node->format == 3 && options->dimensions != NULL) {
        json_t *value = json_object_get(node->document, "fill_value");
        const json_t *other = json_object_get(attributes, "missing_value");
        if (writer->chunk.kind == TESS_STRINGS_UNICODE &&
            (other == NULL || json_equal(other, value) != 0)) {
            failures |= json_object_set(attributes, "missing_value", value);
        } else {
            tsi_log(TSI_LOG_WARNING, "the mask changes",
                    "the _FillValue of '/%s' becomes its fill value, which xarray masks only in "
                    "Zarr format 2",
                    storing->name);
        }
    }
    if (json_object_del(attributes, "_FillValue") == 0 && mask.data == NULL && !is_removed) {
        tsi_log(TSI_LOG_WARNING, "the mask changes",
                "'/%s' loses its _FillValue, which is not text", storing->name);
    }
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(writer->error);
}

static tess_status
prepare(struct writer *writer, struct tess_storing *storing, const tess_strings *strings,
        tess_store_options options)
{
    const tess_shape shape = tsi_strings_stored_shape(strings);
    const struct tsi_zarr_draft draft = {
        .dtype = tsi_zarr_strings_dtype(strings), .shape = shape, .chunks = shape};
    bool has_names = shape.ndim == 0;
    for (int a = 0; a < shape.ndim; a++) {
        has_names |= options.like != NULL && options.like->dimensions[a] != NULL;
        if (options.chunks.list[a] != NULL || options.shards.list[a] != NULL) {
            return tsi_error_set(writer->error, TESS_ECHUNKS, "text needs regular chunks");
        }
    }
    if (options.dimensions == NULL && options.like != NULL && has_names) {
        options.dimensions = options.like->dimensions;
    }
    tess_store_options stand_in = options;
    stand_in.like = NULL;
    stand_in.fill_value = NULL;
    tess_status status = tsi_storing_prepare(storing, &draft, &stand_in, writer->error);
    if (status != TESS_OK) {
        return status;
    }
    writer->layout = storing->entry->layout;
    if (writer->layout.index_is_first) {
        return tsi_error_set(writer->error, TESS_EINVAL,
                             "a shard of text needs its index at the end");
    }
    status = tsi_zarr_strings_measure(strings, &writer->layout, &writer->chunk, writer->error);
    return status == TESS_OK ? complete_documents(writer, storing, &options) : status;
}

tess_status
tsi_zarr_strings_write(struct tess_storing *storing, const tess_strings *strings,
                       const tess_store_options *options, struct tsi_error *error)
{
    if (strings->kind == TESS_STRINGS_UNICODE && !tsi_strings_are_utf8(strings)) {
        return tsi_error_set(error, TESS_EDTYPE,
                             "the strings are not valid UTF-8; store them as TESS_STRINGS_BYTES");
    }
    void *cells = tsi_strings_pack(strings, error);
    if (cells == NULL) {
        return error->status;
    }
    struct writer writer = {.cells = tsi_strings_are_stored(strings) ? cells : NULL,
                            .error = error};
    tess_status status = prepare(&writer, storing, strings, *options);
    status = status == TESS_OK ? publish(&writer, storing) : status;
    tsi_free(cells);
    return status;
}
