// SPDX-License-Identifier: Apache-2.0
//
// The program holds a probe, and nothing is built from it. That leaves out the temporaries of a C
// program without scopes, and the losses that a Python loop makes in each step but prints rarely.

#include "engine/runtime/cut_probes.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/function/function.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/session.h"

enum {
    // A probe has at most so many elements, or this part of the largest state that it reads.
    ELEMENTS_MAX = 256,
    STATE_PART = 64,
    NODES_MAX = 64, // between a probe and the nodes that the compute passes
};

struct search {
    bool (*is_passed)(const void *context, const struct tess_array *x);
    const void *context;
    int node_count;
    int64_t state_elements; // of the largest computed array that is passed; −1 if there is none
};

// Other calls may rely on a size that was counted earlier, and would fail the loop once a source
// has changed.
static bool
is_plain(const struct tess_array *x)
{
    return x->kind != TSI_NODE_CALL || strcmp(tsi_call_words_function(x), TSI_FUNCTION_PASS) == 0 ||
           strcmp(tsi_call_words_function(x), TSI_FUNCTION_PICK) == 0;
}

// Follows `x` down to the nodes that are passed. Returns false if it needs much else.
static bool
visit(struct search *search, const struct tess_array *x)
{
    if (search->is_passed(search->context, x)) {
        if (tsi_cut_is(x) || tsi_node_input_count(x) > 0) {
            search->state_elements = tsi_number_larger(search->state_elements, tsi_node_count(x));
        }
        return true;
    }
    bool is_near =
        ++search->node_count <= NODES_MAX && is_plain(x) && (!tsi_cut_is(x) || x->is_cached);
    for (int k = 0; k < tsi_node_input_count(x) && is_near; k++) {
        is_near = visit(search, x->operand[k]);
    }
    return is_near;
}

static bool
is_probe(struct search search, struct tess_array *x)
{
    if (x->status != TESS_OK || x->owners == 0 || x->users > 0 || x->needs_binding ||
        x->kind == TSI_NODE_SELECTION || tsi_node_input_count(tsi_half_stored(x)) == 0 ||
        search.is_passed(search.context, tsi_half_stored(x))) {
        return false;
    }
    return visit(&search, x) && search.state_elements >= 0 && tsi_node_count(x) > 0 &&
           tsi_node_count(x) <= tsi_number_larger(ELEMENTS_MAX, search.state_elements / STATE_PART);
}

bool
tsi_cut_probes_find(struct tess_session *session,
                    bool (*is_passed)(const void *context, const struct tess_array *x),
                    const void *context, tsi_node_list *probes)
{
    const struct search search = {is_passed, context, .state_elements = -1};
    const uint64_t first_id = tsi_iteration_first_recent_id(&session->iterations);
    struct tess_array *oldest = NULL;
    for (struct tess_array *x = session->nodes; x != NULL; x = x->next) {
        if (x->status == TESS_OK && x->id < first_id) {
            break;
        }
        oldest = x;
    }
    for (struct tess_array *x = oldest; x != NULL; x = x->previous) {
        if (is_probe(search, x) && !tsi_vec_push(probes, tsi_half_stored(x))) {
            return false;
        }
    }
    return true;
}
