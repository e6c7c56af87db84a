// SPDX-License-Identifier: Apache-2.0
//
// The providers' libraries are written in Python. A child process makes them available to C
// programs and workers without an interpreter too, and can be killed if it hangs. It answers
// through a pipe. Its standard error is discarded, because a library may print secrets there.

#include "engine/storage/backend/provider.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/saturate.h"
#include "engine/storage/backend/ini.h"

#define ANSWER_BYTES_MAX ((size_t)64 << 10)
#define TIMEOUT_SECONDS 60

// The Python package sets the second variable to the interpreter that has imported it.
static const char *
find_interpreter(void)
{
    const char *named = getenv("TESSERA_PYTHON");
    named = named != NULL && named[0] != '\0' ? named : getenv("_TESSERA_PYTHON");
    return named != NULL && named[0] != '\0' ? named : "python3";
}

// Returns 0 or an error number. In its own session, the child has no terminal to prompt on.
static int
spawn(const struct tsi_provider_question *question, int output, pid_t *child)
{
    const char *const given[] = {
        find_interpreter(), "-P", "-m", "tessera._runtime.credentials", question->service,
        question->profile,  NULL};
    char *words[sizeof given / sizeof given[0]];
    memcpy(words, given, sizeof words);
    struct tsi_arena arena = {0};
    const tsi_environment environment = tsi_environment_for_child(&arena, question->environment);
    char *const *variables = NULL;
    memcpy(&variables, &environment, sizeof variables);
    sigset_t none;
    sigemptyset(&none);
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
    const bool is_prepared =
        variables != NULL &&
        posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO) == 0 &&
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0) == 0 &&
        posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0) == 0;
    const int failure = is_prepared
                            ? posix_spawnp(child, words[0], &actions, &attributes, words, variables)
                            : ENOMEM;
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    tsi_arena_fini(&arena);
    return failure;
}

static tess_status
receive(const struct tsi_provider_question *question, int input, char *text,
        struct tsi_error *error)
{
    const uint64_t end_ns = tsi_clock_ns() + TIMEOUT_SECONDS * TSI_SECOND;
    for (size_t count = 0; tsi_clock_ns() < end_ns && count < ANSWER_BYTES_MAX;) {
        if (question->is_cancelled(question->user)) {
            return tsi_error_set(error, TESS_ECANCELLED, "cancelled");
        }
        if (poll(&(struct pollfd){.fd = input, .events = POLLIN}, 1, TSI_PROVIDER_TURN_MS) > 0) {
            const ssize_t received = read(input, text + count, ANSWER_BYTES_MAX - count);
            if (received <= 0) {
                return TESS_OK;
            }
            count += (size_t)received;
        }
    }
    return tsi_error_set(error, TESS_EACCESS, "no valid credentials arrived within %d s",
                         TIMEOUT_SECONDS);
}

static tess_status
run(const struct tsi_provider_question *question, char *text, struct tsi_error *error)
{
    int ends[2];
    pid_t child = 0;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return tsi_error_set(error, TESS_EACCESS, "cannot make a pipe: %s", strerror(errno));
    }
    const int failure = spawn(question, ends[1], &child);
    close(ends[1]);
    const tess_status status =
        failure == 0 ? receive(question, ends[0], text, error)
                     : tsi_error_set(error, TESS_EACCESS, "cannot run %s (see TESSERA_PYTHON): %s",
                                     find_interpreter(), strerror(failure));
    close(ends[0]);
    if (failure == 0 && status != TESS_OK) {
        kill(-child, SIGKILL);
    }
    while (failure == 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {
    }
    return status;
}

static const char *
field_of(const struct tsi_ini *answer, const char *name)
{
    return tsi_ini_find(answer, "credentials", "", name);
}

tess_status
tsi_provider_ask(const struct tsi_provider_question *question, struct tsi_arena *arena,
                 struct tsi_provider_keys *keys, uint64_t *lifetime_ns, struct tsi_error *error)
{
    char *text = tsi_arena_alloc(arena, ANSWER_BYTES_MAX + 1);
    if (text == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory for credentials");
    }
    const tess_status status = run(question, text, error);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_ini answer = {0};
    char *section = strstr(text, "[credentials]"); // the interpreter may have printed a greeting
    const bool is_valid = section != NULL && tsi_ini_parse(&answer, section, NULL) == TESS_OK;
    const char *lifetime_ms = field_of(&answer, "lifetime_ms");
    const char *reason = field_of(&answer, "error");
    *keys = (struct tsi_provider_keys){field_of(&answer, "key"), field_of(&answer, "secret"),
                                       field_of(&answer, "token"), field_of(&answer, "project")};
    tsi_vec_fini(&answer.entries);
    if (reason != NULL) {
        return tsi_error_set(error, TESS_EACCESS, "%s", reason);
    }
    if (!is_valid || lifetime_ms == NULL) {
        return tsi_error_set(error, TESS_EACCESS,
                             "%s cannot run the package tessera (see TESSERA_PYTHON)",
                             find_interpreter());
    }
    *lifetime_ns = tsi_saturate_multiply(strtoull(lifetime_ms, NULL, 10), TSI_MILLISECOND);
    return TESS_OK;
}
