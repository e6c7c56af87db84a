// SPDX-License-Identifier: Apache-2.0
//
// Finds the windows of a segment: the parts of long-lived arrays that its iterations step through.
//
// Reading a copy may change the tiles of a sum. The windows therefore depend only on the segment,
// and not on whether it turns out to equal another one.

#include "engine/base/number.h"
#include "engine/graph/constructors/view.h"
#include "engine/plan/segment.h"

enum {
    // All windows may be held at once, because they wait for no step. With this limit they take
    // about as much memory as the nodes of their views.
    VIEW_BYTES_MAX = 1 << 10,
    COPIED_PER_READ_MAX = 4, // elements of a window, for each that its views show
    CHUNK_BYTES = 64 << 10,
    // A view that is still read so many nodes after the segment is taken to be a loop invariant.
    INVARIANT_DISTANCE = 512,
};

// What the view `x` shows of `base`, which is the end of its chain of views.
static struct tsi_region
find_shown(const struct tess_array *x, const struct tess_array *base)
{
    struct tsi_region region = tsi_region_whole(&x->grid);
    for (; x != base; x = x->operand[0]) {
        region = tsi_region_below_view(x, &region);
    }
    return region;
}

struct tsi_node_view
tsi_segment_window_view(const struct tsi_division *division, const struct tsi_segment *segment,
                        size_t member)
{
    const struct tsi_segment_window *window = tsi_segment_window_of(segment, member);
    const struct tess_array *base = division->nodes[window->base].array;
    const struct tess_array *x = division->nodes[segment->members.items[member].node].array;
    const struct tsi_region shown = find_shown(x, base);
    struct tsi_node_view view = x->view;
    for (x = x->operand[0]; x != base; x = x->operand[0]) {
        view = tsi_view_compose(&x->view, x->operand[0]->grid.ndim, &view);
    }
    return tsi_region_view_within(&window->region, &shown, view);
}

static bool
is_shared_view(const struct tsi_division_node *node)
{
    return node->shared_depth > 0 && node->operand_count > 0 && node->array->kind == TSI_NODE_VIEW;
}

// Whether node `index` is a short-lived view of an array that is stored both before the nodes from
// `start` to `end` and after them. That array is then node `*base`.
static bool
is_moving_view(const struct tsi_division *division, uint32_t index, uint32_t start, uint32_t end,
               uint32_t *base)
{
    const struct tsi_division_node *view = &division->nodes[index];
    if (view->last_use >= (uint64_t)end + INVARIANT_DISTANCE || !is_shared_view(view)) {
        return false;
    }
    const struct tsi_division_node *node = view;
    do {
        *base = division->operands.items[node->first_operand];
        node = &division->nodes[*base];
    } while (is_shared_view(node));
    return node->last_use >= (uint64_t)end + INVARIANT_DISTANCE &&
           (node->shared_depth == 0 ? *base < start : tsi_node_is_leaf(node->array)) &&
           node->array->grid.ndim > 0 && tsi_node_count(view->array) > 0;
}

// Extends the window of `base` by the view `member`, unless that is large.
static bool
add_view(struct tsi_segment *segment, const struct tsi_division *division, uint32_t base,
         struct tsi_segment_member *member)
{
    const struct tess_array *x = division->nodes[member->node].array;
    const struct tsi_region shown = find_shown(x, division->nodes[base].array);
    size_t number = 0;
    while (number < segment->windows.count && segment->windows.items[number].base != base) {
        number++;
    }
    if (number == UINT8_MAX ||
        tsi_region_size(&shown) * (double)tess_dtype_bytes(x->dtype) > VIEW_BYTES_MAX) {
        return true;
    }
    if (number == segment->windows.count) {
        const struct tsi_segment_window window = {base, .region = shown, .first = shown};
        if (!tsi_vec_push(&segment->windows, window)) {
            return false;
        }
    }
    struct tsi_segment_window *window = &segment->windows.items[number];
    window->region = tsi_region_hull(&window->region, &shown);
    window->shown_count += tsi_region_size(&shown);
    member->window = (uint8_t)(number + 1);
    return true;
}

bool
tsi_segment_find_windows(struct tsi_segment *segment, const struct tsi_division *division,
                         uint32_t start, uint32_t end)
{
    for (size_t i = 0; i < segment->members.count; i++) {
        struct tsi_segment_member *member = &segment->members.items[i];
        uint32_t base = 0;
        if (is_moving_view(division, member->node, start, end, &base) &&
            !add_view(segment, division, base, member)) {
            return false;
        }
    }
    for (size_t i = 0; i < segment->members.count; i++) {
        const struct tsi_segment_window *window = tsi_segment_window_of(segment, i);
        if (window != NULL &&
            tsi_region_size(&window->region) > COPIED_PER_READ_MAX * window->shown_count) {
            segment->members.items[i].window = 0;
        }
    }
    return true;
}

// A window is divided along the axis on which the most views fit. Its readers would need more
// memory if its chunks were larger than those of its base.
struct tsi_grid
tsi_segment_window_grid(const struct tsi_division *division,
                        const struct tsi_segment_window *window)
{
    const struct tsi_range *all = window->region.axis;
    const struct tsi_range *one = window->first.axis;
    struct tsi_grid grid = {.ndim = window->region.ndim};
    int axis = 0;
    for (int a = 0; a < grid.ndim; a++) {
        grid.axis[a] = tsi_axis_regular(all[a].count, TESS_WHOLE_AXIS);
        axis = all[a].count / one[a].count > all[axis].count / one[axis].count ? a : axis;
    }
    const struct tess_array *base = division->nodes[window->base].array;
    const int64_t room = tsi_number_smaller(tsi_grid_chunk_elements_max(&base->grid),
                                            CHUNK_BYTES / (int64_t)tess_dtype_bytes(base->dtype));
    const int64_t layer = tsi_grid_element_count(&grid) / all[axis].count * one[axis].count;
    grid.axis[axis] =
        tsi_axis_regular(all[axis].count, one[axis].count * tsi_number_larger(room / layer, 1));
    return grid;
}
