// SPDX-License-Identifier: Apache-2.0
//
// Selects the instructions for element-wise operations. Each sequence gives the bits of its kernel.
// The operands of floating-point arithmetic are never exchanged, because the first of two NaNs
// wins.

#include <math.h>

#include "engine/codegen/lower.h"

// The immediates of comparisons and of rounding.
enum { EQUAL = 0, UNORDERED = 3, NOT_EQUAL = 4, LESS = 17, LESS_EQUAL = 18 };
enum { INTEGER_LESS = 1, INTEGER_LESS_EQUAL };
enum { TO_NEAREST = 8, DOWNWARD, UPWARD, TOWARD_ZERO };

static int
emit_sized(struct tsi_lower to, int code_32, int x, int y)
{
    return tsi_lower_binary(to, code_32 + to.size, x, y);
}

static int
blend(struct tsi_lower to, int mask, int if_set, int if_clear)
{
    const int code_32 = tsi_lower_is_wide(to) ? TSI_X86_SELECT_32 : TSI_X86_BLEND_32;
    return tsi_lower_emit(to, code_32 + to.size, if_clear, if_set, mask, 0);
}

static int
invert(struct tsi_lower to, int x)
{
    return tsi_lower_binary(to, TSI_X86_XOR, tsi_lower_literal(to, UINT64_MAX), x);
}

static int
apply_sign_bit(struct tsi_lower to, int code, int x)
{
    const int sign = tsi_lower_literal(to, UINT64_C(1) << (tsi_lower_bits(to) - 1));
    return tsi_lower_binary(to, code, sign, x);
}

static int
compare_floats(struct tsi_lower to, int x, int predicate, int y)
{
    return tsi_lower_emit(to, TSI_X86_FCOMPARE_32 + to.size, x, y, 0, predicate);
}

// The smaller or larger operand: `x` if they are equal, and `y` if `tested` is NaN.
static int
pick_float(struct tsi_lower to, int code_32, int x, int y, int tested)
{
    const int picked = emit_sized(to, code_32, y, x);
    return blend(to, compare_floats(to, tested, UNORDERED, tested), y, picked);
}

static int
test_floats(struct tsi_lower to, enum tsi_op op, int x, int y)
{
    switch (op) {
    case TSI_OP_EQUAL:
        return compare_floats(to, x, EQUAL, y);
    case TSI_OP_NOT_EQUAL:
        return compare_floats(to, x, NOT_EQUAL, y);
    case TSI_OP_LESS:
        return compare_floats(to, x, LESS, y);
    case TSI_OP_LESS_EQUAL:
        return compare_floats(to, x, LESS_EQUAL, y);
    case TSI_OP_ISNAN:
        return compare_floats(to, x, UNORDERED, x);
    default:
        x = apply_sign_bit(to, TSI_X86_AND_NOT, x);
        return compare_floats(to, x, op == TSI_OP_ISINF ? EQUAL : LESS,
                              tsi_lower_number(to, INFINITY));
    }
}

static int
round_float(struct tsi_lower to, int x, int direction)
{
    const int code_32 = tsi_lower_is_wide(to) ? TSI_X86_FROUND_WIDE_32 : TSI_X86_FROUND_32;
    return tsi_lower_emit(to, code_32 + to.size, 0, x, 0, direction);
}

