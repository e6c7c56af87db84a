// SPDX-License-Identifier: Apache-2.0
//
// What a worker finds out about its machine for tessera-bench. These functions block, so they run
// on the thread of a probe. docs/internals/PROTOCOL.md has the questions and the answers.

#ifndef TSI_WORKER_LOOP_CHECKUP_H
#define TSI_WORKER_LOOP_CHECKUP_H

#include <stdint.h>

#include "engine/base/error.h"
#include "engine/storage/backend/access.h"

// Computes on `threads` threads for a quarter of a second, and returns the steps per second of an
// average thread. Fails with TESS_ENOMEM.
tess_status tsi_checkup_speed(int threads, uint64_t *rate, struct tsi_error *error);

// Looks for the files that `question` describes, and then writes that of `peer` beside them. Sets
// `*is_cached` if they had looked older before they were opened. Fails with the reason if they are
// not current.
tess_status tsi_checkup_directory(struct tsi_access access, const char *question, uint32_t peer,
                                  bool *is_cached, struct tsi_error *error);

#endif
