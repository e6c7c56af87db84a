// SPDX-License-Identifier: Apache-2.0
//
// What a worker must know about the client's host in order to find and judge the files of a job.
//
// Expressions name files without symbolic links, so that a file has one name, and a link that is
// pointed elsewhere later has no effect. But a link of the client may be a mount point on a worker,
// or lead elsewhere there. The client therefore remembers the links that it has resolved, and sends
// them with each job. A worker uses a path as it was typed if it exists in that form, and otherwise
// as it was resolved.

#ifndef TSI_BASE_ORIGIN_H
#define TSI_BASE_ORIGIN_H

#include <stdatomic.h>
#include <stdint.h>

#include "engine/base/arena.h"
#include "engine/base/fork.h"
#include "engine/base/limits.h"

#define TSI_ORIGIN_LINKS_MAX 128

// Two absolute names of one file or directory on the client. They are equal if the user has typed
// the resolved name more recently than a link that leads there.
struct tsi_origin_link {
    const char *typed;
    const char *resolved;
    atomic_int verdict; // on a worker: what it has found out about the link; 0 at first
};

// All zero: the job runs in the process that made it, and nothing is known about its start.
struct tsi_origin {
    uint64_t clock_id; // equal for processes that share the wall clock; 0 if nothing was sent
    int64_t sent_ns;   // by that clock
    int link_count;
    struct tsi_origin_link *links; // the most recently used first
    uint64_t process;              // the client's tsi_origin_process(); 0 if it was not sent
    // The rest does not travel.
    struct tsi_arena arena; // of the links, on the client
    uint64_t arrived;       // tsi_shared_fs_now() when this process got the job
    int64_t lead_ns;        // how far this host's clock is ahead of the client's, at most
};

// Like realpath(), but it expands "~", trusts no cached name, and remembers the links on the way.
bool tsi_origin_resolve(const char *path, char out[TSI_PATH_MAX]);

// The same for a path that the user has not typed, such as a member of a resolved directory. The
// caller has already opened or refreshed it.
bool tsi_origin_resolve_member(const char *path, char out[TSI_PATH_MAX]);

// A number other than 0 that tells this process from all others, also from its children.
uint64_t tsi_origin_process(void);

// The same for the client of a job. `origin` may be NULL.
uint64_t tsi_origin_client(const struct tsi_origin *origin);

// Describes this host for a job that is about to be sent. Links that have been pointed elsewhere
// are left out. Returns false if memory is out.
bool tsi_origin_describe(struct tsi_origin *origin);
void tsi_origin_fini(struct tsi_origin *origin);

// Notes that a process has just got the job to run it.
void tsi_origin_arrive(struct tsi_origin *origin);

// Returns the name that this host has for the client's existing `path`: `path` itself, or `out`.
// Without links that matter here, it makes no system call. `origin` may be NULL.
const char *tsi_origin_find(const struct tsi_origin *origin, const char *path,
                            char out[TSI_PATH_MAX]);

void tsi_origin_fork(enum tsi_fork side);

#endif
