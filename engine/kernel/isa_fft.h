// SPDX-License-Identifier: Apache-2.0
//
// The loops of tsi_fft_run(), for a file that has defined `real` and REAL_BYTES.
//
// An even number of real elements is transformed as half as many complex ones, and the transforms
// of their two parts are then told apart by symmetry. An odd number gets imaginary parts of 0. Two
// lines are never made one, since a NaN in one would spoil the other.

#ifndef TSI_KERNEL_ISA_FFT_H
#define TSI_KERNEL_ISA_FFT_H

#include "engine/kernel/isa_fft_lines.h"

// As `struct lines`, of real numbers.
struct reals {
    real *data;
    int64_t step;
    int64_t apart;
};

TSI_LANES_INLINE lanes
reverse_lanes(lanes x)
{
    return __builtin_shufflevector(x, x, EACH_LANE(2 * LANES - 2, 2 * LANES - 1, -2));
}

// From the transform of `half` pairs to twice that of the real numbers, for all elements but the
// first. Between conjugates it is the way back too. `to` may be `from`.
static void
untangle(const pair *from, pair *to, int64_t half, const pair *roots, real scale)
{
    const pair mirror = {1, -1};
    const lanes mirrors = in_each_lane(mirror);
    int64_t k = 1;
    for (; 2 * (k + LANES - 1) < half; k += LANES) {
        const int64_t other = half - k - (LANES - 1);
        const lanes a = *(const lanes *)(from + k);
        const lanes b = reverse_lanes(*(const lanes *)(from + other)) * mirrors;
        const lanes odd = swap_parts(times_lanes(a - b, *(const lanes *)(roots + k))) * mirrors;
        *(lanes *)(to + k) = ((a + b) + odd) * scale;
        *(lanes *)(to + other) = reverse_lanes(((a + b) - odd) * (mirrors * scale));
    }
    for (; 2 * k <= half; k++) {
        const pair a = from[k];
        const pair b = from[half - k] * mirror;
        const pair turned = times(a - b, roots[k]);
        const pair odd = __builtin_shufflevector(turned, turned, 1, 0) * mirror;
        to[k] = ((a + b) + odd) * scale;
        to[half - k] = ((a + b) - odd) * (mirror * scale);
    }
}

// Copies go through lines side by side, which are neighbours where their elements are not.
static void
copy_lines(struct lines to, struct lines from, int64_t count, int64_t length)
{
    const pair factors = to.factors * from.factors;
    for (int64_t k = 0; k < length; k++) {
        for (int64_t j = 0; j < count; j++) {
            to.data[j * to.apart + k * to.step] =
                from.data[j * from.apart + k * from.step] * factors;
        }
    }
}

static void
copy_reals(struct reals to, struct reals from, int64_t count, int64_t length)
{
    tsi_kernel_copy(count, length, REAL_BYTES, to.data, to.apart * REAL_BYTES, to.step * REAL_BYTES,
                    from.data, from.apart * REAL_BYTES, from.step * REAL_BYTES);
}

static void
forward_even(const struct tsi_fft_work *work, struct reals in, struct lines out, int64_t count)
{
    const int64_t half = work->plan->length;
    const real scale = (real)work->fft.scale;
    const struct lines buffer = dense_lines(work->buffer, half + 1);
    const bool is_dense = in.step == 1;
    if (!is_dense) {
        copy_reals((struct reals){work->buffer, 1, 2 * buffer.apart}, in, count, 2 * half);
    }
    transform(work->plan, is_dense ? dense_lines((pair *)in.data, half) : buffer, buffer, count);
    for (int64_t j = 0; j < count; j++) {
        const pair *from = lines_from(buffer, j).data;
        pair *to = lines_from(is_dense ? out : buffer, j).data;
        const pair first = from[0];
        untangle(from, to, half, work->roots, scale / 2);
        to[0] = (pair){(first[0] + first[1]) * scale, 0};
        to[half] = (pair){(first[0] - first[1]) * scale, 0};
    }
    if (!is_dense) {
        copy_lines(out, buffer, count, half + 1);
    }
}

static void
inverse_even(const struct tsi_fft_work *work, struct lines in, struct reals out, int64_t count)
{
    const int64_t half = work->plan->length;
    const real scale = (real)work->fft.scale;
    const struct lines buffer = dense_lines(work->buffer, half + 1);
    const bool is_dense = out.step == 1;
    in.factors = (pair){1, -1};
    copy_lines(buffer, in, count, half + 1);
    for (int64_t j = 0; j < count; j++) {
        pair *line = lines_from(buffer, j).data;
        untangle(line, line, half, work->roots, 1);
        line[0] = (pair){line[0][0] + line[half][0], line[half][0] - line[0][0]};
    }
    struct lines pairs = is_dense ? dense_lines((pair *)out.data, half) : buffer;
    pairs.factors = (pair){scale, -scale};
    transform(work->plan, buffer, pairs, count);
    if (!is_dense) {
        copy_reals(out, (struct reals){work->buffer, 1, 2 * buffer.apart}, count, 2 * half);
    }
}

