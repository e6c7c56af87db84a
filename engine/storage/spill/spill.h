// SPDX-License-Identifier: Apache-2.0
//
// Writes chunks to a slab and reads them back on threads of its own, for the drivers of the
// worker's core (its actions SPILL, LOAD and RELEASE_EXTENT). The file and the threads are made
// when the first chunk is written.
//
// All calls are from one thread at a time, and so is `ended`; only `wake` comes from the threads of
// the spill.

#ifndef TSI_STORAGE_SPILL_SPILL_H
#define TSI_STORAGE_SPILL_SPILL_H

#include "engine/base/buf.h"
#include "engine/base/error.h"
#include "engine/base/volume.h"
#include "engine/storage/spill/slab.h"

// How many chunks are written or read at once.
enum { TSI_SPILL_THREADS = 2, TSI_SPILL_REQUESTS = 4 };

// One chunk to write or read, and what became of it.
struct tsi_spill_request {
    uint32_t request; // the core's number
    bool is_write;
    uint64_t offset; // in the extent, of the bytes to read
    uint64_t bytes;
    struct tsi_buf *buf;       // that was read; NULL on failure
    struct tsi_extent *extent; // that was written; NULL on failure
    struct tsi_error error;    // TESS_OK if it went well
    struct tsi_spill_request *next;
};

struct tsi_spill_calls {
    void (*wake)(void *context); // tsi_spill_turn() has something to tell
    // A request has ended. What it made is the receiver's.
    void (*ended)(void *context, const struct tsi_spill_request *request);
};

struct tsi_spill;

// `directory` NULL: tsi_slab_directory(). NULL when memory is out.
struct tsi_spill *tsi_spill_new(const char *directory, uint64_t limit_bytes,
                                const struct tsi_spill_calls *calls, void *context);

// Measures the disk. The space that the spill already occupies counts as free. Returns zeros for
// NULL.
struct tsi_volume tsi_spill_volume(const struct tsi_spill *spill);

// Makes the file now; fails with TESS_EIO.
tess_status tsi_spill_check(struct tsi_spill *spill, struct tsi_error *error);

// Waits for the threads and frees everything but extents, which must have been given back or go by
// tsi_spill_forget().
void tsi_spill_free(struct tsi_spill *spill);

// Begin a request. Its end is told by tsi_spill_turn(), or at once if it cannot begin. Writing
// fails with TESS_EMEMLIMIT beyond the limit, TESS_EIO where no file can be made, TESS_ENOMEM;
// reading with TESS_ENOMEM.
void tsi_spill_write(struct tsi_spill *spill, uint32_t request, struct tsi_buf *chunk);
void tsi_spill_read(struct tsi_spill *spill, uint32_t request, struct tsi_extent *extent,
                    uint64_t offset, uint64_t bytes);

// Tells of all that has ended.
void tsi_spill_turn(struct tsi_spill *spill);

// The room of an extent is free again. Accepts NULL.
void tsi_spill_release(struct tsi_spill *spill, struct tsi_extent *extent);

// Frees an extent whose spill is gone, for tsi_worker_free_extents().
void tsi_spill_forget(void *context, void *extent);

#endif
