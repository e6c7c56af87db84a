// SPDX-License-Identifier: Apache-2.0
//
// Fourier transforms against their definition. tests/python/array/ops/signal/test_fft.py has the
// breadth.

#include "tests/support/matrices.h"

// Element k of the transform along the first of two axes.
static tess_array *
by_definition(tess_array *x, int64_t k)
{
    tess_session *session = tess_array_session(x);
    const int64_t n = tess_array_shape(x).size[0];
    tess_array *j = tess_index_grid(session, TESS_SHAPE(n, 1), 0, TESS_CHUNKS_AUTO, TESS_I64);
    j = tess_remainder(tess_multiply(j, tess_scalar_int(session, k)), tess_scalar_int(session, n));
    tess_array *angle = tess_multiply(j, tess_scalar(session, -2 * M_PI / (double)n));
    return tess_sum(tess_multiply(x, tess_complex(tess_cos(angle), tess_sin(angle))), TESS_AXIS(0));
}

Test(fft, every_way_to_transform_keeps_to_the_definition)
{
    tess_session *session = open_embedded(2);
    const int64_t lengths[] = {1, 2, 105, 262, 1408, 20000, 262147};
    for (int i = 0; i < 7; i++) {
        const int64_t n = lengths[i];
        tess_array *x = normals(session, TESS_SHAPE(n, n < 2000 ? 37 : 1), n / 3 + 20,
                                i % 2 == 0 ? TESS_F32 : TESS_F64);
        tess_array *half = tess_rfft(x, TESS_FFT_OWN_LENGTH, 0, TESS_FFT_BACKWARD);
        cr_assert_eq(tess_persist(half), TESS_OK, "%s", tess_session_error(session));
        expect_close("rfft", tess_slice(half, TESS_INDEX(TESS_AT(n / 3))), by_definition(x, n / 3),
                     200);
        expect_close("irfft", tess_irfft(half, n, 0, TESS_FFT_BACKWARD), x, 16);
    }
    tess_array *z = normals(session, TESS_SHAPE(6, 7, 8), 3, TESS_C128);
    tess_array *both = tess_fftn(z, TESS_SCALAR_SHAPE, TESS_ORDER(0, -1), TESS_FFT_ORTHO);
    expect_close("ifftn", tess_ifftn(both, TESS_SHAPE(8, 6), TESS_ORDER(2, 0), TESS_FFT_ORTHO), z,
                 16);
    tess_session_close(session);
}

Test(fft, wrong_arguments_are_refused)
{
    tess_session *session = open_embedded(1);
    tess_array *z = normals(session, TESS_SHAPE(4), 3, TESS_C64);
    expect_refusal(tess_fft(z, 0, 0, TESS_FFT_ORTHO), TESS_EINVAL, "fft: a transform of 0");
    expect_refusal(tess_fft(z, INT64_MAX, 0, TESS_FFT_ORTHO), TESS_EINVAL, "a transform of");
    expect_refusal(tess_ifft(z, 4, 1, TESS_FFT_ORTHO), TESS_EAXIS, "ifft");
    expect_refusal(tess_hfft(z, 4, 0, (tess_fft_norm)3), TESS_EINVAL, "3 is not a valid norm");
    expect_refusal(tess_ihfft(z, 4, 0, TESS_FFT_ORTHO), TESS_EDTYPE, "complex64");
    expect_refusal(tess_irfftn(z, TESS_SHAPE(1, 2), TESS_ORDER(0), TESS_FFT_ORTHO), TESS_EINVAL,
                   "2 lengths for 1 axes");
    expect_refusal(tess_fftfreq(session, -1, 1, TESS_CHUNKS_AUTO), TESS_EINVAL, "fftfreq");
    expect_refusal(tess_fftshift(z, TESS_AXIS(1)), TESS_EAXIS, "fftshift");
    tess_session_close(session);
}
