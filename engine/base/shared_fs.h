// SPDX-License-Identifier: Apache-2.0
//
// Looks at files that other hosts change. Only the guarantees of nfs(5) are assumed:
//
// - After a file is opened, its contents and attributes include what other hosts had written and
//   closed by then. A descriptor or a mapping that stays open promises nothing more.
// - A host caches names, absent names and attributes for a minute or longer. A name may therefore
//   lead to a file that was replaced, in any component of a path.
// - When a host fetches the attributes of a directory and finds them changed, it looks up the names
//   in that directory again.
// - The times of a file come from the server's clock, which need not agree with that of any host.
//
// The functions below resemble the system calls of the same names, and set errno as they do, but
// they trust none of those caches. They send requests only if the path ends on a shared file
// system. `directory` is an open directory or AT_FDCWD.

#ifndef TSI_BASE_SHARED_FS_H
#define TSI_BASE_SHARED_FS_H

#include <stdint.h>
#include <sys/stat.h>

enum tsi_fs_kind {
    TSI_FS_LOCAL,
    TSI_FS_SHARED,      // a file has the same inode number on all hosts
    TSI_FS_RENUMBERING, // shared, and a file may get a new number whenever the kernel forgets it
};

// The kind of file system of an open file or of a path, which has the attributes `info`.
enum tsi_fs_kind tsi_shared_fs_kind_of_file(int descriptor, const struct stat *info);
enum tsi_fs_kind tsi_shared_fs_kind_of_path(int directory, const char *path,
                                            const struct stat *info);

// Whether the open file, which has the attributes `info`, is on a shared file system. Every type
// that is not known to be local counts as shared. The answer is cached for each device.
bool tsi_shared_fs_has_file(int descriptor, const struct stat *info);

// The same for `path`, or for the nearest directory above it that exists. `info` holds the
// attributes of `path`, or is NULL if the caller does not have them.
bool tsi_shared_fs_has_path(int directory, const char *path, const struct stat *info);

// Makes this host see what `path` is by now: each of its names, the targets of its links, and the
// attributes of the file. If it is a directory, the names directly in it are current too. Other
// libraries and programs on this host benefit as well. It costs one request for each component that
// is on a shared file system. Failures are left for the next use of the path to report.
void tsi_shared_fs_refresh(int directory, const char *path);

// The same, but it skips the directories that were fetched after the moment `since` (see below).
void tsi_shared_fs_refresh_since(uint64_t since, int directory, const char *path);

// Like openat() with O_CLOEXEC. It also stores the attributes of the file, unless `info` is NULL.
int tsi_shared_fs_open(int directory, const char *path, int flags, mode_t mode, struct stat *info);

// Like fstatat() and fstat(). `flags` is 0 or AT_SYMLINK_NOFOLLOW.
int tsi_shared_fs_stat(int directory, const char *path, struct stat *info, int flags);
int tsi_shared_fs_fstat(int descriptor, struct stat *info);

// Like access() with F_OK.
bool tsi_shared_fs_exists(int directory, const char *path);

// The present moment on this host, for tsi_shared_fs_open_since(). It is never 0.
uint64_t tsi_shared_fs_now(void);

// Opens a file that exists, for a reader that must see only the changes from before the moment
// `since`. No directory is fetched again that this process has fetched after that moment, so many
// calls share one request for each directory. With `since` 0, all changes until now are seen.
// `*is_broken` tells whether the call has failed because a link on the path leads nowhere.
int tsi_shared_fs_open_since(uint64_t since, int directory, const char *path, int flags,
                             struct stat *info, bool *is_broken);

// Gets the attributes of a file in the same way, and returns whether that has succeeded.
bool tsi_shared_fs_stat_since(uint64_t since, int directory, const char *path, struct stat *info);

#endif
