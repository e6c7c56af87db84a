// SPDX-License-Identifier: Apache-2.0
//
// Placement by bytes. An input with more holders than a few is no reason to go to any of them: it
// is soon everywhere, so it is left out.

#include "scheduler/core/sched_place.h"

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "scheduler/core/sched_pickle.h"
#include "scheduler/core/sched_share.h"

enum {
    HOLDERS_MAX = 8,
    SHARING_TASKS_MIN = 16,
    // Among as many workers a task that finds no room goes around.
    ROOMIEST = 8,
    // How far a root looks ahead: through operations, and among readers or their inputs.
    TRANSFORMS_MAX = 8,
    LOOKS_MAX = 64,
};

// The bytes that the walk's task would have to fetch of `chunk`, which the walk has given as `dep`.
static uint64_t
count_needed(const struct tsi_sched_walk *walk, uint32_t dep, const struct tsi_sched_chunk *chunk)
{
    const struct tsi_chunk_use use = tsi_sched_walk_use(walk, dep);
    return walk->job->ops[walk->from].reads_parts
               ? tsi_excerpt_estimate(&use)
               : tsi_sched_job_bytes(chunk->job, chunk->op, chunk->task);
}

// A chain of merges follows the chunks that it takes in. Its partial result then moves once for
// each stripe, instead of all chunks moving to the start of the chain. Likewise, a chunk that many
// tasks combine with their own inputs moves once to each worker, instead of all inputs to it.
static uint64_t
weigh(const struct tsi_sched_walk *walk, uint32_t dep, const struct tsi_sched_chunk *chunk)
{
    const struct tsi_sched_job *job = walk->job;
    const bool is_carried = (job->ops[walk->from].carried >> (walk->at - 1) & 1) != 0;
    const bool is_shared = job->ops[walk->from].streams != 0 && !tsi_sched_walk_is_stream(walk) &&
                           job->tasks[dep].users_left > SHARING_TASKS_MIN;
    return (is_carried || is_shared) && job->grain.stripe_bytes > 0
               ? 1
               : count_needed(walk, dep, chunk);
}

// Whether worker `a` with `score` bytes is better than `b` with `best`.
static bool
is_better(const struct tsi_sched_worker *a, uint64_t score, const struct tsi_sched_worker *b,
          uint64_t best)
{
    if (score != best) {
        return score > best;
    }
    const uint64_t load_a =
        (uint64_t)(a->outstanding + a->heap.places.count) * (uint64_t)b->threads;
    const uint64_t load_b =
        (uint64_t)(b->outstanding + b->heap.places.count) * (uint64_t)a->threads;
    return load_a != load_b ? load_a < load_b : a->slot < b->slot;
}

// The first holder of a chunk; TSI_SLOT_NONE if it has none, or more than a few.
static uint32_t
first_of_few(const struct tsi_sched *sched, const struct tsi_sched_task *record)
{
    if (record->link == 0) {
        return record->where;
    }
    return tsi_sched_chunk_holder_count(sched, record) > HOLDERS_MAX
               ? TSI_SLOT_NONE
               : tsi_sched_chunk_holder(sched, record, 0);
}

static void
add_score(struct tsi_sched *sched, uint32_t slot, uint64_t bytes)
{
    if (sched->scores.items[slot] == 0) {
        sched->scored.items[sched->scored.count++] = slot;
    }
    sched->scores.items[slot] += bytes > 0 ? bytes : 1;
}

static void
score_holders(struct tsi_sched *sched, const struct tsi_sched_task *record, uint64_t bytes)
{
    for (uint32_t slot = first_of_few(sched, record); slot != TSI_SLOT_NONE;
         slot = tsi_sched_chunk_holder(sched, record, slot + 1)) {
        add_score(sched, slot, bytes);
    }
}

// Returns the best of the workers that have a score, and clears the scores.
static uint32_t
take_best(struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    const struct tsi_sched_worker *best = NULL;
    uint64_t most = 0;
    while (sched->scored.count > 0) {
        const struct tsi_sched_worker *worker = sched->workers.items[tsi_vec_pop(&sched->scored)];
        const uint64_t score = sched->scores.items[worker->slot];
        sched->scores.items[worker->slot] = 0;
        if (tsi_sched_worker_is_open(sched, worker) && tsi_sched_pickle_admits(worker, job) &&
            (best == NULL || is_better(worker, score, best, most))) {
            best = worker;
            most = score;
        }
    }
    return best == NULL ? TSI_SLOT_NONE : best->slot;
}

uint32_t
tsi_sched_place_best(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    // With a single worker, the first input that it holds decides.
    const bool has_choice = sched->workers.count != 1;
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    tsi_sched_walk_deps(&walk, job, op, task);
    while ((has_choice || sched->scored.count == 0) && tsi_sched_walk_next_dep(&walk, &dep)) {
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        score_holders(sched, chunk.record, has_choice ? weigh(&walk, dep, &chunk) : 1);
    }
    return take_best(sched, job);
}

