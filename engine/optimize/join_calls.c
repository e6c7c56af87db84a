// SPDX-License-Identifier: Apache-2.0
//
// A join is recognized by its structure, because users can call its function with any inputs.

#include "engine/optimize/join_calls.h"

#include "engine/base/number.h"
#include "engine/base/threshold.h"

// Whether `input` supplies the chunks of `x` from `first` on along `axis`, and all of the others.
static bool
is_part(const struct tess_array *x, const struct tsi_call_input *input, int ndim, int axis,
        int64_t first)
{
    const struct tsi_grid *grid = &input->array->grid;
    bool is = grid->ndim == x->grid.ndim && input->array->dtype == x->dtype;
    for (int a = 0; a < ndim && is; a++) {
        const struct tsi_map_axis *rule = &input->axis[a];
        is = rule->axis == a && rule->by_chunks && rule->stride == 1 && rule->extent == 1 &&
             rule->offset == (a == axis ? -first : 0) &&
             (a == axis || tsi_axis_equal(&grid->axis[a], &x->grid.axis[a]));
    }
    const struct tsi_axis *line = &x->grid.axis[axis];
    return is && grid->axis[axis].size > 0 && grid->axis[axis].count <= line->count - first &&
           tsi_axis_start(line, first + grid->axis[axis].count) - tsi_axis_start(line, first) ==
               grid->axis[axis].size;
}

int
tsi_join_calls_axis(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const struct tsi_call_words *words =
        x->operand_count > 1 ? tsi_rewrite_read_call(rewrite, x, TSI_FUNCTION_PASS) : NULL;
    if (words == NULL || words->call.input_count != x->operand_count ||
        !tsi_grid_equal(&words->call.loop, &words->results[0].grid)) {
        return -1;
    }
    const int ndim = words->call.loop.ndim;
    int axis = 0;
    while (axis < ndim && words->inputs[1].axis[axis].offset == 0) {
        axis++;
    }
    int64_t first = 0;
    for (int i = 0; i < x->operand_count; i++) {
        if (axis == ndim || !is_part(x, &words->inputs[i], ndim, axis, first)) {
            return -1;
        }
        first += x->operand[i]->grid.axis[axis].count;
    }
    return first == x->grid.axis[axis].count ? axis : -1;
}

struct tree {
    struct tsi_rewrite *rewrite;
    const struct tess_array *origin;
    int axis;
    const struct tsi_axis *cut;
    struct tsi_call_input *inputs; // of one call
};

// One call. Its first chunk is chunk `first` of the whole tree.
static struct tess_array *
join_group(const struct tree *tree, struct tess_array *const *arrays, int count, int64_t first)
{
    int64_t chunks = 0;
    for (int i = 0; i < count; i++) {
        tree->inputs[i] = tsi_call_chunks(arrays[i]);
        tree->inputs[i].axis[tree->axis].offset = -chunks;
        chunks += arrays[i]->grid.axis[tree->axis].count;
    }
    struct tsi_call_result result = {arrays[0]->dtype, arrays[0]->grid};
    result.grid.axis[tree->axis] =
        tsi_rewrite_chunks(tree->rewrite, tree->cut, first, first + chunks);
    const struct tsi_call call = {.function = TSI_FUNCTION_PASS,
                                  .loop = result.grid,
                                  .inputs = tree->inputs,
                                  .input_count = count,
                                  .results = &result,
                                  .result_count = 1};
    return count == 1 ? arrays[0] : tsi_rewrite_call(tree->rewrite, tree->origin, &call, NULL);
}

// Joins each group of neighbours, and returns how many arrays are left.
static int64_t
join_level(const struct tree *tree, struct tess_array **arrays, int64_t count)
{
    int64_t made = 0;
    int64_t chunk = 0;
    for (int64_t i = 0; i < count && !tree->rewrite->failed; i += TESS_INPUTS_MAX) {
        const int group = (int)tsi_number_smaller(count - i, TESS_INPUTS_MAX);
        struct tess_array *joined = join_group(tree, arrays + i, group, chunk);
        chunk += joined != NULL ? joined->grid.axis[tree->axis].count : 0;
        arrays[made++] = joined;
    }
    return made;
}

