// SPDX-License-Identifier: Apache-2.0
//
// A reader may use half of the memory that is still free, and a circuit as much as its reader has
// left. The more readers or servers stall, the less each further one gets, so some always remains
// for those that make progress.
//
// A probe passes the waiting requests, so that a throttled circuit is not taken for a dead one.

#include "scheduler/relay/relay.h"

#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/vec.h"

// What an answer may take besides its data: its head, our message, and the transport's records.
#define OVERHEAD_BYTES ((uint64_t)TSI_WIRE_RELAYED_HEAD + 436)

struct request {
    tsi_key key;
    uint64_t offset;
    uint32_t length;
    struct tsi_excerpt_request *excerpt; // a copy, or NULL
};

struct circuit {
    uint32_t server;
    uint32_t number;
    uint64_t granted_bytes;
    bool is_probing; // its probe is not counted in `granted_bytes`
    TSI_VEC(struct request) waiting;
    size_t passed; // the first so many of those
};

// It stays until its member leaves, because answers may be queued after its last circuit has ended.
struct reader {
    uint32_t peer;
    uint64_t granted_bytes;
    uint64_t queued_bytes; // as of this turn
    TSI_VEC(struct circuit) circuits;
    size_t next; // the circuit whose turn it is
};

struct tsi_relay {
    struct tsi_relay_config config;
    TSI_VEC(struct reader) readers;
    size_t next; // the reader whose turn it is
    struct tsi_relay_stats stats;
};

struct tsi_relay *
tsi_relay_new(const struct tsi_relay_config *config)
{
    struct tsi_relay *relay = tsi_calloc(1, sizeof *relay);
    if (relay != NULL) {
        relay->config = *config;
    }
    return relay;
}

static void
drop_requests(struct circuit *circuit)
{
    for (size_t i = circuit->passed; i < circuit->waiting.count; i++) {
        tsi_free(circuit->waiting.items[i].excerpt);
    }
    tsi_vec_fini(&circuit->waiting);
}

void
tsi_relay_free(struct tsi_relay *relay)
{
    if (relay == NULL) {
        return;
    }
    for (size_t i = 0; i < relay->readers.count; i++) {
        struct reader *reader = &relay->readers.items[i];
        for (size_t k = 0; k < reader->circuits.count; k++) {
            drop_requests(&reader->circuits.items[k]);
        }
        tsi_vec_fini(&reader->circuits);
    }
    tsi_vec_fini(&relay->readers);
    tsi_free(relay);
}

static struct reader *
find_reader(const struct tsi_relay *relay, uint32_t peer)
{
    for (size_t i = 0; i < relay->readers.count; i++) {
        if (relay->readers.items[i].peer == peer) {
            return &relay->readers.items[i];
        }
    }
    return NULL;
}

static struct circuit *
find_circuit(const struct reader *reader, uint32_t server)
{
    for (size_t i = 0; reader != NULL && i < reader->circuits.count; i++) {
        if (reader->circuits.items[i].server == server) {
            return &reader->circuits.items[i];
        }
    }
    return NULL;
}

static void
tell(const struct tsi_relay *relay, uint32_t peer, uint8_t kind, uint32_t other, uint32_t number)
{
    const struct tsi_relayed relayed = {.kind = kind, .other = other, .circuit = number};
    relay->config.send(relay->config.context, peer, &relayed);
}

static void
close_circuit(struct tsi_relay *relay, struct reader *reader, struct circuit *circuit)
{
    tell(relay, circuit->server, TSI_RELAYED_CLOSE, reader->peer, circuit->number);
    reader->granted_bytes -= circuit->granted_bytes;
    relay->stats.granted_bytes -= circuit->granted_bytes;
    relay->stats.waiting -= circuit->waiting.count - circuit->passed;
    relay->stats.circuits--;
    drop_requests(circuit);
    *circuit = tsi_vec_pop(&reader->circuits);
}

static void
break_circuit(struct tsi_relay *relay, struct reader *reader, struct circuit *circuit)
{
    tell(relay, reader->peer, TSI_RELAYED_BROKEN, circuit->server, circuit->number);
    close_circuit(relay, reader, circuit);
}

