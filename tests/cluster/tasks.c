// SPDX-License-Identifier: Apache-2.0
//
// The task queue and messages in C, on real daemons with keys.

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/support/processes.h"

enum { ROWS = 10000 };

static char ballast[2 << 20];

// Waits for the end, which must be this, and frees the ticket. Returns the result as an integer.
static int64_t
expect(tess_ticket *ticket, tess_status wanted, const char *words)
{
    const tess_status status = tess_ticket_wait(ticket, -1);
    const int64_t integer = tess_ticket_result(ticket)->integer;
    test_check(status == wanted && strstr(tess_ticket_error(ticket), words) != NULL,
               "%s: %s, instead of %s: %s", tess_status_name(status), tess_ticket_error(ticket),
               tess_status_name(wanted), words);
    tess_ticket_free(ticket);
    return integer;
}

static tess_session *
open_session(const struct test_cluster *cluster, int64_t worker_timeout_ms)
{
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.connect_timeout_ms = options.scheduler_timeout_ms = -1;
    options.worker_timeout_ms = worker_timeout_ms;
    return tess_session_open_with(cluster->file, &options);
}

static void
map_and_sum(tess_session *session)
{
    static tess_value rows[2 * ROWS];
    static tess_ticket *tickets[ROWS];
    for (int i = 0; i < 2 * ROWS; i++) {
        rows[i] = tess_value_int(i);
    }
    tess_call_map(session, "add", rows, ROWS, 2, NULL, tickets);
    for (int i = 0; i < ROWS; i++) {
        rows[i] = tess_ticket_value(tickets[i]);
    }
    tess_ticket *sum = tess_call(session, "add", rows, ROWS);
    for (int i = 0; i < ROWS; i++) {
        test_check(expect(tickets[i], TESS_OK, "") == 4 * i + 1, "row %d", i);
    }
    test_check(expect(sum, TESS_OK, "") == ROWS * (2 * ROWS - 1), "the sum");
}

static void *
await_closing(void *ticket)
{
    (void)tess_ticket_ask(ticket);
    expect(ticket, TESS_ECLOSED, "");
    return NULL;
}

// The last of these threads may be the one that frees what the session had of the queue.
static void
close_under_waiting_threads(const struct test_cluster *cluster)
{
    enum { THREADS = 4 };
    pthread_t threads[THREADS];
    tess_session *session = open_session(cluster, -1);
    const tess_value one = tess_value_int(1);
    for (int i = 0; i < THREADS; i++) {
        tess_ticket *ticket = tess_receive_value(session, "never");
        test_check(pthread_create(&threads[i], NULL, await_closing, ticket) == 0, "no thread");
        expect(tess_call(session, "add", &one, 1), TESS_OK, "");
    }
    tess_session_close(session);
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
}

static void
fail_in_all_ways(tess_session *session)
{
    const tess_value text = tess_value_text("x");
    tess_session *embedded = tess_session_open("embedded");
    expect(tess_call(embedded, "add", NULL, 0), TESS_EINVAL, "need a scheduler");
    tess_session_close(embedded);
    expect(tess_call(NULL, "add", NULL, 0), TESS_EINVAL, "NULL");
    expect(tess_call(session, "", NULL, 0), TESS_EINVAL, "a name must have");
    expect(tess_call(session, "add", NULL, 1), TESS_EINVAL, "points to NULL");
    expect(tess_call(session, "add", &text, 1), TESS_EINVAL, "add: argument 0");
    expect(tess_ticket_attach(session, "0123456789abcdef"), TESS_ELOST, "does not know");
    for (uint32_t retries = 1; retries <= 2; retries++) {
        const tess_call_options options = {.retries = retries};
        expect(tess_call_with(session, "third_time", NULL, 0, &options),
               retries == 2 ? TESS_OK : TESS_EIO, "");
    }
    expect(tess_call_with(session, "linger", &text, 1, &(tess_call_options){.time_limit_ms = 1}),
           TESS_ETIMEOUT, "time limit");
    expect(tess_call(session, "die", NULL, 0), TESS_ELOST, "5 runners died");
}

