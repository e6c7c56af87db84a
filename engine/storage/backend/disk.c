// SPDX-License-Identifier: Apache-2.0
//
// Reading. Where not every place is allowed, a name is first opened as a mere path, which does
// nothing to a device; what that turned out to be is checked, and then opened itself.

#include "engine/storage/backend/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/spill/uncached.h"

// A pipe in the place of a chunk must not hold a thread up.
#define READING (O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
// Of one hint the system heeds no more than the disk's largest request.
#define HINT_BYTES ((off_t)512 << 10)
#define FINGERPRINT_BYTES ((off_t)64 << 10)
#define FINGERPRINT_STEP_BYTES ((off_t)8 << 10)

static tess_status
admit(struct tsi_access access, struct tsi_disk_file *file, struct tsi_error *error)
{
    file->kind = tsi_shared_fs_kind_of_file(file->descriptor, &file->info);
    file->lead_ns = access.origin != NULL ? access.origin->lead_ns : 0;
    const bool is_directory = S_ISDIR(file->info.st_mode);
    const tess_status status = tsi_access_check_opened(access, file->descriptor, file->name,
                                                       is_directory ? "/" : "", error);
    if (status == TESS_OK && !is_directory && !S_ISREG(file->info.st_mode)) {
        return tsi_error_set(error, TESS_EIO, "%s is neither a file nor a directory", file->name);
    }
    if (status != TESS_OK || access.allowed == NULL) {
        return status;
    }
    char link[TSI_ACCESS_LINK_MAX];
    const int descriptor = open(tsi_access_link(link, file->descriptor), READING);
    if (descriptor < 0) {
        return tsi_npy_file_failed(error, "open", file->name);
    }
    close(file->descriptor);
    file->descriptor = descriptor;
    return TESS_OK;
}

tess_status
tsi_disk_find(struct tsi_access access, int directory, const char *name, struct tsi_disk_file *file,
              struct tsi_error *error)
{
    *file = (struct tsi_disk_file){.name = name};
    bool is_broken;
    file->descriptor = tsi_shared_fs_open_since(access.since, directory, name,
                                                access.allowed != NULL ? O_PATH : READING,
                                                &file->info, &is_broken);
    if (file->descriptor < 0 && errno != ENOENT && errno != ENOTDIR) {
        return tsi_npy_file_failed(error, "open", name);
    }
    if (file->descriptor < 0) {
        return is_broken ? tsi_error_set(error, TESS_EIO,
                                         "cannot open %s: a symbolic link is broken", name)
                         : TESS_OK;
    }
    file->is_open = true;
    const tess_status status = admit(access, file, error);
    if (status != TESS_OK) {
        tsi_disk_close(file);
    }
    return status;
}

tess_status
tsi_disk_open(struct tsi_access access, const char *path, struct tsi_disk_file *file,
              struct tsi_error *error)
{
    const tess_status status = tsi_disk_find(access, AT_FDCWD, path, file, error);
    if (status == TESS_OK && !file->is_open) {
        return tsi_error_set(error, TESS_EIO, "cannot open %s: %s", path, strerror(ENOENT));
    }
    return status;
}

void
tsi_disk_close(struct tsi_disk_file *file)
{
    if (file->is_open) {
        close(file->descriptor);
    }
    file->is_open = false;
}

// A directory stays the same while chunks come and go. The number of one that was removed is soon
// given again, so its birth counts too, where the file system knows it.
static struct stat
identity_of(const struct tsi_disk_file *directory)
{
    struct stat identity = {.st_ino = directory->info.st_ino};
    struct statx more;
    if (statx(directory->descriptor, "", AT_EMPTY_PATH, STATX_BTIME, &more) == 0 &&
        (more.stx_mask & STATX_BTIME) != 0) {
        identity.st_ctim = (struct timespec){more.stx_btime.tv_sec, more.stx_btime.tv_nsec};
    }
    return identity;
}

struct tsi_file_state
tsi_disk_state(const struct tsi_disk_file *file)
{
    const struct stat info = S_ISDIR(file->info.st_mode) ? identity_of(file) : file->info;
    return tsi_file_state_on(&info, file->kind);
}

uint64_t
tsi_disk_identity(const struct tsi_disk_file *file)
{
    const struct stat identity = identity_of(file);
    const int64_t words[] = {(int64_t)identity.st_ino, identity.st_ctim.tv_sec,
                             identity.st_ctim.tv_nsec};
    return tsi_checksum(words, sizeof words) | 1;
}

