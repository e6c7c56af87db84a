// SPDX-License-Identifier: Apache-2.0
//
// A worker with its sockets, threads and disk, whose turns the daemon or tess_worker_run() take:
// loop.c starts and ends, link.c keeps the connection to the scheduler, loop_receive.c turns
// messages into events of the core, loop_act.c carries out its actions.

#ifndef TSI_WORKER_LOOP_LOOP_H
#define TSI_WORKER_LOOP_LOOP_H

#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "engine/net/poll.h"
#include "engine/net/transfer.h"
#include "engine/storage/spill/spill.h"
#include "scheduler/record/recorder.h"
#include "worker/core/worker.h"
#include "worker/loop/meter.h"
#include "worker/loop/pool.h"
#include "worker/loop/probes.h"
#include "worker/loop/room.h"
#include "worker/loop/settings.h"
#include "worker/loop/usage.h"
#include "worker/loop/warden.h"

enum tsi_worker_end {
    TSI_WORKER_END_ORDERLY,
    TSI_WORKER_END_FAILED,
    TSI_WORKER_END_BROKEN, // a new one may do better
    TSI_WORKER_END_ALONE,  // no scheduler came
    TSI_WORKER_END_REFUSED,
    TSI_WORKER_END_RESTART, // a client has asked for a new one
};

struct tsi_worker_loop {
    const struct tsi_worker_options *options;
    char name[TSI_WIRE_NAME_MAX + 1];
    char host[TSI_WIRE_NAME_MAX + 1]; // identity
    int threads;
    struct tsi_room room;    // what it may take
    struct tsi_spill *spill; // NULL: off
    int spill_fd;            // readable when something was written or read
    struct tsi_worker *core;
    struct tsi_recorder *recorder; // NULL: nothing is recorded
    struct tsi_files *files;
    struct tsi_pool *pool;
    struct tsi_map programs; // by their address: as which peer the worker got them
    struct tsi_arena scratch;
    struct tsi_wire_buf out;
    TSI_VEC(struct tsi_completion) completions; // scratch
    struct tsi_meter meter;
    struct tsi_usage usage;
    struct tsi_warden warden;
    struct tsi_probes probes;

    // The connection to one scheduler; all NULL or 0 while there is none.
    struct tsi_connection connection;
    struct tsi_net *net;
    void *socket;
    void *monitor;
    struct tsi_server *server;
    struct tsi_fetcher *fetcher;
    char endpoint[TSI_WIRE_ENDPOINT_MAX];
    uint32_t peer;       // 0 until WELCOME
    uint64_t told_bytes; // what the scheduler knows that chunks may take
    uint64_t heartbeat_ns;
    uint64_t next_heartbeat_ns;
    uint64_t next_look_ns; // at the connection file, while the scheduler does not respond
    uint64_t heard_ns;

    uint32_t epoch_obeyed;  // the highest one
    bool may_return;        // the scheduler keeps a journal
    uint64_t keep_until_ns; // chunks, for a scheduler that comes back; 0: there are none to keep
    uint64_t pause_ns;      // between tries to reach a scheduler
    uint64_t next_try_ns;
    uint64_t alone_since_ns; // without a scheduler
    bool has_heard_goodbye;  // from the scheduler of this connection
    bool is_cut_off;         // the connection has broken, but its last messages may be unread
    bool told_waiting;       // that there is none
    int refusals;            // since it had a scheduler: as tsi_net_broke() counts them
    bool draining;           // told the scheduler that it wants to go
    uint64_t drain_until_ns; // unless something changes in what it has
    size_t drain_left;       // assignments and chunks, as last seen
    uint64_t borrowed;       // chunks that others lent
    uint64_t fetched_bytes;  // of all chunks that came from others
    uint64_t damaged;        // chunks that did not fit their checksums
    uint64_t bad_frames;     // on the data socket
    bool stopping;
    bool leaves_unseen; // without a goodbye, so that the scheduler takes it for dead
    bool has_started;
    enum tsi_worker_end end;
    struct tsi_error error; // why, unless it is orderly
};

// One that cannot start is `stopping` at once. Either is finished, after which `end` and `error`
// are left. If `warden.is_abandoning` is set then, threads still run, and the process must end by
// _exit().
void tsi_worker_loop_init(struct tsi_worker_loop *loop, const struct tsi_worker_options *options);
void tsi_worker_loop_fini(struct tsi_worker_loop *loop);

// What the next turn waits for, their number, and when it is due at the latest.
enum { TSI_WORKER_LOOP_ITEMS_MAX = 5 + TSI_POLL_CHUNKS_MAX };
int tsi_worker_loop_items(const struct tsi_worker_loop *loop, zmq_pollitem_t *items);
uint64_t tsi_worker_loop_deadline(const struct tsi_worker_loop *loop);

