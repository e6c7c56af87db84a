// SPDX-License-Identifier: Apache-2.0
//
// Nothing changes in the core between two turns, so a stall that is seen after one has lasted until
// the next. While no thread stalls, the clock is not read.

#include "worker/loop/meter.h"

#include <string.h>

#include "engine/base/clock.h"
#include "worker/core/worker_view.h"
#include "worker/loop/loop.h"

static struct tsi_wait *
find_wait(struct tsi_waits *waits, struct tsi_stall stall)
{
    stall.threads = 1;
    for (uint32_t i = waits->count; i-- > 0;) {
        if (memcmp(&waits->items[i].stall, &stall, sizeof stall) == 0) {
            return &waits->items[i];
        }
    }
    if (waits->count == TSI_VITALS_WAITS_MAX) {
        waits->count /= 2;
        memcpy(waits->items, waits->items + waits->count, waits->count * sizeof *waits->items);
    }
    waits->items[waits->count] = (struct tsi_wait){.stall = stall};
    return &waits->items[waits->count++];
}

static void
count_stall(struct tsi_meter *meter)
{
    const uint64_t now = tsi_clock_ns();
    const uint64_t ns = meter->stall.threads * (now - meter->stall_ns);
    if (ns > 0) {
        meter->stalled_ns[meter->stall.cause] += ns;
        find_wait(&meter->waits, meter->stall)->ns += ns;
    }
    meter->stall_ns = now;
}

void
tsi_meter_look(struct tsi_worker_loop *loop)
{
    const struct tsi_stall stall = tsi_worker_view_stall(loop->core);
    if (stall.threads > 0 || loop->meter.stall.threads > 0) {
        count_stall(&loop->meter);
        loop->meter.stall = stall;
    }
}

void
tsi_meter_fetched(struct tsi_meter *meter, uint32_t peer, uint64_t bytes)
{
    const uint64_t *before = tsi_map_get(&meter->flows, peer);
    (void)tsi_map_put(&meter->flows, peer, (before != NULL ? *before : 0) + bytes);
    meter->fetched_bytes += bytes;
}

static void
list_largest_flows(const struct tsi_meter *meter, struct tsi_vitals *vitals)
{
    size_t cursor = 0;
    uint64_t peer;
    uint64_t bytes;
    while (tsi_map_next(&meter->flows, &cursor, &peer, &bytes)) {
        struct tsi_flow flow = {(uint32_t)peer, bytes};
        for (uint32_t i = 0; i < vitals->flow_count; i++) {
            if (flow.bytes > vitals->flows[i].bytes) {
                const struct tsi_flow smaller = vitals->flows[i];
                vitals->flows[i] = flow;
                flow = smaller;
            }
        }
        if (vitals->flow_count < TSI_VITALS_FLOWS_MAX) {
            vitals->flows[vitals->flow_count++] = flow;
        }
    }
}

void
tsi_meter_tell(struct tsi_worker_loop *loop)
{
    struct tsi_meter *meter = &loop->meter;
    const struct tsi_worker_stats stats = tsi_worker_stats(loop->core);
    const size_t threads = (size_t)loop->threads;
    (void)tsi_usage_measure(&loop->usage, &loop->options->children, tsi_clock_ns());
    struct tsi_vitals vitals = {
        .process_bytes = loop->usage.process_bytes,
        .runner_bytes = loop->usage.runner_bytes,
        .cpu_ns = loop->usage.cpu_ns,
        .memory_bytes = stats.bytes_held + stats.bytes_reserved + stats.bytes_fetching,
        .disk_bytes = stats.bytes_spilled,
        .fetched_bytes = meter->fetched_bytes,
        .stall = meter->stall,
        .busy = (uint32_t)(stats.running < threads ? stats.running : threads)};
    struct tsi_put put = {0};
    count_stall(meter);
    memcpy(vitals.stalled_ns, meter->stalled_ns, sizeof vitals.stalled_ns);
    vitals.running_count =
        tsi_worker_view_running(loop->core, vitals.running, TSI_VITALS_RUNNING_MAX);
    list_largest_flows(meter, &vitals);
    tsi_survey_put_vitals(&put, &vitals, &meter->waits);
    if (!put.failed) {
        struct tsi_message message = {.type = TSI_MESSAGE_VITALS,
                                      .body = {.bytes = put.bytes, .count = put.count}};
        tsi_link_send(loop, &message);
        meter->waits.count = 0;
        meter->told_bytes = meter->fetched_bytes;
        meter->told_ns = tsi_clock_ns();
    }
    tsi_free(put.bytes);
}

void
tsi_meter_tell_traffic(struct tsi_worker_loop *loop)
{
    if (loop->meter.fetched_bytes != loop->meter.told_bytes) {
        tsi_meter_tell(loop);
    }
}

void
tsi_meter_forget(struct tsi_meter *meter)
{
    tsi_map_fini(&meter->flows);
    meter->fetched_bytes = meter->told_bytes = 0;
    meter->waits.count = 0;
}
