// SPDX-License-Identifier: Apache-2.0
//
// A staging directory stays as open as its target, since workers may run as other users. Only its
// own mode is narrowed, so the files in it are created as they would be at their final place.

#include "engine/storage/backend/permissions.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "engine/base/shared_fs.h"
#include "engine/storage/backend/inode.h"
#include "engine/storage/npy/npy_file.h"

#define ACCESS_LIST "system.posix_acl_access"
#define OPENING (O_RDONLY | O_CLOEXEC | O_NONBLOCK)

tess_status
tsi_permissions_check_file(int directory, const char *name, struct tsi_error *error)
{
    return faccessat(directory, name, W_OK, AT_EACCESS) != 0 && (errno == EACCES || errno == EPERM)
               ? tsi_npy_file_failed(error, "replace", name)
               : TESS_OK;
}

tess_status
tsi_permissions_check_member(int directory, const char *name, const struct stat *info,
                             struct tsi_error *error)
{
    return (info->st_mode & (S_IWUSR | S_IWGRP | S_IWOTH)) == 0
               ? tsi_permissions_check_file(directory, name, error)
               : TESS_OK;
}

static bool
has_access_list(const char *path)
{
    return getxattr(path, ACCESS_LIST, NULL, 0) > 0;
}

tess_status
tsi_permissions_conceal(const char *staging, const char *target, struct tsi_error *error)
{
    struct stat old;
    struct stat own;
    if (tsi_shared_fs_stat(AT_FDCWD, target, &old, 0) != 0) {
        return TESS_OK;
    }
    const mode_t needed = S_ISDIR(old.st_mode) ? S_IROTH | S_IXOTH : S_IROTH;
    const bool group_reads = (old.st_mode >> 3 & needed) == needed;
    if (group_reads && (old.st_mode & needed) == needed) {
        return TESS_OK;
    }
    if (stat(staging, &own) != 0) {
        return tsi_npy_file_failed(error, "find", staging);
    }
    const bool admits_group = group_reads && own.st_gid == old.st_gid && !has_access_list(target) &&
                              !has_access_list(staging);
    const mode_t closed = admits_group ? S_IRWXO : S_IRWXG | S_IRWXO;
    // A file system that refuses the call gives all its files the same mode.
    return (own.st_mode & closed) == 0 || chmod(staging, own.st_mode & ALLPERMS & ~closed) == 0 ||
                   errno == EPERM || errno == ENOTSUP
               ? TESS_OK
               : tsi_npy_file_failed(error, "protect", staging);
}

static bool
is_alike(int file, const struct stat *info)
{
    struct stat own;
    return fstat(file, &own) == 0 && own.st_mode == info->st_mode && own.st_gid == info->st_gid;
}

// Only a privileged process can give a file away, but a member of a group can give it that group.
static void
copy_permissions(int from, int to, const struct stat *info)
{
    if (from < 0 || !tsi_inode_copy_metadata(from, to)) {
        (void)!fchown(to, (uid_t)-1, info->st_gid);
    }
    (void)fchmod(to, info->st_mode & (S_ISDIR(info->st_mode) ? ALLPERMS : ACCESSPERMS));
}

void
tsi_permissions_inherit(int fresh, int directory, const char *name, const struct stat *info)
{
    if (!is_alike(fresh, info)) {
        const int old = openat(directory, name, OPENING);
        copy_permissions(old, fresh, info);
        if (old >= 0) {
            close(old);
        }
    }
}

// An open file or directory whose permissions others get.
struct model {
    int file;
    struct stat info;
};

static struct model
open_model(const char *path)
{
    struct model model = {.file = open(path, OPENING)};
    if (model.file >= 0 && fstat(model.file, &model.info) != 0) {
        close(model.file);
        model.file = -1;
    }
    return model;
}

// Takes `directory` over.
static void
pass_on(int directory, const struct model *folders, const struct model *files)
{
    DIR *stream = fdopendir(directory);
    for (const struct dirent *one; stream != NULL && (one = readdir(stream)) != NULL;) {
        const bool is_dots = strcmp(one->d_name, ".") == 0 || strcmp(one->d_name, "..") == 0;
        const int member = is_dots ? -1 : openat(directory, one->d_name, OPENING | O_NOFOLLOW);
        struct stat info;
        if (member >= 0 && fstat(member, &info) == 0 && S_ISDIR(info.st_mode)) {
            copy_permissions(folders->file, member, &folders->info);
            pass_on(member, folders, files);
        } else if (member >= 0) {
            copy_permissions(files->file, member, &files->info);
            close(member);
        }
    }
    if (stream != NULL) {
        closedir(stream);
    } else {
        close(directory);
    }
}

// Usually the old document has the permissions that new files get anyway, and no chunk is visited.
// The new document does not tell, since a deferred write has passed them on to it already.
static bool
needs_passing_on(int fresh, const char *document, const struct model *files)
{
    static const char name[] = ".mode.partial";
    const int probe = openat(fresh, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    const bool needs = probe < 0 || !is_alike(probe, &files->info) || has_access_list(document);
    if (probe >= 0) {
        close(probe);
    }
    (void)unlinkat(fresh, name, 0);
    return needs;
}

void
tsi_permissions_inherit_tree(const char *fresh, const char *old, const char *document)
{
    const struct model folders = open_model(old);
    const struct model files = open_model(document);
    const int top = open(fresh, OPENING | O_DIRECTORY);
    if (top >= 0 && folders.file >= 0) {
        if (files.file >= 0 && needs_passing_on(top, document, &files)) {
            pass_on(fcntl(top, F_DUPFD_CLOEXEC, 0), &folders, &files);
        }
        copy_permissions(folders.file, top, &folders.info);
    }
    const int opened[] = {folders.file, files.file, top};
    for (size_t i = 0; i < sizeof opened / sizeof *opened; i++) {
        if (opened[i] >= 0) {
            close(opened[i]);
        }
    }
}
