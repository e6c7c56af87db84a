// SPDX-License-Identifier: Apache-2.0
//
// Views have no marks of their own. A view of a kept array costs nothing, so the array below the
// view is the one that is carried and cut.

#include "engine/graph/loops/iteration.h"

#include <string.h>

#include "engine/base/hash.h"
#include "engine/base/site.h"
#include "engine/function/unnamed.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/cut.h"
#include "engine/graph/session.h"
#include "tessera/expression.h"

enum {
    STEP_BITS = 32,      // of the set of steps in the marks
    VIEWS_MAX = 64,      // that are looked through
    TABLE_MAX = 1 << 12, // entries, after which a table starts again
    ROLE_ROUNDS = 64,    // for which a role is remembered
    LISTED_ROUNDS = 4,   // for which an array stays in the list
    GENERATION_SURE = 8, // from which an array is in a loop, whichever lines built it
    // A program that does not compute ends two rounds after so many operations. Soon afterwards it
    // has shown which arrays it carries, and these are cut.
    FIRST_ROUND_OPERATIONS = 14 << 10,
    SECOND_ROUND_OPERATIONS = 16 << 10,
    CUT_OPERATIONS = 17 << 10,
    POSTPONED_COMPUTES = 64,  // each of which has to look at the expression of an uncut array
    SETTLED_OPERATIONS = 256, // after which the operation that was under way then has ended
};

void
tsi_iterations_fini(struct tsi_iterations *iterations)
{
    tsi_map_fini(&iterations->steps);
    tsi_map_fini(&iterations->roles);
    tsi_vec_fini(&iterations->listed);
}

struct tess_array *
tsi_iteration_base(struct tess_array *x)
{
    for (int depth = 0; depth < VIEWS_MAX && x->kind == TSI_NODE_VIEW && !x->kept; depth++) {
        x = x->operand[0];
    }
    return x;
}

// Without memory, a loop is recognized later or not at all.
static void
put(struct tsi_map *table, uint64_t key, uint64_t value)
{
    if (table->count >= TABLE_MAX) {
        tsi_map_clear(table);
    }
    (void)tsi_map_put(table, key, value);
}

// Moves the entry of `x` to this round. The entries are in the order of their rounds.
static void
renew(struct tess_array *x)
{
    struct tsi_iterations *iterations = &x->session->iterations;
    struct tsi_iteration_entry *entries = iterations->listed.items;
    bool is_found = false;
    for (size_t i = 0; i < iterations->listed.count; i++) {
        is_found = is_found || entries[i].array == x;
        if (is_found) {
            entries[i] = i + 1 < iterations->listed.count
                             ? entries[i + 1]
                             : (struct tsi_iteration_entry){x, iterations->round};
        }
    }
}

static void
list(struct tess_array *x)
{
    struct tsi_iterations *iterations = &x->session->iterations;
    const struct tsi_iteration_entry entry = {x, iterations->round};
    if (!x->marks.is_listed && x->kind != TSI_NODE_CUT &&
        iterations->listed.count < TSI_ITERATION_LISTED_MAX &&
        tsi_vec_push(&iterations->listed, entry)) {
        x->marks.is_listed = true;
        tsi_owner_hold(x);
    }
}

static bool
is_computed(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CUT ? !x->kept : tsi_node_input_count(x) > 0;
}

// Whether something that was learned in `round` applies to the loop of `x`.
static bool
is_known_to(const struct tess_array *x, uint32_t round)
{
    const uint32_t now = x->session->iterations.round;
    return now - round < now - x->marks.begun_in;
}

static uint32_t
bit_of(const struct tsi_node_marks *marks)
{
    return UINT32_C(1) << marks->step % STEP_BITS;
}

// An array that is built from the result of one loop may be only read by the next. If it comes from
// a function, it must stay uncut to follow the function's variables. It therefore counts as a state
// only if its step has also made another generation.
static bool
may_be_state(const struct tess_array *x)
{
    if (!x->marks.is_in_loop || !x->has_functions) {
        return x->marks.is_in_loop;
    }
    const uint64_t *first = tsi_map_get(&x->session->iterations.steps, x->marks.step);
    return first != NULL && (uint32_t)*first != x->marks.generation;
}

