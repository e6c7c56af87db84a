// SPDX-License-Identifier: Apache-2.0
//
// Copies a segment as an expression of its own.
//
// A task on a part of a small array costs more than its work, and a loop would pay that in every
// step. The copy therefore computes small arrays as one chunk, and carries them like that. Results,
// and the inputs of operations that depend on chunks, get their own chunks back. This changes the
// order of sums, so it depends on nothing but the expression.

#include "engine/base/threshold.h"
#include "engine/graph/constructors/view.h"
#include "engine/optimize/join_calls.h"
#include "engine/optimize/pastes.h"
#include "engine/plan/segment.h"

enum { SMALL_ELEMENTS = 1 << 14 };

static bool
is_small(const struct tess_array *x)
{
    const int64_t count = tsi_node_count(x);
    return count > 0 && count <= tsi_threshold(SMALL_ELEMENTS);
}

// The chunks in which `x` is computed if nothing depends on them.
static struct tsi_grid
merged_grid(const struct tess_array *x)
{
    struct tsi_grid grid = x->grid;
    for (int a = 0, ndim = is_small(x) ? grid.ndim : 0; a < ndim; a++) {
        grid.axis[a] = tsi_axis_regular(grid.axis[a].size, TESS_WHOLE_AXIS);
    }
    return grid;
}

static struct tess_array *
rechunk(struct tsi_rewrite *rewrite, struct tess_array *x, const struct tsi_grid *grid)
{
    if (rewrite->failed || tsi_grid_equal(&x->grid, grid)) {
        return rewrite->failed ? NULL : x;
    }
    const struct tsi_node_view view = tsi_view_identity(grid->ndim);
    return tsi_rewrite_view(rewrite, x, x, &view, grid);
}

static struct tess_array *
merge_chunks(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    if (rewrite->failed || tsi_grid_chunk_count(&x->grid) == 1) {
        return rewrite->failed ? NULL : x;
    }
    const struct tsi_grid grid = merged_grid(x);
    return rechunk(rewrite, x, &grid);
}

// Whether `x` and its inputs can be one chunk each, and are not yet.
static bool
may_merge(const struct tess_array *x)
{
    bool is_divided = tsi_grid_chunk_count(&x->grid) > 1;
    for (int k = 0; k < tsi_node_input_count(x) && !is_divided; k++) {
        is_divided = tsi_grid_chunk_count(&x->operand[k]->grid) > 1;
    }
    bool may = is_divided && is_small(x) && !tsi_node_is_leaf(x);
    for (int k = 0; k < tsi_node_input_count(x) && may; k++) {
        may = is_small(x->operand[k]);
    }
    return may;
}

// An assignment or a join on merged inputs; NULL for any other call.
static struct tess_array *
merge_call(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tess_array **inputs)
{
    struct tsi_paste paste;
    const bool is_paste = tsi_paste_read(rewrite, x, &paste);
    const int axis = is_paste ? -1 : tsi_join_calls_axis(rewrite, x);
    for (int k = 0; k < x->operand_count && (is_paste || axis >= 0); k++) {
        inputs[k] = merge_chunks(rewrite, inputs[k]);
    }
    if (rewrite->failed || !is_paste) {
        return axis >= 0 ? tsi_join_calls_slices(rewrite, x, inputs, x->operand_count, axis, 0)
                         : NULL;
    }
    int64_t slice[2 * TESS_NDIM_MAX];
    tsi_paste_slice(&paste, x->grid.ndim, slice);
    const struct tsi_call_input boxes[] = {tsi_call_chunks(inputs[0]), tsi_call_chunks(inputs[1])};
    return tsi_paste_make(rewrite, x, &inputs[0]->grid, boxes, 2, slice);
}

