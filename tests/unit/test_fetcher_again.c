// SPDX-License-Identifier: Apache-2.0
//
// A chunk that is fetched again after its first fetch was given up. The peer knows nothing of that
// and answers the old questions too: what comes for them is not taken for an answer to the new
// ones.

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/net/listener.h"
#include "engine/net/source.h"
#include "engine/net/transfer.h"
#include "tests/support/wire_end.h"

enum { PEER = 7, JOB = 3, OTHER = 4, SMALL = 1000, SEGMENT = 256 << 10, SEGMENTS = 2 };

#define PATIENCE_MS 20000

static char directory[64];
static struct tsi_net *net;
static struct tsi_fetcher *fetcher;
static char endpoint[TSI_WIRE_ENDPOINT_MAX];
static int listener;
static struct test_end peer;
static unsigned char sent[SEGMENTS * SEGMENT];
static struct tsi_buf *received;

static void
note(void *, tsi_key key, uint32_t, struct tsi_buf *chunk, const char *text)
{
    cr_assert(chunk != NULL, "chunk %u: %s", tsi_key_task(key), text);
    received = chunk;
}

static void
turn(void)
{
    tsi_fetcher_turn(fetcher, tsi_clock_ns());
}

static void
begin(void)
{
    const struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    char address[TSI_WIRE_ENDPOINT_MAX];
    snprintf(directory, sizeof directory, "/tmp/tessera-test-XXXXXX");
    cr_assert(mkdtemp(directory) != NULL);
    setenv("XDG_RUNTIME_DIR", directory, 1);
    net = tsi_net_new(&connection, NULL, &error);
    cr_assert(tsi_net_data_address("ipc:///x", "", address, sizeof address, &error) == TESS_OK);
    listener = tsi_listener_open(net, address, endpoint, &error);
    fetcher = tsi_fetcher_new(net, note, NULL);
    cr_assert(listener >= 0 && fetcher != NULL, "%s", error.text);
    cr_assert(tsi_fetcher_peer(fetcher, PEER, endpoint, false));
    peer = test_end_accept(listener, PATIENCE_MS);
    cr_assert(peer.stream != NULL, "it does not connect at once");
    for (size_t i = 0; i < sizeof sent; i++) {
        sent[i] = (unsigned char)(i * 7 + i / 1000);
    }
}

static void
finish(void)
{
    char command[128];
    tsi_fetcher_free(fetcher);
    test_end_close(&peer);
    tsi_listener_close(listener, endpoint);
    tsi_net_free(net);
    snprintf(command, sizeof command, "rm -rf '%s'", directory);
    cr_assert_eq(system(command), 0);
}

TestSuite(fetcher_again, .init = begin, .fini = finish);

// Starts a fetch, and hears that it asks.
static void
start(tsi_key key, uint64_t bytes)
{
    struct tsi_message message;
    cr_assert(tsi_fetcher_start(fetcher, key, PEER, bytes, NULL));
    tsi_fetcher_turn(fetcher, tsi_clock_ns());
    cr_assert(test_end_receive(&peer, &message, PATIENCE_MS), "it does not ask");
}

static void
answer(tsi_key key, uint64_t offset, uint64_t total)
{
    const size_t count = total - offset < SEGMENT ? (size_t)(total - offset) : SEGMENT;
    const struct tsi_message message = {
        .type = TSI_MESSAGE_SEGMENT,
        .segment = {.key = key,
                    .offset = offset,
                    .total = total,
                    .count = count,
                    .checksum = tsi_checksum(sent + offset, count)}};
    peer.meanwhile = turn;
    cr_assert(test_end_send(&peer, &message, sent + offset));
    peer.meanwhile = NULL;
}

static void
expect_chunk(uint64_t bytes)
{
    const uint64_t end = tsi_clock_ns() + PATIENCE_MS * TSI_MILLISECOND;
    while (received == NULL && tsi_clock_ns() < end) {
        tsi_fetcher_turn(fetcher, tsi_clock_ns());
    }
    cr_assert(received != NULL && received->bytes == bytes, "it did not come");
    cr_assert(memcmp(received->data, sent, (size_t)bytes) == 0, "segments are at wrong places");
    tsi_buf_unref(received);
    received = NULL;
}

Test(fetcher_again, an_answer_to_an_earlier_fetch_is_not_taken)
{
    const tsi_key key = tsi_key_of(JOB, 1);
    const tsi_key other = tsi_key_of(OTHER, 1);
    uint64_t bytes = 0;
    start(key, sizeof sent);
    start(other, SMALL);
    answer(key, 0, sizeof sent);
    answer(other, 0, SMALL);
    expect_chunk(SMALL); // so the first half has come too
    cr_assert(tsi_fetcher_give_up(fetcher, JOB, &bytes) == 1 && bytes == sizeof sent);
    start(key, sizeof sent);
    answer(key, SEGMENT, sizeof sent); // the old second half
    answer(key, 0, sizeof sent);
    answer(key, SEGMENT, sizeof sent);
    expect_chunk(sizeof sent);
}

// Chunks that another process lends are looked for by their keys too.
Test(fetcher_again, what_is_not_wanted_any_more_may_be_fetched_again)
{
    struct tsi_source source = {.peer = PEER};
    struct tsi_fetch fetch = {.key = tsi_key_of(JOB, 9)};
    for (int i = 0; i < 2; i++) {
        cr_assert(tsi_source_find(&source, fetch.key) == NULL, "it is being fetched for ever");
        cr_assert(tsi_source_link_wanted(&source, &fetch));
        cr_assert(tsi_source_find(&source, fetch.key) == &fetch);
        tsi_source_unlink_wanted(&source, &fetch);
    }
    tsi_map_fini(&source.by_key);
}
