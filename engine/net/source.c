// SPDX-License-Identifier: Apache-2.0
//
// Fetches from one peer are asked for one after the other, segment by segment, with a bounded
// number of segments under way. Everything before `asking` has been asked for to its end, nothing
// after it has been asked for, so the list needs no search.
//
// The bound on GETs under way keeps a server's line from ever filling. It is so high for small
// chunks from far away; for large ones the bound in bytes comes first.

#include "engine/net/source.h"

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/pages.h"

// Bytes under way from one peer, and from one that is far away: so many times more as an answer
// takes longer, up to a limit.
#define AHEAD_BYTES_MAX ((uint64_t)4 << 20)
#define AHEAD_STEP_NS (5 * TSI_MILLISECOND)
#define AHEAD_STEPS_MAX 5

enum {
    GETS_MAX = TSI_TRANSFER_REQUESTS_MAX / 2,
    WANTS_MAX = 64, // fewer than fit into the queue of a socket of the kernel's
};

struct tsi_source *
tsi_source_new(struct tsi_routes *routes, struct tsi_source_bounds *bounds, uint32_t peer,
               const char *endpoint, bool may_borrow)
{
    struct tsi_source *source = tsi_calloc(1, sizeof *source);
    if (source != NULL) {
        source->bounds = bounds;
        source->peer = peer;
        source->may_borrow = may_borrow;
        tsi_route_init(&source->route, routes, peer, endpoint);
    }
    return source;
}

// `bytes` more are under way.
static void
count_ahead(struct tsi_source *source, uint64_t bytes)
{
    source->bytes_ahead += bytes;
    source->bounds->ahead_bytes += bytes;
}

static void
uncount_ahead(struct tsi_source *source, uint64_t bytes)
{
    source->bytes_ahead -= bytes;
    source->bounds->ahead_bytes -= bytes;
}

// What is asked for counts as if it were here: it can come at any time, and nobody asks for room
// then.
static bool
want(struct tsi_source *source, struct tsi_fetch *fetch)
{
    if (!tsi_borrower_want(source->borrower, fetch->key, fetch->bytes)) {
        return false;
    }
    fetch->gets = 1;
    fetch->heard_ns = tsi_clock_ns();
    source->wanted_asked++;
    tsi_pages_count((int64_t)fetch->bytes);
    return true;
}

static void
uncount_wanted(struct tsi_source *source, struct tsi_fetch *fetch)
{
    source->wanted_asked -= fetch->gets;
    tsi_pages_count(fetch->gets > 0 ? -(int64_t)fetch->bytes : 0);
    fetch->gets = 0;
}

void
tsi_source_free_fetches(struct tsi_fetch *fetch)
{
    while (fetch != NULL) {
        struct tsi_fetch *next = fetch->next;
        tsi_buf_unref(tsi_maker_end(fetch->maker));
        tsi_buf_unref(fetch->chunk);
        tsi_free(fetch->failed_text);
        tsi_free(fetch->excerpt);
        tsi_free(fetch);
        fetch = next;
    }
}

void
tsi_source_free(struct tsi_source *source)
{
    if (source == NULL) {
        return;
    }
    uncount_ahead(source, source->bytes_ahead);
    tsi_route_fini(&source->route);
    tsi_borrower_free(source->borrower, true);
    tsi_source_free_fetches(source->first);
    for (struct tsi_fetch *fetch = source->wanted_first; fetch != NULL; fetch = fetch->next) {
        uncount_wanted(source, fetch);
    }
    tsi_source_free_fetches(source->wanted_first);
    tsi_map_fini(&source->by_key);
    tsi_free(source);
}

struct tsi_fetch *
tsi_source_find(const struct tsi_source *source, tsi_key key)
{
    const uint64_t *found = tsi_map_get(&source->by_key, key);
    return found != NULL ? (struct tsi_fetch *)(uintptr_t)*found : NULL;
}

