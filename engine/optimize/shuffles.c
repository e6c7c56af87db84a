// SPDX-License-Identifier: Apache-2.0
//
// Moves a cast to a narrower dtype before a shuffle, which then has fewer bytes to spill or send.

#include "engine/optimize/shuffles.h"

#include <math.h>

#include "engine/base/threshold.h"
#include "engine/optimize/rewrite.h"

bool
tsi_shuffles_is_needed(const struct tess_array *view)
{
    enum { ELEMENTS_MIN = 1 << 25, FAN_IN_MIN = 16, FAN_OUT_MIN = 4 };
    if (view->kind != TSI_NODE_VIEW || tsi_node_count(view) < tsi_threshold(ELEMENTS_MIN)) {
        return false;
    }
    const struct tsi_grid *source = &view->operand[0]->grid;
    double fan_in = 1;
    double fan_out = 1;
    for (int a = 0; a < source->ndim; a++) {
        const int axis = view->view.axis[a];
        const double ratio =
            axis < 0 ? 1 : (double)source->axis[a].count / (double)view->grid.axis[axis].count;
        fan_in *= fmax(ratio, 1);
        fan_out /= fmin(ratio, 1);
    }
    return fan_in >= FAN_IN_MIN && fan_out >= FAN_OUT_MIN;
}

static struct tess_array *
cast_first(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    const struct tess_array *view = x->operand[0];
    if (tess_dtype_bytes(x->dtype) >= tess_dtype_bytes(view->dtype) || view->kept ||
        !tsi_shuffles_is_needed(view) || tsi_order_sole_user(rewrite->order, view) != x) {
        return NULL;
    }
    struct tess_array *source = tsi_rewrite_result(rewrite, view->operand[0]);
    struct tess_array *narrow = tsi_rewrite_copy(rewrite, x, &view->operand[0]->grid, &source);
    return tsi_rewrite_view(rewrite, view, narrow, &view->view, &x->grid);
}

void
tsi_pass_shuffles(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(CAST), cast_first);
}
