// SPDX-License-Identifier: Apache-2.0
//
// Every element-wise kernel of every instruction set against the oracle, one element at a time,
// over the awkward values of its type. Only the mathematical functions may be off, by what they
// promise.

#include <criterion/criterion.h>
#include <float.h>
#include <math.h>
#include <string.h>

#include "engine/base/op.h"
#include "engine/kernel/kernel.h"
#include "tests/support/eval_function.h"
#include "tests/support/kernel_case.h"

#define COUNT 3000

static uint64_t memory[4][COUNT];

// The most ulps that a function may be off by. Those of a sum's logarithm are of its larger
// operand.
static double
allowed_ulps(enum tsi_op op, tess_dtype dtype)
{
    if (op == TSI_OP_POWER && dtype == TESS_F32) {
        return 1.7;
    }
    return op == TSI_OP_ATAN2 ? 1.4 : op == TSI_OP_LOGADDEXP ? 2.0 : 1.02;
}

static bool
is_near(enum tsi_op op, tess_dtype dtype, double got, double x, double y)
{
    const long double exact = test_function_exact(op, x, y);
    if ((op == TSI_OP_LOGADDEXP || op == TSI_OP_LOGADDEXP2) && isfinite(got)) {
        const double unit = dtype == TESS_F32 ? FLT_EPSILON : DBL_EPSILON;
        return fabsl(got - exact) <= 2 * unit * fmax(fabs(x), fmax(fabs(y), 1));
    }
    return kernel_case_ulps(dtype, got, exact) <= allowed_ulps(op, dtype);
}

static tess_dtype
operand_dtype(enum tsi_op op, tess_dtype dtype, int operand)
{
    return op == TSI_OP_WHERE && operand == 0 ? TESS_BOOL : dtype;
}

static bool
is_right(enum tsi_op op, tess_dtype dtype, tess_dtype result, int64_t i)
{
    struct test_value x[3] = {{0}};
    for (int k = 0; k < tsi_op_row(op)->arity; k++) {
        const tess_dtype of = operand_dtype(op, dtype, k);
        x[k] = test_value_read(of, (const char *)memory[k] + (size_t)i * tess_dtype_bytes(of));
    }
    const char *got = (const char *)memory[3] + (size_t)i * tess_dtype_bytes(result);
    if (test_function_rounds(op) && test_value_is_float(dtype)) {
        return is_near(op, dtype, test_value_read(result, got).f, x[0].f, x[1].f);
    }
    char wanted[8];
    test_value_write(test_value_map(op, x), wanted);
    return kernel_case_same(result, got, wanted);
}

static void
check_map(const struct tsi_kernel_table *table, enum tsi_op op, tess_dtype dtype,
          enum kernel_values values)
{
    const tess_dtype result = tsi_op_result_dtype(op, dtype);
    for (int k = 0; k < 3; k++) {
        kernel_case_fill(values, operand_dtype(op, dtype, k), COUNT, memory[k], (uint64_t)k + 11);
    }
    const int arity = tsi_op_row(op)->arity;
    table->map[op][dtype](COUNT, memory[3], memory[0], arity > 1 ? memory[1] : NULL,
                          arity > 2 ? memory[2] : NULL);
    for (int64_t i = 0; i < COUNT; i++) {
        cr_assert(is_right(op, dtype, result, i), "%s %s %s: element %lld of values %d", table->isa,
                  tsi_op_row(op)->name, tess_dtype_name(dtype), (long long)i, (int)values);
    }
}

// Whether some operands compute in `dtype`.
static bool
is_defined(enum tsi_op op, tess_dtype dtype)
{
    for (int met = TESS_BOOL; met < TESS_DTYPE_COUNT; met++) {
        if (tsi_op_compute_dtype(op, (tess_dtype)met) == dtype) {
            return true;
        }
    }
    return false;
}

Test(kernel_map, every_operation_is_there_for_the_types_it_computes_in)
{
    const struct tsi_kernel_table *table;
    for (int t = 0; (table = tsi_kernel_of(t)) != NULL; t++) {
        for (int op = 0; op < TSI_OP_COUNT; op++) {
            for (int dtype = TESS_NONE; dtype < TESS_DTYPE_COUNT; dtype++) {
                const bool wanted =
                    dtype != TESS_NONE && is_defined((enum tsi_op)op, (tess_dtype)dtype);
                cr_assert((table->map[op][dtype] != NULL) == wanted, "%s %s %s", table->isa,
                          tsi_op_row((enum tsi_op)op)->name, tess_dtype_name((tess_dtype)dtype));
            }
        }
    }
}

