// SPDX-License-Identifier: Apache-2.0
//
// An expression in another session: the same nodes made there anew, operands before users. An
// expression may be a chain of any length, so there is no recursion.
//
// A persisted array is copied by value where its expression is forgotten or may give other values.
// If it is too large for that, computing its copy fails. A cut with a long history is copied by
// value too. Other cuts, and some calls that were planned for the embedded session, are replaced by
// substitutes.

#include <string.h>

#include "engine/base/buf.h"
#include "engine/base/map.h"
#include "engine/base/memory.h"
#include "engine/base/vec.h"
#include "engine/graph/constructors/create.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/lifetime/lent.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/history.h"
#include "engine/graph/node.h"
#include "engine/graph/premise.h"
#include "engine/graph/session.h"
#include "tessera/expression.h"

#define VALUES_BYTES_MAX ((size_t)256 << 20)

// Closing a client moves all of its arrays, and most are never used again.
#define FETCHED_BYTES_MAX ((size_t)16 << 20)

struct copying {
    struct tess_session *session;
    void (*keep)(void *user);
    bool only_reads;            // the session of the original
    bool is_forgotten;          // a part of the expression is
    struct tsi_map copies;      // node → its copy
    struct tsi_map varying;     // has the copies that may give other values in another compute
    struct tsi_map substitutes; // node → its place in `held`
    TSI_VEC(struct tess_array *) held;
    TSI_VEC(struct tess_array *) waiting;
};

static void
keep_share(void *buf)
{
    tsi_buf_ref(buf);
}

static struct tess_array *
find_copy(const struct copying *copying, const struct tess_array *node)
{
    const uint64_t *found = tsi_map_get(&copying->copies, (uint64_t)(uintptr_t)node);
    return found != NULL ? (struct tess_array *)(uintptr_t)*found : NULL;
}

// Whether all operands of `node` have copies; pushes those that have none.
static bool
is_ready(struct copying *copying, const struct tess_array *node, bool *in_memory)
{
    bool ready = true;
    for (int i = 0; i < node->operand_count; i++) {
        if (find_copy(copying, node->operand[i]) == NULL) {
            ready = false;
            *in_memory = *in_memory && tsi_vec_push(&copying->waiting, node->operand[i]);
        }
    }
    return ready;
}

// Why `node` cannot be copied; NULL if it can.
static const char *
find_hindrance(const struct copying *copying, const struct tess_array *node)
{
    switch (node->kind) {
    case TSI_NODE_ATTACHED:
        return "an attached result can only be used in its own session";
    case TSI_NODE_FORGOTTEN:
        return "the values of a persisted array cannot be moved, and its expression is no longer "
               "available";
    case TSI_NODE_CUT:
        return "the state of a long loop cannot be moved, and its expression is no longer "
               "available";
    case TSI_NODE_MEMORY:
        if (node->needs_binding) {
            return "a placeholder can only be used in its own session";
        }
        return node->memory.lease != NULL && !node->memory.lease->is_own && copying->keep == NULL
                   ? "it reads the caller's memory, and no owner of that memory was given"
                   : NULL;
    default:
        return NULL;
    }
}

// A lease of its own for the copy of `node`; false when memory is out.
static bool
copy_lease(const struct copying *copying, const struct tess_array *node, struct tess_array *draft)
{
    if (node->kind != TSI_NODE_MEMORY || node->memory.lease == NULL) {
        return true;
    }
    struct tsi_node_lease *lease = tsi_alloc(sizeof *lease);
    if (lease != NULL) {
        *lease = *node->memory.lease;
        lease->is_copy = true;
        (lease->is_own ? keep_share : copying->keep)(lease->user);
        draft->memory.lease = lease;
    }
    return lease != NULL;
}

