// SPDX-License-Identifier: Apache-2.0
//
// Discrete Fourier transforms of any length, as NumPy's, along chunked axes too.
//
// An axis is first cut or filled up with zeros to `length`, the number of samples. float32 and
// complex64 keep their precision, floats of 16 bits get it, and all others are transformed in
// float64. Results have the same bits on every processor. docs/fourier.md tells how they are cut.
//
// All fail with TESS_EAXIS for an axis that is not there, TESS_EINVAL for a length below 1 or a
// number that is no norm, TESS_EDTYPE for complex numbers where real ones are meant.

#ifndef TESSERA_FFT_H
#define TESSERA_FFT_H

#include "tessera/array.h"
#include "tessera/shape.h"

// The length that the axis has; of half a spectrum of m elements, 2·(m − 1).
#define TESS_FFT_OWN_LENGTH ((int64_t)-1)

// Which of a transform and its inverse is divided by the length.
typedef enum tess_fft_norm {
    TESS_FFT_BACKWARD, // the inverse, as usual
    TESS_FFT_ORTHO,    // both by its root
    TESS_FFT_FORWARD,
} tess_fft_norm;

TESS_BEGIN

// The transform along one axis, and its inverse.
TESS_API tess_array *tess_fft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);
TESS_API tess_array *tess_ifft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// The first length/2 + 1 elements of the transform of real numbers, and these numbers again.
TESS_API tess_array *tess_rfft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);
TESS_API tess_array *tess_irfft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// The transform, which is real, of samples whose first half is `x` and whose second half mirrors
// it; and its inverse.
TESS_API tess_array *tess_hfft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);
TESS_API tess_array *tess_ihfft(tess_array *x, int64_t length, int axis, tess_fft_norm norm);

// Transforms along several axes, with a length for each, or TESS_SCALAR_SHAPE for their own. Of
// real numbers the axis that is named last is the halved one.
TESS_API tess_array *tess_fftn(tess_array *x, tess_shape lengths, tess_order axes,
                               tess_fft_norm norm);
TESS_API tess_array *tess_ifftn(tess_array *x, tess_shape lengths, tess_order axes,
                                tess_fft_norm norm);
TESS_API tess_array *tess_rfftn(tess_array *x, tess_shape lengths, tess_order axes,
                                tess_fft_norm norm);
TESS_API tess_array *tess_irfftn(tess_array *x, tess_shape lengths, tess_order axes,
                                 tess_fft_norm norm);

// The frequency of each element of tess_fft() and of tess_rfft() of samples `spacing` apart;
// float64.
TESS_API tess_array *tess_fftfreq(tess_session *session, int64_t length, double spacing,
                                  tess_chunks chunks);
TESS_API tess_array *tess_rfftfreq(tess_session *session, int64_t length, double spacing,
                                   tess_chunks chunks);

// `x` with frequency 0 in the middle of each axis of a set, and at the beginning again.
TESS_API tess_array *tess_fftshift(tess_array *x, tess_axes axes);
TESS_API tess_array *tess_ifftshift(tess_array *x, tess_axes axes);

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

#endif
