// SPDX-License-Identifier: Apache-2.0
//
// What the files of the queue's core share: queue_receive.c takes notes in, queue_task.c is the
// life of a task, queue_run.c the policy, queue_peer.c gives notes out, queue_name.c keeps names,
// queue_result.c decides how long results stay, queue_journal.c what outlives the process.
// queue_process.c knows where objects are, queue_near.c sends calls there, and queue_lease.c is the
// semaphores. queue_turn.c lets clients take turns, and queue_client.c drops the calls of dead
// ones. queue_retry.c sends retries to other workers.
//
//     BLOCKED ──► DELAYED ──► READY ──► RUNNING ──► ENDED      any state may go to ENDED
//                    ▲          ▲──────────┤ its runner left or returned it
//                    └─────────────────────┘ a retry
//
// A task is freed with its last *pin*. It has one until it has ended, one until it is forgotten,
// and one for each task that waits with it as an input, runner that has it, and RESULT to be sent.

#ifndef TSI_QUEUE_QUEUE_STATE_H
#define TSI_QUEUE_QUEUE_STATE_H

#include <sys/queue.h>

#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "scheduler/queue/heap.h"
#include "scheduler/queue/queue.h"
#include "scheduler/wire/amounts.h"

enum { TSI_QUEUE_FAILURES_MAX = 4, TSI_QUEUE_PASSED_MAX = 16 };

struct tsi_queue_task;
TAILQ_HEAD(tsi_queue_tasks, tsi_queue_task);

// The bytes of a value, or the text of a failure.
struct tsi_queue_value {
    unsigned char *bytes;
    size_t count;
    bool has_kept;
    bool is_bulky; // a result that would cost the scheduler less as a persisted array
};

// Calls that share their turns.
struct tsi_queue_lane {
    uint32_t number;
    size_t references; // from tasks, and from its client
    size_t ready;      // tasks
    uint64_t charge_ns;
    uint64_t duration_ns; // of its recent tasks; 0: not known
    uint64_t served;      // the queue's `starts` at the latest start of one of its tasks
    LIST_ENTRY(tsi_queue_lane) of_waiting;
};

struct tsi_queue_client {
    uint64_t id;
    uint32_t peer; // its latest connection; 0: none yet
    bool is_away;
    bool is_suspended;            // its tasks have been looked at since it went away
    uint64_t due_ns;              // when they are dropped
    struct tsi_queue_lane *lane;  // which is kept between its calls; NULL if memory was out
    struct tsi_queue_tasks tasks; // that it owns, the oldest first
    LIST_ENTRY(tsi_queue_client) of_away;
};

// One ticket in the value of `user`.
struct tsi_queue_edge {
    struct tsi_queue_task *user;
    struct tsi_queue_task *input;
    LIST_ENTRY(tsi_queue_edge) of_input;
};

struct tsi_queue_task {
    struct tsi_heap_node node; // the first member; `order` is that in which tasks came
    struct tsi_heap_node near; // among the calls that are parked with it
    uint64_t id;
    tess_ticket_state state;
    tess_status status; // once it has ended
    uint8_t verb;
    bool is_forgotten;
    bool is_output;    // its name is one of python/tessera/_distributed/client/remote_output.py
    bool is_leaving;   // its result goes as soon as nobody holds it
    bool is_revoked;   // while a runner had it: it is not given out again
    bool must_run;     // even if its owner dies
    bool is_suspended; // only its owner needs it, and that is away; it is never READY
    uint32_t pins;
    uint32_t retries;
    uint32_t losses; // runners that died with it
    uint32_t maker;  // the peer that has run it last; 0: none
    uint32_t heir;   // a runner that has asked for it while another one had it; 0: none
    uint32_t failed_on[TSI_QUEUE_FAILURES_MAX]; // the workers of its latest failures; 0: none
    uint64_t patient_ns;                        // until when a retry waits for another worker
    tess_call_options options;
    uint64_t lost_ns;               // when the last of those died, unless that was excused
    uint64_t due_ns;                // when it may start; once it has ended, when it expires
    uint64_t cost_ns;               // as its runner's load counts it
    uint64_t charged_ns;            // to its lane, when it started
    struct tsi_queue_name *name;    // until it has ended
    struct tsi_queue_peer *runner;  // who has it, which may be after its end
    struct tsi_queue_lane *lane;    // NULL: it came as a result
    struct tsi_queue_client *owner; // NULL: none
    TAILQ_ENTRY(tsi_queue_task) of_owner;
    struct tsi_queue_value value;         // of its order; once it has ended, its result
    struct tsi_queue_value progress;      // until it has ended
    TAILQ_ENTRY(tsi_queue_task) of_queue; // in one of the queue's four lists
    TAILQ_ENTRY(tsi_queue_task) of_runner;
    struct tsi_queue_task *next_ended; // whose users have not heard of it
    uint32_t watcher;                  // a peer that has its ticket; 0: none
    TSI_VEC(uint32_t) more_watchers;
    LIST_HEAD(, tsi_queue_edge) users;
    size_t missing; // inputs that have not ended
    size_t input_count;
    struct tsi_queue_edge inputs[];
};

