// SPDX-License-Identifier: Apache-2.0
//
// An object is put together in memory and stored at once. Where the task has only some of its
// elements the old object is read first: chunks that the task has nothing of keep their stored
// bytes, and those that it has a part of are decoded. A chunk of nothing but fill is left out.
// Such an object is held meanwhile, since another write may have another part of it.
//
// Idle threads encode ranges of the chunks of a shard. The gaps between the ranges are then closed,
// so the stored bytes do not depend on how the work was divided.

#include <string.h>

#include "engine/base/memory.h"
#include "engine/storage/backend/hold.h"
#include "engine/storage/backend/server_fence.h"
#include "engine/storage/codec/irregular.h"
#include "engine/storage/layout.h"
#include "engine/storage/parallel_io.h"
#include "engine/storage/zarr/receipts.h"

struct writer {
    const struct tsi_layout *layout;
    unsigned char *plain; // one chunk
    unsigned char *spare;
    unsigned char *index; // decoded: the old extents, and the new ones as far as it has come
    unsigned char *index_spare;
    unsigned char *shard;
    unsigned char *old_room;
    struct tsi_span old; // without data if there is none, or nothing of it stays
    bool keeps_fill;
    struct tsi_error *error;
};

struct shard {
    const struct writer *writer;
    const struct tsi_part *part;
    size_t offset; // of the first chunk
};

static uint64_t
object_bytes_max(const struct tsi_layout *layout)
{
    return (uint64_t)layout->inner_count * layout->codecs.room_bytes +
           layout->index_codecs.room_bytes;
}

struct tsi_layout_memory
tsi_layout_write_memory(const struct tsi_layout *layout)
{
    const uint64_t object_count = (uint64_t)layout->is_sharded + layout->may_merge;
    const size_t request_count =
        object_bytes_max(layout) > TSI_OBJECTS_PART_BYTES_MIN ? TSI_OBJECTS_PARTS_MAX : 1;
    return (struct tsi_layout_memory){
        .own_bytes = layout->codecs.room_bytes + layout->codecs.spare_bytes +
                     layout->index_codecs.room_bytes + layout->index_codecs.spare_bytes +
                     object_count * object_bytes_max(layout),
        .library_bytes = tsi_codecs_library_bytes(&layout->codecs, true) +
                         request_count * tsi_backend_of(&layout->location)->request_bytes,
    };
}

static bool
is_all_fill(const struct tsi_layout *layout, struct tsi_span chunk)
{
    return memcmp(chunk.data, layout->fill, layout->item_bytes) == 0 &&
           memcmp(chunk.data, chunk.data + layout->item_bytes, chunk.bytes - layout->item_bytes) ==
               0;
}

// Decodes a stored chunk into `writer->plain`.
static tess_status
decode_old(const struct writer *writer, struct tsi_span stored)
{
    const struct tsi_codecs *codecs = &writer->layout->codecs;
    struct tsi_span chunk = stored;
    tess_status status =
        tsi_codecs_decode(codecs, &chunk, writer->spare, writer->plain, writer->error);
    if (status != TESS_EFORMAT) {
        return status;
    }
    unsigned char *memory = NULL;
    status = tsi_irregular_decode(codecs, &stored, &memory, writer->error);
    if (status == TESS_OK) {
        memcpy(writer->plain, stored.data, stored.bytes);
    }
    tsi_free(memory);
    return status;
}

// Encodes a stored chunk again if it is too large for its place in a new shard.
static tess_status
shrink_chunk(const struct writer *writer, struct tsi_span *chunk)
{
    const struct tsi_codecs *codecs = &writer->layout->codecs;
    if (chunk->bytes <= codecs->bytes[codecs->count]) {
        return TESS_OK;
    }
    const tess_status status = decode_old(writer, *chunk);
    *chunk = (struct tsi_span){writer->plain, codecs->bytes[0]};
    return status == TESS_OK ? tsi_codecs_encode(codecs, chunk, writer->spare, NULL, writer->error)
                             : status;
}

