// SPDX-License-Identifier: Apache-2.0
//
// The relay's state machine in a simulated network. Clients and workers read from each other, in an
// order of deliveries that the seed chooses. Some stall for good, some lose their second connection
// with whatever it held, and some are lost.
//
// The relay's memory must stay within its bound at every step. Members that work must get every
// segment from each other once and in order, and nothing may remain when all have left.

#include <criterion/criterion.h>
#include <string.h>

#include "engine/base/vec.h"
#include "scheduler/relay/relay.h"
#include "tests/support/random.h"

enum {
    CLIENTS = 4,
    MEMBERS = 10, // their numbers begin with 1, and the clients come first
    SEGMENTS = 40,
    WINDOW = 12,
    LENGTH_MAX = 40000,
    ANSWER_MAX = LENGTH_MAX + 1536,
    BYTES_MAX = 900000,
    READER_BYTES_MAX = 300000,
    SEEDS = 300,
};

// Messages on one connection, in order.
struct cable {
    TSI_VEC(struct tsi_relayed) messages;
    size_t taken;
    uint64_t bytes;
};

struct fetch {
    uint32_t circuit;
    uint32_t asked;
    uint32_t arrived;
};

struct member {
    struct cable up;      // to the scheduler
    struct cable down;    // answers from it
    struct cable control; // everything else from it
    struct fetch fetches[MEMBERS + 1];
    uint32_t circuits;
    bool is_stalled;
    bool is_lost;
};

static struct member members[MEMBERS + 1];
static struct tsi_relay *relay;
static struct test_random random_bits;
static uint64_t seed;

static void
put(struct cable *cable, const struct tsi_relayed *message)
{
    cr_assert(tsi_vec_push(&cable->messages, *message));
    cable->bytes += message->count;
}

static bool
take(struct cable *cable, struct tsi_relayed *message)
{
    if (cable->taken == cable->messages.count) {
        return false;
    }
    *message = cable->messages.items[cable->taken++];
    cable->bytes -= message->count;
    return true;
}

static void
cut(struct cable *cable)
{
    tsi_vec_fini(&cable->messages);
    *cable = (struct cable){0};
}

static void
send_to(void *, uint32_t peer, const struct tsi_relayed *message)
{
    struct member *member = &members[peer];
    if (!member->is_lost) {
        put(message->kind == TSI_RELAYED_ANSWER ? &member->down : &member->control, message);
    }
}

static uint64_t
queued_for(void *, uint32_t peer)
{
    return members[peer].down.bytes;
}

static void
begin(size_t waiting_max)
{
    const struct tsi_relay_config config = {.bytes_max = BYTES_MAX,
                                            .reader_bytes_max = READER_BYTES_MAX,
                                            .waiting_max = waiting_max,
                                            .send = send_to,
                                            .queued = queued_for};
    memset(members, 0, sizeof members);
    relay = tsi_relay_new(&config);
    cr_assert(relay != NULL);
}

static void
lose(uint32_t peer)
{
    members[peer].is_lost = true;
    cut(&members[peer].up);
    cut(&members[peer].down);
    cut(&members[peer].control);
    tsi_relay_drop(relay, peer);
}

static void
finish(void)
{
    for (uint32_t peer = 1; peer <= MEMBERS; peer++) {
        lose(peer);
    }
    const struct tsi_relay_stats stats = tsi_relay_stats(relay);
    cr_assert(stats.circuits == 0 && stats.waiting == 0 && stats.granted_bytes == 0, "seed %d",
              (int)seed);
    tsi_relay_free(relay);
}

static bool
reads_from(uint32_t reader, uint32_t server)
{
    return (reader <= CLIENTS) != (server <= CLIENTS) && !members[server].is_lost;
}

static uint32_t
length_of(uint32_t server, uint32_t segment)
{
    return (uint32_t)((seed + server) * 7919 + (uint64_t)segment * 104729) % LENGTH_MAX;
}

// The key of a segment is its number, from 1 on. Key 0 is a probe.
static void
ask(uint32_t reader, uint32_t server, uint32_t segment)
{
    struct member *member = &members[reader];
    struct fetch *fetch = &member->fetches[server];
    fetch->circuit = fetch->circuit != 0 ? fetch->circuit : ++member->circuits;
    const struct tsi_relayed message = {.kind = TSI_RELAYED_ASK,
                                        .other = server,
                                        .circuit = fetch->circuit,
                                        .key = segment,
                                        .length = segment != 0 ? length_of(server, segment) : 0};
    put(&member->up, &message);
}

