// SPDX-License-Identifier: Apache-2.0
//
// Chunks are wanted until their stored bytes may fill the pool; then all are fetched at once,
// neighbours in a shard as one range, and decoded one by one. A chunk that lies in the result as it
// does in the store is decoded to its place. A task that has had to wait for a file has the system
// fetch its next ones while it decodes.
//
// Idle threads take ranges of the objects, or of the chunks in a shard, each with its own reader.

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/storage/codec/irregular.h"
#include "engine/storage/decoded.h"
#include "engine/storage/hdf5/hdf5_read.h"
#include "engine/storage/layout.h"
#include "engine/storage/parallel_io.h"

// Stored bytes of a shard that are requested at once, at least.
#define SHARD_POOL_BYTES ((size_t)512 << 10)
// Files that are fetched ahead at once, and their decoded bytes.
#define AHEAD_COUNT_MAX 256
#define AHEAD_BYTES_MAX ((size_t)64 << 20)

struct wanted {
    const struct tsi_layout *layout; // of its object
    struct tsi_part part;
    struct tsi_layout_extent extent; // in a shard
    size_t used_bytes;               // of the decoded chunk
    struct tsi_cache_key cache_key;
    struct tsi_cache_entry *cached; // is held during the request, which may then read nothing
    const struct tsi_get *get;
    char key[TSI_LAYOUT_KEY_MAX];
};

// What the readers of a task share.
struct task {
    const struct tsi_layout *layout;
    const struct tsi_objects *objects;
    uint64_t source;                // in the cache of decoded chunks
    const unsigned char *workspace; // of the task's own thread, which alone fetches ahead
    int ahead_count;                // objects that are on their way
    atomic_bool has_missed;
};

// A shard as it was when its index was read.
struct shard_state {
    struct tsi_get index; // the request for that
    uint64_t checksum;    // of the stored index, on a server
};

struct reader {
    struct task *task;
    const struct tsi_layout *layout;
    const struct tsi_objects *objects;
    const struct tsi_backend *backend;
    struct wanted *wanted;
    struct tsi_layout *fitted; // in a rectilinear grid, one for each that is wanted
    int count;
    int count_max;
    size_t gap_bytes;
    unsigned char *pool; // has room and a gap for each that is wanted
    unsigned char *spare;
    unsigned char *index; // as it is stored, and its spare bytes
    const struct shard_state *shard;
    bool is_confirmed;         // the shard still had its index after the last request
    struct tsi_part_walk walk; // through the objects
    struct tsi_error *error;
};

// A part whose cells are divided among threads. The cells are objects, or the chunks of one shard.
struct cells {
    struct task *task;
    const struct tsi_part *part;
    const char *key;            // of the shard
    const unsigned char *index; // of the shard, decoded; NULL if the cells are objects
    const struct shard_state *state;
    const struct tsi_layout *shard;
    const char *origin;
};

static size_t
gap_bytes(const struct tsi_layout *layout)
{
    return layout->is_sharded ? tsi_backend_of(&layout->location)->gap_bytes : 0;
}

size_t
tsi_layout_batch_count(const struct tsi_layout *layout)
{
    const size_t batch_bytes = tsi_backend_of(&layout->location)->batch_bytes;
    const size_t pool_bytes =
        layout->is_sharded && batch_bytes < SHARD_POOL_BYTES ? SHARD_POOL_BYTES : batch_bytes;
    size_t chunk_count = 1;
    for (int a = 0; a < layout->shape.ndim; a++) {
        const int64_t along =
            layout->is_rectilinear && !layout->is_sharded
                ? tsi_layout_object_count(layout, a)
                : (layout->shape.size[a] + layout->chunk[a] - 1) / layout->chunk[a];
        chunk_count = tsi_saturate_multiply(chunk_count, (uint64_t)along);
    }
    if (layout->batch_max > 0 && (size_t)layout->batch_max < chunk_count) {
        chunk_count = (size_t)layout->batch_max;
    }
    size_t count = pool_bytes / layout->codecs.room_bytes;
    count = count < chunk_count ? count : chunk_count;
    return count < 1 ? 1 : count < TSI_OBJECTS_GETS_MAX ? count : TSI_OBJECTS_GETS_MAX;
}