// Turns the stored `*chunk` into that with `part` in it. Without data there is none.
static tess_status
make_chunk(const struct writer *writer, const struct tsi_part *part, struct tsi_span *chunk)
{
    const struct tsi_layout *layout = writer->layout;
    const bool is_all =
        memcmp(part->size, layout->chunk, (size_t)part->ndim * sizeof part->size[0]) == 0;
    if (!is_all && chunk->data != NULL) {
        const tess_status status = decode_old(writer, *chunk);
        if (status != TESS_OK) {
            return status;
        }
    } else if (!is_all) {
        const struct tsi_part all =
            tsi_part_whole(part->ndim, layout->chunk, layout->item_bytes, writer->plain);
        tsi_part_fill(&all, layout->fill);
    }
    *chunk = (struct tsi_span){part->data, layout->codecs.bytes[0]};
    if (!tsi_layout_is_chunk(layout, part)) {
        tsi_part_save(part, writer->plain + tsi_part_offset(part, layout->stride), layout->stride);
        chunk->data = writer->plain;
    }
    if (!writer->keeps_fill && is_all_fill(layout, *chunk)) {
        *chunk = (struct tsi_span){0};
        return TESS_OK;
    }
    return tsi_codecs_encode(&layout->codecs, chunk, writer->spare, NULL, writer->error);
}

static tess_status
read_old_index(const struct writer *writer)
{
    const struct tsi_layout *layout = writer->layout;
    struct tsi_span index = writer->old;
    if (index.data == NULL) {
        memset(writer->index, 0xFF, layout->index_codecs.bytes[0]);
        return TESS_OK;
    }
    if (index.bytes > layout->index_bytes) {
        index.data += layout->index_is_first ? 0 : index.bytes - layout->index_bytes;
        index.bytes = layout->index_bytes;
    }
    return tsi_codecs_decode(&layout->index_codecs, &index, writer->index_spare, writer->index,
                             writer->error);
}

// Puts chunk `inner` at `*end` of the shard, with `part` in it unless that is NULL.
static tess_status
add_chunk(const struct writer *writer, int64_t inner, const struct tsi_part *part, size_t *end)
{
    struct tsi_layout_extent extent;
    tess_status status = tsi_layout_look_up(writer->layout, writer->index, inner, writer->old.bytes,
                                            &extent, writer->error);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_span chunk = {extent.bytes > 0 ? writer->old.data + extent.offset : NULL,
                             extent.bytes};
    status = part != NULL ? make_chunk(writer, part, &chunk) : shrink_chunk(writer, &chunk);
    extent = (struct tsi_layout_extent){UINT64_MAX, UINT64_MAX};
    if (status == TESS_OK && chunk.data != NULL) {
        extent = (struct tsi_layout_extent){*end, chunk.bytes};
        memcpy(writer->shard + *end, chunk.data, chunk.bytes);
        *end += chunk.bytes;
    }
    memcpy(writer->index + (size_t)inner * sizeof extent, &extent, sizeof extent);
    return status;
}

