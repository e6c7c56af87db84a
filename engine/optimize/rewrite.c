// SPDX-License-Identifier: Apache-2.0
//
// Most passes change nothing in most expressions, so nothing is allocated before a rule applies.

#include "engine/optimize/rewrite.h"

#include <string.h>

#include "engine/graph/constructors/slice.h"
#include "engine/graph/constructors/view.h"

void
tsi_rewrite_fini(struct tsi_rewrite *rewrite)
{
    tsi_arena_fini(&rewrite->arena);
    tsi_free(rewrite->words);
}

void *
tsi_rewrite_alloc(struct tsi_rewrite *rewrite, size_t count, size_t bytes)
{
    void *memory = rewrite->failed ? NULL : tsi_arena_alloc(&rewrite->arena, count * bytes + 1);
    rewrite->failed = memory == NULL;
    return memory;
}

struct tess_array *
tsi_rewrite_result(const struct tsi_rewrite *rewrite, struct tess_array *x)
{
    struct tess_array *replacement = rewrite->replacements != NULL
                                         ? rewrite->replacements[tsi_order_index(rewrite->order, x)]
                                         : NULL;
    return replacement != NULL ? replacement : x;
}

// `x` on the replacements of its inputs.
static struct tess_array *
rebuild(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    struct tess_array *inputs[TSI_NODE_OPERANDS_MAX];
    bool differs = false;
    for (int i = 0; i < tsi_node_input_count(x); i++) {
        inputs[i] = tsi_rewrite_result(rewrite, x->operand[i]);
        differs = differs || inputs[i] != x->operand[i];
    }
    return differs ? tsi_rewrite_copy(rewrite, x, &x->grid, inputs) : x;
}

void
tsi_rewrite_apply_to(struct tsi_rewrite *rewrite, uint32_t kinds, tsi_rule *rule)
{
    const size_t count = rewrite->order->entries.count;
    for (size_t i = 0; i < count && !rewrite->failed; i++) {
        const bool applies = (rewrite->order->entries.items[i].kind & kinds) != 0;
        if (!applies && !rewrite->changed) {
            continue;
        }
        struct tess_array *x = tsi_order_at(rewrite->order, i);
        struct tess_array *made = applies ? rule(rewrite, x) : NULL;
        made = made != NULL ? made : rewrite->changed ? rebuild(rewrite, x) : x;
        if (made != x && rewrite->replacements == NULL) {
            rewrite->replacements = tsi_rewrite_alloc(rewrite, count, sizeof(struct tess_array *));
            rewrite->changed = true;
        }
        if (rewrite->replacements != NULL) {
            rewrite->replacements[i] = made;
        }
    }
    for (int i = 0; i < rewrite->root_count; i++) {
        rewrite->roots[i] = tsi_rewrite_result(rewrite, rewrite->roots[i]);
    }
    rewrite->replacements = NULL;
}

void
tsi_rewrite_apply(struct tsi_rewrite *rewrite, tsi_rule *rule)
{
    tsi_rewrite_apply_to(rewrite, UINT32_MAX, rule);
}

struct tsi_axis
tsi_rewrite_slice_axis(struct tsi_rewrite *rewrite, const struct tsi_axis *axis, int64_t start,
                       int64_t count, int64_t step)
{
    struct tsi_axis cut = tsi_axis_regular(count, TESS_WHOLE_AXIS);
    rewrite->failed = rewrite->failed || tsi_slice_axis(&rewrite->arena, axis, start, count, step,
                                                        &cut, NULL) != TESS_OK;
    return cut;
}

struct tsi_axis
tsi_rewrite_chunks(struct tsi_rewrite *rewrite, const struct tsi_axis *axis, int64_t first,
                   int64_t end)
{
    const int64_t start = tsi_axis_start(axis, first);
    const int64_t size = tsi_axis_start(axis, end) - start;
    if (axis->bounds == NULL || end - first == axis->count) {
        return tsi_rewrite_slice_axis(rewrite, axis, start, size, 1);
    }
    struct tsi_axis cut = tsi_axis_regular(size, TESS_WHOLE_AXIS);
    int64_t *sizes = tsi_rewrite_alloc(rewrite, (size_t)(end - first), sizeof *sizes);
    for (int64_t c = first; c < end && sizes != NULL; c++) {
        sizes[c - first] = tsi_axis_chunk_size(axis, c);
    }
    rewrite->failed = sizes == NULL || tsi_axis_from_sizes(&rewrite->arena, size, sizes,
                                                           end - first, &cut, NULL) != TESS_OK;
    return cut;
}

static struct tess_array *
checked(struct tsi_rewrite *rewrite, struct tess_array *made)
{
    rewrite->failed = made->status != TESS_OK;
    return rewrite->failed ? NULL : made;
}

struct tess_array *
tsi_rewrite_node(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                 const struct tess_array *draft)
{
    return rewrite->failed ? NULL : checked(rewrite, tsi_node_make_for(origin, draft));
}

struct tess_array *
tsi_rewrite_copy(struct tsi_rewrite *rewrite, const struct tess_array *x,
                 const struct tsi_grid *grid, struct tess_array *const *inputs)
{
    if (rewrite->failed) {
        return NULL;
    }
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    struct tess_array draft = *x;
    draft.grid = *grid;
    draft.operand = operands;
    for (int i = 0; i < x->operand_count; i++) {
        operands[i] = i < tsi_node_input_count(x) ? inputs[i] : x->operand[i];
    }
    return tsi_rewrite_node(rewrite, x, &draft);
}

