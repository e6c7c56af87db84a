// SPDX-License-Identifier: Apache-2.0
//
// Recent checks of the documents of arrays on servers. Chunks that were written before the document
// was found unchanged belong to the array as it was opened, so their task need not check it again.

#ifndef TSI_STORAGE_BACKEND_WITNESS_H
#define TSI_STORAGE_BACKEND_WITNESS_H

#include <stdbool.h>
#include <stdint.h>

// What a server said about some requests, in seconds by its own clock. It begins as all zero.
struct tsi_witness_dates {
    int64_t modified; // the latest Last-Modified; INT64_MAX if an object had none, or was missing
    int64_t answered; // the Date of the last answer; not positive if it had none
};

// Notes that the document of the array with this `mark` was unchanged, by the request of `dates`.
void tsi_witness_note(uint64_t mark, const struct tsi_witness_dates *dates);

// Whether the objects of `dates` are older than a recent check of that array.
bool tsi_witness_covers(uint64_t mark, const struct tsi_witness_dates *dates);

#endif
