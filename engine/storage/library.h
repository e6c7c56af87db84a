// SPDX-License-Identifier: Apache-2.0
//
// Libraries that are loaded when they are first needed. Linked, those of stores would add tens of
// milliseconds to the start of every program.

#ifndef TSI_STORAGE_LIBRARY_H
#define TSI_STORAGE_LIBRARY_H

#include <stdatomic.h>
#include <stddef.h>

#include "engine/base/error.h"

struct tsi_library {
    const char *files;   // that are tried, each followed by a zero
    const char *symbols; // likewise
    void *table;         // gets their addresses
    void (*start)(void); // is called once it is loaded; may be NULL
    atomic_bool is_loaded;
    void *handle; // of the file that was loaded; if it is set before, `files` are not tried
};

// Defines the struct `name`, with a pointer for each row of SYMBOLS, and name_library to fill it.
#define TSI_LIBRARY(name, files, SYMBOLS)                                                          \
    static struct {                                                                                \
        SYMBOLS(TSI_LIBRARY_FIELD)                                                                 \
    }(name);                                                                                       \
    static struct tsi_library name##_library = {                                                   \
        files "\0", SYMBOLS(TSI_LIBRARY_NAME), &(name), NULL, false, NULL}
#define TSI_LIBRARY_FIELD(symbol) typeof(symbol) *(symbol);
#define TSI_LIBRARY_NAME(symbol) #symbol "\0"

// Fails with TESS_EINVAL, and names the file that is to be installed.
tess_status tsi_library_load(struct tsi_library *library, struct tsi_error *error);

// Contexts of a library that cost too much to be made for each task. All zero: there is none.
struct tsi_library_spares {
    _Atomic(void *) slot[TSI_THREADS_MAX];
};

// NULL if there is none.
void *tsi_library_take(struct tsi_library_spares *spares);

// False if there are enough; the context is still the caller's then.
bool tsi_library_give(struct tsi_library_spares *spares, void *context);

#endif
