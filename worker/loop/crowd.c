// SPDX-License-Identifier: Apache-2.0
//
// Each worker has a file, which it keeps locked as long as it lives: whoever can lock it knows that
// the worker is dead, however it died, and removes it. A file gets its name when it is locked and
// written. It says which memory the worker shares, and how much it takes of it.

#include "worker/loop/crowd.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC UINT64_C(0x3144574F52434954)

// What a file says.
struct entry {
    uint64_t magic;
    uint64_t pool;
    uint64_t is_fixed;
    uint64_t bytes; // that it takes
};

// All that share the memory, this worker too.
struct census {
    uint64_t fixed_bytes;
    uint64_t bytes;
    uint64_t count;
    uint64_t fixed_count;
};

static uint64_t
add(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

static bool
write_entry(const struct tsi_crowd *crowd, uint64_t bytes)
{
    const struct entry entry = {MAGIC, crowd->pool, crowd->is_fixed ? 1 : 0, bytes};
    return pwrite(crowd->file, &entry, sizeof entry, 0) == (ssize_t)sizeof entry;
}

// A locked file with a name that begins with a point, then its own.
static bool
make_file(struct tsi_crowd *crowd, uint64_t bytes)
{
    uint64_t number = (uint64_t)getpid();
    char hidden[TSI_PATH_MAX + 64];
    char path[TSI_PATH_MAX + 64];
    (void)!getrandom(&number, sizeof number, GRND_NONBLOCK);
    snprintf(crowd->name, sizeof crowd->name, "w%016llx", (unsigned long long)number);
    snprintf(hidden, sizeof hidden, "%s/.%s", crowd->directory, crowd->name);
    snprintf(path, sizeof path, "%s/%s", crowd->directory, crowd->name);
    crowd->file = open(hidden, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (crowd->file < 0) {
        return false;
    }
    if (flock(crowd->file, LOCK_EX | LOCK_NB) == 0 && write_entry(crowd, bytes) &&
        rename(hidden, path) == 0) {
        return true;
    }
    unlink(hidden);
    close(crowd->file);
    crowd->file = -1;
    return false;
}

void
tsi_crowd_join(struct tsi_crowd *crowd, const char *directory, uint64_t pool, uint64_t bytes)
{
    *crowd =
        (struct tsi_crowd){.file = -1, .watch = -1, .pool = pool, .is_fixed = bytes != UINT64_MAX};
    const int length = snprintf(crowd->directory, sizeof crowd->directory, "%s", directory);
    if (pool == 0 || length < 0 || (size_t)length >= sizeof crowd->directory) {
        return;
    }
    // Whoever leaves takes the directory with it if it is the last one.
    for (int tries = 0; tries < 8 && crowd->file < 0; tries++) {
        if (mkdir(directory, 0700) != 0 && errno != EEXIST) {
            return;
        }
        (void)make_file(crowd, crowd->is_fixed ? bytes : 0);
    }
    const bool looks = crowd->file >= 0 && !crowd->is_fixed;
    crowd->watch = looks ? inotify_init1(IN_NONBLOCK | IN_CLOEXEC) : -1;
    if (crowd->watch >= 0) {
        (void)inotify_add_watch(crowd->watch, directory, IN_MOVED_TO | IN_DELETE);
    }
}

// Reads what the file `name` says; false, and removes it, if its worker is dead.
static bool
read_entry(const struct tsi_crowd *crowd, const char *name, struct entry *entry)
{
    char path[TSI_PATH_MAX + 300];
    snprintf(path, sizeof path, "%s/%s", crowd->directory, name);
    const int file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (file < 0) {
        return false;
    }
    const bool is_own = strcmp(name, crowd->name) == 0;
    const bool is_dead = !is_own && flock(file, LOCK_SH | LOCK_NB) == 0;
    const bool is_good = !is_dead && pread(file, entry, sizeof *entry, 0) == (ssize_t)sizeof *entry;
    close(file);
    if (is_dead) {
        unlink(path);
    }
    return is_good && entry->magic == MAGIC && entry->pool == crowd->pool;
}

static struct census
count(const struct tsi_crowd *crowd)
{
    struct census census = {0};
    struct entry entry;
    const struct dirent *item;
    DIR *directory = crowd->file >= 0 ? opendir(crowd->directory) : NULL;
    while (directory != NULL && (item = readdir(directory)) != NULL) {
        if (item->d_name[0] == 'w' && read_entry(crowd, item->d_name, &entry)) {
            census.count++;
            census.bytes = add(census.bytes, entry.bytes);
            census.fixed_count += entry.is_fixed;
            census.fixed_bytes = add(census.fixed_bytes, entry.is_fixed != 0 ? entry.bytes : 0);
        }
    }
    if (directory != NULL) {
        closedir(directory);
    }
    return census;
}

// What each of those may take that have no limit of their own.
static uint64_t
part_of(const struct census *census, uint64_t whole_bytes)
{
    const uint64_t alike = whole_bytes / census->count;
    const uint64_t left = whole_bytes > census->fixed_bytes ? whole_bytes - census->fixed_bytes : 0;
    const uint64_t part = left / (census->count - census->fixed_count);
    return part > alike ? part : alike;
}

uint64_t
tsi_crowd_share(struct tsi_crowd *crowd, uint64_t whole_bytes)
{
    char events[4096];
    while (crowd->watch >= 0 && read(crowd->watch, events, sizeof events) > 0) {
    }
    const struct census census = count(crowd);
    crowd->count = census.count > 1 ? (int)census.count : 1;
    return crowd->is_fixed || census.count <= census.fixed_count ? whole_bytes
                                                                 : part_of(&census, whole_bytes);
}

void
tsi_crowd_tell(struct tsi_crowd *crowd, uint64_t bytes)
{
    if (crowd->file >= 0) {
        (void)write_entry(crowd, bytes);
    }
}

bool
tsi_crowd_is_settled(const struct tsi_crowd *crowd, uint64_t whole_bytes)
{
    const struct census census = count(crowd);
    const uint64_t others = census.count - census.fixed_count;
    return others == 0 ||
           census.bytes - census.fixed_bytes <= others * part_of(&census, whole_bytes);
}

void
tsi_crowd_leave(struct tsi_crowd *crowd)
{
    char path[TSI_PATH_MAX + 64];
    if (crowd->watch >= 0) {
        close(crowd->watch);
    }
    if (crowd->file >= 0) {
        snprintf(path, sizeof path, "%s/%s", crowd->directory, crowd->name);
        unlink(path);
        close(crowd->file);
        (void)rmdir(crowd->directory);
    }
    crowd->file = crowd->watch = -1;
}