void
tsi_layout_limit_batch(struct tsi_layout *layout, const struct tsi_part *part)
{
    int64_t count = 1;
    for (int a = 0; a < part->ndim && a < layout->shape.ndim; a++) {
        const int64_t chunk = layout->chunk[a];
        const int64_t reach = tsi_saturate_multiply_i64(part->size[a] - 1, part->step[a]);
        const int64_t spanned = tsi_number_smaller(reach, layout->shape.size[a]) + chunk - 1;
        const int64_t regular = tsi_number_smaller(spanned, layout->shape.size[a] - 1) / chunk + 1;
        const int64_t along =
            layout->is_rectilinear ? part->size[a] : tsi_number_smaller(regular, part->size[a]);
        count = tsi_number_smaller(tsi_saturate_multiply_i64(count, along), TSI_OBJECTS_GETS_MAX);
    }
    layout->batch_max = (int)count;
}

struct tsi_layout_memory
tsi_layout_read_memory(const struct tsi_layout *layout)
{
    const struct tsi_codecs *codecs = &layout->codecs;
    const size_t count = tsi_layout_batch_count(layout);
    const size_t wanted_bytes =
        sizeof(struct wanted) + (layout->is_rectilinear ? sizeof *layout : 0);
    struct tsi_layout_memory memory = {
        .own_bytes = count * (codecs->room_bytes + gap_bytes(layout) + wanted_bytes) +
                     codecs->spare_bytes + layout->index_codecs.room_bytes +
                     layout->index_codecs.spare_bytes,
        .library_bytes = tsi_codecs_library_bytes(codecs, false) +
                         count * tsi_backend_of(&layout->location)->request_bytes,
    };
    return tsi_layout_is_hdf5(layout) ? tsi_hdf5_read_memory(layout) : memory;
}

static tess_status
in_object(const struct reader *reader, const char *key, const char *origin, tess_status status)
{
    if (status != TESS_OK && origin != NULL) {
        tsi_error_prefix(reader->error, "%s (in %s)", key, origin);
    } else if (status != TESS_OK) {
        tsi_error_prefix(reader->error, "%s", key);
    }
    return status;
}

static tess_status
miss(struct reader *reader, const char *key, const struct tsi_part *part, bool is_in_shard)
{
    // To zarr-python, a chunk that the index of a shard omits is empty, and not missing.
    const struct tsi_layout *layout = reader->layout;
    if (layout->missing_is_error && !(is_in_shard && layout->location.has_given_metadata)) {
        return tsi_error_set(reader->error, TESS_EFORMAT, "%s: a chunk is missing", key);
    }
    reader->task->has_missed = true;
    tsi_part_fill(part, layout->fill);
    return TESS_OK;
}

tess_status
tsi_layout_decode(const struct tsi_layout *layout, const struct tsi_codecs *codecs,
                  struct tsi_span chunk, unsigned char *spare, const struct tsi_part *part,
                  struct tsi_error *error)
{
    unsigned char *out = tsi_layout_is_chunk(layout, part) ? part->data : NULL;
    size_t end = layout->item_bytes;
    for (int a = 0; a < part->ndim; a++) {
        end += (size_t)((part->start[a] + (part->size[a] - 1) * part->step[a]) * layout->stride[a]);
    }
    const tess_status status = tsi_codecs_decode_start(codecs, &chunk, end, spare, out, error);
    if (status == TESS_OK && out == NULL) {
        tsi_layout_load(layout, part, chunk.data);
    }
    return status;
}

static tess_status
decode_blocks(const struct reader *reader, const struct tsi_blocks *blocks,
              const struct wanted *wanted)
{
    const struct tsi_layout *layout = wanted->layout;
    const struct tsi_part *part = &wanted->part;
    const struct tsi_get *get = wanted->get;
    const bool is_in_place = tsi_part_bytes(part) == blocks->plain.end - blocks->plain.first &&
                             tsi_part_lies_as(part, layout->stride);
    const tess_status status = tsi_blocks_decode(
        blocks, get->into, is_in_place ? part->data : reader->spare, reader->error);
    if (status == TESS_OK && !is_in_place) {
        const size_t first = (size_t)tsi_part_offset(part, layout->stride);
        tsi_part_load(part, reader->spare + (first - blocks->plain.first), layout->stride);
    }
    return status;
}

