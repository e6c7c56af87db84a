// SPDX-License-Identifier: Apache-2.0
//
// Time advances in ticks. In each tick a worker reports its finished tasks in one message and
// starts those whose inputs have arrived. It fetches inputs one after the other, at the speed of
// its link.
//
// The core is polled after every message, and takes no virtual time. That is its worst case: a real
// scheduler that falls behind handles many messages per run of its policy. Its actions are copied
// while the clock runs, as a daemon would encode them, and are carried out afterwards.

#include "bench/bench_swarm.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#include "bench/bench.h"
#include "engine/base/check.h"
#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/vec.h"
#include "scheduler/core/sched.h"

#define TICK_NS TSI_MILLISECOND
#define HEARTBEAT_NS TSI_SECOND
#define STALL_NS (600 * TSI_SECOND) // without a finished task, after which the job counts as hung

enum {
    CLIENT = 1,
    FIRST_PEER = 2, // a worker's peer is this, plus its index, plus a multiple of their count
    LINK_BYTES_PER_NS = 3, // 25 Gbit/s; a thread makes one byte per nanosecond
    TASK_NS = 20000,
    VICTIM_STEP = 7,
};

struct task {
    uint32_t task;
    uint32_t sequence; // 0: it was given back
    uint64_t due_ns;   // when its inputs have arrived, or when it ends
    uint32_t duration_us;
    uint32_t fragile; // one more than an input that comes from the next victim; 0: none does
};

struct queue {
    TSI_VEC(struct task) tasks;
    size_t first;
};

struct worker {
    uint32_t peer;
    uint64_t link_free_ns;
    uint64_t spoke_ns;
    struct queue ready;
    struct queue fetching;
    TSI_VEC(struct task) running;
};

// An action for a worker: `count` assignments, or sequences to retract.
struct order {
    uint32_t peer;
    bool is_retraction;
    size_t count;
};

struct swarm {
    const struct bench_swarm_config *config;
    const struct tsi_program *program;
    struct bench_swarm_costs *costs;
    struct tsi_sched *sched;
    struct worker *workers;
    uint64_t *due_ns; // of each worker's next turn
    uint64_t now_ns;
    uint64_t core_ns;     // of real time
    uint64_t progress_ns; // when a task finished last
    uint64_t loss_ns;     // when the next worker is lost; 0: when half of the tasks are done
    uint32_t victim;      // its index
    uint32_t job;
    tess_status status;
    TSI_VEC(struct order) orders;
    TSI_VEC(struct tsi_assignment) assignments;
    TSI_VEC(struct tsi_location) locations;
    TSI_VEC(uint32_t) sequences;
    TSI_VEC(struct tsi_completion) done;
    TSI_VEC(struct tsi_sched_event) returns; // of attempts, still to be sent
};

static void
require(bool has_memory)
{
    TSI_CHECK(has_memory);
}

#define APPEND(vec, from, number)                                                                  \
    do {                                                                                           \
        for (size_t at = 0; at < (number); at++) {                                                 \
            require(tsi_vec_push(vec, (from)[at]));                                                \
        }                                                                                          \
    } while (0)

static void
copy_assignments(struct swarm *swarm, const struct tsi_assignments *batch)
{
    APPEND(&swarm->assignments, batch->items, batch->count);
    APPEND(&swarm->locations, batch->locations, batch->location_count);
}

static void
copy_action(struct swarm *swarm, const struct tsi_sched_action *action)
{
    swarm->costs->messages++;
    if (action->kind == TSI_SCHED_ASSIGN) {
        copy_assignments(swarm, &action->assign);
        const struct order order = {action->peer, false, action->assign.count};
        require(tsi_vec_push(&swarm->orders, order));
    } else if (action->kind == TSI_SCHED_RETRACT) {
        APPEND(&swarm->sequences, action->retract.sequences, action->retract.count);
        const struct order order = {action->peer, true, action->retract.count};
        require(tsi_vec_push(&swarm->orders, order));
    } else if (action->kind == TSI_SCHED_JOB_ACCEPTED) {
        swarm->job = action->job;
    } else if (action->kind == TSI_SCHED_JOB_ENDED) {
        swarm->status = action->ended.status;
        if (swarm->status != TESS_OK) {
            bench_fail("%s", action->ended.text);
        }
    }
}

