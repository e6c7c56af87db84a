// SPDX-License-Identifier: Apache-2.0
//
// Reduces the parts of a stack where they are, so that the stack is never built.
//
// A *layer* of an array is one index of the stacking axis, with that axis kept. A reduction along
// the axis becomes an element-wise operation on the layers, which the planner fuses with whatever
// computes them. Any other reduction is applied to each layer.
//
// A short last axis, such as that of colours or coordinates, is reduced by layers too. A reduction
// would spend more on beginning and ending each row than on its elements.

#include <string.h>

#include "engine/base/threshold.h"
#include "engine/function/descriptor.h"
#include "engine/graph/constructors/view.h"
#include "engine/optimize/join_calls.h"
#include "engine/optimize/slices.h"

enum {
    LAYERS_MAX = 12, // one task reads a chunk of each
    DEPTH_MAX = 6,   // of the element-wise operations between a stack and its reduction
    SHORT_MAX = 4,   // elements of short axes for each result
    SHORT_RESULTS_MIN = 4096,
    VALUES_MAX = 40, // of all layers of short axes, so that they fit one tile program
};

// The input of `x` if `x` is a reshape, otherwise NULL.
static struct tess_array *
before_reshape(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const struct tsi_call_words *words = tsi_rewrite_read_call(rewrite, x, TSI_FUNCTION_PASS);
    return words != NULL && tsi_slices_is_reshape(words) ? words->inputs[0].array : NULL;
}

// Whether `part` has the shape and chunks of `x` without `axis`.
static bool
lacks_axis(const struct tess_array *part, const struct tess_array *x, int axis)
{
    bool lacks = part->grid.ndim == x->grid.ndim - 1;
    for (int a = 0; a < part->grid.ndim && lacks; a++) {
        lacks = tsi_axis_equal(&part->grid.axis[a], &x->grid.axis[a + (a >= axis)]);
    }
    return lacks;
}

// The join that has one input for each layer of `x`, or NULL. tess_stack() reshapes either the
// join or its inputs.
static const struct tess_array *
find_join(struct tsi_rewrite *rewrite, const struct tess_array *x, int axis)
{
    const struct tess_array *input = before_reshape(rewrite, x);
    const struct tess_array *join = input != NULL ? input : x;
    bool fits = join->operand_count == x->grid.axis[axis].size &&
                tsi_join_calls_axis(rewrite, join) == axis;
    for (int i = 0; i < join->operand_count && fits && input != NULL; i++) {
        fits = lacks_axis(join->operand[i], x, axis);
    }
    return fits ? join : NULL;
}

// Whether `x` is a stack, or at most `depth` element-wise operations away from one.
static bool
has_stack(struct tsi_rewrite *rewrite, const struct tess_array *x, int axis, int depth)
{
    if (x->kind != TSI_NODE_MAP && x->kind != TSI_NODE_CAST) {
        return find_join(rewrite, x, axis) != NULL;
    }
    bool has = false;
    for (int i = 0; i < tsi_node_input_count(x) && depth > 0 && !has; i++) {
        has = has_stack(rewrite, x->operand[i], axis, depth - 1);
    }
    return has;
}

static struct tess_array *
layer_of(struct tsi_rewrite *rewrite, struct tess_array *x, int axis, int index, int depth)
{
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_axis_regular(1, 1);
    if (!has_stack(rewrite, x, axis, depth)) {
        return tsi_rewrite_run(rewrite, x, x, axis, index, &grid.axis[axis]);
    }
    const struct tess_array *join = find_join(rewrite, x, axis);
    if (join == NULL) {
        struct tess_array *inputs[TSI_NODE_OPERANDS_MAX];
        for (int i = 0; i < x->operand_count; i++) {
            inputs[i] = layer_of(rewrite, x->operand[i], axis, index, depth - 1);
        }
        return tsi_rewrite_copy(rewrite, x, &grid, inputs);
    }
    struct tess_array *part = join->operand[index];
    struct tess_array *input = before_reshape(rewrite, part);
    if (join == x && input != NULL && lacks_axis(input, x, axis)) {
        part = input;
    }
    struct tsi_node_view view = tsi_view_identity(part->grid.ndim);
    for (int a = axis; a < part->grid.ndim && part->grid.ndim < grid.ndim; a++) {
        view.axis[a]++;
    }
    return tsi_rewrite_view(rewrite, x, part, &view, &grid);
}

