// SPDX-License-Identifier: Apache-2.0
//
// A histogram is a group-by whose labels are the bins of the elements, counted in C order.
// Usually each task instead counts its elements in one pass (tally_kernel.c), and the counts of the
// tasks are summed. Very many bins are divided into ranges, whose tasks read the same elements.

#include <inttypes.h>

#include "engine/base/memory.h"
#include "engine/base/threshold.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/ops/builder.h"
#include "engine/ops/sort/search_kernel.h"
#include "engine/runtime/backend.h"

// The most bins that are not divided, and the most elements that are gathered for a task.
#define ONE_PASS_MAX tsi_threshold(1 << 21)

// The most bins that are divided into ranges, and the usual limit of one range.
#define RANGED_MAX (INT64_C(1) << 32)
#define RANGE_MAX tsi_threshold(1 << 22)

// For divided bins, a segment of so many times ONE_PASS_MAX elements is added in sequence.
#define SEGMENT_PARTS 8

// Elements for each bin in the tasks into which a large chunk is split.
#define ELEMENTS_A_BIN 4

// Points, and the edges of each of their `count` coordinates. Without edges, there is one
// coordinate, which holds the labels.
struct space {
    const char *name;
    tess_array *const *coordinates;
    tess_array *const *edges;
    int count;
};

static tess_array *
bad_edges(tess_array *x, tess_array *edges, int64_t least, const char *name)
{
    tess_array *bad = tsi_array_bad_complex(x, name);
    bad = bad != NULL ? bad : tsi_array_bad_complex(edges, name);
    if (bad == NULL && (edges->grid.ndim != 1 || tsi_node_count(edges) < least)) {
        return tsi_node_fail(x->session, TESS_ESHAPE, name,
                             "%" PRId64 " edges along %d axes; bins need %" PRId64
                             " or more along one axis",
                             tsi_node_count(edges), edges->grid.ndim, least);
    }
    return bad;
}

static tess_array *
place(tess_array *x, tess_array *edges, enum tsi_search search)
{
    const tess_dtype dtype = tess_dtype_promote(x->dtype, edges->dtype);
    struct tsi_grid grid = x->grid;
    if (tsi_grid_chunk_elements_max(&grid) < tsi_chunking_elements(x, 0, 1) ||
        tsi_grid_chunk_count(&grid) < TSI_STEP_FANIN) {
        tsi_chunking_fit(&grid, UINT32_MAX, tsi_chunking_elements(x, 0, 1));
    }
    const struct tsi_call_input inputs[] = {
        tsi_step_cut(tess_cast(x, dtype), &grid),
        tsi_call_whole(tess_rechunk(tess_cast(edges, dtype), TESS_CHUNKS_NONE)),
    };
    return tsi_step_make((struct tsi_step){TSI_RUN(find_bin, (int)search), .grid = &grid}, inputs,
                         2);
}

TSI_BUILD(digitize, tess_array *x, tess_array *edges, bool right)
{
    tess_array *bad = bad_edges(x, edges, 0, "digitize");
    if (bad != NULL) {
        return bad;
    }
    if (tsi_node_count(edges) == 0) {
        return tsi_array_full(x, &x->grid, TESS_I64, 0);
    }
    return tsi_array_rechunk(place(x, edges, right ? TSI_SEARCH_LESS : TSI_SEARCH_NOT_GREATER),
                             &x->grid);
}

static tess_array *
tally(tess_array *labels, tess_array *weights, int64_t bins, const char *name)
{
    if (weights != NULL && labels->status == TESS_OK) {
        tess_array *bad = tsi_array_bad_shape(weights, &labels->grid, name, "the weights");
        if (bad != NULL) {
            return bad;
        }
    }
    return tess_groupby(tess_atleast_1d(weights != NULL ? weights : labels),
                        tess_atleast_1d(labels), 0, bins,
                        weights != NULL ? TESS_STATISTIC_SUM : TESS_STATISTIC_COUNT, false, 0);
}

static bool
suits_one_pass(const struct space *space, tess_array *weights, int64_t bins)
{
    tess_array *x = space->coordinates[0];
    if (weights != NULL &&
        (tsi_complex_is(weights) ||
         tsi_array_bad_shape(weights, &x->grid, space->name, "the weights") != NULL)) {
        return false;
    }
    return bins > 0 && tsi_node_count(x) > 0 && x->grid.ndim > 0 &&
           2 * space->count < TESS_INPUTS_MAX &&
           (space->edges != NULL || tsi_dtype_kind(tsi_dtype_part(x->dtype)) != TSI_KIND_FLOAT) &&
           bins <= RANGED_MAX;
}

