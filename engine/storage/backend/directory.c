// SPDX-License-Identifier: Apache-2.0
//
// The backend whose objects are the files below a directory, and that of a single file.

#include <fcntl.h>
#include <stdlib.h>

#include "engine/storage/backend/disk_write.h"
#include "engine/storage/backend/objects.h"
#include "engine/storage/npy/npy_file.h"

static tess_status
open_root(struct tsi_objects *objects, struct tsi_error *error)
{
    const tess_status status = tsi_disk_reopen(objects->access, objects->location->path,
                                               &objects->location->state, &objects->root, error);
    return status == TESS_OK
               ? tsi_disk_check_opened(&objects->root, &objects->location->state, error)
               : status;
}

static void
close_root(struct tsi_objects *objects)
{
    tsi_disk_close(&objects->root);
}

// An array has the same location by whichever links it was reached.
static tess_status
descend(const struct tsi_objects *objects, const char *name, struct tsi_location *location,
        struct tsi_arena *arena, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    char resolved[TSI_PATH_MAX];
    struct tsi_disk_file directory;
    tess_status status = tsi_disk_join(path, objects->location->path, name, error);
    if (status != TESS_OK) {
        return status;
    }
    tsi_shared_fs_refresh_since(objects->access.since, AT_FDCWD, path);
    if (!tsi_origin_resolve_member(path, resolved)) {
        return tsi_npy_file_failed(error, "open", path);
    }
    status = tsi_disk_open(objects->access, resolved, &directory, error);
    location->state = tsi_disk_state(&directory);
    location->path = tsi_arena_strdup(arena, resolved);
    tsi_disk_close(&directory);
    return status;
}

// Reads the head of a chunk, and finds what `request` needs behind it.
static tess_status
read_head(const struct tsi_disk_file *file, struct tsi_blocks_request request, unsigned char *head,
          struct tsi_blocks_range *rest, struct tsi_error *error)
{
    const size_t bytes = (size_t)file->info.st_size;
    const size_t head_bytes = bytes < TSI_BLOCKS_HEAD_BYTES ? bytes : TSI_BLOCKS_HEAD_BYTES;
    struct tsi_blocks blocks;
    const tess_status status = tsi_disk_read(file, 0, head_bytes, head, error);
    *rest = (struct tsi_blocks_range){head_bytes, bytes};
    if (status == TESS_OK && tsi_blocks_find((struct tsi_span){head, bytes}, request, &blocks)) {
        rest->first = blocks.stored.first > head_bytes ? blocks.stored.first : head_bytes;
        rest->end = blocks.stored.end > head_bytes ? blocks.stored.end : head_bytes;
    }
    return status;
}

static tess_status
read_file(const struct tsi_disk_file *file, struct tsi_get *get, struct tsi_error *error)
{
    int64_t offset = 0;
    tess_status status = tsi_backend_fit(get, (uint64_t)file->info.st_size, &offset, error);
    struct tsi_blocks_range rest = {0, get->bytes};
    if (status == TESS_OK && get->blocks.whole_bytes > 0) {
        status = read_head(file, get->blocks, get->into, &rest, error);
    }
    return status != TESS_OK ? status
                             : tsi_disk_read(file, offset + (int64_t)rest.first,
                                             rest.end - rest.first, get->into + rest.first, error);
}

// `path` receives the name that `file` refers to.
static tess_status
find_file(const struct tsi_objects *objects, const char *key, char path[TSI_PATH_MAX],
          struct tsi_disk_file *file, struct tsi_error *error)
{
    const tess_status status = tsi_disk_join(path, objects->prefix, key, error);
    return status != TESS_OK
               ? status
               : tsi_disk_find(objects->access, objects->root.descriptor, path, file, error);
}

static tess_status
get_files(const struct tsi_objects *objects, struct tsi_get *gets, int count,
          struct tsi_error *error)
{
    tess_status status = TESS_OK;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        char path[TSI_PATH_MAX];
        struct tsi_disk_file file = {0};
        status = find_file(objects, gets[i].key, path, &file, error);
        gets[i].is_missing = !file.is_open;
        if (file.is_open) {
            gets[i].version = tsi_disk_state(&file).mark;
            status = read_file(&file, &gets[i], error);
        }
        tsi_disk_close(&file);
    }
    return status;
}

static void
prefetch(const struct tsi_objects *objects, const char *key, size_t bytes_max)
{
    char path[TSI_PATH_MAX];
    struct tsi_disk_file file = {0};
    if (find_file(objects, key, path, &file, NULL) == TESS_OK && file.is_open &&
        (size_t)file.info.st_size <= bytes_max) {
        tsi_disk_expect(&file);
    }
    tsi_disk_close(&file);
}

// In a copy of the directory, an old document may still differ from the one that was opened. The
// times of a shared file system come from another clock, and prove nothing.
static bool
is_unchanged(const struct tsi_objects *objects, const char *key)
{
    const struct tsi_file_state *state = &objects->location->state;
    struct stat info;
    if (state->mark == 0) {
        return true;
    }
    return objects->root.kind == TSI_FS_LOCAL &&
           fstatat(objects->root.descriptor, key, &info, 0) == 0 &&
           tsi_file_state_predates(state, &info, objects->root.lead_ns) &&
           tsi_disk_state(&objects->root).mark == state->mark;
}

static tess_status
list_files(const struct tsi_objects *objects, const char *folder, struct tsi_names *names,
           struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    const tess_status status = tsi_disk_join(path, objects->location->path, folder, error);
    return status != TESS_OK ? status : tsi_disk_list(path, names, error);
}

const struct tsi_backend tsi_backend_directory = {
    .has_files = true,
    .open = open_root,
    .close = close_root,
    .descend = descend,
    .get = get_files,
    .prefetch = prefetch,
    .is_unchanged = is_unchanged,
    .list = list_files,
    .put = tsi_disk_put_object,
};

const struct tsi_backend tsi_backend_file = {.open = open_root, .close = close_root};
