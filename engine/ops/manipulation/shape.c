// SPDX-License-Identifier: Apache-2.0
//
// Views that keep the order of the axes: broadcasts and rechunks.

#include "engine/base/text.h"
#include "engine/graph/arguments/chunks.h"
#include "engine/graph/constructors/view.h"
#include "engine/ops/builder.h"

// Axes that are not repeated keep their chunks, and the others get automatic ones.
TSI_BUILD(broadcast_to, tess_array *x, tess_shape shape)
{
    struct tsi_grid grid;
    struct tsi_error error;
    char text[TSI_SHAPE_TEXT_MAX];
    const tess_chunks one_chunk = TESS_CHUNKS_NONE;
    if (tsi_chunks_grid(NULL, &shape, &one_chunk, x->dtype, TSI_CHUNKS_EVEN, &grid, &error) !=
        TESS_OK) {
        return tsi_builder_fail(builder, x, error.status, "%s", error.text);
    }
    uint32_t repeated = 0;
    const int missing = grid.ndim - x->grid.ndim;
    bool fits = missing >= 0;
    for (int i = 0; i < grid.ndim && fits; i++) {
        const struct tsi_axis *axis = i >= missing ? &x->grid.axis[i - missing] : NULL;
        if (axis != NULL && axis->size == grid.axis[i].size) {
            grid.axis[i] = *axis;
        } else {
            fits = axis == NULL || axis->size == 1;
            repeated |= UINT32_C(1) << i;
        }
    }
    if (!fits) {
        char own[TSI_SHAPE_TEXT_MAX];
        return tsi_builder_fail(builder, NULL, TESS_ESHAPE, "%s does not fit %s",
                                tsi_text_shape(own, x->grid.ndim, tsi_grid_shape(&x->grid).size),
                                tsi_text_shape(text, shape.ndim, shape.size));
    }
    tsi_chunks_choose(&grid, repeated, x->dtype, TSI_CHUNKS_EVEN);
    return tsi_view_repeat(x, &grid, builder->name);
}

TSI_BUILD(rechunk, tess_array *x, tess_chunks chunks)
{
    struct tsi_grid grid;
    struct tsi_error error;
    const tess_shape shape = tsi_grid_shape(&x->grid);
    const struct tsi_node_view view = tsi_view_identity(shape.ndim);
    return tsi_chunks_grid(&builder->arena, &shape, &chunks, x->dtype, TSI_CHUNKS_EVEN, &grid,
                           &error) == TESS_OK
               ? tsi_array_view(builder, x, &view, &grid)
               : tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
}
