// SPDX-License-Identifier: Apache-2.0
//
// The public functions of the element-wise operations: tess_add() and so on, one for each row of
// the table. What they promise is said where they are declared, in tessera/elementwise.h.

#include "engine/graph/arguments/operand.h"
#include "engine/graph/constructors/selection.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/node.h"
#include "tessera/elementwise.h"

static struct tess_array *
call(enum tsi_op op, struct tess_array *const *operands)
{
    const struct tsi_op_row *row = tsi_op_row(op);
    struct tess_array *selected = tsi_selection_map(op, operands);
    if (selected != NULL) {
        return tsi_owner_give(selected);
    }
    struct tess_array *bad = tsi_node_bad(operands, row->arity, row->name);
    return tsi_owner_give(bad != NULL ? bad : tsi_complex_apply(op, operands));
}

#define ENTRY_1(NAME, name)                                                                        \
    tess_array *(tess_##name)(tess_array *x)                                                       \
    {                                                                                              \
        return call(TSI_OP_##NAME, (struct tess_array *[]){x});                                    \
    }

#define ENTRY_2(NAME, name)                                                                        \
    tess_array *(tess_##name)(tess_array *x, tess_array *y)                                        \
    {                                                                                              \
        return tsi_operand_is_number(x) || tsi_operand_is_number(y)                                \
                   ? tsi_operand_call_2(tess_##name, x, y)                                         \
                   : call(TSI_OP_##NAME, (struct tess_array *[]){x, y});                           \
    }

#define ENTRY_3(NAME, name)                                                                        \
    tess_array *(tess_##name)(tess_array *x, tess_array *y, tess_array *z)                         \
    {                                                                                              \
        return tsi_operand_is_number(y) || tsi_operand_is_number(z)                                \
                   ? tsi_operand_call_3(tess_##name, x, y, z)                                      \
                   : call(TSI_OP_##NAME, (struct tess_array *[]){x, y, z});                        \
    }

#define TSI_OP(NAME, name, arity, compute, result, flops) ENTRY_##arity(NAME, name)
#include "engine/base/ops.def"
