// SPDX-License-Identifier: Apache-2.0
//
// The part of a source that a cut reads is followed through views and element-wise operations. Any
// other operation counts as reading all of its inputs. When a loop reads more and more of a source,
// the part at least doubles, so that few stamps are made.

#include "engine/graph/loops/stamp.h"

#include <string.h>

#include "engine/base/check.h"
#include "engine/base/excerpt.h"
#include "engine/base/number.h"
#include "engine/base/page_watch.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/cut.h"
#include "engine/graph/loops/cut_functions.h"
#include "engine/graph/session.h"
#include "engine/storage/table/section.h"

// Smaller memory is always checked as a whole.
#define PARTIAL_BYTES_MIN ((size_t)256 << 10)

// The indices from `start` to below `end` on one axis. It is empty while `end` is 0.
struct range {
    int64_t start;
    int64_t end;
};

struct source {
    struct tess_array *node;
    struct tsi_stamp *stamp; // the largest earlier one, or NULL
    struct tsi_cut_set readers;
    struct range part[TESS_NDIM_MAX];
};

struct search {
    const struct tsi_cut_reach *reach;
    struct range *parts; // `ndim` for each node of the order; NULL if all memory is small
    int ndim;
    TSI_VEC(struct source) sources;
    struct tsi_map places; // of each source's node in that list
};

bool
tsi_stamp_is_store(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CALL &&
           strncmp(tsi_call_words_function(x), TSI_EXCERPT_PREFIX, strlen(TSI_EXCERPT_PREFIX)) == 0;
}

bool
tsi_stamp_find_section(const struct tess_array *x, struct tsi_section *section)
{
    const struct tess_array *input = x->call.input_count > 0 ? x->operand[0] : NULL;
    return input != NULL && input->kind == TSI_NODE_MEMORY && input->dtype == TESS_U64 &&
           input->grid.ndim == 1 && input->memory.stride[0] == sizeof(uint64_t) &&
           tsi_section_view((struct tsi_span){input->memory.data, tess_array_bytes(input)},
                            section);
}

bool
tsi_stamp_is_whole(const struct tsi_stamp *stamp)
{
    bool is = true;
    for (int a = 0; a < stamp->source->grid.ndim; a++) {
        is = is && stamp->start[a] == 0 && stamp->end[a] == stamp->source->grid.axis[a].size;
    }
    return is;
}

// On a cluster, memory that a loop keeps reading is mirrored, which needs a stamp of all of it.
static bool
wants_mirror(const struct tess_array *x)
{
    return x->kind == TSI_NODE_MEMORY && !x->session->is_local && tsi_iteration_is_reread(x);
}

static bool
needs_stamp(const struct tess_array *x)
{
    if (x->kind == TSI_NODE_MEMORY && !x->kept) {
        return !x->is_constant || wants_mirror(x);
    }
    return tsi_node_is_leaf(x) || tsi_stamp_is_store(x);
}

static void
include(struct range *range, int64_t start, int64_t end)
{
    if (start < end) {
        range->start = range->end == 0 ? start : tsi_number_smaller(range->start, start);
        range->end = tsi_number_larger(range->end, end);
    }
}

static struct range *
part_of(const struct search *search, const struct tess_array *x)
{
    return &search->parts[tsi_order_index(&search->reach->order, x) * (size_t)search->ndim];
}

static void
include_all(struct range *part, const struct tess_array *x)
{
    for (int a = 0; a < x->grid.ndim; a++) {
        include(&part[a], 0, x->grid.axis[a].size);
    }
}

static void
include_viewed(struct range *part, const struct tess_array *view, const struct range *seen)
{
    for (int a = 0; a < view->operand[0]->grid.ndim; a++) {
        const struct range along =
            view->view.axis[a] < 0 ? (struct range){0, 1} : seen[view->view.axis[a]];
        if (along.end > 0) {
            const int64_t first = view->view.offset[a] + view->view.stride[a] * along.start;
            const int64_t last = view->view.offset[a] + view->view.stride[a] * (along.end - 1);
            include(&part[a], tsi_number_smaller(first, last), tsi_number_larger(first, last) + 1);
        }
    }
}

