// SPDX-License-Identifier: Apache-2.0
//
// Sessions and fork(). A child has the memory of its parent but none of its threads, so the
// sessions that it finds there can compute nothing. They end in the child at the fork: every call
// fails with TESS_ECLOSED and a message, futures have ended, and closing such a session does
// nothing. The parent notices none of this, and the child may open sessions of its own.

#ifndef TSI_RUNTIME_FORKED_H
#define TSI_RUNTIME_FORKED_H

#include "engine/graph/session.h"

// From now on `session` ends in children; false when memory is out.
bool tsi_forked_watch(struct tess_session *session);
void tsi_forked_unwatch(const struct tess_session *session);

// For who uses what sessions share, without a session.
void tsi_forked_prepare(void);

#endif
