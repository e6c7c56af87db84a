// SPDX-License-Identifier: Apache-2.0
//
// Mappings of files that other programs may cut. The system ends a process with SIGBUS that reads a
// page behind the end of a file; within a guarded mapping it reads zeros instead, and is told.
//
// The guard is a handler of SIGBUS. It is there only while something is guarded, and only in a
// program that leaves the signal to the system: one with a handler of its own keeps it, and has to
// read its files instead of mapping them.

#ifndef TSI_STORAGE_NPY_GUARD_H
#define TSI_STORAGE_NPY_GUARD_H

#include <stddef.h>

#include "engine/base/fork.h"

struct tsi_guarded;

// Guards a mapping that can only be read; NULL if that cannot be done.
struct tsi_guarded *tsi_guard_add(void *pages, size_t bytes);

// To be called before the pages are unmapped. Accepts NULL.
void tsi_guard_remove(struct tsi_guarded *guarded);

// Whether this thread may read guarded pages now: nobody has taken the signal or blocked it.
bool tsi_guard_is_on(void);

// Whether all pages were there when they were read until now. Where one was not, all are zeros.
bool tsi_guard_is_whole(const struct tsi_guarded *guarded);

void tsi_guard_fork(enum tsi_fork side);

#endif
