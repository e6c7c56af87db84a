// SPDX-License-Identifier: Apache-2.0
//
// The cache of decoded chunks, which all tasks of a process share. It knows nothing of files or
// codecs (engine/storage/decoded.h does). Its memory counts in pages.h, which takes it back before
// any other.
//
// A long scan leaves the cache empty, or with the chunks of one small array.

#ifndef TSI_BASE_CACHE_H
#define TSI_BASE_CACHE_H

#include "engine/base/checksum.h"
#include "engine/base/fork.h"

// The variable that sets the largest size of the cache. With 0 there is none.
#define TSI_CACHE_VARIABLE "TESSERA_CHUNK_CACHE"

struct tsi_cache_key {
    uint64_t source;              // is equal for all chunks of a stored array
    struct tsi_checksum_128 name; // is different for all chunks of all arrays
};

// An entry stays valid until it is released, even if it is evicted meanwhile.
struct tsi_cache_entry {
    unsigned char *data;
    size_t bytes;
    struct tsi_checksum_128 proof; // identifies the stored bytes that `data` was decoded from
};

// A chunk that was not found, and that the caller is about to decode.
struct tsi_cache_miss {
    struct tsi_cache_key key;
    size_t bytes;
    bool is_partial;        // the caller needs only a small part of it
    uint64_t room_bytes;    // by which the process may still grow
    uint64_t source_chunks; // the number of chunks of its stored array; 0 if that is not known
};

// Sets the capacity for a process that expects to take `memory_bytes`, and evicts what exceeds it.
// With 0, which is the initial value, there is no cache.
void tsi_cache_fit(uint64_t memory_bytes);

// Returns the entry of a chunk, or NULL. The caller checks its proof, and releases it.
struct tsi_cache_entry *tsi_cache_find(struct tsi_cache_key key);

// Notes a miss. If the chunk is likely to be read again, returns an entry for it, and otherwise
// NULL. The caller fills its data and its proof, publishes it if that succeeds, and releases it.
struct tsi_cache_entry *tsi_cache_admit(const struct tsi_cache_miss *miss);
void tsi_cache_publish(struct tsi_cache_entry *entry);

// Evicts an entry whose proof is out of date. The caller still releases it.
void tsi_cache_evict(struct tsi_cache_entry *entry);

// Accepts NULL.
void tsi_cache_release(struct tsi_cache_entry *entry);

// The memory of all entries.
uint64_t tsi_cache_bytes(void);

// Evicts the entry that was used least recently. Returns false if there is none.
bool tsi_cache_drop_oldest(void);

void tsi_cache_fork(enum tsi_fork side);

#endif
