// SPDX-License-Identifier: Apache-2.0
//
// Messages of another version of the protocol.

#ifndef TSI_WIRE_FOREIGN_H
#define TSI_WIRE_FOREIGN_H

#include "scheduler/wire/cursor.h"
#include "scheduler/wire/message.h"

// Reads what stays the same in every version: the role and library of a HELLO, and all of a REFUSE.
// Returns TESS_EVERSION.
tess_status tsi_foreign_decode(struct tsi_take *take, uint8_t version, struct tsi_message *message,
                               struct tsi_error *error);

#endif
