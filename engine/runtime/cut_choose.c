// SPDX-License-Identifier: Apache-2.0
//
// A cut is computed as a whole although the program has not asked for it. That must neither cost
// much more than the compute does, nor make it fail. So a large array is cut only if the compute
// needs one of similar size, or if the loop has run for long. And the work that only the cuts add
// may not call the user's functions, raise errors, or read memory that could have been freed.

#include "engine/runtime/cut_choose.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/function/descriptor.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/loops/stamp.h"
#include "engine/graph/session.h"
#include "engine/runtime/cut_probes.h"

enum {
    NEEDED_FACTOR = 4,
    ELEMENTS_PER_SQUARED_GENERATION = 1 << 16,
    ELEMENTS_WITHOUT_COMPUTE = 1 << 24,
    INVARIANT_BYTES_MAX = 256 << 20,
    SUMMARY_ELEMENTS_MAX = 256,
    SUMMARIZED_ELEMENTS_MIN = 1 << 13,
};

struct finding {
    bool is_needed;  // the results depend on most of its elements
    bool is_passed;  // it is needed, or a cut is made from it
    bool is_risky;   // computing it could fail or have effects that the results do not have
    bool calls_user; // it is made by a function of the user, or from the result of one
    bool is_summary; // it is small, and so is every array between it and a result
    const struct tess_array *obstacle;
};

struct survey {
    struct tsi_cut_choice *choice;
    int target_count;
    struct tsi_order order; // the nodes of the targets come first
    size_t own_count;       // of those
    TSI_VEC(struct finding) findings;
    struct tsi_map memory; // that the targets read, also behind their cuts
    int64_t elements_max;
};

static bool
is_own_function(const struct tess_array *call)
{
    return strncmp(tsi_call_words_function(call), TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) == 0;
}

static bool
is_user_call(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CALL && !x->kept && !is_own_function(x);
}

static bool
cannot_fail(const struct tess_array *call)
{
    const char *function = tsi_call_words_function(call);
    const struct tsi_descriptor *descriptor = tsi_descriptor_find(function);
    const bool selects_result = strcmp(function, TSI_FUNCTION_PICK) == 0;
    return selects_result || (descriptor != NULL && descriptor->infallible);
}

// The first text of a reader's recipe is its location, which is an absolute path or a URL.
static bool
is_undetectable(const struct tess_array *x)
{
    if (x->kept || x->kind != TSI_NODE_CALL) {
        return false;
    }
    if (!tsi_stamp_is_store(x)) {
        return x->call.input_count == 0 && !is_own_function(x);
    }
    struct tsi_call_words words;
    tsi_call_words_take(x, &words);
    const char *location = words.call.arguments.bytes;
    return words.call.arguments.byte_count == 0 || location[0] != '/';
}

static bool
has_one_result(const struct tess_array *x)
{
    struct tsi_call_words words;
    if (x->kind == TSI_NODE_CALL) {
        tsi_call_words_take(x, &words);
    }
    return x->kind != TSI_NODE_CALL || words.call.result_count == 1;
}

static bool
has_plain_elements(const struct tess_array *x)
{
    return !x->weak && tsi_dtype_is_real((int)x->dtype) && has_one_result(x);
}

static bool
is_cuttable(const struct tess_array *x)
{
    const bool is_drawn =
        x->kind == TSI_NODE_SOURCE && !x->kept &&
        (x->source.source == TSI_SOURCE_NORMAL || x->source.source == TSI_SOURCE_UNIFORM ||
         x->source.source == TSI_SOURCE_INTEGERS);
    const bool is_computed =
        tsi_node_input_count(x) > 0 && x->kind != TSI_NODE_VIEW && x->kind != TSI_NODE_SELECTION;
    return (is_drawn || is_computed) && has_plain_elements(x);
}

static struct finding *
finding_of(const struct survey *survey, const struct tess_array *x)
{
    return &survey->findings.items[tsi_order_index(&survey->order, x)];
}

// Lists the arrays of the choice. Nodes that were listed before keep their places and findings.
static bool
list_nodes(struct survey *survey)
{
    const tsi_node_list *arrays = &survey->choice->arrays;
    if (!tsi_order_list(&survey->order, arrays->items, (int)arrays->count) ||
        !tsi_vec_reserve(&survey->findings, survey->order.entries.count - survey->findings.count)) {
        return false;
    }
    while (survey->findings.count < survey->order.entries.count) {
        survey->findings.items[survey->findings.count++] = (struct finding){0};
    }
    return true;
}