// `x` on `inputs`, which have the elements of its own in any chunks. So has the result.
static struct tess_array *
copy_node(struct tsi_rewrite *rewrite, struct tess_array *x, struct tess_array **inputs)
{
    const bool merges = may_merge(x);
    struct tess_array *call =
        merges && x->kind == TSI_NODE_CALL ? merge_call(rewrite, x, inputs) : NULL;
    if (call != NULL || rewrite->failed) {
        return call;
    }
    const bool is_merged = merges && x->kind != TSI_NODE_CALL;
    const struct tsi_grid grid = is_merged ? merged_grid(x) : x->grid;
    if (x->kind == TSI_NODE_VIEW && !x->kept) {
        return is_merged || inputs[0] != x->operand[0]
                   ? tsi_rewrite_view(rewrite, x, inputs[0], &x->view, &grid)
                   : x;
    }
    bool differs = is_merged;
    for (int k = 0; k < tsi_node_input_count(x); k++) {
        inputs[k] = is_merged ? merge_chunks(rewrite, inputs[k])
                              : rechunk(rewrite, inputs[k], &x->operand[k]->grid);
        differs = differs || inputs[k] != x->operand[k];
    }
    return differs ? tsi_rewrite_copy(rewrite, x, &grid, inputs) : x;
}

static struct tess_array *
make_carried(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tsi_grid grid,
             size_t token)
{
    const struct tess_array draft = {
        .name = x->name, .kind = TSI_NODE_CARRIED, .dtype = x->dtype, .grid = grid, .token = token};
    return tsi_rewrite_node(rewrite, x, &draft);
}

static struct tess_array *
make_placeholder(struct tsi_rewrite *rewrite, const struct tess_array *x, size_t member)
{
    const struct tess_array draft = {.name = x->name,
                                     .kind = TSI_NODE_CONST,
                                     .dtype = x->dtype,
                                     .grid = merged_grid(x),
                                     .constant = {TSI_PLACEHOLDER + member}};
    return tsi_rewrite_node(rewrite, x, &draft);
}

static struct tess_array *
read_window(struct tsi_rewrite *rewrite, const struct tsi_division *division,
            const struct tsi_segment *segment, size_t index)
{
    const struct tsi_segment_member *member = &segment->members.items[index];
    const struct tess_array *x = division->nodes[member->node].array;
    struct tess_array *window = make_carried(
        rewrite, x, tsi_segment_window_grid(division, tsi_segment_window_of(segment, index)),
        segment->members.count + member->window - 1);
    const struct tsi_node_view view = tsi_segment_window_view(division, segment, index);
    const struct tsi_grid grid = merged_grid(x);
    return tsi_rewrite_view(rewrite, x, window, &view, &grid);
}

bool
tsi_segment_build(const struct tsi_division *division, const struct tsi_segment *segment,
                  bool is_last, struct tess_array **outputs)
{
    struct tsi_rewrite rewrite = {0};
    struct tess_array **copies =
        tsi_rewrite_alloc(&rewrite, segment->members.count, sizeof(struct tess_array *));
    for (size_t i = 0, used = 0; i < segment->members.count && !rewrite.failed; i++) {
        const struct tsi_segment_member *member = &segment->members.items[i];
        const struct tsi_division_node *node = &division->nodes[member->node];
        struct tess_array *inputs[TSI_NODE_OPERANDS_MAX] = {NULL};
        for (int k = 0; k < node->operand_count && !member->is_carried; k++) {
            inputs[k] = copies[segment->operands.items[used++]];
        }
        copies[i] = member->is_carried
                        ? make_carried(&rewrite, node->array, merged_grid(node->array), i)
                    : member->window > 0 ? read_window(&rewrite, division, segment, i)
                    : member->varies     ? make_placeholder(&rewrite, node->array, i)
                                         : copy_node(&rewrite, node->array, inputs);
    }
    for (size_t i = 0; i < segment->outputs.count && !rewrite.failed; i++) {
        const uint32_t member = segment->outputs.items[i];
        const struct tess_array *x = division->nodes[segment->members.items[member].node].array;
        const struct tsi_grid grid = is_last ? x->grid : merged_grid(x);
        outputs[i] = rechunk(&rewrite, copies[member], &grid);
    }
    tsi_rewrite_fini(&rewrite);
    return !rewrite.failed;
}
