// SPDX-License-Identifier: Apache-2.0
//
// Activation: which tasks are there at all.
//
// Targets are opened in order, a few at a time. Each is walked depth first down to tasks that can
// run at once, by a stack of tasks to visit that the job keeps, so that the walk can stop anywhere
// and go on later. It stops when enough tasks are ready; so a job of millions of tasks has few
// records, and what is open is finished before more is opened. Tasks of a job are ranked in the
// order of their visits: a task comes before all that it needs, hence before all that is opened
// later. The ranks of a job go on by the time that its tasks take, and begin at the rank of what
// workers take next: so jobs that are at work side by side get about the same time each, and a
// short one is not behind all that a long one has opened.
//
// That walk suffices for a tree, and for what has to be made again. Other jobs demand their tasks
// one by one, inputs first, in the order of their passes (sched_order.h).
//
// Between jobs this is start-time fair queueing (Goyal, Vin and Cheng, 1996): a rank is a start
// tag.

#include "engine/base/check.h"
#include "engine/base/number.h"
#include "scheduler/core/sched_active.h"
#include "scheduler/core/sched_fair.h"
#include "scheduler/core/sched_lineage.h"
#include "scheduler/core/sched_order.h"
#include "scheduler/core/sched_place.h"
#include "scheduler/core/sched_trouble.h"

enum {
    VISITS_OF_TURN = 64,
    // What a step of ranks stands for, and the most steps from one task to the next. Ranks wrap
    // around, so those of all tasks that are waited for have to be within 2³¹ steps.
    RANK_US = 1024,
    RANK_STEPS_MAX = 256,
};

static void visit(struct tsi_sched *sched, struct tsi_sched_job *job,
                  const struct tsi_sched_visit *item, bool is_loose);

bool
tsi_sched_activate_demand(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                          uint32_t rank, bool is_ranked)
{
    const struct tsi_sched_visit visit = {task, rank, is_ranked};
    sched->policy_due = true;
    if (job->ended) {
        tsi_sched_active_add(sched, job);
    }
    if (!tsi_vec_push(&job->stack, visit)) {
        tsi_sched_job_doom_memory(sched, job);
        return false;
    }
    return true;
}

// The slot of the worker that should get the job's chunks, if there is one and it takes tasks now.
static uint32_t
find_home(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    const struct tsi_sched_worker *home =
        job->home != TSI_PEER_NONE ? tsi_sched_peer_worker(sched, job->home) : NULL;
    return home != NULL && !job->is_pickled && tsi_sched_worker_is_open(sched, home)
               ? home->slot
               : TSI_SLOT_NONE;
}

// A root goes to the chunks that it will be joined with, or else with its neighbours into a stripe.
static uint32_t
choose_worker(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task,
              bool is_new)
{
    const bool has_grain = job->grain.stripe_bytes > 0;
    if (job->ops[op].is_root && (has_grain || (job->grain.reads_kept && job->grain.workers > 1))) {
        const uint32_t slot = tsi_sched_place_ahead(sched, job, op, task);
        if (slot != TSI_SLOT_NONE || (is_new && has_grain)) {
            return slot;
        }
    }
    const uint32_t best = tsi_sched_walk_has_deps(job, op)
                              ? tsi_sched_place_best(sched, job, op, task)
                              : TSI_SLOT_NONE;
    const bool moves = sched->is_shared && !is_new && best != TSI_SLOT_NONE &&
                       tsi_sched_fair_should_move(sched, job, op, task, best);
    return moves ? TSI_SLOT_NONE : best;
}