bool
tsi_source_link(struct tsi_source *source, struct tsi_fetch *fetch)
{
    if (!tsi_map_put(&source->by_key, fetch->key, (uint64_t)(uintptr_t)fetch)) {
        return false;
    }
    fetch->before = source->last;
    *(source->last != NULL ? &source->last->next : &source->first) = fetch;
    source->last = fetch;
    source->asking = source->asking != NULL ? source->asking : fetch;
    return true;
}

void
tsi_source_unlink(struct tsi_source *source, struct tsi_fetch *fetch)
{
    *(fetch->before != NULL ? &fetch->before->next : &source->first) = fetch->next;
    *(fetch->next != NULL ? &fetch->next->before : &source->last) = fetch->before;
    if (source->asking == fetch) {
        source->asking = fetch->next;
    }
    source->gets -= fetch->gets;
    uncount_ahead(source, fetch->asked - fetch->arrived);
    tsi_buf_unref(tsi_maker_end(fetch->maker));
    fetch->maker = NULL;
    tsi_map_remove(&source->by_key, fetch->key);
}

bool
tsi_source_link_wanted(struct tsi_source *source, struct tsi_fetch *fetch)
{
    if (!tsi_map_put(&source->by_key, fetch->key, (uint64_t)(uintptr_t)fetch)) {
        return false;
    }
    fetch->is_wanted = true;
    fetch->before = source->wanted_last;
    *(source->wanted_last != NULL ? &source->wanted_last->next : &source->wanted_first) = fetch;
    source->wanted_last = fetch;
    source->wanted_asking = source->wanted_asking != NULL ? source->wanted_asking : fetch;
    return true;
}

void
tsi_source_unlink_wanted(struct tsi_source *source, struct tsi_fetch *fetch)
{
    *(fetch->before != NULL ? &fetch->before->next : &source->wanted_first) = fetch->next;
    *(fetch->next != NULL ? &fetch->next->before : &source->wanted_last) = fetch->before;
    if (source->wanted_asking == fetch) {
        source->wanted_asking = fetch->next;
    }
    uncount_wanted(source, fetch);
    fetch->is_wanted = false;
    fetch->next = fetch->before = NULL;
    tsi_map_remove(&source->by_key, fetch->key);
}

// Frees the fetches of `job` among `fetch` and those after it.
static size_t
give_up_from(struct tsi_source *source, struct tsi_fetch *fetch,
             void (*take_out)(struct tsi_source *, struct tsi_fetch *), uint32_t job,
             uint64_t *bytes)
{
    size_t count = 0;
    while (fetch != NULL) {
        struct tsi_fetch *next = fetch->next;
        if (tsi_key_job(fetch->key) == job) {
            take_out(source, fetch);
            *bytes += fetch->bytes;
            count++;
            fetch->next = NULL;
            tsi_source_free_fetches(fetch);
        }
        fetch = next;
    }
    return count;
}

size_t
tsi_source_give_up(struct tsi_source *source, uint32_t job, uint64_t *bytes)
{
    return give_up_from(source, source->first, tsi_source_unlink, job, bytes) +
           give_up_from(source, source->wanted_first, tsi_source_unlink_wanted, job, bytes);
}

bool
tsi_source_ask_wanted(struct tsi_source *source)
{
    while (source->wanted_asking != NULL && source->wanted_asked < WANTS_MAX) {
        struct tsi_fetch *fetch = source->wanted_asking;
        if (!tsi_pages_has_room((size_t)fetch->bytes)) {
            source->waits = true;
            break;
        }
        if (!want(source, fetch)) {
            return false;
        }
        source->wanted_asking = fetch->next;
    }
    return true;
}

static uint64_t
segment_bytes(const struct tsi_source *source, const struct tsi_fetch *fetch, uint64_t offset)
{
    const uint64_t left = fetch->bytes - offset;
    const uint64_t most = source->bounds->segment_bytes;
    return left < most ? left : most;
}

uint64_t
tsi_source_next_bytes(const struct tsi_source *source, const struct tsi_fetch *fetch)
{
    return segment_bytes(source, fetch, fetch->arrived);
}

