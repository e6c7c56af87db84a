// SPDX-License-Identifier: Apache-2.0
//
// Which tasks will ever be demanded. A program may make more chunks than its targets need; a task
// that nobody will demand has no claims, or the chunks it reads would be kept for it in vain.

#ifndef TSI_PROGRAM_WANTED_H
#define TSI_PROGRAM_WANTED_H

#include "engine/program/readers.h"

struct tsi_wanted_op {
    bool is_target;
    bool is_all;          // every task is wanted
    bool are_readers_all; // `is_all` holds for all operations that read it
};

struct tsi_wanted {
    const struct tsi_readers *readers;
    struct tsi_wanted_op *ops;
    uint64_t *answers; // two bits for each task; NULL if every task is wanted
    size_t answers_bytes;
};

// `readers` must outlive `wanted`. Returns false when memory is out.
bool tsi_wanted_init(struct tsi_wanted *wanted, const struct tsi_readers *readers);
void tsi_wanted_fini(struct tsi_wanted *wanted);

// Whether a target needs `task` of operation `op`.
bool tsi_wanted_has(struct tsi_wanted *wanted, uint32_t op, uint32_t task);

#endif
