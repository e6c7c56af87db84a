// SPDX-License-Identifier: Apache-2.0
//
// Selects the instructions for inputs, outputs and casts. Integers of 1 or 2 bytes that are
// narrower than a lane occur only as inputs, and are extended when they are loaded.

#include "engine/codegen/lower.h"

#include <math.h>

#include "engine/base/check.h"

// The immediate of a shuffle that moves elements 0 and 2 to the front.
enum { EVEN_ELEMENTS = 0x08 };

struct tsi_lower
tsi_lower_for(struct tsi_body *body, tess_dtype dtype)
{
    const int lane_bytes = body->vector_bytes / body->lanes;
    const bool is_half = lane_bytes == 8 && dtype != TESS_BOOL && tess_dtype_bytes(dtype) < 8;
    const int bytes = is_half ? 4 : lane_bytes;
    return (struct tsi_lower){body, dtype, TSI_LOWER_8 + __builtin_ctz((unsigned)bytes), is_half};
}

static int
append(struct tsi_body *body, struct tsi_body_value value)
{
    if (body->count == TSI_BODY_VALUES_MAX) {
        body->is_too_long = true;
        return 0;
    }
    body->values[body->count] = value;
    return body->count++;
}

static bool
makes_mask(int code)
{
    return code == TSI_X86_FCOMPARE_32 || code == TSI_X86_FCOMPARE_64 ||
           (code >= TSI_X86_COMPARE_8 && code <= TSI_X86_COMPARE_UNSIGNED_64) ||
           (code >= TSI_X86_TEST_BYTES && code <= TSI_X86_MASK_NOT);
}

int
tsi_lower_emit(struct tsi_lower to, int code, int a, int b, int c, int immediate)
{
    const struct tsi_body_value *const values = to.body->values;
    const struct tsi_body_value value = {
        .code = (uint8_t)code,
        .immediate = (uint8_t)immediate,
        .is_half = to.is_half,
        .is_mask = tsi_lower_is_wide(to) && makes_mask(code),
        .is_uniform = values[a].is_uniform && values[b].is_uniform && values[c].is_uniform,
        .in = {(int16_t)a, (int16_t)b, (int16_t)c},
    };
    return append(to.body, value);
}

int
tsi_lower_literal(struct tsi_lower to, uint64_t bits)
{
    struct tsi_body *const body = to.body;
    const uint64_t mask = UINT64_MAX >> (64 - tsi_lower_bits(to));
    const uint64_t repeated = (bits & mask) * (UINT64_MAX / mask);
    int i = 0;
    while (i < body->literal_count && body->literals[i] != repeated) {
        i++;
    }
    if (i == body->literal_count) {
        TSI_CHECK(i < TSI_BODY_LITERALS_MAX);
        body->literals[body->literal_count++] = repeated;
    }
    const struct tsi_body_value value = {
        .code = TSI_X86_LOAD,
        .immediate = 8,
        .is_uniform = true,
        .place = {.space = TSI_X86_LITERALS, .offset_bytes = 8 * i},
    };
    return append(body, value);
}

int
tsi_lower_number(struct tsi_lower to, double number)
{
    return tsi_lower_literal(to, tsi_scalar_from_f64(to.dtype, number).bits);
}

int
tsi_lower_low_halves(struct tsi_body *body, int x)
{
    const struct tsi_lower to = tsi_lower_for(body, TESS_I64);
    if (tsi_lower_is_wide(to)) {
        return tsi_lower_binary(to, TSI_X86_I64_TO_I32, x, x);
    }
    const int pairs = tsi_lower_emit(to, TSI_X86_SHUFFLE, 0, x, 0, EVEN_ELEMENTS);
    return tsi_lower_emit(to, TSI_X86_PERMUTE, 0, pairs, 0, EVEN_ELEMENTS);
}

static int
access_argument(struct tsi_body *body, int code, const struct tsi_formula_term *term, int argument,
                int stored)
{
    const uint8_t bytes = (uint8_t)tess_dtype_bytes((tess_dtype)term->dtype);
    const bool is_scalar = term->kind == TSI_FORMULA_SCALAR || term->kind == TSI_FORMULA_CONSTANT;
    const struct tsi_body_value value = {
        .code = (uint8_t)code,
        .immediate = bytes,
        .is_uniform = is_scalar,
        .in = {(int16_t)stored},
        .place = {TSI_X86_ARGUMENT, is_scalar ? 0 : bytes, (uint16_t)argument, 0},
    };
    return append(body, value);
}

