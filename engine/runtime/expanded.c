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
tsi_expanded_init(struct tsi_expanded *expanded, const struct tsi_plan_target *targets, int count,
                  bool ships, struct tsi_error *error)
{
    const bool has_functions = expands(targets, count);
    expanded->targets = targets;
    if (!has_functions && !ships) {
        return TESS_OK;
    }
    struct tsi_plan_target *copies = tsi_calloc((size_t)count, sizeof *copies);
    if (copies == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    expanded->targets = expanded->copies = copies;
    tess_status status = TESS_OK;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        copies[i] = targets[i];
        status = has_functions ? tsi_expand(&expanded->expansion, &copies[i].array, error) : status;
        expanded->passes |= (uint32_t)(copies[i].array != targets[i].array) << TSI_PASS_functions;
    }
    for (int i = 0; i < count && ships && status == TESS_OK; i++) {
        status = tsi_ship(&expanded->shipping, &copies[i].array, error);
    }
    return status;
}

void
tsi_expanded_fini(struct tsi_expanded *expanded)
{
    tsi_ship_fini(&expanded->shipping);
    tsi_expansion_fini(&expanded->expansion);
    tsi_free(expanded->copies);
}
