// SPDX-License-Identifier: Apache-2.0
//
// The time of silence goes on when a connection breaks and is made again: a port that drops what it
// gets lets no connection come about, and one behind a forwarder breaks each of them.

#include "engine/net/probe.h"

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/net/source.h"

#define PAUSE_NS (2 * TSI_SECOND)

void
tsi_probe_send(struct tsi_source *source, uint64_t now_ns)
{
    if (tsi_route_ask(&source->route, TSI_TRANSFER_PROBE, NULL, 0, 0)) {
        source->probe.is_sent = true;
        source->probe.asked_ns = now_ns;
    }
}

void
tsi_probe_forget(struct tsi_source *source)
{
    source->probe.is_sent = false;
    source->probe.asked_ns = 0;
}

void
tsi_probe_heard(struct tsi_source *source, uint64_t now_ns)
{
    source->probe.heard_ns = now_ns;
}

void
tsi_probe_answered(struct tsi_source *source, uint64_t now_ns)
{
    struct tsi_probe *probe = &source->probe;
    const uint64_t delay_ns = now_ns - probe->asked_ns;
    if (probe->asked_ns != 0 && (probe->delay_ns == 0 || delay_ns < probe->delay_ns)) {
        probe->delay_ns = delay_ns;
    }
    probe->asked_ns = 0;
}

bool
tsi_probe_is_silent(struct tsi_source *source, uint64_t silence_ns, uint64_t now_ns)
{
    struct tsi_probe *probe = &source->probe;
    if (source->gets == 0) {
        probe->heard_ns = 0;
        return false;
    }
    if (probe->heard_ns == 0) {
        probe->heard_ns = now_ns;
    }
    const uint64_t last_ns = probe->asked_ns > probe->heard_ns ? probe->asked_ns : probe->heard_ns;
    if (now_ns > last_ns + tsi_number_smaller_u64(silence_ns / 4, PAUSE_NS)) {
        tsi_probe_send(source, now_ns);
    }
    return now_ns > probe->heard_ns + silence_ns;
}
