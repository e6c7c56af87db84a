// SPDX-License-Identifier: Apache-2.0
//
// Turns a take of a few known indices into a join of slices. The passes that follow then compute
// and read only those slices.

#include "engine/optimize/takes.h"

#include "engine/graph/constructors/view.h"
#include "engine/optimize/join_calls.h"
#include "engine/optimize/region.h"

struct runs {
    int count;
    int64_t start[TSI_REGIONS_MAX];
    int64_t length[TSI_REGIONS_MAX];
};

// Splits the indices into runs of consecutive ones. False if there are too many runs.
static bool
find_runs(const tess_arguments *indices, int64_t size, struct runs *runs)
{
    for (size_t k = 0; k < indices->integer_count; k++) {
        const int64_t index = indices->integers[k];
        if (index < 0 || index >= size) {
            return false;
        }
        if (k > 0 && index == indices->integers[k - 1] + 1) {
            runs->length[runs->count - 1]++;
        } else if (runs->count == TSI_REGIONS_MAX) {
            return false;
        } else {
            runs->start[runs->count] = index;
            runs->length[runs->count++] = 1;
        }
    }
    return runs->count > 0;
}

int
tsi_takes_read(struct tsi_rewrite *rewrite, const struct tess_array *x, tess_arguments *list)
{
    const struct tsi_call_words *words = tsi_rewrite_read_call(rewrite, x, TSI_TAKES_GATHER);
    if (words == NULL || words->call.input_count != 2 || words->call.arguments.integer_count != 1) {
        return -1;
    }
    const int64_t axis = words->call.arguments.integers[0];
    const struct tess_array *source = x->operand[0];
    words = tsi_rewrite_read_call(rewrite, x->operand[1], TSI_TAKES_LISTED);
    bool fits =
        words != NULL && axis >= 0 && axis < x->grid.ndim && x->operand[1]->grid.ndim == 1 &&
        source->grid.ndim == x->grid.ndim && source->dtype == x->dtype &&
        !tsi_node_is_leaf(source->kind == TSI_NODE_VIEW && !source->kept ? source->operand[0]
                                                                         : source);
    for (int a = 0; a < x->grid.ndim && fits; a++) {
        const int64_t size = x->grid.axis[a].size;
        fits = a == axis ? size <= source->grid.axis[a].size / TSI_TAKES_SPARSENESS_MIN &&
                               (size_t)size == words->call.arguments.integer_count
                         : size == source->grid.axis[a].size;
    }
    if (fits) {
        *list = words->call.arguments;
    }
    return fits ? (int)axis : -1;
}

struct tess_array *
tsi_takes_list(struct tsi_rewrite *rewrite, const struct tess_array *origin, const int64_t *indices,
               const struct tsi_axis *chunks)
{
    struct tsi_call_result result = {TESS_I64, {1, {*chunks}}};
    const struct tsi_call call = {
        .function = TSI_TAKES_LISTED,
        .loop = result.grid,
        .results = &result,
        .result_count = 1,
        .arguments = {.integers = indices, .integer_count = (size_t)chunks->size}};
    return tsi_rewrite_call(rewrite, origin, &call, NULL);
}

struct tess_array *
tsi_takes_make(struct tsi_rewrite *rewrite, const struct tess_array *origin, struct tess_array *x,
               struct tess_array *indices, int axis)
{
    struct tsi_call_input inputs[] = {tsi_call_chunks(x), tsi_call_chunks(indices)};
    struct tsi_call_result result = {x->dtype, x->grid};
    result.grid.axis[axis] = indices->grid.axis[0];
    if (x->grid.axis[axis].count < result.grid.axis[axis].count) {
        inputs[0].axis[axis] = tsi_call_whole(x).axis[axis];
    }
    inputs[1].axis[0].axis = axis;
    const struct tsi_call call = {.function = TSI_TAKES_GATHER,
                                  .loop = result.grid,
                                  .inputs = inputs,
                                  .input_count = 2,
                                  .results = &result,
                                  .result_count = 1,
                                  .arguments = {.integers = &(int64_t){axis}, .integer_count = 1}};
    return tsi_rewrite_call(rewrite, origin, &call, NULL);
}

static struct tess_array *
join_slices(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    struct runs runs = {0};
    tess_arguments list = {0};
    const int axis = tsi_takes_read(rewrite, x, &list);
    if (axis < 0 || !find_runs(&list, x->operand[0]->grid.axis[axis].size, &runs)) {
        return NULL;
    }
    // A run is no longer than the chunks of the take allow.
    const int64_t step = tsi_axis_chunk_size_max(&x->grid.axis[axis]);
    struct tess_array *source = tsi_rewrite_result(rewrite, x->operand[0]);
    struct tess_array *parts[TSI_REGIONS_MAX];
    TSI_VEC(int64_t) sizes = {0};
    for (int i = 0; i < runs.count; i++) {
        const struct tsi_axis cut = tsi_axis_regular(runs.length[i], step);
        parts[i] = tsi_rewrite_run(rewrite, x, source, axis, runs.start[i], &cut);
        for (int64_t c = 0; c < cut.count && !rewrite->failed; c++) {
            rewrite->failed = !tsi_vec_push(&sizes, tsi_axis_chunk_size(&cut, c));
        }
    }
    struct tsi_axis cut = x->grid.axis[axis];
    rewrite->failed =
        rewrite->failed || tsi_axis_from_sizes(&rewrite->arena, cut.size, sizes.items,
                                               (int64_t)sizes.count, &cut, NULL) != TESS_OK;
    tsi_vec_fini(&sizes);
    struct tess_array *joined = tsi_join_calls_make(rewrite, x, parts, runs.count, axis, &cut);
    const struct tsi_node_view same = tsi_view_identity(x->grid.ndim);
    return tsi_rewrite_view(rewrite, x, joined, &same, &x->grid);
}

void
tsi_pass_takes(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(CALL), join_slices);
}
