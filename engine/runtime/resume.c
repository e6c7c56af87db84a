// SPDX-License-Identifier: Apache-2.0
//
// The first compute of a node gives it a *round*: that of its inputs, or one more if an earlier
// compute has evaluated them. Computing the same array again, or many arrays from a common one,
// therefore never reaches a high round.
//
// The *state* of a loop is the nodes that something outside the computed expression refers to,
// either the program or another node. Later expressions can reach the others only through these.

#include "engine/runtime/resume.h"

#include <string.h>

#include "engine/function/descriptor.h"
#include "engine/graph/call_words.h"
#include "engine/graph/half.h"
#include "engine/graph/order.h"
#include "engine/graph/owner.h"
#include "engine/graph/stand_in.h"
#include "engine/runtime/compute.h"

enum {
    LOOP_ROUNDS = 6,
    PATIENCE_MAX = 5,
    STATE_MAX = 64,        // nodes that one compute gives stand-ins
    MEMORY_PART = 32,      // of the session's memory for those, and as much for all earlier ones
    SMALL_COUNT = 1 << 17, // elements that are cheap to read even if the compute needs few of them
};

// What is known about one node of the order.
struct note {
    uint64_t sources;
    uint64_t inner_users;
    bool is_whole; // the compute needs most of its elements
    bool is_state;
    bool has_results; // it is a call with several, and no array itself
    struct tess_array *resumed;
};

struct survey {
    struct tess_session *session;
    struct tess_array **roots;
    int root_count;
    struct tsi_order order;
    struct note *notes;
    bool has_stand_ins;
    bool extends_loop;
};

// The nodes that get stand-ins.
struct state {
    int count;
    struct tess_array *nodes[STATE_MAX];
    struct tess_array *resumed[STATE_MAX];
    uint64_t sources[STATE_MAX];
};

static tess_status
fail_for_memory(const struct survey *survey)
{
    return tsi_compute_fail(survey->session, TESS_ENOMEM, "compute", "out of memory");
}

static struct note *
note_of(const struct survey *survey, const struct tess_array *x)
{
    return &survey->notes[tsi_order_index(&survey->order, x)];
}

static void
count_rounds(struct survey *survey)
{
    const struct tsi_order *order = &survey->order;
    const uint32_t now = ++survey->session->computes;
    for (size_t n = 0; n < order->entries.count; n++) {
        struct tess_array *x = tsi_order_at(order, n);
        if (x->round > 0 || tsi_node_input_count(x) == 0) {
            continue;
        }
        int round = 1;
        for (int i = 0; i < tsi_node_input_count(x); i++) {
            const struct tess_array *input = x->operand[i];
            const int after = input->kept ? 0 : input->round + (input->first_compute != now);
            round = after > round ? after : round;
        }
        x->round = (uint8_t)(round < LOOP_ROUNDS ? round : LOOP_ROUNDS);
        x->first_compute = now;
        survey->extends_loop = survey->extends_loop || round >= LOOP_ROUNDS;
    }
}

// Lists the expression down to its stand-ins. Returns false when memory is out.
static bool
list(struct survey *survey)
{
    return tsi_order_list(&survey->order, survey->roots, survey->root_count);
}

// Drops all stand-ins if memory that this compute depends on has changed, and then lists again.
static bool
check_sources(struct survey *survey)
{
    struct tsi_stand_ins *table = survey->session->stand_ins;
    if (table == NULL || table->count == 0) {
        return true;
    }
    const uint64_t watched = tsi_stand_in_sources(table);
    uint64_t sources = 0;
    for (size_t n = 0; n < survey->order.entries.count; n++) {
        const struct tess_array *x = tsi_order_at(&survey->order, n);
        sources |= x->has_stand_in ? tsi_stand_in_use(x)->sources : 0;
        sources |= survey->extends_loop && x->kind == TSI_NODE_MEMORY && !x->kept
                       ? tsi_stand_in_slot(table, x, watched)
                       : 0;
        survey->has_stand_ins = survey->has_stand_ins || x->has_stand_in;
    }
    if (tsi_stand_in_are_current(table, sources)) {
        return true;
    }
    tsi_stand_in_drop_all(survey->session);
    survey->has_stand_ins = survey->extends_loop = false;
    return list(survey);
}

// Stand-ins expire soon, so that their memory is used again while it is in the cache. If an
// iteration has several computes, one of them may then miss its state, and they last longer.
static void
learn_patience(const struct survey *survey)
{
    struct tsi_stand_ins *table = survey->session->stand_ins;
    bool has_missed = false;
    for (size_t n = 0; n < survey->order.entries.count; n++) {
        struct tess_array *x = tsi_order_at(&survey->order, n);
        has_missed = has_missed || x->has_expired;
        x->has_expired = false;
    }
    table->patience += has_missed && table->patience < PATIENCE_MAX ? 1 : 0;
}

