// SPDX-License-Identifier: Apache-2.0
//
// All views of a process share a fixed number of blocks, so that tasks do not fetch the same
// metadata again. A view copies the blocks that it uses, and so cannot lose one while it works.
//
// Every answer must have the size and the version that the file had when it was opened. Not every
// server tells versions apart, so blocks are shared only among views of the same opening.

#include "engine/storage/ranges.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/file_version.h"
#include "engine/storage/lock.h"

#define BLOCK_BYTES TSI_RANGES_BLOCK_BYTES
#define SHARED_COUNT 1024
// Of the first request. Longer runs of blocks are hardly metadata, and are not shared.
#define HEAD_BYTES (8 * BLOCK_BYTES)
#define OWN_BYTES_MAX ((size_t)4 << 30)
// A server without ranges sends the file from its start for every request.
#define WITHOUT_RANGES_BYTES_MAX ((uint64_t)16 << 20)

// Under TSI_LOCK_BLOCKS. The oldest block makes room for a new one.
static struct {
    uint64_t key[SHARED_COUNT];
    unsigned char *data[SHARED_COUNT];
    int next;
} shared;

static uint64_t
key_of(const struct tsi_location *location, uint64_t block)
{
    const uint64_t words[] = {tsi_checksum(location->path, strlen(location->path)),
                              location->state.mark, (uint64_t)location->state.seen_ns,
                              (uint64_t)location->file_bytes, block};
    return tsi_checksum(words, sizeof words) | 1;
}

// Returns −1 if it is not there.
static int
find_shared(uint64_t key)
{
    for (int i = 0; i < SHARED_COUNT; i++) {
        if (shared.key[i] == key) {
            return i;
        }
    }
    return -1;
}

// `get` has whole blocks, but for the last of the file.
static void
share(const struct tsi_location *location, const struct tsi_get *get)
{
    tsi_lock_take(TSI_LOCK_BLOCKS);
    for (size_t done = 0; done < get->bytes && get->bytes <= HEAD_BYTES; done += BLOCK_BYTES) {
        const uint64_t key = key_of(location, ((uint64_t)get->offset + done) / BLOCK_BYTES);
        unsigned char **data = &shared.data[shared.next];
        *data = *data != NULL ? *data : tsi_calloc(1, BLOCK_BYTES);
        if (*data != NULL && find_shared(key) < 0) {
            memcpy(*data, get->into + done,
                   get->bytes - done < BLOCK_BYTES ? get->bytes - done : BLOCK_BYTES);
            shared.key[shared.next] = key;
            shared.next = (shared.next + 1) % SHARED_COUNT;
        }
    }
    tsi_lock_give(TSI_LOCK_BLOCKS);
}

static tess_status
no_memory(struct tsi_error *error)
{
    return tsi_error_set(error, TESS_ENOMEM, "no memory for blocks of the file");
}

tess_status
tsi_ranges_discover(const struct tsi_objects *objects, struct tsi_location *location,
                    struct tsi_error *error)
{
    struct tsi_get get = {.key = "",
                          .is_range = true,
                          .may_be_short = true,
                          .bytes = HEAD_BYTES,
                          .into = tsi_alloc(HEAD_BYTES)};
    if (get.into == NULL) {
        return no_memory(error);
    }
    tess_status status = tsi_objects_get(objects, &get, 1, error);
    const uint64_t size = get.bytes < HEAD_BYTES ? get.bytes : get.object_bytes;
    location->file_bytes = 0;
    // A page of HTML is what many servers show of a folder.
    const bool is_file =
        status == TESS_OK && !get.is_missing && get.bytes > 0 && get.into[0] != '<';
    if (is_file && (size < get.bytes ||
                    size > (get.is_whole ? WITHOUT_RANGES_BYTES_MAX : TSI_RECIPE_SIZE_MAX))) {
        status =
            tsi_error_unsupported(error, TESS_EFORMAT,
                                  "a large file is not supported on a server that does not send "
                                  "ranges and sizes; download it first");
    } else if (is_file) {
        struct timespec now = {0};
        (void)clock_gettime(CLOCK_REALTIME, &now);
        location->state.mark = get.version != 0 ? get.version : get.date;
        location->state.seen_ns = now.tv_sec * (int64_t)TSI_SECOND + now.tv_nsec;
        location->file_bytes = (int64_t)size;
        share(location, &get);
    }
    tsi_free(get.into);
    return status;
}

void
tsi_ranges_pass(struct tsi_recipe *recipe, struct tsi_location *location)
{
    tsi_recipe_state(recipe, &location->state);
    location->file_bytes = tsi_recipe_number(recipe, location->file_bytes, 1, TSI_RECIPE_SIZE_MAX);
    recipe->has_failed |= !tsi_backend_of(location)->is_remote;
}

struct tsi_ranges
tsi_ranges_of(const struct tsi_objects *objects)
{
    const struct tsi_location *location = objects->location;
    struct tsi_ranges ranges = {.objects = objects, .file = objects->root};
    ranges.is_remote = location != NULL && tsi_backend_of(location)->is_remote;
    if (ranges.is_remote) {
        ranges.file.name = location->path;
        ranges.file.info.st_size = location->file_bytes;
    }
    return ranges;
}