static uint64_t
bytes_of(const struct swarm *swarm, uint32_t task)
{
    const struct tsi_chunk_op *op = &swarm->program->ops[tsi_program_op_of(swarm->program, task)];
    return tsi_chunk_op_bytes(op, task - op->task_base);
}

static void
enqueue(struct queue *queue, struct task task)
{
    if (queue->first > 0 && queue->first >= queue->tasks.count / 2) {
        queue->tasks.count -= queue->first;
        memmove(queue->tasks.items, queue->tasks.items + queue->first,
                queue->tasks.count * sizeof task);
        queue->first = 0;
    }
    require(tsi_vec_push(&queue->tasks, task));
}

static void
accept_task(struct swarm *swarm, struct worker *worker, const struct tsi_assignment *assignment,
            const struct tsi_location *locations)
{
    struct task task = {
        .task = assignment->task,
        .sequence = assignment->sequence,
        .duration_us = (uint32_t)((TASK_NS + bytes_of(swarm, assignment->task)) / 1000),
    };
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < assignment->location_count; i++) {
        bytes += bytes_of(swarm, tsi_key_task(locations[i].key));
        if (locations[i].peer == swarm->workers[swarm->victim].peer) {
            task.fragile = tsi_key_task(locations[i].key) + 1;
        }
    }
    if (bytes > 0) {
        worker->link_free_ns =
            tsi_number_larger_u64(worker->link_free_ns, swarm->now_ns) + bytes / LINK_BYTES_PER_NS;
        task.due_ns = worker->link_free_ns;
    }
    enqueue(bytes > 0 ? &worker->fetching : &worker->ready, task);
}

// Ends a task that has not started. If it was retracted, `input` and `peer` are 0.
static void
give_back(struct swarm *swarm, const struct worker *worker, struct task *task, tsi_key input,
          uint32_t peer)
{
    const struct tsi_sched_event event = {
        .kind = TSI_SCHED_ATTEMPT_ENDED,
        .peer = worker->peer,
        .attempt = {.job = swarm->job,
                    .task = task->task,
                    .sequence = task->sequence,
                    .end = input == 0 ? TSI_ATTEMPT_RETRACTED : TSI_ATTEMPT_FETCH_FAILED,
                    .status = input == 0 ? TESS_OK : TESS_ELOST,
                    .input = input,
                    .peer = peer}};
    require(tsi_vec_push(&swarm->returns, event));
    task->sequence = 0;
}

static void
retract(struct swarm *swarm, const struct worker *worker, struct queue *queue, uint32_t sequence)
{
    for (size_t i = queue->tasks.count; i-- > queue->first;) {
        if (queue->tasks.items[i].sequence == sequence) {
            give_back(swarm, worker, &queue->tasks.items[i], 0, TSI_PEER_NONE);
            return;
        }
    }
}

static void
carry_out_orders(struct swarm *swarm)
{
    const struct tsi_assignment *assignment = swarm->assignments.items;
    const struct tsi_location *locations = swarm->locations.items;
    const uint32_t *sequence = swarm->sequences.items;
    for (size_t i = 0; i < swarm->orders.count; i++) {
        const struct order order = swarm->orders.items[i];
        const uint32_t index = (order.peer - FIRST_PEER) % swarm->config->workers;
        struct worker *worker = &swarm->workers[index];
        for (size_t k = 0; k < order.count && order.is_retraction; k++, sequence++) {
            retract(swarm, worker, &worker->ready, *sequence);
            retract(swarm, worker, &worker->fetching, *sequence);
        }
        for (size_t k = 0; k < order.count && !order.is_retraction; k++, assignment++) {
            accept_task(swarm, worker, assignment, locations);
            locations += assignment->location_count;
        }
        swarm->due_ns[index] = 0;
    }
    tsi_vec_clear(&swarm->orders);
    tsi_vec_clear(&swarm->assignments);
    tsi_vec_clear(&swarm->locations);
    tsi_vec_clear(&swarm->sequences);
}

static void
tell(struct swarm *swarm, struct tsi_sched_event event)
{
    struct tsi_sched_action action;
    event.now_ns = swarm->now_ns;
    swarm->costs->messages += event.kind != TSI_SCHED_TICK ? 1 : 0;
    const uint64_t start = tsi_clock_ns();
    tsi_sched_step(swarm->sched, &event);
    while (tsi_sched_poll(swarm->sched, swarm->now_ns, &action)) {
        copy_action(swarm, &action);
    }
    swarm->core_ns += tsi_clock_ns() - start;
    carry_out_orders(swarm);
}