struct tess_array *
tsi_rewrite_view(struct tsi_rewrite *rewrite, const struct tess_array *origin, struct tess_array *x,
                 const struct tsi_node_view *view, const struct tsi_grid *grid)
{
    return rewrite->failed ? NULL : checked(rewrite, tsi_view_merged(origin, x, view, grid));
}

struct tess_array *
tsi_rewrite_run(struct tsi_rewrite *rewrite, const struct tess_array *origin, struct tess_array *x,
                int axis, int64_t start, const struct tsi_axis *cut)
{
    if (rewrite->failed) {
        return NULL;
    }
    struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    struct tsi_grid grid = x->grid;
    view.offset[axis] = start;
    grid.axis[axis] = *cut;
    return tsi_rewrite_view(rewrite, origin, x, &view, &grid);
}

static struct tess_array *
make_cast(struct tsi_rewrite *rewrite, const struct tess_array *origin, struct tess_array *x,
          tess_dtype dtype)
{
    const struct tess_array draft = {.name = origin->name,
                                     .kind = TSI_NODE_CAST,
                                     .dtype = dtype,
                                     .grid = x->grid,
                                     .operand_count = 1,
                                     .operand = &x};
    return tsi_rewrite_node(rewrite, origin, &draft);
}

struct tess_array *
tsi_rewrite_cast(struct tsi_rewrite *rewrite, const struct tess_array *origin, struct tess_array *x,
                 tess_dtype dtype)
{
    if (rewrite->failed || x->dtype == dtype) {
        return rewrite->failed ? NULL : x;
    }
    return make_cast(rewrite, origin, x, dtype);
}

struct tess_array *
tsi_rewrite_stored(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                   struct tess_array *x)
{
    if (rewrite->failed || x->kind == TSI_NODE_CONST || x->kind == TSI_NODE_CALL ||
        tsi_node_is_stored(x)) {
        return rewrite->failed ? NULL : x;
    }
    return make_cast(rewrite, origin, x, x->dtype);
}

struct tess_array *
tsi_rewrite_map(struct tsi_rewrite *rewrite, const struct tess_array *origin, enum tsi_op op,
                struct tess_array *x, struct tsi_scalar y)
{
    if (rewrite->failed) {
        return NULL;
    }
    struct tess_array draft = {.name = origin->name,
                               .kind = TSI_NODE_CONST,
                               .dtype = x->dtype,
                               .grid = x->grid,
                               .constant = y};
    struct tess_array *const operands[] = {x, tsi_rewrite_node(rewrite, origin, &draft)};
    draft.kind = TSI_NODE_MAP;
    draft.op = op;
    draft.operand_count = 2;
    draft.operand = operands;
    return tsi_rewrite_node(rewrite, origin, &draft);
}

bool
tsi_rewrite_is_python(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CALL && tsi_function_is_python(tsi_call_words_function(x));
}

struct tsi_call_words *
tsi_rewrite_read_words(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    if (rewrite->failed || x->kind != TSI_NODE_CALL || x->kept) {
        return NULL;
    }
    if (rewrite->words == NULL) {
        rewrite->words = tsi_alloc(sizeof *rewrite->words);
    }
    if (rewrite->words == NULL) {
        rewrite->failed = true;
        return NULL;
    }
    tsi_call_words_take(x, rewrite->words);
    if (x->operand_count > x->call.input_count) {
        rewrite->words->call.tied = x->operand[x->call.input_count];
    }
    return rewrite->words;
}

struct tsi_call_words *
tsi_rewrite_read_call(struct tsi_rewrite *rewrite, const struct tess_array *x, const char *function)
{
    if (rewrite->failed || x->kind != TSI_NODE_CALL ||
        strcmp(tsi_call_words_function(x), function) != 0) {
        return NULL;
    }
    struct tsi_call_words *words = tsi_rewrite_read_words(rewrite, x);
    return words != NULL && words->call.result_count == 1 ? words : NULL;
}

struct tess_array *
tsi_rewrite_call(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                 const struct tsi_call *call, const tess_dtype *dtypes)
{
    if (rewrite->failed) {
        return NULL;
    }
    const struct tsi_call_result stored =
        call->result_count == 1 ? tsi_call_stored(call->results)
                                : (struct tsi_call_result){TESS_U8, tsi_call_units(&call->loop)};
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    struct tess_array draft = {
        .name = origin->name,
        .kind = TSI_NODE_CALL,
        .dtype = stored.dtype,
        .epoch = origin->kind == TSI_NODE_CALL ? origin->epoch : 0,
        .grid = stored.grid,
        .operand_count = call->input_count + (call->tied != NULL),
        .operand = operands,
        .call = {.word_count = tsi_call_words_put(call, dtypes, NULL),
                 .input_count = call->input_count},
    };
    for (int i = 0; i < draft.operand_count; i++) {
        operands[i] = i < call->input_count ? call->inputs[i].array : call->tied;
    }
    int64_t *words = tsi_calloc(draft.call.word_count, sizeof *words);
    rewrite->failed = words == NULL;
    if (words != NULL) {
        tsi_call_words_put(call, dtypes, words);
    }
    draft.call.words = words;
    struct tess_array *node = tsi_rewrite_node(rewrite, origin, &draft);
    tsi_free(words);
    return node;
}
