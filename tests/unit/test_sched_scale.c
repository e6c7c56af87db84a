// SPDX-License-Identifier: Apache-2.0
//
// What keeps the cost of a task low in a large cluster: the search for the largest queue, offers
// that wake few workers, and frees that share messages.

#include <criterion/criterion.h>

#include "engine/base/check.h"
#include "engine/base/clock.h"
#include "engine/plan/plan.h"
#include "scheduler/core/sched_state.h"
#include "tests/support/graph.h"
#include "tests/support/random.h"

enum { SLOTS = 300, CLIENT = 1, FIRST_WORKER = 2, WORKERS = 500 };

static uint64_t quantities[SLOTS];

static uint64_t
measure(const struct tsi_sched *, uint32_t slot)
{
    return quantities[slot];
}

Test(sched_scale, the_largest_is_found_though_only_increases_are_told)
{
    struct tsi_sched_maxima maxima = {0};
    struct test_random random = {1};
    cr_assert_eq(tsi_sched_maxima_find(&maxima, measure, NULL), TSI_SLOT_NONE);
    for (uint32_t step = 0; step < 100 * SLOTS; step++) {
        const uint32_t slots = step / 100 + 1;
        const uint32_t slot = (uint32_t)test_random_between(&random, 0, slots - 1);
        const uint64_t before = quantities[slot];
        cr_assert(tsi_sched_maxima_reserve(&maxima, slots));
        quantities[slot] = (uint64_t)test_random_between(&random, 0, 2 * (int64_t)slots) / 2;
        if (quantities[slot] > before) {
            tsi_sched_maxima_raise(&maxima, slot, quantities[slot]);
        }
        uint32_t best = 0;
        for (uint32_t i = 1; i < slots; i++) {
            best = quantities[i] > quantities[best] ? i : best;
        }
        if (tsi_sched_maxima_find(&maxima, measure, NULL) !=
            (quantities[best] > 0 ? best : TSI_SLOT_NONE)) {
            cr_assert_fail("step %u", step);
        }
    }
    tsi_sched_maxima_fini(&maxima);
}

// Workers that finish one task at a time, in the order of the assignments.
struct cluster {
    struct tsi_sched *sched;
    uint64_t now_ns;
    TSI_VEC(struct tsi_completion) tasks;
    TSI_VEC(uint32_t) peers; // of those
    size_t frees;
    size_t free_messages;
    bool has_ended;
};

static void
hear(struct cluster *c, const struct tsi_sched_action *action)
{
    for (size_t i = 0; action->kind == TSI_SCHED_ASSIGN && i < action->assign.count; i++) {
        const struct tsi_assignment *task = &action->assign.items[i];
        const struct tsi_completion done = {
            .job = task->job, .task = task->task, .sequence = task->sequence, .duration_us = 100};
        TSI_CHECK(tsi_vec_push(&c->tasks, done) && tsi_vec_push(&c->peers, action->peer));
    }
    if (action->kind == TSI_SCHED_FREE) {
        c->frees += action->free.count;
        c->free_messages++;
    } else if (action->kind == TSI_SCHED_JOB_ENDED) {
        cr_assert_eq(action->ended.status, TESS_OK, "%s", action->ended.text);
        c->has_ended = true;
    }
}

static void
tell(struct cluster *c, struct tsi_sched_event event)
{
    struct tsi_sched_action action;
    event.now_ns = c->now_ns;
    tsi_sched_step(c->sched, &event);
    while (tsi_sched_poll(c->sched, c->now_ns, &action)) {
        hear(c, &action);
    }
}

static void
open_cluster(struct cluster *c)
{
    const struct tsi_sched_config config = tsi_sched_config_default();
    *c = (struct cluster){.sched = tsi_sched_new(&config)};
    cr_assert_not_null(c->sched);
    tell(c, (struct tsi_sched_event){.kind = TSI_SCHED_CLIENT_JOINED, .peer = CLIENT});
    for (uint32_t i = 0; i < WORKERS; i++) {
        tell(c, (struct tsi_sched_event){
                    .kind = TSI_SCHED_WORKER_JOINED,
                    .peer = FIRST_WORKER + i,
                    .worker_joined = {.threads = 4, .memory_bytes = UINT64_MAX, .name = "w"}});
    }
}

static void
close_cluster(struct cluster *c)
{
    const char *broken = NULL;
    cr_assert(tsi_sched_verify(c->sched, true, &broken), "%s", broken);
    tsi_sched_free(c->sched);
    tsi_vec_fini(&c->tasks);
    tsi_vec_fini(&c->peers);
}

static void
submit(struct cluster *c, tess_array *x, struct tsi_plan *plan)
{
    const struct tsi_plan_target target = {.array = x, .mode = TSI_TARGET_KEEP};
    cr_assert_eq(tsi_plan_make(&target, 1, plan, NULL), TESS_OK);
    tell(c, (struct tsi_sched_event){.kind = TSI_SCHED_JOB_SUBMITTED,
                                     .peer = CLIENT,
                                     .job_submitted = {.token = 1, .program = plan->program}});
}

Test(sched_scale, fewer_tasks_than_workers_all_go_to_different_ones)
{
    struct tess_session session;
    struct tsi_plan plan;
    struct cluster c;
    bool has_task[WORKERS] = {false};
    cr_assert(tsi_session_init(&session, NULL));
    open_cluster(&c);
    submit(&c, tess_random_uniform(&session, TESS_SHAPE(WORKERS - 1), TESS_CHUNKS(1), 0.0, 1.0),
           &plan);
    cr_assert_eq(c.peers.count, WORKERS - 1);
    for (size_t i = 0; i < c.peers.count; i++) {
        cr_assert_not(has_task[c.peers.items[i] - FIRST_WORKER]);
        has_task[c.peers.items[i] - FIRST_WORKER] = true;
    }
    close_cluster(&c);
    tsi_plan_fini(&plan);
    tsi_session_fini(&session);
}

Test(sched_scale, the_parts_of_an_exchange_are_all_freed_by_few_messages)
{
    enum { CHUNKS = 100, SIDE = 100 * CHUNKS };
    struct tess_session session;
    struct tsi_plan plan;
    struct cluster c;
    tess_result rows = {
        .dtype = TESS_F64, .shape = TESS_SHAPE(SIDE, SIDE), .chunks = TESS_CHUNKS(100, SIDE)};
    cr_assert(tsi_session_init(&session, NULL));
    session.whole_bytes = 0;
    session.part_bytes = 1;
    open_cluster(&c);
    tess_array *x = tess_from_function(
        &session, &(tess_apply){.function = "read", .results = &rows, .result_count = 1});
    submit(&c, tess_rechunk(x, TESS_CHUNKS(SIDE, 100)), &plan);
    for (size_t i = 0; i < c.tasks.count; i++) {
        const struct tsi_completion done = c.tasks.items[i];
        tell(&c, (struct tsi_sched_event){
                     .kind = TSI_SCHED_TASKS_DONE, .peer = c.peers.items[i], .done = {&done, 1}});
    }
    cr_assert(c.has_ended);
    c.now_ns = tsi_sched_deadline(c.sched);
    cr_assert_leq(c.now_ns, 10 * TSI_MILLISECOND);
    tell(&c, (struct tsi_sched_event){.kind = TSI_SCHED_TICK});
    cr_assert_geq(c.frees, (size_t)CHUNKS + (size_t)CHUNKS * CHUNKS, "every source and part");
    cr_assert_leq(c.free_messages, (size_t)2 * WORKERS);
    close_cluster(&c);
    tsi_plan_fini(&plan);
    tsi_session_fini(&session);
}
