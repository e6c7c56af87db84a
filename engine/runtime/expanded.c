// SPDX-License-Identifier: Apache-2.0
//
// Every plan goes through here, so a function gives the same bits in a count, a persist and a
// compute, and explain() shows what would run.

#include "engine/runtime/expanded.h"

#include "engine/base/memory.h"
#include "engine/graph/session.h"
#include "engine/optimize/optimize.h"

static bool
expands(const struct tsi_plan_target *targets, int count)
{
    const struct tess_session *session = targets[0].array->session;
    bool has_functions = false;
    for (int i = 0; i < count; i++) {
        has_functions = has_functions || targets[i].array->has_functions;
    }
    return has_functions && session->expand != NULL &&
           (session->disabled_passes >> TSI_PASS_functions & 1) == 0;
}

tess_status
tsi_expanded_init(struct tsi_expanded *expanded, struct tsi_plan_target *targets, int count,
                  struct tsi_error *error)
{
    const bool has_functions = expands(targets, count);
    tess_status status = TESS_OK;
    for (int i = 0; i < count && has_functions && status == TESS_OK; i++) {
        const struct tess_array *before = targets[i].array;
        status = tsi_expand(&expanded->expansion, &targets[i].array, error);
        expanded->passes |= (uint32_t)(targets[i].array != before) << TSI_PASS_functions;
    }
    return status;
}

tess_status
tsi_expanded_ship(struct tsi_expanded *expanded, const struct tsi_plan_target **targets, int count,
                  struct tsi_error *error)
{
    tsi_free(expanded->shipped);
    expanded->shipped = tsi_calloc((size_t)count, sizeof *expanded->shipped);
    tess_status status =
        expanded->shipped != NULL ? TESS_OK : tsi_error_set(error, TESS_ENOMEM, "out of memory");
    for (int i = 0; i < count && expanded->shipped != NULL && status == TESS_OK; i++) {
        expanded->shipped[i] = (*targets)[i];
        status = tsi_ship(&expanded->shipping, &expanded->shipped[i].array, error);
    }
    tsi_map_clear(&expanded->shipping.results); // its nodes may be freed before the next call
    *targets = expanded->shipped;
    return status;
}

void
tsi_expanded_fini(struct tsi_expanded *expanded)
{
    tsi_ship_fini(&expanded->shipping);
    tsi_expansion_fini(&expanded->expansion);
    tsi_free(expanded->shipped);
}