struct tess_array *
tsi_join_calls_make(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                    struct tess_array **arrays, int64_t count, int axis, const struct tsi_axis *cut)
{
    const size_t group = (size_t)tsi_number_smaller(count, TESS_INPUTS_MAX);
    const struct tree tree = {rewrite, origin, axis, cut, tsi_calloc(group, sizeof *tree.inputs)};
    rewrite->failed = rewrite->failed || tree.inputs == NULL;
    while (count > 1 && !rewrite->failed) {
        count = join_level(&tree, arrays, count);
    }
    tsi_free(tree.inputs);
    return rewrite->failed ? NULL : arrays[0];
}

// Whether copying `x` into a larger chunk costs less than the tasks that would hand it on.
static bool
is_short(const struct tess_array *x, int axis)
{
    enum { SPAN_BYTES_MAX = 128 << 10 };
    int64_t bytes = (int64_t)tess_dtype_bytes(x->dtype);
    for (int a = axis; a < x->grid.ndim; a++) {
        bytes *= tsi_axis_chunk_size_max(&x->grid.axis[a]);
    }
    return x->grid.axis[axis].count == 1 && bytes <= tsi_threshold(SPAN_BYTES_MAX);
}

// Copies `count` slices into one chunk along the axis.
static struct tess_array *
abut(const struct tree *tree, struct tess_array *const *slices, int count)
{
    struct tsi_call_result result = {slices[0]->dtype, slices[0]->grid};
    int64_t size = 0;
    for (int i = 0; i < count; i++) {
        tree->inputs[i] = tsi_call_chunks(slices[i]);
        size += slices[i]->grid.axis[tree->axis].size;
    }
    result.grid.axis[tree->axis] = tsi_axis_regular(size, TESS_WHOLE_AXIS);
    const struct tsi_call call = {
        .function = "tessera.abut",
        .loop = result.grid,
        .inputs = tree->inputs,
        .input_count = count,
        .results = &result,
        .result_count = 1,
        .arguments = {.integers = &(int64_t){tree->axis}, .integer_count = 1}};
    return tsi_rewrite_call(tree->rewrite, tree->origin, &call, NULL);
}

// Merges the short slices within each chunk of `tree->cut`, and returns how many arrays are left.
static int64_t
merge_short(const struct tree *tree, struct tess_array **slices, int64_t count, int64_t start)
{
    enum { MERGED_MIN = 4 };
    int64_t made = 0;
    for (int64_t i = 0; i < count && !tree->rewrite->failed; made++) {
        const int64_t end = tsi_axis_start(tree->cut, tsi_axis_find(tree->cut, start) + 1);
        int group = 0;
        for (int64_t at = start; group < TESS_INPUTS_MAX && i + group < count && at < end &&
                                 is_short(slices[i + group], tree->axis);
             group++) {
            at += slices[i + group]->grid.axis[tree->axis].size;
        }
        slices[made] = group >= MERGED_MIN ? abut(tree, slices + i, group) : slices[i];
        start += slices[made] != NULL ? slices[made]->grid.axis[tree->axis].size : 0;
        i += group >= MERGED_MIN ? group : 1;
    }
    return made;
}

struct tess_array *
tsi_join_calls_slices(struct tsi_rewrite *rewrite, const struct tess_array *whole,
                      struct tess_array **slices, int64_t count, int axis, int64_t start)
{
    const size_t group = (size_t)tsi_number_smaller(count, TESS_INPUTS_MAX);
    const struct tree tree = {rewrite, whole, axis, &whole->grid.axis[axis],
                              tsi_calloc(group, sizeof *tree.inputs)};
    rewrite->failed = rewrite->failed || tree.inputs == NULL;
    count = merge_short(&tree, slices, count, start);
    tsi_free(tree.inputs);
    int64_t chunks = 0;
    int64_t size = 0;
    for (int64_t i = 0; i < count && !rewrite->failed; i++) {
        chunks += slices[i]->grid.axis[axis].count;
        size += slices[i]->grid.axis[axis].size;
    }
    int64_t *sizes = tsi_rewrite_alloc(rewrite, (size_t)chunks, sizeof *sizes);
    for (int64_t i = 0, done = 0; i < count && sizes != NULL; i++) {
        for (int64_t c = 0; c < slices[i]->grid.axis[axis].count; c++) {
            sizes[done++] = tsi_axis_chunk_size(&slices[i]->grid.axis[axis], c);
        }
    }
    struct tsi_axis cut;
    rewrite->failed = sizes == NULL || tsi_axis_from_sizes(&rewrite->arena, size, sizes, chunks,
                                                           &cut, NULL) != TESS_OK;
    return rewrite->failed ? NULL : tsi_join_calls_make(rewrite, whole, slices, count, axis, &cut);
}
