// SPDX-License-Identifier: Apache-2.0
//
// Products and filters against element-wise expressions. test_einsum.py and test_filter.py of
// tests/python have the breadth.

#include "tests/support/matrices.h"

Test(product, a_sum_over_several_axes_is_that_of_all_products)
{
    tess_session *session = open_embedded(2);
    const tess_dtype dtypes[] = {TESS_I16, TESS_F16, TESS_F64, TESS_C64};
    for (int d = 0; d < 4; d++) {
        tess_array *x = tess_round(normals(session, TESS_SHAPE(3, 4, 5), 2, dtypes[d]));
        tess_array *y = tess_round(normals(session, TESS_SHAPE(4, 5, 6), 3, dtypes[d]));
        tess_array *want = tess_sum(tess_multiply(tess_expand_dims(x, TESS_AXIS(3)), y),
                                    TESS_AXIS(1) | TESS_AXIS(2));
        expect_close("tensordot", tess_tensordot(x, y, TESS_ORDER(2, 1), TESS_ORDER(1, 0)), want,
                     0);
        expect_close("einsum", tess_einsum("...jk, jkl", (tess_array *[]){x, y}, 2), want, 0);
    }
    tess_session_close(session);
}

Test(product, any_subscripts_give_an_array_or_a_message)
{
    tess_session *session = open_embedded(1);
    tess_array *x = tess_ones(session, TESS_SHAPE(2, 2), TESS_CHUNKS_AUTO, TESS_I8);
    tess_array *const two[] = {x, x};
    const char *const pieces[] = {"i", "ij", "...", ",", "->", "\xff."};
    int sound = 0;
    for (int code = 0; code < 6 * 6 * 6 * 6 * 6; code++) {
        char text[32];
        (void)snprintf(text, sizeof(text), "%s%s%s%s%s", pieces[code % 6], pieces[code / 6 % 6],
                       pieces[code / 36 % 6], pieces[code / 216 % 6], pieces[code / 1296]);
        tess_array *made = tess_einsum(text, two, 2);
        sound += tess_array_status(made) == TESS_OK;
        cr_assert(tess_array_status(made) == TESS_OK ||
                  strstr(tess_array_error(made), "einsum: \"") != NULL);
        tess_array_free(made);
    }
    cr_assert(sound > 0);
    expect_refusal(tess_einsum(NULL, two, 2), TESS_EINVAL, "no subscripts");
    expect_refusal(tess_einsum_ordered("ij,jk", two, 2, (int[]){1, 1}, 2), TESS_EINVAL, "path");
    cr_assert_eq(tess_array_status(tess_einsum("", NULL, 0)), TESS_EINVAL);
    tess_session_close(session);
}

Test(product, filters_of_a_parabola_give_its_derivative)
{
    tess_session *session = open_embedded(2);
    tess_array *x = tess_arange(session, 0, 300, 1, TESS_CHUNKS(151), TESS_F64);
    tess_array *weights = tess_linspace(session, -0.5, 0.5, 3, TESS_CHUNKS(2), TESS_F64);
    tess_array *y = tess_square(x);
    tess_array *slope = tess_add(x, x);
    const tess_indices inside = TESS_INDEX(TESS_RANGE(1, -1, 1));
    expect_close("gradient", tess_gradient(y, x, 0, 2), slope, 0);
    expect_close("correlate", tess_correlate(y, weights, TESS_CONVOLVE_VALID),
                 tess_slice(slope, inside), 0);
    expect_close("filter", tess_slice(tess_filter(y, weights, TESS_PAD_WRAP, NULL), inside),
                 tess_slice(slope, inside), 0);
    expect_close("interp", tess_interp(x, y, tess_add(y, y), NULL, NULL), slope, 0);
    expect_refusal(tess_convolve(y, weights, (tess_convolve_mode)3), TESS_EINVAL,
                   "3 is not a valid mode");
    expect_refusal(tess_gradient(y, NULL, 1, 1), TESS_EAXIS, "gradient");
    tess_session_close(session);
}
