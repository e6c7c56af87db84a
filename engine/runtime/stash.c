// SPDX-License-Identifier: Apache-2.0
//
// All room of a stash is taken when it is made, so that a limit shows before anything is copied.
// A loop takes the same room again and again, and fresh pages cost more than the copy into them; so
// the memory stays until the session is closed, and the file is shortened only when little of it
// has been in use for some seconds. The lock is for the books alone: different chunks are written
// and read without it.

#include "engine/runtime/stash.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/statvfs.h>

#include "engine/base/clock.h"
#include "engine/base/extents.h"
#include "engine/base/file_name.h"
#include "engine/base/memory.h"
#include "engine/base/text.h"
#include "engine/storage/spill/slab.h"

// A file of up to so many bytes keeps its length while there are stashes.
#define FILE_KEPT_BYTES ((uint64_t)1 << 30)

// How long a file that is mostly free waits for the next stash. It is below the time after which
// the system writes the pages to the disk.
#define FILE_KEPT_NS (10 * TSI_SECOND)

struct tsi_stash_room {
    char *directory;
    uint64_t limit_bytes;    // of the file
    pthread_mutex_t lock;    // of what follows
    unsigned char *memory;   // TSI_STASH_MEMORY_BYTES; NULL until it is needed
    struct tsi_extents free; // of that
    struct tsi_slab *slab;   // NULL until it is needed
    uint64_t file_bytes;     // the longest that it was since it was shortened
    uint64_t trim_ns;        // when it is shortened if it stays mostly free; 0: it is not
};

struct tsi_stash {
    atomic_uint refs;
    _Atomic tess_status status;
    struct tsi_stash_room *room;
    char *error; // of a write that failed
    uint32_t base;
    uint32_t count;
    uint64_t bytes;
    unsigned char *memory;       // NULL: it is in the file
    uint32_t taken;              // of the extents, those that have room in the file
    struct tsi_extent extents[]; // by chunk: where it is, in either
};

struct tsi_stash_room *
tsi_stash_room_new(const char *directory, int64_t limit_bytes)
{
    char expanded[TSI_PATH_MAX];
    directory = tsi_file_name_expand(directory, expanded);
    struct tsi_stash_room *room = tsi_calloc(1, sizeof *room);
    char *copy =
        tsi_strdup(directory != NULL && directory[0] != '\0' ? directory : tsi_slab_directory());
    if (room == NULL || copy == NULL) {
        tsi_free(room);
        tsi_free(copy);
        return NULL;
    }
    room->directory = copy;
    room->limit_bytes = limit_bytes < 0 ? 0 : limit_bytes == 0 ? UINT64_MAX : (uint64_t)limit_bytes;
    pthread_mutex_init(&room->lock, NULL);
    return room;
}

void
tsi_stash_room_free(struct tsi_stash_room *room)
{
    if (room != NULL && room->memory != NULL) {
        tsi_extents_fini(&room->free);
        tsi_free_pages(room->memory, TSI_STASH_MEMORY_BYTES);
    }
    if (room != NULL) {
        tsi_slab_close(room->slab);
        pthread_mutex_destroy(&room->lock);
        tsi_free(room->directory);
        tsi_free(room);
    }
}

static tess_status
take_file(struct tsi_stash_room *room, struct tsi_stash *stash, struct tsi_error *error)
{
    struct statvfs disk;
    char text[TSI_BYTES_TEXT_MAX];
    const uint64_t spare =
        room->slab != NULL ? room->file_bytes - tsi_slab_file_bytes(room->slab) : 0;
    if (statvfs(room->directory, &disk) == 0 &&
        stash->bytes > ((uint64_t)disk.f_bavail * disk.f_frsize + spare) / 2) {
        return tsi_error_set(error, TESS_EMEMLIMIT, "%s is more than half of what is free in %s",
                             tsi_text_bytes(text, stash->bytes), room->directory);
    }
    if (room->slab == NULL) {
        room->slab = tsi_slab_open(room->directory, room->limit_bytes, error);
    }
    tess_status status = room->slab != NULL ? TESS_OK : error->status;
    while (status == TESS_OK && stash->taken < stash->count) {
        struct tsi_extent *extent = &stash->extents[stash->taken];
        status = tsi_slab_take(room->slab, extent->bytes, extent, error);
        stash->taken += status == TESS_OK ? 1 : 0;
    }
    if (room->slab != NULL && tsi_slab_file_bytes(room->slab) > room->file_bytes) {
        room->file_bytes = tsi_slab_file_bytes(room->slab);
    }
    room->trim_ns = 0;
    return status;
}

void
tsi_stash_room_look(struct tsi_stash_room *room, uint64_t now_ns)
{
    pthread_mutex_lock(&room->lock);
    const uint64_t needed = room->slab != NULL ? tsi_slab_file_bytes(room->slab) : 0;
    const bool is_empty = needed == 0 && room->free.taken == 0;
    if (needed >= room->file_bytes / 4 || (!is_empty && room->file_bytes <= FILE_KEPT_BYTES)) {
        room->trim_ns = 0;
    } else if (room->trim_ns == 0) {
        room->trim_ns = now_ns + FILE_KEPT_NS;
    } else if (now_ns >= room->trim_ns) {
        room->file_bytes = needed;
        tsi_slab_shorten(room->slab, needed);
    }
    pthread_mutex_unlock(&room->lock);
}

