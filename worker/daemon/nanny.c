// SPDX-License-Identifier: Apache-2.0
//
// Only a parent learns from the kernel how a process ended. The child is this program started
// anew: a fork alone would not take along the threads that libraries may have. It has a process
// group of its own, so that a signal from the terminal reaches it once, through its parent, and the
// kernel kills it when its parent dies.
//
// The kernel counts the processes that it killed for want of memory for the machine as a whole, so
// the text says what is known and no more.

#include "worker/daemon/nanny.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/signals.h"
#include "engine/net/net.h"
#include "worker/daemon/last_words.h"

// The headers of Linux before 5.3 lack it, and such a kernel fails the call.
#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif

// Its value is the descriptor of the marks, or −1.
#define MARK "TESSERA_WORKER_IS_WATCHED"

// A worker that dies is started again after a pause, which doubles from one quick death to the
// next. Deaths while a function of a user runs do not count: the scheduler ends the guilty job.
#define PAUSE_MIN_NS (100 * TSI_MILLISECOND)
#define QUICK_NS (10 * TSI_SECOND)

enum { LINGER_MS = 1000, EXIT_BY_SIGNAL = 128, QUICK_DEATHS_MAX = 7 };

// A signal that asks for the end was handed to the worker: how it ends after that is its end.
static bool was_asked_to_end;

bool
tsi_nanny_is_parent(void)
{
    return getenv(MARK) != NULL;
}

bool
tsi_nanny_watches(struct tsi_marks **marks)
{
    const char *mark = getenv(MARK);
    const bool is_watched = mark != NULL;
    const int words_fd = is_watched ? (int)strtol(mark, NULL, 10) : -1;
    *marks = words_fd > STDERR_FILENO ? tsi_last_words_prepare(words_fd) : NULL;
    unsetenv(MARK);
    return is_watched;
}

// Processes that the kernel has killed for want of memory since the machine started.
static unsigned long long
count_memory_kills(void)
{
    char line[256];
    unsigned long long count = 0;
    FILE *file = fopen("/proc/vmstat", "re");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        if (sscanf(line, "oom_kill %llu", &count) == 1) {
            break;
        }
    }
    if (file != NULL) {
        fclose(file);
    }
    return count;
}

// In the child: becomes the worker.
static void
become_worker(char **argv, pid_t parent, int words_fd)
{
    char mark[16];
    snprintf(mark, sizeof mark, "%d", fcntl(words_fd, F_SETFD, 0) == 0 ? words_fd : -1);
    if (setpgid(0, 0) == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent &&
        setenv(MARK, mark, 1) == 0) {
        execv("/proc/self/exe", argv);
    }
    _exit(EXIT_FAILURE);
}

