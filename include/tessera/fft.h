// SPDX-License-Identifier: Apache-2.0
//
// Discrete Fourier transforms.
//
// The transforms follow NumPy's conventions, accept any length, and work along chunked axes. The
// axis is first truncated or zero-padded to `length`, the number of samples. float32 and complex64
// are transformed in single precision, as are 16-bit floats, and all other dtypes in double
// precision. Results are bitwise identical on every processor. docs/guide/fourier.md describes how
// they are chunked.
//
// All functions fail with TESS_EAXIS for an axis out of range, TESS_EINVAL for a length less than 1
// or an invalid `norm`, and TESS_EDTYPE for complex input where real input is required.

#ifndef TESSERA_FFT_H
#define TESSERA_FFT_H

#include "tessera/array.h"
#include "tessera/filter.h"
#include "tessera/shape.h"

// Selects the default length: the size of the axis, or 2·(m − 1) if the input is a half spectrum of
// m elements.
#define TESS_FFT_OWN_LENGTH ((int64_t)-1)

// The normalization of a transform and its inverse.
typedef enum tess_fft_norm {
    TESS_FFT_BACKWARD, // divide the inverse by the length (the usual convention)
    TESS_FFT_ORTHO,    // divide both by the square root of the length
    TESS_FFT_FORWARD,  // divide the forward transform by the length
} tess_fft_norm;

// What tess_welch() subtracts from each segment.
typedef enum tess_trend {
    TESS_TREND_NONE,
    TESS_TREND_CONSTANT, // the mean
    TESS_TREND_LINEAR,   // the least-squares line
} tess_trend;

// The flags of tess_welch(), which can be combined with `|`.
enum {
    TESS_WELCH_TWO_SIDED = 1, // keep the negative frequencies, as is always done for complex input
    TESS_WELCH_SPECTRUM = 2,  // return the power instead of the power per unit of frequency
    TESS_WELCH_MEDIAN = 4,    // average the segments by their median, corrected for its bias
};

TESS_BEGIN

// Returns the discrete Fourier transform along `axis`.
TESS_API tess_array *tess_fft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// Returns the inverse of tess_fft().
TESS_API tess_array *tess_ifft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// Returns the first length/2 + 1 elements of the transform of real input.
TESS_API tess_array *tess_rfft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// Returns the inverse of tess_rfft(), which is real.
TESS_API tess_array *tess_irfft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// Returns the transform of a Hermitian-symmetric signal whose first half is `x`. The result is
// real.
TESS_API tess_array *tess_hfft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// Returns the inverse of tess_hfft().
TESS_API tess_array *tess_ihfft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// Returns the transform along several axes. `lengths` has one entry per axis, or is
// TESS_SCALAR_SHAPE for the default lengths.
TESS_API tess_array *tess_fftn(tess_array *x, tess_shape lengths, tess_order axes,
                               tess_fft_norm norm);

// Returns the inverse of tess_fftn().
TESS_API tess_array *tess_ifftn(tess_array *x, tess_shape lengths, tess_order axes,
                                tess_fft_norm norm);

// Returns the transform of real input along several axes, like tess_fftn(). The last axis in `axes`
// is halved, as in tess_rfft().
TESS_API tess_array *tess_rfftn(tess_array *x, tess_shape lengths, tess_order axes,
                                tess_fft_norm norm);

// Returns the inverse of tess_rfftn(), which is real.
TESS_API tess_array *tess_irfftn(tess_array *x, tess_shape lengths, tess_order axes,
                                 tess_fft_norm norm);

// Returns the frequency of each element of tess_fft(), as float64, for samples `spacing` apart.
TESS_API tess_array *tess_fftfreq(tess_session *session, int64_t length, double spacing,
                                  tess_chunks chunks);

// Returns the frequency of each element of tess_rfft(), as float64, for samples `spacing` apart.
TESS_API tess_array *tess_rfftfreq(tess_session *session, int64_t length, double spacing,
                                   tess_chunks chunks);

// Shifts the zero frequency to the centre of each axis in `axes`.
TESS_API tess_array *tess_fftshift(tess_array *x, tess_axes axes);

// Shifts the zero frequency back to the start of each axis in `axes`, undoing tess_fftshift().
TESS_API tess_array *tess_ifftshift(tess_array *x, tess_axes axes);

// Returns the analytic signal of real input. Its real part is `x`, and its imaginary part is the
// Hilbert transform along `axis`.
TESS_API tess_array *tess_hilbert(tess_array *x, int64_t length, int axis);

// Returns the convolution along `axes`, computed by transforms. The other axes are broadcast. With
// TESS_CONVOLVE_SAME, the result has the shape of `x`. Fails with TESS_ESHAPE if an operand is
// empty or the shapes do not fit, and with TESS_EINVAL for an invalid mode.
TESS_API tess_array *tess_fftconvolve(tess_array *x, tess_array *y, tess_convolve_mode mode,
                                      tess_axes axes);

// Estimates the power spectral density along `axis` by Welch's method, for `rate` samples per unit
// of time. The segments have the size of the real vector `window`, and share `overlap` samples.
// Each is detrended, multiplied by `window` and zero-padded to `length`, which defaults to its
// size. The result is float64, at the frequencies of tess_rfftfreq(), or tess_fftfreq() if it is
// two-sided.
//
// Fails with TESS_ESHAPE unless `window` fits the axis. Fails with TESS_EINVAL unless `rate` is
// positive and 0 ≤ `overlap` < the size of `window` ≤ `length`.
TESS_API tess_array *tess_welch(tess_array *x, tess_array *window, int64_t overlap, int64_t length,
                                int axis, double rate, tess_trend trend, int flags);

TESS_END

#define tess_fft(...) TESS_SITED_ARRAY((tess_fft)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_ifft(...) TESS_SITED_ARRAY((tess_ifft)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_rfft(...) TESS_SITED_ARRAY((tess_rfft)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_irfft(...) TESS_SITED_ARRAY((tess_irfft)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_hfft(...) TESS_SITED_ARRAY((tess_hfft)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_ihfft(...) TESS_SITED_ARRAY((tess_ihfft)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_fftn(...) TESS_SITED_ARRAY((tess_fftn)(__VA_ARGS__))
#define tess_ifftn(...) TESS_SITED_ARRAY((tess_ifftn)(__VA_ARGS__))
#define tess_rfftn(...) TESS_SITED_ARRAY((tess_rfftn)(__VA_ARGS__))
#define tess_irfftn(...) TESS_SITED_ARRAY((tess_irfftn)(__VA_ARGS__))
#define tess_fftfreq(...) TESS_SITED_ARRAY((tess_fftfreq)(TESS_ARGS_4(_, _, REAL, _, __VA_ARGS__)))
#define tess_rfftfreq(...)                                                                         \
    TESS_SITED_ARRAY((tess_rfftfreq)(TESS_ARGS_4(_, _, REAL, _, __VA_ARGS__)))
#define tess_fftshift(...) TESS_SITED_ARRAY((tess_fftshift)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_ifftshift(...) TESS_SITED_ARRAY((tess_ifftshift)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_hilbert(...) TESS_SITED_ARRAY((tess_hilbert)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_fftconvolve(...)                                                                      \
    TESS_SITED_ARRAY((tess_fftconvolve)(TESS_ARGS_4(_, _, _, AXES, __VA_ARGS__)))
#define tess_welch(...)                                                                            \
    TESS_SITED_ARRAY((tess_welch)(TESS_ARGS_8(_, _, _, _, AXIS, REAL, _, _, __VA_ARGS__)))

#endif