// The operation that reduces two layers, and the dtype in which it does; TSI_OP_COUNT if none does.
static enum tsi_op
combining_op(const struct tess_array *x, tess_dtype *dtype)
{
    const bool is_bool = x->dtype == TESS_BOOL;
    *dtype = x->dtype;
    switch (x->reduce.reduction) {
    case TSI_REDUCE_SUM:
    case TSI_REDUCE_MEAN:
    case TSI_REDUCE_PROD:
        *dtype = x->dtype == TESS_F32 ? TESS_F64 : x->dtype;
        return x->reduce.reduction == TSI_REDUCE_PROD ? TSI_OP_MULTIPLY : TSI_OP_ADD;
    case TSI_REDUCE_MIN:
    case TSI_REDUCE_ALL:
        return is_bool ? TSI_OP_LOGICAL_AND : TSI_OP_MINIMUM;
    case TSI_REDUCE_MAX:
    case TSI_REDUCE_ANY:
        return is_bool ? TSI_OP_LOGICAL_OR : TSI_OP_MAXIMUM;
    case TSI_REDUCE_NANMIN:
        return is_bool ? TSI_OP_LOGICAL_AND : TSI_OP_FMIN;
    case TSI_REDUCE_NANMAX:
        return is_bool ? TSI_OP_LOGICAL_OR : TSI_OP_FMAX;
    default:
        return TSI_OP_COUNT;
    }
}

// The reduction `x` of `count` layers along `axes`, which it includes.
static struct tess_array *
combine(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tess_array **layers,
        int count, uint32_t axes)
{
    struct tess_array draft = {
        .name = x->name, .kind = TSI_NODE_MAP, .grid = layers[0]->grid, .operand_count = 2};
    draft.op = combining_op(x, &draft.dtype);
    struct tess_array *all = tsi_rewrite_cast(rewrite, x, layers[0], draft.dtype);
    if (draft.op == TSI_OP_ADD && draft.dtype == TESS_F64) {
        // A sum starts at +0, so it is never −0.
        all = tsi_rewrite_map(rewrite, x, TSI_OP_ADD, all, tsi_scalar_from_f64(TESS_F64, 0));
    }
    for (int i = 1; i < count; i++) {
        struct tess_array *const pair[] = {all,
                                           tsi_rewrite_cast(rewrite, x, layers[i], draft.dtype)};
        draft.operand = pair;
        all = tsi_rewrite_node(rewrite, x, &draft);
    }
    if (x->reduce.axes == axes) {
        struct tsi_node_view view = tsi_view_identity(draft.grid.ndim);
        for (int a = 0, kept = 0; a < draft.grid.ndim && !x->reduce.keepdims; a++) {
            view.axis[a] = (axes >> a & 1) != 0 ? -1 : kept++;
        }
        all = tsi_rewrite_view(rewrite, x, all, &view, &x->grid);
    } else {
        struct tess_array rest = *x;
        rest.dtype = draft.dtype;
        rest.operand = &all;
        rest.reduce.reduction = draft.op == TSI_OP_ADD ? TSI_REDUCE_SUM : x->reduce.reduction;
        all = tsi_rewrite_node(rewrite, x, &rest);
    }
    if (x->reduce.reduction == TSI_REDUCE_MEAN) {
        const int64_t divisor = tsi_node_count(x->operand[0]) / tsi_node_count(x);
        all = tsi_rewrite_map(rewrite, x, TSI_OP_DIVIDE, all,
                              tsi_scalar_from_f64(TESS_F64, (double)divisor));
    }
    return tsi_rewrite_cast(rewrite, x, all, x->dtype);
}

// The reduction `x`, which keeps `axis`, of `count` layers.
static struct tess_array *
reduce_each(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tess_array **layers,
            int count, int axis)
{
    const int kept = tsi_slices_result_axis(x, 0, axis);
    struct tsi_grid grid = x->grid;
    grid.axis[kept] = tsi_axis_regular(1, 1);
    for (int i = 0; i < count; i++) {
        layers[i] = tsi_rewrite_copy(rewrite, x, &grid, &layers[i]);
    }
    return tsi_join_calls_make(rewrite, x, layers, count, kept, &x->grid.axis[kept]);
}

