// SPDX-License-Identifier: Apache-2.0
//
// What a session needs to know about its prepared computes (tessera/prepared.h).

#ifndef TSI_RUNTIME_PREPARED_H
#define TSI_RUNTIME_PREPARED_H

#include "engine/graph/session.h"

// Frees the prepared computes of a session that is being closed, and leaves their nodes to it.
void tsi_prepared_free_all(struct tess_session *session);

#endif
