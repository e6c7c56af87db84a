// SPDX-License-Identifier: Apache-2.0
//
// What a reader of chunks may cost that asks and does not read: so many questions in line, and one
// chunk. Each bound is met exactly, and others are served meanwhile. How chunks arrive is for
// tests/race.

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/net/transfer.h"
#include "tests/support/wire_end.h"

enum { LINE_MAX = TSI_TRANSFER_REQUESTS_MAX, MISSING = 77 };

#define MIB ((size_t)1 << 20)
#define PATIENCE (20 * TSI_SECOND)

static char directory[64];
static unsigned char *memory; // of all chunks
static size_t chunk_bytes;
static bool is_later; // nothing is there yet
static atomic_int live;
static int live_most;

static struct tsi_net *net;
static struct tsi_server *server;
static char endpoint[TSI_WIRE_ENDPOINT_MAX];

static void
begin(void)
{
    snprintf(directory, sizeof directory, "/tmp/tessera-test-XXXXXX");
    cr_assert(mkdtemp(directory) != NULL);
    setenv("XDG_RUNTIME_DIR", directory, 1);
}

static void
finish(void)
{
    char command[128];
    snprintf(command, sizeof command, "rm -rf '%s'", directory);
    if (system(command) != 0) {
        fprintf(stderr, "%s stays\n", directory);
    }
}

TestSuite(server, .init = begin, .fini = finish);

static void
free_chunk(void *)
{
    atomic_fetch_sub(&live, 1);
}

// A chunk for any key but one.
static struct tsi_buf *
look_up(void *, tsi_key key, const char **text)
{
    if (is_later) {
        *text = tsi_server_later;
        return NULL;
    }
    if (key == MISSING) {
        return NULL;
    }
    const int now = atomic_fetch_add(&live, 1) + 1;
    live_most = now > live_most ? now : live_most;
    return tsi_buf_wrap(memory, chunk_bytes, free_chunk, NULL);
}

static void
start(size_t bytes)
{
    const struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    char address[TSI_WIRE_ENDPOINT_MAX];
    chunk_bytes = bytes;
    memory = calloc(1, bytes + 1);
    live_most = 0;
    net = tsi_net_new(&connection, NULL, &error);
    cr_assert(tsi_net_data_address("ipc:///x", "", address, sizeof address, &error) == TESS_OK);
    server = tsi_server_new(net, address, look_up, NULL, endpoint, &error);
    cr_assert(server != NULL && memory != NULL, "%s", error.text);
}

static void
end(void)
{
    tsi_server_free(server);
    tsi_net_free(net);
    cr_assert(atomic_load(&live) == 0, "%d chunks are still held", atomic_load(&live));
    free(memory);
}

static uint64_t end_ns;

// One turn of the server; the test fails when there were too many.
static void
turn(void)
{
    tsi_server_turn(server);
    cr_assert(tsi_clock_ns() < end_ns, "it takes too long");
}

static struct test_end
open_reader(void)
{
    struct test_end reader = test_end_connect(endpoint, NULL);
    reader.meanwhile = turn;
    end_ns = tsi_clock_ns() + PATIENCE;
    return reader;
}

static void
ask(struct test_end *reader, tsi_key key, uint64_t length)
{
    const struct tsi_message get = {.type = TSI_MESSAGE_GET, .get = {.key = key, .length = length}};
    cr_assert(test_end_send(reader, &get, NULL));
}

// Reads exactly `count` answers.
static void
read_until(struct test_end *reader, int count)
{
    struct tsi_message answer;
    for (int i = 0; i < count; i++) {
        cr_assert(test_end_receive(reader, &answer, 20000), "only %d answers", i);
    }
    cr_assert(!test_end_receive(reader, &answer, 5), "more answers than questions were taken");
}

Test(server, so_many_questions_of_a_reader_wait_and_the_others_are_dropped)
{
    enum { TOO_MANY = 100 };
    start(8);
    struct test_end greedy = open_reader();
    struct test_end modest = open_reader();
    is_later = true;
    for (int i = 0; i < LINE_MAX + TOO_MANY; i++) {
        ask(&greedy, MISSING, 0);
    }
    while (tsi_server_bad_frames(server) < TOO_MANY) {
        turn();
    }
    cr_assert(tsi_server_deadline(server) < UINT64_MAX, "nobody waits");
    ask(&greedy, TSI_TRANSFER_PROBE, 0);
    read_until(&greedy, 1);
    is_later = false;
    ask(&modest, 1, 0);
    read_until(&modest, 1);
    cr_assert(tsi_server_bad_frames(server) == TOO_MANY, "%d were dropped",
              (int)tsi_server_bad_frames(server));
    read_until(&greedy, LINE_MAX);
    cr_assert(tsi_server_deadline(server) == UINT64_MAX);
    test_end_close(&greedy);
    test_end_close(&modest);
    end();
}