// The function is known to be quick, so others are put behind the one task of it that never ends.
static void
pass_a_long_task(tess_session *session)
{
    const tess_value one = tess_value_int(1);
    tess_ticket *quick[100];
    expect(tess_call(session, "linger", NULL, 0), TESS_OK, "");
    tess_ticket *endless = tess_call(session, "linger", &one, 1);
    tess_call_map(session, "linger", NULL, 100, 0, NULL, quick);
    for (int i = 0; i < 100; i++) {
        expect(quick[i], TESS_OK, "");
    }
    test_check(tess_ticket_wait(endless, 0) == TESS_RUNNING, "it has ended");
    tess_ticket_cancel(endless);
    expect(endless, TESS_ECANCELLED, "cancelled");
}

static void
outlive_a_session(const struct test_cluster *cluster, tess_session *other)
{
    char id[TESS_DETACHED_ID_BYTES];
    const tess_value seven = tess_value_int(7);
    tess_session *session = open_session(cluster, 1);
    tess_ticket *unknown = tess_call(session, "nobodys", NULL, 0);
    tess_ticket *kept = tess_call(session, "add", &seven, 1);
    test_check(tess_ticket_wait(unknown, -1) == TESS_EWORKERS &&
                   strstr(tess_ticket_error(unknown), "offers nobodys") != NULL &&
                   tess_ticket_ask(unknown) == TESS_TICKET_UNOFFERED,
               "a function that nobody offers: %s", tess_ticket_error(unknown));
    test_check(tess_ticket_detach(kept, id) == TESS_OK, "detach");
    tess_ticket_free(kept);
    tess_session_close(session);
    expect(unknown, TESS_ECLOSED, "closed");
    test_check(expect(tess_ticket_attach(other, id), TESS_OK, "") == 7, "attach");
}

// A session closes its connection to the queue before the one that the log tells of.
static void
end_with_a_session(const struct test_cluster *cluster, tess_session *other)
{
    const tess_call_options owned = {.not_before_ms = TESS_CALL_OWNED};
    const char *const ids[] = {"00000000000000d0", "00000000000000d1", "00000000000000d2"};
    char id[TESS_DETACHED_ID_BYTES];
    tess_ticket *tickets[3];
    tess_session *session = open_session(cluster, -1);
    const int left = test_log_count("scheduler.log", "client left");
    for (uint64_t i = 0; i < 3; i++) {
        tickets[i] = tess_call_as(session, 0xd0 + i, "nobodys", NULL, 0, &owned);
    }
    tess_ticket_disown(tickets[1]);
    test_check(tess_ticket_detach(tickets[2], id) == TESS_OK, "detach");
    tess_session_close(session);
    test_log_wait("scheduler.log", "client left", left + 1, 8000);
    for (int i = 0; i < 3; i++) {
        tess_ticket *found = tess_ticket_attach(other, ids[i]);
        test_check(tess_ticket_ask(found) == (i == 0 ? TESS_TICKET_ENDED : TESS_TICKET_UNOFFERED),
                   "owned task %d", i);
        tess_ticket_cancel(found);
        tess_ticket_free(found);
        tess_ticket_free(tickets[i]);
    }
}

static void
exchange_arrays(const struct test_cluster *cluster, tess_session *reader)
{
    tess_session *writer = open_session(cluster, -1);
    tess_array *cut = tess_arange(writer, 0, 100, 1, TESS_CHUNKS(30), TESS_I16);
    tess_array *whole = tess_rechunk(cut, TESS_CHUNKS_NONE);
    const uint64_t digest = test_digest(cut);
    test_check(tess_array_status(tess_receive(reader, "box", 1)) == TESS_ETIMEOUT, "an empty box");
    test_check(tess_publish(cut, "box") == TESS_OK && tess_send(whole, "box") == TESS_OK &&
                   tess_send_value(writer, "box", tess_value_real(1)) == TESS_OK &&
                   tess_send(cut, NULL) == TESS_EINVAL,
               "%s", tess_session_error(writer));
    tess_session_close(writer);
    test_check(test_digest(tess_receive(reader, "box", 0)) == digest, "the message");
    test_check(tess_array_status(tess_receive(reader, "box", 0)) == TESS_EINVAL, "no array");

    tess_value value;
    test_check(tess_value_keep(tess_lookup(reader, "box", 0), &value) == TESS_OK, "%s",
               tess_session_error(reader));
    tess_ticket *ticket = tess_call(reader, "echo", &value, 1);
    test_check(tess_ticket_wait(ticket, -1) == TESS_OK, "%s", tess_ticket_error(ticket));
    tess_array *back = tess_from_value(reader, tess_ticket_result(ticket)->items);
    tess_ticket_free(ticket);
    test_check(tess_array_chunks_total(back) == 4 && test_digest(back) == digest, "the result");
}

