// SPDX-License-Identifier: Apache-2.0
//
// Chunks are taken in batches, of one on a disk. All of a batch are looked up, so that the parts of
// the index that are missing are fetched together. Then they are read outside of the library, with
// one request for those that lie near each other, and are decoded one by one.

#include "engine/storage/hdf5/hdf5_read.h"

#include <stdlib.h>
#include <string.h>

#include "engine/storage/hdf5/hdf5.h"

// Blocks of the index that a chunk on a server may need for itself.
#define INDEX_BLOCKS 3

struct chunk {
    struct tsi_part part;
    int64_t place[TESS_NDIM_MAX];
    struct tsi_layout_extent extent;
    uint32_t skipped;
    bool is_located;
    const unsigned char *data;
};

struct batch {
    struct tsi_hdf5_array array;
    struct chunk *chunks;
    int count;
    size_t gap_bytes;
    unsigned char *pool; // has room and a gap for each chunk
    unsigned char *spare;
    struct tsi_error *error;
};

struct tsi_layout_memory
tsi_hdf5_read_memory(const struct tsi_layout *layout)
{
    const struct tsi_backend *backend = tsi_backend_of(&layout->location);
    const struct tsi_codecs *codecs = &layout->codecs;
    const size_t count = tsi_layout_batch_count(layout);
    const size_t block_bytes =
        INDEX_BLOCKS * TSI_RANGES_BLOCK_BYTES + (layout->is_for_library ? codecs->room_bytes : 0);
    return (struct tsi_layout_memory){
        .own_bytes = count * (codecs->room_bytes + backend->gap_bytes + sizeof(struct chunk)) +
                     codecs->spare_bytes,
        .library_bytes = tsi_codecs_library_bytes(codecs, false) + TSI_HDF5_FILE_BYTES +
                         (layout->is_for_library ? 3 : 1) * codecs->room_bytes +
                         (backend->is_remote ? count * (backend->request_bytes + block_bytes) : 0)};
}

static tess_status
in_chunk(const struct batch *batch, const struct chunk *chunk, tess_status status)
{
    if (status != TESS_OK) {
        char key[TSI_LAYOUT_KEY_MAX];
        tsi_layout_key(batch->array.layout, chunk->place, key);
        tsi_error_prefix(batch->error, "chunk %s", key);
    }
    return status;
}

static tess_status
locate_all(struct batch *batch)
{
    tess_status status = TESS_OK;
    for (bool is_done = false; !is_done && status == TESS_OK;) {
        is_done = true;
        for (int i = 0; i < batch->count; i++) {
            struct chunk *chunk = &batch->chunks[i];
            status = chunk->is_located
                         ? TESS_OK
                         : tsi_hdf5_locate(&batch->array, chunk->place, &chunk->extent,
                                           &chunk->skipped, batch->error);
            if (status != TESS_OK && status != TESS_RUNNING) {
                return in_chunk(batch, chunk, status);
            }
            chunk->is_located = status == TESS_OK;
            is_done &= chunk->is_located;
        }
        status = tsi_ranges_fetch(&batch->array.ranges, batch->error);
    }
    return status;
}

static int
compare_offsets(const void *first, const void *second)
{
    const struct chunk *a = first;
    const struct chunk *b = second;
    return (a->extent.offset > b->extent.offset) - (a->extent.offset < b->extent.offset);
}

static tess_status
get_stored(struct batch *batch)
{
    struct tsi_get gets[TSI_OBJECTS_GETS_MAX];
    struct tsi_get *last = NULL;
    int count = 0;
    qsort(batch->chunks, (size_t)batch->count, sizeof *batch->chunks, compare_offsets);
    for (int i = 0; i < batch->count; i++) {
        struct chunk *chunk = &batch->chunks[i];
        if (chunk->extent.bytes == 0) {
            continue;
        }
        if (last == NULL || last->bytes >= TSI_RANGES_RUN_BYTES ||
            chunk->extent.offset > (uint64_t)last->offset + last->bytes + batch->gap_bytes) {
            gets[count] =
                (struct tsi_get){.offset = (int64_t)chunk->extent.offset,
                                 .into = last != NULL ? last->into + last->bytes : batch->pool};
            last = &gets[count++];
        }
        const size_t first = chunk->extent.offset - (uint64_t)last->offset;
        chunk->data = last->into + first;
        last->bytes =
            first + chunk->extent.bytes > last->bytes ? first + chunk->extent.bytes : last->bytes;
    }
    return tsi_ranges_get(&batch->array.ranges, gets, count, batch->error);
}

static tess_status
deliver(struct batch *batch, const struct chunk *chunk)
{
    const struct tsi_layout *layout = batch->array.layout;
    struct tsi_span stored = {chunk->data, chunk->extent.bytes};
    struct tsi_codecs codecs = {.bytes = {layout->codecs.bytes[0]}};
    tess_status status = TESS_OK;
    if (stored.bytes > 0) {
        status = tsi_hdf5_codecs(layout, chunk->skipped, &codecs, batch->error);
    } else {
        stored = (struct tsi_span){batch->pool, codecs.bytes[0]};
        status = tsi_hdf5_read(&batch->array, chunk->place, batch->pool, batch->error);
    }
    status = status == TESS_OK ? tsi_layout_decode(layout, &codecs, stored, batch->spare,
                                                   &chunk->part, batch->error)
                               : status;
    return in_chunk(batch, chunk, status);
}

static tess_status
read_batch(struct batch *batch)
{
    tess_status status = locate_all(batch);
    status = status == TESS_OK ? get_stored(batch) : status;
    // Chunks without an extent are sorted first, and need the pool after the others have left it.
    for (int i = batch->count - 1; i >= 0 && status == TESS_OK; i--) {
        status = deliver(batch, &batch->chunks[i]);
    }
    batch->count = 0;
    tsi_ranges_fini(&batch->array.ranges);
    return status;
}

tess_status
tsi_hdf5_read_part(const struct tsi_layout *layout, const struct tsi_objects *objects,
                   const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    const size_t count_max = tsi_layout_batch_count(layout);
    struct tsi_part_walk walk = {.whole = part, .cell = layout->chunk};
    struct batch batch = {.gap_bytes = tsi_backend_of(&layout->location)->gap_bytes,
                          .pool = workspace,
                          .error = error};
    batch.spare = workspace + count_max * (layout->codecs.room_bytes + batch.gap_bytes);
    batch.chunks = (void *)(batch.spare + layout->codecs.spare_bytes);
    tess_status status = tsi_hdf5_open(&batch.array, layout, objects, error);
    if (status == TESS_OK && layout->is_for_library && !batch.array.ranges.is_remote) {
        status = tsi_hdf5_check_sources(&batch.array, part, error);
    }
    while (status == TESS_OK && tsi_part_next(&walk)) {
        struct chunk *chunk = &batch.chunks[batch.count++];
        *chunk = (struct chunk){.part = walk.part};
        memcpy(chunk->place, walk.place, sizeof chunk->place);
        status = (size_t)batch.count == count_max || walk.is_over ? read_batch(&batch) : TESS_OK;
    }
    status = status == TESS_OK ? tsi_ranges_confirm(&batch.array.ranges, error) : status;
    tsi_hdf5_close(&batch.array);
    return status;
}
