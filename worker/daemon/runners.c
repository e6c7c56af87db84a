// SPDX-License-Identifier: Apache-2.0
//
// One thread starts the runners and looks after them. They begin in the directory in which the
// worker did, where its command line means the same, and each has a process group of its own, so
// that a signal from the terminal reaches the worker alone.
//
// A worker that only allows pickles may never get a call. Until it does, one small process, the
// sentinel, stands for all its Python runners.

#include "worker/daemon/runners.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/process.h"
#include "engine/base/signals.h"
#include "engine/task/runner.h"
#include "worker/daemon/python.h"

enum { LOOK_MS = 50, QUICK_DEATHS_MAX = 10 };

// One that dies again and again within this time is started only once in it.
#define QUICK_NS (2 * TSI_SECOND)

// How long one that holds too much memory may take to fail its task and exit.
#define MEMORY_PATIENCE_NS (2 * TSI_SECOND)

struct child {
    const char *kind;
    _Atomic pid_t process; // 0: none
    uint64_t started_ns;
    int quick_deaths;
    _Atomic pid_t condemned; // the process that the worker's loop found to hold too much memory
    atomic_int held_mib;     // how much
    uint64_t warned_ns;      // when it was told; 0: it was not
};

struct tsi_runners {
    char **words;
    char **environment; // the first variable is set for each child
    int directory;
    int stop[2];
    pthread_t thread;
    atomic_bool is_dismissed; // the runners are told to exit, and are not started again
    atomic_bool is_closing;
    _Atomic uint64_t kill_ns;
    int count;
    int c_count;     // the first children
    bool is_dormant; // the first Python runner is the sentinel, and the others are not started
    struct child children[];
};

// Returns 0, or the number of an error.
static int
spawn(const struct tsi_runners *runners, struct child *child)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    char place[64] = TSI_RUNNER_PLACE "=" TSI_RUNNER_SENTINEL;
    if (!runners->is_dormant) {
        snprintf(place, sizeof place, TSI_RUNNER_PLACE "=%d/%d",
                 (int)(child - runners->children) - runners->c_count,
                 runners->count - runners->c_count);
    }
    runners->environment[0] = place;
    runners->words[0] = (char *)child->kind;
    int failure = posix_spawn_file_actions_adddup2(&actions, runners->stop[0], TSI_RUNNER_STOP_FD);
    if (failure == 0) {
        failure =
            posix_spawn_file_actions_adddup2(&actions, runners->directory, TSI_RUNNER_DIRECTORY_FD);
    }
    if (failure == 0) {
        pid_t process = 0;
        failure = posix_spawn(&process, tsi_worker_program(), &actions, &attributes, runners->words,
                              runners->environment);
        child->process = process;
    }
    runners->environment[0] = NULL;
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return failure;
}

static void
start(const struct tsi_runners *runners, struct child *child)
{
    const uint64_t now = tsi_clock_ns();
    if (child->quick_deaths >= QUICK_DEATHS_MAX && now < child->started_ns + QUICK_NS) {
        return;
    }
    child->started_ns = now;
    const int failure = spawn(runners, child);
    if (failure != 0) {
        tsi_log(TSI_LOG_ERROR, "runner cannot start", "%s", strerror(failure));
        child->process = 0;
        child->quick_deaths = QUICK_DEATHS_MAX;
    }
}

static void
kill_with_descendants(const struct child *child)
{
    tsi_process_kill_descendants(child->process);
    kill(child->process, SIGKILL);
}

static void
enforce_limit(struct child *child)
{
    const uint64_t now = tsi_clock_ns();
    if (child->warned_ns == 0) {
        child->warned_ns = now;
        tsi_log(TSI_LOG_WARNING, "over the memory limit", "the runner with pid=%ld holds %d MiB",
                (long)child->process, (int)child->held_mib);
        sigqueue(child->process, TSI_RUNNER_MEMORY_SIGNAL,
                 (union sigval){.sival_int = child->held_mib});
    } else if (now - child->warned_ns > MEMORY_PATIENCE_NS) {
        kill_with_descendants(child);
    }
}

// Until a runner is reaped, its number cannot name the process group of anybody else.
static void
reap(struct tsi_runners *runners, struct child *child)
{
    const pid_t process = child->process;
    siginfo_t end = {0};
    const bool is_known = waitid(P_PID, (id_t)process, &end, WEXITED | WNOHANG | WNOWAIT) == 0;
    if (is_known && end.si_pid == 0) {
        return;
    }
    const bool has_exited = end.si_code == CLD_EXITED;
    const bool is_orderly = has_exited && end.si_status == 0;
    const bool was_ended = has_exited && end.si_status == TSI_RUNNER_EXIT_ENDED;
    const bool is_sentinel = runners->is_dormant && child == &runners->children[runners->c_count];
    if (is_known && !(is_orderly && runners->is_dismissed)) {
        kill(-process, SIGKILL);
    }
    waitpid(process, NULL, WNOHANG);
    if (is_sentinel && (is_orderly || !is_known)) {
        runners->is_dormant = false;
    } else if (was_ended) {
        tsi_log(TSI_LOG_INFO, "runner ended", "pid=%ld was ended with its task", (long)process);
    } else if (!runners->is_dismissed) {
        tsi_log(TSI_LOG_WARNING, "runner died", "pid=%ld %s=%d", (long)process,
                has_exited ? "exit_status" : "signal", end.si_status);
    }
    const bool was_quick = !was_ended && tsi_clock_ns() < child->started_ns + QUICK_NS;
    child->process = 0;
    child->condemned = 0;
    child->warned_ns = 0;
    child->quick_deaths = was_quick ? child->quick_deaths + 1 : 0;
}

