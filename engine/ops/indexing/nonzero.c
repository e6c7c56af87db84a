// SPDX-License-Identifier: Apache-2.0
//
// Where elements are not zero: selections of their indices.

#include "engine/ops/builder.h"

// The indices on `axis` of the elements of `x` that are not zero.
static tess_array *
nonzero_on(tess_array *x, int axis)
{
    if (x->status != TESS_OK) {
        return x;
    }
    tess_array *all =
        tess_index_grid(x->session, tsi_grid_shape(&x->grid), axis, TESS_CHUNKS_NONE, TESS_I64);
    return tess_compress(tsi_array_rechunk(all, &x->grid), x, 0);
}

TSI_BUILD(flatnonzero, tess_array *x)
{
    return nonzero_on(tess_ravel(tess_cast(x, TESS_BOOL)), 0);
}

tess_status(tess_nonzero)(tess_array *x, tess_array **results, int count)
{
    struct tsi_builder builder;
    count = results != NULL ? count : 0;
    if (tsi_builder_begin(&builder, &x, 1, "nonzero") && (count != x->grid.ndim || count == 0)) {
        tsi_builder_ok(
            &builder,
            TSI_ARRAY_FAIL(x, TESS_ESHAPE,
                           "there is one result for each of %d axes, but the output has %d",
                           x->grid.ndim, count));
    }
    for (int a = 0; a < count && builder.failed == NULL; a++) {
        results[a] = nonzero_on(x, a);
    }
    return tsi_builder_end_all(&builder, results, count);
}

TSI_BUILD(argwhere, tess_array *x)
{
    tess_array *columns[TESS_NDIM_MAX];
    if (x->grid.ndim == 0) {
        return tess_compress(tess_zeros(x->session, TESS_SHAPE(0), TESS_CHUNKS_NONE, TESS_I64), x,
                             0);
    }
    for (int a = 0; a < x->grid.ndim; a++) {
        columns[a] = nonzero_on(x, a);
    }
    return tess_stack(columns, x->grid.ndim, 1);
}
