// SPDX-License-Identifier: Apache-2.0
//
// Lines that fit a task are brought together, and it selects in them. Of longer ones the elements
// are counted, which gives the ranks of the two neighbours of each quantile. A few ranks are then
// found digit by digit, in about four sweeps that move nothing (ops/statistics/digits_kernel.c);
// for many, and for groups, the lines are sorted.

#include "engine/ops/statistics/ranks.h"

#include <math.h>

#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/ops/sort/fields.h"
#include "engine/ops/statistics/quantile_rule_kernel.h"

// Ranks whose sweeps take about as long as a sort.
#define SWEPT_RANKS_MAX 24
// Tallies of so many bits stay in the second-level cache.
#define DIGIT_BITS_MAX 16
#define DIGIT_BITS_MIN 4
// Elements of a chunk that is better not made as a whole.
#define GATHERED_CHUNK_MAX tsi_threshold(1 << 24)

tess_dtype
tsi_ranks_dtype(const tess_array *x, tess_quantile_method method)
{
    return method >= TESS_QUANTILE_LOWER ? x->dtype : tsi_array_mean_dtype(x);
}

static tess_dtype
dtype_of(const struct tsi_ranks *options)
{
    return options->widens ? TESS_F64 : tsi_ranks_dtype(options->x, options->method);
}

// Results of a line.
static int64_t
width_of(const struct tsi_ranks *options)
{
    return options->groups * tsi_node_count(options->shares);
}

static struct tsi_call_input
in_one_chunk(tess_array *x)
{
    return tsi_call_whole(tess_rechunk(x, TESS_CHUNKS_NONE));
}

// `x` for the tasks of `grid`. What costs the same in any cut is made in theirs. Of lines in a few
// chunks they take their boxes themselves: a task that makes little of its inputs runs as soon as
// these are there, whereas a new cut would wait for its turn, and the chunks with it.
static struct tsi_call_input
read_lines(tess_array *x, const struct tsi_grid *grid, uint32_t line)
{
    const struct tsi_grid along = tsi_chunking_part(&x->grid, line);
    const bool is_free = !x->kept && x->operand_count == 0 && x->kind != TSI_NODE_CALL;
    if (is_free || tsi_grid_chunk_count(&along) > TSI_STEP_FANIN ||
        tsi_grid_chunk_elements_max(&x->grid) > GATHERED_CHUNK_MAX) {
        return tsi_step_cut(x, grid);
    }
    struct tsi_call_input boxes = tsi_call_elements(x);
    for (int a = 0; a < grid->ndim; a++) {
        boxes.axis[a].stride = boxes.axis[a].extent = tsi_axis_chunk_size(&grid->axis[a], 0);
    }
    return boxes;
}

static tess_array *
of_whole_lines(const struct tsi_ranks *options, int64_t length, int64_t elements)
{
    const uint32_t line = tsi_chunking_axes(options->first, options->axes);
    const int64_t width = width_of(options);
    struct tsi_grid grid = options->x->grid;
    tsi_chunking_cut(&grid, line, TESS_WHOLE_AXIS);
    tsi_chunking_fit(&grid, ~line, width > length ? elements / width * length : elements);
    struct tsi_call_input inputs[3] = {read_lines(options->x, &grid, line),
                                       in_one_chunk(options->shares)};
    if (options->labels != NULL) {
        inputs[2] = in_one_chunk(options->labels);
    }

    const struct tsi_grid made = tsi_chunking_replace(&grid, options->first, options->axes,
                                                      tsi_axis_regular(width, TESS_WHOLE_AXIS));
    const struct tsi_step step = {
        TSI_RUN(quantile, (int)options->method, options->skips_nan, options->first, options->axes),
        .dtype = dtype_of(options), .grid = &made, .loop = &grid};
    return tsi_step_make(step, inputs, options->labels != NULL ? 3 : 2);
}