// A task of which all inputs are there finds its place. With `is_new` it may go into a stripe,
// which is in order of ranks as long as those are new.
static void
find_place(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task,
           bool is_loose, bool is_new)
{
    tsi_sched_job_move(job, op, task, TSI_TASK_QUEUED);
    sched->queued++;
    const uint32_t squeezes = tsi_sched_trouble_squeezes(job, task);
    const bool is_steered = squeezes > 0 || tsi_sched_link_hampers(sched, job, op, task);
    const bool has_failed =
        job->failures.count > 0 && tsi_sched_health_count_failures(job, task) > 0;
    const uint32_t chosen = is_steered ? tsi_sched_place_roomiest(sched, job, op, task, squeezes)
                            : is_loose || has_failed ? TSI_SLOT_NONE
                                                     : find_home(sched, job);
    if (chosen != TSI_SLOT_NONE) {
        if (!tsi_sched_ready_steer(sched, job, task, chosen)) {
            tsi_sched_job_doom_memory(sched, job);
        }
        return;
    }
    const uint32_t slot = is_loose ? TSI_SLOT_NONE : choose_worker(sched, job, op, task, is_new);
    const bool in_stripe = slot == TSI_SLOT_NONE && !is_loose && is_new;
    const bool is_scattered = job->ops[op].gathers && slot != TSI_SLOT_NONE &&
                              tsi_sched_place_is_scattered(sched, job, op, task, slot);
    const bool pushed = in_stripe      ? tsi_sched_ready_push_stripe(sched, job, op, task)
                        : is_scattered ? tsi_sched_ready_push_scattered(sched, job, task)
                                       : tsi_sched_ready_push(sched, job, task, slot);
    if (!pushed) {
        tsi_sched_job_doom_memory(sched, job);
    }
}

// One input of a waiting task came, of which the task accounts for `bytes`.
static void
input_came(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task,
           uint64_t bytes)
{
    struct tsi_sched_task *record = &job->tasks[task];
    const uint32_t missing = tsi_sched_task_count(record);
    TSI_CHECK(missing > 0);
    tsi_sched_task_set_count(record, missing - 1);
    if (missing == 1) {
        find_place(sched, job, op, task, false, false);
        return;
    }
    const uint64_t kib = tsi_number_smaller_u64(bytes >> 10, UINT32_MAX - record->link);
    record->link += (uint32_t)kib;
    job->ahead_bytes += kib << 10;
}

// Blocks without an active task are skipped, so a chunk that a whole large job reads costs little.
void
tsi_sched_activate_users(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                         uint32_t task)
{
    const uint32_t users = job->tasks[task].users_left;
    const uint64_t bytes =
        job->traversal != NULL && users > 0 ? tsi_sched_job_bytes(job, op, task) / users : 0;
    struct tsi_sched_walk walk;
    uint32_t user = 0;
    tsi_sched_walk_users(&walk, job, op, task);
    while (tsi_sched_walk_next_user(&walk, &user)) {
        const uint64_t block = user / TSI_SCHED_BLOCK;
        if (job->active[block] == 0) {
            tsi_sched_walk_skip(&walk, (block + 1) * TSI_SCHED_BLOCK);
        } else if (tsi_sched_task_state(&job->tasks[user]) == TSI_TASK_WAITING) {
            input_came(sched, job, walk.op, user, bytes);
        }
    }
}

// A task that does not run is there.
static void
provide(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    struct tsi_sched_task *record = &job->tasks[task];
    tsi_sched_task_set_count(record, 0);
    tsi_sched_job_move(job, op, task, TSI_TASK_MEMORY);
    record->where = TSI_SLOT_NONE;
    record->link = 0;
    if (job->ops[op].target_mode != TSI_SCHED_NO_TARGET) {
        tsi_sched_target_reached(sched, job, op, task);
    }
}

void
tsi_sched_activate_waiters(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task)
{
    const uint64_t *first = tsi_map_get(&job->awaited, task);
    size_t at = first != NULL ? (size_t)*first : 0;
    tsi_map_remove(&job->awaited, task);
    while (at != 0) {
        const struct tsi_sched_waiter waiter = job->waiters.items[at - 1];
        at = waiter.next;
        struct tsi_sched_job *user = tsi_sched_job_find(sched, waiter.job);
        if (user != NULL && tsi_sched_task_state(&user->tasks[waiter.task]) == TSI_TASK_WAITING) {
            const uint32_t op = tsi_sched_job_op(user, waiter.task);
            provide(sched, user, op, waiter.task);
            tsi_sched_activate_users(sched, user, op, waiter.task);
        }
    }
    if (job->awaited.count == 0) {
        tsi_vec_clear(&job->waiters);
    }
}

// Returns false when memory is out.
static bool
add_waiter(const struct tsi_sched_chunk *chunk, uint32_t job, uint32_t task)
{
    struct tsi_sched_job *maker = chunk->job;
    const uint64_t *first = tsi_map_get(&maker->awaited, chunk->task);
    const struct tsi_sched_waiter waiter = {job, task, first != NULL ? (size_t)*first : 0};
    return tsi_vec_push(&maker->waiters, waiter) &&
           tsi_map_put(&maker->awaited, chunk->task, maker->waiters.count);
}