// Each task clears and returns all bins, so it should have an element for each bin.
static int64_t
choose_task_elements(const tess_array *x, int64_t bins)
{
    const int64_t wanted = tsi_number_smaller(ELEMENTS_A_BIN * bins, ONE_PASS_MAX);
    const int64_t unsplit = tsi_number_smaller(tsi_grid_chunk_elements_max(&x->grid), wanted);
    return tsi_number_larger(tsi_chunking_elements(x, 0, 1), tsi_number_larger(unsplit, bins));
}

// The inputs and parameters of the tasks that count.
struct counting {
    struct tsi_call_input inputs[TESS_INPUTS_MAX];
    int count;
    tsi_tally_parameters parameters;
    tess_dtype dtype;
};

static void
cut_inputs(struct counting *counting, const struct space *space, tess_array *weights,
           const struct tsi_grid *grid)
{
    struct tsi_call_input *inputs = counting->inputs;
    int count = 0;
    int64_t edges_max = 0;
    for (int c = 0; c < space->count; c++) {
        tess_array *x = space->coordinates[c];
        const tess_dtype dtype =
            space->edges != NULL ? tess_dtype_promote(x->dtype, space->edges[c]->dtype) : x->dtype;
        // The kernel converts to float64 itself, which saves a copy that may be much larger.
        x = dtype == TESS_F64 ? x : tess_cast(x, dtype);
        inputs[count++] = tsi_step_cut(grid->ndim < x->grid.ndim ? tess_ravel(x) : x, grid);
        if (space->edges != NULL) {
            inputs[count++] =
                tsi_call_whole(tess_rechunk(tess_cast(space->edges[c], dtype), TESS_CHUNKS_NONE));
            edges_max = tsi_number_larger(edges_max, tsi_node_count(space->edges[c]));
        }
    }
    if (weights != NULL) {
        inputs[count++] =
            tsi_step_cut(grid->ndim < weights->grid.ndim ? tess_ravel(weights) : weights, grid);
    }
    const bool is_real = weights != NULL && tsi_dtype_kind(weights->dtype) == TSI_KIND_FLOAT;
    counting->count = count;
    counting->parameters =
        (tsi_tally_parameters){space->edges != NULL ? space->count : 0, edges_max};
    counting->dtype = is_real ? TESS_F64 : TESS_I64;
}

static tess_array *
count_into(const struct counting *counting, const struct tsi_grid *loop,
           const struct tsi_grid *sums)
{
    const struct tsi_step step = {&tsi_tally_descriptor, &counting->parameters,
                                  .dtype = counting->dtype, .grid = sums, .loop = loop};
    return tsi_step_make(step, counting->inputs, counting->count);
}

static tess_array *
count_all_bins(const struct space *space, tess_array *weights, int64_t bins)
{
    const tess_array *first = space->coordinates[0];
    struct tsi_grid grid = first->grid;
    // Chunks that are large enough stay as they are. With weights they are cut, since a long chain
    // of additions would lose accuracy.
    const int64_t elements = choose_task_elements(first, bins);
    if (weights != NULL || tsi_grid_chunk_elements_max(&grid) < elements ||
        tsi_grid_chunk_count(&grid) < TSI_STEP_FANIN) {
        tsi_chunking_fit(&grid, UINT32_MAX, elements);
    }
    struct counting counting;
    cut_inputs(&counting, space, weights, &grid);
    const struct tsi_grid rows = {2,
                                  {tsi_axis_regular(tsi_grid_chunk_count(&grid), 1),
                                   tsi_axis_regular(bins, TESS_WHOLE_AXIS)}};
    return tess_sum(count_into(&counting, &grid, &rows), TESS_AXIS(0));
}

// Whether a task can read any number of the elements without a copy. The plan reserves memory for
// one all the same, so the session must have room.
static bool
is_in_place(const tess_array *x)
{
    const uint64_t room_bytes = UINT64_C(2) << 30;
    return x->kind == TSI_NODE_MEMORY && !x->kept && x->session->is_local &&
           x->session->backend->crew(x->session->backend).memory_bytes >= room_bytes &&
           x->grid.ndim == 1 && x->memory.stride[0] == (int64_t)tess_dtype_bytes(x->dtype) &&
           (uintptr_t)x->memory.data % tess_dtype_bytes(x->dtype) == 0;
}

// Lets the tasks of a loop over segments read one of their `parts` chunks of `grid`.
static void
select_part(struct counting *counting, const struct tsi_grid *grid, int64_t part, int64_t parts)
{
    for (int i = 0; i < counting->count; i++) {
        struct tsi_call_input *input = &counting->inputs[i];
        if (input->axis[0].axis == 0 && parts > 1) {
            *input = tsi_call_chunks(tsi_array_rechunk(input->array, grid));
            input->axis[0].offset = part;
            input->axis[0].stride = parts;
        }
    }
}

