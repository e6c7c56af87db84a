// SPDX-License-Identifier: Apache-2.0
//
// The end of a request for a chunk, which says what part of it is wanted.

#ifndef TSI_WIRE_EXCERPT_CODEC_H
#define TSI_WIRE_EXCERPT_CODEC_H

#include "engine/program/exchange.h"
#include "scheduler/wire/cursor.h"

// NULL stands for the whole chunk.
void tsi_wire_put_excerpt(struct tsi_put *put, const struct tsi_excerpt_request *excerpt);

// Returns NULL for the whole chunk, or if the frame is malformed.
const struct tsi_excerpt_request *tsi_wire_take_excerpt(struct tsi_take *take);

#endif
