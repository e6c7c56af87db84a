// SPDX-License-Identifier: Apache-2.0
//
// What tasks and messages share with detached computes.

#ifndef TSI_RUNTIME_DETACHED_H
#define TSI_RUNTIME_DETACHED_H

#include "engine/graph/node.h"

// False if `id` is not the 16 digits that name a token.
bool tsi_detached_parse_id(const char *id, uint64_t *token);

// The array that the job with this token keeps, or a failed one; nobody owns it yet. The session is
// usable.
struct tess_array *tsi_detached_find(struct tess_session *session, uint64_t token);

// The array of `dtype` that has such chunks: halves and complex numbers are stored as others.
struct tess_array *tsi_detached_as(struct tess_array *stored, tess_dtype dtype, const char *name);

#endif
