// SPDX-License-Identifier: Apache-2.0
//
// Arrays of one value.

#include "engine/ops/builder.h"

static tess_array *
constant(struct tsi_builder *builder, tess_shape shape, tess_chunks chunks, tess_dtype dtype,
         struct tsi_scalar value)
{
    return tsi_array_create(
        builder, shape, chunks,
        (struct tess_array){.kind = TSI_NODE_CONST, .dtype = dtype, .constant = value});
}

TSI_BUILD(full, tess_shape shape, tess_chunks chunks, tess_dtype dtype, double value)
{
    return tsi_builder_dtype(builder, dtype)
               ? constant(builder, shape, chunks, dtype, tsi_scalar_from_f64(dtype, value))
               : builder->failed;
}

TSI_BUILD(full_int, tess_shape shape, tess_chunks chunks, tess_dtype dtype, int64_t value)
{
    return tsi_builder_dtype(builder, dtype)
               ? constant(builder, shape, chunks, dtype, tsi_scalar_from_i64(dtype, value))
               : builder->failed;
}

TSI_BUILD(zeros, tess_shape shape, tess_chunks chunks, tess_dtype dtype)
{
    return tsi_build_full_int(builder, shape, chunks, dtype, 0);
}

TSI_BUILD(ones, tess_shape shape, tess_chunks chunks, tess_dtype dtype)
{
    return tsi_build_full_int(builder, shape, chunks, dtype, 1);
}

TSI_BUILD(full_like, tess_array *x, tess_array *value)
{
    return tsi_array_rechunk(tsi_array_values(builder, value, x->dtype, tess_array_shape(x)),
                             &x->grid);
}

TSI_BUILD(zeros_like, tess_array *x)
{
    return tsi_array_full(x, &x->grid, x->dtype, 0);
}

TSI_BUILD(ones_like, tess_array *x)
{
    return tsi_array_full(x, &x->grid, x->dtype, 1);
}

// A double holds integers only up to 2^53, so int64 and uint64 take theirs unconverted.
TSI_BUILD(full_of, tess_shape shape, tess_chunks chunks, tess_dtype dtype, tess_number value)
{
    const bool is_large = value.kind == TESS_NUMBER_UNSIGNED && value.whole > INT64_MAX;
    const bool is_negative = value.kind == TESS_NUMBER_SIGNED && value.whole > INT64_MAX;
    const bool fits = (dtype == TESS_I64 && !is_large) || (dtype == TESS_U64 && !is_negative);
    return value.kind != TESS_NUMBER_REAL && fits
               ? constant(builder, shape, chunks, dtype, (struct tsi_scalar){value.whole})
               : tsi_build_full(builder, shape, chunks, dtype, tsi_number_real(value));
}
