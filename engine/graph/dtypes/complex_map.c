// SPDX-License-Identifier: Apache-2.0
//
// The element-wise operations of complex arrays. What treats both parts alike is done to the pairs;
// all others compute the two parts and join them.

#include <math.h>

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/constructors/elementwise.h"
#include "engine/graph/constructors/power.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/dtypes/complex.h"

static struct tess_array *
of_one(enum tsi_op op, struct tess_array *x)
{
    return tsi_complex_apply(op, (struct tess_array *[]){x});
}

static struct tess_array *
of_two(enum tsi_op op, struct tess_array *x, struct tess_array *y)
{
    return tsi_complex_apply(op, (struct tess_array *[]){x, y});
}

static struct tsi_complex
parts_of(struct tess_array *z)
{
    return (struct tsi_complex){tsi_complex_part(z, 0, false), tsi_complex_part(z, 1, false)};
}

static struct tess_array *
multiply(struct tsi_complex a, struct tsi_complex b, const char *name)
{
    return tsi_complex_join(
        of_two(TSI_OP_SUBTRACT, of_two(TSI_OP_MULTIPLY, a.x, b.x),
               of_two(TSI_OP_MULTIPLY, a.y, b.y)),
        of_two(TSI_OP_ADD, of_two(TSI_OP_MULTIPLY, a.x, b.y), of_two(TSI_OP_MULTIPLY, b.x, a.y)),
        name);
}

// A real operand multiplies or divides both parts.
static struct tess_array *
scale(enum tsi_op op, struct tess_array *const *operands, tess_dtype met)
{
    struct tess_array *both[2];
    for (int i = 0; i < 2; i++) {
        const bool is_complex = tsi_complex_is(operands[i]);
        both[i] = tsi_complex_cast(operands[i], is_complex ? met : tsi_dtype_part(met));
        if (both[i]->status != TESS_OK) {
            return both[i];
        }
        both[i] = is_complex ? both[i]->operand[0] : tsi_complex_repeat(both[i]);
    }
    return of_two(op, both[0], both[1]);
}

static struct tess_array *
join(struct tsi_complex z, enum tsi_op op)
{
    return tsi_complex_join(z.x, z.y, tsi_op_row(op)->name);
}

// As in NumPy, 0 to the power 0 is 1. Otherwise it is 0 if the real part of `y` is positive, and
// NaN if it is not.
static struct tess_array *
power_of_zero(struct tess_array *y, tess_dtype dtype)
{
    const tess_dtype part = tsi_dtype_part(dtype);
    struct tess_array *real = tsi_complex_is(y) ? parts_of(y).x : tsi_cast_to(y, part);
    struct tess_array *is_zero = of_one(TSI_OP_LOGICAL_NOT, y);
    struct tess_array *is_positive = of_two(TSI_OP_GREATER, real, of_one(TSI_OP_NEGATIVE, real));
    struct tess_array *defined =
        tsi_complex_cast(of_two(TSI_OP_LOGICAL_OR, is_zero, is_positive), part);
    // 0 / 1 where the power is defined, and 0 / 0 elsewhere.
    struct tess_array *rest =
        of_two(TSI_OP_DIVIDE, of_two(TSI_OP_SUBTRACT, defined, defined), defined);
    return tsi_complex_join(of_two(TSI_OP_ADD, tsi_complex_cast(is_zero, part), rest), rest,
                            "power");
}

// x^y is exp(y·log(x)), unless x or y is 0. The power 0 is 1 even for infinities and NaN.
static struct tess_array *
power(struct tess_array *x, struct tess_array *y)
{
    struct tsi_complex log = {NULL, NULL};
    struct tsi_complex value = {NULL, NULL};
    (void)tsi_complex_function(TSI_OP_LOG, parts_of(x), &log);
    struct tess_array *exponent =
        of_two(TSI_OP_MULTIPLY, y, tsi_complex_join(log.x, log.y, "power"));
    if (exponent->status != TESS_OK) {
        return exponent;
    }
    (void)tsi_complex_function(TSI_OP_EXP, parts_of(exponent), &value);
    struct tess_array *none = power_of_zero(y, x->dtype);
    struct tess_array *raised = tsi_complex_join(value.x, value.y, "power");
    struct tess_array *is_regular =
        of_two(TSI_OP_LOGICAL_AND, tsi_complex_cast(x, TESS_BOOL), tsi_complex_cast(y, TESS_BOOL));
    return tsi_complex_apply(TSI_OP_WHERE, (struct tess_array *[]){is_regular, raised, none});
}

// NULL unless `y` is a real constant for which there is a cheaper way than power().
static struct tess_array *
power_by_constant(struct tess_array *x, struct tess_array *y)
{
    struct tsi_grid grid;
    struct tsi_error error;
    if (tsi_complex_is(y) ||
        tsi_broadcast_grid((struct tess_array *[]){x, y}, 2, 0, &grid, &error) != TESS_OK) {
        return NULL;
    }
    return tsi_power_by_constant(tsi_view_repeat(x, &grid, "broadcast_to"),
                                 tsi_cast_to(y, tsi_dtype_part(x->dtype)));
}

