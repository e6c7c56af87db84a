// SPDX-License-Identifier: Apache-2.0
//
// Writes a session's policy of attempts into a program, where the scheduler reads it.

#ifndef TSI_RUNTIME_RETRIES_H
#define TSI_RUNTIME_RETRIES_H

#include "engine/graph/session.h"
#include "engine/program/program.h"

// Sets `retries` and `retries_crashes` of all operations that have tasks to run.
void tsi_retries_assign(const struct tess_session *session, struct tsi_program *program);

#endif
