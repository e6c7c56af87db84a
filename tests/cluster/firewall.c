// SPDX-License-Identifier: Apache-2.0
//
// Firewalls between members that the scheduler hears: nothing comes through between two workers, a
// worker and a client, or a client and all workers. Where there is another way, through another
// worker or the scheduler, it is taken, and the results are those without a firewall; where there
// is none, the error names the worker that cannot be reached. What is blocked goes to a forwarder
// that swallows it, or closes each connection (planted/detour.c). A peer that is only long in
// making a large chunk is not taken for one that is blocked.

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

#include "tests/support/processes.h"
#include "tests/support/relay.h"

enum { WORKERS = 3 };

static struct test_relay wall;
static int ports[WORKERS];

// Where the connections of who reads file `name` go that lead to `port`.
static void
block(const char *name, int port)
{
    FILE *file = fopen(test_place(name), "ae");
    test_check(file != NULL && fprintf(file, "%d %d\n", port, wall.port) > 0 && fclose(file) == 0,
               "%s cannot be written", name);
}

static void
start_worker(struct test_cluster *cluster, int index)
{
    char name[8];
    char log[32];
    char port[16];
    snprintf(name, sizeof name, "w%d", index);
    snprintf(log, sizeof log, "worker-%d.log", index);
    ports[index] = test_free_port("127.0.0.1");
    snprintf(port, sizeof port, "%d", ports[index]);
    const char *const argv[] = {test_program("../tests/detour_worker"),
                                "--no-nanny",
                                "--scheduler-file",
                                cluster->file,
                                "--nthreads",
                                "1",
                                "--name",
                                name,
                                "--port",
                                port,
                                NULL};
    setenv("TEST_DETOUR", test_place(name), 1);
    cluster->workers[cluster->worker_count++] = test_start(log, argv);
}

static void
begin(struct test_cluster *cluster, int workers, bool keeps_blocks)
{
    static const char *const flags[] = {"--host", "127.0.0.1", "--port", "0", NULL};
    *cluster = (struct test_cluster){.scheduler = 0};
    test_scheduler_start(cluster, flags);
    for (int i = 0; i < workers; i++) {
        if (!keeps_blocks) {
            remove(test_place(i == 0 ? "w0" : i == 1 ? "w1" : "w2"));
        }
        start_worker(cluster, i);
    }
    test_workers_await(cluster, workers);
    remove(test_place("client"));
    setenv("TEST_DETOUR", test_place("client"), 1);
}

// Each chunk and its mirror image, which another worker has more often than not.
static tess_array *
mirrored(tess_session *session)
{
    tess_array *x =
        tess_random_normal(session, TESS_SHAPE(1200, 1200), TESS_CHUNKS(100, 100), 1, 2);
    test_check(tess_persist(x) == TESS_OK, "persist: %s", tess_session_error(session));
    return tess_add(x, tess_transpose(x, TESS_REVERSED));
}

static void
run(const struct test_cluster *cluster, const char *what)
{
    tess_session *alone = tess_session_open("embedded");
    tess_session *session = test_session(cluster);
    test_check(test_digest(mirrored(session)) == test_digest(mirrored(alone)), "%s: other bits",
               what);
    tess_session_close(session);
    tess_session_close(alone);
}

static void
workers_go_around(void)
{
    struct test_cluster cluster;
    begin(&cluster, WORKERS, false);
    block("w1", ports[0]);
    run(&cluster, "a worker cannot reach another");
    block("w0", ports[1]);
    run(&cluster, "two workers cannot reach each other");
    test_check(test_log_count("worker-1.log", "peer out of reach") > 0, "nothing was blocked");
    test_cluster_stop(&cluster);
}

// Two workers hold the halves of an array, and neither reaches the other.
static void
what_cannot_be_had_is_named(void)
{
    static double out[1200 * 1200];
    struct test_cluster cluster;
    atomic_store(&wall.is_cut, true);
    block("w0", 0);
    block("w1", 0);
    begin(&cluster, 2, true);
    tess_session *session = test_session(&cluster);
    const tess_status status = tess_compute(mirrored(session), out, sizeof out);
    const char *text = tess_session_error(session);
    test_check(status == TESS_ECONNECT &&
                   strstr(text, "127.0.0.1 gets no answer from worker w") != NULL &&
                   strstr(text, " at tcp://127.0.0.1:") != NULL &&
                   strstr(text, "closed from the other side") != NULL,
               "%s: %s", tess_status_name(status), text);
    tess_session_close(session);
    test_cluster_stop(&cluster);
    atomic_store(&wall.is_cut, false);
}