uint64_t
tsi_ranges_stamp(const struct tsi_ranges *ranges)
{
    if (!ranges->is_remote) {
        return tsi_file_version_stamp(ranges->file.descriptor, &ranges->file.info);
    }
    const struct tsi_location *location = ranges->objects->location;
    return location->state.mark != 0 ? key_of(location, 0) : 0;
}

void
tsi_ranges_fini(struct tsi_ranges *ranges)
{
    for (size_t i = 0; i < ranges->memory.count; i++) {
        tsi_free(ranges->memory.items[i]);
    }
    tsi_vec_fini(&ranges->memory);
    tsi_vec_fini(&ranges->wanted);
    tsi_map_fini(&ranges->blocks);
    ranges->blocks = (struct tsi_map){0};
    ranges->own_bytes = 0;
}

static unsigned char *
allocate(struct tsi_ranges *ranges, size_t bytes)
{
    unsigned char *data = tsi_alloc(bytes);
    if (data == NULL || !tsi_vec_push(&ranges->memory, data)) {
        tsi_free(data);
        return NULL;
    }
    ranges->own_bytes += bytes;
    return data;
}

// NULL if it has to be fetched.
static const unsigned char *
find_block(struct tsi_ranges *ranges, uint64_t block)
{
    const uint64_t *own = tsi_map_get(&ranges->blocks, block);
    if (own != NULL) {
        return (const unsigned char *)(uintptr_t)*own;
    }
    tsi_lock_take(TSI_LOCK_BLOCKS);
    const int slot = find_shared(key_of(ranges->objects->location, block));
    unsigned char *data = slot >= 0 ? allocate(ranges, BLOCK_BYTES) : NULL;
    if (data != NULL) {
        memcpy(data, shared.data[slot], BLOCK_BYTES);
    }
    tsi_lock_give(TSI_LOCK_BLOCKS);
    return data != NULL && tsi_map_put(&ranges->blocks, block, (uintptr_t)data) ? data : NULL;
}

static bool
is_inside(const struct tsi_ranges *ranges, uint64_t offset, size_t bytes)
{
    const uint64_t size = (uint64_t)ranges->file.info.st_size;
    return offset <= size && bytes <= size - offset;
}

static tess_status
check_inside(const struct tsi_ranges *ranges, uint64_t offset, size_t bytes,
             struct tsi_error *error)
{
    return is_inside(ranges, offset, bytes)
               ? TESS_OK
               : tsi_error_set(error, TESS_EFORMAT,
                               "damaged: it has %" PRId64
                               " bytes, but %zu are requested at %" PRIu64,
                               (int64_t)ranges->file.info.st_size, bytes, offset);
}

void
tsi_ranges_want(struct tsi_ranges *ranges, uint64_t offset, size_t bytes)
{
    if (!ranges->is_remote || bytes > OWN_BYTES_MAX || !is_inside(ranges, offset, bytes)) {
        return;
    }
    uint64_t end = offset + bytes;
    for (uint64_t block = offset / BLOCK_BYTES;
         block * BLOCK_BYTES < end && is_inside(ranges, block * BLOCK_BYTES, 1); block++) {
        if (find_block(ranges, block) == NULL && tsi_vec_push(&ranges->wanted, block)) {
            end = offset + bytes + (uint64_t)ranges->ahead_count * BLOCK_BYTES;
        }
    }
}

tess_status
tsi_ranges_peek(struct tsi_ranges *ranges, uint64_t offset, size_t bytes, void *out,
                struct tsi_error *error)
{
    const tess_status status = check_inside(ranges, offset, bytes, error);
    if (status != TESS_OK || !ranges->is_remote) {
        return status != TESS_OK ? status
                                 : tsi_disk_read(&ranges->file, (int64_t)offset, bytes, out, error);
    }
    for (size_t done = 0; done < bytes;) {
        const unsigned char *block = find_block(ranges, (offset + done) / BLOCK_BYTES);
        if (block == NULL) {
            tsi_ranges_want(ranges, offset + done, bytes - done);
            return ranges->wanted.count > 0
                       ? tsi_error_set(error, TESS_RUNNING, "blocks are to be fetched")
                       : no_memory(error);
        }
        const size_t first = (offset + done) % BLOCK_BYTES;
        const size_t count =
            bytes - done < BLOCK_BYTES - first ? bytes - done : BLOCK_BYTES - first;
        memcpy((unsigned char *)out + done, block + first, count);
        done += count;
    }
    return TESS_OK;
}

tess_status
tsi_ranges_check_answer(const struct tsi_location *location, const struct tsi_get *get,
                        struct tsi_error *error)
{
    if (get->is_missing) {
        return tsi_error_set(error, TESS_EIO, "the file is gone from the server");
    }
    const bool has_same_size =
        get->object_bytes == 0 || get->object_bytes == (uint64_t)location->file_bytes;
    return has_same_size && (get->version != 0 ? get->version : get->date) == location->state.mark
               ? TESS_OK
               : tsi_error_set(error, TESS_EFORMAT, "the file has changed since it was opened");
}

