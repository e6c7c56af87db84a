// SPDX-License-Identifier: Apache-2.0
//
// Lets a compute resume where the earlier computes of a loop ended.
//
// A loop such as `while error > limit` computes an expression that grows in each iteration, which
// would take quadratic time. Once an embedded session has seen several computes that each extend
// the last one, it gives the state of the loop stand-ins (engine/graph/stand_in.h). That changes no
// result, so files, user functions and memory that has changed are always read again.

#ifndef TSI_RUNTIME_RESUME_H
#define TSI_RUNTIME_RESUME_H

#include "engine/graph/node.h"

// Replaces each of `roots` by an equal array that reads stand-ins, where there are any. With
// `may_wait`, it may first compute new ones. If the result is TESS_OK, the caller passes each root
// to tsi_owner_let_go() afterwards; otherwise the failure is recorded in the session.
tess_status tsi_resume(struct tess_array **roots, int count, bool may_wait);

#endif