// Returns NULL if the request belongs to an earlier circuit, or memory is out.
static struct circuit *
open_circuit(struct tsi_relay *relay, struct reader *reader, const struct tsi_relayed *ask)
{
    struct circuit *circuit = find_circuit(reader, ask->other);
    if (circuit != NULL && circuit->number >= ask->circuit) {
        return circuit->number == ask->circuit ? circuit : NULL;
    }
    if (circuit != NULL) {
        close_circuit(relay, reader, circuit);
    }
    const struct circuit fresh = {.server = ask->other, .number = ask->circuit};
    if (!tsi_vec_push(&reader->circuits, fresh)) {
        return NULL;
    }
    relay->stats.circuits++;
    return &tsi_vec_last(&reader->circuits);
}

static void
pass_on(const struct tsi_relay *relay, const struct reader *reader, const struct circuit *circuit,
        struct request request)
{
    const struct tsi_relayed ask = {.kind = TSI_RELAYED_ASK,
                                    .other = reader->peer,
                                    .circuit = circuit->number,
                                    .key = request.key,
                                    .offset = request.offset,
                                    .length = request.length,
                                    .excerpt = request.excerpt};
    relay->config.send(relay->config.context, circuit->server, &ask);
}

// A reader that does not take its answers gets none to its probes either.
static void
probe(const struct tsi_relay *relay, const struct reader *reader, struct circuit *circuit)
{
    const uint64_t queued = relay->config.queued(relay->config.context, reader->peer);
    if (!circuit->is_probing && queued <= relay->config.reader_bytes_max) {
        circuit->is_probing = true;
        pass_on(relay, reader, circuit, (struct request){0});
    }
}

static bool
enqueue(struct circuit *circuit, const struct tsi_relayed *ask)
{
    const struct request request = {ask->key, ask->offset, ask->length,
                                    tsi_excerpt_request_copy(ask->excerpt)};
    if ((ask->excerpt == NULL || request.excerpt != NULL) &&
        tsi_vec_push(&circuit->waiting, request)) {
        return true;
    }
    tsi_free(request.excerpt);
    return false;
}

static void
take_ask(struct tsi_relay *relay, uint32_t peer, const struct tsi_relayed *ask)
{
    struct reader *reader = find_reader(relay, peer);
    if (reader == NULL && tsi_vec_push(&relay->readers, (struct reader){.peer = peer})) {
        reader = &tsi_vec_last(&relay->readers);
    }
    struct circuit *circuit = reader != NULL ? open_circuit(relay, reader, ask) : NULL;
    if (circuit == NULL) {
        tell(relay, peer, TSI_RELAYED_BROKEN, ask->other, ask->circuit);
    } else if (ask->key == 0) {
        probe(relay, reader, circuit);
    } else if (circuit->waiting.count - circuit->passed < relay->config.waiting_max &&
               enqueue(circuit, ask)) {
        relay->stats.waiting++;
    } else {
        break_circuit(relay, reader, circuit);
    }
}

// An answer that nothing was set aside for is dropped.
static void
take_answer(struct tsi_relay *relay, uint32_t peer, const struct tsi_relayed *answer)
{
    struct reader *reader = find_reader(relay, answer->other);
    struct circuit *circuit = find_circuit(reader, peer);
    const uint64_t bytes = answer->length + OVERHEAD_BYTES;
    if (circuit == NULL || circuit->number != answer->circuit) {
        return;
    }
    if (answer->key == 0 && circuit->is_probing && answer->length == 0) {
        circuit->is_probing = false;
    } else if (answer->key != 0 && bytes <= circuit->granted_bytes) {
        circuit->granted_bytes -= bytes;
        reader->granted_bytes -= bytes;
        relay->stats.granted_bytes -= bytes;
    } else {
        return;
    }
    struct tsi_relayed passed = *answer;
    passed.other = peer;
    relay->stats.relayed_bytes += answer->count;
    relay->config.send(relay->config.context, reader->peer, &passed);
}

