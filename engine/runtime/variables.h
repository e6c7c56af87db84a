// SPDX-License-Identifier: Apache-2.0
//
// The environment variables that stand in for options of a session.

#ifndef TSI_RUNTIME_VARIABLES_H
#define TSI_RUNTIME_VARIABLES_H

#include "engine/base/error.h"
#include "tessera/session.h"

// Fills in the limits and `remote_data` where they are 0. Fails with TESS_EINVAL.
tess_status tsi_variables_apply(struct tess_session_options *options, bool is_embedded,
                                struct tsi_error *error);

#endif
