// SPDX-License-Identifier: Apache-2.0
//
// Welch's estimate of a power spectrum. The axis is moved to the end and cut into segments, whose
// squared transforms are averaged. The segments of a task span at most about two chunks. Their
// number does not depend on the other axes, and so neither does the order of the sum.

#include "engine/base/saturate.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/ops/fft/fft_axis.h"

enum {
    TASK_SAMPLES = 1 << 18,
    ALL_FLAGS = TESS_WELCH_TWO_SIDED | TESS_WELCH_SPECTRUM | TESS_WELCH_MEDIAN,
};

struct segments {
    tess_array *window;
    int64_t hop;
    int64_t count;
    int64_t length; // after padding
    tess_trend trend;
};

// Replaces the last axis of a real array by two: the segments and their samples.
static tess_array *
cut_segments(struct tsi_builder *builder, tess_array *x, const struct segments *segments)
{
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    const int last = x->grid.ndim - 1;
    const int64_t per_chunk =
        tsi_axis_chunk_size_max(&x->grid.axis[last]) / ((segments->length + 1) / 2);
    const int64_t per_task =
        tsi_number_larger(tsi_number_smaller(TASK_SAMPLES / segments->length, per_chunk), 1);
    const struct tsi_grid added = {2,
                                   {tsi_axis_regular(segments->count, per_task),
                                    tsi_axis_regular(segments->length, TESS_WHOLE_AXIS)}};
    struct tsi_grid grid = x->grid;
    if (!tsi_array_splice(builder, x, &grid, last, 1, &added)) {
        return builder->failed;
    }
    // Small tasks stay in the cache. But if lines span many chunks, splitting the other axes would
    // keep all those chunks in memory until their last lines are done.
    const int64_t most = x->grid.axis[last].count == 1
                             ? TASK_SAMPLES
                             : tsi_saturate_multiply_i64(tsi_chunking_room(x), 2);
    tsi_chunking_split(builder, &grid, tsi_chunking_axes(last, 2), most);
    struct tsi_call_input inputs[] = {tsi_call_elements(x), tsi_call_whole(segments->window)};
    inputs[0].axis[last].stride = segments->hop;
    inputs[0].axis[last].extent = tsi_array_size(segments->window, 0);
    const struct tsi_step step = {TSI_RUN(tapered_segments, segments->hop, (int)segments->trend),
                                  .grid = &grid};
    return tsi_step_make(step, inputs, 2);
}

// The expected median of `count` exponential variables of mean 1, where an even count is rounded
// down to an odd one, is a partial sum of the alternating harmonic series.
static double
find_median_bias(int64_t count)
{
    double sum = 1;
    for (int64_t k = 3; k <= count; k += 2) {
        sum -= 1 / ((double)k * (double)(k - 1));
    }
    return sum;
}

static tess_array *
average_power(tess_array *spectra, int64_t count, bool is_median)
{
    tess_array *power = tess_add(tess_square(tess_real(spectra)), tess_square(tess_imag(spectra)));
    return is_median ? tess_divide(tess_median(power, TESS_AXIS(-2)),
                                   tsi_array_number(power, find_median_bias(count)))
                     : tess_mean(power, TESS_AXIS(-2));
}

// Doubles the frequencies that have a negative counterpart.
static tess_array *
fold_sides(tess_array *power, int64_t length)
{
    tess_array *twice =
        tess_arange(power->session, 0, length + 1, 2, TESS_CHUNKS(TASK_SAMPLES), TESS_F64);
    tess_array *is_paired =
        tess_logical_and(tess_greater(twice, tsi_array_number(power, 0)),
                         tess_less(twice, tsi_array_number(power, (double)length)));
    return tess_where(is_paired, tess_add(power, power), power);
}

TSI_BUILD(welch, tess_array *x, tess_array *window, int64_t overlap, int64_t length, int axis,
          double rate, tess_trend trend, int flags)
{
    const int64_t size = tsi_array_size(window, 0);
    length = length == TESS_FFT_OWN_LENGTH ? size : length;
    if (window->grid.ndim != 1 || size < 1 || size > tsi_array_size(x, axis)) {
        return tsi_array_fail_shapes(x, window, "the window must be a vector that fits the axis");
    }
    if (tsi_complex_is(window)) {
        return tsi_builder_fail(builder, x, TESS_EDTYPE, "the window must be real");
    }
    if (overlap < 0 || overlap >= size || length < size || length > TSI_FFT_LENGTH_MAX) {
        return tsi_builder_fail(
            builder, x, TESS_EINVAL,
            "the sizes must satisfy 0 <= overlap < window <= transform <= 2^48");
    }
    if (!(rate > 0)) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "the sampling rate must be positive");
    }
    if ((unsigned)trend > TESS_TREND_LINEAR || (flags & ~ALL_FLAGS) != 0) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "the trend or the flags are not valid");
    }
    window = tess_rechunk(tess_cast(window, TESS_F64), TESS_CHUNKS_NONE);
    const int64_t hop = size - overlap;
    const struct segments segments = {window, hop, (tsi_array_size(x, axis) - overlap) / hop,
                                      length, trend};
    const bool is_two_sided = tsi_complex_is(x) || (flags & TESS_WELCH_TWO_SIDED) != 0;
    tess_array *lines = tess_moveaxis(x, TESS_ORDER(axis), TESS_ORDER(-1));
    tess_array *cut = cut_segments(builder, tess_real(lines), &segments);
    if (tsi_complex_is(x)) {
        cut = tess_complex(cut, cut_segments(builder, tess_imag(lines), &segments));
    }
    tess_array *spectra = (is_two_sided ? tess_fft : tess_rfft)(cut, length, -1, TESS_FFT_BACKWARD);
    tess_array *power = average_power(spectra, segments.count, (flags & TESS_WELCH_MEDIAN) != 0);
    tess_array *divisor = (flags & TESS_WELCH_SPECTRUM) != 0
                              ? tess_square(tess_sum(window, TESS_AXES_ALL))
                              : tess_multiply(tess_sum(tess_square(window), TESS_AXES_ALL),
                                              tsi_array_number(x, rate));
    power = tess_divide(is_two_sided ? power : fold_sides(power, length), divisor);
    return tess_moveaxis(power, TESS_ORDER(-1), TESS_ORDER(axis));
}
