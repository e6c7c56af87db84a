// SPDX-License-Identifier: Apache-2.0
//
// The check stands between an array and its users, chunk by chunk, so none waits for all of it.

#include "engine/ops/elementwise/require.h"

static tess_array *
checked(struct tsi_step check, tess_array *x, tess_array *holds)
{
    if (x->status != TESS_OK) {
        return x;
    }
    const struct tsi_call_input inputs[] = {tsi_call_elements(x),
                                            tsi_call_elements(tsi_array_rechunk(holds, &x->grid))};
    return tsi_step_make(check, inputs, 2);
}

// Returns the condition for each element of `x`, or NULL if an argument is invalid.
static tess_array *
condition_for(struct tsi_builder *builder, tess_array *x, tess_array *condition,
              const char *message)
{
    if (message == NULL) {
        tsi_builder_fail(builder, x, TESS_EINVAL, "the message is NULL");
        return NULL;
    }
    tess_array *holds = tess_broadcast_to(tess_cast(condition, TESS_BOOL), tess_array_shape(x));
    return tsi_builder_ok(builder, holds) ? holds : NULL;
}

tess_array *
tsi_require(tess_array *x, tess_array *holds, const char *message)
{
    return checked((struct tsi_step){TSI_RUN(require, message)}, x, holds);
}

TSI_BUILD(require, tess_array *x, tess_array *condition, const char *message)
{
    tess_array *holds = condition_for(builder, x, condition, message);
    return holds == NULL ? NULL : tsi_require(x, holds, message);
}

TSI_BUILD(warn_unless, tess_array *x, tess_array *condition, const char *message)
{
    tess_array *holds = condition_for(builder, x, condition, message);
    return holds == NULL ? NULL
                         : checked((struct tsi_step){TSI_RUN(warn_unless, message)}, x, holds);
}