// Notes the first use of `x` in this round, which is later than its own.
static void
carry(struct tess_array *x)
{
    struct tsi_iterations *iterations = &x->session->iterations;
    struct tsi_node_marks *marks = &x->marks;
    marks->is_reread = marks->used_in != marks->built_in;
    marks->used_in = iterations->round;
    if (!is_computed(x)) {
        return;
    }
    const uint64_t *first = tsi_map_get(&iterations->steps, marks->step);
    if (first == NULL || !is_known_to(x, (uint32_t)(*first >> 32))) {
        put(&iterations->steps, marks->step, (uint64_t)iterations->round << 32 | marks->generation);
    } else if ((uint32_t)*first + ((marks->inputs & bit_of(marks)) == 0) < marks->generation) {
        // Unless the step reads its own result, one more generation may only mean that a constant
        // operand was new the first time.
        marks->is_in_loop = true;
    }
    const uint32_t sure = iterations->operations >= SECOND_ROUND_OPERATIONS ? 1 : GENERATION_SURE;
    marks->is_in_loop = marks->is_in_loop || marks->generation >= sure;
    if (!marks->is_reread) {
        put(&iterations->roles, marks->role, iterations->round);
    }
    // A compute may have left it uncut because it did not need it yet. Its successor must not take
    // its place now, or no array of the loop would ever be cut.
    if (marks->is_listed && !marks->is_reread) {
        renew(x);
    } else if (may_be_state(x)) {
        list(x);
    }
}

static uint64_t
hash_text(uint64_t hash, const char *text)
{
    for (; text != NULL && *text != '\0'; text++) {
        hash = tsi_hash_add(hash, (unsigned char)*text);
    }
    return hash;
}

// The library keeps each site at one address. Only equality of these hashes matters, except for the
// bits that bit_of() uses, which must be the same in every run.
static uint64_t
hash_step(const struct tess_array *node)
{
    const uint64_t operation = node->kind == TSI_NODE_MAP      ? (uint64_t)node->op
                               : node->kind == TSI_NODE_REDUCE ? (uint64_t)node->reduce.reduction
                                                               : 0;
    const char *site = tsi_site_now();
    const char *line = site != NULL ? strrchr(site, ':') : NULL;
    const char *function = node->kind == TSI_NODE_CALL ? tsi_call_words_function(node) : NULL;
    if (function != NULL && tsi_unnamed_is_name(function)) {
        function = NULL; // each step of a loop may have another one
    }
    const uint64_t stable =
        hash_text(hash_text(tsi_hash_add(1, operation << 8 | node->kind), line), function);
    return tsi_hash_add(stable, (uintptr_t)site) * STEP_BITS + stable % STEP_BITS;
}

static bool
is_expected(const struct tess_array *node)
{
    const struct tsi_iterations *iterations = &node->session->iterations;
    const uint64_t *round = tsi_map_get(&iterations->roles, node->marks.role);
    return round != NULL && iterations->round - (uint32_t)*round < ROLE_ROUNDS &&
           is_known_to(node, (uint32_t)*round);
}

void
tsi_iteration_note(struct tess_array *node)
{
    const struct tsi_iterations *iterations = &node->session->iterations;
    if (iterations->pauses > 0 || node->kind == TSI_NODE_VIEW || node->needs_binding) {
        return;
    }
    const uint32_t round = iterations->round;
    struct tsi_node_marks marks = {
        .step = hash_step(node), .built_in = round, .used_in = round, .begun_in = round};
    marks.role = marks.step;
    for (int i = 0; i < tsi_node_input_count(node); i++) {
        struct tess_array *x = tsi_iteration_base(node->operand[i]);
        const bool is_carried = x->marks.built_in != round;
        if (x->marks.used_in != round) {
            carry(x);
        }
        marks.role = tsi_hash_add(marks.role, is_carried ? 0 : x->marks.role);
        if (is_computed(x)) {
            marks.inputs |= is_carried ? bit_of(&x->marks) : x->marks.inputs;
            const uint32_t generation = x->marks.generation + is_carried;
            if (generation > marks.generation) {
                marks.generation = generation;
                marks.begun_in = x->marks.begun_in;
            }
            marks.is_in_loop = marks.is_in_loop || x->marks.is_in_loop;
        }
    }
    marks.is_listed = node->marks.is_listed;
    node->marks = marks;
    if (may_be_state(node) && node->kind != TSI_NODE_SELECTION && is_expected(node)) {
        list(node);
    }
}