// Visits a kept chunk: it is there if it is there in the job that made it.
static void
visit_kept(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    if (!tsi_sched_replay_input(sched, job, op, task)) {
        return;
    }
    const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, op, task);
    if (tsi_sched_task_is_there(chunk.record)) {
        provide(sched, job, op, task);
        if (job->disturbed) { // it may have been lost, and be back before this visit
            tsi_sched_activate_users(sched, job, op, task);
        }
        return;
    }
    if (!add_waiter(&chunk, job->id, task)) {
        tsi_sched_job_doom_memory(sched, job);
        return;
    }
    tsi_sched_task_set_count(&job->tasks[task], 1);
    tsi_sched_job_move(job, op, task, TSI_TASK_WAITING);
    if (tsi_sched_task_state(chunk.record) == TSI_TASK_RELEASED) {
        tsi_sched_activate_demand(sched, chunk.job, chunk.task, job->tasks[task].where, true);
    }
}

// A chunk that a client has saved is there without its inputs.
static void
visit_saved(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    job->tasks_done++;
    provide(sched, job, op, task);
    tsi_sched_hold_drop_inputs(sched, job, op, task);
    tsi_sched_activate_users(sched, job, op, task);
}

// Whether a task has failed, and is demanded again after a pause.
static bool
is_pausing(const struct tsi_sched *sched, const struct tsi_sched_job *job, uint32_t task)
{
    for (size_t i = 0; i < sched->retries.count; i++) {
        if (sched->retries.items[i].job == job->id && sched->retries.items[i].task == task) {
            return true;
        }
    }
    return false;
}

// Counts the inputs of a task that are not there, and pushes those that nobody demanded yet, the
// first one on top.
static uint64_t
visit_inputs(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
             const struct tsi_sched_visit *item, uint32_t rank)
{
    const size_t bottom = job->stack.count;
    uint64_t missing = 0;
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    tsi_sched_walk_deps(&walk, job, op, item->task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        const struct tsi_sched_task *record = &job->tasks[dep];
        const struct tsi_sched_visit next = {dep, rank, item->is_ranked};
        if (tsi_sched_task_state(record) == TSI_TASK_RELEASED &&
            !tsi_sched_op_runs(&job->ops[walk.op])) {
            visit(sched, job, &next, false);
        }
        if (tsi_sched_task_is_there(record)) {
            continue;
        }
        missing++;
        const bool is_undemanded = tsi_sched_task_state(record) == TSI_TASK_RELEASED &&
                                   !(item->is_ranked && is_pausing(sched, job, dep));
        if (is_undemanded && !tsi_vec_push(&job->stack, next)) {
            tsi_sched_job_doom_memory(sched, job);
            break;
        }
    }
    if (missing > 0) {
        tsi_sched_ready_cut(sched, job);
    }
    if (job->stack.count > bottom) {
        struct tsi_sched_visit *low = &job->stack.items[bottom];
        struct tsi_sched_visit *high = &tsi_vec_last(&job->stack);
        for (; low < high; low++, high--) {
            const struct tsi_sched_visit swapped = *low;
            *low = *high;
            *high = swapped;
        }
    }
    return missing;
}

// A target is demanded for the first time.
static void
open_target(struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    const bool is_target = job->ops[op].target_mode != TSI_SCHED_NO_TARGET;
    if (is_target && !tsi_sched_job_is_opened(job, task)) {
        tsi_sched_bits_set(job->opened, task);
        if (job->ops[op].target_mode == TSI_TARGET_DELIVER) {
            job->deliver_bytes += tsi_sched_job_bytes(job, op, task);
            job->deliver_count++;
        }
    }
}

