// SPDX-License-Identifier: Apache-2.0
//
// Any frames from another rank, while receives and sends are pending: no buffer is overrun, and all
// requests end with the peer. Six bytes of the input are the fields of one frame.

#include "engine/base/memory.h"
#include "engine/ranks/state.h"
#include "tests/fuzz/fuzz.h"

enum { FIELDS = 6, REQUESTS = 10, CAPACITY = 100 };

unsigned long fuzz_taken;

static bool
put(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
    const void *payload)
{
    (void)ranks, (void)peer;
    for (uint32_t i = 0; i < frame->payload_bytes; i++) {
        require(((const unsigned char *)payload)[i] == 0, "bytes from outside a message were sent");
    }
    return true;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    static const unsigned char payload[UINT8_MAX];
    struct tsi_peer peers[2] = {{.rank = 0}, {.rank = 1, .put = put, .piece_bytes = 32}};
    struct tsi_world ranks = {.size = 2, .peers = peers};
    struct tsi_world_request requests[REQUESTS];
    for (int i = 0; i < REQUESTS; i++) {
        const enum tsi_world_kind kind = (enum tsi_world_kind)(i % (TSI_WORLD_PROBE + 1));
        const bool has_buffer = kind <= TSI_WORLD_RECEIVE;
        requests[i] =
            (struct tsi_world_request){.kind = kind,
                                       .peer = 1,
                                       .tag = i,
                                       .data = has_buffer ? tsi_calloc(CAPACITY, 1) : NULL,
                                       .capacity = has_buffer ? CAPACITY : 0};
        tsi_match_start(&ranks, &requests[i]);
    }
    for (const uint8_t *at = bytes; byte_count >= FIELDS; at += FIELDS, byte_count -= FIELDS) {
        tsi_match_give(&ranks, &peers[1]);
        tsi_match_take(&ranks, &peers[1],
                       &(struct tsi_frame){at[0], at[1], at[2], at[3] - 1, at[4], at[5]}, payload);
    }
    fuzz_taken += ranks.failure == NULL ? 1 : 0;
    tsi_match_drop(&ranks, &peers[1]);
    tsi_match_close(&ranks);
    tsi_match_free_arrivals(&peers[1]);
    require(ranks.pending == 0, "a request outlived its peer");
    for (int i = 0; i < REQUESTS; i++) {
        require(requests[i].moved_bytes <= requests[i].capacity, "a buffer was overrun");
        tsi_free(requests[i].data);
    }
    return 0;
}
