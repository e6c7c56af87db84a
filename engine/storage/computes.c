// SPDX-License-Identifier: Apache-2.0
//
// One counter serves all sessions, because a write may outlive its own.

#include "engine/storage/computes.h"

#include <stdatomic.h>

static atomic_uint_fast64_t count;

void
tsi_computes_add(void)
{
    atomic_fetch_add(&count, 1);
}

uint64_t
tsi_computes_count(void)
{
    return atomic_load(&count);
}
