// SPDX-License-Identifier: Apache-2.0
//
// How two workers share the planner's own programs on large chunks.

#include <criterion/criterion.h>
#include <stdlib.h>

#include "engine/plan/plan.h"
#include "tests/support/graph.h"
#include "tests/support/sched_case.h"

enum { SIDE = 8192, WIDTH = 256, CHUNKS = SIDE / WIDTH, OPS_MAX = 64 };

static struct tess_session session;
static struct sched_case c;

// By operation.
struct seen {
    int given[OPS_MAX];   // tasks, to the first worker
    int fetched[OPS_MAX]; // inputs
    int at_once[OPS_MAX]; // the most tasks that a worker had
    size_t held;          // the most chunks, of all operations
};

static void
begin_without_workers(void)
{
    cr_assert(tsi_session_init(&session, NULL));
    session.whole_bytes = 16 << 20;
    sched_case_init(&c, NULL);
    c.shallow = true;
    c.duration_us = 3000;
    sched_case_client(&c);
}

static void
begin(uint64_t memory_bytes)
{
    begin_without_workers();
    sched_case_worker(&c, 1, memory_bytes);
    sched_case_worker(&c, 1, memory_bytes);
}

static void
look(const struct tsi_program *program, struct seen *seen)
{
    for (size_t i = 0; i < c.actions.count; i++) {
        const struct tsi_sched_action *action = &c.actions.items[i];
        for (size_t k = 0; action->kind == TSI_SCHED_ASSIGN && k < action->assign.count; k++) {
            const int op = tsi_program_op_of(program, action->assign.items[k].task);
            seen->given[op] += action->peer == c.workers[0].peer;
            seen->fetched[op] += (int)action->assign.items[k].location_count;
        }
    }
    for (int w = 0; w < 2; w++) {
        int now[OPS_MAX] = {0};
        seen->held = c.workers[w].store.count > seen->held ? c.workers[w].store.count : seen->held;
        for (size_t k = 0; k < c.workers[w].tasks.count; k++) {
            const int op = tsi_program_op_of(program, c.workers[w].tasks.items[k].task);
            seen->at_once[op] += ++now[op] > seen->at_once[op];
        }
    }
}

static struct seen
play(tess_array *x, enum tsi_target_mode mode)
{
    struct tsi_plan plan;
    struct seen seen = {.given = {0}};
    cr_assert_eq(tsi_plan_make(&(struct tsi_plan_target){.array = x, .mode = mode}, 1, &plan, NULL),
                 TESS_OK);
    cr_assert_leq(plan.program->op_count, OPS_MAX);
    const uint32_t job = sched_case_submit(&c, c.client, plan.program);
    for (int quiet = 0; quiet < 3;) {
        quiet = sched_case_work(&c, 1, true) ? 0 : quiet + 1;
        look(plan.program, &seen);
    }
    cr_assert(c.ended == TESS_OK && c.ended_job == job, "%s", c.ended_text);
    plan.program = NULL;
    tsi_plan_fini(&plan);
    return seen;
}

// All columns wait where their common factor is, among the cuts of those that are made.
Test(sched_exchange, both_make_columns_and_neither_gathers_far_ahead)
{
    enum { PRODUCT = 2, SUM = 4 };
    begin(0);
    tess_array *u = tess_ones(&session, TESS_SHAPE(SIDE, 8), TESS_CHUNKS_NONE, TESS_F64);
    tess_array *v = tess_ones(&session, TESS_SHAPE(8, SIDE), TESS_CHUNKS(8, WIDTH), TESS_F64);
    tess_array *rows = tess_rechunk(tess_matmul(u, v), TESS_CHUNKS(WIDTH, SIDE));
    const struct seen seen = play(tess_sum(rows, TESS_AXIS(1)), TSI_TARGET_DELIVER);
    cr_assert(abs(seen.given[PRODUCT] - CHUNKS / 2) <= CHUNKS / 8, "%d columns",
              seen.given[PRODUCT]);
    cr_assert_leq(seen.at_once[SUM], 2, "%d rows", seen.at_once[SUM]);
    sched_case_fini(&c, 0);
    tsi_session_fini(&session);
}

