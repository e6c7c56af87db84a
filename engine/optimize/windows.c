// SPDX-License-Identifier: Apache-2.0
//
// Reduces sliding windows without writing them out. An element-wise function of windows equals the
// windows of that function, so the function is applied to the original array. A moving reduction,
// whose cost does not depend on the window, then replaces both the windows and the reduction.
// Windows along several axes are replaced one axis after the other.

#include "engine/graph/calls/describe.h"
#include "engine/graph/constructors/view.h"
#include "engine/ops/scan/running_kernel.h"
#include "engine/optimize/rewrite.h"

enum { VISITS_MAX = 64 };

// Windows in an element-wise expression, by the axes of that expression.
struct windows {
    int inside;   // the axis within a window; −1 until windows are found
    int sliding;  // the axis along which they slide
    int64_t size; // of a window
    int visits;
    struct tsi_grid grid; // of the expression before it is cut into windows; `inside` has size 1
};

// A view of the result of a call that writes out windows.
struct leaf {
    struct tess_array *source;
    int axis; // of the source; the axis within a window follows it in the result
    struct tsi_node_view view;
};

static bool
read_leaf(struct tsi_rewrite *rewrite, const struct tess_array *x, struct leaf *leaf)
{
    const bool is_view = x->kind == TSI_NODE_VIEW && !x->kept;
    const struct tess_array *call = is_view ? x->operand[0] : x;
    const struct tsi_call_words *words =
        tsi_rewrite_read_call(rewrite, call, tsi_windows_descriptor.name);
    if (words == NULL || words->call.input_count != 1 || words->call.arguments.integer_count != 1) {
        return false;
    }
    const int64_t axis = words->call.arguments.integers[0];
    const struct tsi_grid *from = &call->operand[0]->grid;
    bool fits = call->grid.ndim == from->ndim + 1 && axis >= 0 && axis < from->ndim &&
                call->dtype == call->operand[0]->dtype;
    for (int a = 0; a < from->ndim && fits; a++) {
        const int64_t extra = a == axis ? call->grid.axis[a + 1].size - 1 : 0;
        fits = from->axis[a].size == call->grid.axis[a + (a > axis)].size + extra;
    }
    if (!fits) {
        return false;
    }
    *leaf = (struct leaf){call->operand[0], (int)axis,
                          is_view ? x->view : tsi_view_identity(call->grid.ndim)};
    const int inside = leaf->view.axis[axis + 1];
    return leaf->view.axis[axis] >= 0 && leaf->view.stride[axis] == 1 && inside >= 0 &&
           x->grid.axis[inside].size == call->grid.axis[axis + 1].size;
}

// The view of the source that has the elements of all windows of `leaf`.
static struct tsi_node_view
view_of_source(const struct leaf *leaf)
{
    struct tsi_node_view view = tsi_view_identity(leaf->source->grid.ndim);
    for (int a = 0; a < leaf->source->grid.ndim; a++) {
        const int own = a + (a > leaf->axis);
        view.axis[a] = leaf->view.axis[own];
        view.offset[a] = leaf->view.offset[own];
        view.stride[a] = leaf->view.stride[own];
    }
    return view;
}

// The first windows that are found give their chunks to the expression.
static void
take_grid(struct tsi_rewrite *rewrite, const struct tess_array *x, const struct leaf *leaf,
          struct windows *windows)
{
    const struct tsi_node_view view = view_of_source(leaf);
    windows->inside = leaf->view.axis[leaf->axis + 1];
    windows->sliding = leaf->view.axis[leaf->axis];
    windows->size = x->grid.axis[windows->inside].size;
    windows->grid = x->grid;
    windows->grid.axis[windows->inside] = tsi_axis_regular(1, 1);
    for (int a = 0; a < leaf->source->grid.ndim; a++) {
        if (view.axis[a] >= 0) {
            struct tsi_axis *cut = &windows->grid.axis[view.axis[a]];
            const int64_t count = cut->size + (a == leaf->axis ? windows->size - 1 : 0);
            *cut = tsi_rewrite_slice_axis(rewrite, &leaf->source->grid.axis[a], view.offset[a],
                                          count, view.stride[a]);
        }
    }
}

