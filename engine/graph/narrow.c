// SPDX-License-Identifier: Apache-2.0
//
// A task may read many of a store's chunks, to have their requests under way together. A slice is
// therefore moved into the call that reads, and past what is done to each element in between, such
// as masks and scales. Where that saves little the call stays, and is shared by all its slices.
//
// A rechunk from maps to series is moved there too, as far as the grain allows. A series then needs
// one band of each map instead of the whole array, and what fits the memory is not spilled.

#include "engine/graph/narrow.h"

#include <string.h>

#include "engine/base/excerpt.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/graph/call_words.h"
#include "engine/graph/slice.h"

// Nodes that are looked at for one slice.
#define VISITS_MAX 40
// A slice that needs more than this of what its tasks read shares them, as in x[1:] − x[:-1].
#define SHARE_MAX 0.9
// A call is cut anew if the view's chunks are so many times longer on an axis, and if a grain is
// worth a read of its own. Its chunks then grow up to the size of automatic ones.
#define LONGER_TIMES 4
#define GRAIN_BYTES_MIN (INT64_C(64) << 10)
#define CHUNK_BYTES_MAX (INT64_C(16) << 20)

struct narrowing {
    int ndim;
    int64_t start[TESS_NDIM_MAX]; // what is seen, upwards
    int64_t step[TESS_NDIM_MAX];
    int64_t count[TESS_NDIM_MAX];
    bool is_part;
    int visits;
    bool saves;
    int64_t grain[TESS_NDIM_MAX]; // that all calls have; −1: none; 0: no call was seen
    int64_t grain_bytes;
    struct tsi_grid grid;
    struct tsi_arena arena;
    struct tsi_call_words *words; // of the call that was looked at last
};

// The excerpt that the call `x` makes, or NULL.
static const struct tsi_excerpt_axis *
excerpt_of(struct narrowing *narrowing, const struct tess_array *x)
{
    if (x->operand_count == 0 && narrowing->words == NULL) {
        narrowing->words = tsi_arena_alloc(&narrowing->arena, sizeof *narrowing->words);
    }
    if (x->operand_count > 0 || narrowing->words == NULL) {
        return NULL;
    }
    tsi_call_words_take(x, narrowing->words);
    const struct tsi_call *call = &narrowing->words->call;
    bool is_excerpt =
        strncmp(call->function, TSI_EXCERPT_PREFIX, strlen(TSI_EXCERPT_PREFIX)) == 0 &&
        call->arguments.integer_count >= TSI_EXCERPT_INTEGERS(call->loop.ndim);
    const struct tsi_excerpt_axis *excerpt =
        is_excerpt ? (const struct tsi_excerpt_axis *)(call->arguments.integers + 1) : NULL;
    // A user may name the function too, with any arguments.
    for (int a = 0; a < call->loop.ndim && is_excerpt; a++) {
        is_excerpt = a < x->grid.ndim && excerpt[a].grain > 0 && excerpt[a].start >= 0 &&
                     tsi_saturate_multiply_i64(excerpt[a].step, x->grid.axis[a].size) <
                         INT64_MAX - excerpt[a].start;
    }
    return is_excerpt ? excerpt : NULL;
}

// Grains that are read for `count` indices from `first` to `last`.
static double
grains_of(const struct tsi_excerpt_axis *excerpt, int64_t first, int64_t last, int64_t count)
{
    const int64_t spanned = (excerpt->start + last * excerpt->step) / excerpt->grain -
                            (excerpt->start + first * excerpt->step) / excerpt->grain + 1;
    return (double)(spanned < count ? spanned : count);
}