struct tsi_queue_lease {
    uint64_t id;
    uint32_t holder; // a peer
};

// A function, a queue of messages, or the place of a published value: `verb` is CALL, SEND,
// PUBLISH.
struct tsi_queue_name {
    uint64_t key;
    uint8_t verb;
    bool is_pickled;   // its calls name their own function
    bool is_bound;     // its calls run only where their first object is
    bool is_semaphore; // the queue answers its calls
    bool is_active;    // in the list of those to be looked at
    bool keeps_counts; // it has failed on a runner
    bool is_exhausted; // no runner takes its next task in this pass
    TAILQ_ENTRY(tsi_queue_name) of_active;
    TAILQ_ENTRY(tsi_queue_name) of_functions;
    struct tsi_heap_node *ready;
    struct tsi_heap_node *takers;
    TSI_VEC(struct tsi_queue_peer *) runners;
    TSI_VEC(struct tsi_queue_lease) leases; // the oldest first
    struct tsi_amounts *needs; // of each call; NULL: nothing. It then has no runners of its own.
    const char *function;      // what runners offer: `text` without the needs
    const char *preferred;     // the worker or runner that its calls prefer, or NULL
    uint64_t impatient_ns;     // from when they go elsewhere if that worker is busy; 0: it is not
    size_t turn;               // of its runners
    uint64_t interval_ns;      // between two starts
    uint64_t next_start_ns;
    uint64_t duration_ns; // of its tasks; 0: not known
    uint64_t counts[TESS_TICKET_ENDED];
    uint64_t open;
    uint64_t done;
    uint64_t failed;
    uint64_t retried;
    char text[];
};

// The resources of one worker.
struct tsi_queue_stock {
    uint64_t id;
    struct tsi_amounts total;
    double used[TSI_AMOUNTS_MAX];
    LIST_HEAD(, tsi_queue_peer) runners;
};

// Runners that share their objects, and that die together.
struct tsi_queue_process {
    uint64_t id;
    uint32_t first_peer;
    TAILQ_HEAD(, tsi_queue_peer) runners; // in the order in which they joined
    struct tsi_heap_node *parked;
    struct tsi_queue_holdings holdings;
    bool is_awaited; // calls have been parked at it or at its runners
    LIST_ENTRY(tsi_queue_process) of_awaited;
    uint64_t weighing; // of the queue, to which the next two belong
    uint64_t weight;   // the bytes that it has of a task's objects
    struct tsi_queue_process *next_weighed;
};

struct tsi_queue_peer {
    uint32_t number;
    uint32_t worker; // of a runner; 0: not asked for yet
    uint64_t client; // its id; 0: it is none
    bool has_news;
    bool has_taken; // it has submitted a RECEIVE or LOOKUP
    bool has_leased;
    bool is_busy;
    bool is_silent; // its worker is, and it has sent no note since
    LIST_ENTRY(tsi_queue_peer) of_news;
    struct tsi_put notes;
    TSI_VEC(struct tsi_queue_task *) results; // to be made notes when there is room
    size_t results_sent;
    TSI_VEC(struct tsi_queue_name *) offers;
    struct tsi_queue_tasks tasks; // that it has, in order
    uint64_t load_ns;
    uint64_t first_since_ns;           // when the first of these became the first
    struct tsi_queue_process *process; // NULL: none
    TAILQ_ENTRY(tsi_queue_peer) of_process;
    struct tsi_heap_node *parked;  // calls of the bound function that it offers
    struct tsi_queue_stock *stock; // NULL: none
    LIST_ENTRY(tsi_queue_peer) of_stock;
    const struct tsi_queue_task *holder; // the one of its tasks that holds resources, or NULL
    double held[TSI_AMOUNTS_MAX];        // by that task, in the order of the stock
};

