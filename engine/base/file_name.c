// SPDX-License-Identifier: Apache-2.0
//
// A link counts as a name: it would be replaced, and not what it leads to.

#include "engine/base/file_name.h"

#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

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
