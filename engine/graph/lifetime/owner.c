// SPDX-License-Identifier: Apache-2.0
//
// Nodes come and go on the session's thread alone, so counts are plain numbers. A chain of any
// length may change or go at once, so there is no recursion: what is still to be looked at waits in
// a list. Who lent memory is told when the books are in order again, since the answer may be to
// free more.

#include "engine/graph/lifetime/owner.h"

#include "engine/base/memory.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/premise.h"
#include "engine/graph/session.h"

static bool
is_wanted(const struct tess_array *node)
{
    return node->owners > 0 || node->takers > 0 || node->is_fresh;
}

// What was attached to waits for others when the session is closed, so it is not given back
// without a word.
static bool
is_attached(const struct tess_array *node)
{
    return node->kept && node->kind == TSI_NODE_ATTACHED && !node->is_borrowed;
}

// Whether chunks were kept for `node` itself, and not for its pairs or its bits.
static bool
has_chunks(const struct tess_array *node)
{
    return node->kept && tsi_dtype_is_real((int)node->dtype);
}

// A job goes with the last node in its ring, and an operation with the last one that reads it.
static void
forget_chunks(struct tess_array *node)
{
    struct tess_session *session = node->session;
    const bool had_chunks = has_chunks(node) || node->is_cached;
    node->kept = false;
    if (node->is_cached) {
        tsi_cut_set_cached(node, false);
    }
    if (!had_chunks) {
        return;
    }
    bool is_shared = false;
    struct tess_array *before = node;
    while (before->kept_next != node) {
        before = before->kept_next;
        is_shared = is_shared || before->kept_base == node->kept_base;
    }
    before->kept_next = node->kept_next;
    if (before == node && session->forget != NULL) {
        session->forget(session, node->kept_job);
    } else if (before != node && !is_shared && session->forget_part != NULL) {
        session->forget_part(session, node->kept_job, node->kept_base);
    }
}

static void
push_changed(struct tess_array **changed, struct tess_array *node)
{
    if (!node->is_listed) {
        node->is_listed = true;
        node->next_changed = *changed;
        *changed = node;
    }
}

// Brings the takers of what `node` is made of up to date, and gives back chunks that are of no use.
static void
update(struct tess_array *node)
{
    struct tess_array *changed = NULL;
    push_changed(&changed, node);
    while (changed != NULL) {
        node = changed;
        changed = node->next_changed;
        node->is_listed = false;
        if ((node->kept || node->is_cached) && !is_wanted(node) && !is_attached(node)) {
            forget_chunks(node);
        }
        const bool takes = is_wanted(node) && !has_chunks(node);
        for (int i = 0; i < node->operand_count && takes != node->takes; i++) {
            node->operand[i]->takers += takes ? 1 : UINT32_MAX; // one less
            push_changed(&changed, node->operand[i]);
        }
        node->takes = takes;
    }
}

static bool
is_needed(const struct tess_array *node)
{
    return node->owners > 0 || node->users > 0 || node->is_fresh || is_attached(node);
}

static void
delist(struct tess_array *node)
{
    if (node->previous != NULL) {
        node->previous->next = node->next;
    } else {
        node->session->nodes = node->next;
    }
    if (node->next != NULL) {
        node->next->previous = node->previous;
    }
}

void
tsi_owner_drop(struct tess_array *x, bool is_owner, struct tess_array **gone)
{
    if (gone == NULL) {
        return;
    }
    if (!is_owner) {
        x->users--;
    } else if (--x->owners == 0) {
        update(x);
    }
    if (!is_needed(x)) {
        delist(x);
        x->next = *gone;
        *gone = x;
    }
}

// Takes the operands from a node, which takes none of them any more; those that nobody needs go to
// the front of `gone`.
static void
drop_operands(struct tess_array *node, struct tess_array **gone)
{
    for (int i = 0; i < node->operand_count; i++) {
        tsi_owner_drop(node->operand[i], false, gone);
    }
    node->operand_count = 0;
    tsi_premise_drop(node, gone);
    if (node->kind == TSI_NODE_CUT) {
        tsi_cut_fini(node, gone);
    }
}

static void
end_lease(struct tess_session *session, struct tess_array *node)
{
    if (node->kind == TSI_NODE_MEMORY && node->memory.lease != NULL) {
        node->memory.lease->next = session->leases;
        session->leases = node->memory.lease;
    }
}

