// SPDX-License-Identifier: Apache-2.0
//
// The callback is asked about a result before it is asked about the inputs, so that one answer can
// cover several functions. An answer is then expanded like any other expression. It may contain the
// result that it replaces, which stands for the function itself there.

#include "engine/graph/copies/expand.h"

#include <string.h>

#include "engine/base/memory.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"
#include "engine/graph/walk.h"

void
tess_session_expand(tess_session *session, tess_expand *expand, void *user)
{
    if (session != NULL && session->status == TESS_OK) {
        session->expand = expand;
        session->expand_user = user;
    }
}

static bool
calls(const struct tess_array *node, const char *function)
{
    return !node->kept && node->kind == TSI_NODE_CALL &&
           strcmp(tsi_call_words_function(node), function) == 0;
}

// The call that has `x` as a result, which is `x` unless there are several results.
static struct tess_array *
call_of(struct tess_array *x)
{
    return calls(x, TSI_FUNCTION_PICK) ? x->operand[0] : x;
}

// The owner of the memory that is tied to a user's function with inputs; NULL for any other node.
static void *
lender_of(const struct tess_array *call)
{
    return tsi_node_is_tied(call) && !calls(call, TSI_FUNCTION_PASS) ? tsi_walk_tied_lender(call)
                                                                     : NULL;
}

// Whether the call only extends the chunks of its input, as tess_map_overlap() does.
static bool
find_halos(const struct tsi_call_words *words, const struct tess_array *x, tess_call_parts *parts)
{
    const struct tsi_grid *loop = &words->call.loop;
    const struct tess_array *input = x->operand[0];
    bool is = words->call.input_count == 1 && input->dtype == x->dtype &&
              input->grid.ndim == loop->ndim && x->grid.ndim == loop->ndim;
    for (int a = 0; a < loop->ndim && is; a++) {
        const struct tsi_map_axis *rule = &words->inputs[0].axis[a];
        const int64_t before = words->inputs[0].origin[a] - rule->offset;
        is = !rule->by_chunks && rule->axis == a && rule->stride == 1 &&
             x->grid.axis[a].count == loop->axis[a].count;
        parts->before[a] = before;
        parts->after[a] = rule->extent - 1 - before;
        parts->is_padded[a] = input->grid.axis[a].size != loop->axis[a].size;
    }
    return is;
}

static bool
has_plain_boxes(const struct tsi_call_words *words, const struct tess_array *call)
{
    bool has = true;
    for (int i = 0; i < words->call.input_count; i++) {
        has = has && words->dtypes[i] == call->operand[i]->dtype;
    }
    for (int i = 0; i < words->call.result_count; i++) {
        has = has && tsi_dtype_is_real((int)words->results[i].dtype);
    }
    return has;
}

bool
tess_array_call_parts(tess_array *x, tess_call_parts *parts)
{
    if (tess_array_status(x) != TESS_OK || parts == NULL) {
        return false;
    }
    struct tess_array *call = call_of(x);
    *parts = (tess_call_parts){.lender = lender_of(call)};
    struct tsi_call_words *words =
        parts->lender != NULL || calls(x, TSI_FUNCTION_PASS) ? tsi_alloc(sizeof *words) : NULL;
    if (words == NULL) {
        return false;
    }
    if (call != x) {
        tsi_call_words_take(x, words);
        parts->result = (int)words->call.arguments.integers[0];
    }
    tsi_call_words_take(call, words);
    parts->has_stored_forms = !has_plain_boxes(words, call);
    const bool is_known = parts->lender != NULL ? call != x || words->call.result_count == 1
                                                : find_halos(words, x, parts);
    parts->input_count = is_known ? call->call.input_count : 0;
    for (int i = 0; i < parts->input_count; i++) {
        tsi_owner_hold(parts->inputs[i] = call->operand[i]);
    }
    tsi_free(words);
    return is_known;
}

static struct tess_array *
find(const struct tsi_map *map, const struct tess_array *node)
{
    const uint64_t *found = tsi_map_get(map, (uint64_t)(uintptr_t)node);
    return found != NULL ? (struct tess_array *)(uintptr_t)*found : NULL;
}

static struct tess_array *
find_result(const struct tsi_expansion *expansion, struct tess_array *node)
{
    return tsi_node_is_leaf(node) || !node->has_functions ? node : find(&expansion->results, node);
}

static tess_status
note(struct tsi_map *map, const struct tess_array *node, const struct tess_array *other,
     struct tsi_error *error)
{
    return tsi_map_put(map, (uint64_t)(uintptr_t)node, (uint64_t)(uintptr_t)other)
               ? TESS_OK
               : tsi_error_set(error, TESS_ENOMEM, "out of memory");
}