static int
lower_input(struct tsi_body *body, const struct tsi_formula_term *term, int argument)
{
    const struct tsi_lower to = tsi_lower_for(body, (tess_dtype)term->dtype);
    if (term->kind == TSI_FORMULA_STREAM) {
        access_argument(body, TSI_X86_PREFETCH, term, argument, 0);
    }
    int x = access_argument(body, TSI_X86_LOAD, term, argument, 0);
    if (to.dtype == TESS_BOOL && tsi_lower_is_wide(to)) {
        return tsi_lower_binary(to, TSI_X86_TEST_BYTES, x, x);
    }
    const bool is_extended = tsi_lower_bits(to) > 8 * (int)tess_dtype_bytes(to.dtype);
    switch (is_extended ? term->dtype : TESS_NONE) {
    case TESS_BOOL:
        x = tsi_lower_unary(to, TSI_X86_FROM_U8_32 + to.size, x);
        return tsi_lower_binary(to, TSI_X86_GREATER_32 + to.size, x, tsi_lower_literal(to, 0));
    case TESS_I8:
        return tsi_lower_unary(to, TSI_X86_FROM_I8_32 + to.size, x);
    case TESS_U8:
        return tsi_lower_unary(to, TSI_X86_FROM_U8_32 + to.size, x);
    case TESS_I16:
        return tsi_lower_unary(to, TSI_X86_I16_TO_I32, x);
    case TESS_U16:
        return tsi_lower_unary(to, TSI_X86_U16_TO_I32, x);
    default:
        return to.dtype != TESS_BOOL ? x
                                     : tsi_lower_map(tsi_lower_for(body, TESS_U8), TSI_OP_NOT_EQUAL,
                                                     x, tsi_lower_literal(to, 0), 0);
    }
}

// Converts a mask to bytes that are 0 or 1.
static int
pack_mask(struct tsi_body *body, int mask)
{
    const struct tsi_lower to = tsi_lower_for(body, TESS_BOOL);
    if (tsi_lower_is_wide(to)) {
        const struct tsi_lower bytes = {body, TESS_U8, TSI_LOWER_8, body->lanes <= 32};
        return tsi_lower_map(bytes, TSI_OP_WHERE, mask, tsi_lower_literal(bytes, 1),
                             tsi_lower_literal(bytes, 0));
    }
    int x = tsi_lower_binary(to, TSI_X86_AND, mask, tsi_lower_literal(to, 1));
    if (to.size == TSI_LOWER_8) {
        return x;
    }
    x = tsi_lower_binary(to, to.size == TSI_LOWER_16 ? TSI_X86_PACK_TO_I8 : TSI_X86_PACK_TO_I16, x,
                         x);
    x = tsi_lower_emit(to, TSI_X86_PERMUTE, 0, x, 0, EVEN_ELEMENTS);
    x = to.size == TSI_LOWER_64 ? tsi_lower_binary(to, TSI_X86_PACK_TO_I16, x, x) : x;
    return to.size == TSI_LOWER_16 ? x : tsi_lower_binary(to, TSI_X86_PACK_TO_I8, x, x);
}

// AVX2 cannot convert integers of 64 bits. Their halves are placed in the mantissas of 2^84 and
// 2^52. Subtracting those powers is exact, so only the final addition rounds.
static int
convert_long(struct tsi_lower to, int x, bool is_signed)
{
    if (tsi_lower_is_wide(to)) {
        return tsi_lower_unary(to, is_signed ? TSI_X86_I64_TO_F64 : TSI_X86_U64_TO_F64, x);
    }
    const uint64_t upper = UINT64_C(0x4530000000000000) | (is_signed ? UINT64_C(1) << 31 : 0);
    int high = tsi_lower_binary(to, TSI_X86_RIGHT_64, x, tsi_lower_literal(to, 32));
    high = tsi_lower_binary(to, TSI_X86_XOR, high, tsi_lower_literal(to, upper));
    high = tsi_lower_binary(to, TSI_X86_FSUB_64, high, tsi_lower_literal(to, upper | 1 << 20));
    int low = tsi_lower_binary(to, TSI_X86_AND, x, tsi_lower_literal(to, UINT32_MAX));
    low = tsi_lower_binary(to, TSI_X86_OR, low, tsi_lower_number(to, 0x1p52));
    return tsi_lower_binary(to, TSI_X86_FADD_64, high, low);
}

static int
cast_to_double(struct tsi_lower to, tess_dtype from, int x)
{
    switch (from) {
    case TESS_F32:
        return tsi_lower_unary(to, TSI_X86_F32_TO_F64, x);
    case TESS_U32:
        return convert_long(to, tsi_lower_unary(to, TSI_X86_U32_TO_I64, x), false);
    case TESS_I64:
    case TESS_U64:
        return convert_long(to, x, from == TESS_I64);
    default:
        return tsi_lower_unary(to, TSI_X86_I32_TO_F64, x);
    }
}

