// SPDX-License-Identifier: Apache-2.0
//
// Fetches chunks from many peers; source.c asks one of them. Each segment is copied to its place in
// a chunk, which is fresh memory or where the caller wants it. What does not fit what was asked for
// fails the fetch: sizes come from the program, never from the peer.
//
// A segment is checked against its checksum before it is copied to its place, which may have the
// same chunk from elsewhere already. One that does not fit it fails the fetch; whoever asked for
// the chunk asks again, here or elsewhere.
//
// A peer answers in the order in which it was asked, and each GET by one SEGMENT or MISSING. So a
// segment that is not the next one of its fetch answers a fetch that ended long ago, and is
// dropped. When a connection breaks, what was under way is asked for again over a new one.
//
// A chunk gets its memory when it is first asked for, and what is large is not asked for before
// there is room for it.
//
// A chunk that is large enough for pages of its own, of a peer on this host, is asked of its lender
// first (fetcher_borrow.c).
//
// The callback is called only from the turn, with the fetch in no list any more.

#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/base/pages.h"
#include "engine/net/fetcher.h"

enum {
    MESSAGES_PER_TURN = 32, // of one peer
    FEW_PEERS = 64,         // connections to so many are kept ready
};

// Bytes of a segment that is asked for. Fewer than a segment may have: libzmq makes memory for each
// message, and what the C library takes from the kernel anew each time costs more than all copies.
#define SEGMENT_BYTES ((uint64_t)1 << 20)

// When what waits for memory is looked at again.
#define WAIT_NS (2 * TSI_MILLISECOND)

#define TIMEOUT_NS (60 * TSI_SECOND)
#define CHECK_NS (1 * TSI_SECOND)

// When nothing at all comes from a peer that is asked for something. Long enough for a busy process
// and a link that loses packets, short enough for three ways to be tried within half a minute.
#define SILENCE_NS (8 * TSI_SECOND)

// Connections over which nothing was fetched for so long are closed; they are made again when they
// are needed.
#define IDLE_NS (60 * TSI_SECOND)

struct tsi_fetcher *
tsi_fetcher_new(struct tsi_net *net, tsi_fetcher_done *done, void *context)
{
    struct tsi_fetcher *fetcher = tsi_calloc(1, sizeof *fetcher);
    if (fetcher != NULL) {
        fetcher->net = net;
        fetcher->done = done;
        fetcher->context = context;
        fetcher->bounds = (struct tsi_source_bounds){SEGMENT_BYTES, UINT64_MAX, 0};
        fetcher->silence_ns = SILENCE_NS;
        fetcher->events = epoll_create1(EPOLL_CLOEXEC);
    }
    return fetcher;
}

void
tsi_fetcher_bound(struct tsi_fetcher *fetcher, uint64_t bytes)
{
    const uint64_t least = (uint64_t)128 << 10;
    const uint64_t part = bytes / 4;
    fetcher->bounds.ahead_bytes_max = bytes;
    fetcher->bounds.segment_bytes = part < least           ? least
                                    : part < SEGMENT_BYTES ? part
                                                           : SEGMENT_BYTES;
}

void
tsi_fetcher_free(struct tsi_fetcher *fetcher)
{
    if (fetcher == NULL) {
        return;
    }
    for (size_t i = 0; i < fetcher->sources.count; i++) {
        tsi_source_free(fetcher->sources.items[i]);
    }
    tsi_source_free_fetches(fetcher->failed);
    if (fetcher->events >= 0) {
        close(fetcher->events);
    }
    tsi_vec_fini(&fetcher->sources);
    tsi_map_fini(&fetcher->by_peer);
    tsi_arena_fini(&fetcher->scratch);
    tsi_free(fetcher);
}

struct tsi_source *
tsi_fetcher_source(const struct tsi_fetcher *fetcher, uint32_t peer)
{
    const uint64_t *found = tsi_map_get(&fetcher->by_peer, peer);
    return found != NULL ? (struct tsi_source *)(uintptr_t)*found : NULL;
}