static void
start_again(uint32_t reader, uint32_t server)
{
    struct fetch *fetch = &members[reader].fetches[server];
    put(&members[reader].up, &(struct tsi_relayed){.kind = TSI_RELAYED_CLOSE,
                                                   .other = server,
                                                   .circuit = fetch->circuit});
    fetch->circuit = 0;
    fetch->asked = fetch->arrived;
}

static bool
ask_ahead(uint32_t reader)
{
    bool has_asked = false;
    for (uint32_t server = 1; server <= MEMBERS; server++) {
        struct fetch *fetch = &members[reader].fetches[server];
        while (reads_from(reader, server) && fetch->asked < SEGMENTS &&
               fetch->asked < fetch->arrived + WINDOW) {
            ask(reader, server, ++fetch->asked);
            has_asked = true;
        }
    }
    return has_asked;
}

static void
hear(uint32_t peer, struct tsi_relayed message)
{
    struct fetch *fetch = &members[peer].fetches[message.other];
    if (message.kind == TSI_RELAYED_ASK) {
        message.kind = TSI_RELAYED_ANSWER;
        message.count = message.length + 56;
        put(&members[peer].up, &message);
    } else if (message.circuit != fetch->circuit) {
        return;
    } else if (message.kind == TSI_RELAYED_BROKEN) {
        start_again(peer, message.other);
    } else if (message.kind == TSI_RELAYED_ANSWER && message.key == fetch->arrived + 1) {
        cr_assert(message.length == length_of(message.other, ++fetch->arrived), "seed %d",
                  (int)seed);
    }
}

// Lets one connection of a member deliver a message. Returns false if it has none.
static bool
deliver(uint32_t peer, int64_t which)
{
    struct member *member = &members[peer];
    struct tsi_relayed message;
    if (which == 0 && take(&member->up, &message)) {
        if (!members[message.other].is_lost) {
            tsi_relay_receive(relay, peer, &message);
        }
        return true;
    }
    if (which == 0 || member->is_stalled || member->is_lost) {
        return false;
    }
    if (which == 3) {
        return ask_ahead(peer);
    }
    const bool has_message = take(which == 1 ? &member->down : &member->control, &message);
    if (has_message) {
        hear(peer, message);
    }
    return has_message;
}

static uint64_t
check_memory(void)
{
    uint64_t bytes = tsi_relay_stats(relay).granted_bytes;
    for (uint32_t peer = 1; peer <= MEMBERS; peer++) {
        bytes += members[peer].down.bytes;
        cr_assert(members[peer].down.bytes <= READER_BYTES_MAX + 1024, "seed %d", (int)seed);
    }
    cr_assert(bytes <= BYTES_MAX + MEMBERS * ANSWER_MAX, "seed %d: %d bytes", (int)seed,
              (int)bytes);
    return bytes;
}

static void
do_harm(uint32_t peer)
{
    const uint32_t other = (uint32_t)test_random_between(&random_bits, 1, MEMBERS);
    const int64_t kind = test_random_between(&random_bits, 0, 9);
    if (kind == 0) {
        lose(peer);
    } else if (kind == 1 && peer <= CLIENTS) {
        members[peer].is_stalled = true;
    } else if (kind <= 4 && !members[peer].is_lost) {
        // In the daemon, the member's next probe on its new connection has this effect.
        cut(&members[peer].up);
        cut(&members[peer].down);
        tsi_relay_drop(relay, peer);
        for (uint32_t server = 1; server <= MEMBERS; server++) {
            if (reads_from(peer, server)) {
                start_again(peer, server);
            }
        }
    } else if (reads_from(peer, other) && !members[peer].is_lost) {
        ask(peer, other, 0);
    }
}

// A reader gives up a circuit whose server has been silent for long.
static void
give_up_stalled(void)
{
    for (uint32_t reader = CLIENTS + 1; reader <= MEMBERS; reader++) {
        for (uint32_t server = 1; server <= CLIENTS; server++) {
            if (members[server].is_stalled && !members[reader].is_lost) {
                start_again(reader, server);
                members[reader].fetches[server].asked = SEGMENTS;
            }
        }
    }
}

static void
settle(void)
{
    bool has_moved = true;
    while (has_moved) {
        has_moved = tsi_relay_turn(relay);
        for (uint32_t i = 0; i < 4 * MEMBERS; i++) {
            has_moved = deliver(1 + i / 4, i % 4) || has_moved;
        }
        check_memory();
    }
}