static int
map_floats(struct tsi_lower to, enum tsi_op op, int x, int y)
{
    switch (op) {
    case TSI_OP_ADD:
        return emit_sized(to, TSI_X86_FADD_32, x, y);
    case TSI_OP_SUBTRACT:
        return emit_sized(to, TSI_X86_FSUB_32, x, y);
    case TSI_OP_MULTIPLY:
        return emit_sized(to, TSI_X86_FMUL_32, x, y);
    case TSI_OP_DIVIDE:
        return emit_sized(to, TSI_X86_FDIV_32, x, y);
    case TSI_OP_RECIPROCAL:
        return emit_sized(to, TSI_X86_FDIV_32, tsi_lower_number(to, 1), x);
    case TSI_OP_SQRT:
        return tsi_lower_unary(to, TSI_X86_FSQRT_32 + to.size, x);
    case TSI_OP_MINIMUM:
    case TSI_OP_FMIN:
        return pick_float(to, TSI_X86_FMIN_32, x, y, op == TSI_OP_FMIN ? x : y);
    case TSI_OP_MAXIMUM:
    case TSI_OP_FMAX:
        return pick_float(to, TSI_X86_FMAX_32, x, y, op == TSI_OP_FMAX ? x : y);
    case TSI_OP_NEGATIVE:
        return apply_sign_bit(to, TSI_X86_XOR, x);
    case TSI_OP_ABS:
        return apply_sign_bit(to, TSI_X86_AND_NOT, x);
    case TSI_OP_COPYSIGN:
        x = apply_sign_bit(to, TSI_X86_AND_NOT, x);
        return tsi_lower_binary(to, TSI_X86_OR, x, apply_sign_bit(to, TSI_X86_AND, y));
    case TSI_OP_FLOOR:
        return round_float(to, x, DOWNWARD);
    case TSI_OP_CEIL:
        return round_float(to, x, UPWARD);
    case TSI_OP_TRUNC:
        return round_float(to, x, TOWARD_ZERO);
    case TSI_OP_ROUND:
        return round_float(to, x, TO_NEAREST);
    default:
        return test_floats(to, op, x, y);
    }
}

// Operations on masks, and bitwise operations on integers.
static int
map_bits(struct tsi_lower to, enum tsi_op op, int x, int y)
{
    const bool is_mask = to.body->values[x].is_mask;
    switch (op) {
    case TSI_OP_MULTIPLY:
    case TSI_OP_MINIMUM:
    case TSI_OP_LOGICAL_AND:
    case TSI_OP_BITWISE_AND:
        return tsi_lower_binary(to, is_mask ? TSI_X86_MASK_AND : TSI_X86_AND, x, y);
    case TSI_OP_ADD:
    case TSI_OP_MAXIMUM:
    case TSI_OP_LOGICAL_OR:
    case TSI_OP_BITWISE_OR:
        return tsi_lower_binary(to, is_mask ? TSI_X86_MASK_OR : TSI_X86_OR, x, y);
    case TSI_OP_NOT_EQUAL:
    case TSI_OP_LOGICAL_XOR:
    case TSI_OP_BITWISE_XOR:
        return tsi_lower_binary(to, is_mask ? TSI_X86_MASK_XOR : TSI_X86_XOR, x, y);
    case TSI_OP_EQUAL:
        return is_mask ? tsi_lower_binary(to, TSI_X86_MASK_EQUAL, x, y)
                       : emit_sized(to, TSI_X86_EQUAL_32, x, y);
    default:
        return is_mask ? tsi_lower_unary(to, TSI_X86_MASK_NOT, x) : invert(to, x);
    }
}

static int
test_less(struct tsi_lower to, int x, int y)
{
    if (tsi_dtype_kind(to.dtype) == TSI_KIND_UNSIGNED) {
        x = apply_sign_bit(to, TSI_X86_XOR, x);
        y = apply_sign_bit(to, TSI_X86_XOR, y);
    }
    return emit_sized(to, TSI_X86_GREATER_32, y, x);
}

// The low 64 bits of a product, from three products of halves.
static int
multiply_longs(struct tsi_lower to, int x, int y)
{
    const int half = tsi_lower_literal(to, 32);
    const int first =
        tsi_lower_binary(to, TSI_X86_MUL_HALVES, emit_sized(to, TSI_X86_RIGHT_32, x, half), y);
    const int second =
        tsi_lower_binary(to, TSI_X86_MUL_HALVES, emit_sized(to, TSI_X86_RIGHT_32, y, half), x);
    const int high =
        emit_sized(to, TSI_X86_LEFT_32, emit_sized(to, TSI_X86_ADD_32, first, second), half);
    return emit_sized(to, TSI_X86_ADD_32, high, tsi_lower_binary(to, TSI_X86_MUL_HALVES, x, y));
}