// `prefixes` with the digit of `bits` from bit `shift` on. `cut` has a chunk for each task.
static tess_array *
next_digit(tess_array *x, const struct tsi_grid *cut, tess_array *ranks, tess_array *prefixes,
           int shift, int bits)
{
    const int last = ranks->grid.ndim - 1;
    const struct tsi_grid line = tsi_chunking_part(cut, ~tsi_chunking_axes(0, last));
    struct tsi_grid grid = tsi_chunking_replace(&ranks->grid, last, 0,
                                                tsi_axis_regular(tsi_grid_chunk_count(&line), 1));
    grid.axis[last + 1] =
        tsi_axis_regular(ranks->grid.axis[last].size * ((1 << bits) + 1), TESS_WHOLE_AXIS);
    struct tsi_call_input parts[] = {tsi_step_cut(x, cut), tsi_call_chunks(prefixes)};
    parts[1].axis[last] = tsi_call_whole(prefixes).axis[last];
    const struct tsi_step count = {TSI_RUN(digits_count, shift), .grid = &grid, .loop = cut};
    tess_array *tallies = tess_sum(tsi_step_make(count, parts, 2), TESS_AXIS(last));
    const struct tsi_call_input totals[] = {tsi_call_chunks(tallies), tsi_call_chunks(prefixes),
                                            tsi_call_chunks(ranks)};
    return tsi_step_make((struct tsi_step){TSI_RUN(digits_choose, shift), .grid = &ranks->grid},
                         totals, 3);
}

// The elements of `ranks`, which has a chunk for each line.
static tess_array *
select_by_digits(tess_array *x, tess_array *ranks, int64_t elements)
{
    if (ranks->status != TESS_OK) {
        return ranks;
    }
    const int last = ranks->grid.ndim - 1;
    struct tsi_grid grid = x->grid;
    tsi_chunking_cut(&grid, tsi_chunking_axes(0, last), 1);
    // A sweep needs no workspace, and larger tasks have fewer tallies to add up.
    const int64_t chunk = tsi_grid_chunk_elements_max(&grid);
    if (chunk < elements || chunk > 4 * elements) {
        tsi_chunking_fit(&grid, ~tsi_chunking_axes(0, last), elements);
    }
    int most = DIGIT_BITS_MAX;
    while (most > DIGIT_BITS_MIN && ranks->grid.axis[last].size << most > elements / 4) {
        most--;
    }
    int unknown = 8 * (int)tess_dtype_bytes(tsi_dtype_wide(x->dtype));
    tess_array *prefixes = tsi_array_full(x, &ranks->grid, TESS_U64, 0);
    for (int sweeps = (unknown - 1) / most + 1; sweeps > 0; sweeps--) {
        const int bits = (unknown - 1) / sweeps + 1;
        unknown -= bits;
        prefixes = next_digit(x, &grid, ranks, prefixes, unknown, bits);
    }
    return tsi_fields_values(&(struct tsi_fields){.count = 1}, prefixes, 0, x->dtype);
}

// Labels that are left out, as uint64, come after all groups.
static tess_array *
select_by_sort(const struct tsi_ranks *options, tess_array *x, tess_array *ranks)
{
    tess_shape shape = tess_array_shape(x);
    shape.ndim -= options->axes - 1;
    shape.size[shape.ndim - 1] = -1;
    tess_array *lines = tess_reshape(x, shape);
    if (options->labels == NULL || lines->status != TESS_OK) {
        return tess_take_along_axis(tess_sort(lines, -1, false), ranks, -1);
    }
    tess_array *labels =
        tsi_array_rechunk(tess_cast(tess_ravel(options->labels), TESS_U64), &lines->grid);
    return tess_take_along_axis(tsi_fields_arrange(lines, labels), ranks, -1);
}

// How many elements each group has, with or without NaN, along one axis at the end.
static tess_array *
count_members(const struct tsi_ranks *options, tess_array *x, bool skips_nan)
{
    const int first = x->grid.ndim - options->axes;
    if (options->labels != NULL) {
        return tess_groupby(x, options->labels, first, options->groups, TESS_STATISTIC_COUNT,
                            skips_nan, 0);
    }
    return tess_expand_dims(tess_reduce_where(x, (tess_axes)tsi_chunking_axes(first, options->axes),
                                              TESS_STATISTIC_COUNT, NULL, NULL, skips_nan, 0),
                            TESS_AXIS(-1));
}

