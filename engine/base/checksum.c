// SPDX-License-Identifier: Apache-2.0
//
// XXH3 from the library of its author; nobody else includes xxhash.h. Where the library can look at
// the processor, it is asked to: the plain function has only what all processors have, and is four
// times as slow on what is in the caches.

#include "engine/base/checksum.h"

#include <xxhash.h>

#if defined(__x86_64__) && defined(__has_include)
#if __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h> // gives XXH3_64bits another meaning
#endif
#endif

// Some builds of xxHash leave the upper halves of the vector registers in use, which slows down all
// later SSE code of this thread. The argument keeps this step behind the call of the library.
static inline void
clear_vector_state(uint64_t checksum)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx")) {
        __asm__ volatile("vzeroupper" : : "r"(checksum));
    }
#else
    (void)checksum;
#endif
}

uint64_t
tsi_checksum(const void *data, size_t bytes)
{
    const uint64_t checksum = XXH3_64bits(data, bytes);
    clear_vector_state(checksum);
    return checksum;
}

struct tsi_checksum_128
tsi_checksum_128(const void *data, size_t bytes)
{
    const XXH128_hash_t checksum = XXH3_128bits(data, bytes);
    clear_vector_state(checksum.low64);
    return (struct tsi_checksum_128){checksum.low64, checksum.high64};
}