tess_status
tsi_ranges_get(struct tsi_ranges *ranges, struct tsi_get *gets, int count, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        gets[i].key = "";
        gets[i].is_range = true;
        status = ranges->is_remote
                     ? check_inside(ranges, (uint64_t)gets[i].offset, gets[i].bytes, error)
                     : tsi_ranges_peek(ranges, (uint64_t)gets[i].offset, gets[i].bytes,
                                       gets[i].into, error);
    }
    if (status != TESS_OK || !ranges->is_remote || count == 0) {
        return status;
    }
    ranges->has_asked = true;
    status = tsi_objects_get(ranges->objects, gets, count, error);
    if (status == TESS_EFORMAT) {
        // The ranges were inside of the file that was opened.
        tsi_error_prefix(error, "the file has changed since it was opened");
    }
    for (int i = 0; i < count && status == TESS_OK; i++) {
        status = tsi_ranges_check_answer(ranges->objects->location, &gets[i], error);
    }
    return status;
}

static int
compare_blocks(const void *first, const void *second)
{
    const uint64_t a = *(const uint64_t *)first;
    const uint64_t b = *(const uint64_t *)second;
    return (a > b) - (a < b);
}

// The request for the sorted wanted blocks that follow each other from `*at` on.
static struct tsi_get
next_run(const struct tsi_ranges *ranges, size_t *at)
{
    const uint64_t *wanted = ranges->wanted.items;
    const uint64_t first = wanted[*at];
    uint64_t last = first;
    while (*at < ranges->wanted.count && wanted[*at] <= last + 1 &&
           (wanted[*at] - first) * BLOCK_BYTES < TSI_RANGES_RUN_BYTES) {
        last = wanted[(*at)++];
    }
    const uint64_t size = (uint64_t)ranges->file.info.st_size;
    const uint64_t end = (last + 1) * BLOCK_BYTES < size ? (last + 1) * BLOCK_BYTES : size;
    return (struct tsi_get){.offset = (int64_t)(first * BLOCK_BYTES),
                            .bytes = end - first * BLOCK_BYTES};
}

static tess_status
fetch_runs(struct tsi_ranges *ranges, struct tsi_get *gets, int count, struct tsi_error *error)
{
    for (int i = 0; i < count; i++) {
        if (ranges->own_bytes + gets[i].bytes > OWN_BYTES_MAX) {
            return tsi_error_set(error, TESS_ELIMIT, "its metadata has more than %zu bytes",
                                 OWN_BYTES_MAX);
        }
        gets[i].into = allocate(ranges, gets[i].bytes);
        if (gets[i].into == NULL) {
            return no_memory(error);
        }
    }
    const tess_status status = tsi_ranges_get(ranges, gets, count, error);
    for (int i = 0; i < count && status == TESS_OK; i++) {
        share(ranges->objects->location, &gets[i]);
        for (size_t done = 0; done < gets[i].bytes; done += BLOCK_BYTES) {
            if (!tsi_map_put(&ranges->blocks, ((uint64_t)gets[i].offset + done) / BLOCK_BYTES,
                             (uintptr_t)(gets[i].into + done))) {
                return no_memory(error);
            }
        }
    }
    return status;
}

tess_status
tsi_ranges_fetch(struct tsi_ranges *ranges, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    if (ranges->wanted.count > 0) {
        qsort(ranges->wanted.items, ranges->wanted.count, sizeof(uint64_t), compare_blocks);
    }
    for (size_t at = 0; at < ranges->wanted.count && status == TESS_OK;) {
        struct tsi_get gets[TSI_OBJECTS_GETS_MAX];
        int count = 0;
        while (count < TSI_OBJECTS_GETS_MAX && at < ranges->wanted.count) {
            gets[count++] = next_run(ranges, &at);
        }
        status = fetch_runs(ranges, gets, count, error);
    }
    tsi_vec_clear(&ranges->wanted);
    return status;
}

tess_status
tsi_ranges_read(struct tsi_ranges *ranges, uint64_t offset, size_t bytes, void *out,
                struct tsi_error *error)
{
    tess_status status = tsi_ranges_peek(ranges, offset, bytes, out, error);
    while (status == TESS_RUNNING) {
        status = tsi_ranges_fetch(ranges, error);
        status = status == TESS_OK ? tsi_ranges_peek(ranges, offset, bytes, out, error) : status;
    }
    return status;
}

tess_status
tsi_ranges_confirm(struct tsi_ranges *ranges, struct tsi_error *error)
{
    unsigned char byte = 0;
    struct tsi_get get = {.bytes = 1, .into = &byte};
    return ranges->is_remote && !ranges->has_asked ? tsi_ranges_get(ranges, &get, 1, error)
                                                   : TESS_OK;
}
