// SPDX-License-Identifier: Apache-2.0
//
// A fetcher has a bounded number of streams. A source that needs one takes the place of an idle
// one, or waits.
//
// Between a client and a worker, the scheduler relays if the stream fails before the peer has
// answered, or if that answer is late. The peer may only be busy, so a stream that its host has
// accepted stays open, and takes over when the answer comes. Workers never relay among themselves,
// because a whole exchange through the scheduler would be slower than placing tasks elsewhere.
//
// Silence counts against a peer for longer when the network is known to work. The scheduler notices
// a process that has stopped, and a cluster that is merely overloaded must not give up its peers.

#include <errno.h>
#include <stdio.h>

#include "engine/base/clock.h"
#include "engine/base/descriptors.h"
#include "engine/base/log.h"
#include "engine/base/number.h"
#include "engine/net/fetcher.h"
#include "engine/net/ipc.h"

enum {
    STREAMS_MAX = 256,
    STREAMS_SHARE = 8, // they may take an eighth of the descriptors
    BREAKS_MAX = 3,
};

// How long a new stream may take before the relay is used. That is enough for one lost packet. The
// shorter time applies once the relay was needed for another peer.
#define GRACE_NS (1500 * TSI_MILLISECOND)
#define SHORT_GRACE_NS (250 * TSI_MILLISECOND)

// The silence after which a peer is given up if the scheduler does not hear it either.
#define SUSPENDED_NS (300 * TSI_MILLISECOND)

// Between attempts to replace the relay by a stream.
#define RETRY_NS (30 * TSI_SECOND)

void
tsi_fetcher_bound_streams(struct tsi_fetcher *fetcher)
{
    fetcher->streams_max = tsi_descriptors_share(STREAMS_SHARE, STREAMS_MAX);
}

static bool
has_idle_stream(const struct tsi_source *source)
{
    return source->route.stream != NULL && (source->first == NULL || source->route.is_relayed);
}

static bool
make_room(struct tsi_fetcher *fetcher)
{
    struct tsi_source *oldest = NULL;
    if (fetcher->routes.streams < fetcher->streams_max) {
        return true;
    }
    for (size_t i = 0; i < fetcher->active.count && !fetcher->is_full; i++) {
        struct tsi_source *source = fetcher->active.items[i];
        if (has_idle_stream(source) && (oldest == NULL || source->used_ns < oldest->used_ns)) {
            oldest = source;
        }
    }
    if (oldest != NULL) {
        tsi_route_close_stream(&oldest->route);
    }
    fetcher->is_full = oldest == NULL;
    return oldest != NULL;
}

bool
tsi_fetcher_connect(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    struct tsi_route_to *route = &source->route;
    if (route->is_relayed || route->stream != NULL) {
        return true;
    }
    const uint64_t now_ns = tsi_clock_ns();
    if (!make_room(fetcher)) {
        return false;
    }
    if (!tsi_route_connect(route, now_ns)) {
        source->waits = true;
        return false;
    }
    // The rest of the process has taken more descriptors than its share, so fewer streams must do.
    if (tsi_stream_failure(route->stream) == EMFILE && fetcher->routes.streams > 1) {
        tsi_route_close_stream(route);
        fetcher->streams_max = fetcher->routes.streams;
        return false;
    }
    source->probe.is_sent = true;
    source->probe.asked_ns = now_ns;
    return true;
}

void
tsi_fetcher_disconnect(struct tsi_source *source)
{
    tsi_route_close_stream(&source->route);
    tsi_route_close_circuit(&source->route);
    tsi_source_rewind(source);
}

static void
use_relay(struct tsi_source *source, bool is_relayed)
{
    tsi_route_close_circuit(&source->route);
    tsi_source_rewind(source);
    source->route.is_relayed = is_relayed;
    source->probe = (struct tsi_probe){0};
    source->breaks = 0;
}

void
tsi_fetcher_greet(struct tsi_fetcher *fetcher, struct tsi_source *source,
                  const struct tsi_message *message)
{
    const uint32_t epoch = tsi_net_relay_link(fetcher->routes.net)->epoch;
    if (epoch != 0 && (message->peer != source->peer || message->epoch != epoch)) {
        tsi_stream_end(source->route.stream, EADDRINUSE);
        return;
    }
    source->route.is_greeted = true;
    source->route.failure = 0;
    if (source->route.is_relayed) {
        use_relay(source, false);
    }
}

// Nothing is said while a stream may still take over.
void
tsi_fetcher_tell_relay(struct tsi_fetcher *fetcher, const struct tsi_source *source)
{
    char why[TSI_ERROR_TEXT_MAX / 2];
    if (!fetcher->has_told_relay && source->route.stream == NULL) {
        fetcher->has_told_relay = true;
        tsi_route_describe(&source->route, why, sizeof why);
        tsi_log(TSI_LOG_INFO, "chunks go through the scheduler", "%s", why);
    }
}

// When the stream is too late for a source that may use the relay; UINT64_MAX if it never is.
static uint64_t
late_ns(const struct tsi_fetcher *fetcher, const struct tsi_route_to *route)
{
    if (route->stream == NULL || route->is_greeted || !route->may_relay ||
        tsi_ipc_path(route->endpoint) != NULL) {
        return UINT64_MAX;
    }
    if (route->is_relayed) {
        return route->opened_ns +
               (tsi_stream_was_connected(route->stream) ? fetcher->silence_ns : GRACE_NS);
    }
    return route->opened_ns + (fetcher->has_told_relay ? SHORT_GRACE_NS : GRACE_NS);
}

