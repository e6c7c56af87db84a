// SPDX-License-Identifier: Apache-2.0
//
// Replaces a small slice of a Python source with a source of just the selected elements. Such a
// source is told which indices it stands for (engine/base/reads.h), so it can skip elements, and
// the number of its chunks and results does not matter.
//
// This step of the pass `slices` runs before the views are merged. Slices of one slice therefore
// share its reads, and the other passes see the smaller source.

#include <math.h>
#include <string.h>

#include "engine/optimize/slices.h"

// A slice that needs more than this share of the chunks that it touches shares their reads.
#define TOUCHED_SHARE_MAX 0.5

static bool
is_pick(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CALL && !x->kept &&
           strcmp(tsi_call_words_function(x), TSI_FUNCTION_PICK) == 0;
}

// The node whose tasks run the function that makes `x`.
static const struct tess_array *
maker_of(const struct tess_array *x)
{
    return is_pick(x) ? x->operand[0] : x;
}

// The call that makes `x`, if that is a Python source which can be sliced.
static struct tsi_call_words *
read_source(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const struct tess_array *maker = maker_of(x);
    struct tsi_call_words *words =
        tsi_rewrite_is_python(maker) ? tsi_rewrite_read_words(rewrite, maker) : NULL;
    return words != NULL && words->call.is_sliceable ? words : NULL;
}

static struct tsi_region
shown_by(const struct tess_array *view)
{
    const struct tsi_region whole = tsi_region_whole(&view->grid);
    return tsi_region_below_view(view, &whole);
}

// Whether all of `x`, which is no view, needs all of its inputs. The library's other functions may
// leave out chunks, as a take does.
static bool
needs_all(const struct tess_array *x)
{
    return x->kind != TSI_NODE_CALL || is_pick(x) || tsi_rewrite_is_python(x) ||
           strcmp(tsi_call_words_function(x), TSI_FUNCTION_PASS) == 0;
}

// What the users of a node need of it.
struct use {
    double share;   // of its elements that is certain to be computed
    bool has_view;  // some user is a view
    bool is_shared; // its chunks are computed in any case, so a smaller source would add reads
};

static void
pass_on(const struct tsi_order *order, struct use *uses, const struct tess_array *x)
{
    struct use *use = &uses[tsi_order_index(order, x)];
    const bool is_whole = use->share > TSI_SLICES_SHARE_MAX && tsi_node_count(x) > 0;
    use->is_shared = use->is_shared || is_whole;
    for (int i = 0; i < tsi_node_input_count(x); i++) {
        const struct tess_array *input = x->operand[i];
        struct use *below = &uses[tsi_order_index(order, input)];
        below->has_view = below->has_view || x->kind == TSI_NODE_VIEW;
        // A result that is never sliced needs the tasks that make the other results too.
        below->is_shared = below->is_shared || (is_pick(x) && !use->has_view);
        if (is_whole && x->kind == TSI_NODE_VIEW) {
            const struct tsi_region shown = shown_by(x);
            const double share = tsi_region_size(&shown) / (double)tsi_node_count(input);
            // Slices of a source would be read separately, whereas others share what overlaps.
            below->share = tsi_rewrite_is_python(maker_of(input)) ? below->share + share
                                                                  : fmax(below->share, share);
        } else if (is_whole && needs_all(x)) {
            below->share = 1;
        }
    }
}

// By index in the order.
static struct use *
find_uses(struct tsi_rewrite *rewrite)
{
    const struct tsi_order *order = rewrite->order;
    struct use *uses = tsi_rewrite_alloc(rewrite, order->entries.count, sizeof *uses);
    for (int i = 0; i < rewrite->root_count && uses != NULL; i++) {
        uses[tsi_order_index(order, rewrite->roots[i])].share = 1;
    }
    for (size_t i = order->entries.count; i-- > 0 && uses != NULL;) {
        pass_on(order, uses, order->entries.items[i].array);
    }
    return uses;
}

// Whether `region`, which covers the first axes of `grid`, is a small part of the chunks that it
// touches. Irregular chunks between its indices may count as touched.
static bool
is_small(const struct tsi_region *region, const struct tsi_grid *grid)
{
    double touched = 1;
    for (int a = 0; a < region->ndim; a++) {
        const struct tsi_axis *axis = &grid->axis[a];
        const struct tsi_range *range = &region->axis[a];
        const int64_t end = tsi_axis_start(axis, tsi_axis_find(axis, tsi_range_last(range)) + 1);
        const double span = (double)(end - tsi_axis_start(axis, tsi_axis_find(axis, range->start)));
        const double apart = (double)range->count * (double)tsi_axis_chunk_size_max(axis);
        touched *= span < apart ? span : apart;
    }
    return tsi_region_size(region) <= TOUCHED_SHARE_MAX * touched;
}