bool
tsi_fetcher_peer(struct tsi_fetcher *fetcher, uint32_t peer, const char *endpoint, bool is_here)
{
    if (tsi_fetcher_source(fetcher, peer) != NULL) {
        return true;
    }
    struct tsi_source *source = tsi_source_new(fetcher->net, &fetcher->bounds, peer, endpoint,
                                               is_here && fetcher->events >= 0);
    if (source == NULL || !tsi_vec_reserve(&fetcher->sources, 1) ||
        !tsi_map_put(&fetcher->by_peer, peer, (uint64_t)(uintptr_t)source)) {
        tsi_source_free(source);
        return false;
    }
    tsi_vec_push(&fetcher->sources, source);
    // What is far away takes several times the delay to connect to, so that is done at once.
    source->is_kept = !is_here && fetcher->sources.count <= FEW_PEERS;
    if (source->is_kept && tsi_source_connect(source)) {
        source->used_ns = tsi_clock_ns();
        tsi_probe_send(source, source->used_ns);
    }
    return true;
}

// Puts a fetch that is in no list to those that are reported as failed in the next turn.
void
tsi_fetcher_fail(struct tsi_fetcher *fetcher, struct tsi_fetch *fetch, const char *why)
{
    tsi_buf_unref(fetch->chunk);
    fetch->chunk = NULL;
    fetch->failed = why;
    fetch->next = fetcher->failed;
    fetcher->failed = fetch;
}

static void
unlink_fetch(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch)
{
    tsi_source_unlink(source, fetch);
    fetcher->under_way--;
}

static void
fail(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch,
     const char *why)
{
    unlink_fetch(fetcher, source, fetch);
    tsi_fetcher_fail(fetcher, fetch, why);
}

static void
fail_all(struct tsi_fetcher *fetcher, struct tsi_source *source, const char *why)
{
    while (source->first != NULL) {
        fail(fetcher, source, source->first, why);
    }
    while (source->wanted_first != NULL) {
        struct tsi_fetch *fetch = source->wanted_first;
        tsi_source_unlink_wanted(source, fetch);
        fetcher->under_way--;
        tsi_fetcher_fail(fetcher, fetch, why);
    }
}

static void
ask(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    while (!tsi_source_ask(source)) {
        struct tsi_fetch *next = source->asking;
        if (source->socket == NULL || next == NULL) {
            fail_all(fetcher, source, "cannot connect to the peer");
            break;
        }
        fail(fetcher, source, next, "out of memory for the chunk");
    }
    if (!source->probe.is_sent) {
        tsi_probe_send(source, tsi_clock_ns());
    }
}

// Fetches a chunk, which is in no list, in segments. False when memory is out.
bool
tsi_fetcher_segments(struct tsi_fetcher *fetcher, struct tsi_source *source,
                     struct tsi_fetch *fetch)
{
    if (!tsi_source_link(source, fetch)) {
        return false;
    }
    fetcher->under_way++;
    ask(fetcher, source);
    return true;
}

void
tsi_fetcher_peer_gone(struct tsi_fetcher *fetcher, uint32_t peer)
{
    struct tsi_source *source = tsi_fetcher_source(fetcher, peer);
    if (source == NULL) {
        return;
    }
    fail_all(fetcher, source, "the peer is gone");
    tsi_fetcher_let_borrower_go(fetcher, source);
    for (size_t i = 0; i < fetcher->sources.count; i++) {
        if (fetcher->sources.items[i] == source) {
            fetcher->sources.items[i] = tsi_vec_last(&fetcher->sources);
            fetcher->sources.count--;
            break;
        }
    }
    tsi_map_remove(&fetcher->by_peer, peer);
    tsi_source_free(source);
}

bool
tsi_fetcher_start(struct tsi_fetcher *fetcher, tsi_key key, uint32_t peer, uint64_t bytes,
                  void *place)
{
    struct tsi_source *source = tsi_fetcher_source(fetcher, peer);
    struct tsi_fetch *fetch = tsi_calloc(1, sizeof *fetch);
    if (fetch == NULL) {
        return false;
    }
    *fetch = (struct tsi_fetch){.key = key, .peer = peer, .bytes = bytes, .place = place};
    if (source != NULL) {
        source->used_ns = tsi_clock_ns();
    }
    if (source == NULL || tsi_source_find(source, key) != NULL) {
        tsi_fetcher_fail(fetcher, fetch,
                         source == NULL ? "the peer is not known" : "is being fetched already");
        return true;
    }
    if (tsi_fetcher_borrow(fetcher, source, fetch) ||
        tsi_fetcher_segments(fetcher, source, fetch)) {
        return true;
    }
    tsi_free(fetch);
    return false;
}

size_t
tsi_fetcher_give_up(struct tsi_fetcher *fetcher, uint32_t job, uint64_t *bytes)
{
    size_t count = 0;
    *bytes = 0;
    for (size_t i = 0; i < fetcher->sources.count; i++) {
        count += tsi_source_give_up(fetcher->sources.items[i], job, bytes);
    }
    fetcher->under_way -= count;
    return count;
}

