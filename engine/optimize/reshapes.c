// SPDX-License-Identifier: Apache-2.0
//
// Reshapes the caller's memory by giving it other strides, as NumPy does. A reshape hands on the
// chunks of its input, so it would otherwise have to copy them first. Cheap element-wise operations
// in between are applied after the reshape, where they fuse with whatever follows.

#include "engine/optimize/slices.h"

enum { FLOPS_MAX = 12 };

// The axes from `first` to `from_end` of the input become those from `first` to `to_end`.
//
// Or else, the reshape moves the index of the chunk along some axes to axes of its own. Then axis a
// of the result advances by `step[a]` along axis `axis[a]` of the input.
struct reshape {
    const struct tess_array *x;
    bool splits_chunks;
    int axis[TESS_NDIM_MAX];
    int64_t step[TESS_NDIM_MAX];
    int first;
    int from_end;
    int to_end;
    int flops;
};

// Whether the chunks of these axes are consecutive ranges of their elements in C order.
static bool
has_spans(const struct tsi_grid *grid, int first, int end)
{
    bool is_behind = false;
    for (int a = first; a < end; a++) {
        if (is_behind && grid->axis[a].count > 1) {
            return false;
        }
        is_behind = is_behind || tsi_axis_chunk_size_max(&grid->axis[a]) > 1;
    }
    return true;
}

// False if handing on the chunks does not keep the elements in C order.
static bool
find_axes(const struct tsi_grid *from, const struct tsi_grid *to, struct reshape *reshape)
{
    int first = 0;
    int from_end = from->ndim;
    int to_end = to->ndim;
    while (first < from_end && first < to_end &&
           tsi_axis_equal(&from->axis[first], &to->axis[first])) {
        first++;
    }
    while (first < from_end && first < to_end &&
           tsi_axis_equal(&from->axis[from_end - 1], &to->axis[to_end - 1])) {
        from_end--;
        to_end--;
    }
    *reshape =
        (struct reshape){.x = reshape->x, .first = first, .from_end = from_end, .to_end = to_end};
    return has_spans(from, first, from_end) && has_spans(to, first, to_end);
}

static bool
has_equal_chunks(const struct tsi_axis *axis)
{
    return axis->count * tsi_axis_chunk_size_max(axis) == axis->size;
}

// False unless `to` has leading axes for the first axes of `from` that have several chunks, with
// one index for each chunk, and then the axes of `from`, of which those have a single chunk.
static bool
find_split(const struct tsi_grid *from, const struct tsi_grid *to, struct reshape *reshape)
{
    const int added = to->ndim - from->ndim;
    int count = 0;
    bool fits = added > 0;
    for (int a = 0; a < from->ndim && fits; a++) {
        const struct tsi_axis *own = &from->axis[a];
        const struct tsi_axis *inner = &to->axis[added + a];
        reshape->axis[added + a] = a;
        reshape->step[added + a] = 1;
        if (count == added || own->count == 1) {
            fits = tsi_axis_equal(own, inner);
            continue;
        }
        fits = has_equal_chunks(own) && inner->count == 1 &&
               inner->size * own->count == own->size && to->axis[count].count == own->count &&
               to->axis[count].size == own->count;
        reshape->axis[count] = a;
        reshape->step[count++] = inner->size;
    }
    reshape->splits_chunks = fits && count == added;
    return reshape->splits_chunks;
}

// The elements of `x` as memory, if it is memory or a view of it that repeats nothing.
static struct tess_array *
find_memory(struct tess_array *x, struct tsi_node_memory *memory)
{
    struct tess_array *base = x->kind == TSI_NODE_VIEW ? x->operand[0] : x;
    if (base->kind != TSI_NODE_MEMORY || base->kept) {
        return NULL;
    }
    *memory = (struct tsi_node_memory){.data = base->memory.data};
    int64_t count = 1;
    for (int a = 0; a < base->grid.ndim; a++) {
        const int axis = base == x ? a : x->view.axis[a];
        memory->data += base == x ? 0 : x->view.offset[a] * base->memory.stride[a];
        if (axis >= 0) {
            memory->stride[axis] = base->memory.stride[a] * (base == x ? 1 : x->view.stride[a]);
            count *= x->grid.axis[axis].size;
        }
    }
    return count == tsi_node_count(x) ? base : NULL;
}

