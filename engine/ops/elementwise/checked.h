// SPDX-License-Identifier: Apache-2.0
//
// The check of tess_cast_checked(), for a conversion that a later step makes.

#ifndef TSI_OPS_ELEMENTWISE_CHECKED_H
#define TSI_OPS_ELEMENTWISE_CHECKED_H

#include "engine/ops/builder.h"

// `x`, whose compute fails unless `converted`, which has its shape, fits `dtype`.
tess_array *tsi_checked_unless_lost(tess_array *x, tess_array *converted, tess_dtype dtype,
                                    const char *what);

#endif
