// SPDX-License-Identifier: Apache-2.0
//
// Several arrays that are persisted in one compute, and persisted copies of arrays that stay lazy.

#include "tests/support/api.h"

enum { COUNT = 10 };

static double source[COUNT];

static void
fill_source(double first)
{
    for (int i = 0; i < COUNT; i++) {
        source[i] = first + i;
    }
}

static tess_array *
read_source(tess_session *s)
{
    return tess_from_memory(s, source, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(3));
}

// Element i of `x` is first + i·step.
static void
expect_line(tess_array *x, double first, double step)
{
    double *have = compute(tess_cast(x, TESS_F64));
    for (int i = 0; i < COUNT; i++) {
        cr_assert_eq(have[i], first + i * step, "element %d is %g", i, have[i]);
    }
    free(have);
}

// Frees the array that is being persisted, and computes another in its session.
static int
use_session(void *user, tess_future *future)
{
    tess_array *x = user;
    tess_session *s = tess_array_session(x);
    tess_array_free(x);
    expect_line(read_source(s), 0, 1);
    return tess_future_wait(future, -1) == TESS_OK;
}

Test(api_persist, the_session_may_be_used_during_a_wait_of_the_caller)
{
    tess_session *s = open_embedded(2);
    fill_source(0);
    tess_array *x = tess_add(read_source(s), read_source(s));
    tess_array *kept = NULL;

    cr_assert(tess_persisted_with(&x, &kept, 1, use_session, x) == TESS_OK);

    fill_source(100);
    expect_line(kept, 0, 2);
    tess_session_close(s);
}

Test(api_persist, many_takes_duplicates_persisted_arrays_and_inputs_of_each_other)
{
    tess_session *s = open_embedded(2);
    fill_source(0);
    tess_array *x = read_source(s);
    tess_array *before = tess_negative(x);
    cr_assert_eq(tess_persist(before), TESS_OK);
    tess_array *twice = tess_add(x, x);
    tess_array *thrice = tess_add(twice, x);
    tess_array *half = tess_cast(x, TESS_F16);
    tess_array *const all[] = {thrice, before, twice, thrice, half};
    cr_assert_eq(tess_persist_many(all, 5), TESS_OK, "%s", tess_session_error(s));
    fill_source(100);
    expect_line(before, 0, -1);
    expect_line(twice, 0, 2);
    expect_line(thrice, 0, 3);
    expect_line(half, 0, 1);

    tess_release(twice);
    expect_line(twice, 200, 2);
    expect_line(thrice, 0, 3);
    tess_release(thrice);
    expect_line(thrice, 300, 3);
    expect_line(half, 0, 1);
    tess_session_close(s);
}

Test(api_persist, shared_input_runs_once)
{
    tess_session *s = open_embedded(2);
    tess_array *a = tess_random_normal(s, TESS_SHAPE(8, 8), TESS_CHUNKS(2, 2), 0, 1);
    tess_array *product = tess_matmul(a, a);
    tess_array *const both[] = {tess_negative(product), tess_abs(product)};
    cr_assert_eq(tess_persist(both[0]), TESS_OK);
    const uint64_t of_one = tess_session_report(s).tasks;
    tess_release(both[0]);
    cr_assert_eq(tess_persist_many(both, 2), TESS_OK);
    cr_assert_eq(tess_session_report(s).tasks, of_one + 16);
    tess_session_close(s);
}

// Two expressions of the same elements are one operation of the job.
Test(api_persist, arrays_with_the_same_chunks_are_released_separately)
{
    tess_session *s = open_embedded(2);
    fill_source(0);
    tess_array *x = tess_negative(read_source(s));
    tess_array *const both[] = {x, tess_rechunk(tess_rechunk(x, TESS_CHUNKS(4)), TESS_CHUNKS(3)),
                                tess_abs(x)};
    cr_assert_eq(tess_persist_many(both, 3), TESS_OK);
    fill_source(100);
    tess_release(both[0]);
    expect_line(both[1], 0, -1);
    expect_line(both[0], -100, -1);
    tess_session_close(s);
}