// Chunks of a few bytes and of several segments go to the workers, and come back negated.
static void
send_and_fetch(const struct test_cluster *cluster, const char *what)
{
    enum { COUNT = 300000 };
    static double memory[COUNT];
    static double out[COUNT];
    const int64_t chunks[] = {100, 70001};
    for (int i = 0; i < COUNT; i++) {
        memory[i] = i;
    }
    tess_session *session = test_session(cluster);
    for (int k = 0; k < 2; k++) {
        tess_array *x = tess_from_memory(session, memory, TESS_F64, TESS_SHAPE(COUNT), NULL,
                                         TESS_CHUNKS(chunks[k]));
        memset(out, 0, sizeof out);
        test_check(tess_compute(tess_negative(x), out, sizeof out) == TESS_OK, "%s: %s", what,
                   tess_session_error(session));
        for (int i = 0; i < COUNT; i++) {
            test_check(out[i] == -i, "%s: element %d is %g", what, i, out[i]);
        }
    }
    tess_session_close(session);
}

static void
clients_are_relayed(void)
{
    struct test_cluster cluster;
    const int before = test_log_count("scheduler.log", "relaying chunks");
    begin(&cluster, 2, false);
    send_and_fetch(&cluster, "nothing is blocked");
    test_check(test_log_count("scheduler.log", "relaying chunks") == before, "a needless relay");
    block("client", ports[0]);
    send_and_fetch(&cluster, "a worker swallows what the client sends");
    atomic_store(&wall.is_cut, true);
    remove(test_place("client"));
    block("w0", 0);
    block("w1", 0);
    send_and_fetch(&cluster, "the client is out of reach");
    block("client", 0);
    send_and_fetch(&cluster, "only the scheduler can be reached");
    atomic_store(&wall.is_cut, false);
    test_check(test_log_count("scheduler.log", "relaying chunks") == before + 3,
               "the relay is not logged once for each client");
    test_check(test_log_count("scheduler.log", "client cannot fetch") == 0, "a fetch has failed");
    test_cluster_stop(&cluster);
}

enum { LARGE = 9 << 20, PAGE = 4096 };
static double *large;

// Lets the first page of the large array be read after longer than a worker waits for a sign of
// life.
static void
hold_back(int number)
{
    const struct timespec pause = {.tv_sec = 5};
    nanosleep(&pause, NULL);
    mprotect(large, PAGE, PROT_READ | PROT_WRITE);
    signal(number, SIG_DFL); // the next one is a mistake
}

// A chunk of 72 MiB, of which the client takes long to make a copy, as it does of several
// gigabytes: meanwhile it answers whoever asks whether it is there.
static void
what_takes_long_is_not_blocked(void)
{
    struct test_cluster cluster;
    double sum = 0;
    begin(&cluster, 1, false);
    const int cut = test_log_count("worker-0.log", "peer out of reach");
    large = mmap(NULL, LARGE * sizeof *large, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS,
                 -1, 0);
    test_check(large != MAP_FAILED, "no memory");
    for (int i = 0; i < LARGE; i++) {
        large[i] = i % 8;
    }
    tess_session *session = test_session(&cluster);
    tess_array *x =
        tess_from_memory(session, large, TESS_F64, TESS_SHAPE(LARGE), NULL, TESS_CHUNKS_NONE);
    signal(SIGSEGV, hold_back);
    mprotect(large, PAGE, PROT_NONE);
    const tess_status status = tess_compute(tess_sum(x, TESS_AXES_ALL), &sum, sizeof sum);
    test_check(status == TESS_OK, "a large chunk: %s", tess_session_error(session));
    test_check(sum == 3.5 * LARGE, "the sum of a large chunk is %g", sum);
    test_check(test_log_count("worker-0.log", "peer out of reach") == cut,
               "whoever copies a large chunk is not heard");
    tess_session_close(session);
    munmap(large, LARGE * sizeof *large);
    test_cluster_stop(&cluster);
}

// With the connection file of a cluster that was started elsewhere it computes there and no more.
int
main(int argc, char **argv)
{
    test_place_open(300);
    if (argc > 1) {
        struct test_cluster cluster = {.scheduler = 0};
        snprintf(cluster.file, sizeof cluster.file, "%s", argv[1]);
        run(&cluster, "between other hosts");
        return EXIT_SUCCESS;
    }
    setenv("TESSERA_SHARE_MEMORY", "0", 1);
    test_relay_start(&wall, "127.0.0.1", test_free_port("127.0.0.1"));
    atomic_store(&wall.is_silent, true);
    clients_are_relayed();
    setenv("TEST_SILENCE", "2", 1);
    what_cannot_be_had_is_named();
    workers_go_around();
    what_takes_long_is_not_blocked();
    puts("firewall: ok");
    return EXIT_SUCCESS;
}
