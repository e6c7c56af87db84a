// SPDX-License-Identifier: Apache-2.0
//
// Moves a take by a long list below the operations that compute its input. takes.c has already
// turned short lists into slices.
//
// The first sweep goes from the roots to the leaves. It marks the nodes of which all users need the
// same take; no work is therefore done twice. The second sweep builds those nodes for the listed
// indices alone, and takes from the nodes below them. What those have yet to compute or read gets
// chunks that leave out the long gaps between the indices; the scheduler never runs the others.

#include <stdlib.h>
#include <string.h>

#include "engine/base/compare.h"
#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/graph/constructors/view.h"
#include "engine/optimize/slices.h"
#include "engine/optimize/takes.h"

// A gap is worth another task if it has so many elements in one chunk.
enum { GAP_ELEMENTS_MIN = 32768 };

// The borders of chunks are listed in the program, so there is a limit to indices and chunks.
enum { LISTED_MAX = 1 << 20 };

struct take {
    const struct tess_array *call;
    int axis; // of the call
    int64_t count;
    int64_t *indices; // in ascending order
    int64_t *ranks;   // where each index of the call is among them; NULL if they were in order
    struct tsi_axis chunks; // those of the call that are not empty
};

struct demand {
    int64_t work; // elements of the largest chunk that the node is computed from
    bool is_whole;
    const struct take *take; // that all users need, unless `is_whole`
    int axis;
    const struct take *own;   // what this node takes, if it is a take that may move
    struct tess_array *array; // what replaces the node, or its part
};

struct pushdown {
    struct tsi_rewrite *rewrite;
    struct demand *demands; // by index in the order
};

static struct demand *
demand_of(const struct pushdown *pushdown, const struct tess_array *x)
{
    return &pushdown->demands[tsi_order_index(pushdown->rewrite->order, x)];
}

static struct tsi_axis
axis_of_sizes(struct tsi_rewrite *rewrite, int64_t size, const int64_t *sizes, int64_t count)
{
    struct tsi_axis axis = tsi_axis_regular(size, TESS_WHOLE_AXIS);
    rewrite->failed = rewrite->failed || tsi_axis_from_sizes(&rewrite->arena, size, sizes, count,
                                                             &axis, NULL) != TESS_OK;
    return axis;
}

// How many indices lie in each chunk of `line`, as a chunking.
static struct tsi_axis
count_by_chunk(struct tsi_rewrite *rewrite, const struct take *take, const struct tsi_axis *line,
               bool keeps_empty)
{
    int64_t *sizes = tsi_rewrite_alloc(rewrite, (size_t)line->count, sizeof *sizes);
    for (int64_t k = 0; k < take->count && sizes != NULL; k++) {
        sizes[tsi_axis_find(line, take->indices[k])]++;
    }
    int64_t used = 0;
    for (int64_t c = 0; c < line->count && sizes != NULL; c++) {
        sizes[used] = sizes[c];
        used += keeps_empty || sizes[c] > 0;
    }
    return axis_of_sizes(rewrite, take->count, sizes, used);
}

// The axis of an input of `x` that has the indices of `axis`; −1 if it has none.
static int
input_axis(const struct tess_array *x, int input, int axis)
{
    for (int a = 0; a < x->operand[input]->grid.ndim; a++) {
        if ((x->kind == TSI_NODE_VIEW ? x->view.axis[a] : tsi_slices_result_axis(x, input, a)) ==
            axis) {
            return a;
        }
    }
    return -1;
}

static bool
may_cross(struct tsi_rewrite *rewrite, const struct tess_array *x, int axis)
{
    if (tsi_node_is_leaf(x) || x->kind == TSI_NODE_CALL || x->kind == TSI_NODE_SOURCE) {
        return tsi_slices_is_source(rewrite, x);
    }
    for (int i = 0; i < x->operand_count; i++) {
        if (tsi_node_count(x->operand[i]) == 0) {
            return false;
        }
    }
    const int a = x->kind == TSI_NODE_VIEW ? input_axis(x, 0, axis) : -1;
    return a < 0 || (x->view.offset[a] == 0 && x->view.stride[a] == 1 &&
                     tsi_axis_equal(&x->operand[0]->grid.axis[a], &x->grid.axis[axis]));
}

