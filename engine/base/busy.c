// SPDX-License-Identifier: Apache-2.0
//
// One word holds the number of busy threads in its low bits. Above them is the sum of the times at
// which threads became idle, minus those at which they became busy. All of it wraps around.

#include "engine/base/busy.h"

#include <stdatomic.h>

#include "engine/base/clock.h"

enum { COUNT_BITS = 12, STEP_NS = 1000 };

static _Atomic(uint64_t) word;
static thread_local bool is_thread_busy;

static uint64_t
shifted_now(void)
{
    return tsi_clock_ns() / STEP_NS << COUNT_BITS;
}

bool
tsi_busy_set(bool is_busy)
{
    const bool was_busy = is_thread_busy;
    if (is_busy != was_busy) {
        const uint64_t start = 1 - shifted_now();
        atomic_fetch_add_explicit(&word, is_busy ? start : -start, memory_order_relaxed);
        is_thread_busy = is_busy;
    }
    return was_busy;
}

uint64_t
tsi_busy_ns(void)
{
    const uint64_t seen = atomic_load_explicit(&word, memory_order_acquire);
    const uint64_t count = seen % (UINT64_C(1) << COUNT_BITS);
    return ((seen + count * shifted_now()) >> COUNT_BITS) * STEP_NS;
}

void
tsi_busy_forget_others(void)
{
    const bool was_busy = tsi_busy_set(false);
    atomic_store(&word, tsi_busy_ns() / STEP_NS << COUNT_BITS);
    (void)tsi_busy_set(was_busy);
}
