// SPDX-License-Identifier: Apache-2.0
//
// Complex arrays as views of pairs: how they are made, seen and converted.

#include "engine/graph/dtypes/complex.h"

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/arguments/operand.h"
#include "engine/graph/constructors/elementwise.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/storage/npy/npy_pairs.h"
#include "tessera/elementwise.h"

bool
tsi_complex_is(const struct tess_array *x)
{
    return tsi_dtype_part(x->dtype) != x->dtype;
}

struct tess_array *
tsi_complex_pairs(struct tess_array *x)
{
    return tsi_complex_is(x) ? x->operand[0] : x;
}

// `grid` with the axis of the parts behind it.
static struct tsi_grid
grid_of_pairs(const struct tsi_grid *grid)
{
    struct tsi_grid pairs = *grid;
    pairs.axis[pairs.ndim++] = tsi_axis_regular(2, TESS_WHOLE_AXIS);
    return pairs;
}

struct tess_array *
tsi_complex_of(struct tess_array *pairs, const char *name)
{
    if (pairs->status != TESS_OK) {
        return pairs;
    }
    const int ndim = pairs->grid.ndim - 1;
    struct tess_array draft = {
        .name = name,
        .kind = TSI_NODE_VIEW,
        .dtype = pairs->dtype == TESS_F32 ? TESS_C64 : TESS_C128,
        .grid = pairs->grid,
        .operand_count = 1,
        .operand = &pairs,
        .view = tsi_view_identity(ndim + 1),
    };
    draft.grid.ndim = ndim;
    draft.view.axis[ndim] = -1;
    return tsi_node_make(pairs->session, &draft);
}

struct tess_array *
tsi_complex_part(struct tess_array *x, int part, bool is_pairs)
{
    struct tess_array *pairs = x->operand[0];
    const struct tsi_grid grid = is_pairs ? pairs->grid : x->grid;
    struct tsi_node_view view = tsi_view_identity(pairs->grid.ndim);
    view.axis[x->grid.ndim] = -1;
    view.offset[x->grid.ndim] = part;
    return tsi_view_of(pairs, &view, &grid, part == 0 ? "real" : "imag");
}

struct tess_array *
tsi_complex_repeat(struct tess_array *x)
{
    const struct tsi_grid grid = grid_of_pairs(&x->grid);
    const struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    return x->status == TESS_OK ? tsi_view_of(x, &view, &grid, "broadcast_to") : x;
}

struct tess_array *
tsi_complex_join(struct tess_array *real, struct tess_array *imaginary, const char *name)
{
    // False for the real part, true for the imaginary one.
    const struct tess_array draft = {
        .name = name,
        .kind = TSI_NODE_SOURCE,
        .dtype = TESS_BOOL,
        .grid = grid_of_pairs(&(struct tsi_grid){.ndim = 0}),
        .source = {.source = TSI_SOURCE_ARANGE, .step = {1}, .params = {.b = 1.0}},
    };
    if (real->status != TESS_OK) {
        return real;
    }
    struct tess_array *const operands[] = {tsi_node_make(real->session, &draft),
                                           tsi_complex_repeat(imaginary), tsi_complex_repeat(real)};
    return tsi_complex_of(tsi_elementwise_map(TSI_OP_WHERE, operands), name);
}

static struct tess_array *
complex_of_parts(struct tess_array *const *parts)
{
    struct tsi_grid grid;
    struct tsi_error error;
    const tess_dtype met = tsi_cast_meet(parts, 2);
    if (tsi_complex_is(parts[0]) || tsi_complex_is(parts[1])) {
        return tsi_node_fail(parts[0]->session, TESS_EDTYPE, "complex", "a part is complex itself");
    }
    if (tsi_broadcast_grid(parts, 2, 0, &grid, &error) != TESS_OK) {
        return tsi_node_fail(parts[0]->session, TESS_ESHAPE, "complex", "%s", error.text);
    }
    const tess_dtype part = tsi_dtype_wide(met) == TESS_F32 ? TESS_F32 : TESS_F64;
    struct tess_array *z =
        tsi_complex_join(tsi_cast_to(parts[0], part), tsi_cast_to(parts[1], part), "complex");
    if (z->status != TESS_OK || !parts[0]->weak || !parts[1]->weak) {
        return z;
    }
    struct tess_array draft = *z;
    draft.weak = true;
    return tsi_node_make(z->session, &draft);
}

tess_array *(tess_complex)(tess_array *x, tess_array *y)
{
    if (tsi_operand_is_number(x) || tsi_operand_is_number(y)) {
        return tsi_operand_call_2(tess_complex, x, y);
    }
    struct tess_array *const parts[] = {x, y};
    struct tess_array *bad = tsi_node_bad(parts, 2, "complex");
    return tsi_owner_give(bad != NULL ? bad : complex_of_parts(parts));
}

// 0 of the type of `x`, in its shape.
static struct tess_array *
nothing(struct tess_array *x)
{
    const struct tess_array draft = {
        .name = "zeros", .kind = TSI_NODE_CONST, .dtype = x->dtype, .grid = x->grid};
    return tsi_node_make(x->session, &draft);
}

