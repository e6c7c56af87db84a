// SPDX-License-Identifier: Apache-2.0
//
// The indexes of readers against a search through all inputs of a program.

#include "engine/plan/plan.h"
#include "engine/program/readers.h"
#include "tests/support/graph.h"
#include "tests/support/random.h"

enum { SIDE = 40, SLICES_MAX = 70 };

static struct tess_session session;

static tess_array *
source(const char *function)
{
    tess_result result = {
        .dtype = TESS_F64, .shape = TESS_SHAPE(SIDE, SIDE), .chunks = TESS_CHUNKS(3, 7)};
    return tess_from_function(
        &session, &(tess_apply){.function = function, .results = &result, .result_count = 1});
}

static tess_index
random_range(struct test_random *random)
{
    const int64_t start = test_random_between(random, 0, SIDE - 1);
    const int64_t step = test_random_between(random, 1, 9);
    const int64_t length = test_random_between(random, 0, 12);
    return step % 3 == 0 ? TESS_RANGE(start, start - length, -step)
                         : TESS_RANGE(start, start + length, step);
}

static void
plan_slices(uint64_t seed, struct tsi_plan *plan)
{
    struct test_random random = {seed};
    struct tsi_plan_target targets[SLICES_MAX];
    const int count = (int)test_random_between(&random, 1, SLICES_MAX);
    tess_array *x = source("read");
    for (int i = 0; i < count; i++) {
        const tess_index rows = random_range(&random);
        const tess_index columns = random_range(&random);
        targets[i] = (struct tsi_plan_target){.array = tess_slice(x, TESS_INDEX(rows, columns)),
                                              .mode = TSI_TARGET_DELIVER};
    }
    cr_assert_eq(tsi_plan_make(targets, count, plan, NULL), TESS_OK);
}

static int64_t
count_users(const struct tsi_program *program, int op, int input, uint32_t chunk)
{
    const struct tsi_chunk_op *user = &program->ops[op];
    const struct tsi_chunk_set set = tsi_index_map_users(
        &user->inputs[input].map, &user->loop, &program->ops[user->inputs[input].op].array, chunk);
    return tsi_chunk_set_count(&set);
}

static void
check_chunk(const struct tsi_readers *readers, uint32_t op, uint32_t chunk, uint64_t seed)
{
    const struct tsi_program *program = readers->program;
    const struct tsi_edge_range *range = &readers->ranges[op];
    int64_t missing = 0;
    for (int i = 0; i < program->op_count; i++) {
        for (int k = 0; k < program->ops[i].input_count; k++) {
            missing += program->ops[i].inputs[k].op == op ? count_users(program, i, k, chunk) : 0;
        }
    }
    uint32_t at = tsi_readers_next(readers, op, chunk, range->first);
    for (; at < range->first + range->count; at = tsi_readers_next(readers, op, chunk, at + 1)) {
        missing -= count_users(program, readers->edges[at].op, readers->edges[at].input, chunk);
    }
    if (missing != 0 || at != range->first + range->count) {
        cr_assert_fail("seed %" PRIu64 ": chunk %u of operation %u", seed, chunk, op);
    }
}

Test(readers, the_index_finds_every_user_of_a_chunk)
{
    int indexed = 0;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct tsi_plan plan;
        struct tsi_readers readers;
        REQUIRE(tsi_session_init(&session, NULL));
        plan_slices(seed, &plan);
        REQUIRE(tsi_readers_init(&readers, plan.program));
        for (int op = 0; op < plan.program->op_count; op++) {
            indexed += readers.ranges[op].boxes != NULL;
            for (uint32_t chunk = 0; chunk < plan.program->ops[op].task_count; chunk++) {
                check_chunk(&readers, (uint32_t)op, chunk, seed);
            }
        }
        tsi_plan_fini(&plan);
        tsi_readers_fini(&readers);
        tsi_session_fini(&session);
    }
    cr_assert_gt(indexed, 50);
}

Test(readers, a_kept_chunk_is_found_by_its_key)
{
    static const struct tsi_chunk_op kept = {.work = TSI_WORK_KEPT, .task_count = 10};
    struct tsi_chunk_op ops[] = {kept, kept, kept, kept};
    const uint32_t places[][2] = {{7, 20}, {3, 0}, {7, 0}, {7, 20}};
    for (int i = 0; i < 4; i++) {
        ops[i].kept.job = places[i][0];
        ops[i].kept.base = places[i][1];
    }
    const struct tsi_program program = {.ops = ops, .op_count = 4};
    struct tsi_readers readers;
    cr_assert(tsi_readers_init(&readers, &program));
    for (uint32_t i = 0; i < 9 * 40; i++) {
        const struct tsi_alias *alias = NULL;
        uint32_t left = tsi_readers_aliases(&readers, tsi_key_of(i / 40, i % 40), &alias);
        for (uint32_t op = 0; op < 4; op++) {
            if (places[op][0] == i / 40 && i % 40 - places[op][1] < kept.task_count) {
                REQUIRE(left-- > 0 && alias++->op == op);
            }
        }
        REQUIRE(left == 0);
    }
    tsi_readers_fini(&readers);
}
