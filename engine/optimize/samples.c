// SPDX-License-Identifier: Apache-2.0
//
// Sorts the indices of a take whose rows are only reduced, as those of a bootstrap sample are.
//
// In the order of its list, a take needs a chunk of its source whenever an index returns to it, so
// the chunks wait in memory. A reduction along the axis gives the same result in any order, apart
// from rounding. Sorted samples follow the chunks of the source, and several share one pass.
//
// The rule looks only at the expression below the reduction, so its bits do not depend on what else
// is computed.

#include <stdlib.h>
#include <string.h>

#include "engine/base/compare.h"
#include "engine/base/number.h"
#include "engine/graph/calls/describe.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/session.h"
#include "engine/optimize/takes.h"

enum {
    VISITS_MAX = 256,
    // A block has so many rows, if they fit into so many chunks of the usual size.
    BLOCK_ROWS = 16,
    BLOCK_CHUNKS = 2,
};

// The takes below one reduction. They all have the same list, so their rows stay in pairs.
struct sample {
    struct tsi_rewrite *rewrite;
    int visits;
    const int64_t *list; // NULL until a take is found
    int64_t count;
    const struct tess_array *take; // the first one
    int64_t row_elements;          // the most in a chunk of any take
    int64_t *sorted;
    struct tsi_axis blocks; // of the sources
    struct tsi_axis cut;    // of the sorted rows
    int64_t *block_of;      // for each chunk of those
};

static int64_t
count_row_elements(const struct tess_array *x, int axis)
{
    return tsi_grid_chunk_elements_max(&x->grid) / tsi_axis_chunk_size_max(&x->grid.axis[axis]);
}

// The axis of an input of `x` that has the rows of `axis`, or −1 if the input is the same for all.
static int
find_input_axis(const struct tess_array *x, int input, int axis)
{
    const struct tsi_grid *grid = &x->operand[input]->grid;
    for (int a = 0; a < grid->ndim; a++) {
        if ((x->kind == TSI_NODE_VIEW ? x->view.axis[a] : a) == axis && grid->axis[a].size > 1) {
            return a;
        }
    }
    return -1;
}

// Whether `x` is a take along `axis` by the list of the sample. The first take sets that list.
static bool
note_take(struct sample *sample, const struct tess_array *x, int axis)
{
    const struct tsi_call_words *words =
        tsi_rewrite_read_call(sample->rewrite, x, TSI_FUNCTION_GATHER_CHUNKS);
    union tsi_parameters parameters;
    if (words == NULL ||
        !tsi_descriptor_decode(&tsi_gather_chunks_descriptor, &words->call.arguments,
                               &parameters) ||
        parameters.gather_chunks.axis != axis) {
        return false;
    }
    words = tsi_rewrite_read_call(sample->rewrite, x->operand[1], TSI_TAKES_LISTED);
    if (words == NULL || words->call.arguments.integer_count != (size_t)sample->count) {
        return false;
    }
    const int64_t *list = words->call.arguments.integers;
    const struct tsi_axis *line = &x->operand[0]->grid.axis[axis];
    if (sample->list == NULL) {
        sample->list = list;
        sample->take = x;
        sample->blocks = *line;
    }
    sample->row_elements = tsi_number_larger(sample->row_elements, count_row_elements(x, axis));
    return line->size == sample->blocks.size &&
           memcmp(list, sample->list, (size_t)sample->count * sizeof *list) == 0;
}

// Whether each row of `x` along `axis` depends only on the index that the sample has there.
static bool
follows_sample(struct sample *sample, const struct tess_array *x, int axis)
{
    if (axis < 0 || x->kind == TSI_NODE_CONST) {
        return true;
    }
    if (x->kept || ++sample->visits > VISITS_MAX || x->grid.axis[axis].size != sample->count) {
        return false;
    }
    if (x->kind != TSI_NODE_MAP && x->kind != TSI_NODE_CAST && x->kind != TSI_NODE_VIEW) {
        return note_take(sample, x, axis);
    }
    for (int i = 0; i < x->operand_count; i++) {
        const int below = find_input_axis(x, i, axis);
        const bool moves_rows = x->kind == TSI_NODE_VIEW && below >= 0 &&
                                (x->view.offset[below] != 0 || x->view.stride[below] != 1);
        if (moves_rows || !follows_sample(sample, x->operand[i], below)) {
            return false;
        }
    }
    return true;
}