static void
find_needed(struct survey *survey)
{
    for (int i = 0; i < survey->target_count; i++) {
        finding_of(survey, survey->choice->arrays.items[i])->is_needed = true;
    }
    for (size_t i = survey->own_count; i-- > 0;) {
        const struct tess_array *x = survey->order.entries.items[i].array;
        // A call computes its chunk as a whole.
        if (x->kind == TSI_NODE_CALL && tsi_grid_chunk_count(&x->grid) == 1) {
            survey->findings.items[i].is_needed = true;
        }
        if (!survey->findings.items[i].is_needed) {
            continue;
        }
        const int64_t elements = tsi_node_count(x);
        survey->elements_max = tsi_number_larger(
            survey->elements_max, tsi_saturate_multiply_i64(elements, NEEDED_FACTOR));
        for (int k = 0; k < tsi_node_input_count(x); k++) {
            if (x->kind != TSI_NODE_VIEW || elements >= tsi_node_count(x->operand[k]) / 2) {
                finding_of(survey, x->operand[k])->is_needed = true;
            }
        }
    }
}

static void
find_user_calls(struct survey *survey)
{
    for (size_t i = 0; i < survey->own_count; i++) {
        const struct tess_array *x = survey->order.entries.items[i].array;
        bool calls = is_user_call(x);
        for (int k = 0; k < tsi_node_input_count(x); k++) {
            calls = calls || finding_of(survey, x->operand[k])->calls_user;
        }
        survey->findings.items[i].calls_user = calls;
    }
}

static bool
add(struct survey *survey, struct tess_array *x)
{
    return survey->choice->arrays.count >= (size_t)survey->target_count + TSI_ITERATION_CUTS_MAX ||
           tsi_vec_push(&survey->choice->arrays, x);
}

static bool
add_listed(struct survey *survey, const struct tsi_iterations *iterations)
{
    bool has_memory = true;
    for (size_t i = 0; i < iterations->listed.count && has_memory; i++) {
        struct tess_array *x = iterations->listed.items[i].array;
        const int64_t generation = x->marks.generation;
        const int64_t elements_max = tsi_saturate_multiply_i64(
            tsi_saturate_multiply_i64(generation, generation), ELEMENTS_PER_SQUARED_GENERATION);
        if (is_cuttable(x) && !tsi_iteration_is_superseded(iterations, i) &&
            tsi_node_count(x) <= tsi_number_larger(elements_max, survey->elements_max)) {
            has_memory = add(survey, x);
        }
    }
    return has_memory;
}

// The constant operands of a loop would otherwise be computed in every iteration. They outlive the
// loop, and a cut is permanent. So they must not come from a function of the user, which may give
// other results later.
static bool
add_invariants(struct survey *survey)
{
    bool has_memory = true;
    for (size_t i = 0; i < survey->own_count && has_memory; i++) {
        struct tess_array *x = survey->order.entries.items[i].array;
        const struct finding finding = survey->findings.items[i];
        if (finding.is_needed && !finding.calls_user && !x->marks.is_in_loop &&
            tsi_iteration_is_reread(x) && is_cuttable(x) &&
            tess_array_bytes(x) <= INVARIANT_BYTES_MAX) {
            has_memory = add(survey, x);
        }
    }
    return has_memory;
}

// Programs collect the losses and residuals that they look at. Unless these are cut, each holds the
// whole state that it was reduced from.
static bool
add_summaries(struct survey *survey)
{
    bool has_memory = true;
    for (int i = 0; i < survey->target_count; i++) {
        finding_of(survey, survey->choice->arrays.items[i])->is_summary = true;
    }
    for (size_t i = survey->own_count; i-- > 0 && has_memory;) {
        struct tess_array *x = survey->order.entries.items[i].array;
        const struct finding finding = survey->findings.items[i];
        if (!finding.is_summary || !finding.is_needed || tsi_node_count(x) > SUMMARY_ELEMENTS_MAX) {
            continue;
        }
        bool reads_much = false;
        for (int k = 0; k < tsi_node_input_count(x); k++) {
            finding_of(survey, x->operand[k])->is_summary = true;
            reads_much = reads_much ||
                         tsi_node_count(x->operand[k]) >= tsi_threshold(SUMMARIZED_ELEMENTS_MIN);
        }
        if (reads_much && x->marks.is_in_loop && !x->marks.is_listed && is_cuttable(x)) {
            has_memory = add(survey, x);
        }
    }
    return has_memory;
}

static void
find_passed(struct survey *survey)
{
    const tsi_node_list *arrays = &survey->choice->arrays;
    for (size_t i = (size_t)survey->target_count; i < arrays->count; i++) {
        finding_of(survey, arrays->items[i])->is_passed = true;
    }
    for (size_t i = survey->order.entries.count; i-- > 0;) {
        const struct tess_array *x = survey->order.entries.items[i].array;
        struct finding *finding = &survey->findings.items[i];
        for (int k = 0; k < tsi_node_input_count(x) && finding->is_passed; k++) {
            finding_of(survey, x->operand[k])->is_passed = true;
        }
        finding->is_passed = finding->is_passed || finding->is_needed;
    }
}

static bool
is_passed(const void *context, const struct tess_array *x)
{
    const struct survey *survey = context;
    return tsi_order_has(&survey->order, x) && finding_of(survey, x)->is_passed;
}