static void
free_listed(struct tess_session *session, struct tess_array *gone)
{
    while (gone != NULL) {
        struct tess_array *node = gone;
        gone = node->next;
        tsi_intern_remove(session, node);
        drop_operands(node, &gone);
        end_lease(session, node);
        tsi_node_free(node);
    }
}

// One reason less to have `node`.
static void
lose_reason(struct tess_array *node)
{
    if (!is_wanted(node)) {
        update(node);
    }
    if (!is_needed(node)) {
        delist(node);
        node->next = NULL;
        free_listed(node->session, node);
    }
}

static void
tell_lenders(struct tess_session *session)
{
    while (session->leases != NULL) {
        struct tsi_node_lease *lease = session->leases;
        session->leases = lease->next;
        lease->release(lease->user);
        tsi_free(lease);
    }
}

void
tsi_owner_free_gone(struct tess_session *session, struct tess_array *gone)
{
    free_listed(session, gone);
    tell_lenders(session);
}

void
tsi_owner_begin(struct tess_session *session)
{
    for (struct tess_array *node = session->nodes; node != NULL && node->is_fresh;
         node = node->next) {
        node->is_fresh = false;
        node->owners++;
        tsi_scope_note(node);
    }
}

void
tsi_owner_sweep(struct tess_session *session)
{
    struct tess_array *node = session->nodes;
    while (node != NULL && node->is_fresh) {
        // The next one, if it is fresh, stays until its turn comes.
        struct tess_array *next = node->next;
        next = next != NULL && next->is_fresh ? next : NULL;
        node->is_fresh = false;
        lose_reason(node);
        node = next;
    }
}

void
tsi_owner_prune(struct tess_array *const *roots, int count)
{
    for (int i = 0; i < count; i++) {
        roots[i]->users++;
    }
    struct tess_array *node = roots[0]->session->nodes;
    while (node != NULL && node->is_fresh) {
        struct tess_array *next = node->next;
        next = next != NULL && next->is_fresh ? next : NULL;
        if (node->users == 0 && node->owners == 0) {
            node->is_fresh = false;
            lose_reason(node);
        }
        node = next;
    }
    for (int i = 0; i < count; i++) {
        roots[i]->users--;
    }
}

void
tsi_owner_hold(struct tess_array *x)
{
    const bool was_wanted = is_wanted(x);
    x->owners++;
    if (!was_wanted) {
        update(x);
    }
}

void
tsi_owner_unhold(struct tess_array *x)
{
    struct tess_session *session = x->session;
    x->owners--;
    lose_reason(x);
    tell_lenders(session);
}

static void
add_owner(struct tess_array *x)
{
    tsi_owner_hold(x);
    tsi_scope_note(x);
}

struct tess_array *
tsi_owner_give(struct tess_array *x)
{
    if (x->session != NULL) {
        add_owner(x);
        tsi_owner_sweep(x->session);
    }
    return x;
}

tess_status
tsi_owner_give_all(struct tess_array **results, int64_t count)
{
    struct tess_array *failed = NULL;
    for (int64_t i = 0; i < count && failed == NULL; i++) {
        failed = results[i]->status != TESS_OK ? results[i] : NULL;
    }
    for (int64_t i = 0; i < count; i++) {
        results[i] = failed != NULL ? failed : results[i];
        if (results[i]->session != NULL) {
            add_owner(results[i]);
        }
    }
    if (count > 0 && results[0]->session != NULL) {
        tsi_owner_sweep(results[0]->session);
    }
    return failed != NULL ? failed->status : TESS_OK;
}

void
tsi_owner_link(struct tess_array *node)
{
    for (int i = 0; i < node->operand_count; i++) {
        node->operand[i]->users++;
    }
    update(node);
}

void
tsi_owner_replace(struct tess_array *node, struct tess_array *const *operands, int count)
{
    for (int i = 0; i < count; i++) {
        operands[i]->users++;
        operands[i]->takers += node->takes;
        update(operands[i]);
    }
    while (node->operand_count > 0) {
        struct tess_array *old = node->operand[--node->operand_count];
        old->users--;
        old->takers -= node->takes;
        lose_reason(old);
    }
    node->operand = operands;
    node->operand_count = count;
}

void
tsi_owner_relink(struct tess_array *node, struct tess_array *operand)
{
    tsi_owner_replace(node, &operand, 1);
    tsi_node_operands(node)[0] = operand;
    node->operand = tsi_node_operands(node);
}

void
tsi_owner_use(struct tess_array *x)
{
    x->users++;
}

void
tsi_owner_leave(struct tess_array *x)
{
    struct tess_session *session = x->session;
    x->users--;
    lose_reason(x);
    tell_lenders(session);
}