// Returns 0 if the file cannot be read.
static uint64_t
fingerprint_of(const struct tsi_disk_file *file)
{
    const off_t size = file->info.st_size;
    uint64_t words[] = {(uint64_t)size, 0};
    for (off_t at = 0; at < size && at < FINGERPRINT_BYTES; at += FINGERPRINT_STEP_BYTES) {
        unsigned char piece[FINGERPRINT_STEP_BYTES];
        const size_t bytes =
            size - at < FINGERPRINT_STEP_BYTES ? (size_t)(size - at) : sizeof piece;
        if (tsi_disk_read(file, at, bytes, piece, NULL) != TESS_OK) {
            return 0;
        }
        words[1] = tsi_checksum(piece, bytes);
        words[0] = tsi_checksum(words, sizeof words);
    }
    return words[0] | 1;
}

struct tsi_file_state
tsi_disk_state_with_fingerprint(const struct tsi_disk_file *file)
{
    struct tsi_file_state state = tsi_disk_state(file);
    state.fingerprint = file->is_open ? fingerprint_of(file) : 0;
    return state;
}

static tess_status
check_marked(const struct tsi_disk_file *directory, const struct tsi_file_state *state,
             struct tsi_error *error)
{
    const struct stat identity = identity_of(directory);
    char marker[64];
    snprintf(marker, sizeof marker, ".%016" PRIx64 TSI_DISK_TEMPORARY_END, state->fingerprint);
    if ((tsi_file_state_has_contents(state, &identity) &&
         tsi_file_state_is_same(state, &identity)) ||
        tsi_shared_fs_exists(directory->descriptor, marker)) {
        return TESS_OK;
    }
    return tsi_error_set(error, TESS_EFORMAT,
                         "%s has changed since it was opened, or is not the client's directory",
                         directory->name);
}

static struct tsi_file_place
place_of(const struct tsi_disk_file *file)
{
    return (struct tsi_file_place){file->name, file->kind, file->lead_ns};
}

static tess_status
fail_changed(const struct tsi_disk_file *file, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EFORMAT, "%s has changed since it was opened", file->name);
}

static tess_status
check_state(const struct tsi_disk_file *file, const struct stat *now,
            const struct tsi_file_state *state, struct tsi_error *error)
{
    if (S_ISDIR(now->st_mode) && now->st_nlink > 0 && state->fingerprint != 0) {
        return check_marked(file, state, error);
    }
    const bool is_unnamed = file->is_held || (now->st_nlink == 0 && state->fingerprint != 0);
    if (is_unnamed && tsi_file_state_has_contents(state, now)) {
        return TESS_OK;
    }
    const struct stat identity = S_ISDIR(now->st_mode) ? identity_of(file) : *now;
    if (now->st_nlink > 0 && tsi_file_state_is_copy(state, &identity, place_of(file)) &&
        (state->fingerprint == 0 || tsi_file_state_is_same(state, &identity) ||
         state->fingerprint == fingerprint_of(file))) {
        return TESS_OK;
    }
    return fail_changed(file, error);
}

tess_status
tsi_disk_check_opened(const struct tsi_disk_file *file, const struct tsi_file_state *state,
                      struct tsi_error *error)
{
    return check_state(file, &file->info, state, error);
}

// The identity of a directory does not change, so its cached attributes will do.
tess_status
tsi_disk_check(const struct tsi_disk_file *file, const struct tsi_file_state *state,
               struct tsi_error *error)
{
    struct stat now;
    if ((S_ISDIR(file->info.st_mode) ? fstat : tsi_shared_fs_fstat)(file->descriptor, &now) != 0) {
        return errno == ESTALE ? fail_changed(file, error)
                               : tsi_npy_file_failed(error, "read", file->name);
    }
    return check_state(file, &now, state, error);
}

// Looks among the descriptors of this process for the file of `state`. It must not be the `named`
// one, which has failed the stricter check of its path.
static struct tsi_disk_file
find_held(struct tsi_access access, const struct tsi_file_state *state,
          const struct tsi_disk_file *named)
{
    struct tsi_disk_file file = {0};
    DIR *descriptors = opendir("/proc/self/fd");
    if (descriptors == NULL) {
        return file;
    }
    for (const struct dirent *one; !file.is_open && (one = readdir(descriptors)) != NULL;) {
        struct stat info;
        if (fstatat(dirfd(descriptors), one->d_name, &info, 0) != 0 || !S_ISREG(info.st_mode) ||
            !tsi_file_state_has_contents(state, &info) ||
            (named->is_open && info.st_ino == named->info.st_ino)) {
            continue;
        }
        if (tsi_disk_find(access, dirfd(descriptors), one->d_name, &file, NULL) == TESS_OK &&
            file.is_open && fingerprint_of(&file) != state->fingerprint) {
            tsi_disk_close(&file);
        }
    }
    closedir(descriptors);
    file.name = named->name;
    file.is_held = true;
    return file;
}

