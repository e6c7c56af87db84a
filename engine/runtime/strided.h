// SPDX-License-Identifier: Apache-2.0
//
// Outputs whose elements are not contiguous.

#ifndef TSI_RUNTIME_STRIDED_H
#define TSI_RUNTIME_STRIDED_H

#include "engine/runtime/future.h"

// The arguments of tess_compute_strided().
struct tsi_strided {
    void *out;
    tess_dtype dtype;
    const tess_shape *shape;
    const int64_t *strides;
};

// Checks that the sound array `x` fits in `buffer`, and makes that an output. The output may refer
// to `strides`, which this fills. A failure is recorded under the name `call`.
tess_status tsi_strided_output(const char *call, struct tess_array *x, struct tsi_strided buffer,
                               int64_t strides[TESS_NDIM_MAX], struct tsi_future_output *output);

#endif