// The even and the odd bytes are multiplied separately, as integers of 16 bits.
static int
multiply_bytes(struct tsi_lower to, int x, int y)
{
    const struct tsi_lower words = {to.body, TESS_U32, TSI_LOWER_32, false};
    const int low = tsi_lower_literal(words, 0x00FF00FF);
    const int even = tsi_lower_binary(to, TSI_X86_MUL_16, x, y);
    const int odd =
        tsi_lower_binary(to, TSI_X86_MUL_16, tsi_lower_binary(to, TSI_X86_AND_NOT, low, x),
                         emit_sized(words, TSI_X86_RIGHT_32, y, tsi_lower_literal(words, 8)));
    return tsi_lower_binary(to, TSI_X86_OR, odd, tsi_lower_binary(to, TSI_X86_AND, low, even));
}

// Negative numbers are inverted before and after the shift, which fills them with ones.
static int
shift_signed(struct tsi_lower to, int x, int y)
{
    const int sign = test_less(to, x, tsi_lower_literal(to, 0));
    x = emit_sized(to, TSI_X86_RIGHT_32, tsi_lower_binary(to, TSI_X86_XOR, sign, x), y);
    return tsi_lower_binary(to, TSI_X86_XOR, sign, x);
}

// An input is really copied, because an output may overwrite it while the copy is still needed.
static int
copy(struct tsi_lower to, int x)
{
    return to.body->values[x].code == TSI_X86_LOAD ? tsi_lower_unary(to, TSI_X86_MOVE, x) : x;
}

static int
negate_integer(struct tsi_lower to, int x)
{
    return emit_sized(to, TSI_X86_SUB_32, tsi_lower_literal(to, 0), x);
}

// A blend tests the sign bit of each element, except that one of 16 bits tests those of both bytes.
static int
drop_sign(struct tsi_lower to, int x)
{
    const int sign = to.size == TSI_LOWER_16 ? test_less(to, x, tsi_lower_literal(to, 0)) : x;
    return blend(to, sign, negate_integer(to, x), x);
}

static int
map_integers(struct tsi_lower to, enum tsi_op op, int x, int y)
{
    const bool is_signed = tsi_dtype_kind(to.dtype) == TSI_KIND_SIGNED;
    switch (op) {
    case TSI_OP_ADD:
        return emit_sized(to, TSI_X86_ADD_32, x, y);
    case TSI_OP_SUBTRACT:
        return emit_sized(to, TSI_X86_SUB_32, x, y);
    case TSI_OP_MULTIPLY:
        return to.size == TSI_LOWER_64  ? multiply_longs(to, x, y)
               : to.size == TSI_LOWER_8 ? multiply_bytes(to, x, y)
                                        : emit_sized(to, TSI_X86_MUL_32, x, y);
    case TSI_OP_NEGATIVE:
        return negate_integer(to, x);
    case TSI_OP_ABS:
        return is_signed ? drop_sign(to, x) : copy(to, x);
    case TSI_OP_MINIMUM:
        return blend(to, test_less(to, y, x), y, x);
    case TSI_OP_MAXIMUM:
        return blend(to, test_less(to, x, y), y, x);
    case TSI_OP_NOT_EQUAL:
        return invert(to, emit_sized(to, TSI_X86_EQUAL_32, x, y));
    case TSI_OP_LESS:
        return test_less(to, x, y);
    case TSI_OP_LESS_EQUAL:
        return invert(to, test_less(to, y, x));
    case TSI_OP_BITWISE_LEFT_SHIFT:
        return emit_sized(to, TSI_X86_LEFT_32, x, y);
    case TSI_OP_BITWISE_RIGHT_SHIFT:
        return is_signed ? shift_signed(to, x, y) : emit_sized(to, TSI_X86_RIGHT_32, x, y);
    default:
        return map_bits(to, op, x, y);
    }
}

