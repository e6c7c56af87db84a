// SPDX-License-Identifier: Apache-2.0
//
// The scheduler refuses to run when the socket that it listens at would let strangers in:
// the mistakes of tests/planted/open_door.c, one at a time.

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/processes.h"

struct mistake {
    const char *name;
    const char *text; // what is said of it
};

static const struct mistake mistakes[] = {
    {"answer", "an untrusted key was not refused; not starting"},
    {"domain", "an untrusted key was not refused; not starting"},
    {"socket", "the socket would accept untrusted peers"},
};

enum { MISTAKES = sizeof mistakes / sizeof *mistakes };

static void
plant(const struct mistake *mistake)
{
    setenv("TESSERA_TEST_DOOR", mistake->name, 1);
}

static void
mend(void)
{
    unsetenv("TESSERA_TEST_DOOR");
}

// The program ends by itself, says why, and says nothing that whoever started it would take for its
// start.
static void
expect_end(const char *const *argv, const struct mistake *mistake, const char *started)
{
    char log[64];
    snprintf(log, sizeof log, "%s-%s.log", strrchr(argv[0], '/') + 1, mistake->name);
    plant(mistake);
    const int code = test_wait(test_start(log, argv), 15000);
    mend();
    test_check(code == EXIT_FAILURE, "%s: it ended with %d", log, code);
    test_check(test_log_count(log, mistake->text) == 1, "%s: it does not say why", log);
    test_check(test_log_count(log, started) == 0, "%s: it started", log);
}

static void
schedulers_do_not_start(void)
{
    char program[TEST_PATH_MAX];
    char file[TEST_PATH_MAX];
    snprintf(program, sizeof program, "%s", test_program("../tests/open_scheduler"));
    snprintf(file, sizeof file, "%s", test_place("open.json"));
    const char *const argv[] = {program, "--scheduler-file", file, "--port", "0", NULL};
    for (int i = 0; i < MISTAKES; i++) {
        expect_end(argv, &mistakes[i], "scheduler started");
    }
    // Without a mistake the same program runs.
    const pid_t sound = test_start("sound.log", argv);
    test_log_wait("sound.log", "security=curve", 1, 8000);
    test_signal(sound, SIGTERM);
    test_check(test_wait(sound, 8000) == EXIT_SUCCESS, "the scheduler did not end in order");
}

int
main(void)
{
    test_place_open(120);
    schedulers_do_not_start();
    puts("open door: ok");
    return EXIT_SUCCESS;
}