// The special functions are compared with SciPy in
// tests/python/array/ops/elementwise/test_special.py.
Test(kernel_map, computes_what_the_oracle_computes)
{
    const struct tsi_kernel_table *table;
    for (int t = 0; (table = tsi_kernel_of(t)) != NULL; t++) {
        for (int op = 0; op < TSI_OP_COUNT; op++) {
            const bool is_special = op >= TSI_OP_ERF && op <= TSI_OP_LOGIT;
            for (int dtype = TESS_BOOL; dtype < TESS_DTYPE_COUNT; dtype++) {
                if (table->map[op][dtype] != NULL && !is_special) {
                    check_map(table, (enum tsi_op)op, (tess_dtype)dtype, KERNEL_VALUES_ANY);
                    check_map(table, (enum tsi_op)op, (tess_dtype)dtype, KERNEL_VALUES_SMALL);
                }
            }
        }
    }
}

Test(kernel_map, may_write_over_an_operand_of_the_same_size)
{
    const struct tsi_kernel_table *table;
    static double x[COUNT];
    static double y[COUNT];
    static double wanted[COUNT];
    for (int t = 0; (table = tsi_kernel_of(t)) != NULL; t++) {
        for (int op = 0; op < TSI_OP_COUNT; op++) {
            if (table->map[op][TESS_F64] == NULL || tsi_op_row((enum tsi_op)op)->arity > 2 ||
                tsi_op_row((enum tsi_op)op)->result != TSI_RESULT_SAME) {
                continue;
            }
            kernel_case_fill(KERNEL_VALUES_FINITE, TESS_F64, COUNT, x, 1);
            kernel_case_fill(KERNEL_VALUES_FINITE, TESS_F64, COUNT, y, 2);
            table->map[op][TESS_F64](COUNT, wanted, x, y, NULL);
            table->map[op][TESS_F64](COUNT, y, x, y, NULL);
            for (int i = 0; i < COUNT; i++) {
                cr_assert(kernel_case_same(TESS_F64, &y[i], &wanted[i]), "%s %s second", table->isa,
                          tsi_op_row((enum tsi_op)op)->name);
            }
            kernel_case_fill(KERNEL_VALUES_FINITE, TESS_F64, COUNT, y, 2);
            table->map[op][TESS_F64](COUNT, x, x, y, NULL);
            for (int i = 0; i < COUNT; i++) {
                cr_assert(kernel_case_same(TESS_F64, &x[i], &wanted[i]), "%s %s first", table->isa,
                          tsi_op_row((enum tsi_op)op)->name);
            }
        }
    }
}

Test(kernel_map, takes_any_byte_but_zero_as_true)
{
    const uint8_t x[4] = {0, 2, 255, 0};
    const uint8_t y[4] = {4, 0, 1, 0};
    const uint8_t disjunction[4] = {1, 1, 1, 0};
    const uint8_t conjunction[4] = {0, 0, 1, 0};
    const uint8_t equality[4] = {0, 0, 1, 1};
    const struct tsi_kernel_table *table;
    for (int t = 0; (table = tsi_kernel_of(t)) != NULL; t++) {
        uint8_t out[4];
        table->map[TSI_OP_ADD][TESS_BOOL](4, out, x, y, NULL);
        cr_assert(memcmp(out, disjunction, 4) == 0);
        table->map[TSI_OP_MULTIPLY][TESS_BOOL](4, out, x, y, NULL);
        cr_assert(memcmp(out, conjunction, 4) == 0);
        table->map[TSI_OP_EQUAL][TESS_BOOL](4, out, x, y, NULL);
        cr_assert(memcmp(out, equality, 4) == 0);
    }
}

// Dense arguments: the bound of 1 ulp is what the public header promises.
static void
check_function(enum tsi_op op, tess_dtype dtype, double low, double high)
{
    static double x[COUNT];
    static double y[COUNT];
    static float narrow[COUNT];
    const struct tsi_kernel_table *table = tsi_kernel();
    double worst = 0;
    for (int part = 0; part < 40; part++) {
        for (int i = 0; i < COUNT; i++) {
            x[i] = low + (high - low) * ((double)(part * COUNT + i) / (40.0 * COUNT));
        }
        if (dtype == TESS_F32) {
            table->cast[TESS_F64][TESS_F32](COUNT, narrow, x);
            table->cast[TESS_F32][TESS_F64](COUNT, x, narrow);
            table->map[op][TESS_F32](COUNT, narrow, narrow, NULL, NULL);
            table->cast[TESS_F32][TESS_F64](COUNT, y, narrow);
        } else {
            table->map[op][TESS_F64](COUNT, y, x, NULL, NULL);
        }
        for (int i = 0; i < COUNT; i++) {
            const long double exact = test_function_exact(op, x[i], 0);
            worst = fmax(worst, kernel_case_ulps(dtype, y[i], exact));
        }
    }
    cr_assert(worst <= (dtype == TESS_F32 ? 0.6 : 1.02), "%s of %s from %g to %g: %g ulp",
              tsi_op_row(op)->name, tess_dtype_name(dtype), low, high, worst);
}

