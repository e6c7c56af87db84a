// SPDX-License-Identifier: Apache-2.0
//
// Filters that multiply a spectrum: convolutions and the Hilbert transform.

#include "engine/graph/dtypes/complex.h"
#include "engine/ops/fft/fft_axis.h"

TSI_BUILD(hilbert, tess_array *x, int64_t length, int axis)
{
    length = length == TESS_FFT_OWN_LENGTH ? tsi_array_size(x, axis) : length;
    x = length > 0 ? tsi_fft_axis_resize(builder, x, axis, length) : x;
    tess_array *spectrum = tess_rfft(x, length, axis, TESS_FFT_BACKWARD);
    // After the product with −i, the terms at zero and at the Nyquist frequency are imaginary, so
    // the real inverse drops them.
    tess_array *turned = tess_complex(tess_imag(spectrum), tess_negative(tess_real(spectrum)));
    tess_array *imaginary = tess_irfft(turned, length, axis, TESS_FFT_BACKWARD);
    if (!tsi_builder_ok(builder, imaginary)) {
        return builder->failed;
    }
    // NaN spreads to both parts of a whole line, as it does in a complex transform.
    tess_array *real = tsi_array_rechunk(tess_cast(x, imaginary->dtype), &imaginary->grid);
    tess_array *sum = tess_real(tsi_array_range(spectrum, axis, 0, 1));
    return tess_complex(tess_add(real, tess_subtract(sum, sum)), imaginary);
}

struct convolution {
    bool is_real;
    tess_order axes;    // that are transformed
    tess_shape lengths; // of their transforms
    tess_indices kept;  // the part of each axis that the mode selects
};

// Returns what is wrong with the shapes, or NULL. An axis of size 1 needs no transform.
static const char *
plan_convolution(struct convolution *plan, tess_shape x, tess_shape y, tess_convolve_mode mode,
                 uint32_t set)
{
    bool x_covers = true;
    bool y_covers = true;
    for (int a = 0; a < x.ndim; a++) {
        const int64_t n = x.size[a];
        const int64_t m = y.size[a];
        int64_t full = tsi_number_larger(n, m);
        int64_t valid = full;
        if ((set >> a & 1) != 0 && n > 1 && m > 1) {
            if (full > TSI_FFT_LENGTH_MAX) {
                return "an axis is too long for a transform";
            }
            valid = full - tsi_number_smaller(n, m) + 1;
            full = n + m - 1;
            x_covers = x_covers && n >= m;
            y_covers = y_covers && m >= n;
            plan->axes.axis[plan->axes.ndim++] = a;
            // Real transforms are faster for even lengths.
            plan->lengths.size[plan->lengths.ndim++] = 2 * tsi_fft_fast_length((full + 1) / 2);
        } else if (n != m && n != 1 && m != 1) {
            return "the axes that are not convolved cannot be broadcast";
        }
        const int64_t size = mode == TESS_CONVOLVE_FULL   ? full
                             : mode == TESS_CONVOLVE_SAME ? n
                                                          : valid;
        plan->kept.index[a] = TESS_RANGE((full - size) / 2, (full - size) / 2 + size, 1);
    }
    return mode != TESS_CONVOLVE_VALID || x_covers || y_covers
               ? NULL
               : "one array must be at least as large as the other on every axis";
}

// Each axis is padded only when its turn comes, so that lines of zeros are not transformed.
static tess_array *
transform_operand(struct tsi_builder *builder, const struct convolution *plan, tess_array *x)
{
    for (int i = plan->axes.ndim - 1; i >= 0; i--) {
        const int axis = plan->axes.axis[i];
        const int64_t length = plan->lengths.size[i];
        const bool is_real = plan->is_real && i == plan->axes.ndim - 1;
        x = tsi_fft_axis_resize(builder, x, axis, length);
        x = (is_real ? tess_rfft : tess_fft)(x, length, axis, TESS_FFT_BACKWARD);
    }
    return x;
}

TSI_BUILD(fftconvolve, tess_array *x, tess_array *y, tess_convolve_mode mode, tess_axes axes)
{
    uint32_t set = 0;
    if ((unsigned)mode > TESS_CONVOLVE_VALID) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "%d is not a valid mode", (int)mode);
    }
    if (x->grid.ndim != y->grid.ndim || tess_array_count(x) == 0 || tess_array_count(y) == 0) {
        return tsi_array_fail_shapes(
            x, y, "both arrays must have the same number of axes, and neither may be empty");
    }
    if (!tsi_builder_axes(builder, x, axes, &set)) {
        return builder->failed;
    }
    struct convolution plan = {.is_real = !tsi_complex_is(x) && !tsi_complex_is(y),
                               .kept.count = x->grid.ndim};
    const char *problem =
        plan_convolution(&plan, tess_array_shape(x), tess_array_shape(y), mode, set);
    if (problem != NULL) {
        return tsi_array_fail_shapes(x, y, problem);
    }
    tess_array *product =
        tess_multiply(transform_operand(builder, &plan, x), transform_operand(builder, &plan, y));
    if (plan.axes.ndim > 0) {
        product = (plan.is_real ? tess_irfftn : tess_ifftn)(product, plan.lengths, plan.axes,
                                                            TESS_FFT_BACKWARD);
    }
    return tess_slice(product, plan.kept);
}