static void
hand_down(const struct search *search, const struct tess_array *node)
{
    const struct range *own = part_of(search, node);
    for (int k = 0; k < tsi_node_input_count(node); k++) {
        struct range *part = part_of(search, node->operand[k]);
        if (node->kind == TSI_NODE_VIEW) {
            include_viewed(part, node, own);
        } else if (node->kind == TSI_NODE_MAP || node->kind == TSI_NODE_CAST) {
            for (int a = 0; a < node->grid.ndim; a++) {
                include(&part[a], own[a].start, own[a].end);
            }
        } else {
            include_all(part, node->operand[k]);
        }
    }
}

static bool
may_be_partial(const struct tess_array *x)
{
    return x->kind == TSI_NODE_MEMORY && !x->kept && !x->is_constant && !wants_mirror(x) &&
           tess_array_bytes(x) >= PARTIAL_BYTES_MIN;
}

static bool
find_parts(struct search *search)
{
    const struct tsi_cut_reach *reach = search->reach;
    const size_t count = reach->order.entries.count;
    bool is_wanted = false;
    for (size_t i = 0; i < count; i++) {
        const struct tess_array *node = reach->order.entries.items[i].array;
        is_wanted = is_wanted || may_be_partial(node);
        search->ndim = node->grid.ndim > search->ndim ? node->grid.ndim : search->ndim;
    }
    search->parts =
        is_wanted ? tsi_calloc(count * (size_t)search->ndim, sizeof(struct range)) : NULL;
    if (search->parts == NULL) {
        return !is_wanted;
    }
    for (int i = reach->target_count - reach->cut_count; i < reach->target_count; i++) {
        include_all(part_of(search, reach->targets[i]), reach->targets[i]);
    }
    for (size_t i = count; i-- > 0;) {
        if (!tsi_cut_set_is_empty(&reach->readers[i])) {
            hand_down(search, reach->order.entries.items[i].array);
        }
    }
    return true;
}

// Returns NULL when memory is out.
static struct source *
add_source(struct search *search, struct tess_array *node, const struct tsi_cut_set *readers)
{
    const uint64_t *known = tsi_map_get(&search->places, node->id);
    const size_t place = known != NULL ? *known : search->sources.count;
    if (known == NULL && !(tsi_vec_push(&search->sources, (struct source){.node = node}) &&
                           tsi_map_put(&search->places, node->id, place))) {
        return NULL;
    }
    TSI_CHECK(search->sources.items != NULL);
    tsi_cut_set_add_all(&search->sources.items[place].readers, readers);
    return &search->sources.items[place];
}

static bool
covers(const struct tsi_stamp *stamp, const struct range *part)
{
    bool does = stamp != NULL;
    for (int a = 0; does && a < stamp->source->grid.ndim; a++) {
        does =
            part[a].end == 0 || (stamp->start[a] <= part[a].start && part[a].end <= stamp->end[a]);
    }
    return does;
}

static bool
add_earlier(struct search *search, const struct tess_array *cut, const struct tsi_cut_set *readers)
{
    for (int i = 0; i < cut->cut.source_count; i++) {
        struct tsi_stamp *stamp = cut->cut.stamps[i];
        struct source *source = add_source(search, stamp->source, readers);
        if (source == NULL) {
            return false;
        }
        for (int a = 0; a < stamp->source->grid.ndim; a++) {
            include(&source->part[a], stamp->start[a], stamp->end[a]);
        }
        if (source->stamp == NULL ||
            (!covers(source->stamp, source->part) && covers(stamp, source->part))) {
            source->stamp = stamp;
        }
    }
    return true;
}

static bool
add_leaf(struct search *search, struct tess_array *node, const struct tsi_cut_set *readers)
{
    struct source *source = add_source(search, node, readers);
    if (source != NULL && !may_be_partial(node)) {
        include_all(source->part, node);
    }
    for (int a = 0; source != NULL && may_be_partial(node) && a < node->grid.ndim; a++) {
        include(&source->part[a], part_of(search, node)[a].start, part_of(search, node)[a].end);
    }
    return source != NULL;
}

