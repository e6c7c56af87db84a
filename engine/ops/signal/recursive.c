// SPDX-License-Identifier: Apache-2.0
//
// Linear filters along an axis. With feedback, the array is rechunked so that a task has whole
// lines. A line that is too long for a task is filtered in pieces, each of which passes its state
// to the next. Without feedback, a filter is a convolution. The coefficients are real, so the parts
// of complex numbers are filtered separately.

#include <inttypes.h>
#include <string.h>

#include "engine/graph/dtypes/complex.h"
#include "engine/ops/builder.h"

enum { PIECES_MAX = 1024 }; // of a line, because each is a step of the plan

struct filter {
    struct tsi_builder *builder;
    tess_filter_form form;
    int axis;
    tess_dtype dtype;
    int64_t count; // of the coefficients
    int64_t order;
    double *values; // the normalized coefficients, followed by the steady state
    bool starts_steady;
};

// Returns the order, or −1 if the coefficients do not have the form.
static int64_t
find_order(tess_filter_form form, const double *coefficients, int64_t count)
{
    if (coefficients == NULL || count < 1) {
        return -1;
    }
    switch (form) {
    case TESS_FILTER_FIR:
        return count - 1;
    case TESS_FILTER_IIR:
        return count >= 4 && count % 2 == 0 && coefficients[count / 2] != 0 ? count / 2 - 1 : -1;
    case TESS_FILTER_SECTIONS:
        for (int64_t k = 3; k < count; k += 6) {
            if (coefficients[k] != 1) {
                return -1;
            }
        }
        return count % 6 == 0 ? count / 3 : -1;
    default:
        return -1;
    }
}

// Checks the arguments in `filter` and fills in its other fields.
static bool
prepare(struct filter *filter, tess_array *x, const double *coefficients, bool is_complex)
{
    struct tsi_builder *builder = filter->builder;
    if (filter->form == TESS_FILTER_SECTIONS) {
        tsi_builder_rename(builder, filter->starts_steady ? "sosfiltfilt" : "sosfilt");
    }
    if (filter->dtype == TESS_NONE) {
        filter->dtype = is_complex ? TESS_C128 : TESS_F64;
    }
    const tess_dtype dtype = filter->dtype;
    if (is_complex ? dtype != TESS_C64 && dtype != TESS_C128
                   : dtype != TESS_F32 && dtype != TESS_F64) {
        tsi_builder_fail(builder, x, TESS_EDTYPE, "the dtype of the result must be %s",
                         is_complex ? "complex64 or complex128" : "float32 or float64");
        return false;
    }
    filter->dtype = tsi_dtype_part(dtype);
    filter->order = find_order(filter->form, coefficients, filter->count);
    if (filter->order < 0) {
        tsi_builder_fail(builder, x, TESS_EINVAL,
                         "the coefficients do not have the form of the filter");
        return false;
    }
    const double divisor = filter->form == TESS_FILTER_IIR ? coefficients[filter->order + 1] : 1;
    filter->values = tsi_builder_alloc(builder, filter->count + filter->order, sizeof(double));
    for (int64_t k = 0; k < filter->count && filter->values != NULL; k++) {
        filter->values[k] = coefficients[k] / divisor;
    }
    return filter->values != NULL;
}

// Finds the state that a constant input of 1 leaves unchanged. There is none if a pole is at 1.
static bool
find_steady_state(const struct filter *filter, double *state)
{
    const int64_t order = filter->form == TESS_FILTER_SECTIONS ? 2 : filter->order;
    double input = 1;
    for (int64_t stage = 0; stage * order < filter->order; stage++) {
        const double *b = filter->values + stage * 2 * (order + 1);
        const double *a = b + order + 1;
        double b_sum = 0;
        double a_sum = 0;
        for (int64_t k = 0; k <= order; k++) {
            b_sum += b[k];
            a_sum += a[k];
        }
        if (a_sum == 0) {
            return false;
        }
        const double output = input * b_sum / a_sum;
        double delay = 0;
        for (int64_t k = order; k > 0; k--) {
            delay += b[k] * input - a[k] * output;
            state[stage * order + k - 1] = delay;
        }
        input = output;
    }
    return true;
}