// These two fill `gets` for what is wanted, and return how many they are.
static int
ask_for_objects(const struct reader *reader, struct tsi_get *gets)
{
    const size_t room_bytes = reader->layout->codecs.room_bytes;
    for (int i = 0; i < reader->count; i++) {
        struct wanted *wanted = &reader->wanted[i];
        const struct tsi_codecs *codecs = &wanted->layout->codecs;
        const bool is_plain =
            codecs->count == 0 && tsi_layout_is_chunk(wanted->layout, &wanted->part);
        if (reader->backend->has_stamps && reader->task->source != 0) {
            wanted->cached = tsi_cache_find(wanted->cache_key);
        }
        gets[i] = (struct tsi_get){.key = wanted->key,
                                   .bytes = codecs->bytes[codecs->count],
                                   .known_stamp = tsi_decoded_stamp_of(wanted->cached),
                                   .blocks = tsi_layout_request(wanted->layout, &wanted->part),
                                   .into = is_plain ? wanted->part.data
                                                    : reader->pool + (size_t)i * room_bytes};
        wanted->get = &gets[i];
    }
    return reader->count;
}

static int
compare_offsets(const void *first, const void *second)
{
    const struct wanted *a = first;
    const struct wanted *b = second;
    return (a->extent.offset > b->extent.offset) - (a->extent.offset < b->extent.offset);
}

static int
ask_for_ranges(const struct reader *reader, struct tsi_get *gets)
{
    struct tsi_get *last = NULL;
    int count = 0;
    qsort(reader->wanted, (size_t)reader->count, sizeof *reader->wanted, compare_offsets);
    for (int i = 0; i < reader->count; i++) {
        struct wanted *wanted = &reader->wanted[i];
        if (last == NULL ||
            wanted->extent.offset > (uint64_t)last->offset + last->bytes + reader->gap_bytes) {
            gets[count] =
                (struct tsi_get){.key = wanted->key,
                                 .is_range = true,
                                 .offset = (int64_t)wanted->extent.offset,
                                 .into = last != NULL ? last->into + last->bytes : reader->pool};
            last = &gets[count++];
        }
        const size_t end = wanted->extent.offset + wanted->extent.bytes - (uint64_t)last->offset;
        last->bytes = end > last->bytes ? end : last->bytes;
        wanted->get = last;
    }
    return count;
}

static tess_status
decode_irregular(const struct wanted *wanted, struct tsi_span chunk, struct tsi_error *error)
{
    unsigned char *memory = NULL;
    const bool is_labelled = wanted->get->was_encoded && !wanted->get->is_range;
    const tess_status status = (is_labelled ? tsi_irregular_decode_labelled : tsi_irregular_decode)(
        &wanted->layout->codecs, &chunk, &memory, error);
    if (status == TESS_OK) {
        tsi_layout_load(wanted->layout, &wanted->part, chunk.data);
    }
    tsi_free(memory);
    return status;
}

// A chunk of which only some blocks were requested cannot be cached.
static bool
load_from_cache(const struct reader *reader, const struct wanted *wanted, struct tsi_span stored)
{
    const struct tsi_get *get = wanted->get;
    if (get->stamp != 0 && get->stamp == get->known_stamp) {
        tsi_layout_load(wanted->layout, &wanted->part, wanted->cached->data);
        return true;
    }
    const struct tsi_decoded_read read = {.layout = wanted->layout,
                                          .part = &wanted->part,
                                          .key = wanted->cache_key,
                                          .stamp = get->is_range ? 0 : get->stamp,
                                          .used_bytes = wanted->used_bytes};
    const bool is_whole = get->blocks.whole_bytes == 0 || !reader->backend->has_files;
    return is_whole && tsi_decoded_load(&read, stored, reader->spare);
}

// Replicas may give one object different ETags, so its size and its index decide on a server.
static bool
is_same_shard(struct reader *reader, const struct tsi_get *get)
{
    const struct tsi_get *then = &reader->shard->index;
    if (get->is_missing || get->version == then->version) {
        return !get->is_missing;
    }
    if (!reader->backend->is_remote || get->object_bytes != then->object_bytes) {
        return false;
    }
    struct tsi_get now = {
        .key = then->key, .is_range = true, .offset = then->offset, .bytes = then->bytes};
    reader->is_confirmed =
        reader->is_confirmed ||
        (tsi_objects_get(reader->objects, &now, 1, NULL) == TESS_OK && !now.is_missing &&
         tsi_checksum(now.into, now.bytes) == reader->shard->checksum);
    tsi_free(now.into);
    return reader->is_confirmed;
}