// What is read for the slice, as a share of what is read for the chunks of `x` that it touches.
static double
share_read(const struct narrowing *narrowing, const struct tess_array *x,
           const struct tsi_excerpt_axis *excerpt)
{
    double share = 1;
    for (int a = 0; a < narrowing->words->call.loop.ndim; a++) {
        const struct tsi_axis *axis = &x->grid.axis[a];
        const int64_t count = narrowing->count[a];
        const int64_t last = narrowing->start[a] + (count - 1) * narrowing->step[a];
        const int64_t from = tsi_axis_find(axis, narrowing->start[a]);
        const int64_t to = tsi_axis_find(axis, last) + 1;
        const int64_t low = tsi_axis_start(axis, from);
        const int64_t high = tsi_axis_start(axis, to);
        const double touched = count < to - from ? (double)count / (double)(to - from) : 1;
        share *= grains_of(&excerpt[a], narrowing->start[a], last, count) /
                 (touched * grains_of(&excerpt[a], low, high - 1, high - low));
    }
    return share;
}

static void
note_grain(struct narrowing *narrowing, const struct tess_array *x,
           const struct tsi_excerpt_axis *excerpt)
{
    narrowing->grain_bytes = (int64_t)tess_dtype_bytes(x->dtype);
    for (int a = 0; a < narrowing->words->call.loop.ndim; a++) {
        const int64_t grain = excerpt[a].grain;
        const bool is_common = excerpt[a].step == 1 && excerpt[a].start % grain == 0 &&
                               (narrowing->grain[a] == 0 || narrowing->grain[a] == grain);
        narrowing->grain[a] = is_common ? grain : -1;
        narrowing->grain_bytes = tsi_saturate_multiply_i64(narrowing->grain_bytes, grain);
    }
}

static bool
can_narrow(struct narrowing *narrowing, const struct tess_array *x)
{
    if (x->kept || ++narrowing->visits > VISITS_MAX) {
        return false;
    }
    if (x->kind == TSI_NODE_CALL) {
        const struct tsi_excerpt_axis *excerpt = excerpt_of(narrowing, x);
        if (excerpt == NULL) {
            return false;
        }
        narrowing->saves |= share_read(narrowing, x, excerpt) <= SHARE_MAX;
        note_grain(narrowing, x, excerpt);
        // The two parts of a complex number are read together.
        return narrowing->words->call.loop.ndim == narrowing->ndim ||
               narrowing->count[narrowing->ndim - 1] == 2;
    }
    bool can = x->kind == TSI_NODE_CONST || x->kind == TSI_NODE_MAP || x->kind == TSI_NODE_CAST;
    for (int i = 0; i < x->operand_count && can; i++) {
        can = can_narrow(narrowing, x->operand[i]);
    }
    return can;
}

// False when memory is out.
static bool
narrow_call(struct narrowing *narrowing, const struct tess_array *x, struct tsi_node_call *narrow)
{
    struct tsi_call *call = &narrowing->words->call;
    tsi_call_words_take(x, narrowing->words);
    int64_t *integers = tsi_arena_copy(&narrowing->arena, call->arguments.integers,
                                       call->arguments.integer_count * sizeof *integers);
    if (integers == NULL) {
        return false;
    }
    struct tsi_excerpt_axis *excerpt = (struct tsi_excerpt_axis *)(integers + 1);
    for (int a = 0; a < call->loop.ndim; a++) {
        excerpt[a].start += excerpt[a].step * narrowing->start[a];
        excerpt[a].step *= narrowing->step[a];
        call->loop.axis[a] = narrowing->grid.axis[a];
    }
    call->arguments.integers = integers;
    narrowing->words->results[0].grid = call->loop;
    narrow->word_count = tsi_call_words_put(call, NULL);
    int64_t *words = tsi_arena_alloc(&narrowing->arena, narrow->word_count * sizeof *words);
    narrow->words = words;
    return words != NULL && tsi_call_words_put(call, words) > 0;
}

// NULL when memory is out.
static struct tess_array *
narrow_node(struct narrowing *narrowing, const struct tess_array *x)
{
    struct tess_array *draft = tsi_arena_copy(&narrowing->arena, x, sizeof *x);
    if (draft == NULL || (x->kind == TSI_NODE_CALL && !narrow_call(narrowing, x, &draft->call))) {
        return NULL;
    }
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    draft->grid = narrowing->grid;
    draft->operand = operands;
    for (int i = 0; i < x->operand_count; i++) {
        operands[i] = narrow_node(narrowing, x->operand[i]);
        if (operands[i] == NULL) {
            return NULL;
        }
    }
    struct tess_array *node = tsi_node_make_for(x, draft);
    return node->status == TESS_OK ? node : NULL;
}

