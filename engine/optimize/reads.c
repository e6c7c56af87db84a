// SPDX-License-Identifier: Apache-2.0
//
// Moves slices and rechunks into the calls that read stores (engine/base/excerpt.h).
//
// A task may read many of a store's chunks, to have their requests under way together. A slice is
// therefore moved into the call that reads, and past a few element-wise operations such as masks
// and scales. Where that saves little, a call with several slices stays, and they share it.
//
// A rechunk from maps to series is moved there too, as far as the grain allows. A series then needs
// one band of each map instead of the whole array, and what fits the memory is not spilled.

#include <string.h>

#include "engine/base/excerpt.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/calls/describe.h"
#include "engine/optimize/rewrite.h"

// Nodes that are looked at for one slice.
#define VISITS_MAX 40
// A slice that needs more than this of what its tasks read shares them, as in x[1:] − x[:-1].
#define SHARE_MAX 0.9
// A call is cut anew if the view's chunks are so many times longer on an axis, and if a grain is
// worth a read of its own. Its chunks then grow up to the size of automatic ones.
#define LONGER_TIMES 4
#define GRAIN_BYTES_MIN tsi_threshold(64 << 10)
#define CHUNK_BYTES_MAX tsi_threshold(16 << 20)

struct reading {
    int ndim;
    int64_t start[TESS_NDIM_MAX]; // what is seen, upwards
    int64_t step[TESS_NDIM_MAX];
    int64_t count[TESS_NDIM_MAX];
    bool is_part;
    bool is_only_reader; // of a call, which then need not copy the rest of its stored chunks
    int visits;
    bool saves;
    int64_t grain[TESS_NDIM_MAX]; // that all calls have; −1: none; 0: no call was seen
    int64_t grain_bytes;
    struct tsi_grid grid;
    struct tsi_rewrite *rewrite;
    struct tsi_call_words *words; // of the call that was looked at last
};

// The excerpt that the call `x` makes, or NULL.
static const struct tsi_excerpt_axis *
excerpt_of(struct reading *reading, const struct tess_array *x)
{
    const char *function = tsi_call_words_function(x);
    const bool reads = x->operand_count == x->call.input_count &&
                       strncmp(function, TSI_EXCERPT_PREFIX, strlen(TSI_EXCERPT_PREFIX)) == 0;
    reading->words = reads ? tsi_rewrite_read_call(reading->rewrite, x, function) : NULL;
    if (reading->words == NULL) {
        return NULL;
    }
    const struct tsi_call *call = &reading->words->call;
    bool is_excerpt = call->arguments.integer_count >= TSI_EXCERPT_INTEGERS(call->loop.ndim);
    const struct tsi_excerpt_axis *excerpt =
        is_excerpt ? (const struct tsi_excerpt_axis *)(call->arguments.integers + 1) : NULL;
    // A user may name the function too, with any arguments and inputs.
    for (int i = 0; i < call->input_count && is_excerpt; i++) {
        is_excerpt = call->inputs[i].array->grid.ndim == 1 && call->inputs[i].axis[0].axis < 0;
    }
    for (int a = 0; a < call->loop.ndim && is_excerpt; a++) {
        is_excerpt = a < x->grid.ndim && tsi_excerpt_is_valid(&excerpt[a], x->grid.axis[a].size);
    }
    return is_excerpt ? excerpt : NULL;
}

// What is read for the slice, as a share of what is read for the chunks of `x` that it touches.
static double
share_read(const struct reading *reading, const struct tess_array *x,
           const struct tsi_excerpt_axis *excerpt)
{
    double share = 1;
    for (int a = 0; a < reading->words->call.loop.ndim; a++) {
        const struct tsi_axis *axis = &x->grid.axis[a];
        const int64_t count = reading->count[a];
        const int64_t last = reading->start[a] + (count - 1) * reading->step[a];
        const int64_t from = tsi_axis_find(axis, reading->start[a]);
        const int64_t to = tsi_axis_find(axis, last) + 1;
        const int64_t low = tsi_axis_start(axis, from);
        const int64_t high = tsi_axis_start(axis, to);
        const double touched = count < to - from ? (double)count / (double)(to - from) : 1;
        share *= tsi_excerpt_count_grains(&excerpt[a], reading->start[a], last, count) /
                 (touched * tsi_excerpt_count_grains(&excerpt[a], low, high - 1, high - low));
    }
    return share;
}

