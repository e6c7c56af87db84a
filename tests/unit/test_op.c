// SPDX-License-Identifier: Apache-2.0
//
// What operations and reductions do to element types, against tables written by hand.

#include "engine/base/op.h"

#include <criterion/criterion.h>
#include <string.h>

#include "engine/base/dtype.h"

#define LIKE TESS_NONE // a result of the compute type

// Every operation by its name, arity, and the compute type of bool, int32, uint64, float32.
static const struct {
    enum tsi_op op;
    const char *name;
    int arity;
    tess_dtype of_bool;
    tess_dtype of_i32;
    tess_dtype of_u64;
    tess_dtype of_f32;
    tess_dtype result;
} ops[] = {
    {TSI_OP_ADD, "add", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_SUBTRACT, "subtract", 2, TESS_NONE, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_MULTIPLY, "multiply", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_DIVIDE, "divide", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_POWER, "power", 2, TESS_I8, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_MINIMUM, "minimum", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_MAXIMUM, "maximum", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_NEGATIVE, "negative", 1, TESS_NONE, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_ABS, "abs", 1, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_SQRT, "sqrt", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_EXP, "exp", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_LOG, "log", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_SIN, "sin", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_COS, "cos", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_EQUAL, "equal", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, TESS_BOOL},
    {TSI_OP_NOT_EQUAL, "not_equal", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, TESS_BOOL},
    {TSI_OP_LESS, "less", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, TESS_BOOL},
    {TSI_OP_LESS_EQUAL, "less_equal", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, TESS_BOOL},
    {TSI_OP_GREATER, "greater", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, TESS_BOOL},
    {TSI_OP_GREATER_EQUAL, "greater_equal", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, TESS_BOOL},
    {TSI_OP_WHERE, "where", 3, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_TAN, "tan", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ASIN, "asin", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ACOS, "acos", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ATAN, "atan", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ATAN2, "atan2", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_SINH, "sinh", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_COSH, "cosh", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_TANH, "tanh", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ASINH, "asinh", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ACOSH, "acosh", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ATANH, "atanh", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_HYPOT, "hypot", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_EXP2, "exp2", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_EXPM1, "expm1", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_LOG1P, "log1p", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_LOG2, "log2", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_LOG10, "log10", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_LOGADDEXP, "logaddexp", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_CBRT, "cbrt", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_SQUARE, "square", 1, TESS_I8, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_RECIPROCAL, "reciprocal", 1, TESS_I8, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_FLOOR_DIVIDE, "floor_divide", 2, TESS_I8, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_REMAINDER, "remainder", 2, TESS_I8, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_POSITIVE, "positive", 1, TESS_NONE, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_SIGN, "sign", 1, TESS_NONE, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_FLOOR, "floor", 1, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_CEIL, "ceil", 1, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_TRUNC, "trunc", 1, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_ROUND, "round", 1, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_CLIP, "clip", 3, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_COPYSIGN, "copysign", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_NEXTAFTER, "nextafter", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_SIGNBIT, "signbit", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, TESS_BOOL},
    {TSI_OP_ISFINITE, "isfinite", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, TESS_BOOL},
    {TSI_OP_ISINF, "isinf", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, TESS_BOOL},
    {TSI_OP_ISNAN, "isnan", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, TESS_BOOL},
    {TSI_OP_LOGICAL_AND, "logical_and", 2, TESS_BOOL, TESS_BOOL, TESS_BOOL, TESS_BOOL, LIKE},
    {TSI_OP_LOGICAL_OR, "logical_or", 2, TESS_BOOL, TESS_BOOL, TESS_BOOL, TESS_BOOL, LIKE},
    {TSI_OP_LOGICAL_XOR, "logical_xor", 2, TESS_BOOL, TESS_BOOL, TESS_BOOL, TESS_BOOL, LIKE},
    {TSI_OP_LOGICAL_NOT, "logical_not", 1, TESS_BOOL, TESS_BOOL, TESS_BOOL, TESS_BOOL, LIKE},
    {TSI_OP_BITWISE_AND, "bitwise_and", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_NONE, LIKE},
    {TSI_OP_BITWISE_OR, "bitwise_or", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_NONE, LIKE},
    {TSI_OP_BITWISE_XOR, "bitwise_xor", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_NONE, LIKE},
    {TSI_OP_BITWISE_INVERT, "bitwise_invert", 1, TESS_BOOL, TESS_I32, TESS_U64, TESS_NONE, LIKE},
    {TSI_OP_BITWISE_LEFT_SHIFT, "bitwise_left_shift", 2, TESS_I8, TESS_I32, TESS_U64, TESS_NONE,
     LIKE},
    {TSI_OP_BITWISE_RIGHT_SHIFT, "bitwise_right_shift", 2, TESS_I8, TESS_I32, TESS_U64, TESS_NONE,
     LIKE},
    {TSI_OP_REAL, "real", 1, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_IMAG, "imag", 1, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_CONJ, "conj", 1, TESS_I8, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_ANGLE, "angle", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_FMIN, "fmin", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_FMAX, "fmax", 2, TESS_BOOL, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_FMOD, "fmod", 2, TESS_I8, TESS_I32, TESS_U64, TESS_F32, LIKE},
    {TSI_OP_HEAVISIDE, "heaviside", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_GCD, "gcd", 2, TESS_I8, TESS_I32, TESS_U64, TESS_NONE, LIKE},
    {TSI_OP_LCM, "lcm", 2, TESS_I8, TESS_I32, TESS_U64, TESS_NONE, LIKE},
    {TSI_OP_LOGADDEXP2, "logaddexp2", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_SINC, "sinc", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_I0, "i0", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_BITWISE_COUNT, "bitwise_count", 1, TESS_I8, TESS_I32, TESS_U64, TESS_NONE, LIKE},
    {TSI_OP_LDEXP, "ldexp", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_MANTISSA, "mantissa", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_EXPONENT, "exponent", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_FROM_F16, "from_float16", 1, TESS_NONE, TESS_NONE, TESS_NONE, TESS_NONE, TESS_F32},
    {TSI_OP_FROM_BF16, "from_bfloat16", 1, TESS_NONE, TESS_NONE, TESS_NONE, TESS_NONE, TESS_F32},
    {TSI_OP_TO_F16, "to_float16", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, TESS_U16},
    {TSI_OP_TO_BF16, "to_bfloat16", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, TESS_U16},
    {TSI_OP_RANDOM_TAN, "random_tan", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_RANDOM_EXPM1, "random_expm1", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_RANDOM_LOG1P, "random_log1p", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ERF, "erf", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ERFC, "erfc", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ERFCX, "erfcx", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ERFINV, "erfinv", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_ERFCINV, "erfcinv", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_NDTR, "ndtr", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_NDTRI, "ndtri", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_LOG_NDTR, "log_ndtr", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_GAMMA, "gamma", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_GAMMALN, "gammaln", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_RGAMMA, "rgamma", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_DIGAMMA, "digamma", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_BETA, "beta", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_BETALN, "betaln", 2, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
    {TSI_OP_LOGIT, "logit", 1, TESS_F64, TESS_F64, TESS_F64, TESS_F32, LIKE},
};

Test(op, every_operation_is_in_the_table_here)
{
    cr_assert_eq(sizeof ops / sizeof ops[0], TSI_OP_COUNT);
    for (size_t i = 0; i < TSI_OP_COUNT; i++) {
        cr_assert_eq((size_t)ops[i].op, i, "%s", ops[i].name);
    }
}

Test(op, computes_in_the_type_its_row_says)
{
    for (size_t i = 0; i < TSI_OP_COUNT; i++) {
        const struct tsi_op_row *row = tsi_op_row(ops[i].op);
        cr_assert_str_eq(row->name, ops[i].name);
        cr_assert_eq(row->arity, ops[i].arity, "%s", row->name);
        cr_assert(row->flops > 0, "%s", row->name);
        cr_assert_eq(tsi_op_compute_dtype(ops[i].op, TESS_BOOL), ops[i].of_bool, "%s", row->name);
        cr_assert_eq(tsi_op_compute_dtype(ops[i].op, TESS_I32), ops[i].of_i32, "%s", row->name);
        cr_assert_eq(tsi_op_compute_dtype(ops[i].op, TESS_U64), ops[i].of_u64, "%s", row->name);
        cr_assert_eq(tsi_op_compute_dtype(ops[i].op, TESS_F32), ops[i].of_f32, "%s", row->name);
        const tess_dtype of_f64 = ops[i].of_f32 == TESS_F32 ? TESS_F64 : ops[i].of_f32;
        cr_assert_eq(tsi_op_compute_dtype(ops[i].op, TESS_F64), of_f64, "%s", row->name);
        cr_assert_eq(tsi_op_compute_dtype(ops[i].op, TESS_NONE), TESS_NONE, "%s", row->name);
    }
}

Test(op, results_are_of_the_compute_type_or_of_their_own)
{
    for (size_t i = 0; i < TSI_OP_COUNT; i++) {
        for (int dtype = TESS_BOOL; dtype < TESS_DTYPE_COUNT; dtype++) {
            const tess_dtype expected = ops[i].result != LIKE ? ops[i].result : (tess_dtype)dtype;
            cr_assert_eq(tsi_op_result_dtype(ops[i].op, (tess_dtype)dtype), expected, "%s",
                         ops[i].name);
        }
        cr_assert_eq(tsi_op_result_dtype(ops[i].op, TESS_NONE), TESS_NONE);
    }
}

// The result types of a reduction of bool, int8, int64, uint8, uint64, float32, float64.
enum { SAMPLES = 7 };
static const tess_dtype samples[SAMPLES] = {TESS_BOOL, TESS_I8,  TESS_I64, TESS_U8,
                                            TESS_U64,  TESS_F32, TESS_F64};
#define SUMS {TESS_I64, TESS_I64, TESS_I64, TESS_U64, TESS_U64, TESS_F32, TESS_F64}
#define MEANS {TESS_F64, TESS_F64, TESS_F64, TESS_F64, TESS_F64, TESS_F32, TESS_F64}
#define SAME {TESS_BOOL, TESS_I8, TESS_I64, TESS_U8, TESS_U64, TESS_F32, TESS_F64}
#define BOOLS {TESS_BOOL, TESS_BOOL, TESS_BOOL, TESS_BOOL, TESS_BOOL, TESS_BOOL, TESS_BOOL}
#define INDICES {TESS_I64, TESS_I64, TESS_I64, TESS_I64, TESS_I64, TESS_I64, TESS_I64}
static const struct {
    enum tsi_reduction reduction;
    const char *name;
    bool allows_empty;
    tess_dtype result[SAMPLES];
} reductions[] = {
    {TSI_REDUCE_SUM, "sum", true, SUMS},
    {TSI_REDUCE_PROD, "prod", true, SUMS},
    {TSI_REDUCE_MEAN, "mean", true, MEANS},
    {TSI_REDUCE_VAR, "var", true, MEANS},
    {TSI_REDUCE_STD, "std", true, MEANS},
    {TSI_REDUCE_MIN, "min", false, SAME},
    {TSI_REDUCE_MAX, "max", false, SAME},
    {TSI_REDUCE_ANY, "any", true, BOOLS},
    {TSI_REDUCE_ALL, "all", true, BOOLS},
    {TSI_REDUCE_ARGMIN, "argmin", false, INDICES},
    {TSI_REDUCE_ARGMAX, "argmax", false, INDICES},
    {TSI_REDUCE_NANMIN, "nanmin", false, SAME},
    {TSI_REDUCE_NANMAX, "nanmax", false, SAME},
    {TSI_REDUCE_NANARGMIN, "nanargmin", false, INDICES},
    {TSI_REDUCE_NANARGMAX, "nanargmax", false, INDICES},
};

Test(op, every_reduction_is_in_the_table_here)
{
    cr_assert_eq(sizeof reductions / sizeof reductions[0], TSI_REDUCE_COUNT);
    for (size_t i = 0; i < TSI_REDUCE_COUNT; i++) {
        cr_assert_eq((size_t)reductions[i].reduction, i, "%s", reductions[i].name);
    }
}

Test(op, reductions_give_the_types_of_their_rows)
{
    for (size_t i = 0; i < TSI_REDUCE_COUNT; i++) {
        const enum tsi_reduction reduction = reductions[i].reduction;
        cr_assert_str_eq(tsi_reduction_name(reduction), reductions[i].name);
        cr_assert_eq(tsi_reduction_allows_empty(reduction), reductions[i].allows_empty, "%s",
                     reductions[i].name);
        for (size_t j = 0; j < SAMPLES; j++) {
            const tess_dtype result = tsi_reduction_result_dtype(reduction, samples[j]);
            cr_assert_eq(result, reductions[i].result[j], "%s of %s is %s", reductions[i].name,
                         tess_dtype_name(samples[j]), tess_dtype_name(result));
        }
        cr_assert_eq(tsi_reduction_result_dtype(reduction, TESS_NONE), TESS_NONE);
    }
}