struct tsi_queue {
    struct tsi_queue_config config;
    uint64_t now_ns;
    uint64_t next_order;
    uint64_t excuses_until_ns; // runners that die before are not held against their tasks
    bool is_draining;
    struct tsi_map tasks;                // by id
    struct tsi_map names;                // by key
    struct tsi_map peers;                // by number
    struct tsi_map stocks;               // by id
    struct tsi_map kept;                 // by token: how often values have it
    struct tsi_map processes;            // by id
    struct tsi_map objects;              // by token
    struct tsi_map clients;              // by id
    struct tsi_map lanes;                // by number
    struct tsi_queue_lane common_lane;   // which has the number 0
    LIST_HEAD(, tsi_queue_lane) waiting; // those with READY tasks
    LIST_HEAD(, tsi_queue_client) away;
    uint64_t served_charge_ns; // of the lane that was served last, before that
    uint64_t starts;
    uint64_t weighings;
    struct tsi_queue_task *passed[TSI_QUEUE_PASSED_MAX]; // READY, but out of their heaps for now
    int passed_count;
    uint64_t retry_due_ns; // when the first of those stops waiting for another worker
    LIST_HEAD(, tsi_queue_process) awaited;
    struct tsi_queue_tasks open;      // in the order in which they came
    struct tsi_queue_tasks ended;     // and are not forgotten, the oldest first
    struct tsi_queue_tasks leaving;   // have ended, and wait for their holders to let go
    uint64_t leaving_bytes;           // of those whose holders were asked to
    uint64_t bulky_bytes;             // the total of the bulky values
    struct tsi_queue_tasks forgotten; // have ended, and are still pinned
    struct tsi_heap_node *delayed;
    TAILQ_HEAD(, tsi_queue_name) active;
    TAILQ_HEAD(, tsi_queue_name) functions;
    LIST_HEAD(, tsi_queue_peer) news;
    struct tsi_put *journal; // NULL: none
    struct tsi_put scratch;
    tsi_queue_observer *observe; // NULL: none
    void *observer;
    char label[TSI_ORDER_NAME_MAX + 1];
    struct tsi_queue_stats stats;
};

// The record that a map has for `key`, or NULL.
static inline void *
tsi_queue_find(const struct tsi_map *map, uint64_t key)
{
    const uint64_t *found = tsi_map_get(map, key);
    return found != NULL ? (void *)(uintptr_t)*found : NULL;
}

static inline struct tsi_queue_task *
tsi_queue_first(struct tsi_heap_node *heap)
{
    return (struct tsi_queue_task *)heap;
}

// queue_value.c

// Makes `value` a copy of checked bytes, or of a text; false when memory is out.
bool tsi_queue_value_init(struct tsi_queue *queue, struct tsi_queue_value *value,
                          const unsigned char *bytes, size_t count, bool has_kept);
void tsi_queue_value_fini(struct tsi_queue *queue, struct tsi_queue_value *value);
// Replaces the progress of an open task; it has none if memory is out.
void tsi_queue_value_report(struct tsi_queue *queue, struct tsi_queue_task *task,
                            const unsigned char *bytes, size_t count);
// The value of a task whose inputs have ended, with their results in it: its bytes, and it.
size_t tsi_queue_value_bytes(const struct tsi_queue_task *task);
void tsi_queue_value_put(const struct tsi_queue_task *task, struct tsi_put *put);

// queue_task.c

// Whether every ticket in a checked value can be an input. If not, `*id` is the first that cannot.
bool tsi_queue_task_knows_inputs(const struct tsi_queue *queue, struct tsi_take value,
                                 uint64_t *id);
// Makes the task of a SUBMIT or STORED, which may end at once. Fails with TESS_EPROTOCOL, with
// TESS_ENOMEM, and with TESS_ELOST if an input is not known.
tess_status tsi_queue_task_submit(struct tsi_queue *queue, const struct tsi_note *note);
// A STORED of a known task brings its result back if that was forgotten.
tess_status tsi_queue_task_store(struct tsi_queue *queue, const struct tsi_note *note);
// Takes a REPLACED. False if it is malformed.
bool tsi_queue_task_replace(struct tsi_queue *queue, const struct tsi_note *note);
// The one place that changes a state; the task leaves its heaps.
void tsi_queue_task_move(struct tsi_queue_task *task, tess_ticket_state state);
// Makes a task that has its inputs DELAYED or READY.
void tsi_queue_task_place(struct tsi_queue *queue, struct tsi_queue_task *task);
// The same for one that its runner has not finished, unless it was revoked: then it ends.
void tsi_queue_task_requeue(struct tsi_queue *queue, struct tsi_queue_task *task);
// The same for one that shall not start for `pause_ns`.
void tsi_queue_task_postpone(struct tsi_queue *queue, struct tsi_queue_task *task,
                             uint64_t pause_ns);

