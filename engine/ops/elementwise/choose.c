// SPDX-License-Identifier: Apache-2.0
//
// Choices as chains of `where`. A chain begins with a constant of the dtype in which all choices
// meet, so that scalars among them take that dtype.

#include "engine/graph/dtypes/cast.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/elementwise/require.h"

// 0 in the dtype in which sound choices meet, and `other` with them.
static tess_array *
common_zero(tess_array *const *choices, int count, tess_array *other)
{
    tess_array *both[2] = {&(tess_array){.dtype = tsi_cast_meet(choices, count), .weak = true},
                           other};
    for (int i = 0; i < count; i++) {
        both[0]->weak = both[0]->weak && choices[i]->weak;
    }
    const tess_dtype met = tsi_cast_meet(both, tess_array_status(other) == TESS_OK ? 2 : 1);
    return tess_zeros(choices[0]->session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, met);
}

TSI_BUILD(select, tess_array *const *conditions, tess_array *const *choices, int count,
          tess_array *otherwise)
{
    tess_array *chosen = common_zero(choices, count, otherwise);
    if (otherwise != NULL) {
        chosen = otherwise->dtype == chosen->dtype && !otherwise->weak
                     ? otherwise
                     : tess_where(tess_cast(chosen, TESS_BOOL), chosen, otherwise);
    }
    for (int i = count - 1; i >= 0; i--) {
        chosen = tess_where(conditions[i], choices[i], chosen);
    }
    return chosen;
}

TSI_BUILD(piecewise, tess_array *x, tess_array *const *conditions, tess_array *const *pieces,
          int count, tess_array *otherwise)
{
    tess_array *chosen =
        tess_cast(otherwise != NULL ? otherwise : tess_scalar(x->session, 0), x->dtype);
    for (int i = 0; i < count; i++) {
        chosen = tess_where(conditions[i], tess_cast(pieces[i], x->dtype), chosen);
    }
    return tsi_array_rechunk(tess_broadcast_to(chosen, tess_array_shape(x)), &x->grid);
}

// `index` as the mode has it; what is still out of range stands for the nearest choice.
static tess_array *
settle_index(tess_array *index, int count, tess_choose_mode mode)
{
    tess_session *session = index->session;
    if (tsi_dtype_kind(index->dtype) == TSI_KIND_FLOAT) {
        return tsi_node_fail(session, TESS_EDTYPE, "choose", "an index of %s",
                             tess_dtype_name(index->dtype));
    }
    tess_array *beyond = tess_scalar_int(session, count);
    switch (mode) {
    case TESS_CHOOSE_RAISE:
        return tsi_require(index, tess_less(tess_cast(index, TESS_U64), beyond),
                           "an index is out of range for the choices");
    case TESS_CHOOSE_WRAP:
        return tess_remainder(index->dtype == TESS_U64 ? index : tess_cast(index, TESS_I64),
                              beyond);
    case TESS_CHOOSE_CLIP:
        return index;
    }
    return tsi_node_fail(session, TESS_EINVAL, "choose", "%d is not a valid mode", (int)mode);
}

TSI_BUILD(choose, tess_array *index, tess_array *const *choices, int count, tess_choose_mode mode)
{
    tess_array *chosen = common_zero(choices, count, NULL);
    tess_array *settled = tsi_owner_give(settle_index(index, count, mode));
    for (int i = 0; i < count; i++) {
        tess_array *least = i > 0 ? tess_scalar_int(index->session, i) : settled;
        chosen = tess_where(tess_greater_equal(settled, least), choices[i], chosen);
    }
    return chosen;
}
