// SPDX-License-Identifier: Apache-2.0
//
// Records and checks the premises of arrays (engine/graph/premise.h).

#ifndef TSI_RUNTIME_PREMISE_CHECK_H
#define TSI_RUNTIME_PREMISE_CHECK_H

#include "engine/base/error.h"
#include "engine/graph/node.h"

// Fails if a source has changed on whose values `x` was built. Call it after `x` has been planned,
// so that it reuses the digests of that plan.
tess_status tsi_premise_check(const struct tess_array *x, struct tsi_error *error);

#endif
