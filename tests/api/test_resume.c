// SPDX-License-Identifier: Apache-2.0
//
// A loop that computes in each iteration resumes from its last state.

#include "tests/support/api.h"

#include "engine/base/memory.h"

enum { STEPS = 20 };

// Takes `x` over, and adds its least element divided by itself, which needs tasks of its own.
static tess_array *
step(tess_session *s, tess_array *x)
{
    tess_scope_begin(s);
    tess_array *least = tess_min(x, TESS_AXES_ALL);
    tess_array *next = tess_add(x, tess_divide(least, least));
    tess_scope_keep(next);
    tess_scope_end(s);
    tess_array_free(x);
    return next;
}

static double
first_of(tess_array *x)
{
    double out[4];
    cr_assert_eq(tess_compute(x, out, sizeof out), TESS_OK);
    return out[0];
}

static tess_array *
loop(tess_session *s, tess_array *x)
{
    for (int i = 0; i < STEPS; i++) {
        x = step(s, x);
        tess_scope_begin(s);
        (void)first_of(x);
        tess_scope_end(s);
    }
    return x;
}

static tess_array *
lend(tess_session *s, const double *data)
{
    return tess_from_memory(s, data, TESS_F64, TESS_SHAPE(4), NULL, TESS_CHUNKS(2));
}

Test(api_resume, repeats_earlier_steps_only_without_the_optimizer)
{
    const double data[] = {1, 2, 3, 4};
    tess_session *s = open_embedded(2);
    tess_array *x = loop(s, lend(s, data));

    cr_assert_eq(first_of(x), 1 + STEPS);
    cr_assert(tess_session_report(s).tasks < STEPS);
    cr_assert_eq(tess_session_optimize(s, NULL, 0), TESS_OK);
    cr_assert_eq(first_of(x), 1 + STEPS);
    cr_assert_gt(tess_session_report(s).tasks, STEPS);
    tess_session_close(s);
}

Test(api_resume, reads_the_sources_of_a_released_array_again)
{
    double data[] = {1, 2, 3, 4};
    tess_session *s = open_embedded(2);
    tess_array *start = tess_abs(lend(s, data));
    cr_assert_eq(tess_persist(start), TESS_OK);
    tess_array *x = loop(s, tess_abs(start));

    data[0] = 5;
    cr_assert_eq(first_of(x), 1 + STEPS);
    tess_release(start);
    cr_assert_eq(first_of(x), 5 + STEPS);
    tess_session_close(s);
}

Test(api_resume, goes_on_after_any_failed_allocation)
{
    const double data[] = {1, 2, 3, 4};
    tess_status status = TESS_ENOMEM;
    for (int successes = 0; status != TESS_OK; successes++) {
        double out[4];
        tess_session *s = open_embedded(1);
        tess_array *x = step(s, loop(s, lend(s, data)));

        tsi_memory_fail_after(successes);
        status = tess_compute(x, out, sizeof out);
        tsi_memory_fail_after(-1);

        cr_assert_eq(first_of(x), 2 + STEPS);
        tess_session_close(s);
    }
}
