// SPDX-License-Identifier: Apache-2.0
//
// A reduction by the user's functions: the states of all chunks are an array, whose chunks a tree
// combines. With `split_every` it is Dask's tree, which combines along all reduced axes at once;
// otherwise it takes one axis after the other, from the last.

#include <math.h>

#include "engine/base/saturate.h"

#include "engine/ops/builder.h"

static struct tsi_step
step_of(const tess_apply *apply, const struct tsi_grid *grid)
{
    return (struct tsi_step){.apply = apply,
                             .dtype = apply->results != NULL ? apply->results[0].dtype : TESS_NONE,
                             .grid = grid};
}

// `grid` with `size` elements of each chunk along the first folded axis, and one along the others.
static struct tsi_grid
of_size(struct tsi_grid grid, uint32_t folded, int64_t size)
{
    for (int a = 0; a < grid.ndim; a++) {
        if ((folded >> a & 1) != 0) {
            const int64_t step = a == __builtin_ctz(folded) && size > 0 ? size : 1;
            grid.axis[a] =
                tsi_axis_regular(tsi_saturate_multiply_i64(grid.axis[a].count, step), step);
        }
    }
    return grid;
}

static const char *
find_mistake(const tess_reducer *reducer, tess_axes axes, uint32_t folded, int split_count)
{
    if (reducer == NULL || reducer->chunk.function == NULL || reducer->aggregate.function == NULL) {
        return "a chunk function and an aggregate function are required";
    }
    if (reducer->chunk.result_count > 1 || reducer->combine.result_count > 1 ||
        reducer->aggregate.result_count > 1) {
        return "each of its functions must have one result";
    }
    if (split_count != 0 && reducer->combine.function == NULL) {
        return "split_every needs a function to combine";
    }
    if (reducer->state_size < 0 || reducer->result_size < 0) {
        return "a state or the result has a negative size";
    }
    if (reducer->result_size > 1 && (axes & TESS_KEEPDIMS) == 0) {
        return "a result of several elements requires keepdims";
    }
    return folded == 0 ? "there is no axis to reduce" : NULL;
}

static tess_array *
group(struct tsi_builder *builder, tess_array *x, uint32_t axes, const int64_t *split_every,
      int count)
{
    const int ndim = __builtin_popcount(axes);
    if (split_every == NULL || (count != 1 && count != ndim)) {
        return tsi_builder_fail(builder, x, TESS_EINVAL,
                                "split_every must be one number, or one for each of %d axes", ndim);
    }
    struct tsi_grid grid = x->grid;
    for (int k = 0; k < ndim; k++, axes &= axes - 1) {
        struct tsi_axis *axis = &grid.axis[__builtin_ctz(axes)];
        const double wanted =
            count == 1 ? pow((double)split_every[0], 1.0 / ndim) : (double)split_every[k];
        const int64_t each = (int64_t)fmin(fmax(wanted, 2), (double)axis->count);
        const int64_t groups = (axis->count - 1) / each + 1;
        int64_t *sizes = tsi_builder_alloc(builder, groups, sizeof *sizes);
        for (int64_t i = 0; i < groups && sizes != NULL; i++) {
            sizes[i] = tsi_axis_start(axis, tsi_number_smaller((i + 1) * each, axis->count)) -
                       tsi_axis_start(axis, i * each);
        }
        *axis = tsi_builder_chunks(builder, sizes, groups);
    }
    return builder->failed == NULL ? tsi_array_rechunk(x, &grid) : builder->failed;
}

TSI_BUILD(reduction_group, tess_array *x, tess_axes axes, const int64_t *split_every, int count)
{
    uint32_t set = 0;
    return tsi_builder_axes(builder, x, axes, &set) ? group(builder, x, set, split_every, count)
                                                    : NULL;
}

// Combines states until they are few enough to be aggregated.
static tess_array *
combine(struct tsi_builder *builder, tess_array *states, uint32_t folded,
        const tess_reducer *reducer, const int64_t *split_every, int count)
{
    while (count != 0 && tsi_builder_ok(builder, states)) {
        tess_array *groups = group(builder, states, folded, split_every, count);
        const struct tsi_grid part = tsi_chunking_part(&groups->grid, folded);
        if (!tsi_builder_ok(builder, groups) || tsi_grid_chunk_count(&part) == 1) {
            return groups;
        }
        const struct tsi_grid grid = of_size(groups->grid, folded, reducer->state_size);
        states = tsi_step_map(step_of(&reducer->combine, &grid), groups);
    }
    for (int a = states->grid.ndim - 1; a >= 0; a--) {
        if ((folded >> a & 1) != 0) {
            states = tsi_step_tree(step_of(&reducer->combine, NULL), states, a,
                                   a == __builtin_ctz(folded) ? TSI_STEP_FANIN : 1);
        }
    }
    return states;
}

tess_array *(tess_reduction_with)(tess_array *x, tess_axes axes, const tess_reducer *reducer,
                                  tess_array *weights, const int64_t *split_every, int count)
{
    struct tsi_builder builder;
    uint32_t folded = 0;
    if (!tsi_builder_begin(&builder, (tess_array *[]){x, weights}, weights != NULL ? 2 : 1,
                           "reduction") ||
        !tsi_builder_axes(&builder, x, axes, &folded)) {
        return tsi_builder_end(&builder, NULL);
    }
    const char *mistake = find_mistake(reducer, axes, folded, count);
    if (mistake != NULL) {
        return tsi_builder_end(&builder, tsi_builder_fail(&builder, x, TESS_EINVAL, "%s", mistake));
    }
    struct tsi_call_input inputs[2] = {tsi_call_chunks(x)};
    if (weights != NULL) {
        weights = tess_broadcast_to(weights, tsi_grid_shape(&x->grid));
        inputs[1] = tsi_call_chunks(tsi_array_rechunk(weights, &x->grid));
    }
    struct tsi_grid grid = of_size(x->grid, folded, reducer->state_size);
    tess_array *states =
        tsi_step_make(step_of(&reducer->chunk, &grid), inputs, weights != NULL ? 2 : 1);
    if (reducer->combine.function != NULL) {
        states = combine(&builder, states, folded, reducer, split_every, count);
    }
    grid = states->grid;
    tsi_chunking_cut(&grid, folded, TESS_WHOLE_AXIS);
    states = tsi_array_rechunk(states, &grid);
    grid = of_size(grid, folded, reducer->result_size);
    tess_array *made = tsi_step_map(step_of(&reducer->aggregate, &grid), states);
    return tsi_builder_end(
        &builder, (axes & TESS_KEEPDIMS) != 0 ? made : tess_squeeze(made, (tess_axes)folded));
}

tess_array *(tess_reduction)(tess_array *x, tess_axes axes, const tess_reducer *reducer)
{
    return tess_reduction_with(x, axes, reducer, NULL, NULL, 0);
}