// What `x` takes, if it takes a small part of its input, and each chunk from the matching one.
static const struct take *
read_take(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    tess_arguments list = {0};
    const int axis = tsi_takes_read(rewrite, x, &list);
    if (axis < 0 || tsi_node_count(x) == 0 || !may_cross(rewrite, x->operand[0], axis)) {
        return NULL;
    }
    const struct tsi_axis *line = &x->operand[0]->grid.axis[axis];
    const int64_t count = x->grid.axis[axis].size;
    bool fits = line->count == x->grid.axis[axis].count && count + line->count <= LISTED_MAX;
    bool is_sorted = true;
    for (int64_t k = 0; k < count && fits; k++) {
        const int64_t index = list.integers[k];
        fits = index >= 0 && index < line->size &&
               tsi_axis_find(line, index) == tsi_axis_find(&x->grid.axis[axis], k);
        is_sorted = is_sorted && (k == 0 || list.integers[k - 1] <= index);
    }
    struct take *take = fits ? tsi_rewrite_alloc(rewrite, 1, sizeof *take) : NULL;
    int64_t *indices = fits ? tsi_rewrite_alloc(rewrite, 2 * (size_t)count, sizeof *indices) : NULL;
    if (indices == NULL) {
        return NULL;
    }
    *take = (struct take){x, axis, count, indices, is_sorted ? NULL : indices + count, *line};
    memcpy(indices, list.integers, (size_t)count * sizeof *indices);
    if (!is_sorted) {
        qsort(indices, (size_t)count, sizeof *indices, tsi_compare_i64);
    }
    for (int64_t k = 0; k < count && !is_sorted; k++) {
        const int64_t *found =
            bsearch(&list.integers[k], indices, (size_t)count, sizeof *indices, tsi_compare_i64);
        take->ranks[k] = found - indices;
    }
    take->chunks = count_by_chunk(rewrite, take, line, false);
    return take;
}

// `line` with the long gaps between the indices as chunks of their own, if its largest chunk stands
// for `work` elements. `*share` is what the indices then touch, as a share of what they did before.
static struct tsi_axis
split_at_gaps(struct tsi_rewrite *rewrite, const struct take *take, const struct tsi_axis *line,
              int64_t work, double *share)
{
    const int64_t across = work / tsi_axis_chunk_size_max(line);
    const int64_t gap_min = (tsi_threshold(GAP_ELEMENTS_MIN) - 1) / across + 1;
    int64_t *sizes =
        tsi_rewrite_alloc(rewrite, (size_t)(line->count + 2 * take->count), sizeof *sizes);
    int64_t used = 0;
    int64_t touched = 0;
    int64_t skipped = 0;
    for (int64_t c = 0, k = 0; c < line->count && sizes != NULL; c++) {
        const int64_t end = tsi_axis_start(line, c + 1);
        int64_t border = tsi_axis_start(line, c);
        const bool is_touched = k < take->count && take->indices[k] < end;
        touched += is_touched ? end - border : 0;
        for (int64_t gap = border; is_touched && gap < end;) {
            const int64_t next =
                k < take->count && take->indices[k] < end ? take->indices[k++] : end;
            if (next - gap >= gap_min) {
                sizes[used] = gap - border;
                used += gap > border;
                sizes[used++] = next - gap;
                skipped += next - gap;
                border = next;
            }
            gap = next + 1;
        }
        while (k < take->count && take->indices[k] < end) {
            k++;
        }
        if (end > border) {
            sizes[used++] = end - border;
        }
    }
    *share = 1 - (double)skipped / (double)tsi_number_larger(touched, 1);
    return axis_of_sizes(rewrite, line->size, sizes, used);
}

static struct tess_array *
gather(struct tsi_rewrite *rewrite, const struct take *take, struct tess_array *x, int axis,
       const int64_t *indices, const struct tsi_axis *chunks)
{
    struct tess_array *list = tsi_takes_list(rewrite, take->call->operand[1], indices, chunks);
    return list != NULL ? tsi_takes_make(rewrite, take->call, x, list, axis) : NULL;
}

// The take of `whole`, which no longer moves. `is_source` marks a sliceable source that
// nothing else reads.
static struct tess_array *
take_from(struct tsi_rewrite *rewrite, const struct take *take, struct tess_array *whole, int axis,
          bool is_source)
{
    double share = 1;
    struct tsi_grid grid = whole->grid;
    grid.axis[axis] =
        split_at_gaps(rewrite, take, &grid.axis[axis], tsi_grid_chunk_elements_max(&grid), &share);
    if (is_source) {
        whole = tsi_slices_source_in(rewrite, whole, &grid);
    } else if (!whole->kept && whole->kind != TSI_NODE_CALL && whole->kind != TSI_NODE_REDUCE) {
        whole = tsi_rewrite_run(rewrite, take->call, whole, axis, 0, &grid.axis[axis]);
    }
    if (rewrite->failed) {
        return NULL;
    }
    const struct tsi_axis chunks = count_by_chunk(rewrite, take, &whole->grid.axis[axis], true);
    struct tess_array *rows = gather(rewrite, take, whole, axis, take->indices, &chunks);
    return tsi_rewrite_run(rewrite, take->call, rows, axis, 0, &take->chunks);
}

// Any row that a product can leave out is worth it.
static int64_t
work_of(const struct pushdown *pushdown, const struct tess_array *x)
{
    const bool is_product = x->kind == TSI_NODE_MATMUL && !x->kept;
    int64_t work = is_product ? INT64_MAX : tsi_grid_chunk_elements_max(&x->grid);
    for (int i = 0; i < tsi_node_input_count(x) && x->kind != TSI_NODE_CALL; i++) {
        work = tsi_number_larger(work, demand_of(pushdown, x->operand[i])->work);
    }
    return work;
}

