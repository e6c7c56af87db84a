// SPDX-License-Identifier: Apache-2.0
//
// Nothing can stop a suspended worker from writing through a descriptor that it has open. A task
// therefore keeps a *ticket*, an empty file in a fence (backend/fence.h), for as long as it has the
// draft open. If the client can remove the fence while it is empty, no task has the file open or
// will ever open it. Otherwise the client publishes a copy, and leaves the original to the worker.

#include "engine/storage/npy/npy_draft.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/file_limit.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/backend/fence.h"
#include "engine/storage/backend/permissions.h"
#include "engine/storage/npy/npy_file.h"

#define FILE_NAME ".tessera-elements"
#define FENCE_NAME "writers"

// A second attempt that is merely slow gets this long to finish, which saves the copy.
enum { PAUSES = 20, PAUSE_US = 10000 };
enum { BUFFER_BYTES = 1 << 20 };

static const char *
last_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

bool
tsi_npy_is_draft(const char *temporary)
{
    const char *name = last_name(temporary);
    return strcmp(name, FILE_NAME) == 0 || strcmp(name, FILE_NAME TSI_NPY_QUICK_END) == 0;
}

static void
name_beside(char out[TSI_PATH_MAX], const char *path, const char *name)
{
    snprintf(out, TSI_PATH_MAX, "%.*s%s", (int)(last_name(path) - path), path, name);
}

