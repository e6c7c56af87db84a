// SPDX-License-Identifier: Apache-2.0
//
// The policy. A runner gets tasks until it has two milliseconds of work, by what their function
// has taken so far: short ones travel by hundreds, and none waits behind one that is known to be
// long. Runners that have nothing are served first. queue_turn.c decides whose task is next.

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"

#define LOAD_NS (2 * TSI_MILLISECOND)

// What any task costs a runner, and each byte of its arguments.
enum { TASK_NS = 2000, BYTE_NS = 2 };

// With more bulky results than this, runners are asked to store further ones on the workers.
enum { CROWDED_BYTES = 64 << 20 };

// Timers ring late by so much; a rate above theirs is kept by starting several tasks at once.
#define LATE_NS (2 * TSI_MILLISECOND)

// Tasks with so many losses do not share a process, and look for another after this pause.
enum { SUSPECT_LOSSES = 2 };
#define SUSPECT_PAUSE_NS (100 * TSI_MILLISECOND)

static const unsigned char none[] = {TESS_VALUE_NONE};
static const struct tsi_note no_result = {.bytes = none, .count = sizeof none};

static void
give(struct tsi_queue *queue, struct tsi_queue_task *task, struct tsi_queue_name *offered,
     struct tsi_queue_peer *runner)
{
    const struct tsi_queue_name *name = task->name;
    struct tsi_put *notes = tsi_queue_peer_notes(queue, runner);
    struct tsi_note note = {.kind = TSI_NOTE_RUN, .id = task->id, .number = task->retries};
    note.time_ns = task->lane->number | (queue->bulky_bytes > CROWDED_BYTES ? TSI_RUN_CROWDED : 0);
    const size_t start = tsi_note_put(notes, &note);
    tsi_order_put(notes, &(struct tsi_order){task->verb, task->options, offered->text});
    tsi_queue_value_put(task, notes);
    tsi_note_close(notes, start);
    tsi_queue_task_move(task, TESS_TICKET_RUNNING);
    // Nothing is put behind a task that may be what killed a runner, or that holds resources. Nor
    // behind a bound one, since calls that are returned would lose their order.
    task->cost_ns =
        name->duration_ns == 0 || task->losses > 0 || name->needs != NULL || name->is_bound
            ? LOAD_NS
            : name->duration_ns + TASK_NS + BYTE_NS * (notes->count - start);
    tsi_queue_turn_charge(queue, task);
    task->runner = runner;
    task->maker = runner->number;
    tsi_queue_resource_take(task);
    task->pins++;
    if (TAILQ_EMPTY(&runner->tasks)) {
        runner->first_since_ns = queue->now_ns;
    }
    TAILQ_INSERT_TAIL(&runner->tasks, task, of_runner);
    runner->load_ns += task->cost_ns;
    queue->stats.running++;
    const bool is_in_step = queue->now_ns - offered->next_start_ns <= LATE_NS;
    offered->next_start_ns =
        tsi_saturate_add(is_in_step ? offered->next_start_ns : queue->now_ns, offered->interval_ns);
}

// Whether runners offer its calls under another name.
static bool
is_indirect(const struct tsi_queue_name *name)
{
    return name->needs != NULL || name->preferred != NULL;
}

// Such a name stays active while its calls wait, because no offer wakes it.
static bool
has_work(const struct tsi_queue *queue, const struct tsi_queue_name *name)
{
    return name->ready != NULL &&
           (name->runners.count > 0 || is_indirect(name) || name->is_bound) &&
           !name->is_semaphore && !queue->is_draining;
}

// The most urgent of the tasks that may start, or NULL.
static struct tsi_queue_task *
pick_task(const struct tsi_queue *queue)
{
    struct tsi_heap_node *best = NULL;
    for (struct tsi_queue_name *name = TAILQ_FIRST(&queue->active); name != NULL;
         name = TAILQ_NEXT(name, of_active)) {
        if (has_work(queue, name) && !name->is_exhausted && name->next_start_ns <= queue->now_ns) {
            struct tsi_heap_node *next = tsi_queue_turn_next(queue, name->ready);
            best = best == NULL || tsi_queue_turn_precedes(queue, next, best) ? next : best;
        }
    }
    return tsi_queue_first(best);
}