static void
join(struct swarm *swarm, struct worker *worker, uint32_t peer)
{
    worker->peer = peer;
    worker->link_free_ns = 0;
    worker->spoke_ns = swarm->now_ns;
    worker->ready.first = worker->ready.tasks.count = 0;
    worker->fetching.first = worker->fetching.tasks.count = 0;
    worker->running.count = 0;
    tell(swarm,
         (struct tsi_sched_event){.kind = TSI_SCHED_WORKER_JOINED,
                                  .peer = peer,
                                  .worker_joined = {.threads = swarm->config->threads,
                                                    .memory_bytes = swarm->config->memory_bytes,
                                                    .spill_bytes = swarm->config->spill_bytes,
                                                    .name = "worker"}});
}

// Fails the fetches from the victim that have not arrived, and replaces it.
static void
lose_worker(struct swarm *swarm)
{
    const uint32_t count = swarm->config->workers;
    TSI_CHECK(count > 0);
    struct worker *victim = &swarm->workers[swarm->victim];
    for (uint32_t i = 0; i < count; i++) {
        struct queue *queue = &swarm->workers[i].fetching;
        for (size_t k = queue->first; k < queue->tasks.count; k++) {
            struct task *task = &queue->tasks.items[k];
            if (task->sequence != 0 && task->fragile != 0 && task->due_ns > swarm->now_ns) {
                give_back(swarm, &swarm->workers[i], task,
                          tsi_key_of(swarm->job, task->fragile - 1), victim->peer);
            }
            task->fragile = 0;
        }
    }
    swarm->victim = (swarm->victim + VICTIM_STEP) % count;
    swarm->costs->workers_lost++;
    swarm->loss_ns = swarm->now_ns + (uint64_t)(3600.0 * (double)TSI_SECOND /
                                                (swarm->config->lost_per_worker_hour * count));
    tell(swarm, (struct tsi_sched_event){.kind = TSI_SCHED_WORKER_LEFT,
                                         .peer = victim->peer,
                                         .worker_left = {.text = "its connection broke"}});
    join(swarm, victim, victim->peer + count);
}

static void
report(struct swarm *swarm, struct worker *worker)
{
    size_t kept = 0;
    tsi_vec_clear(&swarm->done);
    for (size_t i = 0; i < worker->running.count; i++) {
        const struct task task = worker->running.items[i];
        if (task.due_ns > swarm->now_ns) {
            worker->running.items[kept++] = task;
            continue;
        }
        const struct tsi_completion done = {.job = swarm->job,
                                            .task = task.task,
                                            .sequence = task.sequence,
                                            .duration_us = task.duration_us,
                                            .bytes = bytes_of(swarm, task.task)};
        require(tsi_vec_push(&swarm->done, done));
    }
    worker->running.count = kept;
    if (swarm->done.count > 0) {
        swarm->costs->tasks_run += swarm->done.count;
        worker->spoke_ns = swarm->progress_ns = swarm->now_ns;
        tell(swarm, (struct tsi_sched_event){.kind = TSI_SCHED_TASKS_DONE,
                                             .peer = worker->peer,
                                             .done = {swarm->done.items, swarm->done.count}});
    } else if (swarm->now_ns >= worker->spoke_ns + HEARTBEAT_NS) {
        worker->spoke_ns = swarm->now_ns;
        tell(swarm, (struct tsi_sched_event){.kind = TSI_SCHED_WORKER_HEARD, .peer = worker->peer});
    }
}

// Starts what can start, and returns when the next task of the queue can if a thread is free.
static uint64_t
start_tasks(const struct swarm *swarm, struct worker *worker, struct queue *queue)
{
    for (; queue->first < queue->tasks.count; queue->first++) {
        struct task task = queue->tasks.items[queue->first];
        if (task.sequence == 0) {
            continue;
        }
        if (worker->running.count == (size_t)swarm->config->threads) {
            break;
        }
        if (task.due_ns > swarm->now_ns) {
            return task.due_ns;
        }
        task.due_ns = swarm->now_ns + (uint64_t)task.duration_us * 1000;
        require(tsi_vec_push(&worker->running, task));
    }
    return UINT64_MAX;
}

