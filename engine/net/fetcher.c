// SPDX-License-Identifier: Apache-2.0
//
// Fetches chunks from many peers; source.c asks one of them. Each segment is copied to its place in
// a chunk, which is fresh memory or where the caller wants it. What does not fit what was asked for
// fails the fetch: sizes come from the program, never from the peer.
//
// A chunk gets its memory when it is first asked for, and what is large is not asked for before
// there is room for it.
//
// A chunk that is large enough for pages of its own, of a peer on this host, is asked of its lender
// first (fetcher_borrow.c).
//
// The callback is called only from the turn, with the fetch in no list any more.

#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/net/fetcher.h"

enum { FEW_PEERS = 16 }; // connections to so many are kept ready

// Bytes of a segment that is asked for. It fits in the cache between its checksum and its copy.
#define SEGMENT_BYTES ((uint64_t)TSI_WIRE_RELAYED_MAX)

// When what waits for memory is looked at again.
#define WAIT_NS (2 * TSI_MILLISECOND)

#define TIMEOUT_NS (60 * TSI_SECOND)
#define CHECK_NS (1 * TSI_SECOND)

// When nothing at all comes from a peer that is asked for something. Long enough for a busy process
// and a link that loses packets, short enough for three ways to be tried within half a minute.
#define SILENCE_NS (8 * TSI_SECOND)
#define BUSY_SILENCE_NS (40 * TSI_SECOND)

// Connections over which nothing was fetched for so long are closed; they are made again when they
// are needed.
#define IDLE_NS (60 * TSI_SECOND)

// After an exchange with many peers, the streams beyond this number are closed much sooner.
#define SURPLUS_IDLE_NS (500 * TSI_MILLISECOND)
enum { IDLE_STREAMS_MAX = 16 };