// An element of memory is two floats, one behind the other.
static struct tess_array *
make_memory(struct tess_session *session, const struct tess_array *draft)
{
    const int ndim = draft->grid.ndim;
    struct tess_array pairs = *draft;
    pairs.dtype = tsi_dtype_part(draft->dtype);
    pairs.grid = grid_of_pairs(&draft->grid);
    pairs.memory.stride[ndim] = (int64_t)tess_dtype_bytes(pairs.dtype);
    struct tess_array *memory = tsi_node_make(session, &pairs);
    struct tess_array *made = tsi_complex_of(memory, draft->name);
    if (memory->status == TESS_OK && made->status != TESS_OK) {
        memory->memory.lease = NULL; // which whoever made the draft gives back
    }
    return made;
}

// The same of a file; in Fortran's order the parts are along the first axis.
static struct tess_array *
make_file(struct tess_session *session, const struct tess_array *draft)
{
    const int ndim = draft->grid.ndim;
    const struct tsi_grid grid = grid_of_pairs(&draft->grid);
    struct tess_array pairs = *draft;
    pairs.dtype = tsi_dtype_part(draft->dtype);
    tsi_npy_pairs(&pairs.file.header);
    pairs.grid = grid;
    if (!draft->file.header.fortran_order) {
        return tsi_complex_of(tsi_node_make(session, &pairs), draft->name);
    }
    struct tsi_node_view view = tsi_view_identity(ndim + 1);
    pairs.grid.axis[0] = grid.axis[ndim];
    view.axis[0] = ndim;
    for (int i = 0; i < ndim; i++) {
        pairs.grid.axis[i + 1] = grid.axis[i];
        view.axis[i + 1] = i;
    }
    struct tess_array *file = tsi_node_make(session, &pairs);
    return file->status == TESS_OK
               ? tsi_complex_of(tsi_view_of(file, &view, &grid, draft->name), draft->name)
               : file;
}

struct tess_array *
tsi_complex_make(struct tess_session *session, const struct tess_array *draft)
{
    if (draft->grid.ndim == TESS_NDIM_MAX) {
        return tsi_node_fail(session, TESS_EOVERFLOW, draft->name,
                             "a complex array of more than %d axes", TESS_NDIM_MAX - 1);
    }
    if (draft->kind == TSI_NODE_MEMORY || draft->kind == TSI_NODE_FILE) {
        return draft->kind == TSI_NODE_FILE ? make_file(session, draft)
                                            : make_memory(session, draft);
    }
    struct tess_array real = *draft;
    real.dtype = tsi_dtype_part(draft->dtype);
    struct tess_array *made = tsi_node_make(session, &real);
    return made->status == TESS_OK ? tsi_complex_join(made, nothing(made), draft->name) : made;
}

struct tess_array *
tsi_complex_view(struct tess_array *x, const struct tsi_node_view *view,
                 const struct tsi_grid *grid, const char *name)
{
    const struct tsi_grid pairs = grid_of_pairs(grid);
    struct tsi_node_view whole = *view;
    whole.axis[x->grid.ndim] = grid->ndim;
    whole.offset[x->grid.ndim] = 0;
    whole.stride[x->grid.ndim] = 1;
    if (grid->ndim == TESS_NDIM_MAX) {
        return tsi_node_fail(x->session, TESS_EOVERFLOW, name,
                             "a complex array of more than %d axes", TESS_NDIM_MAX - 1);
    }
    return tsi_complex_of(tsi_view_of(x->operand[0], &whole, &pairs, name), name);
}

struct tess_array *
tsi_complex_cast(struct tess_array *x, tess_dtype dtype)
{
    char text[TSI_OPERANDS_TEXT_MAX];
    const tess_dtype part = tsi_dtype_part(dtype);
    if (x->status != TESS_OK || (!tsi_complex_is(x) && part == dtype)) {
        return x->status == TESS_OK ? tsi_cast_to(x, dtype) : x;
    }
    if (!tsi_complex_is(x)) {
        struct tess_array *real = tsi_cast_to(x, part);
        return real->status == TESS_OK ? tsi_complex_join(real, nothing(real), "cast") : real;
    }
    if (dtype == TESS_BOOL) {
        struct tess_array *const parts[] = {tsi_complex_part(x, 0, false),
                                            tsi_complex_part(x, 1, false)};
        return tsi_elementwise_map(TSI_OP_LOGICAL_OR, parts);
    }
    if (part == dtype) {
        return tsi_node_fail(x->session, TESS_EDTYPE, "cast",
                             "%s: %s to %s would lose the imaginary part; take the real part first",
                             tsi_broadcast_text(text, &x, 1), tess_dtype_name(x->dtype),
                             tess_dtype_name(dtype));
    }
    return x->dtype == dtype ? tsi_cast_strong(x)
                             : tsi_complex_of(tsi_cast_to(x->operand[0], part), "cast");
}

struct tess_array *
tsi_complex_apply(enum tsi_op op, struct tess_array *const *operands)
{
    const struct tsi_op_row *row = tsi_op_row(op);
    bool is_complex = false;
    for (int i = 0; i < row->arity; i++) {
        if (operands[i]->status != TESS_OK) {
            return operands[i];
        }
        is_complex = is_complex || tsi_complex_is(operands[i]);
    }
    if (!is_complex) {
        return tsi_elementwise_map(op, operands);
    }
    struct tsi_grid grid;
    struct tsi_error error;
    if (tsi_broadcast_grid(operands, row->arity, 0, &grid, &error) != TESS_OK) {
        char text[TSI_OPERANDS_TEXT_MAX];
        return tsi_node_fail(operands[0]->session, TESS_ESHAPE, row->name, "%s: %s",
                             tsi_broadcast_text(text, operands, row->arity), error.text);
    }
    return tsi_complex_map(op, operands);
}