// One task counts a segment that is in place. Otherwise each part of the segment has a task that
// continues the sums of the part before, which gives the same bits with little memory.
static tess_array *
count_ranges(const struct space *space, tess_array *weights, int64_t bins)
{
    const int64_t size = tsi_node_count(space->coordinates[0]);
    const int64_t segment = (int64_t)SEGMENT_PARTS * ONE_PASS_MAX;
    const bool is_whole = space->edges == NULL && is_in_place(space->coordinates[0]) &&
                          (weights == NULL || is_in_place(weights));
    const struct tsi_grid grid = {1, {tsi_axis_regular(size, is_whole ? segment : ONE_PASS_MAX)}};
    const int64_t parts = is_whole ? 1 : tsi_number_smaller(grid.axis[0].count, SEGMENT_PARTS);
    const int64_t ranges = 2 * ((bins - 1) / (2 * (int64_t)RANGE_MAX) + 1);
    const struct tsi_grid line = {1, {tsi_axis_regular(bins, (bins - 1) / ranges + 1)}};
    const struct tsi_grid rows = {2, {tsi_axis_regular((size - 1) / segment + 1, 1), line.axis[0]}};
    tess_array *sums = NULL;
    for (int64_t part = 0; part < parts; part++) {
        struct counting counting;
        cut_inputs(&counting, space, weights, &grid);
        select_part(&counting, &grid, part, parts);
        if (sums != NULL) {
            counting.inputs[counting.count++] = tsi_call_chunks(sums);
        }
        sums = count_into(&counting, &rows, size <= segment && part == parts - 1 ? &line : &rows);
    }
    return size <= segment ? sums : tess_sum(sums, TESS_AXIS(0));
}

static tess_array *
count_in_one_pass(const struct space *space, tess_array *weights, int64_t bins)
{
    tess_array *sums = (bins <= ONE_PASS_MAX ? count_all_bins : count_ranges)(space, weights, bins);
    return weights == NULL ? sums
                           : tess_cast(sums, tess_array_dtype(tess_sum(weights, TESS_AXES_NONE)));
}

// One more than the largest label. A negative label is larger than any other as an unsigned number.
static tess_array *
find_length(tess_array *x, int64_t *length)
{
    int64_t extreme = 0;
    tess_array *bad = tsi_array_compute(tess_max(tess_cast(x, TESS_U64), TESS_AXES_ALL), &extreme);
    if (bad != NULL || extreme >= 0) {
        *length = extreme < INT64_MAX ? extreme + 1 : extreme;
        return bad;
    }
    bad = tsi_array_compute(tess_min(x, TESS_AXES_ALL), &extreme);
    return bad != NULL
               ? bad
               : tsi_node_fail(x->session, TESS_EINVAL, "bincount",
                               "there is no bin for the negative element %" PRId64, extreme);
}

TSI_BUILD(bincount, tess_array *x, tess_array *weights, int64_t length)
{
    const bool is_signed = tsi_dtype_kind(x->dtype) == TSI_KIND_SIGNED;
    const bool is_narrow = tsi_dtype_kind(x->dtype) == TSI_KIND_UNSIGNED && x->dtype != TESS_U64;
    tess_array *bad = length < 0 && (is_signed || is_narrow) && tsi_node_count(x) > 0
                          ? find_length(x, &length)
                          : NULL;
    if (bad != NULL) {
        return bad;
    }
    const struct space space = {"bincount", &x, NULL, 1};
    return suits_one_pass(&space, weights, length) ? count_in_one_pass(&space, weights, length)
                                                   : tally(x, weights, length, space.name);
}

// Each chunk of a row gets its own bins, on a further axis that is then summed.
static tess_array *
count_rows(tess_array *x, tess_array *weights, int64_t length)
{
    const int last = x->grid.ndim - 1;
    struct tsi_grid grid = x->grid;
    struct tsi_axis *row = &grid.axis[last];
    if (row->count > 1 && (grid.ndim == TESS_NDIM_MAX || tsi_axis_chunk_size_max(row) < length)) {
        *row = tsi_axis_regular(row->size, grid.ndim == TESS_NDIM_MAX ? TESS_WHOLE_AXIS : length);
    }
    struct tsi_grid sums = grid;
    if (row->count > 1) {
        sums.axis[sums.ndim++ - 1] = tsi_axis_regular(row->count, 1);
    }
    sums.axis[sums.ndim - 1] = tsi_axis_regular(length, TESS_WHOLE_AXIS);
    const struct tsi_call_input inputs[] = {
        tsi_call_chunks(tsi_array_rechunk(x, &grid)),
        tsi_call_chunks(tsi_array_rechunk(weights != NULL ? weights : x, &grid))};
    const struct tsi_step step = {TSI_RUN(tally_rows, 0), .grid = &sums, .loop = &grid,
                                  .dtype = weights != NULL ? TESS_F64 : TESS_I64};
    tess_array *made = tsi_step_make(step, inputs, weights != NULL ? 2 : 1);
    return row->count > 1 ? tess_sum(made, TESS_AXIS(last)) : made;
}

