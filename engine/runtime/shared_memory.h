// SPDX-License-Identifier: Apache-2.0
//
// The blocks that tess_shared_new() gave to the program.

#ifndef TSI_RUNTIME_SHARED_MEMORY_H
#define TSI_RUNTIME_SHARED_MEMORY_H

#include "engine/base/buf.h"
#include "engine/base/fork.h"

// A buffer over these bytes, which keeps their block. NULL if they are in none, or memory is out.
struct tsi_buf *tsi_shared_memory_view(const void *data, size_t bytes);

void tsi_shared_memory_fork(enum tsi_fork side);

#endif
