// SPDX-License-Identifier: Apache-2.0
//
// Scopes free what a program never named. That an array is gone is seen by the memory that it read,
// which is given back then.

#include "tests/support/api.h"

static int given_back;

static void
give_back(void *)
{
    given_back++;
}

static double memory[] = {1, 2, 3};

// An array of its own in each call: memory that is lent is never the same.
static tess_array *
lend(tess_session *s)
{
    return tess_from_memory_with(s, memory, TESS_F64, TESS_SHAPE(3), NULL, TESS_CHUNKS(2),
                                 give_back, memory);
}

static tess_array *
twice(tess_session *s)
{
    return tess_multiply(lend(s), tess_scalar(s, 2));
}

static double
total(tess_array *x)
{
    tess_session *s = tess_array_session(x);
    double out = 0;
    tess_scope_begin(s);
    cr_assert_eq(tess_compute(tess_sum(x, TESS_AXES_ALL), &out, sizeof out), TESS_OK, "%s",
                 tess_session_error(s));
    tess_scope_end(s);
    return out;
}

Test(api_scope, frees_what_was_never_named)
{
    tess_session *s = open_embedded(2);
    tess_array *outside = twice(s);
    given_back = 0;
    for (int turn = 1; turn <= 3000; turn++) {
        tess_scope_begin(s);
        cr_assert_eq(total(tess_add(twice(s), outside)), 24);
        cr_assert_eq(given_back, turn - 1);
        tess_scope_end(s);
        cr_assert_eq(given_back, turn);
    }
    cr_assert_eq(total(outside), 12);
    tess_session_close(s);
    cr_assert_eq(given_back, 3001);
}

Test(api_scope, the_scope_around_takes_what_is_kept)
{
    tess_session *s = open_embedded(2);
    given_back = 0;
    tess_scope_begin(s);
    tess_scope_begin(s);
    tess_array *x = twice(s);
    tess_array *y = twice(s);
    twice(s);
    tess_scope_keep(x);
    tess_scope_keep(y);
    tess_scope_end(s);
    cr_assert_eq(given_back, 1);
    cr_assert_eq(total(x), 12);
    tess_array_free(y);
    cr_assert_eq(given_back, 2);
    tess_scope_end(s);
    cr_assert_eq(given_back, 3);
    tess_session_close(s);
}

Test(api_scope, a_kept_array_outlives_the_outermost_scope)
{
    tess_session *s = open_embedded(2);
    given_back = 0;
    tess_scope_begin(s);
    tess_array *x = tess_add(lend(s), twice(s));
    tess_scope_keep(x);
    tess_scope_end(s);
    cr_assert_eq(given_back, 0);
    cr_assert_eq(total(x), 18);
    tess_array_free(x);
    cr_assert_eq(given_back, 2);
    tess_session_close(s);
}

// Equal expressions are one array: each call counts, and so does each that the program makes up
// for itself.
Test(api_scope, counts_the_calls)
{
    tess_session *s = open_embedded(2);
    given_back = 0;
    tess_array *x = lend(s);
    tess_array *sum = tess_sum(x, TESS_AXES_ALL);
    tess_array_free(x);
    tess_scope_begin(s);
    cr_assert(tess_sum(x, TESS_AXES_ALL) == sum);
    cr_assert(tess_sum(x, TESS_AXES_ALL) == sum);
    tess_array_free(sum);
    tess_scope_end(s);
    cr_assert_eq(given_back, 0);
    cr_assert_eq(total(sum), 6);
    tess_session_close(s);
}

Test(api_scope, takes_any_call)
{
    tess_session *s = open_embedded(2);
    given_back = 0;
    tess_array *outside = twice(s);
    tess_scope_end(s);
    tess_scope_keep(outside);
    tess_scope_keep(NULL);
    tess_scope_begin(NULL);
    tess_scope_end(NULL);
    tess_scope_begin(s);
    tess_scope_keep(outside);
    tess_array *wrong = tess_matmul(outside, tess_ones(s, TESS_SHAPE(4), TESS_CHUNKS(2), TESS_F64));
    cr_assert_eq(tess_array_status(wrong), TESS_ESHAPE);
    tess_scope_keep(wrong);
    tess_scope_end(s);
    cr_assert_eq(tess_array_status(wrong), TESS_ESHAPE);
    cr_assert_eq(total(outside), 12);
    tess_scope_begin(s); // and is left open
    twice(s);
    tess_session_close(s);
    cr_assert_eq(given_back, 2);
}