static void
note_grain(struct reading *reading, const struct tess_array *x,
           const struct tsi_excerpt_axis *excerpt)
{
    reading->grain_bytes = (int64_t)tess_dtype_bytes(x->dtype);
    for (int a = 0; a < reading->words->call.loop.ndim; a++) {
        const int64_t grain = excerpt[a].grain;
        const bool is_common = excerpt[a].step == 1 && excerpt[a].start % grain == 0 &&
                               (reading->grain[a] == 0 || reading->grain[a] == grain);
        reading->grain[a] = is_common ? grain : -1;
        reading->grain_bytes = tsi_saturate_multiply_i64(reading->grain_bytes, grain);
    }
}

static bool
can_push(struct reading *reading, const struct tess_array *x)
{
    if (x->kept || ++reading->visits > VISITS_MAX) {
        return false;
    }
    if (x->kind == TSI_NODE_CALL) {
        const struct tsi_excerpt_axis *excerpt = excerpt_of(reading, x);
        if (excerpt == NULL) {
            return false;
        }
        reading->saves |= share_read(reading, x, excerpt) <= SHARE_MAX;
        note_grain(reading, x, excerpt);
        // The two parts of a complex number are read together.
        return reading->words->call.loop.ndim == reading->ndim ||
               reading->count[reading->ndim - 1] == 2;
    }
    bool can = x->kind == TSI_NODE_CONST || x->kind == TSI_NODE_MAP || x->kind == TSI_NODE_CAST;
    for (int i = 0; i < x->operand_count && can; i++) {
        can = can_push(reading, x->operand[i]);
    }
    return can;
}

static struct tess_array *
push_into_call(struct reading *reading, const struct tess_array *x)
{
    struct tsi_call *call = &reading->words->call;
    tsi_call_words_take(x, reading->words);
    const size_t count = call->arguments.integer_count;
    int64_t *integers = tsi_rewrite_alloc(reading->rewrite, count, sizeof *integers);
    if (integers == NULL) {
        return NULL;
    }
    call->arguments.integers = memcpy(integers, call->arguments.integers, count * sizeof *integers);
    struct tsi_excerpt_axis *excerpt = (struct tsi_excerpt_axis *)(integers + 1);
    for (int a = 0; a < call->loop.ndim; a++) {
        excerpt[a].start += excerpt[a].step * reading->start[a];
        excerpt[a].step *= reading->step[a];
        call->loop.axis[a] = reading->grid.axis[a];
    }
    reading->words->results[0].grid = call->loop;
    tsi_describe_widen_workspace(call); // a task may now read more stored chunks
    return tsi_rewrite_call(reading->rewrite, x, call, NULL);
}

static struct tess_array *
push_down(struct reading *reading, const struct tess_array *x)
{
    if (x->kind == TSI_NODE_CALL) {
        return push_into_call(reading, x);
    }
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    for (int i = 0; i < x->operand_count; i++) {
        operands[i] = push_down(reading, x->operand[i]);
    }
    return tsi_rewrite_copy(reading->rewrite, x, &reading->grid, operands);
}

// Whether the view shows some elements.
static bool
find_seen(struct reading *reading, const struct tess_array *x, const struct tsi_node_view *view,
          const struct tsi_grid *grid)
{
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t count = view->axis[a] >= 0 ? grid->axis[view->axis[a]].size : 1;
        const int64_t stride = view->stride[a];
        if (count == 0 || stride == 0 || x->grid.axis[a].size == 0) {
            return false;
        }
        reading->count[a] = count;
        reading->step[a] = stride < 0 ? -stride : stride;
        reading->start[a] = view->offset[a] + (stride < 0 ? (count - 1) * stride : 0);
        reading->is_part |= count < x->grid.axis[a].size;
    }
    return true;
}