static void
remove_owner(struct tess_array *x)
{
    const struct tess_array *stored = tsi_half_stored(x);
    if (stored->kind == TSI_NODE_CUT ? stored->kept : stored->kept_job != 0) {
        x->session->frees_kept = true;
    }
    tsi_scope_forget(x);
    tsi_owner_unhold(x);
}

void
tess_array_free(tess_array *x)
{
    // The arrays that stand for NULL and for no memory are nobody's. Those of a session that is
    // being closed all go, and those of one that is the parent's are not touched.
    if (x == NULL || x->session == NULL || x->session->status == TESS_ECLOSED) {
        return;
    }
    tess_site_enter_call(NULL);
    if (tsi_session_claim(x->session) && x->owners > 0) {
        remove_owner(x);
    }
    tess_site_leave(NULL);
}

void
tsi_owner_forget_origin(struct tess_array *x)
{
    struct tess_array *gone = NULL;
    tsi_intern_remove(x->session, x);
    drop_operands(x, &gone);
    end_lease(x->session, x);
    x->kind = TSI_NODE_FORGOTTEN;
    x->steps = 1;
    x->burden = (struct tsi_node_burden){0};
    x->winds = false;
    tsi_owner_free_gone(x->session, gone);
}

static void
join_ring(struct tess_array *x, uint64_t job, uint32_t base, struct tess_array *sibling)
{
    x->kept_job = job;
    x->kept_base = base;
    x->kept_next = x;
    if (sibling != NULL) {
        x->kept_next = sibling->kept_next;
        sibling->kept_next = x;
    }
}

void
tsi_owner_cache(struct tess_array *cut, uint64_t job, uint32_t base, struct tess_array *sibling)
{
    join_ring(cut, job, base, sibling);
    tsi_cut_set_cached(cut, true);
}

static void
forget_premises(struct tess_array *x)
{
    struct tess_array *gone = NULL;
    tsi_premise_drop(x, &gone);
    if (gone != NULL) {
        tsi_owner_free_gone(x->session, gone);
    }
}

void
tsi_owner_keep_beside(struct tess_array *x, uint64_t job, uint32_t base, struct tess_array *sibling)
{
    struct tess_array *named = x;
    x = tsi_half_stored(x);
    if (x->kept_job != job) {
        forget_chunks(x);
    } else if (x->kept) {
        return; // it was attached to once more
    }
    x->steps += x->kept_job == 0 ? 1 : 0;
    x->kept = true;
    named->kept = true;
    join_ring(x, job, base, sibling != NULL ? tsi_half_stored(sibling) : NULL);
    if (x->may_change) {
        tsi_intern_remove(x->session, x);
    }
    update(x);
    forget_premises(x);
    forget_premises(named);
    if (x->steps > TSI_OWNER_STEPS_MAX && x->session->frees_kept) {
        tsi_owner_forget_origin(x);
    }
}

void
tsi_owner_keep(struct tess_array *x, uint64_t job, uint32_t base)
{
    tsi_owner_keep_beside(x, job, base, NULL);
}

void
tsi_owner_burden(struct tess_array *x, uint64_t bytes)
{
    if (bytes == 0 || x->kind == TSI_NODE_FORGOTTEN) {
        return;
    }
    x->burden.bytes += bytes;
    x->burden.steps++;
    if (x->burden.steps > TSI_OWNER_BURDEN_STEPS && x->burden.bytes > TSI_OWNER_BURDEN_BYTES) {
        tsi_owner_forget_origin(x);
    }
}

void
tsi_owner_release(struct tess_array *x)
{
    forget_chunks(x);
    forget_chunks(tsi_half_stored(x));
    update(x);
    update(tsi_half_stored(x));
}

void
tsi_owner_end(struct tess_session *session)
{
    for (struct tess_array *node = session->nodes; node != NULL; node = node->next) {
        node->kept = false;
        if (node->kind == TSI_NODE_MEMORY && node->memory.lease != NULL) {
            node->memory.lease->next = session->leases;
            session->leases = node->memory.lease;
            node->memory.lease = NULL;
        }
    }
    tell_lenders(session);
    while (session->nodes != NULL) {
        struct tess_array *node = session->nodes;
        session->nodes = node->next;
        tsi_premise_drop(node, NULL);
        if (node->kind == TSI_NODE_CUT) {
            tsi_cut_fini(node, NULL);
        }
        tsi_node_free(node);
    }
}
