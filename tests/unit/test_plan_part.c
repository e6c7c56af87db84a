// SPDX-License-Identifier: Apache-2.0
//
// Moves: where they are put, how they cut, and that nobody reads much more than he uses then. That
// results stay the same is for tests/api/test_parts.c.

#include "engine/plan/plan.h"
#include "engine/program/move.h"
#include "tests/support/graph.h"

static struct tess_session session;
static struct tsi_plan plan;
static struct tsi_error error;

static void
set_up(void)
{
    cr_assert(tsi_session_init(&session, NULL));
    session.whole_bytes = 0;
    session.part_bytes = 1;
    plan = (struct tsi_plan){0};
}

static void
tear_down(void)
{
    tsi_plan_fini(&plan);
    tsi_session_fini(&session);
}

TestSuite(plan_part, .init = set_up, .fini = tear_down);

static const struct tsi_program *
plan_one(tess_array *x)
{
    const struct tsi_plan_target target = {.array = x, .mode = TSI_TARGET_DELIVER};
    cr_assert_eq(tess_array_status(x), TESS_OK, "%s", tess_array_error(x));
    tsi_plan_fini(&plan);
    cr_assert_eq(tsi_plan_make(&target, 1, &plan, &error), TESS_OK, "%s", error.text);
    return plan.program;
}

// Those that the planner put in: what the program asks for can be a move as well.
static int
count_moves(const struct tsi_program *program)
{
    int count = 0;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *const op = &program->ops[i];
        count += tsi_chunk_op_is_move(op) && strcmp(op->label, "move") == 0;
    }
    return count;
}

// A product, which is an array of its own, in columns.
static tess_array *
columns(int64_t rows, int64_t count, int64_t width)
{
    tess_array *u = tess_ones(&session, TESS_SHAPE(rows, 2), TESS_CHUNKS_NONE, TESS_F64);
    tess_array *v = tess_ones(&session, TESS_SHAPE(2, count), TESS_CHUNKS(2, width), TESS_F64);
    return tess_matmul(u, v);
}

// Elements from the first to the last that a chunk of the loop uses, on all axes.
static int64_t
elements_used(const struct tsi_chunk_op *op, const struct tsi_input *input, int64_t chunk)
{
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    int64_t used = 1;
    tsi_grid_box(&op->loop, chunk, start, size);
    for (int a = 0; a < input->map.ndim; a++) {
        const struct tsi_map_axis *const rule = &input->map.axis[a];
        used *= rule->axis < 0 ? 1 : llabs(rule->stride) * (size[rule->axis] - 1) + 1;
    }
    return used;
}

static int64_t
elements_touched(const struct tsi_program *program, const struct tsi_chunk_op *op,
                 const struct tsi_input *input, int64_t chunk)
{
    const struct tsi_grid *const source = &program->ops[input->op].array;
    struct tsi_chunk_set set = tsi_index_map_deps(&input->map, &op->loop, source, chunk);
    int64_t touched = 0;
    int64_t next = 0;
    while (tsi_chunk_set_next(&set, &next)) {
        int64_t start[TESS_NDIM_MAX];
        int64_t size[TESS_NDIM_MAX];
        touched += tsi_grid_box(source, next, start, size);
    }
    return touched;
}

// What reads elements of chunks that tasks make, and is no move itself, must use all that it
// touches of what was cut for it.
static void
expect_little_is_touched(const char *what, tess_array *x)
{
    const struct tsi_program *const program = plan_one(x);
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *const op = &program->ops[i];
        for (int k = 0; k < op->input_count && op->work == TSI_WORK_TILE; k++) {
            const struct tsi_input *const input = &op->inputs[k];
            for (int64_t chunk = 0; chunk < op->task_count && !tsi_chunk_op_is_move(op); chunk++) {
                const int64_t used = elements_used(op, input, chunk);
                const int64_t touched = elements_touched(program, op, input, chunk);
                cr_assert(touched <= 2 * used, "%s: chunk %lld of %s uses %lld of %lld", what,
                          (long long)chunk, op->label, (long long)used, (long long)touched);
            }
        }
    }
}