static struct tsi_queue_peer *
pick_runner(struct tsi_queue_name *name, const struct tsi_queue_name *offered, uint64_t below_ns)
{
    const size_t count = offered->runners.count;
    for (size_t i = 0; i < count; i++) {
        struct tsi_queue_peer *runner = offered->runners.items[name->turn++ % count];
        if (tsi_queue_peer_may_take(runner, name, below_ns)) {
            return runner;
        }
    }
    return NULL;
}

// A task that may be what kills its process must not take the same others along each time.
static bool
would_join_suspect(const struct tsi_queue_task *task, const struct tsi_queue_peer *runner)
{
    if (task->losses < SUSPECT_LOSSES || runner->process == NULL) {
        return false;
    }
    for (const struct tsi_queue_peer *other = TAILQ_FIRST(&runner->process->runners); other != NULL;
         other = TAILQ_NEXT(other, of_process)) {
        const struct tsi_queue_task *last = TAILQ_LAST(&other->tasks, tsi_queue_tasks);
        if (other != runner && last != NULL && last->losses >= SUSPECT_LOSSES) {
            return true;
        }
    }
    return false;
}

static void
start(struct tsi_queue *queue, struct tsi_queue_task *task, struct tsi_queue_name *offered,
      struct tsi_queue_peer *runner)
{
    if (would_join_suspect(task, runner)) {
        tsi_queue_task_postpone(queue, task, SUSPECT_PAUSE_NS);
    } else {
        give(queue, task, offered, runner);
    }
}

static struct tsi_queue_name *
offered_as(const struct tsi_queue *queue, struct tsi_queue_name *name)
{
    return is_indirect(name) ? tsi_queue_name_offered(queue, name) : name;
}

// One pass over the runners that have less work than `below_ns`.
struct pass {
    uint64_t below_ns;
    const struct tsi_queue_lane *rival; // of the next task that is not parked; NULL: there is none
    bool has_yielded; // a parked task could have started, but the rival goes first
};

// Returns false if the runner does not take the next of these parked tasks.
static bool
start_parked(struct tsi_queue *queue, struct tsi_heap_node *parked, struct tsi_queue_peer *runner,
             struct pass *pass)
{
    struct tsi_queue_task *task = tsi_queue_near_first(tsi_queue_turn_next(queue, parked));
    if (task == NULL || !tsi_queue_peer_may_take(runner, task->name, pass->below_ns)) {
        return false;
    }
    if (pass->rival != NULL && tsi_queue_turn_is_before(queue, pass->rival, task->lane)) {
        pass->has_yielded = true;
        return false;
    }
    struct tsi_queue_name *offered = offered_as(queue, task->name);
    const bool is_offered = tsi_queue_peer_offers(runner, offered);
    if (is_offered) {
        start(queue, task, offered, runner);
    }
    return is_offered;
}

static void
fill_awaited(struct tsi_queue *queue, struct pass *pass)
{
    struct tsi_queue_process *next;
    pass->has_yielded = false;
    for (struct tsi_queue_process *process = LIST_FIRST(&queue->awaited); process != NULL;
         process = next) {
        bool has_parked = false;
        next = LIST_NEXT(process, of_awaited);
        for (struct tsi_queue_peer *runner = TAILQ_FIRST(&process->runners); runner != NULL;
             runner = TAILQ_NEXT(runner, of_process)) {
            while (start_parked(queue, runner->parked, runner, pass) ||
                   start_parked(queue, process->parked, runner, pass)) {
            }
            has_parked = has_parked || runner->parked != NULL;
        }
        if (!has_parked && process->parked == NULL) {
            process->is_awaited = false;
            LIST_REMOVE(process, of_awaited);
        }
    }
}

