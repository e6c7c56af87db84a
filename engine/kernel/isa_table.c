// SPDX-License-Identifier: Apache-2.0
//
// The table of one instruction set, put together from the files compiled for it, and operations
// that are others in disguise: a kernel of two operands takes the first one twice if there is no
// second.

#include "engine/kernel/isa_loop.h"

TSI_LOOP(logical_not, truth, uint8_t, uint8_t, x == 0)

// The imaginary part of what has none, by the size of elements.
#define IMAG(bytes)                                                                                \
    static void imag_##bytes(int64_t count, void *out, const void *a, const void *b,               \
                             const void *c)                                                        \
    {                                                                                              \
        (void)a;                                                                                   \
        (void)b;                                                                                   \
        (void)c;                                                                                   \
        for (int64_t i = 0; i < count * bytes; i++) {                                              \
            ((uint8_t *)out)[i] = 0;                                                               \
        }                                                                                          \
    }

IMAG(1)
IMAG(2)
IMAG(4)
IMAG(8)

// Copies the kernel of `from` for a type to `to`.
static void
share(struct tsi_kernel_table *table, enum tsi_op to, enum tsi_op from, tess_dtype dtype)
{
    table->map[to][dtype] = table->map[from][dtype];
}

static void
share_all(struct tsi_kernel_table *table)
{
    static const enum tsi_op whole[] = {TSI_OP_FLOOR, TSI_OP_CEIL, TSI_OP_TRUNC, TSI_OP_ROUND};
    for (int dtype = TESS_I8; dtype < TESS_DTYPE_COUNT; dtype++) {
        share(table, TSI_OP_SQUARE, TSI_OP_MULTIPLY, (tess_dtype)dtype);
        share(table, TSI_OP_POSITIVE, TSI_OP_MAXIMUM, (tess_dtype)dtype);
        share(table, TSI_OP_CONJ, TSI_OP_MAXIMUM, (tess_dtype)dtype);
    }
    for (int dtype = TESS_BOOL; dtype < TESS_DTYPE_COUNT; dtype++) {
        const size_t bytes = tess_dtype_bytes((tess_dtype)dtype);
        share(table, TSI_OP_REAL, TSI_OP_MAXIMUM, (tess_dtype)dtype);
        table->map[TSI_OP_IMAG][dtype] = bytes == 1   ? imag_1
                                         : bytes == 2 ? imag_2
                                         : bytes == 4 ? imag_4
                                                      : imag_8;
    }
    for (int dtype = TESS_BOOL; dtype < TESS_F32; dtype++) {
        share(table, TSI_OP_FMIN, TSI_OP_MINIMUM, (tess_dtype)dtype);
        share(table, TSI_OP_FMAX, TSI_OP_MAXIMUM, (tess_dtype)dtype);
        for (size_t i = 0; i < sizeof whole / sizeof *whole; i++) {
            share(table, whole[i], TSI_OP_MAXIMUM, (tess_dtype)dtype);
        }
    }
    share(table, TSI_OP_LOGICAL_AND, TSI_OP_MULTIPLY, TESS_BOOL);
    share(table, TSI_OP_BITWISE_AND, TSI_OP_MULTIPLY, TESS_BOOL);
    share(table, TSI_OP_LOGICAL_OR, TSI_OP_ADD, TESS_BOOL);
    share(table, TSI_OP_BITWISE_OR, TSI_OP_ADD, TESS_BOOL);
    share(table, TSI_OP_LOGICAL_XOR, TSI_OP_NOT_EQUAL, TESS_BOOL);
    share(table, TSI_OP_BITWISE_XOR, TSI_OP_NOT_EQUAL, TESS_BOOL);
    table->map[TSI_OP_LOGICAL_NOT][TESS_BOOL] = logical_not_truth;
    table->map[TSI_OP_BITWISE_INVERT][TESS_BOOL] = logical_not_truth;
}

void
TSI_ISA_NAME(tsi_isa_fill)(struct tsi_kernel_table *table)
{
    table->isa = TSI_ISA_TEXT(TSI_ISA);
    TSI_ISA_NAME(tsi_isa_fill_map)(table);
    TSI_ISA_NAME(tsi_isa_fill_wave)(table);
    TSI_ISA_NAME(tsi_isa_fill_exp)(table);
    TSI_ISA_NAME(tsi_isa_fill_log)(table);
    TSI_ISA_NAME(tsi_isa_fill_power)(table);
    TSI_ISA_NAME(tsi_isa_fill_arc)(table);
    TSI_ISA_NAME(tsi_isa_fill_single)(table);
    TSI_ISA_NAME(tsi_isa_fill_sleef)(table);
    TSI_ISA_NAME(tsi_isa_fill_round)(table);
    TSI_ISA_NAME(tsi_isa_fill_bits)(table);
    TSI_ISA_NAME(tsi_isa_fill_quotient)(table);
    TSI_ISA_NAME(tsi_isa_fill_float)(table);
    TSI_ISA_NAME(tsi_isa_fill_series)(table);
    TSI_ISA_NAME(tsi_isa_fill_error)(table);
    TSI_ISA_NAME(tsi_isa_fill_gamma)(table);
    TSI_ISA_NAME(tsi_isa_fill_cast)(table);
    TSI_ISA_NAME(tsi_isa_fill_source)(table);
    TSI_ISA_NAME(tsi_isa_fill_random)(table);
    TSI_ISA_NAME(tsi_isa_fill_fold_sum)(table);
    TSI_ISA_NAME(tsi_isa_fill_fold_rows)(table);
    TSI_ISA_NAME(tsi_isa_fill_fold_drawn)(table);
    TSI_ISA_NAME(tsi_isa_fill_fold_var)(table);
    TSI_ISA_NAME(tsi_isa_fill_fold_order)(table);
    TSI_ISA_NAME(tsi_isa_fill_fold_nan)(table);
    TSI_ISA_NAME(tsi_isa_fill_fold_logic)(table);
    TSI_ISA_NAME(tsi_isa_fill_matmul)(table);
    TSI_ISA_NAME(tsi_isa_fill_transpose)(table);
    TSI_ISA_NAME(tsi_isa_fill_narrow)(table);
    share_all(table);
}
