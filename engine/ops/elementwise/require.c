// SPDX-License-Identifier: Apache-2.0
//
// The check stands between an array and its users, chunk by chunk, so none waits for all of it.

#include "engine/ops/elementwise/require.h"

tess_array *
tsi_require(tess_array *x, tess_array *holds, const char *message)
{
    if (x->status != TESS_OK) {
        return x;
    }
    const struct tsi_call_input inputs[] = {tsi_call_elements(x),
                                            tsi_call_elements(tsi_array_rechunk(holds, &x->grid))};
    return tsi_step_make((struct tsi_step){TSI_RUN(require, message)}, inputs, 2);
}

TSI_BUILD(require, tess_array *x, tess_array *condition, const char *message)
{
    if (message == NULL) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "the message is NULL");
    }
    tess_array *holds = tess_broadcast_to(tess_cast(condition, TESS_BOOL), tess_array_shape(x));
    return tsi_builder_ok(builder, holds) ? tsi_require(x, holds, message) : NULL;
}
