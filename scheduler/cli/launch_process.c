// SPDX-License-Identifier: Apache-2.0
//
// The processes of a launch.
//
// The process that the user started only waits for a child, which does the work, and hands signals
// to it. Whichever of the two is killed, the other ends all descendants and removes the files. The
// child and the daemons have a process group of their own, so that Ctrl-C, or a signal that mpirun
// sends to the group, reaches the programs first.

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/process.h"
#include "engine/base/sibling.h"
#include "scheduler/cli/launch.h"

#define LOOK_NS (20 * TSI_MILLISECOND)
#define STOP_NS (30 * TSI_SECOND)

enum { BY_SIGNAL = 128, NOT_FOUND = 127, FROM_TERMINAL = 1 };

static sigset_t signals_before;

// SIGHUP stays ignored under nohup.
static sigset_t
awaited_signals(void)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGQUIT, SIGCHLD, SIGUSR1};
    struct sigaction hangup;
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        sigaddset(&set, numbers[i]);
    }
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) {
        sigaddset(&set, SIGHUP);
    }
    return set;
}

static int
code_of(int status)
{
    return WIFSIGNALED(status) ? BY_SIGNAL + WTERMSIG(status) : WEXITSTATUS(status);
}

static void
end_descendants(void)
{
    tsi_process_kill_descendants(getpid());
    while (wait(NULL) > 0) {
    }
}

static int
await_child(struct tsi_launch *launch, pid_t child)
{
    const sigset_t awaited = awaited_signals();
    int status = 0;
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) != child;) {
        siginfo_t info;
        if (ended <= 0 && sigwaitinfo(&awaited, &info) > 0 && info.si_signo != SIGCHLD) {
            const union sigval value = {.sival_int = info.si_code == SI_KERNEL ? FROM_TERMINAL : 0};
            sigqueue(child, info.si_signo, value);
        }
    }
    if (WIFSIGNALED(status)) {
        end_descendants();
        launch->lock = -1;
        tsi_launch_remove_room(launch);
    }
    return code_of(status);
}

int
tsi_launch_guard(struct tsi_launch *launch, int (*run)(struct tsi_launch *launch))
{
    sigset_t blocked = awaited_signals();
    sigaddset(&blocked, SIGPIPE);
    sigaddset(&blocked, SIGXFSZ);
    sigaddset(&blocked, SIGTTOU);
    signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &blocked, &signals_before);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    launch->parent = launch->is_attached ? getppid() : getpid();
    launch->group = getpgrp();
    const pid_t child = launch->is_attached ? 0 : fork();
    if (child < 0) {
        perror("tessera launch");
        return EXIT_FAILURE;
    }
    if (child > 0) {
        return await_child(launch, child);
    }
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    // A group from outside this namespace has no number, and programs could not return to it.
    if (launch->group > 0) {
        setpgid(0, 0);
    }
    return run(launch);
}

static bool
has_program(const struct tsi_launch *launch, long rank)
{
    return launch->is_for_all_ranks || rank == 0;
}

static void
set_number(const char *variable, long number)
{
    char text[32];
    snprintf(text, sizeof text, "%ld", number);
    setenv(variable, text, 1);
}

static void
prepare_program(const struct tsi_launch *launch, long rank)
{
    setenv("TESSERA_SCHEDULER", launch->file, 1);
    setenv("TESSERA_LAUNCH", launch->file, 1);
    setenv("TESSERA_LAUNCHER", launch->outer.signature, 1);
    unsetenv("TESSERA_RANK_PID");
    set_number("TESSERA_RANK", rank);
    set_number("TESSERA_RANKS", launch->is_for_all_ranks ? launch->size : 1);
    if (launch->group > 0) {
        setpgid(0, launch->group);
    }
}

// Starts a daemon, or the program of a rank that is not negative. Returns 0 after a message.
static pid_t
start(const struct tsi_launch *launch, char *const *words, long rank)
{
    char path[TSI_PATH_MAX];
    const pid_t parent = getpid();
    const pid_t child = fork();
    if (child == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent) {
        if (rank != launch->first) {
            dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
        }
        if (rank >= 0) {
            prepare_program(launch, rank);
        } else {
            sigaddset(&signals_before, SIGTTOU);
            tsi_sibling_path(words[0], path);
        }
        signal(SIGINT, SIG_DFL);
        signal(SIGTERM, SIG_DFL);
        signal(SIGPIPE, SIG_DFL);
        signal(SIGXFSZ, SIG_DFL);
        sigprocmask(SIG_SETMASK, &signals_before, NULL);
        execvp(rank >= 0 ? words[0] : path, words);
    }
    if (child <= 0) {
        fprintf(stderr, "tessera launch: %s: %s\n", words[0], strerror(errno));
    }
    if (child == 0) {
        _exit(NOT_FOUND);
    }
    return child > 0 ? child : 0;
}

static void
note_code(struct tsi_launch *launch, int code)
{
    if (code != EXIT_SUCCESS && launch->code == EXIT_SUCCESS && !launch->is_stopping) {
        launch->code = code;
        launch->failed_ns = tsi_clock_ns();
    }
}

static void
end_rank(struct tsi_launch *launch, long rank, int code)
{
    launch->children[rank - launch->first] = 0;
    launch->running--;
    note_code(launch, code);
    if (launch->is_for_all_ranks) {
        tsi_launch_set_mark(launch, "ended", rank, true);
    }
}