// Sends the next GET of `fetch`; false if that cannot be done now.
static bool
send_get(struct tsi_source *source, struct tsi_fetch *fetch)
{
    const uint64_t length = segment_bytes(source, fetch, fetch->asked);
    if (!tsi_route_ask(&source->route, fetch->key, fetch->excerpt, fetch->asked, length)) {
        return false;
    }
    if (fetch->gets == 0) {
        fetch->heard_ns = tsi_clock_ns();
    }
    fetch->asked += length;
    fetch->gets++;
    count_ahead(source, length);
    source->gets++;
    return true;
}

static bool
may_ask(const struct tsi_source *source)
{
    const struct tsi_source_bounds *bounds = source->bounds;
    const uint64_t steps = source->probe.delay_ns / AHEAD_STEP_NS;
    const uint64_t most =
        AHEAD_BYTES_MAX * (1 + (steps < AHEAD_STEPS_MAX ? steps : AHEAD_STEPS_MAX));
    return source->gets < GETS_MAX &&
           (source->bytes_ahead == 0 ||
            (source->bytes_ahead < most && bounds->ahead_bytes < bounds->ahead_bytes_max));
}

// Whether there is room for the chunk of a fetch that is asked for next. What others still read of
// this process's memory is in its way, and comes back soon.
static bool
has_room(const struct tsi_fetch *fetch)
{
    return fetch->chunk != NULL || fetch->place != NULL || fetch->bytes < TSI_BUF_PAGES_MIN ||
           tsi_pages_has_room((size_t)fetch->bytes);
}

// The memory of a place is not ours to give back.
static void
leave_place(void *)
{
}

// Gives a fetch the memory of its chunk. That of a large one is made by a thread of its own: false
// while it is. Without memory there is no chunk then.
static bool
make_chunk(struct tsi_fetch *fetch)
{
    const size_t bytes = (size_t)fetch->bytes;
    if (fetch->place != NULL) {
        fetch->chunk = tsi_buf_wrap(fetch->place, bytes, leave_place, NULL);
        return true;
    }
    if (bytes < TSI_MAKER_BYTES_MIN) {
        fetch->chunk = tsi_buf_new(bytes);
        return true;
    }
    if (fetch->maker == NULL) {
        fetch->maker = tsi_maker_begin(bytes, NULL, NULL);
        return fetch->maker == NULL;
    }
    if (!tsi_maker_is_done(fetch->maker)) {
        return false;
    }
    fetch->chunk = tsi_maker_end(fetch->maker);
    fetch->maker = NULL;
    return true;
}

// An empty chunk is asked for once, so that a peer that lost it can say so.
bool
tsi_source_ask(struct tsi_source *source)
{
    while (source->asking != NULL && may_ask(source)) {
        struct tsi_fetch *fetch = source->asking;
        const bool is_begun = fetch->chunk != NULL || fetch->maker != NULL;
        if ((!is_begun && !has_room(fetch)) || (fetch->chunk == NULL && !make_chunk(fetch))) {
            source->waits = true;
            break;
        }
        if (fetch->chunk == NULL) {
            return false;
        }
        if (!send_get(source, fetch)) {
            break;
        }
        if (fetch->asked == fetch->bytes) {
            source->asking = fetch->next;
        }
    }
    return true;
}

void
tsi_source_arrived(struct tsi_source *source, struct tsi_fetch *fetch, uint64_t bytes)
{
    fetch->arrived += bytes;
    source->served_ns = tsi_clock_ns();
    fetch->gets--;
    source->gets--;
    uncount_ahead(source, bytes);
    source->breaks = 0;
}

void
tsi_source_rewind(struct tsi_source *source)
{
    for (struct tsi_fetch *fetch = source->first; fetch != NULL; fetch = fetch->next) {
        fetch->asked = fetch->arrived;
        fetch->gets = 0;
    }
    source->gets = 0;
    uncount_ahead(source, source->bytes_ahead);
    source->asking = source->first;
    tsi_probe_forget(source);
}
