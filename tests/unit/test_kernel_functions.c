// SPDX-License-Identifier: Apache-2.0
//
// The mathematical functions that have an easy and a hard form: their errors over many ranges, and
// their bits on every instruction set and among any neighbours. The oracle is the C library in long
// double.

#include <criterion/criterion.h>
#include <math.h>
#include <string.h>

#include "engine/kernel/kernel.h"
#include "tests/support/kernel_case.h"
#include "tests/support/random.h"

#define COUNT 2003
#define RANGES 8

struct function {
    enum tsi_op op;
    long double (*of_one)(long double);
    long double (*of_two)(long double, long double);
};

static const struct function functions[] = {
    {TSI_OP_EXP, expl, NULL},     {TSI_OP_EXP2, exp2l, NULL},   {TSI_OP_EXPM1, expm1l, NULL},
    {TSI_OP_SINH, sinhl, NULL},   {TSI_OP_COSH, coshl, NULL},   {TSI_OP_TANH, tanhl, NULL},
    {TSI_OP_LOG, logl, NULL},     {TSI_OP_LOG2, log2l, NULL},   {TSI_OP_LOG10, log10l, NULL},
    {TSI_OP_LOG1P, log1pl, NULL}, {TSI_OP_ASIN, asinl, NULL},   {TSI_OP_ACOS, acosl, NULL},
    {TSI_OP_ATAN, atanl, NULL},   {TSI_OP_ATAN2, NULL, atan2l}, {TSI_OP_HYPOT, NULL, hypotl},
    {TSI_OP_POWER, NULL, powl},   {TSI_OP_TAN, tanl, NULL},     {TSI_OP_ASINH, asinhl, NULL},
    {TSI_OP_ACOSH, acoshl, NULL}, {TSI_OP_ATANH, atanhl, NULL},
};
#define FUNCTIONS ((int)(sizeof(functions) / sizeof(*functions)))

static double
argument(struct test_random *state, int range)
{
    static const double corners[] = {
        0,    1,         2,         3,        4,        5,       0.5,        0x1p-5,   10,
        20,   87,        88,        104,      256,      257,     660,        710,      1000,
        1e15, 0x1p-1074, 0x1p-1022, 0x1p-149, 0x1p-480, 0x1p480, 0x1.8p1023, INFINITY, NAN};
    const uint64_t bits = test_random_bits(state);
    const double unit = (double)(test_random_bits(state) >> 11) * 0x1p-53;
    const double sizes[RANGES] = {unit,
                                  unit * 12,
                                  unit * 300,
                                  0.9 + unit * 0.2,
                                  1 - ldexp(unit, -(int)(bits % 50)),
                                  ldexp(1 + unit, (int)(bits % 72) - 60),
                                  ldexp(1 + unit, (int)(bits % 2098) - 1074),
                                  corners[bits % (sizeof(corners) / sizeof(*corners))]};
    return bits >> 62 == 0 ? -sizes[range] : sizes[range];
}

static void
fill(tess_dtype dtype, void *out, int range, struct test_random *state)
{
    for (int i = 0; i < COUNT; i++) {
        const double x = argument(state, range);
        if (dtype == TESS_F32) {
            ((float *)out)[i] = (float)x;
        } else {
            ((double *)out)[i] = x;
        }
    }
}

// The largest errors of the easy forms in float64.
static const double easy_ulps[] = {
    [TSI_OP_EXP] = 0.67,   [TSI_OP_EXP2] = 0.56,   [TSI_OP_EXPM1] = 0.503, [TSI_OP_SINH] = 0.503,
    [TSI_OP_COSH] = 0.502, [TSI_OP_TANH] = 0.503,  [TSI_OP_LOG] = 0.69,    [TSI_OP_LOG2] = 0.56,
    [TSI_OP_LOG10] = 0.56, [TSI_OP_LOG1P] = 0.57,  [TSI_OP_ASIN] = 0.73,   [TSI_OP_ACOS] = 0.73,
    [TSI_OP_ATAN] = 0.73,  [TSI_OP_ATAN2] = 0.73,  [TSI_OP_HYPOT] = 0.501, [TSI_OP_POWER] = 0.6,
    [TSI_OP_TAN] = 0.61,   [TSI_OP_ASINH] = 0.505, [TSI_OP_ACOSH] = 0.505, [TSI_OP_ATANH] = 0.505,
};

// SLEEF computes some extreme cases, and is less accurate where its result is subnormal.
static double
allowed_ulps(enum tsi_op op, tess_dtype dtype, double x, double y, long double exact)
{
    if (dtype == TESS_F32) {
        return op != TSI_OP_EXP ? 0.501 : 0.53;
    }
    const bool is_easy = fmin(fabs(x), fabs(y)) > 0x1p-400 && fmax(fabs(x), fabs(y)) < 256 &&
                         fabsl(exact) > 0x1p-900L && fabsl(exact) < 0x1p900L;
    return is_easy ? easy_ulps[op] : fabsl(exact) < 0x1p-1021L ? 1.5 : 1.0;
}