Test(plan_part, columns_that_are_read_as_rows_are_cut_into_squares)
{
    tess_array *x = columns(40, 60, 6);
    tess_array *rows = tess_sum(tess_rechunk(x, TESS_CHUNKS(5, 60)), TESS_AXIS(1));
    const struct tsi_program *const program = plan_one(rows);
    cr_assert_eq(count_moves(program), 1);
    const struct tsi_chunk_op *const reader = &program->ops[program->op_count - 1];
    const struct tsi_chunk_op *const move = &program->ops[reader->inputs[0].op];
    cr_assert(tsi_chunk_op_is_move(move));
    cr_assert_eq(move->array.axis[0].count, 8);
    cr_assert_eq(move->array.axis[1].count, 10);
    cr_assert(move->array.axis[0].bounds == NULL && move->array.axis[1].bounds == NULL);
}

Test(plan_part, nothing_is_cut_that_a_task_may_have_whole)
{
    tess_array *x = columns(40, 60, 6);
    tess_array *rows = tess_sum(tess_rechunk(x, TESS_CHUNKS(5, 60)), TESS_AXIS(1));
    session.whole_bytes = 40 * 60 * 8;
    cr_assert_eq(count_moves(plan_one(rows)), 0);
    session.whole_bytes--;
    cr_assert_eq(count_moves(plan_one(rows)), 1);
}

Test(plan_part, what_is_used_whole_is_not_cut)
{
    tess_array *x = columns(40, 60, 6);
    cr_assert_eq(count_moves(plan_one(tess_sum(x, TESS_AXIS(0)))), 0);
    cr_assert_eq(count_moves(plan_one(tess_add(x, x))), 0);
    cr_assert_eq(count_moves(plan_one(tess_transpose(x, TESS_REVERSED))), 0);
    cr_assert_eq(count_moves(plan_one(tess_rechunk(x, TESS_CHUNKS(40, 12)))), 0);
}

Test(plan_part, two_readers_of_the_same_parts_share_them)
{
    tess_array *rows = tess_rechunk(columns(40, 60, 6), TESS_CHUNKS(5, 60));
    tess_array *both = tess_add(tess_sum(rows, TESS_AXIS(1)), tess_max(rows, TESS_AXIS(1)));
    cr_assert_eq(count_moves(plan_one(both)), 1);
}

Test(plan_part, little_more_is_touched_than_used)
{
    tess_array *x = columns(41, 60, 7);
    expect_little_is_touched("rows", tess_rechunk(x, TESS_CHUNKS(5, 60)));
    expect_little_is_touched("shifted", tess_rechunk(x, TESS_CHUNKS(1, 13)));
    expect_little_is_touched(
        "turned", tess_add(tess_transpose(tess_slice(x, TESS_INDEX(TESS_RANGE(0, 41, 1),
                                                                   TESS_RANGE(40, -1, -1))),
                                          TESS_REVERSED),
                           tess_scalar_int(&session, 1)));
    expect_little_is_touched("one row",
                             tess_slice(x, TESS_INDEX(TESS_AT(17), TESS_RANGE(3, 50, 1))));
    expect_little_is_touched(
        "backwards", tess_rechunk(tess_slice(x, TESS_INDEX(TESS_RANGE(TESS_OPEN, TESS_OPEN, -1),
                                                           TESS_RANGE(TESS_OPEN, TESS_OPEN, -2))),
                                  TESS_CHUNKS(3, 30)));
}