// Does what a CANCEL asks for; the task may be gone afterwards.
void tsi_queue_task_cancel(struct tsi_queue *queue, struct tsi_queue_task *task,
                           enum tsi_cancel how, uint64_t grace_ns);
// Puts a READY task before all others.
void tsi_queue_task_hurry(struct tsi_queue *queue, struct tsi_queue_task *task);
// Ends a task, with all that follows for its users; it may be gone afterwards.
void tsi_queue_task_end(struct tsi_queue *queue, struct tsi_queue_task *task,
                        struct tsi_note result);
void tsi_queue_task_forget(struct tsi_queue *queue, struct tsi_queue_task *task);
void tsi_queue_task_unpin(struct tsi_queue *queue, struct tsi_queue_task *task);
// The RESULT of one that has ended.
struct tsi_note tsi_queue_task_result(const struct tsi_queue_task *task);

// queue_name.c

// Finds or makes it; NULL when memory is out.
struct tsi_queue_name *tsi_queue_name(struct tsi_queue *queue, uint8_t verb, const char *text);
// The function with this name, or NULL.
struct tsi_queue_name *tsi_queue_name_find(const struct tsi_queue *queue, const char *text);
// The function whose runners take the calls of `name`, or NULL if nobody has offered it.
struct tsi_queue_name *tsi_queue_name_offered(const struct tsi_queue *queue,
                                              const struct tsi_queue_name *name);
// The function whose runners take the calls of `name` if its own are busy, or NULL.
struct tsi_queue_name *tsi_queue_name_overflow(const struct tsi_queue *queue,
                                               struct tsi_queue_name *name);
void tsi_queue_name_free(struct tsi_queue_name *name);
// Has the next run look at it, and free it if it is of no use.
void tsi_queue_name_wake(struct tsi_queue *queue, struct tsi_queue_name *name);
// The run is done with it; it may be gone afterwards.
void tsi_queue_name_rest(struct tsi_queue *queue, struct tsi_queue_name *name);

// queue_peer.c

// The number that the runners of one worker share.
uint32_t tsi_queue_peer_worker(const struct tsi_queue *queue, struct tsi_queue_peer *runner);

// Finds or makes it; NULL when memory is out.
struct tsi_queue_peer *tsi_queue_peer(struct tsi_queue *queue, uint32_t number);
// Where notes for it are put.
struct tsi_put *tsi_queue_peer_notes(struct tsi_queue *queue, struct tsi_queue_peer *peer);
// Has the result sent to that peer, if it is still there.
void tsi_queue_peer_tell(struct tsi_queue *queue, uint32_t number, struct tsi_queue_task *task);
// Takes a task from its runner. False if it had ended meanwhile, and may be gone now.
bool tsi_queue_peer_relieve(struct tsi_queue *queue, struct tsi_queue_task *task);
void tsi_queue_peer_free(struct tsi_queue_peer *peer);

bool tsi_queue_peer_offers(const struct tsi_queue_peer *runner,
                           const struct tsi_queue_name *offered);

// Whether the runner has less work than `below_ns`, and what a call of this name needs.
bool tsi_queue_peer_may_take(const struct tsi_queue_peer *runner, const struct tsi_queue_name *name,
                             uint64_t below_ns);

// queue_process.c

// These take a PROCESS and an OBJECT. False when memory is out.
bool tsi_queue_process_join(struct tsi_queue *queue, struct tsi_queue_peer *runner, uint64_t id);
bool tsi_queue_process_hear(struct tsi_queue *queue, const struct tsi_queue_peer *runner,
                            const struct tsi_note *note);
void tsi_queue_process_leave(struct tsi_queue *queue, struct tsi_queue_peer *runner);
void tsi_queue_process_fini(struct tsi_queue *queue);

// No value has this token any more.
void tsi_queue_process_release(struct tsi_queue *queue, uint64_t token);

// Steps through the holders of an object, from `*at` = 0; NULL at the end.
struct tsi_queue_process *tsi_queue_process_next(const struct tsi_queue *queue, uint64_t token,
                                                 size_t *at);

