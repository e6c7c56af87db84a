// SPDX-License-Identifier: Apache-2.0
//
// Checks a status that comes from a user's function, from the network or from a file.

#ifndef TSI_BASE_STATUS_H
#define TSI_BASE_STATUS_H

#include <stdint.h>

#include "tessera/status.h"

// Returns false for TESS_OK, for TESS_RUNNING and for a number that is not a status.
static inline bool
tsi_status_is_error(int64_t number)
{
    return number > TESS_RUNNING && number < TESS_STATUS_COUNT;
}

#endif