// Once the worker's loop has ended, signals are this thread's to take.
static void *
look_after(void *argument)
{
    struct tsi_runners *runners = argument;
    for (bool goes_on = true; goes_on; poll(NULL, 0, runners->is_closing ? 5 : LOOK_MS)) {
        const bool is_closing = runners->is_closing;
        const bool kills =
            is_closing && (tsi_clock_ns() >= runners->kill_ns || tsi_signals_next() != 0);
        goes_on = !is_closing;
        for (int i = 0; i < runners->count; i++) {
            struct child *child = &runners->children[i];
            if (child->process != 0 && kills) {
                kill_with_descendants(child);
            } else if (child->process != 0 && child->process == child->condemned) {
                enforce_limit(child);
            }
            if (child->process != 0) {
                reap(runners, child);
            }
            const bool is_needed = !runners->is_dormant || i <= runners->c_count;
            if (child->process == 0 && is_needed && !runners->is_dismissed) {
                start(runners, child);
            }
            goes_on = goes_on || child->process != 0;
        }
    }
    return NULL;
}

// A copy of a list that ends with NULL, after `spare` free places.
static char **
copy_words(char **argv, size_t spare)
{
    size_t count = 1;
    while (argv[count - 1] != NULL) {
        count++;
    }
    char **words = tsi_calloc(spare + count, sizeof *words);
    if (words != NULL) {
        memcpy(words + spare, argv, count * sizeof *words);
    }
    return words;
}

static void
free_runners(struct tsi_runners *runners)
{
    const int files[] = {runners->directory, runners->stop[0], runners->stop[1]};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (files[i] >= 0) {
            close(files[i]);
        }
    }
    tsi_free(runners->words);
    tsi_free(runners->environment);
    tsi_free(runners);
}

// Moves a descriptor above the numbers that spawn() assigns. Before glibc 2.29, one that already
// had its assigned number would be closed when the runner starts.
static int
move_up(int low)
{
    if (low < 0) {
        return -1;
    }
    const int high = fcntl(low, F_DUPFD_CLOEXEC, TSI_RUNNER_DIRECTORY_FD + 1);
    close(low);
    return high;
}

static bool
open_stop_pipe(int stop[2])
{
    if (pipe2(stop, O_CLOEXEC) != 0) {
        return false;
    }
    stop[0] = move_up(stop[0]);
    return stop[0] >= 0;
}

static int
count_for_each_language(const struct tsi_worker_options *options)
{
    return options->runners >= 0 ? options->runners : tsi_worker_options_threads(options);
}

int
tsi_runners_of_python(const struct tsi_worker_options *options)
{
    const bool takes_calls = options->allow_pickle && !options->calls_on_threads;
    return options->python_module_count > 0 || takes_calls ? count_for_each_language(options) : 0;
}

tess_status
tsi_runners_open(char **argv, const struct tsi_worker_options *options, struct tsi_runners **out,
                 struct tsi_error *error)
{
    size_t tasks = 0;
    const tess_status status = tsi_runner_process_count(options, &tasks, error);
    const int of_c = tasks > 0 ? count_for_each_language(options) : 0;
    const int count = of_c + tsi_runners_of_python(options);
    *out = NULL;
    if (status != TESS_OK || count == 0) {
        return status;
    }
    struct tsi_runners *runners =
        tsi_calloc(1, sizeof *runners + (size_t)count * sizeof *runners->children);
    if (runners == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    for (int i = 0; i < count; i++) {
        runners->children[i].kind = i < of_c ? TSI_RUNNER_C : TSI_RUNNER_PYTHON;
    }
    runners->count = count;
    runners->c_count = of_c;
    runners->is_dormant = options->python_module_count == 0;
    runners->words = copy_words(argv, 0);
    runners->environment = copy_words(environ, 1);
    runners->directory = move_up(open(".", O_PATH | O_CLOEXEC));
    runners->stop[0] = runners->stop[1] = -1;
    if (runners->words == NULL || runners->environment == NULL || runners->directory < 0 ||
        !open_stop_pipe(runners->stop) ||
        pthread_create(&runners->thread, NULL, look_after, runners) != 0) {
        free_runners(runners);
        return tsi_error_set(error, TESS_ENOMEM, "no memory, descriptor or thread for runners");
    }
    *out = runners;
    return TESS_OK;
}

static pid_t
process_of(void *context, size_t runner)
{
    const struct tsi_runners *runners = context;
    return runners->children[runner].process;
}

static bool
are_busy(void *context)
{
    const struct tsi_runners *runners = context;
    struct flock lock = {.l_type = F_WRLCK};
    return fcntl(runners->stop[1], F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static void
condemn(void *context, size_t runner, pid_t process, uint64_t bytes)
{
    struct tsi_runners *runners = context;
    runners->children[runner].held_mib = (int)(bytes >> 20);
    runners->children[runner].condemned = process;
}

static void
dismiss(void *context)
{
    struct tsi_runners *runners = context;
    if (!atomic_exchange(&runners->is_dismissed, true)) {
        (void)!write(runners->stop[1], "", 1);
    }
}

struct tsi_worker_runners
tsi_runners_for_loop(struct tsi_runners *runners)
{
    return (struct tsi_worker_runners){.context = runners,
                                       .count = runners != NULL ? (size_t)runners->count : 0,
                                       .process = process_of,
                                       .are_busy = are_busy,
                                       .end = condemn,
                                       .dismiss = dismiss};
}

void
tsi_runners_close(struct tsi_runners *runners, uint64_t kill_ns)
{
    if (runners != NULL) {
        runners->kill_ns = kill_ns;
        dismiss(runners);
        runners->is_closing = true;
        pthread_join(runners->thread, NULL);
        free_runners(runners);
    }
}