// Returns false if the list is sorted already or out of bounds, or when memory is out.
static bool
sort_list(struct sample *sample)
{
    const size_t count = (size_t)sample->count;
    sample->sorted = tsi_rewrite_alloc(sample->rewrite, count, sizeof *sample->sorted);
    if (sample->sorted == NULL) {
        return false;
    }
    memcpy(sample->sorted, sample->list, count * sizeof *sample->list);
    qsort(sample->sorted, count, sizeof *sample->sorted, tsi_compare_i64);
    const bool is_valid = sample->sorted[0] >= 0 && sample->sorted[count - 1] < sample->blocks.size;
    return is_valid && memcmp(sample->sorted, sample->list, count * sizeof *sample->list) != 0;
}

// Thin chunks of the source are joined into blocks, and the rows that the sample has of a block are
// one chunk. All samples then wait for the same block, and reduce it at once. A block that is drawn
// very often makes several chunks.
static void
cut_by_blocks(struct sample *sample, const struct tess_array *x, int axis)
{
    struct tsi_rewrite *rewrite = sample->rewrite;
    const int64_t row_bytes = tsi_number_larger(count_row_elements(x, axis), sample->row_elements) *
                              (int64_t)tess_dtype_bytes(x->dtype);
    const int64_t rows =
        tsi_number_smaller(BLOCK_ROWS, BLOCK_CHUNKS * (int64_t)x->session->chunk_bytes /
                                           tsi_number_larger(row_bytes, 1));
    const int64_t longest = tsi_axis_chunk_size_max(&sample->blocks);
    if (longest * 2 < rows) {
        sample->blocks = tsi_axis_regular(sample->blocks.size, rows / longest * longest);
    }
    const int64_t most = tsi_number_larger(longest, 2 * rows);
    sample->block_of = tsi_rewrite_alloc(rewrite, (size_t)sample->count, sizeof *sample->block_of);
    int64_t *sizes = tsi_rewrite_alloc(rewrite, (size_t)sample->count, sizeof *sizes);
    int64_t count = 0;
    for (int64_t k = 0; k < sample->count && sizes != NULL; k++) {
        const int64_t block = tsi_axis_find(&sample->blocks, sample->sorted[k]);
        if (count == 0 || block != sample->block_of[count - 1] || sizes[count - 1] == most) {
            sample->block_of[count++] = block;
        }
        sizes[count - 1]++;
    }
    rewrite->failed = rewrite->failed || tsi_axis_from_sizes(&rewrite->arena, sample->count, sizes,
                                                             count, &sample->cut, NULL) != TESS_OK;
}

static struct tess_array *
take_sorted(const struct sample *sample, const struct tess_array *x, int axis)
{
    struct tsi_rewrite *rewrite = sample->rewrite;
    struct tess_array *blocks =
        tsi_rewrite_run(rewrite, x, x->operand[0], axis, 0, &sample->blocks);
    struct tess_array *list = tsi_takes_list(rewrite, x, sample->sorted, &sample->cut);
    struct tsi_call_words *words = tsi_rewrite_read_words(rewrite, x);
    if (list == NULL || words == NULL) {
        return NULL;
    }
    const tsi_gather_chunks_parameters parameters = {axis, sample->block_of, sample->cut.count};
    words->inputs[0].array = blocks;
    words->inputs[0].axis[axis] = tsi_call_whole(blocks).axis[axis];
    words->inputs[1].array = list;
    words->inputs[1].axis[0].axis = axis;
    words->call.loop.axis[axis] = words->results[0].grid.axis[axis] = sample->cut;
    rewrite->failed = !tsi_describe_call(&words->call, &tsi_gather_chunks_descriptor, &parameters,
                                         &rewrite->arena);
    return tsi_rewrite_call(rewrite, x, &words->call, words->dtypes);
}

