// SPDX-License-Identifier: Apache-2.0
//
// NumPy's family of Fourier transforms, brought to one of fft_axis.c for each axis.

#include <inttypes.h>
#include <math.h>

#include "engine/graph/arguments/axes.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/ops/fft/fft_axis.h"
#include "engine/ops/fft/fft_mirror.h"

// A transform is a set of these. HERMITIAN is the opposite transform of conjugates.
enum { INVERSE = 1, REAL = 2, HERMITIAN = 4 };

static tess_array *
bad_length(tess_session *session, int64_t length)
{
    return length >= 1 && length <= TSI_FFT_LENGTH_MAX
               ? NULL
               : tsi_node_fail(session, TESS_EINVAL, session->operation,
                               "a transform of %" PRId64 " elements; the length must be 1 to 2^48",
                               length);
}

static tess_array *
along_axis(tess_array *x, int64_t length, int axis, tess_fft_norm norm, int kind)
{
    tess_array *bad = x->status != TESS_OK
                          ? x
                          : tsi_axes_find(x, tsi_array_operation(x), (int[]){axis}, 1, &axis);
    if (bad != NULL) {
        return bad;
    }
    struct tsi_fft fft = {
        .part = tsi_dtype_part(tsi_array_floating(x->dtype)),
        .length = length,
        .is_real = (kind & REAL) != 0,
        .is_inverse = ((kind & INVERSE) != 0) != ((kind & HERMITIAN) != 0),
    };
    const bool takes_reals = fft.is_real && !fft.is_inverse;
    if (takes_reals && tsi_complex_is(x)) {
        return TSI_ARRAY_FAIL(x, TESS_EDTYPE, "the input must be real, not %s",
                              tess_dtype_name(x->dtype));
    }
    if (length == TESS_FFT_OWN_LENGTH) {
        const int64_t size = tsi_array_size(x, axis);
        fft.length =
            fft.is_real && fft.is_inverse && size <= TSI_FFT_LENGTH_MAX ? 2 * (size - 1) : size;
    }
    bad = bad_length(x->session, fft.length);
    if (bad != NULL) {
        return bad;
    }
    const bool divides = norm == ((kind & INVERSE) != 0 ? TESS_FFT_BACKWARD : TESS_FFT_FORWARD);
    fft.scale = norm == TESS_FFT_ORTHO ? 1 / sqrt((double)fft.length)
                : divides              ? 1 / (double)fft.length
                                       : 1;
    x = tess_cast(x, takes_reals ? fft.part : tess_dtype_promote(fft.part, TESS_C64));
    if ((kind & HERMITIAN) != 0) {
        return tess_conj(tsi_fft_axis_transform(tess_conj(x), axis, fft));
    }
    return tsi_fft_axis_transform(x, axis, fft);
}

// The real transform comes first, and its inverse last.
static tess_array *
transform(tess_array *x, tess_shape lengths, tess_order axes, tess_fft_norm norm, int kind)
{
    const int count = axes.ndim;
    if ((unsigned)norm > TESS_FFT_FORWARD) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "%d is not a valid norm", (int)norm);
    }
    if (count < ((kind & REAL) != 0 ? 1 : 0) || count > TESS_NDIM_MAX ||
        (lengths.ndim != 0 && lengths.ndim != count)) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "%d lengths for %d axes", lengths.ndim, count);
    }
    for (int step = 0; step < count; step++) {
        const int i = kind == (REAL | INVERSE) ? step : count - 1 - step;
        x = along_axis(x, lengths.ndim > 0 ? lengths.size[i] : TESS_FFT_OWN_LENGTH, axes.axis[i],
                       norm, i == count - 1 ? kind : kind & INVERSE);
    }
    return x;
}

// The spectrum of real samples is exactly symmetric, so that rounding never decides which of two
// mirrored peaks is higher. The complex transform then only checks the arguments and gives the
// chunks.
static tess_array *
full_transform(tess_array *x, tess_shape lengths, tess_order axes, tess_fft_norm norm, int kind)
{
    tess_array *general = transform(x, lengths, axes, norm, kind);
    if (general->status != TESS_OK || tsi_complex_is(x) || axes.ndim == 0) {
        return general;
    }
    uint32_t set = 0;
    for (int i = 0; i < axes.ndim; i++) {
        axes.axis[i] = (axes.axis[i] + x->grid.ndim) % x->grid.ndim;
        set |= UINT32_C(1) << axes.axis[i];
    }
    if (__builtin_popcount(set) < axes.ndim) {
        return general; // an axis is transformed twice
    }
    // For real samples, the inverse is the conjugate of the forward transform with its scale.
    if (kind == INVERSE && norm != TESS_FFT_ORTHO) {
        norm = norm == TESS_FFT_FORWARD ? TESS_FFT_BACKWARD : TESS_FFT_FORWARD;
    }
    return tsi_fft_mirror(transform(x, lengths, axes, norm, REAL), axes, &general->grid,
                          kind == INVERSE);
}

