// SPDX-License-Identifier: Apache-2.0
//
// The workers of one user that share a machine's memory, or that of a control group: each takes its
// part, unless somebody said how much.

#ifndef TSI_WORKER_LOOP_CROWD_H
#define TSI_WORKER_LOOP_CROWD_H

#include <stdint.h>

#include "engine/base/limits.h"

struct tsi_crowd {
    char directory[TSI_PATH_MAX];
    char name[32]; // this worker's file
    int file;      // −1: it is alone, as far as it knows
    int watch; // readable when somebody came or went, until the next look at the share; −1: none
    uint64_t pool; // 0: nobody shares its memory
    bool is_fixed; // somebody said what it takes
    int count;     // of all who share it, when last looked
};

// Joins the others in `directory`, which is made, with `bytes` that somebody said it takes, or
// UINT64_MAX. Where that is not possible it goes on alone.
void tsi_crowd_join(struct tsi_crowd *crowd, const char *directory, uint64_t pool, uint64_t bytes);

// What this worker may take of `whole_bytes` that all of them have together. Those that somebody
// gave a limit keep it, and the others share the rest, but never have less than if all shared
// alike.
uint64_t tsi_crowd_share(struct tsi_crowd *crowd, uint64_t whole_bytes);

// Tells the others how much it takes from now on.
void tsi_crowd_tell(struct tsi_crowd *crowd, uint64_t bytes);

// Whether nobody takes more than its part any more: whoever comes waits for that.
bool tsi_crowd_is_settled(const struct tsi_crowd *crowd, uint64_t whole_bytes);

void tsi_crowd_leave(struct tsi_crowd *crowd);

#endif
