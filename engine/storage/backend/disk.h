// SPDX-License-Identifier: Apache-2.0
//
// Files and directories as stores use them: only where that is allowed, whatever links there are,
// and with "not there" told from every other failure, also on a shared file system. All fail with
// TESS_EIO and TESS_EACCESS.

#ifndef TSI_STORAGE_BACKEND_DISK_H
#define TSI_STORAGE_BACKEND_DISK_H

#include <sys/stat.h>

#include "engine/base/arena.h"
#include "engine/base/file_state.h"
#include "engine/base/vec.h"
#include "engine/storage/backend/access.h"
#include "engine/storage/codec/codec.h"

// The end of every temporary name, which begins with a dot.
#define TSI_DISK_TEMPORARY_END ".partial"

// A file or a directory that is open. All zero is none.
struct tsi_disk_file {
    bool is_open;
    bool is_held; // its path is gone or has another file, but this process still had it open
    int descriptor;
    struct stat info;
    enum tsi_fs_kind kind;
    int64_t lead_ns;  // of this host's clock over that of the job's client
    const char *name; // for messages; the caller's memory
};

// Opens `name` in `directory`, to be read. If there is no such file that is no failure, and none is
// open; a link that leads nowhere is one.
tess_status tsi_disk_find(struct tsi_access access, int directory, const char *name,
                          struct tsi_disk_file *file, struct tsi_error *error);

// Opens what must be there.
tess_status tsi_disk_open(struct tsi_access access, const char *path, struct tsi_disk_file *file,
                          struct tsi_error *error);

// Opens `path` in order to read the version of `state`; call tsi_disk_check() afterwards. A file
// with a fingerprint that was removed, renamed or replaced is still found while this process has it
// open.
tess_status tsi_disk_reopen(struct tsi_access access, const char *path,
                            const struct tsi_file_state *state, struct tsi_disk_file *file,
                            struct tsi_error *error);

void tsi_disk_close(struct tsi_disk_file *file);

// What tells a file from its other versions, and a directory from another one of its name.
struct tsi_file_state tsi_disk_state(const struct tsi_disk_file *file);

// A number, never 0, that stays the same while the file is written in place.
uint64_t tsi_disk_identity(const struct tsi_disk_file *file);

// Returns the state with a fingerprint of the size and the first bytes, where formats keep their
// metadata.
struct tsi_file_state tsi_disk_state_with_fingerprint(const struct tsi_disk_file *file);

// Fails with TESS_EFORMAT if by now the file is neither the one of `state` nor, on another host, an
// older copy.
tess_status tsi_disk_check(const struct tsi_disk_file *file, const struct tsi_file_state *state,
                           struct tsi_error *error);

// The same for a file that has just been opened, which needs no request.
tess_status tsi_disk_check_opened(const struct tsi_disk_file *file,
                                  const struct tsi_file_state *state, struct tsi_error *error);

// Fails with TESS_EFORMAT where the file ends before these bytes.
tess_status tsi_disk_read(const struct tsi_disk_file *file, int64_t offset, size_t bytes, void *out,
                          struct tsi_error *error);

// Has the system fetch the file in the background.
void tsi_disk_expect(const struct tsi_disk_file *file);

// A count that grows when this thread reads what is not in the page cache.
long tsi_disk_waits(void);

// Makes `content` the file `key` below `directory`, all at once, with the directories on its way.
// Without data it removes the file. `is_durable` waits for the disk.
tess_status tsi_disk_put(struct tsi_access access, int directory, const char *key,
                         struct tsi_span content, bool is_durable, struct tsi_error *error);

// Renames a file. Unless it `replaces`, it fails with EEXIST in errno if `to` is there.
bool tsi_disk_rename(int directory, const char *from, const char *to, bool replaces);

// `first` and `second` with a slash between them, unless one is empty. Fails with TESS_ELIMIT.
tess_status tsi_disk_join(char out[TSI_PATH_MAX], const char *first, const char *second,
                          struct tsi_error *error);

// A name beside `path` that nobody else has.
tess_status tsi_disk_temporary(char out[TSI_PATH_MAX], const char *path, struct tsi_error *error);

// Whether the last part of `path` is such a name.
bool tsi_disk_is_temporary(const char *path);

// Fails unless this process finds the file `marker`, and may write to its directory.
tess_status tsi_disk_check_marker(struct tsi_access access, const char *marker,
                                  struct tsi_error *error);

// Makes the directory `path`, and those on its way, where they are not there.
tess_status tsi_disk_make(const char *path, bool is_durable, struct tsi_error *error);

// Gives the directory `fresh` the name of the directory `path`. Afterwards `fresh` is the path of
// the old directory, which the caller removes.
tess_status tsi_disk_replace(char fresh[TSI_PATH_MAX], const char *path, struct tsi_error *error);

// Names whose characters are in an arena.
struct tsi_names {
    struct tsi_arena *arena;
    TSI_VEC(const char *) list;
};

// Adds the first `count` characters of `name`. Fails with TESS_ENOMEM.
tess_status tsi_names_add(struct tsi_names *names, const char *name, size_t count,
                          struct tsi_error *error);

// Sorts them, and keeps one of equal ones.
void tsi_names_sort(struct tsi_names *names);

// Adds what is in the directory `path`, but for temporary names.
tess_status tsi_disk_list(const char *path, struct tsi_names *names, struct tsi_error *error);

#endif
