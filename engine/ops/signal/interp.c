// SPDX-License-Identifier: Apache-2.0
//
// Interpolation in a small table is a primitive. Otherwise it is a search and the taking of both
// neighbours, so the table may be as large as any array.

#include <math.h>

#include "engine/base/threshold.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/ops/statistics/batch.h"

enum { SMALL_TABLE_MAX = 1 << 18 };

// The places around each x, and their numbers. Outside of the table both are its end.
struct neighbours {
    tess_array *x;
    tess_array *index[2];
    tess_array *place[2];
};

// An infinite value makes NaN of the line from its side, so the other side is tried too.
static tess_array *
straight(const struct neighbours *around, tess_array *values)
{
    tess_array *const ends[] = {tess_take(values, around->index[0], 0),
                                tess_take(values, around->index[1], 0)};
    tess_array *slope = tess_divide(tess_subtract(ends[1], ends[0]),
                                    tess_subtract(around->place[1], around->place[0]));
    tess_array *from[2];
    for (int i = 0; i < 2; i++) {
        from[i] =
            tess_add(tess_multiply(slope, tess_subtract(around->x, around->place[i])), ends[i]);
    }
    tess_array *is_known =
        tess_logical_or(tess_equal(around->x, around->place[0]), tess_equal(ends[0], ends[1]));
    return tess_where(is_known, ends[0], tess_where(tess_isnan(from[0]), from[1], from[0]));
}

static tess_array *
in_small_table(tess_array *x, tess_array *places, tess_array *values)
{
    const struct tsi_call_input inputs[] = {tsi_call_elements(x), tsi_call_whole(places),
                                            tsi_call_whole(values)};
    return tsi_step_make((struct tsi_step){TSI_RUN(interp, 0)}, inputs, 3);
}

static tess_array *
interpolate(tess_session *session, tess_array *x, tess_array *places, tess_array *values)
{
    if (!tsi_complex_is(values) && tess_array_count(places) <= tsi_threshold(SMALL_TABLE_MAX)) {
        return in_small_table(x, places, values);
    }
    tess_array *one = tess_scalar_int(session, 1);
    tess_array *next = tess_searchsorted(places, x, true);
    struct neighbours around = {.x = x};
    around.index[0] = tess_subtract(tess_maximum(next, one), one);
    around.index[1] = tess_minimum(next, tess_scalar_int(session, tess_array_count(places) - 1));
    for (int i = 0; i < 2; i++) {
        around.place[i] = tess_take(places, around.index[i], 0);
    }
    tess_array *found = straight(&around, tess_real(values));
    found =
        tsi_complex_is(values) ? tess_complex(found, straight(&around, tess_imag(values))) : found;
    return tess_array_count(places) > 1 ? tess_where(tess_isnan(x), x, found) : found;
}

// The values in float64 or complex128, if they fit the places.
static tess_array *
checked_values(tess_array *places, tess_array *values)
{
    if (places->grid.ndim != 1 || values->grid.ndim != 1 ||
        tess_array_count(places) != tess_array_count(values) || tess_array_count(places) == 0) {
        return tsi_array_fail_shapes(
            places, values,
            "the coordinates and the values must be one-dimensional, of equal size and not empty");
    }
    return tess_cast(values, tess_dtype_promote(values->dtype, TESS_F64));
}

static tess_array *
element(tess_array *x, int64_t index)
{
    return tess_slice(x, TESS_INDEX(TESS_AT(index)));
}

static tess_array *
with_ends(tess_array *x, tess_array *places, tess_array *values, tess_array *left,
          tess_array *right)
{
    if (values->status != TESS_OK) {
        return values;
    }
    tess_array *found = interpolate(values->session, x, places, values);
    if (left != NULL) {
        found = tess_where(tess_less(x, element(places, 0)), tess_cast(left, values->dtype), found);
    }
    if (right != NULL) {
        found = tess_where(tess_greater(x, element(places, -1)), tess_cast(right, values->dtype),
                           found);
    }
    return found;
}

TSI_BUILD(interp, tess_array *x, tess_array *places, tess_array *values, tess_array *left,
          tess_array *right)
{
    return with_ends(tess_cast(x, TESS_F64), tess_cast(places, TESS_F64),
                     checked_values(places, values), left, right);
}

// One period in order, between the last point of the one before and the first of the next.
static tess_array *
with_period(tess_array *x, tess_array *places, tess_array *values, double period)
{
    if (values->status != TESS_OK || period == 0) {
        return values->status != TESS_OK
                   ? values
                   : TSI_ARRAY_FAIL(values, TESS_EINVAL, "the period must not be 0");
    }
    tess_array *length = tsi_array_number(values, fabs(period));
    places = tess_remainder(places, length);
    tess_array *order = tess_argsort(places, 0, false);
    places = tess_take(places, order, 0);
    places = tess_pad_values(places, TESS_AXIS(0), 1, 1, TESS_PAD_CONSTANT,
                             tess_subtract(element(places, -1), length),
                             tess_add(element(places, 0), length));
    return interpolate(values->session, tess_remainder(x, length), places,
                       tess_pad(tess_take(values, order, 0), TESS_AXIS(0), 1, 1, TESS_PAD_WRAP));
}

TSI_BUILD(interp_periodic, tess_array *x, tess_array *places, tess_array *values, double period)
{
    return with_period(tess_cast(x, TESS_F64), tess_cast(places, TESS_F64),
                       checked_values(places, values), period);
}

TSI_BUILD(interp_along_axis, tess_array *x, tess_array *places, tess_array *values, int axis,
          tess_array *where, tess_array *left, tess_array *right)
{
    enum { TABLE = 1, ENDS = 4 };
    struct tsi_batch batch = {axis, ENDS, {x, places, values, tsi_batch_mask(builder, where)}};
    tsi_batch_add(&batch, left);
    tsi_batch_add(&batch, right);
    if (!tsi_batch_align(builder, &batch, TABLE, ENDS)) {
        return builder->failed;
    }
    for (int i = ENDS; i < batch.count; i++) {
        if (tsi_array_size(batch.operands[i], batch.axis) != 1) {
            return tsi_array_fail_shapes(batch.operands[i], NULL,
                                         "left and right must have one value for each series");
        }
    }
    const struct tsi_step step = {TSI_RUN(interp_series, batch.axis, left != NULL, right != NULL)};
    return tsi_batch_step(builder, &batch, step, tsi_array_size(batch.operands[0], batch.axis));
}
