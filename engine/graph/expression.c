// SPDX-License-Identifier: Apache-2.0
//
// A step is described by the hash that interns its node, taken without what differs between equal
// expressions: the numbers of operands, addresses and epochs. A call adds its words in full.

#include "tessera/expression.h"

#include <string.h>

#include "engine/base/memory.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/walk.h"

struct visitor {
    const char *opaque;
    const struct tess_array *last;
    bool (*is_known)(void *context, uint64_t id, uint64_t epoch);
    void (*visit)(void *context, const uint64_t *words, size_t count, void *user);
    void *context;
    bool has_failed;
};

static bool
can_be_described(const struct tess_array *node)
{
    return !node->kept && node->kind != TSI_NODE_FORGOTTEN && node->kind != TSI_NODE_CUT &&
           (node->kind != TSI_NODE_MEMORY || tsi_walk_lender(node) != NULL);
}

// A description treats the pairs of a complex input as an axis, so it can be longer than the node.
static size_t
count_call_words(const struct tess_array *node)
{
    if (node->kind != TSI_NODE_CALL || !can_be_described(node)) {
        return 0;
    }
    struct tsi_call_words read;
    tsi_call_words_take(node, &read);
    return tsi_call_words_put(&read.call, NULL, NULL);
}

// Returns how many words it has written. `words` is zero and has room for those of a call and one.
static size_t
describe(const struct tess_array *node, const char *opaque, uint64_t *words)
{
    struct tess_array draft = *node;
    size_t count = 1;
    draft.operand_count = 0;
    draft.epoch = 0;
    if (node->kind == TSI_NODE_MEMORY) {
        draft.memory = (struct tsi_node_memory){0};
    }
    if (node->kind == TSI_NODE_CALL) {
        struct tsi_call_words read;
        tsi_call_words_take(node, &read);
        if (strncmp(read.call.function, opaque, strlen(opaque)) == 0) {
            read.call.function = opaque;
            read.call.label = NULL;
            read.call.arguments = (tess_arguments){0};
        }
        count += tsi_call_words_put(&read.call, NULL, (int64_t *)words + 1);
        draft.call.word_count = 0;
    }
    tsi_intern_find(node->session, &draft, words);
    return count;
}

static bool
visit_step(void *context, const struct tess_array *node)
{
    struct visitor *visitor = context;
    if (visitor->is_known != NULL &&
        visitor->is_known(visitor->context, node->id, node->session->epoch) &&
        node != visitor->last) {
        return false;
    }
    const size_t room = 3 + TSI_NODE_OPERANDS_MAX + count_call_words(node);
    uint64_t *words = tsi_alloc(room * sizeof *words);
    if (words == NULL) {
        visitor->has_failed = true;
        return false;
    }
    memset(words, 0, room * sizeof *words);
    size_t count = 2;
    words[0] = node->id;
    if (can_be_described(node)) {
        words[1] = (uint64_t)node->operand_count;
        for (int i = 0; i < node->operand_count; i++) {
            words[count++] = node->operand[i]->id;
        }
        count += describe(node, visitor->opaque, words + count);
    }
    visitor->visit(visitor->context, words, count, tsi_walk_lender(node));
    tsi_free(words);
    return true;
}

tess_status
tess_visit_new_steps(tess_array *x, const char *opaque,
                     bool (*is_known)(void *context, uint64_t id, uint64_t epoch),
                     void (*visit)(void *context, const uint64_t *words, size_t count, void *user),
                     void *context)
{
    if (x == NULL || opaque == NULL || visit == NULL) {
        return TESS_EINVAL;
    }
    if (x->status != TESS_OK) {
        return x->status;
    }
    struct visitor visitor = {opaque, x, is_known, visit, context, false};
    if (x->kept) {
        visit_step(&visitor, x);
    }
    return tsi_walk_pruned(&x, 1, visit_step, &visitor) && !visitor.has_failed ? TESS_OK
                                                                               : TESS_ENOMEM;
}

tess_status
tess_visit_steps(tess_array *x, const char *opaque,
                 void (*visit)(void *context, const uint64_t *words, size_t count, void *user),
                 void *context)
{
    return tess_visit_new_steps(x, opaque, NULL, visit, context);
}