static tess_status
hold(struct tsi_expansion *expansion, struct tess_array *node, struct tsi_error *error)
{
    if (node->status != TESS_OK) {
        return tsi_error_set(error, node->status, "%s", node->error);
    }
    if (!tsi_vec_push(&expansion->made, node)) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    tsi_owner_use(node);
    // Without an owner, each new node would make its whole expression wanted and unwanted again.
    tsi_owner_hold(node);
    return TESS_OK;
}

static tess_status
wait_for(struct tsi_expansion *expansion, struct tess_array *node, struct tsi_error *error)
{
    return tsi_vec_push(&expansion->waiting, node)
               ? TESS_OK
               : tsi_error_set(error, TESS_ENOMEM, "out of memory");
}

// Asks the callback. An answer waits above `node`, and a NULL between them marks its end.
static tess_status
ask(struct tsi_expansion *expansion, struct tess_array *node, struct tsi_error *error)
{
    struct tess_session *session = node->session;
    struct tess_array *answer = NULL;
    tsi_owner_hold(node);
    tess_status status = session->expand(session->expand_user, node, &answer);
    if (status != TESS_OK) {
        return tsi_error_set(error, status, "the function of %s cannot be expanded", node->name);
    }
    if (answer == NULL) {
        return note(&expansion->answers, node, node, error);
    }
    const bool fits =
        answer->status != TESS_OK ||
        (answer->session == session && !answer->weak && answer->dtype == node->dtype &&
         answer->kind != TSI_NODE_SELECTION && tsi_grid_equal(&answer->grid, &node->grid));
    status =
        fits ? hold(expansion, answer, error)
             : tsi_error_set(error, TESS_EINVAL, "the expansion of %s does not fit", node->name);
    tess_array_free(answer);
    status = status == TESS_OK ? note(&expansion->answers, node, answer, error) : status;
    status = status == TESS_OK ? wait_for(expansion, NULL, error) : status;
    return status == TESS_OK ? wait_for(expansion, answer, error) : status;
}

// Finds the result for a node whose operands have theirs.
static tess_status
rebuild(struct tsi_expansion *expansion, struct tess_array *node, struct tsi_error *error)
{
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    bool is_changed = false;
    for (int i = 0; i < node->operand_count; i++) {
        operands[i] = find_result(expansion, node->operand[i]);
        is_changed = is_changed || operands[i] != node->operand[i];
    }
    struct tess_array *result = node;
    tess_status status = TESS_OK;
    if (is_changed) {
        struct tess_array draft = *node;
        draft.operand = operands;
        tsi_owner_begin(node->session);
        result = tsi_view_folded(&draft);
        result = result != NULL ? result : tsi_node_make_for(node, &draft);
        status = hold(expansion, result, error);
        tsi_owner_sweep(node->session);
    }
    return status == TESS_OK ? note(&expansion->results, node, result, error) : status;
}

static tess_status
take_step(struct tsi_expansion *expansion, struct tsi_error *error)
{
    struct tess_array *node = tsi_vec_last(&expansion->waiting);
    if (node == NULL) {
        expansion->waiting.count--;
        node = tsi_vec_last(&expansion->waiting);
        return note(&expansion->results, node,
                    find_result(expansion, find(&expansion->answers, node)), error);
    }
    if (find_result(expansion, node) != NULL) {
        expansion->waiting.count--;
        return TESS_OK;
    }
    if (lender_of(call_of(node)) != NULL && find(&expansion->answers, node) == NULL) {
        return ask(expansion, node, error);
    }
    const size_t count = expansion->waiting.count;
    tess_status status = TESS_OK;
    for (int i = 0; status == TESS_OK && i < node->operand_count; i++) {
        if (find_result(expansion, node->operand[i]) == NULL) {
            status = wait_for(expansion, node->operand[i], error);
        }
    }
    return status == TESS_OK && expansion->waiting.count == count ? rebuild(expansion, node, error)
                                                                  : status;
}

tess_status
tsi_expand(struct tsi_expansion *expansion, struct tess_array **x, struct tsi_error *error)
{
    const size_t first = expansion->made.count;
    tess_status status = wait_for(expansion, *x, error);
    while (status == TESS_OK && expansion->waiting.count > 0) {
        status = take_step(expansion, error);
    }
    for (size_t i = first; i < expansion->made.count; i++) {
        tsi_owner_unhold(expansion->made.items[i]);
    }
    *x = status == TESS_OK ? find_result(expansion, *x) : *x;
    return status;
}

void
tsi_expansion_fini(struct tsi_expansion *expansion)
{
    while (expansion->made.count > 0) {
        tsi_owner_leave(expansion->made.items[--expansion->made.count]);
    }
    tsi_map_fini(&expansion->results);
    tsi_map_fini(&expansion->answers);
    tsi_vec_fini(&expansion->waiting);
    tsi_vec_fini(&expansion->made);
}
