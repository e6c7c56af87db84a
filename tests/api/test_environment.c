// SPDX-License-Identifier: Apache-2.0
//
// Results do not depend on how the program has set up its own floating point: how it rounds, and
// whether the smallest numbers are zero, as in programs that were compiled with -ffast-math. And
// the program finds its settings as it left them.

#include "tests/support/api.h"

#include <fenv.h>
#ifdef __SSE2__
#include <immintrin.h>
#endif

enum { COUNT = 1000 };

static double numbers[COUNT];

static void
set_up_otherwise(void)
{
    cr_assert_eq(fesetround(FE_UPWARD), 0);
#ifdef __SSE2__
    _mm_setcsr(_mm_getcsr() | 0x8040); // results and operands below the normal ones are zero
#endif
}

static void
fill(double *third, double *tiny)
{
    for (int i = 0; i < COUNT; i++) {
        third[i] = numbers[i] / 3;
        tiny[i] = numbers[i] * 1e-300 * 1e-10;
    }
}

// Computes both from `numbers` as fill() does, in chunks of `chunk`.
static void
expect_standard(tess_session *s, int64_t chunk, const double *third, const double *tiny)
{
    double have[2][COUNT];
    tess_array *x =
        tess_from_memory(s, numbers, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(chunk));
    tess_array *small =
        tess_multiply(tess_multiply(x, tess_scalar(s, 1e-300)), tess_scalar(s, 1e-10));
    tess_array *thirds = tess_divide(x, tess_scalar(s, 3));
    cr_assert_eq(tess_compute(thirds, have[0], sizeof have[0]), TESS_OK);
    cr_assert_eq(tess_compute(small, have[1], sizeof have[1]), TESS_OK);
    cr_assert_eq(memcmp((const void *)have[0], (const void *)third, sizeof have[0]), 0,
                 "thirds in chunks of %d", (int)chunk);
    cr_assert_eq(memcmp((const void *)have[1], (const void *)tiny, sizeof have[1]), 0,
                 "tiny ones in chunks of %d", (int)chunk);
}

Test(api_environment, results_are_those_of_the_standard)
{
    double third[COUNT];
    double tiny[COUNT];
    for (int i = 0; i < COUNT; i++) {
        numbers[i] = i + 0.1;
    }
    fill(third, tiny);
    cr_assert(tiny[1] > 0 && tiny[1] < 1e-308);
    set_up_otherwise();
    tess_session *s = open_embedded(2);
    expect_standard(s, COUNT, third, tiny); // one task, which the program's own thread may execute
    expect_standard(s, 7, third, tiny);
    cr_assert_eq(fegetround(), FE_UPWARD);
#ifdef __SSE2__
    cr_assert_eq(_mm_getcsr() & 0x8040, 0x8040);
#endif
    tess_session_close(s);
}

Test(api_environment, constants_are_evaluated_as_in_a_task)
{
    int64_t quotient = -1;
    double third = 0;
    set_up_otherwise();
    tess_session *s = open_embedded(2);
    tess_array *seven = tess_full_int(s, TESS_SHAPE(1), TESS_CHUNKS(1), TESS_I64, 7);
    cr_assert_eq(
        tess_compute(tess_floor_divide(seven, tess_scalar_int(s, 9)), &quotient, sizeof quotient),
        TESS_OK);
    cr_assert_eq(tess_compute(tess_divide(seven, tess_scalar(s, 21)), &third, sizeof third),
                 TESS_OK);
    cr_assert_eq(quotient, 0);
    cr_assert_eq(third, 0x1.5555555555555p-2);
    cr_assert_eq(fegetround(), FE_UPWARD);
    tess_session_close(s);
}
