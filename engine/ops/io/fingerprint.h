// SPDX-License-Identifier: Apache-2.0
//
// Fingerprints, by which a later process recognizes an expression and the state of its sources.

#ifndef TSI_OPS_IO_FINGERPRINT_H
#define TSI_OPS_IO_FINGERPRINT_H

#include "engine/ops/builder.h"

// As tess_store_fingerprint(), within a builder. The fingerprint is never 0.
tess_status tsi_fingerprint_find(tess_array *x, const char *key, uint64_t *fingerprint,
                                 struct tsi_error *error);

#endif