static bool
is_elementwise(const struct tess_array *x)
{
    return !x->kept &&
           (x->kind == TSI_NODE_MAP || x->kind == TSI_NODE_CAST || x->kind == TSI_NODE_CONST);
}

// Whether `x` is an element-wise function of constants and of windows that lie alike.
static bool
find_windows(struct tsi_rewrite *rewrite, const struct tess_array *x, struct windows *windows)
{
    struct leaf leaf;
    if (is_elementwise(x)) {
        bool fits = ++windows->visits <= VISITS_MAX;
        for (int i = 0; i < x->operand_count && fits; i++) {
            fits = find_windows(rewrite, x->operand[i], windows);
        }
        return fits;
    }
    if (!read_leaf(rewrite, x, &leaf)) {
        return false;
    }
    if (windows->inside < 0) {
        take_grid(rewrite, x, &leaf, windows);
    }
    // Reversed windows may not be mixed with others.
    return leaf.view.axis[leaf.axis + 1] == windows->inside &&
           leaf.view.axis[leaf.axis] == windows->sliding && leaf.view.stride[leaf.axis + 1] == 1;
}

// The function that find_windows() found, applied to the sources of the windows.
static struct tess_array *
apply_to_sources(struct tsi_rewrite *rewrite, const struct tess_array *x,
                 const struct windows *windows)
{
    struct leaf leaf;
    if (is_elementwise(x)) {
        struct tess_array *inputs[TSI_NODE_OPERANDS_MAX];
        for (int i = 0; i < x->operand_count; i++) {
            inputs[i] = apply_to_sources(rewrite, x->operand[i], windows);
        }
        return tsi_rewrite_copy(rewrite, x, &windows->grid, inputs);
    }
    if (!read_leaf(rewrite, x, &leaf)) {
        return NULL;
    }
    const struct tsi_node_view view = view_of_source(&leaf);
    return tsi_rewrite_view(rewrite, x, leaf.source, &view, &windows->grid);
}

static struct tess_array *
move(struct tsi_rewrite *rewrite, const struct tess_array *origin, struct tess_array *x,
     const struct windows *windows, enum tsi_running_op op, tess_dtype dtype)
{
    if (rewrite->failed || windows->size == 1) {
        return tsi_rewrite_cast(rewrite, origin, x, dtype);
    }
    const int axis = windows->sliding;
    struct tsi_call_input input = tsi_call_elements(x);
    struct tsi_call_result result = {dtype, x->grid};
    input.axis[axis].extent = windows->size;
    result.grid.axis[axis] = tsi_rewrite_slice_axis(rewrite, &x->grid.axis[axis], 0,
                                                    x->grid.axis[axis].size - windows->size + 1, 1);
    struct tsi_call call = {.loop = result.grid,
                            .inputs = &input,
                            .input_count = 1,
                            .results = &result,
                            .result_count = 1};
    rewrite->failed = rewrite->failed ||
                      !tsi_describe_call(&call, &tsi_moving_descriptor,
                                         &(tsi_moving_parameters){axis, (int)op}, &rewrite->arena);
    return tsi_rewrite_call(rewrite, origin, &call, NULL);
}

// A reduction as an associative operation on a dtype.
struct combining {
    enum tsi_running_op op;
    enum tsi_reduction reduction;
    tess_dtype dtype;
};

