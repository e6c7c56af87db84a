// SPDX-License-Identifier: Apache-2.0
//
// The end of a request for an excerpt of a chunk. A request for a whole chunk has no such end.

#ifndef TSI_WIRE_EXCERPT_CODEC_H
#define TSI_WIRE_EXCERPT_CODEC_H

#include "engine/program/exchange.h"
#include "scheduler/wire/cursor.h"

// Puts nothing for NULL.
void tsi_wire_put_excerpt(struct tsi_put *put, const struct tsi_excerpt_request *excerpt);

// Takes the rest of the frame. Returns NULL if there is none, or if it is malformed.
const struct tsi_excerpt_request *tsi_wire_take_excerpt(struct tsi_take *take);

#endif