static bool
find_sources(struct search *search)
{
    const struct tsi_cut_reach *reach = search->reach;
    bool has_memory = true;
    for (size_t i = 0; i < reach->order.entries.count && has_memory; i++) {
        struct tess_array *node = reach->order.entries.items[i].array;
        if (tsi_cut_set_is_empty(&reach->readers[i]) || !needs_stamp(node)) {
            continue;
        }
        has_memory = tsi_cut_is(node) ? add_earlier(search, node, &reach->readers[i])
                                      : add_leaf(search, node, &reach->readers[i]);
    }
    return has_memory;
}

static struct tsi_stamp *
new_stamp(const struct source *source)
{
    struct tsi_stamp *stamp = tsi_calloc(1, sizeof *stamp);
    const struct tsi_stamp *old = source->stamp;
    for (int a = 0; stamp != NULL && a < source->node->grid.ndim; a++) {
        const struct range part = source->part[a];
        const int64_t size = source->node->grid.axis[a].size;
        const int64_t growth = old != NULL ? old->end[a] - old->start[a] : 0;
        stamp->start[a] = growth > 0 && part.start < old->start[a]
                              ? tsi_number_larger(part.start - growth, 0)
                              : part.start;
        stamp->end[a] = growth > 0 && part.end > old->end[a]
                            ? part.end + tsi_number_smaller(growth, size - part.end)
                            : part.end;
    }
    if (stamp != NULL) {
        stamp->source = source->node;
    }
    return stamp;
}

static bool
allocate(struct tsi_cut_sources *sources, const struct search *search, int cut)
{
    size_t count = 0;
    for (size_t i = 0; i < search->sources.count; i++) {
        count += tsi_cut_set_has(&search->sources.items[i].readers, cut);
    }
    if (count == 0) {
        return true;
    }
    sources->stamps = tsi_calloc(2 * count, sizeof(void *));
    sources->nodes =
        sources->stamps != NULL ? (struct tess_array **)(sources->stamps + count) : NULL;
    return sources->stamps != NULL;
}

static bool
distribute(struct tsi_cut_sources *sources, const struct search *search)
{
    const int cut_count = search->reach->cut_count;
    for (int cut = 0; cut < cut_count; cut++) {
        if (!allocate(&sources[cut], search, cut)) {
            return false;
        }
    }
    for (size_t i = 0; i < search->sources.count; i++) {
        const struct source *source = &search->sources.items[i];
        struct tsi_stamp *stamp =
            covers(source->stamp, source->part) ? source->stamp : new_stamp(source);
        if (stamp == NULL) {
            return false;
        }
        for (int cut = 0; cut < cut_count; cut++) {
            if (tsi_cut_set_has(&source->readers, cut)) {
                stamp->refs++;
                sources[cut].nodes[sources[cut].count] = source->node;
                sources[cut].stamps[sources[cut].count++] = stamp;
            }
        }
    }
    return true;
}

bool
tsi_cut_sources_init(struct tsi_cut_sources *sources, const struct tsi_cut_reach *reach)
{
    struct search search = {.reach = reach};
    const bool has_memory =
        find_parts(&search) && find_sources(&search) && distribute(sources, &search);
    tsi_free(search.parts);
    tsi_vec_fini(&search.sources);
    tsi_map_fini(&search.places);
    return has_memory;
}

void
tsi_stamp_release(struct tsi_stamp *stamp, struct tess_array **gone)
{
    if (--stamp->refs > 0) {
        return;
    }
    if (stamp->mirror != NULL) {
        tsi_owner_drop(stamp->mirror, true, gone);
    }
    tsi_page_watch_free(stamp->watch);
    tsi_free(stamp);
}

void
tsi_cut_sources_fini(struct tsi_cut_sources *sources, struct tess_array **gone)
{
    for (int i = 0; i < sources->count; i++) {
        tsi_stamp_release(sources->stamps[i], gone);
    }
    tsi_cut_functions_free(sources->functions, gone);
    tsi_free(sources->stamps);
    *sources = (struct tsi_cut_sources){0};
}