static void
count_release(void *count)
{
    ++*(int *)count;
}

static void
move_arrays(tess_session *session)
{
    for (int is_derived = 0; is_derived <= 1; is_derived++) {
        int32_t memory[] = {1, 2, 3, 4, 5};
        int releases = 0;
        tess_array *x = tess_from_memory_with(session, memory, TESS_I32, TESS_SHAPE(5), NULL,
                                              TESS_CHUNKS(2), count_release, &releases);
        if (is_derived) {
            tess_array *source = x;
            x = tess_rechunk(source, TESS_CHUNKS(3));
            tess_array_free(source);
        }
        tess_value value;
        test_check(tess_value_move(x, &value) == TESS_OK && releases == 1, "%d releases", releases);
        memory[4] = 0;
        test_check(tess_compute(x, memory, sizeof memory) == TESS_OK && memory[4] == 5, "moved");
        tess_release(x);
        test_check(tess_compute(x, memory, sizeof memory) == TESS_EINVAL, "released");
        tess_array_free(x);
        test_check(releases == 1, "%d releases", releases);
    }
}

static void
replace_result(tess_session *session)
{
    const tess_value text = tess_value_text("a result that is longer than its replacement");
    char id[TESS_DETACHED_ID_BYTES];
    tess_ticket *ticket = tess_call(session, "echo", &text, 1);
    test_check(tess_ticket_wait(ticket, -1) == TESS_OK &&
                   tess_ticket_replace(ticket, tess_value_int(9)) == TESS_OK &&
                   tess_ticket_result(ticket)->kind == TESS_VALUE_LIST &&
                   tess_ticket_detach(ticket, id) == TESS_OK,
               "%s", tess_ticket_error(ticket));
    tess_ticket_free(ticket);
    test_check(expect(tess_ticket_attach(session, id), TESS_OK, "") == 9, "the replacement");
}

static void
look(tess_session *session)
{
    tess_profile profile;
    const char *json = "";
    test_check(tess_session_profile(session, &profile) == TESS_OK && profile.row_count == 1 &&
                   profile.rows[0].tasks == 4,
               "the profile: %s", tess_session_error(session));
    test_check(tess_session_cluster(session, &json) == TESS_OK &&
                   strstr(json, "a worker that offers it") != NULL,
               "the status: %s", json);
}

// The program that report_lost_calls() starts. It looks at no ticket, and closes no session.
static int
call_and_leave(const char *file, size_t bytes)
{
    const tess_value argument = tess_value_bytes(ballast, bytes);
    static tess_session *session;
    session = tess_session_open(file);
    tess_ticket_free(tess_call(session, "unheard", &argument, 1));
    return EXIT_SUCCESS;
}

