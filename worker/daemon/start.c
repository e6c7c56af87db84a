// SPDX-License-Identifier: Apache-2.0
//
// The same command line starts a nanny, a worker and its runners. This file tells them apart.

#include "worker/daemon/start.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/log_ring.h"
#include "engine/base/numa.h"
#include "engine/base/process.h"
#include "engine/base/sibling.h"
#include "engine/base/signals.h"
#include "engine/daemon/init.h"
#include "engine/storage/backend/url.h"
#include "engine/task/runner.h"
#include "tessera/function.h"
#include "worker/daemon/drive.h"
#include "worker/daemon/environment.h"
#include "worker/daemon/nanny.h"
#include "worker/daemon/python.h"
#include "worker/daemon/runners.h"

// How long the runners and calls of a worker that restarts may take to end by themselves.
#define RESTART_PATIENCE_NS (2 * TSI_SECOND)
enum { CALLS_LOOK_MS = 5 };

static bool
load_modules(struct tsi_worker_options *options, tsi_worker_python_load *load_python)
{
    char message[TSI_ERROR_TEXT_MAX];
    for (int i = 0; i < options->module_count; i++) {
        if (tess_module_load(options->modules[i], message, sizeof message) != TESS_OK) {
            fprintf(stderr, "tessera-worker: --module: %s\n", message);
            return false;
        }
    }
    return load_python == NULL || load_python(options);
}

// Lets the calls on threads finish, until a signal comes or the time `*until_ns`. Returns whether
// they have. A signal sets that time to 0, but interrupted calls may still clean up.
static bool
outwait_calls(const struct tsi_interpreter *interpreter, uint64_t *until_ns)
{
    const uint64_t end_ns = *until_ns;
    interpreter->dismiss(0);
    for (;; poll(NULL, 0, CALLS_LOOK_MS)) {
        const struct tsi_interpreter_calls calls = interpreter->look();
        const uint64_t now = tsi_clock_ns();
        if (calls.running == 0) {
            return true;
        }
        if (tsi_signals_next() != 0) {
            *until_ns = 0;
        }
        const bool is_useless = *until_ns == 0 || calls.terminated == calls.running;
        if ((is_useless && now >= calls.cleaned_ns) || now >= end_ns) {
            return false;
        }
    }
}

static int
work(char **argv, struct tsi_worker_options *options)
{
    struct tsi_runners *runners;
    struct tsi_error error;
    if (tsi_runners_open(argv, options, &runners, &error) != TESS_OK) {
        tsi_log(TSI_LOG_ERROR, "cannot start", "%s", error.text);
        return TSI_WORKER_EXIT_NO_MODULE;
    }
    options->children = tsi_runners_for_loop(runners);
    bool has_threads = false;
    int exit_code = tsi_drive_worker(options, &has_threads);
    uint64_t until_ns = exit_code == EXIT_SUCCESS ? UINT64_MAX : 0;
    if (exit_code == TSI_WORKER_EXIT_RESTART) {
        until_ns = tsi_clock_ns() + RESTART_PATIENCE_NS;
        exit_code = options->is_watched ? exit_code : EXIT_SUCCESS;
    }
    const bool has_calls =
        options->interpreter != NULL && !outwait_calls(options->interpreter, &until_ns);
    tsi_runners_close(runners, has_calls ? 0 : until_ns);
    if (has_calls) {
        tsi_process_kill_descendants(getpid());
    }
    if (has_threads || has_calls) {
        _exit(exit_code);
    }
    return exit_code;
}

// Becomes `tessera launch` with all words but the one at `flag`.
static int
launch(char **argv, int flag)
{
    char path[TSI_PATH_MAX];
    tsi_sibling_path("tessera", path);
    memmove(argv + 2, argv + 1, (size_t)(flag - 1) * sizeof *argv);
    argv[0] = "tessera";
    argv[1] = "launch";
    execv(path, argv);
    fprintf(stderr, "tessera-worker: --mpi: %s: %s\n", path, strerror(errno));
    return EXIT_FAILURE;
}

// A runner of Python is another program, which has not read the worker's flags.
static void
pass_log_format(char **argv)
{
    for (char **word = argv + 1; *word != NULL; word++) {
        if (strcmp(*word, "--log-format=json") == 0 ||
            (strcmp(word[-1], "--log-format") == 0 && strcmp(*word, "json") == 0)) {
            setenv(TSI_RUNNER_LOG_JSON, "1", 1);
        }
    }
}

int
tsi_worker_start(int argc, char **argv, tsi_worker_python_load *load_python)
{
    struct tsi_worker_options options;
    int exit_code;
    // Lists of processes show this; one that its nanny has started would be called "exe".
    (void)prctl(PR_SET_NAME, "tessera-worker");
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], "--mpi") == 0) {
            return launch(argv, i);
        }
    }
    const bool is_python_runner = strcmp(argv[0], TSI_RUNNER_PYTHON) == 0;
    const bool is_runner = is_python_runner || strcmp(argv[0], TSI_RUNNER_C) == 0;
    if (is_runner &&
        (fchdir(TSI_RUNNER_DIRECTORY_FD) != 0 || close(TSI_RUNNER_DIRECTORY_FD) != 0)) {
        tsi_log(TSI_LOG_ERROR, "runner cannot start", "working directory: %s", strerror(errno));
        return EXIT_FAILURE;
    }
    if (!tsi_worker_options_read(argc, argv, &options, &exit_code)) {
        return exit_code;
    }
    tsi_init_if_first();
    if (options.numa_node >= 0 && !tsi_numa_bind("", options.numa_node)) {
        fprintf(stderr, "tessera-worker: --numa-node: node %d has no available CPU\n",
                options.numa_node);
        return TSI_WORKER_EXIT_NO_MODULE;
    }
    (void)(options.allow_pickle ? setenv(TSI_RUNNER_ALLOW_PICKLE, "1", 1)
                                : unsetenv(TSI_RUNNER_ALLOW_PICKLE));
    // Freed arrays that are kept for reuse would count against the limit of functions and runners.
    if (options.memory_bytes != 0 && options.memory_bytes != UINT64_MAX &&
        !options.has_soft_limit) {
        (void)setenv("_TESSERA_STRICT_MEMORY", "1", 1);
    }
    // Pickled code can reach any address, so there is nothing to keep the native reader from.
    tsi_url_restrict(options.allow_pickle ? NULL : options.allow_urls, options.allow_url_count);
    if (options.allow_pickle) {
        tsi_url_trust();
    }
    tsi_log_ring_share();
    if (is_python_runner) {
        pass_log_format(argv);
    }
    if (is_runner) {
        return tsi_runner_process_run(&options, is_python_runner);
    }
    if (options.nanny && !tsi_nanny_is_parent()) {
        tsi_log_ring_be_nanny();
        return tsi_nanny_run(argv, &options);
    }
    if (load_python == NULL && (options.python_module_count > 0 || options.allow_pickle)) {
        tsi_environment_of_interpreter(&options);
        tsi_worker_python_exec(argc, argv);
        return TSI_WORKER_EXIT_NO_MODULE;
    }
    options.is_watched = tsi_nanny_watches(&options.marks);
    return load_modules(&options, load_python) ? work(argv, &options) : TSI_WORKER_EXIT_NO_MODULE;
}
