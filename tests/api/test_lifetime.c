// SPDX-License-Identifier: Apache-2.0
//
// Arrays that are freed, memory that is lent, and what tess_persist() keeps: results are those of
// the moment when they were kept, and a program may go on for ever.

#include "tests/support/api.h"
#include "tests/support/sanitizer.h"

#include <stdio.h>
#include <unistd.h>

static void
expect_values(const char *what, tess_array *x, int count, const double *want)
{
    double have[16] = {0};
    cr_assert_eq(tess_array_count(x), count, "%s", what);
    cr_assert_eq(tess_compute(x, have, sizeof have), TESS_OK, "%s: %s", what,
                 tess_session_error(tess_array_session(x)));
    for (int i = 0; i < count; i++) {
        cr_assert_eq(have[i], want[i], "%s: element %d is %g, not %g", what, i, have[i], want[i]);
    }
}

#define EXPECT_VALUES(x, ...)                                                                      \
    expect_values(#x, (x), (int)(sizeof((double[]){__VA_ARGS__}) / sizeof(double)),                \
                  (const double[]){__VA_ARGS__})

// A part of some memory is kept, then the memory is used for other things.
static void
keep_a_part(tess_session *s, bool made_before)
{
    double memory[] = {1, 2, 3, 4};
    tess_array *x = tess_from_memory(s, memory, TESS_F64, TESS_SHAPE(4), NULL, TESS_CHUNKS(2));
    tess_array *y = tess_slice(x, TESS_INDEX(TESS_RANGE(0, 3, 1)));
    tess_array *views[5] = {0};
    for (int round = made_before ? 0 : 1; round < 2; round++) {
        views[0] = tess_slice(y, TESS_INDEX(TESS_RANGE(0, 2, 1)));
        views[1] = tess_slice(y, TESS_INDEX(TESS_RANGE(TESS_OPEN, TESS_OPEN, -1)));
        views[2] = tess_add(tess_slice(y, TESS_INDEX(TESS_NEWAXIS)), y);
        views[3] = tess_rechunk(tess_rechunk(y, TESS_CHUNKS(1)), TESS_CHUNKS_NONE);
        views[4] = tess_slice(views[1], TESS_INDEX(TESS_RANGE(TESS_OPEN, TESS_OPEN, -1)));
        if (round == 0) {
            cr_assert_eq(tess_persist(y), TESS_OK);
            break;
        }
        if (!made_before) {
            cr_assert_eq(tess_persist(y), TESS_OK);
        }
    }
    for (int i = 0; i < 4; i++) {
        memory[i] = -100;
    }
    EXPECT_VALUES(y, 1, 2, 3);
    EXPECT_VALUES(views[0], 1, 2);
    EXPECT_VALUES(views[1], 3, 2, 1);
    EXPECT_VALUES(views[2], 2, 4, 6);
    EXPECT_VALUES(views[3], 1, 2, 3);
    EXPECT_VALUES(views[4], 1, 2, 3);
    EXPECT_VALUES(tess_max(y, TESS_AXES_ALL), 3);
    EXPECT_VALUES(tess_transpose(tess_broadcast_to(y, TESS_SHAPE(2, 3)), TESS_REVERSED), 1, 1, 2, 2,
                  3, 3);
}

Test(api_lifetime, a_view_of_a_kept_view_reads_what_is_kept)
{
    tess_session *s = open_embedded(2);
    keep_a_part(s, false);
    keep_a_part(s, true);
    tess_session_close(s);
}

