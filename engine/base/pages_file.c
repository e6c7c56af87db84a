// SPDX-License-Identifier: Apache-2.0
//
// The file is mapped once, as large as it may ever become, and grows as blocks are taken. Only what
// it has grown to may be touched: tools that go through all readable memory of a process, as leak
// checkers do, would else go through what is not there for hours.

#include "engine/base/pages_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/extents.h"
#include "engine/base/file_limit.h"
#include "engine/base/huge.h"
#include "engine/base/memory.h"
#include "engine/base/pages.h"

#define FILE_STEP ((uint64_t)64 << 20)

// These change under the mutex. `file` and `bytes_max` do not change once `base` is set.
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static int file = -1;
static _Atomic(unsigned char *) base; // NULL: there is no file
static uint64_t bytes_max;
static uint64_t file_bytes; // now
static struct tsi_extents extents;

bool
tsi_pages_file_is_there(void)
{
    return atomic_load_explicit(&base, memory_order_acquire) != NULL;
}

bool
tsi_pages_file_has(const void *pages)
{
    const unsigned char *start = atomic_load_explicit(&base, memory_order_acquire);
    const unsigned char *at = pages;
    return start != NULL && at >= start && at < start + bytes_max;
}

// Makes the file, which is mapped at `start`, as long as `bytes`; false if it may not be.
static bool
grow_to(unsigned char *start, uint64_t bytes)
{
    struct tsi_file_limit limit;
    tsi_file_limit_begin(&limit);
    const bool has_grown = ftruncate(file, (off_t)bytes) == 0;
    tsi_file_limit_end(&limit);
    if (!has_grown || mprotect(start, bytes, PROT_READ | PROT_WRITE) != 0) {
        return false;
    }
    file_bytes = bytes;
    return true;
}

static void *
take_extent(size_t bytes)
{
    uint64_t offset = 0;
    unsigned char *start = atomic_load_explicit(&base, memory_order_relaxed);
    if (start == NULL || !tsi_extents_take(&extents, bytes, &offset)) {
        return NULL;
    }
    const uint64_t end = offset + bytes;
    if (end > file_bytes) {
        const uint64_t grown = (end + FILE_STEP - 1) / FILE_STEP * FILE_STEP;
        if (!grow_to(start, grown < bytes_max ? grown : bytes_max)) {
            tsi_extents_give(&extents, offset, bytes);
            return NULL;
        }
    }
    return start + offset;
}

void *
tsi_pages_file_take(size_t bytes)
{
    pthread_mutex_lock(&mutex);
    void *pages = take_extent(bytes);
    pthread_mutex_unlock(&mutex);
    return pages;
}

static uint64_t
offset_of(const void *pages)
{
    return (uint64_t)((const unsigned char *)pages -
                      atomic_load_explicit(&base, memory_order_relaxed));
}

static void
give(const void *pages, size_t bytes, bool is_end)
{
    (void)fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset_of(pages),
                    (off_t)bytes);
    pthread_mutex_lock(&mutex);
    (is_end ? tsi_extents_give_end : tsi_extents_give)(&extents, offset_of(pages), bytes);
    pthread_mutex_unlock(&mutex);
}

void
tsi_pages_file_give(const void *pages, size_t bytes)
{
    give(pages, bytes, false);
}

void
tsi_pages_file_give_end(const void *end, size_t bytes)
{
    give(end, bytes, true);
}

