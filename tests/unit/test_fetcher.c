// SPDX-License-Identifier: Apache-2.0
//
// What a fetcher asks of a peer before it has an answer: so many questions, each for so many bytes,
// one after the other from the start of the chunk. And chunks that land where the caller wants
// them: what comes is there and nowhere else, what is damaged is not, and nothing is written there
// any more once the fetch was given up. How other chunks arrive is for tests/race.

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/net/listener.h"
#include "engine/net/transfer.h"
#include "tests/support/wire_end.h"

#define KIB ((uint64_t)1 << 10)
#define PATIENCE_MS 20000
#define QUIET_MS 200
#define SEGMENT (256 * KIB)
#define CHUNK (SEGMENT + 100 * KIB)

enum { PEER = 7, KEY = 42, JOB = 3, OTHER = 4, GUARD = 64, UNTOUCHED = 0xa5 };

static char directory[64];
static struct tsi_net *net;
static struct tsi_fetcher *fetcher;
static char endpoint[TSI_WIRE_ENDPOINT_MAX];
static int listener;
static struct test_end peer;

static unsigned char sent[CHUNK];              // what a chunk is that is sent
static unsigned char place[CHUNK + 2 * GUARD]; // with guards around
static int reports;
static tsi_key reported;
static const unsigned char *landed; // NULL: it failed
static char why[512];
static bool was_cut;

static void
note(void *, tsi_key key, uint32_t, struct tsi_buf *chunk, const char *text)
{
    reports++;
    reported = key;
    landed = chunk != NULL ? chunk->data : NULL;
    snprintf(why, sizeof why, "%s", text != NULL ? text : "");
    was_cut = tsi_fetcher_is_cut(fetcher);
    tsi_buf_unref(chunk);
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
    if (system(command) != 0) {
        fprintf(stderr, "%s stays\n", directory);
    }
}

TestSuite(fetcher, .init = begin, .fini = finish);

// Takes the next question but probes, which must be for `count` bytes of a chunk from `offset` on;
// false if none comes.
static bool
is_asked(tsi_key key, uint64_t offset, uint64_t count, int patience_ms)
{
    struct tsi_message message;
    do {
        if (!test_end_receive(&peer, &message, patience_ms)) {
            return false;
        }
    } while (message.type == TSI_MESSAGE_GET && message.get.key == TSI_TRANSFER_PROBE);
    cr_assert(message.type == TSI_MESSAGE_GET && message.get.key == key);
    cr_assert(message.get.offset == offset && message.get.length == count,
              "%llu bytes from %llu on instead of %llu from %llu on",
              (unsigned long long)message.get.length, (unsigned long long)message.get.offset,
              (unsigned long long)count, (unsigned long long)offset);
    return true;
}

// The peer gets exactly `gets` questions for `count` bytes each.
static void
check_window(int gets, uint64_t count)
{
    cr_assert(tsi_fetcher_start(fetcher, KEY, PEER, 32 * KIB * KIB, NULL));
    tsi_fetcher_turn(fetcher, tsi_clock_ns());
    for (int i = 0; i < gets; i++) {
        cr_assert(is_asked(KEY, (uint64_t)i * count, count, PATIENCE_MS), "only %d questions", i);
    }
    cr_assert(!is_asked(KEY, (uint64_t)gets * count, count, QUIET_MS), "more than %d questions",
              gets);
}

Test(fetcher, so_much_is_asked_for_ahead)
{
    check_window(16, SEGMENT);
}

Test(fetcher, a_bound_on_what_is_under_way_is_kept)
{
    tsi_fetcher_bound(fetcher, 2048 * KIB);
    check_window(8, SEGMENT);
}

Test(fetcher, little_memory_makes_small_segments)
{
    tsi_fetcher_bound(fetcher, 600 * KIB);
    check_window(4, 150 * KIB);
}

Test(fetcher, no_memory_makes_no_smaller_ones)
{
    tsi_fetcher_bound(fetcher, 1);
    check_window(1, 128 * KIB);
}

static void
make_place(void)
{
    for (size_t i = 0; i < CHUNK; i++) {
        sent[i] = (unsigned char)(i * 7 + i / 1000);
    }
    memset(place, UNTOUCHED, sizeof place);
}

// Whether the place is as it was from byte `from` on, and before its first one.
static bool
is_untouched(size_t from)
{
    bool same = true;
    for (size_t i = 0; i < GUARD; i++) {
        same = same && place[i] == UNTOUCHED;
    }
    for (size_t i = GUARD + from; i < CHUNK + 2 * GUARD; i++) {
        same = same && place[i] == UNTOUCHED;
    }
    return same;
}

