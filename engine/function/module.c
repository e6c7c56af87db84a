// SPDX-License-Identifier: Apache-2.0
//
// Modules: shared libraries with a list of functions. One that has been taken stays loaded, since
// its functions stay registered.

#include "engine/function/module.h"

#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/file_name.h"
#include "engine/function/function.h"

void *
tsi_module_open(const char *path, struct tsi_error *error)
{
    char expanded[TSI_PATH_MAX];
    path = tsi_file_name_expand(path, expanded);
    // Without a slash the loader would search the system's directories and not this one.
    char file[TSI_PATH_MAX + 2];
    snprintf(file, sizeof file, "%s%s", strchr(path, '/') != NULL ? "" : "./", path);
    void *library = dlopen(file, RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) {
        tsi_error_set(error, TESS_EIO, "cannot load a module: %s", dlerror());
    }
    return library;
}

static tess_status
load(const char *path, struct tsi_error *error)
{
    void *library = tsi_module_open(path, error);
    if (library == NULL) {
        return TESS_EIO;
    }
    const tess_function *function = dlsym(library, "tessera_module");
    if (function == NULL && dlsym(library, "tessera_tasks") == NULL) {
        dlclose(library);
        return tsi_error_set(error, TESS_EFORMAT,
                             "%s is not a module: it has no TESS_MODULE() or TESS_TASKS()", path);
    }
    // Modules of earlier releases have no guard.
    tess_function_guard *const *guard = dlsym(library, "tessera_module_guard");
    for (; function != NULL && function->name != NULL; function++) {
        const tess_status status =
            tess_function_register_guarded(function, guard != NULL ? *guard : NULL);
        if (status != TESS_OK) {
            return tsi_error_set(error, status, "%s: the function \"%s\" cannot be registered: %s",
                                 path, function->name,
                                 tsi_function_exists(function->name)
                                     ? "another function has that name"
                                     : tess_status_text(status));
        }
    }
    return TESS_OK;
}

tess_status
tess_module_load(const char *path, char *message, size_t message_bytes)
{
    struct tsi_error error = {0};
    const tess_status status =
        path != NULL ? load(path, &error)
                     : tsi_error_set(&error, TESS_EINVAL, "the path of a module is NULL");
    if (message != NULL) {
        snprintf(message, message_bytes, "%s", error.text);
    }
    return status;
}