static void
check(const struct function *f, tess_dtype dtype, const void *x, const void *y)
{
    static double wanted[COUNT];
    static double got[COUNT];
    const char *name = tsi_op_row(f->op)->name;
    const size_t bytes = tess_dtype_bytes(dtype);
    tsi_kernel()->map[f->op][dtype](COUNT, wanted, x, y, NULL);
    for (int i = 0; i < COUNT; i++) {
        const double a = kernel_case_float(dtype, x, i);
        const double b = kernel_case_float(dtype, y, i);
        const double z = kernel_case_float(dtype, wanted, i);
        const long double exact = f->of_one != NULL ? f->of_one(a) : f->of_two(a, b);
        if (!(kernel_case_ulps(dtype, z, exact) <= allowed_ulps(f->op, dtype, a, b, exact)) ||
            (!isnan(z) && (signbit(z) != 0) != (signbit(exact) != 0))) {
            cr_assert_fail("%s(%a, %a) in %s = %a, not %La", name, a, b, tess_dtype_name(dtype), z,
                           exact);
        }
    }
    // In place, and shifted against the registers.
    const struct tsi_kernel_table *table;
    for (int t = 0; (table = tsi_kernel_of(t)) != NULL; t++) {
        const size_t skip = (size_t)(t + 1) * bytes;
        char *to = (char *)got + skip;
        memcpy(got, x, COUNT * bytes);
        table->map[f->op][dtype](COUNT - t - 1, to, to, (const char *)y + skip, NULL);
        cr_assert_eq(memcmp(to, (char *)wanted + skip, COUNT * bytes - skip), 0, "%s: %s in %s",
                     table->isa, name, tess_dtype_name(dtype));
    }
}

Test(kernel_functions, are_accurate_and_the_same_on_every_instruction_set)
{
    static double x[COUNT];
    static double y[COUNT];
    struct test_random state = {.state = 1};
    for (int which = 0; which < 2 * FUNCTIONS; which++) {
        const struct function *f = &functions[which / 2];
        const tess_dtype dtype = which % 2 == 0 ? TESS_F32 : TESS_F64;
        for (int range = 0; range < (f->of_one != NULL ? RANGES : RANGES * RANGES); range++) {
            fill(dtype, x, range % RANGES, &state);
            fill(dtype, y, range / RANGES, &state);
            check(f, dtype, x, y);
        }
    }
}

// The last round mixes all exponents in one span.
Test(kernel_functions, powers_by_halves_are_accurate_and_independent_of_their_neighbours)
{
    static const double exponents[] = {-2.5, -1.5, -0.5, 1.5, 2.5, 3, 0.3};
    static double x[COUNT];
    static double y[COUNT];
    struct test_random state = {.state = 2};
    for (int which = 0; which < 6 * 2 * RANGES; which++) {
        const tess_dtype dtype = which % 2 == 0 ? TESS_F32 : TESS_F64;
        const size_t bytes = tess_dtype_bytes(dtype);
        const int round = which / (2 * RANGES);
        fill(dtype, x, which / 2 % RANGES, &state);
        for (size_t i = 0; i < COUNT; i++) {
            const double exponent =
                exponents[round < 5 ? round : test_random_between(&state, 0, 6)];
            tsi_kernel_fill(1, (char *)y + i * bytes, bytes, tsi_scalar_from_f64(dtype, exponent));
        }
        check(&(struct function){TSI_OP_POWER, NULL, powl}, dtype, x, y);
    }
}

Test(kernel_functions, exact_results_are_exact)
{
    double power = 1;
    for (int n = 0; n <= 22; n++, power *= 10) {
        const double x[] = {power, ldexp(1, 40 * n - 400), 10, n, 3 * n, 4 * n, 40 * n - 400};
        double y[5];
        tsi_kernel()->map[TSI_OP_LOG10][TESS_F64](1, &y[0], &x[0], NULL, NULL);
        tsi_kernel()->map[TSI_OP_LOG2][TESS_F64](1, &y[1], &x[1], NULL, NULL);
        tsi_kernel()->map[TSI_OP_POWER][TESS_F64](1, &y[2], &x[2], &x[3], NULL);
        tsi_kernel()->map[TSI_OP_HYPOT][TESS_F64](1, &y[3], &x[4], &x[5], NULL);
        tsi_kernel()->map[TSI_OP_EXP2][TESS_F64](1, &y[4], &x[6], NULL, NULL);
        cr_assert(y[0] == n && y[1] == x[6] && y[2] == power && y[3] == 5 * n && y[4] == x[1], "%d",
                  n);
    }
}
