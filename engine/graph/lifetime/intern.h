// SPDX-License-Identifier: Apache-2.0
//
// Hash-consing: equal nodes of a session are one node.
//
// Two nodes are equal if they have the same kind, dtype, cut, operands and parameters. Where and by
// what name they were made does not count.

#ifndef TSI_GRAPH_INTERN_H
#define TSI_GRAPH_INTERN_H

#include <stdint.h>

#include "engine/graph/node.h"
#include "engine/graph/session.h"

// The node of `session` that equals `*draft`, or NULL. `*hash` is that of the contents of `*draft`.
struct tess_array *tsi_intern_find(const struct tess_session *session,
                                   const struct tess_array *draft, uint64_t *hash);

// Whether two nodes would be equal if they had the same operands.
bool tsi_intern_is_alike(const struct tess_array *a, const struct tess_array *b);

// Lets `node` be found by its contents, whose hash is in it; false when memory is out.
bool tsi_intern_put(struct tess_session *session, struct tess_array *node);

// Lets it be found no more, if it could be.
void tsi_intern_remove(struct tess_session *session, const struct tess_array *node);

#endif
