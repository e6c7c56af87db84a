// SPDX-License-Identifier: Apache-2.0
//
// Chunks that are not in the cache of decoded chunks are taken in batches. All of a batch are
// looked up first, in the cache of indexes or else by the library, so a task whose addresses are
// cached does not take the library's lock. From a server, missing parts of the index are fetched
// together, and so are chunks that lie near each other. Idle threads help to read and decode a
// batch.

#include "engine/storage/hdf5/hdf5_read.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/storage/codec/irregular.h"
#include "engine/storage/decoded.h"
#include "engine/storage/hdf5/hdf5_index.h"
#include "engine/storage/parallel_io.h"

// Blocks of the index that a chunk on a server may need for itself.
#define INDEX_BLOCKS 3
#define LOCAL_BATCH_COUNT 128

struct batch {
    struct tsi_hdf5_array array;
    uint64_t index_key;
    uint64_t source; // in the cache of decoded chunks
    uint64_t stamp;  // of the file
    struct tsi_hdf5_chunk *chunks;
    int count;
    size_t gap_bytes;
    unsigned char *spare;
    unsigned char
        *pool; // follows `spare`; has room and a gap for each chunk that is fetched at once
    struct tsi_error *error;
};

static size_t
batch_count_max(const struct tsi_layout *layout)
{
    return tsi_backend_of(&layout->location)->is_remote ? tsi_layout_batch_count(layout)
                                                        : LOCAL_BATCH_COUNT;
}

struct tsi_layout_memory
tsi_hdf5_read_memory(const struct tsi_layout *layout)
{
    const struct tsi_backend *backend = tsi_backend_of(&layout->location);
    const struct tsi_codecs *codecs = &layout->codecs;
    const size_t count = tsi_layout_batch_count(layout);
    const size_t block_bytes =
        INDEX_BLOCKS * TSI_RANGES_BLOCK_BYTES + (layout->is_for_library ? codecs->room_bytes : 0);
    return (struct tsi_layout_memory){
        .own_bytes = count * (codecs->room_bytes + backend->gap_bytes) +
                     batch_count_max(layout) * sizeof(struct tsi_hdf5_chunk) + codecs->spare_bytes,
        .library_bytes = tsi_codecs_library_bytes(codecs, false) + TSI_HDF5_FILE_BYTES +
                         (layout->is_for_library ? 3 : 1) * codecs->room_bytes +
                         (backend->is_remote ? count * (backend->request_bytes + block_bytes) : 0)};
}

static tess_status
in_chunk(const struct batch *batch, const struct tsi_hdf5_chunk *chunk, tess_status status,
         struct tsi_error *error)
{
    if (status != TESS_OK) {
        char key[TSI_LAYOUT_KEY_MAX];
        tsi_layout_key(batch->array.layout, chunk->place, key);
        tsi_error_prefix(error, "chunk %s", key);
    }
    return status;
}

static bool
find_in_cache(const struct batch *batch)
{
    return tsi_hdf5_index_find(batch->index_key, batch->array.layout, batch->chunks, batch->count);
}

// Chunks whose part of the index has yet to be fetched remain unlocated.
static tess_status
find_in_library(struct batch *batch)
{
    struct tsi_hdf5_array *array = &batch->array;
    const int64_t *last = batch->chunks[batch->count - 1].place;
    // Doing this once per opening limits the waste if no task reads the neighbours.
    const bool adds_neighbours =
        !array->is_open && tsi_hdf5_index_has_neighbour(batch->index_key, array->layout, last);
    const tess_status opened = tsi_hdf5_open(array, batch->error);
    for (int i = 0; i < batch->count && opened == TESS_OK; i++) {
        struct tsi_hdf5_chunk *chunk = &batch->chunks[i];
        if (chunk->is_located) {
            continue;
        }
        const tess_status status = tsi_hdf5_locate(array, chunk, batch->error);
        if (status == TESS_OK) {
            tsi_hdf5_index_add(batch->index_key, array->layout, chunk);
        } else if (status != TESS_RUNNING) {
            return in_chunk(batch, chunk, status, batch->error);
        }
    }
    if (adds_neighbours && opened == TESS_OK) {
        tsi_hdf5_index_add_neighbours(batch->index_key, array, last);
    }
    return opened;
}

static tess_status
locate_all(struct batch *batch)
{
    tess_status status = TESS_OK;
    while (status == TESS_OK && !find_in_cache(batch)) {
        status = tsi_hdf5_enter(&batch->array.input, batch->error);
        if (status != TESS_OK) {
            return status;
        }
        // Another task may have added the chunks while this one waited for the lock.
        status =
            tsi_hdf5_leave(find_in_cache(batch) ? TESS_OK : find_in_library(batch), batch->error);
        if (status == TESS_OK || status == TESS_RUNNING) {
            status = tsi_ranges_fetch(&batch->array.ranges, batch->error);
        }
    }
    return status;
}

