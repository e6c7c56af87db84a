// SPDX-License-Identifier: Apache-2.0
//
// After a task has read chunks from a server, the document of the array must be found unchanged.
// The tasks of a process share these checks. One check serves all whose chunks had arrived when it
// began, and all whose chunks were written long before it.

#ifndef TSI_STORAGE_BACKEND_WITNESS_H
#define TSI_STORAGE_BACKEND_WITNESS_H

#include <stdint.h>

#include "tessera/function.h"

// What a server said about some requests, in seconds by its own clock. It begins as all zero.
struct tsi_witness_dates {
    int64_t modified; // the latest Last-Modified; INT64_MAX if an object had none, or was missing
    int64_t answered; // the Date of the last answer; not positive if it had none
};

// The part of one task in the checks of an array.
struct tsi_witness {
    struct tsi_witness_array *array; // NULL: too many arrays are being read, so it checks alone
    bool is_reading;
    bool is_checking;        // for others too
    uint64_t covered_ticket; // the last one of those that its check serves
    uint64_t listed;         // tsi_shared_fs_now() when it began to look for records, or 0
};

// Called before the chunks of the array with this `mark` are requested.
struct tsi_witness tsi_witness_enter(uint64_t mark);

// Called when the chunks of `dates` have arrived. Waits for another task's check, and returns false
// if that has succeeded. Otherwise, and if `task` is cancelled, the caller checks the document.
bool tsi_witness_must_check(struct tsi_witness *witness, const struct tsi_witness_dates *dates,
                            const tess_task *task);

// Whether the caller's check must also look for the records of unfinished writes, because no check
// has since the moment `since` at which its job arrived.
bool tsi_witness_must_list(struct tsi_witness *witness, uint64_t since);

// `checked` has the dates of the caller's own check if that has succeeded, and is NULL otherwise.
void tsi_witness_leave(struct tsi_witness *witness, const struct tsi_witness_dates *checked);

#endif