// Lists the processes that hold objects of a READY task, by `next_weighed`, and sets their weights.
struct tsi_queue_process *tsi_queue_process_weigh(struct tsi_queue *queue,
                                                  const struct tsi_queue_task *task);

// queue_near.c

// Return the runner for the first task of a name, or NULL if the task has left that heap. The first
// is for bound functions. For the others, `any` is a runner that could take the task.
struct tsi_queue_peer *tsi_queue_near_bind(struct tsi_queue *queue, struct tsi_queue_task *task);
struct tsi_queue_peer *tsi_queue_near_choose(struct tsi_queue *queue, struct tsi_queue_task *task,
                                             const struct tsi_queue_name *offered,
                                             struct tsi_queue_peer *any, uint64_t below_ns);

// The first task of a heap of parked ones, or NULL.
struct tsi_queue_task *tsi_queue_near_first(struct tsi_heap_node *parked);

// A parked task has waited long enough, and becomes the last of its name as well.
void tsi_queue_near_time_out(struct tsi_queue *queue, struct tsi_queue_task *task);

// Places the bound calls of the runner's process anew, since its runners or their tasks have
// changed.
void tsi_queue_near_unbind(struct tsi_queue *queue, const struct tsi_queue_peer *runner);

// The runner has just left its process.
void tsi_queue_near_leave(struct tsi_queue *queue, struct tsi_queue_peer *runner);

// queue_retry.c

// Notes a failure before it is counted in `retries`, and after `due_ns` has been set.
void tsi_queue_retry_note_failure(const struct tsi_queue *queue, struct tsi_queue_task *task,
                                  struct tsi_queue_peer *runner, bool may_wait);

// Whether the task is a retry that may go to another worker.
bool tsi_queue_retry_may_move(struct tsi_queue *queue, const struct tsi_queue_task *task);

// Returns the runner for such a task, or NULL if it waits. `usual` is a runner that could take it.
struct tsi_queue_peer *tsi_queue_retry_choose(struct tsi_queue *queue,
                                              const struct tsi_queue_task *task,
                                              const struct tsi_queue_name *offered,
                                              struct tsi_queue_peer *usual, uint64_t below_ns);

// Takes a waiting retry out of its heap until the second function is called. Returns false if too
// many are out.
bool tsi_queue_retry_pass_over(struct tsi_queue *queue, struct tsi_queue_task *task);
void tsi_queue_retry_restore(struct tsi_queue *queue);

// queue_lease.c

// Answers the calls of a semaphore that need not wait.
void tsi_queue_lease_serve(struct tsi_queue *queue, struct tsi_queue_name *name);
void tsi_queue_lease_leave(struct tsi_queue *queue, uint32_t peer);

// queue_turn.c

// Finds or makes a lane, and adds a reference; NULL when memory is out. The other accepts NULL.
struct tsi_queue_lane *tsi_queue_turn_enter(struct tsi_queue *queue, uint32_t number);
void tsi_queue_turn_leave(struct tsi_queue *queue, struct tsi_queue_lane *lane);

// A task of the lane has become READY, or has stopped being that.
void tsi_queue_turn_wait(struct tsi_queue *queue, struct tsi_queue_lane *lane);
void tsi_queue_turn_end_wait(struct tsi_queue_lane *lane);

// Compare two lanes, and two nodes whose groups are lanes.
bool tsi_queue_turn_is_before(const struct tsi_queue *queue, const struct tsi_queue_lane *a,
                              const struct tsi_queue_lane *b);
bool tsi_queue_turn_precedes(const struct tsi_queue *queue, const struct tsi_heap_node *a,
                             const struct tsi_heap_node *b);

// The first node of the lane whose turn it is, or NULL if the heap is empty.
struct tsi_heap_node *tsi_queue_turn_next(const struct tsi_queue *queue,
                                          struct tsi_heap_node *heap);

// Charges the expected cost of a task that starts, and later replaces that by the time it took.
void tsi_queue_turn_charge(struct tsi_queue *queue, struct tsi_queue_task *task);
void tsi_queue_turn_settle(const struct tsi_queue_task *task, uint64_t taken_ns);

// queue_client.c

