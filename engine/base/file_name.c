// SPDX-License-Identifier: Apache-2.0
//
// A link counts as a name: it would be replaced, and not what it leads to.

#include "engine/base/file_name.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/shared_fs.h"

enum { LINKS_MAX = 40 };

bool
tsi_file_name_is_free(int directory, const char *path)
{
    struct stat info;
    return fstatat(directory, path, &info, AT_SYMLINK_NOFOLLOW) != 0 || S_ISREG(info.st_mode) ||
           S_ISLNK(info.st_mode);
}

const char *
tsi_file_name_expand(const char *path, char out[TSI_PATH_MAX])
{
    char first[256];
    struct stat info;
    const size_t length = path != NULL && path[0] == '~' ? strcspn(path, "/") : 0;
    if (length == 0 || length >= sizeof first) {
        return path;
    }
    snprintf(first, sizeof first, "%.*s", (int)length, path);
    if (lstat(first, &info) == 0) {
        return path;
    }
    const char *home = length == 1 ? getenv("HOME") : NULL;
    char texts[TSI_PATH_MAX];
    struct passwd user;
    struct passwd *found = NULL;
    if (home == NULL || home[0] == '\0') {
        (void)(length == 1 ? getpwuid_r(getuid(), &user, texts, sizeof texts, &found)
                           : getpwnam_r(first + 1, &user, texts, sizeof texts, &found));
        home = found != NULL ? found->pw_dir : NULL;
    }
    return home != NULL && snprintf(out, TSI_PATH_MAX, "%s%s", home, path + length) < TSI_PATH_MAX
               ? out
               : path;
}

// If `here`, which has no links, is in a directory that `known` passes through, this spells it with
// that part of `known`. The working directory then keeps its name after chdir("..") or
// chdir("sub").
static bool
respell(char here[TSI_PATH_MAX], const char *known)
{
    char typed[TSI_PATH_MAX];
    char resolved[PATH_MAX];
    if (known == NULL || known[0] != '/' || strstr(known, "/..") != NULL ||
        strncmp(known, "/proc/", 6) == 0 ||
        snprintf(typed, sizeof typed, "%s", known) >= TSI_PATH_MAX) {
        return false;
    }
    for (char *end = typed + strlen(typed); end > typed; end = strrchr(typed, '/')) {
        *end = '\0';
        const size_t length = realpath(typed, resolved) != NULL ? strlen(resolved) : 0;
        if (length > 0 && strncmp(here, resolved, length) == 0 &&
            (here[length] == '/' || here[length] == '\0')) {
            const size_t start = (size_t)(end - typed);
            const size_t rest = strlen(here + length) + 1;
            if (strcmp(typed, resolved) == 0 || start + rest > TSI_PATH_MAX) {
                return false;
            }
            memmove(here + start, here + length, rest);
            memcpy(here, typed, start);
            return true;
        }
    }
    return false;
}

static bool
find_working_directory(char out[TSI_PATH_MAX])
{
    const char *typed = getenv("PWD");
    if (getcwd(out, TSI_PATH_MAX) == NULL) {
        return false;
    }
    if ((typed == NULL || strcmp(typed, out) != 0) && !respell(out, typed)) {
        (void)respell(out, getenv("HOME"));
    }
    return true;
}

static bool append_names(char out[TSI_PATH_MAX], const char *path, int *links);

// In these two functions, `out` is an absolute path without a final slash, so the root is empty.
static bool
go_up(char out[TSI_PATH_MAX], int *links)
{
    char target[TSI_PATH_MAX];
    struct stat info;
    while (out[0] != '\0') {
        if (tsi_shared_fs_stat(AT_FDCWD, out, &info, AT_SYMLINK_NOFOLLOW) != 0) {
            return false;
        }
        const ssize_t length = S_ISLNK(info.st_mode) ? readlink(out, target, sizeof target - 1) : 0;
        *strrchr(out, '/') = '\0';
        if (S_ISDIR(info.st_mode)) {
            return true;
        }
        if (length <= 0 || ++*links > LINKS_MAX) {
            errno = length > 0 ? ELOOP : ENOTDIR;
            return false;
        }
        target[length] = '\0';
        if (!append_names(out, target, links)) {
            return false;
        }
    }
    return true;
}

static bool
append_names(char out[TSI_PATH_MAX], const char *path, int *links)
{
    if (path[0] == '/') {
        out[0] = '\0';
    }
    for (size_t count = 0; *(path += count + strspn(path + count, "/")) != '\0';) {
        const size_t length = strlen(out);
        count = strcspn(path, "/");
        if (count == 2 && strncmp(path, "..", 2) == 0) {
            if (!go_up(out, links)) {
                return false;
            }
        } else if (length + 1 + count >= TSI_PATH_MAX) {
            errno = ENAMETOOLONG;
            return false;
        } else if (count > 1 || path[0] != '.') {
            snprintf(out + length, TSI_PATH_MAX - length, "/%.*s", (int)count, path);
        }
    }
    return true;
}

bool
tsi_file_name_absolute(const char *path, char out[TSI_PATH_MAX])
{
    char expanded[TSI_PATH_MAX];
    char here[TSI_PATH_MAX] = "/";
    char whole[TSI_PATH_MAX] = "";
    int links = 0;
    path = tsi_file_name_expand(path, expanded);
    if (path[0] == '\0') {
        errno = ENOENT;
        return false;
    }
    if ((path[0] != '/' && !find_working_directory(here)) || !append_names(whole, here, &links) ||
        !append_names(whole, path, &links)) {
        return false;
    }
    snprintf(out, TSI_PATH_MAX, "%s", whole[0] != '\0' ? whole : "/");
    return true;
}
