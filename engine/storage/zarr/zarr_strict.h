// SPDX-License-Identifier: Apache-2.0
//
// Tessera reads more than the specifications allow, but must write only what other readers accept.

#ifndef TSI_STORAGE_ZARR_ZARR_STRICT_H
#define TSI_STORAGE_ZARR_ZARR_STRICT_H

#include "engine/storage/json.h"

// Gives the codecs of a new array their registered names and their required fields. Fails with
// TESS_EINVAL for a field that is missing and has no default, or has a wrong type or range, and as
// unsupported for an unknown field. Unknown codecs are left to the parser.
tess_status tsi_zarr_strict_codecs(json_t *list, int format, tess_dtype dtype,
                                   struct tsi_error *error);

#endif
