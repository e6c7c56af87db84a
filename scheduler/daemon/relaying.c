// SPDX-License-Identifier: Apache-2.0
//
// Answers travel over the members' second connections. Requests and the ends of circuits are small,
// and go over the control connections, so a server opens its second connection only when it is
// asked.

#include "scheduler/daemon/relaying.h"

#include "engine/base/clock.h"
#include "engine/base/log.h"
#include "engine/net/transfer.h"
#include "scheduler/daemon/loop.h"

#define BYTES_MAX ((uint64_t)128 << 20)
#define READER_BYTES_MAX ((uint64_t)16 << 20)

// Nothing tells when an answer has left, so waiting requests are looked at again after a pause. It
// is longer while the readers are stalled.
#define PAUSE_NS (1 * TSI_MILLISECOND)
#define STALLED_NS (50 * TSI_MILLISECOND)

// An answer that cannot be sent breaks its circuit when the reader is next heard.
static void
send_answer(struct tsi_loop *loop, struct tsi_relaying_link *link, struct tsi_message *message)
{
    message->epoch = loop->connection.epoch;
    if (link->outbox == NULL || !tsi_message_encode(message, &loop->out) ||
        !tsi_outbox_send(link->outbox, loop->socket, &link->route, loop->out.bytes,
                         loop->out.count)) {
        link->route.count = 0;
    }
}

static void
send_relayed(void *context, uint32_t peer, const struct tsi_relayed *relayed)
{
    struct tsi_member *member = tsi_members_by_peer(context, peer);
    struct tsi_message message = {.type = TSI_MESSAGE_RELAY, .peer = peer, .relayed = *relayed};
    if (member != NULL && relayed->kind == TSI_RELAYED_ANSWER) {
        send_answer(context, &member->relayed, &message);
    } else if (member != NULL) {
        tsi_loop_send(context, member, &message);
    }
}

static uint64_t
queued_bytes(void *context, uint32_t peer)
{
    const struct tsi_member *member = tsi_members_by_peer(context, peer);
    return member != NULL && member->relayed.outbox != NULL
               ? tsi_outbox_bytes(member->relayed.outbox)
               : 0;
}

bool
tsi_relaying_open(struct tsi_loop *loop)
{
    const struct tsi_relay_config config = {.bytes_max = BYTES_MAX,
                                            .reader_bytes_max = READER_BYTES_MAX,
                                            .waiting_max = TSI_TRANSFER_REQUESTS_MAX,
                                            .context = loop,
                                            .send = send_relayed,
                                            .queued = queued_bytes};
    loop->relaying.relay = tsi_relay_new(&config);
    return loop->relaying.relay != NULL;
}

// What was sent over an earlier connection may have been lost.
static bool
attach(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_route *route)
{
    struct tsi_relaying_link *link = &member->relayed;
    if (link->outbox == NULL) {
        link->outbox = tsi_outbox_new();
    } else if (!tsi_net_is_same_route(&link->route, route)) {
        tsi_relay_drop(loop->relaying.relay, member->peer);
    }
    link->route = *route;
    return link->outbox != NULL;
}

static void
log_once(struct tsi_member *client, const struct tsi_member *worker)
{
    if (!client->relayed.is_logged) {
        client->relayed.is_logged = true;
        tsi_log(TSI_LOG_INFO, "relaying chunks",
                "client=%u has no direct connection with worker=%s", client->peer, worker->name);
    }
}

bool
tsi_relaying_receive(struct tsi_loop *loop, const struct tsi_route *route,
                     const struct tsi_message *message)
{
    struct tsi_member *member = tsi_members_by_peer(loop, message->peer);
    struct tsi_member *other = tsi_members_by_peer(loop, message->relayed.other);
    if (message->epoch != loop->connection.epoch || member == NULL || other == NULL) {
        return message->epoch == loop->connection.epoch; // one of them has just left
    }
    struct tsi_member *client = member->role == TSI_ROLE_CLIENT ? member : other;
    const struct tsi_member *worker = client == member ? other : member;
    if (client->role != TSI_ROLE_CLIENT || !client->confirmed || !tsi_member_is_worker(worker)) {
        return false;
    }
    if (attach(loop, member, route)) {
        log_once(client, worker);
        tsi_relay_receive(loop->relaying.relay, member->peer, &message->relayed);
    }
    return true;
}

void
tsi_relaying_leave(struct tsi_loop *loop, const struct tsi_member *member)
{
    tsi_relay_drop(loop->relaying.relay, member->peer);
}

void
tsi_relaying_turn(struct tsi_relaying *relaying, uint64_t now)
{
    relaying->moved_ns = tsi_relay_turn(relaying->relay) ? now : relaying->moved_ns;
}

uint64_t
tsi_relaying_deadline(const struct tsi_relaying *relaying)
{
    if (tsi_relay_stats(relaying->relay).waiting == 0) {
        return UINT64_MAX;
    }
    const uint64_t now = tsi_clock_ns();
    return now + (now < relaying->moved_ns + STALLED_NS ? PAUSE_NS : STALLED_NS);
}