// Finds or makes it; NULL when memory is out.
struct tsi_queue_client *tsi_queue_client(struct tsi_queue *queue, uint64_t id);
// The peer is a connection of the client `id`, unless that is 0. False if it has given another id
// before, or if memory is out.
bool tsi_queue_client_greet(struct tsi_queue *queue, struct tsi_queue_peer *peer, uint64_t id);
void tsi_queue_client_leave(struct tsi_queue *queue, const struct tsi_queue_peer *peer,
                            bool is_clean);
// `client` may be NULL.
void tsi_queue_client_own(struct tsi_queue_client *client, struct tsi_queue_task *task);
void tsi_queue_client_disown(struct tsi_queue_task *task);
// Takes a DETACH.
void tsi_queue_client_detach(struct tsi_queue *queue, struct tsi_queue_task *task,
                             const struct tsi_note *note);
// Suspends or drops the calls of the clients that are away. Returns when the next are due.
uint64_t tsi_queue_client_expire(struct tsi_queue *queue);

// queue_resource.c

// Reads the needs at the start of a name, and returns the rest; `text` itself if there are none.
const char *tsi_queue_resource_parse(const char *text, struct tsi_amounts *needs);
// Takes a RESOURCES. False if it is malformed or memory is out.
bool tsi_queue_resource_join(struct tsi_queue *queue, struct tsi_queue_peer *runner,
                             const struct tsi_note *note);
void tsi_queue_resource_leave(struct tsi_queue *queue, struct tsi_queue_peer *runner);
// Whether the runner has what a call of this name needs now.
bool tsi_queue_resource_fits(const struct tsi_queue_peer *runner,
                             const struct tsi_queue_name *name);
// Whether it would have that if its worker were idle.
bool tsi_queue_resource_suits(const struct tsi_queue_peer *runner,
                              const struct tsi_queue_name *name);

// How many runners could take a call of this name if they were idle.
size_t tsi_queue_resource_runners(const struct tsi_queue *queue, const struct tsi_queue_name *name);
// Called when a task has got its runner, and before it loses it.
void tsi_queue_resource_take(const struct tsi_queue_task *task);
void tsi_queue_resource_give_back(const struct tsi_queue_task *task);

// queue_result.c

// The peer gets the task's result, and holds it until it lets go. False when memory is out.
bool tsi_queue_result_hold(struct tsi_queue *queue, struct tsi_queue_task *task, uint32_t peer);
// Whether a connected caller other than its owner holds it.
bool tsi_queue_result_is_shared(const struct tsi_queue *queue, const struct tsi_queue_task *task);
// The task may be gone afterwards.
void tsi_queue_result_let_go(struct tsi_queue *queue, struct tsi_queue_task *task, uint32_t peer);
// Tells a caller that it cannot rely on the queue for a result any more.
void tsi_queue_result_hand_over(struct tsi_queue *queue, struct tsi_queue_peer *caller,
                                uint64_t id);
// Takes an ended task that is not forgotten out of its list.
void tsi_queue_result_unlist(struct tsi_queue *queue, struct tsi_queue_task *task);
// Drops or hands over the oldest results until `bytes` more fit. Returns whether they do.
bool tsi_queue_result_make_room(struct tsi_queue *queue, uint64_t bytes);
// Drops the results whose leases are over.
void tsi_queue_result_expire(struct tsi_queue *queue);
// Drops the results that waited only for a peer that has left.
void tsi_queue_result_sweep(struct tsi_queue *queue);

// queue_run.c

// Gives the values of a name to those who wait for one.
void tsi_queue_match(struct tsi_queue *queue, struct tsi_queue_name *name);

// A runner has given this task back because it could not begin, and now it can.
void tsi_queue_reclaim(struct tsi_queue *queue, struct tsi_queue_task *task,
                       struct tsi_queue_peer *runner);
// A task that its runner still has is over after `taken_ns`. If that is long, the runner is asked
// to give back the further tasks of that lane, unless they hold up no other lane.
void tsi_queue_recall(struct tsi_queue *queue, const struct tsi_queue_task *ended,
                      uint64_t taken_ns);

// queue_view.c

// The function of an open task as people know it; valid until the next call.
const char *tsi_queue_label(struct tsi_queue *queue, const struct tsi_queue_task *task);
// Tells the observer that a try of an open task has ended.
void tsi_queue_announce(struct tsi_queue *queue, const struct tsi_queue_task *task,
                        struct tsi_queue_try ended);

// queue_journal.c

void tsi_queue_write(struct tsi_queue *queue, struct tsi_note note);
struct tsi_note tsi_queue_retry_note(const struct tsi_queue_task *task);

#endif