// Whether the view shows some elements.
static bool
find_seen(struct narrowing *narrowing, const struct tess_array *x, const struct tsi_node_view *view,
          const struct tsi_grid *grid)
{
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t count = view->axis[a] >= 0 ? grid->axis[view->axis[a]].size : 1;
        const int64_t stride = view->stride[a];
        if (count == 0 || stride == 0 || x->grid.axis[a].size == 0) {
            return false;
        }
        narrowing->count[a] = count;
        narrowing->step[a] = stride < 0 ? -stride : stride;
        narrowing->start[a] = view->offset[a] + (stride < 0 ? (count - 1) * stride : 0);
        narrowing->is_part |= count < x->grid.axis[a].size;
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
find_bands(struct narrowing *narrowing, const struct tess_array *x,
           const struct tsi_node_view *view, const struct tsi_grid *grid)
{
    const int longer = longer_axis(x, view, grid);
    if (longer < 0 || !can_narrow(narrowing, x) || narrowing->grain_bytes < GRAIN_BYTES_MIN) {
        return false;
    }
    bool is_finer = false;
    narrowing->grid = x->grid;
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t grain = narrowing->grain[a];
        const int64_t half = tsi_axis_chunk_size_max(&x->grid.axis[a]) / 2;
        const int64_t wanted =
            view->axis[a] >= 0 ? tsi_axis_chunk_size_max(&grid->axis[view->axis[a]]) : 1;
        if (grain > 0 && (wanted - 1) / grain < half / grain) {
            narrowing->grid.axis[a] =
                tsi_axis_regular(narrowing->count[a], ((wanted - 1) / grain + 1) * grain);
            is_finer = true;
        }
    }
    const int64_t step = tsi_axis_chunk_size_max(&x->grid.axis[longer]);
    const int64_t times =
        tsi_number_smaller(CHUNK_BYTES_MAX / (int64_t)tess_dtype_bytes(x->dtype) /
                               tsi_grid_chunk_elements_max(&narrowing->grid),
                           tsi_axis_chunk_size_max(&grid->axis[view->axis[longer]]) / step);
    if (times > 1 && narrowing->grain[longer] > 0) {
        narrowing->grid.axis[longer] = tsi_axis_regular(narrowing->count[longer], times * step);
    }
    return is_finer;
}

// For a view of a part of `x`: finds the cut of that part, if it is worth a call of its own.
static bool
find_slice(struct narrowing *narrowing, const struct tess_array *x)
{
    bool does = can_narrow(narrowing, x) && narrowing->saves;
    for (int a = 0; a < narrowing->ndim && does; a++) {
        does = tsi_slice_axis(&narrowing->arena, &x->grid.axis[a], narrowing->start[a],
                              narrowing->count[a], narrowing->step[a], &narrowing->grid.axis[a],
                              NULL) == TESS_OK;
    }
    return does;
}

struct tess_array *
tsi_narrow(struct tess_array *x, struct tsi_node_view *view, const struct tsi_grid *grid)
{
    if (x->kind != TSI_NODE_CALL && x->kind != TSI_NODE_MAP && x->kind != TSI_NODE_CAST) {
        return x;
    }
    const int ndim = x->grid.ndim;
    struct narrowing narrowing = {.ndim = ndim, .grid = {.ndim = ndim}};
    const bool does =
        tsi_grid_element_count(grid) > 0 && find_seen(&narrowing, x, view, grid) &&
        (narrowing.is_part ? find_slice(&narrowing, x) : find_bands(&narrowing, x, view, grid));
    struct tess_array *narrow = does ? narrow_node(&narrowing, x) : NULL;
    for (int a = 0; a < ndim && narrow != NULL; a++) {
        view->offset[a] = view->stride[a] < 0 ? narrowing.count[a] - 1 : 0;
        view->stride[a] = view->stride[a] < 0 ? -1 : 1;
    }
    tsi_arena_fini(&narrowing.arena);
    return narrow != NULL ? narrow : x;
}