tess_status
tsi_npy_ticket_take(struct tsi_npy_ticket *ticket, int directory, const char *temporary,
                    struct tsi_error *error)
{
    char fence[TSI_PATH_MAX];
    ticket->fence = -1;
    if (!tsi_npy_is_draft(temporary)) {
        return TESS_OK;
    }
    name_beside(fence, temporary, FENCE_NAME);
    const tess_status status = tsi_disk_temporary(ticket->name, "", error);
    if (status != TESS_OK || (ticket->fence = tsi_fence_enter(directory, fence, error)) < 0) {
        return status != TESS_OK ? status : TESS_EIO;
    }
    const int file =
        openat(ticket->fence, ticket->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    return file >= 0 && close(file) == 0 ? TESS_OK : tsi_npy_file_failed(error, "write", fence);
}

void
tsi_npy_ticket_give(struct tsi_npy_ticket *ticket)
{
    if (ticket->fence >= 0) {
        (void)unlinkat(ticket->fence, ticket->name, 0);
        close(ticket->fence);
    }
}

tess_status
tsi_npy_draft_make(struct tsi_npy_draft *draft, const char *path, bool is_quick,
                   struct tsi_error *error)
{
    char other[TSI_PATH_MAX];
    struct stat parent;
    draft->temporary[0] = '\0';
    tess_status status = tsi_disk_temporary(draft->folder, path, error);
    status = status == TESS_OK
                 ? tsi_disk_join(other, draft->folder,
                                 is_quick ? FILE_NAME TSI_NPY_QUICK_END : FILE_NAME, error)
                 : status;
    if (status != TESS_OK) {
        return status;
    }
    memcpy(draft->temporary, other, sizeof other);
    name_beside(other, path, ".");
    if (stat(other, &parent) != 0 || !tsi_fence_make(AT_FDCWD, parent.st_mode, draft->folder)) {
        return tsi_npy_file_failed(error, "create", path);
    }
    if (tsi_permissions_conceal(draft->folder, path, error) != TESS_OK) {
        return TESS_EIO;
    }
    name_beside(other, draft->temporary, FENCE_NAME);
    return tsi_fence_make(AT_FDCWD, parent.st_mode, other)
               ? TESS_OK
               : tsi_npy_file_failed(error, "create", path);
}

// `*has_writer` tells whether a task may still have the file open.
static tess_status
close_fence(int folder, bool *has_writer, struct tsi_error *error)
{
    for (int i = 0; (*has_writer = unlinkat(folder, FENCE_NAME, AT_REMOVEDIR) != 0) && i < PAUSES;
         i++) {
        usleep(PAUSE_US);
    }
    const tess_status status =
        *has_writer ? tsi_fence_close(folder, FENCE_NAME, NULL, error) : TESS_OK;
    return status == TESS_RUNNING ? TESS_OK : status;
}

// The system copies as much as it can by itself, perhaps without moving the data.
static tess_status
copy_contents(int from, int to, int64_t bytes, const char *name, struct tsi_error *error)
{
    int64_t done = 0;
    for (ssize_t count = 1; done < bytes && count > 0; done += count > 0 ? count : 0) {
        count = copy_file_range(from, NULL, to, NULL, (size_t)(bytes - done), 0);
    }
    void *buffer = tsi_alloc(BUFFER_BYTES);
    tess_status status =
        buffer != NULL ? TESS_OK : tsi_error_set(error, TESS_ENOMEM, "no memory to copy %s", name);
    for (; done < bytes && status == TESS_OK; done += BUFFER_BYTES) {
        const size_t count = (size_t)tsi_number_smaller(bytes - done, BUFFER_BYTES);
        status = tsi_npy_file_read(from, name, done, buffer, count, error);
        status =
            status == TESS_OK ? tsi_npy_file_write(to, name, done, buffer, count, error) : status;
    }
    tsi_free(buffer);
    return status;
}

static tess_status
copy_file(int from, int64_t bytes, const char *copy, struct tsi_error *error)
{
    const int to = open(copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (to < 0) {
        return tsi_npy_file_failed(error, "create", copy);
    }
    struct tsi_file_limit limit;
    tsi_file_limit_begin(&limit);
    tess_status status = copy_contents(from, to, bytes, copy, error);
    tsi_file_limit_end(&limit);
    if (close(to) != 0 && status == TESS_OK) {
        status = tsi_npy_file_failed(error, "write", copy);
    }
    return status;
}

// Tasks have given the file a mark for each of their chunks, so its size tells how many there are.
// A file that the workers have created as another user is copied too.
static tess_status
commit_written(struct tsi_npy_target target, int64_t file_bytes, bool has_writer,
               struct tsi_error *error)
{
    char copy[TSI_PATH_MAX];
    struct stat info;
    const int file =
        tsi_shared_fs_open(AT_FDCWD, target.temporary, O_RDONLY | O_NOFOLLOW, 0, &info);
    if (file < 0) {
        return tsi_npy_file_failed(error, "open", target.temporary);
    }
    tess_status status = TESS_OK;
    target.chunk_count = info.st_size - file_bytes;
    if (target.chunk_count <= 0) {
        status = tsi_error_set(error, TESS_EIO, "%s was not written", target.temporary);
    } else if (has_writer || faccessat(AT_FDCWD, target.temporary, W_OK, AT_EACCESS) != 0) {
        name_beside(copy, target.temporary, last_name(target.temporary) + 1);
        status = copy_file(file, info.st_size, copy, error);
        target.temporary = copy;
    }
    close(file);
    return status == TESS_OK ? tsi_npy_commit(&target, error) : status;
}

tess_status
tsi_npy_draft_commit(const struct tsi_npy_draft *draft, const char *path, tess_dtype dtype,
                     const tess_shape *shape, struct tsi_error *error)
{
    struct tsi_npy_target target = {path, draft->temporary, dtype, *shape, 0, NULL};
    int64_t data_bytes = (int64_t)tess_dtype_bytes(dtype);
    for (int a = 0; a < shape->ndim; a++) {
        data_bytes = tsi_saturate_multiply_i64(data_bytes, shape->size[a]);
    }
    bool has_writer = false;
    const int folder = tsi_fence_enter(AT_FDCWD, draft->folder, error);
    if (folder < 0) {
        return TESS_EIO;
    }
    tess_status status = close_fence(folder, &has_writer, error);
    close(folder);
    if (status != TESS_OK) {
        return status;
    }
    if (data_bytes > 0) {
        const int64_t header_bytes = (int64_t)tsi_npy_format_header(dtype, shape, NULL, 0);
        return commit_written(target, header_bytes + data_bytes, has_writer, error);
    }
    // An array without elements has no tasks.
    char empty[TSI_PATH_MAX];
    name_beside(empty, draft->temporary, last_name(draft->temporary) + 1);
    target.temporary = empty;
    status = copy_file(-1, 0, empty, error);
    return status == TESS_OK ? tsi_npy_commit(&target, error) : status;
}

void
tsi_npy_draft_remove(const struct tsi_npy_draft *draft)
{
    char path[TSI_PATH_MAX];
    if (draft->temporary[0] == '\0' || rmdir(draft->folder) == 0) {
        return;
    }
    const int folder = tsi_fence_enter(AT_FDCWD, draft->folder, NULL);
    if (folder >= 0) {
        (void)tsi_fence_close(folder, FENCE_NAME, NULL, NULL);
        close(folder);
    }
    name_beside(path, draft->folder, ".");
    const int parent = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (parent >= 0) {
        (void)tsi_fence_close(parent, last_name(draft->folder), NULL, NULL);
        close(parent);
    }
}