// Gives the call the integers by which it makes only `region` of what it made before.
static void
select_indices(struct tsi_rewrite *rewrite, struct tsi_call *call, const struct tsi_region *region)
{
    tess_arguments *arguments = &call->arguments;
    const size_t count = (size_t)(1 + region->ndim) * TSI_STAGE_WORDS;
    int64_t *integers = tsi_rewrite_alloc(rewrite, count, sizeof *integers);
    if (integers == NULL) {
        return;
    }
    integers[0] = arguments->integer_count > 0 ? arguments->integers[0] : 0;
    integers[1] = (int64_t)arguments->byte_count;
    integers[2] = call->results[0].dtype;
    for (int a = 0; a < region->ndim; a++) {
        const size_t at = (size_t)(1 + a) * TSI_STAGE_WORDS;
        const bool was_selected = arguments->integer_count == count;
        const int64_t start = was_selected ? arguments->integers[at] : 0;
        const int64_t step = was_selected ? arguments->integers[at + 2] : 1;
        integers[at] = start + step * region->axis[a].start;
        integers[at + 1] = TSI_STAGE_SELECTION;
        integers[at + 2] = step * region->axis[a].step;
    }
    arguments->integers = integers;
    arguments->integer_count = count;
}

static void
set_first_axes(struct tsi_grid *grid, const struct tsi_grid *first)
{
    memcpy(grid->axis, first->axis, (size_t)first->ndim * sizeof *grid->axis);
}

// `region` of the source `x`, whose call is `words`.
static struct tess_array *
narrow(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tsi_call_words *words,
       const struct tsi_region *region)
{
    const struct tsi_grid grid = tsi_slices_grid(rewrite, x, region);
    const double before = (double)tsi_grid_chunk_elements_max(&words->results[0].grid);
    for (int i = 0; i < words->call.result_count; i++) {
        set_first_axes(&words->results[i].grid, &grid);
    }
    // The workspace of such a source is NumPy's copy of a chunk.
    const double after = (double)tsi_grid_chunk_elements_max(&words->results[0].grid);
    words->call.workspace_bytes = (uint64_t)((double)words->call.workspace_bytes / before * after);
    words->call.loop = tsi_call_units(&grid);
    select_indices(rewrite, &words->call, region);
    struct tess_array *made = tsi_rewrite_call(rewrite, maker_of(x), &words->call, words->dtypes);
    words = is_pick(x) ? tsi_rewrite_read_words(rewrite, x) : NULL;
    if (words == NULL) {
        return made;
    }
    words->inputs[0].array = made;
    words->call.loop = made->grid;
    set_first_axes(&words->results[0].grid, &grid);
    return tsi_rewrite_call(rewrite, x, &words->call, words->dtypes);
}

static struct tess_array *
narrow_view(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    if (x->kind != TSI_NODE_VIEW || tsi_node_count(x) == 0) {
        return NULL;
    }
    const struct use *uses = rewrite->context;
    const struct tess_array *source = tsi_rewrite_result(rewrite, x->operand[0]);
    struct tsi_call_words *words = read_source(rewrite, source);
    if (words == NULL || uses[tsi_order_index(rewrite->order, maker_of(x->operand[0]))].is_shared) {
        return NULL;
    }
    struct tsi_region region = shown_by(x);
    region.ndim = words->call.loop.ndim;
    if (!is_small(&region, &source->grid)) {
        return NULL;
    }
    const struct tsi_node_view view = tsi_region_view_within(&region, &region, x->view);
    return tsi_rewrite_view(rewrite, x, narrow(rewrite, source, words, &region), &view, &x->grid);
}

void
tsi_slices_narrow_sources(struct tsi_rewrite *rewrite)
{
    const struct tsi_order *order = rewrite->order;
    bool applies = false;
    for (size_t i = 0; i < order->entries.count && !applies; i++) {
        const struct tess_array *x = tsi_order_at(order, i);
        applies = x->kind == TSI_NODE_VIEW && !tsi_node_is_leaf(x) &&
                  read_source(rewrite, x->operand[0]) != NULL;
    }
    if (applies) {
        rewrite->context = find_uses(rewrite);
        tsi_rewrite_apply(rewrite, narrow_view);
    }
}