static void
report_lost_calls(const char *self)
{
    const tess_value argument = tess_value_bytes(ballast, sizeof ballast);
    const tess_call_options confirmed = {.not_before_ms = TESS_CALL_CONFIRM};
    struct test_cluster cluster;
    const char *json = "";
    test_cluster_start_with(&cluster, (const char *const[]){"--queue-limit=1MiB", NULL}, 0, NULL);
    const char *const small[] = {self, cluster.file, "1", NULL};
    const char *const large[] = {self, cluster.file, "2000000", NULL};
    test_check(test_wait(test_start("small.log", small), 60000) == 0, "a call that arrives");
    test_check(test_wait(test_start("large.log", large), 60000) == 1 &&
                   test_log_count("large.log", "1 call was not delivered") == 1,
               "a call that is refused");
    tess_session *session = open_session(&cluster, -1);
    test_check(tess_session_cluster(session, &json) == TESS_OK && strstr(json, "unheard") != NULL,
               "the status: %s", json);
    tess_ticket *ticket = tess_call_with(session, "unheard", &argument, 1, &confirmed);
    test_check(tess_ticket_poll(ticket) == TESS_ELIMIT, "a confirmed call has failed at once");
    expect(ticket, TESS_ELIMIT, "queue is full");
    tess_session_close(session);
    test_cluster_stop(&cluster);
}

static void
await_start(tess_ticket *ticket)
{
    while (tess_ticket_ask(ticket) != TESS_TICKET_RUNNING) {
        test_check(tess_ticket_poll(ticket) == TESS_RUNNING, "%s", tess_ticket_error(ticket));
        test_sleep_ms(1);
    }
}

// There is one runner, so no task ends unless the one before has made way.
static void
steer_one_runner(void)
{
    struct test_cluster cluster;
    char module[TEST_PATH_MAX];
    snprintf(module, sizeof module, "--module=%s", test_program("../tests/nested_tasks.so"));
    test_cluster_start_with(&cluster, NULL, 1, (const char *const[]){module, "--runners=1", NULL});
    tess_session *session = open_session(&cluster, -1);
    const tess_value seven = tess_value_int(7);
    tess_ticket *stuck = tess_call_as(session, 0xabc, "stubborn", NULL, 0, NULL);
    await_start(stuck);
    tess_ticket *revoked = tess_call(session, "fibonacci", &seven, 1);
    tess_ticket_revoke(revoked);
    expect(revoked, TESS_ECANCELLED, "");

    tess_session *other = open_session(&cluster, -1);
    tess_ticket *same = tess_ticket_attach(other, "0000000000000abc");
    test_check(tess_ticket_progress(same)->kind == TESS_VALUE_NONE, "progress from nowhere");
    test_check(tess_ticket_report(stuck, seven) == TESS_OK, "the report");
    test_check(tess_ticket_progress(same)->integer == 7, "the progress");
    test_check(tess_ticket_report(stuck, tess_ticket_value(stuck)) == TESS_EINVAL, "a ticket");
    tess_ticket_terminate(same, 0);
    expect(same, TESS_ECANCELLED, "");
    expect(stuck, TESS_ECANCELLED, "");
    test_check(expect(tess_call(session, "fibonacci", &seven, 1), TESS_OK, "") == 13, "subtasks");
    tess_session_close(other);
    tess_session_close(session);
    test_cluster_stop(&cluster);
}

int
main(int argc, char **argv)
{
    if (argc == 3) {
        return call_and_leave(argv[1], strtoul(argv[2], NULL, 10));
    }
    struct test_cluster cluster;
    char modules[2][TEST_PATH_MAX];
    test_place_open(240);
    snprintf(modules[0], TEST_PATH_MAX, "--module=%s", test_program("../tests/tasks.so"));
    snprintf(modules[1], TEST_PATH_MAX, "--module=%s", test_program("../tests/unruly_tasks.so"));
    test_cluster_start_with(&cluster, (const char *const[]){"--port", "0", NULL}, 1,
                            (const char *const[]){modules[0], modules[1], "--runners=2", NULL});
    tess_session *session = open_session(&cluster, -1);
    fail_in_all_ways(session);
    pass_a_long_task(session);
    map_and_sum(session);
    close_under_waiting_threads(&cluster);
    outlive_a_session(&cluster, session);
    end_with_a_session(&cluster, session);
    exchange_arrays(&cluster, session);
    look(session);
    move_arrays(session);
    replace_result(session);
    tess_session_close(session);
    test_cluster_stop(&cluster);
    steer_one_runner();
    report_lost_calls(argv[0]);
    puts("tasks: ok");
    return EXIT_SUCCESS;
}
