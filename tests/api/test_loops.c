// SPDX-License-Identifier: Apache-2.0
//
// Loops that look at their values without persisting them.

#include "tests/support/api.h"

#include <stdatomic.h>
#include <unistd.h>

#include "engine/base/memory.h"

enum { COUNT = 10, MODULUS = 1009 };

static tess_array *
numbers(tess_session *s, const int64_t *memory)
{
    return tess_from_memory(s, memory, TESS_I64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(4));
}

// Replaces `*x` by (3·x + step) mod MODULUS, and frees the old one.
static void
advance(tess_array **x, int step)
{
    tess_session *s = tess_array_session(*x);
    tess_scope_begin(s);
    tess_array *next =
        tess_remainder(tess_add(tess_multiply(*x, tess_scalar_int(s, 3)), tess_scalar_int(s, step)),
                       tess_scalar_int(s, MODULUS));
    tess_scope_keep(next);
    tess_scope_end(s);
    tess_array_free(*x);
    *x = next;
}

static int64_t
expected_sum(const int64_t *memory, int steps)
{
    int64_t sum = 0;
    for (int i = 0; i < COUNT; i++) {
        int64_t value = memory[i];
        for (int step = 0; step < steps; step++) {
            value = (3 * value + step) % MODULUS;
        }
        sum += value;
    }
    return sum;
}

static tess_status
try_sum(tess_array *x, int64_t *value)
{
    tess_array *sum = tess_sum(x, TESS_AXES_ALL);
    const tess_status status = tess_compute(sum, value, sizeof *value);
    tess_array_free(sum);
    return status;
}

static int64_t
sum_of(tess_array *x)
{
    int64_t value = 0;
    cr_assert_eq(try_sum(x, &value), TESS_OK, "%s", tess_session_error(tess_array_session(x)));
    return value;
}

static tess_array *
iterate(tess_session *s, const int64_t *memory, int steps)
{
    tess_array *x = numbers(s, memory);
    for (int step = 0; step < steps; step++) {
        advance(&x, step);
        cr_assert_eq(sum_of(x), expected_sum(memory, step + 1), "step %d", step);
    }
    return x;
}

Test(api_loops, the_last_compute_of_a_long_loop_is_as_small_as_that_of_a_short_one)
{
    const int64_t memory[COUNT] = {5, 0, 7, 1000, 3};
    tess_session *s = open_embedded(2);
    tess_array_free(iterate(s, memory, 6));
    const tess_report early = tess_session_report(s);
    tess_array_free(iterate(s, memory, 400));
    cr_assert_eq(tess_session_report(s).tasks, early.tasks);
    cr_assert_leq(tess_session_report(s).program_bytes, early.program_bytes + 8);
    tess_session_close(s);
}

Test(api_loops, the_pass_can_be_switched_off)
{
    const int64_t memory[COUNT] = {5};
    tess_session *s = open_embedded(2);
    cr_assert_neq(strstr(tess_explain(iterate(s, memory, 6)), "was kept"), NULL);
    cr_assert_eq(tess_session_optimize(s, "cuts", 0), TESS_OK);
    cr_assert_eq(strstr(tess_explain(iterate(s, memory, 6)), "cut:"), NULL);
    tess_session_close(s);
}

Test(api_loops, changed_memory_is_seen_unless_the_state_was_persisted)
{
    int64_t memory[COUNT] = {5};
    tess_session *s = open_embedded(2);
    tess_array *x = iterate(s, memory, 9);
    memory[9] = 1;
    const int64_t persisted = expected_sum(memory, 9);
    cr_assert_eq(tess_persist(x), TESS_OK);
    memory[3] = 2;
    cr_assert_eq(sum_of(x), persisted);
    tess_release(x);
    cr_assert_eq(sum_of(x), expected_sum(memory, 9));
    tess_session_close(s);
}

Test(api_loops, a_result_may_overwrite_the_source_of_its_loop)
{
    int64_t memory[COUNT] = {5, 6, 7};
    tess_session *s = open_embedded(2);
    tess_array *x = iterate(s, memory, 9);
    cr_assert_eq(tess_compute(x, memory, sizeof memory), TESS_OK);
    cr_assert_eq(sum_of(x), expected_sum(memory, 9));
    tess_session_close(s);
}

