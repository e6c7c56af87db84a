// SPDX-License-Identifier: Apache-2.0
//
// Merges consecutive slices, transposes, broadcasts and rechunks into one view.
//
// A view refers to the array that the user named, since that array may be persisted later. Once the
// views are merged, equal elements are one node however they were named. Persisted views stay.

#include "engine/optimize/rewrite.h"

static struct tess_array *
merge(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    if (!x->winds) {
        return NULL;
    }
    return tsi_rewrite_view(rewrite, x, tsi_rewrite_result(rewrite, x->operand[0]), &x->view,
                            &x->grid);
}

void
tsi_pass_views(struct tsi_rewrite *rewrite)
{
    bool applies = false;
    for (int i = 0; i < rewrite->root_count; i++) {
        applies = applies || rewrite->roots[i]->winds;
    }
    if (applies) {
        tsi_rewrite_apply_to(rewrite, TSI_HAS(VIEW), merge);
    }
}
