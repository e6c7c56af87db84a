// SPDX-License-Identifier: Apache-2.0
//
// A cut holds a reference to its history, and the history knows its cuts without holding them.

#include "engine/graph/loops/cut.h"

#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/history.h"
#include "engine/graph/loops/stamp.h"
#include "engine/graph/session.h"
#include "tessera/expression.h"

static void
enter_history(struct tess_array *cut, struct tsi_history *history, int output)
{
    cut->cut = (struct tsi_node_cut){.history = history, .output = output};
    if (history != NULL) {
        history->refs++;
        history->cuts[output] = cut;
    }
}

void
tsi_cut_become(struct tess_array *node, struct tsi_history *history, int output,
               struct tsi_cut_sources *sources)
{
    tsi_node_list *retired = &node->session->cuts.retired;
    for (int i = 0; i < node->operand_count; i++) {
        tsi_owner_use(node->operand[i]);
        retired->items[retired->count++] = node->operand[i];
    }
    tsi_intern_remove(node->session, node);
    tsi_owner_replace(node, sources->nodes, sources->count);
    enter_history(node, history, output);
    node->cut.stamps = sources->stamps;
    node->cut.source_count = sources->count;
    node->cut.functions = sources->functions;
    node->winds = false;
    node->has_functions = false;
    __atomic_store_n(&node->kind, TSI_NODE_CUT, __ATOMIC_RELEASE);
    *sources = (struct tsi_cut_sources){0};
}

void
tsi_cut_free_retired(struct tess_session *session)
{
    while (session->cuts.retired.count > 0) {
        tsi_owner_leave(tsi_vec_pop(&session->cuts.retired));
    }
}

struct tess_array *
tsi_cut_new(const struct tess_array *model, struct tsi_history *history, int output)
{
    const struct tess_array draft = {
        .name = model->name, .kind = TSI_NODE_CUT, .dtype = model->dtype, .grid = model->grid};
    struct tess_array *cut = tsi_node_make_unique(model->session, &draft, model->site);
    if (cut->status == TESS_OK) {
        enter_history(cut, history, output);
    }
    return cut;
}

void
tsi_cut_fini(struct tess_array *cut, struct tess_array **gone)
{
    struct tsi_cut_sources sources = {
        .stamps = cut->cut.stamps, .count = cut->cut.source_count, .functions = cut->cut.functions};
    tsi_cut_sources_fini(&sources, gone);
    if (cut->cut.history != NULL) {
        cut->cut.history->cuts[cut->cut.output] = NULL;
        tsi_history_unref(cut->cut.history, gone);
    }
}

static void
link_newest(struct tess_array *cut)
{
    struct tsi_cuts *cuts = &cut->session->cuts;
    cut->cut.newer = NULL;
    cut->cut.older = cuts->newest;
    *(cuts->newest != NULL ? &cuts->newest->cut.newer : &cuts->oldest) = cut;
    cuts->newest = cut;
}

static void
unlink_cached(const struct tess_array *cut)
{
    struct tsi_cuts *cuts = &cut->session->cuts;
    *(cut->cut.newer != NULL ? &cut->cut.newer->cut.older : &cuts->newest) = cut->cut.older;
    *(cut->cut.older != NULL ? &cut->cut.older->cut.newer : &cuts->oldest) = cut->cut.newer;
}

void
tsi_cut_set_cached(struct tess_array *cut, bool is_cached)
{
    struct tsi_cuts *cuts = &cut->session->cuts;
    __atomic_store_n(&cut->is_cached, is_cached, __ATOMIC_RELAXED);
    if (is_cached) {
        cuts->cached_bytes += tess_array_bytes(cut);
        link_newest(cut);
    } else {
        cuts->cached_bytes -= tess_array_bytes(cut);
        unlink_cached(cut);
    }
}

bool
tess_array_is_cached(tess_array *x)
{
    return tess_array_status(x) == TESS_OK &&
           __atomic_load_n(&tsi_iteration_base(tsi_half_stored(x))->is_cached, __ATOMIC_RELAXED);
}

void
tsi_cut_touch(struct tess_array *cut)
{
    cut->cut.read_by = cut->session->cuts.plan_count;
    unlink_cached(cut);
    link_newest(cut);
}