tess_status
tsi_disk_reopen(struct tsi_access access, const char *path, const struct tsi_file_state *state,
                struct tsi_disk_file *file, struct tsi_error *error)
{
    const tess_status status = tsi_disk_open(access, path, file, error);
    if (state->fingerprint == 0 ||
        (status == TESS_OK && (S_ISDIR(file->info.st_mode) ||
                               tsi_file_state_is_copy(state, &file->info, place_of(file))))) {
        return status;
    }
    const struct tsi_disk_file held = find_held(access, state, file);
    if (!held.is_open) {
        return status;
    }
    tsi_disk_close(file);
    *file = held;
    return TESS_OK;
}

tess_status
tsi_disk_read(const struct tsi_disk_file *file, int64_t offset, size_t bytes, void *out,
              struct tsi_error *error)
{
    const int64_t size = file->info.st_size;
    if (offset < 0 || offset > size || bytes > (uint64_t)(size - offset)) {
        return tsi_error_set(error, TESS_EFORMAT,
                             "%s has %" PRId64 " bytes, but %zu are requested at %" PRId64,
                             file->name, size, bytes, offset);
    }
    return tsi_npy_file_read(file->descriptor, file->name, offset, out, bytes, error);
}

void
tsi_disk_expect(const struct tsi_disk_file *file)
{
    // Where pages of files count against a tight limit, a reader drops only those that it fetched.
    if (tsi_uncached_is_wanted()) {
        return;
    }
    for (off_t at = 0; at < file->info.st_size; at += HINT_BYTES) {
        (void)posix_fadvise(file->descriptor, at, HINT_BYTES, POSIX_FADV_WILLNEED);
    }
}

// Not every file system counts blocks, but a thread that waits for one gives up its processor.
long
tsi_disk_waits(void)
{
    struct rusage usage;
    return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_inblock + usage.ru_nvcsw : 0;
}

tess_status
tsi_disk_join(char out[TSI_PATH_MAX], const char *first, const char *second,
              struct tsi_error *error)
{
    const char *between = *first != '\0' && *second != '\0' ? "/" : "";
    if (snprintf(out, TSI_PATH_MAX, "%s%s%s", first, between, second) >= TSI_PATH_MAX) {
        return tsi_error_set(error, TESS_ELIMIT, "the name that begins with %.100s is too long",
                             out);
    }
    return TESS_OK;
}

tess_status
tsi_names_add(struct tsi_names *names, const char *name, size_t count, struct tsi_error *error)
{
    const char *copy = tsi_arena_printf(names->arena, "%.*s", (int)count, name);
    if (copy == NULL || !tsi_vec_push(&names->list, copy)) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory for a list of names");
    }
    return TESS_OK;
}

static int
compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

void
tsi_names_sort(struct tsi_names *names)
{
    const char **items = names->list.items;
    if (names->list.count == 0) {
        return;
    }
    qsort(items, names->list.count, sizeof *items, compare_names);
    size_t kept = 1;
    for (size_t i = 1; i < names->list.count; i++) {
        if (strcmp(items[i], items[kept - 1]) != 0) {
            items[kept++] = items[i];
        }
    }
    names->list.count = kept;
}

bool
tsi_disk_is_temporary(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    return name[0] == '.' && strstr(name, TSI_DISK_TEMPORARY_END) != NULL;
}

static bool
is_listed(const char *name)
{
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && !tsi_disk_is_temporary(name);
}

tess_status
tsi_disk_list(const char *path, struct tsi_names *names, struct tsi_error *error)
{
    tsi_shared_fs_refresh(AT_FDCWD, path);
    DIR *directory = opendir(path);
    if (directory == NULL) {
        return tsi_npy_file_failed(error, "list", path);
    }
    tess_status status = TESS_OK;
    while (status == TESS_OK) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (entry == NULL) {
            status = errno == 0 ? TESS_OK : tsi_npy_file_failed(error, "list", path);
            break;
        }
        if (is_listed(entry->d_name)) {
            status = tsi_names_add(names, entry->d_name, strlen(entry->d_name), error);
        }
    }
    closedir(directory);
    return status;
}