static bool
works(uint32_t peer)
{
    return !members[peer].is_lost && !members[peer].is_stalled;
}

Test(relay, memory_is_bounded_and_every_segment_arrives_in_simulated_networks)
{
    uint64_t most = 0;
    for (seed = 1; seed <= SEEDS; seed++) {
        random_bits = (struct test_random){seed};
        begin(seed % 10 == 0 ? WINDOW : 1000);
        for (int step = 0; step < 6000; step++) {
            const uint32_t peer = (uint32_t)test_random_between(&random_bits, 1, MEMBERS);
            if (test_random_one_in(&random_bits, 300)) {
                do_harm(peer);
            }
            (void)deliver(peer, test_random_between(&random_bits, 0, 3));
            (void)tsi_relay_turn(relay);
            const uint64_t bytes = step % 8 == 0 ? check_memory() : 0;
            most = bytes > most ? bytes : most;
        }
        settle();
        give_up_stalled();
        settle();
        for (uint32_t i = 0; i < MEMBERS * MEMBERS; i++) {
            const uint32_t reader = 1 + i / MEMBERS;
            const uint32_t server = 1 + i % MEMBERS;
            cr_assert(!works(reader) || !works(server) || !reads_from(reader, server) ||
                          members[reader].fetches[server].arrived == SEGMENTS,
                      "seed %d: %u has not got everything from %u", (int)seed, reader, server);
        }
        finish();
    }
    cr_assert(most > BYTES_MAX / 2, "the bound was never near: %d bytes", (int)most);
}

Test(relay, a_stalled_server_does_not_hold_up_the_other_circuits_of_its_reader)
{
    begin(1000);
    for (uint32_t client = 2; client <= CLIENTS; client++) {
        lose(client);
    }
    members[CLIENTS + 1].is_stalled = true;
    settle();
    cr_assert(members[1].fetches[CLIENTS + 1].arrived == 0);
    cr_assert(members[1].fetches[CLIENTS + 2].arrived == SEGMENTS);
    finish();
}

Test(relay, a_probe_passes_the_waiting_requests_and_only_one_is_under_way)
{
    struct tsi_relayed message = {.kind = TSI_RELAYED_ASK, .other = 5, .circuit = 1, .key = 9};
    begin(1000);
    tsi_relay_receive(relay, 1, &message);
    message.key = 0;
    tsi_relay_receive(relay, 1, &message);
    tsi_relay_receive(relay, 1, &message);
    cr_assert(take(&members[5].control, &message) && message.key == 0 && message.other == 1);
    cr_assert(!take(&members[5].control, &message));
    finish();
}

Test(relay, answers_that_were_not_asked_for_are_dropped)
{
    struct tsi_relayed message = {
        .kind = TSI_RELAYED_ASK, .other = 5, .circuit = 2, .key = 9, .length = 100};
    const struct tsi_relayed answers[] = {
        {.kind = TSI_RELAYED_ANSWER, .other = 1, .circuit = 1, .key = 9, .length = 100, .count = 1},
        {.kind = TSI_RELAYED_ANSWER, .other = 1, .circuit = 2, .key = 9, .length = 101, .count = 2},
        {.kind = TSI_RELAYED_ANSWER, .other = 1, .circuit = 2, .key = 0, .count = 4},
        {.kind = TSI_RELAYED_ANSWER, .other = 1, .circuit = 2, .key = 9, .length = 100, .count = 8},
        {.kind = TSI_RELAYED_ANSWER,
         .other = 1,
         .circuit = 2,
         .key = 9,
         .length = 100,
         .count = 16},
    };
    begin(1000);
    tsi_relay_receive(relay, 1, &message);
    cr_assert(tsi_relay_turn(relay));
    tsi_relay_receive(relay, 6, &answers[3]);
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        tsi_relay_receive(relay, 5, &answers[i]);
    }
    cr_assert(members[1].down.bytes == 8);
    finish();
}

Test(relay, too_many_waiting_requests_break_their_circuit)
{
    struct tsi_relayed message = {.kind = TSI_RELAYED_ASK, .other = 5, .circuit = 1, .key = 9};
    begin(3);
    for (int i = 0; i < 4; i++) {
        cr_assert(tsi_relay_stats(relay).waiting == (size_t)i);
        tsi_relay_receive(relay, 1, &message);
    }
    cr_assert(take(&members[1].control, &message) && message.kind == TSI_RELAYED_BROKEN);
    cr_assert(tsi_relay_stats(relay).waiting == 0);
    finish();
}