int
tsi_fetcher_sockets(struct tsi_fetcher *fetcher, void **sockets, int max)
{
    int count = 0;
    for (size_t i = 0; i < fetcher->sources.count && count < max; i++) {
        if (fetcher->sources.items[i]->socket != NULL) {
            sockets[count++] = fetcher->sources.items[i]->socket;
        }
    }
    return count;
}

// Hands a fetch to the callback: its chunk, or, without one, why not.
void
tsi_fetcher_report(struct tsi_fetcher *fetcher, struct tsi_fetch *fetch, const char *text)
{
    fetcher->is_cut = fetch->is_cut;
    fetcher->done(fetcher->context, fetch->key, fetch->peer, fetch->chunk, text);
    fetcher->is_cut = false;
    tsi_free(fetch->failed_text);
    tsi_free(fetch);
}

static void
report_failures(struct tsi_fetcher *fetcher)
{
    struct tsi_fetch *fetch = fetcher->failed;
    fetcher->failed = NULL;
    while (fetch != NULL) {
        struct tsi_fetch *next = fetch->next;
        tsi_fetcher_report(fetcher, fetch, fetch->failed);
        fetch = next;
    }
}

static void
take_segment(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch,
             const struct tsi_message *message, zmq_msg_t *payload)
{
    const size_t count = payload != NULL ? zmq_msg_size(payload) : 0;
    const bool fits =
        count == message->segment.count && message->segment.total == fetch->chunk->bytes;
    if (fits && message->segment.offset != fetch->arrived) {
        return;
    }
    if (!fits || count != tsi_source_next_bytes(source, fetch)) {
        fail(fetcher, source, fetch, "the peer sent the wrong chunk");
        return;
    }
    if (tsi_checksum(count > 0 ? zmq_msg_data(payload) : "", count) != message->segment.checksum) {
        fetcher->damaged++;
        fail(fetcher, source, fetch, "the chunk was damaged on the way: its checksum is wrong");
        return;
    }
    if (count > 0) {
        memcpy(fetch->chunk->data + fetch->arrived, zmq_msg_data(payload), count);
    }
    tsi_source_arrived(source, fetch, count);
    if (fetch->arrived == fetch->chunk->bytes) {
        unlink_fetch(fetcher, source, fetch);
        tsi_fetcher_report(fetcher, fetch, NULL);
    }
}

static void
take_missing(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch,
             const char *text)
{
    unlink_fetch(fetcher, source, fetch);
    tsi_buf_unref(fetch->chunk);
    fetch->chunk = NULL;
    tsi_fetcher_report(fetcher, fetch, text);
}

static void
take_message(struct tsi_fetcher *fetcher, struct tsi_source *source, zmq_msg_t *frames, int count)
{
    struct tsi_message message;
    if (tsi_message_decode(zmq_msg_data(&frames[0]), zmq_msg_size(&frames[0]), &fetcher->scratch,
                           &message, NULL) != TESS_OK ||
        (message.type != TSI_MESSAGE_SEGMENT && message.type != TSI_MESSAGE_MISSING)) {
        return;
    }
    const bool is_segment = message.type == TSI_MESSAGE_SEGMENT;
    tsi_probe_heard(source, fetcher->now_ns);
    if (!is_segment && message.missing.key == TSI_TRANSFER_PROBE) {
        tsi_probe_answered(source, tsi_clock_ns());
        return;
    }
    struct tsi_fetch *fetch =
        tsi_source_find(source, is_segment ? message.segment.key : message.missing.key);
    if (fetch == NULL || fetch->gets == 0 || fetch->is_wanted) {
        return;
    }
    if (is_segment) {
        take_segment(fetcher, source, fetch, &message, count > 1 ? &frames[1] : NULL);
    } else {
        take_missing(fetcher, source, fetch, message.missing.text);
    }
}

// Takes in what `peer` has sent, a bounded number of messages, and asks for more. The callback may
// make the peer go.
static void
receive_from(struct tsi_fetcher *fetcher, uint32_t peer)
{
    struct tsi_source *source = tsi_fetcher_source(fetcher, peer);
    for (int i = 0; i < MESSAGES_PER_TURN && source != NULL && source->socket != NULL; i++) {
        zmq_msg_t frames[2];
        const int count = tsi_net_receive(source->socket, NULL, frames, 2);
        if (count == 0) {
            break;
        }
        take_message(fetcher, source, frames, count);
        tsi_net_close_frames(frames, count);
        source = tsi_fetcher_source(fetcher, peer);
    }
    if (source != NULL) {
        source->waits = false;
        tsi_fetcher_ask_lender(fetcher, source);
        ask(fetcher, source);
    }
}