void
tsi_relay_receive(struct tsi_relay *relay, uint32_t peer, const struct tsi_relayed *relayed)
{
    if (relayed->kind == TSI_RELAYED_ASK) {
        take_ask(relay, peer, relayed);
    } else if (relayed->kind == TSI_RELAYED_ANSWER) {
        take_answer(relay, peer, relayed);
    } else if (relayed->kind == TSI_RELAYED_CLOSE) {
        struct reader *reader = find_reader(relay, peer);
        struct circuit *circuit = find_circuit(reader, relayed->other);
        if (circuit != NULL && circuit->number == relayed->circuit) {
            close_circuit(relay, reader, circuit);
        }
    }
}

void
tsi_relay_drop(struct tsi_relay *relay, uint32_t peer)
{
    for (size_t i = relay->readers.count; i-- > 0;) {
        struct reader *reader = &relay->readers.items[i];
        struct circuit *circuit = find_circuit(reader, peer);
        if (circuit != NULL) {
            break_circuit(relay, reader, circuit);
        }
        if (reader->peer != peer) {
            continue;
        }
        while (reader->circuits.count > 0) {
            break_circuit(relay, reader, &reader->circuits.items[0]);
        }
        tsi_vec_fini(&reader->circuits);
        *reader = tsi_vec_pop(&relay->readers);
    }
}

// `used` is the memory of all readers.
static bool
has_room(const struct tsi_relay *relay, const struct reader *reader, const struct circuit *circuit,
         uint64_t bytes, uint64_t used)
{
    const uint64_t own = reader->granted_bytes + reader->queued_bytes;
    const uint64_t unused = used < relay->config.bytes_max ? relay->config.bytes_max - used : 0;
    const uint64_t allowed = tsi_number_smaller_u64(relay->config.reader_bytes_max, unused / 2);
    return own == 0 || own + circuit->granted_bytes + bytes <= allowed;
}

static void
shorten(struct circuit *circuit)
{
    const size_t left = circuit->waiting.count - circuit->passed;
    if (circuit->passed >= left) {
        memmove(circuit->waiting.items, circuit->waiting.items + circuit->passed,
                left * sizeof *circuit->waiting.items);
        circuit->waiting.count = left;
        circuit->passed = 0;
    }
}

// Passes on one request of the reader, taking its circuits in turn. Returns the bytes set aside.
static uint64_t
grant(struct tsi_relay *relay, struct reader *reader, uint64_t used)
{
    for (size_t i = 0; i < reader->circuits.count; i++) {
        const size_t index = (reader->next + i) % reader->circuits.count;
        struct circuit *circuit = &reader->circuits.items[index];
        if (circuit->passed == circuit->waiting.count) {
            continue;
        }
        const struct request request = circuit->waiting.items[circuit->passed];
        const uint64_t bytes = request.length + OVERHEAD_BYTES;
        if (has_room(relay, reader, circuit, bytes, used)) {
            circuit->passed++;
            shorten(circuit);
            circuit->granted_bytes += bytes;
            reader->granted_bytes += bytes;
            reader->next = index + 1;
            relay->stats.granted_bytes += bytes;
            relay->stats.waiting--;
            pass_on(relay, reader, circuit, request);
            tsi_free(request.excerpt);
            return bytes;
        }
    }
    return 0;
}

bool
tsi_relay_turn(struct tsi_relay *relay)
{
    const size_t waiting = relay->stats.waiting;
    uint64_t used = relay->stats.granted_bytes;
    for (size_t i = 0; i < relay->readers.count && waiting > 0; i++) {
        struct reader *reader = &relay->readers.items[i];
        reader->queued_bytes = relay->config.queued(relay->config.context, reader->peer);
        used += reader->queued_bytes;
    }
    for (size_t refused = 0; relay->stats.waiting > 0 && refused < relay->readers.count;) {
        relay->next = (relay->next + 1) % relay->readers.count;
        const uint64_t bytes = grant(relay, &relay->readers.items[relay->next], used);
        refused = bytes > 0 ? 0 : refused + 1;
        used += bytes;
    }
    return relay->stats.waiting < waiting;
}

struct tsi_relay_stats
tsi_relay_stats(const struct tsi_relay *relay)
{
    return relay->stats;
}
