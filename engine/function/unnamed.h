// SPDX-License-Identifier: Apache-2.0
//
// The functions of tess_session_function(), which last as long as their session. Programs call them
// by generated names, which mean nothing to another process.

#ifndef TSI_FUNCTION_UNNAMED_H
#define TSI_FUNCTION_UNNAMED_H

#include "tessera/function.h"

struct tsi_unnamed {
    struct tsi_unnamed *next; // of the same session
    tess_function function;
    tess_function_guard *guard; // may be NULL
    uint64_t number;
    char name[32];
    max_align_t context[]; // the copy
};

// What the user can do if such a function is needed on a cluster.
#define TSI_UNNAMED_ADVICE                                                                         \
    "a function from tess_session_function() runs only in its own embedded session; for a "        \
    "cluster, name it in TESS_MODULE(), start the workers with --module, and pass its context in " \
    "`arguments`"

// Adds a function to the front of `*list` and returns its name, or NULL when memory is out. The
// context is copied unless `bytes` is 0.
const char *tsi_unnamed_add(struct tsi_unnamed **list, tess_status (*run)(tess_task *task),
                            void *context, size_t bytes, tess_function_guard *guard);

// Frees the functions of a list. No task may be running them.
void tsi_unnamed_free_all(struct tsi_unnamed *list);

// Whether `name` has the form of a generated name.
bool tsi_unnamed_is_name(const char *name);

// Returns the function of that name, or NULL. Any thread may call this.
const struct tsi_unnamed *tsi_unnamed_find(const char *name);

#endif
