// SPDX-License-Identifier: Apache-2.0
//
// Each scheduler gets a socket of its own, so that nothing that was queued for one reaches the
// next. A connection that broke is closed only when all that came over it has been taken.

#include "engine/net/guest.h"

#include <string.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/saturate.h"
#include "engine/net/diagnose.h"
#include "engine/net/silence.h"
#include "tessera/version.h"

#define LOOK_NS (100 * TSI_MILLISECOND)

static void
hang_up(struct tsi_guest *guest, int linger_ms)
{
    tsi_net_close_frames(guest->frames, guest->frame_count);
    tsi_net_unwatch(guest->socket, guest->monitor);
    tsi_net_close(guest->socket, linger_ms);
    tsi_net_free(guest->net);
    guest->socket = guest->monitor = NULL;
    guest->net = NULL;
    guest->frame_count = guest->frames_taken = guest->refusals = 0;
    guest->peer = 0;
    guest->is_broken = false;
    guest->due_ns = tsi_clock_ns() + LOOK_NS;
}

static void
transmit(struct tsi_guest *guest, const struct tsi_message *message)
{
    if (!tsi_message_encode(message, &guest->out) ||
        !tsi_net_send(guest->socket, NULL, guest->out.bytes, guest->out.count)) {
        guest->is_broken = true;
    }
}

void
tsi_guest_send(struct tsi_guest *guest, struct tsi_message *message)
{
    if (guest->peer != 0 && !guest->is_broken) {
        message->epoch = guest->connection.epoch;
        message->peer = guest->peer;
        transmit(guest, message);
    }
}

void
tsi_guest_fini(struct tsi_guest *guest)
{
    tsi_guest_send(guest, &(struct tsi_message){.type = TSI_MESSAGE_GOODBYE});
    hang_up(guest, guest->peer != 0 && !guest->is_broken ? 1000 : 0);
    tsi_arena_fini(&guest->scratch);
    tsi_wire_buf_fini(&guest->out);
    explicit_bzero(&guest->connection, sizeof guest->connection);
}

static void
dial(struct tsi_guest *guest)
{
    const struct tsi_connection *connection = &guest->connection;
    const struct tsi_message hello = {.type = TSI_MESSAGE_HELLO,
                                      .hello = {.role = TSI_ROLE_GUEST,
                                                .name = guest->name,
                                                .library = tess_version(),
                                                .pid = (uint32_t)getpid()}};
    tsi_error_set(&guest->error, TESS_ECONNECT, "no scheduler answers at %s", connection->address);
    guest->net = tsi_net_new(connection, NULL, &guest->error);
    if (guest->net != NULL) {
        guest->socket =
            tsi_net_connect_watched(guest->net, connection->address, connection->scheduler_public,
                                    &guest->monitor, &guest->error);
    }
    if (guest->monitor == NULL) {
        hang_up(guest, 0);
        return;
    }
    guest->heard_ns = tsi_clock_ns();
    transmit(guest, &hello);
}

// Greets the scheduler that the place names by now, unless it has been greeted.
static void
look(struct tsi_guest *guest)
{
    struct tsi_connection found;
    if (tsi_connection_find(guest->place, guest->insecure, 0, NULL, &found, &guest->error) ==
            TESS_OK &&
        !(found.insecure && guest->refuses_insecure) &&
        (guest->socket == NULL || found.epoch != guest->connection.epoch ||
         strcmp(found.address, guest->connection.address) != 0)) {
        hang_up(guest, 0);
        guest->connection = found;
        dial(guest);
    }
    explicit_bzero(&found, sizeof found);
}

static void
keep_up(struct tsi_guest *guest, uint64_t now)
{
    if (guest->is_broken) {
        hang_up(guest, 0);
    } else if (now >= guest->due_ns && guest->peer == 0) {
        guest->due_ns = now + LOOK_NS;
        look(guest);
    } else if (now >= guest->due_ns) {
        guest->due_ns = now + guest->heartbeat_ns;
        tsi_guest_send(guest, &(struct tsi_message){.type = TSI_MESSAGE_HEARTBEAT});
    }
}

bool
tsi_guest_is_alone(const struct tsi_guest *guest, uint64_t now)
{
    return guest->peer == 0 || now > guest->heard_ns + TSI_SILENCE_NS;
}

static bool
has_waited_enough(struct tsi_guest *guest, uint64_t now)
{
    const struct tsi_silence silence = {guest->place, guest->insecure, &guest->connection,
                                        guest->heard_ns + TSI_SILENCE_NS};
    return guest->socket != NULL && now > silence.since_ns &&
           (guest->peer == 0 || tsi_silence_is_final(silence, now, &guest->next_look_ns));
}

// The first connection to a scheduler that is just ending looks refused too, and is tried again.
static void
explain(struct tsi_guest *guest)
{
    char why[TSI_ERROR_TEXT_MAX];
    const bool is_refused = tsi_diagnose(&guest->connection, true, why, sizeof why);
    const bool is_sure = is_refused && guest->refusals >= TSI_NET_REFUSALS_SURE;
    tsi_error_set(&guest->error, is_sure ? TESS_EACCESS : TESS_ECONNECT, "%s", why);
}