// Three times the number of taps, not counting those that first-order sections lack.
static int64_t
choose_padding(const struct filter *filter)
{
    int64_t short_b = 0;
    int64_t short_a = 0;
    for (int64_t k = 0; k < filter->count && filter->form == TESS_FILTER_SECTIONS; k += 6) {
        short_b += filter->values[k + 2] == 0;
        short_a += filter->values[k + 5] == 0;
    }
    return 3 * (filter->order + 1 - tsi_number_smaller(short_b, short_a));
}

// Runs the primitive on whole lines. `second` may be NULL, and the result has `added` more rows.
static tess_array *
filter_lines(const struct filter *filter, tess_array *x, tess_array *second, bool is_two_way,
             int64_t added)
{
    if (!tsi_builder_ok(filter->builder, x)) {
        return filter->builder->failed;
    }
    const int axis = filter->axis;
    const int count = second != NULL ? 2 : 1;
    struct tsi_grid grid = x->grid;
    struct tsi_call_input inputs[2];
    tsi_chunking_cut(&grid, UINT32_C(1) << axis, TESS_WHOLE_AXIS);
    tsi_chunking_split(filter->builder, &grid, UINT32_C(1) << axis, tsi_chunking_room(x));
    for (int i = 0; i < count; i++) {
        tess_array *input = i == 0 ? x : second;
        grid.axis[axis] = tsi_axis_regular(tsi_array_size(input, axis), TESS_WHOLE_AXIS);
        inputs[i] = tsi_call_chunks(tsi_array_rechunk(input, &grid));
    }
    grid.axis[axis] = tsi_axis_regular(tsi_array_size(x, axis) + added, TESS_WHOLE_AXIS);
    const struct tsi_step step = {
        TSI_RUN(recursive_filter, axis, filter->form == TESS_FILTER_SECTIONS, is_two_way,
                filter->order, filter->values,
                filter->count + (filter->starts_steady ? filter->order : 0)),
        .dtype = filter->dtype, .grid = &grid};
    return tsi_step_make(step, inputs, count);
}

static tess_array *
filter_pieces(struct filter filter, tess_array *x, tess_array *state)
{
    const int axis = filter.axis;
    const int64_t length = tsi_array_size(x, axis);
    const int64_t size = tsi_number_larger(tsi_chunking_room(x), length / PIECES_MAX + 1);
    const int64_t added = state != NULL ? filter.order : 0;
    tess_array *pieces[PIECES_MAX];
    int count = 0;
    int64_t start = 0;
    for (; start + size < length; start += size) {
        tess_array *both = filter_lines(&filter, tsi_array_range(x, axis, start, start + size),
                                        state, false, filter.order);
        pieces[count++] = tsi_array_range(both, axis, 0, size);
        state = tsi_array_range(both, axis, size, TESS_OPEN);
        filter.starts_steady = false;
    }
    pieces[count++] =
        filter_lines(&filter, tsi_array_range(x, axis, start, length), state, false, added);
    return count == 1 ? pieces[0] : tess_concatenate(pieces, count, axis);
}

// Returns the coefficients as an array that lies along the axis of the filter.
static tess_array *
make_weights(const struct filter *filter, const tess_array *x)
{
    struct tsi_grid grid = x->grid;
    for (int a = 0; a < grid.ndim; a++) {
        grid.axis[a] = tsi_axis_regular(a == filter->axis ? filter->count : 1, TESS_WHOLE_AXIS);
    }
    const struct tsi_step step = {TSI_RUN(filter_taps, filter->values, filter->count),
                                  .grid = &grid, .session = x->session};
    return tess_cast(tsi_step_make(step, NULL, 0), filter->dtype);
}

// The final state is the part of the full convolution that lies beyond the input.
static tess_array *
convolve_lines(const struct filter *filter, tess_array *x, tess_array *state)
{
    const int axis = filter->axis;
    const int64_t order = filter->order;
    tess_array *padded =
        tess_pad(tess_cast(x, filter->dtype), TESS_AXIS(axis), order, state != NULL ? order : 0,
                 filter->starts_steady ? TESS_PAD_EDGE : TESS_PAD_CONSTANT);
    tess_array *y = tess_convolve(padded, make_weights(filter, x), TESS_CONVOLVE_VALID);
    if (state == NULL) {
        return y;
    }
    return tsi_array_join(tess_add(tsi_array_range(y, axis, 0, order), state),
                          tsi_array_range(y, axis, order, TESS_OPEN), axis);
}