// The axis of `x` on which the view's chunks are much longer, or −1.
static int
longer_axis(const struct tess_array *x, const struct tsi_node_view *view,
            const struct tsi_grid *grid)
{
    for (int a = 0; a < x->grid.ndim; a++) {
        if (view->axis[a] >= 0 &&
            tsi_axis_chunk_size_max(&grid->axis[view->axis[a]]) / LONGER_TIMES >=
                tsi_axis_chunk_size_max(&x->grid.axis[a])) {
            return a;
        }
    }
    return -1;
}

// For a view of all of `x`: finds a cut of whole grains that is nearer to the view's, if there is
// one.
static bool
find_bands(struct reading *reading, const struct tess_array *x, const struct tsi_node_view *view,
           const struct tsi_grid *grid)
{
    const int longer = longer_axis(x, view, grid);
    if (longer < 0 || !can_push(reading, x) || reading->grain_bytes < GRAIN_BYTES_MIN) {
        return false;
    }
    bool is_finer = false;
    reading->grid = x->grid;
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t grain = reading->grain[a];
        const int64_t half = tsi_axis_chunk_size_max(&x->grid.axis[a]) / 2;
        const int64_t wanted =
            view->axis[a] >= 0 ? tsi_axis_chunk_size_max(&grid->axis[view->axis[a]]) : 1;
        if (grain > 0 && (wanted - 1) / grain < half / grain) {
            reading->grid.axis[a] =
                tsi_axis_regular(reading->count[a], ((wanted - 1) / grain + 1) * grain);
            is_finer = true;
        }
    }
    const int64_t step = tsi_axis_chunk_size_max(&x->grid.axis[longer]);
    const int64_t times =
        tsi_number_smaller(CHUNK_BYTES_MAX / (int64_t)tess_dtype_bytes(x->dtype) /
                               tsi_grid_chunk_elements_max(&reading->grid),
                           tsi_axis_chunk_size_max(&grid->axis[view->axis[longer]]) / step);
    if (times > 1 && reading->grain[longer] > 0) {
        reading->grid.axis[longer] = tsi_axis_regular(reading->count[longer], times * step);
    }
    return is_finer;
}

// For a view of a part of `x`: finds the cut of that part, if it is worth a call of its own.
static bool
find_slice(struct reading *reading, const struct tess_array *x)
{
    bool does = can_push(reading, x) && (reading->saves || reading->is_only_reader);
    for (int a = 0; a < reading->ndim && does; a++) {
        reading->grid.axis[a] =
            tsi_rewrite_slice_axis(reading->rewrite, &x->grid.axis[a], reading->start[a],
                                   reading->count[a], reading->step[a]);
    }
    return does;
}

static struct tess_array *
read_less(struct tsi_rewrite *rewrite, struct tess_array *seen)
{
    const struct tess_array *x =
        seen->kind == TSI_NODE_VIEW ? tsi_rewrite_result(rewrite, seen->operand[0]) : NULL;
    if (x == NULL ||
        (x->kind != TSI_NODE_CALL && x->kind != TSI_NODE_MAP && x->kind != TSI_NODE_CAST)) {
        return NULL;
    }
    const int ndim = x->grid.ndim;
    const struct tsi_grid *grid = &seen->grid;
    struct tsi_node_view view = seen->view;
    struct reading reading = {.ndim = ndim, .grid = {.ndim = ndim}, .rewrite = rewrite};
    reading.is_only_reader =
        x->kind == TSI_NODE_CALL && tsi_order_sole_user(rewrite->order, seen->operand[0]) == seen;
    const bool applies =
        tsi_grid_element_count(grid) > 0 && find_seen(&reading, x, &view, grid) &&
        (reading.is_part ? find_slice(&reading, x) : find_bands(&reading, x, &view, grid));
    if (!applies) {
        return NULL;
    }
    for (int a = 0; a < ndim; a++) {
        view.offset[a] = view.stride[a] < 0 ? reading.count[a] - 1 : 0;
        view.stride[a] = view.stride[a] < 0 ? -1 : 1;
    }
    return tsi_rewrite_view(rewrite, seen, push_down(&reading, x), &view, grid);
}

void
tsi_pass_reads(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(VIEW), read_less);
}
