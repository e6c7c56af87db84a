// SPDX-License-Identifier: Apache-2.0
//
// A table is filled under a lock and only read afterwards. Nothing is ever unloaded.

#include "engine/storage/library.h"

#include <dlfcn.h>
#include <string.h>

#include "engine/base/loader.h"
#include "engine/storage/lock.h"

static tess_status
load(struct tsi_library *library, struct tsi_error *error)
{
    void *handle = library->handle != NULL ? library->handle : tsi_loader_open(library->files);
    if (handle == NULL) {
        return tsi_error_unsupported(error, TESS_EINVAL, "the library %s is needed: %s",
                                     library->files, dlerror());
    }
    char *field = library->table;
    for (const char *symbol = library->symbols; *symbol != '\0'; symbol += strlen(symbol) + 1) {
        void *address = dlsym(handle, symbol);
        if (address == NULL) {
            return tsi_error_unsupported(
                error, TESS_EINVAL, "the library %s has no %s",
                library->handle != NULL ? "that this program is linked with" : library->files,
                symbol);
        }
        memcpy(field, &address, sizeof address);
        field += sizeof address;
    }
    library->handle = handle;
    if (library->start != NULL) {
        library->start();
    }
    atomic_store(&library->is_loaded, true);
    return TESS_OK;
}

tess_status
tsi_library_load(struct tsi_library *library, struct tsi_error *error)
{
    if (atomic_load(&library->is_loaded)) {
        return TESS_OK;
    }
    tsi_lock_take(TSI_LOCK_LIBRARIES);
    const tess_status status = atomic_load(&library->is_loaded) ? TESS_OK : load(library, error);
    tsi_lock_give(TSI_LOCK_LIBRARIES);
    return status;
}

void *
tsi_library_take(struct tsi_library_spares *spares)
{
    void *context = NULL;
    for (int i = 0; i < TSI_THREADS_MAX && context == NULL; i++) {
        if (atomic_load_explicit(&spares->slot[i], memory_order_relaxed) != NULL) {
            context = atomic_exchange(&spares->slot[i], NULL);
        }
    }
    return context;
}

bool
tsi_library_give(struct tsi_library_spares *spares, void *context)
{
    for (int i = 0; i < TSI_THREADS_MAX; i++) {
        void *none = NULL;
        if (atomic_compare_exchange_strong(&spares->slot[i], &none, context)) {
            return true;
        }
    }
    return false;
}
