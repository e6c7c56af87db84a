// SPDX-License-Identifier: Apache-2.0
//
// Renaming a fence would not be enough, because a descriptor or a cached name follows a directory
// wherever it goes. Only a directory that has been removed accepts no new entry. A directory can be
// removed only while it is empty, so at that moment no file is waiting in it either.

#include "engine/storage/backend/fence.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/npy/npy_file.h"

#define ENTERING (O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
// A task fails when its file is evicted, so the writers of a fence soon stop adding to it.
#define REMOVAL_NS (30 * TSI_SECOND)
#define PAUSE_US 1000

const char *
tsi_fence_name(char name[TSI_FENCE_NAME_MAX], uint64_t number)
{
    snprintf(name, TSI_FENCE_NAME_MAX, ".%016" PRIx64 TSI_DISK_TEMPORARY_END, number);
    return name;
}

bool
tsi_fence_make(int parent, mode_t parent_mode, const char *name)
{
    if (mkdirat(parent, name, 0777) != 0) {
        return errno == EEXIST;
    }
    if ((parent_mode & (S_IWGRP | S_IWOTH)) != 0) {
        (void)!fchmodat(parent, name, (parent_mode & ALLPERMS) | S_IRWXU, 0);
    }
    return true;
}

// No other directory ever has the name, so only a failure can be the fault of a cache.
int
tsi_fence_enter(int parent, const char *name, struct tsi_error *error)
{
    int fence = openat(parent, name, ENTERING);
    fence = fence >= 0 ? fence : tsi_shared_fs_open(parent, name, ENTERING, 0, NULL);
    if (fence < 0 && (errno == ENOENT || errno == ESTALE)) {
        tsi_error_set(error, TESS_EIO,
                      "cannot find %s: the write has ended, or this is not the client's directory",
                      name);
    } else if (fence < 0) {
        tsi_npy_file_failed(error, "open", name);
    }
    return fence;
}

struct branch {
    int directory;
    int parent; // of the fence
};

static void
evict_from_branch(void *context, const char *name)
{
    const struct branch *branch = context;
    (void)tsi_fence_evict(branch->directory, name, branch->parent);
}

bool
tsi_fence_evict(int fence, const char *name, int parent)
{
    char aside[TSI_PATH_MAX];
    if (tsi_disk_temporary(aside, "", NULL) != TESS_OK ||
        renameat(fence, name, parent, aside) != 0) {
        return false;
    }
    if (unlinkat(parent, aside, 0) == 0) {
        return true;
    }
    // An open file would keep its directories alive too, so it leaves them before it is deleted.
    struct branch branch = {openat(parent, aside, ENTERING), parent};
    if (branch.directory >= 0) {
        tsi_fence_list(branch.directory, evict_from_branch, &branch);
        close(branch.directory);
    }
    tsi_tree_remove_at(parent, aside);
    return true;
}

void
tsi_fence_list(int fence, void (*visit)(void *context, const char *name), void *context)
{
    const int descriptor = openat(fence, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = descriptor >= 0 ? fdopendir(descriptor) : NULL;
    if (stream == NULL) {
        if (descriptor >= 0) {
            close(descriptor);
        }
        return;
    }
    // NFS keeps a listing until the time of the directory changes, and that time may be coarse.
    (void)posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED);
    for (const struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            visit(context, entry->d_name);
        }
    }
    closedir(stream);
}

struct eviction {
    int parent;
    int fence;
    struct tsi_names *evicted;
    int failure; // the errno of a failure that will not pass
};

static void
evict_entry(void *context, const char *name)
{
    struct eviction *eviction = context;
    if (eviction->evicted != NULL &&
        tsi_names_add(eviction->evicted, name, strlen(name), NULL) != TESS_OK) {
        eviction->failure = ENOMEM;
    } else if (!tsi_fence_evict(eviction->fence, name, eviction->parent) &&
               (errno == ENOSPC || errno == EDQUOT)) {
        tsi_tree_remove_at(eviction->fence, name);
    }
}

static bool
is_removed(int directory)
{
    struct stat info;
    return tsi_shared_fs_fstat(directory, &info) == 0 ? info.st_nlink == 0
                                                      : errno == ESTALE || errno == ENOENT;
}

tess_status
tsi_fence_remove(int parent, const char *name, int fence, struct tsi_names *evicted,
                 struct tsi_error *error)
{
    struct eviction eviction = {parent, fence, evicted, 0};
    const uint64_t deadline_ns = tsi_clock_ns() + REMOVAL_NS;
    for (int round = 0; eviction.failure == 0; round++) {
        if (unlinkat(parent, name, AT_REMOVEDIR) == 0) {
            return TESS_OK;
        }
        const int failure = errno;
        if (is_removed(fence)) {
            return TESS_OK;
        }
        const bool may_pass = failure == ENOTEMPTY || failure == EEXIST || failure == ESTALE;
        if (!may_pass || tsi_clock_ns() > deadline_ns) {
            eviction.failure = failure;
            break;
        }
        if (round > 1) {
            usleep(PAUSE_US);
        }
        tsi_fence_list(fence, evict_entry, &eviction);
    }
    errno = eviction.failure;
    return errno == ENOMEM ? tsi_error_set(error, TESS_ENOMEM, "no memory to remove %s", name)
                           : tsi_npy_file_failed(error, "remove", name);
}

tess_status
tsi_fence_close(int parent, const char *name, struct tsi_names *evicted, struct tsi_error *error)
{
    if (unlinkat(parent, name, AT_REMOVEDIR) == 0) {
        return TESS_OK;
    }
    const int fence = tsi_shared_fs_open(parent, name, ENTERING, 0, NULL);
    if (fence < 0) {
        return errno == ENOENT || errno == ESTALE
                   ? tsi_error_set(error, TESS_RUNNING, "%s was deleted during the write", name)
                   : tsi_npy_file_failed(error, "remove", name);
    }
    const tess_status status = tsi_fence_remove(parent, name, fence, evicted, error);
    close(fence);
    return status;
}
