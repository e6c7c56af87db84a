// SPDX-License-Identifier: Apache-2.0
//
// Where a line has no more elements than a chunk, the array is cut into whole lines and each task
// transforms some. A longer line is taken as a matrix: transforms of its columns, twiddles, and
// transforms of its rows, with an exchange of chunks before, between and after. A length that has
// no such factors becomes a convolution of one that has (Bluestein).

#include "engine/ops/fft/fft_axis.h"

#include "engine/base/saturate.h"

// A line of so many elements is held whole, however small the chunks are.
#define LINE_USUAL ((int64_t)1 << 18)

static int64_t
longest_line(const tess_array *x)
{
    return tsi_number_larger(tsi_grid_chunk_elements_max(&x->grid), LINE_USUAL);
}

// `x` with `axis` in one chunk, and the others cut so that a chunk has at most `most` elements.
static tess_array *
whole_lines(tess_array *x, int axis, int64_t most)
{
    if (x->status != TESS_OK) {
        return x;
    }
    struct tsi_grid grid = x->grid;
    const int64_t length = grid.axis[axis].size;
    grid.axis[axis] = tsi_axis_regular(1, 1);
    tsi_chunking_halve(&grid, grid.ndim, most / length);
    grid.axis[axis] = tsi_axis_regular(length, TESS_WHOLE_AXIS);
    return tsi_array_rechunk(x, &grid);
}

static tess_array *
resize(tess_array *x, int axis, int64_t size)
{
    const int64_t missing = size - tsi_array_size(x, axis);
    return missing > 0 ? tess_pad(x, TESS_AXIS(axis), 0, missing, TESS_PAD_CONSTANT)
                       : tsi_array_range(x, axis, 0, size);
}

tess_array *
tsi_fft_axis_resize(struct tsi_builder *builder, tess_array *x, int axis, int64_t size)
{
    const bool stays_whole = x->status == TESS_OK && x->grid.axis[axis].count == 1 &&
                             size / 4 <= tsi_array_size(x, axis);
    x = resize(x, axis, size);
    return stays_whole ? tsi_array_rechunk_axis(builder, x, axis, tsi_axis_regular(size, size)) : x;
}

static tess_array *
in_tasks(tess_array *x, int axis, struct tsi_fft fft)
{
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_axis_regular(
        fft.is_real && !fft.is_inverse ? fft.length / 2 + 1 : fft.length, TESS_WHOLE_AXIS);
    const struct tsi_step step = {
        TSI_RUN(fft, axis, fft.is_inverse, fft.scale), .grid = &grid,
        .dtype = fft.is_real && fft.is_inverse ? fft.part : tess_dtype_promote(fft.part, TESS_C64)};
    return tsi_step_map(step, x);
}

// `x` times roots of unity of `order`, as `function` chooses them by the places of elements.
static tess_array *
turn(tess_array *x, const struct tsi_descriptor *function, int64_t order, bool is_inverse)
{
    const tsi_fft_twiddle_parameters roots = {order, is_inverse};
    const struct tsi_call_input input = tsi_call_elements(x);
    return tsi_step_make((struct tsi_step){function, .parameters = &roots}, &input, 1);
}

// `x` with one index of its leading axes in each chunk, and so many of its last two or, if `rows`
// is 0, of its last one.
static tess_array *
cut_last(tess_array *x, int64_t rows, int64_t columns)
{
    struct tsi_grid grid = x->grid;
    for (int a = 0; a < grid.ndim; a++) {
        const int64_t step = a == grid.ndim - 1 ? columns : a == grid.ndim - 2 ? rows : 1;
        grid.axis[a] = tsi_axis_regular(grid.axis[a].size, tsi_number_larger(step, 1));
    }
    return tsi_array_rechunk(x, &grid);
}