static void
forward_odd(const struct tsi_fft_work *work, struct reals in, struct lines out, int64_t count)
{
    const int64_t n = work->plan->length;
    const struct lines buffer = dense_lines(work->buffer, n);
    for (int64_t k = 0; k < n; k++) {
        for (int64_t j = 0; j < count; j++) {
            buffer.data[j * n + k] = (pair){in.data[j * in.apart + k * in.step], 0};
        }
    }
    transform(work->plan, buffer, buffer, count);
    for (int64_t j = 0; j < count; j++) {
        buffer.data[j * n][1] = 0;
    }
    out.factors *= (real)work->fft.scale;
    copy_lines(out, buffer, count, n / 2 + 1);
}

// Each element but the first stands for its mirror image too, so it counts twice in the real part.
static void
inverse_odd(const struct tsi_fft_work *work, struct lines in, struct reals out, int64_t count)
{
    const int64_t n = work->plan->length;
    const struct lines buffer = dense_lines(work->buffer, n);
    in.factors = (pair){2, -2} * (real)work->fft.scale;
    copy_lines(buffer, in, count, n / 2 + 1);
    for (int64_t j = 0; j < count; j++) {
        pair *line = lines_from(buffer, j).data;
        line[0] = (pair){line[0][0] / 2, 0};
        memset(line + n / 2 + 1, 0, (size_t)(n / 2) * sizeof(pair));
    }
    transform(work->plan, buffer, buffer, count);
    copy_reals(out, (struct reals){work->buffer, 2, 2 * n}, count, n);
}

static void
transform_reals(const struct tsi_fft_work *work, struct reals samples, struct lines spectra,
                int64_t count)
{
    const bool is_even = work->fft.length % 2 == 0;
    for (int64_t j = 0; j < count; j += work->group) {
        const struct reals reals = {samples.data + j * samples.apart, samples.step, samples.apart};
        const int64_t some = tsi_number_smaller(work->group, count - j);
        if (work->fft.is_inverse) {
            (is_even ? inverse_even : inverse_odd)(work, lines_from(spectra, j), reals, some);
        } else {
            (is_even ? forward_even : forward_odd)(work, reals, lines_from(spectra, j), some);
        }
    }
}

static void
transform_complex(const struct tsi_fft_work *work, struct lines in, struct lines out, int64_t count)
{
    if (work->group == 0 || in.step == 1) {
        transform(work->plan, in, out, count);
        return;
    }
    const int64_t n = work->plan->length;
    const struct lines buffer = dense_lines(work->buffer, n + 1);
    for (int64_t j = 0; j < count; j += work->group) {
        const int64_t some = tsi_number_smaller(work->group, count - j);
        copy_lines(buffer, lines_from(in, j), some, n);
        transform(work->plan, buffer, buffer, some);
        copy_lines(lines_from(out, j), buffer, some, n);
    }
}

// Lines that have nothing inside of them are one set; otherwise there is one for each outer index.
static void
run_work(const struct tsi_fft_work *work, int64_t first, int64_t end, void *in, void *out)
{
    const struct tsi_fft *fft = &work->fft;
    const int64_t n = fft->length;
    const int64_t kept = n / 2 + 1;
    const int64_t inner = work->inner;
    const int64_t apart = inner == 1 ? n : 1;
    const pair mirror = {1, fft->is_inverse ? -1 : 1};
    for (int64_t line = first, count; line < end; line += count) {
        const int64_t o = line / inner;
        const int64_t i = line % inner;
        const int64_t at = o * n * inner + i;
        count = inner == 1 ? end - line : tsi_number_smaller(end - line, inner - i);
        if (fft->is_real) {
            real *samples = fft->is_inverse ? out : in;
            pair *spectra = fft->is_inverse ? in : out;
            transform_reals(
                work, (struct reals){samples + at, inner, apart},
                (struct lines){
                    spectra + o * kept * inner + i, inner, inner == 1 ? kept : 1, {1, 1}},
                count);
        } else {
            transform_complex(
                work, (struct lines){(pair *)in + at, inner, apart, mirror},
                (struct lines){(pair *)out + at, inner, apart, mirror * (real)fft->scale}, count);
        }
    }
}

#endif