static bool
take_memory(struct tsi_stash_room *room, struct tsi_stash *stash)
{
    uint64_t offset = 0;
    if (room->memory == NULL && tsi_extents_init(&room->free, 0, TSI_STASH_MEMORY_BYTES)) {
        room->memory = tsi_alloc_pages(TSI_STASH_MEMORY_BYTES);
        if (room->memory == NULL) {
            tsi_extents_fini(&room->free);
        } else {
            (void)madvise(room->memory, TSI_STASH_MEMORY_BYTES, MADV_HUGEPAGE);
        }
    }
    if (room->memory != NULL && tsi_extents_take(&room->free, stash->bytes, &offset)) {
        stash->memory = room->memory + offset;
    }
    return stash->memory != NULL;
}

static tess_status
take_room(struct tsi_stash_room *room, struct tsi_stash *stash, struct tsi_error *error)
{
    pthread_mutex_lock(&room->lock);
    const tess_status status =
        stash->bytes == 0 || take_memory(room, stash) ? TESS_OK : take_file(room, stash, error);
    pthread_mutex_unlock(&room->lock);
    return status;
}

struct tsi_stash *
tsi_stash_new(struct tsi_stash_room *room, const struct tsi_chunk_op *op, uint32_t base,
              struct tsi_error *error)
{
    struct tsi_stash *stash =
        tsi_calloc(1, sizeof *stash + (size_t)op->task_count * sizeof(struct tsi_extent));
    if (stash == NULL) {
        tsi_error_set(error, TESS_ENOMEM, "out of memory");
        return NULL;
    }
    atomic_init(&stash->refs, 1);
    atomic_init(&stash->status, TESS_RUNNING);
    stash->room = room;
    stash->base = base;
    stash->count = op->task_count;
    for (uint32_t i = 0; i < stash->count; i++) {
        stash->extents[i].offset = stash->bytes;
        stash->extents[i].bytes = tsi_chunk_op_bytes(op, i);
        stash->bytes += stash->extents[i].bytes;
    }
    if (take_room(room, stash, error) != TESS_OK) {
        tsi_stash_unref(stash);
        return NULL;
    }
    return stash;
}

struct tsi_stash *
tsi_stash_ref(struct tsi_stash *stash)
{
    atomic_fetch_add_explicit(&stash->refs, 1, memory_order_relaxed);
    return stash;
}

void
tsi_stash_unref(struct tsi_stash *stash)
{
    if (stash == NULL || atomic_fetch_sub_explicit(&stash->refs, 1, memory_order_acq_rel) != 1) {
        return;
    }
    struct tsi_stash_room *room = stash->room;
    pthread_mutex_lock(&room->lock);
    if (stash->memory != NULL) {
        tsi_extents_give(&room->free, (uint64_t)(stash->memory - room->memory), stash->bytes);
    }
    for (uint32_t i = 0; i < stash->taken; i++) {
        tsi_slab_give(room->slab, &stash->extents[i]);
    }
    pthread_mutex_unlock(&room->lock);
    tsi_free(stash->error);
    tsi_free(stash);
}

uint32_t
tsi_stash_base(const struct tsi_stash *stash)
{
    return stash->base;
}

bool
tsi_stash_has(const struct tsi_stash *stash, uint32_t task)
{
    return task - stash->base < stash->count;
}

uint64_t
tsi_stash_bytes(const struct tsi_stash *stash, uint32_t task)
{
    return stash->extents[task - stash->base].bytes;
}

bool
tsi_stash_put(struct tsi_stash *stash, uint32_t task, const void *data)
{
    struct tsi_error error;
    struct tsi_extent *extent = &stash->extents[task - stash->base];
    if (extent->bytes == 0) {
        return true;
    }
    if (stash->memory != NULL) {
        memcpy(stash->memory + extent->offset, data, (size_t)extent->bytes);
    } else if (tsi_slab_write(stash->room->slab, extent, data, &error) != TESS_OK) {
        stash->error = tsi_strdup(error.text);
        tsi_stash_seal(stash, TESS_EIO);
        return false;
    }
    return true;
}

const char *
tsi_stash_error(const struct tsi_stash *stash)
{
    return stash->error != NULL ? stash->error : tess_status_text(tsi_stash_status(stash));
}

void
tsi_stash_seal(struct tsi_stash *stash, tess_status status)
{
    atomic_store(&stash->status, status);
}

tess_status
tsi_stash_status(const struct tsi_stash *stash)
{
    return atomic_load(&stash->status);
}

bool
tsi_stash_get(struct tsi_stash *stash, uint32_t task, void *out)
{
    struct tsi_error error;
    const struct tsi_extent *extent = &stash->extents[task - stash->base];
    if (stash->memory != NULL) {
        memcpy(out, stash->memory + extent->offset, (size_t)extent->bytes);
    } else if (tsi_slab_read(stash->room->slab, extent, out, &error) != TESS_OK) {
        tsi_stash_seal(stash, TESS_EIO);
        return false;
    }
    return true;
}
