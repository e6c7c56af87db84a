// SPDX-License-Identifier: Apache-2.0
//
// Ranks, fits, correlations and interpolation of series whose results are known in closed form.

#include <math.h>

#include "engine/base/memory.h"
#include "tests/support/api.h"

// Returns 0, 1, 2, 3.
static tess_array *
make_times(tess_session *session)
{
    return tess_arange(session, 0, 4, 1, TESS_CHUNKS(3), TESS_F64);
}

static void
expect_numbers(tess_array *x, int count, const double *expected)
{
    cr_assert_eq(tess_array_count(x), count, "%s", tess_array_error(x));
    double *values = compute(x);
    for (int i = 0; i < count; i++) {
        cr_assert(fabs(values[i] - expected[i]) < 1e-12, "element %d is %g", i, values[i]);
    }
    free(values);
}

Test(along_axis, ties_share_their_rank)
{
    tess_session *session = open_embedded(2);
    tess_array *x = make_times(session);
    tess_array *y = tess_abs(tess_subtract(x, tess_scalar(session, 1)));
    expect_numbers(tess_rankdata(y, 0, TESS_RANK_AVERAGE, false), 4, (double[]){2.5, 1, 2.5, 4});
    tess_array *pvalue;
    cr_assert_eq(tess_spearmanrho(x, y, 0, NULL, TESS_ALTERNATIVE_TWO_SIDED, NULL, &pvalue),
                 TESS_OK);
    expect_numbers(pvalue, 1, (double[]){1 - sqrt(0.4)});
    tess_session_close(session);
}

Test(along_axis, a_parabola_is_fitted_and_interpolated)
{
    tess_session *session = open_embedded(2);
    tess_array *x = make_times(session);
    tess_array *y = tess_square(x);
    expect_numbers(tess_polyfit_along_axis(x, y, 1, 0, NULL, NULL, -1), 6,
                   (double[]){3, -1, 4, 2, 4, 0});
    expect_numbers(tess_lstsq_along_axis(&y, 1, y, 0, x, NULL, -1), 5, (double[]){1, 0, 1, 4, 0});
    expect_numbers(tess_interp_along_axis(x, y, x, 0, NULL, NULL, NULL), 4,
                   (double[]){0, 1, 4.0 / 3, 5.0 / 3});
    tess_session_close(session);
}

Test(along_axis, memory_may_run_out_at_any_step_of_an_expression)
{
    tess_session *session = open_embedded(1);
    tess_array *x = make_times(session);
    tess_array *y = tess_zeros(session, TESS_SHAPE(4, 5000000), TESS_CHUNKS(2, 500000), TESS_F64);
    tess_status status = TESS_ENOMEM;
    for (int64_t successes = 0; status != TESS_OK; successes++) {
        tess_scope_begin(session);
        tsi_memory_fail_after(successes);
        tess_array *z = tess_rankdata(y, 1, TESS_RANK_AVERAGE, false);
        z = tess_polyfit_along_axis(x, z, 1, 0, x, NULL, -1);
        z = tess_interp_along_axis(x, z, z, 0, NULL, NULL, NULL);
        status = tess_spearmanrho(x, z, 0, x, TESS_ALTERNATIVE_LESS, &z, NULL);
        tsi_memory_fail_after(-1);
        tess_scope_end(session);
        cr_assert(status == TESS_OK || status == TESS_ENOMEM, "%s", tess_session_error(session));
    }
    tess_session_close(session);
}
