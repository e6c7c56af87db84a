// SPDX-License-Identifier: Apache-2.0
//
// A claim says which write may change a folder on a server. It is a small object in that folder,
// which is only replaced on the condition of its ETag. docs/reference/servers.md specifies it.
//
// A server cannot tell whether a writer is alive, so the newest one takes the claim over. That
// closes the fence (server_fence.h) of the older one, which can then no longer begin its commit.
// A commit that has begun is described in the claim, so that the next holder can complete it.

#ifndef TSI_STORAGE_BACKEND_CLAIM_H
#define TSI_STORAGE_BACKEND_CLAIM_H

#include "engine/storage/backend/objects.h"
#include "engine/storage/json.h"

#define TSI_CLAIM_KEY "writer" TSI_DISK_TEMPORARY_END

// Set the first two fields and zero the rest.
struct tsi_claim {
    struct tsi_objects objects; // a copy that is not closed
    uint64_t write;             // the number of the write's fence
    uint64_t run;               // tells holders apart; 0 unless the claim was taken
    json_t *commit;             // that is under way, or NULL
    int64_t renewals;
    uint64_t renewed_ns;
    bool has_displaced; // another write, whose tasks may still be running
    bool is_lost;
};

// Takes the claim, with the commit that another writer has left unfinished, if there is one. Fails
// with TESS_EIO if that writer is still at work on it.
tess_status tsi_claim_take(struct tsi_claim *claim, struct tsi_error *error);

// The same, but only if there is an unfinished commit.
tess_status tsi_claim_take_commit(struct tsi_claim *claim, struct tsi_error *error);

// The next three fail with TESS_EIO if another writer has taken the claim.
tess_status tsi_claim_check(struct tsi_claim *claim, struct tsi_error *error);

// Stores the description of a commit, whose reference it takes. NULL says that there is none.
tess_status tsi_claim_set_commit(struct tsi_claim *claim, json_t *commit, struct tsi_error *error);

// Call this before each step of a commit. It seldom makes a request. `claim` may be NULL.
tess_status tsi_claim_renew(struct tsi_claim *claim, struct tsi_error *error);

// Removes the claim if it is still held, or else does nothing. If it `leaves_commit`, it stays for
// the next writer to take at once.
tess_status tsi_claim_give(struct tsi_claim *claim, bool leaves_commit, struct tsi_error *error);

// Finds whether the tasks of `write` may still change the folder.
tess_status tsi_claim_admits(const struct tsi_objects *objects, uint64_t write, bool *admits,
                             struct tsi_error *error);

#endif
