// SPDX-License-Identifier: Apache-2.0
//
// The checks stand between an array and its users, chunk by chunk. A reduction beside a write would
// run ahead of it, and fill the memory with the chunks that they share.

#include "engine/ops/elementwise/checked.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

static constexpr size_t MESSAGE_BYTES = 320;

static bool
has_floats(tess_dtype dtype)
{
    return tsi_dtype_kind(tsi_dtype_part(dtype)) == TSI_KIND_FLOAT;
}

static bool
is_complex(tess_dtype dtype)
{
    return tsi_dtype_part(dtype) != dtype;
}

// The limits are powers of two, which float64 has exactly. NaN is outside.
static tess_array *
is_outside(tess_array *x, tess_dtype dtype)
{
    const bool is_signed = tsi_dtype_kind(dtype) == TSI_KIND_SIGNED;
    const double end = ldexp(1, 8 * (int)tess_dtype_bytes(dtype) - is_signed);
    tess_array *whole = tess_trunc(tess_cast(x, tsi_dtype_wide(x->dtype)));
    return tess_logical_not(
        tess_logical_and(tess_greater_equal(whole, tsi_array_number(x, is_signed ? -end : 0)),
                         tess_less(whole, tsi_array_number(x, end))));
}

// Returns where `cast` is another number than `x`, or nullptr if it never is.
static tess_array *
find_lost(tess_array *x, tess_array *cast, tess_dtype dtype)
{
    if (dtype == TESS_BOOL || tess_dtype_promote(x->dtype, dtype) == dtype) {
        return nullptr;
    }
    if (has_floats(dtype)) {
        return tess_logical_and(tess_isinf(cast), tess_isfinite(x));
    }
    return has_floats(x->dtype) ? is_outside(x, dtype) : tess_not_equal(cast, x);
}

static tess_array *
refuse(tess_array *x, tess_array *is_lost, tess_dtype dtype, const char *what)
{
    if (is_lost == nullptr) {
        return x;
    }
    char text[MESSAGE_BYTES];
    (void)snprintf(text, sizeof text, "%.256s has values that do not fit %s", what,
                   tess_dtype_name(dtype));
    const struct tsi_call_input inputs[] = {tsi_call_elements(x), tsi_call_elements(is_lost)};
    const struct tsi_step step = {
        TSI_RUN(refuse_overflow, {.bytes = text, .byte_count = strlen(text)})};
    return tsi_step_make(step, inputs, 2);
}

tess_array *
tsi_checked_unless_lost(tess_array *x, tess_array *converted, tess_dtype dtype, const char *what)
{
    tess_array *cast = tess_cast(converted, dtype);
    return cast->status != TESS_OK ? cast
                                   : refuse(x, find_lost(converted, cast, dtype), dtype, what);
}

TSI_BUILD(cast_checked, tess_array *x, tess_dtype dtype, tess_array *fill, const char *what)
{
    if (what == nullptr || what[0] == '\0') {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "the subject of the message is missing");
    }
    if (fill != nullptr && (fill->grid.ndim != 0 || is_complex(dtype))) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "the fill value must be a real scalar");
    }
    tess_array *cast = tess_cast(x, dtype);
    if (!tsi_builder_ok(builder, cast)) {
        return builder->failed;
    }
    tess_array *is_lost = find_lost(x, cast, dtype);
    if (fill != nullptr) {
        tess_array *is_nan = tess_not_equal(x, x);
        fill = tess_cast(fill, dtype);
        tess_array *collides = tess_equal(cast, fill);
        is_lost = is_lost != nullptr ? tess_logical_or(is_lost, collides) : collides;
        is_lost = tess_logical_and(is_lost, tess_logical_not(is_nan));
        cast = tess_where(is_nan, fill, cast);
    }
    return refuse(cast, is_lost, dtype, what);
}

static tess_array *
on_times(struct tsi_builder *builder, struct tsi_step step, tess_array *x, tess_array *y,
         tess_dtype of_y)
{
    if (x->dtype != TESS_I64 || y->dtype != of_y) {
        return tsi_builder_fail(builder, x, TESS_EDTYPE, "the operands must be int64 and %s",
                                tess_dtype_name(of_y));
    }
    return tsi_step_broadcast(builder, step, (tess_array *[]){x, y}, 2);
}

TSI_BUILD(time_add, tess_array *x, tess_array *y)
{
    return on_times(builder, (struct tsi_step){TSI_RUN(time_add, 0)}, x, y, TESS_I64);
}

TSI_BUILD(time_subtract, tess_array *x, tess_array *y)
{
    return on_times(builder, (struct tsi_step){TSI_RUN(time_subtract, 0)}, x, y, TESS_I64);
}

TSI_BUILD(time_multiply, tess_array *x, tess_array *factor)
{
    return on_times(builder, (struct tsi_step){TSI_RUN(time_multiply, 0)}, x, factor, TESS_I64);
}

TSI_BUILD(time_check, tess_array *wrapped, tess_array *estimate)
{
    const struct tsi_step step = {TSI_RUN(time_check, 0)};
    return on_times(builder, step, wrapped, estimate, TESS_F64);
}
