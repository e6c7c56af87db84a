// SPDX-License-Identifier: Apache-2.0
//
// Peers: workers, each in a slot that is used again after it left, and clients.

#ifndef TSI_SCHED_PEER_H
#define TSI_SCHED_PEER_H

#include <stddef.h>
#include <stdint.h>

#include "engine/base/vec.h"
#include "scheduler/core/sched.h"
#include "scheduler/core/sched_health.h"
#include "scheduler/core/sched_overload.h"
#include "scheduler/core/sched_pace.h"
#include "scheduler/core/sched_ready.h"

struct tsi_sched;
struct tsi_sched_job;

#define TSI_ATTEMPT_NONE UINT32_C(0xFFFFFFFF)

// One assignment that a worker has not answered yet. They are in a list, oldest first.
struct tsi_sched_attempt {
    uint32_t sequence;
    uint32_t job_slot;
    uint32_t task;
    uint32_t rank;
    uint32_t previous;
    uint32_t next;
    uint32_t estimate_us;
    bool retracting;
    bool is_apart;      // no function of another job may run beside it
    bool waits;         // for a server, without a thread
    bool gathers;       // its operation does
    bool follows;       // of sched_follow.h
    bool has_copy;      // the worker has what is to be made, from elsewhere
    bool fetches;       // the worker lacked some of its inputs
    bool is_long;       // of sched_fair.h
    bool is_superseded; // of sched_repeat.h; its task's record does not point to it
    uint64_t bytes;     // reserved for it, and of the copy
    uint64_t since_ns;  // when it was assigned
};

// Which of a silent worker's chunks of a job have been dealt with during its present silence.
enum tsi_given_up { TSI_GIVEN_UP_NOTHING, TSI_GIVEN_UP_AWAITED, TSI_GIVEN_UP_PERSISTED };

// A job that a worker was told of.
struct tsi_sched_known {
    uint32_t job;
    bool has_program;
    bool has_failed;     // a task of the job has failed there
    uint8_t given_up;    // an enum tsi_given_up
    uint64_t peak_bytes; // of the books, from when it was told to the last call of sched_peak.c
    uint64_t peak_bytes_measured; // as the worker reported it
    uint64_t assigned;            // attempts of the job that make large chunks
};

// A chunk that is on its way to a worker in a broadcast (sched_broadcast.h).
struct tsi_sched_arrival {
    tsi_key key;
    uint32_t from;     // peer
    uint32_t sequence; // of the attempt that needs it; 0: nothing is on its way
};

// A fetch by which the speed of the links is measured (sched_steal.h).
struct tsi_sched_timed_fetch {
    uint32_t sequence; // of its attempt
    uint64_t bytes;
    uint64_t from_ns;
};

struct tsi_sched_worker {
    uint32_t peer; // TSI_PEER_NONE: the slot is free
    uint32_t slot;
    char *name;
    char *host; // NULL in an embedded session
    int threads;
    uint64_t memory_bytes;       // that chunks may take; UINT64_MAX: no limit
    uint64_t memory_bytes_most;  // the same, at most since it joined
    uint64_t spill_bytes;        // that chunks may take on its disk besides
    uint64_t disk_full_bytes;    // that it had there when the disk was full
    uint64_t disk_full_until_ns; // until when that counts as its limit
    uint32_t declined_job;       // of sched_share.h, or TSI_JOB_NONE
    uint64_t heard_ns;
    uint64_t done_ns; // when it last finished a task
    uint64_t woke_ns; // when it last answered while it was suspect; 0: never
    struct tsi_sched_pauses pauses;
    // Attempts before this one may have pinned inputs that the worker has since been told to free.
    uint32_t doubted_sequence;
    bool suspect;
    bool is_told_silent;    // what the other members were told last
    uint64_t told_aside_ns; // the end of the last rest of which the driver was told
    bool is_blocked;        // tasks that do not end have all its threads
    bool is_sidelined;      // it is blocked, and has been relieved of all other tasks
    bool allows_pickle;
    bool is_unsure; // it may have what the books do not know of: it had an earlier life, or was to
                    // copy what was given up meanwhile
    bool draining;
    bool drained_told;
    bool drained_due;
    uint64_t refused_until_ns; // it had no memory for a task: nothing new before
    // The last task that did not fit, and the sequence that it would have had: for those who watch.
    struct tsi_sched_unfit {
        uint32_t job;
        uint32_t op;
        uint32_t sequence;
    } unfit;

    struct tsi_sched_health health;
    struct tsi_sched_pace pace;
    struct tsi_sched_timed_fetch timed;
    struct tsi_sched_arrival arrival;
    bool awaits_broadcast;

