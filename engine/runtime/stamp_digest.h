// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether the sources behind a cut have changed.

#ifndef TSI_RUNTIME_STAMP_DIGEST_H
#define TSI_RUNTIME_STAMP_DIGEST_H

#include "engine/graph/loops/stamp.h"

// Returns a digest of the present state of the stamps' sources. Each is examined once for each
// plan. Sets `*is_doubtful` if one of them may change without a change of the digest.
uint64_t tsi_stamp_digest(struct tsi_stamp *const *stamps, int count, bool *is_doubtful);

// Whether the sources of a cached cut are certain to be as they were when it was computed. This is
// for use between plans, and examines them anew.
bool tsi_stamp_is_current(const struct tess_array *cut);

// The checksum of all elements of an array in the caller's memory, in the order of their addresses.
uint64_t tsi_stamp_checksum(struct tess_array *memory);

#endif
