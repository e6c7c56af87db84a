// SPDX-License-Identifier: Apache-2.0
//
// A scheduler that is full, or that has lost a result in a restart, leaves the result to the
// callers that hold its ticket. They send it back before the note that needs it. If memory for that
// is out, the scheduler refuses the call, as it does for any input that it does not know.

#include "engine/base/memory.h"
#include "engine/task/caller.h"

// A persisted array is released when the scheduler drops the last value that names it. TESS_ELOST
// may only say that the task was unknown.
static bool
can_return(const tess_ticket *ticket)
{
    return ticket->is_handed_over && ticket->status != TESS_RUNNING &&
           ticket->status != TESS_ELOST && !ticket->is_forgotten && !ticket->is_refused &&
           ticket->id == ticket->given_id && ticket->verb == TSI_VERB_CALL &&
           (ticket->result == NULL || !tsi_value_has_kept(ticket->result));
}

void
tsi_handover_accept(tess_ticket *ticket)
{
    if (ticket->is_handed_over && ticket->status != TESS_RUNNING) {
        ticket->caller->has_handovers = true;
        tsi_channel_say(&ticket->caller->channel, TSI_NOTE_HOLD, ticket->id);
    }
}

void
tsi_handover_return(tess_ticket *ticket)
{
    if (!can_return(ticket)) {
        return;
    }
    struct tsi_note note =
        tsi_note_failure(ticket->id, ticket->status, ticket->text != NULL ? ticket->text : "");
    note.kind = TSI_NOTE_STORED;
    note.time_ns = ticket->is_owned ? ticket->caller->client : 0;
    ticket->is_handed_over =
        tsi_channel_put(&ticket->caller->channel, note, NULL, ticket->result, NULL) != TESS_OK;
}

void
tsi_handover_return_all(struct tsi_caller *caller, const tess_value *value)
{
    struct tsi_put bytes = {0};
    if (caller->has_handovers && tsi_value_put(&bytes, value, NULL) == TESS_OK) {
        struct tsi_take take = tsi_take_of(bytes.bytes, bytes.count);
        uint64_t id;
        while (tsi_value_next(&take, TESS_VALUE_TICKET, &id)) {
            tess_ticket *ticket = tsi_caller_find(caller, id);
            if (ticket != NULL) {
                tsi_handover_return(ticket);
            }
        }
    }
    tsi_free(bytes.bytes);
}
