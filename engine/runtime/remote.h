// SPDX-License-Identifier: Apache-2.0
//
// The client of a scheduler daemon: remote.c takes the session's calls, remote_thread.c is the one
// thread that owns the sockets, remote_link.c opens them, and again when the scheduler comes back,
// remote_receive.c is what the thread does with messages, remote_gather.c how chunks come and go,
// remote_foreign.c the caller's own arrays, remote_kept.c what stays of persisted ones.

#ifndef TSI_RUNTIME_REMOTE_H
#define TSI_RUNTIME_REMOTE_H

#include <pthread.h>
#include <stdatomic.h>

#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "engine/net/later.h"
#include "engine/net/transfer.h"
#include "engine/runtime/backend.h"

// A target chunk to fetch.
struct tsi_remote_chunk {
    uint32_t task;
    uint32_t peer;
    uint64_t bytes;
};

// A chunk of the caller's memory as it is sent.
struct tsi_remote_copy {
    tsi_key key;
    uint64_t bytes;
    struct tsi_buf *chunk;          // NULL while it is made
    struct tsi_remote_making *made; // by a thread of its own; NULL: it is there
    uint64_t used_ns;               // of a large one: when it was last asked for
};

// One submitted program.
struct tsi_remote_job {
    uint64_t token;
    uint32_t number; // 0 until it is accepted
    uint32_t life;   // as in its command
    struct tess_future *future;
    bool cancelled;
    bool is_sent_again; // after the end of a scheduler that had not accepted it
    uint64_t started_ns;
    uint64_t workerless_since_ns;            // 0 while there are workers
    TSI_VEC(struct tsi_remote_chunk) wanted; // ready, not asked for yet; taken from the front
    size_t wanted_taken;
    uint64_t ask_again_ns;   // after a fetch that failed: not before
    int failures;            // of fetches
    uint64_t *delivered;     // one bit a task: its chunk is in its place
    uint64_t left;           // chunks to be delivered that are not in their places
    bool only_delivers;      // nothing else is to be done
    bool has_fetched;        // chunks that did not come with a message
    bool is_told;            // of all targets; then the future has what the job took
    int damages;             // of these, for a wrong checksum
    struct tsi_map cuts;     // of a task, how often nothing came from who had its chunk
    TSI_VEC(uint32_t) taken; // delivered, not told yet
};

// What the session's thread asks of the socket thread.
enum tsi_remote_wish {
    TSI_REMOTE_SUBMIT,
    TSI_REMOTE_ATTACH,
    TSI_REMOTE_CANCEL,
    TSI_REMOTE_RELEASE,
    TSI_REMOTE_RELEASE_PART,
    TSI_REMOTE_CLOSE
};

struct tsi_remote_command {
    enum tsi_remote_wish wish;
    struct tess_future *future; // SUBMIT, ATTACH: a reference; CANCEL: to compare only
    unsigned char *bytes;       // SUBMIT: the program
    size_t count;
    uint32_t life;  // SUBMIT: of which kept chunks that it uses are; 0: none
    uint64_t job;   // RELEASE, RELEASE_PART
    uint32_t base;  // RELEASE_PART
    uint64_t token; // ATTACH
};

// A job whose chunks are kept.
struct tsi_remote_kept {
    uint32_t number;
    uint64_t token;
    struct tsi_error *error; // why there are none; NULL
    bool is_own;             // this session has persisted it, and it is not gone
    bool is_released;        // of its own: it stays as the lineage of others
    TSI_VEC(struct tsi_stash *) stashes;
    TSI_VEC(struct tsi_amendment) amendments; // that were sent
};

// A detached job that is asked for.
struct tsi_remote_attach {
    uint64_t token;
    struct tess_future *future;
};

enum tsi_remote_loss {
    TSI_REMOTE_SCHEDULER_GONE,
    TSI_REMOTE_BROKEN,    // nothing tells which side ended it
    TSI_REMOTE_DROPPED,   // the scheduler said so
    TSI_REMOTE_SUSPENDED, // the connection did not outlast a pause of this process
};

// A worker, and where it spills.
struct tsi_remote_disk {
    uint32_t peer;
    uint32_t threads;
    uint64_t memory_bytes; // that its chunks may take at present
    uint64_t id;           // equal for workers of one host that share a file system
    uint64_t limit_bytes;
    struct tsi_volume volume;
};

struct tsi_remote {
    struct tsi_backend backend;
    char *place;                       // what the user named, where the scheduler is found again
    bool insecure;                     // it may be one without keys
    int64_t return_timeout_ns;         // of one that is silent or restarts; negative: for ever
    int64_t connect_timeout_ns;        // of any, when a compute comes after its end; likewise
    char where[TSI_WIRE_ENDPOINT_MAX]; // the scheduler's address
    int64_t worker_timeout_ns;         // negative: for ever
    pthread_t thread;
    int wake_fd;