    TSI_VEC(struct tsi_sched_attempt) attempts;
    uint32_t attempt_unused; // list through `next`
    uint32_t attempt_first;
    uint32_t attempt_last;
    uint32_t outstanding;
    uint32_t waiting;   // of those, the attempts that wait for a server
    uint32_t apart;     // likewise, those that run apart
    uint32_t gathering; // and those that gather parts
    uint32_t following; // and those that follow others
    uint32_t long_count;
    uint32_t superseded;
    uint32_t retracting;
    uint32_t next_sequence;
    uint64_t queued_us;
    uint32_t delay_us;       // that it takes to hear from it after a task was given; the shortest
    uint32_t delay_sequence; // of the assignment by which that is measured; 0: none
    uint64_t delay_from_ns;  // when it was made
    uint64_t held_bytes;
    uint64_t reserved_bytes;
    uint64_t peak_bytes;    // of the two together, since a job was last told
    uint64_t inlined_bytes; // of chunks that were sent inside messages, ever

    struct tsi_sched_heap heap;            // ready tasks that it is the best place for
    struct tsi_sched_heap steered;         // ready tasks that others had no room for
    uint32_t stripe;                       // the first one that it owns, or TSI_STRIPE_NONE
    TSI_VEC(struct tsi_sched_known) known; // by slot of the job

    // What it is to be told.
    TSI_VEC(uint32_t) programs; // jobs
    TSI_VEC(tsi_key) frees;
    TSI_VEC(struct tsi_assignment) assigns;
    TSI_VEC(struct tsi_location) locations;
    TSI_VEC(uint32_t) retracts;
    TSI_VEC(struct tsi_location) copies;
    size_t programs_sent;
    size_t frees_sent;
    size_t assigns_sent;
    size_t locations_sent;
    size_t retracts_sent;
    size_t copies_sent;
};

struct tsi_sched_client {
    uint32_t peer;
    bool left;
    bool is_silent;
    uint64_t lease_ns; // when its jobs are cancelled, once it left
    uint32_t replayed; // the job of its that is replayed now
};

// The worker or client of a peer; NULL if it is none.
struct tsi_sched_worker *tsi_sched_peer_worker(const struct tsi_sched *sched, uint32_t peer);
struct tsi_sched_client *tsi_sched_peer_client(const struct tsi_sched *sched, uint32_t peer);

// Makes the record of a worker or client; NULL when memory is out.
struct tsi_sched_worker *tsi_sched_peer_add_worker(struct tsi_sched *sched, uint32_t peer,
                                                   const char *name, const char *host);
struct tsi_sched_client *tsi_sched_peer_add_client(struct tsi_sched *sched, uint32_t peer);

// Takes the record of a worker away; nothing refers to its slot any more.
void tsi_sched_peer_remove_worker(struct tsi_sched *sched, struct tsi_sched_worker *worker);
void tsi_sched_peer_remove_client(struct tsi_sched *sched, uint32_t peer);
void tsi_sched_worker_free(struct tsi_sched_worker *worker);

// Whether it should get only tasks that can run nowhere else.
static inline bool
tsi_sched_worker_is_avoided(const struct tsi_sched_worker *worker)
{
    return worker->is_sidelined || worker->superseded > 0 || worker->health.aside_until_ns > 0;
}

// Whether it may get new tasks at all.
bool tsi_sched_worker_is_open(const struct tsi_sched *sched, const struct tsi_sched_worker *worker);

// Adds an attempt to the worker's list; TSI_ATTEMPT_NONE when memory is out.
uint32_t tsi_sched_worker_add_attempt(struct tsi_sched_worker *worker,
                                      const struct tsi_sched_attempt *attempt);
void tsi_sched_worker_remove_attempt(struct tsi_sched_worker *worker, uint32_t attempt);

// The outstanding attempts that need one of the worker's threads. A follower uses the thread of the
// task before it.
static inline uint32_t
tsi_sched_worker_busy(const struct tsi_sched_worker *worker)
{
    return worker->outstanding - worker->waiting - worker->following;
}

// Whether some of its chunks have to be on disk.
static inline bool
tsi_sched_worker_spills(const struct tsi_sched_worker *worker)
{
    return worker->held_bytes + worker->reserved_bytes > worker->memory_bytes;
}

// Whether an attempt may be running: it needs no thread, or is among the first that get one.
bool tsi_sched_worker_may_run(const struct tsi_sched_worker *worker, uint32_t attempt);

// Notes that the worker knows of a job; false when memory is out.
bool tsi_sched_worker_know(struct tsi_sched_worker *worker, const struct tsi_sched_job *job);
// The same, and sends it the program before whatever else it is told, unless it has that.
bool tsi_sched_worker_give_program(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                   const struct tsi_sched_job *job);
bool tsi_sched_worker_knows(const struct tsi_sched_worker *worker, const struct tsi_sched_job *job);

// Whether the batches of the worker hold anything that was not told.
bool tsi_sched_worker_has_news(const struct tsi_sched_worker *worker);
void tsi_sched_worker_clear_news(struct tsi_sched_worker *worker);

#endif