// Tells of one of these items that can be read; a turn has to follow.
void tsi_worker_loop_hear(struct tsi_worker_loop *loop, const zmq_pollitem_t *ready);
void tsi_worker_loop_turn(struct tsi_worker_loop *loop);

// Has it stop once others have what only it holds.
void tsi_worker_loop_drain(struct tsi_worker_loop *loop);

// Logs why it cannot go on, and has it stop.
void tsi_worker_loop_fail(struct tsi_worker_loop *loop, enum tsi_worker_end end, tess_status status,
                          const char *event, const char *text);

// link.c: connects and says hello. Fails if the connection file is not there yet, or the sockets
// cannot be made; then it is tried again later.
tess_status tsi_link_open(struct tsi_worker_loop *loop, struct tsi_error *error);
// Forgets the scheduler and everything it said.
void tsi_link_close(struct tsi_worker_loop *loop, int linger_ms);
// The scheduler is lost: what another one may want is kept for a while.
void tsi_link_part(struct tsi_worker_loop *loop);
void tsi_link_watch_grace(struct tsi_worker_loop *loop, uint64_t now);
// Takes the scheduler's welcome; false if it is an older one than was obeyed before.
bool tsi_link_welcome(struct tsi_worker_loop *loop, const struct tsi_message *message);
void tsi_link_send_held(struct tsi_worker_loop *loop, const struct tsi_worker_offer *offer);
void tsi_link_send(struct tsi_worker_loop *loop, struct tsi_message *message);
// Tells the scheduler what chunks may take by now, if it knows of another amount.
void tsi_link_send_limit(struct tsi_worker_loop *loop);
// When the scheduler becomes unresponsive, unless it is heard before.
uint64_t tsi_link_unresponsive_ns(const struct tsi_worker_loop *loop);
// Whether the scheduler is unresponsive, and the worker waits for it no longer.
bool tsi_link_is_lost(struct tsi_worker_loop *loop, uint64_t now);
// Whether the scheduler has not answered the hello and the connection file tells of another one by
// now: the file that a scheduler leaves when it is killed names an address at which nobody is.
bool tsi_link_is_stale(struct tsi_worker_loop *loop, uint64_t now);

// loop.c: keeps memory free for what tasks of the program need that is no chunk.
void tsi_worker_loop_reserve(struct tsi_worker_loop *loop, const struct tsi_program *program);
// Looks now and then at how much the worker may take: the limits of a process and of its control
// groups can be changed while it runs, and other workers come and go.
void tsi_worker_loop_watch_limit(struct tsi_worker_loop *loop, uint64_t now);

// loop_receive.c
void tsi_worker_loop_receive(struct tsi_worker_loop *loop);
void tsi_worker_loop_event(struct tsi_worker_loop *loop, struct tsi_worker_event *event);
void tsi_worker_loop_fetched(void *context, tsi_key key, uint32_t peer, struct tsi_buf *chunk,
                             const char *text);
struct tsi_buf *tsi_worker_loop_lookup(void *context, tsi_key key, const char **text);

// loop_operate.c: carries out an operator's question, and answers it.
void tsi_worker_loop_operate(struct tsi_worker_loop *loop, const struct tsi_question *question);

// loop_record.c: all that changes the core goes through here, to be recorded on the way.
tess_status tsi_worker_loop_record(struct tsi_worker_loop *loop,
                                   const struct tsi_worker_config *config, struct tsi_error *error);
void tsi_worker_loop_record_close(struct tsi_worker_loop *loop);
bool tsi_worker_loop_step(struct tsi_worker_loop *loop, const struct tsi_worker_event *event);
bool tsi_worker_loop_poll(struct tsi_worker_loop *loop, struct tsi_worker_action *action);
bool tsi_worker_loop_demand(struct tsi_worker_loop *loop, tsi_key key);
void tsi_worker_loop_served(struct tsi_worker_loop *loop, tsi_key key);
bool tsi_worker_loop_offer(struct tsi_worker_loop *loop, struct tsi_worker_offer *offer);

// loop_spill.c: carries chunks to the disk and back.
tess_status tsi_worker_loop_spill_open(struct tsi_worker_loop *loop, struct tsi_error *error);
void tsi_worker_loop_spill_close(struct tsi_worker_loop *loop); // when the core is there
void tsi_worker_loop_spill(struct tsi_worker_loop *loop, const struct tsi_worker_action *action);
void tsi_worker_loop_load(struct tsi_worker_loop *loop, const struct tsi_worker_action *action);
// Feeds what was written and read to the core.
void tsi_worker_loop_spilled(struct tsi_worker_loop *loop);

// loop_act.c
void tsi_worker_loop_act(struct tsi_worker_loop *loop);
// Gives back the runs that the scheduler asks for, if no thread has begun them.
void tsi_worker_loop_recall(struct tsi_worker_loop *loop, struct tsi_sequences retract);
// Feeds the ends of runs to the core.
void tsi_worker_loop_collect(struct tsi_worker_loop *loop);

#endif