TSI_BUILD(fft, tess_array *x, int64_t length, int axis, tess_fft_norm norm)
{
    return full_transform(x, TESS_SHAPE(length), TESS_ORDER(axis), norm, 0);
}

TSI_BUILD(ifft, tess_array *x, int64_t length, int axis, tess_fft_norm norm)
{
    return full_transform(x, TESS_SHAPE(length), TESS_ORDER(axis), norm, INVERSE);
}

TSI_BUILD(rfft, tess_array *x, int64_t length, int axis, tess_fft_norm norm)
{
    return transform(x, TESS_SHAPE(length), TESS_ORDER(axis), norm, REAL);
}

TSI_BUILD(irfft, tess_array *x, int64_t length, int axis, tess_fft_norm norm)
{
    return transform(x, TESS_SHAPE(length), TESS_ORDER(axis), norm, REAL | INVERSE);
}

TSI_BUILD(hfft, tess_array *x, int64_t length, int axis, tess_fft_norm norm)
{
    return transform(x, TESS_SHAPE(length), TESS_ORDER(axis), norm, REAL | HERMITIAN);
}

TSI_BUILD(ihfft, tess_array *x, int64_t length, int axis, tess_fft_norm norm)
{
    return transform(x, TESS_SHAPE(length), TESS_ORDER(axis), norm, REAL | HERMITIAN | INVERSE);
}

TSI_BUILD(fftn, tess_array *x, tess_shape lengths, tess_order axes, tess_fft_norm norm)
{
    return full_transform(x, lengths, axes, norm, 0);
}

TSI_BUILD(ifftn, tess_array *x, tess_shape lengths, tess_order axes, tess_fft_norm norm)
{
    return full_transform(x, lengths, axes, norm, INVERSE);
}

TSI_BUILD(rfftn, tess_array *x, tess_shape lengths, tess_order axes, tess_fft_norm norm)
{
    return transform(x, lengths, axes, norm, REAL);
}

TSI_BUILD(irfftn, tess_array *x, tess_shape lengths, tess_order axes, tess_fft_norm norm)
{
    return transform(x, lengths, axes, norm, REAL | INVERSE);
}

static tess_array *
frequencies(tess_session *session, int64_t length, double spacing, tess_chunks chunks, bool is_half)
{

    const double n = (double)length;
    tess_array *bad = bad_length(session, length);
    tess_array *k = bad != NULL ? bad
                                : tess_arange(session, 0, is_half ? length / 2 + 1 : length, 1,
                                              chunks, TESS_F64);
    if (!is_half) {
        k = tess_where(tess_less(k, tess_scalar(session, n / 2)), k,
                       tess_subtract(k, tess_scalar(session, n)));
    }
    return tess_multiply(k, tess_scalar(session, 1 / (n * spacing)));
}

TSI_BUILD(fftfreq, int64_t length, double spacing, tess_chunks chunks)
{
    return frequencies(builder->session, length, spacing, chunks, false);
}

TSI_BUILD(rfftfreq, int64_t length, double spacing, tess_chunks chunks)
{
    return frequencies(builder->session, length, spacing, chunks, true);
}

static tess_array *
shift(tess_array *x, tess_axes axes, int direction)
{

    uint32_t set = 0;
    tess_array *bad = tsi_axes_resolve(x, x->grid.ndim, tsi_array_operation(x), axes, &set);
    tess_array *shifted = bad != NULL ? bad : x;
    for (int a = 0; a < x->grid.ndim; a++) {
        if ((set >> a & 1) != 0) {
            shifted = tess_roll(shifted, direction * (x->grid.axis[a].size / 2), a);
        }
    }
    return tsi_array_rechunk(shifted, &x->grid);
}

TSI_BUILD(fftshift, tess_array *x, tess_axes axes)
{
    return shift(x, axes, 1);
}

TSI_BUILD(ifftshift, tess_array *x, tess_axes axes)
{
    return shift(x, axes, -1);
}