    pthread_mutex_t lock; // of what follows, which both threads touch
    pthread_cond_t settled_cond;
    TSI_VEC(struct tsi_remote_command) commands;
    tess_status settled; // TESS_RUNNING until the scheduler has answered the hello
    struct tsi_error refusal;
    uint32_t workers;        // that are there now
    uint32_t worker_threads; // of all of them
    bool has_far_worker;     // one of another host than this has been there
    bool has_private_worker; // one has joined that does not share its memory
    uint64_t expected_bytes; // in place of the next while it is 0
    uint64_t worker_bytes;   // the least that chunks may take at a worker; 0: none was there
    bool is_gone;            // `lost`, for the session's thread
    bool knows_workers;      // that were there when this process joined
    TSI_VEC(struct tsi_remote_disk) disks; // sorted by id

    // The socket thread's own.
    struct tsi_connection connection;
    struct tsi_net *net;
    void *socket;
    void *monitor;
    struct tsi_server *server;
    struct tsi_fetcher *fetcher;
    char endpoint[TSI_WIRE_ENDPOINT_MAX];
    char host[TSI_WIRE_NAME_MAX + 1]; // identity
    uint32_t peer;
    uint64_t next_heartbeat_ns;
    uint64_t heard_ns;
    uint64_t missed_ns;                // tsi_clock_missed_ns() in the last turn
    uint64_t pause_ns;                 // the length of the last long pause of this process
    uint64_t woke_ns;                  // and its end
    _Atomic enum tsi_remote_loss loss; // of the connection that ended last
    bool closing;
    bool broke;           // its connection, in this turn
    atomic_int refusals;  // of this connection, before it began: the keys do not fit
    bool lost;            // the scheduler is gone, and nothing was computed since
    atomic_uint life;     // one more than how often all that it kept was lost
    bool may_return;      // the scheduler keeps a journal
    uint64_t parted_ns;   // since when it is gone and may come back; 0: it is not
    int64_t patience_ns;  // how long it may be away; negative: for ever
    uint64_t next_try_ns; // to reach it, or to look for its successor
    uint64_t hello_ns;    // when it was greeted
    uint32_t epoch_obeyed;
    char parted_why[128];
    TSI_VEC(struct tsi_remote_kept) kept;
    TSI_VEC(struct tsi_remote_attach) attaches;
    TSI_VEC(struct tsi_remote_job *) jobs;
    uint64_t bytes_fetching;
    size_t chunks_fetching;
    uint64_t damaged;                       // segments, as the fetcher last told
    TSI_VEC(struct tsi_remote_copy) copies; // the one used last is the last
    uint64_t bytes_copied;
    bool has_processors;       // more than one
    struct tsi_helper *helper; // for large copies, from the first one on
    struct tsi_arena scratch;
    struct tsi_wire_buf out;
    struct tsi_later later; // to the scheduler
};

void *tsi_remote_thread(void *argument);

// Tells the session's thread whether the scheduler is lost.
void tsi_remote_set_lost(struct tsi_remote *remote, bool is_lost);

// remote_link.c

// Makes the sockets for the scheduler that `connection` tells of.
tess_status tsi_remote_open_sockets(struct tsi_remote *remote, struct tsi_error *error);
void tsi_remote_close_sockets(struct tsi_remote *remote, int linger_ms);
void tsi_remote_say_hello(struct tsi_remote *remote);
// The connection has ended: waits for a scheduler that may come back, else loses it.
void tsi_remote_part(struct tsi_remote *remote, enum tsi_remote_loss loss, const char *why);
// There is work again after it was lost: looks for the one that is there now.
void tsi_remote_return(struct tsi_remote *remote);
// While it is gone: tries to reach it, and gives up in time.
void tsi_remote_seek(struct tsi_remote *remote, uint64_t now);
// It welcomes the client, for the first time or again; false if it is an older one than before.
bool tsi_remote_welcomed(struct tsi_remote *remote, const struct tsi_message *message);
// The job has a number again: tells what the scheduler may not know.
void tsi_remote_retell(struct tsi_remote *remote, struct tsi_remote_job *job);
void tsi_remote_submit(struct tsi_remote *remote, struct tsi_remote_job *job);

// remote_receive.c
void tsi_remote_receive(struct tsi_remote *remote);
void tsi_remote_send(struct tsi_remote *remote, struct tsi_message *message);
// The same, but it may leave a moment later, with what else there is to send.
void tsi_remote_send_later(struct tsi_remote *remote, struct tsi_message *message);
// Sends what was kept back.
void tsi_remote_flush(struct tsi_remote *remote);
struct tsi_remote_job *tsi_remote_job(const struct tsi_remote *remote, uint32_t number);
// Whether a job was submitted whose number is not known yet.
bool tsi_remote_awaits_number(const struct tsi_remote *remote);
void tsi_remote_end_job(struct tsi_remote *remote, struct tsi_remote_job *job, tess_status status,
                        const char *text);
// The scheduler is gone for good. Jobs end; with `spares_new`, what it had not accepted stays.
void tsi_remote_lose(struct tsi_remote *remote, const char *why, bool spares_new);

// remote_detached.c

