// SPDX-License-Identifier: Apache-2.0
//
// Element-wise operations: one constructor for all of them, that brings the operands to the shape
// and cut of the result and to the type in which the operation computes.

#include "engine/graph/constructors/elementwise.h"

#include <inttypes.h>
#include <math.h>

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/constructors/compare.h"
#include "engine/graph/constructors/selection.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/node.h"
#include "tessera/elementwise.h"

// The operands that decide the dtype: the condition of `where` does not.
static int
first_value(enum tsi_op op)
{
    return tsi_op_row(op)->compute == TSI_COMPUTE_WHERE ? 1 : 0;
}

static struct tess_array *
refuse_dtype(enum tsi_op op, struct tess_array *const *operands, int count, tess_dtype met)
{
    char text[TSI_OPERANDS_TEXT_MAX];
    return tsi_node_fail(operands[0]->session, TESS_EDTYPE, tsi_op_row(op)->name,
                         "%s: not defined for %s", tsi_broadcast_text(text, operands, count),
                         tess_dtype_name(met));
}

// Whether operand `index` is a limit of `clip` that no element of `dtype` can pass: a lower one
// below its range, or an upper one above it. As in NumPy, such a limit has no effect.
static bool
is_open_limit(enum tsi_op op, int index, const struct tess_array *x, tess_dtype dtype)
{
    struct tsi_integer value = {0};
    return op == TSI_OP_CLIP && index > 0 && !tsi_cast_holds(x, dtype, &value) &&
           value.is_negative == (index == 1);
}

// The lowest or the highest value of an integer dtype.
static struct tess_array *
end_of_range(const struct tess_array *limit, tess_dtype dtype, bool is_lowest)
{
    struct tess_array draft = *limit;
    draft.dtype = dtype;
    draft.weak = false;
    draft.constant = tsi_scalar_from_f64(dtype, is_lowest ? -HUGE_VAL : HUGE_VAL);
    return tsi_node_make(limit->session, &draft);
}

// A failed array if a weak integer is among the operands that `dtype` does not hold.
static struct tess_array *
refuse_weak(enum tsi_op op, struct tess_array *const *operands, int count, tess_dtype dtype)
{
    for (int i = first_value(op); i < count; i++) {
        struct tsi_integer value = {0};
        if (!tsi_cast_holds(operands[i], dtype, &value) &&
            !is_open_limit(op, i, operands[i], dtype)) {
            char text[TSI_OPERANDS_TEXT_MAX];
            return tsi_node_fail(operands[0]->session, TESS_EOVERFLOW, tsi_op_row(op)->name,
                                 "%s: the scalar %s%" PRIu64 " is out of the range of %s",
                                 tsi_broadcast_text(text, operands, count),
                                 value.is_negative ? "-" : "", value.magnitude,
                                 tess_dtype_name(dtype));
        }
    }
    return NULL;
}

static bool
all_weak(struct tess_array *const *operands, int count)
{
    for (int i = 0; i < count; i++) {
        if (!operands[i]->weak) {
            return false;
        }
    }
    return true;
}

// Fills the operands of `*draft`; the failed array of one that could not be brought to it, or NULL.
static struct tess_array *
bring(const struct tess_array *draft, struct tess_array *const *operands, tess_dtype compute,
      struct tess_array **brought)
{
    for (int i = 0; i < draft->operand_count; i++) {
        const tess_dtype dtype = i < first_value(draft->op) ? TESS_BOOL : compute;
        struct tess_array *x = is_open_limit(draft->op, i, operands[i], dtype)
                                   ? end_of_range(operands[i], dtype, i == 1)
                                   : tsi_cast_to(operands[i], dtype);
        if (x->status == TESS_OK) {
            x = tsi_view_repeat(x, &draft->grid, "broadcast_to");
        }
        if (x->status != TESS_OK) {
            return x;
        }
        brought[i] = x;
    }
    return NULL;
}