static void
close_idle(struct tsi_fetcher *fetcher, struct tsi_source *source, uint64_t now_ns)
{
    if (source->first != NULL || source->wanted_first != NULL || source->is_kept ||
        now_ns < source->used_ns + IDLE_NS) {
        return;
    }
    tsi_source_disconnect(source);
    tsi_probe_forget(source);
    if (source->borrower != NULL && tsi_borrower_is_idle(source->borrower)) {
        tsi_fetcher_let_borrower_go(fetcher, source);
    }
}

// Fails all fetches from a peer that is not heard at all, or that breaks each connection before it
// has sent anything.
static void
give_up_silent(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    char text[TSI_ERROR_TEXT_MAX / 2];
    tsi_probe_describe(source, text, sizeof text);
    tsi_log(TSI_LOG_WARNING, "peer out of reach", "peer=%u %s", source->peer, text);
    while (source->first != NULL) {
        struct tsi_fetch *fetch = source->first;
        fetch->is_cut = true;
        fetch->failed_text = tsi_strdup(text);
        fail(fetcher, source, fetch,
             fetch->failed_text != NULL ? fetch->failed_text : "the peer does not answer");
    }
    tsi_source_disconnect(source);
    tsi_probe_forget(source);
    source->probe.heard_ns = 0; // whoever asks again waits as long again
}

// Fetches are asked for and answered in order, so the first is the one that has waited longest.
static void
check(struct tsi_fetcher *fetcher, struct tsi_source *source, uint64_t now_ns)
{
    bool is_lost = false;
    if (tsi_source_broke(source)) {
        tsi_probe_forget(source);
        is_lost = !tsi_source_start_again(source) && source->first != NULL;
    }
    if (is_lost || tsi_probe_is_silent(source, fetcher->silence_ns, now_ns)) {
        give_up_silent(fetcher, source);
    }
    const struct tsi_fetch *wanted = source->wanted_first;
    if (wanted != NULL && wanted->gets > 0 && now_ns > wanted->heard_ns + TIMEOUT_NS) {
        tsi_fetcher_lose_lender(fetcher, source);
    }
    const struct tsi_fetch *first = source->first;
    if (first != NULL && first->gets > 0 && now_ns > first->heard_ns + TIMEOUT_NS) {
        fail_all(fetcher, source, "the peer does not have the chunk ready");
        tsi_source_disconnect(source);
        tsi_probe_forget(source);
    }
}

void
tsi_fetcher_turn(struct tsi_fetcher *fetcher, uint64_t now_ns)
{
    fetcher->now_ns = now_ns;
    tsi_fetcher_take_borrowed(fetcher);
    for (size_t i = 0; i < fetcher->sources.count; i++) {
        receive_from(fetcher, fetcher->sources.items[i]->peer);
    }
    if (now_ns >= fetcher->next_check_ns) {
        fetcher->next_check_ns = now_ns + CHECK_NS;
        for (size_t i = 0; i < fetcher->sources.count; i++) {
            check(fetcher, fetcher->sources.items[i], now_ns);
            close_idle(fetcher, fetcher->sources.items[i], now_ns);
        }
    }
    report_failures(fetcher);
}

uint64_t
tsi_fetcher_deadline(const struct tsi_fetcher *fetcher)
{
    if (fetcher->failed != NULL) {
        return 0;
    }
    for (size_t i = 0; i < fetcher->sources.count; i++) {
        if (fetcher->sources.items[i]->waits) {
            return tsi_clock_ns() + WAIT_NS;
        }
    }
    return fetcher->under_way > 0 ? fetcher->next_check_ns : UINT64_MAX;
}

int
tsi_fetcher_fd(const struct tsi_fetcher *fetcher)
{
    return fetcher->events;
}

uint64_t
tsi_fetcher_borrowed(const struct tsi_fetcher *fetcher)
{
    return fetcher->borrowed;
}

bool
tsi_fetcher_is_cut(const struct tsi_fetcher *fetcher)
{
    return fetcher->is_cut;
}

void
tsi_fetcher_set_silence(struct tsi_fetcher *fetcher, uint64_t silence_ns)
{
    fetcher->silence_ns = silence_ns;
}

uint64_t
tsi_fetcher_damaged(const struct tsi_fetcher *fetcher)
{
    return fetcher->damaged;
}