// The values of the tile program of `x`, or more than `most`. Random numbers and files are slow to
// take apart, and sliding windows have a pass of their own, so these count as more.
static int
count_values(const struct tess_array *x, int most)
{
    const bool is_windows = x->kind == TSI_NODE_CALL &&
                            strcmp(tsi_call_words_function(x), tsi_windows_descriptor.name) == 0;
    if (!x->kept && (x->kind == TSI_NODE_SOURCE || x->kind == TSI_NODE_FILE || is_windows)) {
        return most + 1;
    }
    const bool is_fused = !x->kept && (x->kind == TSI_NODE_MAP || x->kind == TSI_NODE_CAST ||
                                       x->kind == TSI_NODE_VIEW);
    int count = 1;
    for (int i = 0; i < x->operand_count && is_fused && count <= most; i++) {
        count +=
            i > 0 && x->operand[i] == x->operand[0] ? 0 : count_values(x->operand[i], most - count);
    }
    return count;
}

static struct tess_array *
reduce_short_axes(struct tsi_rewrite *rewrite, const struct tess_array *x,
                  struct tess_array *operand)
{
    const uint32_t axes = x->reduce.axes;
    const int last = operand->grid.ndim - 1;
    const int64_t count = tsi_node_count(operand) / tsi_node_count(x);
    tess_dtype dtype = TESS_NONE;
    if (tsi_node_count(x) < tsi_threshold(SHORT_RESULTS_MIN) || count < 2 || count > SHORT_MAX ||
        (axes >> last & 1) == 0 || combining_op(x, &dtype) == TSI_OP_COUNT ||
        count_values(operand, VALUES_MAX / (int)count) > VALUES_MAX / count) {
        return NULL;
    }
    struct tsi_grid grid = operand->grid;
    for (int a = 0; a <= last; a++) {
        if ((axes >> a & 1) != 0 && grid.axis[a].count > 1) {
            return NULL;
        }
        grid.axis[a] = (axes >> a & 1) != 0 ? tsi_axis_regular(1, 1) : grid.axis[a];
    }
    struct tess_array *layers[SHORT_MAX];
    for (int64_t i = 0; i < count; i++) {
        struct tsi_node_view view = tsi_view_identity(grid.ndim);
        for (int64_t a = last, rest = i; a >= 0; a--) {
            const int64_t size = (axes >> a & 1) != 0 ? operand->grid.axis[a].size : 1;
            view.offset[a] = rest % size;
            rest /= size;
        }
        layers[i] = tsi_rewrite_view(rewrite, x, operand, &view, &grid);
    }
    return rewrite->failed ? NULL : combine(rewrite, x, layers, (int)count, axes);
}

static struct tess_array *
reduce_layers(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    if (tsi_node_count(x->operand[0]) == 0) {
        return NULL;
    }
    struct tess_array *stack = tsi_rewrite_result(rewrite, x->operand[0]);
    for (int axis = 0; axis < stack->grid.ndim; axis++) {
        const struct tsi_axis *line = &stack->grid.axis[axis];
        const bool is_reduced = (x->reduce.axes >> axis & 1) != 0;
        tess_dtype dtype = TESS_NONE;
        if (line->size < 2 || line->size > LAYERS_MAX || line->count != line->size ||
            tsi_axis_chunk_size_max(line) > 1 ||
            (is_reduced && combining_op(x, &dtype) == TSI_OP_COUNT) ||
            !has_stack(rewrite, stack, axis, DEPTH_MAX)) {
            continue;
        }
        struct tess_array *layers[LAYERS_MAX];
        for (int i = 0; i < line->size; i++) {
            layers[i] = layer_of(rewrite, stack, axis, i, DEPTH_MAX);
        }
        return rewrite->failed ? NULL
               : is_reduced    ? combine(rewrite, x, layers, (int)line->size, UINT32_C(1) << axis)
                               : reduce_each(rewrite, x, layers, (int)line->size, axis);
    }
    return reduce_short_axes(rewrite, x, stack);
}

void
tsi_pass_stacks(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(REDUCE), reduce_layers);
}