// Starts to fetch a chunk, and lets the peer hear the two questions for it.
static void
start(tsi_key key, void *where)
{
    cr_assert(tsi_fetcher_start(fetcher, key, PEER, CHUNK, where));
    tsi_fetcher_turn(fetcher, tsi_clock_ns());
    cr_assert(is_asked(key, 0, SEGMENT, PATIENCE_MS));
    cr_assert(is_asked(key, SEGMENT, CHUNK - SEGMENT, PATIENCE_MS));
}

// Answers the question for the bytes from `offset` on; `damage` is added to the checksum.
static void
answer(tsi_key key, size_t offset, uint64_t damage)
{
    const size_t count = CHUNK - offset < SEGMENT ? CHUNK - offset : SEGMENT;
    const struct tsi_message message = {
        .type = TSI_MESSAGE_SEGMENT,
        .segment = {.key = key,
                    .offset = offset,
                    .total = CHUNK,
                    .count = count,
                    .checksum = tsi_checksum(sent + offset, count) + damage}};
    peer.meanwhile = turn;
    cr_assert(test_end_send(&peer, &message, sent + offset));
    peer.meanwhile = NULL;
}

// Answers both questions; `damage` is of the second answer.
static void
answer_all(tsi_key key, uint64_t damage)
{
    answer(key, 0, 0);
    answer(key, SEGMENT, damage);
}

static void
await_reports(int count)
{
    const uint64_t end = tsi_clock_ns() + PATIENCE_MS * TSI_MILLISECOND;
    while (reports < count && tsi_clock_ns() < end) {
        tsi_fetcher_turn(fetcher, tsi_clock_ns());
    }
    cr_assert(reports == count, "%d reports instead of %d", reports, count);
}

Test(fetcher, a_chunk_is_where_it_was_wanted)
{
    const tsi_key key = tsi_key_of(JOB, 1);
    make_place();
    start(key, place + GUARD);
    answer_all(key, 0);
    await_reports(1);
    cr_assert(landed == place + GUARD && reported == key);
    cr_assert(memcmp(landed, sent, CHUNK) == 0 && is_untouched(CHUNK));
}

Test(fetcher, what_is_damaged_does_not_get_there)
{
    const tsi_key key = tsi_key_of(JOB, 1);
    make_place();
    start(key, place + GUARD);
    answer_all(key, 1);
    await_reports(1);
    cr_assert(landed == NULL && strstr(why, "damaged") != NULL, "%s", why);
    cr_assert(memcmp(place + GUARD, sent, SEGMENT) == 0 && is_untouched(SEGMENT));
}

Test(fetcher, nothing_is_written_once_it_was_given_up)
{
    const tsi_key given_up[] = {tsi_key_of(JOB, 1), tsi_key_of(JOB, 2)};
    const tsi_key other = tsi_key_of(OTHER, 1);
    uint64_t bytes = 0;
    make_place();
    start(given_up[0], place + GUARD);
    start(given_up[1], NULL);
    start(other, NULL);
    cr_assert(tsi_fetcher_give_up(fetcher, JOB, &bytes) == 2 && bytes == 2 * CHUNK);
    cr_assert(tsi_fetcher_give_up(fetcher, JOB, &bytes) == 0 && bytes == 0);
    for (int i = 0; i < 2; i++) {
        answer_all(given_up[i], 0);
    }
    answer_all(other, 0);
    await_reports(1);
    cr_assert(reported == other && landed != NULL, "what came after it did come");
    cr_assert(is_untouched(0));
}

// Says that the peer is there, which the fetcher takes in at `now_ns`.
static void
say_here(uint64_t now_ns)
{
    const struct tsi_message here = {.type = TSI_MESSAGE_MISSING,
                                     .missing = {.key = TSI_TRANSFER_PROBE, .text = "here"}};
    cr_assert(test_end_send(&peer, &here, NULL));
    tsi_fetcher_turn(fetcher, now_ns);
}

// Answers a probe. False if there is none.
static bool
answer_probe(uint64_t now_ns)
{
    struct tsi_message message;
    if (!test_end_receive(&peer, &message, 0)) {
        return false;
    }
    cr_assert(message.type == TSI_MESSAGE_GET && message.get.key == TSI_TRANSFER_PROBE);
    say_here(now_ns);
    return true;
}

// What is under way fills the link; the probe tells how long it is.
Test(fetcher, of_a_peer_that_is_far_away_more_is_asked_for_ahead)
{
    enum { NEAR = 16, FAR = 96 };
    const struct timespec delay = {.tv_nsec = 50 * (long)TSI_MILLISECOND};
    check_window(NEAR, SEGMENT);
    nanosleep(&delay, NULL);
    say_here(tsi_clock_ns());
    for (uint64_t i = NEAR; i < FAR; i++) {
        cr_assert(is_asked(KEY, i * SEGMENT, SEGMENT, PATIENCE_MS), "only %d questions", (int)i);
    }
    cr_assert(!is_asked(KEY, FAR * SEGMENT, SEGMENT, QUIET_MS), "more than %d questions", FAR);
}

