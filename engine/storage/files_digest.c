// SPDX-License-Identifier: Apache-2.0
//
// Each file is opened, because a network file system may otherwise answer from its cache.

#include "engine/storage/files_digest.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/excerpt.h"
#include "engine/base/file_version.h"
#include "engine/base/hash.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/flat.h"
#include "engine/storage/layout.h"
#include "engine/storage/netcdf/joined.h"

enum { BLOCK_BYTES = 1 << 15, READ_BYTES_MAX = 1 << 30 };

// The keys of chunks have a directory for each axis.
enum { DEPTH_MAX = TESS_NDIM_MAX + 4 };

// The sum does not depend on the order in which a directory lists its files.
static void
add_state(struct tsi_files_digest *digest, const char *name, int fd, const struct stat *info)
{
    const struct tsi_file_version version = tsi_file_version_of(info);
    const uint64_t words[] = {tsi_checksum(name, strlen(name)), tsi_file_version_local(version)};
    digest->value += tsi_checksum(words, sizeof words);
    digest->is_doubtful = digest->is_doubtful ||
                          !tsi_file_version_is_settled(version, tsi_shared_fs_has_file(fd, info));
}

static void
add_contents(struct tsi_files_digest *digest, int fd)
{
    unsigned char block[BLOCK_BYTES];
    uint64_t sum = 0;
    ssize_t count = 0;
    while ((count = read(fd, block, sizeof block)) > 0) {
        sum = tsi_hash_add(sum, tsi_checksum(block, (size_t)count));
    }
    digest->value += sum;
    digest->is_doubtful = digest->is_doubtful || count < 0;
}

// A write through a mapping changes the times of a file only if its page was clean. So a file with
// a writer counts by its contents. If writers cannot be detected, its pages are cleaned instead.
static void
cover_mapped_writes(struct tsi_files_digest *digest, int fd, const struct stat *info)
{
    const enum tsi_file_writers writers = tsi_file_version_find_writers(fd);
    if (writers == TSI_WRITERS_SOME && info->st_size <= READ_BYTES_MAX) {
        add_contents(digest, fd);
    } else if (writers == TSI_WRITERS_SOME) {
        digest->is_doubtful = true;
    } else if (writers == TSI_WRITERS_UNKNOWN) {
        (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
    }
}

static void
add_entry(struct tsi_files_digest *digest, int parent, const char *name, int depth)
{
    struct stat info;
    bool is_broken;
    const bool may_add = depth <= DEPTH_MAX && digest->file_count < TSI_FILES_DIGEST_COUNT_MAX;
    const int fd =
        may_add ? tsi_shared_fs_open_since(digest->begun, parent, name,
                                           O_RDONLY | O_NONBLOCK | O_NOCTTY, &info, &is_broken)
                : -1;
    const bool is_known = fd >= 0;
    DIR *directory = is_known && S_ISDIR(info.st_mode) ? fdopendir(fd) : NULL;
    digest->file_count += may_add;
    if (is_known && S_ISREG(info.st_mode)) {
        add_state(digest, name, fd, &info);
        if (depth == 0) { // the chunks in a directory are replaced, and not mapped
            cover_mapped_writes(digest, fd, &info);
        }
    } else if (directory == NULL) {
        digest->is_doubtful = true;
    }
    if (directory == NULL) {
        if (fd >= 0) {
            close(fd);
        }
        return;
    }
    add_state(digest, name, fd, &info);
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            add_entry(digest, fd, entry->d_name, depth + 1);
        }
    }
    closedir(directory);
}

void
tsi_files_digest_add(struct tsi_files_digest *digest, const char *path)
{
    digest->begun = digest->begun != 0 ? digest->begun : tsi_shared_fs_now();
    add_entry(digest, AT_FDCWD, path, 0);
}

static void
add_flat(struct tsi_files_digest *digest, struct tsi_recipe *recipe)
{
    struct tsi_flat flat = {0};
    tsi_flat_pass(recipe, &flat);
    digest->is_doubtful = digest->is_doubtful || flat.is_remote;
    for (int64_t i = 0; i < flat.file_count && !flat.is_remote && !recipe->has_failed; i++) {
        struct tsi_flat_file file = {0};
        tsi_flat_pass_file(recipe, flat.shape.ndim, &file);
        tsi_files_digest_add(digest, file.path);
    }
}

// An array that the HDF5 library decodes may be virtual, and then lies in other files.
static void
add_chunks(struct tsi_files_digest *digest, struct tsi_recipe *recipe)
{
    struct tsi_layout layout = {0};
    char path[2 * TSI_PATH_MAX];
    tsi_layout_pass(recipe, &layout);
    if (recipe->has_failed || layout.is_for_library ||
        tsi_backend_of(&layout.location)->is_remote) {
        digest->is_doubtful = true;
        return;
    }
    const bool is_directory = layout.location.backend == TSI_BACKEND_DIRECTORY;
    snprintf(path, sizeof path, "%s%s%s", layout.location.path, is_directory ? "/" : "",
             is_directory ? layout.name : "");
    tsi_files_digest_add(digest, path);
}

static void
add_joined(struct tsi_files_digest *digest, struct tsi_recipe *recipe)
{
    struct tsi_joined joined = {0};
    tsi_joined_pass(recipe, &joined);
    struct tsi_joined_piece piece = {0};
    for (int64_t index = 0; !recipe->has_failed && index < joined.shape.size[joined.axis];
         index = piece.first + piece.count) {
        struct tsi_entry form;
        if (!tsi_joined_find(&joined, *recipe, index, &piece, &form) ||
            form.layout.is_for_library) {
            digest->is_doubtful = true;
            return;
        }
        tsi_files_digest_add(digest, piece.path);
    }
}

void
tsi_files_digest_add_section(struct tsi_files_digest *digest, const struct tsi_section *section)
{
    for (size_t i = 0; i < section->table.files.count; i++) {
        const char *name = tsi_section_name(section, i);
        if (name[0] == '/') {
            tsi_files_digest_add(digest, name);
        } else {
            digest->is_doubtful = true;
        }
    }
}

void
tsi_files_digest_add_read(struct tsi_files_digest *digest, const char *function,
                          const tess_arguments *arguments)
{
    struct tsi_recipe recipe = {.source = arguments};
    recipe.at = TSI_EXCERPT_INTEGERS(tsi_recipe_int(&recipe, 0, 0, TESS_NDIM_MAX));
    if (strcmp(function, TSI_EXCERPT_PREFIX "flat") == 0) {
        add_flat(digest, &recipe);
    } else if (strcmp(function, TSI_EXCERPT_PREFIX "joined") == 0) {
        add_joined(digest, &recipe);
    } else if (strcmp(function, TSI_EXCERPT_PREFIX "chunks") == 0) {
        add_chunks(digest, &recipe);
    } else {
        digest->is_doubtful = true;
    }
    digest->is_doubtful = digest->is_doubtful || recipe.has_failed;
}