static struct tess_array *
make(enum tsi_op op, struct tess_array *const *operands, int count, const struct tsi_grid *grid)
{
    struct tess_session *session = operands[0]->session;
    const char *name = tsi_op_row(op)->name;
    const tess_dtype met = tsi_cast_meet(operands + first_value(op), count - first_value(op));
    const tess_dtype compute = tsi_op_compute_dtype(op, tsi_dtype_wide(met));
    if (compute == TESS_NONE) {
        return refuse_dtype(op, operands, count, met);
    }
    if (compute == TESS_F32 && met != TESS_F32) {
        return tsi_half_map(op, operands, met);
    }
    struct tess_array *brought[TSI_NODE_OPERANDS_MAX];
    struct tess_array draft = {
        .name = name,
        .kind = TSI_NODE_MAP,
        .dtype = tsi_op_result_dtype(op, compute),
        .weak = all_weak(operands, count),
        .grid = *grid,
        .operand_count = count,
        .operand = brought,
        .op = op,
    };
    struct tess_array *failed = tsi_node_too_large(session, grid, compute, name);
    if (failed == NULL) {
        failed = refuse_weak(op, operands, count, compute);
    }
    if (failed == NULL) {
        failed = bring(&draft, operands, compute, brought);
    }
    return failed != NULL ? failed : tsi_node_make(session, &draft);
}

// Whether the first or the last chunk of `axis` is a sliver, and `other` has fewer chunks that are
// hardly longer.
static bool
is_tidier(const struct tsi_axis *other, const struct tsi_axis *axis)
{
    enum { SLIVERS_PER_CHUNK = 8 };
    if (other->size != axis->size || other->count >= axis->count) {
        return false;
    }
    const int64_t longest = tsi_axis_chunk_size_max(axis);
    const int64_t sliver = longest / SLIVERS_PER_CHUNK;
    return tsi_axis_chunk_size_max(other) - longest <= sliver &&
           (tsi_axis_chunk_size(axis, 0) <= sliver ||
            tsi_axis_chunk_size(axis, axis->count - 1) <= sliver);
}

// Padding adds a thin chunk at each end, and a shifted slice keeps one of them. If the result kept
// it too, a stencil would gain a chunk on every axis with each step of a loop.
static void
avoid_slivers(struct tess_array *const *operands, int count, struct tsi_grid *grid)
{
    for (int i = 0; i < count; i++) {
        const struct tsi_grid *own = &operands[i]->grid;
        for (int a = 0; a < grid->ndim && own->ndim == grid->ndim; a++) {
            if (is_tidier(&own->axis[a], &grid->axis[a])) {
                grid->axis[a] = own->axis[a];
            }
        }
    }
}

struct tess_array *
tsi_elementwise_map(enum tsi_op op, struct tess_array *const *operands)
{
    const char *name = tsi_op_row(op)->name;
    const int count = tsi_op_row(op)->arity;
    for (int i = 0; i < count; i++) {
        if (operands[i]->status != TESS_OK) {
            return operands[i];
        }
    }
    struct tsi_grid grid;
    struct tsi_error error;
    if (tsi_broadcast_grid(operands, count, 0, &grid, &error) != TESS_OK) {
        char text[TSI_OPERANDS_TEXT_MAX];
        return tsi_node_fail(operands[0]->session, TESS_ESHAPE, name, "%s: %s",
                             tsi_broadcast_text(text, operands, count), error.text);
    }
    avoid_slivers(operands, count, &grid);
    struct tess_array *compared = tsi_compare_integers(op, operands, &grid);
    return compared != NULL ? compared : make(op, operands, count, &grid);
}

static struct tess_array *
cast(struct tess_array *x, tess_dtype dtype)
{
    if (tsi_selection_is(x)) {
        return tsi_selection_of(cast(x->operand[0], dtype), x->operand[1], x->selection);
    }
    struct tess_array *bad = tsi_node_bad(&x, 1, "cast");
    if (bad != NULL) {
        return bad;
    }
    if (!tsi_dtype_is_valid((int)dtype)) {
        char text[TSI_OPERANDS_TEXT_MAX];
        return tsi_node_fail(x->session, TESS_EDTYPE, "cast", "%s: %d is not a valid dtype",
                             tsi_broadcast_text(text, &x, 1), (int)dtype);
    }
    struct tess_array *failed = tsi_node_too_large(x->session, &x->grid, dtype, "cast");
    return failed != NULL ? failed : tsi_cast_to(x, dtype);
}

tess_array *(tess_cast)(tess_array *x, tess_dtype dtype)
{
    return tsi_owner_give(cast(x, dtype));
}