// The distance to `dep` if a task joins `own` with most of that chunk of the same array, over a
// long lag. Otherwise 0: following nearer chunks would leave workers without any.
static uint32_t
measure_lag(const struct tsi_sched_walk *walk, uint32_t dep, uint32_t own)
{
    const struct tsi_sched_job *job = walk->job;
    const uint32_t distance = dep > own ? dep - own : own - dep;
    if (job->grain.stripe_bytes == 0 || !tsi_streams_is_lag(distance, job->grain.workers)) {
        return 0;
    }
    const struct tsi_chunk_use use = tsi_sched_walk_use(walk, dep);
    return tsi_excerpt_estimate(&use) > job->ops[walk->op].bytes_max / 2 ? distance : 0;
}

// Scores the workers that have or are making the chunks that a task joins with the chunk `own`.
// Returns the task's lag if all tasks of its operation have it, or 0.
static uint32_t
score_partners(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task,
               uint32_t own)
{
    const uint32_t own_op = tsi_sched_job_op(job, own);
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    uint32_t lag = 0;
    tsi_sched_walk_deps(&walk, job, op, task);
    for (int i = 0; i < LOOKS_MAX && tsi_sched_walk_next_dep(&walk, &dep); i++) {
        if (!tsi_sched_walk_is_stream(&walk)) {
            continue;
        }
        if (walk.op == own_op) {
            const uint32_t distance = measure_lag(&walk, dep, own);
            if (distance == 0) {
                continue;
            }
            lag = lag > 0 ? lag : distance;
        }
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        if (tsi_sched_task_is_there(chunk.record)) {
            score_holders(sched, chunk.record, count_needed(&walk, dep, &chunk));
        } else if (tsi_sched_task_state(chunk.record) == TSI_TASK_ASSIGNED) {
            add_score(sched, chunk.record->where, count_needed(&walk, dep, &chunk));
        }
    }
    return lag > 0 && tsi_streams_are_shifts(&job->program->ops[op], (int)own_op) ? lag : 0;
}

// The worker for a chunk whose partners over a lag have no worker yet. Each stretch of `lag` chunks
// is dealt in the same way: in stripes, to all workers in turn, by their threads.
static uint32_t
deal_over_lag(const struct tsi_sched *sched, const struct tsi_sched_job *job, uint32_t op,
              uint32_t chunk, uint32_t lag)
{
    const double stripes =
        (double)lag * (double)job->ops[op].bytes_max / (double)job->grain.stripe_bytes;
    const uint64_t rounds = (uint64_t)(stripes / job->grain.workers) + 1;
    uint64_t thread = chunk % lag * rounds % lag * sched->threads / lag;
    for (uint32_t slot = 0; slot < sched->workers.count; slot++) {
        const struct tsi_sched_worker *worker = sched->workers.items[slot];
        const uint64_t threads = worker->peer != TSI_PEER_NONE ? (uint64_t)worker->threads : 0;
        if (thread < threads) {
            const bool takes =
                tsi_sched_worker_is_open(sched, worker) && tsi_sched_pickle_admits(worker, job);
            return takes ? slot : TSI_SLOT_NONE;
        }
        thread -= threads;
    }
    return TSI_SLOT_NONE;
}

// Follows the operations that only transform the chunk, and returns the last one.
static uint32_t
skip_transforms(const struct tsi_sched_job *job, uint32_t op)
{
    for (int i = 0; i < TRANSFORMS_MAX && job->ops[op].edge_count == 1; i++) {
        const struct tsi_edge *edge = &job->readers.edges[job->ops[op].edge_first];
        if (!edge->is_identity || job->ops[edge->op].streams != UINT64_C(1) << edge->input) {
            break;
        }
        op = edge->op;
    }
    return op;
}

uint32_t
tsi_sched_place_ahead(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                      uint32_t task)
{
    struct tsi_sched_walk walk;
    uint32_t user = 0;
    if (job->ops[op].led_bytes > 0) {
        tsi_sched_walk_users(&walk, job, op, task);
        if (tsi_sched_walk_next_user(&walk, &user)) {
            op = walk.op;
            task = user;
        }
    }
    const uint32_t last = skip_transforms(job, op);
    const uint32_t own = task - job->ops[op].base + job->ops[last].base;
    uint32_t lag = 0;
    tsi_sched_walk_users(&walk, job, last, own);
    for (int i = 0; i < LOOKS_MAX && tsi_sched_walk_next_user(&walk, &user); i++) {
        const uint64_t streams = job->ops[walk.op].streams;
        if ((streams & (streams - 1)) != 0) {
            const uint32_t found = score_partners(sched, job, walk.op, user, own);
            lag = lag > 0 ? lag : found;
        }
    }
    const uint32_t best = take_best(sched, job);
    return best == TSI_SLOT_NONE && lag > 0
               ? deal_over_lag(sched, job, op, task - job->ops[op].base, lag)
               : best;
}

