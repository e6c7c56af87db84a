// SPDX-License-Identifier: Apache-2.0
//
// A count is a compute, so the arrays that one mask indexes share it. A selection that is made
// after the count may do so only if the mask cannot have changed since.

#include "engine/ops/indexing/counts.h"

#include <string.h>

#include "engine/graph/calls/call_words.h"
#include "engine/graph/premise.h"
#include "engine/graph/session.h"
#include "engine/graph/walk.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/stamp_digest.h"

static void
note_varying(void *found, const tess_array *node)
{
    *(bool *)found = *(bool *)found || tsi_premise_may_vary(node);
}

// A dry run cannot check whether an earlier count still holds, so its caller must count instead.
static bool
may_share(tess_array *list)
{
    bool varies = false;
    return !tsi_compute_is_dry() || !list->may_change ||
           (tsi_walk_nodes(&list, 1, note_varying, &varies) && !varies);
}

// What `list` was counted to for an array that is still there; NULL if there is none. If the source
// of the list may change, only a count that is newer than `selection` will do.
static const struct tsi_axis *
find_counted(struct tsi_builder *builder, const tess_array *list, const tess_array *selection)
{
    if (list->may_change && list->counted_at <= selection->id) {
        return NULL;
    }
    struct tsi_call_words *words = tsi_builder_alloc(builder, 1, sizeof *words);
    for (const tess_array *x = builder->session->nodes; x != list && words != NULL; x = x->next) {
        if (list->may_change && x->status == TESS_OK && x->id < list->counted_at) {
            break;
        }
        if (x->kind == TSI_NODE_CALL && x->operand_count > 0 &&
            x->operand[x->operand_count - 1] == list) {
            tsi_call_words_take(x, words);
            if (strcmp(words->call.function, tsi_mask_indices_descriptor.name) == 0) {
                return &x->grid.axis[0];
            }
            if (strcmp(words->call.function, tsi_spread_descriptor.name) == 0) {
                return &x->grid.axis[words->call.arguments.integers[0]];
            }
        }
    }
    return NULL;
}

// The axis for `sizes`, which hold for the present elements of `list`.
static struct tsi_axis
accept_count(struct tsi_builder *builder, tess_array *list, const int64_t *sizes)
{
    // Memory and files that are named from now on may have other contents than were counted.
    builder->session->epoch++;
    if (sizes != NULL) {
        list->counted_at = builder->session->next_id;
    }
    return tsi_builder_chunks(builder, sizes, list->grid.axis[0].count);
}

tess_array *
tsi_counts_of_chunks(tess_array *list)
{
    return tsi_step_map((struct tsi_step){TSI_RUN(count_spread, 0)}, list);
}

static struct tsi_axis
compute_rows(struct tsi_builder *builder, tess_array *list)
{
    return accept_count(builder, list, tsi_builder_compute(builder, tsi_counts_of_chunks(list)));
}

// The cached cut that `list` is a view or a reshape of; NULL if there is none.
static const tess_array *
find_cut(tess_array *list)
{
    const tess_array *x = tsi_iteration_base(list);
    while (x->kind == TSI_NODE_CALL && tsi_node_input_count(x) == 1 &&
           strcmp(tsi_call_words_function(x), TSI_FUNCTION_PASS) == 0) {
        x = tsi_iteration_base(x->operand[0]);
    }
    return tsi_cut_is(x) && x->is_cached ? x : NULL;
}

// Computes the count, and remembers it if the mask is a cut afterwards.
static struct tsi_axis
count_mask(struct tsi_builder *builder, tess_array *list)
{
    const struct tsi_axis rows = compute_rows(builder, list);
    const tess_array *cut = builder->failed == NULL ? find_cut(list) : NULL;
    struct tsi_cut_count *last = &builder->session->cuts.last_count;
    tsi_vec_clear(&last->sizes);
    last->mask = 0;
    const int64_t chunks = list->grid.axis[0].count; // `rows` has only one if it is empty
    if (cut != NULL && tsi_vec_reserve(&last->sizes, chunks)) {
        last->mask = list->serial;
        last->job = cut->kept_job;
        for (int64_t c = 0; c < chunks; c++) {
            last->sizes.items[last->sizes.count++] =
                rows.size > 0 ? tsi_axis_chunk_size(&rows, c) : 0;
        }
    }
    return rows;
}

// Takes the last count if a compute would read the same chunks again. That depends on memory, which
// must not decide the outcome of a dry run.
static struct tsi_axis
recount_mask(struct tsi_builder *builder, tess_array *list)
{
    const struct tsi_cut_count *last = &builder->session->cuts.last_count;
    const tess_array *cut = last->mask == list->serial ? find_cut(list) : NULL;
    if (cut == NULL || cut->kept_job != last->job || tsi_compute_is_dry() ||
        !tsi_stamp_is_current(cut)) {
        return count_mask(builder, list);
    }
    return accept_count(builder, list, last->sizes.items);
}

// Whether an earlier count is found depends on when arrays are freed, and the rounds and cuts of a
// loop must not (iteration.h). A count therefore ends a round exactly if its mask is new.
struct tsi_axis
tsi_counts_find(struct tsi_builder *builder, tess_array *list, const tess_array *selection)
{
    if (selection == NULL) {
        return compute_rows(builder, list);
    }
    struct tsi_iterations *iterations = &builder->session->iterations;
    const struct tsi_node_marks marks = tsi_iteration_base(selection->operand[1])->marks;
    const bool is_new = marks.built_in == iterations->round && iterations->pauses == 0;
    if (is_new && marks.is_in_loop) {
        return count_mask(builder, list);
    }
    const struct tsi_axis *known = find_counted(builder, list, selection);
    known = known != NULL && may_share(list) ? known : NULL;
    iterations->pauses++;
    const struct tsi_axis rows = known != NULL ? *known : recount_mask(builder, list);
    iterations->pauses--;
    if (is_new) {
        iterations->operations = 0;
        tsi_iteration_end_round(builder->session);
    }
    return rows;
}