// Returns false if no runner can take a task of this name.
static bool
start_unbound(struct tsi_queue *queue, struct tsi_queue_task *task, struct tsi_queue_name *offered,
              uint64_t below_ns)
{
    struct tsi_queue_name *name = task->name;
    struct tsi_queue_peer *runner = pick_runner(name, offered, below_ns);
    if (runner == NULL && (offered = tsi_queue_name_overflow(queue, name)) != NULL) {
        runner = pick_runner(name, offered, below_ns);
    }
    if (runner == NULL) {
        return false;
    }
    if (tsi_queue_retry_may_move(queue, task)) {
        runner = tsi_queue_retry_choose(queue, task, offered, runner, below_ns);
        if (runner == NULL) {
            return tsi_queue_retry_pass_over(queue, task);
        }
    } else if (queue->objects.count > 0 && name->preferred == NULL) {
        runner = tsi_queue_near_choose(queue, task, offered, runner, below_ns);
    }
    if (runner != NULL) {
        start(queue, task, offered, runner);
    }
    return true;
}

static void
start_bound(struct tsi_queue *queue, struct tsi_queue_task *task)
{
    struct tsi_queue_peer *runner = tsi_queue_near_bind(queue, task);
    if (runner != NULL) {
        give(queue, task, task->name, runner);
    }
}

static void
try_task(struct tsi_queue *queue, struct tsi_queue_task *task, uint64_t below_ns)
{
    struct tsi_queue_name *name = task->name;
    struct tsi_queue_name *offered = offered_as(queue, name);
    if (offered == NULL) {
        name->is_exhausted = true;
        name->impatient_ns = 0;
    } else if (offered->next_start_ns > queue->now_ns) {
        name->next_start_ns = offered->next_start_ns; // they share a rate limit
    } else if (name->is_bound) {
        start_bound(queue, task);
    } else {
        name->is_exhausted = !start_unbound(queue, task, offered, below_ns);
    }
}

// Parked tasks go first, unless it is the turn of another lane. Then they are tried again after it.
static void
fill_runners(struct tsi_queue *queue, uint64_t below_ns)
{
    for (struct tsi_queue_name *name = TAILQ_FIRST(&queue->active); name != NULL;
         name = TAILQ_NEXT(name, of_active)) {
        name->is_exhausted = false;
    }
    struct pass pass = {.below_ns = below_ns};
    bool tries_parked = !queue->is_draining && !LIST_EMPTY(&queue->awaited);
    for (;; tries_parked = false) {
        struct tsi_queue_task *task = pick_task(queue);
        const struct tsi_queue_lane *lane = task != NULL ? task->lane : NULL;
        if (tries_parked || (pass.has_yielded && lane != pass.rival)) {
            pass.rival = lane;
            fill_awaited(queue, &pass);
        } else if (task != NULL) {
            try_task(queue, task, below_ns);
        } else {
            tsi_queue_retry_restore(queue);
            return;
        }
    }
}

static void
ask_back(struct tsi_queue *queue, const struct tsi_queue_task *task)
{
    tsi_note_put(tsi_queue_peer_notes(queue, task->runner),
                 &(struct tsi_note){.kind = TSI_NOTE_RETURN, .id = task->id});
}

// Bound calls must keep their order, so they are not reclaimed.
void
tsi_queue_reclaim(struct tsi_queue *queue, struct tsi_queue_task *task,
                  struct tsi_queue_peer *runner)
{
    if (task->state == TESS_TICKET_ENDED || task->verb != TSI_VERB_CALL || task->name->is_bound ||
        queue->is_draining) {
        return;
    }
    struct tsi_queue_name *offered = offered_as(queue, task->name);
    if (!tsi_queue_peer_offers(runner, offered) || !tsi_queue_resource_fits(runner, task->name)) {
        return;
    }
    if (task->state == TESS_TICKET_READY) {
        start(queue, task, offered, runner);
    } else if (task->runner != NULL && task->runner != runner) {
        task->heir = runner->number;
        ask_back(queue, task);
    }
}

// The first of the runner's tasks has probably begun. Those of other lanes keep their places.
void
tsi_queue_recall(struct tsi_queue *queue, const struct tsi_queue_task *ended, uint64_t taken_ns)
{
    if (taken_ns < LOAD_NS || TAILQ_NEXT(ended, of_runner) == NULL) {
        return;
    }
    const struct tsi_queue_task *first = TAILQ_NEXT(ended, of_runner);
    const struct tsi_queue_lane *lane = LIST_FIRST(&queue->waiting);
    bool has_rival = lane != NULL && (lane != ended->lane || LIST_NEXT(lane, of_waiting) != NULL);
    for (const struct tsi_queue_task *task = first; task != NULL;
         task = TAILQ_NEXT(task, of_runner)) {
        has_rival = has_rival || task->lane != ended->lane;
    }
    for (const struct tsi_queue_task *task = TAILQ_NEXT(first, of_runner);
         has_rival && task != NULL; task = TAILQ_NEXT(task, of_runner)) {
        if (task->lane == ended->lane) {
            ask_back(queue, task);
        }
    }
}