// The lines of `x` run through its last axes.
static tess_array *
of_long_lines(const struct tsi_ranks *options, tess_array *x, int64_t elements)
{
    const int last = x->grid.ndim - options->axes;
    const int64_t width = width_of(options);
    struct tsi_grid single =
        tsi_chunking_replace(&x->grid, last, options->axes, tsi_axis_regular(width, elements / 2));
    tsi_chunking_cut(&single, tsi_chunking_axes(0, last), 1);
    const struct tsi_grid paired = tsi_chunking_replace(
        &single, last, 1, tsi_axis_regular(tsi_saturate_multiply_i64(width, 2), elements / 2 * 2));
    tess_array *all = count_members(options, x, false);
    tess_array *known = count_members(options, x, true);
    known = options->skips_nan ? known : tess_multiply(known, tess_equal(known, all));
    struct tsi_call_input inputs[] = {
        tsi_call_chunks(tsi_array_rechunk(known, &single)),
        tsi_call_chunks(tsi_array_rechunk(options->shares, &single)),
        tsi_call_chunks(tsi_array_rechunk(tess_subtract(tess_cumsum(all, -1), all), &single)),
    };
    const struct tsi_step rank = {TSI_RUN(quantile_ranks, (int)options->method), .grid = &paired};
    tess_array *ranks = tsi_step_make(rank, inputs, 3);
    tess_array *neighbours = options->labels == NULL && width <= SWEPT_RANKS_MAX / 2
                                 ? select_by_digits(x, ranks, elements)
                                 : select_by_sort(options, x, ranks);
    inputs[2] = tsi_call_chunks(tsi_array_rechunk(neighbours, &paired));
    const struct tsi_step blend = {TSI_RUN(quantile_blend, (int)options->method),
                                   .dtype = dtype_of(options)};
    return tsi_step_make(blend, inputs, 3);
}

static tess_array *
of_reals(const struct tsi_ranks *options)
{
    if (options->x->status != TESS_OK) {
        return options->x;
    }
    const int64_t length =
        tsi_chunking_length(&options->x->grid, tsi_chunking_axes(options->first, options->axes));
    const int64_t elements = tsi_chunking_elements(options->x, length, 1);
    if (length <= elements && (options->labels == NULL || options->groups <= elements)) {
        return of_whole_lines(options, length, elements);
    }
    tess_order line = {.ndim = options->axes};
    tess_order end = line;
    for (int a = 0; a < options->axes; a++) {
        line.axis[a] = options->first + a;
        end.axis[a] = a - options->axes;
    }
    tess_array *x = tess_moveaxis(options->x, line, end);
    return x->status != TESS_OK ? x
                                : tess_moveaxis(of_long_lines(options, x, elements), TESS_ORDER(-1),
                                                TESS_ORDER(options->first));
}

tess_array *
tsi_ranks_of(tess_array *lines, bool descending)
{
    return tess_where(tess_isnan(lines), tsi_array_number(lines, NAN),
                      tess_argsort(tess_argsort(lines, 1, descending), 1, false));
}

tess_array *
tsi_ranks_take(tess_array *lines, tess_array *places)
{
    tess_array *zero = tsi_array_number(places, 0);
    tess_array *nan = tsi_array_number(places, NAN);
    tess_array *found =
        tess_take_along_axis(lines, tess_cast(tess_fmax(places, zero), TESS_I64), 1);
    return tess_where(tess_greater_equal(places, zero), found, nan);
}

// The two numbers in the middle are those of the two ranks in the middle.
static tess_array *
complex_median(struct tsi_ranks options)
{
    tess_array *sorted = tess_sort(options.x, 1, false);
    options.x = tsi_ranks_of(options.x, false);
    options.method = TESS_QUANTILE_LOWER;
    tess_array *low = tsi_ranks_take(sorted, of_reals(&options));
    options.method = TESS_QUANTILE_HIGHER;
    tess_array *high = tsi_ranks_take(sorted, of_reals(&options));
    return tess_mean(tess_stack((tess_array *[]){low, high}, 2, 0), TESS_AXIS(0));
}

tess_array *
tsi_ranks_quantiles(const struct tsi_ranks *options)
{
    const bool is_complex = tsi_complex_is(options->x);
    if (!is_complex && options->x->grid.ndim <= TSI_ARRAY_NDIM_USUAL) {
        return of_reals(options);
    }
    struct tsi_ranks lined = *options;
    lined.x = tsi_array_lines(options->x, options->first, options->axes);
    lined.labels = options->labels != NULL ? tess_ravel(options->labels) : NULL;
    lined.first = lined.axes = 1;
    return tsi_array_from_lines(is_complex ? complex_median(lined) : of_reals(&lined), options->x,
                                options->first, options->axes);
}