// Whether `a` comes before `b`. As in NumPy, the real parts decide first, and a number with NaN in
// either part is unordered. `op` is TSI_OP_LESS or TSI_OP_LESS_EQUAL.
static struct tess_array *
precedes(enum tsi_op op, struct tsi_complex a, struct tsi_complex b)
{
    struct tess_array *is_ordered =
        of_two(TSI_OP_LOGICAL_AND, of_two(TSI_OP_EQUAL, a.y, a.y), of_two(TSI_OP_EQUAL, b.y, b.y));
    return of_two(TSI_OP_LOGICAL_OR,
                  of_two(TSI_OP_LOGICAL_AND, of_two(TSI_OP_LESS, a.x, b.x), is_ordered),
                  of_two(TSI_OP_LOGICAL_AND, of_two(TSI_OP_EQUAL, a.x, b.x), of_two(op, a.y, b.y)));
}

// minimum, maximum, fmin or fmax.
static struct tess_array *
extreme(enum tsi_op op, struct tess_array *x, struct tess_array *y)
{
    const bool is_least = op == TSI_OP_MINIMUM || op == TSI_OP_FMIN;
    const bool skips_nan = op == TSI_OP_FMIN || op == TSI_OP_FMAX;
    struct tess_array *is_first =
        of_two(TSI_OP_LOGICAL_OR, of_one(TSI_OP_ISNAN, skips_nan ? y : x),
               of_two(is_least ? TSI_OP_LESS_EQUAL : TSI_OP_GREATER_EQUAL, x, y));
    return tsi_complex_apply(TSI_OP_WHERE, (struct tess_array *[]){is_first, x, y});
}

static struct tess_array *
clip(struct tess_array *const *operands, tess_dtype met)
{
    struct tess_array *x = tsi_complex_cast(operands[0], met);
    return of_two(TSI_OP_MINIMUM, of_two(TSI_OP_MAXIMUM, x, operands[1]), operands[2]);
}

// NULL if `op` is not defined for complex numbers.
static struct tess_array *
map_two(enum tsi_op op, struct tess_array *const *operands, tess_dtype met)
{
    const bool is_scaled =
        (op == TSI_OP_MULTIPLY && tsi_complex_is(operands[0]) != tsi_complex_is(operands[1])) ||
        (op == TSI_OP_DIVIDE && !tsi_complex_is(operands[1]));
    if (is_scaled) {
        return tsi_complex_of(scale(op, operands, met), tsi_op_row(op)->name);
    }
    struct tess_array *x = tsi_complex_cast(operands[0], met);
    struct tess_array *y = x->status == TESS_OK ? tsi_complex_cast(operands[1], met) : x;
    if (y->status != TESS_OK) {
        return y;
    }
    const struct tsi_complex a = parts_of(x);
    const struct tsi_complex b = parts_of(y);
    switch (op) {
    case TSI_OP_ADD:
    case TSI_OP_SUBTRACT:
        return tsi_complex_of(of_two(op, x->operand[0], y->operand[0]), tsi_op_row(op)->name);
    case TSI_OP_MULTIPLY:
        return multiply(a, b, "multiply");
    case TSI_OP_DIVIDE:
        return join(tsi_complex_divide(a, b), op);
    case TSI_OP_POWER: {
        struct tess_array *cheaper = power_by_constant(x, operands[1]);
        return cheaper != NULL ? cheaper : power(x, y);
    }
    case TSI_OP_EQUAL:
        return of_two(TSI_OP_LOGICAL_AND, of_two(op, a.x, b.x), of_two(op, a.y, b.y));
    case TSI_OP_NOT_EQUAL:
        return of_two(TSI_OP_LOGICAL_OR, of_two(op, a.x, b.x), of_two(op, a.y, b.y));
    case TSI_OP_LESS:
    case TSI_OP_LESS_EQUAL:
        return precedes(op, a, b);
    case TSI_OP_GREATER:
        return precedes(TSI_OP_LESS, b, a);
    case TSI_OP_GREATER_EQUAL:
        return precedes(TSI_OP_LESS_EQUAL, b, a);
    case TSI_OP_MINIMUM:
    case TSI_OP_MAXIMUM:
    case TSI_OP_FMIN:
    case TSI_OP_FMAX:
        return extreme(op, x, y);
    default:
        return NULL;
    }
}