// Of complex numbers along the last axis, as the next one, in chunks of `most` elements.
static tess_array *
as_matrix(tess_array *x, struct tsi_fft fft, int64_t most)
{
    if (x->status != TESS_OK) {
        return x;
    }
    const int axis = x->grid.ndim - 1;
    const int64_t height = tsi_fft_middle_factor(fft.length);
    const int64_t width = fft.length / height;
    const int64_t rows = tsi_number_larger(most / width, 1);
    const struct tsi_fft down = {fft.part, height, false, fft.is_inverse, 1};
    const struct tsi_fft across = {fft.part, width, false, fft.is_inverse, fft.scale};
    const tess_shape line = tess_array_shape(x);
    tess_shape matrix = line;
    matrix.size[axis] = height;
    matrix.size[matrix.ndim++] = width;
    x = tess_reshape(cut_last(x, 0, rows * width), matrix);
    x = in_tasks(cut_last(x, height, most / height), axis, down);
    x = turn(cut_last(x, rows, width), &tsi_fft_twiddle_descriptor, fft.length, fft.is_inverse);
    x = in_tasks(x, axis + 1, across);
    return tess_reshape(cut_last(tess_swapaxes(x, -1, -2), most / height, height), line);
}

static tess_array *
as_convolution(tess_array *x, struct tsi_fft fft, int64_t most)
{
    const struct tsi_descriptor *chirp = &tsi_fft_chirp_descriptor;
    const int64_t n = fft.length;
    const int64_t longer = tsi_fft_fast_length(2 * n);
    const struct tsi_fft forth = {fft.part, longer, false, false, 1};
    const struct tsi_fft back = {fft.part, longer, false, true, fft.scale / (double)longer};
    tess_array *half = turn(tess_ones(x->session, TESS_SHAPE(n), TESS_CHUNKS(most), x->dtype),
                            chirp, 2 * n, !fft.is_inverse);
    tess_array *filter = tsi_array_join(resize(half, 0, longer - n + 1),
                                        tess_flipud(tsi_array_range(half, 0, 1, n)), 0);
    x = as_matrix(resize(turn(cut_last(x, 0, most), chirp, 2 * n, fft.is_inverse), -1, longer),
                  forth, most);
    x = as_matrix(tess_multiply(x, as_matrix(filter, forth, most)), back, most);
    return turn(resize(x, -1, n), chirp, 2 * n, fft.is_inverse);
}

// The whole spectrum of `length` real numbers from its first half, along the last axis.
static tess_array *
mirror(tess_array *half, int64_t length)
{
    tess_array *inner = tsi_array_range(half, -1, 1, (length + 1) / 2);
    return tsi_array_join(half, tess_conj(tess_flip(inner, TESS_AXIS(-1))), -1);
}

static tess_array *
across_tasks(tess_array *x, struct tsi_fft fft, int64_t most)
{
    x = fft.is_real && fft.is_inverse ? mirror(x, fft.length)
                                      : tess_cast(x, tess_dtype_promote(fft.part, TESS_C64));
    if (x->status != TESS_OK) {
        return x;
    }
    const int64_t height = tsi_fft_middle_factor(fft.length);
    const int64_t width = fft.length / height;
    x = width <= most || width / 8 <= height ? as_matrix(x, fft, most)
                                             : as_convolution(x, fft, most);
    if (!fft.is_real) {
        return x;
    }
    return fft.is_inverse ? tess_real(x) : resize(x, -1, fft.length / 2 + 1);
}

tess_array *
tsi_fft_axis_transform(tess_array *x, int axis, struct tsi_fft fft)
{
    const int64_t most = longest_line(x);
    const int64_t taken = fft.is_real && fft.is_inverse ? fft.length / 2 + 1 : fft.length;
    x = resize(x, axis, taken);
    if (taken <= most) {
        return in_tasks(whole_lines(x, axis, most), axis, fft);
    }
    return tess_swapaxes(across_tasks(tess_swapaxes(x, axis, -1), fft, most), axis, -1);
}
