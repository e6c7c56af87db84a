// SPDX-License-Identifier: Apache-2.0
//
// The functions of floats.h and choose.h by known values, and their failures.
// tests/python/array/ops/elementwise/test_functions.py compares them with NumPy's on every dtype.

#include <float.h>

#include "engine/base/memory.h"
#include "tests/support/api.h"

enum { COUNT = 4 };

static tess_session *session;
static tess_array *x;
static tess_array *places; // −1, 0, 1, 2

static void
open_session(void)
{
    static const double numbers[COUNT] = {-2.75, 0, 180, INFINITY};
    session = open_embedded(2);
    x = tess_from_memory(session, numbers, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(3));
    places = tess_arange(session, -1, 3, 1, TESS_CHUNKS(2), TESS_I8);
}

static void
close_session(void)
{
    tess_session_close(session);
}

TestSuite(api_floats, .init = open_session, .fini = close_session);

static void
expect_values(const char *what, tess_array *y, const double wanted[COUNT])
{
    double *got = compute(tess_cast(y, TESS_F64));
    for (int i = 0; i < COUNT; i++) {
        cr_assert(is_near(got[i], wanted[i], 0), "%s: %a, not %a", what, got[i], wanted[i]);
    }
    free(got);
}

#define EXPECT(y, ...) expect_values(#y, y, (double[]){__VA_ARGS__})

static void
expect_failure(tess_array *y, tess_status status, const char *name)
{
    cr_assert_eq(tess_array_status(y), status, "%s: %s", name, tess_array_error(y));
    cr_assert(strstr(tess_array_error(y), name) == tess_array_error(y), "%s", tess_array_error(y));
}

Test(api_floats, numbers_are_taken_apart_and_put_together)
{
    tess_array *first = NULL;
    tess_array *second = NULL;
    cr_assert_eq(tess_frexp(x, &first, &second), TESS_OK);
    EXPECT(second, 2, 0, 8, 0);
    expect_same("ldexp", tess_ldexp(first, second), x);
    cr_assert_eq(tess_modf(x, &first, &second), TESS_OK);
    EXPECT(first, -0.75, 0, 0, 0);
    cr_assert_eq(tess_divmod(tess_scalar_int(session, 7), places, &first, &second), TESS_OK);
    EXPECT(first, -7, 0, 7, 3);
    EXPECT(second, 0, 0, 0, 1);
    EXPECT(tess_spacing(x), -0x1p-51, DBL_TRUE_MIN, 0x1p-45, NAN);
    EXPECT(tess_around(x, -2), 0, 0, 200, INFINITY);
    EXPECT(tess_nan_to_num(x, NULL, NULL, NULL), -2.75, 0, 180, DBL_MAX);
    EXPECT(tess_isclose(x, tess_rad2deg(tess_deg2rad(tess_rint(x))), 1e-9, 0, false), 0, 1, 1, 1);
}

Test(api_floats, the_first_condition_selects_and_the_last_piece_counts)
{
    tess_array *const conditions[] = {tess_isposinf(x), x};
    tess_array *const choices[] = {tess_scalar_int(session, 9), places};
    EXPECT(tess_select(conditions, choices, 2, NULL), -1, 0, 1, 9);
    EXPECT(tess_piecewise(x, conditions, choices, 2, choices[0]), -1, 9, 1, 2);
    EXPECT(tess_choose(places, choices, 2, TESS_CHOOSE_WRAP), -1, 9, 1, 9);
    EXPECT(tess_choose(places, choices, 2, TESS_CHOOSE_CLIP), 9, 9, 1, 2);
    cr_assert_eq(tess_persist(tess_choose(places, choices, 2, TESS_CHOOSE_RAISE)), TESS_EINVAL);
}

Test(api_floats, failures_name_the_function_and_are_handed_on)
{
    tess_array *z = tess_complex(x, x);
    tess_array *shorter = tess_diff(x, 1, 0);
    tess_array *failed = tess_deg2rad(z);
    tess_array *both[2] = {NULL, NULL};
    expect_failure(failed, TESS_EDTYPE, "deg2rad");
    expect_failure(tess_select(&x, both, 1, NULL), TESS_EINVAL, "select");
    expect_failure(tess_select(&x, NULL, 1, NULL), TESS_EINVAL, "select");
    expect_failure(tess_select(&x, &x, 1, failed), TESS_EDTYPE, "deg2rad");
    expect_failure(tess_piecewise(x, &shorter, &shorter, 1, NULL), TESS_ESHAPE, "piecewise");
    expect_failure(tess_choose(x, &x, 1, TESS_CHOOSE_CLIP), TESS_EDTYPE, "choose");
    expect_failure(tess_choose(places, &x, 1, (tess_choose_mode)3), TESS_EINVAL, "choose");
    expect_failure(tess_allclose(x, shorter, 0, 0, true), TESS_ESHAPE, "allclose");
    expect_failure(tess_bitwise_count(x), TESS_EDTYPE, "bitwise_count");
    expect_failure(tess_nan_to_num(x, z, NULL, NULL), TESS_EDTYPE, "nan_to_num");
    cr_assert_eq(tess_modf(x, NULL, &both[1]), TESS_OK);
    cr_assert_eq(both[1], tess_trunc(x));
    cr_assert_eq(tess_frexp(z, &both[0], &both[1]), TESS_EDTYPE);
    expect_failure(both[1], TESS_EDTYPE, "frexp");
    cr_assert_eq(tess_divmod(x, failed, &both[0], &both[1]), TESS_EDTYPE);
    cr_assert(both[0] == failed && both[1] == failed);
}

// An expression through halves, routines and laws.
static tess_array *
build_all(void)
{
    const tess_shape shape = TESS_SHAPE(COUNT);
    tess_array *parts[2] = {NULL, NULL};
    tess_array *y = tess_nan_to_num(tess_spacing(tess_cast(x, TESS_F16)), NULL, NULL, NULL);
    (void)tess_frexp(tess_around(tess_deg2rad(y), 1), &parts[0], &parts[1]);
    y = tess_select(parts, parts, 2, tess_ldexp(parts[0], parts[1]));
    y = tess_piecewise(y, parts, parts, 2, tess_choose(places, parts, 2, TESS_CHOOSE_RAISE));
    y = tess_random_draw(session, shape, TESS_CHUNKS(2), "geometric", &y, 1);
    y = tess_random_dirichlet(session, TESS_SCALAR_SHAPE, TESS_CHUNKS_AUTO, y);
    return tess_isclose(y, tess_random_gamma(session, shape, TESS_CHUNKS(2), 1, 1), 0, 0, true);
}

Test(api_floats, memory_may_run_out_at_any_point)
{
    tess_status status = TESS_ENOMEM;
    for (int64_t successes = 0; status != TESS_OK; successes++) {
        tess_scope_begin(session);
        tsi_memory_fail_after(successes);
        status = tess_array_status(build_all());
        tsi_memory_fail_after(-1);
        tess_scope_end(session);
        cr_assert(status == TESS_OK || status == TESS_ENOMEM, "%s", tess_session_error(session));
    }
}