Test(kernel_map, mathematical_functions_are_within_one_ulp)
{
    static const struct {
        enum tsi_op op;
        double low;
        double high;
    } ranges[] = {
        {TSI_OP_EXP, -104, -86},       {TSI_OP_EXP, -2, 2},
        {TSI_OP_EXP, -746, 710},       {TSI_OP_LOG, 0, 4},
        {TSI_OP_LOG, 0, 1e-300},       {TSI_OP_LOG, 0.999, 1.001},
        {TSI_OP_SIN, -7, 7},           {TSI_OP_SIN, -1e6, 1e9},
        {TSI_OP_SIN, 1e18, 9e18},      {TSI_OP_COS, -7, 7},
        {TSI_OP_COS, -1e6, 1e9},       {TSI_OP_COS, 1e18, 9e18},
        {TSI_OP_TAN, -7, 7},           {TSI_OP_TAN, -1e6, 1e9},
        {TSI_OP_TAN, 1e18, 9e18},      {TSI_OP_ASIN, -1, 1},
        {TSI_OP_ACOS, -1, 1},          {TSI_OP_ATAN, -3, 3},
        {TSI_OP_ATAN, -1e9, 1e9},      {TSI_OP_SINH, -3, 3},
        {TSI_OP_SINH, -711, 711},      {TSI_OP_SINH, -1e-7, 1e-7},
        {TSI_OP_COSH, -3, 3},          {TSI_OP_COSH, -711, 711},
        {TSI_OP_TANH, -3, 3},          {TSI_OP_TANH, -30, 30},
        {TSI_OP_TANH, -1e-7, 1e-7},    {TSI_OP_ASINH, -3, 3},
        {TSI_OP_ASINH, -1e20, 1e20},   {TSI_OP_ASINH, 0, 1.7e308},
        {TSI_OP_ASINH, -1e-7, 1e-7},   {TSI_OP_ACOSH, 1, 3},
        {TSI_OP_ACOSH, 1, 1.7e308},    {TSI_OP_ATANH, -1, 1},
        {TSI_OP_ATANH, -1e-7, 1e-7},   {TSI_OP_EXP2, -2, 2},
        {TSI_OP_EXP2, -1080, 1025},    {TSI_OP_EXPM1, -2, 2},
        {TSI_OP_EXPM1, -50, 710},      {TSI_OP_EXPM1, -1e-15, 1e-15},
        {TSI_OP_LOG1P, -1, 3},         {TSI_OP_LOG1P, 0, 1.7e308},
        {TSI_OP_LOG1P, -1e-15, 1e-15}, {TSI_OP_LOG2, 0, 4},
        {TSI_OP_LOG2, 0.999, 1.001},   {TSI_OP_LOG10, 0, 4},
        {TSI_OP_LOG10, 1e20, 1e30},    {TSI_OP_CBRT, -8, 8},
        {TSI_OP_CBRT, -1e300, 1e300},  {TSI_OP_CBRT, 0, 1e-310},
        {TSI_OP_SINC, -3, 3},          {TSI_OP_SINC, 0, 1e7},
        {TSI_OP_I0, -30, 30},          {TSI_OP_I0, 0, 715},
    };
    for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
        check_function(ranges[i].op, TESS_F32, ranges[i].low, ranges[i].high);
        check_function(ranges[i].op, TESS_F64, ranges[i].low, ranges[i].high);
    }
}

Test(kernel_map, an_empty_run_touches_nothing)
{
    const struct tsi_kernel_table *table = tsi_kernel();
    for (int op = 0; op < TSI_OP_COUNT; op++) {
        for (int dtype = TESS_BOOL; dtype < TESS_DTYPE_COUNT; dtype++) {
            if (table->map[op][dtype] != NULL) {
                table->map[op][dtype](0, NULL, NULL, NULL, NULL);
            }
        }
    }
}
