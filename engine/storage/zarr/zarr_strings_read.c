// SPDX-License-Identifier: Apache-2.0
//
// Each chunk is decoded to cells, which are then moved to their places in the whole array. A shard
// is fetched whole, since all of its chunks are needed.

#include <string.h>

#include "engine/base/number.h"
#include "engine/storage/zarr/zarr_strings.h"

struct reader {
    const struct tsi_objects *array;
    struct tsi_layout *layout;
    tess_strings chunk;
    void *cells;            // of one chunk
    void *fill;             // one cell
    struct tsi_arena arena; // holds these two, and the chunks that cells point into
    size_t kept_bytes;
    struct tsi_error *error;
};

static bool
take_length(struct tsi_span *rest, uint32_t *length)
{
    if (rest->bytes < sizeof *length) {
        return false;
    }
    memcpy(length, rest->data, sizeof *length);
    *rest = (struct tsi_span){rest->data + sizeof *length, rest->bytes - sizeof *length};
    return *length <= rest->bytes;
}

bool
tsi_zarr_strings_split(struct tsi_span chunk, size_t count, struct tsi_span *cells)
{
    uint32_t length = 0;
    if (!take_length(&chunk, &length) || length != count) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (!take_length(&chunk, &length)) {
            return false;
        }
        cells[i] = (struct tsi_span){chunk.data, length};
        chunk = (struct tsi_span){chunk.data + length, chunk.bytes - length};
    }
    return chunk.bytes == 0;
}

// Decodes `*chunk` to `out`, or into the arena if that is NULL.
static tess_status
decode(struct reader *reader, const struct tsi_codecs *codecs, struct tsi_span *chunk, void *out)
{
    unsigned char *spare = tsi_alloc(codecs->spare_bytes);
    tess_status status = spare != NULL ? tsi_codecs_decode(codecs, chunk, spare, out, reader->error)
                                       : tsi_entry_no_memory(reader->error);
    if (status == TESS_OK && out == NULL) {
        reader->kept_bytes += chunk->bytes;
        status = tsi_strings_check_bytes(reader->kept_bytes, reader->error);
    }
    if (status == TESS_OK && out == NULL) {
        chunk->data = tsi_arena_copy(&reader->arena, chunk->data, chunk->bytes);
        status = chunk->data != NULL ? TESS_OK : tsi_entry_no_memory(reader->error);
    }
    tsi_free(spare);
    return status;
}

// The metadata does not give the decoded size, and a codec does not tell a lack of room from
// damage. So the room grows until the chunk fits.
static tess_status
decode_unpadded(struct reader *reader, struct tsi_span stored)
{
    const size_t count = (size_t)tess_strings_count(&reader->chunk);
    struct tsi_codecs codecs = reader->layout->codecs;
    struct tsi_span chunk;
    tess_status status;
    size_t room_bytes = stored.bytes + count * sizeof(uint32_t);
    do {
        room_bytes = tsi_number_smaller_u64(8 * room_bytes, TSI_STRINGS_BYTES_MAX);
        status = tsi_codecs_measure(&codecs, room_bytes, reader->error);
        codecs.exact_count = -1; // all sizes are upper bounds
        chunk = stored;
        status = status == TESS_OK ? decode(reader, &codecs, &chunk, NULL) : status;
    } while (status == TESS_EFORMAT && room_bytes < TSI_STRINGS_BYTES_MAX);
    if (status == TESS_EFORMAT) {
        tsi_error_prefix(reader->error, "it does not decode to at most %zu MiB", room_bytes >> 20);
    } else if (status == TESS_OK && !tsi_zarr_strings_split(chunk, count, reader->cells)) {
        return tsi_error_set(reader->error, TESS_EFORMAT,
                             "damaged: it does not consist of %zu strings", count);
    }
    return status;
}

static tess_status
fill_missing(const struct reader *reader, const struct tsi_part *part)
{
    if (reader->layout->missing_is_error) {
        return tsi_error_set(reader->error, TESS_EFORMAT, "it is missing");
    }
    tsi_strings_move(part, reader->fill, (int64_t[TESS_NDIM_MAX]){0}, false);
    return TESS_OK;
}

static tess_status
read_chunk(struct reader *reader, struct tsi_span stored, const struct tsi_part *part)
{
    const tess_status status = tsi_strings_are_padded(&reader->chunk)
                                   ? decode(reader, &reader->layout->codecs, &stored, reader->cells)
                                   : decode_unpadded(reader, stored);
    if (status == TESS_OK) {
        tsi_strings_move(part, reader->cells, reader->layout->stride, false);
    }
    return status;
}