static tess_status
deliver(struct reader *reader, const struct wanted *wanted)
{
    const struct tsi_get *get = wanted->get;
    struct tsi_span chunk = {get->into, get->bytes};
    if (get->is_range && !is_same_shard(reader, get)) {
        return tsi_error_set(reader->error, TESS_EIO, "%s was replaced while it was read",
                             wanted->key);
    }
    if (get->is_missing) {
        return miss(reader, wanted->key, &wanted->part, false);
    }
    if (get->is_range) {
        chunk = (struct tsi_span){get->into + (wanted->extent.offset - (uint64_t)get->offset),
                                  wanted->extent.bytes};
    }
    if (load_from_cache(reader, wanted, chunk)) {
        return TESS_OK;
    }
    // A whole chunk that has its own buffer is decoded faster block by block.
    const struct tsi_codecs *codecs = &wanted->layout->codecs;
    struct tsi_blocks_request request = get->blocks;
    if (request.whole_bytes == 0 && !get->is_range && tsi_blocks_usual_bytes(codecs) > 0) {
        request = (struct tsi_blocks_request){{0, codecs->bytes[0]}, codecs->bytes[0]};
    }
    struct tsi_blocks blocks;
    if (tsi_blocks_find(chunk, request, &blocks)) {
        return in_object(reader, wanted->key, get->origin, decode_blocks(reader, &blocks, wanted));
    }
    tess_status status = tsi_layout_decode(wanted->layout, codecs, chunk, reader->spare,
                                           &wanted->part, reader->error);
    status = status == TESS_EFORMAT ? decode_irregular(wanted, chunk, reader->error) : status;
    return in_object(reader, wanted->key, get->origin, status);
}

// Reads a chunk that may be too large for the pool.
static tess_status
fetch_alone(struct reader *reader, struct wanted wanted)
{
    const struct tsi_layout *layout = wanted.layout;
    struct tsi_get get = {.key = wanted.key,
                          .is_range = layout->is_sharded,
                          .offset = (int64_t)wanted.extent.offset,
                          .bytes = layout->is_sharded ? wanted.extent.bytes
                                                      : tsi_irregular_bytes_max(&layout->codecs)};
    wanted.get = &get;
    reader->is_confirmed = false;
    tess_status status = tsi_objects_get(reader->objects, &get, 1, reader->error);
    status = status == TESS_OK ? deliver(reader, &wanted) : status;
    tsi_free(get.into);
    return status;
}

static void
expect_files(struct reader *reader)
{
    const struct tsi_layout *layout = reader->layout;
    struct tsi_part_walk walk = reader->walk;
    while (reader->task->ahead_count < AHEAD_COUNT_MAX &&
           (size_t)reader->task->ahead_count * layout->codecs.bytes[0] < AHEAD_BYTES_MAX &&
           tsi_part_next(&walk)) {
        char key[TSI_LAYOUT_KEY_MAX];
        tsi_layout_key(layout, walk.place, key);
        reader->backend->prefetch(reader->objects, key, layout->codecs.room_bytes);
        reader->task->ahead_count++;
    }
}

// Behind a part of a file the system reads ahead by itself, and better than by hints.
static tess_status
get_and_look_ahead(struct reader *reader, struct tsi_get *gets, int count)
{
    if (reader->backend->prefetch == NULL || reader->pool != reader->task->workspace ||
        count == 0) {
        return tsi_objects_get(reader->objects, gets, count, reader->error);
    }
    const bool looks = count == 1 && !gets->is_range && gets->blocks.whole_bytes == 0 &&
                       !reader->walk.is_over && reader->task->ahead_count == 0;
    const long waits = looks ? tsi_disk_waits() : 0;
    const tess_status status = tsi_objects_get(reader->objects, gets, count, reader->error);
    reader->task->ahead_count -= reader->task->ahead_count > 0;
    if (status == TESS_OK && looks && tsi_disk_waits() != waits) {
        expect_files(reader);
    }
    return status;
}

