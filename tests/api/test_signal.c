// SPDX-License-Identifier: Apache-2.0
//
// Recursive filters and spectra against known results. tests/python/array/ops/signal/test_signal.py
// compares them with SciPy.

#include "tests/support/matrices.h"

static const double INTEGRATOR[] = {1, 0, 1, -1};
static const double SMOOTHER[] = {0.25, 0.25, 0, 1, -0.5, 0};

Test(signal, an_integrator_counts_and_a_smoother_keeps_a_constant)
{
    tess_session *session = open_embedded(2);
    tess_array *x = tess_ones(session, TESS_SHAPE(20), TESS_CHUNKS(3), TESS_F64);
    expect_close("lfilter", tess_lfilter(x, TESS_FILTER_IIR, INTEGRATOR, 4, 0, NULL, TESS_NONE),
                 tess_arange(session, 1, 21, 1, TESS_CHUNKS(3), TESS_F64), 0);
    expect_close("filtfilt",
                 tess_filtfilt(x, TESS_FILTER_SECTIONS, SMOOTHER, 6, 0, TESS_PAD_REFLECT_ODD, -1,
                               NULL, 0, TESS_NONE),
                 x, 0);
    expect_refusal(tess_lfilter(x, TESS_FILTER_SECTIONS, SMOOTHER, 5, 0, NULL, TESS_NONE),
                   TESS_EINVAL, "form");
    expect_refusal(tess_lfilter(x, TESS_FILTER_FIR, NULL, 5, 0, NULL, TESS_NONE), TESS_EINVAL,
                   "form");
    expect_refusal(tess_lfilter(x, TESS_FILTER_FIR, SMOOTHER, 2, 0, NULL, TESS_I32), TESS_EDTYPE,
                   "float32");
    expect_refusal(tess_filtfilt(x, TESS_FILTER_IIR, INTEGRATOR, 4, 0, TESS_PAD_EDGE, 2, SMOOTHER,
                                 6, TESS_NONE),
                   TESS_EINVAL, "steady state");
    tess_session_close(session);
}

Test(signal, spectra_of_a_cosine_are_known)
{
    tess_session *session = open_embedded(2);
    tess_array *steps = tess_arange(session, 0, 16, 1, TESS_CHUNKS(5), TESS_F64);
    tess_array *phase = tess_multiply(steps, tess_scalar(session, atan(1)));
    tess_array *x = tess_cos(phase);
    tess_array *box = tess_ones(session, TESS_SHAPE(8), TESS_CHUNKS_NONE, TESS_F64);
    tess_array *power = tess_welch(x, box, 4, 8, 0, 1, TESS_TREND_CONSTANT, TESS_WELCH_SPECTRUM);
    expect_close("welch", tess_sum(power, TESS_AXES_ALL), tess_scalar(session, 0.5), 16);
    expect_close("hilbert", tess_imag(tess_hilbert(x, TESS_FFT_OWN_LENGTH, 0)), tess_sin(phase),
                 16);
    expect_close("fftconvolve", tess_fftconvolve(x, box, TESS_CONVOLVE_SAME, TESS_AXES_ALL),
                 tess_convolve(x, box, TESS_CONVOLVE_SAME), 16);
    expect_refusal(tess_welch(x, box, 8, 8, 0, 1, TESS_TREND_NONE, 0), TESS_EINVAL, "overlap");
    tess_session_close(session);
}
