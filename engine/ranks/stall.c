// SPDX-License-Identifier: Apache-2.0
//
// Finds out that all ranks wait for each other. That happens when one ends early and another waits
// for it as "any source".
//
// A rank that has waited for long reports its balance: the frames that it has sent less those that
// it has received, with a pseudo-random weight for each link. If the balances of all ranks add up
// to zero, every link has delivered all that was sent on it, so no rank can have been woken since
// its report.

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/ranks/state.h"

#define REPEAT_NS (500 * TSI_MILLISECOND)
#define VALID_NS (3 * REPEAT_NS)

void
tsi_stall_count(struct tsi_peer *peer, int from, int to, int sign)
{
    const int link[2] = {from, to};
    peer->balance += (uint64_t)sign * tsi_checksum(link, sizeof link);
}

bool
tsi_stall_report(struct tsi_world *ranks, uint64_t now_ns)
{
    struct tsi_frame report = {.kind = TSI_FRAME_STALLED};
    for (int rank = 0; rank < ranks->size; rank++) {
        const struct tsi_peer *peer = &ranks->peers[rank];
        if (tsi_match_has_output(peer) || peer->filling.first != NULL) {
            return false;
        }
        const bool takes_part = tsi_match_state(peer) == TSI_WORLD_PENDING;
        report.id += takes_part ? peer->balance : 0;
        report.bytes += takes_part ? 0 : 1;
    }
    const bool is_news = report.id != ranks->stall.id || report.bytes != ranks->stall.bytes ||
                         now_ns - ranks->stall_ns >= REPEAT_NS;
    ranks->stall = report;
    ranks->stall_ns = is_news ? now_ns : ranks->stall_ns;

    uint64_t sum = report.id;
    bool do_all_wait = true;
    for (int rank = 0; rank < ranks->size; rank++) {
        struct tsi_peer *peer = &ranks->peers[rank];
        if (rank != ranks->rank && tsi_match_state(peer) == TSI_WORLD_PENDING) {
            peer->owes_stall = is_news;
            tsi_match_give(ranks, peer);
            sum += peer->stall.id;
            do_all_wait = do_all_wait && peer->stall.kind == TSI_FRAME_STALLED &&
                          peer->stall.bytes == report.bytes && now_ns < peer->stall_ns + VALID_NS;
        }
    }
    return do_all_wait && sum == 0;
}