static int
compare_offsets(const void *first, const void *second)
{
    const struct tsi_hdf5_chunk *a = first;
    const struct tsi_hdf5_chunk *b = second;
    return (a->address.offset > b->address.offset) - (a->address.offset < b->address.offset);
}

// Whether the chunk is stored, and fits in its share of the pool.
static bool
fits(const struct batch *batch, const struct tsi_hdf5_chunk *chunk)
{
    return chunk->address.bytes > 0 &&
           chunk->address.bytes <= batch->array.layout->codecs.room_bytes;
}

static tess_status
fetch_stored(struct batch *batch)
{
    struct tsi_get gets[TSI_OBJECTS_GETS_MAX];
    struct tsi_get *last = NULL;
    int count = 0;
    qsort(batch->chunks, (size_t)batch->count, sizeof *batch->chunks, compare_offsets);
    for (int i = 0; i < batch->count; i++) {
        struct tsi_hdf5_chunk *chunk = &batch->chunks[i];
        if (!fits(batch, chunk)) {
            continue;
        }
        if (last == NULL || last->bytes >= TSI_RANGES_RUN_BYTES ||
            chunk->address.offset > (uint64_t)last->offset + last->bytes + batch->gap_bytes) {
            gets[count] =
                (struct tsi_get){.offset = (int64_t)chunk->address.offset,
                                 .into = last != NULL ? last->into + last->bytes : batch->pool};
            last = &gets[count++];
        }
        const size_t first = chunk->address.offset - (uint64_t)last->offset;
        chunk->fetched = last->into + first;
        last->bytes =
            first + chunk->address.bytes > last->bytes ? first + chunk->address.bytes : last->bytes;
    }
    return tsi_ranges_get(&batch->array.ranges, gets, count, batch->error);
}

static size_t
used_bytes(const struct tsi_layout *layout, const int64_t *place)
{
    int64_t start[TESS_NDIM_MAX];
    for (int a = 0; a < layout->shape.ndim; a++) {
        start[a] = place[a] * layout->chunk[a];
    }
    return tsi_layout_used_bytes(layout, start);
}

static struct tsi_decoded_read
cached_read_of(const struct batch *batch, const struct tsi_hdf5_chunk *chunk)
{
    const struct tsi_layout *layout = batch->array.layout;
    const size_t place_bytes = (size_t)layout->shape.ndim * sizeof *chunk->place;
    return (struct tsi_decoded_read){.layout = layout,
                                     .part = &chunk->part,
                                     .key =
                                         tsi_decoded_key(batch->source, chunk->place, place_bytes),
                                     .stamp = batch->stamp,
                                     .used_bytes = used_bytes(layout, chunk->place)};
}

static tess_status
decode_irregular(const struct tsi_layout *layout, const struct tsi_hdf5_chunk *chunk,
                 struct tsi_span stored, struct tsi_error *error)
{
    struct tsi_codecs codecs;
    unsigned char *memory = NULL;
    tess_status status = tsi_hdf5_codecs(layout, chunk->address.skipped, &codecs, error);
    if (status == TESS_OK) {
        status = tsi_irregular_decode_hdf5(&codecs, used_bytes(layout, chunk->place), &stored,
                                           &memory, error);
    }
    if (status == TESS_OK) {
        tsi_layout_load(layout, &chunk->part, stored.data);
    }
    tsi_free(memory);
    return status;
}

// Reads a chunk that is too large for the pool.
static tess_status
fetch_alone(struct batch *batch, const struct tsi_hdf5_chunk *chunk)
{
    const size_t bytes = chunk->address.bytes;
    struct tsi_get get = {
        .offset = (int64_t)chunk->address.offset, .bytes = bytes, .into = tsi_alloc(bytes)};
    tess_status status = get.into != NULL
                             ? tsi_ranges_get(&batch->array.ranges, &get, 1, batch->error)
                             : tsi_error_set(batch->error, TESS_ENOMEM, "no memory to read it");
    if (status == TESS_OK) {
        status = decode_irregular(batch->array.layout, chunk, (struct tsi_span){get.into, bytes},
                                  batch->error);
    }
    tsi_free(get.into);
    return in_chunk(batch, chunk, status, batch->error);
}

