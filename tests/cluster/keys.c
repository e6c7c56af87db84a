// SPDX-License-Identifier: Apache-2.0
//
// The keys of a cluster outlive its scheduler: hosts that have a copy of the connection file, and
// not the file that the next one writes, still get in, and a compute that a journal saves finds its
// way back. New keys are made when somebody asks for them, and both sides then say what is wrong.

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/net/connection.h"
#include "tests/support/cluster_run.h"

static char journal[TEST_PATH_MAX];

// A copy of the connection file, as another host would have it.
static const char *
copy_file(const char *file, const char *name)
{
    struct tsi_connection connection;
    unlink(test_place(name));
    test_check(tsi_connection_read(file, &connection, NULL) == TESS_OK, "no file");
    test_check(tsi_connection_write(test_place(name), &connection, NULL) == TESS_OK, "no copy");
    return test_place(name);
}

// Ends the scheduler with `number`, and starts it at the same port with more flags.
static void
restart(struct test_cluster *cluster, int number, const char *flag, const char *value)
{
    struct tsi_connection connection;
    char port[16];
    test_check(tsi_connection_read(cluster->file, &connection, NULL) == TESS_OK, "no file");
    snprintf(port, sizeof port, "%s", strrchr(connection.address, ':') + 1);
    test_signal(cluster->scheduler, number);
    test_wait(cluster->scheduler, 8000);
    const char *const flags[] = {"--port", port, flag, value, NULL};
    test_scheduler_start(cluster, flags);
}

static double
sum_by(const char *file)
{
    double out = 0;
    tess_session *session = tess_session_open(file);
    tess_array *x = tess_ones(session, TESS_SHAPE(100), TESS_CHUNKS(10), TESS_F64);
    const tess_status status = tess_compute(tess_sum(x, TESS_AXES_ALL), &out, sizeof out);
    test_check(status == TESS_OK, "%s: %s", file, tess_session_error(session));
    tess_session_close(session);
    return out;
}

static void
computes_go_on_by_a_copy(void)
{
    const char *const flags[] = {"--port", "0", "--journal", journal, NULL};
    struct test_cluster cluster;
    test_cluster_start_with(&cluster, flags, 1, NULL);
    struct test_cluster far = cluster;
    snprintf(far.file, sizeof far.file, "%s", copy_file(cluster.file, "far.json"));
    struct test_run run = test_run_start(&far);
    test_check(test_wait_progress(run.future, 20), "the compute ended too early");
    // The place of the connection file is lost with the machine; the journal is not.
    char keys[TEST_PATH_MAX + 8];
    snprintf(keys, sizeof keys, "%s.keys", cluster.file);
    test_check(unlink(keys) == 0, "there are no keys beside the connection file");
    restart(&cluster, SIGKILL, "--journal", journal);
    test_run_end(&run, "by a copy of the connection file");
    test_cluster_stop(&cluster);
}

static int
mode_of(const char *path)
{
    struct stat info;
    return stat(path, &info) == 0 ? (int)(info.st_mode & 0777) : -1;
}

static void
copies_last_until_somebody_asks_for_new_keys(void)
{
    const char *const flags[] = {"--port", "0", NULL};
    char keys[TEST_PATH_MAX + 8];
    struct test_cluster cluster;
    test_cluster_start_with(&cluster, flags, 1, NULL);
    const char *copy = copy_file(cluster.file, "copy.json");
    snprintf(keys, sizeof keys, "%s.keys", cluster.file);
    test_check(mode_of(keys) == 0600, "the mode of the keys is %o", (unsigned)mode_of(keys));
    restart(&cluster, SIGTERM, NULL, NULL);
    test_workers_await(&cluster, 1);
    test_check(sum_by(copy) == 100, "a wrong sum");

    restart(&cluster, SIGKILL, "--new-keys", NULL);
    test_workers_await(&cluster, 1);
    test_check(sum_by(cluster.file) == 100, "a wrong sum");
    const int told = test_log_count("scheduler.log", "refused: from=127.0.0.1");
    // The log lacks the address if the connection has ended before the scheduler asks for it.
    for (int i = 0; i < 50 && test_log_count("scheduler.log", "refused: from=127.0.0.1") == told;
         i++) {
        tess_session *session = tess_session_open(copy);
        test_check(tess_session_status(session) == TESS_ECONNECT &&
                       strstr(tess_session_error(session), "refuses the keys") != NULL,
                   "%s", tess_session_error(session));
        tess_session_close(session);
    }
    test_log_wait("scheduler.log", "refused: from=127.0.0.1", told + 1, 4000);

    // A worker that tries without end is no flood of lines.
    const char *const argv[] = {test_program("tessera-worker"), "--no-nanny", copy, NULL};
    const pid_t worker = test_start("refused.log", argv);
    test_log_wait("refused.log", "refuses the keys of this connection file", 1, 10000);
    test_sleep_ms(1500);
    test_signal(worker, SIGTERM);
    test_wait(worker, 5000);
    test_check(test_log_count("refused.log", "refuses the keys") == 1, "it was told again");
    test_check(test_log_count("scheduler.log", "refused: from=127.0.0.1") < told + 8,
               "%d lines of one host", test_log_count("scheduler.log", "refused: from") - told);
    test_cluster_stop(&cluster);
}

// Keys that may have been read by others, or are none, are not replaced without a word.
static void
bad_keys_are_refused(void)
{
    const char *file = test_place("bad.json");
    char keys[TEST_PATH_MAX + 8];
    snprintf(keys, sizeof keys, "%s.keys", file);
    const char *const argv[] = {
        test_program("tessera-scheduler"), "--port", "0", "--scheduler-file", file, NULL};
    FILE *out = fopen(keys, "we");
    test_check(out != NULL && fputs("tessera-keys-1\nnone\n", out) >= 0 && fclose(out) == 0, "%s",
               keys);
    test_check(chmod(keys, 0600) == 0, "chmod");
    test_check(test_wait(test_start("bad.log", argv), 5000) == EXIT_FAILURE, "damaged keys");
    test_check(test_log_count("bad.log", "is not a file with the keys of a cluster") == 1 &&
                   test_log_count("bad.log", "--new-keys") == 1,
               "it does not say what is wrong");
    test_check(chmod(keys, 0644) == 0, "chmod");
    test_check(test_wait(test_start("bad.log", argv), 5000) == EXIT_FAILURE, "keys for everybody");
    test_check(test_log_count("bad.log", "others may read it") == 1, "it does not say why");
    test_check(access(file, F_OK) != 0, "there is a connection file");
}

int
main(void)
{
    test_place_open(120);
    snprintf(journal, sizeof journal, "%s", test_place("keys.journal"));
    computes_go_on_by_a_copy();
    copies_last_until_somebody_asks_for_new_keys();
    bad_keys_are_refused();
    puts("keys: ok");
    return EXIT_SUCCESS;
}