void
tsi_launch_start_scheduler(struct tsi_launch *launch)
{
    launch->scheduler = start(launch, launch->scheduler_words.items, -1);
}

static pid_t
start_worker(const struct tsi_launch *launch, long rank)
{
    struct tsi_launch_words words = launch->worker_words;
    char node[32];
    char threads[32];
    if (launch->node_count > 0) {
        snprintf(node, sizeof node, "--numa-node=%d", launch->nodes[rank - 1].id);
        snprintf(threads, sizeof threads, "--nthreads=%d", launch->nodes[rank - 1].threads);
        tsi_launch_add_default(&words, node);
        tsi_launch_add_default(&words, threads);
    }
    return start(launch, words.items, -1);
}

void
tsi_launch_start_rank(struct tsi_launch *launch, long rank)
{
    pid_t *child = &launch->children[rank - launch->first];
    *child = launch->is_attached         ? launch->parent
             : has_program(launch, rank) ? start(launch, launch->program, rank)
                                         : start_worker(launch, rank);
    launch->running++;
    if (*child == 0) {
        end_rank(launch, rank, EXIT_FAILURE);
    }
}

void
tsi_launch_signal_ranks(const struct tsi_launch *launch, int number)
{
    for (long i = 0; i < launch->count; i++) {
        if (launch->children[i] > 0) {
            kill(launch->children[i], number);
        }
    }
}

// A signal goes to the programs, or else to the daemon of this rank. The terminal has sent its own
// to the programs already.
static void
take_signal(struct tsi_launch *launch, const siginfo_t *info)
{
    const int number = info->si_signo;
    const bool is_from_terminal =
        info->si_code == SI_KERNEL ||
        (info->si_code == SI_QUEUE && info->si_value.sival_int == FROM_TERMINAL);
    if (launch->is_attached) {
        if (number == SIGUSR1 && launch->running > 0) {
            end_rank(launch, launch->first, EXIT_SUCCESS);
        }
        return;
    }
    if (number != SIGUSR1 && launch->interrupted_ns == 0) {
        launch->interrupted_ns = tsi_clock_ns();
    }
    if (launch->program[0] == NULL && launch->scheduler > 0 && number != SIGUSR1) {
        kill(launch->scheduler, number);
    }
    for (long i = 0; i < launch->count; i++) {
        const bool is_due = has_program(launch, launch->first + i)
                                ? !is_from_terminal || number == SIGHUP
                                : !launch->is_local && number != SIGUSR1;
        if (is_due && launch->children[i] > 0) {
            kill(launch->children[i], number);
        }
    }
}

static void
reap(struct tsi_launch *launch)
{
    int status;
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (ended == launch->scheduler) {
            launch->scheduler = 0;
            note_code(launch, launch->program[0] == NULL ? code_of(status) : EXIT_SUCCESS);
        }
        for (long i = 0; i < launch->count; i++) {
            if (launch->children[i] != ended) {
                continue;
            }
            if (WIFSIGNALED(status) && launch->interrupted_ns == 0 && !launch->is_stopping) {
                fprintf(stderr, "tessera launch: rank %ld was ended by signal %d (%s)\n",
                        launch->first + i, WTERMSIG(status), strsignal(WTERMSIG(status)));
            }
            end_rank(launch, launch->first + i, code_of(status));
        }
    }
}

void
tsi_launch_look(struct tsi_launch *launch)
{
    const sigset_t awaited = awaited_signals();
    const struct timespec pause = {.tv_nsec = LOOK_NS};
    siginfo_t info;
    if (sigtimedwait(&awaited, &info, &pause) > 0 && info.si_signo != SIGCHLD) {
        take_signal(launch, &info);
    }
    reap(launch);
    launch->is_orphaned = getppid() != launch->parent;
    if (launch->is_orphaned && launch->is_attached && launch->running > 0) {
        end_rank(launch, launch->first, EXIT_FAILURE);
    }
}

// The first signal lets a daemon finish what it has; a second one ends it.
static void
stop(struct tsi_launch *launch, const pid_t *daemons, long count)
{
    const uint64_t begun_ns = tsi_clock_ns();
    uint64_t due_ns = begun_ns;
    for (;;) {
        const uint64_t now_ns = tsi_clock_ns();
        bool is_running = false;
        for (long i = 0; i < count; i++) {
            is_running = is_running || daemons[i] > 0;
            if (daemons[i] > 0 && now_ns >= due_ns) {
                kill(daemons[i], now_ns - begun_ns < STOP_NS ? SIGTERM : SIGKILL);
            }
        }
        if (!is_running) {
            return;
        }
        due_ns = now_ns >= due_ns ? now_ns + TSI_SECOND : due_ns;
        tsi_launch_look(launch);
    }
}

void
tsi_launch_stop_scheduler(struct tsi_launch *launch)
{
    stop(launch, &launch->scheduler, 1);
}

void
tsi_launch_stop_all(struct tsi_launch *launch)
{
    launch->is_stopping = true;
    for (long i = 0; i < launch->count; i++) {
        if (launch->children[i] > 0 && has_program(launch, launch->first + i)) {
            if (!launch->is_attached) {
                tsi_process_kill_descendants(launch->children[i]);
            }
            kill(launch->children[i], SIGKILL);
        }
    }
    tsi_launch_stop_scheduler(launch);
    stop(launch, launch->children, launch->count);
    if (launch->code != EXIT_SUCCESS || launch->interrupted_ns != 0 || launch->is_orphaned) {
        end_descendants();
    }
}