static struct tess_array *
sinc(struct tess_array *z)
{
    const struct tess_array pi = {.name = "scalar",
                                  .kind = TSI_NODE_CONST,
                                  .dtype = tsi_dtype_part(z->dtype),
                                  .constant = tsi_scalar_from_f64(z->dtype, M_PI)};
    struct tess_array *angle = of_two(TSI_OP_MULTIPLY, z, tsi_node_make(z->session, &pi));
    struct tess_array *ratio = of_two(TSI_OP_DIVIDE, of_one(TSI_OP_SIN, angle), angle);
    struct tess_array *is_zero = of_one(TSI_OP_LOGICAL_NOT, z);
    return tsi_complex_apply(TSI_OP_WHERE, (struct tess_array *[]){is_zero, is_zero, ratio});
}

static struct tess_array *
map_one(enum tsi_op op, struct tess_array *z)
{
    const struct tsi_complex parts = parts_of(z);
    struct tsi_complex value;
    switch ((int)op) {
    case TSI_OP_NEGATIVE:
    case TSI_OP_ROUND:
        return tsi_complex_of(of_one(op, z->operand[0]), tsi_op_row(op)->name);
    case TSI_OP_SQUARE:
        return multiply(parts, parts, "square");
    case TSI_OP_SINC:
        return sinc(z);
    case TSI_OP_REAL:
        return parts.x;
    case TSI_OP_IMAG:
        return parts.y;
    case TSI_OP_ABS:
        return of_two(TSI_OP_HYPOT, parts.x, parts.y);
    case TSI_OP_ANGLE:
        return of_two(TSI_OP_ATAN2, parts.y, parts.x);
    case TSI_OP_ISFINITE:
        return of_two(TSI_OP_LOGICAL_AND, of_one(op, parts.x), of_one(op, parts.y));
    case TSI_OP_ISINF:
    case TSI_OP_ISNAN:
        return of_two(TSI_OP_LOGICAL_OR, of_one(op, parts.x), of_one(op, parts.y));
    default:
        return tsi_complex_function(op, parts, &value) ? join(value, op) : NULL;
    }
}

static struct tess_array *
choose(struct tess_array *const *operands, tess_dtype met)
{
    struct tess_array *x = tsi_complex_cast(operands[1], met);
    struct tess_array *y = tsi_complex_cast(operands[2], met);
    if (x->status != TESS_OK || y->status != TESS_OK) {
        return x->status != TESS_OK ? x : y;
    }
    struct tess_array *condition = tsi_complex_repeat(tsi_complex_cast(operands[0], TESS_BOOL));
    return tsi_complex_of(
        tsi_complex_apply(TSI_OP_WHERE,
                          (struct tess_array *[]){condition, x->operand[0], y->operand[0]}),
        "where");
}

// The complex dtype in which the operands meet. A weak one makes a float32 complex64.
static tess_dtype
meet(struct tess_array *const *operands, int count)
{
    tess_dtype strong = TESS_NONE;
    tess_dtype weak = TESS_NONE;
    for (int i = 0; i < count; i++) {
        tess_dtype *const met = operands[i]->weak ? &weak : &strong;
        *met =
            *met == TESS_NONE ? operands[i]->dtype : tess_dtype_promote(*met, operands[i]->dtype);
    }
    if (strong == TESS_NONE) {
        return weak;
    }
    if (tsi_dtype_part(strong) != strong) {
        return strong;
    }
    return tsi_dtype_wide(strong) == TESS_F32 ? TESS_C64 : TESS_C128;
}

struct tess_array *
tsi_complex_map(enum tsi_op op, struct tess_array *const *operands)
{
    const struct tsi_op_row *row = tsi_op_row(op);
    if (op == TSI_OP_POSITIVE) {
        return operands[0];
    }
    if (op == TSI_OP_WHERE && tsi_complex_is(operands[0])) {
        struct tess_array *condition = tsi_complex_cast(operands[0], TESS_BOOL);
        return tsi_complex_apply(op, (struct tess_array *[]){condition, operands[1], operands[2]});
    }
    const int first = op == TSI_OP_WHERE ? 1 : 0;
    const tess_dtype met = meet(operands + first, row->arity - first);
    struct tess_array *truth[2];
    struct tess_array *result = NULL;
    if (row->compute == TSI_COMPUTE_BOOL) {
        for (int i = 0; i < row->arity; i++) {
            truth[i] = tsi_complex_cast(operands[i], TESS_BOOL);
        }
        result = tsi_complex_apply(op, truth);
    } else if (op == TSI_OP_WHERE) {
        result = choose(operands, met);
    } else if (row->arity == 1) {
        result = map_one(op, operands[0]);
    } else {
        result = op == TSI_OP_CLIP ? clip(operands, met) : map_two(op, operands, met);
    }
    char text[TSI_OPERANDS_TEXT_MAX];
    return result != NULL ? result
                          : tsi_node_fail(operands[0]->session, TESS_EDTYPE, row->name,
                                          "%s: not defined for %s",
                                          tsi_broadcast_text(text, operands, row->arity),
                                          tess_dtype_name(met));
}
