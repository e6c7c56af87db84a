// SPDX-License-Identifier: Apache-2.0
//
// Loops that collect a small array in each step, and read all of them at the end.

#include "tests/support/api.h"

#include <stdatomic.h>

enum { STEPS = 120, SIDE = 200 };

static atomic_int calls;
static double heating;

static tess_status
heat(tess_task *task)
{
    calls++;
    for (int64_t i = 0; i < task->results->count; i++) {
        ((double *)task->results->data)[i] = ((const double *)task->inputs->data)[i] + heating;
    }
    return TESS_OK;
}

static tess_array *
point(tess_array *field)
{
    return tess_slice(field, TESS_INDEX(TESS_AT(2), TESS_AT(3)));
}

static tess_array *
root_mean_square(tess_array *field)
{
    return tess_sqrt(tess_mean(tess_multiply(field, field), TESS_AXES_ALL));
}

static tess_array *
row(tess_array *field)
{
    return tess_slice(field, TESS_INDEX(TESS_AT(-1)));
}

// Every element of a probe must be the sum of the heating up to its step. Returns the peak of the
// last compute in the loop.
static uint64_t
check_series(tess_array *(*probe)(tess_array *), int interval)
{
    tess_array *probes[STEPS];
    double expected[STEPS];
    double sum = 0;
    tess_session *s = open_embedded(2);
    cr_assert_eq(tess_function_register(&(tess_function){.name = "heat", .run = heat}), TESS_OK);
    tess_array *field = tess_zeros(s, TESS_SHAPE(SIDE, SIDE), TESS_CHUNKS_NONE, TESS_F64);
    calls = 0;
    for (int step = 0; step < STEPS; step++) {
        heating = step < STEPS / 2 ? 1 : 100;
        expected[step] = sum += heating;
        tess_scope_begin(s);
        tess_array *next = tess_map_blocks(&(tess_apply){.function = "heat"}, &field, 1);
        probes[step] = probe(next);
        if ((step + 1) % interval == 0) {
            free(compute(tess_max(next, TESS_AXES_ALL)));
        }
        tess_scope_keep(next);
        tess_scope_keep(probes[step]);
        tess_scope_end(s);
        tess_array_free(field);
        field = next;
    }
    const uint64_t peak_bytes = tess_session_report(s).peak_bytes_measured;
    const int calls_in_loop = calls;
    double *found = compute(tess_stack(probes, STEPS, 0));

    const int64_t each = tess_array_count(probes[0]);
    for (int64_t i = 0; i < STEPS * each; i++) {
        cr_assert_eq(found[i], expected[i / each], "step %" PRId64, i / each);
    }
    cr_assert_eq(calls, calls_in_loop);
    free(found);
    tess_session_close(s);
    return peak_bytes;
}

Test(api_probes, reading_a_series_runs_no_step_again)
{
    check_series(point, 10);
    check_series(root_mean_square, 12);
    check_series(row, 4);
}

Test(api_probes, a_series_does_not_hold_the_states)
{
    cr_assert(check_series(point, 1) < sizeof(double) * 8 * SIDE * SIDE);
    cr_assert(check_series(root_mean_square, 1) < sizeof(double) * 8 * SIDE * SIDE);
}

Test(api_probes, a_probe_that_would_fail_does_not_fail_the_loop)
{
    static const int64_t outside = 99;
    tess_array *probes[20];
    double value = 0;
    tess_session *s = open_embedded(1);
    tess_array *x = tess_ones(s, TESS_SHAPE(10), TESS_CHUNKS(4), TESS_F64);
    for (int step = 0; step < 20; step++) {
        x = tess_add(x, tess_scalar(s, 1));
        tess_array *index = tess_cast(
            tess_add(tess_min(x, TESS_AXES_ALL | TESS_KEEPDIMS), tess_scalar_int(s, outside)),
            TESS_I64);
        probes[step] = tess_take(x, index, 0);
        cr_assert_eq(tess_compute(tess_max(x, TESS_AXES_ALL), &value, sizeof value), TESS_OK);
        cr_assert_eq(value, step + 2);
    }
    cr_assert_eq(tess_compute(probes[10], &value, sizeof value), TESS_EINDEX);
    tess_session_close(s);
}
