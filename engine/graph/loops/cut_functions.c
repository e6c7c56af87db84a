// SPDX-License-Identifier: Apache-2.0
//
// A cut inherits the functions of the cuts that it reads. A loop may bring a new version in each
// iteration, so a full list keeps only its lowest and its highest versions.

#include "engine/graph/loops/cut_functions.h"

#include <string.h>

#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/cut.h"
#include "engine/graph/loops/stamp.h"
#include "engine/graph/walk.h"
#include "tessera/expression.h"

// Returns 0 unless `x` is a call whose tied memory holds a version.
static uint64_t
read_version(const struct tess_array *x)
{
    uint64_t version = 0;
    if (tsi_walk_tied_lender(x) == NULL) {
        return 0;
    }
    const struct tess_array *tied = x->operand[x->call.input_count];
    if (tied->dtype == TESS_U8 && tied->grid.ndim == 1 && tied->memory.stride[0] == 1 &&
        tess_array_bytes(tied) == sizeof version) {
        memcpy(&version, tied->memory.data, sizeof version);
    }
    return version;
}

static void
insert(struct tsi_cut_functions *list, struct tsi_cut_function function)
{
    for (int i = 0; i < list->count; i++) {
        if (list->items[i].version == function.version) {
            return;
        }
    }
    if (list->count == TSI_CUT_FUNCTIONS_MAX) {
        list->count--;
        for (int i = TSI_CUT_FUNCTIONS_MAX / 2; i < list->count; i++) {
            list->items[i] = list->items[i + 1];
        }
    }
    int place = list->count++;
    for (; place > 0 && list->items[place - 1].version > function.version; place--) {
        list->items[place] = list->items[place - 1];
    }
    list->items[place] = function;
}

static const struct tsi_cut_functions *
functions_behind(const struct tess_array *x)
{
    return tsi_cut_is(x) ? x->cut.functions : NULL;
}

static void
add_node(struct tsi_cut_functions *list, const struct tess_array *x)
{
    const struct tsi_cut_functions *earlier = functions_behind(x);
    for (int i = 0; earlier != NULL && i < earlier->count; i++) {
        insert(list, earlier->items[i]);
    }
    const uint64_t version = read_version(x);
    if (version != 0) {
        insert(list, (struct tsi_cut_function){x->operand[x->call.input_count], version});
    }
}

static bool
add_to_readers(struct tsi_cut_sources *sources, const struct tsi_cut_reach *reach, size_t index)
{
    const struct tess_array *x = tsi_order_at(&reach->order, index);
    if (functions_behind(x) == NULL && read_version(x) == 0) {
        return true;
    }
    for (int cut = 0; cut < reach->cut_count; cut++) {
        struct tsi_cut_functions **list = &sources[cut].functions;
        if (!tsi_cut_set_has(&reach->readers[index], cut)) {
            continue;
        }
        if (*list == NULL && (*list = tsi_calloc(1, sizeof **list)) == NULL) {
            return false;
        }
        add_node(*list, x);
    }
    return true;
}

bool
tsi_cut_functions_find(struct tsi_cut_sources *sources, struct tess_array *const *cuts, int count)
{
    struct tsi_cut_reach reach;
    bool has_memory = tsi_cut_reach_init(&reach, cuts, count, count);
    for (size_t i = 0; has_memory && i < reach.order.entries.count; i++) {
        has_memory = add_to_readers(sources, &reach, i);
    }
    tsi_cut_reach_fini(&reach);
    for (int cut = 0; cut < count; cut++) {
        const struct tsi_cut_functions *list = sources[cut].functions;
        for (int i = 0; list != NULL && i < list->count; i++) {
            tsi_owner_use(list->items[i].tied);
        }
    }
    return has_memory;
}

void
tsi_cut_functions_free(struct tsi_cut_functions *functions, struct tess_array **gone)
{
    for (int i = 0; functions != NULL && i < functions->count; i++) {
        tsi_owner_drop(functions->items[i].tied, false, gone);
    }
    tsi_free(functions);
}

struct visitor {
    void (*visit)(void *context, void *user, uint64_t version);
    void *context;
};

static void
visit_cut(void *context, const struct tess_array *x)
{
    const struct visitor *visitor = context;
    const struct tsi_cut_functions *list = functions_behind(x);
    for (int i = 0; list != NULL && i < list->count; i++) {
        visitor->visit(visitor->context, tsi_walk_lender(list->items[i].tied),
                       list->items[i].version);
    }
}

tess_status
tess_visit_cut_functions(tess_array *x, void (*visit)(void *context, void *user, uint64_t version),
                         void *context)
{
    const tess_status status = visit != NULL ? tess_array_status(x) : TESS_EINVAL;
    if (status != TESS_OK) {
        return status;
    }
    struct visitor visitor = {visit, context};
    return tsi_walk_nodes(&x, 1, visit_cut, &visitor) ? TESS_OK : TESS_ENOMEM;
}