static tess_array *
filter_forward(const struct filter *filter, tess_array *x, tess_array *state)
{
    state = state != NULL ? tess_cast(state, filter->dtype) : NULL;
    if (x->status != TESS_OK || tess_array_count(x) == 0) {
        x = tess_cast(x, filter->dtype);
        return state != NULL ? tsi_array_join(x, state, filter->axis) : x;
    }
    return filter->form == TESS_FILTER_FIR ? convolve_lines(filter, x, state)
                                           : filter_pieces(*filter, x, state);
}

static tess_array *
filter_both_ways(const struct filter *filter, tess_array *x, tess_pad_mode mode, int64_t padding)
{
    const int axis = filter->axis;
    const tess_axes axes = TESS_AXIS(axis);
    const int64_t length = tsi_array_size(x, axis);
    tess_array *padded = tess_pad(x, axes, padding, padding, mode);
    if (padded->status != TESS_OK) {
        return padded;
    }
    if (filter->form == TESS_FILTER_FIR || length > tsi_chunking_room(x)) {
        tess_array *once = tess_flip(filter_forward(filter, padded, NULL), axes);
        tess_array *twice = tess_flip(filter_forward(filter, once, NULL), axes);
        return tsi_array_range(twice, axis, padding, padding + length);
    }
    tess_array *ends =
        tsi_array_join(tsi_array_range(padded, axis, 0, padding),
                       tsi_array_range(padded, axis, padding + length, TESS_OPEN), axis);
    return filter_lines(filter, x, padding > 0 ? ends : NULL, true, 0);
}

TSI_BUILD(lfilter, tess_array *x, tess_filter_form form, const double *coefficients, int count,
          int axis, tess_array *state, tess_dtype dtype)
{
    struct filter filter = {builder, form, axis, dtype, .count = count};
    const bool is_complex = tsi_complex_is(x) || (state != NULL && tsi_complex_is(state));
    if (!prepare(&filter, x, coefficients, is_complex)) {
        return builder->failed;
    }
    if (state != NULL) {
        if (state->grid.ndim != x->grid.ndim || tsi_array_size(state, axis) != filter.order) {
            return tsi_array_fail_shapes(
                x, state,
                "the state must have the axes of the array, and one element for each delay");
        }
        tess_shape shape = tess_array_shape(x);
        shape.size[axis] = filter.order;
        state = tess_broadcast_to(state, shape);
    }
    if (!is_complex) {
        return filter_forward(&filter, x, state);
    }
    return tess_complex(
        filter_forward(&filter, tess_real(x), state != NULL ? tess_real(state) : NULL),
        filter_forward(&filter, tess_imag(x), state != NULL ? tess_imag(state) : NULL));
}

TSI_BUILD(filtfilt, tess_array *x, tess_filter_form form, const double *coefficients, int count,
          int axis, tess_pad_mode mode, int64_t padding, const double *steady, int steady_count,
          tess_dtype dtype)
{
    struct filter filter = {builder, form, axis, dtype, .count = count, .starts_steady = true};
    if (!prepare(&filter, x, coefficients, tsi_complex_is(x))) {
        return builder->failed;
    }
    padding = padding == -1 ? choose_padding(&filter) : padding;
    if (tsi_array_size(x, axis) <= padding) {
        return tsi_builder_fail(builder, x, TESS_ESHAPE,
                                "axis %d must be longer than the padding, which is %" PRId64, axis,
                                padding);
    }
    if (steady_count != 0) {
        if (steady == NULL || steady_count != filter.order || form == TESS_FILTER_FIR) {
            return tsi_builder_fail(builder, x, TESS_EINVAL,
                                    "the steady state does not fit the filter");
        }
        memcpy(filter.values + count, steady, (size_t)steady_count * sizeof(double));
    } else if (form != TESS_FILTER_FIR && !find_steady_state(&filter, filter.values + count)) {
        return tsi_builder_fail(builder, x, TESS_EINVAL,
                                "the filter has a pole at 1, and so no steady state");
    }
    if (tsi_complex_is(x)) {
        return tess_complex(filter_both_ways(&filter, tess_real(x), mode, padding),
                            filter_both_ways(&filter, tess_imag(x), mode, padding));
    }
    // The odd extension of bool has the values −1 to 2.
    return filter_both_ways(&filter, x->dtype == TESS_BOOL ? tess_cast(x, TESS_I8) : x, mode,
                            padding);
}
