// SPDX-License-Identifier: Apache-2.0
//
// A lock on a file that is about to be replaced. A holder that takes too long loses the lock, and
// can then no longer replace the file.

#ifndef TSI_STORAGE_BACKEND_LEASE_H
#define TSI_STORAGE_BACKEND_LEASE_H

#include "engine/storage/backend/fence.h"
#include "tessera/function.h"

// The longest time for which a writer waits for an object that other writers hold in turn.
#define TSI_LEASE_WAIT_MS 600000

struct tsi_lease_request {
    const struct tsi_disk_file *directory; // that has the lock; it stays open during the lease
    const char *key;                       // of the file, from that directory
    uint64_t fence;                        // the number of the holder's fence there, or 0
    uint32_t term_ms;                      // after which others may break the lock
    bool displaces_twin;                   // a holder with the same fence is not waited for
    const tess_task *task;                 // that may be cancelled, or NULL
};

// All zero is none.
struct tsi_lease {
    bool is_begun;
    bool is_taken;
    int parent;
    int fence; // of the write, or −1
    int lock;  // the holder's changes must pass through this fence
    char name[40];
    char draft[40]; // the name of the lock until it is taken
    char token[64];
};

// Fails with TESS_EIO and TESS_ECANCELLED, and returns TESS_RUNNING if it must be tried again. It
// fails with TESS_EACCESS if this process cannot write to the directory at all. The lease is given
// back after a failure too.
tess_status tsi_lease_take(struct tsi_lease *lease, const struct tsi_lease_request *request,
                           struct tsi_error *error);

// Whether another writer has broken the lock.
bool tsi_lease_is_lost(const struct tsi_lease *lease);

void tsi_lease_give(struct tsi_lease *lease);

// Closes the fence `number` in `directory`, and breaks the locks that its writers hold. Returns as
// tsi_fence_close() does.
tess_status tsi_lease_close_fence(int directory, uint64_t number, struct tsi_error *error);

// Breaks all locks in `directory`, to clean up after killed writers. Live ones start again.
void tsi_lease_break_all(int directory);

#endif
