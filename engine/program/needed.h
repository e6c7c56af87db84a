// SPDX-License-Identifier: Apache-2.0
//
// A lower bound of the chunks of each operation that the targets of a program need. Finding it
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

// Returns a box for each operation, or NULL when memory is out. Free it with tsi_free().
struct tsi_needed *tsi_needed_new(const struct tsi_program *program);

#endif
