// SPDX-License-Identifier: Apache-2.0
//
// Which operations are compiled. AVX2 cannot shift integers of 1 or 2 bytes by a count for each
// element.

#include "engine/codegen/formula.h"

#include "engine/base/number.h"

bool
tsi_formula_has_map(enum tsi_op op, tess_dtype dtype)
{
    switch (op) {
    case TSI_OP_ADD:
    case TSI_OP_MULTIPLY:
    case TSI_OP_MINIMUM:
    case TSI_OP_MAXIMUM:
    case TSI_OP_EQUAL:
    case TSI_OP_NOT_EQUAL:
    case TSI_OP_LOGICAL_AND:
    case TSI_OP_LOGICAL_OR:
    case TSI_OP_LOGICAL_XOR:
    case TSI_OP_LOGICAL_NOT:
    case TSI_OP_BITWISE_AND:
    case TSI_OP_BITWISE_OR:
    case TSI_OP_BITWISE_XOR:
    case TSI_OP_BITWISE_INVERT:
        return true;
    case TSI_OP_SUBTRACT:
    case TSI_OP_SQUARE:
    case TSI_OP_NEGATIVE:
    case TSI_OP_POSITIVE:
    case TSI_OP_ABS:
    case TSI_OP_CLIP:
    case TSI_OP_WHERE:
    case TSI_OP_LESS:
    case TSI_OP_LESS_EQUAL:
    case TSI_OP_GREATER:
    case TSI_OP_GREATER_EQUAL:
        return dtype != TESS_BOOL;
    case TSI_OP_BITWISE_LEFT_SHIFT:
    case TSI_OP_BITWISE_RIGHT_SHIFT:
        return tess_dtype_bytes(dtype) >= 4;
    case TSI_OP_DIVIDE:
    case TSI_OP_RECIPROCAL:
    case TSI_OP_SQRT:
    case TSI_OP_FMIN:
    case TSI_OP_FMAX:
    case TSI_OP_FLOOR:
    case TSI_OP_CEIL:
    case TSI_OP_TRUNC:
    case TSI_OP_ROUND:
    case TSI_OP_COPYSIGN:
    case TSI_OP_ISNAN:
    case TSI_OP_ISINF:
    case TSI_OP_ISFINITE:
        return dtype == TESS_F32 || dtype == TESS_F64;
    default:
        return false;
    }
}

bool
tsi_formula_has_cast(tess_dtype from, tess_dtype to)
{
    switch (to) {
    case TESS_BOOL:
        return from != TESS_BOOL;
    case TESS_F64:
        return true;
    case TESS_F32:
        return from != TESS_U32 && from != TESS_I64 && from != TESS_U64;
    case TESS_I32:
        return from != TESS_F32;
    default:
        return tsi_dtype_kind(from) != TSI_KIND_FLOAT &&
               (tess_dtype_bytes(to) >= 4 || tess_dtype_bytes(to) >= tess_dtype_bytes(from));
    }
}

bool
tsi_formula_admit(int *width, tess_dtype from, tess_dtype to)
{
    const size_t bytes = tsi_number_larger_u64(tess_dtype_bytes(from), tess_dtype_bytes(to));
    const int own = bytes < 4 ? (int)bytes : 4;
    if (from == TESS_BOOL && to == TESS_BOOL) {
        return true;
    }
    *width = *width == 0 ? own : *width;
    return *width == own;
}

int
tsi_formula_lane_bytes(const struct tsi_formula *formula)
{
    size_t bytes = 1;
    for (int i = 0; i < formula->count && bytes < 8; i++) {
        bytes = tsi_number_larger_u64(bytes, tess_dtype_bytes((tess_dtype)formula->terms[i].dtype));
    }
    return (int)bytes;
}

void
tsi_formula_fix_columns(struct tsi_formula *formula, int64_t columns)
{
    enum { TERMS_MAX = 32, ROW_BYTES_MAX = 512 };
    const bool is_short = formula->count <= TERMS_MAX &&
                          formula->terms[formula->count - 1].kind != TSI_FORMULA_FOLD &&
                          columns <= ROW_BYTES_MAX / tsi_formula_lane_bytes(formula);
    formula->columns = is_short ? (int)columns : 0;
}

// If it does not, a kernel has twice as many elements in a vector.
static bool
fills_lanes(const struct tsi_formula_term *term, size_t lane_bytes)
{
    return tess_dtype_bytes((tess_dtype)term->dtype) == lane_bytes ||
           tess_dtype_bytes((tess_dtype)term->from) == lane_bytes;
}

// The unit of `gain` is a quarter of a kernel's pass over a tile. Booleans count against a loop
// with wider lanes, in which each takes a whole lane and has to be converted from or to a byte.
bool
tsi_formula_is_profitable(const struct tsi_formula *formula)
{
    const size_t lane_bytes = (size_t)tsi_formula_lane_bytes(formula);
    int gain = 4 * formula->copies_saved - 4;
    for (int i = 0; i < formula->count; i++) {
        const struct tsi_formula_term *const term = &formula->terms[i];
        const bool is_bool = term->dtype == TESS_BOOL && lane_bytes > 1;
        if (term->kind == TSI_FORMULA_SCALAR || term->kind == TSI_FORMULA_CONSTANT) {
            gain += 1;
        } else if (term->kind < TSI_FORMULA_SCALAR) {
            gain -= is_bool ? 1 : 0;
            // Unlike a kernel, the loop prefetches, and keeps memory busy beyond its own end.
            gain += term->kind == TSI_FORMULA_STREAM && formula->is_reduced ? 1 : 0;
        } else {
            const bool is_copy = term->kind == TSI_FORMULA_CAST && term->from == term->dtype;
            const int saved = is_copy ? 0 : fills_lanes(term, lane_bytes) ? 4 : 2;
            gain += is_bool && term->from == TESS_BOOL ? -1 : saved;
            gain -= is_bool && term->is_output ? 5 : 0;
        }
    }
    return gain > 0;
}
