// SPDX-License-Identifier: Apache-2.0
//
// Without /proc the path is the bare name.

#include "engine/base/sibling.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

void
tsi_sibling_path(const char *name, char path[TSI_PATH_MAX])
{
    const ssize_t length = readlink("/proc/self/exe", path, TSI_PATH_MAX - 1);
    const char *slash = length > 0 ? memrchr(path, '/', (size_t)length) : NULL;
    const size_t folder = slash != NULL ? (size_t)(slash + 1 - path) : 0;
    snprintf(path + folder, TSI_PATH_MAX - folder, "%s", name);
}
