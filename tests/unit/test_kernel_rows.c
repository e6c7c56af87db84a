// SPDX-License-Identifier: Apache-2.0
//
// Sums of rows that are read where they are have the bits of a sum's fold, on every instruction
// set. Rows have gaps between them that nobody may look at, and start where no register is aligned.

#include <criterion/criterion.h>
#include <string.h>

#include "engine/kernel/kernel.h"
#include "tests/support/kernel_case.h"

#define COUNT 9000

static uint64_t memory[2][COUNT];
static uint64_t row[COUNT];
static double folded[2][COUNT];

struct shape {
    int64_t rows;
    int64_t columns;
    int64_t gap; // elements between rows
};

// One row after the other, each scaled first and then folded.
static void
fold_stored(const struct tsi_kernel_table *table, tess_dtype dtype, const struct shape *shape,
            bool is_down, const struct tsi_kernel_rows *x, double *acc)
{
    const struct tsi_kernel_reduction *sum = &table->reduction[TSI_REDUCE_SUM][dtype];
    const struct tsi_fold_index index = {0};
    const size_t bytes = tess_dtype_bytes(dtype);
    for (int64_t i = 0; i < shape->rows; i++) {
        struct tsi_scalar scale = tsi_scalar_from_f64(dtype, x->factor);
        if (x->scales != NULL) {
            memcpy(&scale, (const char *)x->scales + i * x->scale_step, bytes);
        }
        tsi_kernel_fill(shape->columns, row, bytes, scale);
        const void *const data = (const char *)x->data + i * x->step;
        table->map[TSI_OP_MULTIPLY][dtype](shape->columns, row, data, x->is_square ? data : row,
                                           NULL);
        void *planes[1] = {is_down ? acc : acc + i};
        (is_down ? sum->down : sum->across)(1, shape->columns, row, planes, &index);
    }
}

// With `has_more`, rows are scaled if they are folded down, and prefetched otherwise. Across rows,
// forms 1 and 2 take squares and multiples.
static void
check_form(const struct tsi_kernel_table *table, tess_dtype dtype, const struct shape *shape,
           bool is_down, bool has_more, int form)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(dtype);
    const int64_t kept = is_down ? shape->columns : shape->rows;
    const struct tsi_kernel_rows x = {.data = (const char *)memory[0] + bytes,
                                      .step = (shape->columns + shape->gap) * bytes,
                                      .ahead = has_more ? INT64_C(1) << 40 : 0,
                                      .is_square = !is_down && form == 1,
                                      .factor = !is_down && form == 2 ? -0.75 : 1,
                                      .scales = has_more && is_down ? memory[1] : NULL,
                                      .scale_step = 3 * bytes};
    for (int64_t i = 0; i < kept; i++) {
        folded[0][i] = folded[1][i] = 0.25 * (double)i;
    }
    fold_stored(table, dtype, shape, is_down, &x, folded[0]);
    const struct tsi_kernel_sum *sum = &table->sum[dtype];
    (is_down ? sum->down : sum->across)(shape->rows, shape->columns, &x, folded[1]);
    for (int64_t i = 0; i < kept; i++) {
        cr_assert(kernel_case_same(TESS_F64, &folded[0][i], &folded[1][i]),
                  "%s %s %lldx%lld, down %d, more %d: accumulator %lld is %.17g, not %.17g",
                  table->isa, tess_dtype_name(dtype), (long long)shape->rows,
                  (long long)shape->columns, is_down, has_more, (long long)i, folded[1][i],
                  folded[0][i]);
    }
}

static void
check_shape(const struct tsi_kernel_table *table, tess_dtype dtype, const struct shape *shape)
{
    for (int which = 0; which < 12; which++) {
        check_form(table, dtype, shape, (which & 1) != 0, (which & 2) != 0, which / 4);
    }
}

Test(kernel_rows, folds_have_the_bits_of_a_sum_that_is_stored)
{
    static const struct shape shapes[] = {{0, 20, 0},   {1, 0, 0},    {1, 1, 0},    {3, 7, 2},
                                          {2, 15, 1},   {5, 16, 3},   {4, 17, 0},   {7, 31, 1},
                                          {33, 64, 5},  {70, 40, 60}, {6, 333, 11}, {1, 2048, 0},
                                          {2, 2049, 7}, {1, 4500, 0}, {3, 1501, 9}, {4, 752, 3},
                                          {16, 16, 0},  {16, 17, 0},  {17, 47, 0},  {9, 125, 0}};
    const struct tsi_kernel_table *table;
    for (int t = 0; (table = tsi_kernel_of(t)) != NULL; t++) {
        for (int type = TESS_F32; type <= TESS_F64; type++) {
            for (int values = KERNEL_VALUES_ANY; values <= KERNEL_VALUES_FINITE; values++) {
                const enum kernel_values kind = (enum kernel_values)values;
                kernel_case_fill(kind, (tess_dtype)type, COUNT, memory[0], 5);
                kernel_case_fill(kind, (tess_dtype)type, COUNT, memory[1], 6);
                for (size_t s = 0; s < sizeof shapes / sizeof *shapes; s++) {
                    check_shape(table, (tess_dtype)type, &shapes[s]);
                }
            }
        }
    }
}

Test(kernel_rows, only_floats_have_them)
{
    for (int type = TESS_BOOL; type < TESS_DTYPE_COUNT; type++) {
        const bool is_float = type == TESS_F32 || type == TESS_F64;
        cr_assert_eq(tsi_kernel()->sum[type].across != NULL, is_float);
        cr_assert_eq(tsi_kernel()->sum[type].down != NULL, is_float);
    }
}