static bool
clear_notes(struct survey *survey)
{
    tsi_free(survey->notes);
    survey->notes = tsi_calloc(survey->order.entries.count, sizeof *survey->notes);
    return survey->notes != NULL;
}

// Tells the inputs of a node how it uses them, after its own users have done so.
static void
note_uses(const struct survey *survey, const struct tess_array *x)
{
    struct note *note = note_of(survey, x);
    const bool may_select = x->kind == TSI_NODE_VIEW || x->kind == TSI_NODE_CALL;
    note->is_state = note->is_state || x->owners > 0 || x->users > note->inner_users;
    for (int i = 0; i < tsi_order_input_count(&survey->order, x); i++) {
        struct note *input = note_of(survey, x->operand[i]);
        input->inner_users++;
        input->is_state |= note->is_state && x->kind == TSI_NODE_VIEW;
        input->is_whole |= note->is_whole &&
                           (!may_select || tsi_node_count(x) >= tsi_node_count(x->operand[i]) / 2);
        input->has_results |=
            x->kind == TSI_NODE_CALL && strcmp(tsi_call_words_function(x), TSI_FUNCTION_PICK) == 0;
    }
}

// Whether a node depends only on its inputs or on the caller's memory, and has no effect.
static bool
is_pure(const struct tess_array *x)
{
    if (x->kept || x->kind != TSI_NODE_CALL) {
        return x->kept || !tsi_node_is_leaf(x) || x->kind == TSI_NODE_MEMORY;
    }
    const char *function = tsi_call_words_function(x);
    return strncmp(function, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) == 0 &&
           strcmp(function, tsi_read_flat_descriptor.name) != 0 &&
           strcmp(function, tsi_read_chunks_descriptor.name) != 0 &&
           strcmp(function, tsi_write_chunks_descriptor.name) != 0;
}

// Finds the state. Returns false if it cannot be kept, or if that would be much more work than the
// compute, which evaluates only the slices that it needs.
static bool
find_state(const struct survey *survey)
{
    for (int i = 0; i < survey->root_count; i++) {
        note_of(survey, survey->roots[i])->is_whole = true;
    }
    for (size_t n = survey->order.entries.count; n-- > 0;) {
        const struct tess_array *x = survey->order.entries.items[n].array;
        const bool is_cheap = x->kept || x->has_stand_in || tsi_node_count(x) <= SMALL_COUNT;
        if (!is_pure(x) || !(is_cheap || survey->notes[n].is_whole)) {
            return false;
        }
        note_uses(survey, x);
    }
    return true;
}

// Returns false if there are too many sources.
static bool
find_sources(const struct survey *survey)
{
    struct tsi_stand_ins *table = survey->session->stand_ins;
    uint64_t taken = tsi_stand_in_sources(table);
    for (size_t n = 0; n < survey->order.entries.count; n++) {
        const struct tess_array *x = tsi_order_at(&survey->order, n);
        uint64_t *sources = &survey->notes[n].sources;
        if (x->has_stand_in) {
            *sources = tsi_stand_in_use(x)->sources;
        } else if (x->kind == TSI_NODE_MEMORY && !x->kept) {
            *sources = tsi_stand_in_watch(table, x, &taken);
            if (*sources == 0) {
                return false;
            }
        }
        for (int i = 0; i < tsi_order_input_count(&survey->order, x); i++) {
            *sources |= note_of(survey, x->operand[i])->sources;
        }
    }
    return true;
}

// Chooses the latest nodes of the state that fit into `bytes`.
static void
choose(const struct survey *survey, uint64_t bytes, struct state *state)
{
    for (size_t n = survey->order.entries.count; n-- > 0 && state->count < STATE_MAX;) {
        struct tess_array *x = survey->order.entries.items[n].array;
        const struct note *note = &survey->notes[n];
        if (note->is_state && !note->has_results && !x->weak && x->kind != TSI_NODE_VIEW &&
            tsi_order_input_count(&survey->order, x) > 0 && tess_array_bytes(x) <= bytes) {
            bytes -= tess_array_bytes(x);
            state->sources[state->count] = note->sources;
            state->nodes[state->count++] = x;
        }
    }
}

static struct tess_array *
resume_node(const struct survey *survey, struct tess_array *x)
{
    if (x->has_stand_in) {
        return tsi_stand_in_use(x)->keeper;
    }
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    bool differs = false;
    for (int i = 0; i < x->operand_count; i++) {
        operands[i] =
            i < tsi_node_input_count(x) ? note_of(survey, x->operand[i])->resumed : x->operand[i];
        differs = differs || operands[i] != x->operand[i];
    }
    if (!differs) {
        return x;
    }
    struct tess_array draft = *x;
    draft.operand = operands;
    return tsi_node_make_for(x, &draft);
}