TSI_BUILD(bincount_rows, tess_array *x, tess_array *weights, int64_t length)
{
    if (tsi_dtype_kind(tsi_dtype_part(x->dtype)) == TSI_KIND_FLOAT) {
        return tsi_builder_fail(builder, x, TESS_EDTYPE, "the elements must be integers");
    }
    if (x->grid.ndim == 0 || length < 0) {
        return length < 0 ? tsi_builder_fail(builder, x, TESS_EINVAL, "the length is negative")
                          : tsi_builder_fail(builder, x, TESS_ESHAPE, "an axis is required");
    }
    if (weights == NULL) {
        return count_rows(x, NULL, length);
    }
    tess_array *bad = tsi_array_bad_complex(weights, builder->name);
    bad = bad != NULL ? bad : tsi_array_bad_shape(weights, &x->grid, builder->name, "the weights");
    return bad != NULL ? bad
                       : count_rows(x, tess_cast(weights, tsi_dtype_wide(weights->dtype)), length);
}

static tess_array *
find_bins(const struct space *space, tess_shape *shape, int64_t *bins)
{
    tess_array *first = space->coordinates[0];
    if (space->count > TESS_NDIM_MAX) {
        return tsi_node_fail(first->session, TESS_ESHAPE, space->name,
                             "%d coordinates; an array has at most %d axes", space->count,
                             TESS_NDIM_MAX);
    }
    tess_array *bad = NULL;
    *bins = 1;
    for (int c = 0; c < space->count && bad == NULL; c++) {
        tess_array *x = space->coordinates[c];
        bad = bad_edges(x, space->edges[c], 1, space->name);
        bad = bad != NULL ? bad
                          : tsi_array_bad_shape(x, &first->grid, space->name, "some coordinates");
        shape->size[shape->ndim++] = tess_array_count(space->edges[c]) - 1;
        if (bad == NULL && !tsi_mul_i64(*bins, shape->size[c], bins)) {
            bad = tsi_node_fail(x->session, TESS_EOVERFLOW, space->name, "there are too many bins");
        }
    }
    return bad;
}

static tess_array *
to_density(tess_array *counts, const struct space *space)
{
    tess_array *total = tess_sum(counts, TESS_AXES_ALL);
    for (int c = 0; c < space->count; c++) {
        tess_array *widths = tess_diff(tess_cast(space->edges[c], TESS_F64), 1, 0);
        counts = tess_divide(counts, tess_expand_dims(widths, (tess_axes)tsi_chunking_axes(
                                                                  1, space->count - 1 - c)));
    }
    return tess_divide(counts, total);
}

// A label that is negative stays so when the bin of another coordinate is appended to it.
static tess_array *
find_labels(const struct space *space, tess_shape shape)
{
    tess_session *session = space->coordinates[0]->session;
    tess_array *labels = place(space->coordinates[0], space->edges[0], TSI_SEARCH_MATCH);
    for (int c = 1; c < space->count; c++) {
        tess_array *bin = place(space->coordinates[c], space->edges[c], TSI_SEARCH_MATCH);
        labels = tess_add(tess_multiply(labels, tess_scalar_int(session, shape.size[c])), bin);
        labels = tess_where(tess_less(bin, tess_scalar_int(session, 0)), bin, labels);
    }
    return labels;
}

static tess_array *
histogram(const struct space *space, tess_array *weights, bool density)
{
    tess_shape shape = {0};
    int64_t bins = 0;
    tess_array *bad = find_bins(space, &shape, &bins);
    if (bad != NULL) {
        return bad;
    }
    tess_array *counts = suits_one_pass(space, weights, bins)
                             ? count_in_one_pass(space, weights, bins)
                             : tally(find_labels(space, shape), weights, bins, space->name);
    counts = tess_reshape(counts, shape);
    return density ? to_density(counts, space) : counts;
}

TSI_BUILD(histogram, tess_array *x, tess_array *edges, tess_array *weights, bool density)
{
    return histogram(&(struct space){"histogram", &x, &edges, 1}, weights, density);
}

TSI_BUILD(histogram2d, tess_array *x, tess_array *y, tess_array *x_edges, tess_array *y_edges,
          tess_array *weights, bool density)
{
    tess_array *coordinates[] = {x, y};
    tess_array *edges[] = {x_edges, y_edges};
    return histogram(&(struct space){"histogram2d", coordinates, edges, 2}, weights, density);
}

TSI_BUILD(histogramdd, tess_array *const *coordinates, tess_array *const *edges, int count,
          tess_array *weights, bool density)
{
    return histogram(&(struct space){"histogramdd", coordinates, edges, count}, weights, density);
}
