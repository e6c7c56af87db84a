// SPDX-License-Identifier: Apache-2.0
//
// The bytes of a single file, on a disk or on a server. Metadata of a file on a server is read
// through a cache of blocks; elements are requested directly.

#ifndef TSI_STORAGE_RANGES_H
#define TSI_STORAGE_RANGES_H

#include "engine/base/map.h"
#include "engine/storage/backend/objects.h"

#define TSI_RANGES_BLOCK_BYTES ((size_t)32 << 10)

// Elements that lie together are requested in pieces of about this size, so that several
// connections share the work.
#define TSI_RANGES_RUN_BYTES ((size_t)4 << 20)

// One thread's view of the file. It keeps every block that it has used until tsi_ranges_fini().
struct tsi_ranges {
    const struct tsi_objects *objects;
    struct tsi_disk_file file; // of a server: only its name and size
    bool is_remote;
    bool has_asked;   // the server has confirmed that the file is as it was
    int ahead_count;  // blocks that are fetched behind each one that is missing
    size_t own_bytes; // of `memory`
    struct tsi_map blocks;
    TSI_VEC(unsigned char *) memory;
    TSI_VEC(uint64_t) wanted;
};

// Asks a server for the start of the file that `objects` has open, and notes its size and version
// in `location`, which is that of `objects`. The size is 0 if there is no such file.
tess_status tsi_ranges_discover(const struct tsi_objects *objects, struct tsi_location *location,
                                struct tsi_error *error);

// Passes what tsi_ranges_discover() has noted.
void tsi_ranges_pass(struct tsi_recipe *recipe, struct tsi_location *location);

// `objects` is open, has no prefix if it is remote, and outlives the result.
struct tsi_ranges tsi_ranges_of(const struct tsi_objects *objects);

// A number that is equal only for the same contents of the file, or 0 if there is none. For a file
// on a server, it holds only if tsi_ranges_confirm() succeeds.
uint64_t tsi_ranges_stamp(const struct tsi_ranges *ranges);

// Frees the blocks. The view can still be used.
void tsi_ranges_fini(struct tsi_ranges *ranges);

// Never waits for a server: if blocks are missing, it wants them and returns TESS_RUNNING. Fails as
// tsi_disk_read().
tess_status tsi_ranges_peek(struct tsi_ranges *ranges, uint64_t offset, size_t bytes, void *out,
                            struct tsi_error *error);

// Notes the blocks of a range for the next tsi_ranges_fetch(). It is only a hint.
void tsi_ranges_want(struct tsi_ranges *ranges, uint64_t offset, size_t bytes);

// Fetches all wanted blocks at once. Fails as tsi_ranges_get(), and with TESS_ELIMIT.
tess_status tsi_ranges_fetch(struct tsi_ranges *ranges, struct tsi_error *error);

// As tsi_ranges_peek(), but it waits.
tess_status tsi_ranges_read(struct tsi_ranges *ranges, uint64_t offset, size_t bytes, void *out,
                            struct tsi_error *error);

// Reads ranges past the cache; `offset`, `bytes` and `into` of each request are set. Fails as
// tsi_objects_get(), with TESS_EIO if the file is gone, and with TESS_EFORMAT if it has changed.
tess_status tsi_ranges_get(struct tsi_ranges *ranges, struct tsi_get *gets, int count,
                           struct tsi_error *error);

// Fails likewise unless an answer is from the file that tsi_ranges_discover() noted in `location`.
tess_status tsi_ranges_check_answer(const struct tsi_location *location, const struct tsi_get *get,
                                    struct tsi_error *error);

// Fails likewise for a file on a server, which is asked unless it has been already.
tess_status tsi_ranges_confirm(struct tsi_ranges *ranges, struct tsi_error *error);

#endif