// Builds `nodes` again on the stand-ins, and holds the results, unless memory is out.
static bool
resume_all(const struct survey *survey, struct tess_array *const *nodes, int count,
           struct tess_array **resumed)
{
    bool has_memory = true;
    tsi_owner_begin(survey->session);
    for (size_t n = 0; n < survey->order.entries.count && has_memory; n++) {
        survey->notes[n].resumed = resume_node(survey, tsi_order_at(&survey->order, n));
        has_memory = survey->notes[n].resumed->status == TESS_OK;
    }
    for (int i = 0; i < count && has_memory; i++) {
        resumed[i] = note_of(survey, nodes[i])->resumed;
        tsi_owner_hold(resumed[i]);
    }
    tsi_owner_sweep(survey->session);
    return has_memory;
}

// Drops the stand-ins that later expressions can reach only through the state.
static void
drop_passed(const struct survey *survey)
{
    for (size_t n = 0; n < survey->order.entries.count; n++) {
        struct tess_array *x = survey->order.entries.items[n].array;
        if (x->has_stand_in && !survey->notes[n].is_state) {
            tsi_stand_in_drop(x);
        }
    }
}

static tess_status
keep(const struct survey *survey, struct state *state, uint64_t bytes)
{
    struct tess_array *keepers[STATE_MAX];
    if (!resume_all(survey, state->nodes, state->count, state->resumed)) {
        return TESS_ENOMEM;
    }
    const tess_status status = (tess_persisted)(state->resumed, keepers, state->count);
    drop_passed(survey);
    tsi_stand_in_trim(survey->session->stand_ins, TSI_STAND_INS_MAX - STATE_MAX, bytes);
    for (int i = 0; i < state->count; i++) {
        if (status == TESS_OK) {
            tsi_stand_in_add(state->nodes[i], keepers[i], state->sources[i]);
        }
        tsi_owner_let_go(state->resumed[i]);
    }
    return status;
}

// Gives the state stand-ins if that is possible. If computing them fails, the compute still runs
// as it would have without them, since it may not need the elements that failed.
static tess_status
keep_state(struct survey *survey)
{
    struct tess_session *session = survey->session;
    const uint64_t bytes = session->backend->crew(session->backend).memory_bytes / MEMORY_PART;
    struct state state = {.count = 0};
    if (session->stand_ins == NULL) {
        session->stand_ins = tsi_calloc(1, sizeof *session->stand_ins);
    }
    if (session->stand_ins == NULL || !clear_notes(survey)) {
        return fail_for_memory(survey);
    }
    learn_patience(survey);
    if (find_state(survey) && find_sources(survey)) {
        choose(survey, bytes, &state);
    }
    if (state.count == 0) {
        return TESS_OK;
    }
    const tess_status status = keep(survey, &state, bytes);
    if (status == TESS_ECANCELLED) {
        return status;
    }
    if (status != TESS_OK) {
        tsi_stand_in_drop_all(session);
    }
    survey->has_stand_ins = status == TESS_OK;
    return list(survey) ? TESS_OK : fail_for_memory(survey);
}

static tess_status
prepare(struct survey *survey, bool may_wait)
{
    for (int i = 0; i < survey->root_count; i++) {
        survey->roots[i] = tsi_half_stored(survey->roots[i]);
    }
    if (!list(survey)) {
        return fail_for_memory(survey);
    }
    count_rounds(survey);
    if (!check_sources(survey)) {
        return fail_for_memory(survey);
    }
    return survey->extends_loop && may_wait ? keep_state(survey) : TESS_OK;
}

tess_status
tsi_resume(struct tess_array **roots, int count, bool may_wait)
{
    struct tess_session *session = roots[0]->session;
    struct survey survey = {.session = session,
                            .roots = roots,
                            .root_count = count,
                            .order = {.ends_at_stand_ins = true}};
    const bool applies = session->is_local && session->disabled_passes == 0;
    tess_status status = applies ? prepare(&survey, may_wait) : TESS_OK;
    if (status == TESS_OK && survey.has_stand_ins &&
        !(clear_notes(&survey) && resume_all(&survey, roots, count, roots))) {
        status = fail_for_memory(&survey);
    }
    for (int i = 0; i < count && status == TESS_OK && !survey.has_stand_ins; i++) {
        tsi_owner_hold(roots[i]);
    }
    tsi_free(survey.notes);
    tsi_order_fini(&survey.order);
    return status;
}