// The sanitizers would report a read of the buffers.
Test(api_loops, memory_that_a_compute_does_not_depend_on_may_have_been_freed)
{
    const int64_t memory[COUNT] = {5};
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s, memory);
    int64_t *buffer = calloc(COUNT, sizeof *buffer);
    tess_array *other = numbers(s, buffer);
    for (int step = 0; step < 12; step++) {
        advance(&x, step);
        other = tess_add(other, x);
        if (step == 8) {
            free(buffer);
        }
        cr_assert_eq(sum_of(x), expected_sum(memory, step + 1));
        cr_assert(step >= 8 || sum_of(other) > 0);
    }
    cr_assert_neq(strstr(tess_explain(x), "was kept"), NULL);
    tess_session_close(s);
}

static atomic_bool is_open;

static tess_status
copy_when_open(tess_task *task)
{
    while (!atomic_load(&is_open)) {
        usleep(1000);
    }
    memcpy(task->results[0].data, task->inputs[0].data,
           (size_t)task->results[0].count * sizeof(int64_t));
    return TESS_OK;
}

Test(api_loops, submitting_does_not_wait_for_earlier_steps, .timeout = 60)
{
    enum { STEPS = 12 };
    const int64_t memory[COUNT] = {5, 6, 7};
    int64_t sums[STEPS];
    tess_future *futures[STEPS];
    cr_assert_eq(tess_function_register(&(tess_function){"loops.copy", copy_when_open, NULL}),
                 TESS_OK);
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s, memory);
    x = tess_map_blocks(&(tess_apply){.function = "loops.copy"}, &x, 1);
    for (int step = 0; step < STEPS; step++) {
        advance(&x, step);
        tess_array *sum = tess_sum(x, TESS_AXES_ALL);
        futures[step] = tess_submit(&sum, &(void *){&sums[step]}, &(size_t){sizeof *sums}, 1);
        tess_array_free(sum);
    }
    tess_future_cancel(futures[7]);
    atomic_store(&is_open, true);
    for (int step = 0; step < STEPS; step++) {
        const tess_status status = tess_future_wait(futures[step], -1);
        cr_assert(step == 7 || (status == TESS_OK && sums[step] == expected_sum(memory, step + 1)));
    }
    cr_assert_eq(sum_of(x), expected_sum(memory, STEPS));
    cr_assert_neq(strstr(tess_explain(x), "was kept"), NULL);
    tess_session_close(s);
    for (int step = 0; step < STEPS; step++) {
        tess_future_free(futures[step]);
    }
}

Test(api_loops, a_loop_that_never_looks_has_a_small_plan)
{
    enum { STEPS = 30000 };
    const int64_t memory[COUNT] = {5, 6, 7};
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s, memory);
    for (int step = 0; step < STEPS; step++) {
        advance(&x, step);
    }
    cr_assert_neq(strstr(tess_explain(x), "was kept"), NULL);
    cr_assert_eq(sum_of(x), expected_sum(memory, STEPS));
    tess_session_close(s);
}

Test(api_loops, running_out_of_memory_is_an_error_and_leaves_the_loop_usable)
{
    int64_t memory[COUNT] = {5};
    tess_session *s = open_embedded(1);
    tess_status status = TESS_ENOMEM;
    for (int64_t successes = 0; status != TESS_OK; successes += 1 + successes / 100) {
        tess_array *x = iterate(s, memory, 5);
        int64_t sum = 0;
        advance(&x, 5);
        memory[2]++; // so that the compute cuts, and also repeats earlier work
        tsi_memory_fail_after(successes);
        status = try_sum(x, &sum);
        tsi_memory_fail_after(-1);
        cr_assert(status == TESS_ENOMEM || (status == TESS_OK && sum == expected_sum(memory, 6)),
                  "%" PRId64 ": %s", successes, tess_session_error(s));
        cr_assert_eq(sum_of(x), expected_sum(memory, 6));
        tess_array_free(x);
    }
    tess_session_close(s);
}

