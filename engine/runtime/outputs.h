// SPDX-License-Identifier: Apache-2.0
//
// Outputs that lie where a compute reads. A result has the values that the memory had when the
// compute began, as if it were written when all of it is there.

#ifndef TSI_RUNTIME_OUTPUTS_H
#define TSI_RUNTIME_OUTPUTS_H

#include "engine/runtime/backend.h"

// Lets a new backend get only futures whose outputs were looked at. One that cannot be run ends
// with TESS_EINVAL if two of its outputs overlap, with TESS_EMEMLIMIT or TESS_ENOMEM if there is no
// room for what has to be put aside first; the message names the arrays.
void tsi_outputs_guard(struct tsi_backend *backend);

// Brings what was put aside where it belongs, once all of it is there.
void tsi_outputs_finish(struct tess_future *future);

// Adds to the error of a failed future which buffer it may have updated in part, if any.
void tsi_outputs_note_spoiled(const struct tess_future *future, struct tsi_error *error);

// Frees what was put aside.
void tsi_outputs_free(struct tess_future *future);

#endif
