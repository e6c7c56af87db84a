// SPDX-License-Identifier: Apache-2.0
//
// The core of the task queue: one state machine without sockets, clocks or threads, beside that of
// the arrays. Notes (scheduler/wire/note.h) go in and come out as bytes. Its time is that since
// 1970, and does not go back.
//
// A driver gives it what has come, lets it run, writes down what it has for the journal, and only
// then sends what it has for its peers: so nobody hears of what a restart would not know.

#ifndef TSI_QUEUE_QUEUE_H
#define TSI_QUEUE_QUEUE_H

#include "scheduler/wire/note.h"

struct tsi_queue;

struct tsi_queue_config {
    uint64_t lease_ns;  // how long a result is kept that is not forgotten
    uint64_t bytes_max; // of tasks and results; beyond it old results go or are left to their
                        // callers, then calls are refused
    // Hears when a value has the token of a kept array and none had, and the reverse.
    void (*on_kept)(void *context, uint64_t token, bool is_held);
    void *context;
    // Whether a worker of this name is in the cluster. NULL: only its runners show that.
    bool (*has_worker)(void *context, const char *name);
    // A number other than 0 that the runners of one worker share. NULL: each runner stands alone.
    uint32_t (*worker_of)(void *context, uint32_t runner);
    uint32_t losses_max;      // a task fails when this many runners have died with it; 0: five
    uint64_t client_grace_ns; // how long the calls of a client are kept after its connection broke
};

// NULL when memory is out.
struct tsi_queue *tsi_queue_new(const struct tsi_queue_config *config);
void tsi_queue_free(struct tsi_queue *queue);

// Takes the notes of a peer. False if one is malformed or memory is out: the peer has to leave
// then, and says them again when it comes back.
bool tsi_queue_receive(struct tsi_queue *queue, uint32_t peer, const unsigned char *bytes,
                       size_t count, uint64_t now_ns);

// The tasks of a runner are given to others; unless it said goodbye, they are suspected. The calls
// of a client are dropped; unless it said goodbye, it has some time to come back.
void tsi_queue_leave(struct tsi_queue *queue, uint32_t peer, bool is_clean, uint64_t now_ns);

// Whether the peer is a runner, has taken a lease or waits for a message, so that its silence would
// hold up others.
bool tsi_queue_relies_on(const struct tsi_queue *queue, uint32_t peer);

// The runners of a silent worker get no further tasks, until they send a note. `worker` is a value
// of the configuration's `worker_of`.
void tsi_queue_note_silence(struct tsi_queue *queue, uint32_t worker, bool is_silent);

// The queue could not be reached for `pause_ns`, which does not count against any result or client.
void tsi_queue_extend_leases(struct tsi_queue *queue, uint64_t pause_ns);

// A function on chunks has just ended a worker. Runners that died with that are no reason to
// suspect their tasks.
void tsi_queue_excuse(struct tsi_queue *queue, uint64_t now_ns);

// The peer that has run a task last; 0 if there is none.
uint32_t tsi_queue_maker(const struct tsi_queue *queue, uint64_t id);

// Steps through the processes that hold the object of a token, from `*at` = 0. Returns a peer of
// each, and 0 at the end.
uint32_t tsi_queue_next_holder(const struct tsi_queue *queue, uint64_t token, size_t *at);

struct tsi_queue_holdings {
    uint64_t object_bytes; // an estimate
    uint64_t actors;
};

// Steps through the processes of runners, from `*cursor` = 0, with a peer of each.
bool tsi_queue_next_process(const struct tsi_queue *queue, size_t *cursor, uint32_t *peer,
                            struct tsi_queue_holdings *holdings);

// Starts what may start. Returns when it has to run again though nothing comes.
uint64_t tsi_queue_run(struct tsi_queue *queue, uint64_t now_ns);

// Calls that an operator ends. Messages are never among them.
struct tsi_queue_selection {
    const char *pattern; // of their functions, for fnmatch(); NULL: only the task `id`
    uint64_t id;
    bool only_unstarted; // otherwise running tasks are terminated
    const char *error;   // they fail with this text and TESS_EWORKERS; NULL: they are cancelled
};

// Returns how many it has ended. That leaves out unstarted tasks that a runner has fetched: only
// the runner knows whether it can still drop them.
uint64_t tsi_queue_stop(struct tsi_queue *queue, const struct tsi_queue_selection *selection,
                        uint64_t now_ns);

// No more tasks are given to runners.
void tsi_queue_drain(struct tsi_queue *queue);

// Gives `send` the next notes of each peer that has some; they stay if it returns false. Where
// they have failed, memory was out and the peer has to leave. Returns whether some are left.
typedef bool tsi_queue_sender(void *context, uint32_t peer, const struct tsi_put *notes);
bool tsi_queue_emit(struct tsi_queue *queue, tsi_queue_sender *send, void *context);

// From now on all that must outlive the process is appended to `journal`.
void tsi_queue_keep_journal(struct tsi_queue *queue, struct tsi_put *journal);

// Appends notes that stand for all of the journal so far.
void tsi_queue_snapshot(const struct tsi_queue *queue, struct tsi_put *put);

// Takes notes of a journal, before anything else. False if one is malformed or memory is out.
bool tsi_queue_replay(struct tsi_queue *queue, const unsigned char *bytes, size_t count,
                      uint64_t now_ns);

struct tsi_queue_stats {
    uint64_t tasks; // with messages and results
    uint64_t open;  // that have not ended
    uint64_t running;
    uint64_t bytes;
    uint64_t output; // of `tasks`: those that carry output to clients, which are not work
    uint64_t retried_after_loss; // tasks that were queued again because their runner died
};
struct tsi_queue_stats tsi_queue_stats(const struct tsi_queue *queue);

struct tsi_queue_function {
    const char *name;
    const char *waits_for; // NULL: none of its tasks waits
    uint64_t runners;
    uint64_t waiting;
    uint64_t running;
    uint64_t done;
    uint64_t failed;
    uint64_t retried;
    uint64_t ready;       // of the waiting ones, those that lack only a runner
    uint64_t duration_ns; // of its recent tasks, up to a second; 0: not known
};

// Steps through the functions: start with `*cursor` NULL; false at the end.
bool tsi_queue_next_function(const struct tsi_queue *queue, const void **cursor,
                             struct tsi_queue_function *function);

// One try of a task. Its pointers are valid until the queue is used again.
struct tsi_queue_try {
    uint64_t id;
    uint32_t peer;          // the runner
    const char *name;       // of the function; for a pickled call, that which its caller gave
    const char *offered_as; // the queue's own name for it, once the try has ended
    uint64_t end_ns;        // the queue's time
    uint64_t duration_ns;
    const struct tsi_note *failure; // NULL unless the try has ended the task with one
};

// `observe` hears of each try that ends, and must not use the queue.
typedef void tsi_queue_observer(void *context, const struct tsi_queue_try *ended);
void tsi_queue_observe(struct tsi_queue *queue, tsi_queue_observer *observe, void *context);

// Describes the try that a peer is running at `now_ns`; false if there is none.
bool tsi_queue_running(struct tsi_queue *queue, uint32_t peer, uint64_t now_ns,
                       struct tsi_queue_try *running);

#endif
