// SPDX-License-Identifier: Apache-2.0
//
// The self-contained package keeps its libraries in the directory `bundled`, beside libtessera.so
// and the extension modules, and one level above the programs. They are opened by path, so a
// library of the same name that the process has already loaded is never taken instead. The dynamic
// linker replaces $ORIGIN with the directory of the object that contains this code.

#include "engine/base/loader.h"

#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/limits.h"

static void *
open_in(const char *directory, const char *files)
{
    void *library = NULL;
    for (const char *file = files; *file != '\0' && library == NULL; file += strlen(file) + 1) {
        char path[TSI_PATH_MAX];
        snprintf(path, sizeof path, "%s%s", directory, file);
        library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    }
    return library;
}

void *
tsi_loader_open_bundled(const char *files)
{
    void *library = open_in("$ORIGIN/bundled/", files);
    return library != NULL ? library : open_in("$ORIGIN/../bundled/", files);
}

void *
tsi_loader_open(const char *files)
{
    void *library = tsi_loader_open_bundled(files);
    return library != NULL ? library : open_in("", files);
}

bool
tsi_loader_find(void *library, const char *name, void *call)
{
    void *found = dlsym(library, name);
    memcpy(call, &found, sizeof found);
    return found != NULL;
}
