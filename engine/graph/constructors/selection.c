// SPDX-License-Identifier: Apache-2.0
//
// An element-wise function of a selection is the selection of that function of all elements.

#include "engine/graph/constructors/selection.h"

#include "engine/graph/dtypes/complex.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"
#include "tessera/selection.h"

struct tess_array *
tsi_selection_of(struct tess_array *all, struct tess_array *mask, struct tsi_node_selection how)
{
    const int axis = how.axis;
    if (all->status != TESS_OK || mask->status != TESS_OK) {
        return all->status != TESS_OK ? all : mask;
    }
    struct tess_array draft = {
        .name = "compress",
        .kind = TSI_NODE_SELECTION,
        .dtype = all->dtype,
        .grid = {.ndim = all->grid.ndim - mask->grid.ndim + 1},
        .operand_count = 2,
        .operand = (struct tess_array *[]){all, mask},
        .selection = how,
    };
    for (int a = 0; a < draft.grid.ndim; a++) {
        const int64_t size =
            a == axis ? 0 : all->grid.axis[a < axis ? a : a + mask->grid.ndim - 1].size;
        draft.grid.axis[a] = tsi_axis_regular(size, TESS_WHOLE_AXIS);
    }
    // Equal selections stay apart, since they may be counted before and after their source changes.
    struct tess_array *made = tsi_node_make(all->session, &draft);
    if (made->status == TESS_OK) {
        tsi_intern_remove(all->session, made);
    }
    return made;
}

bool
tess_array_is_settled(const tess_array *x)
{
    return x == NULL || __atomic_load_n(&x->kind, __ATOMIC_ACQUIRE) != TSI_NODE_SELECTION;
}

bool
tsi_selection_is(const struct tess_array *x)
{
    return !tess_array_is_settled(x) && x->session->status == TESS_OK;
}

int
tess_selection_operands(tess_array *x, tess_array *operands[2])
{
    if (operands == NULL || !tsi_selection_is(x)) {
        return -1;
    }
    operands[0] = tsi_owner_give(x->operand[0]);
    operands[1] = tsi_owner_give(x->operand[1]);
    return x->selection.axis;
}

struct tess_array *
tsi_selection_settle(struct tess_array *x)
{
    struct tess_array *counted = x->selection.rules->count(x);
    if (counted->status != TESS_OK) {
        return counted;
    }
    tsi_node_become(x, counted);
    tess_array_free(counted);
    return NULL;
}

tess_status(tess_settle)(tess_array *x)
{
    if (tess_array_is_settled(x)) {
        return tess_array_status(x);
    }
    if (x->session->status != TESS_OK) {
        return x->session->status;
    }
    struct tess_array *failed = tsi_selection_settle(x);
    const tess_status status = failed != NULL ? failed->status : TESS_OK;
    tess_array_free(failed);
    return status;
}

// What stands for `x` beside all elements of the selection `model`; NULL if nothing can.
static struct tess_array *
unselected(struct tess_array *x, const struct tess_array *model)
{
    if (x == NULL || x->status != TESS_OK || x->session != model->session) {
        return NULL;
    }
    if (x->kind != TSI_NODE_SELECTION) {
        return x->grid.ndim < model->grid.ndim - model->selection.axis ? x : NULL;
    }
    const bool is_alike = x->operand[1] == model->operand[1] && x->grid.ndim == model->grid.ndim &&
                          x->selection.axis == model->selection.axis;
    return is_alike ? x->operand[0] : NULL;
}

struct tess_array *
tsi_selection_map(enum tsi_op op, struct tess_array *const *operands)
{
    const int count = tsi_op_row(op)->arity;
    const struct tess_array *model = NULL;
    struct tess_array *all[3] = {NULL};
    for (int i = 0; i < count; i++) {
        model = tsi_selection_is(operands[i]) ? operands[i] : model;
    }
    for (int i = 0; i < count && model != NULL; i++) {
        all[i] = unselected(operands[i], model);
        model = all[i] != NULL ? model : NULL;
    }
    if (model == NULL) {
        return NULL;
    }
    tsi_owner_begin(model->session);
    return tsi_selection_of(tsi_complex_apply(op, all), model->operand[1], model->selection);
}