Test(api_loops, an_array_tells_whether_it_is_in_a_loop_and_has_been_kept)
{
    const int64_t memory[COUNT] = {5};
    tess_session *s = open_embedded(2);
    tess_array *x = iterate(s, memory, 1);
    cr_assert(!tess_array_is_in_loop(x) && !tess_array_is_cached(x));
    x = iterate(s, memory, 9);
    cr_assert(tess_array_is_in_loop(x) && tess_array_is_cached(x));
    advance(&x, 9);
    cr_assert(tess_array_is_in_loop(x) && !tess_array_is_cached(x));
    cr_assert(!tess_array_is_in_loop(NULL) && !tess_array_is_cached(NULL));
    tess_session_close(s);
}

static void
release_nothing(void *)
{
}

// Breaking the promise shows that the memory is not read again.
Test(api_loops, memory_that_is_declared_constant_is_not_checked)
{
    int64_t memory[COUNT] = {5};
    tess_session *s = open_embedded(2);
    tess_array *x = tess_from_memory_with(s, memory, TESS_I64, TESS_SHAPE(COUNT), NULL,
                                          TESS_CHUNKS(4), release_nothing, NULL);
    tess_array_set_constant(x);
    for (int step = 0; step < 9; step++) {
        advance(&x, step);
        (void)sum_of(x);
    }
    const int64_t before = expected_sum(memory, 9);
    memory[3] = 1;
    cr_assert_eq(sum_of(x), before);
    tess_session_close(s);
}

Test(api_loops, a_loop_may_drop_elements_without_asking_for_sizes)
{
    int64_t memory[COUNT] = {90, 3, 41, 7, 12, 66, 1, 25, 58, 19};
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s, memory);
    for (int64_t limit = 0; limit < 30; limit += 2) {
        x = tess_compress(x, tess_greater(x, tess_scalar_int(s, limit)), 0);
        cr_assert(!tess_array_is_settled(x));
    }
    cr_assert_eq(sum_of(x), 90 + 41 + 66 + 58);
    cr_assert_eq(tess_array_shape(x).size[0], 4);
    tess_session_close(s);
}

Test(api_loops, a_loop_that_is_too_long_to_be_repeated_fails_after_a_change)
{
    enum { STEPS = 70000 };
    int64_t memory[COUNT] = {5};
    int64_t sum = 0;
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s, memory);
    for (int step = 0; step < STEPS; step++) {
        tess_array *total = tess_sum(x, TESS_AXES_ALL);
        tess_array *next = tess_bitwise_xor(x, total);
        tess_array_free(total);
        tess_array_free(x);
        x = next;
    }
    cr_assert_eq(try_sum(x, &sum), TESS_OK);
    memory[3] = 1;
    cr_assert_eq(try_sum(x, &sum), TESS_ELIMIT);
    cr_assert_neq(strstr(tess_session_error(s), "its sources have changed"), NULL);
    tess_session_close(s);
}

Test(api_loops, an_array_watches_the_sources_that_have_determined_it)
{
    int64_t memory[COUNT] = {5};
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s, memory);
    tess_array *distinct = tess_unique(x, true);
    cr_assert(tess_array_reads_memory(x) && !tess_array_reads_memory(distinct));
    cr_assert(!tess_array_is_current(distinct));
    tess_status status = TESS_ENOMEM;
    for (int64_t successes = 0; status == TESS_ENOMEM; successes++) {
        tsi_memory_fail_after(successes);
        status = tess_array_watch_sources(distinct, x);
        tsi_memory_fail_after(-1);
    }
    cr_assert_eq(status, TESS_OK);
    tess_array *twice = tess_add(distinct, distinct);
    tess_array_free(x);
    tess_array_free(distinct);
    cr_assert(tess_array_is_current(twice));
    cr_assert_eq(sum_of(twice), 10);
    memory[1] = 7;
    cr_assert(!tess_array_is_current(twice));
    int64_t sum = 0;
    cr_assert_eq(try_sum(twice, &sum), TESS_EINVAL);
    cr_assert_neq(tess_array_watch_sources(twice, NULL), TESS_OK);
    cr_assert(!tess_array_is_current(NULL) && !tess_array_reads_memory(NULL));
    tess_session_close(s);
}
