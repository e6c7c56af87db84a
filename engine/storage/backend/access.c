// SPDX-License-Identifier: Apache-2.0
//
// Paths are compared as text, so both sides are without links.

#include "engine/storage/backend/access.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool
is_inside(const char *path, const char *directory)
{
    size_t count = strlen(directory);
    while (count > 0 && directory[count - 1] == '/') {
        count--;
    }
    return directory[0] == '/' && strncmp(path, directory, count) == 0 && path[count] == '/';
}

tess_status
tsi_access_check(struct tsi_access access, const char *name, const char *resolved,
                 struct tsi_error *error)
{
    if (access.allowed == NULL) {
        return TESS_OK;
    }
    for (int i = 0; i < access.count; i++) {
        if (is_inside(resolved, access.allowed[i])) {
            return TESS_OK;
        }
    }
    return tsi_error_set(error, TESS_EACCESS,
                         "%s is outside the directories that this process is allowed to use", name);
}

char *
tsi_access_link(char path[TSI_ACCESS_LINK_MAX], int file)
{
    snprintf(path, TSI_ACCESS_LINK_MAX, "/proc/self/fd/%d", file);
    return path;
}

tess_status
tsi_access_check_opened(struct tsi_access access, int file, const char *name, const char *behind,
                        struct tsi_error *error)
{
    char link[TSI_ACCESS_LINK_MAX];
    char path[PATH_MAX];
    if (access.allowed == NULL) {
        return TESS_OK;
    }
    const ssize_t length = readlink(tsi_access_link(link, file), path, sizeof path - 2);
    if (length < 0) {
        return tsi_error_set(error, TESS_EIO, "cannot open %s: %s", name, strerror(errno));
    }
    snprintf(path + length, 2, "%s", behind);
    return tsi_access_check(access, name, path, error);
}
