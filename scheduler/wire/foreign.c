// SPDX-License-Identifier: Apache-2.0
//
// Both sides must be able to say why they cannot work together, whatever their versions.

#include "scheduler/wire/foreign.h"

#include "engine/base/status.h"

tess_status
tsi_foreign_decode(struct tsi_take *take, uint8_t version, struct tsi_message *message,
                   struct tsi_error *error)
{
    const char *library = "";
    if (message->type == TSI_MESSAGE_HELLO) {
        message->hello = (struct tsi_hello){.role = tsi_take_u8(take)};
        message->hello.library = library = tsi_take_text(take, TSI_WIRE_NAME_MAX);
    } else if (message->type == TSI_MESSAGE_REFUSE) {
        const uint16_t status = tsi_take_u16(take);
        message->refuse.status = tsi_status_is_error(status) ? (tess_status)status : TESS_EVERSION;
        message->refuse.text = tsi_take_text(take, TSI_ERROR_TEXT_MAX - 1);
    }
    return tsi_error_set(error, TESS_EVERSION,
                         "protocol version %d%s%s, but this side speaks version %d", version,
                         *library != '\0' ? " of Tessera " : "", library, TSI_WIRE_VERSION);
}