Test(sched_exchange, kept_chunks_stay_where_they_are_when_memory_is_nearly_full)
{
    begin(340 << 20);
    tess_array *x =
        tess_random_normal(&session, TESS_SHAPE(SIDE, SIDE), TESS_CHUNKS(SIDE, WIDTH), 0, 1);
    (void)play(x, TSI_TARGET_KEEP);
    x->kept = true;
    x->kept_job = c.ended_job;
    const struct seen seen = play(tess_sum(x, TESS_AXIS(0)), TSI_TARGET_DELIVER);
    cr_assert_leq(seen.fetched[1], 2, "%d chunks went elsewhere", seen.fetched[1]);
    x->kept = false;
    sched_case_fini(&c, 1);
    tsi_session_fini(&session);
}

Test(sched_exchange, a_tall_factor_does_not_wait_for_the_later_blocks_of_its_product)
{
    begin(0);
    tess_array *x = tess_random_normal(&session, TESS_SHAPE(1024 * SIDE, 2 * WIDTH),
                                       TESS_CHUNKS(SIDE, WIDTH), 0, 1);
    const struct seen seen =
        play(tess_sum(tess_matmul(tess_transpose(x, TESS_REVERSED), x), TESS_AXES_ALL),
             TSI_TARGET_DELIVER);
    cr_assert_leq(seen.held, 256, "%zu chunks at once, where x has 2,048", seen.held);
    sched_case_fini(&c, 0);
    tsi_session_fini(&session);
}

// Finishes all tasks of the operations before `end` that the first worker gets, and counts those
// of the last one.
static int
finish_before(const struct tsi_program *program, int end)
{
    struct sched_case_worker *worker = &c.workers[0];
    int count = 0;
    for (int poll = 0; poll < 1000; poll++) {
        sched_case_hear(&c);
        for (size_t k = worker->tasks.count; k-- > 0;) {
            const int op = tsi_program_op_of(program, worker->tasks.items[k].task);
            if (op < end) {
                count += op == end - 1;
                sched_case_finish(&c, worker, k);
            }
        }
    }
    return count;
}

Test(sched_exchange, reads_wait_for_a_task_that_leaves_no_room_for_another_like_it)
{
    // A block of the product takes 4 chunks of 7 MiB, and makes 18 MiB.
    enum { ROWS = 1600, COLUMNS = 115680, PRODUCT = 2, CHUNKS_OF_BLOCK = 4 };
    begin_without_workers();
    sched_case_worker(&c, 2, 110 << 20);
    tess_array *x =
        tess_random_normal(&session, TESS_SHAPE(ROWS, COLUMNS), TESS_CHUNKS(8, COLUMNS), 0, 1);
    tess_array *thin = tess_random_normal(&session, TESS_SHAPE(20, ROWS), TESS_CHUNKS(20, 8), 0, 1);
    const struct tsi_plan_target target = {.array = tess_matmul(thin, x),
                                           .mode = TSI_TARGET_DELIVER};
    struct tsi_plan plan;
    cr_assert_eq(tsi_plan_make(&target, 1, &plan, NULL), TESS_OK);
    cr_assert_eq(plan.program->ops[PRODUCT].work, TSI_WORK_MATMUL);
    sched_case_submit(&c, c.client, plan.program);

    const int made = finish_before(plan.program, PRODUCT);

    cr_assert(made >= CHUNKS_OF_BLOCK && made <= 2 * CHUNKS_OF_BLOCK, "%d chunks were made", made);
    sched_case_play(&c);
    cr_assert_eq(c.ended, TESS_OK);
    plan.program = NULL;
    tsi_plan_fini(&plan);
    sched_case_fini(&c, 0);
    tsi_session_fini(&session);
}