// `x` with its rows in the order of the sorted list, and in the chunks of the sample.
static struct tess_array *
sort_rows(const struct sample *sample, struct tess_array *x, int axis)
{
    if (axis < 0) {
        return x;
    }
    if (x->kind == TSI_NODE_CONST) {
        return tsi_rewrite_run(sample->rewrite, x, x, axis, 0, &sample->cut);
    }
    if (x->kind == TSI_NODE_CALL) {
        return take_sorted(sample, x, axis);
    }
    struct tess_array *inputs[TSI_NODE_OPERANDS_MAX] = {NULL};
    for (int i = 0; i < x->operand_count; i++) {
        inputs[i] = sort_rows(sample, x->operand[i], find_input_axis(x, i, axis));
    }
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = sample->cut;
    return x->kind == TSI_NODE_VIEW
               ? tsi_rewrite_view(sample->rewrite, x, inputs[0], &x->view, &grid)
               : tsi_rewrite_copy(sample->rewrite, x, &grid, inputs);
}

// An unsorted take cuts its other axes finely for the sake of a shuffle. The sorted one needs none,
// so `operand` is reduced in the chunks of the source, and only the result is cut as `x` is.
static struct tess_array *
reduce_blocks(const struct sample *sample, const struct tess_array *x, struct tess_array *operand,
              int axis)
{
    if (operand == NULL) {
        return NULL;
    }
    struct tsi_grid grid = operand->grid;
    bool is_alike = grid.ndim == sample->take->grid.ndim;
    for (int a = 0; a < grid.ndim && is_alike; a++) {
        is_alike = grid.axis[a].size == sample->take->grid.axis[a].size;
    }
    struct tsi_grid result = x->grid;
    for (int a = 0, kept = 0; a < grid.ndim && is_alike; a++) {
        const bool is_reduced = (x->reduce.axes >> a & 1) != 0;
        if (a != axis && sample->take->grid.axis[a].count < grid.axis[a].count) {
            grid.axis[a] = sample->take->grid.axis[a];
        }
        if (!is_reduced) {
            result.axis[kept] = grid.axis[a];
        }
        kept += !is_reduced || x->reduce.keepdims;
    }
    const struct tsi_node_view same = tsi_view_identity(grid.ndim);
    const struct tsi_node_view back = tsi_view_identity(result.ndim);
    operand = tsi_rewrite_view(sample->rewrite, x, operand, &same, &grid);
    struct tess_array *reduced = tsi_rewrite_copy(sample->rewrite, x, &result, &operand);
    return tsi_rewrite_view(sample->rewrite, x, reduced, &back, &x->grid);
}

// A product keeps its order, because another one could overflow.
static struct tess_array *
reduce_sorted(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    if (tsi_reduction_tells_index(x->reduce.reduction) || x->reduce.reduction == TSI_REDUCE_PROD) {
        return NULL;
    }
    struct tess_array *operand = tsi_rewrite_result(rewrite, x->operand[0]);
    for (int a = 0; a < x->operand[0]->grid.ndim && !rewrite->failed; a++) {
        struct sample sample = {rewrite, .count = operand->grid.axis[a].size};
        if ((x->reduce.axes >> a & 1) != 0 && tsi_node_count(x->operand[0]) > 0 &&
            follows_sample(&sample, operand, a) && sample.list != NULL && sort_list(&sample)) {
            cut_by_blocks(&sample, operand, a);
            return reduce_blocks(&sample, x, sort_rows(&sample, operand, a), a);
        }
    }
    return NULL;
}

void
tsi_pass_samples(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(REDUCE), reduce_sorted);
}