// Lets the seconds pass for the fetcher, which must give the fetch up between `least` and `most`.
static void
expect_cut(uint64_t least, uint64_t most, const char *cause)
{
    const uint64_t begin_ns = tsi_clock_ns();
    uint64_t second = 0;
    while (reports == 0 && second++ < most) {
        tsi_fetcher_turn(fetcher, begin_ns + second * TSI_SECOND);
    }
    cr_assert(reports == 1 && second >= least, "%d after %d s: %s", reports, (int)second, why);
    cr_assert(landed == NULL && was_cut && strstr(why, cause) != NULL, "%s", why);
    cr_assert(strstr(why, "worker w7 at ipc://") != NULL, "%s does not name the peer", why);
}

static void
name_peer(void)
{
    const struct tsi_peer_news news = {
        .peer = PEER, .threads = 1, .endpoint = endpoint, .name = "w7"};
    cr_assert(tsi_fetcher_meet(fetcher, &news, false, false));
}

Test(fetcher, a_peer_whose_host_takes_the_questions_is_given_up_late)
{
    name_peer();
    start(tsi_key_of(JOB, 1), NULL);
    expect_cut(40, 43, "may be stopped or overloaded");
}

Test(fetcher, a_peer_that_the_scheduler_does_not_hear_is_given_up_at_once)
{
    const struct tsi_peer_news news = {
        .peer = PEER, .threads = 1, .endpoint = endpoint, .name = "w7", .is_silent = true};
    start(tsi_key_of(JOB, 1), NULL);
    cr_assert(tsi_fetcher_meet(fetcher, &news, false, false));
    expect_cut(1, 4, "suspended");
}

Test(fetcher, a_peer_that_refuses_connections_is_given_up_soon)
{
    name_peer();
    cr_assert(shutdown(listener, SHUT_RDWR) == 0);
    test_end_close(&peer);
    turn();
    cr_assert(tsi_fetcher_start(fetcher, tsi_key_of(JOB, 1), PEER, CHUNK, NULL));
    expect_cut(8, 11, "the connection is refused");
}

Test(fetcher, a_lack_of_descriptors_is_not_blamed_on_the_network)
{
    struct rlimit before;
    name_peer();
    test_end_close(&peer);
    turn();
    cr_assert(getrlimit(RLIMIT_NOFILE, &before) == 0);
    cr_assert(setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, before.rlim_max}) == 0);
    cr_assert(tsi_fetcher_start(fetcher, tsi_key_of(JOB, 1), PEER, CHUNK, NULL));
    const uint64_t begin_ns = tsi_clock_ns();
    for (uint64_t second = 1; second < 12; second++) {
        tsi_fetcher_turn(fetcher, begin_ns + second * TSI_SECOND);
    }
    cr_assert(setrlimit(RLIMIT_NOFILE, &before) == 0);
    expect_cut(0, 1, "its limit of 3 open files");
    cr_assert(strstr(why, "firewall") == NULL, "%s", why);
}

// An address on the loopback interface of another host, or a wrong contact address, can do that.
Test(fetcher, another_member_at_the_address_is_not_taken_for_the_peer)
{
    const struct tsi_message here = {.type = TSI_MESSAGE_MISSING,
                                     .epoch = 1,
                                     .peer = PEER + 1,
                                     .missing = {.key = TSI_TRANSFER_PROBE, .text = "here"}};
    const struct tsi_message missing = {.type = TSI_MESSAGE_MISSING,
                                        .missing = {.key = tsi_key_of(JOB, 1), .text = "no"}};
    struct tsi_message message;
    tsi_net_join(net, PEER + 2, 1);
    start(tsi_key_of(JOB, 1), NULL);
    cr_assert(test_end_send(&peer, &here, NULL) && test_end_send(&peer, &missing, NULL));
    turn();
    cr_assert(reports == 0, "%s", why);
    cr_assert(!test_end_receive(&peer, &message, PATIENCE_MS), "it stays connected");
}

// One that has not got the chunk yet, as when it has to be read from a disk.
Test(fetcher, a_peer_that_answers_is_waited_for)
{
    const uint64_t begin_ns = tsi_clock_ns();
    int answers = 0;
    start(tsi_key_of(JOB, 1), NULL);
    for (uint64_t second = 1; second < 50; second++) {
        tsi_fetcher_turn(fetcher, begin_ns + second * TSI_SECOND);
        answers += answer_probe(begin_ns + second * TSI_SECOND) ? 1 : 0;
        cr_assert(reports == 0, "given up after %llu s: %s", (unsigned long long)second, why);
    }
    cr_assert(answers >= 5, "only %d probes", answers);
    answer_all(tsi_key_of(JOB, 1), 0);
    await_reports(1);
    cr_assert(landed != NULL);
}