// `workspace` has the spare bytes of the codecs, and then room for the stored chunk.
static tess_status
decode_chunk(struct batch *batch, const struct tsi_hdf5_chunk *chunk, unsigned char *workspace,
             struct tsi_error *error)
{
    const struct tsi_layout *layout = batch->array.layout;
    struct tsi_span stored = {chunk->fetched, chunk->address.bytes};
    struct tsi_codecs codecs;
    tess_status status = tsi_hdf5_codecs(layout, chunk->address.skipped, &codecs, error);
    if (status == TESS_OK && stored.data == NULL) {
        const bool is_in_place = codecs.count == 0 && stored.bytes == codecs.bytes[0] &&
                                 tsi_layout_is_chunk(layout, &chunk->part);
        unsigned char *into =
            is_in_place ? chunk->part.data : workspace + layout->codecs.spare_bytes;
        stored.data = into;
        status =
            tsi_ranges_peek(&batch->array.ranges, chunk->address.offset, stored.bytes, into, error);
    }
    const struct tsi_decoded_read read = cached_read_of(batch, chunk);
    if (status != TESS_OK ||
        (chunk->address.skipped == 0 && tsi_decoded_load(&read, stored, workspace))) {
        return status;
    }
    status = tsi_layout_decode(layout, &codecs, stored, workspace, &chunk->part, error);
    return status == TESS_EFORMAT ? decode_irregular(layout, chunk, stored, error) : status;
}

static tess_status
decode_chunks(void *context, int64_t first, int64_t end, unsigned char *workspace,
              struct tsi_error *error)
{
    struct batch *batch = context;
    tess_status status = TESS_OK;
    for (int64_t i = first; i < end && status == TESS_OK; i++) {
        const struct tsi_hdf5_chunk *chunk = &batch->chunks[i];
        if (fits(batch, chunk)) {
            status = in_chunk(batch, chunk, decode_chunk(batch, chunk, workspace, error), error);
        }
    }
    return status;
}

static tess_status
decode_in_library(struct batch *batch, const struct tsi_hdf5_chunk *chunk)
{
    const struct tsi_layout *layout = batch->array.layout;
    const tess_status status =
        tsi_hdf5_read(&batch->array, chunk->place, batch->pool, batch->error);
    if (status == TESS_OK) {
        tsi_layout_load(layout, &chunk->part, batch->pool);
    }
    return in_chunk(batch, chunk, status, batch->error);
}

static tess_status
read_batch(struct batch *batch)
{
    const struct tsi_layout *layout = batch->array.layout;
    const struct tsi_codecs *codecs = &layout->codecs;
    const struct tsi_parallel_io io = {.count = layout->is_for_library ? 0 : batch->count,
                                       .cost_ns = (uint64_t)batch->count * codecs->bytes[0],
                                       .workspace = batch->spare,
                                       .workspace_bytes = codecs->spare_bytes + codecs->room_bytes,
                                       .library_bytes = tsi_codecs_library_bytes(codecs, false)};
    tess_status status = locate_all(batch);
    status = status == TESS_OK && batch->array.ranges.is_remote ? fetch_stored(batch) : status;
    status =
        status == TESS_OK ? tsi_parallel_io_run(&io, decode_chunks, batch, batch->error) : status;
    for (int i = 0; i < batch->count && status == TESS_OK; i++) {
        if (batch->chunks[i].address.bytes == 0) {
            status = decode_in_library(batch, &batch->chunks[i]);
        } else if (!fits(batch, &batch->chunks[i])) {
            status = fetch_alone(batch, &batch->chunks[i]);
        }
    }
    batch->count = 0;
    tsi_ranges_fini(&batch->array.ranges);
    return status;
}

tess_status
tsi_hdf5_read_part(const struct tsi_layout *layout, const struct tsi_objects *objects,
                   const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    const size_t count_max = batch_count_max(layout);
    struct tsi_part_walk walk = {.whole = part, .cell = layout->chunk};
    struct batch batch = {.index_key = tsi_hdf5_index_key(layout, &objects->root),
                          .source = tsi_decoded_source(layout),
                          .gap_bytes = tsi_backend_of(&layout->location)->gap_bytes,
                          .spare = workspace,
                          .pool = workspace + layout->codecs.spare_bytes,
                          .error = error};
    batch.chunks = (void *)(batch.pool + tsi_layout_batch_count(layout) *
                                             (layout->codecs.room_bytes + batch.gap_bytes));
    tess_status status = tsi_hdf5_init(&batch.array, layout, objects, error);
    if (status == TESS_OK && layout->is_for_library && !batch.array.ranges.is_remote) {
        status = tsi_hdf5_check_sources(&batch.array, part, error);
    }
    batch.stamp =
        status == TESS_OK && batch.source != 0 ? tsi_ranges_stamp(&batch.array.ranges) : 0;
    while (status == TESS_OK && tsi_part_next(&walk)) {
        struct tsi_hdf5_chunk *chunk = &batch.chunks[batch.count];
        *chunk = (struct tsi_hdf5_chunk){.part = walk.part};
        memcpy(chunk->place, walk.place, sizeof chunk->place);
        const struct tsi_decoded_read read = cached_read_of(&batch, chunk);
        batch.count += !tsi_decoded_copy(&read);
        const bool is_complete = (size_t)batch.count == count_max || walk.is_over;
        status = is_complete && batch.count > 0 ? read_batch(&batch) : TESS_OK;
    }
    status = status == TESS_OK ? tsi_ranges_confirm(&batch.array.ranges, error) : status;
    tsi_hdf5_fini(&batch.array);
    return status;
}