// Ends the first taker of a name with its first value. False if there was no memory for that.
static bool
hand_over(struct tsi_queue *queue, const struct tsi_queue_name *name)
{
    struct tsi_queue_task *taker = tsi_queue_first(name->takers);
    struct tsi_put *value = &queue->scratch;
    tsi_queue_value_put(tsi_queue_first(name->ready), value);
    taker->pins++;
    tsi_queue_task_end(queue, taker,
                       value->failed
                           ? tsi_note_failure(0, TESS_ENOMEM, "the scheduler is out of memory")
                           : (struct tsi_note){.bytes = value->bytes, .count = value->count});
    const bool has_it = taker->status == TESS_OK;
    tsi_queue_task_unpin(queue, taker);
    tsi_put_clear(value);
    return has_it;
}

// A PUBLISH is ready until a later one takes its place.
void
tsi_queue_match(struct tsi_queue *queue, struct tsi_queue_name *name)
{
    while (name->verb == TSI_VERB_PUBLISH && name->ready != NULL &&
           (name->ready->child != NULL ||
            tsi_queue_first(name->ready)->value.bytes[0] == TESS_VALUE_NONE)) {
        tsi_queue_task_end(queue, tsi_queue_first(name->ready), no_result);
    }
    while (name->ready != NULL && name->takers != NULL) {
        if (hand_over(queue, name) && name->verb == TSI_VERB_SEND) {
            tsi_queue_task_end(queue, tsi_queue_first(name->ready), no_result);
        }
    }
}

// Leaves active only the functions that have work.
static void
sift_names(struct tsi_queue *queue)
{
    struct tsi_queue_name *next;
    for (struct tsi_queue_name *name = TAILQ_FIRST(&queue->active); name != NULL; name = next) {
        tsi_queue_match(queue, name);
        if (name->is_semaphore) {
            tsi_queue_lease_serve(queue, name);
        }
        next = TAILQ_NEXT(name, of_active);
        if (!has_work(queue, name)) {
            tsi_queue_name_rest(queue, name);
        }
    }
}

static uint64_t
find_deadline(const struct tsi_queue *queue)
{
    const struct tsi_queue_task *oldest = TAILQ_FIRST(&queue->ended);
    uint64_t due = queue->delayed != NULL ? queue->delayed->key : UINT64_MAX;
    due = oldest != NULL && oldest->due_ns < due ? oldest->due_ns : due;
    due = tsi_number_smaller_u64(due, queue->retry_due_ns);
    for (const struct tsi_queue_name *name = TAILQ_FIRST(&queue->active); name != NULL;
         name = TAILQ_NEXT(name, of_active)) {
        if (name->next_start_ns > queue->now_ns && name->next_start_ns < due) {
            due = name->next_start_ns;
        }
        if (name->impatient_ns > queue->now_ns && name->impatient_ns < due) {
            due = name->impatient_ns;
        }
    }
    return due;
}

uint64_t
tsi_queue_run(struct tsi_queue *queue, uint64_t now_ns)
{
    queue->now_ns = now_ns;
    const uint64_t clients_due_ns = tsi_queue_client_expire(queue);
    while (queue->delayed != NULL && queue->delayed->key <= now_ns) {
        struct tsi_queue_task *task = tsi_queue_first(queue->delayed);
        if (task->state == TESS_TICKET_READY) {
            tsi_queue_near_time_out(queue, task);
        } else {
            tsi_queue_task_place(queue, task);
        }
    }
    tsi_queue_result_expire(queue);
    (void)tsi_queue_result_make_room(queue, 0);
    sift_names(queue);
    queue->retry_due_ns = UINT64_MAX;
    fill_runners(queue, 1);
    fill_runners(queue, LOAD_NS);
    return tsi_number_smaller_u64(find_deadline(queue), clients_due_ns);
}