// A stream that broke for the first time is replaced at once. Any other one stays until the next
// check, so that a peer is not called in a tight loop.
static void
steer_broken(struct tsi_source *source)
{
    struct tsi_route_to *route = &source->route;
    const bool was_greeted = route->is_greeted;
    if (route->is_relayed) {
        tsi_route_close_stream(route);
    } else if (!was_greeted && route->may_relay) {
        tsi_route_close_stream(route);
        use_relay(source, true);
    } else if (source->first == NULL) {
        tsi_fetcher_disconnect(source);
    } else if (was_greeted && source->breaks == 0) {
        source->breaks++;
        tsi_fetcher_disconnect(source);
    }
}

void
tsi_fetcher_steer(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    struct tsi_route_to *route = &source->route;
    if (tsi_route_is_broken(route)) {
        steer_broken(source);
    } else if (fetcher->now_ns >= late_ns(fetcher, route)) {
        if (route->is_relayed || !tsi_stream_was_connected(route->stream)) {
            tsi_route_close_stream(route);
        }
        if (!route->is_relayed) {
            use_relay(source, true);
        }
    }
}

static void
give_up(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    char why[TSI_ERROR_TEXT_MAX / 2];
    char text[TSI_ERROR_TEXT_MAX];
    struct tsi_route_to *route = &source->route;
    if (route->may_relay && !route->is_relayed) {
        tsi_route_close_stream(route);
        use_relay(source, true);
        return;
    }
    tsi_route_describe(route, why, sizeof why);
    snprintf(text, sizeof text, "%s%s", why,
             route->circuit != 0 ? " (nor does it answer through the scheduler)" : "");
    tsi_log(TSI_LOG_WARNING, "peer out of reach", "peer=%u %s", source->peer, text);
    tsi_fetcher_cut(fetcher, source, text);
    tsi_route_close_stream(route);
    use_relay(source, false); // whoever asks again tries everything again
}

// When a peer that the scheduler does not hear is given up; UINT64_MAX if that does not apply.
static uint64_t
suspended_ns(const struct tsi_source *source)
{
    const struct tsi_fetch *oldest = source->first != NULL ? source->first : source->wanted_first;
    return source->route.is_silent && oldest != NULL
               ? tsi_number_larger_u64(source->probe.heard_ns, oldest->heard_ns) + SUSPENDED_NS
               : UINT64_MAX;
}

// The relay would not reach it either. The scheduler finds another way, or waits until it wakes.
void
tsi_fetcher_give_up_suspended(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    char text[TSI_ERROR_TEXT_MAX];
    const struct tsi_route_to *route = &source->route;
    if (fetcher->now_ns < suspended_ns(source)) {
        return;
    }
    tsi_fetcher_stop_borrowing(fetcher, source);
    snprintf(text, sizeof text, "%s at %s is suspended or does not answer",
             route->name != NULL ? route->name : "the peer", route->endpoint);
    tsi_fetcher_cut(fetcher, source, text);
    tsi_fetcher_disconnect(source);
    source->probe = (struct tsi_probe){0};
}

void
tsi_fetcher_check_route(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    struct tsi_route_to *route = &source->route;
    const bool is_reached =
        route->is_relayed ? route->circuit != 0
                          : route->stream != NULL && tsi_stream_is_acknowledged(route->stream);
    const bool is_broken = tsi_route_is_broken(route) && !route->is_relayed;
    source->breaks += is_broken && tsi_stream_was_connected(route->stream) ? 1 : 0;
    const uint64_t patience_ns = is_reached ? fetcher->busy_silence_ns : fetcher->silence_ns;
    if (tsi_probe_is_silent(source, patience_ns, fetcher->now_ns) || source->breaks > BREAKS_MAX) {
        give_up(fetcher, source);
    } else if (is_broken) {
        tsi_fetcher_disconnect(source);
    } else if (route->is_relayed && route->stream == NULL && source->first != NULL &&
               fetcher->now_ns >= route->opened_ns + RETRY_NS &&
               fetcher->routes.streams < fetcher->streams_max) {
        (void)tsi_route_connect(route, fetcher->now_ns);
    }
}

void
tsi_fetcher_relayed(struct tsi_fetcher *fetcher, const struct tsi_relayed *relayed)
{
    struct tsi_source *source = tsi_fetcher_source(fetcher, relayed->other);
    if (source != NULL && relayed->circuit != 0 && source->route.circuit == relayed->circuit) {
        tsi_route_close_circuit(&source->route);
        tsi_source_rewind(source);
    }
}

static bool
has_free_stream(const struct tsi_fetcher *fetcher)
{
    bool found = fetcher->routes.streams < fetcher->streams_max;
    for (size_t i = 0; i < fetcher->active.count && !found; i++) {
        found = has_idle_stream(fetcher->active.items[i]);
    }
    return found;
}

uint64_t
tsi_fetcher_route_deadline(const struct tsi_fetcher *fetcher)
{
    uint64_t due_ns = UINT64_MAX;
    bool lacks_stream = false;
    for (size_t i = 0; i < fetcher->active.count; i++) {
        const struct tsi_source *source = fetcher->active.items[i];
        const struct tsi_route_to *route = &source->route;
        const bool must_steer = tsi_route_is_broken(route) && source->first != NULL &&
                                (route->is_greeted ? source->breaks == 0 : route->may_relay);
        if (must_steer || (route->stream != NULL && tsi_stream_has_input(route->stream))) {
            return 0;
        }
        if (source->first != NULL && late_ns(fetcher, route) < due_ns) {
            due_ns = late_ns(fetcher, route);
        }
        due_ns = tsi_number_smaller_u64(due_ns, suspended_ns(source));
        lacks_stream = lacks_stream || (source->asking != NULL && route->stream == NULL &&
                                        !route->is_relayed && !source->waits);
    }
    return lacks_stream && has_free_stream(fetcher) ? 0 : due_ns;
}