struct tsi_sched_lack
tsi_sched_place_lack(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task,
                     uint32_t slot)
{
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    struct tsi_sched_lack lack = {0};
    tsi_sched_walk_deps(&walk, job, op, task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        const uint64_t bytes = count_needed(&walk, dep, &chunk);
        lack.needed_bytes += bytes;
        if (!tsi_sched_task_is_there(chunk.record) ||
            !tsi_sched_chunk_is_at(sched, chunk.record, slot)) {
            lack.bytes += bytes;
            lack.stream_bytes += tsi_sched_walk_is_stream(&walk) ? bytes : 0;
        }
    }
    return lack;
}

bool
tsi_sched_place_is_scattered(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                             uint32_t task, uint32_t best)
{
    const struct tsi_sched_lack lack = tsi_sched_place_lack(sched, job, op, task, best);
    const uint64_t average = lack.needed_bytes - lack.needed_bytes / sched->worker_count;
    return average > 0 && lack.bytes >= average - average / 5;
}

// How far `whole` goes beyond `taken`, in order from least to most, and never 0.
static uint64_t
slack(uint64_t whole, uint64_t taken)
{
    const uint64_t middle = UINT64_C(1) << 63;
    const uint64_t most = middle - 1;
    const uint64_t apart = whole > taken ? whole - taken : taken - whole;
    const uint64_t bounded = apart < most ? apart : most;
    return whole > taken ? middle + bounded : middle - bounded;
}

// The room that a worker has for a task that needs `bytes` in memory: beside nothing else in
// memory, and beside all that it holds in memory and on disk.
static uint64_t
room_for(const struct tsi_sched *sched, const struct tsi_sched_worker *worker, uint64_t bytes,
         uint64_t fresh)
{
    const uint64_t memory = slack(worker->memory_bytes, bytes);
    const uint64_t taken =
        tsi_saturate_add(tsi_saturate_add(worker->held_bytes, worker->reserved_bytes), fresh);
    const uint64_t disk = tsi_sched_share_disk_bytes(sched, worker);
    const uint64_t all = slack(tsi_saturate_add(worker->memory_bytes, disk), taken);
    return memory < all ? memory : all;
}

// Notes the room that every worker has that may get tasks, now or after a pause, and that can have
// the inputs, unless `is_any`; how many those are.
static uint32_t
score_room(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task,
           bool is_any)
{
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    uint32_t count = 0;
    const uint64_t own = tsi_sched_job_bytes(job, op, task) + job->ops[op].workspace;
    uint64_t bytes = own;
    tsi_sched_walk_deps(&walk, job, op, task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        bytes = tsi_saturate_add(bytes, tsi_sched_job_bytes(chunk.job, chunk.op, chunk.task));
    }
    for (uint32_t slot = 0; slot < sched->workers.count; slot++) {
        const struct tsi_sched_worker *worker = sched->workers.items[slot];
        if (worker->peer != TSI_PEER_NONE && !worker->suspect && !worker->draining &&
            tsi_sched_pickle_admits(worker, job) &&
            (is_any || tsi_sched_link_reaches(sched, job, op, task, worker))) {
            const uint64_t missing = tsi_sched_place_lack(sched, job, op, task, slot).bytes;
            // One that is avoided is the last choice among those that have room.
            const uint64_t room = tsi_number_smaller_u64(
                room_for(sched, worker, bytes, tsi_saturate_add(own, missing)),
                tsi_sched_worker_is_avoided(worker) ? slack(0, 0) : UINT64_MAX);
            // Of equals, rather one that has not just refused something.
            sched->scores.items[slot] = room - (worker->refused_until_ns > 0 && room > 1 ? 1 : 0);
            count++;
        }
    }
    return count;
}

uint32_t
tsi_sched_place_roomiest(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                         uint32_t task, uint32_t squeezes)
{
    uint32_t count = score_room(sched, job, op, task, false);
    count = count == 0 ? score_room(sched, job, op, task, true) : count;
    const uint32_t among = count < ROOMIEST ? count : ROOMIEST;
    const uint32_t before = squeezes > 0 ? squeezes - 1 : 0;
    const uint32_t rounds = count == 0 ? 0 : before % among + 1;
    uint32_t best = TSI_SLOT_NONE;
    for (uint32_t i = 0; i < rounds; i++) {
        best = 0;
        for (uint32_t slot = 1; slot < sched->workers.count; slot++) {
            best = sched->scores.items[slot] > sched->scores.items[best] ? slot : best;
        }
        sched->scores.items[best] = 0;
    }
    for (uint32_t slot = 0; slot < sched->workers.count; slot++) {
        sched->scores.items[slot] = 0;
    }
    return best;
}