// False if the axes that are merged do not have one step between all their elements.
static bool
restride(const struct reshape *reshape, const struct tsi_grid *from, const int64_t *old,
         int64_t *stride)
{
    const struct tsi_grid *to = &reshape->x->grid;
    if (reshape->splits_chunks) {
        for (int a = 0; a < to->ndim; a++) {
            stride[a] = old[reshape->axis[a]] * reshape->step[a];
        }
        return true;
    }
    int64_t step = 0;
    int64_t merged = 1;
    for (int a = reshape->from_end - 1; a >= reshape->first; a--) {
        step = merged == 1 ? old[a] : step;
        if (from->axis[a].size > 1 && old[a] != step * merged) {
            return false;
        }
        merged *= from->axis[a].size;
    }
    for (int a = to->ndim - 1; a >= 0; a--) {
        if (a >= reshape->first && a < reshape->to_end) {
            stride[a] = step;
            step *= to->axis[a].size;
        } else {
            stride[a] = old[a < reshape->first ? a : a - reshape->to_end + reshape->from_end];
        }
    }
    return true;
}

static bool
is_rechunk(const struct tess_array *view)
{
    const struct tsi_grid *below = &view->operand[0]->grid;
    bool is = below->ndim == view->grid.ndim;
    for (int a = 0; a < below->ndim && is; a++) {
        is = view->view.axis[a] == a && view->view.stride[a] == 1 &&
             below->axis[a].size == view->grid.axis[a].size;
    }
    return is;
}

// The reshaped `x`, or NULL. New memory has the original as its operand, which holds the lease.
static struct tess_array *
reshaped(struct tsi_rewrite *rewrite, struct reshape *reshape, struct tess_array *x)
{
    if (x->kept) {
        return NULL;
    }
    if (x->kind == TSI_NODE_VIEW && is_rechunk(x) && ++reshape->flops <= FLOPS_MAX) {
        return reshaped(rewrite, reshape, x->operand[0]);
    }
    if (x->kind == TSI_NODE_MAP || x->kind == TSI_NODE_CAST || x->kind == TSI_NODE_CONST) {
        struct tess_array *inputs[TSI_NODE_OPERANDS_MAX];
        reshape->flops += x->kind == TSI_NODE_MAP ? tsi_op_row(x->op)->flops : x->operand_count;
        for (int i = 0; i < x->operand_count; i++) {
            inputs[i] =
                reshape->flops <= FLOPS_MAX ? reshaped(rewrite, reshape, x->operand[i]) : NULL;
            if (inputs[i] == NULL) {
                return NULL;
            }
        }
        return tsi_rewrite_copy(rewrite, x, &reshape->x->grid, inputs);
    }
    struct tsi_node_memory memory;
    struct tess_array *base = find_memory(x, &memory);
    if (base == NULL) {
        return NULL;
    }

    struct tess_array draft = {.name = base->name,
                               .kind = TSI_NODE_MEMORY,
                               .dtype = base->dtype,
                               .epoch = base->epoch,
                               .grid = reshape->x->grid,
                               .operand_count = 1,
                               .operand = base->operand_count > 0 ? base->operand : &base,
                               .memory = {.data = memory.data}};
    return restride(reshape, &x->grid, memory.stride, draft.memory.stride)
               ? tsi_rewrite_node(rewrite, base, &draft)
               : NULL;
}

static struct tess_array *
reshape_memory(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    const struct tsi_call_words *words = tsi_rewrite_read_call(rewrite, x, TSI_FUNCTION_PASS);
    if (words == NULL || !tsi_slices_is_reshape(words) || x->operand_count != 1 ||
        tsi_node_count(x) == 0) {
        return NULL;
    }
    struct tess_array *input = tsi_rewrite_result(rewrite, x->operand[0]);
    struct reshape reshape = {.x = x};
    return tsi_node_count(input) == tsi_node_count(x) &&
                   (find_axes(&input->grid, &x->grid, &reshape) ||
                    find_split(&input->grid, &x->grid, &reshape))
               ? reshaped(rewrite, &reshape, input)
               : NULL;
}

void
tsi_pass_reshapes(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(CALL), reshape_memory);
}