static tess_status
fetch_wanted(struct reader *reader)
{
    struct tsi_get gets[TSI_OBJECTS_GETS_MAX];
    const int count =
        reader->layout->is_sharded ? ask_for_ranges(reader, gets) : ask_for_objects(reader, gets);
    tess_status status = get_and_look_ahead(reader, gets, count);
    reader->is_confirmed = false;
    // The size of an object is not known in advance, and one that is too large fails its batch.
    const bool is_refused = status == TESS_EFORMAT && !reader->layout->is_sharded;
    status = is_refused ? TESS_OK : status;
    for (int i = 0; i < reader->count && status == TESS_OK; i++) {
        status = is_refused ? fetch_alone(reader, reader->wanted[i])
                            : deliver(reader, &reader->wanted[i]);
    }
    for (int i = 0; i < reader->count; i++) {
        tsi_cache_release(reader->wanted[i].cached);
    }
    reader->count = 0;
    return status;
}

// The objects of a rectilinear grid differ in size, which the source does not tell.
static struct tsi_cache_key
cache_key_of(const struct reader *reader, const struct wanted *wanted)
{
    if (reader->task->source == 0) {
        return (struct tsi_cache_key){0};
    }
    const uint64_t name[] = {tsi_checksum(wanted->key, strlen(wanted->key)), wanted->extent.offset,
                             wanted->layout->codecs.bytes[0]};
    return tsi_decoded_key(reader->task->source, name, sizeof name);
}

// Adds the chunk at which `walk` is, or that chunk of a shard.
static tess_status
want(struct reader *reader, const struct tsi_layout *layout, const char *key,
     const struct tsi_part_walk *walk, struct tsi_layout_extent extent)
{
    struct wanted *wanted = &reader->wanted[reader->count];
    wanted->layout = layout;
    wanted->part = walk->part;
    wanted->extent = extent;
    wanted->used_bytes =
        layout->is_sharded ? layout->codecs.bytes[0] : tsi_layout_used_bytes(layout, walk->start);
    wanted->cached = NULL;
    memcpy(wanted->key, key, strlen(key) + 1);
    wanted->cache_key = cache_key_of(reader, wanted);
    if (extent.bytes > layout->codecs.room_bytes) {
        return fetch_alone(reader, *wanted);
    }
    reader->count++;
    return reader->count == reader->count_max ? fetch_wanted(reader) : TESS_OK;
}

static struct reader
make_reader(struct task *task, unsigned char *workspace, struct tsi_error *error)
{
    const struct tsi_layout *layout = task->layout;
    struct reader reader = {.task = task,
                            .layout = layout,
                            .objects = task->objects,
                            .backend = tsi_backend_of(&layout->location),
                            .count_max = (int)tsi_layout_batch_count(layout),
                            .gap_bytes = gap_bytes(layout),
                            .pool = workspace,
                            .error = error};
    reader.spare =
        reader.pool + (size_t)reader.count_max * (layout->codecs.room_bytes + reader.gap_bytes);
    reader.index = reader.spare + layout->codecs.spare_bytes;
    reader.wanted =
        (void *)(reader.index + layout->index_codecs.room_bytes + layout->index_codecs.spare_bytes);
    reader.fitted = (void *)(reader.wanted + reader.count_max);
    return reader;
}

// Requests to a server stay with one thread, which sends them in batches.
static tess_status
share_cells(struct cells *cells, tsi_parallel_io_step *step, unsigned char *workspace,
            struct tsi_error *error)
{
    const struct tsi_layout *layout = cells->task->layout;
    const bool are_chunks = cells->index != NULL;
    const struct tsi_layout_memory memory = tsi_layout_read_memory(layout);
    const struct tsi_part_walk objects = tsi_layout_walk(layout, cells->part);
    const int64_t chunk_count = tsi_part_cell_count(cells->part, layout->chunk);
    const struct tsi_parallel_io io = {.count =
                                           are_chunks ? chunk_count : tsi_part_walk_count(&objects),
                                       .cost_ns = (uint64_t)chunk_count * layout->codecs.bytes[0],
                                       .workspace = workspace,
                                       .workspace_bytes = memory.own_bytes,
                                       .library_bytes = memory.library_bytes};
    return tsi_backend_of(&layout->location)->is_remote
               ? step(cells, 0, io.count, workspace, error)
               : tsi_parallel_io_run(&io, step, cells, error);
}

