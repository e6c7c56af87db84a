// SPDX-License-Identifier: Apache-2.0
//
// Only products of a matrix and a vector are divided, since the size of a band could select another
// kernel for the others (engine/kernel/matmul.c).

#include "engine/program/product.h"

#include "engine/base/number.h"
#include "engine/base/product_block.h"

enum {
    INNER = 2,
    STREAMS = 8,   // rows that the kernel reads side by side
    SMALL_MAX = 4, // the longest axes of a right operand that has a kernel of its own
};

int64_t
tsi_product_band_rows(const struct tsi_chunk_op *op, int axis)
{
    const struct tsi_axis *axes = op->loop.axis;
    if (op->loop.ndim != 3 || (op->dtype != TESS_F32 && op->dtype != TESS_F64) ||
        (axes[0].size != 1 && axes[1].size != 1)) {
        return 0;
    }
    if (axis != INNER) {
        return axis == 0 || tsi_axis_chunk_size_min(&axes[INNER]) > SMALL_MAX ? STREAMS : 0;
    }
    // A chunk of one column is a dot product, which has longer blocks.
    const struct tsi_axis *row = &axes[axes[0].size == 1];
    return tsi_product_block_rows(tsi_axis_chunk_size_min(row) > 1 ? row->size : 1,
                                  (int64_t)tess_dtype_bytes((tess_dtype)op->dtype));
}

int64_t
tsi_product_group_rows(const struct tsi_chunk_op *op)
{
    enum { GROUP_ROWS_MIN = 512, GROUP_BLOCKS_MIN = 8 };
    const int i = op->loop.ndim - 3;
    const struct tsi_axis *axes = &op->loop.axis[i];
    const int side = axes[0].size == 1;
    if ((op->dtype != TESS_F32 && op->dtype != TESS_F64) || side == (axes[1].size == 1)) {
        return 0;
    }
    const struct tsi_index_map *matrix = &op->inputs[side].map;
    int outer = 0;
    while (outer < matrix->ndim - 1 && matrix->axis[outer].axis < i) {
        outer++;
    }
    const int64_t block =
        tsi_product_block_rows(axes[side].size, (int64_t)tess_dtype_bytes((tess_dtype)op->dtype));
    const int64_t rows = tsi_number_larger(GROUP_ROWS_MIN, GROUP_BLOCKS_MIN * block);
    return matrix->axis[outer].axis == i + INNER && tsi_axis_chunk_size_max(&axes[INNER]) > rows
               ? rows
               : 0;
}
