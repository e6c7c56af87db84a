// SPDX-License-Identifier: Apache-2.0
//
// The client appends records to a file in its memory, which only processes of the same user can
// open, through /proc. Secrets thus reach neither a disk nor the scheduler, and end with the
// client. A record is its id followed by its texts, each with a final zero.
// tessera._serialize.secrets does the same for the options of fsspec.

#include "engine/storage/backend/vault.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/text.h"

#define NAME "tessera-vault"
#define LINK "/memfd:" NAME " "

// Lists the descriptors of the client that has started this process, or else its own.
static DIR *
open_folder(void)
{
    const char *path = getenv("_TESSERA_VAULT");
    return opendir(path != NULL ? path : "/proc/self/fd");
}

// Returns -1 if the folder has no further vault.
static int
open_next(DIR *folder, int flags)
{
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        char link[sizeof LINK] = "";
        if (readlinkat(dirfd(folder), entry->d_name, link, sizeof link - 1) > 0 &&
            strcmp(link, LINK) == 0) {
            return openat(dirfd(folder), entry->d_name, flags | O_CLOEXEC);
        }
    }
    return -1;
}

// A task that opens a store appends to the vault of the client, which all workers read.
static int
open_for_writing(void)
{
    DIR *folder = open_folder();
    int file = -1;
    if (folder != NULL) {
        file = open_next(folder, O_RDWR);
        closedir(folder);
    }
    return file >= 0 ? file : memfd_create(NAME, MFD_CLOEXEC);
}

void
tsi_vault_put(uint64_t id, const char **const *texts, size_t count)
{
    static int file = -1;
    struct tsi_text record = {0};
    tsi_text_append(&record, (const char *)&id, sizeof id);
    for (size_t i = 0; i < count; i++) {
        const char *text = *texts[i] != NULL ? *texts[i] : "";
        tsi_text_append(&record, text, strlen(text) + 1);
    }
    file = file >= 0 ? file : open_for_writing();
    if (file >= 0 && !record.failed && fcntl(file, F_SETFL, O_APPEND) == 0) {
        (void)!write(file, record.chars, record.count);
    }
    tsi_text_fini(&record);
}

// Closes a vault, and returns what follows `id` in it, with `count` zeros more.
static const char *
find_record(int file, uint64_t id, size_t count, struct tsi_arena *arena)
{
    struct stat info;
    char *all =
        fstat(file, &info) == 0 ? tsi_arena_alloc(arena, (size_t)info.st_size + count) : NULL;
    const ssize_t bytes = all != NULL ? read(file, all, (size_t)info.st_size) : 0;
    close(file);
    const char *found = bytes > 0 ? memmem(all, (size_t)bytes, &id, sizeof id) : NULL;
    return found != NULL ? found + sizeof id : NULL;
}

bool
tsi_vault_get(uint64_t id, const char **const *texts, size_t count, struct tsi_arena *arena)
{
    DIR *folder = open_folder();
    if (folder == NULL) {
        return false;
    }
    const char *text = NULL;
    for (int file; text == NULL && (file = open_next(folder, O_RDONLY)) >= 0;) {
        text = find_record(file, id, count, arena);
    }
    closedir(folder);
    for (size_t i = 0; i < count && text != NULL; i++) {
        *texts[i] = text;
        text += strlen(text) + 1;
    }
    return text != NULL;
}
