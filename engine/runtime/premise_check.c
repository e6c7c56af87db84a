// SPDX-License-Identifier: Apache-2.0
//
// The sources of a premise are found and examined like those of a cut, and a premise in a loop
// shares the stamps of the loop's cuts.

#include "engine/runtime/premise_check.h"

#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/premise.h"
#include "engine/graph/session.h"
#include "engine/graph/walk.h"
#include "engine/runtime/stamp_digest.h"
#include "tessera/expression.h"

static bool
is_mutable_memory(const struct tess_array *x)
{
    return x->kind == TSI_NODE_MEMORY && !x->is_constant;
}

static bool
is_watchable(const struct tess_array *x)
{
    return !x->kept && (is_mutable_memory(x) || x->kind == TSI_NODE_FILE || tsi_stamp_is_store(x));
}

static uint64_t
digest_of(struct tsi_stamp *stamp)
{
    bool is_doubtful = false;
    return tsi_stamp_digest(&stamp, 1, &is_doubtful);
}

tess_status
tsi_premise_check(const struct tess_array *x, struct tsi_error *error)
{
    for (int i = 0; x->premises != NULL && i < x->premises->count; i++) {
        const struct tsi_premise *premise = &x->premises->items[i];
        if (is_watchable(premise->stamp->source) && digest_of(premise->stamp) != premise->digest) {
            return tsi_error_set(error, TESS_EINVAL,
                                 "a source has changed since the size of the array at %s was "
                                 "found; build that array again, or persist it before the change",
                                 premise->site);
        }
    }
    return TESS_OK;
}

void
tess_visit_watched(tess_array *x, void (*visit)(void *context, void *user), void *context)
{
    const struct tsi_premises *list = tess_array_status(x) == TESS_OK ? x->premises : nullptr;
    for (int i = 0; visit != nullptr && list != nullptr && i < list->count; i++) {
        visit(context, tsi_walk_lender(list->items[i].stamp->source));
    }
}

bool
tess_array_is_current(tess_array *x)
{
    bool is = tess_array_status(x) == TESS_OK && x->premises != NULL;
    if (is) {
        x->session->cuts.plan_count++;
    }
    for (int i = 0; is && i < x->premises->count; i++) {
        const struct tsi_premise *premise = &x->premises->items[i];
        is = !premise->is_doubtful && is_watchable(premise->stamp->source) &&
             digest_of(premise->stamp) == premise->digest && !premise->stamp->is_doubtful;
    }
    return is;
}

// A source that held itself would never be freed. A store may hold memory, which holds nothing.
static bool
can_hold(const struct tess_array *x, const struct tsi_premise *items, int count)
{
    bool is_all_memory = true;
    for (int i = 0; i < count; i++) {
        is_all_memory = is_all_memory && is_mutable_memory(items[i].stamp->source);
    }
    return !is_watchable(x) || (tsi_stamp_is_store(x) && is_all_memory);
}

// A complex or 16-bit array is a view of the node that other operations read.
static bool
add_premises(struct tess_array *x, const struct tsi_premise *items, int count)
{
    struct tess_array *const nodes[] = {x, tsi_half_stored(x)};
    bool has_memory = true;
    for (int i = 0; i < 2 && count > 0 && has_memory; i++) {
        if (can_hold(nodes[i], items, count)) {
            tsi_intern_remove(x->session, nodes[i]);
            has_memory = tsi_premise_add(nodes[i], items, count);
        }
    }
    return has_memory;
}

static bool
add_stamps(struct tess_array *x, const struct tsi_cut_sources *sources)
{
    struct tsi_premise *items = tsi_calloc((size_t)sources->count + 1, sizeof *items);
    int count = 0;
    x->session->cuts.plan_count++;
    for (int i = 0; items != NULL && i < sources->count; i++) {
        struct tsi_stamp *stamp = sources->stamps[i];
        if (is_watchable(stamp->source)) {
            const uint64_t digest = digest_of(stamp);
            items[count++] = (struct tsi_premise){stamp, digest, stamp->is_doubtful, x->site};
        }
    }
    if (items != NULL) {
        tsi_premise_sort(items, count);
    }
    const bool has_memory = items != NULL && add_premises(x, items, count);
    tsi_free(items);
    return has_memory;
}

static bool
add_sources(struct tess_array *x, struct tess_array *read)
{
    struct tsi_cut_reach reach;
    struct tsi_cut_sources sources = {0};
    struct tess_array *gone = NULL; // it stays empty, since new stamps have no mirrors
    const bool has_memory = tsi_cut_reach_init(&reach, &read, 1, 1) &&
                            tsi_cut_sources_init(&sources, &reach) && add_stamps(x, &sources);
    tsi_cut_sources_fini(&sources, &gone);
    tsi_cut_reach_fini(&reach);
    return has_memory;
}

tess_status
tess_array_watch_sources(tess_array *x, tess_array *read)
{
    if (tess_array_status(x) != TESS_OK || tess_array_status(read) != TESS_OK) {
        return tess_array_status(tess_array_status(x) != TESS_OK ? x : read);
    }
    if (x->session != read->session || read->kind == TSI_NODE_SELECTION) {
        return TESS_EINVAL;
    }
    const struct tsi_premises *earlier = x != read ? read->premises : NULL;
    const bool has_memory = (earlier == NULL || add_premises(x, earlier->items, earlier->count)) &&
                            (!read->may_change || add_sources(x, tsi_half_stored(read)));
    return has_memory ? TESS_OK : TESS_ENOMEM;
}

static void
note_mutable_memory(void *found, const struct tess_array *node)
{
    *(bool *)found = *(bool *)found || is_mutable_memory(node);
}

bool
tess_array_reads_memory(tess_array *x)
{
    bool is_found = false;
    return tess_array_status(x) == TESS_OK &&
           (!tsi_walk_nodes(&x, 1, note_mutable_memory, &is_found) || is_found);
}