struct tsi_fetcher *
tsi_fetcher_new(struct tsi_net *net, tsi_fetcher_done *done, void *context)
{
    struct tsi_fetcher *fetcher = tsi_calloc(1, sizeof *fetcher);
    if (fetcher == NULL) {
        return NULL;
    }
    fetcher->routes = (struct tsi_routes){.net = net, .events = epoll_create1(EPOLL_CLOEXEC)};
    fetcher->done = done;
    fetcher->context = context;
    fetcher->bounds = (struct tsi_source_bounds){SEGMENT_BYTES, UINT64_MAX, 0};
    fetcher->silence_ns = SILENCE_NS;
    fetcher->busy_silence_ns = BUSY_SILENCE_NS;
    tsi_fetcher_bound_streams(fetcher);
    if (fetcher->routes.events < 0) {
        tsi_free(fetcher);
        return NULL;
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
    close(fetcher->routes.events);
    tsi_wire_buf_fini(&fetcher->routes.out);
    tsi_vec_fini(&fetcher->sources);
    tsi_vec_fini(&fetcher->active);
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

static void
activate(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    source->used_ns = tsi_clock_ns();
    if (!source->is_active) {
        source->is_active = true;
        fetcher->active.items[fetcher->active.count++] = source;
    }
}

bool
tsi_fetcher_peer(struct tsi_fetcher *fetcher, uint32_t peer, const char *endpoint, bool is_here)
{
    if (tsi_fetcher_source(fetcher, peer) != NULL) {
        return true;
    }
    struct tsi_source *source =
        tsi_source_new(&fetcher->routes, &fetcher->bounds, peer, endpoint, is_here);
    if (source == NULL || !tsi_vec_reserve(&fetcher->sources, 1) ||
        !tsi_vec_reserve(&fetcher->active, fetcher->sources.count + 1 - fetcher->active.count) ||
        !tsi_map_put(&fetcher->by_peer, peer, (uint64_t)(uintptr_t)source)) {
        tsi_source_free(source);
        return false;
    }
    tsi_vec_push(&fetcher->sources, source);
    // What is far away takes several times the delay to connect to, so that is done at once.
    source->is_kept = !is_here && fetcher->sources.count <= FEW_PEERS;
    if (source->is_kept) {
        activate(fetcher, source);
        (void)tsi_fetcher_connect(fetcher, source);
    }
    return true;
}

bool
tsi_fetcher_meet(struct tsi_fetcher *fetcher, const struct tsi_peer_news *news, bool is_here,
                 bool is_client)
{
    char name[TSI_WIRE_NAME_MAX + 8];
    if (!tsi_fetcher_peer(fetcher, news->peer, news->endpoint, is_here)) {
        return false;
    }
    struct tsi_route_to *route = &tsi_fetcher_source(fetcher, news->peer)->route;
    snprintf(name, sizeof name, "worker %s", news->name);
    tsi_free(route->name);
    route->name = tsi_strdup(news->threads > 0 ? name : "the client");
    route->may_relay = is_client || news->threads == 0;
    route->is_silent = news->is_silent;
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

void
tsi_fetcher_unlink(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch)
{
    tsi_source_unlink(source, fetch);
    fetcher->under_way--;
}

void
tsi_fetcher_abort(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch,
                  const char *why)
{
    tsi_fetcher_unlink(fetcher, source, fetch);
    tsi_fetcher_fail(fetcher, fetch, why);
}

static void
fail_all(struct tsi_fetcher *fetcher, struct tsi_source *source, const char *why)
{
    while (source->first != NULL) {
        tsi_fetcher_abort(fetcher, source, source->first, why);
    }
    while (source->wanted_first != NULL) {
        struct tsi_fetch *fetch = source->wanted_first;
        tsi_source_unlink_wanted(source, fetch);
        fetcher->under_way--;
        tsi_fetcher_fail(fetcher, fetch, why);
    }
}

void
tsi_fetcher_cut(struct tsi_fetcher *fetcher, struct tsi_source *source, const char *why)
{
    while (source->first != NULL) {
        struct tsi_fetch *fetch = source->first;
        fetch->is_cut = true;
        fetch->failed_text = tsi_strdup(why);
        tsi_fetcher_abort(fetcher, source, fetch,
                          fetch->failed_text != NULL ? fetch->failed_text
                                                     : "the peer does not answer");
    }
}

static void
ask(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    if (source->asking != NULL && tsi_fetcher_connect(fetcher, source)) {
        if (!source->probe.is_sent) {
            tsi_probe_send(source, tsi_clock_ns());
        }
        while (!tsi_source_ask(source)) {
            tsi_fetcher_abort(fetcher, source, source->asking, "out of memory for the chunk");
        }
    }
    if (source->route.stream != NULL) {
        (void)tsi_stream_flush(source->route.stream);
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

static void
remove_source(struct tsi_source **sources, size_t *count, const struct tsi_source *source)
{
    for (size_t i = 0; i < *count; i++) {
        if (sources[i] == source) {
            sources[i] = sources[--*count];
            return;
        }
    }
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
    remove_source(fetcher->sources.items, &fetcher->sources.count, source);
    remove_source(fetcher->active.items, &fetcher->active.count, source);
    tsi_map_remove(&fetcher->by_peer, peer);
    tsi_source_free(source);
}

static bool
start(struct tsi_fetcher *fetcher, const struct tsi_fetch *wanted)
{
    struct tsi_source *source = tsi_fetcher_source(fetcher, wanted->peer);
    struct tsi_fetch *fetch = tsi_calloc(1, sizeof *fetch);
    if (fetch == NULL) {
        return false;
    }
    *fetch = *wanted;
    if (source != NULL) {
        activate(fetcher, source);
    }
    if (source == NULL || tsi_source_find(source, fetch->key) != NULL) {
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

bool
tsi_fetcher_start(struct tsi_fetcher *fetcher, tsi_key key, uint32_t peer, uint64_t bytes,
                  void *place)
{
    return start(fetcher,
                 &(struct tsi_fetch){.key = key, .peer = peer, .bytes = bytes, .place = place});
}

bool
tsi_fetcher_start_excerpt(struct tsi_fetcher *fetcher, tsi_key key, uint32_t peer, uint64_t bytes,
                          const struct tsi_excerpt_request *excerpt)
{
    const struct tsi_fetch wanted = {
        .key = key, .peer = peer, .bytes = bytes, .excerpt = tsi_excerpt_request_copy(excerpt)};
    if (wanted.excerpt != NULL && start(fetcher, &wanted)) {
        return true;
    }
    tsi_free(wanted.excerpt);
    return false;
}

size_t
tsi_fetcher_give_up(struct tsi_fetcher *fetcher, uint32_t job, uint64_t *bytes)
{
    size_t count = 0;
    *bytes = 0;
    for (size_t i = 0; i < fetcher->active.count; i++) {
        count += tsi_source_give_up(fetcher->active.items[i], job, bytes);
    }
    fetcher->under_way -= count;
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
    tsi_free(fetch->excerpt);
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
close_idle(struct tsi_fetcher *fetcher, struct tsi_source *source, uint64_t now_ns)
{
    const bool is_surplus = fetcher->routes.streams > IDLE_STREAMS_MAX;
    if (source->first != NULL || source->wanted_first != NULL || source->is_kept ||
        now_ns < source->used_ns + (is_surplus ? SURPLUS_IDLE_NS : IDLE_NS)) {
        return;
    }
    tsi_fetcher_disconnect(source);
    if (now_ns >= source->used_ns + IDLE_NS && source->borrower != NULL &&
        tsi_borrower_is_idle(source->borrower)) {
        tsi_fetcher_let_borrower_go(fetcher, source);
    }
}

// Fetches are asked for and answered in order, so the first is the one that has waited longest.
static void
check(struct tsi_fetcher *fetcher, struct tsi_source *source, uint64_t now_ns)
{
    tsi_fetcher_check_route(fetcher, source);
    const struct tsi_fetch *wanted = source->wanted_first;
    if (wanted != NULL && wanted->gets > 0 && now_ns > wanted->heard_ns + TIMEOUT_NS) {
        tsi_fetcher_lose_lender(fetcher, source);
    }
    const struct tsi_fetch *first = source->first;
    if (first != NULL && first->gets > 0 && now_ns > first->heard_ns + TIMEOUT_NS &&
        now_ns > source->served_ns + TIMEOUT_NS) {
        fail_all(fetcher, source, "the peer does not have the chunk ready");
        tsi_fetcher_disconnect(source);
    }
    close_idle(fetcher, source, now_ns);
}

// Asks for more, and returns whether the source needs further turns.
static bool
go_on(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    const struct tsi_route_to *route = &source->route;
    source->waits = false;
    tsi_fetcher_ask_lender(fetcher, source);
    ask(fetcher, source);
    if (source->first == NULL && route->stream != NULL) {
        tsi_stream_trim(route->stream);
    }
    return source->first != NULL || source->wanted_first != NULL || route->stream != NULL ||
           route->circuit != 0 || source->borrower != NULL;
}

void
tsi_fetcher_turn(struct tsi_fetcher *fetcher, uint64_t now_ns)
{
    const bool checks = now_ns >= fetcher->next_check_ns;
    fetcher->now_ns = now_ns;
    tsi_fetcher_receive(fetcher);
    if (checks) {
        fetcher->next_check_ns = now_ns + CHECK_NS;
        tsi_fetcher_bound_streams(fetcher);
    }
    fetcher->is_full = false;
    for (size_t i = 0; i < fetcher->active.count; i++) {
        struct tsi_source *source = fetcher->active.items[i];
        tsi_fetcher_steer(fetcher, source);
        tsi_fetcher_give_up_suspended(fetcher, source);
        if (checks) {
            check(fetcher, source, now_ns);
        }
        source->is_active = go_on(fetcher, source);
    }
    size_t kept = 0;
    for (size_t i = 0; i < fetcher->active.count; i++) {
        if (fetcher->active.items[i]->is_active) {
            fetcher->active.items[kept++] = fetcher->active.items[i];
        }
    }
    fetcher->active.count = kept;
    report_failures(fetcher);
}

uint64_t
tsi_fetcher_deadline(const struct tsi_fetcher *fetcher)
{
    if (fetcher->failed != NULL) {
        return 0;
    }
    uint64_t due_ns = fetcher->under_way > 0 ? fetcher->next_check_ns : UINT64_MAX;
    for (size_t i = 0; i < fetcher->active.count; i++) {
        if (fetcher->active.items[i]->waits) {
            due_ns = tsi_clock_ns() + WAIT_NS;
            break;
        }
    }
    return tsi_number_smaller_u64(due_ns, tsi_fetcher_route_deadline(fetcher));
}

int
tsi_fetcher_fd(const struct tsi_fetcher *fetcher)
{
    return fetcher->routes.events;
}

void *
tsi_fetcher_socket(const struct tsi_fetcher *fetcher)
{
    return tsi_net_relay_link(fetcher->routes.net)->socket;
}

size_t
tsi_fetcher_streams(const struct tsi_fetcher *fetcher)
{
    return fetcher->routes.streams;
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

bool
tsi_fetcher_is_silent(const struct tsi_fetcher *fetcher, uint32_t peer)
{
    const struct tsi_source *source = tsi_fetcher_source(fetcher, peer);
    return source != NULL && source->route.is_silent;
}

void
tsi_fetcher_set_silence(struct tsi_fetcher *fetcher, uint64_t silence_ns)
{
    fetcher->silence_ns = fetcher->busy_silence_ns = silence_ns;
}

uint64_t
tsi_fetcher_damaged(const struct tsi_fetcher *fetcher)
{
    return fetcher->damaged;
}
