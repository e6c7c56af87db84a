// SPDX-License-Identifier: Apache-2.0
//
// Bounds of the chunks of each operation that the targets of a program need. Finding them
// takes time by the number of operations, however many tasks there are.

#ifndef TSI_PROGRAM_NEEDED_H
#define TSI_PROGRAM_NEEDED_H

#include "engine/program/program.h"

// A box of `count` chunks, given by its first and its last one.
struct tsi_needed {
    int64_t first;
    int64_t last;
    int64_t count;
};

// Returns a box for each operation, all of whose chunks are needed, or NULL when memory is out.
// Free it with tsi_free().
struct tsi_needed *tsi_needed_new(const struct tsi_program *program);

// The same, but no chunk outside of these boxes is needed.
struct tsi_needed *tsi_needed_hulls_new(const struct tsi_program *program);

#endif