// Asks for `count` chunks without reading, then reads. Meanwhile `held` chunks are held.
static void
hold(int count, uint64_t length, int held)
{
    struct test_end reader = open_reader();
    for (int i = 0; i < count; i++) {
        ask(&reader, 1 + (tsi_key)i, length);
    }
    for (int i = 0; i < 200; i++) {
        turn();
    }
    cr_assert(live == held && live_most == 1, "%d chunks are held, and %d were", live, live_most);
    cr_assert(tsi_server_deadline(server) == UINT64_MAX, "a full socket is polled");
    struct test_end other = open_reader();
    ask(&other, 999, length);
    read_until(&other, 1);
    test_end_close(&other);
    read_until(&reader, count);
    test_end_close(&reader);
}

Test(server, one_segment_waits_for_a_reader)
{
    start(TSI_WIRE_SEGMENT_MAX);
    hold(20, 0, 1);
    end();
}

Test(server, small_parts_of_large_chunks_hold_no_chunk)
{
    start(16 * MIB);
    hold(400, 2000, 0);
    end();
}

Test(server, an_excerpt_is_answered_under_its_own_key_unless_it_leaves_the_chunk)
{
    struct tsi_excerpt_request excerpt = {5, {1, {{8, 4, {1, 1, 10}, {0, 0, 100}}}}};
    const struct tsi_message get = {.type = TSI_MESSAGE_GET,
                                    .get = {.key = MISSING, .excerpt = &excerpt}};
    struct tsi_message answer;
    start(912);
    struct test_end reader = open_reader();
    cr_assert(test_end_send(&reader, &get, NULL) && test_end_receive(&reader, &answer, 20000));
    cr_assert(answer.type == TSI_MESSAGE_SEGMENT && answer.segment.key == MISSING);
    cr_assert(answer.segment.total == 40 && answer.segment.count == 40);
    excerpt.pattern.boxes[0].offset++;
    cr_assert(test_end_send(&reader, &get, NULL) && test_end_receive(&reader, &answer, 20000));
    cr_assert_eq(answer.type, TSI_MESSAGE_MISSING);
    test_end_close(&reader);
    end();
}

Test(server, a_frame_that_is_longer_than_any_question_ends_its_connection)
{
    static const unsigned char bytes[1025];
    struct tsi_message answer;
    start(8);
    struct test_end reader = open_reader();
    cr_assert(test_end_send_bytes(&reader, bytes, sizeof bytes - 1));
    ask(&reader, 1, 0);
    read_until(&reader, 1);
    cr_assert(test_end_send_bytes(&reader, bytes, sizeof bytes));
    cr_assert(!test_end_receive(&reader, &answer, 20000) && tsi_stream_failure(reader.stream) != 0);
    cr_assert(tsi_server_bad_frames(server) == 2);
    test_end_close(&reader);
    end();
}

// A quarter of the descriptors is for readers.
Test(server, the_reader_that_was_idle_longest_makes_room_for_a_new_one)
{
    enum { FILES = 100, PLACES = FILES / 4 };
    struct rlimit before;
    int readers[PLACES + 1];
    struct tsi_addresses all;
    unsigned char probe[45] = {41, 0, 0, 0, 'T', 'S', TSI_WIRE_VERSION, TSI_MESSAGE_GET};
    unsigned char answer[256];
    probe[16] = 25;
    start(8);
    end_ns = tsi_clock_ns() + PATIENCE;
    cr_assert(getrlimit(RLIMIT_NOFILE, &before) == 0);
    cr_assert(setrlimit(RLIMIT_NOFILE, &(struct rlimit){FILES, before.rlim_max}) == 0);
    tsi_address_resolve_any(endpoint, &all);
    for (int i = 0; i <= PLACES; i++) {
        readers[i] = socket(AF_UNIX, SOCK_STREAM, 0);
        cr_assert(connect(readers[i], (struct sockaddr *)&all.items[0].socket,
                          all.items[0].socket_bytes) == 0);
        cr_assert(send(readers[i], probe, sizeof probe, 0) == sizeof probe);
        while (recv(readers[i], answer, sizeof answer, MSG_DONTWAIT) <= 0) {
            turn();
        }
    }
    for (int i = 0; i <= PLACES; i++) {
        const bool is_closed = recv(readers[i], answer, sizeof answer, MSG_DONTWAIT) == 0;
        cr_assert(is_closed == (i == 0), "reader %d", i);
        close(readers[i]);
    }
    cr_assert(setrlimit(RLIMIT_NOFILE, &before) == 0);
    end();
}