void
tsi_iteration_list(struct tess_array *x)
{
    x = tsi_iteration_base(x);
    if (x->session->iterations.pauses == 0 && x->marks.is_in_loop) {
        list(x);
    }
}

void
tsi_iteration_declare(struct tess_array *x)
{
    x = tsi_iteration_base(x);
    x->marks.is_in_loop |=
        x->session->iterations.pauses == 0 && is_computed(x) && !x->needs_binding;
    tsi_iteration_list(x);
}

bool
tess_array_is_in_loop(tess_array *x)
{
    return tess_array_status(x) == TESS_OK && tsi_iteration_base(x)->marks.is_in_loop;
}

bool
tsi_iteration_is_reread(const struct tess_array *x)
{
    return x->marks.is_reread && x->session->iterations.round - x->marks.used_in < LISTED_ROUNDS;
}

bool
tsi_iteration_is_superseded(const struct tsi_iterations *iterations, size_t entry)
{
    const struct tsi_iteration_entry *old = &iterations->listed.items[entry];
    for (size_t i = iterations->listed.count; iterations->listed.items[--i].round != old->round;) {
        if (iterations->listed.items[i].array->marks.step == old->array->marks.step) {
            return true;
        }
    }
    return false;
}

void
tsi_iteration_note_compute(struct tsi_iterations *iterations, bool has_cut, bool has_postponed)
{
    iterations->listed_operations = has_cut ? 0 : iterations->listed_operations;
    if (has_postponed) {
        const bool is_series = iterations->round - iterations->postponed_in < LISTED_ROUNDS;
        iterations->postponed_count = is_series ? iterations->postponed_count + 1 : 1;
        iterations->postponed_in = iterations->round;
    }
}

void
tsi_iteration_end_round(struct tess_session *session)
{
    struct tsi_iterations *iterations = &session->iterations;
    struct tess_array *dropped[TSI_ITERATION_LISTED_MAX];
    size_t dropped_count = 0;
    size_t count = 0;
    iterations->round++;
    iterations->first_ids[iterations->round % TSI_ITERATION_RECENT_ROUNDS] = session->next_id;
    for (size_t i = 0; i < iterations->listed.count; i++) {
        const struct tsi_iteration_entry entry = iterations->listed.items[i];
        if (entry.array->marks.is_listed && iterations->round - entry.round < LISTED_ROUNDS &&
            !tsi_iteration_is_superseded(iterations, i)) {
            iterations->listed.items[count++] = entry;
        } else {
            entry.array->marks.is_listed = false;
            dropped[dropped_count++] = entry.array;
        }
    }
    iterations->listed.count = count;
    while (dropped_count > 0) {
        tsi_owner_unhold(dropped[--dropped_count]);
    }
}

struct tess_array *
tsi_iteration_begin(struct tess_session *session, const char *name, uint32_t weight)
{
    struct tsi_iterations *iterations = &session->iterations;
    // Rechunks do not count. Dask mode adds one to many results, and few of those ever run.
    if (session->builder != NULL || iterations->pauses > 0 || strcmp(name, "rechunk") == 0) {
        return NULL;
    }
    const uint32_t operations = iterations->operations += weight;
    if (operations - FIRST_ROUND_OPERATIONS < weight ||
        operations - SECOND_ROUND_OPERATIONS < weight) {
        tsi_iteration_end_round(session);
    }
    if (operations - SETTLED_OPERATIONS < weight) {
        tsi_cut_free_retired(session);
    }
    iterations->listed_operations =
        iterations->listed.count > 0 ? iterations->listed_operations + weight : 0;
    if (operations < CUT_OPERATIONS && iterations->listed_operations < 2 * CUT_OPERATIONS &&
        iterations->postponed_count < POSTPONED_COMPUTES) {
        return NULL;
    }
    return session->cut_loops != NULL && session->cut_loops(session) == TESS_ECANCELLED
               ? tsi_node_fail(session, TESS_ECANCELLED, name, "cancelled")
               : NULL;
}
