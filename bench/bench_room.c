// SPDX-License-Identifier: Apache-2.0
//
// Symbolic links in the path are not resolved, because they may have other targets on the hosts of
// the workers.

#include "bench/bench_room.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bench/bench.h"

// Workers may run as another user, so the directory gets the permissions that mkdir() would give.
static bool
apply_umask(const char *path)
{
    struct stat info;
    const mode_t mask = umask(0);
    umask(mask);
    return stat(path, &info) == 0 && chmod(path, (info.st_mode & S_ISGID) | (0777 & ~mask)) == 0;
}

bool
bench_room_make(const char *parent, char path[PATH_MAX])
{
    char current[PATH_MAX] = "";
    if (parent == NULL) {
        const char *named = getenv("TMPDIR");
        parent = named != NULL && named[0] != '\0' ? named : "/var/tmp";
    }
    if (parent[0] != '/' && getcwd(current, sizeof current) == NULL) {
        bench_fail("cannot find the current directory: %s", strerror(errno));
        return false;
    }
    const int length = snprintf(path, PATH_MAX, "%s%s%s/tessera-bench-XXXXXX", current,
                                parent[0] != '/' ? "/" : "", parent);
    if (length >= PATH_MAX || mkdtemp(path) == NULL) {
        bench_fail("cannot create a directory in %s: %s", parent,
                   strerror(length >= PATH_MAX ? ENAMETOOLONG : errno));
        return false;
    }
    // Some file systems have no permissions. The workers report it if they lack access.
    (void)apply_umask(path);
    return true;
}
