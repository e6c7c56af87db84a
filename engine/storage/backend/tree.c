// SPDX-License-Identifier: Apache-2.0
//
// With many cores, one thread would need longer to remove a store than the
// tasks need to write it. This happens outside a compute, so it starts threads of its own: each
// thread that works on a long directory starts one more, up to a limit for the whole tree.

#include "engine/storage/backend/tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/machine.h"
#include "engine/base/thread.h"

// Each thread has a descriptor for each level of the tree.
#define THREADS_MAX 16
// A directory with no more entries than this is left to one thread.
#define SHORT_COUNT 4
// Tasks of a failed job may still add files to a tree, but only until its root is gone.
#define SWEEPS_MAX 16

struct directory {
    atomic_int *spare_threads;
    int descriptor;
    pthread_mutex_t lock; // of what follows
    DIR *stream;
    int64_t taken;
};

static bool remove_entry(int parent, const char *name, atomic_int *spare_threads);

// Returns the number of entries that have been taken with this one, or 0 at the end.
static int64_t
take_entry(struct directory *directory, char name[NAME_MAX + 1])
{
    const struct dirent *entry = NULL;
    pthread_mutex_lock(&directory->lock);
    do {
        entry = readdir(directory->stream);
    } while (entry != NULL &&
             (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0));
    snprintf(name, NAME_MAX + 1, "%s", entry != NULL ? entry->d_name : "");
    const int64_t taken = entry != NULL ? ++directory->taken : 0;
    pthread_mutex_unlock(&directory->lock);
    return taken;
}

static void *
remove_entries(void *context)
{
    struct directory *directory = context;
    char name[NAME_MAX + 1];
    pthread_t helper;
    bool has_helper = false;
    for (int64_t taken = 0; (taken = take_entry(directory, name)) > 0;) {
        if (!has_helper && taken > SHORT_COUNT) {
            has_helper = atomic_fetch_sub(directory->spare_threads, 1) > 0 &&
                         tsi_thread_start(&helper, remove_entries, directory) == 0;
            atomic_fetch_add(directory->spare_threads, has_helper ? 0 : 1);
        }
        (void)remove_entry(directory->descriptor, name, directory->spare_threads);
    }
    if (has_helper) {
        pthread_join(helper, NULL);
        atomic_fetch_add(directory->spare_threads, 1);
    }
    return NULL;
}

static void
empty_directory(int parent, const char *name, atomic_int *spare_threads)
{
    const int descriptor = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (descriptor < 0) {
        return;
    }
    struct directory directory = {
        .spare_threads = spare_threads, .descriptor = descriptor, .stream = fdopendir(descriptor)};
    if (directory.stream == NULL) {
        close(descriptor);
        return;
    }
    pthread_mutex_init(&directory.lock, NULL);
    remove_entries(&directory);
    pthread_mutex_destroy(&directory.lock);
    closedir(directory.stream);
}

// Returns false if the entry is a directory that has not become empty.
static bool
remove_entry(int parent, const char *name, atomic_int *spare_threads)
{
    if (unlinkat(parent, name, 0) == 0) {
        return true;
    }
    empty_directory(parent, name, spare_threads);
    return unlinkat(parent, name, AT_REMOVEDIR) == 0 || errno != ENOTEMPTY;
}

static int
count_spare_threads(void)
{
    const int cores = tsi_machine_processors();
    return (cores < THREADS_MAX ? cores : THREADS_MAX) - 1;
}

bool
tsi_tree_is_deleted(const char *name)
{
    const size_t start = strlen(".nfs");
    return strncmp(name, ".nfs", start) == 0 && name[start] != '\0' &&
           name[start + strspn(name + start, "0123456789abcdefABCDEF")] == '\0';
}

void
tsi_tree_empty(const char *path)
{
    atomic_int spare_threads = count_spare_threads();
    empty_directory(AT_FDCWD, path, &spare_threads);
}

void
tsi_tree_remove_at(int directory, const char *path)
{
    atomic_int spare_threads = count_spare_threads();
    bool is_done = false;
    for (int sweep = 0; sweep < SWEEPS_MAX && !is_done; sweep++) {
        is_done = remove_entry(directory, path, &spare_threads);
    }
}

void
tsi_tree_remove(const char *path)
{
    tsi_tree_remove_at(AT_FDCWD, path);
}
