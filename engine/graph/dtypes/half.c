// SPDX-License-Identifier: Apache-2.0
//
// Halves as views of their bits: how they are made, converted and computed with. Every operation
// rounds its result, as NumPy's do, so it does not matter which arrays of an expression are kept.

#include "engine/graph/dtypes/half.h"

#include "engine/graph/constructors/elementwise.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/cast.h"

#define MAP(OP, ...) tsi_elementwise_map(TSI_OP_##OP, (struct tess_array *[]){__VA_ARGS__})

struct tess_array *
tsi_half_of(struct tess_array *bits, tess_dtype dtype, const char *name)
{
    if (bits->status != TESS_OK) {
        return bits;
    }
    const struct tess_array draft = {
        .name = name,
        .kind = TSI_NODE_VIEW,
        .dtype = dtype,
        .grid = bits->grid,
        .operand_count = 1,
        .operand = &bits,
        .view = tsi_view_identity(bits->grid.ndim),
    };
    return tsi_node_make(bits->session, &draft);
}

// A constant, whose bits are those of an element of `from`, in the type `to`.
static struct tess_array *
convert_constant(const struct tess_array *x, tess_dtype from, tess_dtype to)
{
    struct tess_array draft = *x;
    draft.dtype = to;
    draft.constant = tsi_scalar_from_f64(to, tsi_scalar_to_f64(from, x->constant));
    return tsi_node_make(x->session, &draft);
}

struct tess_array *
tsi_half_widen(struct tess_array *x)
{
    if (!tsi_dtype_is_half(x->dtype)) {
        return x;
    }
    struct tess_array *bits = x->operand[0];
    if (bits->kind == TSI_NODE_CONST) {
        return convert_constant(bits, x->dtype, TESS_F32);
    }
    return x->dtype == TESS_F16 ? MAP(FROM_F16, bits) : MAP(FROM_BF16, bits);
}

struct tess_array *
tsi_half_narrow(struct tess_array *x, tess_dtype dtype)
{
    return x->dtype == TESS_F32 && tsi_dtype_is_half(dtype) ? tsi_cast_to(x, dtype) : x;
}

struct tess_array *
tsi_half_cast(struct tess_array *x, tess_dtype dtype)
{
    if (tsi_dtype_is_half(x->dtype)) {
        return tsi_cast_to(tsi_half_widen(x), dtype);
    }
    if (x->kind == TSI_NODE_CONST) {
        return convert_constant(x, x->dtype, dtype);
    }
    return tsi_half_of(dtype == TESS_F16 ? MAP(TO_F16, x) : MAP(TO_BF16, x), dtype, x->name);
}

// What has its elements already.
static struct tess_array *
make_given(struct tess_session *session, const struct tess_array *draft)
{
    struct tess_array plain = *draft;
    plain.dtype = TESS_U16;
    if (draft->kind == TSI_NODE_FILE) {
        plain.file.header.dtype = TESS_U16;
    }
    struct tess_array *bits = tsi_node_make(session, &plain);
    struct tess_array *made = tsi_half_of(bits, draft->dtype, draft->name);
    if (draft->kind == TSI_NODE_MEMORY && bits->status == TESS_OK && made->status != TESS_OK) {
        bits->memory.lease = NULL; // which whoever made the draft gives back
    }
    return made;
}

struct tess_array *
tsi_half_make(struct tess_session *session, const struct tess_array *draft)
{
    if (draft->kind != TSI_NODE_SOURCE) {
        return make_given(session, draft);
    }
    struct tess_array wide = *draft;
    wide.dtype = TESS_F64;
    return tsi_cast_to(tsi_node_make(session, &wide), draft->dtype);
}

static struct tess_array *
word(struct tess_session *session, uint16_t value)
{
    const struct tess_array draft = {
        .name = "scalar", .kind = TSI_NODE_CONST, .dtype = TESS_U16, .constant = {value}};
    return tsi_node_make(session, &draft);
}

// Away from 0 bits count upwards. Where there is no way to go it is `y`, or NaN.
static struct tess_array *
next_after(struct tess_array *x, struct tess_array *y)
{
    struct tess_array *staying = MAP(MAXIMUM, y, x);
    if (staying->status != TESS_OK) {
        return staying;
    }
    struct tess_array *one = word(x->session, 1);
    struct tess_array *rises = MAP(LESS, x, y);
    struct tess_array *step =
        MAP(WHERE, MAP(LOGICAL_XOR, rises, MAP(SIGNBIT, x)), one, word(x->session, UINT16_MAX));
    struct tess_array *smallest = MAP(WHERE, rises, one, word(x->session, 0x8001));
    struct tess_array *next = MAP(WHERE, x, MAP(ADD, x->operand[0], step), smallest);
    struct tess_array *moves = MAP(LOGICAL_OR, rises, MAP(GREATER, x, y));
    return tsi_half_of(MAP(WHERE, moves, next, staying->operand[0]), x->dtype, "nextafter");
}

struct tess_array *
tsi_half_map(enum tsi_op op, struct tess_array *const *operands, tess_dtype met)
{
    if (op == TSI_OP_NEXTAFTER) {
        return next_after(tsi_cast_to(operands[0], met), tsi_cast_to(operands[1], met));
    }
    struct tess_array *wide[3] = {operands[0]};
    for (int i = op == TSI_OP_WHERE ? 1 : 0; i < tsi_op_row(op)->arity; i++) {
        wide[i] = tsi_half_widen(tsi_cast_to(operands[i], met));
    }
    return tsi_half_narrow(tsi_elementwise_map(op, wide), met);
}
