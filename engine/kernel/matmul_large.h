// SPDX-License-Identifier: Apache-2.0
//
// Large products of floats, which the threads of a team can share in any way.

#ifndef TSI_KERNEL_MATMUL_LARGE_H
#define TSI_KERNEL_MATMUL_LARGE_H

#include "engine/kernel/matmul.h"

// Whether one product of floats is large enough, and the processor has the instructions.
bool tsi_matmul_large_takes(const struct tsi_kernel_stack *one);

// Computes it. Fails with TESS_ENOMEM.
tess_status tsi_matmul_large(const struct tsi_kernel_stack *one, struct tsi_error *error);

// Parts begin at multiples of these, which are multiples of the tiles of all instruction sets.
enum { TSI_MATMUL_PART_ROWS = 24, TSI_MATMUL_PART_COLUMNS = 48 };

// The most that is packed at once: rows of the left operand, indices of the inner axis, and bytes
// of a row of the right operand. Only the depth affects the result.
enum { TSI_MATMUL_PACKED_ROWS = 1032, TSI_MATMUL_DEPTH = 384, TSI_MATMUL_PACKED_ROW_BYTES = 1920 };

// A rectangle of the result, with at most TSI_MATMUL_PACKED_ROWS rows.
struct tsi_matmul_part {
    int64_t row;
    int64_t rows;
    int64_t column;
    int64_t columns;
    int64_t packed_columns; // a multiple of the columns of a tile
    void *left;             // room for the rows, rounded up to a tile, at the full depth
    void *right;            // room for `packed_columns` at the full depth
};

// Computes a part of one product. If that is symmetric, elements above the diagonal are undefined.
typedef void tsi_matmul_part_loop(const struct tsi_kernel_stack *one,
                                  const struct tsi_matmul_part *part);
tsi_matmul_part_loop tsi_isa_matmul_large_baseline, tsi_isa_matmul_large_avx2,
    tsi_isa_matmul_large_avx512;

#endif