static bool
add_probes(struct survey *survey, struct tess_session *session)
{
    tsi_node_list probes = {0};
    find_passed(survey);
    bool has_memory = tsi_cut_probes_find(session, is_passed, survey, &probes);
    for (size_t i = 0; i < probes.count && has_memory; i++) {
        has_memory = !has_plain_elements(probes.items[i]) || add(survey, probes.items[i]);
    }
    has_memory = has_memory && (probes.count == 0 || list_nodes(survey));
    tsi_vec_fini(&probes);
    return has_memory;
}

// Memory without a lease is only known to exist if the targets read it. Notes such memory for a
// node of the targets, and returns whether any other node reads more.
static bool
reads_other_memory(struct survey *survey, struct tess_array *x, bool is_own)
{
    struct tess_array *const *sources = tsi_cut_is(x) ? x->operand : &x;
    bool reads = false;
    for (int i = 0; i < (tsi_cut_is(x) ? x->operand_count : 1); i++) {
        if (sources[i]->kind != TSI_NODE_MEMORY || sources[i]->memory.lease != NULL) {
            continue;
        }
        if (is_own) {
            (void)tsi_map_put(&survey->memory, sources[i]->id, 0);
        } else {
            reads = reads || tsi_map_get(&survey->memory, sources[i]->id) == NULL;
        }
    }
    return reads;
}

// Without targets, a failure is not reported, and all that is computed is about to be used.
static bool
is_risky(struct survey *survey, struct tess_array *x, bool is_own)
{
    if (survey->target_count == 0) {
        return is_user_call(x);
    }
    if (x->kind == TSI_NODE_CALL && !x->kept) {
        return !cannot_fail(x);
    }
    return reads_other_memory(survey, x, is_own) || (x->kind == TSI_NODE_FILE && !is_own);
}

static void
find_risks(struct survey *survey)
{
    for (size_t i = 0; i < survey->order.entries.count; i++) {
        struct tess_array *x = survey->order.entries.items[i].array;
        struct finding *finding = &survey->findings.items[i];
        finding->is_risky = is_risky(survey, x, i < survey->own_count) && !finding->is_needed;
        finding->obstacle = is_undetectable(x) ? x : NULL;
        for (int k = 0; k < tsi_node_input_count(x); k++) {
            const struct finding *input = finding_of(survey, x->operand[k]);
            finding->is_risky = finding->is_risky || (input->is_risky && !finding->is_needed);
            finding->obstacle = finding->obstacle != NULL ? finding->obstacle : input->obstacle;
        }
    }
}

static void
drop_risky(const struct survey *survey)
{
    struct tsi_cut_choice *choice = survey->choice;
    struct tess_array **cuts = choice->arrays.items + survey->target_count;
    for (size_t i = 0; i < choice->arrays.count - (size_t)survey->target_count; i++) {
        const struct finding *finding = finding_of(survey, cuts[i]);
        choice->obstacle = choice->obstacle != NULL ? choice->obstacle : finding->obstacle;
        if (!finding->is_risky && finding->obstacle == NULL) {
            cuts[choice->cut_count++] = cuts[i];
        }
        choice->has_postponed =
            choice->has_postponed || (finding->is_risky && finding->obstacle == NULL);
    }
    choice->arrays.count = (size_t)survey->target_count + (size_t)choice->cut_count;
}

static bool
looks_at_loop(const struct tsi_plan_target *targets, int count)
{
    bool looks = count == 0;
    for (int i = 0; i < count && !looks; i++) {
        const struct tess_array *x = tsi_iteration_base(targets[i].array);
        looks = x->marks.is_in_loop && !x->kept;
    }
    return looks;
}

bool
tsi_cut_choose(struct tess_session *session, const struct tsi_plan_target *targets, int count,
               struct tsi_cut_choice *choice)
{
    if (session->iterations.listed.count == 0 || !looks_at_loop(targets, count)) {
        return true;
    }
    struct survey survey = {
        choice, count, .elements_max = count == 0 ? tsi_threshold(ELEMENTS_WITHOUT_COMPUTE) : 0};
    bool has_memory = true;
    for (int i = 0; i < count && has_memory; i++) {
        has_memory = tsi_vec_push(&choice->arrays, tsi_half_stored(targets[i].array));
    }
    has_memory = has_memory && list_nodes(&survey);
    if (has_memory) {
        survey.own_count = survey.order.entries.count;
        find_needed(&survey);
        find_user_calls(&survey);
    }
    has_memory = has_memory && add_listed(&survey, &session->iterations) &&
                 add_invariants(&survey) && add_summaries(&survey) && list_nodes(&survey) &&
                 add_probes(&survey, session);
    if (has_memory && choice->arrays.count > (size_t)count) {
        find_risks(&survey);
        drop_risky(&survey);
    }
    tsi_order_fini(&survey.order);
    tsi_vec_fini(&survey.findings);
    tsi_map_fini(&survey.memory);
    return has_memory;
}
