// SPDX-License-Identifier: Apache-2.0
//
// Reads parts of compressed chunks through the cache of decoded chunks (engine/base/cache.h).
//
// An entry is used only with a proof that the stored bytes are those that it was decoded from. The
// proof is a *stamp* of their file, which saves reading them too, or else a checksum of them.

#ifndef TSI_STORAGE_DECODED_H
#define TSI_STORAGE_DECODED_H

#include "engine/base/cache.h"
#include "engine/storage/layout.h"

// A read of a part of one chunk.
struct tsi_decoded_read {
    const struct tsi_layout *layout;
    const struct tsi_part *part;
    struct tsi_cache_key key;
    uint64_t stamp;    // is equal only for the same stored bytes; 0 if there is none
    size_t used_bytes; // of the decoded chunk, up to its last element that is inside of the array
};

// Identifies a stored array and its codecs. Returns 0 if its chunks are not to be cached.
uint64_t tsi_decoded_source(const struct tsi_layout *layout);

// The key of a chunk of a source. `name` is any bytes that tell its chunks apart.
struct tsi_cache_key tsi_decoded_key(uint64_t source, const void *name, size_t bytes);

// The stamp of an entry, or 0 if it has a checksum. Accepts NULL.
uint64_t tsi_decoded_stamp_of(const struct tsi_cache_entry *entry);

// Copies the part from the cache, if that has the chunk with the same stamp.
bool tsi_decoded_copy(const struct tsi_decoded_read *read);

// Copies the part from the cache, or decodes the chunk into the cache if that admits it. Otherwise
// it returns false, and the caller decodes `stored` and reports any damage. `spare` is as for
// tsi_codecs_decode().
bool tsi_decoded_load(const struct tsi_decoded_read *read, struct tsi_span stored,
                      unsigned char *spare);

#endif