// Waits for the child's end, and hands on signals meanwhile; what waitid() tells of the end. The
// child is not reaped, so its number still names its process group.
static siginfo_t
watch(pid_t child, int child_fd, int signals)
{
    struct pollfd polled[] = {{.fd = child_fd, .events = POLLIN},
                              {.fd = signals, .events = POLLIN}};
    siginfo_t info = {0};
    int number;
    while (waitid(P_PID, (id_t)child, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
           info.si_pid == 0) {
        // Without a descriptor for the child its end is noticed a little later.
        poll(polled, 2, child_fd >= 0 ? -1 : 20);
        while ((number = tsi_signals_next()) != 0) {
            kill(child, number);
            was_asked_to_end = true;
        }
    }
    return info;
}

static void
describe(const siginfo_t *info, bool memory_was_short, char *out, size_t bytes)
{
    if (info->si_code == CLD_EXITED) {
        snprintf(out, bytes, "its process ended with exit status %d", info->si_status);
        return;
    }
    snprintf(out, bytes, "its process was killed by signal %d, %s%s", info->si_status,
             strsignal(info->si_status),
             memory_was_short ? "; the kernel's out-of-memory killer was active while it ran" : "");
}

// Whether the exit status is one that the worker gives itself, after a line in its log.
static bool
has_said_why(const siginfo_t *info)
{
    return info->si_code == CLD_EXITED &&
           (info->si_status == EXIT_FAILURE || info->si_status == TSI_WORKER_EXIT_NO_SCHEDULER ||
            info->si_status == TSI_WORKER_EXIT_REFUSED ||
            info->si_status == TSI_WORKER_EXIT_NO_MODULE);
}

// One life of the worker.
struct life {
    pid_t child;
    siginfo_t end;
    uint64_t ns;
    bool restarts;  // as a client has asked
    char text[256]; // how it died
    struct tsi_last_words words;
};

static void
send_obituary(const struct tsi_worker_options *options, const struct life *life)
{
    struct tsi_connection connection;
    struct tsi_wire_buf frame = {NULL, 0, 0};
    char host[TSI_WIRE_NAME_MAX + 1];
    tsi_net_host_identity(host, sizeof host);
    struct tsi_message message = {.type = TSI_MESSAGE_OBITUARY,
                                  .obituary = {.host = host,
                                               .pid = (uint32_t)life->child,
                                               .text = life->text,
                                               .suspects = life->words.suspects}};
    if (tsi_connection_find(options->scheduler, options->insecure, 0, NULL, &connection, NULL) !=
        TESS_OK) {
        return;
    }
    struct tsi_net *net = tsi_net_new(&connection, NULL, NULL);
    void *socket =
        net == NULL ? NULL
                    : tsi_net_connect(net, connection.address, connection.scheduler_public, NULL);
    if (socket != NULL && tsi_message_encode(&message, &frame)) {
        tsi_net_send(socket, NULL, frame.bytes, frame.count);
    }
    tsi_net_close(socket, LINGER_MS);
    tsi_net_free(net);
    tsi_wire_buf_fini(&frame);
    explicit_bzero(&connection, sizeof connection);
}

// Starts the worker and waits for its end. False if there is no process for it.
static bool
live(char **argv, int signals, struct tsi_marks *marks, int marks_fd, struct life *life)
{
    const unsigned long long kills = count_memory_kills();
    const uint64_t start = tsi_clock_ns();
    const pid_t parent = getpid();
    life->child = fork();
    if (life->child < 0) {
        tsi_log(TSI_LOG_ERROR, "cannot start", "no process for the worker: %s", strerror(errno));
        return false;
    }
    if (life->child == 0) {
        become_worker(argv, parent, marks_fd);
    }
    const int child_fd = (int)syscall(SYS_pidfd_open, life->child, 0);
    life->end = watch(life->child, child_fd, signals);
    life->ns = tsi_clock_ns() - start;
    if (child_fd >= 0) {
        close(child_fd);
    }
    describe(&life->end, count_memory_kills() > kills, life->text, sizeof life->text);
    const bool has_exited = life->end.si_code == CLD_EXITED;
    life->restarts = has_exited && life->end.si_status == TSI_WORKER_EXIT_RESTART &&
                     (marks == NULL || marks->restarts);
    if (marks != NULL) {
        tsi_last_words_read(marks, has_exited, &life->words, life->text, sizeof life->text);
    }
    if (!has_exited || life->words.is_of_function) {
        kill(-life->child, SIGKILL); // the programs that its functions have started
    }
    waitpid(life->child, NULL, 0);
    return true;
}

static int
exit_code_of(const siginfo_t *end)
{
    const bool has_exited = end->si_code == CLD_EXITED;
    return has_exited && end->si_status == TSI_WORKER_EXIT_ANEW ? EXIT_FAILURE
           : has_exited                                         ? end->si_status
                                                                : EXIT_BY_SIGNAL + end->si_status;
}

// Whether a signal asks for the end within the time.
static bool
is_asked_to_end(int signals, uint64_t pause_ns)
{
    struct pollfd polled = {.fd = signals, .events = POLLIN};
    (void)poll(&polled, 1, (int)(pause_ns / TSI_MILLISECOND));
    return tsi_signals_next() != 0;
}

int
tsi_nanny_run(char **argv, const struct tsi_worker_options *options)
{
    const int signals = tsi_signals_open();
    uint64_t pause_ns = PAUSE_MIN_NS;
    int quick_deaths = 0;
    struct life life = {0};
    int marks_fd = -1;
    const bool has_modules =
        options->module_count + options->python_module_count > 0 || options->allow_pickle;
    struct tsi_marks *marks = has_modules ? tsi_last_words_open(&marks_fd) : NULL;
    if (signals < 0 || (has_modules && marks == NULL)) {
        tsi_log(TSI_LOG_ERROR, "cannot start", "out of descriptors");
        return EXIT_FAILURE;
    }
    for (;;) {
        if (!live(argv, signals, marks, marks_fd, &life)) {
            return EXIT_FAILURE;
        }
        if (life.restarts && (was_asked_to_end || is_asked_to_end(signals, 0))) {
            return EXIT_SUCCESS;
        }
        if (life.restarts) {
            tsi_log(TSI_LOG_INFO, "worker starts again", "as a client asked");
            continue;
        }
        // A function may exit with any status.
        const bool is_own = !life.words.is_of_function;
        const int exit_code = exit_code_of(&life.end);
        if (is_own && exit_code == EXIT_SUCCESS) {
            return EXIT_SUCCESS;
        }
        const bool is_final = is_own && has_said_why(&life.end);
        tsi_log(is_final ? TSI_LOG_DEBUG : TSI_LOG_ERROR, "worker died", "%s", life.text);
        send_obituary(options, &life);
        if (!options->restart || was_asked_to_end || is_final) {
            return exit_code == EXIT_SUCCESS ? EXIT_FAILURE : exit_code;
        }
        const bool was_quick = is_own && life.ns < QUICK_NS;
        quick_deaths = was_quick ? quick_deaths + 1 : is_own ? 1 : 0;
        pause_ns = was_quick ? pause_ns : PAUSE_MIN_NS;
        if (quick_deaths == QUICK_DEATHS_MAX) {
            tsi_log(TSI_LOG_ERROR, "worker given up", "it died %d times in a row within %d s",
                    quick_deaths, (int)(QUICK_NS / TSI_SECOND));
            return exit_code;
        }
        if (is_asked_to_end(signals, pause_ns)) {
            return EXIT_SUCCESS;
        }
        tsi_log(TSI_LOG_INFO, "worker starts again", "after %llu ms",
                (unsigned long long)(pause_ns / TSI_MILLISECOND));
        pause_ns *= 2;
    }
}
