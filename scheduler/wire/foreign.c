// SPDX-License-Identifier: Apache-2.0
//
// A refusal should name the releases of both sides. Schedulers up to version 9 of the protocol name
// only that of the peer, so their own is added here.

#include "scheduler/wire/foreign.h"

#include <stdio.h>

#include "engine/base/status.h"

static const char *
with_release(struct tsi_take *take, uint8_t version, const char *text)
{
    char whole[TSI_ERROR_TEXT_MAX];
    if (version > 9) {
        return text;
    }
    snprintf(whole, sizeof whole, "the scheduler has Tessera %s, and says: %.400s",
             version == 9   ? "0.5.0"
             : version == 8 ? "0.4.0"
                            : "0.3.0 or earlier",
             text);
    const char *copy = tsi_arena_strdup(take->scratch, whole);
    return copy != NULL ? copy : text;
}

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
        message->refuse.text =
            with_release(take, version, tsi_take_text(take, TSI_ERROR_TEXT_MAX - 1));
    }
    return tsi_error_set(error, TESS_EVERSION,
                         "protocol version %d%s%s, but this side speaks version %d", version,
                         *library != '\0' ? " of Tessera " : "", library, TSI_WIRE_VERSION);
}