static struct tess_array *
copy_node(const struct copying *copying, const struct tess_array *node)
{
    struct tess_session *session = copying->session;
    const char *hindrance = find_hindrance(copying, node);
    if (hindrance != NULL) {
        return tsi_node_fail(session, TESS_EINVAL, "copy_to", "%s", hindrance);
    }
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    struct tess_array draft = *node;
    draft.operand = operands;
    draft.epoch = session->epoch;
    for (int i = 0; i < node->operand_count; i++) {
        operands[i] = find_copy(copying, node->operand[i]);
    }
    if (!copy_lease(copying, node, &draft)) {
        return tsi_node_fail(session, TESS_ENOMEM, "copy_to", "out of memory");
    }
    tess_site_enter(node->site);
    struct tess_array *copy = copying->only_reads ? tsi_view_folded(&draft) : NULL;
    copy = copy != NULL ? copy : tsi_node_make(session, &draft);
    tess_site_leave(NULL);
    if (node->kind == TSI_NODE_MEMORY && draft.memory.lease != NULL &&
        (copy->status != TESS_OK || copy->memory.lease != draft.memory.lease)) {
        draft.memory.lease->release(draft.memory.lease->user);
        tsi_free(draft.memory.lease);
    }
    return copy;
}

static bool
can_read(const struct copying *copying, const struct tess_array *node, size_t bytes_max)
{
    return !copying->only_reads && node->session->read_kept != NULL &&
           tess_array_bytes(node) <= bytes_max &&
           (node->kind == TSI_NODE_CUT ||
            (node->kept && tsi_dtype_is_real((int)node->dtype) && node->kind != TSI_NODE_ATTACHED));
}

// A cluster is asked only if there is no other way.
static bool
moves_by_value(const struct copying *copying, const struct tess_array *node)
{
    const bool is_persisted =
        node->kept && (copying->is_forgotten || (node->may_change && node->session->is_local));
    return can_read(copying, node, VALUES_BYTES_MAX) &&
           (is_persisted || (node->kind == TSI_NODE_CUT && !tsi_history_is_short(node)));
}

// An array in memory with the elements of the persisted `node`; NULL if they cannot be read.
static struct tess_array *
copy_values(const struct copying *copying, struct tess_array *node)
{
    const size_t bytes = tess_array_bytes(node);
    unsigned char *values = tsi_alloc(bytes + 1);
    if (values == NULL) {
        return NULL;
    }
    struct tsi_node_lease lease = tsi_lent_share(tsi_free, values);
    if (lease.user == NULL) {
        return NULL;
    }
    struct tess_array held = {.name = "persist",
                              .site = node->site,
                              .kind = TSI_NODE_MEMORY,
                              .dtype = node->dtype,
                              .is_constant = true,
                              .grid = node->grid,
                              .memory = {.data = values, .lease = &lease}};
    tsi_create_steps(&held.grid, (int64_t)tess_dtype_bytes(held.dtype), held.memory.stride);
    struct tess_array *copy =
        node->session->read_kept(node, values, bytes) ? copy_node(copying, &held) : NULL;
    lease.release(lease.user);
    return copy;
}

static bool
can_unfold(const struct tess_array *node)
{
    return node->kind == TSI_NODE_CUT && node->cut.history->is_complete;
}

// An owned array of the same session that is copied in place of `node`; NULL if there is none.
static struct tess_array *
make_substitute(const struct copying *copying, struct tess_array *node)
{
    if (can_unfold(node)) {
        tsi_owner_begin(node->session);
        return tsi_owner_give(tsi_history_unfold(node, node->session, NULL, NULL));
    }
    return node->kind == TSI_NODE_CALL && node->session->substitute != NULL
               ? node->session->substitute(node, copying->session)
               : NULL;
}

// What is copied in place of `node`, which is usually `node` itself.
static struct tess_array *
find_substitute(struct copying *copying, struct tess_array *node, bool *in_memory)
{
    if (copying->only_reads) {
        return node;
    }
    const uint64_t key = (uint64_t)(uintptr_t)node;
    const uint64_t *found = tsi_map_get(&copying->substitutes, key);
    if (found != NULL) {
        return copying->held.items[*found];
    }
    struct tess_array *other = make_substitute(copying, node);
    if (other == NULL) {
        return node;
    }
    if (other->status == TESS_ENOMEM || !tsi_vec_push(&copying->held, other)) {
        tess_array_free(other);
        *in_memory = false;
        return node;
    }
    *in_memory = tsi_map_put(&copying->substitutes, key, copying->held.count - 1);
    return other;
}