// Asks for a detached job; all that are asked for again, when the scheduler has come back; gives
// them all up.
void tsi_remote_attach(struct tsi_remote *remote, struct tess_future *future, uint64_t token);
void tsi_remote_attach_again(struct tsi_remote *remote);
void tsi_remote_attach_fail(struct tsi_remote *remote, tess_status status, const char *text);
// What the scheduler answers: the job's program, or by JOB_ENDED that there is none. False if the
// latter is about no job that is asked for.
void tsi_remote_attached(struct tsi_remote *remote, const struct tsi_message *message);
bool tsi_remote_not_attached(struct tsi_remote *remote, const struct tsi_message *message);
// A job whose chunks this session keeps has failed: those who use them hear why.
void tsi_remote_kept_failed(struct tsi_remote *remote, const struct tsi_message *message);
// Why a program cannot be computed: chunks that it uses were to be kept, and never were made.
const struct tsi_error *tsi_remote_kept_error(const struct tsi_remote *remote,
                                              const struct tsi_program *program);
// How the session knows a job: a scheduler that lost all has the same numbers again.
uint64_t tsi_remote_name_job(const struct tsi_remote *remote, uint32_t number);
// Whether a job of that name was kept by a scheduler that is gone.
bool tsi_remote_has_lost(const struct tsi_remote *remote, uint64_t job);
// Replaces such names in `program` by numbers. False if chunks that it uses were lost with their
// scheduler; `*life` as in a command.
bool tsi_remote_number_kept(const struct tsi_remote *remote, struct tsi_program *program,
                            uint32_t *life);
// Why they were lost, as a clause and as the error of a compute.
const char *tsi_remote_why_lost(const struct tsi_remote *remote);
const struct tsi_error *tsi_remote_kept_lost(const struct tsi_remote *remote);
// The chunks of a job are the user's, and are not any more.
void tsi_remote_lose_kept(struct tsi_remote *remote); // all of them
bool tsi_remote_keep(struct tsi_remote *remote, uint32_t number, uint64_t token);
struct tsi_remote_kept *tsi_remote_find_kept(const struct tsi_remote *remote, uint32_t number);
bool tsi_remote_keeps(const struct tsi_remote *remote, uint32_t number);
void tsi_remote_forget(struct tsi_remote *remote, uint32_t number);

// remote_kept.c

// A persist has ended well; false if that cannot be noted.
bool tsi_remote_persisted(struct tsi_remote *remote, const struct tsi_remote_job *job);
// A checkpoint has. Its stash is sealed, with TESS_OK if the scheduler is told of it.
void tsi_remote_saved(struct tsi_remote *remote, const struct tess_future *future);
// The session gives a job back, or one operation of it.
void tsi_remote_release(struct tsi_remote *remote, uint64_t job);
void tsi_remote_release_part(struct tsi_remote *remote, uint64_t job, uint32_t base);
void tsi_remote_gone(struct tsi_remote *remote, const struct tsi_message *message);
void tsi_remote_drop_stashes(struct tsi_remote *remote, struct tsi_remote_kept *kept);
// Tells a scheduler that has come back what became of the jobs. Before any is claimed.
void tsi_remote_amend_again(struct tsi_remote *remote);
// The stash that has a chunk; NULL if there is none.
struct tsi_stash *tsi_remote_find_stash(const struct tsi_remote *remote, tsi_key key);

// remote_gather.c

// Who helps to copy so many bytes; NULL: nobody.
struct tsi_helper *tsi_remote_helper(struct tsi_remote *remote, uint64_t bytes);
void tsi_remote_ready(struct tsi_remote *remote, struct tsi_remote_job *job,
                      const struct tsi_message *message);
void tsi_remote_gather(struct tsi_remote *remote);
void tsi_remote_fetched(void *context, tsi_key key, uint32_t peer, struct tsi_buf *chunk,
                        const char *text);
// Before the future of a job ends: nothing is written to the caller's memory any more.
void tsi_remote_give_up_fetches(struct tsi_remote *remote, uint32_t job);
struct tsi_buf *tsi_remote_lookup(void *context, tsi_key key, const char **text);

// remote_foreign.c

// A copy of a chunk of `array`. NULL: there is no memory for it, or `*text` is tsi_server_later and
// a large one is being made.
struct tsi_buf *tsi_remote_foreign(struct tsi_remote *remote, tsi_key key,
                                   const struct tsi_chunk_op *op, const struct tess_array *array,
                                   const char **text);
// The same of a stash; `*text` says why if there is none.
struct tsi_buf *tsi_remote_stashed(struct tsi_remote *remote, tsi_key key, struct tsi_stash *stash,
                                   const char **text);
void tsi_remote_drop_copies(struct tsi_remote *remote, uint32_t job);

// remote_scratch.c: tracks the scratch space of the workers.
void tsi_remote_note_disk(struct tsi_remote *remote,
                          const struct tsi_peer_news *news); // needs the lock
struct tsi_scratch_space tsi_remote_scratch(struct tsi_backend *backend);

#endif
