// SPDX-License-Identifier: Apache-2.0
//
// A queue of small numbers with room for a fixed count of them, from one thread to many without a
// lock: whoever puts must be alone (or hold a lock that all who put hold); anyone may take at any
// time. Numbers come out in the order in which they were put.

#ifndef TSI_BASE_RING_H
#define TSI_BASE_RING_H

#include <stdatomic.h>
#include <stdint.h>

enum { TSI_RING_CAPACITY = 1024 };

// All zero is the empty ring. The two ends are on cache lines of their own.
struct tsi_ring {
    alignas(64) atomic_uint_least32_t taken;
    alignas(64) atomic_uint_least32_t put;
    atomic_uint_least32_t numbers[TSI_RING_CAPACITY];
};

// How many numbers are in it; those who take may have made it fewer since.
static inline uint32_t
tsi_ring_count(const struct tsi_ring *ring)
{
    // In this order, so that the difference is never negative.
    const uint32_t taken = atomic_load_explicit(&ring->taken, memory_order_acquire);
    return atomic_load_explicit(&ring->put, memory_order_acquire) - taken;
}

// Puts a number in; false if there is no room. What was written before is seen by who takes it.
static inline bool
tsi_ring_put(struct tsi_ring *ring, uint32_t number)
{
    const uint32_t put = atomic_load_explicit(&ring->put, memory_order_relaxed);
    const uint32_t taken = atomic_load_explicit(&ring->taken, memory_order_acquire);
    if (put - taken == TSI_RING_CAPACITY) {
        return false;
    }
    atomic_store_explicit(&ring->numbers[put % TSI_RING_CAPACITY], number, memory_order_relaxed);
    atomic_store_explicit(&ring->put, put + 1, memory_order_release);
    return true;
}

// Takes the oldest number out; false if there is none.
static inline bool
tsi_ring_take(struct tsi_ring *ring, uint32_t *number)
{
    uint32_t taken = atomic_load_explicit(&ring->taken, memory_order_acquire);
    while (taken != atomic_load_explicit(&ring->put, memory_order_acquire)) {
        // Read before it is ours: if another thread takes it meanwhile, the exchange fails.
        *number =
            atomic_load_explicit(&ring->numbers[taken % TSI_RING_CAPACITY], memory_order_relaxed);
        if (atomic_compare_exchange_weak_explicit(&ring->taken, &taken, taken + 1,
                                                  memory_order_acq_rel, memory_order_acquire)) {
            return true;
        }
    }
    return false;
}

#endif
