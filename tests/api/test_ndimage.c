// SPDX-License-Identifier: Apache-2.0
//
// Filters and special functions against element-wise expressions. test_ndimage.py and
// test_special.py of tests/python compare them with SciPy.

#include "tests/support/matrices.h"

Test(ndimage, filters_of_a_ramp_are_known)
{
    tess_session *session = open_embedded(2);
    tess_array *x = tess_arange(session, 0, 20, 1, TESS_CHUNKS(3), TESS_F64);
    tess_array *one = tess_scalar(session, 1);
    tess_array *marks = tess_ones(session, TESS_SHAPE(3), TESS_CHUNKS_NONE, TESS_BOOL);
    const tess_indices inside = TESS_INDEX(TESS_RANGE(4, -4, 1));
    const tess_pad_mode mode = TESS_PAD_EDGE;
    expect_close("median", tess_median_filter(x, marks, NULL, mode, NULL, TESS_NONE), x, 0);
    expect_close("minimum", tess_minimum_filter(x, TESS_AXES_ALL, 3, 0, mode, NULL, TESS_NONE),
                 tess_maximum(tess_subtract(x, one), tess_scalar(session, 0)), 0);
    tess_array *smooth = tess_gaussian_filter(x, TESS_AXES_ALL, 1, 0, 4, mode, NULL, TESS_NONE);
    expect_close("gaussian", tess_slice(smooth, inside), tess_slice(x, inside), 8);
    expect_refusal(tess_sobel(x, 0, TESS_PAD_MEAN, NULL, TESS_NONE), TESS_EINVAL, "valid mode");
    expect_refusal(tess_window_mean(x, 21, 0, TESS_NONE), TESS_ESHAPE, "does not fit");
    tess_session_close(session);
}

Test(ndimage, special_functions_satisfy_their_identities)
{
    tess_session *session = open_embedded(2);
    tess_array *x = tess_linspace(session, 0.05, 0.95, 19, TESS_CHUNKS(4), TESS_F64);
    expect_close("erfinv", tess_erf(tess_erfinv(x)), x, 8);
    expect_close("logit", tess_expit(tess_logit(x)), x, 8);
    expect_close("gamma", tess_gamma(tess_add(x, tess_scalar(session, 1))),
                 tess_multiply(x, tess_gamma(x)), 8);
    expect_refusal(tess_erf(tess_complex(x, x)), TESS_EDTYPE, "erf");
    tess_session_close(session);
}