// NaN becomes 0, and numbers out of range become the nearest int32.
static int
truncate_double(struct tsi_lower from, int x)
{
    const int is_nan = tsi_lower_map(from, TSI_OP_ISNAN, x, 0, 0);
    x = tsi_lower_is_wide(from)
            ? tsi_lower_map(from, TSI_OP_WHERE, is_nan, tsi_lower_literal(from, 0), x)
            : tsi_lower_binary(from, TSI_X86_AND_NOT, is_nan, x);
    x = tsi_lower_binary(from, TSI_X86_FMIN_64, x, tsi_lower_number(from, INT32_MAX));
    return tsi_lower_unary(from, TSI_X86_F64_TO_I32, x); // gives INT32_MIN on overflow
}

static int
lower_cast(struct tsi_lower from, struct tsi_lower to, int x)
{
    if (from.dtype == to.dtype) {
        return tsi_lower_map(to, TSI_OP_POSITIVE, x, 0, 0);
    }
    if (to.dtype == TESS_BOOL) {
        return tsi_lower_map(from, TSI_OP_NOT_EQUAL, x, tsi_lower_literal(from, 0), 0);
    }
    if (from.dtype == TESS_BOOL && tsi_lower_is_wide(to)) {
        return tsi_lower_map(to, TSI_OP_WHERE, x, tsi_lower_number(to, 1),
                             tsi_lower_literal(to, 0));
    }
    if (from.dtype == TESS_BOOL) {
        x = to.is_half ? tsi_lower_low_halves(to.body, x) : x;
        return tsi_lower_binary(to, TSI_X86_AND, tsi_lower_number(to, 1), x);
    }
    if (to.dtype == TESS_F64) {
        return cast_to_double(to, from.dtype, x);
    }
    if (from.dtype == TESS_F64) {
        return to.dtype == TESS_F32 ? tsi_lower_unary(from, TSI_X86_F64_TO_F32, x)
                                    : truncate_double(from, x);
    }
    if (to.dtype == TESS_F32) {
        return tsi_lower_unary(to, TSI_X86_I32_TO_F32, x);
    }
    if (to.size > from.size) {
        return tsi_lower_unary(to, from.dtype == TESS_U32 ? TSI_X86_U32_TO_I64 : TSI_X86_I32_TO_I64,
                               x);
    }
    return to.size < from.size ? tsi_lower_low_halves(to.body, x)
                               : tsi_lower_map(to, TSI_OP_POSITIVE, x, 0, 0);
}

// A conversion to an integer saturates, so the infinities give the extremes of any type.
static void
lower_fold(struct tsi_body *body, const struct tsi_formula_term *term, int argument, int x)
{
    const struct tsi_lower to = tsi_lower_for(body, (tess_dtype)term->dtype);
    const enum tsi_op op = (enum tsi_op)term->op;
    const int start = tsi_lower_number(to, op == TSI_OP_ADD       ? 0
                                           : op == TSI_OP_MINIMUM ? INFINITY
                                                                  : -INFINITY);
    access_argument(body, TSI_X86_STORE, term, argument, x);
    const struct tsi_body_value accumulator = {
        .code = TSI_BODY_ACCUMULATOR,
        .immediate = (uint8_t)tess_dtype_bytes(to.dtype),
        .in = {0, (int16_t)start},
        .place = {TSI_X86_ARGUMENT, 0, (uint16_t)(argument + 1), 0}};
    body->accumulator = append(body, accumulator);
    tsi_lower_unary(to, TSI_BODY_ACCUMULATE, tsi_lower_map(to, op, body->accumulator, x, 0));
}

bool
tsi_lower_formula(const struct tsi_formula *formula, int vector_bytes, struct tsi_body *body)
{
    int value_of[TSI_FORMULA_TERMS_MAX] = {0};
    int arguments = 0;
    body->vector_bytes = vector_bytes;
    body->lanes = vector_bytes / tsi_formula_lane_bytes(formula);
    body->values[0] = (struct tsi_body_value){.is_uniform = true};
    body->count = 1;
    body->literal_count = 0;
    body->is_too_long = false;
    for (int i = 0; i < formula->count; i++) {
        const struct tsi_formula_term *const term = &formula->terms[i];
        if (term->kind < TSI_FORMULA_MAP) {
            value_of[i] = lower_input(body, term, arguments++);
            continue;
        }
        const struct tsi_lower from = tsi_lower_for(body, (tess_dtype)term->from);
        const int x = value_of[term->in[0]];
        if (term->kind == TSI_FORMULA_FOLD) {
            lower_fold(body, term, arguments, x);
            return !body->is_too_long;
        }
        value_of[i] = term->kind == TSI_FORMULA_CAST
                          ? lower_cast(from, tsi_lower_for(body, (tess_dtype)term->dtype), x)
                          : tsi_lower_map(from, (enum tsi_op)term->op, x, value_of[term->in[1]],
                                          value_of[term->in[2]]);
        if (term->is_output) {
            const int stored =
                term->dtype == TESS_BOOL ? pack_mask(body, value_of[i]) : value_of[i];
            access_argument(body, TSI_X86_STORE, term, arguments++, stored);
        }
    }
    body->accumulator = body->count;
    return !body->is_too_long;
}
