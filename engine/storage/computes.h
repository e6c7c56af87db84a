// SPDX-License-Identifier: Apache-2.0
//
// Counts the computes of this process. A write does not learn which compute runs its tasks, but it
// has changed nothing for as long as this number stays the same.

#ifndef TSI_STORAGE_COMPUTES_H
#define TSI_STORAGE_COMPUTES_H

#include <stdint.h>

// The runtime calls this before it starts a compute.
void tsi_computes_add(void);

uint64_t tsi_computes_count(void);

#endif