bool
tsi_sched_activate_claim(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                         uint32_t task)
{
    const bool was_retired = tsi_sched_job_is_retired(job, task);
    const uint64_t claims = tsi_sched_hold_claims(job, op, task);
    if (claims == 0) {
        if (!was_retired) {
            tsi_sched_hold_retire(sched, job, op, task);
        }
        return false;
    }
    if (claims >= UINT32_MAX / 2) {
        char place[TSI_ERROR_TEXT_MAX / 2];
        tsi_sched_job_place(job, task, place, sizeof place);
        tsi_sched_job_doom(sched, job, TESS_ELIMIT, "%s: too many uses of one chunk", place);
        return false;
    }
    if (was_retired) {
        tsi_sched_job_set_retired(job, task, false);
        job->tasks_done -= tsi_sched_op_runs(&job->ops[op]) ? 1 : 0;
        tsi_sched_hold_restore_inputs(job, op, task);
    }
    job->tasks[task].users_left = (uint32_t)claims;
    open_target(job, op, task);
    return true;
}

// A job that comes, or that has had nothing ready for a while, goes on where the others are.
static void
catch_up(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    if (job->counts[TSI_TASK_QUEUED] == 0) {
        const uint32_t front = tsi_sched_fair_front(sched, job);
        const bool is_idle = job->counts[TSI_TASK_WAITING] + job->counts[TSI_TASK_ASSIGNED] == 0;
        if (is_idle || tsi_sched_rank_before(job->next_rank, front)) {
            job->next_rank = front;
        }
    }
}

// The rank of a task that is opened: the next one of its job, which goes on by what the task takes.
static uint32_t
new_rank(struct tsi_sched_job *job, uint32_t op)
{
    const uint32_t rank = job->next_rank;
    const uint32_t time = job->ops[op].duration_us / RANK_US;
    const uint32_t steps = time < 1 ? 1 : time < RANK_STEPS_MAX ? time : RANK_STEPS_MAX;
    job->next_rank += steps;
    job->head_start -= steps < job->head_start ? steps : job->head_start;
    return rank;
}

static void
visit(struct tsi_sched *sched, struct tsi_sched_job *job, const struct tsi_sched_visit *item,
      bool is_loose)
{
    const uint32_t task = item->task;
    struct tsi_sched_task *record = &job->tasks[task];
    if (tsi_sched_task_state(record) != TSI_TASK_RELEASED) {
        return;
    }
    const uint32_t op = tsi_sched_job_op(job, task);
    if (!tsi_sched_activate_claim(sched, job, op, task)) {
        return;
    }
    record->where = item->is_ranked ? item->rank : new_rank(job, op);
    if (job->ops[op].work == TSI_WORK_FOREIGN) {
        provide(sched, job, op, task);
        return;
    }
    if (job->ops[op].work == TSI_WORK_KEPT) {
        visit_kept(sched, job, op, task);
        return;
    }
    if (job->ops[op].is_saved) {
        visit_saved(sched, job, op, task);
        return;
    }
    if (job->grain.stripe_bytes > 0 && !item->is_ranked) {
        tsi_sched_grain_visit(job, op);
    }
    const uint64_t missing =
        tsi_sched_walk_has_deps(job, op) ? visit_inputs(sched, job, op, item, record->where) : 0;
    if (missing == 0) {
        find_place(sched, job, op, task, is_loose, !item->is_ranked);
        return;
    }
    if (missing > TSI_TASK_DEPS_MAX) {
        char place[TSI_ERROR_TEXT_MAX / 2];
        tsi_sched_job_place(job, task, place, sizeof place);
        tsi_sched_job_doom(sched, job, TESS_ELIMIT, "%s: too many input chunks", place);
    }
    tsi_sched_task_set_count(record, (uint32_t)(missing & TSI_TASK_DEPS_MAX));
    tsi_sched_job_move(job, op, task, TSI_TASK_WAITING);
}

void
tsi_sched_activate_again(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                         uint32_t rank)
{
    const struct tsi_sched_visit item = {task, rank, true};
    visit(sched, job, &item, true);
    sched->policy_due = true;
}

bool
tsi_sched_activate_visit_some(struct tsi_sched *sched, struct tsi_sched_job *job,
                              uint64_t queued_max)
{
    bool any = false;
    catch_up(sched, job);
    for (int i = 0; i < VISITS_OF_TURN && !job->doomed; i++) {
        if (job->counts[TSI_TASK_QUEUED] >= queued_max) {
            break;
        }
        struct tsi_sched_visit item = {0};
        if (job->stack.count > 0) {
            item = tsi_vec_pop(&job->stack);
        } else if (!tsi_sched_order_next(sched, job, &item.task)) {
            break;
        }
        visit(sched, job, &item, false);
        any = true;
    }
    return any;
}
