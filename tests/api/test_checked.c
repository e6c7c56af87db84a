// SPDX-License-Identifier: Apache-2.0
//
// The functions of checked.h by known values, and their failures.

#include <math.h>

#include "tests/support/api.h"

static tess_session *session;

static void
open_session(void)
{
    session = open_embedded(2);
}

static void
close_session(void)
{
    tess_session_close(session);
}

TestSuite(api_checked, .init = open_session, .fini = close_session);

static tess_array *
vector(const void *values, tess_dtype dtype, int64_t count)
{
    return tess_from_memory(session, values, dtype, TESS_SHAPE(count), nullptr, TESS_CHUNKS(2));
}

Test(api_checked, a_cast_fails_unless_all_values_fit)
{
    static const double values[] = {-128.5, 127.5, NAN};
    tess_array *x = vector(values, TESS_F64, 3);
    int8_t made[3];
    tess_array *filled = tess_cast_checked(x, TESS_I8, tess_scalar_int(session, 9), "x");
    cr_assert_eq(tess_compute(filled, made, sizeof made), TESS_OK);
    cr_assert(made[0] == -128 && made[1] == 127 && made[2] == 9);

    cr_assert_eq(tess_persist(tess_cast_checked(x, TESS_I8, nullptr, "x")), TESS_EDTYPE);
    tess_array *taken = tess_scalar_int(session, 127);
    cr_assert_eq(tess_persist(tess_cast_checked(x, TESS_I8, taken, "x")), TESS_EDTYPE);
    cr_assert_eq(tess_persist(tess_cast_checked(x, TESS_U8, taken, "x")), TESS_EDTYPE);
    cr_assert_eq(tess_array_status(tess_cast_checked(x, TESS_I8, x, "x")), TESS_EINVAL);
    cr_assert_eq(tess_array_status(tess_cast_checked(x, TESS_I8, nullptr, nullptr)), TESS_EINVAL);
}

Test(api_checked, times_are_exact_or_missing_or_fail)
{
    static const int64_t counts[] = {INT64_MAX, INT64_MIN, -5};
    tess_array *x = vector(counts, TESS_I64, 3);
    tess_array *two = tess_scalar_int(session, 2);
    int64_t made[3];
    cr_assert_eq(tess_compute(tess_time_subtract(x, two), made, sizeof made), TESS_OK);
    cr_assert(made[0] == INT64_MAX - 2 && made[1] == INT64_MIN && made[2] == -7);

    cr_assert_eq(tess_persist(tess_time_add(two, x)), TESS_EOVERFLOW);
    cr_assert_eq(tess_persist(tess_time_multiply(x, two)), TESS_EOVERFLOW);
    cr_assert_eq(tess_persist(tess_time_check(two, tess_scalar(session, 0x1p64))), TESS_EOVERFLOW);
    cr_assert_eq(tess_array_status(tess_time_add(x, tess_cast(x, TESS_F64))), TESS_EDTYPE);
    cr_assert_eq(tess_array_status(tess_time_add(x, vector(counts, TESS_I64, 2))), TESS_ESHAPE);
}