// Returns false for the reductions that have no moving form. Floats are summed as float64.
static bool
find_combining(const struct tess_array *x, struct combining *out)
{
    const bool is_float = tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT;
    const enum tsi_reduction reduction = x->reduce.reduction;
    *out = (struct combining){TSI_RUNNING_MIN, reduction, x->dtype};
    switch (reduction) {
    case TSI_REDUCE_SUM:
    case TSI_REDUCE_MEAN:
        *out = (struct combining){TSI_RUNNING_SUM, TSI_REDUCE_SUM, is_float ? TESS_F64 : x->dtype};
        return true;
    case TSI_REDUCE_MIN:
    case TSI_REDUCE_ALL:
        return true;
    case TSI_REDUCE_MAX:
    case TSI_REDUCE_ANY:
        out->op = TSI_RUNNING_MAX;
        return true;
    case TSI_REDUCE_NANMIN:
        out->op = is_float ? TSI_RUNNING_NANMIN : TSI_RUNNING_MIN;
        return true;
    case TSI_REDUCE_NANMAX:
        out->op = is_float ? TSI_RUNNING_NANMAX : TSI_RUNNING_MAX;
        return true;
    default:
        return false;
    }
}

static bool
find_reduced_windows(struct tsi_rewrite *rewrite, const struct tess_array *x, uint32_t axes,
                     struct windows *windows)
{
    *windows = (struct windows){.inside = -1};
    return !rewrite->failed && find_windows(rewrite, x, windows) && windows->inside >= 0 &&
           (axes >> windows->inside & 1) != 0 && (axes >> windows->sliding & 1) == 0;
}

// Combines the elements of `x` along `axes`, which stay with size 1.
static struct tess_array *
combine(struct tsi_rewrite *rewrite, const struct tess_array *origin, struct tess_array *x,
        uint32_t axes, const struct combining *how)
{
    struct windows windows;
    if (find_reduced_windows(rewrite, x, axes, &windows)) {
        struct tess_array *source = apply_to_sources(rewrite, x, &windows);
        const uint32_t others = axes & ~(UINT32_C(1) << windows.inside);
        return move(rewrite, origin, combine(rewrite, origin, source, others, how), &windows,
                    how->op, how->dtype);
    }
    x = tsi_rewrite_cast(rewrite, origin, x, how->dtype);
    if (x == NULL || axes == 0) {
        return x;
    }
    struct tess_array draft = *origin;
    draft.dtype = how->dtype;
    draft.grid = x->grid;
    draft.operand = &x;
    draft.reduce = (struct tsi_node_reduce){how->reduction, axes, true, 0};
    for (int a = 0; a < x->grid.ndim; a++) {
        draft.grid.axis[a] = (axes >> a & 1) != 0 ? tsi_axis_regular(1, 1) : x->grid.axis[a];
    }
    return tsi_rewrite_node(rewrite, origin, &draft);
}

static struct tess_array *
reduce_windows(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    struct combining how;
    if (!find_combining(x, &how) || tsi_node_count(x->operand[0]) == 0) {
        return NULL;
    }
    struct tess_array *operand = tsi_rewrite_result(rewrite, x->operand[0]);
    const uint32_t axes = x->reduce.axes;
    struct windows windows;
    if (!find_reduced_windows(rewrite, operand, axes, &windows)) {
        return NULL;
    }
    const bool is_mean = x->reduce.reduction == TSI_REDUCE_MEAN;
    struct tess_array *result = NULL;
    if (axes == UINT32_C(1) << windows.inside) { // the kernel converts and divides by itself
        result = move(rewrite, x, apply_to_sources(rewrite, operand, &windows), &windows,
                      is_mean ? TSI_RUNNING_MEAN : how.op, x->dtype);
    } else {
        const int64_t count = tsi_node_count(operand) / tsi_node_count(x);
        result = combine(rewrite, x, operand, axes, &how);
        result = !is_mean ? result
                          : tsi_rewrite_map(rewrite, x, TSI_OP_DIVIDE, result,
                                            tsi_scalar_from_f64(TESS_F64, (double)count));
    }
    struct tsi_node_view view = tsi_view_identity(operand->grid.ndim);
    for (int a = 0, kept = 0; a < operand->grid.ndim && !x->reduce.keepdims; a++) {
        view.axis[a] = (axes >> a & 1) != 0 ? -1 : kept++;
    }
    return tsi_rewrite_view(rewrite, x, tsi_rewrite_cast(rewrite, x, result, x->dtype), &view,
                            &x->grid);
}

void
tsi_pass_windows(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(REDUCE), reduce_windows);
}
