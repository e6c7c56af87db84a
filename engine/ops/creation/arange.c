// SPDX-License-Identifier: Apache-2.0
//
// Evenly spaced numbers. A double holds integers only up to 2^53, so ranges between integers are
// counted in 128 bits, which cover both int64 and uint64.

#include <math.h>

#include "engine/ops/builder.h"

__extension__ typedef __int128 wide;

// Up to here a float64 computes start + i·step exactly.
#define EXACT_MAX ((wide)1 << 52)

static bool
counts_in_floats(tess_dtype dtype)
{
    return tsi_dtype_kind(dtype) == TSI_KIND_FLOAT || dtype == TESS_BOOL;
}

// `params` has the start and the step both as floats and as integers; `dtype` chooses.
static tess_array *
range(struct tsi_builder *builder, struct tsi_source_params params, int64_t count,
      tess_chunks chunks, tess_dtype dtype)
{
    struct tess_array draft = {
        .kind = TSI_NODE_SOURCE, .dtype = dtype, .source = {.source = TSI_SOURCE_ARANGE}};
    draft.source.params = counts_in_floats(dtype)
                              ? (struct tsi_source_params){.a = params.a, .b = params.b}
                              : (struct tsi_source_params){.ia = params.ia, .ib = params.ib};
    return tsi_array_create(builder, TESS_SHAPE(count), chunks, draft);
}

TSI_BUILD(arange, double start, double stop, double step, tess_chunks chunks, tess_dtype dtype)
{
    if (!tsi_builder_dtype(builder, dtype) || step == 0 || !isfinite(step) || isnan(start) ||
        isnan(stop)) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "from %g to %g in steps of %g", start,
                                stop, step);
    }
    const double count = ceil((stop - start) / step);
    if (isnan(count) || count >= 0x1p63) {
        return tsi_builder_fail(
            builder, NULL, TESS_EOVERFLOW,
            "from %g to %g in steps of %g: the number of elements does not fit in 64 bits", start,
            stop, step);
    }
    const struct tsi_source_params params = {
        .a = start,
        .b = step,
        .ia = (int64_t)tsi_scalar_from_f64(TESS_I64, start).bits,
        .ib = (int64_t)tsi_scalar_from_f64(TESS_I64, step).bits};
    return range(builder, params, count > 0 ? (int64_t)count : 0, chunks, dtype);
}

static wide
integer_of(tess_number number)
{
    return number.kind == TESS_NUMBER_SIGNED ? (wide)(int64_t)number.whole : (wide)number.whole;
}

// The dtype in which all values are exact: `dtype`, or an integer dtype from which they are cast.
static tess_dtype
exact_dtype(wide first, wide last, tess_dtype dtype)
{
    const wide low = first < last ? first : last;
    const wide high = first < last ? last : first;
    if (!counts_in_floats(dtype) || (low >= -EXACT_MAX && high <= EXACT_MAX)) {
        return dtype;
    }
    if (low >= 0 && high <= UINT64_MAX) {
        return TESS_U64;
    }
    return low >= INT64_MIN && high <= INT64_MAX ? TESS_I64 : dtype;
}

TSI_BUILD(arange_of, tess_number start, tess_number stop, tess_number step, tess_chunks chunks,
          tess_dtype dtype)
{
    const wide first = integer_of(start);
    const wide stride = integer_of(step);
    const wide length = integer_of(stop) - first;
    const bool is_empty = stride == 0 || (stride > 0 ? length <= 0 : length >= 0);
    const wide count = is_empty ? 0 : (stride > 0 ? length - 1 : length + 1) / stride + 1;
    // The version for floats also reports the errors.
    if (start.kind == TESS_NUMBER_REAL || stop.kind == TESS_NUMBER_REAL ||
        step.kind == TESS_NUMBER_REAL || stride == 0 || !tsi_builder_dtype(builder, dtype)) {
        return tsi_build_arange(builder, tsi_number_real(start), tsi_number_real(stop),
                                tsi_number_real(step), chunks, dtype);
    }
    if (count > INT64_MAX) {
        return tsi_builder_fail(
            builder, NULL, TESS_EOVERFLOW,
            "from %g to %g in steps of %g: the number of elements does not fit in 64 bits",
            (double)first, tsi_number_real(stop), (double)stride);
    }
    const struct tsi_source_params params = {
        .a = (double)first, .b = (double)stride, .ia = (int64_t)first, .ib = (int64_t)stride};
    const tess_dtype exact =
        exact_dtype(first, count > 0 ? first + (count - 1) * stride : 0, dtype);
    return tess_cast(range(builder, params, (int64_t)count, chunks, exact), dtype);
}

// The last value is `stop` exactly, unless it is the only one.
TSI_BUILD(linspace, double start, double stop, int64_t count, tess_chunks chunks, tess_dtype dtype)
{
    struct tess_array draft = {
        .kind = TSI_NODE_SOURCE, .dtype = dtype, .source = {.source = TSI_SOURCE_LINSPACE}};
    draft.source.params =
        count > 1 ? (struct tsi_source_params){.a = start,
                                               .b = stop,
                                               .c = (stop - start) / (double)(count - 1),
                                               .ia = count - 1}
                  : (struct tsi_source_params){.a = start, .b = start};
    return tsi_array_create(builder, TESS_SHAPE(count), chunks, draft);
}