static struct tess_array *copy_all(struct copying *copying, struct tess_array *x);

// Copies another expression in the middle of a traversal.
static struct tess_array *
copy_beside(struct copying *outer, struct tess_array *x)
{
    struct copying inner = *outer;
    memset(&inner.waiting, 0, sizeof inner.waiting);
    struct tess_array *copy = copy_all(&inner, x);
    tsi_vec_fini(&inner.waiting);
    outer->copies = inner.copies;
    outer->varying = inner.varying;
    outer->substitutes = inner.substitutes;
    outer->held = inner.held;
    return copy;
}

static struct tess_array *
copy_input(void *context, const struct tsi_history_input *input, const struct tess_array *)
{
    return copy_beside(context, input->node);
}

static bool
is_varying(const struct copying *copying, const struct tess_array *copy)
{
    bool is = tsi_premise_may_vary(copy);
    for (int i = 0; i < copy->operand_count && !is; i++) {
        is = tsi_map_get(&copying->varying, copy->operand[i]->id) != nullptr;
    }
    return is;
}

// Returns an alias of `copy` that cannot be computed. Equal expressions are not affected.
static struct tess_array *
without_values(struct tess_array *copy)
{
    tess_site_enter(copy->site);
    struct tess_array *alias = tsi_node_alias(copy);
    tess_site_leave(NULL);
    if (alias->status == TESS_OK) {
        alias->repeats_persist = true;
    }
    return alias;
}

static bool
copy_premises(struct copying *copying, const struct tess_array *node, struct tess_array *copy)
{
    bool has_memory = true;
    for (int i = 0; node->premises != nullptr && i < node->premises->count && has_memory; i++) {
        const struct tsi_premise *premise = &node->premises->items[i];
        if (!premise->stamp->source->kept &&
            (node->kind == TSI_NODE_CUT || !tsi_premise_is_inherited(node, premise))) {
            struct tess_array *source = copy_beside(copying, premise->stamp->source);
            has_memory = source->status == TESS_OK &&
                         (source == copy || tsi_premise_add_copy(copy, premise, source));
        }
    }
    return has_memory;
}

// Gives `copy` what is remembered of `node`. Returns the array that stands for `node` from now on.
static struct tess_array *
finish_copy(struct copying *copying, struct tess_array *node, struct tess_array *copy)
{
    if (copy->status != TESS_OK) {
        return copy;
    }
    const bool varies = is_varying(copying, copy);
    const bool is_lost = node->kept && varies && tsi_dtype_is_real((int)node->dtype);
    struct tess_array *values = is_lost && !node->repeats_persist && !node->session->is_local &&
                                        can_read(copying, node, FETCHED_BYTES_MAX)
                                    ? copy_values(copying, node)
                                    : nullptr;
    if (values != nullptr) {
        return values;
    }
    if (is_lost || (node->repeats_persist && !copy->repeats_persist)) {
        copy = without_values(copy);
    }
    const bool has_memory =
        copy->status != TESS_OK || ((!varies || tsi_map_put(&copying->varying, copy->id, 1)) &&
                                    copy_premises(copying, node, copy));
    return has_memory ? copy
                      : tsi_node_fail(copying->session, TESS_ENOMEM, "copy_to", "out of memory");
}

// The copy of a node whose operands are not copied; NULL if they are.
static struct tess_array *
copy_whole(struct copying *copying, struct tess_array *node)
{
    if (copying->only_reads && can_unfold(node)) {
        return tsi_history_unfold(node, copying->session, copy_input, copying);
    }
    return moves_by_value(copying, node) ? copy_values(copying, node) : NULL;
}