bool
tsi_guest_wait(struct tsi_guest *guest, int fd, uint64_t until_ns)
{
    const uint64_t now = tsi_clock_ns();
    keep_up(guest, now);
    zmq_pollitem_t items[] = {{.fd = fd, .events = ZMQ_POLLIN},
                              {.socket = guest->socket, .events = ZMQ_POLLIN},
                              {.socket = guest->monitor, .events = ZMQ_POLLIN}};
    const int refusals = guest->refusals;
    zmq_poll(items, guest->socket != NULL ? 3 : 1,
             tsi_clock_wait_ms(now, until_ns < guest->due_ns ? until_ns : guest->due_ns));
    if (items[1].revents != 0) {
        guest->heard_ns = now;
    }
    if ((items[2].revents != 0 && tsi_net_broke(guest->monitor, &guest->refusals)) ||
        has_waited_enough(guest, now)) {
        guest->is_broken = true;
    }
    if (guest->peer == 0 && guest->refusals > refusals) {
        explain(guest);
    }
    return items[0].revents != 0;
}

static zmq_msg_t *
next_frame(struct tsi_guest *guest)
{
    if (guest->socket != NULL && guest->frames_taken == guest->frame_count) {
        tsi_net_close_frames(guest->frames, guest->frame_count);
        guest->frame_count =
            tsi_net_receive(guest->socket, NULL, guest->frames, TSI_NET_FRAMES_MAX);
        guest->frames_taken = 0;
    }
    return guest->frames_taken < guest->frame_count ? &guest->frames[guest->frames_taken++] : NULL;
}

bool
tsi_guest_next(struct tsi_guest *guest, struct tsi_message *message)
{
    zmq_msg_t *frame;
    while ((frame = next_frame(guest)) != NULL) {
        const tess_status status = tsi_message_decode(zmq_msg_data(frame), zmq_msg_size(frame),
                                                      &guest->scratch, message, &guest->error);
        if (message->type == TSI_MESSAGE_REFUSE && (status == TESS_OK || status == TESS_EVERSION) &&
            message->refuse.status == TESS_EVERSION) {
            tsi_error_set(&guest->error, TESS_EVERSION, "%s", message->refuse.text);
        }
        if (status != TESS_OK || message->type == TSI_MESSAGE_REFUSE ||
            message->type == TSI_MESSAGE_GOODBYE) {
            guest->is_broken = true;
        } else if (message->type == TSI_MESSAGE_WELCOME) {
            guest->peer = message->welcome.peer;
            guest->connection.epoch = message->epoch;
            guest->heartbeat_ns = message->welcome.heartbeat_ms * TSI_MILLISECOND;
            guest->due_ns = 0;
            return true;
        } else if (message->type != TSI_MESSAGE_HEARTBEAT && guest->peer != 0) {
            return true;
        }
    }
    return false;
}

static tess_status
take_answer(const struct tsi_message *message, struct tsi_put *answer, struct tsi_error *error)
{
    answer->count = 0;
    tsi_put_bytes(answer, message->body.bytes, message->body.count);
    tsi_put_u8(answer, 0);
    if (answer->failed) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    answer->count--;
    return message->body.status == TESS_OK
               ? TESS_OK
               : tsi_error_set(error, message->body.status, "%s", (const char *)answer->bytes);
}

static tess_status
await_answer(struct tsi_guest *guest, struct tsi_question question, uint64_t timeout_ns,
             struct tsi_put *answer, struct tsi_error *error)
{
    const uint64_t until_ns = tsi_saturate_add(tsi_clock_ns(), timeout_ns);
    struct tsi_message ask = {.type = TSI_MESSAGE_ASK, .question = question};
    struct tsi_message message;
    tsi_guest_send(guest, &ask);
    do {
        tsi_guest_wait(guest, -1, until_ns);
        while (tsi_guest_next(guest, &message)) {
            if (message.type == TSI_MESSAGE_ANSWER) {
                return take_answer(&message, answer, error);
            }
            if (message.type == TSI_MESSAGE_WELCOME) {
                tsi_guest_send(guest, &ask);
            }
        }
    } while (tsi_clock_ns() < until_ns && guest->error.status != TESS_EACCESS &&
             guest->error.status != TESS_EVERSION);
    hang_up(guest, 0); // a late answer is not taken for that of the next question
    return tsi_error_set(error, TESS_ECONNECT, "%s", guest->error.text);
}

tess_status
tsi_guest_ask(struct tsi_guest *guest, struct tsi_question question, uint64_t timeout_ns,
              struct tsi_put *answer, struct tsi_error *error)
{
    tsi_clock_attend();
    const tess_status status = await_answer(guest, question, timeout_ns, answer, error);
    tsi_clock_leave();
    return status;
}