// What was kept is not taken for what the same memory holds later.
Test(api_lifetime, memory_used_again_is_another_array)
{
    tess_session *s = open_embedded(2);
    double memory[] = {1, 2, 3};
    tess_array *kept = NULL;
    for (int turn = 1; turn < 5; turn++) {
        for (int i = 0; i < 3; i++) {
            memory[i] = 10 * turn + i;
        }
        tess_array *x = tess_from_memory(s, memory, TESS_F64, TESS_SHAPE(3), NULL, TESS_CHUNKS(2));
        cr_assert(x == tess_from_memory(s, memory, TESS_F64, TESS_SHAPE(3), NULL, TESS_CHUNKS(2)));
        tess_array *twice = tess_multiply(x, tess_scalar(s, 2));
        cr_assert_eq(tess_persist(twice), TESS_OK);
        EXPECT_VALUES(twice, 20 * turn, 20 * turn + 2, 20 * turn + 4);
        kept = turn == 1 ? twice : kept;
    }
    EXPECT_VALUES(kept, 20, 22, 24);
    tess_session_close(s);
}

// A product that is kept as its transpose is not multiplied again for a part of it.
Test(api_lifetime, a_part_of_a_kept_view_costs_no_more_than_reading_it)
{
    tess_session *s = open_embedded(2);
    tess_array *a = tess_arange(s, 0, 64, 1, TESS_CHUNKS(8), TESS_F64);
    tess_array *square = tess_matmul(tess_slice(a, TESS_INDEX(TESS_WHOLE, TESS_NEWAXIS)),
                                     tess_slice(a, TESS_INDEX(TESS_NEWAXIS, TESS_WHOLE)));
    tess_array *turned = tess_transpose(tess_sqrt(square), TESS_REVERSED);
    tess_array *part = tess_slice(turned, TESS_INDEX(TESS_RANGE(0, 63, 1)));
    cr_assert(strstr(tess_explain(part), "matmul") != NULL);
    cr_assert_eq(tess_persist(turned), TESS_OK);
    cr_assert(strstr(tess_explain(part), "matmul") == NULL, "%s", tess_explain(part));
    tess_release(turned);
    cr_assert(strstr(tess_explain(part), "matmul") != NULL);
    tess_session_close(s);
}

static int released;

static void
poison(void *user)
{
    released++;
    memset(user, 0xFF, 8 * sizeof(double)); // NaN
}

Test(api_lifetime, lent_memory_is_given_back_after_the_last_compute)
{
    tess_session *s = open_embedded(2);
    static double memory[3][8];
    double sum = 0;
    released = 0;
    for (int i = 0; i < 8; i++) {
        memory[0][i] = memory[1][i] = memory[2][i] = i;
    }
    tess_array *x = tess_from_memory_with(s, memory[0], TESS_F64, TESS_SHAPE(8), NULL,
                                          TESS_CHUNKS(3), poison, memory[0]);
    tess_array *total = tess_sum(x, TESS_AXES_ALL);
    tess_array_free(x);
    void *out = &sum;
    const size_t bytes = sizeof sum;
    tess_future *future = tess_submit(&total, &out, &bytes, 1);
    tess_array_free(total);
    cr_assert_eq(released, 0, "the compute reads it");
    cr_assert_eq(tess_future_wait(future, -1), TESS_OK);
    cr_assert_eq(sum, 28);
    cr_assert_eq(released, 1);
    tess_future_free(future);

    // Kept, it is read no more, but has to be there in case that the chunks are given back.
    x = tess_from_memory_with(s, memory[1], TESS_F64, TESS_SHAPE(8), NULL, TESS_CHUNKS(3), poison,
                              memory[1]);
    total = tess_sum(x, TESS_AXES_ALL);
    cr_assert_eq(tess_persist(total), TESS_OK);
    tess_array_free(x);
    cr_assert_eq(released, 1);
    tess_release(total);
    EXPECT_VALUES(total, 28);
    tess_array_free(total);
    cr_assert_eq(released, 2);

    tess_from_memory_with(s, memory[2], TESS_F64, TESS_SHAPE(8), NULL, TESS_CHUNKS(3), poison,
                          memory[2]);
    cr_assert_eq(released, 2);
    tess_session_close(s);
    cr_assert_eq(released, 3);
}