// A walk through the chunks of `part` that skips those before the shard's chunk `inner`.
static struct tsi_part_walk
walk_from_inner(const struct tsi_layout *layout, const struct tsi_part *part, int64_t inner)
{
    int64_t low = 0;
    for (int64_t high = tsi_part_cell_count(part, layout->chunk); low < high;) {
        const int64_t middle = (low + high) / 2;
        struct tsi_part_walk walk = tsi_part_walk_from(part, layout->chunk, middle);
        if (tsi_part_next(&walk) && tsi_layout_inner(layout, walk.place) < inner) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return tsi_part_walk_from(part, layout->chunk, low);
}

// Leaves room for all earlier chunks at their largest size.
static tess_status
add_chunks(void *context, int64_t first, int64_t end, unsigned char *workspace,
           struct tsi_error *error)
{
    const struct shard *shard = context;
    const struct tsi_layout *layout = shard->writer->layout;
    struct writer writer = *shard->writer;
    writer.plain = workspace;
    writer.spare = workspace + layout->codecs.room_bytes;
    writer.error = error;
    struct tsi_part_walk walk = walk_from_inner(layout, shard->part, first);
    size_t offset = shard->offset + (size_t)first * layout->codecs.room_bytes;
    tess_status status = TESS_OK;
    bool has_more = tsi_part_next(&walk);
    for (int64_t inner = first; inner < end && status == TESS_OK; inner++) {
        const bool is_touched = has_more && tsi_layout_inner(layout, walk.place) == inner;
        status = add_chunk(&writer, inner, is_touched ? &walk.part : NULL, &offset);
        has_more = is_touched ? tsi_part_next(&walk) : has_more;
    }
    return status;
}

// Moves the chunks together from `offset` on, and returns their end.
static size_t
close_gaps(const struct writer *writer, size_t offset)
{
    for (size_t inner = 0; inner < (size_t)writer->layout->inner_count; inner++) {
        struct tsi_layout_extent extent;
        memcpy(&extent, writer->index + inner * sizeof extent, sizeof extent);
        if (extent.offset == UINT64_MAX) {
            continue;
        }
        if (extent.offset != offset) {
            memmove(writer->shard + offset, writer->shard + extent.offset, extent.bytes);
            extent.offset = offset;
            memcpy(writer->index + inner * sizeof extent, &extent, sizeof extent);
        }
        offset += extent.bytes;
    }
    return offset;
}

static tess_status
make_shard(const struct writer *writer, const struct tsi_part *part, struct tsi_span *shard)
{
    const struct tsi_layout *layout = writer->layout;
    const struct tsi_codecs *codecs = &layout->codecs;
    const size_t first = layout->index_is_first ? layout->index_bytes : 0;
    const struct tsi_parallel_io io = {.count = layout->inner_count,
                                       .cost_ns = (uint64_t)layout->inner_count * codecs->bytes[0],
                                       .workspace = writer->plain,
                                       .workspace_bytes = codecs->room_bytes + codecs->spare_bytes,
                                       .library_bytes = tsi_codecs_library_bytes(codecs, true)};
    struct shard context = {writer, part, first};
    tess_status status = read_old_index(writer);
    status =
        status == TESS_OK ? tsi_parallel_io_run(&io, add_chunks, &context, writer->error) : status;
    const size_t end = status == TESS_OK ? close_gaps(writer, first) : first;
    struct tsi_span index = {writer->index, layout->index_codecs.bytes[0]};
    status = status == TESS_OK ? tsi_codecs_encode(&layout->index_codecs, &index,
                                                   writer->index_spare, NULL, writer->error)
                               : status;
    *shard = (struct tsi_span){0};
    if (status == TESS_OK && end > first) {
        memcpy(writer->shard + (layout->index_is_first ? 0 : end), index.data, index.bytes);
        *shard = (struct tsi_span){writer->shard, end - first + index.bytes};
    }
    return status;
}

// Whether the walk's part is all that the array has in its object.
static bool
covers_object(const struct tsi_layout *layout, const struct tsi_part_walk *walk)
{
    for (int a = 0; a < layout->shape.ndim; a++) {
        const int64_t left = layout->shape.size[a] - walk->start[a];
        if (walk->part.size[a] < left && walk->part.size[a] < layout->object[a]) {
            return false;
        }
    }
    return true;
}

// Makes the object of `writer->old` and the walk's part.
static tess_status
make_object(const struct writer *writer, const struct tsi_part_walk *walk, const char *key,
            struct tsi_span *object)
{
    *object = writer->old;
    const tess_status status = writer->layout->is_sharded ? make_shard(writer, &walk->part, object)
                                                          : make_chunk(writer, &walk->part, object);
    if (status != TESS_OK) {
        tsi_error_prefix(writer->error, "%s", key);
    }
    return status;
}

// An object that is too large for `old_room` gets memory of its own, which the caller frees.
static tess_status
get_old(const struct writer *writer, const struct tsi_objects *objects, struct tsi_get *get)
{
    const struct tsi_layout *layout = writer->layout;
    const tess_status status = tsi_objects_get(objects, get, 1, writer->error);
    if (status != TESS_EFORMAT) {
        return status;
    }
    *get = (struct tsi_get){.key = get->key,
                            .bytes = object_bytes_max(layout) +
                                     tsi_irregular_bytes_max(&layout->codecs)};
    return tsi_objects_get(objects, get, 1, writer->error);
}

static tess_status
merge_object(struct writer *writer, const struct tsi_objects *objects,
             const struct tsi_part_walk *walk, const char *key, struct tsi_span *object)
{
    const struct tsi_layout *layout = writer->layout;
    struct tsi_hold hold = {.bytes = object_bytes_max(layout)};
    tess_status status = TESS_RUNNING;
    while (status == TESS_RUNNING) {
        struct tsi_get get = {.key = key,
                              .bytes = object_bytes_max(layout),
                              .into = writer->old_room,
                              .is_missing = true};
        status = tsi_hold_take(&hold, objects, key, true, writer->error);
        status = status == TESS_OK && !hold.is_missing ? get_old(writer, objects, &get) : status;
        writer->old =
            get.is_missing ? (struct tsi_span){0} : (struct tsi_span){get.into, get.bytes};
        // Many servers ignore the condition of a removal.
        writer->keeps_fill =
            layout->keeps_fill || (tsi_backend_of(&layout->location)->is_remote && !get.is_missing);
        status = status == TESS_OK ? make_object(writer, walk, key, object) : status;
        status = status == TESS_OK ? tsi_hold_put(&hold, *object, writer->error) : status;
        tsi_hold_give(&hold);
        if (get.into != writer->old_room) {
            tsi_free(get.into);
        }
    }
    return status;
}

// An object at the array's end is merged too, since the array may have grown by now.
static tess_status
write_object(struct writer *writer, const struct tsi_objects *objects,
             const struct tsi_part_walk *walk, uint64_t *bytes)
{
    const struct tsi_layout *layout = writer->layout;
    const size_t size_bytes = (size_t)layout->shape.ndim * sizeof layout->object[0];
    const bool merges =
        layout->may_merge && memcmp(walk->part.size, layout->object, size_bytes) != 0;
    char key[TSI_LAYOUT_KEY_MAX];
    struct tsi_span object = {0};
    tsi_layout_key(layout, walk->place, key);
    tess_status status = merges ? merge_object(writer, objects, walk, key, &object) : TESS_OK;
    if (!merges || (status == TESS_EFORMAT && covers_object(layout, walk))) {
        writer->old = (struct tsi_span){0};
        writer->keeps_fill = layout->keeps_fill;
        status = make_object(writer, walk, key, &object);
        status =
            status == TESS_OK ? tsi_server_fence_put(objects, key, object, writer->error) : status;
    }
    *bytes += object.bytes;
    return status == TESS_OK && layout->write_id != 0
               ? tsi_receipts_put(layout, objects, walk->place, object.bytes, writer->error)
               : status;
}

tess_status
tsi_layout_write(const struct tsi_layout *layout, const struct tsi_objects *objects,
                 const struct tsi_part *part, unsigned char *workspace, uint64_t *bytes,
                 struct tsi_error *error)
{
    struct writer writer = {.layout = layout, .plain = workspace, .error = error};
    writer.spare = writer.plain + layout->codecs.room_bytes;
    writer.index = writer.spare + layout->codecs.spare_bytes;
    writer.index_spare = writer.index + layout->index_codecs.room_bytes;
    writer.shard = writer.index_spare + layout->index_codecs.spare_bytes;
    writer.old_room = writer.shard + (layout->is_sharded ? object_bytes_max(layout) : 0);
    struct tsi_part_walk walk = tsi_layout_walk(layout, part);
    struct tsi_layout fitted;
    tess_status status = TESS_OK;
    while (status == TESS_OK && tsi_part_next(&walk)) {
        if (layout->is_rectilinear) {
            status = tsi_layout_fit(layout, walk.size, &fitted, error);
            writer.layout = &fitted;
        }
        status = status == TESS_OK ? write_object(&writer, objects, &walk, bytes) : status;
    }
    return status;
}