// A file that nobody can make smaller, with its first step filled with zeros, and mapped.
static unsigned char *
make_file(void)
{
    file = memfd_create("tessera", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (file < 0) {
        return NULL;
    }
    unsigned char *start = tsi_huge_map(bytes_max, PROT_NONE);
    if (start == NULL) {
        return NULL;
    }
    if (mmap(start, bytes_max, PROT_NONE, MAP_SHARED | MAP_NORESERVE | MAP_FIXED, file, 0) ==
        MAP_FAILED) {
        munmap(start, bytes_max);
        return NULL;
    }
    // A child of this process is no part of it.
    (void)madvise(start, bytes_max, MADV_DONTFORK);
    if (!grow_to(start, TSI_PAGES_STEP) || fchmod(file, 0400) != 0 ||
        fcntl(file, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_SEAL) != 0 ||
        !tsi_extents_init(&extents, TSI_PAGES_STEP, bytes_max - TSI_PAGES_STEP) ||
        !tsi_fill_pages(start, TSI_PAGES_STEP)) {
        munmap(start, bytes_max);
        return NULL;
    }
    return start;
}

static void
forget_file(void)
{
    if (file >= 0) {
        close(file);
    }
    file = -1;
    file_bytes = 0;
    tsi_extents_fini(&extents);
    atomic_store_explicit(&base, NULL, memory_order_release);
}

bool
tsi_pages_file_open(uint64_t wanted)
{
    pthread_mutex_lock(&mutex);
    // Twice what is needed: free extents may be too small for a block.
    bytes_max = 2 * wanted / TSI_PAGES_STEP * TSI_PAGES_STEP + FILE_STEP;
    unsigned char *start = make_file();
    if (start == NULL) {
        forget_file();
    }
    atomic_store_explicit(&base, start, memory_order_release);
    pthread_mutex_unlock(&mutex);
    return start != NULL;
}

void
tsi_pages_file_fork(enum tsi_fork side)
{
    if (side == TSI_FORK_BEFORE) {
        pthread_mutex_lock(&mutex);
        return;
    }
    if (side == TSI_FORK_CHILD) {
        forget_file();
    }
    pthread_mutex_unlock(&mutex);
}

bool
tsi_pages_place(const void *data, uint64_t *offset)
{
    if (!tsi_pages_file_has(data)) {
        return false;
    }
    *offset = (uint64_t)((const unsigned char *)data - atomic_load(&base));
    return true;
}

int
tsi_pages_open(uint64_t *most)
{
    char path[64];
    if (atomic_load_explicit(&base, memory_order_acquire) == NULL) {
        return -1;
    }
    *most = bytes_max;
    snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    return open(path, O_RDONLY | O_CLOEXEC);
}

uint64_t
tsi_pages_file_bytes(void)
{
    struct stat info;
    const bool is_there = atomic_load_explicit(&base, memory_order_acquire) != NULL;
    return is_there && fstat(file, &info) == 0 ? (uint64_t)info.st_blocks * 512 : 0;
}

// The files of other processes are open only for reading. Returns −1 if there is none yet.
static int
find_other_file(void)
{
    DIR *folder = opendir("/proc/self/fd");
    int found = -1;
    if (folder == NULL) {
        return found;
    }
    for (const struct dirent *one; found < 0 && (one = readdir(folder)) != NULL;) {
        char target[32] = "";
        const int number = (int)strtol(one->d_name, NULL, 10);
        if (readlinkat(dirfd(folder), one->d_name, target, sizeof target - 1) > 0 &&
            strcmp(target, "/memfd:tessera (deleted)") == 0 && number != file &&
            (fcntl(number, F_GETFL) & O_ACCMODE) == O_RDWR) {
            found = number;
        }
    }
    closedir(folder);
    return found;
}

uint64_t
tsi_pages_other_file_bytes(void)
{
    static int other = -1; // it stays open
    struct stat info;
    other = other >= 0 ? other : find_other_file();
    return other >= 0 && fstat(other, &info) == 0 ? (uint64_t)info.st_blocks * 512 : 0;
}

_Atomic(uint64_t) *
tsi_pages_words(size_t *count)
{
    unsigned char *start = atomic_load_explicit(&base, memory_order_acquire);
    *count = start != NULL ? TSI_PAGES_STEP / sizeof(uint64_t) : 0;
    return (_Atomic(uint64_t) *)(void *)start;
}

bool
tsi_pages_may_share(void)
{
    const char *wish = getenv("TESSERA_SHARE_MEMORY");
    return wish == NULL || strcmp(wish, "0") != 0;
}