// A compute that is cancelled reads lent memory until its tasks have stopped.
Test(api_lifetime, cancelled_computes_read_nothing_that_was_given_back)
{
    enum { ROUNDS = 60, SIDE = 300 };
    tess_session *s = open_embedded(3);
    for (int round = 0; round < ROUNDS; round++) {
        released = 0;
        double *memory = calloc(SIDE * SIDE, sizeof *memory);
        static double out[SIDE * SIDE];
        tess_array *x = tess_from_memory_with(s, memory, TESS_F64, TESS_SHAPE(SIDE, SIDE), NULL,
                                              TESS_CHUNKS(100, 100), free, memory);
        tess_array *product = tess_matmul(x, x);
        void *to = out;
        const size_t bytes = sizeof out;
        tess_future *future = tess_submit(&product, &to, &bytes, 1);
        tess_array_free(x);
        tess_array_free(product);
        usleep((useconds_t)(round * 20));
        tess_future_free(future);
    }
    tess_session_close(s);
}

// In a loop an array can be computed again while that does not go back too far; then it says so.
Test(api_lifetime, a_loop_that_keeps_each_step)
{
    tess_session *s = open_embedded(2);
    tess_array *x = tess_ones(s, TESS_SHAPE(3), TESS_CHUNKS(2), TESS_F64);
    tess_array *one = tess_scalar(s, 1);
    for (int i = 2; i < 600; i++) {
        tess_array *next = tess_add(x, one);
        cr_assert_eq(tess_persist(next), TESS_OK);
        tess_array_free(x);
        x = next;
        if (i == 200) {
            tess_release(x);
            EXPECT_VALUES(x, 200, 200, 200);
            cr_assert_eq(tess_persist(x), TESS_OK);
        }
    }
    EXPECT_VALUES(x, 599, 599, 599);
    tess_session_close(s);
}

#if TEST_WITH_ASAN || TEST_WITH_TSAN
// A sanitizer holds on to what is freed, and knows what is not.
size_t __sanitizer_get_current_allocated_bytes(void);

static long
resident_kb(void)
{
    return (long)(__sanitizer_get_current_allocated_bytes() / 1024);
}
#else
static long
resident_kb(void)
{
    long pages = 0;
    FILE *file = fopen("/proc/self/statm", "r");
    cr_assert(file != NULL && fscanf(file, "%*s %ld", &pages) == 1);
    fclose(file);
    return pages * (sysconf(_SC_PAGESIZE) / 1024);
}
#endif

// Each turn makes new arrays, and some fail with a new message.
Test(api_lifetime, a_loop_that_frees_takes_no_more_memory)
{
    enum { TURNS = 12000, WARM = 4000 };
    tess_session *s = open_embedded(1);
    double memory[100];
    for (int i = 0; i < 100; i++) {
        memory[i] = 1;
    }
    tess_array *x = tess_from_memory(s, memory, TESS_F64, TESS_SHAPE(100), NULL, TESS_CHUNKS_NONE);
    long warm = 0;
    for (int i = 0; i < TURNS; i++) {
        double out = 0;
        tess_array *by = tess_full(s, TESS_SHAPE(100, 2), TESS_CHUNKS_NONE, TESS_F64, i);
        tess_array *product = tess_matmul(x, by);
        tess_array *sum = tess_min(product, TESS_AXES_ALL);
        cr_assert_eq(tess_compute(sum, &out, sizeof out), TESS_OK);
        cr_assert_eq(out, 100.0 * i);
        tess_array *failed = tess_slice(x, TESS_INDEX(TESS_AT(100 + i)));
        tess_array *const all[] = {by, product, sum, failed};
        for (int k = 0; k < 4; k++) {
            tess_array_free(all[k]);
        }
        warm = i == WARM ? resident_kb() : warm;
    }
    const long more = resident_kb() - warm;
    cr_assert(more < 1024, "%ld KiB more after %d turns", more, TURNS - WARM);
    tess_session_close(s);
}