static tess_status
read_inner_chunks(void *context, int64_t first, int64_t end, unsigned char *workspace,
                  struct tsi_error *error)
{
    const struct cells *cells = context;
    const struct tsi_layout *layout = cells->shard;
    struct reader reader = make_reader(cells->task, workspace, error);
    struct tsi_part_walk walk = tsi_part_walk_from(cells->part, layout->chunk, first);
    tess_status status = TESS_OK;
    reader.shard = cells->state;
    for (int64_t i = first; i < end && status == TESS_OK && tsi_part_next(&walk); i++) {
        struct tsi_layout_extent extent;
        status =
            in_object(&reader, cells->key, cells->origin,
                      tsi_layout_look_up(layout, cells->index, tsi_layout_inner(layout, walk.place),
                                         TSI_RECIPE_SIZE_MAX, &extent, error));
        if (status == TESS_OK) {
            status = extent.bytes > 0 ? want(&reader, layout, cells->key, &walk, extent)
                                      : miss(&reader, cells->key, &walk.part, true);
        }
    }
    return status == TESS_OK ? fetch_wanted(&reader) : status;
}

static tess_status
read_shard(struct reader *reader, const struct tsi_layout *layout, const char *key,
           const struct tsi_part *part)
{
    struct tsi_get get = {.key = key,
                          .is_range = true,
                          .offset = layout->index_is_first ? 0 : -1,
                          .bytes = layout->index_bytes,
                          .into = reader->index};
    tess_status status = tsi_objects_get(reader->objects, &get, 1, reader->error);
    if (status != TESS_OK || get.is_missing) {
        return status != TESS_OK ? status : miss(reader, key, part, false);
    }
    struct tsi_span index = {get.into, get.bytes};
    const struct shard_state state = {
        get, reader->backend->is_remote ? tsi_checksum(index.data, index.bytes) : 0};
    status = in_object(reader, key, get.origin,
                       tsi_codecs_decode(&layout->index_codecs, &index,
                                         reader->index + layout->index_codecs.room_bytes, NULL,
                                         reader->error));
    struct cells cells = {reader->task, part, key, index.data, &state, layout, get.origin};
    return status == TESS_OK ? share_cells(&cells, read_inner_chunks, reader->pool, reader->error)
                             : status;
}

// Reads the object at which the reader's walk is, or adds it to those that are wanted.
static tess_status
read_object(struct reader *reader)
{
    const struct tsi_layout *layout = reader->layout;
    const struct tsi_part_walk *walk = &reader->walk;
    char key[TSI_LAYOUT_KEY_MAX];
    tsi_layout_key(layout, walk->place, key);
    if (layout->is_rectilinear) {
        struct tsi_layout *fitted = &reader->fitted[reader->count];
        const tess_status status = tsi_layout_fit(layout, walk->size, fitted, reader->error);
        if (status != TESS_OK) {
            return in_object(reader, key, NULL, status);
        }
        layout = fitted;
    }
    return layout->is_sharded ? read_shard(reader, layout, key, &walk->part)
                              : want(reader, layout, key, walk, (struct tsi_layout_extent){0});
}

static tess_status
read_objects(void *context, int64_t first, int64_t end, unsigned char *workspace,
             struct tsi_error *error)
{
    const struct cells *cells = context;
    struct reader reader = make_reader(cells->task, workspace, error);
    reader.walk = tsi_layout_walk(reader.layout, cells->part);
    tsi_part_walk_skip(&reader.walk, first);
    tess_status status = TESS_OK;
    for (int64_t i = first; i < end && status == TESS_OK && tsi_part_next(&reader.walk); i++) {
        status = read_object(&reader);
    }
    return status == TESS_OK ? fetch_wanted(&reader) : status;
}

tess_status
tsi_layout_read(const struct tsi_layout *layout, const struct tsi_objects *objects,
                const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    if (tsi_layout_is_hdf5(layout)) {
        return tsi_hdf5_read_part(layout, objects, part, workspace, error);
    }
    const struct tsi_backend *backend = tsi_backend_of(&layout->location);
    struct task task = {.layout = layout,
                        .objects = objects,
                        .source = tsi_decoded_source(layout),
                        .workspace = workspace};
    struct cells cells = {.task = &task, .part = part};
    const tess_status status = share_cells(&cells, read_objects, workspace, error);
    return status == TESS_OK && task.has_missed && backend->check_missing != NULL
               ? backend->check_missing(objects, error)
               : status;
}