// Parts of one element would be as many as the array has; an array in between has larger ones.
Test(plan_part, an_array_goes_between_where_parts_would_be_small)
{
    tess_array *x = columns(512, 512, 1);
    session.part_bytes = 128;
    session.whole_bytes = 64 << 10;
    const struct tsi_program *const program = plan_one(tess_rechunk(x, TESS_CHUNKS(1, 512)));
    cr_assert_eq(count_moves(program), 2);
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *const op = &program->ops[i];
        if (tsi_chunk_op_is_move(op)) {
            cr_assert_geq(tsi_chunk_op_bytes_max(op), 128);
            cr_assert_leq(op->task_count, 512 * 512 * 8 / 128);
        }
    }
}

Test(plan_part, small_parts_are_cut_out_of_several_chunks_where_a_task_may_have_those)
{
    session.part_bytes = 128 << 10;
    session.whole_bytes = 64 << 20;
    const struct tsi_program *const program =
        plan_one(tess_rechunk(columns(1 << 15, 4096, 1), TESS_CHUNKS(1024, 4096)));
    const struct tsi_grid *const parts = &program->ops[program->op_count - 2].array;
    cr_assert_eq(count_moves(program), 1);
    cr_assert_eq(parts->axis[0].count, 32, "each has one reader");
    cr_assert_eq(parts->axis[1].count, 4096 / 16);
}

Test(plan_part, the_parts_of_a_shuffle_do_not_depend_on_the_numbers_of_chunks)
{
    enum { SIDE = 1 << 16 };
    session.part_bytes = 128 << 10;
    session.whole_bytes = 256 << 20;
    for (int64_t width = 1; width <= 4; width *= 2) {
        const struct tsi_program *const program =
            plan_one(tess_rechunk(columns(SIDE, SIDE, width), TESS_CHUNKS(width, SIDE)));
        cr_assert_eq(count_moves(program), 3);
        cr_assert_eq(program->ops[program->op_count - 3].task_count, 512 * 512);
    }
}

Test(plan_part, a_transposed_copy_is_not_taken_for_parts_of_the_same_cut)
{
    tess_array *x = columns(64, 64, 8);
    const struct tsi_plan_target targets[] = {
        {.array = tess_rechunk(tess_transpose(x, TESS_REVERSED), TESS_CHUNKS(8, 8))},
        {.array = tess_rechunk(x, TESS_CHUNKS(8, 64))}};
    session.whole_bytes = (uint64_t)2 * 64 * 8 * 8;
    cr_assert_eq(tsi_plan_make(targets, 2, &plan, &error), TESS_OK, "%s", error.text);
    cr_assert(plan.target_ops[0] < plan.target_ops[1]);
    cr_assert_eq(count_moves(plan.program), 1);
    cr_assert_neq(plan.program->ops[plan.target_ops[1]].inputs[0].op, plan.target_ops[0]);
}

// Parts of the usual size would be half a billion tasks.
Test(plan_part, parts_of_a_huge_array_grow_as_far_as_the_memory_allows)
{
    enum { CHUNKS = 100000, WIDTH = 36, SIDE = CHUNKS * WIDTH };
    tess_result rows = {
        .dtype = TESS_F64, .shape = TESS_SHAPE(SIDE, SIDE), .chunks = TESS_CHUNKS(WIDTH, SIDE)};
    tess_array *x = tess_from_function(
        &session, &(tess_apply){.function = "read", .results = &rows, .result_count = 1});
    session.part_bytes = 128 << 10;
    session.fetched_bytes = 16 << 20;
    for (uint64_t room = 256 << 20; room <= UINT64_C(64) << 30; room *= 256) {
        session.whole_bytes = room;
        const struct tsi_program *program = plan_one(tess_rechunk(x, TESS_CHUNKS(SIDE, WIDTH)));
        cr_assert_leq(count_moves(program), room > UINT64_C(2) << 30 ? 3 : 7);
        cr_assert_leq(program->task_count, room > UINT64_C(2) << 30 ? 100000000 : 300000000);
        for (int i = 1; i < program->op_count - 1; i++) {
            cr_assert_leq(tsi_chunk_op_bytes_max(&program->ops[i]), room / 2);
        }
    }
}
