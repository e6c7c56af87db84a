// SPDX-License-Identifier: Apache-2.0
//
// Every way of writing has one step at which readers begin to see the new array:
//
// - new: its document is written, after all chunks were moved into place;
// - replaced: its directory, which was filled under another name, is exchanged with the old one;
//   on a server, it is copied while the array has no document (storing_server.c);
// - appended: its document gets the new shape; chunks at the old end kept what they had;
// - in a zip: the file is published, after it was unpacked beside itself, changed and packed.
//
// A region has no such step: each of its objects is the old or the new one. Before that step the
// store is read again, since another writer may have finished in the meantime.

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/log.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/backend/permissions.h"
#include "engine/storage/backend/publish.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/backend/zip.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/zarr/storing.h"
#include "engine/storage/zarr/zarr_edges.h"

#define CLEANUP_ATTEMPTS 3

// Reads what has the name by now into `old`, and fails if it may not be replaced.
static tess_status
look_again(struct tess_storing *storing, struct tsi_error *error)
{
    const bool was_there = storing->old.format != 0;
    tsi_zarr_node_fini(&storing->old);
    const tess_status status =
        tsi_zarr_fetch(&storing->objects, storing->name, &storing->old, error);
    if (status == TESS_OK && storing->old.format != 0 && !(was_there && storing->old.is_array)) {
        return tsi_error_set(error, TESS_EINVAL, "another writer has made '/%s' meanwhile",
                             storing->name);
    }
    return status;
}

// Whether the directory that the tasks wrote to is still there under its name.
static tess_status
check_written(const struct tess_storing *storing, struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &storing->entry->layout.location, .prefix = ""};
    const tess_status status = tsi_objects_open(&objects, error);
    tsi_objects_close(&objects);
    return status;
}

static tess_status
move_chunks(const struct tess_storing *storing, const struct tsi_disk_file *directory,
            struct tsi_error *error)
{
    struct tsi_arena arena = {0};
    struct tsi_names names = {.arena = &arena};
    tess_status status = tsi_disk_list(storing->scratch, &names, error);
    for (size_t i = 0; i < names.list.count && status == TESS_OK; i++) {
        char from[TSI_PATH_MAX];
        status = tsi_disk_join(from, storing->scratch, names.list.items[i], error);
        if (status == TESS_OK && !tsi_tree_is_deleted(names.list.items[i]) &&
            renameat(AT_FDCWD, from, directory->descriptor, names.list.items[i]) != 0) {
            status = tsi_npy_file_failed(error, "move", from);
        }
    }
    if (status == TESS_OK && storing->location.is_durable && fsync(directory->descriptor) != 0) {
        status = tsi_npy_file_failed(error, "write", storing->path);
    }
    tsi_vec_fini(&names.list);
    tsi_arena_fini(&arena);
    return status;
}

static tess_status
create_on_disk(struct tess_storing *storing, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    struct tsi_file_lock lock = {0};
    struct tsi_disk_file directory;
    tess_status status = tsi_disk_open((struct tsi_access){0}, storing->path, &directory, error);
    if (status != TESS_OK) {
        return status;
    }
    status = tsi_disk_join(path, storing->path, TSI_FILE_LOCK_OF_ARRAY, error);
    status = status == TESS_OK ? tsi_file_lock_make(&lock, path, true, error) : status;
    if (status == TESS_RUNNING) {
        status = tsi_error_set(error, TESS_EIO, "another writer is making '/%s'", storing->name);
    }
    status = status == TESS_OK ? look_again(storing, error) : status;
    // An earlier run of a resumed write has made room, and may have moved some of its chunks.
    if (status == TESS_OK && storing->resume.stage != TSI_RESUME_WRITTEN) {
        status = tsi_zarr_make_room(storing->path, &storing->node, true, error);
    }
    status = status == TESS_OK ? move_chunks(storing, &directory, error) : status;
    status = status == TESS_OK
                 ? tsi_zarr_put(&storing->objects, storing->name, &storing->node, NULL, error)
                 : status;
    tsi_file_lock_give(&lock);
    tsi_disk_close(&directory);
    return status;
}

static void
inherit_permissions(const struct tess_storing *storing)
{
    char document[TSI_PATH_MAX];
    if (tsi_disk_join(document, storing->path, tsi_zarr_document_key(&storing->old), NULL) ==
        TESS_OK) {
        tsi_permissions_inherit_tree(storing->scratch, storing->path, document);
    }
}