// The copy of `x`, or the failed array of the first node that could not be copied.
static struct tess_array *
copy_all(struct copying *copying, struct tess_array *x)
{
    struct tess_array *copy = NULL;
    bool in_memory = tsi_vec_push(&copying->waiting, x);
    while (in_memory && copying->waiting.count > 0) {
        struct tess_array *node = tsi_vec_last(&copying->waiting);
        if (node->kind == TSI_NODE_FORGOTTEN && !copying->is_forgotten) {
            copying->is_forgotten = true;
            copying->waiting.count = 1; // start again, and stop at persisted arrays
            continue;
        }
        copy = find_copy(copying, node);
        if (copy == NULL) {
            copy = copy_whole(copying, node);
            struct tess_array *other =
                copy == NULL ? find_substitute(copying, node, &in_memory) : node;
            copy = other != node ? find_copy(copying, other) : copy;
            if (other != node && copy == NULL) {
                in_memory = in_memory && tsi_vec_push(&copying->waiting, other);
                continue;
            }
            if (copy == NULL && !is_ready(copying, node, &in_memory)) {
                continue;
            }
            copy = finish_copy(copying, node, copy != NULL ? copy : copy_node(copying, node));
            in_memory =
                tsi_map_put(&copying->copies, (uint64_t)(uintptr_t)node, (uint64_t)(uintptr_t)copy);
        }
        if (copy->status != TESS_OK) {
            return copy;
        }
        copying->waiting.count--;
    }
    return in_memory ? copy
                     : tsi_node_fail(copying->session, TESS_ENOMEM, "copy_to", "out of memory");
}

// Takes `pairs[2 * i + 1]` as the copy of `pairs[2 * i]`. Returns a failed array, or NULL.
static struct tess_array *
note_pairs(struct copying *copying, tess_array *const *pairs, int pair_count)
{
    for (int i = 0; i < pair_count; i++, pairs += 2) {
        const bool fits =
            tess_array_status(pairs[0]) == TESS_OK && tess_array_status(pairs[1]) == TESS_OK &&
            pairs[1]->session == copying->session && pairs[0]->dtype == pairs[1]->dtype &&
            tsi_grid_equal(&pairs[0]->grid, &pairs[1]->grid);
        if (!fits) {
            return tsi_node_fail(copying->session, TESS_EINVAL, "copy_to",
                                 "the copy in pair %d does not fit its original", i);
        }
        if (!tsi_map_put(&copying->copies, (uint64_t)(uintptr_t)pairs[0],
                         (uint64_t)(uintptr_t)pairs[1])) {
            return tsi_node_fail(copying->session, TESS_ENOMEM, "copy_to", "out of memory");
        }
    }
    return NULL;
}

static struct tess_array *
copy_expression(struct copying *copying, struct tess_array *x, tess_array *const *pairs,
                int pair_count)
{
    struct tess_session *session = copying->session;
    struct tess_array *copy = tsi_node_bad_session(session, "copy_to");
    if (copy == NULL && (x == NULL || (pairs == NULL && pair_count > 0))) {
        return tsi_owner_give(tsi_node_fail(session, TESS_EINVAL, "copy_to", "the array is NULL"));
    }
    if (copy == NULL && (x->status != TESS_OK || x->session == session)) {
        copy = x;
    }
    if (copy == NULL) {
        copy = note_pairs(copying, pairs, pair_count);
        copy = copy != NULL ? copy : copy_all(copying, x);
        for (size_t i = 0; i < copying->held.count; i++) {
            tess_array_free(copying->held.items[i]);
        }
        tsi_vec_fini(&copying->held);
        tsi_map_fini(&copying->substitutes);
        tsi_map_fini(&copying->varying);
        tsi_map_fini(&copying->copies);
        tsi_vec_fini(&copying->waiting);
    }
    return tsi_owner_give(copy);
}

tess_array *(tess_array_copy_to)(tess_session *session, tess_array *x, void (*keep)(void *user))
{
    return copy_expression(&(struct copying){.session = session, .keep = keep}, x, NULL, 0);
}

tess_array *
tess_array_copy_with(tess_session *session, tess_array *x, tess_array *const *pairs, int pair_count,
                     void (*keep)(void *user))
{
    struct copying copying = {.session = session, .keep = keep, .only_reads = true};
    return copy_expression(&copying, x, pairs, pair_count);
}