// To take an element costs more than to add it, so a take moves only if most work is then skipped.
static const struct take *
movable_take(const struct pushdown *pushdown, const struct tess_array *x)
{
    const struct take *take = read_take(pushdown->rewrite, x);
    double share = 1;
    if (take != NULL) {
        split_at_gaps(pushdown->rewrite, take, &x->operand[0]->grid.axis[take->axis],
                      demand_of(pushdown, x->operand[0])->work, &share);
    }
    return share * TSI_TAKES_SPARSENESS_MIN <= 1 ? take : NULL;
}

// A negative `axis` asks for the whole node.
static void
add_demand(struct demand *demand, const struct take *take, int axis)
{
    const bool differs =
        demand->take != NULL &&
        (demand->axis != axis || demand->take->call->operand[1] != take->call->operand[1]);
    demand->is_whole = demand->is_whole || axis < 0 || differs;
    demand->take = take;
    demand->axis = axis;
}

static void
pass_on(const struct pushdown *pushdown, const struct tess_array *x)
{
    struct demand *demand = demand_of(pushdown, x);
    demand->is_whole = demand->is_whole || !may_cross(pushdown->rewrite, x, demand->axis);
    demand->own = movable_take(pushdown, x);
    for (int i = 0; i < tsi_node_input_count(x); i++) {
        struct demand *below = demand_of(pushdown, x->operand[i]);
        if (demand->own != NULL && i == 0) {
            add_demand(below, demand->own, demand->own->axis);
        } else if (demand->is_whole) {
            below->is_whole = true;
        } else {
            add_demand(below, demand->take, input_axis(x, i, demand->axis));
        }
    }
}

static struct tess_array *
build(const struct pushdown *pushdown, struct tess_array *x)
{
    struct tsi_rewrite *rewrite = pushdown->rewrite;
    const struct demand *demand = demand_of(pushdown, x);
    const struct take *own = demand->own;
    if (own != NULL && !demand_of(pushdown, x->operand[0])->is_whole) {
        const struct tsi_axis *chunks = &x->grid.axis[own->axis];
        struct tess_array *rows = tsi_rewrite_run(
            rewrite, x, demand_of(pushdown, x->operand[0])->array, own->axis, 0, chunks);
        return own->ranks != NULL ? gather(rewrite, own, rows, own->axis, own->ranks, chunks)
                                  : rows;
    }
    if (!demand->is_whole && x->kind == TSI_NODE_CALL) {
        return take_from(rewrite, demand->take, x, demand->axis, true);
    }
    struct tess_array *inputs[TSI_NODE_OPERANDS_MAX] = {NULL};
    struct tsi_grid grid = x->grid;
    bool differs = !demand->is_whole;
    for (int i = 0; i < tsi_node_input_count(x); i++) {
        const struct demand *below = demand_of(pushdown, x->operand[i]);
        const int a = !demand->is_whole && below->is_whole ? input_axis(x, i, demand->axis) : -1;
        inputs[i] =
            a >= 0 ? take_from(rewrite, demand->take, below->array, a, false) : below->array;
        differs = differs || inputs[i] != x->operand[i];
    }
    if (!demand->is_whole) {
        grid.axis[demand->axis] = demand->take->chunks;
    }
    if (differs && x->kind == TSI_NODE_VIEW) {
        return tsi_rewrite_view(rewrite, x, inputs[0], &x->view, &grid);
    }
    return differs ? tsi_rewrite_copy(rewrite, x, &grid, inputs) : x;
}

void
tsi_pass_gathers(struct tsi_rewrite *rewrite)
{
    const struct tsi_order_entry *entries = rewrite->order->entries.items;
    const size_t count = rewrite->order->entries.count;
    bool has_take = false;
    for (size_t i = 0; i < count && !has_take; i++) {
        has_take = entries[i].kind == TSI_HAS(CALL) &&
                   tsi_takes_read(rewrite, entries[i].array, &(tess_arguments){0}) >= 0;
    }
    const struct pushdown pushdown = {
        rewrite, has_take ? tsi_rewrite_alloc(rewrite, count, sizeof(struct demand)) : NULL};
    if (pushdown.demands == NULL) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        pushdown.demands[i].work = work_of(&pushdown, entries[i].array);
    }
    for (int i = 0; i < rewrite->root_count; i++) {
        demand_of(&pushdown, rewrite->roots[i])->is_whole = true;
    }
    for (size_t i = count; i-- > 0 && !rewrite->failed;) {
        pass_on(&pushdown, entries[i].array);
    }
    for (size_t i = 0; i < count && !rewrite->failed; i++) {
        pushdown.demands[i].array = build(&pushdown, entries[i].array);
    }
    for (int i = 0; i < rewrite->root_count && !rewrite->failed; i++) {
        struct tess_array *root = demand_of(&pushdown, rewrite->roots[i])->array;
        rewrite->changed = rewrite->changed || root != rewrite->roots[i];
        rewrite->roots[i] = root;
    }
}