// The chunks of a resumable write have waited inside of the directory that they are to replace.
static tess_status
move_aside(struct tess_storing *storing, struct tsi_error *error)
{
    char sibling[TSI_PATH_MAX];
    tess_status status = tsi_resume_put_finished(storing, storing->fresh, error);
    status = status == TESS_OK ? tsi_resume_sibling(storing, sibling, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    tsi_tree_remove(sibling);
    if (rename(storing->scratch, sibling) != 0) {
        return tsi_npy_file_failed(error, "move", storing->scratch);
    }
    memcpy(storing->scratch, sibling, sizeof sibling);
    return TESS_OK;
}

// Consolidated metadata forgets the old array first: by it the new chunks would be read wrongly.
static tess_status
exchange(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects *objects = &storing->objects;
    tess_status status = look_again(storing, error);
    status = status == TESS_OK ? tsi_zarr_check_files(storing->path, &storing->old, error) : status;
    status = status == TESS_OK ? tsi_zarr_put(objects, storing->fresh, &storing->node, NULL, error)
                               : status;
    status =
        status == TESS_OK && storing->resume.expression != 0 ? move_aside(storing, error) : status;
    status = status == TESS_OK
                 ? tsi_zarr_announce(objects, storing->name, storing->node.format, true, error)
                 : status;
    if (status != TESS_OK) {
        return status;
    }
    inherit_permissions(storing);
    status = tsi_disk_replace(storing->scratch, storing->path, error);
    storing->was_exchanged = status == TESS_OK;
    if (status != TESS_OK) {
        (void)tsi_zarr_announce(objects, storing->name, storing->node.format, false, NULL);
        return status;
    }
    // On NFS an open record would keep the old directory alive, where other hosts still find it.
    tsi_file_lock_give(&storing->resume.lock);
    tsi_tree_remove(storing->scratch);
    return TESS_OK;
}

// Writes the documents of `node` under the hold that was taken at the beginning.
static tess_status
put_held(struct tess_storing *storing, struct tsi_error *error)
{
    tess_status status =
        tsi_zarr_put(&storing->objects, storing->name, &storing->node, &storing->hold, error);
    if (status == TESS_RUNNING) {
        // Either the answer to an attempt that succeeded was lost, or the server cannot compare
        // tags, or there was another writer.
        tsi_hold_give(&storing->hold);
        status = tsi_storing_hold(storing, error);
        if (status == TESS_OK && strcmp(storing->hold.tag, storing->hold.refused_tag) != 0) {
            return tsi_error_set(error, TESS_EIO,
                                 "another writer changed '/%s' at the same time; write again",
                                 storing->name);
        }
        status = status == TESS_OK ? tsi_zarr_put(&storing->objects, storing->name, &storing->node,
                                                  &storing->hold, error)
                                   : status;
    }
    return status;
}

static tess_status
commit_new(struct tess_storing *storing, struct tsi_error *error)
{
    if (tsi_backend_of(&storing->location)->is_remote) {
        const tess_status status = look_again(storing, error);
        return status == TESS_OK ? tsi_storing_install(storing, error) : status;
    }
    const tess_status status = check_written(storing, error);
    return status != TESS_OK
               ? status
               : (storing->old.format != 0 ? exchange : create_on_disk)(storing, error);
}

// The new shape and attributes go into the documents as they are by now.
static tess_status
commit_change(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_layout *layout = &storing->entry->layout;
    struct tsi_zarr_node *node = &storing->node;
    tsi_zarr_node_fini(node);
    tess_status status = check_written(storing, error);
    status = status == TESS_OK && storing->claim.run != 0 ? tsi_claim_check(&storing->claim, error)
                                                          : status;
    status =
        status == TESS_OK ? tsi_zarr_fetch(&storing->objects, storing->name, node, error) : status;
    status = status == TESS_OK ? tsi_zarr_compare(node, layout, &storing->entry->told.shape, error)
                               : status;
    if (status != TESS_OK || !storing->changes_documents) {
        return status;
    }
    json_t *sizes = json_object_get(node->document, "shape");
    for (int a = 0; a < layout->shape.ndim && storing->mode == TESS_STORE_APPEND; a++) {
        json_t *size = json_array_get(sizes, (size_t)a);
        if (json_integer_value(size) != storing->entry->told.shape.size[a]) {
            return tsi_error_set(error, TESS_EIO,
                                 "another writer resized '/%s' at the same time; the chunks that "
                                 "both wrote may be those of either",
                                 storing->name);
        }
        if (status == TESS_OK && json_integer_value(size) != layout->shape.size[a]) {
            status = tsi_zarr_edges_update(node->document, layout, a, error);
        }
        json_integer_set(size, layout->shape.size[a]);
    }
    status = status == TESS_OK && storing->attributes != NULL
                 ? tsi_zarr_add_attributes(node, storing->attributes, NULL, error)
                 : status;
    return status == TESS_OK ? put_held(storing, error) : status;
}

// Locks a file beside the zip file, which itself is about to be replaced.
static tess_status
lock_zip(const char *zip, struct tsi_file_lock *lock, struct tsi_error *error)
{
    const char *name = strrchr(zip, '/') + 1;
    char own[TSI_FENCE_NAME_MAX];
    char path[TSI_PATH_MAX + TSI_FENCE_NAME_MAX];
    snprintf(path, sizeof path, "%.*s%s", (int)(name - zip), zip,
             tsi_fence_name(own, tsi_checksum(name, strlen(name))));
    return tsi_file_lock_make(lock, path, true, error);
}

static tess_status
replace_zip(struct tess_storing *storing, const char *packed, struct tsi_error *error)
{
    struct tsi_file_lock lock = {0};
    struct stat info;
    tess_status status = lock_zip(storing->zip, &lock, error);
    const bool exists = tsi_shared_fs_stat(AT_FDCWD, storing->zip, &info, 0) == 0;
    if (status == TESS_OK && (exists ? tsi_file_state_of(&info).mark : 0) != storing->zip_mark) {
        status = TESS_RUNNING;
    }
    if (status == TESS_OK && exists) {
        const struct tsi_publication publication = {AT_FDCWD, packed, storing->zip,
                                                    storing->location.is_durable, false};
        status = tsi_publish(&publication, error);
    } else if (status == TESS_OK && !tsi_disk_rename(AT_FDCWD, packed, storing->zip, false)) {
        status = errno == EEXIST ? TESS_RUNNING : tsi_npy_file_failed(error, "write", storing->zip);
    }
    tsi_file_lock_give(&lock);
    return status == TESS_RUNNING
               ? tsi_error_set(error, TESS_EIO, "another has written %s meanwhile", storing->zip)
               : status;
}

// The file is packed inside the temporary directory, so libzip's own temporary file is removed with
// it.
static tess_status
commit_zip(struct tess_storing *storing, struct tsi_error *error)
{
    char packed[TSI_PATH_MAX];
    tess_status status = tsi_disk_join(packed, storing->root, ".zip" TSI_DISK_TEMPORARY_END, error);
    status = status == TESS_OK ? tsi_zip_pack(storing->root, packed, storing->zip,
                                              storing->location.is_durable, error)
                               : status;
    return status == TESS_OK ? replace_zip(storing, packed, error) : status;
}

tess_status
tsi_storing_commit(struct tess_storing *storing, struct tsi_error *error)
{
    const bool is_new = storing->mode <= TESS_STORE_REPLACE;
    tess_status status = TESS_OK;
    if (storing->is_committed) {
        return tsi_error_set(error, TESS_EINVAL, "it was committed before");
    }
    storing->is_committed = true;
    status = tsi_storing_close_fence(storing, error);
    if (status == TESS_OK && storing->entry != NULL) {
        const bool is_published = storing->resume.stage > TSI_RESUME_WRITTEN;
        status = is_published ? TESS_OK : (is_new ? commit_new : commit_change)(storing, error);
        tsi_hold_give(&storing->hold);
    }
    if (status == TESS_OK && storing->entry != NULL && (is_new || storing->changes_documents)) {
        status =
            tsi_zarr_announce(&storing->objects, storing->name, storing->node.format, false, error);
    }
    if (status == TESS_OK) {
        tsi_storing_unclaim(storing);
    }
    status = status == TESS_OK && storing->entry != NULL ? tsi_resume_end(storing, error) : status;
    return status == TESS_OK && storing->zip[0] != '\0' ? commit_zip(storing, error) : status;
}

// Directories that were made for the write go only if nothing is in them.
static void
remove_made(const struct tess_storing *storing)
{
    char path[TSI_PATH_MAX];
    if (tsi_disk_join(path, storing->root, storing->name, NULL) != TESS_OK) {
        return;
    }
    for (int i = 0; i < storing->made_count && (rmdir(path) == 0 || errno != ENOTEMPTY); i++) {
        *strrchr(path, '/') = '\0';
    }
}

static void
tidy_up(struct tess_storing *storing)
{
    const bool is_resumable = storing->resume.expression != 0;
    struct tsi_error error;
    // Nothing can cancel this, so it does not wait long for a server that is failing.
    if (storing->location.attempts == 0) {
        storing->location.attempts = CLEANUP_ATTEMPTS;
    }
    if (tsi_storing_close_fence(storing, &error) != TESS_OK && error.status != TESS_EFORMAT) {
        tsi_log(TSI_LOG_WARNING, "write not closed", "%s: %s", storing->root, error.text);
    }
    tsi_storing_unclaim(storing);
    tsi_hold_give(&storing->hold);
    tsi_resume_release(storing);
    if (tsi_backend_of(&storing->location)->is_remote) {
        if (storing->fresh[0] != '\0' && !storing->leaves_commit && !is_resumable) {
            (void)tsi_zarr_remove(&storing->objects, storing->fresh, NULL);
        }
        return;
    }
    if (storing->scratch[0] != '\0' && !is_resumable) {
        tsi_tree_remove(storing->scratch);
    }
    if (storing->zip[0] != '\0') {
        tsi_tree_remove(storing->root);
    }
    remove_made(storing);
}

void
tess_storing_free(tess_storing *storing)
{
    if (storing == NULL) {
        return;
    }
    // A child process must not discard the write of its parent.
    if (storing->pid == getpid()) {
        tidy_up(storing);
    }
    json_decref(storing->claim.commit);
    tsi_disk_close(&storing->fenced);
    tsi_disk_close(&storing->hold.lock.file);
    tsi_disk_close(&storing->resume.lock.file);
    tsi_objects_close(&storing->objects);
    tsi_zarr_node_fini(&storing->old);
    tsi_zarr_node_fini(&storing->node);
    tess_entry_free((tess_entry *)storing->entry);
    tsi_free(storing);
}