static tess_status
read_shard(struct reader *reader, struct tsi_span shard, const struct tsi_part *part)
{
    const struct tsi_layout *layout = reader->layout;
    if (shard.bytes < layout->index_bytes) {
        return tsi_error_set(reader->error, TESS_EFORMAT, "damaged: it is shorter than its index");
    }
    const size_t offset = layout->index_is_first ? 0 : shard.bytes - layout->index_bytes;
    struct tsi_span index = {shard.data + offset, layout->index_bytes};
    struct tsi_part_walk walk = {.whole = part, .cell = layout->chunk};
    tess_status status = decode(reader, &layout->index_codecs, &index, NULL);
    while (status == TESS_OK && tsi_part_next(&walk)) {
        struct tsi_layout_extent extent;
        status = tsi_layout_look_up(layout, index.data, tsi_layout_inner(layout, walk.place),
                                    shard.bytes, &extent, reader->error);
        if (status == TESS_OK) {
            const struct tsi_span stored = {shard.data + extent.offset, extent.bytes};
            status = stored.bytes > 0 ? read_chunk(reader, stored, &walk.part)
                                      : fill_missing(reader, &walk.part);
        }
    }
    return status;
}

static tess_status
read_objects(struct reader *reader, void *cells)
{
    const struct tsi_layout *layout = reader->layout;
    const struct tsi_part whole =
        tsi_part_whole(layout->shape.ndim, layout->shape.size, layout->item_bytes, cells);
    struct tsi_part_walk walk = {.whole = &whole, .cell = layout->object};
    tess_status status = TESS_OK;
    while (status == TESS_OK && tsi_part_next(&walk)) {
        char key[TSI_LAYOUT_KEY_MAX];
        tsi_layout_key(layout, walk.place, key);
        struct tsi_get get = {.key = key, .bytes = TSI_STRINGS_BYTES_MAX};
        status = tsi_objects_get(reader->array, &get, 1, reader->error);
        if (status == TESS_OK) {
            const struct tsi_span stored = {get.into, get.bytes};
            status = get.is_missing ? fill_missing(reader, &walk.part)
                                    : (layout->is_sharded ? read_shard : read_chunk)(reader, stored,
                                                                                     &walk.part);
        }
        if (status != TESS_OK) {
            tsi_error_prefix(reader->error, "chunk '%s'", key);
        }
        tsi_free(get.into);
    }
    return status;
}

static tess_status
read_array(struct reader *reader, const json_t *fill, struct tsi_entry *entry)
{
    const struct tsi_strings_type *type = &entry->string_type;
    const size_t cell_bytes = reader->layout->item_bytes;
    reader->fill = tsi_arena_alloc(&reader->arena, cell_bytes);
    reader->cells =
        tsi_arena_alloc(&reader->arena, (size_t)tess_strings_count(&reader->chunk) * cell_bytes);
    if (reader->fill == NULL || reader->cells == NULL) {
        return tsi_entry_no_memory(reader->error);
    }
    if ((type->fill.data == NULL && fill != NULL && !json_is_null(fill)) ||
        !tsi_strings_set_cell(&reader->chunk, reader->fill, type->fill)) {
        return tsi_error_unsupported(reader->error, TESS_EFORMAT,
                                     "'fill_value' is not a valid string of this type");
    }
    void *cells = tsi_strings_new_cells(&type->form, reader->error);
    if (cells == NULL) {
        return reader->error->status;
    }
    tess_status status =
        tsi_strings_are_stored(&type->form) ? read_objects(reader, cells) : TESS_OK;
    if (status == TESS_OK) {
        status = tsi_strings_unpack(&type->form, cells, &entry->details.strings, reader->error);
    }
    tsi_free(cells);
    return status;
}

tess_status
tsi_zarr_strings_read(const struct tsi_objects *array, const struct tsi_zarr_node *node,
                      struct tsi_entry *entry, struct tsi_error *error)
{
    const tess_strings *form = &entry->string_type.form;
    struct tsi_entry *stand_in = tsi_entry_new();
    if (stand_in == NULL) {
        return tsi_entry_no_memory(error);
    }
    tsi_zarr_strings_parse(node, form, stand_in);
    stand_in->layout.location = entry->layout.location;
    stand_in->layout.missing_is_error = entry->layout.missing_is_error;
    tsi_zarr_check_separator(stand_in);

    struct reader reader = {.array = array, .layout = &stand_in->layout, .error = error};
    tess_status status = stand_in->refusal.status == TESS_OK
                             ? tsi_zarr_strings_measure(form, reader.layout, &reader.chunk, error)
                             : tsi_error_copy(error, &stand_in->refusal);
    if (status == TESS_OK) {
        status = read_array(&reader, json_object_get(node->document, "fill_value"), entry);
    }
    // A copy keeps these.
    entry->told.chunks = stand_in->told.chunks;
    entry->told.shards = stand_in->told.shards;
    entry->layout.codecs = stand_in->layout.codecs;
    entry->layout.keys = stand_in->layout.keys;
    entry->layout.has_slashes = stand_in->layout.has_slashes;
    tsi_arena_fini(&reader.arena);
    tess_entry_free(&stand_in->told);
    return status;
}
