// SPDX-License-Identifier: Apache-2.0
//
// Integers are compared by their value, whatever their types. Mostly the type in which operands
// meet holds both. There are two cases in which it does not:
//
// - A signed integer and a uint64 meet in float64, which rounds beyond 2^53. Here the sign decides
//   where the one is negative, and elsewhere both are compared as uint64.
// - A weak integer takes the type of the array. If it does not fit, it is beyond all elements, and
//   the answer is known without them. A weak expression, whose value is not known yet, is compared
//   as what it is, an int64.

#include "engine/graph/constructors/compare.h"

#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/cast.h"

static bool
is_comparison(enum tsi_op op)
{
    return op == TSI_OP_EQUAL || op == TSI_OP_NOT_EQUAL || op == TSI_OP_LESS ||
           op == TSI_OP_LESS_EQUAL || op == TSI_OP_GREATER || op == TSI_OP_GREATER_EQUAL;
}

// What `op` says of two numbers of which it is known that they differ.
static bool
holds(enum tsi_op op, bool is_less)
{
    switch (op) {
    case TSI_OP_LESS:
    case TSI_OP_LESS_EQUAL:
        return is_less;
    case TSI_OP_GREATER:
    case TSI_OP_GREATER_EQUAL:
        return !is_less;
    default:
        return op == TSI_OP_NOT_EQUAL;
    }
}

static bool
is_integer(const struct tess_array *x)
{
    const enum tsi_dtype_kind kind = tsi_dtype_kind(x->dtype);
    return kind == TSI_KIND_SIGNED || kind == TSI_KIND_UNSIGNED;
}

static struct tess_array *
constant(struct tess_session *session, const char *name, tess_dtype dtype, int64_t value,
         const struct tsi_grid *grid)
{
    const struct tess_array draft = {
        .name = name,
        .kind = TSI_NODE_CONST,
        .dtype = dtype,
        .grid = *grid,
        .constant = tsi_scalar_from_i64(dtype, value),
    };
    return tsi_node_make(session, &draft);
}

enum { OPERANDS_MAX = 3 };

// A MAP with the result bool, whose operands have the shape and the types that it needs, or have
// failed; those that it does not have are NULL.
static struct tess_array *
map(struct tess_session *session, const char *name, enum tsi_op op, const struct tsi_grid *grid,
    struct tess_array *const operands[OPERANDS_MAX])
{
    struct tess_array draft = {
        .name = name,
        .kind = TSI_NODE_MAP,
        .dtype = TESS_BOOL,
        .grid = *grid,
        .operand_count = tsi_op_row(op)->arity,
        .operand = operands,
        .op = op,
    };
    for (int i = 0; i < OPERANDS_MAX && operands[i] != NULL; i++) {
        if (operands[i]->status != TESS_OK) {
            return operands[i];
        }
    }
    return tsi_node_make(session, &draft);
}

static struct tess_array *
bring(struct tess_array *x, tess_dtype dtype, const struct tsi_grid *grid)
{
    x = tsi_cast_to(x, dtype);
    return x->status == TESS_OK ? tsi_view_repeat(x, grid, "broadcast_to") : x;
}

static struct tess_array *
compare_as(tess_dtype dtype, enum tsi_op op, struct tess_array *const *operands,
           const struct tsi_grid *grid)
{
    return map(operands[0]->session, tsi_op_row(op)->name, op, grid,
               (struct tess_array *[OPERANDS_MAX]){bring(operands[0], dtype, grid),
                                                   bring(operands[1], dtype, grid)});
}

// Compares a signed operand, which is the left one or not, with a uint64.
static struct tess_array *
compare_by_sign(enum tsi_op op, struct tess_array *const *operands, bool is_left_signed,
                const struct tsi_grid *grid)
{
    struct tess_array *x = operands[is_left_signed ? 0 : 1];
    struct tess_session *session = x->session;
    const char *name = tsi_op_row(op)->name;
    struct tess_array *signs[OPERANDS_MAX] = {bring(x, x->dtype, grid),
                                              constant(session, name, x->dtype, 0, grid)};
    return map(session, name, TSI_OP_WHERE, grid,
               (struct tess_array *[OPERANDS_MAX]){
                   map(session, name, TSI_OP_LESS, grid, signs),
                   constant(session, name, TESS_BOOL, holds(op, is_left_signed), grid),
                   compare_as(TESS_U64, op, operands, grid),
               });
}

struct tess_array *
tsi_compare_integers(enum tsi_op op, struct tess_array *const *operands,
                     const struct tsi_grid *grid)
{
    if (!is_comparison(op) || !is_integer(operands[0]) || !is_integer(operands[1]) ||
        (operands[0]->weak && operands[1]->weak)) {
        return NULL;
    }
    const int weak = operands[0]->weak ? 0 : 1;
    const struct tess_array *scalar = operands[weak];
    if (scalar->weak && scalar->kind == TSI_NODE_CONST) {
        struct tsi_integer value = {0};
        if (tsi_cast_holds(scalar, operands[1 - weak]->dtype, &value)) {
            return NULL;
        }
        return constant(scalar->session, tsi_op_row(op)->name, TESS_BOOL,
                        holds(op, value.is_negative == (weak == 0)), grid);
    }
    const tess_dtype met = tess_dtype_promote(operands[0]->dtype, operands[1]->dtype);
    if (tsi_dtype_kind(met) == TSI_KIND_FLOAT) {
        return compare_by_sign(op, operands, operands[1]->dtype == TESS_U64, grid);
    }
    return scalar->weak ? compare_as(met, op, operands, grid) : NULL;
}