// Returns when the worker needs its next turn.
static uint64_t
take_turn(struct swarm *swarm, struct worker *worker)
{
    report(swarm, worker);
    uint64_t due_ns = worker->spoke_ns + HEARTBEAT_NS;
    due_ns = tsi_number_smaller_u64(due_ns, start_tasks(swarm, worker, &worker->fetching));
    (void)start_tasks(swarm, worker, &worker->ready);
    for (size_t i = 0; i < worker->running.count; i++) {
        due_ns = tsi_number_smaller_u64(due_ns, worker->running.items[i].due_ns);
    }
    return due_ns;
}

static void
tick(struct swarm *swarm)
{
    swarm->now_ns += TICK_NS;
    if (swarm->loss_ns == 0 ? swarm->costs->tasks_run >= swarm->program->task_count / 2
                            : swarm->now_ns >= swarm->loss_ns) {
        lose_worker(swarm);
    }
    for (size_t i = 0; i < swarm->returns.count; i++) {
        tell(swarm, swarm->returns.items[i]);
    }
    tsi_vec_clear(&swarm->returns);
    for (uint32_t i = 0; i < swarm->config->workers; i++) {
        if (swarm->due_ns[i] <= swarm->now_ns) {
            swarm->due_ns[i] = take_turn(swarm, &swarm->workers[i]);
        }
    }
    if (tsi_sched_deadline(swarm->sched) <= swarm->now_ns) {
        tell(swarm, (struct tsi_sched_event){.kind = TSI_SCHED_TICK});
    }
}

static void
play(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->config->workers; i++) {
        join(swarm, &swarm->workers[i], FIRST_PEER + i);
    }
    tell(swarm, (struct tsi_sched_event){.kind = TSI_SCHED_CLIENT_JOINED, .peer = CLIENT});
    tell(swarm, (struct tsi_sched_event){.kind = TSI_SCHED_JOB_SUBMITTED,
                                         .peer = CLIENT,
                                         .job_submitted = {.token = 1, .program = swarm->program}});
    while (swarm->status == TESS_RUNNING && swarm->now_ns < swarm->progress_ns + STALL_NS) {
        tick(swarm);
    }
    if (swarm->status == TESS_RUNNING) {
        bench_fail("the job hangs after %llu tasks", (unsigned long long)swarm->costs->tasks_run);
    }
}

static double
cpu_seconds(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

static uint64_t
peak_bytes(void)
{
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_SELF, &usage);
    return (uint64_t)usage.ru_maxrss << 10;
}

static void
fini(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->config->workers; i++) {
        tsi_vec_fini(&swarm->workers[i].ready.tasks);
        tsi_vec_fini(&swarm->workers[i].fetching.tasks);
        tsi_vec_fini(&swarm->workers[i].running);
    }
    tsi_vec_fini(&swarm->orders);
    tsi_vec_fini(&swarm->assignments);
    tsi_vec_fini(&swarm->locations);
    tsi_vec_fini(&swarm->sequences);
    tsi_vec_fini(&swarm->done);
    tsi_vec_fini(&swarm->returns);
    tsi_free(swarm->workers);
    tsi_free(swarm->due_ns);
    tsi_sched_free(swarm->sched);
}

bool
bench_swarm_run(const struct bench_swarm_config *config, const struct tsi_program *program,
                struct bench_swarm_costs *costs)
{
    const struct tsi_sched_config sched_config = tsi_sched_config_default();
    struct swarm swarm = {.config = config,
                          .program = program,
                          .costs = costs,
                          .sched = tsi_sched_new(&sched_config),
                          .workers = tsi_calloc(config->workers, sizeof *swarm.workers),
                          .due_ns = tsi_calloc(config->workers, sizeof *swarm.due_ns),
                          .status = TESS_RUNNING};
    require(swarm.sched != NULL && swarm.workers != NULL && swarm.due_ns != NULL);
    *costs = (struct bench_swarm_costs){0};
    const uint64_t bytes_before = peak_bytes();
    const double cpu_before = cpu_seconds();
    const uint64_t start_ns = tsi_clock_ns();
    play(&swarm);
    // The processor's clock is too slow to read for each message, so its time is apportioned.
    costs->cpu_seconds =
        (cpu_seconds() - cpu_before) * (double)swarm.core_ns / (double)(tsi_clock_ns() - start_ns);
    costs->memory_bytes = peak_bytes() - bytes_before;
    costs->virtual_seconds = (double)swarm.now_ns / (double)TSI_SECOND;
    fini(&swarm);
    return swarm.status == TESS_OK;
}