Test(api_persist, an_expression_that_is_built_later_reads_its_source)
{
    tess_session *s = open_embedded(2);
    fill_source(0);
    tess_array *x = read_source(s);
    tess_array *kept = tess_negative(x);
    cr_assert_eq(tess_persist(kept), TESS_OK);
    fill_source(100);
    expect_line(tess_negative(x), -100, -1);
    expect_line(tess_negative(kept), 0, 1);
    tess_session_close(s);
}

Test(api_persist, persisted_leaves_its_arguments_lazy)
{
    tess_session *s = open_embedded(2);
    tess_session *other = open_embedded(1);
    fill_source(0);
    tess_array *x = read_source(s);
    tess_array *const lazy[] = {x, tess_cast(x, TESS_C64), tess_cast(x, TESS_BF16), x,
                                tess_ones(s, TESS_SHAPE(COUNT), TESS_CHUNKS(4), TESS_I8)};
    tess_array *kept[5];
    cr_assert_eq(tess_persisted(lazy, kept, 5), TESS_OK, "%s", tess_session_error(s));
    fill_source(100);
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(tess_array_dtype(kept[i]), tess_array_dtype(lazy[i]));
        expect_line(tess_real(kept[i]), 0, 1);
        expect_line(tess_real(lazy[i]), 100, 1);
    }
    tess_array_free(kept[0]);
    expect_line(kept[3], 0, 1);
    tess_release(kept[3]);
    expect_line(kept[3], 100, 1);
    expect_line(tess_array_copy_to(other, kept[4], NULL), 1, 0);
    tess_array *again = NULL;
    cr_assert_eq(tess_persisted(&kept[1], &again, 1), TESS_OK);
    cr_assert_eq(again, kept[1]);
    tess_session_close(other);
    tess_session_close(s);
}

static int lent;

static void
give_back(void *memory)
{
    lent--;
    free(memory);
}

Test(api_persist, a_loop_lets_go_of_the_memory_of_earlier_steps)
{
    enum { LONG = 200000, STEPS = 30 };
    tess_session *s = open_embedded(2);
    tess_array *x = tess_zeros(s, TESS_SHAPE(LONG), TESS_CHUNKS(LONG / 2), TESS_F64);
    for (int step = 0; step < STEPS; step++) {
        double *memory = calloc(LONG, sizeof *memory);
        memory[step] = step;
        lent++;
        tess_array *operand = tess_from_memory_with(s, memory, TESS_F64, TESS_SHAPE(LONG), NULL,
                                                    TESS_CHUNKS(LONG / 2), give_back, memory);
        tess_array *sum = tess_add(x, operand);
        tess_array_free(operand);
        tess_array_free(x);
        cr_assert_eq(tess_persisted(&sum, &x, 1), TESS_OK);
        tess_array_free(sum);
        cr_assert_leq(lent, 4);
    }
    expect_line(tess_slice(x, TESS_INDEX(TESS_RANGE(0, COUNT, 1))), 0, 1);
    tess_session_close(s);
}

Test(api_persist, a_failure_persists_nothing)
{
    tess_session *s = open_embedded(2);
    tess_session *other = open_embedded(1);
    fill_source(0);
    tess_array *x = read_source(s);
    tess_array *kept[2] = {x, x};
    cr_assert_eq(tess_persist_many(NULL, 1), TESS_EINVAL);
    cr_assert_eq(tess_persist_many(&x, 0), TESS_EINVAL);
    cr_assert_eq(tess_persisted(&x, NULL, 1), TESS_EINVAL);
    tess_array *const strangers[] = {x, read_source(other)};
    cr_assert_eq(tess_persist_many(strangers, 2), TESS_ESESSION);
    tess_array *const failed[] = {x, tess_reshape(x, TESS_SHAPE(3))};
    cr_assert_eq(tess_persisted(failed, kept, 2), TESS_ESHAPE);
    cr_assert(kept[0] == NULL && kept[1] == NULL);
    fill_source(100);
    expect_line(x, 100, 1);
    tess_session_close(other);
    tess_session_close(s);
}
