// SPDX-License-Identifier: Apache-2.0
//
// Norms are reductions of magnitudes, fused with what makes the elements. Powers are taken in
// float64, so those of float32 do not overflow.

#include <math.h>

#include "engine/graph/dtypes/complex.h"
#include "engine/ops/linalg/matrix.h"

static tess_array *
squares(tess_array *x)
{
    return tsi_complex_is(x) ? tess_add(tess_square(tess_real(x)), tess_square(tess_imag(x)))
                             : tess_square(x);
}

static tess_array *
wide_norm(tess_array *x, tess_axes axes, double order)
{
    if (order == 2) {
        return tess_sqrt(tess_sum(squares(x), axes));
    }
    if (order == 0) {
        return tess_sum(tess_cast(x, TESS_BOOL), axes);
    }
    // The largest magnitude of nothing is 0, as its sum is.
    if (order == 1 || (order == INFINITY && tess_array_count(x) == 0)) {
        return tess_sum(tess_abs(x), axes);
    }
    if (isinf(order)) {
        return order > 0 ? tess_max(tess_abs(x), axes) : tess_min(tess_abs(x), axes);
    }
    tess_array *sum = tess_sum(tess_power(tess_abs(x), tsi_array_number(x, order)), axes);
    return tess_power(sum, tsi_array_number(x, 1 / order));
}

static tess_array *
vector_norm(tess_array *x, tess_axes axes, double order)
{
    const tess_dtype part = tsi_dtype_part(x->dtype);
    tess_array *norm = wide_norm(tess_cast(x, tess_dtype_promote(x->dtype, TESS_F64)), axes, order);
    return tess_cast(norm, tsi_dtype_kind(part) == TSI_KIND_FLOAT ? part : TESS_F64);
}

TSI_BUILD(vector_norm, tess_array *x, tess_axes axes, double order)
{
    return vector_norm(x, axes, order);
}

static tess_array *
matrix_norm(tess_array *x, tess_norm norm)
{
    const tess_axes last = TESS_AXIS(-1);
    switch (norm) {
    case TESS_NORM_FROBENIUS:
        return vector_norm(x, TESS_AXIS(-2) | last, 2);
    case TESS_NORM_NUCLEAR:
        return tess_sum(tess_svdvals(x), last);
    case TESS_NORM_COLUMN_MAX:
        return vector_norm(vector_norm(x, TESS_AXIS(-2), 1), last, INFINITY);
    case TESS_NORM_COLUMN_MIN:
        return tess_min(vector_norm(x, TESS_AXIS(-2), 1), last);
    case TESS_NORM_ROW_MAX:
        return vector_norm(vector_norm(x, last, 1), last, INFINITY);
    case TESS_NORM_ROW_MIN:
        return tess_min(vector_norm(x, last, 1), last);
    case TESS_NORM_SINGULAR_MAX:
        return vector_norm(tess_svdvals(x), last, INFINITY);
    case TESS_NORM_SINGULAR_MIN:
        return tess_min(tess_svdvals(x), last);
    }
    return x->status != TESS_OK
               ? x
               : TSI_ARRAY_FAIL(x, TESS_EINVAL, "%d is not a valid norm", (int)norm);
}

TSI_BUILD(matrix_norm, tess_array *x, tess_norm norm)
{
    return matrix_norm(tsi_matrix_any(x), norm);
}