// AVX-512 has one instruction for much that takes several in AVX2.
static int
map_wide_integers(struct tsi_lower to, enum tsi_op op, int x, int y)
{
    const bool is_signed = tsi_dtype_kind(to.dtype) == TSI_KIND_SIGNED;
    const int compare = (is_signed ? TSI_X86_COMPARE_32 : TSI_X86_COMPARE_UNSIGNED_32) + to.size;
    switch (op) {
    case TSI_OP_EQUAL:
        return tsi_lower_emit(to, compare, x, y, 0, EQUAL);
    case TSI_OP_NOT_EQUAL:
        return tsi_lower_emit(to, compare, x, y, 0, NOT_EQUAL);
    case TSI_OP_LESS:
        return tsi_lower_emit(to, compare, x, y, 0, INTEGER_LESS);
    case TSI_OP_LESS_EQUAL:
        return tsi_lower_emit(to, compare, x, y, 0, INTEGER_LESS_EQUAL);
    case TSI_OP_MINIMUM:
        return emit_sized(to, is_signed ? TSI_X86_MIN_32 : TSI_X86_MIN_UNSIGNED_32, x, y);
    case TSI_OP_MAXIMUM:
        return emit_sized(to, is_signed ? TSI_X86_MAX_32 : TSI_X86_MAX_UNSIGNED_32, x, y);
    case TSI_OP_ABS:
        return is_signed ? tsi_lower_unary(to, TSI_X86_ABS_32 + to.size, x) : copy(to, x);
    case TSI_OP_BITWISE_RIGHT_SHIFT:
        return emit_sized(to, is_signed ? TSI_X86_RIGHT_SIGNED_32 : TSI_X86_RIGHT_32, x, y);
    default:
        return op == TSI_OP_MULTIPLY && to.size == TSI_LOWER_64
                   ? tsi_lower_binary(to, TSI_X86_MUL_64, x, y)
                   : map_integers(to, op, x, y);
    }
}

static int
map_by_kind(struct tsi_lower to, enum tsi_op op, int x, int y)
{
    if (to.dtype == TESS_BOOL) {
        return map_bits(to, op, x, y);
    }
    const bool is_float = tsi_dtype_kind(to.dtype) == TSI_KIND_FLOAT;
    if (tsi_lower_is_wide(to)) {
        return is_float ? map_floats(to, op, x, y) : map_wide_integers(to, op, x, y);
    }
    const int result = is_float ? map_floats(to, op, x, y) : map_integers(to, op, x, y);
    if (to.is_half && tsi_op_row(op)->result == TSI_RESULT_BOOL) {
        return tsi_lower_unary(tsi_lower_for(to.body, TESS_BOOL), TSI_X86_I32_TO_I64, result);
    }
    return result;
}

int
tsi_lower_map(struct tsi_lower to, enum tsi_op op, int x, int y, int z)
{
    switch (op) {
    case TSI_OP_POSITIVE:
        return copy(to, x);
    case TSI_OP_WHERE:
        return blend(
            to, to.is_half && !tsi_lower_is_wide(to) ? tsi_lower_low_halves(to.body, x) : x, y, z);
    case TSI_OP_SQUARE:
        return map_by_kind(to, TSI_OP_MULTIPLY, x, x);
    case TSI_OP_CLIP:
        return map_by_kind(to, TSI_OP_MINIMUM, map_by_kind(to, TSI_OP_MAXIMUM, x, y), z);
    case TSI_OP_GREATER:
        return map_by_kind(to, TSI_OP_LESS, y, x);
    case TSI_OP_GREATER_EQUAL:
        return map_by_kind(to, TSI_OP_LESS_EQUAL, y, x);
    default:
        return map_by_kind(to, op, x, y);
    }
}
